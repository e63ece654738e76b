#include "net/peer/peer.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/printable.h"
#include "net/peer/peer_impl.h"
#include "os/rand.h"

#define NS_PER_MS        1000000
#define SILENCE_CHECK_MS 250

/* ---- Closing connections and retrying. */

static void free_dial(struct peer_dial *d)
{
	http_in_free(d->in);
	buf_done(&d->sending);
	buf_done(&d->ciphertext);
	channel_free(d->channel);
	free(d);
}

static void on_dial_closed(uv_handle_t *h)
{
	free_dial(h->data);
}

/*
 * Detaches the connection from its peer and closes it.  Pending libuv callbacks still run, with an
 * error, and do nothing because d->peer is NULL.
 */
static void abandon_dial(struct peer_dial *d)
{
	d->peer = NULL;
	if (d->has_handle)
		uv_close(&d->uv.handle, on_dial_closed);
	else
		(void)uv_cancel((uv_req_t *)&d->resolve);
}

static void close_old_connection(struct peer *p)
{
	if (p->old != NULL)
		abandon_dial(p->old);
	p->old = NULL;
	buf_clear(&p->held);
}

static void close_peer_connections(struct peer *p)
{
	if (p->dial != NULL)
		abandon_dial(p->dial);
	p->dial = NULL;
	p->up = p->rekey_pending = false;
	close_old_connection(p);
	buf_clear(&p->out);
}

static void on_silence_check(uv_timer_t *t)
{
	struct peer *p = t->data;

	if (dial_is_silent(p->dial))
		peer_time_out(p);
}

static void on_reconnect_timer(uv_timer_t *t)
{
	struct peer *p = t->data;

	if (p->up) {
		uv_timer_start(t, on_silence_check, SILENCE_CHECK_MS, SILENCE_CHECK_MS);
		peer_reconnect(p);
	} else {
		peer_start_connecting(p);
	}
}

/*
 * Counts a failure, and schedules the next connection attempt after a backoff delay.  An attempt
 * that has itself taken longer than the longest delay resets the backoff, so that a silent host is
 * tried without gaps.
 */
static void schedule_reconnect(struct peer *p)
{
	const struct backoff policy = {.base_ns = (int64_t)PEER_BACKOFF_MS * NS_PER_MS,
	                               .max_ns = (int64_t)PEER_BACKOFF_MAX_MS * NS_PER_MS};
	uint64_t random = 0;
	struct err e;

	if (uv_now(p->cfg.loop) - p->attempt_ms > PEER_BACKOFF_MAX_MS)
		p->failures = 0;
	p->failures++;
	/* On failure the delay merely has no jitter. */
	(void)rand_bytes(&random, sizeof(random), &e);
	uv_timer_start(&p->timer, on_reconnect_timer,
	               (uint64_t)(backoff_delay_ns(&policy, p->failures, random) / NS_PER_MS), 0);
}

/*
 * Falls back to the old connection after its replacement has failed.  Returns false if there is no
 * usable old connection.
 */
static bool fall_back_to_old_connection(struct peer *p)
{
	struct buf request = p->out;

	if (p->old == NULL || p->old->ended || dial_is_silent(p->old))
		return false;
	if (p->dial != NULL)
		abandon_dial(p->dial);
	p->dial = p->old;
	p->dial->peer = p;
	p->old = NULL;
	p->rekey_pending = false;
	p->out = p->held;
	p->held = request;
	buf_clear(&p->held);
	schedule_reconnect(p);
	return true;
}

static void fail_peer_link(struct peer *p, const char *why)
{
	bool was_up = p->up;

	if (fall_back_to_old_connection(p))
		return;
	close_peer_connections(p);
	snprintf(p->why, sizeof(p->why), "%s", why);
	if (was_up)
		p->failures = 0;
	schedule_reconnect(p);
	p->cfg.lost(p->cfg.ctx, was_up);
}

