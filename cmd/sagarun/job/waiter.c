/*
 * waiter: waits for jobs, and prints their results.
 *
 * It reads each journal once, then follows the log, and reads a journal again only after a record
 * that may have ended the job or made it stuck.
 */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/deadline.h"
#include "base/json/json_out.h"
#include "evlog/store/remote.h"
#include "job/job.h"
#include "os/clock.h"
#include "os/wait.h"
#include "sagarun/definition/placeholder.h"
#include "sagarun/journal/journal_damage.h"
#include "tool/out.h"
#include "tool/progress.h"

#define POLL_MS         200
/* With many jobs, records are collected for this long instead of waking up for each of them. */
#define GATHER_MS       20
#define GATHER_JOBS_MIN 16u
#define WORKER_CHECK_NS (2 * CLOCK_NS_PER_SEC)

/* The states are ordered by how much they matter for the exit status. */
enum wait_state {
	WAIT_COMMITTED,
	WAIT_UNDONE,
	WAIT_STUCK,
	WAIT_PENDING,
	WAIT_DAMAGED,
	WAIT_MISSING
};
#define WAIT_STATES (WAIT_MISSING + 1)

struct waited_job {
	const char *id;
	enum wait_state state;
	bool must_read; /* The journal may show a new state. */
	/* The outcome in the log, or WAIT_MISSING.  It counts if the journal has been removed. */
	enum wait_state logged;
	bool has_output; /* The log has shown an output of the job. */
	/* The job prints nothing if it commits, as far as its journal and the log have shown. */
	bool is_silent;
	bool has_just_committed; /* Its newest record is the end of a committed job. */
	struct buf result;       /* The text to print for the job. */
};

struct waiter {
	struct saga_store *store;
	const struct wait_request *request;
	struct waited_job *jobs; /* The jobs in the order in which their results are printed. */
	struct waited_job **by_id;
	struct waited_job **unread; /* The jobs with must_read. */
	size_t count, unread_count, printed;
	size_t totals[WAIT_STATES];
	struct job_feed feed;
	struct lend_request lend;
	int64_t began_ns, check_ns;
};

static void set_wait_state(struct waiter *w, struct waited_job *job, enum wait_state state)
{
	w->totals[job->state]--;
	w->totals[state]++;
	job->state = state;
}

static enum wait_state find_wait_state(const struct saga_journal *j)
{
	struct saga *s = j->saga;
	struct saga_todo todo;

	saga_next(s, evlog_clock_ns(j->store), &todo);
	if (todo.action == SAGA_OVER)
		return s->state == SAGA_COMMITTED ? WAIT_COMMITTED : WAIT_UNDONE;
	return todo.action == SAGA_STUCK && todo.active == 0 ? WAIT_STUCK : WAIT_PENDING;
}

enum saga_outcome await_job_outcome(struct saga_journal *j, int64_t wait_ns)
{
	const int64_t deadline_ns = clock_mono_ns() + wait_ns;
	struct lend_request lend = {.fd = -1};
	char enclosing[SAGA_ID_MAX + 1];
	enum wait_state state;
	struct err e;

	find_enclosing_job(j->store, enclosing);
	while ((state = find_wait_state(j)) == WAIT_PENDING && clock_mono_ns() < deadline_ns) {
		const uint64_t seen = evlog_durable(j->store);
		const int n = journal_read(j, &e);

		if (n < 0)
			tool_fail(&e);
		if (enclosing[0] != '\0')
			lend_request_send(&lend, j->store, enclosing,
			                  (struct span){j->id, strlen(j->id) + 1});
		if (n == 0)
			(void)evlog_wait(j->store, seen, POLL_MS);
	}
	file_close_and_clear(&lend.fd);
	if (state == WAIT_PENDING)
		return SAGA_IS_WAITING;
	return state == WAIT_STUCK    ? SAGA_IS_STUCK
	       : state == WAIT_UNDONE ? SAGA_IS_UNDONE
	                              : SAGA_IS_COMMITTED;
}

/* ---- Results. */

struct job_reading {
	struct saga_journal journal;
	struct buf error; /* The last record that explains why the job is not committed. */
};

static void note_job_error(void *arg, const struct saga_record *r)
{
	struct job_reading *reading = arg;
	const struct saga *s = reading->journal.saga;
	const bool is_failure =
	    r->kind == SAGA_ENDED && r->result != SAGA_OK &&
	    (s->state == SAGA_FORWARD || s->steps[r->step].state == SAGA_STEP_STUCK);

	if (!is_failure && (r->kind != SAGA_UNDOING || r->step != SAGA_NO_STEP))
		return;
	buf_clear(&reading->error);
	describe_saga_record(&reading->error, s, r);
}

