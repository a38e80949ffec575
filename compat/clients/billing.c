// Writes an invoice for every order.
#include <nats/nats.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void check(natsStatus s, const char *what) {
    if (s == NATS_OK) return;
    fprintf(stderr, "%s: %s\n", what, natsStatus_GetText(s));
    exit(1);
}

static void onLameDuck(natsConnection *nc, void *closure) { fprintf(stderr, "the server is about to stop\n"); }
static void onDisconnect(natsConnection *nc, void *closure) { fprintf(stderr, "disconnected\n"); }
static void onReconnect(natsConnection *nc, void *closure) { fprintf(stderr, "connected\n"); }

static volatile bool stopping;

static void onClosed(natsConnection *nc, void *closure) {
    if (stopping) return;
    fprintf(stderr, "closed: the password was refused twice\n");
    _exit(1);
}

static void onOrder(natsConnection *nc, natsSubscription *sub, natsMsg *order, void *tax) {
    char invoice[200];
    int n = snprintf(invoice, sizeof invoice, "%.*s plus %.*s", natsMsg_GetDataLength(order), natsMsg_GetData(order),
                     natsMsg_GetDataLength(tax), natsMsg_GetData(tax));
    natsStatus s = natsConnection_Publish(nc, "invoices", invoice, n);
    if (s != NATS_OK) fprintf(stderr, "invoice: %s\n", natsStatus_GetText(s));
    natsMsg_Destroy(order);
}

int main(void) {
    sigset_t stop; // main waits for these signals, and no other thread gets them
    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    sigaddset(&stop, SIGINT);
    pthread_sigmask(SIG_BLOCK, &stop, NULL);

    check(getenv("NATS_URL") ? NATS_OK : NATS_INVALID_ARG, "NATS_URL");
    const char *servers[10];
    int count = 0;
    for (char *url = strtok(getenv("NATS_URL"), ","); url && count < 10; url = strtok(NULL, ",")) servers[count++] = url;

    natsOptions *opts;
    check(natsOptions_Create(&opts), "options");
    natsOptions_SetServers(opts, servers, count);
    natsOptions_SetName(opts, "billing");
    natsOptions_SetUserInfo(opts, "billing", getenv("NATS_PASSWORD"));
    natsOptions_SetCustomInboxPrefix(opts, "_INBOX_billing");
    natsOptions_SetPingInterval(opts, 10000);
    natsOptions_SetMaxPingsOut(opts, 2);
    natsOptions_SetRetryOnFailedConnect(opts, true, NULL, NULL);
    natsOptions_SetMaxReconnect(opts, -1);
    natsOptions_SetReconnectWait(opts, 1000);
    natsOptions_SetReconnectJitter(opts, 1000, 1000);
    natsOptions_SetReconnectBufSize(opts, 8 << 20);
    natsOptions_SetLameDuckModeCB(opts, onLameDuck, NULL);
    natsOptions_SetDisconnectedCB(opts, onDisconnect, NULL);
    natsOptions_SetReconnectedCB(opts, onReconnect, NULL);
    natsOptions_SetClosedCB(opts, onClosed, NULL);

    natsConnection *nc;
    check(natsConnection_Connect(&nc, opts), "connect");

    natsMsg *tax;
    natsStatus s;
    while ((s = natsConnection_RequestString(&tax, nc, "tax", "", 2000)) != NATS_OK) {
        fprintf(stderr, "tax: %s\n", natsStatus_GetText(s)); // NATS_NO_RESPONDERS is returned immediately, NATS_TIMEOUT after 2 s
        nats_Sleep(1000);
    }

    natsSubscription *sub;
    check(natsConnection_QueueSubscribe(&sub, nc, "orders", "billing", onOrder, tax), "subscribe");

    int signal;
    sigwait(&stop, &signal);
    stopping = true;
    check(natsConnection_Drain(nc), "drain"); // unsubscribes, finishes pending orders, and closes
    while (!natsConnection_IsClosed(nc)) nats_Sleep(10);

    natsSubscription_Destroy(sub);
    natsMsg_Destroy(tax);
    natsConnection_Destroy(nc);
    natsOptions_Destroy(opts);
    nats_Close();
}
