#include "net/client/httpc.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/hash.h"
#include "net/client/httpc_curl.h"
#include "net/client/httpc_impl.h"
#include "net/client/httpc_trace.h"
#include "net/client/libcurl.h"
#include "net/dial.h"
#include "net/secure/channel.h"
#include "net/secure/tls_client.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/rand.h"
#include "os/wait.h"

#define READ_SIZE       ((size_t)32 * 1024)
#define FILE_PIECE_SIZE ((size_t)256 * 1024)

/* ---- Opening an encrypted channel or a TLS stream */

static int decrypt_bytes(struct httpc *c, struct span bytes, struct buf *plain, struct err *e)
{
	return c->tls != NULL ? tls_client_feed(c->tls_stream, bytes, plain, &c->ciphertext, e)
	                      : channel_feed(c->channel, bytes, plain, &c->ciphertext, e);
}

/* Sends the pending handshake messages.  They fit into a socket buffer, so one send() suffices. */
static int send_handshake(struct httpc *c, const char *kind, struct err *e)
{
	struct buf *out = &c->ciphertext;

	if (buf_ok(out, e) < 0)
		return -1;
	if (out->len > 0 && send(c->fd, out->data, out->len, MSG_NOSIGNAL) != (ssize_t)out->len)
		return err_set(e, ECONNRESET,
		               "the server closed the connection before the %s handshake", kind);
	buf_clear(out);
	return 0;
}

static int receive_handshake(struct httpc *c, const char *kind, int64_t deadline_ns, struct err *e)
{
	/* Stays empty, because a server sends no data before it gets a request. */
	struct buf plain = {0};
	char bytes[READ_SIZE];
	ssize_t n;
	int r = wait_readable(c->fd, deadline_ns, e);

	if (r < 0)
		return -1;
	if (r == 0)
		return err_set(e, ETIMEDOUT, "the %s handshake timed out", kind);
	n = recv(c->fd, bytes, sizeof(bytes), 0);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return 0;
	if (n <= 0)
		return err_set(e, ECONNRESET,
		               "the server closed the connection during the %s handshake", kind);
	if (span_has_prefix((struct span){bytes, (size_t)n}, span_str(CHANNEL_POSTPONED)))
		return c->cfg.key_is_token
		           ? err_set(e, EAGAIN, "this node cannot read the tokens from raftd")
		           : err_set(e, EKEYREJECTED, "the other side has another cluster key");
	/* A daemon at its limit replies before it has seen that the client encrypts. */
	if (span_has_prefix((struct span){bytes, (size_t)n}, span_str("HTTP/1.1 503 ")))
		return err_set(e, EAGAIN, "too many connections; nothing was done");
	r = decrypt_bytes(c, (struct span){bytes, (size_t)n}, &plain, e);
	buf_done(&plain);
	return r;
}

struct channel *httpc_open_channel(const unsigned char *key, struct buf *out, struct err *e)
{
	unsigned char random[CRYPT_KEY_LEN];
	struct channel *channel = NULL;

	if (rand_bytes(random, sizeof(random), e) == 0)
		channel = channel_new(CHANNEL_CLIENT, key, random, out, e);
	crypt_wipe(random, sizeof(random));
	return channel;
}

/*
 * Each connection after the first reads the files again, because a client can run for longer than
 * its certificate is valid.  If they are just being replaced, it uses their previous contents.
 */
static int begin_tls_stream(struct httpc *c, struct err *e)
{
	const char *name = c->cfg.tls_name != NULL ? c->cfg.tls_name : c->cfg.url->host[c->at].name;
	struct tls *current = c->has_used_tls ? tls_client_open(c->cfg.tls, e) : NULL;

	if (current != NULL) {
		tls_close(c->tls);
		c->tls = current;
	}
	c->has_used_tls = true;
	c->tls_stream =
	    tls_client_connect(c->tls, (struct tls_server_names){.name = name}, &c->ciphertext, e);
	return c->tls_stream != NULL ? 0 : -1;
}

/*
 * Performs the handshake on a new connection.  Its last bytes are left in c->ciphertext, to be sent
 * with the request.  Fails with ETIMEDOUT, ECONNRESET, or an error of decrypt_bytes().
 */
