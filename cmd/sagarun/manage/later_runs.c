#include "manage/later_runs.h"

#include <string.h>

#include "store/feed.h"

#define EMPTY_RUN_RECORDS 2 /* A run such as `--recover -- true` only begins and ends. */

/* This saves reading the journals of other names.  An id ID.STEP is that of an inner saga. */
static bool may_be_other_run(const struct job_event *begun, const struct saga_journal *j)
{
	const struct span data = begun->frame.data;
	const struct span id = span_str(begun->id);

	if (span_has_prefix(id, span_str(j->id)) && id.p[strlen(j->id)] == '.' &&
	    saga_def_find_step(j->def, span_str(id.p + strlen(j->id) + 1)) != SAGA_NO_STEP)
		return false;
	return span_contains(data, j->def->name);
}

/*
 * An operator's record does not make a run newer, so only steps count.  A script has had its turn
 * at its last step, but a JSON saga may have been overtaken at any time after its first step.
 */
uint64_t find_search_start(const struct saga_journal *j)
{
	uint64_t start = 0;

	for (size_t i = 0; i < j->def->count; i++) {
		const uint64_t seq = j->saga->steps[i].first_seq;

		if (seq != 0 && (start == 0 || (j->def->script ? seq > start : seq < start)))
			start = seq;
	}
	return start != 0 ? start : j->last_seq;
}

static bool find_later_run(const struct saga_journal *j, bool needs_steps, bool reports)
{
	struct saga_journal later;
	struct job_feed feed;
	struct job_event ev;
	bool exists = false, is_unfinished = false;
	int ignored;

	job_feed_open(&feed, j->store, find_search_start(j));
	while (!exists && job_feed_next(&feed, evlog_durable(j->store), &ev)) {
		if (ev.is_removal || ev.kind != SAGA_BEGUN || !may_be_other_run(&ev, j) ||
		    !list_read_saga(&later, j->store, ev.id, &ignored))
			continue;
		is_unfinished = !saga_has_ended(later.saga);
		exists = later.saga->state != SAGA_ROLLED_BACK &&
		         (!needs_steps || later.next - later.first > EMPTY_RUN_RECORDS) &&
		         strcmp(later.def->name, j->def->name) == 0 && !journal_is_job(&later);
		journal_done(&later);
	}
	job_feed_close(&feed);
	if (exists && reports)
		tool_warn("the later run '%s' %s, so continuing or undoing this run may "
		          "replace its work",
		          ev.id, is_unfinished ? "is unfinished" : "has committed");
	return exists;
}

bool report_later_run(const struct saga_journal *j, bool needs_steps)
{
	return find_later_run(j, needs_steps, true);
}

void check_later_runs(const struct saga_journal *j)
{
	if (j->def->is_parallel || journal_is_job(j) || j->saga->state == SAGA_ROLLED_BACK)
		return;
	if (report_later_run(j, true))
		tool_dief(
		    STATUS_CONFLICT,
		    "'%s' was not changed; if the runs are independent, give --force to "
		    "'sagarun undo' or 'sagarun run', and start such runs with --parallel; "
		    "otherwise undo the later runs first, or end this run with 'sagarun dismiss'",
		    j->id);
}

bool could_replace_later_runs(const struct saga_journal *j)
{
	const struct saga *s = j->saga;
	bool has_work = false;

	for (size_t i = 0; i < s->def->count; i++)
		has_work |= saga_has_to_undo(s, i) || (s->steps[i].state == SAGA_STEP_ACTIVE &&
		                                       saga_command_is_set(&s->def->steps[i].undo));
	return has_work && !s->pivot_done && !j->def->is_parallel && !journal_is_job(j);
}

void check_undo_over_later_runs(const struct saga_journal *j)
{
	if (could_replace_later_runs(j))
		check_later_runs(j);
}

/*
 * Only a saga that waits for a signal is likely to be overtaken.  Others are mostly orders, whose
 * refunds must not wait, as are the sagas of events and jobs.  An inner saga follows its outer
 * saga.  A saga without an environment was begun before definitions had --parallel.
 */
bool is_rollback_superseded(const struct saga_journal *j)
{
	bool waits = false;
	struct saga_todo todo;

	for (size_t i = 0; i < j->def->count; i++)
		waits |= j->def->steps[i].run.signal != NULL;
	if (!waits || j->def->has_consumer || j->environment.len == 0)
		return false;
	saga_next(j->saga, evlog_clock_ns(j->store), &todo);
	return todo.action == SAGA_WRITE && todo.records[todo.count - 1].phase == SAGA_UNDO &&
	       could_replace_later_runs(j) && !has_outer_saga(j->store, j->id) &&
	       find_later_run(j, true, false);
}

enum saga_status find_listed_status(const struct saga_journal *j)
{
	return is_rollback_superseded(j) ? SAGA_STATUS_STUCK : saga_status_now(j->saga);
}
