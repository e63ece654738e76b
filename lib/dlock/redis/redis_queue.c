/*
 * redis_queue: the queues of the processes that wait for a lock in Redis.
 *
 *	dlock:NAME,waits   hash: OWNER -> UNTIL SINCE HOLDER, in ms of the server's clock
 *	dlock:NAME,x       sorted set: the OWNERs of exclusive waiters, ordered by SINCE
 *	dlock:NAME,s       the same for shared waiters
 *	dlock:NAME,n       the same for the waiters of a semaphore
 *
 * Each mode has its own queue, because shared waiters need not wait for an exclusive waiter.
 *
 * A release notifies only the first waiter of each queue, on that waiter's own channel
 * dlock:NAME,OWNER.  When the first waiter gets the lock or gives up, the next waiter is notified.
 * Many waiters therefore cost a holder no more than a few.  A waiter that may not subscribe to its
 * channel is only in the hash.  It polls.
 *
 * A waiter refreshes its entry every few seconds, and is dropped if it stops doing so.  The reply
 * says whether the lock is free, so a lost message or a stopped first waiter delays the others only
 * briefly.
 */
#include <errno.h>
#include <string.h>

#include "dlock/redis/redis_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define ENTRY_TTL_MS      15000
#define SCRIPT_TIMEOUT_MS 1000
/* Polling interval of a waiter that cannot subscribe or join the queue. */
#define POLL_MS           500

#define STRING_(x) #x
#define STRING(x)  STRING_(x)

/* Flags in the result of wait_script. */
#define IS_FIRST 1
#define IS_FREE  2

/*
 * Adds or refreshes the entry of a waiter.  The arguments are OWNER MS HOLDER MODE, where MS is the
 * lifetime of the entry, and MODE is "" for a waiter that joins no queue.
 */
static const char wait_script[] = REDIS_NOW REDIS_QUEUE_FUNCTIONS
    "local was = redis.call('HGET', waits, ARGV[1]) "
    "local since = was and string.match(was, '^%d+ (%d+) ') or string.format('%.0f', now) "
    "redis.call('PERSIST', waits) "
    "redis.call('HSET', waits, ARGV[1], "
    "  string.format('%.0f %s %s', now + ARGV[2], since, ARGV[3])) "
    "redis.call('PEXPIRE', waits, ARGV[2]) "
    "if ARGV[4] == '' then return 0 end "
    "local line = base .. ',' .. ARGV[4] "
    "redis.call('ZADD', line, since, ARGV[1]) "
    "redis.call('PEXPIRE', line, ARGV[2]) "
    /* The result is the sum of IS_FIRST and IS_FREE, where they apply. */
    "local free = redis.call('HLEN', KEYS[1]) < 2 "
    "return (first(line) == ARGV[1] and 1 or 0) + (free and 2 or 0)";

/* Removes a waiter from its queue.  The arguments are OWNER MODE. */
static const char leave_script[] =
    REDIS_NOW REDIS_QUEUE_FUNCTIONS "local line = base .. ',' .. ARGV[2] "
				    "local was_first = first(line) == ARGV[1] "
				    "leave(line, ARGV[1]) "
				    /* Notify the next waiter that it is now the first. */
				    "if was_first then call_first(line) end "
				    "return 1";

/*
 * Refreshes our entry as a waiter if that is due, and returns the flags IS_FIRST and IS_FREE from
 * the server.  Returns 0 if no refresh is due.  After an error it returns IS_FREE, so that the
 * caller polls, because a release may not notify us.
 */
static int refresh_waiter_entry(struct redis_lock *r)
{
	char holder[LOCK_HOLDER_MAX + 1];
	const char *mode = r->bypasses_queue ? "" : lock_mode_letter(&r->lock);
	struct err ignored;
	int n;

	if (r->queue_refresh_ns > clock_mono_ns())
		return 0;
	memcpy(holder, r->lock.options.holder.p, r->lock.options.holder.len);
	holder[r->lock.options.holder.len] = '\0';
	n = redis_run_int_script(
	    r, wait_script,
	    (const char *[]){r->lock.options.owner, STRING(ENTRY_TTL_MS), holder, mode, NULL},
	    wait_deadline_ms(SCRIPT_TIMEOUT_MS), &ignored);
	r->queue_refresh_ns = wait_deadline_ms(n < 0 ? POLL_MS : ENTRY_TTL_MS / 3);
	return n < 0 ? IS_FREE : n;
}