void peer_fail_uv(struct peer *p, const char *what, int code)
{
	char why[PEER_WHY_MAX];

	snprintf(why, sizeof(why), "%s: %s", what, uv_strerror(code));
	fail_peer_link(p, why);
}

void peer_time_out(struct peer *p)
{
	dial_discard_on_close(p->dial);
	fail_peer_link(p, PEER_NO_REPLY);
}

static void on_connect_timeout(uv_timer_t *t)
{
	peer_time_out(t->data);
}

/* ---- The reply to the upgrade request. */

static void describe_upgrade_reply(char why[PEER_WHY_MAX], const struct http_in *reply)
{
	struct span body = http_in_body(reply);

	if (body.len > 0 && body.len < PEER_WHY_MAX) {
		memcpy(why, body.p, body.len);
		why[printable_replace(why, body.len, '?')] = '\0';
	} else {
		snprintf(why, PEER_WHY_MAX, "replied with HTTP status %u", http_in_status(reply));
	}
}

/*
 * Repeats the request with a proof if the reply is a 401 that asks for one.  Returns false if the
 * request was not repeated, in which case the reply is final.
 */
static bool retry_request_with_proof(struct peer *p)
{
	const struct peer_prover *prover = p->cfg.prover;
	struct peer_dial *d = p->dial;

	if (prover == NULL || d->proven || http_in_status(d->in) != 401 ||
	    !http_in_keeps_alive(d->in))
		return false;
	buf_clear(&p->out);
	p->cfg.build_request(p->cfg.ctx, &p->out);
	if (!prover->prove(prover->ctx, d->in, &p->out, d->proof_subject)) {
		buf_clear(&p->out);
		return false;
	}
	d->proven = true;
	http_in_next(d->in);
	peer_flush(p);
	return true;
}

static bool prover_accepts_reply(struct peer *p, char *why)
{
	const struct peer_prover *prover = p->cfg.prover;
	struct peer_dial *d = p->dial;

	if (prover != NULL && http_in_status(d->in) == 403)
		prover->refused(prover->ctx, &p->cfg, why);
	return prover == NULL || http_in_status(d->in) != 101 ||
	       prover->accepts(prover->ctx, &p->cfg, d->in, d->proven ? d->proof_subject : NULL,
	                       why);
}

static void handle_upgrade_reply(struct peer *p, const char *bytes, size_t n)
{
	struct peer_dial *d = p->dial;
	char why[PEER_WHY_MAX];
	struct err e;

	if (http_in_feed(d->in, bytes, n, &e) < 0) {
		fail_peer_link(p, "the reply is not valid HTTP");
		return;
	}
	if (!http_in_is_complete(d->in) || retry_request_with_proof(p))
		return;
	describe_upgrade_reply(why, d->in);
	if (!prover_accepts_reply(p, why) || !p->cfg.on_reply(p->cfg.ctx, d->in, why) ||
	    http_in_status(d->in) != 101) {
		fail_peer_link(p, why);
		return;
	}
	http_in_free(d->in);
	d->in = NULL;
	uv_timer_start(&p->timer, on_silence_check, SILENCE_CHECK_MS, SILENCE_CHECK_MS);
	p->failures = 0;
	if (p->old != NULL) {
		buf_add(&p->out, p->held.data, p->held.len);
		p->out.failed |= p->held.failed;
		close_old_connection(p);
		peer_flush(p);
		return;
	}
	p->up = true;
	p->why[0] = '\0';
}

static void handle_encrypted_reply(struct peer *p, const char *bytes, size_t n)
{
	struct peer_dial *d = p->dial;
	struct buf plain = {0};
	struct err e;

	if (channel_feed(d->channel, (struct span){bytes, n}, &plain, &d->ciphertext, &e) < 0) {
		fail_peer_link(p, e.msg);
	} else {
		peer_flush(p);
		/*
		 * peer_flush() may have failed and dropped this connection, so check that it is
		 * still the current one.
		 */
		if (p->dial == d && plain.len > 0)
			handle_upgrade_reply(p, plain.data, plain.len);
	}
	buf_done(&plain);
}

