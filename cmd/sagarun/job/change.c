/*
 * change: changes the priority or time of queued jobs, and keeps signals for them.
 *
 * The journal of a queued job has only its request.  A change therefore replaces the journal by one
 * with the new request, in one commit that fails if a worker has begun the job.  The request keeps
 * the job's place in the queue.
 *
 * The request also holds any signals that have arrived.  The worker that begins the job copies them
 * into the journal.
 */

#include "base/json/json_out.h"
#include "evlog/admin/origin.h"
#include "job/job.h"
#include "tool/out.h"

static void keep_queue_position(const struct saga_journal *j, struct job_request *r)
{
	const int64_t now_ns = evlog_clock_ns(j->store), due_ns = find_due_time(j);
	/* A journal that was read for a listing does not have j->keys. */
	const struct json_value keys = saga_find_member(buf_span(&j->job.text), "keys");

	/* A job that stays due keeps its waiting time, so that an alert about it stays too. */
	if (r->at_ns <= now_ns)
		r->at_ns = due_ns < now_ns ? due_ns : now_ns;
	r->order = journal_job_order(j);
	r->keys = (struct span){keys.p, keys.len};
}

void add_job_replacement(struct commit *c, const struct saga_journal *j, struct job_request r)
{
	struct job_submission job = {.id = j->id, .trace = j->job.trace};
	struct buf data = {0};
	struct err e;

	keep_queue_position(j, &r);
	job_request_encode(&data, &r);
	out_check_memory(&data);
	job.request = buf_span(&data);
	if (job_request_decode(job.request, &(struct job_request){0}, &e) < 0)
		tool_dief(TOOL_DATA, "'%s' is not changed: %s", j->id, e.msg);
	if (journal_add_removal(j, c, &e) < 0 || journal_add_submission(j->store, &job, c, &e) < 0)
		tool_fail(&e);
	buf_done(&data);
}

bool commit_job_changes(struct saga_store *store, struct commit *c)
{
	const bool is_done = saga_store_try_commit(store, c);

	saga_store_sync(store);
	return is_done;
}

/* ---- Signals. */

/* Adds a signal to a JSON array.  The buffer may be empty before the first signal. */
static void add_to_signal_array(struct buf *to, const struct saga_record *signal, struct span by)
{
	to->len = to->len > 2 ? to->len - 1 : 0;
	buf_add_str(to, to->len > 0 ? ",{" : "[{");
	json_add_optional(to, "name", signal->name);
	json_add_optional(to, "output", signal->output);
	json_add_optional(to, "by", by);
	buf_add_str(to, "}]");
	out_check_memory(to);
}

bool keep_signal_for_job(struct saga_store *store, struct saga_journal *j,
                         const struct saga_record *signal)
{
	struct job_signal earlier[JOB_SIGNALS_MAX];
	struct buf signals = {0};
	struct commit *c = new_store_commit();
	bool is_kept = false;

	while (!is_kept && saga_is_queued(j->saga)) {
		struct job_request r = j->job.request;

		if (r.command.len > 0)
			tool_dief(TOOL_NOINPUT, "no step waits for %.*s", (int)signal->name.len,
			          signal->name.p);
		if (job_list_signals(&r, earlier) == JOB_SIGNALS_MAX)
			tool_dief(TOOL_TEMPFAIL,
			          "the job is still queued, and already has %u signals; send the "
			          "signal after a worker has begun it",
			          JOB_SIGNALS_MAX);
		buf_clear(&signals);
		buf_add(&signals, r.signals.p, r.signals.len);
		add_to_signal_array(&signals, signal, get_operator_name());
		r.signals = buf_span(&signals);
		commit_clear(c);
		add_job_replacement(c, j, r);
		is_kept = commit_job_changes(store, c);
		if (!is_kept) {
			journal_rewind(j);
			read_existing_journal(j);
		}
	}
	buf_done(&signals);
	commit_free(c);
	return is_kept;
}

struct unused_signals {
	const struct saga_journal *ended;
	struct buf *array;
	size_t count;
};

static void note_unused_signal(void *arg, const struct saga_record *r)
{
	struct unused_signals *u = arg;
	const struct saga_journal *j = u->ended;
	bool is_used = false;

	if (r->kind != SAGA_SIGNALLED)
		return;
	for (size_t i = 0; i < j->def->count; i++)
		is_used |= j->saga->steps[i].is_confirmed &&
		           saga_step_awaits_signal(&j->def->steps[i], r->name);
	if (is_used)
		return;
	if (u->count++ < JOB_SIGNALS_MAX)
		add_to_signal_array(u->array, r, r->by);
	else
		tool_warn("'%s': dropping the signal %.*s, because the job has too many signals; "
		          "repeat it with 'sagarun signal'",
		          j->id, (int)r->name.len, r->name.p);
}

void put_unused_signals(struct buf *to, const struct saga_journal *j)
{
	struct unused_signals unused = {.ended = j, .array = to};
	struct saga_journal replay;
	bool has_signals = false;

	if (j->saga->begun_ns == 0)
		buf_add(to, j->job.request.signals.p, j->job.request.signals.len);
	out_check_memory(to);
	for (size_t i = 0; i < j->def->count; i++)
		has_signals |= j->saga->steps[i].signalled;
	if (!has_signals)
		return;
	journal_init(&replay, j->store, j->id);
	replay.on_record = note_unused_signal;
	replay.on_record_arg = &unused;
	read_saga_journal(&replay);
	journal_done(&replay);
}

bool check_job_origin(const struct saga_journal *j)
{
	if ((j->job.request.command.len == 0 && j->job.request.env.len == 0) ||
	    j->job.seq > evlog_untrusted_through(j->store))
		return true;
	tool_warn("'%s' has a command from a backup that other users may have written; "
	          "review 'sagarun status %s', and submit the command yourself",
	          j->id, j->id);
	return false;
}