/* Returns the output of the last step that has an output, as JSON. */
static struct span find_job_output(const struct saga_journal *j)
{
	for (size_t i = j->def->count; i > 0 && j->saga->state == SAGA_COMMITTED; i--)
		if (j->outputs[i - 1].len > 0)
			return j->outputs[i - 1];
	return span_str("");
}

static void put_job_result(struct buf *to, const struct job_reading *r, bool json)
{
	const struct saga_journal *j = &r->journal;
	const struct span output = find_job_output(j);
	struct err e;
	int n = 0;

	if (json) {
		buf_add_char(to, '{');
		json_add_str(to, "id", j->id);
		json_add_str(to, "saga", j->def->name);
		json_add_str(to, "state", saga_state_name(j->saga));
		if (journal_is_job(j))
			put_job_members(to, j);
		json_add_optional(to, "output", output);
		if (j->saga->state != SAGA_COMMITTED && r->error.len > 0)
			json_add_span(to, "error", buf_span(&r->error));
		buf_add_str(to, "}\n");
		return;
	}
	/* The output of a plain job may not be UTF-8 text. */
	if (output.len > 0 && j->def->count == 1 && j->printed[0].len > 0)
		n = output_load_trimmed(&(struct output_ref){.journal = j}, to, &e);
	else if (output.len > 0)
		n = placeholder_put_member(to, output, span_str(""), &e);
	if (n < 0)
		tool_fail(&e);
	if (to->len > 0)
		buf_add_char(to, '\n');
}

static void report_failed_job(const struct job_reading *r, enum wait_state state)
{
	const struct saga_journal *j = &r->journal;
	const struct span error = buf_span(&r->error);
	struct buf text = {0};

	buf_printf(&text, "'%s' (%s", j->id, j->def->name);
	if (journal_is_job(j) &&
	    (j->job.request.params.len > 2 || j->job.request.command.len > 0)) {
		buf_add_char(&text, ' ');
		put_job_summary(&text, &j->job.request);
	}
	buf_printf(&text, ") %s",
	           state == WAIT_STUCK   ? "is stuck and needs an operator"
	           : j->job.is_cancelled ? "was cancelled"
	                                 : "failed");
	if (error.len > 0)
		buf_printf(&text, ": %.*s", (int)error.len, error.p);
	out_check_memory(&text);
	tool_warn("%.*s", (int)text.len, text.data);
	buf_done(&text);
}

/* Settles a job that has no readable journal.  *e is the error, or has the code 0. */
static void settle_unread_job(struct waiter *w, struct waited_job *job, const struct err *e)
{
	static const char *const words[WAIT_STATES] = {[WAIT_COMMITTED] = "committed",
	                                               [WAIT_UNDONE] = "undone",
	                                               [WAIT_DAMAGED] = "damaged",
	                                               [WAIT_MISSING] = "missing"};
	const bool is_damaged = journal_error_is_damage(e);

	if (!is_damaged && e->code != 0 && e->code != EVLOG_DELETED)
		tool_fail(e);
	set_wait_state(w, job, is_damaged ? WAIT_DAMAGED : job->logged);
	if (is_damaged)
		tool_warn("%s", e->msg);
	else if (job->state == WAIT_MISSING)
		tool_warn("there is no saga '%s'", job->id);
	else
		tool_warn("'%s' was %s, but has been removed before its result could be read",
		          job->id, words[job->state]);
	if (job->state == WAIT_COMMITTED && job->has_output)
		set_wait_state(w, job, WAIT_MISSING);
	if (w->request->json)
		buf_printf(&job->result, "{\"id\":\"%s\",\"state\":\"%s\"}\n", job->id,
		           words[job->state]);
}

void warn_of_server_outage(const struct err *why)
{
	progress_clear();
	tool_warn("retrying: %s", why->msg);
}

/* Lets the following reads wait for an unavailable server until the deadline, if there is one. */
static void limit_outage_wait(const struct waiter *w)
{
	const int64_t deadline_ns = w->request->deadline_ns;
	const int64_t left_ms = deadline_left_ns(deadline_ns, clock_mono_ns()) / CLOCK_NS_PER_MS;

	evlog_set_outage_policy(w->store->log, deadline_ns == WAIT_FOREVER ? -1 : left_ms,
	                        warn_of_server_outage);
}

