#include "net/client/httpc_probe.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/text.h"
#include "net/client/httpc_impl.h"
#include "net/dial.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/wait.h"

#define READ_SIZE 4096

static const struct httpc_probe_kind raftd_probe = {HTTPC_PROBE_PATH, "X-Raftd-Cluster"};

/* The state of the probe of one host. */
struct cluster_probe {
	struct httpc_host_cluster result;
	const struct httpc_probe_kind *kind;
	size_t host;
	struct dial dial;
	int fd; /* The socket, or -1 before the dial has succeeded and after the probe has ended. */
	bool request_queued; /* The request has been appended to `out`. */
	struct channel *channel;
	struct buf out;
	struct http_in *in;
};

struct httpc_probe {
	const struct httpc_config *cfg;
	size_t count;
	struct cluster_probe probes[URL_HOSTS_MAX];
};

/* ---- Parsing a reply. */

static void copy_header_value(char *to, size_t max, const struct http_in *in, const char *name)
{
	struct span text = http_in_header(in, name);

	to[0] = '\0';
	if (text.len == 0 || text.len > max)
		return;
	memcpy(to, text.p, text.len);
	to[text.len] = '\0';
}

static void read_cluster_headers(struct httpc_host_cluster *to, const struct httpc_probe_kind *kind,
                                 const struct http_in *reply)
{
	uint64_t id;

	copy_header_value(to->id, HTTPC_CLUSTER_ID_LEN, reply, kind->id_header);
	copy_header_value(to->name, HTTPC_CLUSTER_NAME_MAX, reply, "X-Raftd-Cluster-Name");
	/* Discard anything that is not a valid id.  A node without a cluster sends "none". */
	if (strlen(to->id) != HTTPC_CLUSTER_ID_LEN ||
	    text_get_hex(to->id, HTTPC_CLUSTER_ID_LEN, &id) < 0)
		to->id[0] = '\0';
}

void httpc_host_cluster_read(struct httpc_host_cluster *to, const struct http_in *reply)
{
	read_cluster_headers(to, &raftd_probe, reply);
}

/* ---- Connections. */

static void close_probe_connection(struct cluster_probe *k)
{
	dial_done(&k->dial);
	file_close_and_clear(&k->fd);
	channel_free(k->channel);
	k->channel = NULL;
	http_in_free(k->in);
	k->in = NULL;
	buf_done(&k->out);
}

static void queue_probe_request(struct cluster_probe *k)
{
	struct buf request = {0};

	http_put_request(&request, "GET", span_str(k->kind->path), k->result.host, NULL, 0, 0);
	if (k->channel != NULL)
		channel_encrypt(k->channel, buf_span(&request), &k->out);
	else
		buf_add(&k->out, request.data, request.len);
	k->out.failed |= request.failed;
	buf_done(&request);
	k->request_queued = true;
}

static int begin_probe_exchange(struct cluster_probe *k, const struct httpc_config *cfg)
{
	struct err e;
	const int fd = dial_continue(&k->dial, &e);

	if (fd < 0)
		return fd == DIAL_PENDING ? 0 : -1;
	k->fd = fd;
	k->in = http_in_new(HTTP_RESPONSES, &cfg->limits);
	if (cfg->key == NULL)
		queue_probe_request(k);
	else if ((k->channel = httpc_open_channel(cfg->key, &k->out, &e)) == NULL)
		return -1;
	return k->in != NULL ? 0 : -1;
}

/*
 * Sends the pending output.  A short write counts as an error, because the whole request fits in a
 * socket's send buffer.
 */
static int send_probe_output(struct cluster_probe *k)
{
	if (k->out.failed || (k->out.len > 0 && send(k->fd, k->out.data, k->out.len,
	                                             MSG_NOSIGNAL) != (ssize_t)k->out.len))
		return -1;
	buf_clear(&k->out);
	return 0;
}

/*
 * Parses bytes of the reply.  Returns 1 once the head is complete (the body is not needed), 0 if
 * more input is needed, or -1 on error.
 */
static int parse_probe_reply(struct cluster_probe *k, const char *p, size_t n)
{
	struct err ignored;

	if (n > 0 && http_in_feed(k->in, p, n, &ignored) < 0)
		return -1;
	if (!http_in_has_head(k->in))
		return 0;
	read_cluster_headers(&k->result, k->kind, k->in);
	return 1;
}

static int decrypt_probe_reply(struct cluster_probe *k, struct span bytes)
{
	struct buf plain = {0};
	struct err ignored;
	int r = channel_feed(k->channel, bytes, &plain, &k->out, &ignored);

	if (r == 0 && !k->request_queued && channel_is_open(k->channel))
		queue_probe_request(k);
	if (r == 0)
		r = parse_probe_reply(k, plain.data, plain.len);
	buf_done(&plain);
	return r;
}

