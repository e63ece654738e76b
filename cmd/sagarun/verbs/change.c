/* change: the verb `change`, which changes the priority or time of queued jobs. */
#include <string.h>

#include "manage/bulk.h"
#include "os/wait.h"
#include "tool/out.h"
#include "verbs/verbs.h"

const struct opt change_options[] = {SCHEDULE_OPTIONS, SELECTION_OPTIONS, {0}};

struct job_change {
	struct saga_selection selection;
	struct job_schedule schedule;
	struct saga_store store;
	struct buf ids;
	size_t count;
	int status;
};

static void note_job_to_change(void *arg, struct saga_journal *j)
{
	struct job_change *c = arg;

	if (saga_is_queued(j->saga) || c->selection.has_ids)
		buf_add(&c->ids, j->id, strlen(j->id) + 1);
}

static void change_one_job(struct job_change *c, const char *id)
{
	struct saga_journal j;
	bool is_changed = false;

	read_saga(&j, c->store.log, id);
	while (!is_changed && saga_is_queued(j.saga)) {
		struct job_request r = j.job.request;

		if (!check_job_origin(&j)) {
			c->status = TOOL_NOPERM;
			break;
		}
		r.priority = c->schedule.has_priority ? c->schedule.priority : r.priority;
		r.at_ns = c->schedule.at_ns != 0 ? c->schedule.at_ns : r.at_ns;
		is_changed = replace_queued_job(&c->store, &j, r);
	}
	c->count += is_changed;
	if (!is_changed && !saga_is_queued(j.saga) && c->selection.has_ids) {
		tool_warn(
		    "'%s' is %s; only a queued job can be changed%s", id, saga_state_name(j.saga),
		    saga_has_ended(j.saga) ? "" : ", but 'sagarun retry' ends a step's pause");
		c->status = c->status != TOOL_OK ? c->status : TOOL_NO;
	}
	journal_done(&j);
}

int sagarun_change(struct opts *o)
{
	struct job_change c = {0};
	const char *store_url = NULL;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 's')
			store_url = o->arg;
		else if (!selection_parse_option(&c.selection, o, id))
			schedule_parse_option(&c.schedule, o, id);
	opts_need(o, !selection_has_conditions(&c.selection), -1, "ID");
	if (!c.schedule.has_priority && c.schedule.at_ns == 0)
		tool_usage("missing --priority, --in or --at");
	selection_add_operands(&c.selection, o, WAIT_FOREVER);
	saga_store_open(&c.store, store_url, false);
	saga_store_sync(&c.store);
	schedule_use_store_clock(&c.schedule, c.store.log);
	c.status = selection_each(&c.selection, &c.store, note_job_to_change, &c);
	out_check_memory(&c.ids);
	for (const char *id = NULL; span_next_name(buf_span(&c.ids), &id);)
		change_one_job(&c, id);
	buf_done(&c.ids);
	selection_done(&c.selection);
	saga_store_done(&c.store);
	return report_bulk_result(c.count, "changed", c.status);
}
