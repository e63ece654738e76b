#include "lock_drain.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "os/wait.h"

/* This must match dlock/raftd. */
#define DLOCK_SESSION "dlock "

#define SESSION_NAME  "raftctl: waiting for lock holders to end"
#define TTL_MIN_NS    (60 * CLOCK_NS_PER_SEC)
#define POLL_MS       200
/*
 * Maximum number of rounds.  Each round takes over the locks that were acquired during the previous
 * round.
 */
#define ROUNDS        8
/* Number of initial rounds that also acquire the free locks, to keep new holders out. */
#define FREE_ROUNDS   2
/* Maximum number of free locks to acquire.  More would take longer than it is worth. */
#define FREE_KEYS_MAX 1024
#define FREE_BATCH    32
/* Number of keys that one transaction deletes.  Consul's limit can be as low as this. */
#define DELETE_BATCH  64

#define ENDING_MEMBER ",\"ending_session\":\""
/* Time after which another raftctl that still holds locks is assumed to have been killed. */
#define OTHER_WAIT_NS (3 * CLOCK_NS_PER_SEC)

struct lock_key {
	/*
	 * The lock's key and value, and the id of the session that holds it.  `holder` is empty if
	 * the lock is free.
	 */
	struct buf key, value, holder;
	/* Time at which the holder's lease ends, or 0 if the lock was not taken over. */
	int64_t ends_ns;
	int64_t ttl_ns;
	bool is_held_by_raftctl; /* True if `holder` is the session of another raftctl. */
};

struct drain_round {
	struct lock_drain *drain;
	const char *key;
	bool recurse;
	bool acquires_free;
	/*
	 * True if this round has waited for another raftctl, so the locks that it found are out of
	 * date.
	 */
	bool has_waited;
	struct buf found; /* The locks that this round has found, as an array of struct lock_key. */
	size_t free_keys;
	/*
	 * An array of struct raftd_txn.  The transactions delete each key that this round has seen,
	 * and fail if the key has changed since, as it does when a client acquires it.
	 */
	struct buf deletions;
};

static size_t found_lock_count(const struct drain_round *r)
{
	return r->found.len / sizeof(struct lock_key);
}

static struct lock_key *found_lock_at(const struct drain_round *r, size_t i)
{
	return (struct lock_key *)(void *)r->found.data + i;
}

/* ---- Finding the locks */

/*
 * Returns true if this process runs under the dlock with this fencing token.  Draining that lock
 * would kill this process before it has done its work.
 */
static bool is_our_enclosing_lock(uint64_t fence)
{
	const char *p = getenv("DLOCK_TOKEN");
	struct err ignored;
	uint64_t token;

	while (p != NULL && *p != '\0') {
		const size_t len = strcspn(p, ",");

		if (text_get_u64(p, len, 1, UINT64_MAX, &token, &ignored) == 0 && token == fence)
			return true;
		p += len + (p[len] == ',');
	}
	return false;
}

static bool is_below_key(struct span key, const char *parent)
{
	const size_t len = strlen(parent);

	return len == 0 || (span_has_prefix(key, span_str(parent)) &&
	                    (parent[len - 1] == '/' || (key.len > len && key.p[len] == '/')));
}

static void plan_deletion(struct drain_round *r, const struct key_entry *e)
{
	struct raftd_txn *all = (struct raftd_txn *)(void *)r->deletions.data;
	const size_t count = r->deletions.len / sizeof(*all);
	const struct raftd_operation op = {
	    .verb = "delete-cas", .key = buf_span(&e->key), RAFTD_IF_INDEX(e->index)};
	struct raftd_txn next = {.repeats = true};

	if (count > 0 && all[count - 1].operations < DELETE_BATCH) {
		raftd_txn_add(&all[count - 1], &op);
		return;
	}
	raftd_txn_add(&next, &op);
	buf_add(&r->deletions, &next, sizeof(next));
	out_check_memory(&r->deletions);
}

static void collect_lock(void *arg, struct key_entry *e)
{
	struct drain_round *r = arg;
	const bool is_named = span_is(buf_span(&e->key), span_str(r->key)) ||
	                      (r->recurse && is_below_key(buf_span(&e->key), r->key));
	struct lock_key k = {.ends_ns = 0};

	r->drain->index = e->index > r->drain->index ? e->index : r->drain->index;
	if (is_named && r->drain->deletes)
		plan_deletion(r, e);
	if (!is_named || !text_is_utf8(e->key.data, e->key.len))
		return;
	if (e->session.len == 0) {
		if (!r->acquires_free || memchr(e->key.data, ',', e->key.len) != NULL ||
		    r->free_keys++ >= FREE_KEYS_MAX)
			return;
	} else if (span_is(buf_span(&e->session), buf_span(&r->drain->session))) {
		return;
	} else if (is_our_enclosing_lock(e->fence)) {
		tool_dief(
		    TOOL_CONFIG,
		    "nothing was changed: this command runs under the lock '%.*s' and would "
		    "remove it; run the command without that lock, or with a lock in another store",
		    (int)e->key.len, e->key.data);
	}
	buf_add(&k.key, e->key.data, e->key.len);
	buf_add(&k.value, e->value.data, e->value.len);
	buf_add(&k.holder, e->session.data, e->session.len);
	buf_add(&r->found, &k, sizeof(k));
	r->found.failed |= k.key.failed || k.value.failed || k.holder.failed;
	out_check_memory(&r->found);
}

