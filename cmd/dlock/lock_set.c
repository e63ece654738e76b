/*
 * lock_set: acquires, renews and releases the set of locks that one command needs.
 *
 * The locks are acquired one by one in the sorted order of their names (dlock/names.h).  While
 * dlock waits for a lock or for the store, it keeps renewing the locks that it already holds.  If
 * it loses one of them, it releases the rest and starts over.
 *
 * Each expiring lock has a lease (dlock/lease.h) that counts from the moment before its request was
 * sent.  Because a reply can be slow, the leases are checked again just before the command starts.
 * A lock counts as lost when the store says so, or when its lease reaches the stop time without a
 * renewal.
 *
 * A lock that an enclosing dlock already holds is not acquired again, but is inherited with its
 * fencing token, in turn with other inner calls (tool/wrap/turn.h).
 */
#include "lock_set.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "audit.h"
#include "dlock/admin.h"
#include "dlock/blockers.h"
#include "net/client/remote.h"
#include "os/clock.h"
#include "os/wait.h"
#include "report.h"

/*
 * After this many grants that arrive too late to start the command, the store counts as too slow.
 */
#define LATE_MAX 3

/* The store does not report the end of a subshell, so a waiting `dlock hold` looks for it. */
#define DEADLOCK_CHECK_MS 2000

/* `dlock hold` needs a moment after its script's end, which must not make the next `-n` fail. */
#define ENDING_NS      (2 * CLOCK_NS_PER_SEC)
#define ENDING_POLL_MS 10

#define REVOKED_REASON "the store has lost it or given it to another holder"

/*
 * The lease that we request is longer by --takeover-delay than the lease that we rely on.  If we
 * die without releasing a lock, the next holder therefore has to wait that much longer.
 */
static int open_entry(const struct lock_set *set, struct lock_entry *entry, struct err *e)
{
	const struct dlock_job *job = set->job;
	const struct lock_options options = {.name = entry->name,
	                                     .owner = set->mark,
	                                     .shared = job->shared,
	                                     .seats = job->holders,
	                                     .in_order = job->fair,
	                                     .defers_token_sync = true,
	                                     .ttl_ns = job->ttl_ns + job->takeover_ns,
	                                     .has_default_ttl = job->has_default_ttl,
	                                     .takeover_ns = job->takeover_ns,
	                                     .holder = {entry->holder.data, entry->holder.len}};
	struct lock *lock = open_lock_at(set->target, &options, e);

	if (lock == NULL)
		return -1;
	lock_close(entry->lock);
	entry->lock = lock;
	return 0;
}

int lock_set_open(struct lock_set *set, struct dlock_job *job, const struct store_target *target,
                  struct err *e)
{
	set->job = job;
	set->target = target;
	set->listener.fd = -1;
	if (lock_make_owner(set->owner, e) < 0)
		return -1;
	memcpy(set->mark, set->owner, sizeof(set->mark));
	for (size_t i = 0; i < job->names.count; i++) {
		struct lock_entry *entry = &set->locks[set->count++];

		entry->name = job->names.name[i];
		/*
		 * Only its owner can read a directory store, so the whole command line is safe to
		 * store there.
		 */
		holder_describe(job, entry->name, set->owner,
		                job->show_command || target->url.scheme == URL_FILE,
		                &entry->holder);
		if (buf_ok(&entry->holder, e) < 0 || open_entry(set, entry, e) < 0)
			return -1;
	}
	return 0;
}

bool lock_set_is_inherited(const struct lock_set *set)
{
	for (size_t i = 0; i < set->count; i++)
		if (set->locks[i].state != LOCK_STATE_INHERITED)
			return false;
	return true;
}

void lock_set_close(struct lock_set *set)
{
	while (set->count > 0) {
		struct lock_entry *entry = &set->locks[--set->count];

		lock_close(entry->lock);
		buf_done(&entry->holder);
	}
}

/* ---- Acquiring the locks */

static bool holds_lease(const struct lock_entry *entry)
{
	return entry->state == LOCK_STATE_HELD && entry->lock->ttl_ns > 0;
}

static void start_entry_lease(const struct lock_set *set, struct lock_entry *entry, int64_t sent_ns)
{
	if (holds_lease(entry))
		lease_begin(&entry->lease, entry->lock->ttl_ns - set->job->takeover_ns,
		            set->job->kill_after_ns, sent_ns);
}