static int perform_handshake(struct httpc *c, int64_t deadline_ns, struct err *e)
{
	const char *kind = c->tls != NULL        ? "TLS"
	                   : c->cfg.key_is_token ? "encryption"
	                                         : "cluster key";

	buf_clear(&c->ciphertext);
	if (c->tls == NULL)
		c->channel = httpc_open_channel(c->cfg.key, &c->ciphertext, e);
	if (c->tls != NULL ? begin_tls_stream(c, e) < 0 : c->channel == NULL)
		return -1;
	while (c->tls != NULL ? !tls_is_open(c->tls_stream) : !channel_is_open(c->channel))
		if (send_handshake(c, kind, e) < 0 ||
		    receive_handshake(c, kind, deadline_ns, e) < 0)
			return -1;
	return 0;
}

/* ---- The client */

void httpc_host_name(char to[HTTPC_HOST_MAX], const struct url *url, size_t host, uint16_t port)
{
	const struct url_host *h = &url->host[host];

	if (url->scheme == URL_UNIX)
		snprintf(to, HTTPC_HOST_MAX, "%s", url->path);
	else
		snprintf(to, HTTPC_HOST_MAX, strchr(h->name, ':') != NULL ? "[%s]:%u" : "%s:%u",
		         h->name, h->port != 0 ? h->port : port);
}

struct httpc *httpc_new(const struct httpc_config *cfg, struct err *e)
{
	struct httpc *c;

	if (cfg->url->scheme != URL_HTTP && cfg->url->scheme != URL_HTTPS &&
	    cfg->url->scheme != URL_UNIX) {
		err_set(e, EINVAL, "%s URLs are not supported here: use an http:// or a unix: URL",
		        url_scheme_name(cfg->url->scheme));
		return NULL;
	}
	c = calloc(1, sizeof(*c));
	if (c == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	c->cfg = *cfg;
	c->hosts = cfg->url->hosts > 0 ? cfg->url->hosts : 1;
	c->at = cfg->start % c->hosts;
	c->fd = -1;
	c->cluster.wanted = cfg->cluster;
	httpc_host_name(c->host, cfg->url, c->at, cfg->port);
	if (((cfg->url->scheme == URL_HTTPS || cfg->is_third_party) &&
	     (c->curl = libcurl_open(&cfg->trust, e)) == NULL) ||
	    (cfg->tls != NULL && (c->tls = tls_client_open(cfg->tls, e)) == NULL)) {
		httpc_free(c);
		return NULL;
	}
	return c;
}

void httpc_disconnect(struct httpc *c)
{
	file_close_and_clear(&c->fd);
	channel_free(c->channel);
	c->channel = NULL;
	tls_stream_free(c->tls_stream);
	c->tls_stream = NULL;
}

/*
 * Closes the connection with a reset, for use when the server has not read the whole request.  This
 * discards the bytes that the kernel still holds, which would keep both sides from closing.
 */
static void reset_connection(struct httpc *c)
{
	struct linger now = {.l_onoff = 1, .l_linger = 0};

	(void)setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &now, sizeof(now));
	httpc_disconnect(c);
}

void httpc_free(struct httpc *c)
{
	if (c == NULL)
		return;
	httpc_disconnect(c);
	for (size_t i = 0; i < c->hosts; i++)
		resolver_cancel(&c->lookups[i]);
	libcurl_close(c->curl);
	tls_close(c->tls);
	http_in_free(c->in);
	buf_done(&c->out);
	buf_done(&c->ciphertext);
	buf_done(&c->host_errors);
	crypt_wipe(c->reloaded_key, sizeof(c->reloaded_key));
	free(c);
}

const char *httpc_host(const struct httpc *c)
{
	return c->host;
}

const char *httpc_cluster(const struct httpc *c)
{
	return c->cluster.id;
}

void httpc_forget_cluster(struct httpc *c)
{
	c->cluster.id[0] = '\0';
	c->clusters_compared = false;
}

void httpc_next_host(struct httpc *c)
{
	httpc_disconnect(c);
	c->at = (c->at + 1) % c->hosts;
}

/* ---- Connecting. */

/*
 * Reads the cluster key again.  Returns true if it has changed, and uses the new key from then on.
 */
static bool reload_cluster_key(struct httpc *c)
{
	unsigned char key[CRYPT_KEY_LEN];
	bool is_new = c->cfg.read_key != NULL && c->cfg.read_key(key) &&
	              !hash_is_equal(key, c->cfg.key, sizeof(key));

	if (is_new) {
		memcpy(c->reloaded_key, key, sizeof(key));
		c->cfg.key = c->reloaded_key;
	}
	crypt_wipe(key, sizeof(key));
	return is_new;
}

