// These programs use the C client library against a server. They print only observations that are the
// same in every run.
//
//   programs URL
//
// The server must accept clients without credentials. It must also have a user "few" with password
// "pass" that may use only the subject "few". The last program prints "subscribed". It then expects the
// server to enter lame duck mode and a new server to replace it.

#include <inttypes.h>
#include <nats/nats.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

// timeoutMs limits the wait for an operation that is normally instant.
static const int64_t timeoutMs = 60000;

static const char *url;

// note prints a line and flushes it.
static void note(const char *format, ...)
{
	va_list args;
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	printf("\n");
	fflush(stdout);
}

// must exits on an error.
static void must(natsStatus s, const char *what)
{
	if (s != NATS_OK) {
		fprintf(stderr, "%s: %s\n", what, natsStatus_GetText(s));
		exit(1);
	}
}

#define MUST(call) must(call, #call)

static void await(sem_t *event, const char *what)
{
	struct timespec deadline;
	clock_gettime(CLOCK_REALTIME, &deadline);
	deadline.tv_sec += timeoutMs / 1000;
	if (sem_timedwait(event, &deadline) != 0) {
		fprintf(stderr, "not within a minute: %s\n", what);
		exit(1);
	}
}

static natsOptions *options(void)
{
	natsOptions *o;
	MUST(natsOptions_Create(&o));
	MUST(natsOptions_SetURL(o, url));
	MUST(natsOptions_SetTimeout(o, timeoutMs));
	return o;
}

// dial connects and frees the options.
static natsConnection *dial(natsOptions *o)
{
	natsConnection *nc;
	MUST(natsConnection_Connect(&nc, o));
	natsOptions_Destroy(o);
	return nc;
}

static void destroy(natsConnection *nc, natsSubscription *sub)
{
	natsSubscription_Destroy(sub);
	natsConnection_Destroy(nc);
}

// noteNext prints the next message of a subscription.
static void noteNext(natsSubscription *sub)
{
	natsMsg *m;
	MUST(natsSubscription_NextMsg(&m, sub, timeoutMs));
	const char *reply = natsMsg_GetReply(m);
	note("%s %s %.*s", natsMsg_GetSubject(m), reply ? reply : "-", natsMsg_GetDataLength(m), natsMsg_GetData(m));
	natsMsg_Destroy(m);
}

static void serverInformation(void)
{
	natsConnection *nc = dial(options());
	uint64_t id;
	char *ip;
	int64_t rtt;
	char **servers;
	int count;
	MUST(natsConnection_GetClientID(nc, &id));
	MUST(natsConnection_GetClientIP(nc, &ip));
	MUST(natsConnection_GetRTT(nc, &rtt));
	MUST(natsConnection_GetDiscoveredServers(nc, &servers, &count));
	note("id %d, IP %s, RTT %d, discovered %d", id > 0, ip, rtt > 0, count);
	note("maximum %" PRId64 ", headers %s", natsConnection_GetMaxPayload(nc), natsStatus_GetText(natsConnection_HasHeaderSupport(nc)));
	free(ip);
	free(servers);
	destroy(nc, NULL);
}

// publishAndSubscribe also enables verbose and pedantic mode.
static void publishAndSubscribe(void)
{
	natsOptions *o = options();
	MUST(natsOptions_SetVerbose(o, true));
	MUST(natsOptions_SetPedantic(o, true));
	natsConnection *nc = dial(o);
	natsSubscription *sub;
	MUST(natsConnection_SubscribeSync(&sub, nc, "greet.*"));
	MUST(natsSubscription_AutoUnsubscribe(sub, 3));
	for (int i = 0; i < 5; i++)
		MUST(natsConnection_PublishRequestString(nc, "greet.joe", "back", "hello"));
	for (int i = 0; i < 3; i++)
		noteNext(sub);
	natsMsg *m = NULL;
	note("then: %s", natsStatus_GetText(natsSubscription_NextMsg(&m, sub, timeoutMs)));
	destroy(nc, sub);
}

