/* parts: the sagas that the command of a job begins, and that an interruption leaves running. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "os/proc/proc_fs.h"
#include "os/proc/proc_stat.h"
#include "saga/saga.h"
#include "tool/out.h"
#include "tool/wrap/wrapped.h"

#define ID_ENTRY "SAGA_ID="

/*
 * Returns true if this process works for the job: either the job is running, or it has ended and
 * this process belongs to its hook, which has SAGA_OUTCOME.  A daemon that has outlived the job
 * still has the job's id in its environment, but does not work for it.
 */
static bool is_active_job(struct evlog *log, const char *id)
{
	struct saga_journal j;
	bool is_active;
	int ignored;

	if (!saga_id_is_valid(id, strlen(id)) || !list_read_saga(&j, log, id, &ignored))
		return false;
	is_active = journal_is_job(&j) && !saga_is_queued(j.saga) &&
	            (!saga_has_ended(j.saga) || tool_env("SAGA_OUTCOME") != NULL);
	journal_done(&j);
	return is_active;
}

/* A saga within the job replaces SAGA_ID, and a wrapper may remove it, so ancestors count too. */
void find_enclosing_job(struct evlog *log, char ret[SAGA_ID_MAX + 1])
{
	ret[0] = '\0';
	for (pid_t pid = getpid(); pid > 0 && ret[0] == '\0'; pid = proc_parent(pid)) {
		struct buf entries = {0};

		(void)proc_read_file(pid, "environ", &entries);
		out_check_memory(&entries);
		for (const char *p = NULL; span_next_name(buf_span(&entries), &p);)
			if (span_has_prefix(span_str(p), span_str(ID_ENTRY)) &&
			    is_active_job(log, p + strlen(ID_ENTRY)))
				snprintf(ret, SAGA_ID_MAX + 1, "%s", p + strlen(ID_ENTRY));
		buf_done(&entries);
	}
}

void begin_own_saga(struct saga_store *p, struct saga_journal *j, struct saga_record begun)
{
	char job[SAGA_ID_MAX + 1] = "", json[SAGA_ID_MAX + 3];
	struct err e;

	/* An inner saga of the job's definition is undone by its step. */
	if (j->worker == NULL && getenv("SAGA_ID") != NULL)
		find_enclosing_job(p->log, job);
	snprintf(json, sizeof(json), "\"%s\"", job);
	begun.parent = span_str(job[0] != '\0' ? json : "");
	if (trust_begin_saga(p, j, &begun, &e) >= 0)
		return;
	if (e.code == EBADMSG)
		tool_usage("%s", e.msg);
	tool_fail(&e);
}

enum saga_state find_parent_job_state(const struct saga_journal *j)
{
	enum saga_state state = SAGA_COMMITTED;
	struct saga_journal job;
	int ignored;

	if (j->job.parent[0] != '\0' && list_read_saga(&job, j->store, j->job.parent, &ignored)) {
		state = job.saga->state;
		journal_done(&job);
	}
	return state;
}

/* Returns true if a runner would exit instead of waiting for this step. */
static bool is_long_wait(const struct saga_step *st, const struct saga_step_def *d)
{
	return (st->state == SAGA_STEP_WAITING || st->state == SAGA_STEP_SCHEDULED) &&
	       (d->run.signal != NULL || st->why == SAGA_ONGOING ||
	        st->due_ns - st->since_ns > RUNNER_DEFAULT_WAIT_NS);
}

static bool has_interrupted_attempt(const struct saga_step *st)
{
	return st->state == SAGA_STEP_ACTIVE ||
	       (st->state == SAGA_STEP_SCHEDULED &&
	        (st->why == SAGA_STOPPED || st->why == SAGA_LOST || st->why == SAGA_SIGNAL));
}

/* Returns true if this sequence may be within an attempt that is running or was interrupted. */
static bool is_in_unfinished_attempt(const struct saga_journal *job, uint64_t seq)
{
	const struct saga *s = job->saga;
	const uint64_t end = saga_has_ended(s) ? job->last_seq : UINT64_MAX;

	for (const struct saga_step *st = s->steps; st < s->steps + s->def->count; st++)
		if ((st->state == SAGA_STEP_ACTIVE || st->maybe_done || st->was_cut_short) &&
		    seq > st->first_seq && seq < (st->state == SAGA_STEP_DONE ? st->seq : end))
			return true;
	return false;
}

bool is_saga_left_by_job(const struct saga_journal *part, const struct saga_journal *job)
{
	const struct saga *s = part->saga;
	uint64_t last_start = s->started == 0 ? part->last_seq : 0;
	bool is_interrupted = false, waits = false;

	for (size_t i = 0; i < s->def->count; i++) {
		is_interrupted |= has_interrupted_attempt(&s->steps[i]);
		waits |= is_long_wait(&s->steps[i], &s->def->steps[i]);
		if (s->steps[i].seq > last_start)
			last_start = s->steps[i].seq;
	}
	if (saga_has_ended(s) || saga_find_stuck_step(s) != SAGA_NO_STEP ||
	    (waits && !is_interrupted))
		return false;
	/* The job has been removed or submitted again. */
	if (job == NULL || job->job.seq > last_start)
		return is_interrupted;
	return is_in_unfinished_attempt(job, last_start);
}

/*
 * A separate process checks whose saga it is, and takes its locks.  On a server it may have to wait
 * until the lease of a killed wrapper has expired.
 *
 * The job ends even if this undo is stuck.  The saga is then reported as stuck, so the operator
 * gets one alert and makes one repair.
 */
static void undo_saga_of_job(const struct runner *r, const struct saga_journal *job, const char *id)
{
	const char *words[] = {r->sagarun.data,
	                       "undo",
	                       "-w",
	                       "2m",
	                       id,
	                       "--why",
	                       "its job is rolling back",
	                       "--for-job",
	                       job->trusts ? "--trust-store" : NULL,
	                       NULL};
	struct command c = wrapped_command((char *const *)(uintptr_t)words, NULL);
	struct err e;

	c.spec.env = job->def->env;
	if (command_run(&c, &e) < 0)
		tool_warn("%s", e.msg);
	else if (c.proc.code != 0)
		tool_warn("'%s': its saga '%s' is not rolled back with it; see 'sagarun status %s'",
		          job->id, id, id);
	command_done(&c);
}

void undo_sagas_of_job(const struct runner *r, const struct saga_journal *job)
{
	struct buf ids = {0};
	int ignored;

	list_job_parts(&ids, job, SAGA_BEGUN);
	for (const char *id = NULL; span_next_name(buf_span(&ids), &id);) {
		struct saga_journal part;

		if (!list_read_saga(&part, job->store, id, &ignored))
			continue;
		if (!journal_is_job(&part) && strcmp(part.job.parent, job->id) == 0 &&
		    is_saga_left_by_job(&part, job))
			undo_saga_of_job(r, job, id);
		journal_done(&part);
	}
	buf_done(&ids);
}