static int connect_once(struct httpc *c, struct exchange *x, int64_t deadline_ns, struct err *e)
{
	/* A parser cannot be reused after an error, so each connection gets a new parser. */
	http_in_free(c->in);
	c->in = http_in_new(HTTP_RESPONSES, &c->cfg.limits);
	if (c->in == NULL)
		return err_set(e, ENOMEM, "out of memory");
	c->fd = dial_host(&c->lookups[c->at], c->cfg.url, c->at, c->cfg.port,
	                  x->may_postpone ? HTTPC_FIRST_DIAL_MS : HTTPC_CONNECT_MS, deadline_ns, e);
	x->is_postponed =
	    x->may_postpone && c->fd < 0 && e->code == ETIMEDOUT && clock_mono_ns() < deadline_ns;
	if (c->fd < 0 || (c->cfg.key == NULL && c->tls == NULL))
		return c->fd < 0 ? -1 : 0;
	if (perform_handshake(c, MIN(deadline_ns, wait_deadline_ms(HTTPC_CONNECT_MS)), e) == 0)
		return 0;
	httpc_disconnect(c);
	return -1;
}

static int connect_host(struct httpc *c, struct exchange *x, int64_t deadline_ns, struct err *e)
{
	int r = connect_once(c, x, deadline_ns, e);

	if (r < 0 && e->code == EKEYREJECTED && reload_cluster_key(c))
		r = connect_once(c, x, deadline_ns, e);
	if (r < 0 && c->cfg.key_is_token && e->code == EKEYREJECTED)
		return err_set(
		    e, EPERM,
		    "Permission denied: the access token is unknown, or has been removed");
	if (r < 0 && c->cfg.key_is_token && e->code == EPROTO)
		return err_set(e, EKEYREJECTED,
		               "this server would get the token unencrypted: use https://, or set "
		               "SHOAL_ALLOW_PLAINTEXT=yes on a trusted network");
	return r;
}

/* ---- Deadlines. */

/*
 * Returns the deadline for the current host, which gets an equal share of the remaining time with
 * the hosts that could be tried after it.
 */
static int64_t host_share_deadline(const struct httpc_request *r, size_t hosts_left)
{
	int64_t now = clock_mono_ns();

	if (r->deadline_ns == WAIT_FOREVER || hosts_left <= 1 || r->deadline_ns <= now)
		return r->deadline_ns;
	return now + (r->deadline_ns - now) / (int64_t)hosts_left;
}

/*
 * Returns the time until which the current host may stay silent.  A request that is not idempotent
 * cannot be sent elsewhere, so it may use all of its time.
 */
static int64_t silence_deadline(const struct httpc_request *r, size_t hosts_left)
{
	int64_t now = clock_mono_ns();
	int64_t share_ns = host_share_deadline(r, hosts_left);

	if (!r->idempotent)
		return r->deadline_ns;
	if (r->answer_ns == 0 && r->hold_ns < r->deadline_ns - now)
		return share_ns > now + r->hold_ns ? share_ns : now + r->hold_ns;
	if (r->answer_ns == 0)
		return share_ns;
	return r->answer_ns < r->deadline_ns - now ? now + r->answer_ns : r->deadline_ns;
}

/* ---- Sending a request and reading its reply. */

/*
 * Returns a copy of the request, with an added X-Raftd-Cluster header if a certain cluster is
 * expected.  `fields` provides the storage for the copy's headers.
 */
static struct httpc_request add_cluster_header(const struct httpc *c, const struct httpc_request *r,
                                               struct http_field fields[HTTPC_FIELDS_MAX])
{
	struct httpc_request ret = *r;

	if (!c->cfg.is_cluster || httpc_cluster_expected(&c->cluster).p == NULL)
		return ret;
	assert(r->count < HTTPC_FIELDS_MAX);
	if (r->count > 0)
		memcpy(fields, r->fields, r->count * sizeof(fields[0]));
	fields[ret.count++] =
	    (struct http_field){span_str("X-Raftd-Cluster"), httpc_cluster_expected(&c->cluster)};
	ret.fields = fields;
	return ret;
}

static int compose_request(struct httpc *c, const struct httpc_request *from, struct err *e)
{
	const char *name = c->cfg.url->scheme == URL_UNIX ? "localhost" : c->host;
	struct http_field fields[HTTPC_FIELDS_MAX];
	struct httpc_request r = add_cluster_header(c, from, fields);

	buf_clear(&c->out);
	http_put_request(&c->out, r.method, r.target, name, r.fields, r.count,
	                 (int64_t)(r.body.len + r.file.size));
	buf_add(&c->out, r.body.p, r.body.len);
	return buf_ok(&c->out, e);
}