void redis_leave_queue(struct redis_lock *r)
{
	const char *mode = lock_mode_letter(&r->lock);
	struct err ignored;

	if (r->queue_refresh_ns != 0)
		(void)redis_run_int_script(r, leave_script,
		                           (const char *[]){r->lock.options.owner, mode, NULL},
		                           wait_deadline_ms(SCRIPT_TIMEOUT_MS), &ignored);
	r->queue_refresh_ns = 0;
}

/*
 * Removes us from the queue after we have died.  This runs in the on_death process, which does not
 * have our connections.
 */
static void redis_leave_queue_on_death(void *arg)
{
	struct redis_lock *r = arg;

	r->conn = NULL;
	r->queue_refresh_ns = 1;
	redis_leave_queue(r);
}

/*
 * Returns true if the error means that the server does not let us subscribe.  The user may lack
 * access to the channels, SUBSCRIBE may be disabled, and a full Redis 8 refuses all subscribers.
 */
static bool is_subscribe_refused(const struct err *e)
{
	return e->code == EPERM || e->code == LOCK_BUSY || e->code == LOCK_UNSUPPORTED;
}

/*
 * Performs one step of waiting in the queue.  Returns 1 if the caller should try the lock now, 0 to
 * keep waiting, or -1 on error.
 */
static int wait_in_redis_queue(struct redis_lock *r, int64_t until_ns, struct err *e)
{
	int flags = refresh_waiter_entry(r);
	int n;

	if (redis_is_subscriber_outdated(r)) {
		redis_disconnect(&r->subscriber);
		return 1;
	}
	if (r->must_resubscribe) /* The caller's next attempt reports an outage. */
		return 1;
	if ((flags & IS_FIRST) != 0 && !r->is_first) {
		r->is_first = true;
		return 1;
	}
	if ((flags & IS_FREE) != 0)
		return 1;
	until_ns = lock_min_ns(until_ns, r->is_first ? r->blocker_expiry_ns : r->queue_refresh_ns);
	n = redis_await_message(r, lock_min_ns(until_ns, r->queue_refresh_ns), e);
	if (n <= 0)
		return n < 0 ? -1 : r->is_first && clock_mono_ns() >= r->blocker_expiry_ns;
	r->is_first = true;
	return 1;
}

/* Subscribes before joining the queue, because a release drops waiters that are not subscribed. */
int redis_wait(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct redis_lock *r = (struct redis_lock *)l;
	struct err ignored;
	int n = 0;

	/*
	 * If we died, later waiters would wait for us until our entry expires, so have it removed
	 * at our death.
	 */
	if (l->options.in_order && r->on_death.pid == 0)
		(void)on_death_start(&r->on_death, redis_leave_queue_on_death, r, &ignored);
	if ((r->subscriber == NULL || r->must_resubscribe) && !r->bypasses_queue) {
		r->is_first = false;
		r->queue_refresh_ns = 0;
		if (redis_subscribe(r, false, l->options.owner, e) < 0) {
			if (!is_subscribe_refused(e))
				return -1;
			r->bypasses_queue = true;
		}
	}
	if (r->bypasses_queue) {
		const int64_t poll_ns =
		    lock_min_ns(r->blocker_expiry_ns, wait_deadline_ms(POLL_MS));

		(void)refresh_waiter_entry(r);
		return wait_ready(NULL, 0, lock_min_ns(deadline_ns, poll_ns), e);
	}
	while (n == 0 && clock_mono_ns() < deadline_ns)
		n = wait_in_redis_queue(r, deadline_ns, e);
	return n < 0 ? -1 : 0;
}
