#include "manage/later_runs.h"

#include <string.h>

#include "store/feed.h"

#define EMPTY_RUN_RECORDS 2 /* A run such as `--recover -- true` only begins and ends. */

/* This search in the record SagaBegun saves reading the journals of other names. */
static bool may_be_run_of(const struct frame *begun, const struct saga_def *def)
{
	return memmem(begun->data.p, begun->data.len, def->name, strlen(def->name)) != NULL;
}

/* The search begins at the last step, because an operator's record does not make a run newer. */
bool report_later_run(const struct saga_journal *j, bool needs_steps)
{
	uint64_t last_step = 0;
	struct saga_journal later;
	struct job_feed feed;
	struct job_event ev;
	bool exists = false, is_unfinished = false;
	int ignored;

	for (size_t i = 0; i < j->def->count; i++)
		if (j->saga->steps[i].first_seq > last_step)
			last_step = j->saga->steps[i].first_seq;
	job_feed_open(&feed, j->store, last_step != 0 ? last_step : j->last_seq);
	while (!exists && job_feed_next(&feed, evlog_durable(j->store), &ev)) {
		if (ev.is_removal || ev.kind != SAGA_BEGUN || !may_be_run_of(&ev.frame, j->def) ||
		    !list_read_saga(&later, j->store, ev.id, &ignored))
			continue;
		is_unfinished =
		    !saga_has_ended(later.saga) && saga_def_has_registrations(later.def);
		exists = (later.saga->state == SAGA_COMMITTED || is_unfinished) &&
		         (!needs_steps || later.next - later.first > EMPTY_RUN_RECORDS) &&
		         strcmp(later.def->name, j->def->name) == 0 && !journal_is_job(&later);
		journal_done(&later);
	}
	job_feed_close(&feed);
	if (exists)
		tool_warn("the later run '%s' %s, so continuing or undoing this run may "
		          "replace its work",
		          ev.id, is_unfinished ? "is unfinished" : "has committed");
	return exists;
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