static void headers(void)
{
	natsConnection *nc = dial(options());
	natsSubscription *sub;
	natsMsg *m;
	const char **values;
	int count;
	MUST(natsConnection_SubscribeSync(&sub, nc, "letters"));
	MUST(natsMsg_Create(&m, "letters", NULL, "body", 4));
	MUST(natsMsgHeader_Add(m, "Color", "red"));
	MUST(natsMsgHeader_Add(m, "Color", "blue"));
	MUST(natsConnection_PublishMsg(nc, m));
	natsMsg_Destroy(m);
	MUST(natsSubscription_NextMsg(&m, sub, timeoutMs));
	MUST(natsMsgHeader_Values(m, "Color", &values, &count));
	note("%d: %s %s %.*s", count, values[0], values[count - 1], natsMsg_GetDataLength(m), natsMsg_GetData(m));
	free(values);
	natsMsg_Destroy(m);
	destroy(nc, sub);
}

static void answer(natsConnection *nc, natsSubscription *sub, natsMsg *m, void *closure)
{
	(void)sub, (void)closure;
	MUST(natsConnection_Publish(nc, natsMsg_GetReply(m), natsMsg_GetData(m), natsMsg_GetDataLength(m)));
	natsMsg_Destroy(m);
}

static void request(void)
{
	natsConnection *service = dial(options()), *nc = dial(options());
	natsSubscription *sub;
	natsMsg *m = NULL;
	MUST(natsConnection_QueueSubscribe(&sub, service, "echo", "services", answer, NULL));
	MUST(natsConnection_Flush(service));
	for (int i = 0; i < 20; i++) {
		MUST(natsConnection_RequestString(&m, nc, "echo", "echo?", timeoutMs));
		note("%.*s", natsMsg_GetDataLength(m), natsMsg_GetData(m));
		natsMsg_Destroy(m);
	}
	note("nobody: %s", natsStatus_GetText(natsConnection_RequestString(&m, nc, "nobody", "?", timeoutMs)));
	destroy(service, sub);
	destroy(nc, NULL);
}

static void refusedLogin(void)
{
	natsOptions *o = options();
	natsConnection *nc;
	MUST(natsOptions_SetUserInfo(o, "few", "wrong"));
	note("%s", natsStatus_GetText(natsConnection_Connect(&nc, o)));
	note("%s", nats_GetLastError(NULL));
	natsOptions_Destroy(o);
}

static void onError(natsConnection *nc, natsSubscription *sub, natsStatus s, void *closure)
{
	(void)sub;
	const char *text = "";
	natsConnection_GetLastError(nc, &text);
	note("error: %s, %s", natsStatus_GetText(s), text);
	sem_post(closure);
}

static void refusedSubjects(void)
{
	sem_t refused;
	sem_init(&refused, 0, 0);
	natsOptions *o = options();
	MUST(natsOptions_SetUserInfo(o, "few", "pass"));
	MUST(natsOptions_SetErrorHandler(o, onError, &refused));
	natsConnection *nc = dial(o);
	natsSubscription *sub, *few;
	MUST(natsConnection_PublishString(nc, "many", "x"));
	await(&refused, "an error for publishing");
	MUST(natsConnection_SubscribeSync(&sub, nc, "many"));
	await(&refused, "an error for subscribing");
	MUST(natsConnection_SubscribeSync(&few, nc, "few"));
	MUST(natsConnection_PublishString(nc, "few", "still there"));
	noteNext(few);
	natsSubscription_Destroy(few);
	destroy(nc, sub);
}

static void largeMessages(void)
{
	natsConnection *nc = dial(options());
	natsSubscription *sub;
	natsMsg *m;
	int size = (int)natsConnection_GetMaxPayload(nc);
	char *data = calloc(1, size + 1);
	MUST(natsConnection_SubscribeSync(&sub, nc, "large"));
	MUST(natsConnection_Publish(nc, "large", data, size));
	MUST(natsSubscription_NextMsg(&m, sub, timeoutMs));
	note("%d", natsMsg_GetDataLength(m));
	natsMsg_Destroy(m);
	note("one byte more: %s", natsStatus_GetText(natsConnection_Publish(nc, "large", data, size + 1)));
	free(data);
	destroy(nc, sub);
}

