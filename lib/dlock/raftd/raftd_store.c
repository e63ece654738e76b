/*
 * raftd_store: keeps locks in raftd or Consul, using Consul's API for sessions and keys.
 *
 * A lock is the key dlock/NAME.  It is held by a session whose TTL is the duration of the lease,
 * and its value describes the holder.  The key is not deleted on release.  A process that finds the
 * lock held creates its session only then, and waits in a queue (raftd_queue.c).  The lease counts
 * from the last renewal of the session and not from the grant, so it never outlasts the session.
 *
 * The fencing token is the Fence member of the key.  Consul has no such member, so there the token
 * is the index of the key's last change, which rises with every write to the cluster.  Only
 * requests from Consul's documentation are used; tests/dlock/unit/t_lock_raftd.c shows the requests
 * and replies.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "dlock/raftd/raftd_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define CLEANUP_TIMEOUT_MS 1000
/* Polling interval for a key that is free but cannot be acquired, as during Consul's lock-delay. */
#define POLL_MS            250

/* ---- Sessions */

static int create_lock_session(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	struct raftd_session s = {
	    .ttl_ns = (uint64_t)h->lock.ttl_ns, .has_lock_delay = true, .no_checks = true};
	struct buf name = {0};
	int n;

	on_death_cancel(&h->on_death); /* The on_death process knows only the previous session. */
	h->queue_key[0] = '\0';
	h->renewed_ns = clock_boot_ns();
	h->session_suspect = false;
	h->remote.deadline_ns = deadline_ns;
	raftd_lock_session_name(&name, h->lock.options.holder);
	s.name = buf_span(&name);
	s.key = span_str(h->key);
	/* The request may be repeated, because a surplus session simply expires. */
	n = buf_ok(&name, e) < 0 ? -1 : raftd_session_create(&h->remote, &s, true, &h->session, e);
	buf_done(&name);
	if (n == 0)
		return 0;
	buf_clear(&h->session);
	raftd_lock_map_error(h, e);
	if (strstr(e->msg, "Invalid Session TTL") != NULL)
		e->code = LOCK_UNSUPPORTED;
	return -1;
}

/* Renews our session.  Returns 1 on success, 0 if the session has expired, or -1 on error. */
static int renew_lock_session(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	int64_t sent_ns = clock_boot_ns();
	int n;

	h->remote.deadline_ns = deadline_ns;
	n = raftd_session_renew(&h->remote, raftd_lock_session(h), e);
	if (n > 0) {
		h->renewed_ns = sent_ns;
		h->session_suspect = false;
	}
	if (n == 0)
		buf_clear(&h->session);
	return n < 0 ? raftd_lock_map_error(h, e) : n;
}

int raftd_lock_ensure_session(struct raftd_lock *h, int64_t max_age_ns, int64_t deadline_ns,
                              struct err *e)
{
	int n = 0;

	if (h->session.len > 0 && !h->session_suspect &&
	    clock_boot_ns() - h->renewed_ns <= max_age_ns)
		return 0;
	if (h->session.len > 0)
		n = renew_lock_session(h, deadline_ns, e);
	if (n == 0)
		return create_lock_session(h, deadline_ns, e);
	return n < 0 ? -1 : 0;
}

/*
 * The limit is 30% of the time that the holder relies on, just below the third after which it
 * renews the lease (dlock/lease.h).
 */
int64_t raftd_lock_max_session_age(const struct raftd_lock *h)
{
	return (h->lock.ttl_ns - h->lock.options.takeover_ns) / 10 * 3;
}

/* Destroys our session, which releases all keys that it holds. */
static int destroy_lock_session(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	if (h->session.len == 0)
		return 0;
	h->remote.deadline_ns = deadline_ns;
	if (raftd_session_destroy(&h->remote, raftd_lock_session(h), e) < 0)
		return raftd_lock_map_error(h, e);
	buf_clear(&h->session);
	return 0;
}

/*
 * Destroys our session after we have died.  This runs in the on_death process, which does not have
 * our connections.
 */
static void raftd_leave_queue_on_death(void *arg)
{
	struct raftd_lock *h = arg;
	struct err ignored;

	httpc_next_host(h->remote.http);
	(void)destroy_lock_session(h, lock_reply_deadline(), &ignored);
}

/* ---- Acquiring, renewing, releasing and waiting */

/*
 * Returns 1 if no waiter came before us, so that we may request a lock with options.in_order.
 * Returns 0 otherwise, or -1 on error.
 */
