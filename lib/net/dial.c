#include "net/dial.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/wait.h"

/* There is no way to wait until the full listen queue of a Unix socket has room. */
#define FULL_QUEUE_PAUSE_MS 5

int dial_begin(struct dial *d, const struct url *url, size_t host, uint16_t port, struct err *e)
{
	*d = (struct dial){.lookup = d->lookup};
	return resolver_begin(&d->lookup, url, host, port, &d->to, e) < 0 ? -1 : 0;
}

bool dial_is_pending(const struct dial *d)
{
	return dial_is_resolving(d) || d->next < d->to.count || d->attempt_count > 0;
}

bool dial_is_resolving(const struct dial *d)
{
	return d->lookup.owner != 0;
}

void dial_stop(struct dial *d)
{
	while (d->attempt_count > 0)
		close(d->attempts[--d->attempt_count].fd);
	d->next = d->to.count;
}

void dial_done(struct dial *d)
{
	dial_stop(d);
	resolver_cancel(&d->lookup);
}

/*
 * A host that loses power or its network does not close its connections, and a long poll sends
 * nothing that would reveal the loss, hence the keepalive.  Without it, a call still has its
 * deadline, so errors are ignored.
 */
static void set_tcp_options(int fd)
{
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){DIAL_KEEPALIVE_IDLE_S}, sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){DIAL_KEEPALIVE_INTERVAL_S},
	                 sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){DIAL_KEEPALIVE_PROBES}, sizeof(int));
}

static void try_next_address(struct dial *d, struct err *e)
{
	const struct net_address *to = &d->to.at[d->next++];
	const int fd = socket(to->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0) {
		err_sys(e, "socket");
		return;
	}
	if (to->any.sa_family != AF_UNIX)
		set_tcp_options(fd);
	if (connect(fd, &to->any, to->len) == 0 || errno == EINPROGRESS) {
		d->attempts[d->attempt_count++] = (struct pollfd){.fd = fd, .events = POLLOUT};
		d->next_ns = wait_deadline_ms(DIAL_NEXT_MS);
		return;
	}
	if (errno == EAGAIN) {
		d->next--;
		d->next_ns = wait_deadline_ms(FULL_QUEUE_PAUSE_MS);
	}
	err_sys(e, "connect");
	close(fd);
}

/* Removes the attempts that have ended, and returns the first connected socket, or -1. */
static int collect_attempts(struct dial *d, struct err *e)
{
	if (d->attempt_count == 0 || poll(d->attempts, d->attempt_count, 0) <= 0)
		return -1;
	for (size_t i = d->attempt_count; i-- > 0;) {
		const struct pollfd attempt = d->attempts[i];
		int why = ECONNRESET;

		if (attempt.revents == 0)
			continue;
		d->attempts[i] = d->attempts[--d->attempt_count];
		(void)getsockopt(attempt.fd, SOL_SOCKET, SO_ERROR, &why, &(socklen_t){sizeof(why)});
		if (why == 0)
			return attempt.fd;
		close(attempt.fd);
		err_set(e, why, "connect: %s", strerror(why));
		d->next_ns = 0;
	}
	return -1;
}

int dial_continue(struct dial *d, struct err *e)
{
	const int resolved = dial_is_resolving(d) ? resolver_await(&d->lookup, 0, &d->to, e) : 1;
	int fd = -1;

	if (resolved == 0)
		return DIAL_PENDING;
	while (resolved > 0 && (fd = collect_attempts(d, e)) < 0 && dial_is_pending(d)) {
		if (d->next == d->to.count || clock_mono_ns() < d->next_ns)
			return DIAL_PENDING;
		try_next_address(d, e);
	}
	dial_done(d);
	return fd;
}

size_t dial_get_polls(const struct dial *d, struct pollfd *ret, int64_t *wake_ns)
{
	if (dial_is_resolving(d)) {
		*ret = (struct pollfd){.fd = d->lookup.fd, .events = POLLIN};
		return 1;
	}
	if (d->next < d->to.count)
		*wake_ns = MIN(*wake_ns, d->next_ns);
	memcpy(ret, d->attempts, d->attempt_count * sizeof(*ret));
	return d->attempt_count;
}

int dial_host(struct name_lookup *lookup, const struct url *url, size_t host, uint16_t port,
              int64_t connect_ms, int64_t deadline_ns, struct err *e)
{
	struct pollfd polls[DIAL_POLLS_MAX];
	struct dial d = {0};
	int r = resolver_begin(lookup, url, host, port, &d.to, e);

	if (r == 0 && (r = resolver_await(lookup, deadline_ns, &d.to, e)) == 0)
		r = err_set(e, ETIMEDOUT, "the DNS lookup timed out");
	deadline_ns = MIN(deadline_ns, wait_deadline_ms(connect_ms));
	while (r >= 0 && (r = dial_continue(&d, e)) == DIAL_PENDING) {
		int64_t wake_ns = deadline_ns;
		const size_t count = dial_get_polls(&d, polls, &wake_ns);

		r = clock_mono_ns() < deadline_ns ? wait_ready(polls, count, wake_ns, e)
		                                  : err_set(e, ETIMEDOUT, "connect: timed out");
	}
	dial_stop(&d);
	return r;
}