/* Updates the state of a job.  Its result is kept if it has one, or if this is the last look. */
static void read_waited_job(struct waiter *w, struct waited_job *job, bool is_last)
{
	struct job_reading r = {0};
	struct err e = {0};
	int n;

	limit_outage_wait(w);
	journal_init(&r.journal, w->store->log, job->id);
	r.journal.on_record = note_job_error;
	r.journal.on_record_arg = &r;
	n = journal_read(&r.journal, &e);
	if (n < 0 || r.journal.def == NULL) {
		settle_unread_job(w, job, n < 0 ? &e : &(struct err){0});
	} else {
		set_wait_state(w, job, find_wait_state(&r.journal));
		job->is_silent = !w->request->json && r.journal.output_count == 0;
		if (job->state != WAIT_PENDING || is_last)
			put_job_result(&job->result, &r, w->request->json);
		if ((job->state == WAIT_UNDONE || job->state == WAIT_STUCK) && !w->request->quiet)
			report_failed_job(&r, job->state);
	}
	journal_done(&r.journal);
	buf_done(&r.error);
}

/* Prints the results in the order of the ids, so a result waits for those before it. */
static void print_ready_results(struct waiter *w, bool is_last)
{
	for (; w->printed < w->count; w->printed++) {
		struct waited_job *job = &w->jobs[w->printed];

		if (job->state == WAIT_PENDING && !is_last)
			break;
		if (job->state == WAIT_PENDING)
			read_waited_job(w, job, true);
		out_check_memory(&job->result);
		if (job->result.len > 0) {
			progress_clear();
			tool_show(job->result.data, job->result.len);
		}
		buf_done(&job->result);
	}
	tool_flush();
}

/* ---- Following the log. */

static int compare_waited_jobs(const void *a, const void *b)
{
	return strcmp((*(struct waited_job *const *)a)->id, (*(struct waited_job *const *)b)->id);
}

