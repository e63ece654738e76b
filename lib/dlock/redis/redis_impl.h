/*
 * redis_impl: internal declarations of the store that keeps locks in Redis.
 *
 * Each operation is one Lua script, so it is atomic.  Redis does not roll back a script that fails,
 * so everything that can fail must come before the first write that matters: a command or key that
 * the user may not access, a key on another cluster node, or a full server.  Redis checks its
 * memory limit only before the first write of a script.  Scripts therefore start with a write that
 * needs no memory, after which their other writes cannot be refused.
 *
 * A lock has the key dlock:NAME on every kind of server.  Its other keys, such as the queues, add a
 * suffix to a base.  On a single server the base is that key.  In a Cluster it is
 * dlock:,{TAG}NAME, where the tag selects the slot of the lock, and scripts get it as KEYS[2].  No
 * key has the name of the base itself.  While the slot is being moved, both nodes therefore refuse
 * such a script with TRYAGAIN, instead of running it with only a part of its keys.
 */
#ifndef SHOAL_DLOCK_REDIS_REDIS_IMPL_H
#define SHOAL_DLOCK_REDIS_REDIS_IMPL_H

#include "base/text.h"
#include "dlock/store.h"
#include "net/redis/redis_links.h"
#include "net/redis/redis_scan.h"
#include "os/proc/on_death.h"

#define REDIS_PREFIX           "dlock:"
#define REDIS_RECORDS          "dlock,forced"
/*
 * Margin after the end of a lease before the next attempt, because the server counts whole
 * milliseconds.
 */
#define REDIS_EXPIRY_MARGIN_MS 20
#define REDIS_KEY_SIZE         (REDIS_KEY_PREFIX_MAX + sizeof(REDIS_PREFIX) + LOCK_NAME_MAX)

struct redis_lock {
	struct lock lock;
	const struct url *url;
	/* The connection for requests, or NULL if we are not connected. */
	struct redis_links *conn;
	/* The subscribed connection while we wait or watch, or NULL. */
	struct redis_links *subscriber;
	/* The last script was sent again after a failure, so it may have run twice. */
	bool repeated;
	/* We may not subscribe to our own channel, so we poll outside the queue. */
	bool bypasses_queue;
	/* A request has failed since we subscribed, so the subscriber may be cut off too. */
	bool must_resubscribe;
	bool is_first;     /* We are the first in the queue, so the next release is for us. */
	int64_t server_ms; /* The server's time in ms at asked_ns, or 0 if unknown. */
	int64_t asked_ns;  /* When we sent the last request that was refused, by clock_mono_ns(). */
	/*
	 * After the server's clock has jumped, we rely on our own estimate until this time.  It is
	 * 0 if there was no jump.
	 */
	int64_t distrust_until_ns;
	int64_t blocker_expiry_ns; /* When the lease that blocks us ends, by clock_mono_ns(). */
	/* For lock_watch(): when the first lease of the current holders ends. */
	int64_t holder_expiry_ns;
	/* When to refresh our entry in the queue, or 0 if we are not in the queue. */
	int64_t queue_refresh_ns;
	const char *prefix; /* The URL's prefix, which precedes all keys and channels. */
	char ttl[TEXT_U64_LEN + 1], seats[TEXT_U64_LEN + 1]; /* Arguments of the scripts. */
	char key[REDIS_KEY_SIZE];
	/* The keys of the run histories and of the forced releases, which all locks share. */
	char runs_key[REDIS_KEY_SIZE], records_key[REDIS_KEY_SIZE];
	struct redis_seeds seeds; /* Sentinels or Cluster nodes, kept when we reconnect. */
	/*
	 * While we wait with options.in_order, a process that removes us from the queue if we die.
	 */
	struct on_death on_death;
};

/* ---- Scripts */

/* Script prefix that sets `now` to the server's time in milliseconds. */
#define REDIS_NOW REDIS_READ_TIME "local now = t[1] * 1000 + math.floor(t[2] / 1000) "

/* Script prefix that sets `base`, the beginning of the lock's other keys. */
#define REDIS_BASE "local base = KEYS[2] or KEYS[1] "

/*
 * Lua functions for the queues of waiters (redis_queue.c), to be placed after REDIS_NOW.
 * first(LINE) returns the first waiter of a queue and its arrival time, and drops waiters whose
 * entries have expired.  call_first(LINE) notifies the first waiter, and drops waiters that are no
 * longer subscribed.
 */