/*
 * Re-enters a lock that an enclosing dlock holds, so that a script can request the same lock again.
 * Returns LOCK_SET_BUSY if another inner call has the turn, or LOCK_SET_REFUSED after a warning if
 * the request is incompatible with the enclosing lock.
 */
static enum lock_set_result reenter_enclosing_lock(struct lock_set *set, struct lock_entry *entry,
                                                   const struct holder *holder, struct err *e)
{
	const pid_t user = set->job->pid > 0 ? dlock_job_inner_pid(set->job) : getpid();
	const char *why = NULL;
	int n = 1;

	if (holder->shared && !set->job->shared)
		why = "is held in shared mode by an enclosing command, so waiting for it would "
		      "deadlock";
	else if (holder->holders > 1 && !set->job->shared && set->job->holders <= 1)
		why = "is held with --holders by an enclosing command, so it cannot be taken "
		      "exclusively here";
	else if (set->job->slot_ns > 0)
		why = "is held by an enclosing command, so --once cannot be used here: give it to "
		      "the outer dlock, or use another name";
	if (why != NULL) {
		dlock_warn(set->job, "'%s' %s", entry->name, why);
		return LOCK_SET_REFUSED;
	}
	if (!holder->shared)
		n = turn_try_take(&entry->turn, holder->owner, lock_absolute_name(entry->lock),
		                  user, e);
	entry->is_nested = n == 0;
	/* A new handle takes us out of the store's queue. */
	if (n <= 0 || open_entry(set, entry, e) < 0)
		return n == 0 ? LOCK_SET_BUSY : LOCK_SET_ERROR;
	entry->state = LOCK_STATE_INHERITED;
	entry->token = holder->token;
	if (set->count == 1)
		memcpy(set->owner, holder->owner, sizeof(set->owner));
	report_lock_inherited(set->job, entry);
	return LOCK_SET_HELD;
}

/*
 * Records in set->refusal why a lock was not acquired.  If a server names no holder, the reason is
 * a plain refusal, because nothing shows that another host is doing the work.
 */
static void record_lock_refusal(struct lock_set *set, const struct lock_entry *entry, int count,
                                const struct buf *lines)
{
	const bool is_directory = set->target->url.scheme == URL_FILE;
	struct buf names = {0};

	set->refusal = (struct job_verdict){.kind = JOB_SKIPPED};
	if (!entry->is_nested && lock_is_kept_by_leftovers(buf_span(lines), &names)) {
		set->refusal.kind = JOB_FAILED;
		job_detail_printf(
		    set->refusal.detail,
		    "'%s' is held only by processes that an ended command has left: %.*s",
		    entry->name, (int)names.len, names.data);
	} else if (count > 0 && (lines->len > 0 || !is_directory)) {
		holder_explain_refusal(entry->name, buf_span(lines), &set->refusal);
	} else {
		set->refusal.reason = is_directory ? SKIP_LOCKED_HERE : SKIP_REFUSED;
		job_detail_printf(set->refusal.detail,
		                  "'%s' is not free, and its holder is unknown", entry->name);
	}
	buf_done(&names);
}

/* Updates set->refusal after a wait, during which the lock may have passed to another host. */
static void update_lock_refusal(struct lock_set *set, const struct lock_entry *entry)
{
	struct buf lines = {0};
	struct err ignored;
	int n;

	if (set->job->wait_ns == 0)
		return;
	n = lock_holders(entry->lock, &lines, lock_reply_deadline(), &ignored);
	if (n != 0)
		record_lock_refusal(set, entry, n, &lines);
	buf_done(&lines);
}

/*
 * Reads the holders of a lock that was refused.  Returns LOCK_SET_HELD if we have
 * inherited the lock from an enclosing dlock, LOCK_SET_REFUSED if we can never get it, or
 * LOCK_SET_BUSY.  Returns LOCK_SET_ERROR if the holders cannot be read and an enclosing dlock may
 * be among them, because waiting could then deadlock.
 */