/*
 * Returns the TTL of a dlock session in nanoseconds, or 0 if the session has ended or does not
 * belong to dlock.
 */
static int64_t dlock_session_ttl_ns(struct daemon_client *st, struct span session)
{
	struct buf name = {0};
	uint64_t ns = 0;

	client_restart_timeout(st);
	if (get_session_field(st, session, "Name", &name) && name.len >= strlen(DLOCK_SESSION) &&
	    memcmp(name.data, DLOCK_SESSION, strlen(DLOCK_SESSION)) == 0)
		ns = get_session_ttl_ns(st, session);
	buf_done(&name);
	return (int64_t)ns;
}

static bool is_raftctl_session(struct daemon_client *st, struct span session)
{
	struct buf name = {0};
	const bool found = get_session_field(st, session, "Name", &name) &&
	                   span_is(buf_span(&name), span_str(SESSION_NAME));

	buf_done(&name);
	return found;
}

/*
 * Collects the locks of this round.  Returns the longest TTL among their holders, or 0 if dlock
 * holds none of them.
 */
static int64_t find_locks_to_drain(struct drain_round *r)
{
	struct daemon_client *st = r->drain->st;
	int64_t longest_ns = 0;

	r->drain->index = 0;
	for_each_store_entry(st, strlen(r->key) < strlen(LOCK_KEYS) ? LOCK_KEYS : r->key,
	                     collect_lock, r);
	for (size_t i = 0; i < found_lock_count(r); i++) {
		struct lock_key *k = found_lock_at(r, i);

		if (k->holder.len > 0)
			k->ttl_ns = dlock_session_ttl_ns(st, buf_span(&k->holder));
		if (k->holder.len > 0 && k->ttl_ns == 0)
			k->is_held_by_raftctl = is_raftctl_session(st, buf_span(&k->holder));
		if (k->ttl_ns > longest_ns)
			longest_ns = k->ttl_ns;
	}
	return longest_ns;
}

/* ---- Waiting for holders */

static void pause_and_renew(struct lock_drain *d)
{
	struct err e;

	if (d->session.len > 0)
		(void)client_check(raftd_session_renew(&d->st->remote, buf_span(&d->session), &e),
		                   &e);
	wait_pause(wait_deadline_ms(POLL_MS));
}

/*
 * Waits until the holder's session is gone or its lease has ended.  dlock destroys its session as
 * soon as its command has stopped, which is usually before the end of the lease.
 */
static void wait_for_holder(struct lock_drain *d, struct span session, int64_t ends_ns)
{
	while (clock_mono_ns() < ends_ns && dlock_session_ttl_ns(d->st, session) > 0)
		pause_and_renew(d);
}

static void report_drain_wait(const struct lock_key *k, int64_t ttl_ns)
{
	tool_warn("'%.*s' is held by dlock: waiting up to %jd s for its holder to be stopped",
	          (int)k->key.len, k->key.data,
	          (intmax_t)((ttl_ns + CLOCK_NS_PER_SEC - 1) / CLOCK_NS_PER_SEC));
}

/*
 * Records that the session is being waited for.  Returns true only for the first call with this
 * session.
 */
static bool mark_awaited(struct lock_drain *d, struct span session)
{
	if (d->awaited.len > 0 && memmem(d->awaited.data, d->awaited.len, session.p, session.len))
		return false;
	buf_add(&d->awaited, session.p, session.len);
	buf_add_char(&d->awaited, ' ');
	out_check_memory(&d->awaited);
	return true;
}

/*
 * Adds the previous holder's session id to the lock's value.  The value is a JSON object, and dlock
 * ignores members that it does not know.
 */
static void add_ending_session(struct lock_key *k)
{
	if (k->value.len == 0 || k->value.data[k->value.len - 1] != '}')
		return;
	k->value.len--;
	buf_printf(&k->value, ENDING_MEMBER "%.*s\"}", (int)k->holder.len, k->holder.data);
	out_check_memory(&k->value);
}

/*
 * Returns the previous holder's session id from a lock's value, or an empty span if the value has
 * none.
 */
