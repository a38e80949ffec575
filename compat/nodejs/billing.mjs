// Writes an invoice for every order.
import { setTimeout } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";

const nc = await connect({
  servers: process.env.NATS_URL.split(","),
  name: "billing",
  user: "billing",
  pass: process.env.NATS_PASSWORD,
  inboxPrefix: "_INBOX_billing",
  pingInterval: 10_000,
  maxPingOut: 2,
  timeout: 2_000, // connect timeout; the default is 20 s
  waitOnFirstConnect: true,
  maxReconnectAttempts: -1,
  reconnectTimeWait: 1_000,
  reconnectJitter: 1_000,
  reconnectJitterTLS: 1_000,
});

(async () => {
  for await (const status of nc.status()) { // "ldm" means that the server is about to stop
    if (status.type !== "ping") console.error(status.type, status.server ?? "");
  }
})();

nc.closed().then((err) => {
  if (!err) return;
  console.error(`closed: ${err.message}`); // the password was refused twice
  process.exit(1);
});

let tax;
while (!tax) {
  try {
    tax = await nc.request("tax", "", { timeout: 2_000 });
  } catch (err) { // NoRespondersError is returned immediately, TimeoutError after two seconds
    console.error(`tax: ${err.message}`);
    await setTimeout(1_000);
  }
}

nc.subscribe("orders", {
  queue: "billing",
  callback: (err, order) => {
    if (err) console.error(`orders: ${err.message}`);
    else nc.publish("invoices", `${order.string()} plus ${tax.string()}`);
  },
});

const stop = () => nc.drain(); // unsubscribes, finishes pending orders, and closes
process.once("SIGTERM", stop);
process.once("SIGINT", stop);
await nc.closed();