static void slowConsumer(void)
{
	sem_t slow;
	sem_init(&slow, 0, 0);
	natsOptions *o = options();
	MUST(natsOptions_SetErrorHandler(o, onError, &slow));
	natsConnection *nc = dial(o);
	natsSubscription *sub;
	int64_t dropped;
	MUST(natsConnection_SubscribeSync(&sub, nc, "fast"));
	MUST(natsSubscription_SetPendingLimits(sub, 10, -1));
	for (int i = 0; i < 100; i++)
		MUST(natsConnection_PublishString(nc, "fast", "x"));
	MUST(natsConnection_FlushTimeout(nc, timeoutMs));
	await(&slow, "an error for slow consumers");
	MUST(natsSubscription_GetDropped(sub, &dropped));
	note("%d dropped", (int)dropped);
	destroy(nc, sub);
}

static void count(natsConnection *nc, natsSubscription *sub, natsMsg *m, void *closure)
{
	(void)nc, (void)sub;
	++*(int *)closure;
	natsMsg_Destroy(m);
}

static void onEvent(natsConnection *nc, void *closure)
{
	(void)nc;
	sem_post(closure);
}

static void drain(void)
{
	sem_t closed;
	sem_init(&closed, 0, 0);
	natsOptions *o = options();
	MUST(natsOptions_SetClosedCB(o, onEvent, &closed));
	natsConnection *nc = dial(o), *publisher = dial(options());
	natsSubscription *sub;
	int got = 0;
	MUST(natsConnection_Subscribe(&sub, nc, "many", count, &got));
	MUST(natsConnection_Flush(nc));
	for (int i = 0; i < 2000; i++)
		MUST(natsConnection_PublishString(publisher, "many", "x"));
	MUST(natsConnection_FlushTimeout(publisher, timeoutMs));
	MUST(natsConnection_DrainTimeout(nc, timeoutMs));
	await(&closed, "the end of a connection that is drained");
	note("%d", got);
	destroy(nc, sub);
	destroy(publisher, NULL);
}

static void lameDuck(void)
{
	sem_t lame, lost, back;
	sem_init(&lame, 0, 0);
	sem_init(&lost, 0, 0);
	sem_init(&back, 0, 0);
	natsOptions *o = options();
	MUST(natsOptions_SetLameDuckModeCB(o, onEvent, &lame));
	MUST(natsOptions_SetDisconnectedCB(o, onEvent, &lost));
	MUST(natsOptions_SetReconnectedCB(o, onEvent, &back));
	MUST(natsOptions_SetMaxReconnect(o, -1));
	MUST(natsOptions_SetReconnectWait(o, 20));
	natsConnection *nc = dial(o);
	natsSubscription *sub;
	MUST(natsConnection_SubscribeSync(&sub, nc, "again"));
	MUST(natsConnection_Flush(nc));
	note("subscribed");
	await(&lame, "the lame duck notification");
	note("lame duck");
	await(&lost, "the disconnect");
	await(&back, "another server");
	MUST(natsConnection_PublishString(nc, "again", "hello"));
	noteNext(sub);
	destroy(nc, sub);
}

int main(int argc, char **argv)
{
	if (argc != 2) {
		fprintf(stderr, "usage: %s URL\n", argv[0]);
		return 2;
	}
	url = argv[1];
	const struct { const char *name; void (*run)(void); } programs[] = {
		{"server information", serverInformation},
		{"publish and subscribe", publishAndSubscribe},
		{"headers", headers},
		{"request", request},
		{"refused login", refusedLogin},
		{"refused subjects", refusedSubjects},
		{"large messages", largeMessages},
		{"slow consumer", slowConsumer},
		{"drain", drain},
		{"lame duck", lameDuck},
	};
	for (size_t i = 0; i < sizeof programs / sizeof *programs; i++) {
		note("# %s", programs[i].name);
		programs[i].run();
	}
	nats_Close();
	return 0;
}
