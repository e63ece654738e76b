#include "dcache/objects/objects.h"

#include "base/json/json_out.h"
#include "os/clock.h"

static struct object_name name_result(const char *id)
{
	return (struct object_name){span_str(OBJECT_RESULT), {id, CACHE_ID_LEN}};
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

int objects_read(struct cache *c, const char *id, struct buf *ret, struct cache_archive *archive,
                 int64_t, struct err *e)
{
	struct object_cache *b = (struct object_cache *)c;
	struct result_download d = {.blob = ret, .archive = archive};

	for (int attempt = 1;; attempt++) {
		const int n = b->get(b, name_result(id), receive_result_piece, &d, e);
		const bool was_interrupted = n < 0 && ret->len > 0;

		if (d.is_finished || n > 0)
			return 1;
		buf_clear(ret);
		if (archive != NULL)
			cache_archive_close(archive);
		if (d.error.code != 0)
			*e = d.error;
		if (d.error.code != 0 || !was_interrupted || attempt == 2)
			return n;
	}
}

int objects_acquire(struct cache *c, const char *id, int64_t, struct err *)
{
	memcpy(((struct object_cache *)c)->computed, id, CACHE_ID_LEN);
	return 1;
}

void objects_release(struct cache *)
{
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
static bool has_newer_result(struct object_cache *b, const struct buf *own)
{
	struct buf blob = {0};
	struct err ignored;
	int64_t start_ns = 0;

	if (objects_read(&b->cache, b->computed, &blob, NULL, 0, &ignored) > 0)
		start_ns = find_start_time(&blob);
	buf_done(&blob);
	return start_ns > 0 && start_ns < clock_wall_ns() && start_ns > find_start_time(own);
}

int objects_write(struct cache *c, struct buf *result, const struct cache_archive *archive,
                  int64_t keep_ns, int64_t, struct err *e)
{
	struct object_cache *b = (struct object_cache *)c;
	int n;

	if (has_newer_result(b, result))
		return err_set(e, CACHE_LOST, "a later run has already stored its result");
	n = b->put(b, name_result(b->computed), buf_span(result), archive, keep_ns, e);
	if (n == 0)
		return err_set(e, CACHE_UNAVAILABLE, "the server has refused the result");
	return n < 0 ? -1 : 0;
}

/* A deletion succeeds for a missing object too. */
int objects_remove(struct cache *c, const char *id, int64_t deadline_ns, struct err *e)
{
	struct object_cache *b = (struct object_cache *)c;
	struct buf blob = {0};
	const int n = objects_read(c, id, &blob, NULL, deadline_ns, e);

	buf_done(&blob);
	return n <= 0 ? n : b->remove(b, name_result(id), e);
}

static int receive_note_piece(void *note, struct span data)
{
	struct buf *b = note;

	buf_add(b, data.p, data.len);
	return b->len > CACHE_VALUE_MAX;
}

/* The key of a note is "dcache:KIND:ID". */
void objects_execute_notes(struct cache *c, struct cache_op *ops, size_t count, int64_t)
{
	struct object_cache *b = (struct object_cache *)c;

	for (struct cache_op *op = ops; op < ops + count; op++) {
		struct object_name name = {.id = op->key};

		(void)span_take_prefix(&name.id, CACHE_OWN_KEY);
		name.kind = span_cut(&name.id, ':');
		op->result = op->verb == CACHE_GET
		                 ? b->get(b, name, receive_note_piece, &op->value_got, &op->err)
		                 : b->put(b, name, op->value, &(struct cache_archive){0},
		                          op->ttl_ns, &op->err);
	}
}

/* Reading a missing result tests the server and the credentials. */
int objects_describe_server(struct cache *c, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct object_cache *b = (struct object_cache *)c;
	char id[CACHE_ID_LEN];
	struct buf blob = {0};
	struct err why;
	bool is_up;

	memset(id, '0', sizeof(id));
	is_up = objects_read(c, id, &blob, NULL, deadline_ns, &why) >= 0;
	buf_done(&blob);
	buf_add_char(ret, '{');
	json_add_str(ret, "node", b->server(b));
	json_add_str(ret, "state", is_up ? "up" : "away");
	if (!is_up)
		json_add_str(ret, "error", why.msg);
	buf_add_str(ret, "}\n");
	return buf_ok(ret, e);
}
