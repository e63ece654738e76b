/*
 * redis_note: stores the note of a lock in the key dlock:NAME,note, and the run histories of all
 * jobs in the hash dlock:,runs.
 *
 * These keys cannot be mistaken for locks, because lock names contain no comma.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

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

/* The history is in another slot than the lock, so checking the holder is a separate request. */
static int write_runs_in_cluster(struct redis_lock *r, const char *text, int64_t deadline_ns,
                                 struct err *e)
{
	const char *argv[] = {"HSET", r->runs_key, r->lock.options.name, text, NULL};
	const int n = redis_run_int_script(
	    r, is_holder_script, (const char *[]){r->lock.options.owner, NULL}, deadline_ns, e);

	if (n <= 0)
		return n;
	return redis_command(r, argv, deadline_ns, e) != NULL ? 1 : -1;
}

int redis_read_text(struct lock *l, enum lock_text kind, struct buf *ret, int64_t deadline_ns,
                    struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	/* A proxy routes by the declared key, so it must be the same as in write_runs_script. */
	const char *argv[] = {
	    "EVAL",          read_runs_script, "1", redis_is_cluster(r) ? r->runs_key : r->key,
	    l->options.name, r->runs_key,      NULL};
	const redisReply *reply =
	    kind == LOCK_NOTE
		? redis_run_script(r, read_script, (const char *[]){NULL}, deadline_ns, e)
		: redis_command(r, argv, deadline_ns, e);

	if (reply == NULL)
		return -1;
	if (reply->type != REDIS_REPLY_STRING ||
	    (kind == LOCK_NOTE && (size_t)reply->len > LOCK_NOTE_MAX))
		return redis_bad_reply(e);
	buf_add(ret, reply->str, (size_t)reply->len);
	return buf_ok(ret, e);
}

int redis_write_text(struct lock *l, enum lock_text kind, struct span text, int64_t deadline_ns,
                     struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	char *copy = strndup(text.p, text.len);
	int n;

	if (copy == NULL)
		return err_set(e, ENOMEM, "out of memory");
	if (kind == LOCK_NOTE)
		n = redis_run_int_script(r, write_script,
		                         (const char *[]){l->options.owner, copy, NULL},
		                         deadline_ns, e);
	else if (redis_is_cluster(r))
		n = write_runs_in_cluster(r, copy, deadline_ns, e);
	else
		n = redis_run_int_script(
		    r, write_runs_script,
		    (const char *[]){l->options.owner, l->options.name, copy, r->runs_key, NULL},
		    deadline_ns, e);
	free(copy);
	return n;
}