static enum lock_set_result inspect_lock_holders(struct lock_set *set, struct lock_entry *entry,
                                                 bool is_first, struct err *e)
{
	struct buf lines = {0};
	struct holder holder;
	struct span rest;
	enum lock_set_result r = LOCK_SET_BUSY;
	int n = lock_holders(entry->lock, &lines, lock_reply_deadline(), e);

	entry->is_nested = false;
	entry->extra_tries = is_first ? n == 0 : entry->extra_tries - (entry->extra_tries > 0);
	rest = n > 0 ? buf_span(&lines) : span_str("");
	while (r == LOCK_SET_BUSY && holder_parse_next(&rest, &holder)) {
		if (holder.is_enclosing && !set->job->no_reenter)
			r = reenter_enclosing_lock(set, entry, &holder, e);
		if (holder_script_has_ended(&holder))
			entry->extra_tries = 2;
	}
	if (r != LOCK_SET_HELD)
		record_lock_refusal(set, entry, n, &lines);
	if (set->refusal.kind == JOB_FAILED)
		entry->extra_tries = 0;
	rest = buf_span(&lines);
	if (r == LOCK_SET_BUSY && is_first && n > 0 && holder_parse_next(&rest, &holder))
		report_lock_holder(set, entry->name, &holder);
	buf_done(&lines);
	return n < 0 && tool_env("DLOCK_HELD") != NULL ? LOCK_SET_ERROR : r;
}

/*
 * Reports and returns true if `dlock hold` would wait forever for its own script.  Entering that
 * lock instead would let parallel subshells run at the same time.
 */
static bool would_wait_for_own_script(const struct lock_set *set, const struct lock_entry *entry)
{
	struct buf lines = {0};
	struct holder holder;
	struct err ignored;
	bool is_abandoned = false;

	if (set->job->subshells.script == 0)
		return false;
	(void)lock_holders(entry->lock, &lines, lock_reply_deadline(), &ignored);
	for (struct span rest = buf_span(&lines); holder_parse_next(&rest, &holder);)
		is_abandoned |= holder_is_abandoned(&holder, set->job->pid);
	buf_done(&lines);
	if (is_abandoned)
		dlock_warn(set->job,
		           "'%s' is still held for this script by a subshell that has ended, so "
		           "waiting for it would deadlock; release it in that subshell, or acquire "
		           "it before the pipe or substitution",
		           entry->name);
	return is_abandoned;
}

/* Returns when the next held lock must be renewed, as a time of clock_mono_ns(). */
static int64_t next_renewal_ns(const struct lock_set *set)
{
	int64_t next_ns = lock_set_next_action_ns(set);

	return next_ns == INT64_MAX ? WAIT_FOREVER : clock_mono_ns() + next_ns - clock_boot_ns();
}

/*
 * Waits for a lock until until_ns, but wakes up in time to renew the locks that we already hold.
 * Returns LOCK_SET_RETRY, LOCK_SET_LOST or LOCK_SET_ERROR.
 */
static enum lock_set_result wait_for_lock_and_renew(struct lock_set *set,
                                                    const struct lock_entry *entry,
                                                    int64_t until_ns, struct err *e)
{
	if (set->job->subshells.script != 0)
		until_ns = lock_min_ns(until_ns, wait_deadline_ms(DEADLOCK_CHECK_MS));
	if (entry->is_nested)
		until_ns = lock_min_ns(until_ns, turn_next_attempt_ns(&entry->turn));
	if (entry->extra_tries > 0)
		until_ns = lock_min_ns(until_ns, wait_deadline_ms(ENDING_POLL_MS));
	if (lock_wait(entry->lock, lock_min_ns(until_ns, next_renewal_ns(set)), e) < 0)
		return LOCK_SET_ERROR;
	set->has_reported_outage = false;
	return lock_set_renew(set, e) ? LOCK_SET_RETRY : LOCK_SET_LOST;
}

/* Reports a new outage.  Returns the time of the next attempt, or 0 to give up. */
static int64_t schedule_store_retry(struct lock_set *set, struct err *e)
{
	const int64_t next_ns = store_retry_next(&set->retry, e, clock_mono_ns(), remote_random());

	if (next_ns != 0 && !set->has_reported_outage)
		report_store_retry(set->job, e);
	set->has_reported_outage |= next_ns != 0;
	return next_ns;
}

enum lock_set_result lock_set_await_retry(struct lock_set *set, struct err *e)
{
	const int64_t next_ns = schedule_store_retry(set, e);

	if (next_ns == 0)
		return LOCK_SET_ERROR;
	while (clock_mono_ns() < next_ns) {
		if (wait_ready(NULL, 0, lock_min_ns(next_ns, next_renewal_ns(set)), e) < 0)
			return LOCK_SET_ERROR;
		if (!lock_set_renew(set, e))
			return LOCK_SET_LOST;
	}
	return LOCK_SET_RETRY;
}

/*
 * Makes one attempt to acquire a lock, and starts its lease.  Returns LOCK_SET_HELD,
 * LOCK_SET_BUSY or LOCK_SET_ERROR.
 */