static int is_our_turn_to_acquire(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	if (h->queue_key[0] != '\0')
		return h->ahead == 0 && h->confirmed_first;
	return raftd_lock_is_first_waiter(h, deadline_ns, e);
}

static int raftd_lock_try_acquire(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	int n = l->options.in_order ? is_our_turn_to_acquire(h, deadline_ns, e) : 1;

	if (n > 0)
		n = raftd_lock_acquire_key(h, deadline_ns, e);
	if (n <= 0)
		return n;
	l->since_ns = h->renewed_ns;
	h->queue_key[0] = '\0';
	on_death_cancel(&h->on_death);
	return 1;
}

/*
 * Returns 1 if our session holds the lock's key or our seat, 0 if not, or -1 on error.  A session
 * can still exist after its key was taken away.  *ret is borrowed until the next request.
 */
static int session_holds_lock(struct raftd_lock *h, struct raftd_entry *ret, int64_t deadline_ns,
                              struct err *e)
{
	if (raftd_lock_get(h, h->own_key, "?consistent", deadline_ns, ret, e) < 0)
		return -1;
	return ret->session.p != NULL && span_is(ret->session, raftd_lock_session(h));
}

static int raftd_lock_renew(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	struct raftd_entry entry;
	int n = renew_lock_session(h, deadline_ns, e);

	return n <= 0 ? n : session_holds_lock(h, &entry, deadline_ns, e);
}

/*
 * Releases the lock by destroying the session, which takes one read and one write.  Releasing the
 * key first would take two writes.  After a forced release, another session keeps our grant.
 */
static int raftd_lock_release(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	struct raftd_entry entry;
	int n = session_holds_lock(h, &entry, deadline_ns, e);

	if (n == 0 && entry.session.p != NULL && entry.flags == l->token) {
		char id[RAFTD_SESSION_MAX + 1];

		snprintf(id, sizeof(id), "%.*s", (int)entry.session.len, entry.session.p);
		if (raftd_session_destroy(&h->remote, span_str(id), e) < 0)
			return raftd_lock_map_error(h, e);
	}
	return n < 0 || destroy_lock_session(h, deadline_ns, e) < 0 ? -1 : n;
}

/*
 * Returns the time of clock_mono_ns() at which age_ns has passed since the session was renewed, or
 * until_ns if that is earlier.
 */
static int64_t session_age_deadline(const struct raftd_lock *h, int64_t age_ns, int64_t until_ns)
{
	return lock_min_ns(until_ns, clock_mono_ns() + h->renewed_ns + age_ns - clock_boot_ns());
}

/*
 * Waits until the seats no longer block us: an exclusive lock needs all seats to be free, and any
 * other lock needs one.  The initial read also provides the index for the blocking query.
 */
static int wait_for_seats(struct raftd_lock *h, int64_t until_ns, struct err *e)
{
	const bool is_exclusive = !h->lock.options.shared && h->lock.options.seats == 0;
	struct raftd_entry first;
	uint64_t changed;
	unsigned taken;
	int n = raftd_seat_find(h, &changed, &taken, lock_reply_deadline(), e);

	if (n < 0 || (is_exclusive ? taken == 0 : n > 0))
		return n < 0 ? -1 : 0;
	return raftd_lock_await_change(h, h->seats_key, true, until_ns, &first, e);
}

static int wait_for_lock_key(struct raftd_lock *h, int64_t until_ns, struct err *e)
{
	struct raftd_entry entry;

	/*
	 * Read the key again first.  The index from an earlier read, when the key was free, is of
	 * no use for the blocking query.
	 */
	if (raftd_lock_get(h, h->key, "", lock_reply_deadline(), &entry, e) < 0)
		return -1;
	if (entry.session.p == NULL) {
		int64_t next_ns = wait_deadline_ms(h->free_polls++ > 0 ? POLL_MS : 0);

		h->seen_free = true;
		return wait_ready(NULL, 0, lock_min_ns(next_ns, until_ns), e);
	}
	h->free_polls = 0;
	if (raftd_lock_await_change(h, h->key, false, until_ns, &entry, e) < 0)
		return -1;
	h->seen_free = entry.key.type != JSON_NONE && entry.session.p == NULL;
	return 0;
}

/*
 * Confirms that we are the first waiter after reaching the front of the queue.  An earlier waiter
 * without a key in the queue shows up only in the list of sessions; in that case this pauses and
 * returns 0.
 */
