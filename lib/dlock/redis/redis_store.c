/*
 * redis_store: keeps locks in one Redis server, with a hash for each lock.
 *
 *	dlock:NAME   fence   the fencing token of the last grant
 *	             OWNER   UNTIL MODE TOKEN HOLDER (one field per holder)
 *
 * UNTIL is the end of the lease in ms of the server's clock.  MODE is x for an exclusive lock, s
 * for a shared lock, and n for a semaphore.  A forced release renames the field to OWNER,revoked.
 *
 * A release notifies the first waiter (redis_queue.c), which also tries the lock when the holder's
 * lease ends.
 *
 * A fencing token is at least the server's time in milliseconds, so tokens keep rising even if the
 * server loses its data.  For the same reason, the key of a free lock can safely expire after a
 * day.
 *
 * On a new connection, dlock first waits for the replies to AUTH and SELECT, so that no request
 * runs as another user or in another database.  It neither discovers further Sentinels nor
 * subscribes to their events, because most processes send only one or two requests.  In a Cluster,
 * the records of --once runs and of forced releases are in other hash slots than the lock, so they
 * are not written atomically with the lock.
 *
 * Redis measures expiry by the wall clock.  If that clock is set forward, all locks appear expired
 * until their holders renew them.  A waiter therefore sends its own estimate of the server's time,
 * and a lease counts as expired only if it has ended by both the estimate and the server's clock.
 * A process's first request has no estimate, and so can get a lock that is still held.
 */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "dlock/redis/redis_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define SOON_MS       "50"
#define DRIFT_DIVISOR 100 /* Margin for two clocks whose rates differ by 1%. */
#define FAR_AHEAD     UINT64_C(100000000000000000)

/*
 * Tries to acquire the lock.  Returns {1, token} on success.  Otherwise it returns {0, ms until the
 * lock may be free, the server's time, ms for which the server's clock is in doubt}.  A repeated
 * request returns the same token.  With options.in_order, an earlier waiter also blocks the
 * request, but only briefly, because that waiter is about to acquire the lock or has died.
 *
 * The last argument is the result of estimate_server_time().
 */
const char redis_acquire_script[] = REDIS_NOW REDIS_QUEUE_FUNCTIONS
    "local all, rest = redis.call('HGETALL', KEYS[1]), -1 "
    "local owner, mode, ttl, holder = ARGV[1], ARGV[2], ARGV[3], ARGV[4] "
    "local places, believed, doubt = tonumber(ARGV[5]), ARGV[6], 0 "
    "local in_order = #mode == 2 "
    "mode = string.sub(mode, 1, 1) "
    "local last, mine, company, soonest, over = 0, nil, 0, 1e15, {} "
    "for i = 1, #all, 2 do "
    "  if all[i] == 'fence' then last = tonumber(all[i + 1]) "
    "  else "
    "    local till, how, token = string.match(all[i + 1], '^(%d+) (%a) (%d+) ') "
    "    local left = till - now "
    "    if left <= 0 and till - believed > 0 then "
    "      left = till - believed "
    "      doubt = math.max(doubt, left) "
    "    end "
    "    if left <= 0 then over[#over + 1] = all[i] "
    "    elseif all[i] == owner then mine = token "
    "    elseif how == 'x' or how ~= mode then rest = math.max(rest, left) "
    "    else company, soonest = company + 1, math.min(soonest, left) end "
    "  end "
    "end "
    "if mode == 'n' and company >= places then rest = math.max(rest, soonest) end "
    /* Also check the hash of all waiters, because those that cannot subscribe are in no queue. */
    "if rest < 0 and in_order and not mine then "
    "  local word, known = redis.call('HGET', waits, owner), 0 "
    "  local since = word and tonumber(string.match(word, '^%d+ (%d+) ')) or now + 1 "
    "  local function look_at(who, came) "
    "    if came < since or (came == since and who < owner) then rest = " SOON_MS " end "
    "  end "
    "  for _, line in ipairs(lines) do "
    "    local who, came = first(line) "
    "    if who then look_at(who, came) end "
    "    known = known + redis.call('ZCARD', line) "
    "  end "
    "  if known < redis.call('HLEN', waits) then "
    "    local each = redis.call('HGETALL', waits) "
    "    for i = 1, #each, 2 do "
    "      local till, came = string.match(each[i + 1], '^(%d+) (%d+) ') "
    "      if tonumber(till) > now then look_at(each[i], tonumber(came)) "
    "      else redis.call('HDEL', waits, each[i]) end "
    "    end "
    "  end "
    "end "
    "if rest >= 0 then return {0, rest, now, doubt} end "
    /* Held locks and notes do not expire, so only the allkeys-* policies endanger them. */
    REDIS_REFUSE_EVICTION("allkeys", "locks")
    /*
     * Touch several keys, so that the script fails if the URL names a node of a Cluster as a single
     * server, because some of them are then on other nodes.
     */
    "for i = 1, 12 do redis.call('EXISTS', base .. ',' .. i) end "
    "redis.call('PERSIST', KEYS[1]) "
    "for _, who in ipairs(over) do redis.call('HDEL', KEYS[1], who) end "
    "local line = base .. ',' .. mode "
    "local was_first = first(line) == owner "
    "leave(line, owner) "
    "if was_first then call_first(line) end "
    "local token = mine or string.format('%.0f', math.max(last + 1, now)) "
    "redis.pcall('PUBLISH', KEYS[1] .. ',taken', token) "
    "local grant = string.format('%.0f %s %s %s', now + ttl, mode, token, holder) "
    "if mine then redis.call('HSET', KEYS[1], owner, grant) "
    "else redis.call('HSET', KEYS[1], 'fence', token, owner, grant) end "
    "return {1, token}";

