/*
 * redis_admin: lists, watches and forcibly releases the locks in a Redis server (dlock/admin.h).
 *
 *	dlock:NAME,taken   channel for new holders; releases are published on dlock:NAME
 *	dlock,forced       list of the records of forced releases
 *
 * Lock names contain no comma, so a key with a comma is never a lock.
 */
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "dlock/redis/redis_impl.h"
#include "os/clock.h"
#include "os/wait.h"

/* Start index for LTRIM that keeps the last 999 records before a record is added. */
#define OLD_RECORDS "-999"

/* A hung server does not close the connection of a subscriber, so only a request can detect it. */
#define WATCH_CHECK_MS 1000
/* A slot that is being moved for longer than this is reported. */
#define SLOT_MOVE_MS   1000

static_assert(LOCK_RECORDS_MAX == 1000, "see OLD_RECORDS");

/* Returns {token, ms left, description, ...} for the holders, newest first. */
const char redis_holders_script[] =
    REDIS_NOW "local all, found, out = redis.call('HGETALL', KEYS[1]), {}, {} "
	      "for i = 1, #all, 2 do "
	      "  local till, token, holder = string.match(all[i + 1], '^(%d+) %a (%d+) (.*)$') "
	      "  if till and tonumber(till) > now then "
	      "    table.insert(found, {token, string.format('%.0f', till - now), holder}) "
	      "  end "
	      "end "
	      "table.sort(found, function(a, b) return tonumber(a[1]) > tonumber(b[1]) end) "
	      "for _, h in ipairs(found) do for i = 1, 3 do table.insert(out, h[i]) end end "
	      "return out";

/* Returns {"0", "", description, ...} for the waiters, oldest first. */
const char redis_waiters_script[] = REDIS_NOW REDIS_BASE
    "local all, found, out = redis.call('HGETALL', base .. ',waits'), {}, {} "
    "for i = 1, #all, 2 do "
    "  local till, since, holder = string.match(all[i + 1], '^(%d+) (%d+) (.*)$') "
    "  if till and tonumber(till) > now then table.insert(found, {since, holder}) end "
    "end "
    "table.sort(found, function(a, b) return tonumber(a[1]) < tonumber(b[1]) end) "
    "for _, h in ipairs(found) do "
    "  table.insert(out, '0') table.insert(out, '') table.insert(out, h[2]) "
    "end "
    "return out";

/* Appends ARGV[1] to the records in ARGV[2], of which the last LOCK_RECORDS_MAX are kept. */
#define STORE_RECORD                                         \
	"redis.call('LTRIM', ARGV[2], " OLD_RECORDS ", -1) " \
	"redis.call('RPUSH', ARGV[2], ARGV[1]) "

/* Renaming a holder's field makes its renewals fail, while its lease still blocks others. */
const char redis_force_script[] =
    REDIS_NOW "local all, found = redis.call('HGETALL', KEYS[1]), {} "
	      "for i = 1, #all, 2 do "
	      "  local till = string.match(all[i + 1], '^(%d+) %a ') "
	      "  if till and tonumber(till) > now then found[all[i]] = all[i + 1] end "
	      "end "
	      "if not next(found) then return 0 end "
	      "if ARGV[1] then " STORE_RECORD "end "
	      "for who, grant in pairs(found) do "
	      "  redis.call('HDEL', KEYS[1], who) "
	      "  redis.call('HSET', KEYS[1], string.match(who, '^[^,]*') .. ',revoked', grant) "
	      "end "
	      "return 1";

/* ---- Holders and waiters */

static int redis_format_process_list(const redisReply *reply, struct buf *ret,
                                     int64_t *ret_least_ms, struct err *e)
{
	if (reply->type != REDIS_REPLY_ARRAY || reply->elements % 3 != 0)
		return redis_bad_reply(e);
	for (size_t i = 0; i < reply->elements; i++)
		if (reply->element[i]->type != REDIS_REPLY_STRING)
			return redis_bad_reply(e);
	for (size_t i = 0; i < reply->elements; i += 3) {
		redisReply **at = &reply->element[i];
		uint64_t token;
		uint64_t left;
		struct err ignored;

		if (text_u64(at[0]->str, 0, UINT64_MAX, &token, e) < 0 ||
		    (size_t)at[2]->len > LOCK_HOLDER_MAX)
			return redis_bad_reply(e);
		if (text_u64(at[1]->str, 0, INT64_MAX, &left, &ignored) < 0)
			left = INT64_MAX;
		*ret_least_ms = lock_min_ns(*ret_least_ms, (int64_t)left);
		lock_format_holder(ret, token, left == INT64_MAX ? -1 : (int64_t)left,
		                   (struct span){at[2]->str, (size_t)at[2]->len});
	}
	return buf_ok(ret, e) < 0 ? -1 : (int)(reply->elements / 3);
}

