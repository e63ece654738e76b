/*
 * redis_quorum_admin: lists and forcibly releases a lock on several Redis servers, and checks the
 * health of the servers.
 */
#include <errno.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "dlock/redis/redis_quorum.h"
#include "os/clock.h"

static const char *const no_args[] = {NULL};

struct seen_holder {
	const char *holder;
	unsigned times;
	int64_t left_ms;
};

/*
 * Merges one server's reply, {token, ms left, description, ...}, into `seen`.  The token is ignored
 * because it is local to that server.  Returns false if the reply is invalid.
 */
static bool merge_seen_holders(const redisReply *reply, struct seen_holder *seen, size_t *count)
{
	if (reply->type != REDIS_REPLY_ARRAY || reply->elements % 3 != 0)
		return false;
	for (size_t i = 0; i < reply->elements; i += 3) {
		const redisReply *left = reply->element[i + 1];
		const redisReply *holder = reply->element[i + 2];
		uint64_t left_ms;
		struct err ignored;
		size_t k = 0;

		if (holder->type != REDIS_REPLY_STRING || left->type != REDIS_REPLY_STRING ||
		    (size_t)holder->len > LOCK_HOLDER_MAX)
			return false;
		while (k < *count && strcmp(seen[k].holder, holder->str) != 0)
			k++;
		if (k == *count)
			seen[(*count)++] = (struct seen_holder){holder->str, 0, INT64_MAX};
		seen[k].times++;
		if (text_u64(left->str, 0, INT64_MAX - 1, &left_ms, &ignored) == 0 &&
		    (int64_t)left_ms < seen[k].left_ms)
			seen[k].left_ms = (int64_t)left_ms;
	}
	return true;
}

/*
 * Appends a line for each process that at least `min_servers` servers list.  A server that did not
 * reply is assumed to list the process.  Returns the number of lines, or -1 on error.
 */
static int format_seen_holders(const struct quorum_lock *q, unsigned min_servers, struct buf *ret,
                               struct err *e)
{
	struct seen_holder *seen;
	size_t count = 0;
	size_t capacity = 0;
	int lines = 0;

	for (size_t i = 0; i < q->links.all.count; i++) {
		const redisReply *reply = redis_links_reply(&q->links, i, 0);

		if (reply != NULL)
			capacity += reply->elements / 3;
		else if (min_servers > 1)
			min_servers--;
	}
	seen = calloc(capacity + 1, sizeof(*seen));
	if (seen == NULL)
		return err_set(e, ENOMEM, "out of memory");
	for (size_t i = 0; i < q->links.all.count; i++) {
		const redisReply *reply = redis_links_reply(&q->links, i, 0);

		if (reply != NULL && !merge_seen_holders(reply, seen, &count)) {
			free(seen);
			return redis_bad_reply(e);
		}
	}
	for (size_t i = 0; i < count; i++) {
		if (seen[i].times < min_servers)
			continue;
		lock_format_holder(ret, 0, seen[i].left_ms == INT64_MAX ? -1 : seen[i].left_ms,
		                   span_str(seen[i].holder));
		lines++;
	}
	free(seen);
	return buf_ok(ret, e) < 0 ? -1 : lines;
}

/* Runs a script on all servers.  Returns how many replied, or -1 without a majority. */
static int quorum_query(struct quorum_lock *q, const char *script, const char *const *args,
                        int64_t deadline_ns, struct err *e)
{
	struct redis_count n;

	redis_links_begin_script(&q->links, script, q->key, args);
	n = quorum_ask_all(q, deadline_ns);
	return n.yes + n.no < q->majority ? quorum_unreachable(q, e) : (int)(n.yes + n.no);
}

int quorum_processes(struct lock *l, enum lock_role role, struct buf *ret, int64_t deadline_ns,
                     struct err *e)
{
	struct quorum_lock *q = (struct quorum_lock *)l;
	const char *script = role == LOCK_HOLDERS ? redis_holders_script : redis_waiters_script;

	if (quorum_query(q, script, no_args, deadline_ns, e) < 0)
		return -1;
	/* Each waiter is registered on only one server, so one server that lists it is enough. */
	return format_seen_holders(q, role == LOCK_HOLDERS ? q->majority : 1, ret, e);
}

/* The holder needs a majority for a renewal, so it loses the lock if a majority has replied. */
int quorum_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e)
{
	struct quorum_lock *q = (struct quorum_lock *)l;
	char text[LOCK_RECORD_MAX + 1];

	snprintf(text, sizeof(text), "%.*s", (int)record.len, record.p);
	if (quorum_query(q, redis_force_script, (const char *[]){text, q->records_key, NULL},
	                 deadline_ns, e) < 0)
		return -1;
	return redis_links_count(&q->links).yes > 0;
}

/* A server lacks the records from the times when it was down, so the longest list is used. */
int quorum_forced_releases(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct quorum_lock *q = (struct quorum_lock *)l;
	const redisReply *longest = &(redisReply){.type = REDIS_REPLY_ARRAY};

	if (quorum_query(q, "return redis.call('LRANGE', ARGV[1], 0, -1)",
	                 (const char *[]){q->records_key, NULL}, deadline_ns, e) < 0)
		return -1;
	for (size_t i = 0; i < q->links.all.count; i++) {
		const redisReply *reply = redis_links_reply(&q->links, i, 0);

		if (reply != NULL && reply->elements > longest->elements)
			longest = reply;
	}
	return redis_format_records(longest, ret, e);
}

/* Reports the server clock that differs most from ours. */
int quorum_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns, struct err *e)
{
	struct quorum_lock *q = (struct quorum_lock *)l;
	int64_t now = clock_wall_ns();
	const int replied = quorum_query(q, redis_time_script, no_args, deadline_ns, e);

	if (replied < 0)
		return -1;
	snprintf(ret->server, sizeof(ret->server), "%d of %zu redis servers replied", replied,
	         q->links.all.count);
	for (size_t i = 0; i < q->links.all.count; i++) {
		const redisReply *reply = redis_links_reply(&q->links, i, 0);
		int64_t at;

		if (reply == NULL || reply->type != REDIS_REPLY_INTEGER ||
		    ckd_mul(&at, reply->integer, CLOCK_NS_PER_MS))
			continue;
		if (ret->lease_clock_ns == 0 || llabs(at - now) > llabs(ret->lease_clock_ns - now))
			ret->lease_clock_ns = at;
	}
	if ((size_t)replied < q->links.all.count) {
		ret->problem_id = "servers-down";
		ret->problem =
		    "some servers do not reply; without a majority, no lock can be acquired";
		ret->remedy = "restart those servers; if they have lost their data, first wait one "
			      "TTL after they stopped";
	}
	return 0;
}
