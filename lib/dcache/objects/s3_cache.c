/*
 * s3_cache: a cache in an S3 bucket, with objects that are named ID.KIND.  It deletes no expired
 * result, which is left to a lifecycle rule of the bucket.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "dcache/objects/objects.h"
#include "net/s3/s3.h"
#include "os/clock.h"
#include "os/wait.h"

#define SUFFIX            "." OBJECT_RESULT
#define SILENCE_NS        (10 * CLOCK_NS_PER_SEC)
/* After a large upload, a server needs time to store it. */
#define UPLOAD_SILENCE_NS (60 * CLOCK_NS_PER_SEC)

struct s3_cache {
	struct object_cache objects;
	struct s3 *s3;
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

static int call_for_object(struct object_cache *c, struct object_name name, struct s3_request r,
                           struct err *e)
{
	char text[CACHE_KEY_MAX];
	struct s3_reply reply;
	int n;

	snprintf(text, sizeof(text), "%.*s.%.*s", (int)name.id.len, name.id.p, (int)name.kind.len,
	         name.kind.p);
	r.name = text;
	r.deadline_ns = c->cache.limit_ns != 0 ? c->cache.limit_ns : WAIT_FOREVER;
	r.silence_ns = r.file.size > 0 ? UPLOAD_SILENCE_NS : SILENCE_NS;
	n = s3_call(((struct s3_cache *)c)->s3, &r, &reply, e);
	return n < 0 ? fail_s3_cache(e) : n;
}

static int get_s3_object(struct object_cache *c, struct object_name name, object_sink_fn *sink,
                         void *ctx, struct err *e)
{
	const struct s3_request r = {
	    .method = "GET", .may_be_anonymous = true, .on_body_piece = sink, .ctx = ctx};

	return call_for_object(c, name, r, e);
}

static int put_s3_object(struct object_cache *c, struct object_name name, struct span start,
                         const struct cache_archive *archive, int64_t, struct err *e)
{
	const struct s3_request r = {
	    .method = "PUT", .body = start, .file = {archive->fd, archive->size}};

	return call_for_object(c, name, r, e);
}

static int remove_s3_object(struct object_cache *c, struct object_name name, struct err *e)
{
	return call_for_object(c, name, (struct s3_request){.method = "DELETE"}, e);
}

static const char *name_s3_server(struct object_cache *c)
{
	return s3_endpoint(((struct s3_cache *)c)->s3);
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

static void close_s3_cache(struct cache *c)
{
	s3_close(((struct s3_cache *)c)->s3);
	free(c);
}

static struct cache *open_s3_cache(const struct url *url, const struct cache_options *,
                                   struct err *e)
{
	struct s3_cache *b = calloc(1, sizeof(*b));

	if (b == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	b->objects = (struct object_cache){.cache.renew_at_ns = INT64_MAX,
	                                   .get = get_s3_object,
	                                   .put = put_s3_object,
	                                   .remove = remove_s3_object,
	                                   .server = name_s3_server};
	b->s3 = s3_open(url, e);
	if (b->s3 != NULL)
		return (struct cache *)b;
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
    .read = objects_read,
    .acquire = objects_acquire,
    .write = objects_write,
    .release = objects_release,
    .remove = objects_remove,
    .results = s3_list_results,
    .values = objects_execute_notes,
    .stat = objects_describe_server,
};
