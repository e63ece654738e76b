/*
 * ring_cache: a cache in a chordd ring, with values that are named PREFIXdcache:KIND:ID.  They are
 * marked as cached, so that the ring drops them when it needs the room, and backups omit them.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "chordd/client.h"
#include "dcache/objects/objects.h"
#include "os/clock.h"
#include "os/file.h"

/* A ring needs a few seconds to replace a node that has died. */
#define PATIENCE_NS   (5 * CLOCK_NS_PER_SEC)
#define RING_NAME_MAX (CACHE_PREFIX_MAX + CACHE_KEY_MAX)

struct ring_cache {
	struct object_cache objects;
	struct url url;
	struct remote remote;
	struct chord_client client;
	char name[RING_NAME_MAX];
};

/* Returns the client, with the time limit for the next request, and sets *ret to the name. */
static const struct chord_client *begin_ring_call(struct object_cache *c, struct object_name name,
                                                  struct span *ret)
{
	struct ring_cache *r = (struct ring_cache *)c;
	const int64_t now_ns = clock_mono_ns();

	snprintf(r->name, sizeof(r->name), "%.*s" CACHE_OWN_KEY "%.*s:%.*s",
	         (int)c->cache.prefix.len, c->cache.prefix.len > 0 ? c->cache.prefix.p : "",
	         (int)name.kind.len, name.kind.p, (int)name.id.len, name.id.p);
	*ret = span_str(r->name);
	r->client.patience_ns =
	    c->cache.user_timeout_ns != 0 ? c->cache.user_timeout_ns : PATIENCE_NS;
	if (c->cache.limit_ns != 0)
		r->client.patience_ns = MIN(r->client.patience_ns, c->cache.limit_ns - now_ns);
	r->remote.deadline_ns = now_ns + r->client.patience_ns;
	return &r->client;
}

static int end_ring_call(const struct object_cache *c, int result, struct err *e)
{
	if (result < 0 && e->code == EPERM && c->cache.prefix.len == 0)
		(void)err_wrap(e, "a team's token needs --prefix or DCACHE_PREFIX");
	if (result < 0 && (e->code == EKEYREJECTED || e->code == EKEYREVOKED))
		e->code = EPERM;
	else if (result < 0 && e->code != EPERM && e->code != ENOMEM)
		e->code = CACHE_UNAVAILABLE;
	return result;
}

/* The client's own limit is for silence, and the caller's is for the whole transfer. */
static int check_time_limit(const struct cache *c, struct err *e)
{
	if (c->limit_ns != 0 && clock_mono_ns() > c->limit_ns)
		return err_set(e, ETIMEDOUT, "the transfer has reached the time limit");
	return 0;
}

struct ring_download {
	const struct cache *cache;
	object_sink_fn *sink;
	void *ctx;
};

static int pass_ring_bytes(void *ctx, struct span data, struct err *e)
{
	const struct ring_download *d = ctx;

	return d->sink(d->ctx, data) != 0 ? err_set(e, ECANCELED, "the download was stopped")
	                                  : check_time_limit(d->cache, e);
}

/* A value that lacks a piece was evicted, which is an ordinary miss. */
static int get_ring_object(struct object_cache *c, struct object_name name, object_sink_fn *sink,
                           void *ctx, struct err *e)
{
	struct ring_download d = {&c->cache, sink, ctx};
	struct span text;
	const struct chord_client *client = begin_ring_call(c, name, &text);
	const struct http_in *reply;
	struct chord_head head;
	const int n = chord_client_find(client, text, &reply, &head, e);

	if (n <= 0)
		return end_ring_call(c, n, e);
	if (chord_client_read(client, text, &head, pass_ring_bytes, &d, e) == 0)
		return head.size > 0;
	return e->code == CHORD_CLIENT_INCOMPLETE ? 0 : end_ring_call(c, -1, e);
}

struct ring_upload {
	const struct cache *cache;
	struct span start;
	struct cache_archive rest;
};