int redis_processes(struct lock *l, enum lock_role role, struct buf *ret, int64_t deadline_ns,
                    struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	const char *script = role == LOCK_HOLDERS ? redis_holders_script : redis_waiters_script;
	const redisReply *reply =
	    redis_run_script(r, script, (const char *[]){NULL}, deadline_ns, e);
	int64_t least_ms = INT64_MAX;
	int n = reply == NULL ? -1 : redis_format_process_list(reply, ret, &least_ms, e);

	r->holder_expiry_ns = least_ms == INT64_MAX
	                          ? WAIT_FOREVER
	                          : wait_deadline_ms(least_ms + REDIS_EXPIRY_MARGIN_MS);
	return n;
}

/* ---- Listing all locks */

int redis_list(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	struct redis_keys keys;
	int n = redis_scan_locks(r, &keys, deadline_ns, e);
	int count = 0;

	for (size_t i = 0; n >= 0 && i < keys.count; i++) {
		if (strlen(keys.key[i]) >= sizeof(r->key))
			continue;
		snprintf(r->key, sizeof(r->key), "%s", keys.key[i]);
		n = redis_processes(l, LOCK_HOLDERS, ret, deadline_ns, e);
		count += n;
	}
	redis_keys_done(&keys);
	return n < 0 ? -1 : count;
}

/* ---- Watching and forced releases */

/* Redis publishes no message when a lease expires, so the wait also ends at the earliest expiry. */
int redis_watch(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;

	/* After a failed request, the same address may lead to another server. */
	if (r->conn == NULL || r->repeated || redis_is_subscriber_outdated(r))
		redis_disconnect(&r->subscriber);
	if (r->subscriber == NULL)
		return redis_subscribe(r, true, "taken", e);
	deadline_ns = lock_min_ns(deadline_ns, wait_deadline_ms(WATCH_CHECK_MS));
	return redis_await_message(r, lock_min_ns(r->holder_expiry_ns, deadline_ns), e) < 0 ? -1
	                                                                                    : 0;
}

/* The records are in another slot than the lock, so they are written by a separate request. */
static int force_release_in_cluster(struct redis_lock *r, const char *record, int64_t deadline_ns,
                                    struct err *e)
{
	const char *argv[] = {"EVAL", STORE_RECORD "return 1", "1", r->records_key,
	                      record, r->records_key,          NULL};
	struct buf holders = {0};
	const int n = redis_processes(&r->lock, LOCK_HOLDERS, &holders, deadline_ns, e);

	buf_done(&holders);
	if (n <= 0)
		return n;
	if (redis_command(r, argv, deadline_ns, e) == NULL)
		return -1;
	return redis_run_int_script(r, redis_force_script, (const char *[]){NULL}, deadline_ns, e);
}

int redis_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	char text[LOCK_RECORD_MAX + 1];

	snprintf(text, sizeof(text), "%.*s", (int)record.len, record.p);
	if (redis_is_cluster(r))
		return force_release_in_cluster(r, text, deadline_ns, e);
	return redis_run_int_script(r, redis_force_script,
	                            (const char *[]){text, r->records_key, NULL}, deadline_ns, e);
}

int redis_format_records(const redisReply *reply, struct buf *ret, struct err *e)
{
	if (reply->type != REDIS_REPLY_ARRAY)
		return redis_bad_reply(e);
	for (size_t i = 0; i < reply->elements; i++) {
		if (reply->element[i]->type != REDIS_REPLY_STRING)
			return redis_bad_reply(e);
		buf_add(ret, reply->element[i]->str, (size_t)reply->element[i]->len);
		buf_add_char(ret, '\n');
	}
	return buf_ok(ret, e) < 0 ? -1 : (int)reply->elements;
}

int redis_forced_releases(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	const char *argv[] = {"LRANGE", r->records_key, "0", "-1", NULL};
	const redisReply *reply = redis_command(r, argv, deadline_ns, e);

	return reply == NULL ? -1 : redis_format_records(reply, ret, e);
}

/* ---- Health check */

/*
 * Returns the value of a "name:value" line in the reply to INFO, or an empty span if there is no
 * such line.
 */
static struct span redis_info_field(const redisReply *reply, const char *name)
{
	const char *at = strstr(reply->str, name);

	if (at == NULL)
		return (struct span){"", 0};
	at += strlen(name);
	return (struct span){at, strcspn(at, "\r\n")};
}

/* With an eviction policy, a server normally stays at its limit and still accepts writes. */
static bool is_redis_memory_full(const redisReply *info)
{
	long long limit = strtoll(redis_info_field(info, "\nmaxmemory:").p, NULL, 10);

	return limit > 0 &&
	       span_is(redis_info_field(info, "maxmemory_policy:"), span_str("noeviction")) &&
	       strtoll(redis_info_field(info, "\nused_memory:").p, NULL, 10) > limit;
}

const char redis_time_script[] = REDIS_NOW "return now";