static enum lock_set_result try_acquire_entry(struct lock_set *set, struct lock_entry *entry,
                                              struct err *e)
{
	const bool waits_forever =
	    set->target->url.scheme == URL_FILE && set->retry.deadline_ns == WAIT_FOREVER;
	const size_t index = (size_t)(entry - set->locks);
	int64_t sent_ns = clock_boot_ns();
	int n;

	holder_update_time(&entry->holder);
	n = lock_try_acquire(entry->lock, waits_forever ? WAIT_FOREVER : lock_reply_deadline(), e);
	if (n >= 0)
		store_retry_succeeded(&set->retry);
	if (n >= 0 && index >= set->job->accepted_names)
		set->job->accepted_names = index + 1;
	if (n < 0 && index < set->job->accepted_names)
		treat_refusal_as_outage(e);
	if (n <= 0)
		return n < 0 ? LOCK_SET_ERROR : LOCK_SET_BUSY;
	if (entry->lock->since_ns != 0)
		sent_ns = entry->lock->since_ns;
	entry->state = LOCK_STATE_HELD;
	entry->token = entry->lock->token;
	start_entry_lease(set, entry, sent_ns);
	return LOCK_SET_HELD;
}

/*
 * Returns the time until which to wait for a busy lock.  A dead holder would block -n and a short
 * -w forever, so the wait is extended once, to *extended_ns, for as long as the holder seems dead.
 */
static int64_t find_wait_limit(const struct lock_set *set, const struct lock_entry *entry,
                               int64_t *extended_ns)
{
	const int64_t takeover_ns = entry->lock->takeover_ns;
	const int64_t now_ns = clock_mono_ns();

	if (takeover_ns == 0 ||
	    (now_ns < set->retry.deadline_ns && takeover_ns - now_ns < CLOCK_NS_PER_SEC))
		return set->retry.deadline_ns;
	if (*extended_ns == 0) {
		*extended_ns = takeover_ns + LOCK_REPLY_MS * CLOCK_NS_PER_MS;
		dlock_warn(set->job,
		           "the holder of '%s' has stopped renewing it; waiting %jd s to make sure",
		           entry->name, (intmax_t)((takeover_ns - now_ns) / CLOCK_NS_PER_SEC + 1));
	}
	return *extended_ns > set->retry.deadline_ns ? *extended_ns : set->retry.deadline_ns;
}

/* Returns LOCK_SET_HELD, LOCK_SET_REFUSED, LOCK_SET_LOST or LOCK_SET_ERROR. */
static enum lock_set_result acquire_entry(struct lock_set *set, struct lock_entry *entry,
                                          struct err *e)
{
	int64_t from_ns = clock_mono_ns();
	int64_t extended_ns = 0;
	bool inspected = false;

	for (;;) {
		enum lock_set_result r = try_acquire_entry(set, entry, e);

		if (r == LOCK_SET_HELD) {
			entry->took_ns = clock_mono_ns() - from_ns;
			entry->needs_sync = true;
			return LOCK_SET_HELD;
		}
		if (r == LOCK_SET_BUSY &&
		    (!inspected || entry->is_nested || entry->extra_tries > 0))
			r = inspect_lock_holders(set, entry, !inspected, e);
		if (r == LOCK_SET_BUSY) {
			int64_t until_ns = find_wait_limit(set, entry, &extended_ns);

			if (clock_mono_ns() >= from_ns + ENDING_NS)
				entry->extra_tries = 0;
			if (entry->extra_tries > 0 && until_ns < from_ns + ENDING_NS)
				until_ns = from_ns + ENDING_NS;
			inspected = true;
			if (clock_mono_ns() >= until_ns || would_wait_for_own_script(set, entry)) {
				update_lock_refusal(set, entry);
				return LOCK_SET_REFUSED;
			}
			r = wait_for_lock_and_renew(set, entry, until_ns, e);
		}
		if (r == LOCK_SET_ERROR)
			r = lock_set_await_retry(set, e);
		if (r != LOCK_SET_RETRY)
			return r;
	}
}

int lock_set_sync_tokens(struct lock_set *set, struct err *e)
{
	for (size_t i = 0; i < set->count; i++) {
		struct lock_entry *entry = &set->locks[i];

		if (entry->state != LOCK_STATE_HELD || !entry->needs_sync)
			continue;
		if (lock_sync_token(entry->lock, e) < 0)
			return -1;
		entry->needs_sync = false;
		report_lock_acquired(set, entry);
	}
	return 0;
}