/* Extends a lease.  Returns 1, or 0 if the owner is not among the holders. */
const char redis_renew_script[] =
    REDIS_NOW "local v = redis.call('HGET', KEYS[1], ARGV[1]) "
	      "if not v then return 0 end "
	      "redis.call('PERSIST', KEYS[1]) "
	      "redis.call('HSET', KEYS[1], ARGV[1], "
	      "  string.format('%.0f', now + ARGV[2]) .. string.match(v, '^%d+(.*)$')) "
	      "return 1";

/*
 * Removes a grant, even a revoked one, and then notifies the first waiter of each queue.  The
 * message "free" is for `dlock watch`.
 */
const char redis_release_script[] = REDIS_NOW REDIS_QUEUE_FUNCTIONS
    "local n = redis.call('HDEL', KEYS[1], ARGV[1]) "
    "local revoked = n == 0 and redis.call('HDEL', KEYS[1], ARGV[1] .. ',revoked') == 1 "
    "if redis.call('HLEN', KEYS[1]) == 1 then redis.call('PEXPIRE', KEYS[1], 86400000) end "
    "if n == 0 and not revoked then return 0 end "
    "redis.pcall('PUBLISH', KEYS[1], 'free') "
    "for _, line in ipairs(lines) do call_first(line) end "
    "return n";

/* ---- Acquiring, renewing and releasing */

/*
 * Writes an upper estimate of the server's current time in ms, based on its last reply and our own
 * clock.  Without a usable reply it writes FAR_AHEAD, which makes the script trust the server's
 * clock.
 */
static void estimate_server_time(char to[TEXT_U64_LEN + 1], const struct redis_lock *r,
                                 int64_t now_ns)
{
	int64_t since_ms = (now_ns - r->asked_ns) / CLOCK_NS_PER_MS;
	bool known =
	    r->server_ms > 0 && (r->distrust_until_ns == 0 || now_ns < r->distrust_until_ns);

	to[text_put_u64(to, known ? (uint64_t)(r->server_ms + since_ms + since_ms / DRIFT_DIVISOR +
	                                       REDIS_EXPIRY_MARGIN_MS)
	                          : FAR_AHEAD)] = '\0';
}

/*
 * Records the server's time from a reply, unless doubt_ms shows that the server's clock has jumped.
 * In that case the old estimate stays in use until the affected leases have ended by our own clock,
 * and only then is the server's new time accepted.
 */
static void record_server_time(struct redis_lock *r, int64_t asked_ns, int64_t server_ms,
                               int64_t doubt_ms)
{
	if (doubt_ms > 0) {
		r->distrust_until_ns = asked_ns + doubt_ms * CLOCK_NS_PER_MS;
		return;
	}
	r->distrust_until_ns = 0;
	r->asked_ns = asked_ns;
	r->server_ms = server_ms;
}

