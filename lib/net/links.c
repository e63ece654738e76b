#include "net/links.h"

#include <assert.h>
#include <errno.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "net/client/remote.h"
#include "net/links_wire.h"
#include "os/clock.h"
#include "os/wait.h"

/* A connection is closed if the server owes more than this many replies to earlier requests. */
#define STALE_REPLIES_MAX 8
/*
 * It is also closed after this long without any input.  A firewall may have dropped the
 * connection, and after a long partition TCP waits up to two minutes before it retransmits.
 */
#define SILENCE_MAX_NS    (3 * CLOCK_NS_PER_SEC)
/* Buffers up to this size are kept between requests.  Larger buffers are freed. */
#define BUFFER_KEEP_MAX   (64u << 10)

void links_open(struct links *l, const struct links_kind *kind, const struct url *url)
{
	*l = (struct links){.kind = kind, .url = url, .count = url->hosts};
	for (size_t i = 0; i < l->count; i++) {
		l->servers[i].host = &url->host[i];
		l->servers[i].fd = -1;
	}
}

void links_end_greeting_step(struct links *l)
{
	assert(l->steps < LINKS_GREETING_STEPS);
	l->step_end[l->steps++] = l->greeting.len;
}

void links_disconnect(struct links *l, size_t i)
{
	struct links_server *k = &l->servers[i];

	wire_close(k);
	k->has_replied = false;
	k->silent_since_ns = 0;
	k->greeting_replies_due = k->stale = 0;
	l->kind->reset(l, i);
	buf_clear(&k->in);
	k->in_used = 0;
}

void links_close(struct links *l)
{
	links_end(l);
	for (size_t i = 0; i < l->count; i++) {
		links_disconnect(l, i);
		dial_done(&l->servers[i].dial);
		buf_done(&l->servers[i].in);
		buf_done(&l->servers[i].request);
	}
	buf_done(&l->greeting);
	l->count = 0;
}

static bool is_permanent_error(const struct err *e)
{
	return e->code == EPERM || e->code == EOPNOTSUPP;
}

/* A server that expects TLS closes the connection, or replies with an alert. */
static bool may_expect_tls(const struct links *l, const struct links_server *k, int code)
{
	return l->kind->tls_advice != NULL && l->tls == NULL && k->fd >= 0 && !k->has_replied &&
	       (code == ECONNRESET || code == EBADMSG) && url_param(l->url, "socket") == NULL;
}

void links_fail(struct links *l, size_t i, const struct err *cause)
{
	struct links_server *k = &l->servers[i];
	const bool has_advice = may_expect_tls(l, k, cause->code);

	err_set(&k->cause, cause->code, "%s%s", cause->msg, has_advice ? l->kind->tls_advice : "");
	err_set(&k->why, is_permanent_error(cause) ? cause->code : REMOTE_UNREACHABLE, "'%s': %s",
	        k->host->name, k->cause.msg);
	k->state = LINK_FAILED;
	links_disconnect(l, i);
}

/* ---- Sending. */

/*
 * Returns the bytes that may be sent now: the rest of the current greeting step, or the rest of the
 * request once the greeting is complete.
 */
static struct span sendable_bytes(const struct links *l, const struct links_server *k)
{
	size_t first = l->greeting.len;

	if (k->greeting_replies_due > 0)
		return (struct span){l->greeting.data + k->sent,
		                     l->step_end[l->steps - k->greeting_replies_due] - k->sent};
	if (k->request.len == k->sent - first)
		return (struct span){NULL, 0};
	return (struct span){k->request.data + (k->sent - first),
	                     k->request.len - (k->sent - first)};
}

static bool has_unsent_bytes(const struct links *l, const struct links_server *k)
{
	return sendable_bytes(l, k).len > 0 || k->encrypted.len > 0;
}

