// Writes an invoice for every order.
import static java.nio.charset.StandardCharsets.UTF_8;

import io.nats.client.Connection;
import io.nats.client.ConnectionListener;
import io.nats.client.Message;
import io.nats.client.Nats;
import io.nats.client.Options;
import java.time.Duration;

public class Billing {
    private static volatile boolean stopping;

    public static void main(String[] args) throws Exception {
        Options options = new Options.Builder()
            .servers(System.getenv("NATS_URL").split(","))
            .connectionName("billing")
            .userInfo("billing", System.getenv("NATS_PASSWORD"))
            .inboxPrefix("_INBOX_billing")
            .pingInterval(Duration.ofSeconds(10))
            .maxPingsOut(2)
            .maxReconnects(-1)
            .reconnectWait(Duration.ofSeconds(1))
            .reconnectJitter(Duration.ofSeconds(1))
            .reconnectJitterTls(Duration.ofSeconds(1))
            .reconnectBufferSize(8 << 20)
            .connectionListener((connection, event) -> {
                System.err.println(event); // LAME_DUCK: the server is about to stop
                if (event == ConnectionListener.Events.CLOSED && !stopping) {
                    Runtime.getRuntime().halt(1); // the password was refused twice
                }
            })
            .build();
        Connection nc = Nats.connectReconnectOnConnect(options);

        Message reply;
        while ((reply = nc.request("tax", null, Duration.ofSeconds(2))) == null) { // fails fast without responders
            System.err.println("tax: no answer");
            Thread.sleep(1000);
        }
        String tax = new String(reply.getData(), UTF_8);

        nc.createDispatcher(order -> {
            String invoice = new String(order.getData(), UTF_8) + " plus " + tax;
            nc.publish("invoices", invoice.getBytes(UTF_8));
        }).subscribe("orders", "billing");

        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            try {
                nc.drain(Duration.ofSeconds(10)).get(); // unsubscribes, finishes pending orders, and closes
            } catch (Exception e) {
                System.err.println("drain: " + e);
            }
        }));
        Thread.currentThread().join(); // waits until a signal stops the program
    }
}