static struct span ending_session(const struct buf *value)
{
	const size_t len = strlen(ENDING_MEMBER);
	const char *p = value->len > 0 ? memmem(value->data, value->len, ENDING_MEMBER, len) : NULL;
	const char *end =
	    p != NULL ? memchr(p + len, '"', value->len - (size_t)(p + len - value->data)) : NULL;

	return end != NULL ? (struct span){p + len, (size_t)(end - p) - len}
	                   : (struct span){NULL, 0};
}

static void forget_ended_session(struct lock_drain *d)
{
	client_restart_timeout(d->st);
	if (d->session.len > 0 && !is_raftctl_session(d->st, buf_span(&d->session)))
		buf_clear(&d->session);
}

/*
 * Waits for the session of another raftctl to end.  If that raftctl still runs, it frees the locks
 * soon, and their next holders must then be stopped too.  If two raftctl processes wait for each
 * other, their session ids decide which goes first.
 */
static void wait_for_raftctl(struct lock_drain *d, struct span other)
{
	const bool goes_first =
	    d->session.len == other.len && memcmp(d->session.data, other.p, other.len) < 0;
	const int64_t ends_ns = clock_mono_ns() + (goes_first ? 1 : 2) * OTHER_WAIT_NS;
	bool exists;

	do {
		client_restart_timeout(d->st);
		exists = is_raftctl_session(d->st, other);
		pause_and_renew(d);
	} while (exists && clock_mono_ns() < ends_ns);
	/* The other raftctl may have done a restore, which ends all sessions, including ours. */
	forget_ended_session(d);
}

/* Waits for the holders that another raftctl is stopping, and then for that raftctl itself. */
static void wait_for_other_drains(struct drain_round *r)
{
	struct lock_drain *d = r->drain;

	for (size_t i = 0; i < found_lock_count(r); i++) {
		const struct lock_key *k = found_lock_at(r, i);
		const struct span holder = ending_session(&k->value);
		const int64_t ttl_ns =
		    k->is_held_by_raftctl && holder.len > 0 && mark_awaited(d, holder)
			? dlock_session_ttl_ns(d->st, holder)
			: 0;

		if (ttl_ns == 0)
			continue;
		report_drain_wait(k, ttl_ns);
		wait_for_holder(d, holder, clock_mono_ns() + ttl_ns);
		r->has_waited = true;
	}
	for (size_t i = 0; i < found_lock_count(r); i++) {
		const struct lock_key *k = found_lock_at(r, i);

		if (k->is_held_by_raftctl && mark_awaited(d, buf_span(&k->holder))) {
			wait_for_raftctl(d, buf_span(&k->holder));
			r->has_waited = true;
		}
	}
}

/* ---- Taking over the locks */

/*
 * Creates raftctl's session if it does not exist yet.  If raftctl is killed, the session must
 * outlast the holders that have not noticed the takeover, so its TTL is at least `longest_ns`.
 */
static int open_drain_session(struct lock_drain *d, const char *key, int64_t longest_ns,
                              struct err *e)
{
	const struct raftd_session s = {
	    .name = span_str(SESSION_NAME),
	    .key = span_str(key),
	    .ttl_ns = (uint64_t)(longest_ns > TTL_MIN_NS ? longest_ns : TTL_MIN_NS),
	    .has_lock_delay = true,
	    .no_checks = true};

	return d->session.len > 0 ? 0
	                          : raftd_session_create(&d->st->remote, &s, true, &d->session, e);
}

static void add_drain_operation(struct raftd_txn *t, const char *verb, struct span key,
                                struct span value, const struct buf *session)
{
	raftd_txn_add(t, &(struct raftd_operation){.verb = verb,
	                                           .key = key,
	                                           .has_value = true,
	                                           .value = value,
	                                           .session = buf_span(session)});
}

/*
 * Commits a transaction.  Returns 1 on success, -1 on error, or 0 if a lock has changed hands since
 * it was read; the next round then finds that lock again.
 */
static int commit_drain_txn(struct lock_drain *d, struct raftd_txn *t, struct err *e)
{
	struct json_doc reply;

	client_restart_timeout(d->st);
	return raftd_txn_commit(&d->st->remote, t, &reply, e);
}

/*
 * Moves a held lock to our session in one transaction.  For a seat of a shared lock, the lock's
 * main key is acquired as well, since that blocks all seats.
 */