/* Continues the dial, if it is in progress, and sets k->fd once it has succeeded. */
static int continue_link_dial(const struct links *l, struct links_server *k, struct err *e)
{
	const int fd = k->fd < 0 ? dial_continue(&k->dial, e) : DIAL_PENDING;

	if (fd < 0)
		return fd == DIAL_PENDING ? 0 : -1;
	k->fd = fd;
	k->silent_since_ns = clock_mono_ns();
	return wire_begin(l, k, e);
}

/* Sends as many bytes as the socket accepts without blocking. */
static int send_pending_bytes(struct links *l, size_t i, struct err *e)
{
	struct links_server *k = &l->servers[i];
	enum wire_result r = continue_link_dial(l, k, e) < 0 ? WIRE_FAILED : WIRE_MOVED;

	while (r == WIRE_MOVED && k->fd >= 0)
		r = wire_send(k, sendable_bytes(l, k), e);
	return r == WIRE_FAILED ? -1 : 0;
}

static int begin_connection(struct links *l, size_t i, struct err *e)
{
	const char *socket = l->count == 1 ? url_param(l->url, "socket") : NULL;
	const struct url by_path = {.scheme = URL_UNIX, .path = socket};
	struct links_server *k = &l->servers[i];

	k->sent = 0;
	k->greeting_replies_due = l->steps;
	return dial_begin(&k->dial, socket != NULL ? &by_path : l->url, i, l->kind->port, e);
}

/* ---- Receiving. */

static int read_replies(struct links *l, size_t i, struct err *e)
{
	struct links_server *k = &l->servers[i];

	while (k->greeting_replies_due > 0 || k->stale > 0 || k->state == LINK_PENDING ||
	       k->is_receiving) {
		enum links_reply what = k->greeting_replies_due > 0       ? LINKS_GREETING
		                        : k->stale > 0 || k->is_receiving ? LINKS_STALE
		                                                          : LINKS_WANTED;
		int r = l->kind->read(l, i, what, e);

		if (r <= 0)
			return r;
		k->is_reused = false;
		k->has_replied = true;
		if (what == LINKS_GREETING && sendable_bytes(l, k).len > 0)
			return err_set(e, EBADMSG,
			               "the server replied to a request that was not sent");
		if (what == LINKS_GREETING)
			k->greeting_replies_due--;
		else if (k->is_receiving)
			k->has_received = true;
		else if (what == LINKS_STALE)
			k->stale--;
		else if (++k->replies == k->wanted)
			k->state = LINK_REPLIED;
	}
	return 0;
}

/*
 * Reads the available input and parses the replies in it.  Returns -1 if the connection is no
 * longer usable.
 */
static int receive_link_input(struct links *l, size_t i, struct err *e)
{
	struct links_server *k = &l->servers[i];

	for (;;) {
		const enum wire_result r = wire_receive(k, e);

		if (r == WIRE_FAILED || r == WIRE_BLOCKED)
			return r == WIRE_FAILED ? -1 : 0;
		k->silent_since_ns = 0;
		if (read_replies(l, i, e) < 0)
			return -1;
		if (k->in.len > LINKS_BYTES_MAX)
			return err_set(e, EMSGSIZE, "the reply has more than %u bytes",
			               LINKS_BYTES_MAX);
		if (r != WIRE_MORE || (k->state != LINK_PENDING && k->stale == 0))
			return 0;
	}
}

static bool is_link_silent(const struct links_server *k)
{
	return k->silent_since_ns != 0 && clock_mono_ns() - k->silent_since_ns > SILENCE_MAX_NS;
}

/*
 * A distant server may accept the connection after its request has ended, so the attempt is kept
 * for the next request.  Returns false if a new dial has to begin.
 */
static bool has_connection_or_attempt(struct links *l, size_t i)
{
	struct links_server *k = &l->servers[i];
	struct err ignored;

	if (k->fd >= 0)
		return true;
	if (dial_is_pending(&k->dial) && !dial_is_resolving(&k->dial) &&
	    continue_link_dial(l, k, &ignored) == 0 && !is_link_silent(k))
		return true;
	links_disconnect(l, i);
	return false;
}

