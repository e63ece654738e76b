/*
 * s3_cache: a cache in an S3 bucket, where each result is the object ID.dcache.
 *
 * A lease could not end within seconds of its holder's death, so there are no leases: two runners
 * that miss at the same time both run the command.  The store therefore needs no conditional
 * writes.  It deletes no expired result, which is left to a lifecycle rule of the bucket.
 *
 * The caller's deadlines suit servers in the same network.  A request here ends only when the
 * server is silent, or at cache.limit_ns.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json/json_out.h"
#include "dcache/store.h"
#include "net/s3/s3.h"
#include "os/clock.h"
#include "os/wait.h"

#define SUFFIX            ".dcache"
#define SILENCE_NS        (10 * CLOCK_NS_PER_SEC)
/* After a large upload, a server needs time to store it. */
#define UPLOAD_SILENCE_NS (60 * CLOCK_NS_PER_SEC)

struct s3_cache {
	struct cache cache;
	struct s3 *s3;
	char computed[CACHE_ID_LEN]; /* The id that was last passed to acquire(). */
};

/* A missing secret, as in a pull request from a fork, must not keep the command from running. */
static int fail_s3_cache(struct err *e)
{
	if (e->code == ENOKEY || e->code == EKEYEXPIRED)
		e->code = EPERM;
	else if (e->code != EPERM && e->code != ENOMEM)
		e->code = CACHE_UNAVAILABLE;
	return -1;
}

static int call_for_object(struct s3_cache *b, struct s3_request r, struct s3_reply *ret,
                           struct err *e)
{
	int n;

	r.may_be_anonymous = strcmp(r.method, "GET") == 0;
	r.deadline_ns = b->cache.limit_ns != 0 ? b->cache.limit_ns : WAIT_FOREVER;
	r.silence_ns = r.file.size > 0 ? UPLOAD_SILENCE_NS : SILENCE_NS;
	n = s3_call(b->s3, &r, ret, e);
	return n < 0 ? fail_s3_cache(e) : n;
}

static int call_for_result(struct s3_cache *b, const char *id, struct s3_request r, struct err *e)
{
	char name[CACHE_ID_LEN + sizeof(SUFFIX)];
	struct s3_reply reply;

	snprintf(name, sizeof(name), "%.*s" SUFFIX, CACHE_ID_LEN, id);
	r.name = name;
	return call_for_object(b, r, &reply, e);
}

struct result_download {
	struct buf *blob;
	struct cache_archive *archive;
	bool is_finished; /* The rest of the object is not needed. */
	struct err error;
};

/* The length of the blob is known once its header has arrived. */
static int receive_result_piece(void *arg, struct span data)
{
	struct result_download *d = arg;
	size_t len;

	while (data.len > 0 && (len = result_blob_len(buf_span(d->blob)) - d->blob->len) > 0) {
		const struct span part = span_take(&data, len < data.len ? len : data.len);

		buf_add(d->blob, part.p, part.len);
		if (buf_ok(d->blob, &d->error) < 0)
			return -1;
	}
	if (data.len == 0)
		return 0;
	d->is_finished =
	    d->archive == NULL || d->archive->size > CACHE_ARCHIVE_MAX ||
	    (d->archive->size == 0 && !d->archive->is_wanted(d->archive->arg, buf_span(d->blob)));
	return d->is_finished ? 1 : cache_archive_add(d->archive, data, &d->error);
}

static int s3_read_result(struct cache *c, const char *id, struct buf *ret, int64_t *ret_age_ns,
                          struct cache_archive *archive, int64_t deadline_ns, struct err *e)
{
	struct result_download d = {.blob = ret, .archive = archive};
	const struct s3_request r = {
	    .method = "GET", .on_body_piece = receive_result_piece, .ctx = &d};
	int n = call_for_result((struct s3_cache *)c, id, r, e);

	(void)deadline_ns;
	*ret_age_ns = -1;
	/* The client cannot retry a download that was interrupted. */
	if (n < 0 && ret->len > 0 && !d.is_finished && d.error.code == 0) {
		buf_clear(ret);
		if (archive != NULL)
			cache_archive_close(archive);
		n = call_for_result((struct s3_cache *)c, id, r, e);
	}
	if (d.error.code != 0)
		*e = d.error;
	return d.is_finished ? 1 : n;
}

static int s3_acquire_lease(struct cache *c, const char *id, int64_t deadline_ns, struct err *e)
{
	(void)deadline_ns;
	(void)e;
	memcpy(((struct s3_cache *)c)->computed, id, CACHE_ID_LEN);
	return 1;
}

static void s3_release_lease(struct cache *c)
{
	(void)c;
}

/* Returns when the command of a result started, or 0 if the blob is not a result. */
static int64_t find_start_time(const struct buf *blob)
{
	struct cached_result a;
	struct err ignored;

	return result_decode(buf_span(blob), &a, &ignored) == 0 ? a.made_ns - a.took_ns : 0;
}

/*
 * A slow run must not replace the result of a run that began later.  Many servers lack conditional
 * writes, so this is checked with a read.  A result from the future has a wrong time.
 */
static bool has_newer_result(struct s3_cache *b, const struct buf *own)
{
	struct buf blob = {0};
	struct err ignored;
	int64_t age_ns, start_ns = 0;

	if (s3_read_result(&b->cache, b->computed, &blob, &age_ns, NULL, 0, &ignored) > 0)
		start_ns = find_start_time(&blob);
	buf_done(&blob);
	return start_ns > 0 && start_ns < clock_wall_ns() && start_ns > find_start_time(own);
}

