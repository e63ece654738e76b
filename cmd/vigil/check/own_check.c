/*
 * own_check: decides whether root's check or a user's own check handles that user's jobs.
 *
 * cron starts both checks at the same moment.  Root's check holds a shared lock on runs/ while it
 * works.  A user's check that takes over the jobs first writes its claim, and then waits until that
 * lock is released, so no run is collected by both.  A user cannot block root's check in turn,
 * because an exclusive lock needs a descriptor that is open for writing, and a directory cannot be
 * opened that way.
 */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "check/handover.h"
#include "check/user_view.h"
#include "os/access/untrusted.h"
#include "os/file.h"
#include "vigil.h"

#define WAIT_STEP_US 20000
/* The wait is limited, because any user can hold a shared lock on runs/. */
#define WAIT_STEPS   1000

/* ---- The user's check. */

static void wait_for_root_check(int dir)
{
	struct err ignored;
	int runs = file_open_dir(&io_os, dir, "..", &ignored);

	for (int i = 0; runs >= 0 && i < WAIT_STEPS && file_is_locked(runs, 0); i++)
		usleep(WAIT_STEP_US);
	file_close(&io_os, runs);
}

/*
 * Gives each overdue job a new due time.  Its runs since the last check were not recorded anywhere,
 * so it must not count as late.
 */
static int postpone_all_due_times(struct collector *c, struct err *e)
{
	for (size_t i = 0; i < jobs_count(c->store->jobs); i++) {
		const struct job_entry *job = jobs_at(c->store->jobs, i);
		const struct schedule schedule = schedule_of(job->every);
		struct run_record r = job_make_schedule_record(job, c->now_ns);

		if (job->due_ns == 0 || job->due_ns > c->now_ns ||
		    job->incident.kind == INCIDENT_LATE)
			continue;
		r.due_ns = schedule_due_ns(&schedule, c->now_ns, schedule_zone(&schedule));
		if (r.due_ns != SCHEDULE_NEVER && collector_add_record(c, r, e) < 0)
			return -1;
	}
	return collector_commit(c, e);
}

/* Updates our table with what happened while root's check had the jobs. */
static int import_jobs_from_root(struct collector *c, enum claim_state before, struct err *e)
{
	const bool was_adopted = faccessat(c->shared_dir, CLAIM_EXPIRED, F_OK, 0) == 0;
	struct buf lines = {0};
	struct jobs *view;
	int store, result = 0;

	if (before == CLAIM_HELD && !was_adopted)
		return 0;
	store = file_open(&io_os, c->shared_dir, "../..", O_PATH | O_DIRECTORY, 0, e);
	if (store < 0)
		return -1;
	view = user_view_read(store, &lines);
	file_close(&io_os, store);
	if (was_adopted && view != NULL)
		result = handover_forget_jobs(c, geteuid(), e);
	else if (was_adopted)
		result = postpone_all_due_times(c, e);
	if (result >= 0)
		result = handover_import_jobs(c, geteuid(), buf_span(&lines), e);
	jobs_free(view);
	buf_done(&lines);
	return result;
}

/*
 * Rewrites our claim with the current state of the jobs.  If this keeps failing, the claim expires
 * and root's check adopts the jobs.
 */
void own_check_renew(struct collector *c)
{
	struct buf lines = {0};
	struct err e;

	handover_put_user_jobs(c->store, geteuid(), &lines);
	if (!lines.failed && claim_write(c->shared_dir, &c->claim, buf_span(&lines), &e) < 0 &&
	    file_is_full(&e))
		(void)claim_extend(c->shared_dir, c->claim.until_ns, &e);
	buf_done(&lines);
}

