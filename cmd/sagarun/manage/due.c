#include "manage/due.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "manage/later_runs.h"
#include "manage/report.h"
#include "os/proc/proc.h"
#include "os/wait.h"
#include "saga/environment.h"
#include "script/script.h"
#include "store/catalog.h"
#include "tool/helper.h"
#include "tool/store/store_timeout.h"

#define RESUME_ADVICE "; for details, run 'sagarun resume"

/*
 * Warns once if the script of an open saga was killed.  Nothing is undone, because the script may
 * run again, but an operator has to know about it.
 */
static void report_killed_script(struct saga_store *p, const struct saga_journal *j, int *status)
{
	enum proc_life life;
	enum saga_state job;

	if (!run_files_find_wrapper(p, j->id, &life) || life != PROC_HAS_ENDED)
		return;
	/* A worker will run the script again, or roll it back. */
	job = find_parent_job_state(j);
	if (job == SAGA_FORWARD || job == SAGA_ROLLING_BACK)
		return;
	run_files_remove(p, j->id);
	(void)report_outcome(&(struct run_report){.store = p, .journal = j}, SAGA_IS_OPEN);
	*status = STATUS_STUCK;
}

/* Returns true if the only thing to do is to poll an inner saga that is still stuck. */
static bool polls_stuck_inner_saga(const struct saga_journal *j, const struct saga_todo *todo)
{
	const uint16_t step = saga_find_polled_step(j->saga, todo);
	char id[SAGA_ID_MAX + 1];
	struct saga_journal inner;
	bool is_stuck;
	int ignored;

	if (step == SAGA_NO_STEP ||
	    snprintf(id, sizeof(id), "%s.%s", j->id, j->def->steps[step].name) >= (int)sizeof(id) ||
	    !list_read_saga(&inner, j->store, id, &ignored))
		return false;
	is_stuck = saga_status_now(inner.saga) == SAGA_STATUS_STUCK;
	journal_done(&inner);
	return is_stuck;
}

enum skip_cause { SKIP_UNTRUSTED, SKIP_VARIABLES, SKIP_LEFT_BY_JOB, SKIP_SUPERSEDED, SKIP_CAUSES };

/* For each cause, the file that remembers the reported sagas, the exit status and the message. */
static const struct {
	const char *file;
	int status;
	const char *message;
} skip_reports[SKIP_CAUSES] = {
    {"told", TOOL_NOPERM,
     "other users may have written to it, here or before a restore, so it needs "
     "--trust-store" RESUME_ADVICE},
    {"told-variables", TOOL_CONFIG, "its key or a variable that it needs is missing" RESUME_ADVICE},
    {"told-jobs", STATUS_STUCK,
     "an interrupted job has left it unfinished; use 'sagarun undo' or 'sagarun resume' after "
     "'sagarun status"},
    {"told-superseded", STATUS_STUCK, SUPERSEDED_ADVICE}};

struct skipped_sagas {
	bool trusts; /* No saga counts as untrusted. */
	struct buf ids[SKIP_CAUSES];
};

/*
 * Returns true if an interrupted job has left this saga running.  A retry of the job repeats or
 * continues the saga, so the saga is added to *skipped only after the job has ended.
 */
static bool skip_saga_of_job(const struct saga_journal *j, struct skipped_sagas *skipped)
{
	struct saga_journal job;
	bool exists, is_left;
	struct err e;

	if (j->job.parent[0] == '\0' || j->saga->state != SAGA_FORWARD)
		return false;
	/* list_read_saga() would omit the attempts of a job that has ended. */
	journal_init(&job, j->store, j->job.parent);
	exists = journal_read(&job, &e) > 0;
	is_left = is_saga_left_by_job(j, exists ? &job : NULL);
	if (is_left && (!exists || saga_has_ended(job.saga)))
		buf_add(&skipped->ids[SKIP_LEFT_BY_JOB], j->id, strlen(j->id) + 1);
	journal_done(&job);
	return is_left;
}

/* A saga with a saved environment had its required variables when it began. */
static bool lacks_variables(struct saga_store *p, const struct saga_journal *j)
{
	return environment_check_saga(p, j, &(struct err){0}) < 0 ||
	       (j->environment.len == 0 && find_missing_variable(j->def) != NULL);
}

/*
 * Returns true if the saga should be resumed.  A stuck saga is skipped.  A saga that is untrusted
 * or lacks its variables is added to *skipped.  A saga whose script was killed is reported.
 */
static bool should_resume_saga(struct saga_store *p, const char *id, bool only_due,
                               struct skipped_sagas *skipped, int *status)
{
	int64_t now_ns = evlog_clock_ns(p->log);
	struct saga_journal j;
	struct saga_todo todo;
	struct saga_relations relations;
	enum skip_cause cause = SKIP_CAUSES;
	enum saga_owner owner;
	bool due;

	if (!list_read_saga(&j, p->log, id, status))
		return false;
	saga_next(j.saga, now_ns, &todo);
	relations.is_inside_job = j.job.first_worker[0] != '\0';
	relations.is_inner_stuck = polls_stuck_inner_saga(&j, &todo);
	owner = saga_find_owner(j.saga, &todo, relations);
	due = owner == SAGA_OWNER_RUNNER && (!only_due || saga_is_due(&todo));
	if (!j.def->script && skip_saga_of_job(&j, skipped))
		due = false;
	if (due && !skipped->trusts && !trust_is_own_saga(p, id))
		cause = SKIP_UNTRUSTED;
	else if (due && lacks_variables(p, &j))
		cause = SKIP_VARIABLES;
	else if (due && is_rollback_superseded(&j))
		cause = SKIP_SUPERSEDED;
	if (cause != SKIP_CAUSES)
		buf_add(&skipped->ids[cause], id, strlen(id) + 1);
	if (owner == SAGA_OWNER_SCRIPT)
		report_killed_script(p, &j, status);
	journal_done(&j);
	return due && cause == SKIP_CAUSES;
}