static int take_over_held_lock(struct lock_drain *d, struct lock_key *k, struct err *e)
{
	const char *seat = memchr(k->key.data, ',', k->key.len);
	struct raftd_txn t = {0};
	int n;

	add_ending_session(k);
	add_drain_operation(&t, "unlock", buf_span(&k->key), buf_span(&k->value), &k->holder);
	add_drain_operation(&t, "lock", buf_span(&k->key), buf_span(&k->value), &d->session);
	if (seat != NULL)
		add_drain_operation(&t, "lock",
		                    (struct span){k->key.data, (size_t)(seat - k->key.data)},
		                    buf_span(&k->value), &d->session);
	n = commit_drain_txn(d, &t, e);
	if (n > 0) {
		k->ends_ns = clock_mono_ns() + k->ttl_ns;
		report_drain_wait(k, k->ttl_ns);
	}
	return n;
}

/*
 * Takes over all locks that this round has found.  Free locks are acquired too, because a client
 * could otherwise get one just before its key is removed.
 */
static int take_over_found_locks(struct drain_round *r, struct err *e)
{
	struct raftd_txn batch = {0};

	for (size_t i = 0; i < found_lock_count(r); i++)
		if (found_lock_at(r, i)->ttl_ns > 0 &&
		    take_over_held_lock(r->drain, found_lock_at(r, i), e) < 0)
			return -1;
	for (size_t i = 0; i < found_lock_count(r); i++) {
		const struct lock_key *k = found_lock_at(r, i);

		if (k->holder.len == 0)
			add_drain_operation(&batch, "lock", buf_span(&k->key), buf_span(&k->value),
			                    &r->drain->session);
		if (batch.operations == FREE_BATCH && commit_drain_txn(r->drain, &batch, e) < 0)
			return -1;
	}
	return batch.operations > 0 ? commit_drain_txn(r->drain, &batch, e) : 0;
}

/* Commits the planned deletions while `result` is 1, and frees them.  Returns the last result. */
static int finish_deletions(struct drain_round *r, int result, struct err *e)
{
	struct raftd_txn *all = (struct raftd_txn *)(void *)r->deletions.data;

	for (size_t i = 0; i < r->deletions.len / sizeof(*all); i++) {
		if (result == 1)
			result = commit_drain_txn(r->drain, &all[i], e);
		buf_done(&all[i].body);
	}
	buf_done(&r->deletions);
	return result;
}

/*
 * Runs one round of the drain.  Returns 1 if there was nothing left to take over, 0 if another
 * round is needed, or -1 on error.
 */
static int run_drain_round(struct drain_round *r, struct err *e)
{
	const int64_t longest_ns = find_locks_to_drain(r);
	int result = longest_ns == 0 && r->free_keys == 0;

	wait_for_other_drains(r);
	if (r->has_waited)
		result = 0;
	else if (result == 0 && (open_drain_session(r->drain, r->key, longest_ns, e) < 0 ||
	                         take_over_found_locks(r, e) < 0))
		result = -1;
	for (size_t i = 0; i < found_lock_count(r); i++) {
		struct lock_key *k = found_lock_at(r, i);

		wait_for_holder(r->drain, buf_span(&k->holder), k->ends_ns);
		buf_done(&k->key);
		buf_done(&k->value);
		buf_done(&k->holder);
	}
	buf_done(&r->found);
	client_restart_timeout(r->drain->st);
	return finish_deletions(r, result, e);
}

static void drain_locks(struct lock_drain *d, const char *key, bool recurse)
{
	struct err e;
	int result = 0;

	for (unsigned i = 0, free_until = FREE_ROUNDS;
	     result == 0 && i < ROUNDS && d->attempts <= ROUNDS; i++) {
		struct drain_round r = {
		    .drain = d, .key = key, .recurse = recurse, .acquires_free = i < free_until};

		result = run_drain_round(&r, &e);
		if (r.has_waited)
			free_until = i + 1 + FREE_ROUNDS;
	}
	if (result > 0)
		return;
	lock_drain_end(d);
	tool_dief(result == 0 ? TOOL_TEMPFAIL : client_exit_status(&e),
	          "cannot remove dlock's locks: %s; stop the jobs that use the locks, and retry",
	          result == 0 ? "new locks keep being acquired" : e.msg);
}

void lock_drain_delete(struct daemon_client *st, const char *key, bool recurse)
{
	struct lock_drain d = {.st = st, .deletes = true};

	drain_locks(&d, key, recurse);
	lock_drain_end(&d);
}

void lock_drain_all(struct lock_drain *d)
{
	d->attempts++;
	forget_ended_session(d); /* It may have expired during the upload of a backup. */
	drain_locks(d, "", true);
}

void lock_drain_end(struct lock_drain *d)
{
	struct err ignored; /* An error is harmless, because the session expires by itself. */

	if (d->session.len > 0) {
		client_restart_timeout(d->st);
		(void)raftd_session_destroy(&d->st->remote, buf_span(&d->session), &ignored);
	}
	buf_done(&d->session);
	buf_done(&d->awaited);
}