static void read_redis_info(const redisReply *reply, struct lock_health *ret)
{
	struct span version;
	struct span valkey;

	if (strtol(redis_info_field(reply, "\nconnected_slaves:").p, NULL, 10) > 0)
		ret->has_async_failover = true;
	/* On Valkey, this is the Redis version that it is compatible with. */
	version = redis_info_field(reply, "redis_version:");
	valkey = redis_info_field(reply, "valkey_version:");
	if (valkey.len > 0)
		version = valkey;
	snprintf(ret->server, sizeof(ret->server), "%s %.*s", valkey.len > 0 ? "valkey" : "redis",
	         (int)version.len, version.p);
	/* The key of a held lock has no expiry, so only the allkeys-* policies can evict it. */
	if (!span_is(redis_info_field(reply, "\nmaxmemory:"), span_str("0")) &&
	    strncmp(redis_info_field(reply, "maxmemory_policy:").p, "allkeys-", 8) == 0) {
		ret->problem_id = "eviction";
		ret->problem = "the server may evict locks when its memory is full";
		ret->remedy = "set maxmemory-policy to noeviction or volatile-lru, or give locks a "
			      "server of their own";
	} else if (is_redis_memory_full(reply)) {
		ret->problem_id = "memory";
		ret->problem = "the server's memory is full, so it refuses most writes";
		ret->remedy = "raise maxmemory, or remove keys that are no longer needed";
	}
}

/* Returns a slot that the node is giving away, or -1.  CLUSTER NODES shows it as "[SLOT->-ID]". */
static long find_moving_slot(struct redis_links *l, int64_t deadline_ns)
{
	const redisReply *reply;
	const char *at;
	struct err ignored;

	redis_links_clear(l);
	redis_links_add_optional(l, 0, (struct span[]){span_str("CLUSTER"), span_str("NODES")}, 2);
	if (redis_links_run(l, deadline_ns, &ignored) < 0)
		return -1;
	reply = redis_links_reply(l, 0, 0);
	at = reply->type == REDIS_REPLY_STRING ? strstr(reply->str, "->-") : NULL;
	at = at != NULL ? memrchr(reply->str, '[', (size_t)(at - reply->str)) : NULL;
	return at != NULL ? strtol(at + 1, NULL, 10) : -1;
}

/* A running resharding is not a problem, because it is soon at another slot. */
static void check_redis_resharding(struct redis_links *l, struct lock_health *ret,
                                   int64_t deadline_ns)
{
	const long slot = find_moving_slot(l, deadline_ns);

	if (slot < 0 || ret->problem != NULL)
		return;
	wait_pause(wait_deadline_ms(SLOT_MOVE_MS));
	if (find_moving_slot(l, deadline_ns) != slot)
		return;
	ret->problem_id = "resharding";
	ret->problem = "the move of a slot is not finishing, so its locks cannot be acquired";
	ret->remedy = "unless a resharding is still running, run redis-cli --cluster fix";
}

/*
 * Reads the version and settings of each primary.  Errors are ignored, because a user who may only
 * use locks lacks access to INFO and does not need it.
 */
static void check_redis_info(struct redis_links *l, struct lock_health *ret, int64_t deadline_ns)
{
	struct err ignored;

	l->keyless_slot = 0;
	do {
		redis_links_clear(l);
		redis_links_add_optional(l, 0, (struct span[]){span_str("INFO")}, 1);
		if (redis_links_run(l, deadline_ns, &ignored) == 0 &&
		    redis_links_reply(l, 0, 0)->type == REDIS_REPLY_STRING)
			read_redis_info(redis_links_reply(l, 0, 0), ret);
		if (l->all.url->topology == URL_CLUSTER)
			check_redis_resharding(l, ret, deadline_ns);
	} while (redis_links_next_primary(l));
}

/*
 * Reports a problem if the user may not publish to the lock's channel, because waiters then have to
 * poll.
 */
static void check_redis_channel_access(struct redis_lock *r, struct lock_health *ret,
                                       int64_t deadline_ns)
{
	const char *argv[] = {"PUBLISH", r->key, "free", NULL};
	struct err e;

	if (redis_command(r, argv, deadline_ns, &e) == NULL && e.code == EPERM) {
		ret->problem_id = "channels";
		ret->problem = "the Redis user may not use channels, so waiters are slow to notice "
			       "that a lock is free";
		ret->remedy =
		    r->prefix[0] != '\0'
			? "grant the channels of the key prefix, as in shoal-redis(7)"
			: "grant the right with ACL SETUSER, the user's name and '&dlock:*'";
	}
}

int redis_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	const redisReply *reply =
	    redis_run_script(r, redis_time_script, (const char *[]){NULL}, deadline_ns, e);

	if (reply == NULL)
		return -1;
	if (reply->type != REDIS_REPLY_INTEGER ||
	    ckd_mul(&ret->lease_clock_ns, reply->integer, CLOCK_NS_PER_MS))
		return redis_bad_reply(e);
	ret->has_async_failover = r->url->topology != URL_DIRECT;
	check_redis_info(r->conn, ret, deadline_ns);
	if (ret->problem == NULL)
		check_redis_channel_access(r, ret, deadline_ns);
	return 0;
}