static void on_peer_alloc(uv_handle_t *h, size_t size, uv_buf_t *ret)
{
	struct peer_dial *d = h->data;

	(void)size;
	*ret = uv_buf_init(d->read_buf, sizeof(d->read_buf));
}

static void on_peer_read(uv_stream_t *h, ssize_t n, const uv_buf_t *b)
{
	struct peer_dial *d = h->data;
	struct peer *p = d->peer;

	d->ended |= n < 0;
	if (p == NULL || n == 0)
		return;
	if (n < 0)
		peer_fail_uv(p, "connection lost", (int)n);
	else if (d->in != NULL && d->channel != NULL)
		handle_encrypted_reply(p, b->base, (size_t)n);
	else if (d->in != NULL)
		handle_upgrade_reply(p, b->base, (size_t)n);
	/* Input is ignored once the link is up, because data flows in one direction only. */
}

/* ---- Connecting. */

/*
 * Creates the client end of the encrypted channel, and queues its hello ahead of any other output.
 */
static int start_client_channel(struct peer_dial *d, const unsigned char *key)
{
	unsigned char random[CRYPT_KEY_LEN];
	struct err e;

	if (rand_bytes(random, sizeof(random), &e) == 0)
		d->channel = channel_new(CHANNEL_CLIENT, key, random, &d->ciphertext, &e);
	crypt_wipe(random, sizeof(random));
	return d->channel != NULL ? 0 : UV_ENOMEM;
}

static void on_connected(uv_connect_t *req, int status)
{
	struct peer_dial *d = req->handle->data;
	struct peer *p = d->peer;

	if (p == NULL)
		return;
	if (status == 0)
		status = uv_read_start(&d->uv.stream, on_peer_alloc, on_peer_read);
	if (status == 0 && p->cfg.key != NULL)
		status = start_client_channel(d, p->cfg.key);
	if (status < 0) {
		peer_fail_uv(p, "cannot connect", status);
		return;
	}
	if (d->uv.handle.type == UV_TCP)
		dial_set_tcp_options(d);
	uv_timer_start(&p->timer, on_connect_timeout, PEER_CONNECT_TIMEOUT_MS, 0);
	p->cfg.build_request(p->cfg.ctx, &p->out);
	if (p->cfg.prover != NULL)
		p->cfg.prover->offer(p->cfg.prover->ctx, &p->out);
	peer_flush(p);
}

static void on_resolved(uv_getaddrinfo_t *req, int status, struct addrinfo *found)
{
	struct peer_dial *d = req->data;
	struct peer *p = d->peer;

	if (p == NULL) {
		uv_freeaddrinfo(found);
		free_dial(d);
		return;
	}
	if (status == 0) {
		d->has_handle = true;
		(void)uv_tcp_init(p->cfg.loop, &d->uv.tcp);
		d->uv.handle.data = d;
		/* The kernel repeats a SYN after one second, but then at longer intervals. */
		uv_timer_start(&p->timer, on_connect_timeout, PEER_SILENCE_MS, 0);
		status = uv_tcp_connect(&d->connect, &d->uv.tcp, found->ai_addr, on_connected);
		uv_freeaddrinfo(found);
	} else {
		/* The connection has no handle, so no close callback will free it. */
		p->dial = NULL;
		free_dial(d);
	}
	if (status < 0)
		peer_fail_uv(p, "cannot connect", status);
}

/*
 * Splits HOST:PORT or [HOST]:PORT in place.  Sets *ret_host and returns the port, or returns NULL
 * if the address is invalid.
 */
