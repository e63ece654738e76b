/* status: the verb `status`, which shows the state of a saga and its steps. */
#include <unistd.h>

#include "base/json/json.h"
#include "base/json/json_out.h"
#include "base/printable.h"
#include "base/text.h"
#include "manage/later_runs.h"
#include "manage/report.h"
#include "manage/stalled.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "verbs/verbs.h"

static const char *step_state_name(const struct saga_step *st)
{
	static const char *const words[][SAGA_PHASES] = {
	    [SAGA_STEP_IDLE] = {"-", "-", "-"},
	    [SAGA_STEP_ACTIVE] = {"running", "checking", "undoing"},
	    [SAGA_STEP_SCHEDULED] = {"waits to run", "waits to be checked", "waits to be undone"},
	    [SAGA_STEP_WAITING] = {"waits", "waits", "waits"},
	    [SAGA_STEP_DONE] = {"done", "done", "done"},
	    [SAGA_STEP_FAILED] = {"failed", "failed", "failed"},
	    [SAGA_STEP_SKIPPED] = {"left out", "left out", "left out"},
	    [SAGA_STEP_STUCK] = {"stuck", "stuck", "stuck undoing"},
	    [SAGA_STEP_UNDONE] = {"undone", "undone", "undone"},
	};

	return words[st->state][st->phase];
}

static bool awaits_signal(const struct saga_journal *j, size_t i)
{
	return j->saga->steps[i].state == SAGA_STEP_WAITING && !j->saga->steps[i].signalled &&
	       j->def->steps[i].run.signal != NULL;
}

/*
 * Returns the last message of a step, or else the command that sends the signal it is waiting for.
 * The caller frees the buffer.
 */
static struct buf step_status_message(const struct saga_journal *j, size_t i)
{
	struct buf message = {0};
	struct err ignored;

	if (j->steps[i].message.len > 1)
		(void)json_unescape(&message, j->steps[i].message.p + 1,
		                    j->steps[i].message.len - 2, &ignored);
	message.len = printable_replace(message.data, message.len, ' ');
	if (message.len == 0 && awaits_signal(j, i))
		buf_printf(&message, "sagarun signal %s %s", j->id, j->def->steps[i].run.signal);
	return message;
}

static void print_step_status_line(const struct saga_journal *j, size_t i)
{
	const struct saga_step *st = &j->saga->steps[i];
	char time[TEXT_TIME_LEN + 1] = "";
	struct buf message = step_status_message(j, i);

	if (st->since_ns > 0)
		text_put_time(time, st->since_ns);
	tool_printf("%-20s %-20s %5u%s%s%s%.*s\n", j->def->steps[i].name, step_state_name(st),
	            st->attempts[SAGA_RUN] - st->withheld[SAGA_RUN], st->since_ns > 0 ? "  " : "",
	            time, message.len > 0 ? "  " : "", (int)message.len, message.data);
	buf_done(&message);
}

/* Prints the commands that can resolve each stuck step; see saga_check_verdict(). */
static void print_operator_hints(const struct saga_journal *j)
{
	for (size_t i = 0; i < j->def->count; i++) {
		const struct saga_step *st = &j->saga->steps[i];

		if (st->state == SAGA_STEP_STUCK)
			tool_printf(
			    "sagarun retry %s %s --why TEXT (or, instead of retry: done, skip%s)\n",
			    j->id, j->def->steps[i].name,
			    st->phase == SAGA_UNDO || j->saga->pivot_done ? "" : ", fail");
	}
}

static void print_step_status_json(const struct saga_journal *j, size_t i)
{
	const struct saga_step *st = &j->saga->steps[i];
	struct buf row = {0};

	json_row_str(&row, "step", j->def->steps[i].name);
	json_row_str(&row, "state", step_state_name(st));
	json_row_number(&row, "attempts", st->attempts[SAGA_RUN] - st->withheld[SAGA_RUN]);
	if (st->since_ns > 0)
		json_row_time(&row, "since", st->since_ns);
	if (awaits_signal(j, i))
		json_row_str(&row, "signal", j->def->steps[i].run.signal);
	json_add_optional(&row, "output", j->outputs[i]);
	json_add_optional(&row, "said", j->steps[i].message);
	json_row_print(&row);
}

/* Prints what a job was submitted with, its worker, and why it does not continue. */
static void print_job_status(struct saga_store *store, const struct saga_journal *j)
{
	const struct job_request *r = &j->job.request;
	struct stall_view stalls = {.store = store};
	struct job_signal signals[JOB_SIGNALS_MAX];
	struct buf advice = {0};
	char time[TEXT_TIME_LEN + 1] = "";
	struct buf b = {0};

	buf_printf(&b, "job: %s ", r->name);
	put_job_summary(&b, r);
	if (b.len > 0 && b.data[b.len - 1] == ' ')
		b.len--;
	if (r->priority != 0)
		buf_printf(&b, "\npriority: %d", r->priority);
	if (r->tags.len > 0)
		buf_printf(&b, "\ntags: %.*s", (int)r->tags.len, r->tags.p);
	text_put_time(time, r->at_ns);
	if (r->at_ns != 0)
		buf_printf(&b, "\nnot before: %s", time);
	if (j->job.worker[0] != '\0')
		buf_printf(&b, "\nworker: %s", j->job.worker);
	for (size_t i = 0, count = saga_is_queued(j->saga) ? job_list_signals(r, signals) : 0;
	     i < count; i++) {
		buf_add_str(&b, "\nkept signal: ");
		printable_add(&b, signals[i].name.p, signals[i].name.len);
	}
	put_delay_advice(&advice, store, j);
	if (advice.len > 0)
		buf_printf(&b, "\n%.*s", (int)advice.len, advice.data);
	else if (saga_stalled_since(&stalls, j) != 0)
		buf_add_str(&b, "\nits workers make no progress; look for a step that hangs with "
		                "'sagarun list --state running'");
	out_line(&b, '\n');
	buf_done(&b);
	buf_done(&advice);
	stall_view_done(&stalls);
}

static void print_saga_status(struct saga_store *store, const struct saga_journal *j)
{

	tool_printf("%s %s: %s\n", j->def->name, j->id,
	            j->saga->is_dismissed ? "dismissed" : saga_status_words[find_listed_status(j)]);
	if (journal_is_job(j))
		print_job_status(store, j);
	if (tool_is_terminal(STDOUT_FILENO) && j->def->count > 0)
		tool_printf("%-20s %-17s %s  %s\n", "STEP", "STATE", "ATTEMPTS", "SINCE");
	for (size_t i = 0; i < j->def->count; i++)
		print_step_status_line(j, i);
	print_operator_hints(j);
	if (is_rollback_superseded(j))
		tool_printf(SUPERSEDED_ADVICE " %s'\n", j->id);
	tool_flush();
	if (j->def->script && saga_status_now(j->saga) == SAGA_STATUS_STUCK)
		advise_on_unfinished_run(store, j);
}

int sagarun_status(struct opts *o)
{
	struct saga_journal j;
	struct saga_store store;

	(void)next_verb_option(o);
	opts_need(o, 1, 1, "ID");
	saga_store_open(&store, false);
	read_saga(&j, store.log, expand_saga_id(store.log, o->operands[0]));
	for (size_t i = 0; o->json && i < j.def->count; i++)
		print_step_status_json(&j, i);
	if (!o->json)
		print_saga_status(&store, &j);
	journal_done(&j);
	saga_store_done(&store);
	return TOOL_OK;
}