/* Returns the position in by_id of the first job with this id or a greater id. */
static size_t find_waited_job(const struct waiter *w, const char *id)
{
	size_t low = 0;

	for (size_t high = w->count; low < high;) {
		const size_t middle = low + (high - low) / 2;

		if (strcmp(w->by_id[middle]->id, id) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void note_job_event(struct waiter *w, struct waited_job *job, const struct job_event *ev)
{
	const bool is_end = !ev->is_removal && ev->kind == SAGA_FINISHED;

	if (is_end)
		job->logged =
		    span_is(saga_find_text(ev->frame.data, "outcome"), span_str("committed"))
			? WAIT_COMMITTED
			: WAIT_UNDONE;
	if (!ev->is_removal && ev->kind == SAGA_ENDED)
		job->has_output |= saga_find_member(ev->frame.data, "output").type != JSON_NONE;
	job->has_just_committed = is_end && job->logged == WAIT_COMMITTED;
	job->is_silent &= !job->has_output && !ev->is_removal && ev->kind != SAGA_SIGNALLED;
	if (!ev->is_removal && (ev->kind == SAGA_BEGUN || ev->kind == SAGA_STARTED))
		return;
	if (!job->must_read)
		w->unread[w->unread_count++] = job;
	job->must_read = true;
}

/* After a failover, the records that the feed has passed may be those of the waited jobs. */
static void reread_pending_jobs(struct waiter *w)
{
	job_feed_close(&w->feed);
	job_feed_open(&w->feed, w->store->log, evlog_durable(w->store->log));
	for (size_t i = 0; i < w->count; i++)
		if (w->jobs[i].state == WAIT_PENDING)
			read_waited_job(w, &w->jobs[i], false);
}

static void read_new_records(struct waiter *w)
{
	const uint64_t last = evlog_durable(w->store->log);
	struct job_event ev;

	while (job_feed_next(&w->feed, last, &ev))
		for (size_t i = find_waited_job(w, ev.id);
		     i < w->count && strcmp(w->by_id[i]->id, ev.id) == 0; i++)
			if (w->by_id[i]->state == WAIT_PENDING)
				note_job_event(w, w->by_id[i], &ev);
	for (size_t i = 0; i < w->unread_count; i++) {
		w->unread[i]->must_read = false;
		if (w->unread[i]->is_silent && w->unread[i]->has_just_committed)
			set_wait_state(w, w->unread[i], WAIT_COMMITTED);
		else
			read_waited_job(w, w->unread[i], false);
	}
	w->unread_count = 0;
	if (w->feed.has_lost_events)
		reread_pending_jobs(w);
}

/* Warns once if no worker takes the first pending job, since the wait might never end. */
static void check_for_worker(struct waiter *w)
{
	struct buf advice = {0};
	struct saga_journal j;
	int status;

	if (!saga_store_is_in_place(w->store))
		tool_dief(TOOL_NOINPUT, "the store '%s' has been removed or replaced",
		          evlog_path(w->store->log));
	if (w->check_ns > clock_mono_ns() ||
	    !list_read_saga(&j, w->store->log, w->jobs[w->printed].id, &status))
		return;
	w->check_ns = clock_mono_ns() + WORKER_CHECK_NS;
	put_delay_advice(&advice, w->store, &j);
	if (advice.len > 0) {
		if (!w->request->quiet)
			tool_warn("still waiting for '%s': %.*s", j.id, (int)advice.len,
			          advice.data);
		w->check_ns = INT64_MAX;
	}
	journal_done(&j);
	buf_done(&advice);
}

/* ---- The verb. */

static void open_waiter(struct waiter *w)
{
	const struct span ids = buf_span(&w->request->ids);

	out_check_memory(&w->request->ids);
	for (const char *id = NULL; span_next_name(ids, &id);)
		w->count++;
	w->jobs = tool_alloc(w->count + 1, sizeof(*w->jobs));
	w->by_id = tool_alloc(w->count + 1, sizeof(struct waited_job *));
	w->unread = tool_alloc(w->count + 1, sizeof(struct waited_job *));
	job_feed_open(&w->feed, w->store->log, evlog_durable(w->store->log));
	for (const char *id = NULL; span_next_name(ids, &id); w->totals[WAIT_PENDING]++) {
		struct waited_job *job = &w->jobs[w->totals[WAIT_PENDING]];

		*job = (struct waited_job){.id = id, .state = WAIT_PENDING, .logged = WAIT_MISSING};
		w->by_id[w->totals[WAIT_PENDING]] = job;
	}
	qsort(w->by_id, w->count, sizeof(struct waited_job *), compare_waited_jobs);
	for (size_t i = 0; i < w->count; i++)
		read_waited_job(w, &w->jobs[i], false);
	w->began_ns = clock_mono_ns();
	w->check_ns = w->began_ns + WORKER_CHECK_NS;
}

static int close_waiter(struct waiter *w)
{
	static const int statuses[WAIT_STATES] = {
	    [WAIT_COMMITTED] = TOOL_OK,  [WAIT_UNDONE] = TOOL_NO,
	    [WAIT_STUCK] = STATUS_STUCK, [WAIT_PENDING] = STATUS_SUSPENDED,
	    [WAIT_DAMAGED] = TOOL_IOERR, [WAIT_MISSING] = TOOL_NOINPUT};
	enum wait_state worst = WAIT_MISSING;

	progress_clear();
	if (w->totals[WAIT_PENDING] > 0 && !w->request->quiet)
		tool_warn(
		    "the time limit has passed; unfinished jobs (%zu of %zu) stay in the queue",
		    w->totals[WAIT_PENDING], w->count);
	while (worst > WAIT_COMMITTED && w->totals[worst] == 0)
		worst--;
	job_feed_close(&w->feed);
	file_close_and_clear(&w->lend.fd);
	free(w->jobs);
	free(w->by_id);
	free(w->unread);
	return statuses[worst];
}

/* Offers the slot of the enclosing job.  Returns the longest time until the next call. */
static int64_t offer_own_slot(struct waiter *w)
{
	if (w->request->job[0] == '\0')
		return POLL_MS;
	lend_request_send(&w->lend, w->store->log, w->request->job, buf_span(&w->request->ids));
	return w->lend.fd < 0 && clock_mono_ns() - w->began_ns < CLOCK_NS_PER_SEC ? LEND_DELAY_MS
	                                                                          : POLL_MS;
}

int wait_for_jobs(struct saga_store *store, const struct wait_request *request)
{
	struct waiter w = {.store = store, .request = request, .lend.fd = -1};
	struct err ignored;

	open_waiter(&w);
	progress_begin("wait", "jobs", w.count);
	for (;;) {
		const int64_t left_ms = (request->deadline_ns - clock_mono_ns()) / CLOCK_NS_PER_MS;
		int64_t poll_ms;

		limit_outage_wait(&w);
		print_ready_results(&w, left_ms <= 0);
		if (w.printed == w.count)
			return close_waiter(&w);
		progress_step(w.count - w.totals[WAIT_PENDING]);
		check_for_worker(&w);
		poll_ms = offer_own_slot(&w);
		if (w.totals[WAIT_PENDING] >= GATHER_JOBS_MIN)
			(void)wait_ready(NULL, 0, wait_deadline_ms(GATHER_MS), &ignored);
		(void)evlog_wait(store->log, w.feed.position,
		                 left_ms < poll_ms ? left_ms : poll_ms);
		read_new_records(&w);
	}
}