/*
 * Reads late replies to earlier requests before a new request is sent.  Closes the connection if it
 * has failed, or if the server may never send the replies that it owes.
 */
static void drain_stale_replies(struct links *l, size_t i)
{
	const struct links_server *k = &l->servers[i];
	struct err ignored;
	int r = receive_link_input(l, i, &ignored);

	/* With TLS, the first read gets the closing alert, and only the second the end of file. */
	if (r == 0 && k->tls != NULL)
		r = receive_link_input(l, i, &ignored);
	if (r < 0 || k->stale > STALE_REPLIES_MAX || is_link_silent(k))
		links_disconnect(l, i);
}

bool links_is_connected(struct links *l, size_t i)
{
	if (l->servers[i].fd >= 0)
		drain_stale_replies(l, i);
	return l->servers[i].fd >= 0;
}

/* ---- Requests. */

void links_begin(struct links *l)
{
	links_end(l);
	for (size_t i = 0; i < l->count; i++)
		buf_clear(&l->servers[i].request);
}

struct buf *links_request_buf(struct links *l, size_t i)
{
	return &l->servers[i].request;
}

static int start_link_request(struct links *l, size_t i, struct err *e)
{
	struct links_server *k = &l->servers[i];

	if (buf_ok(&k->request, e) < 0 || buf_ok(&l->greeting, e) < 0)
		return -1;
	k->state = LINK_PENDING;
	k->is_reused = has_connection_or_attempt(l, i);
	if (!k->is_reused && begin_connection(l, i, e) < 0)
		return -1;
	if (k->silent_since_ns == 0)
		k->silent_since_ns = clock_mono_ns();
	if (k->sent > l->greeting.len)
		k->sent = l->greeting.len;
	return send_pending_bytes(l, i, e);
}

/*
 * Handles a connection error.  If the connection was a reused one, sends the request again on a new
 * connection, where that is allowed.  Otherwise marks the link as failed.
 */
static void resend_or_fail_link(struct links *l, size_t i, struct err *why)
{
	bool again = l->servers[i].is_reused && !l->is_single && !l->never_reconnects;

	if (again) {
		links_disconnect(l, i);
		if (start_link_request(l, i, why) == 0)
			return;
	}
	links_fail(l, i, why);
}

void links_send_request(struct links *l, size_t i, unsigned replies)
{
	struct links_server *k = &l->servers[i];
	struct err why;

	if (k->state != LINK_IDLE)
		return;
	/*
	 * Read first, so that a connection that is already closed is noticed before anything is
	 * sent.
	 */
	if (k->fd >= 0 && (k->stale > 0 || l->is_single || is_link_silent(k)))
		drain_stale_replies(l, i);
	k->wanted = replies;
	k->replies = 0;
	if (start_link_request(l, i, &why) < 0)
		resend_or_fail_link(l, i, &why);
}

/* Handles the events on a server's socket, or continues its dial. */
static void serve_link(struct links *l, size_t i, short events)
{
	struct err why;

	/* A reply to the greeting allows the next step, or the request, to be sent. */
	if (((events & ~POLLOUT) != 0 && receive_link_input(l, i, &why) < 0) ||
	    (l->servers[i].state == LINK_PENDING && send_pending_bytes(l, i, &why) < 0))
		resend_or_fail_link(l, i, &why);
}