#define REDIS_QUEUE_FUNCTIONS                                                             \
	REDIS_BASE                                                                        \
	"local waits = base .. ',waits' "                                                 \
	"local lines = {base .. ',x', base .. ',s', base .. ',n'} "                       \
	"local function leave(line, who) "                                                \
	"  redis.call('ZREM', line, who) "                                                \
	"  redis.call('HDEL', waits, who) "                                               \
	"end "                                                                            \
	"local function first(line) "                                                     \
	"  while true do "                                                                \
	"    local at = redis.call('ZRANGE', line, 0, 0, 'WITHSCORES') "                  \
	"    if not at[1] then return end "                                               \
	"    local till = string.match(redis.call('HGET', waits, at[1]) or '0', '^%d+') " \
	"    if tonumber(till) > now then return at[1], tonumber(at[2]) end "             \
	"    leave(line, at[1]) "                                                         \
	"  end "                                                                          \
	"end "                                                                            \
	"local function call_first(line) "                                                \
	"  local who = first(line) "                                                      \
	"  while who and redis.pcall('PUBLISH', KEYS[1] .. ',' .. who, 'first') == 0 do " \
	"    leave(line, who) "                                                           \
	"    who = first(line) "                                                          \
	"  end "                                                                          \
	"end "

/*
 * redis_acquire_script takes the arguments OWNER MODE TTL HOLDER SEATS NOW.  MODE is x, s or n,
 * followed by '+' for options.in_order, and times are in ms.  It returns {1, token} or {0, ms until
 * the lock may be free, ...}.
 *
 * redis_renew_script takes OWNER TTL, and returns 1, or 0 if the lock is lost.
 */
extern const char redis_acquire_script[];
extern const char redis_renew_script[];

/* Takes OWNER, and returns 1, or 0 if the lock was lost. */
extern const char redis_release_script[];

/*
 * These scripts list the holders and the waiters as {token, ms left, description, ...}.  For a
 * waiter, the token is 0 and the time is empty.
 */
extern const char redis_holders_script[];
extern const char redis_waiters_script[];

/*
 * Revokes all grants, and returns 1, or 0 if there are none.  Its optional arguments are an audit
 * record and the key of the records.
 */
extern const char redis_force_script[];

/* Returns the server's time in ms. */
extern const char redis_time_script[];

/* ---- Connections (redis_link.c) */

/*
 * Runs a script with the lock's key and a NULL-terminated list of up to six arguments.  Returns the
 * reply, which is borrowed until the next request, or NULL on failure.
 */
const redisReply *redis_run_script(struct redis_lock *r, const char *script,
                                   const char *const *args, int64_t deadline_ns, struct err *e);

/* Returns true if a script can use only keys in the slot of its lock. */
bool redis_is_cluster(const struct redis_lock *r);

/* Lists the keys of all locks, with the time until deadline_ns as the timeout of each request. */
int redis_scan_locks(struct redis_lock *r, struct redis_keys *ret, int64_t deadline_ns,
                     struct err *e);

/* Works like redis_run_script() for a plain command, whose words end with NULL. */
const redisReply *redis_command(struct redis_lock *r, const char *const *argv, int64_t deadline_ns,
                                struct err *e);

/* Runs a script that returns a non-negative integer.  Returns that integer, or -1 on error. */
int redis_run_int_script(struct redis_lock *r, const char *script, const char *const *args,
                         int64_t deadline_ns, struct err *e);

/* Appends the audit records in a reply to *ret as lines.  Returns their number, or -1 on error. */
int redis_format_records(const redisReply *reply, struct buf *ret, struct err *e);

/* Sets LOCK_DAMAGED for a reply that has an unexpected form, and returns -1. */
int redis_bad_reply(struct err *e);

/*
 * Opens or replaces the subscriber connection, and subscribes to the channel dlock:NAME,SUFFIX.
 * With `to_releases`, it also subscribes to the lock's channel, which reports every release.
 */
int redis_subscribe(struct redis_lock *r, bool to_releases, const char *suffix, struct err *e);

/*
 * Waits for any message on the subscriber connection.  Returns 1 if a message arrived or the
 * connection failed, or 0 at until_ns.  The contents of the message are ignored.
 */
int redis_await_message(struct redis_lock *r, int64_t until_ns, struct err *e);

/* Returns true if the lock has moved to another server than the one on which we are subscribed. */
bool redis_is_subscriber_outdated(const struct redis_lock *r);

/* Closes a connection, if it is open, and sets *links to NULL. */
void redis_disconnect(struct redis_links **links);

/* ---- Waiting (redis_queue.c) */

/* Removes us from the queue of waiters.  Errors are ignored, because our entry expires anyway. */
void redis_leave_queue(struct redis_lock *r);

/* ---- The operations of struct lock_store (dlock/store.h) */
typeof(lock_wait) redis_wait;
lock_processes_fn redis_processes;
typeof(lock_list) redis_list;
typeof(lock_watch) redis_watch;
typeof(lock_force_release) redis_force_release;
typeof(lock_forced_releases) redis_forced_releases;
typeof(lock_check_health) redis_check_health;
typeof(lock_read_text) redis_read_text;
typeof(lock_write_text) redis_write_text;

#endif