/*
 * Returns the bytes to send: the encrypted request on an encrypted channel, otherwise the plain
 * request.
 */
static const struct buf *request_wire_bytes(const struct httpc *c)
{
	return c->channel != NULL || c->tls_stream != NULL ? &c->ciphertext : &c->out;
}

static bool is_request_sent(const struct httpc *c, const struct exchange *x)
{
	return x->wire_sent == request_wire_bytes(c)->len && x->file_read == x->r->file.size;
}

/* Replaces the bytes that were sent by the next piece of the request's file. */
static int load_file_piece(struct httpc *c, struct exchange *x, struct err *e)
{
	ssize_t n;

	buf_clear(&c->out);
	x->wire_sent = 0;
	if (buf_reserve(&c->out, FILE_PIECE_SIZE) == NULL)
		return buf_ok(&c->out, e);
	n = httpc_read_file(&x->r->file, x->file_read, c->out.data, FILE_PIECE_SIZE, e);
	if (n < 0)
		return -1;
	c->out.len = (size_t)n;
	x->file_read += (uint64_t)n;
	return 0;
}

/*
 * Sends as much of the request as the socket accepts.  A send error is only recorded, because the
 * server may have replied and closed before it read the whole request, and that reply must still be
 * read.
 */
static void send_request_bytes(struct httpc *c, struct exchange *x)
{
	const struct buf *wire = request_wire_bytes(c);

	while (x->wire_sent < wire->len && !x->broken) {
		ssize_t n =
		    send(c->fd, wire->data + x->wire_sent, wire->len - x->wire_sent, MSG_NOSIGNAL);

		if (n < 0 && errno == EAGAIN)
			return;
		x->broken = n < 0 && errno != EINTR;
		x->wire_sent += n > 0 ? (size_t)n : 0;
		x->sent += n > 0 ? (size_t)n : 0;
	}
}

static int deliver_body_piece(struct httpc *c, struct exchange *x, struct err *e)
{
	struct span body;

	if (x->r->on_body_piece == NULL || !http_in_has_head(c->in) ||
	    http_in_status(c->in) / 100 != 2)
		return 0;
	body = http_in_body(c->in);
	if (body.len == 0)
		return 0;
	x->body_delivered = true;
	if (x->r->on_body_piece(x->r->ctx, body) != 0)
		return err_set(e, ECANCELED, "the request was canceled by the caller");
	http_in_discard_body(c->in);
	return 0;
}

static int wrap_reply_parse_error(struct err *e)
{
	if (e->code == ENOMEM)
		return -1;
	e->code = e->code == 413 || e->code == 431 ? EMSGSIZE : EPROTO;
	return err_wrap(e, "read the reply");
}

/*
 * Checks that the reply comes from the right cluster, before any part of it is passed to the
 * caller.
 */
static int check_cluster(struct httpc *c, struct exchange *x, struct err *e)
{
	if (!c->cfg.is_cluster || x->cluster_checked || !http_in_has_head(c->in) ||
	    http_in_status(c->in) < 200)
		return 0;
	x->cluster_checked = true;
	return httpc_cluster_check_reply(&c->cluster, c->in, e);
}

/*
 * Parses bytes of the reply.  Returns 1 if the reply is complete, 0 if more input is needed, or -1
 * on error.
 */
static int parse_reply_bytes(struct httpc *c, struct exchange *x, const char *p, size_t n,
                             struct err *e)
{
	while (n > 0) {
		ssize_t consumed = http_in_feed(c->in, p, n, e);

		if (consumed < 0)
			return wrap_reply_parse_error(e);
		if (check_cluster(c, x, e) < 0 || deliver_body_piece(c, x, e) < 0)
			return -1;
		if (!http_in_is_complete(c->in))
			return 0;
		p += consumed;
		n -= (size_t)consumed;
		x->must_close = n > 0;
		/*
		 * Skip interim replies such as 100 Continue and 103 Early Hints, which precede the
		 * final reply.
		 */
		if (http_in_status(c->in) >= 200 || http_in_status(c->in) == 101)
			return 1;
		http_in_next(c->in);
	}
	return 0;
}

/*
 * Handles the end of the stream.  Returns 1 if that completes a reply without a length, or -1 with
 * ECONNRESET otherwise.
 */
static int handle_reply_eof(struct httpc *c, struct exchange *x, struct err *e)
{
	if (!x->begun)
		return err_set(e, ECONNRESET, "the server closed the connection without a reply");
	/* An encrypted stream without its final record was truncated. */
	if ((c->channel != NULL && !channel_has_ended(c->channel)) ||
	    (c->tls_stream != NULL && !tls_has_ended(c->tls_stream)) ||
	    http_in_feed(c->in, NULL, 0, e) < 0 || !http_in_is_complete(c->in))
		return err_set(e, ECONNRESET,
		               "the server closed the connection in the middle of its reply");
	x->must_close = true;
	return 1;
}