static int confirm_first_waiter(struct raftd_lock *h, struct err *e)
{
	int n = raftd_lock_is_first_waiter(h, lock_reply_deadline(), e);

	h->confirmed_first = n > 0;
	return n != 0 ? n : wait_ready(NULL, 0, wait_deadline_ms(POLL_MS), e);
}

/*
 * Waits until the lock may be free, but returns in time to renew the session, which shows other
 * processes that we are waiting.  The first waiter renews it more often, so that its lease is fresh
 * when the lock becomes free.
 */
static int raftd_lock_wait(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	int64_t fresh_ns = raftd_lock_max_session_age(h) / 4 * 3;
	struct err ignored;
	int n;

	if (raftd_lock_ensure_session(h, l->ttl_ns / 3, lock_reply_deadline(), e) < 0)
		return -1;
	/*
	 * If we died, later waiters would wait for us until our session expires, so have it
	 * destroyed at our death.
	 */
	if (l->options.in_order && h->on_death.pid == 0)
		(void)on_death_start(&h->on_death, raftd_leave_queue_on_death, h, &ignored);
	n = raftd_queue_wait(h, session_age_deadline(h, l->ttl_ns / 2, deadline_ns), e);
	if (n > 0 && raftd_lock_ensure_session(h, fresh_ns, lock_reply_deadline(), e) < 0)
		return -1;
	if (n > 0 && l->options.in_order && !h->confirmed_first)
		n = confirm_first_waiter(h, e);
	if (n <= 0)
		return n;
	deadline_ns = session_age_deadline(h, raftd_lock_max_session_age(h), deadline_ns);
	return h->blocked_by_seats ? wait_for_seats(h, deadline_ns, e)
	                           : wait_for_lock_key(h, deadline_ns, e);
}

static void raftd_lock_close(struct lock *l)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	struct err ignored; /* After an error the session expires by itself. */

	raftd_queue_leave(h, wait_deadline_ms(CLEANUP_TIMEOUT_MS));
	(void)destroy_lock_session(h, wait_deadline_ms(CLEANUP_TIMEOUT_MS), &ignored);
	on_death_cancel(&h->on_death);
	raftd_client_close(&h->remote);
	buf_done(&h->session);
	buf_done(&h->txn_entries);
}

static int raftd_lock_open(struct lock *l, const struct url *url, struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	const struct lock_options *options = &l->options;
	struct httpc_config cfg = {
	    .url = url, .limits = {.body_max = LOCK_REPLY_MAX}, .trust.only = options->ca};
	uint64_t random;

	h->remote = (struct remote){.caller_retries = true};
	remote_set_credentials(&h->remote, &cfg, &options->credentials);
	/* The random owner id chooses the first host, which spreads the clients over the hosts. */
	if (strlen(options->owner) >= 8 && text_get_hex(options->owner, 8, &random) == 0)
		cfg.start = (uint32_t)random;
	snprintf(h->key, sizeof(h->key), RAFTD_LOCK_KEYS "%s", options->name);
	snprintf(h->seats_key, sizeof(h->seats_key), RAFTD_LOCK_KEYS "%s" RAFTD_SEATS,
	         options->name);
	memcpy(h->own_key, h->key, sizeof(h->key));
	if (raftd_client_open(&h->remote, &cfg, e) == 0)
		return 0;
	if (e->code == EINVAL)
		e->code = LOCK_UNSUPPORTED;
	return -1;
}

static const char *raftd_lock_store_id(const struct lock *l)
{
	return httpc_cluster(((const struct raftd_lock *)l)->remote.http);
}

const struct lock_store raftd_store = {
    .schemes = 1u << URL_HTTP | 1u << URL_HTTPS | 1u << URL_UNIX,
    .size = sizeof(struct raftd_lock),
    .init = raftd_lock_open,
    .try_acquire = raftd_lock_try_acquire,
    .renew = raftd_lock_renew,
    .release = raftd_lock_release,
    .wait = raftd_lock_wait,
    .processes = raftd_lock_processes,
    .close = raftd_lock_close,
    .list = raftd_lock_list,
    .watch = raftd_lock_watch,
    .force_release = raftd_lock_force_release,
    .forced_releases = raftd_lock_forced_releases,
    .check_health = raftd_lock_check_health,
    .own_prefixes = raftd_lock_own_prefixes,
    .store_id = raftd_lock_store_id,
    .read_text = raftd_lock_read_text,
    .write_text = raftd_lock_write_text,
};