static const char *split_address(char *address, char **ret_host)
{
	char *colon = strrchr(address, ':');

	*ret_host = address;
	if (colon == NULL || colon[1] == '\0' ||
	    strspn(colon + 1, "0123456789") != strlen(colon + 1))
		return NULL;
	*colon = '\0';
	if (address[0] == '[' && colon > address + 1 && colon[-1] == ']') {
		colon[-1] = '\0';
		*ret_host = address + 1;
	}
	return **ret_host == '\0' ? NULL : colon + 1;
}

static int resolve_address(struct peer *p, struct peer_dial *d)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
	char address[sizeof(p->address)];
	const char *port;
	char *host;

	memcpy(address, p->address, sizeof(address));
	port = split_address(address, &host);
	d->resolve.data = d;
	return uv_getaddrinfo(p->cfg.loop, &d->resolve, on_resolved, host, port, &hints);
}

void peer_start_connecting(struct peer *p)
{
	struct peer_dial *d = calloc(1, sizeof(*d));
	int r = 0;

	p->attempt_ms = uv_now(p->cfg.loop);
	if (d != NULL)
		d->in = http_in_new(HTTP_RESPONSES, NULL);
	if (d == NULL || d->in == NULL) {
		free(d);
		fail_peer_link(p, "out of memory");
		return;
	}
	d->peer = p;
	if (strncmp(p->address, "unix:", 5) == 0) {
		d->has_handle = true;
		(void)uv_pipe_init(p->cfg.loop, &d->uv.pipe, 0);
		d->uv.handle.data = d;
		uv_pipe_connect(&d->connect, &d->uv.pipe, p->address + 5, on_connected);
	} else {
		r = resolve_address(p, d);
	}
	if (r < 0) {
		free_dial(d);
		peer_fail_uv(p, "cannot connect", r);
		return;
	}
	p->dial = d;
	uv_timer_start(&p->timer, on_connect_timeout, PEER_CONNECT_TIMEOUT_MS, 0);
}

/* ---- Public functions. */

int peer_set_address(struct peer *p, const char *address, struct err *e)
{
	size_t len = strlen(address);
	char copy[PEER_ADDRESS_MAX + 1];
	char *host;

	if (len > PEER_ADDRESS_MAX)
		return err_set(e, EINVAL, "'%.40s...' is too long for an address", address);
	memcpy(copy, address, len + 1);
	if (strncmp(copy, "unix:", 5) != 0 && split_address(copy, &host) == NULL)
		return err_set(e, EINVAL, "'%s' is not HOST:PORT", address);
	memcpy(p->address, address, len + 1);
	return 0;
}

struct peer *peer_open(const struct peer_config *cfg, struct err *e)
{
	struct peer *p = calloc(1, sizeof(*p));

	if (p == NULL)
		return err_set(e, ENOMEM, "out of memory"), NULL;
	if (peer_set_address(p, cfg->address, e) < 0) {
		free(p);
		return NULL;
	}
	p->cfg = *cfg;
	p->cfg.address = p->address;
	(void)uv_timer_init(cfg->loop, &p->timer);
	p->timer.data = p;
	peer_restart(p);
	return p;
}

static void on_peer_timer_closed(uv_handle_t *h)
{
	struct peer *p = h->data;

	buf_done(&p->out);
	buf_done(&p->held);
	free(p);
}

void peer_close(struct peer *p)
{
	if (p == NULL)
		return;
	close_peer_connections(p);
	uv_close((uv_handle_t *)&p->timer, on_peer_timer_closed);
}

void peer_restart(struct peer *p)
{
	close_peer_connections(p);
	p->failures = 0;
	snprintf(p->why, sizeof(p->why), "not connected yet");
	/*
	 * Connect from a timer and not here.  Connecting can fail immediately, and the lost()
	 * callback may need the pointer that peer_open() has yet to return.
	 */
	uv_timer_start(&p->timer, on_reconnect_timer, 0, 0);
}

bool peer_is_up(const struct peer *p)
{
	return p->up;
}

const char *peer_error(const struct peer *p)
{
	return p->why;
}