static int s3_write_result(struct cache *c, struct buf *result, const struct cache_archive *archive,
                           int64_t keep_ns, int64_t deadline_ns, struct err *e)
{
	struct s3_cache *b = (struct s3_cache *)c;
	const struct s3_request r = {
	    .method = "PUT", .body = buf_span(result), .file = {archive->fd, archive->size}};
	int n;

	(void)keep_ns;
	(void)deadline_ns;
	if (has_newer_result(b, result))
		return err_set(e, CACHE_LOST, "a later run has already stored its result");
	n = call_for_result(b, b->computed, r, e);
	return n == 0  ? err_set(e, CACHE_UNAVAILABLE, "the server has refused the result")
	       : n < 0 ? -1
	               : 0;
}

/* DELETE succeeds for a missing object too. */
static int s3_remove_result(struct cache *c, const char *id, int64_t deadline_ns, struct err *e)
{
	struct s3_cache *b = (struct s3_cache *)c;
	struct buf blob = {0};
	int64_t age_ns;
	const int n = s3_read_result(c, id, &blob, &age_ns, NULL, deadline_ns, e);

	buf_done(&blob);
	return n <= 0 ? n : call_for_result(b, id, (struct s3_request){.method = "DELETE"}, e);
}

/* The note "dcache:KIND:ID" is the object ID.KIND. */
static int s3_execute_ops(struct cache *c, struct cache_op *ops, size_t count, int64_t deadline_ns,
                          struct err *e)
{
	(void)deadline_ns;
	(void)e;
	for (struct cache_op *op = ops; op < ops + count; op++) {
		struct span id = op->key, kind;
		char name[CACHE_KEY_MAX];
		const struct s3_request r = {.method = op->verb == CACHE_GET ? "GET" : "PUT",
		                             .name = name,
		                             .body = op->value};
		struct s3_reply reply;

		(void)span_take_prefix(&id, CACHE_OWN_KEY);
		kind = span_cut(&id, ':');
		snprintf(name, sizeof(name), "%.*s.%.*s", (int)id.len, id.p, (int)kind.len, kind.p);
		op->result = call_for_object((struct s3_cache *)c, r, &reply, &op->err);
		if (op->result > 0 && op->verb == CACHE_GET)
			buf_add(&op->value_got, reply.body.p, reply.body.len);
	}
	return 0;
}

static int add_listed_object(void *list, const struct s3_object *o, struct err *e)
{
	struct cache_listed item = {.size = o->size, .age_ns = o->age_ns};

	if (strlen(o->name) != CACHE_ID_LEN + strlen(SUFFIX) ||
	    strspn(o->name, "0123456789abcdef") != CACHE_ID_LEN)
		return 0;
	memcpy(item.id, o->name, CACHE_ID_LEN);
	buf_add(list, &item, sizeof(item));
	return buf_ok(list, e);
}

static int s3_list_results(struct cache *c, struct buf *ret, struct err *e)
{
	return s3_list(((struct s3_cache *)c)->s3, SUFFIX, add_listed_object, ret, SILENCE_NS, e) <
	               0
	           ? fail_s3_cache(e)
	           : 0;
}

/* Reading a missing result tests the server, the bucket and the credentials. */
static int s3_describe_server(struct cache *c, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct s3_cache *b = (struct s3_cache *)c;
	char id[CACHE_ID_LEN];
	struct err why;
	bool is_up;

	(void)deadline_ns;
	memset(id, '0', sizeof(id));
	is_up = call_for_result(b, id, (struct s3_request){.method = "GET"}, &why) >= 0;
	buf_add_char(ret, '{');
	json_add_str(ret, "node", s3_endpoint(b->s3));
	json_add_str(ret, "state", is_up ? "up" : "away");
	if (!is_up)
		json_add_str(ret, "error", why.msg);
	buf_add_str(ret, "}\n");
	return buf_ok(ret, e);
}

static void close_s3_cache(struct cache *c)
{
	s3_close(((struct s3_cache *)c)->s3);
	free(c);
}

static struct cache *open_s3_cache(const struct url *url, const struct cache_options *options,
                                   struct err *e)
{
	struct s3_cache *b = calloc(1, sizeof(*b));

	(void)options;
	if (b == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	b->cache.renew_at_ns = INT64_MAX;
	b->s3 = s3_open(url, e);
	if (b->s3 != NULL)
		return &b->cache;
	if (e->code == S3_UNSUPPORTED)
		e->code = CACHE_UNSUPPORTED;
	free(b);
	return NULL;
}

const struct cache_store cache_s3_store = {
    .schemes = 1u << URL_S3,
    .name = "s3://",
    .features = CACHE_NEEDS_RESULTS | CACHE_NEEDS_LIST | CACHE_NEEDS_NODES,
    .make = open_s3_cache,
    .close = close_s3_cache,
    .read = s3_read_result,
    .acquire = s3_acquire_lease,
    .write = s3_write_result,
    .release = s3_release_lease,
    .remove = s3_remove_result,
    .results = s3_list_results,
    .values = s3_execute_ops,
    .nodes = s3_describe_server,
};
