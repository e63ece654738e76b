/*
 * rate_redis: stores rate limits in a Redis server, with a hash for each limit.
 *
 *	ratelimit:NAME   interval  in ns, as in rate.h
 *	                 burst
 *	                 next      time of the next turn, in us of the server's clock
 *	                 taken     number of turns so far
 *
 * A limit that has not been used for 30 days expires.
 */
#include <errno.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/state_name.h"
#include "base/text.h"
#include "guard/rate_impl.h"
#include "net/redis/redis_links.h"
#include "net/redis/redis_scan.h"
#include "os/clock.h"

#define KEYS      "ratelimit:"
#define NS_PER_US 1000
#define NUMBER    (TEXT_U64_LEN + 1)

/* Script prefix that sets `now` to the server's time in microseconds. */
#define NOW REDIS_READ_TIME "local now = t[1] * 1000000 + t[2] "

/*
 * Reserves a turn.  The arguments are INTERVAL BURST STEP MAX, where STEP is the interval and MAX
 * the longest wait, both in us.  Returns {1, us to wait} on success, or {0, us to wait} if the wait
 * is too long.  `shift` converts from the stored rules to those of the caller; see rate.h.
 *
 * A missing limit may have been evicted, by any policy except noeviction, since the key expires.
 * The fifth argument is that of redis_eviction_argument().
 */
static const char reserve_script[] =
    NOW "local was = redis.call('HMGET', KEYS[1], 'interval', 'burst', 'next') "
	"if not was[3] and ARGV[5] ~= 'off' then " REDIS_REFUSE_EVICTION(
	    "%a+%-",
	    "rate limits") "end "
			   "local interval, burst = was[1] or ARGV[1], was[2] or ARGV[2] "
			   "local shift = ARGV[3] * ARGV[2] - math.ceil(interval / 1000) * burst "
			   "local after = math.max((was[3] or 0) + shift, now) "
			   "local wait = math.max(after - now - ARGV[3] * (ARGV[2] - 1), 0) "
			   "if wait > tonumber(ARGV[4]) then return {0, wait} end "
			   "after = after + ARGV[3] "
			   "redis.call('HMSET', KEYS[1], 'interval', ARGV[1], 'burst', ARGV[2], "
			   "  'next', string.format('%.0f', after)) "
			   "redis.call('HINCRBY', KEYS[1], 'taken', 1) "
			   "redis.call('PEXPIREAT', KEYS[1], string.format('%.0f', after / 1000 + "
			   "2592000000)) "
			   "return {1, wait}";

static const char remove_script[] = "return redis.call('DEL', KEYS[1])";

/* Returns {interval, burst, us to wait}, or {} if the limit does not exist. */
static const char show_script[] =
    NOW "local v = redis.call('HMGET', KEYS[1], 'interval', 'burst', 'next') "
	"if not v[3] then return {} end "
	"local wait = v[3] - now - math.ceil(v[1] / 1000) * (v[2] - 1) "
	"return {v[1], v[2], string.format('%.0f', math.max(wait, 0))}";

static int rate_redis_open(struct rate_store *s, struct err *e)
{
	struct redis_links *l;

	if (url_server_count(s->options.url) != 1)
		return err_set(e, EOPNOTSUPP,
		               "redis:// accepts only one server, but %zu were given",
		               s->options.url->hosts);
	s->link = l = calloc(1, sizeof(*l));
	if (l == NULL)
		return err_set(e, ENOMEM, "out of memory");
	if (redis_links_open(l, s->options.url, e) < 0)
		return -1;
	l->waits_for_failover = true;
	return 0;
}

static void rate_redis_close(struct rate_store *s)
{
	if (s->link != NULL)
		redis_links_close(s->link);
	free(s->link);
}

/*
 * Runs a script on the key of a limit.  Returns the reply, which is borrowed until the next
 * request, or NULL on failure.
 */
static const redisReply *run_rate_script(struct rate_store *s, const char *script, const char *name,
                                         const char *const *args, int64_t deadline_ns,
                                         struct err *e)
{
	char key[REDIS_KEY_PREFIX_MAX + sizeof(KEYS) + STATE_NAME_MAX];
	struct redis_links *l = s->link;

	snprintf(key, sizeof(key), "%s" KEYS "%s", redis_key_prefix(s->options.url), name);
	redis_links_begin_script(l, script, key, args);
	if (redis_links_run(l, deadline_ns, e) == 0)
		return redis_links_reply(l, 0, 0);
	redis_links_convert_error(e, RATE_UNAVAILABLE);
	return NULL;
}

static int rate_redis_bad_reply(struct err *e)
{
	return err_set(e, EBADMSG, "redis: unexpected reply to the rate limit script");
}