/*
 * Continues a probe without blocking.  Returns 1 if the host has replied, 0 if the probe is still
 * in progress, or -1 on error.
 */
static int continue_probe(struct cluster_probe *k, const struct httpc_config *cfg)
{
	char bytes[READ_SIZE];
	ssize_t n;
	int r;

	if (k->fd < 0)
		return begin_probe_exchange(k, cfg) < 0 ? -1 : send_probe_output(k);
	n = recv(k->fd, bytes, sizeof(bytes), 0);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return 0;
	if (n <= 0)
		return -1;
	r = k->channel != NULL ? decrypt_probe_reply(k, (struct span){bytes, (size_t)n})
	                       : parse_probe_reply(k, bytes, (size_t)n);
	return r == 0 ? send_probe_output(k) : r;
}

/* Probes one https host with a blocking call, because libcurl manages its own connections. */
static void probe_host_over_tls(struct cluster_probe *k, const struct httpc_config *from)
{
	struct httpc_config cfg = *from;
	struct httpc_request r = {.method = "GET",
	                          .target = span_str(k->kind->path),
	                          .idempotent = true,
	                          .deadline_ns = wait_deadline_ms(HTTPC_PROBE_MS)};
	struct httpc *c;
	struct err ignored;

	cfg.start = (uint32_t)k->host;
	cfg.is_cluster = false;
	c = httpc_new(&cfg, &ignored);
	if (c != NULL && httpc_try_host(c, &(struct exchange){.r = &r}, 1, &ignored) == 0)
		read_cluster_headers(&k->result, k->kind, c->in);
	httpc_free(c);
}

/* ---- All hosts. */

/*
 * Runs the probes until all have finished or the deadline passes.  With a deadline in the past,
 * handles only the sockets that are already ready.
 */
static void await_probe_replies(struct httpc_probe *l, int64_t deadline_ns)
{
	struct pollfd p[URL_HOSTS_MAX * DIAL_POLLS_MAX];
	struct err ignored;
	size_t count;
	int64_t wake_ns;

	do {
		count = 0;
		wake_ns = deadline_ns;
		for (struct cluster_probe *k = l->probes; k < l->probes + l->count; k++) {
			if ((k->fd >= 0 || dial_is_pending(&k->dial)) &&
			    continue_probe(k, l->cfg) != 0)
				close_probe_connection(k);
			if (k->fd >= 0)
				p[count++] = (struct pollfd){.fd = k->fd, .events = POLLIN};
			count += dial_get_polls(&k->dial, p + count, &wake_ns);
		}
	} while (count > 0 && clock_mono_ns() < deadline_ns &&
	         wait_ready(p, count, wake_ns, &ignored) >= 0);
}

static struct httpc_probe *begin_probe(const struct httpc_config *cfg,
                                       const struct httpc_probe_kind *kind, size_t except)
{
	struct httpc_probe *l = calloc(1, sizeof(*l));
	struct err ignored;

	if (l == NULL)
		return NULL;
	l->cfg = cfg;
	for (size_t i = 0; i < cfg->url->hosts; i++) {
		struct cluster_probe *k = &l->probes[l->count];

		if (i == except)
			continue;
		l->count++;
		k->fd = -1;
		k->kind = kind;
		k->host = i;
		httpc_host_name(k->result.host, cfg->url, i, cfg->port);
		if (cfg->url->scheme != URL_HTTPS)
			(void)dial_begin(&k->dial, cfg->url, i, cfg->port, &ignored);
	}
	await_probe_replies(l, 0);
	return l;
}

struct httpc_probe *httpc_probe_begin(const struct httpc_config *cfg, size_t except)
{
	return begin_probe(cfg, &raftd_probe, except);
}

size_t httpc_probe_all(const struct httpc_config *cfg, const struct httpc_probe_kind *kind,
                       struct httpc_host_cluster ret[URL_HOSTS_MAX])
{
	return httpc_probe_end(begin_probe(cfg, kind != NULL ? kind : &raftd_probe, SIZE_MAX), ret);
}

size_t httpc_probe_end(struct httpc_probe *l, struct httpc_host_cluster ret[URL_HOSTS_MAX])
{
	size_t count = l == NULL ? 0 : l->count;

	if (l == NULL)
		return 0;
	await_probe_replies(l, wait_deadline_ms(HTTPC_PROBE_MS));
	for (size_t i = 0; i < count; i++) {
		if (l->cfg->url->scheme == URL_HTTPS)
			probe_host_over_tls(&l->probes[i], l->cfg);
		ret[i] = l->probes[i].result;
		close_probe_connection(&l->probes[i]);
	}
	free(l);
	return count;
}
