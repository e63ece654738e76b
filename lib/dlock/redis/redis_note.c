/*
 * redis_note: stores the note of a lock in the key dlock:NAME,note, and the run histories of all
 * jobs in the hash dlock:,runs.
 *
 * These keys cannot be mistaken for locks, because lock names contain no comma.
 */
#include <string.h>

#include "base/count.h"
#include "dlock/redis/redis_impl.h"

static const char read_script[] = REDIS_BASE "return redis.call('GET', base .. ',note') or ''";

static const char write_script[] =
    REDIS_BASE "if redis.call('HEXISTS', KEYS[1], ARGV[1]) == 0 then return 0 end "
	       /*
     * Start with a write that needs no memory, so that a full server accepts the script; see
     * redis_impl.h.
     */
	       "redis.call('PERSIST', KEYS[1]) "
	       "redis.call('SET', base .. ',note', ARGV[2]) "
	       "return 1";

/* Appends a reply, which must be a string of at most `max` bytes, to *ret, and frees it. */
static int append_reply_text(redisReply *reply, size_t max, struct buf *ret, struct err *e)
{
	if (reply == NULL)
		return -1;
	if (reply->type != REDIS_REPLY_STRING || (size_t)reply->len > max)
		return redis_bad_reply(reply, e);
	buf_add(ret, reply->str, (size_t)reply->len);
	freeReplyObject(reply);
	return buf_ok(ret, e);
}

int redis_read_note(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	return append_reply_text(redis_run_script((struct redis_lock *)l, read_script,
	                                          (const char *[]){NULL}, deadline_ns, e),
	                         LOCK_NOTE_MAX, ret, e);
}

int redis_write_note(struct lock *l, struct span note, int64_t deadline_ns, struct err *e)
{
	char text[LOCK_NOTE_MAX + 1];

	memcpy(text, note.p, note.len);
	text[note.len] = '\0';
	return redis_run_int_script((struct redis_lock *)l, write_script,
	                            (const char *[]){l->options.owner, text, NULL}, deadline_ns, e);
}

/* ---- The run history */

/* The last argument of these scripts is the key of the histories. */
static const char read_runs_script[] =
    "if ARGV[1] == '' then return table.concat(redis.call('HVALS', ARGV[2])) end "
    "return redis.call('HGET', ARGV[2], ARGV[1]) or ''";

static const char write_runs_script[] =
    "if redis.call('HEXISTS', KEYS[1], ARGV[1]) == 0 then return 0 end "
    "redis.call('PERSIST', KEYS[1]) "
    "redis.call('HSET', ARGV[4], ARGV[2], ARGV[3]) "
    "return 1";

static const char is_holder_script[] = "return redis.call('HEXISTS', KEYS[1], ARGV[1])";

int redis_read_runs(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	/* A proxy routes by the declared key, so it must be the same as in write_runs_script. */
	const char *argv[] = {
	    "EVAL",          read_runs_script, "1", redis_is_cluster(r) ? r->runs_key : r->key,
	    l->options.name, r->runs_key};

	return append_reply_text(redis_command(r, COUNT(argv), argv, deadline_ns, e), SIZE_MAX, ret,
	                         e);
}

/* The history is in another slot than the lock, so checking the holder is a separate request. */
static int write_runs_in_cluster(struct redis_lock *r, const char *text, int64_t deadline_ns,
                                 struct err *e)
{
	const char *argv[] = {"HSET", r->runs_key, r->lock.options.name, text};
	const int n = redis_run_int_script(
	    r, is_holder_script, (const char *[]){r->lock.options.owner, NULL}, deadline_ns, e);
	redisReply *reply;

	if (n <= 0)
		return n;
	reply = redis_command(r, COUNT(argv), argv, deadline_ns, e);
	if (reply == NULL)
		return -1;
	freeReplyObject(reply);
	return 1;
}

int redis_write_runs(struct lock *l, struct span lines, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	struct buf text = {0};
	int n;

	buf_add(&text, lines.p, lines.len);
	buf_add_char(&text, '\0');
	n = buf_ok(&text, e);
	if (n == 0 && redis_is_cluster(r))
		n = write_runs_in_cluster(r, text.data, deadline_ns, e);
	else if (n == 0)
		n = redis_run_int_script(r, write_runs_script,
		                         (const char *[]){l->options.owner, l->options.name,
		                                          text.data, r->runs_key, NULL},
		                         deadline_ns, e);
	buf_done(&text);
	return n;
}