int own_check_begin(struct collector *c, struct err *e)
{
	const int64_t interval_ns = fallback_renew_lease(c->path, c->now_ns);
	const int64_t until_ns = c->now_ns + claim_lease_ns(interval_ns);
	struct run_claim *claim = &c->claim;
	enum claim_state before;
	struct err ignored;
	bool is_valid;

	claim_read(c->shared_dir, claim, NULL);
	before = claim->state;
	is_valid = before == CLAIM_HELD && c->now_ns <= claim->until_ns &&
	           faccessat(c->shared_dir, CLAIM_EXPIRED, F_OK, 0) < 0;
	if (before == CLAIM_NONE)
		claim->since_ns = c->now_ns;
	if (c->previous_ns == 0)
		c->previous_ns = job_store_saved_ns(c->store);
	/* An unscheduled check says nothing about the next one, so it never shortens a claim. */
	if (interval_ns != 0 || !is_valid || claim->until_ns < until_ns)
		claim->until_ns = until_ns;
	snprintf(claim->store, sizeof(claim->store), "%s", c->path);
	if (is_valid)
		return 1;
	claim->state = CLAIM_IMPORTING;
	if (claim_write(c->shared_dir, claim, (struct span){0}, &ignored) < 0 &&
	    before == CLAIM_NONE)
		return 0;
	wait_for_root_check(c->shared_dir);
	if (import_jobs_from_root(c, before, e) < 0)
		return -1;
	(void)io_os.unlinkat(c->shared_dir, CLAIM_EXPIRED);
	claim->state = CLAIM_HELD;
	own_check_renew(c);
	return 1;
}

/* ---- Root's check. */

int own_checks_hold_off(int store)
{
	struct err ignored;
	int runs = untrusted_open_dir(&io_os, store, RUN_DIR, &ignored);

	if (runs >= 0)
		(void)file_try_lock(runs, 0, FILE_LOCK_SHARED, &ignored);
	return runs;
}

/*
 * Prints a line for each job whose alert root has received, because the resolution will go to the
 * user instead.
 */
static void print_moved_alerts(const struct collector *c, struct span user)
{
	for (size_t i = 0; i < jobs_count(c->store->jobs); i++) {
		const struct job_entry *job = jobs_at(c->store->jobs, i);

		if (job->incident.notified_ns != 0 && job_belongs_to_user(job, user))
			tool_printf("%s on %s is now reported to %s, who runs 'vigil check'\n",
			            job->name, job->host->name, job->user);
	}
}

static int release_jobs_to_user(struct collector *c, uid_t uid, const struct run_claim *claim,
                                struct err *e)
{
	int count = 0;

	if (claim->state != CLAIM_IMPORTING) {
		if (!c->has_server)
			print_moved_alerts(c, user_name_of(uid));
		count = handover_forget_jobs(c, uid, e);
		if (count < 0)
			return -1;
		user_view_remove(c->store->dir, uid);
	}
	/*
	 * Allow a margin, because the user's check may have started just before our previous check
	 * and written its claim after it.
	 */
	if (c->has_server && (count > 0 || claim->since_ns > c->previous_ns - CLAIM_LEASE_MIN_NS))
		collector_add_claim_problem(c, user_name_of(uid));
	return 0;
}

/*
 * Imports a user's jobs into root's store after the user's claim has expired.  The claim is removed
 * last, so that a killed check loses no job.  The link is made first, to prove that the directory
 * can be changed.  Otherwise each check would import the same lines again, which would undo all
 * later runs.
 */
static int adopt_jobs_of_expired_claim(struct collector *c, int dir, uid_t uid, struct err *e)
{
	struct buf lines = {0};
	struct run_claim claim;
	struct err why;
	int result = 0;

	claim_read(dir, &claim, &lines);
	if (claim.state == CLAIM_HELD) {
		(void)run_dir_remove_entry(dir, CLAIM_EXPIRED, &why);
		if (io_os.linkat(dir, CLAIM_FILE, dir, CLAIM_EXPIRED) == 0)
			result = handover_import_jobs(c, uid, buf_span(&lines), e);
	}
	if (result == 0 && run_dir_remove_entry(dir, CLAIM_FILE, &why) < 0)
		collector_count_bad_file(RUN_DIR, "an expired claim of a user cannot be removed",
		                         c);
	buf_done(&lines);
	return result;
}

int own_check_honor_claim(struct collector *c, int dir, uid_t uid, struct err *e)
{
	struct run_claim claim;

	claim_read(dir, &claim, NULL);
	if (claim.state == CLAIM_NONE)
		return 0;
	if (claim_is_expired(&claim, c->previous_ns != 0 ? c->previous_ns : c->now_ns, c->now_ns))
		return adopt_jobs_of_expired_claim(c, dir, uid, e);
	return release_jobs_to_user(c, uid, &claim, e) < 0 ? -1 : 1;
}