static int rate_redis_reserve(struct rate_store *s, struct rate_turn *t, int64_t deadline_ns,
                              struct err *e)
{
	char interval[NUMBER] = "", burst[NUMBER] = "", step[NUMBER] = "", max[NUMBER] = "";
	const redisReply *r;

	text_put_u64(interval, (uint64_t)t->rules.interval_ns);
	text_put_u64(burst, t->rules.burst);
	text_put_u64(step, (uint64_t)((t->rules.interval_ns + NS_PER_US - 1) / NS_PER_US));
	text_put_u64(max, (uint64_t)(t->max_ns / NS_PER_US));
	r = run_rate_script(s, reserve_script, t->name,
	                    (const char *[]){interval, burst, step, max,
	                                     redis_eviction_argument(s->options.url), NULL},
	                    deadline_ns, e);
	if (r == NULL)
		return -1;
	if (r->type != REDIS_REPLY_ARRAY || r->elements < 2 ||
	    r->element[0]->type != REDIS_REPLY_INTEGER ||
	    r->element[1]->type != REDIS_REPLY_INTEGER || r->element[1]->integer < 0)
		return rate_redis_bad_reply(e);
	if (ckd_mul(&t->wait_ns, (int64_t)r->element[1]->integer, NS_PER_US))
		t->wait_ns = INT64_MAX;
	return r->element[0]->integer > 0;
}

static int rate_redis_remove(struct rate_store *s, const char *name, int64_t deadline_ns,
                             struct err *e)
{
	const redisReply *r =
	    run_rate_script(s, remove_script, name, (const char *[]){NULL}, deadline_ns, e);

	if (r == NULL)
		return -1;
	return r->type != REDIS_REPLY_INTEGER ? rate_redis_bad_reply(e) : r->integer > 0;
}

static int show_redis_limit(const redisReply *r, const char *name, rate_show *show, void *arg,
                            struct err *e)
{
	enum { INTERVAL_NS, BURST, WAIT_US, FIELDS };
	struct rate_turn turn = {.name = name};
	uint64_t v[FIELDS];

	if (r->type == REDIS_REPLY_ARRAY && r->elements == 0)
		return 0;
	if (r->type != REDIS_REPLY_ARRAY || r->elements != FIELDS)
		return rate_redis_bad_reply(e);
	for (size_t i = 0; i < FIELDS; i++)
		if (r->element[i]->type != REDIS_REPLY_STRING ||
		    text_u64(r->element[i]->str, 0, INT64_MAX, &v[i], e) < 0)
			return rate_redis_bad_reply(e);
	turn.rules = (struct rate_rules){(int64_t)v[INTERVAL_NS], (uint32_t)v[BURST]};
	if (ckd_mul(&turn.wait_ns, (int64_t)v[WAIT_US], NS_PER_US))
		turn.wait_ns = INT64_MAX;
	show(arg, &turn);
	return 0;
}

static int list_wanted_limits(struct rate_store *s, rate_show *show, void *arg, int64_t timeout_ns,
                              struct err *e)
{
	struct err ignored;

	for (const char *name = NULL; span_next_name(s->wanted, &name);) {
		const redisReply *r;

		if (guard_name_check(name, &ignored) < 0)
			continue;
		r = run_rate_script(s, show_script, name, (const char *[]){NULL},
		                    clock_mono_ns() + timeout_ns, e);
		if (r == NULL || show_redis_limit(r, name, show, arg, e) < 0)
			return -1;
	}
	return 0;
}

/* A large database needs many requests, so the caller's timeout applies to each of them. */
static int rate_redis_list(struct rate_store *s, rate_show *show, void *arg, int64_t deadline_ns,
                           struct err *e)
{
	const int64_t timeout_ns = deadline_ns - clock_mono_ns();
	struct redis_keys keys;
	int r;

	if (s->wanted.len > 0)
		return list_wanted_limits(s, show, arg, timeout_ns, e);
	r = redis_scan(s->link, KEYS, timeout_ns, &keys, e) < 0
	        ? redis_links_convert_error(e, RATE_UNAVAILABLE)
	        : 0;
	for (size_t i = 0; r == 0 && i < keys.count; i++) {
		const redisReply *reply = redis_scan_reply(s->link, &keys, i, show_script, e);

		r = reply == NULL
		        ? redis_links_convert_error(e, RATE_UNAVAILABLE)
		        : show_redis_limit(reply, keys.key[i] + strlen(keys.prefix), show, arg, e);
	}
	redis_keys_done(&keys);
	return r;
}

const struct rate_backend rate_redis = {.schemes = 1u << URL_REDIS,
                                        .begin = rate_redis_open,
                                        .end = rate_redis_close,
                                        .reserve = rate_redis_reserve,
                                        .remove = rate_redis_remove,
                                        .list = rate_redis_list};