/*
 * Runs `sagarun resume` for one saga.  Returns its exit status.  A stop signal is passed on, and
 * stays pending so that no further saga is resumed.
 */
static int resume_saga_in_child(const char *self, const char *store_url, const char *id,
                                struct span options, const struct sig *sig)
{
	const char *const first[] = {self, "-s", store_url, "resume", "-q", "--one-of-many", id};
	const char **words = tool_alloc(COUNT(first) + options.len + 1, sizeof(*words));
	size_t n = COUNT(first);
	/*
	 * The cast drops const because execvp(3) takes non-const strings, which it does not modify.
	 */
	struct proc_spec spec = {.argv = (char *const *)(uintptr_t)words, .mask = &sig->before};
	struct proc p;
	struct err e;
	int status;

	memcpy(words, first, sizeof(first));
	for (const char *word = NULL; span_next_name(options, &word);)
		words[n++] = word;
	store_timeout_stop(); /* A saga may run for any length of time. */
	if (proc_start(&p, &spec, &e) < 0 ||
	    wait_ready((struct pollfd[]){{p.pidfd, POLLIN, 0}, {sig->fd, POLLIN, 0}}, 2,
	               WAIT_FOREVER, &e) < 0)
		tool_fail(&e);
	if (wait_readable(sig->fd, 0, &e) > 0)
		proc_signal(&p, SIGTERM);
	if (proc_wait(&p, NULL, WAIT_FOREVER, &e) < 0)
		tool_fail(&e);
	store_timeout_start(store_url);
	status = p.code;
	proc_done(&p);
	free(words);
	return status;
}

/*
 * Ranks an exit status.  A stuck saga is the most severe, then any other error, and then a saga
 * that was rolled back.
 */
static int saga_status_severity(int status)
{
	if (status == TOOL_OK || status == STATUS_SUSPENDED || status == TOOL_TEMPFAIL)
		return 0;
	return status == STATUS_STUCK ? 3 : status == TOOL_NO ? 1 : 2;
}

static int worse_saga_status(int a, int b)
{
	return saga_status_severity(b) > saga_status_severity(a) ? b : a;
}

/* Frees the lists, and returns an exit status. */
static int report_skipped_sagas(struct saga_store *p, struct skipped_sagas *s,
                                const struct buf *all)
{
	int result = TOOL_OK;

	for (enum skip_cause i = 0; i < SKIP_CAUSES; i++) {
		/* An untrusted saga stays reported for as long as it is unfinished. */
		if ((i != SKIP_UNTRUSTED || s->ids[i].len > 0) &&
		    warn_skipped_sagas_once(p, skip_reports[i].file, &s->ids[i],
		                            i == SKIP_UNTRUSTED ? all : &s->ids[i],
		                            skip_reports[i].message))
			result = worse_saga_status(result, skip_reports[i].status);
		buf_done(&s->ids[i]);
	}
	return result;
}

int resume_many_sagas(bool only_due, bool trusts, struct span options)
{
	static const int stops[] = {SIGTERM, SIGINT, SIGHUP, 0};
	struct buf ids = {0};
	struct skipped_sagas skipped = {.trusts = trusts};
	struct buf self = {0};
	struct saga_store store;
	int result = TOOL_OK;
	struct sig sig;
	struct err e;

	/* A crontab may call this before the first saga has created the store. */
	if (only_due && !saga_store_open_if_exists(&store))
		return TOOL_OK;
	if (!only_due)
		saga_store_open(&store, false);
	tool_propagate_ctrl_c();
	if (sig_open(&sig, stops, &e) < 0 || tool_sibling_path("sagarun", &self, &e) < 0)
		tool_fail(&e);
	saga_store_sync(&store);
	/*
	 * Each saga is read only when its turn comes, because the sagas before it may run for long.
	 */
	list_saga_ids(&store, &ids);
	for (const char *id = NULL; span_next_name(buf_span(&ids), &id);) {
		int status = TOOL_OK;

		if (wait_readable(sig.fd, 0, &e) > 0)
			break;
		/* A saga without a local key belongs to another host, which resumes it itself. */
		if (evlog_dir_path(store.log) == NULL && !trusts && !trust_has_key(&store, id))
			continue;
		if (should_resume_saga(&store, id, only_due, &skipped, &status))
			status = resume_saga_in_child(self.data, evlog_path(store.log), id, options,
			                              &sig);
		/* If the saga has just failed, it may have to be reported as superseded. */
		if (status == STATUS_SUSPENDED) {
			saga_store_sync(&store);
			(void)should_resume_saga(&store, id, only_due, &skipped, &status);
		}
		result = worse_saga_status(result, status);
	}
	result = worse_saga_status(result, report_skipped_sagas(&store, &skipped, &ids));
	buf_done(&ids);
	buf_done(&self);
	saga_store_done(&store);
	return result;
}