static int decrypt_and_parse_reply(struct httpc *c, struct exchange *x, struct span bytes,
                                   struct err *e)
{
	struct buf plain = {0};
	int status = decrypt_bytes(c, bytes, &plain, e);

	if (status == 0 && plain.len > 0) {
		x->begun = true;
		status = parse_reply_bytes(c, x, plain.data, plain.len, e);
	}
	buf_done(&plain);
	return status;
}

/*
 * Reads from the socket once.  Returns 1 if the reply is complete, 0 if more input is needed, or -1
 * on error.
 */
static int receive_bytes(struct httpc *c, struct exchange *x, struct err *e)
{
	char bytes[READ_SIZE];
	ssize_t n = recv(c->fd, bytes, sizeof(bytes), 0);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return 0;
	if (n < 0)
		return err_sys(e, "read");
	if (n == 0)
		return handle_reply_eof(c, x, e);
	if (c->channel != NULL || c->tls_stream != NULL)
		return decrypt_and_parse_reply(c, x, (struct span){bytes, (size_t)n}, e);
	x->begun = true;
	return parse_reply_bytes(c, x, bytes, (size_t)n, e);
}

static int exchange_messages(struct httpc *c, struct exchange *x, size_t hosts_left, struct err *e)
{
	int64_t deadline_ns = silence_deadline(x->r, hosts_left);
	int status = 0;

	while (status == 0) {
		struct pollfd p = {.fd = c->fd, .events = POLLIN};
		int n;

		if (!is_request_sent(c, x) && x->wire_sent == request_wire_bytes(c)->len) {
			if (load_file_piece(c, x, e) < 0)
				return -1;
			deadline_ns = silence_deadline(x->r, hosts_left);
		}
		send_request_bytes(c, x);
		if (!is_request_sent(c, x) && !x->broken)
			p.events |= POLLOUT;
		n = wait_ready(&p, 1, deadline_ns, e);
		if (n < 0)
			return -1;
		if (n == 0)
			return err_set(e, ETIMEDOUT, "timed out waiting for a reply");
		if ((p.revents & ~POLLOUT) == 0)
			continue;
		status = receive_bytes(c, x, e);
		/*
		 * The host is making progress, so renew its deadline.  Only silence makes us move
		 * on to the next host.
		 */
		deadline_ns = silence_deadline(x->r, hosts_left);
	}
	return status < 0 ? -1 : 0;
}

/* ---- Trying one host. */

static int try_host_with_curl(struct httpc *c, struct exchange *x, size_t hosts_left, struct err *e)
{
	struct http_field fields[HTTPC_FIELDS_MAX];
	const struct httpc_request r = add_cluster_header(c, x->r, fields);

	if (c->in == NULL && (c->in = http_in_new(HTTP_RESPONSES, NULL)) == NULL)
		return err_set(e, ENOMEM, "out of memory");
	if (httpc_curl_call(c, x, &r, silence_deadline(x->r, hosts_left), e) < 0)
		return -1;
	return check_cluster(c, x, e);
}

int httpc_try_host(struct httpc *c, struct exchange *x, size_t hosts_left, struct err *e)
{
	int status;

	httpc_host_name(c->host, c->cfg.url, c->at, c->cfg.port);
	if (c->curl != NULL)
		return try_host_with_curl(c, x, hosts_left, e);
	if (compose_request(c, x->r, e) < 0)
		return -1;
	if (c->fd >= 0)
		http_in_next(c->in);
	else if (connect_host(c, x, host_share_deadline(x->r, hosts_left), e) < 0)
		return -1;
	if (c->channel != NULL)
		channel_encrypt(c->channel, buf_span(&c->out), &c->ciphertext);
	if (c->tls_stream != NULL)
		tls_encrypt(c->tls_stream, buf_span(&c->out), &c->ciphertext);
	if (buf_ok(&c->ciphertext, e) < 0) {
		httpc_disconnect(c);
		return -1;
	}
	status = exchange_messages(c, x, hosts_left, e);
	if (!is_request_sent(c, x))
		reset_connection(c);
	else if (status < 0 || x->must_close || !http_in_keeps_alive(c->in))
		httpc_disconnect(c);
	buf_clear(&c->ciphertext);
	return status;
}