static ssize_t read_ring_upload(void *ctx, char *to, size_t max, struct err *e)
{
	struct ring_upload *u = ctx;
	ssize_t n = (ssize_t)MIN(u->start.len, max);

	if (check_time_limit(u->cache, e) < 0)
		return -1;
	if (n > 0) {
		memcpy(to, span_take(&u->start, (size_t)n).p, (size_t)n);
	} else if (u->rest.size > 0) {
		n = file_read_at(&io_os, u->rest.fd, to, MIN(u->rest.size, max), (off_t)u->rest.at,
		                 e);
		u->rest.at += (uint64_t)MAX(n, 0);
		u->rest.size -= (uint64_t)MAX(n, 0);
	}
	return n;
}

static int put_ring_object(struct object_cache *c, struct object_name name, struct span start,
                           const struct cache_archive *archive, int64_t keep_ns, struct err *e)
{
	struct ring_upload u = {&c->cache, start, *archive};
	char ttl[32];
	struct chord_put p = {.ttl = ttl, .is_cached = true, .read = read_ring_upload, .ctx = &u};
	const struct chord_client *client = begin_ring_call(c, name, &p.name);
	int n;

	/* The time to live counts from the start of the put, which must not outlast it. */
	snprintf(ttl, sizeof(ttl), "%jds", (intmax_t)(keep_ns / CLOCK_NS_PER_SEC + 60));
	n = chord_client_put(client, &p, e);
	return n == 0 ? err_set(e, CACHE_LOST, "the result was replaced or removed meanwhile")
	              : end_ring_call(c, n, e);
}

static int remove_ring_object(struct object_cache *c, struct object_name name, struct err *e)
{
	struct remote_request q = {.writes = true, .idempotent = true};
	struct span text;
	const struct chord_client *client = begin_ring_call(c, name, &text);
	const struct http_in *reply;
	int n;

	remote_request_begin(&q, "DELETE", "/v1/kv/", text);
	n = remote_call(client->remote, &q, &reply, e);
	remote_request_done(&q);
	return end_ring_call(c, n < 0 ? -1 : 1, e);
}

static const char *name_ring_server(struct object_cache *c)
{
	return httpc_host(((struct ring_cache *)c)->remote.http);
}

static void close_ring_cache(struct cache *c)
{
	httpc_free(((struct ring_cache *)c)->remote.http);
	free(c);
}

static struct cache *open_ring_cache(const struct url *url, const struct cache_options *options,
                                     struct err *e)
{
	struct ring_cache *r;

	if (url->user != NULL || url->path[strspn(url->path, "/")] != '\0') {
		err_set(e, CACHE_UNSUPPORTED,
		        "a chordd:// URL has only hosts; use --prefix for a part of the ring");
		return NULL;
	}
	r = calloc(1, sizeof(*r));
	if (r == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	r->objects = (struct object_cache){.cache.renew_at_ns = INT64_MAX,
	                                   .get = get_ring_object,
	                                   .put = put_ring_object,
	                                   .remove = remove_ring_object,
	                                   .server = name_ring_server};
	r->url = *url;
	r->url.scheme = URL_HTTP;
	r->remote.kind = &chord_client_kind;
	r->client.remote = &r->remote;
	r->client.config = (struct httpc_config){.url = &r->url,
	                                         .port = CHORD_CLIENT_PORT,
	                                         .start = (uint32_t)remote_random(),
	                                         .limits.body_max = CHORD_VALUE_MAX};
	remote_set_credentials(&r->remote, &r->client.config, &options->credentials);
	r->remote.http = httpc_new(&r->client.config, e);
	if (r->remote.http != NULL)
		return (struct cache *)r;
	free(r);
	return NULL;
}

const struct cache_store cache_ring_store = {
    .schemes = 1u << URL_CHORDD,
    .name = "chordd://",
    .features = CACHE_NEEDS_RESULTS | CACHE_NEEDS_NODES,
    .make = open_ring_cache,
    .close = close_ring_cache,
    .read = objects_read,
    .acquire = objects_acquire,
    .write = objects_write,
    .release = objects_release,
    .remove = objects_remove,
    .values = objects_execute_notes,
    .stat = objects_describe_server,
};