/* Each acquired lock is synced and reported before we wait for the next. */
static enum lock_set_result acquire_entries_in_order(struct lock_set *set, struct err *e)
{
	enum lock_set_result r = LOCK_SET_HELD;

	for (size_t i = 0; r == LOCK_SET_HELD && i < set->count; i++) {
		if (lock_set_sync_tokens(set, e) < 0)
			return LOCK_SET_ERROR;
		r = acquire_entry(set, &set->locks[i], e);
	}
	return r;
}

/* If a held lock is lost, all locks are released and the loop restarts at the first lock. */
enum lock_set_result lock_set_acquire(struct lock_set *set, struct err *e)
{
	enum lock_set_result r;
	struct err ignored;

	do {
		r = acquire_entries_in_order(set, e);
		if (r != LOCK_SET_HELD)
			(void)lock_set_release(set, &ignored);
	} while (r == LOCK_SET_LOST);
	return r;
}

/*
 * After LATE_MAX late grants, the slow store counts as an error.  Without a deadline the error is
 * final (ETIME), because dlock would otherwise retry forever without reporting anything.
 */
enum lock_set_result lock_set_confirm(struct lock_set *set, struct err *e)
{
	struct err ignored;

	if (lock_set_renew(set, e))
		return LOCK_SET_HELD;
	(void)lock_set_release(set, &ignored);
	if (++set->late < LATE_MAX)
		return LOCK_SET_LOST;
	err_set(e, set->retry.deadline_ns == INT64_MAX ? ETIME : LOCK_BUSY,
	        "the store takes longer to reply than a --ttl of %jd ms allows",
	        (intmax_t)(set->job->ttl_ns / CLOCK_NS_PER_MS));
	return lock_set_await_retry(set, e) == LOCK_SET_ERROR ? LOCK_SET_ERROR : LOCK_SET_LOST;
}

/* ---- Renewing the locks */

int64_t lock_set_next_action_ns(const struct lock_set *set)
{
	int64_t next = INT64_MAX;

	for (size_t i = 0; i < set->count; i++)
		if (holds_lease(&set->locks[i]))
			next = lock_min_ns(next, lease_next_action_ns(&set->locks[i].lease));
	return next;
}

/*
 * These times are for the watchdog, which acts only if dlock does not.  Its stop time is therefore
 * slightly later than dlock's own.
 */
void lock_set_stop_times(const struct lock_set *set, int64_t *ret_stop_ns, int64_t *ret_kill_ns)
{
	*ret_stop_ns = *ret_kill_ns = INT64_MAX;
	for (size_t i = 0; i < set->count; i++) {
		const struct lease *lease = &set->locks[i].lease;

		if (!holds_lease(&set->locks[i]))
			continue;
		*ret_stop_ns = lock_min_ns(*ret_stop_ns,
		                           lease->stop_ns + (lease->kill_ns - lease->stop_ns) / 8);
		*ret_kill_ns = lock_min_ns(*ret_kill_ns, lease->kill_ns);
	}
}

static int renew_entry_lease(struct lock_set *set, struct lock_entry *entry, struct err *why)
{
	int64_t sent_ns = clock_boot_ns();
	int64_t until_ns = lease_request_deadline(&entry->lease, sent_ns);
	int n;

	/* The request must not run past the stop time of any other lease. */
	for (size_t i = 0; i < set->count; i++)
		if (holds_lease(&set->locks[i]))
			until_ns = lock_min_ns(until_ns, set->locks[i].lease.stop_ns);
	n = lock_renew(entry->lock, clock_mono_ns() + until_ns - sent_ns, why);
	/* A last attempt that the end of the lease cuts short must not hide the earlier error. */
	if (n >= 0)
		entry->renew_error = (struct err){.code = 0};
	else if (entry->renew_error.code == 0 ||
	         lease_due_action(&entry->lease, clock_boot_ns()) != LEASE_STOP)
		entry->renew_error = *why;
	if (n > 0)
		start_entry_lease(set, entry, sent_ns);
	else if (n < 0)
		lease_schedule_retry(&entry->lease, clock_boot_ns());
	return n;
}

static void mark_lock_lost(struct lock_entry *entry, const char *reason, struct err *why)
{
	struct err last = entry->renew_error; /* Copy the error, because `why` may point to it. */

	entry->state = LOCK_STATE_NONE;
	err_set(why, ESTALE, "lost '%s' while the command ran: %s%s%s", entry->name, reason,
	        last.code != 0 ? ": " : "", last.code != 0 ? last.msg : "");
}

