/*
 * release: the verb `dlock release`, which ends a `dlock hold`, or revokes a lock by force and
 * records who did so and why.
 */
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "audit.h"
#include "base/text.h"
#include "dlock/admin.h"
#include "os/clock.h"
#include "os/wait.h"
#include "processes.h"
#include "query.h"
#include "tool/out.h"
#include "tool/wrap/turn.h"
#include "verbs.h"

#define WHY_MAX         1024
/*
 * How long to wait for the holders in a directory store to exit.  Their -k delay is not recorded.
 */
#define EXIT_TIMEOUT_MS 30000
#define POLL_MS         100 /* For a store that cannot be watched. */

/* ---- Forced release */

/*
 * Sends SIGURG to the holder's dlock if it runs on this host, so that it notices the forced release
 * before its next renewal. If the dlock of a directory lock is gone, terminates its remaining
 * processes instead.
 */
static void notify_local_holder(const struct lock_query *query, const char *name,
                                const struct holder *holder)
{
	const pid_t pid =
	    holder_is_on_this_host(holder) ? holder_member_pid(&holder->json, "pid") : 0;

	if (pid <= 1)
		return;
	if (is_dlock_of(query, name, pid)) {
		kill(pid, SIGURG);
		kill(pid, SIGCONT);
	} else if (query->target.url.scheme == URL_FILE && holder->owner[0] != '\0') {
		terminate_orphans(query, holder->owner);
	}
}

/*
 * Returns true if the holder is among the revoked holders, whose greatest token is last_token.  In
 * a store without tokens, the owner and the time in the description identify a grant.
 */
static bool is_revoked_holder(const struct holder *holder, struct span revoked, uint64_t last_token)
{
	const char *grant = memmem(holder->line.p, holder->line.len, holder->owner, ID_HEX_LEN);

	if (holder->token > 0 || grant == NULL)
		return holder->token <= last_token && !holder->is_overdue;
	return memmem(revoked.p, revoked.len, grant,
	              (size_t)(holder->line.p + holder->line.len - grant)) != NULL;
}

/*
 * Waits until the revoked holders have released the lock or their leases have expired.  A lock in a
 * directory does not expire, so that wait has a timeout, after which the result is false.
 */
static bool wait_for_holders_to_exit(struct lock_query *query, struct span revoked,
                                     uint64_t last_token)
{
	const int64_t deadline_ns =
	    query->target.url.scheme == URL_FILE ? wait_deadline_ms(EXIT_TIMEOUT_MS) : WAIT_FOREVER;
	struct err e;

	for (;;) {
		struct buf now = {0};
		struct holder holder;
		bool still_held = false;

		/* Many holders that stop at once can delay a reply beyond the usual timeout. */
		if (lock_holders(query->lock, &now, wait_deadline_ms(EXIT_TIMEOUT_MS), &e) < 0)
			tool_fail(&e);
		for (struct span rest = buf_span(&now); holder_parse_next(&rest, &holder);)
			still_held |= is_revoked_holder(&holder, revoked, last_token);
		buf_done(&now);
		if (!still_held || clock_mono_ns() >= deadline_ns)
			return !still_held;
		if (lock_watch(query->lock, deadline_ns, &e) < 0 &&
		    (e.code != LOCK_UNSUPPORTED ||
		     wait_ready(NULL, 0, wait_deadline_ms(POLL_MS), &e) < 0))
			tool_fail(&e);
	}
}

static int force_release_lock(struct lock_query *query, const char *name, const char *why)
{
	struct buf record = {0};
	struct span revoked;
	struct holder holder;
	uint64_t last = 0;
	struct err e;
	int n;

	query->lock->options.lists_overdue = true;
	revoked = lock_query_holders(query);
	if (revoked.len == 0)
		return TOOL_NO;
	audit_format_record(name, why, revoked, &record);
	out_check_memory(&record);
	n = lock_force_release(query->lock, buf_span(&record), lock_reply_deadline(), &e);
	buf_done(&record);
	if (n < 0)
		tool_fail(&e);
	if (n == 0)
		return TOOL_NO;
	for (struct span rest = revoked; holder_parse_next(&rest, &holder);) {
		notify_local_holder(query, name, &holder);
		last = holder.token > last ? holder.token : last;
	}
	if (!wait_for_holders_to_exit(query, revoked, last))
		tool_dief(TOOL_TEMPFAIL,
		          "'%s' is still held: its processes were signalled but have not exited; "
		          "run 'dlock who' as root to see them",
		          name);
	return TOOL_OK;
}

/* ---- Releasing a lock of `dlock hold` */

/*
 * Terminates the background process that holds the lock for the script, and waits for it to exit,
 * which it does after releasing the lock.  With nested holds, that is the innermost process.
 */
static void stop_hold_process(const struct lock_query *query, const char *name,
                              const struct holder *holder)
{
	pid_t pid = turn_find_hold(holder->owner, lock_absolute_name(query->lock));
	const bool is_nested = pid >= 0;
	struct err e;
	int pidfd;

	if (!is_nested && holder_member_pid(&holder->json, "for") > 0)
		pid = holder_member_pid(&holder->json, "pid");
	if (pid <= 0)
		tool_dief(TOOL_NOPERM,
		          "'%s' is held by an enclosing command, and is released only when that "
		          "command ends",
		          name);
	pidfd = wait_open_pid(pid, &e);
	if (pidfd < 0 ||
	    !(is_nested ? is_dlock_for_name(name, pid) : is_dlock_of(query, name, pid)))
		tool_dief(TOOL_UNAVAILABLE,
		          "'%s' is held by process %d, which cannot be found on this machine", name,
		          (int)pid);
	kill(pid, SIGTERM);
	if (wait_readable(pidfd, wait_deadline_ms(INT64_C(2) * LOCK_REPLY_MS), &e) != 1)
		tool_dief(TOOL_TEMPFAIL, "process %d has not released '%s' yet", (int)pid, name);
	close(pidfd);
}

static int release_own_lock(struct lock_query *query, const char *name)
{
	struct holder holder;

	if (lock_query_find_enclosing(query, &holder)) {
		stop_hold_process(query, name, &holder);
		return TOOL_OK;
	}
	tool_warn("'%s' is not held by this script; to release another holder's lock, use "
	          "--force --why TEXT",
	          name);
	return TOOL_NO;
}

int run_release(struct opts *o)
{
	struct verb_options given = parse_verb_options(o);
	const char *why = given.text != NULL ? given.text : "";
	const char *name = need_lock_name(o);
	struct lock_query query;
	int status;

	if (strlen(why) > WHY_MAX || !text_is_utf8(why, strlen(why)))
		tool_usage("option '--why': the text is longer than %d bytes, or is not UTF-8",
		           WHY_MAX);
	if (given.is_forced != (*why != '\0'))
		tool_usage("'--force' and '--why TEXT' must be used together");
	if (given.store == NULL && !given.is_forced)
		given.store = find_held_store(name);
	lock_query_open(given.store, name, &query);
	status = given.is_forced ? force_release_lock(&query, name, why)
	                         : release_own_lock(&query, name);
	lock_query_close(&query);
	return status;
}