/*
 * Parses the reply of redis_acquire_script.  Returns 1 if the lock was granted, 0 if not,
 * or -1 for an invalid reply.
 */
static int parse_acquire_reply(struct redis_lock *r, int64_t asked_ns, const redisReply *reply,
                               struct err *e)
{
	redisReply **at = reply->element;
	bool is_list = reply->type == REDIS_REPLY_ARRAY && reply->elements >= 2;
	struct err ignored;
	int got;

	if (!is_list || at[0]->type != REDIS_REPLY_INTEGER)
		return redis_bad_reply(e);
	got = at[0]->integer == 1;
	if (got ? at[1]->type != REDIS_REPLY_STRING ||
	              text_u64(at[1]->str, 1, UINT64_MAX, &r->lock.token, &ignored) < 0
	        : reply->elements != 4)
		return redis_bad_reply(e);
	if (got) {
		r->queue_refresh_ns = 0;
		redis_disconnect(&r->subscriber);
		on_death_cancel(&r->on_death);
	} else {
		r->blocker_expiry_ns = wait_deadline_ms(at[1]->integer + REDIS_EXPIRY_MARGIN_MS);
		record_server_time(r, asked_ns, at[2]->integer, at[3]->integer);
	}
	return got;
}

static int redis_try_acquire(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	char holder[LOCK_HOLDER_MAX + 1];
	char estimate[TEXT_U64_LEN + 1];
	char mode[3] = {*lock_mode_letter(l), l->options.in_order ? '+' : '\0'};
	int64_t now_ns = clock_mono_ns();
	const redisReply *reply;

	snprintf(holder, sizeof(holder), "%.*s", (int)l->options.holder.len, l->options.holder.p);
	estimate_server_time(estimate, r, now_ns);
	reply = redis_run_script(
	    r, redis_acquire_script,
	    (const char *[]){l->options.owner, mode, r->ttl, holder, r->seats, estimate, NULL},
	    deadline_ns, e);
	return reply == NULL ? -1 : parse_acquire_reply(r, now_ns, reply, e);
}

static int redis_renew(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;

	return redis_run_int_script(r, redis_renew_script,
	                            (const char *[]){l->options.owner, r->ttl, NULL}, deadline_ns,
	                            e);
}

static int redis_release(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	int n = redis_run_int_script(r, redis_release_script,
	                             (const char *[]){l->options.owner, NULL}, deadline_ns, e);

	if (n == 0 && r->repeated)
		return err_set(e, LOCK_UNREACHABLE, "redis at '%s': the connection was lost",
		               redis_links_address(r->conn, 0));
	return n;
}

static void redis_close(struct lock *l)
{
	struct redis_lock *r = (struct redis_lock *)l;

	redis_leave_queue(r);
	on_death_cancel(&r->on_death);
	redis_disconnect(&r->subscriber);
	redis_disconnect(&r->conn);
}

static int redis_open(struct lock *l, const struct url *url, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;

	if (url_server_count(url) != 1)
		return err_set(e, LOCK_UNSUPPORTED,
		               "redis:// takes one server, but %zu were given: for several, use "
		               "redis+sentinel://, redis+cluster:// or redis+quorum://",
		               url->hosts);
	r->url = url;
	text_put_u64(r->ttl, (uint64_t)(l->ttl_ns / CLOCK_NS_PER_MS));
	text_put_u64(r->seats, l->options.seats);
	r->prefix = redis_key_prefix(url);
	snprintf(r->key, sizeof(r->key), "%s" REDIS_PREFIX "%s", r->prefix, l->options.name);
	snprintf(r->runs_key, sizeof(r->runs_key), "%sdlock:,runs", r->prefix);
	snprintf(r->records_key, sizeof(r->records_key), "%s" REDIS_RECORDS, r->prefix);
	return 0;
}

const struct lock_store redis_store = {
    .schemes = 1u << URL_REDIS,
    .size = sizeof(struct redis_lock),
    .init = redis_open,
    .try_acquire = redis_try_acquire,
    .renew = redis_renew,
    .release = redis_release,
    .wait = redis_wait,
    .processes = redis_processes,
    .close = redis_close,
    .list = redis_list,
    .watch = redis_watch,
    .force_release = redis_force_release,
    .forced_releases = redis_forced_releases,
    .check_health = redis_check_health,
    .read_text = redis_read_text,
    .write_text = redis_write_text,
};
