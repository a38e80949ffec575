// interest.c: waits for interest to propagate between servers.
//
// A confirmed SUB reaches the other servers a moment later. Until then they
// correctly drop matching messages. A cluster run therefore first sends probes
// on its subject until they arrive.
#include "loadgen.h"

#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#define PROBE_PUB 0xffff
#define PROBE_WAIT 20000000u      // initial probe interval in ns, doubled on each retry
#define MAX_PROBE_WAIT 1000000000u // limit of the probe interval

struct probes {
	const char *subject;
	uint32_t newest;
	uint32_t *last; // per connection: the last probe received
	int have;       // connections that received the newest probe
};

static void got_probe(struct conn *c, const struct message *m, void *arg)
{
	struct probes *p = arg;
	uint64_t stamp;
	unsigned pub;
	uint32_t seq;

	if (m->subject_len != strlen(p->subject) || memcmp(m->subject, p->subject, m->subject_len) != 0)
		fault("corrupt", "receiver %d got a message on %.*s before any was sent there", c->id, (int)m->subject_len, m->subject);
	if (!payload_check(m->payload, m->size, &stamp, &pub, &seq) || pub != PROBE_PUB || seq > p->newest)
		fault("corrupt", "receiver %d got a probe that was never sent", c->id);
	if (seq <= p->last[c->id])
		fault("duplicate", "receiver %d got probe %u after probe %u", c->id, seq, p->last[c->id]);
	p->last[c->id] = seq;
	p->have += seq == p->newest;
}

static void send_probe(int fd, const char *subject, uint32_t seq)
{
	char line[SUBJECT_MAX + 64];
	int n = snprintf(line, sizeof line - HEADER - 2, "PUB %s %d\r\n", subject, HEADER);
	payload_fill((uint8_t *)line + n, HEADER, 0, PROBE_PUB, seq);
	memcpy(line + n + HEADER, "\r\n", 2);
	send_all(fd, line, (size_t)n + HEADER + 2);
}

static void collect(struct conn *conns, int ep, struct probes *p, int wait_ms)
{
	struct epoll_event ev[64];
	int n = epoll_wait(ep, ev, 64, wait_ms);
	for (int k = 0; k < n; k++)
		conn_read(&conns[ev[k].data.u32], got_probe, p);
}

// await_interest waits until a message published on server reaches all the
// given connections, or one of them if any is set (for a queue group). Probes
// arrive in order, so none is in flight to a connection that has the newest.
void await_interest(const struct options *o, int server, const char *subject, const int *fds, int n, bool any)
{
	if (o->servers == 1)
		return;
	struct probes p = {.subject = subject, .last = must_alloc((size_t)n, sizeof *p.last)};
	struct conn *conns = must_alloc((size_t)n, sizeof *conns);
	int fd = connect_client(o, server), ep = poller(fds, n), want = any ? 1 : n;
	for (int i = 0; i < n; i++)
		conn_init(&conns[i], fds[i], i, 4096);

	uint64_t end = now_ns() + (uint64_t)(o->timeout * 1e9), wait = PROBE_WAIT;
	while (p.have < want) {
		if (now_ns() > end)
			fault("lost", "after %.0f s server %d reaches %d of the %d receivers of %s on other servers", o->timeout, server, p.have, n, subject);
		p.have = 0;
		send_probe(fd, subject, ++p.newest);
		for (uint64_t next = now_ns() + wait; p.have < want && now_ns() < next;)
			collect(conns, ep, &p, 5);
		wait = wait * 2 < MAX_PROBE_WAIT ? wait * 2 : MAX_PROBE_WAIT;
	}
	// In a queue group, an earlier probe may still be in flight to another member.
	for (uint64_t rest = now_ns() + PROBE_WAIT; any && p.newest > 1 && now_ns() < rest;)
		collect(conns, ep, &p, 5);

	close(fd);
	close(ep);
	for (int i = 0; i < n; i++)
		free(conns[i].buf);
	free(conns);
	free(p.last);
}