bool lock_set_check_leases(struct lock_set *set, struct err *why)
{
	for (size_t i = 0; i < set->count; i++) {
		struct lock_entry *entry = &set->locks[i];

		if (holds_lease(entry) &&
		    lease_due_action(&entry->lease, clock_boot_ns()) == LEASE_STOP) {
			mark_lock_lost(entry, "it was not renewed in time", why);
			return false;
		}
	}
	return true;
}

bool lock_set_renew(struct lock_set *set, struct err *why)
{
	for (size_t i = 0; i < set->count; i++) {
		struct lock_entry *entry = &set->locks[i];

		if (holds_lease(entry) &&
		    lease_due_action(&entry->lease, clock_boot_ns()) == LEASE_RENEW &&
		    renew_entry_lease(set, entry, why) == 0) {
			entry->is_revoked = true;
			mark_lock_lost(entry, REVOKED_REASON, why);
			return false;
		}
	}
	return lock_set_check_leases(set, why);
}

/* A lock without a lease is never renewed, so only the audit records show that it was revoked. */
bool lock_set_recheck(struct lock_set *set, struct err *why)
{
	for (size_t i = 0; i < set->count; i++) {
		struct lock_entry *entry = &set->locks[i];
		struct buf description = {0};
		bool gone = false;

		if (holds_lease(entry))
			entry->lease.renew_ns = clock_boot_ns();
		else if (entry->state == LOCK_STATE_HELD)
			gone = audit_find_forced_release(entry->lock, entry->name, set->owner,
			                                 &description);
		buf_done(&description);
		if (gone) {
			entry->is_revoked = true;
			mark_lock_lost(entry, REVOKED_REASON, why);
			return false;
		}
	}
	return true;
}

/* ---- After the command has ended */

bool lock_set_await_finish_retry(struct lock_set *set, struct err *e)
{
	struct err ignored;
	int64_t next_ns;

	if (set->finish_sig == NULL || set->was_interrupted)
		return false;
	/* The limit of -w applies only to acquiring the locks. */
	set->retry.deadline_ns = WAIT_FOREVER;
	next_ns = schedule_store_retry(set, e);
	if (next_ns == 0)
		return false;
	set->has_delayed_finish = true;
	(void)wait_readable(set->finish_sig->fd, next_ns, &ignored);
	set->was_interrupted = sig_next_termination(set->finish_sig) != 0;
	return !set->was_interrupted;
}

int lock_set_reacquire(struct lock_set *set, struct lock_entry *entry, struct err *e)
{
	const enum lock_set_result r = try_acquire_entry(set, entry, e);

	return r == LOCK_SET_ERROR ? -1 : r == LOCK_SET_HELD;
}

/* A lock that is not released blocks the next holder for the rest of its lease. */
static int release_entry(struct lock_set *set, const struct lock_entry *entry, int64_t *deadline_ns,
                         struct err *e)
{
	int n;

	while ((n = lock_release(entry->lock, *deadline_ns, e)) < 0) {
		treat_refusal_as_outage(e);
		if (!holds_lease(entry) || clock_boot_ns() >= entry->lease.end_ns ||
		    !lock_set_await_finish_retry(set, e))
			break;
		*deadline_ns = lock_reply_deadline();
	}
	/* The lock may have expired during the outage, but the command had ended before that. */
	return n == 0 && set->has_delayed_finish ? 1 : n;
}

void lock_set_hand_over(struct lock_set *set)
{
	set->slot = 0;
	for (size_t i = 0; i < set->count; i++) {
		set->locks[i].state = LOCK_STATE_NONE;
		set->locks[i].is_revoked = false;
	}
}

bool lock_set_release(struct lock_set *set, struct err *why)
{
	int64_t deadline_ns = lock_reply_deadline();
	bool all = true;

	for (size_t i = set->count; i-- > 0;) {
		struct lock_entry *entry = &set->locks[i];
		struct err e;
		int n = 1;

		if (entry->state == LOCK_STATE_HELD)
			n = release_entry(set, entry, &deadline_ns, &e);
		else if (entry->is_revoked)
			(void)lock_release(entry->lock, deadline_ns, &e);
		turn_done(&entry->turn);
		entry->is_revoked = false;
		if (n < 0)
			dlock_warn(
			    set->job,
			    "cannot release '%s'; it will be free when its lease expires: %s",
			    entry->name, e.msg);
		entry->state = LOCK_STATE_NONE;
		if (n == 0) {
			mark_lock_lost(entry, REVOKED_REASON, why);
			all = false;
		}
	}
	return all;
}