bool links_poll(struct links *l, int64_t deadline_ns)
{
	/* The socket of each server is followed by the descriptors of all dials. */
	struct pollfd fds[URL_HOSTS_MAX * (1 + DIAL_POLLS_MAX)];
	size_t count = l->count;
	int64_t wake_ns = deadline_ns;
	struct err why;
	bool any = false;
	int ready;

	if (l->kind->poll != NULL)
		return l->kind->poll(l, deadline_ns);
	for (size_t i = 0; i < l->count; i++) {
		const struct links_server *k = &l->servers[i];

		fds[i] = (struct pollfd){.fd = -1, .events = POLLIN};
		if (k->state != LINK_PENDING)
			continue;
		any = true;
		fds[i].fd = k->fd;
		if (wire_has_output(k, sendable_bytes(l, k)))
			fds[i].events |= POLLOUT;
		count += dial_get_polls(&k->dial, fds + count, &wake_ns);
	}
	ready = any ? wait_ready(fds, count, wake_ns, &why) : -1;
	if (ready < 0 || (ready == 0 && wake_ns == deadline_ns))
		return false;
	for (size_t i = 0; i < l->count; i++)
		if (fds[i].revents != 0 || dial_is_pending(&l->servers[i].dial))
			serve_link(l, i, fds[i].revents);
	return true;
}

bool links_has_sent_request(const struct links *l, size_t i)
{
	return l->servers[i].sent > l->greeting.len;
}

static bool is_in_tls_handshake(const struct links_server *k)
{
	return k->tls != NULL && !tls_is_open(k->tls);
}

const char *links_timeout_detail(const struct links *l, size_t i)
{
	if (is_in_tls_handshake(&l->servers[i]))
		return " to the TLS handshake; check that the server uses TLS on this port";
	return dial_is_resolving(&l->servers[i].dial) ? " to the DNS lookup" : "";
}

static bool any_in_greeting(const struct links *l)
{
	for (size_t i = 0; i < l->count; i++) {
		const struct links_server *k = &l->servers[i];

		if (k->state == LINK_PENDING &&
		    (k->fd >= 0 ? k->greeting_replies_due > 0 || is_in_tls_handshake(k)
		                : dial_is_resolving(&k->dial)))
			return true;
	}
	return false;
}

void links_finish_greetings(struct links *l, int64_t deadline_ns)
{
	while (any_in_greeting(l) && links_poll(l, deadline_ns))
		;
}

/* ---- Unsolicited messages from the server. */

int links_receive(struct links *l, size_t i, int64_t deadline_ns, struct err *e)
{
	struct links_server *k = &l->servers[i];
	int r;

	links_end(l);
	if (k->fd < 0)
		return err_set(e, ECONNRESET, "the server has closed the connection");
	k->is_receiving = true;
	k->has_received = false;
	r = read_replies(l, i, e); /* Messages may have arrived together with the last reply. */
	while (r == 0 && !k->has_received && (r = wait_readable(k->fd, deadline_ns, e)) > 0)
		r = receive_link_input(l, i, e);
	k->is_receiving = false;
	if (r == 0)
		return k->has_received;
	links_disconnect(l, i);
	return -1;
}

/*
 * Bytes that are still in the kernel's send queue have not reached the server, so they are not
 * counted.
 */
int64_t links_bytes_transferred(const struct links *l, size_t i)
{
	int unsent_len = 0;

	if (l->servers[i].fd >= 0)
		(void)ioctl(l->servers[i].fd, SIOCOUTQ, &unsent_len);
	return l->servers[i].bytes_transferred - unsent_len;
}

void links_end(struct links *l)
{
	for (size_t i = 0; i < l->count; i++) {
		struct links_server *k = &l->servers[i];

		if (k->state == LINK_IDLE)
			continue;
		/*
		 * Replies to a fully sent request will be discarded when they arrive.  Nothing can
		 * follow a partly sent request, so its connection is closed.
		 */
		if (k->state == LINK_PENDING && k->greeting_replies_due == 0 &&
		    !has_unsent_bytes(l, k))
			k->stale += k->wanted - k->replies;
		else if (k->fd >= 0 && has_unsent_bytes(l, k) && links_has_sent_request(l, i))
			links_disconnect(l, i);
		l->kind->free_replies(l, i);
		buf_consume(&k->in, k->in_used);
		k->in_used = 0;
		if (k->in.len == 0 && k->in.cap > BUFFER_KEEP_MAX)
			buf_done(&k->in);
		if (k->request.cap > BUFFER_KEEP_MAX)
			buf_done(&k->request);
		k->state = LINK_IDLE;
	}
}
