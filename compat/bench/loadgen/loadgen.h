// loadgen.h: declarations shared by the files of the load generator.
//
// loadgen speaks the client protocol over raw TCP, runs one scenario and prints
// one JSON line. It must use little CPU time, because it shares the machine
// with the server under test. Start reading at main.c.
#ifndef LOADGEN_H
#define LOADGEN_H

#define _GNU_SOURCE
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

// The exit codes distinguish a local error from a server fault.
enum {
	EXIT_USAGE = 2, // invalid option or local failure
	EXIT_FAULT = 3, // the server lost, duplicated, reordered or corrupted a message
};

// HEADER is the size of a checked payload's timestamp, sequence number,
// publisher and checksum. It is also the minimum payload size.
#define HEADER 16

#define MAX_SERVERS 16

struct options {
	const char *mode;
	const char *host;
	// The servers' client ports. In a cluster, publishers and requesters use the
	// first. Subscribers and responders are spread over the others.
	int ports[MAX_SERVERS];
	int servers;
	pid_t pids[MAX_SERVERS]; // their processes, for CPU and memory
	int npids;
	// tag makes the subjects of each cluster run unique, because the interest of
	// the previous run may not be withdrawn yet.
	char tag[16];

	int pubs, subs;
	int size;
	int subjects;   // how many different subjects are published to
	bool random;    // subjects in random order rather than round robin
	bool literal;   // one subscription per subject instead of one wildcard
	bool diffsids;  // every subscriber has a different sid of the same width
	bool queue;     // the subscribers are one queue group
	long background; // extra subscriptions that never match

	double seconds;
	long count;  // messages to publish; 0 uses seconds instead
	double rate; // messages (or requests) per second, 0 = as fast as possible
	int burst;   // messages per publisher and tick in paced runs

	int responders;
	int conns;
	long n;        // connections (idle) or subscriptions (subs)
	bool mix;      // subs: a tenth with *, a tenth with >
	double settle; // seconds to wait before memory is read
	bool tls;        // start TLS after the INFO
	double timeout;  // seconds without progress after which a message is lost
};

// ---- net.c: sockets and the handshake ----

int dial(const struct options *o, int server);
int connect_client(const struct options *o, int server);
int receiver_server(const struct options *o, int i);
void send_all(int fd, const void *buf, size_t len);
void await_pong(int fd, double seconds);
void subscribe(int fd, const char *subject, const char *queue, const char *sid);
void sync_conn(int fd);
void raise_file_limit(void);
int poller(const int *fds, int n);
extern const char connect_line[];

// ---- tls.c: reading and writing, with TLS if the connection has it ----

// start_tls reads the INFO and performs the TLS handshake.
void start_tls(int fd);
// io_send and io_recv wrap send and recv. With TLS, io_send always blocks, and
// io_recv returns at most one record.
ssize_t io_send(int fd, const void *buf, size_t len, int flags);
ssize_t io_recv(int fd, void *buf, size_t len, int flags);
// io_skip discards the available input and returns its length.
ssize_t io_skip(int fd, size_t len);

// ---- stats.c: clocks, server accounting, histogram, result line ----

uint64_t now_ns(void);
uint64_t thread_cpu_ns(void);
void sleep_us(long us);

struct usage {
	uint64_t wall;     // ns
	uint64_t cpu;      // CPU ns of the process, including exited threads
	uint64_t ticks;    // the same from /proc/PID/stat, 10 ms steps, as a check
	uint64_t threads;  // the same, summed over the live threads
};
// All of these are sums over the servers.
void usage_read(const struct options *o, struct usage *u);
long rss_kb(const struct options *o);
long peak_rss_kb(const struct options *o);

// A log-linear histogram of nanoseconds, exact to better than one per cent.
#define HIST_SUB 128
#define HIST_SIZE (HIST_SUB * 40)
struct hist {
	uint64_t n;
	uint64_t bucket[HIST_SIZE];
};
void hist_add(struct hist *h, uint64_t ns);
uint64_t hist_quantile(const struct hist *h, double q);

struct result {
	const char *mode;
	uint64_t sent, delivered;
	uint64_t pings;           // server PINGs seen among the messages
	struct usage from, to;    // before and after the measurement
	uint64_t sender_cpu, receiver_cpu;
	double late;              // paced: share of the ticks that began over 1 ms late
	const struct hist *hist;  // NULL: no latencies
	double bytes_each;        // memory modes: RSS growth per connection or subscription
	const struct options *o;
};
void result_print(const struct result *r);

// fail reports a local error. fault reports a server fault of kind "lost",
// "duplicate", "order", "corrupt", "closed" or "error". Both print the JSON
// line and exit.
_Noreturn void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
_Noreturn void fault(const char *kind, const char *format, ...) __attribute__((format(printf, 2, 3)));
// fail_errno adds the text of errno.
_Noreturn void fail_errno(const char *what);

void *must_alloc(size_t n, size_t size);

// ---- parse.c: the protocol parser ----

struct message {
	const char *subject;
	size_t subject_len;
	const char *sid;
	size_t sid_len;
	const char *reply; // NULL if there is no reply subject
	size_t reply_len;
	uint8_t *payload;
	size_t size;
};

struct conn {
	int fd;
	int id;
	uint8_t *buf;
	size_t len, cap;
	uint64_t pings, pongs;
};
typedef void (*on_message)(struct conn *c, const struct message *m, void *arg);
void conn_init(struct conn *c, int fd, int id, size_t cap);
bool conn_read(struct conn *c, on_message f, void *arg);
void conn_drain_pings(struct conn *c);

// ---- subject.c: fixed-width subjects ----

#define SUBJECT_MAX 128
int subject_format(char *to, const struct options *o, long i);
int subject_wildcard(char *to, const struct options *o);
long subject_index(const struct options *o, const char *s, size_t len);
uint32_t next_random(uint64_t *state);

// ---- payload.c: payloads that can be checked ----

void payload_fill(uint8_t *p, size_t size, uint64_t stamp, unsigned pub, uint32_t seq);
bool payload_check(const uint8_t *p, size_t size, uint64_t *stamp, unsigned *pub, uint32_t *seq);

// ---- interest.c: interest propagation between servers ----

void await_interest(const struct options *o, int server, const char *subject, const int *fds, int n, bool any);

// ---- topology.c: connections of the publish/subscribe modes ----

struct topology {
	int *sub, *pub; // descriptors
	int *background;
	int nbackground;
};
void topology_open(struct topology *t, const struct options *o);
void topology_check_idle(struct topology *t, const struct options *o);
int sid_format(char *to, const struct options *o, int subscriber, long subject);
size_t delivered_length(const struct options *o);

// ---- the modes ----

void run_flood(const struct options *o);   // flood.c: counting, no parsing
void run_checked(const struct options *o); // checked.c: verify and paced
void run_request(const struct options *o); // request.c
void run_idle(const struct options *o);    // memory.c
void run_subs(const struct options *o);
long load_subscriptions(const int *fds, int nfds, long n, bool mix);

#endif
