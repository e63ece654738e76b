/* control: writes an operator's records, and cancels the work that a cancelled job has started. */
#include <errno.h>
#include <string.h>

#include "base/json/json_out.h"
#include "saga/saga.h"
#include "store/feed.h"
#include "tool/out.h"

static int check_operator_record(const struct saga_journal *j, const struct saga_record *r,
                                 struct err *e)
{
	const struct saga *s = j->saga;

	if (r->kind == SAGA_FINISHED)
		return saga_has_ended(s) ? err_set(e, EINVAL, "the saga has already ended") : 0;
	if (r->kind == SAGA_UNDOING)
		return saga_check_abort(s, e);
	if (r->kind == SAGA_SIGNALLED && saga_check_signal(s, r->name, e) < 0)
		return -1;
	if (r->kind == SAGA_SIGNALLED)
		return saga_signal_is_late(s, r->name, evlog_clock_ns(j->store))
		           ? err_set(e, ETIMEDOUT,
		                     "too late: the wait for the signal %.*s has timed out",
		                     (int)r->name.len, r->name.p)
		           : 0;
	return saga_check_verdict(s, r->step, r->verdict, e);
}

/* A saga can commit between two tries, and only `undo` may then roll it back. */
static int try_record_unless_committed(struct saga_journal *j, struct saga_record r,
                                       const char *why, bool may_be_committed, struct err *refusal)
{
	struct buf message = {0};
	struct err e;
	int n = 0;

	if (why != NULL)
		json_out_string(&message, why, strlen(why));
	r.message = buf_span(&message);
	r.by = get_operator_name();
	while (n == 0 && check_operator_record(j, &r, refusal) == 0) {
		if (j->saga->state == SAGA_COMMITTED && !may_be_committed) {
			err_set(refusal, EINVAL, "it has already succeeded");
			break;
		}
		n = saga_is_queued(j->saga) ? journal_cancel_queued(j, &r, &e)
		                            : journal_append_and_sync(j, &r, 1, &e);
		if (n == 0 && journal_read(j, &e) < 0)
			n = -1;
	}
	if (n < 0)
		tool_fail(&e);
	buf_done(&message);
	return n > 0 ? 0 : -1;
}

int try_operator_record(struct saga_journal *j, struct saga_record r, const char *why,
                        struct err *refusal)
{
	return try_record_unless_committed(j, r, why, false, refusal);
}

[[noreturn]] void exit_after_refusal(const struct saga_journal *j, struct err *e)
{
	if (j->saga->state != SAGA_FORWARD)
		err_wrap(e, "'%s' is %s", j->id, saga_state_name(j->saga));
	tool_die(e->code == ENOENT ? TOOL_NOINPUT : e->code == EAGAIN ? TOOL_TEMPFAIL : TOOL_NO, e);
}

void write_operator_record(struct saga_journal *j, struct saga_record r, const char *why)
{
	struct err e;

	if (try_record_unless_committed(j, r, why, true, &e) < 0)
		exit_after_refusal(j, &e);
}

/* Returns true if the step is being stopped or was cut short, and its undo has not started. */
static bool is_step_interrupted(const struct saga *s, size_t i)
{
	const struct saga_step *st = &s->steps[i];

	if (saga_step_is_settled(s, i) || st->phase == SAGA_UNDO)
		return false;
	return st->state == SAGA_STEP_ACTIVE ? !s->def->steps[i].once
	                                     : st->maybe_done || st->was_cut_short;
}

static bool is_begun_by_job(const struct job_event *ev, const char *job, uint64_t from)
{
	struct job_request request;
	struct err ignored;

	if (!span_is(saga_find_text(ev->frame.data, "parent"), span_str(job)))
		return false;
	return ev->kind == SAGA_BEGUN ||
	       (job_request_decode(ev->frame.data, &request, &ignored) == 0 &&
	        (request.order == 0 || request.order > from));
}

void list_job_parts(struct buf *ids, const struct saga_journal *j, enum saga_record_kind first)
{
	const uint64_t end = evlog_durable(j->store);
	uint64_t from = end;
	struct job_feed feed;
	struct job_event ev;

	for (size_t i = 0; journal_is_job(j) && i < j->def->count; i++)
		if (is_step_interrupted(j->saga, i) && j->saga->steps[i].first_seq < from)
			from = j->saga->steps[i].first_seq;
	if (from == end)
		return;
	job_feed_open(&feed, j->store, from);
	while (job_feed_next(&feed, end, &ev))
		if (!ev.is_removal && ev.kind == first && is_begun_by_job(&ev, j->id, from))
			buf_add(ids, ev.id, strlen(ev.id) + 1);
	job_feed_close(&feed);
	out_check_memory(ids);
}

static const struct saga_record undoing = {.kind = SAGA_UNDOING, .step = SAGA_NO_STEP};

struct job_parts cancel_job_parts(const struct saga_journal *j, const char *why)
{
	struct job_parts parts = {0};
	struct buf ids = {0};

	list_job_parts(&ids, j, SAGA_SUBMITTED);
	for (size_t at = 0; at < ids.len; at += strlen(ids.data + at) + 1) {
		struct saga_journal part;
		struct saga_todo todo;
		int ignored;

		if (!list_read_saga(&part, j->store, ids.data + at, &ignored))
			continue;
		if (journal_is_job(&part) && part.saga->state == SAGA_FORWARD)
			(void)try_operator_record(&part, undoing, why, &(struct err){0});
		if (part.saga->state == SAGA_ROLLING_BACK) {
			saga_next(part.saga, evlog_clock_ns(j->store), &todo);
			parts.running += todo.active > 0;
			list_job_parts(&ids, &part, SAGA_SUBMITTED);
		}
		parts.kept +=
		    part.saga->state == SAGA_FORWARD || part.saga->state == SAGA_COMMITTED;
		journal_done(&part);
	}
	buf_done(&ids);
	return parts;
}

int try_to_abort_saga(struct saga_journal *j, const char *why, bool may_be_committed,
                      struct err *refusal)
{
	size_t left;

	if (try_record_unless_committed(j, undoing, why, may_be_committed, refusal) < 0)
		return -1;
	left = cancel_job_parts(j, why).kept;
	if (left > 0)
		tool_warn("'%s' has submitted jobs that are committed or past their pivot (%zu); "
		          "they are not rolled back",
		          j->id, left);
	return 0;
}

void try_to_abort_run(struct saga_journal *j, const char *why, bool is_interrupted)
{
	struct saga_record r = undoing;

	r.is_interrupted = is_interrupted;
	(void)try_operator_record(j, r, why, &(struct err){0});
}
