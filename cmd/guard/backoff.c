/*
 * backoff: the guard that retries a command until it succeeds.
 *
 * The decision to retry and the delay come from guard/retry.h.  This file runs the attempts, gives
 * each the same input (input.c), and holds back the output of each attempt until it is known
 * whether that attempt is the last (output.c).
 */
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "backoff.h"
#include "base/container_of.h"
#include "base/count.h"
#include "net/client/remote.h"
#include "os/clock.h"
#include "os/proc/command.h"
#include "os/proc/leftover_query.h"
#include "tool/ci.h"
#include "tool/out.h"

#define LEFTOVER_POLL_NS (20 * CLOCK_NS_PER_MS)

#define LAST_ERROR_MAX (1 << 20)

struct retry_loop {
	struct chain *c;
	const struct backoff_link *b;
	struct retry_state state;
	struct retry_input in;
	struct err input_loss; /* The reason for RETRY_NO_INPUT. */
	struct relay out;      /* Holds the output of the current attempt while it is open. */
	/*
	 * The output of the last attempt that ran, which is shown if guards refuse all later
	 * attempts.
	 */
	struct relay earlier;
	char first_error[ERROR_TAIL_SIZE];
	bool has_other_error; /* The latest attempt that ran is not known to repeat first_error. */
	struct retry_after_file after;
	int64_t asked_ns; /* The delay that the last attempt has asked for, or 0. */
};

/* ---- The command of --between, which runs after a failed attempt */

/*
 * The shell gives up our standard input and output, so that it neither consumes the input of the
 * next attempt nor adds to the command's result.
 */
static void run_between_shell(struct chain *c, const char *string, uint32_t attempt, int status,
                              struct guard_result *ret)
{
	const bool has_stderr = relay_target_of(STDERR_FILENO) != RELAY_TO_CLOSED;
	struct chain_alarm *alarms = c->alarms;
	const uint32_t outer_attempt = c->attempt;
	struct buf script = {0};

	buf_printf(&script, "exec </dev/null >%s; export BACKOFF_STATUS=%d; %s%c",
	           has_stderr ? "&2" : "/dev/null", status, string, '\0');
	out_check_memory(&script);
	c->attempt = attempt;
	c->alarms = NULL; /* The alarms measure the guarded command. */
	chain_run_fallback(c, script.data, ret);
	c->alarms = alarms;
	c->attempt = outer_attempt;
	buf_done(&script);
}

/*
 * Runs the command of --between after an attempt has failed with *end.  Returns true if it has
 * succeeded, and otherwise records the reason in *end.
 */
static bool run_between_command(struct chain *c, const struct backoff_link *b, uint32_t attempt,
                                struct guard_result *end)
{
	struct guard_result shell;

	run_between_shell(c, b->between, attempt, end->status, &shell);
	if (shell.stopped && shell.signal != 0) {
		guard_result_set_stopped(end, shell.signal);
	} else if (shell.stopped) {
		end->stopped = true;
	} else if (shell.timed_out) {
		end->ran = false; /* deadline must not report that it has ended the attempt. */
		guard_result_set_timeout(end);
		guard_result_set_message(end, b->link.name,
		                         "the deadline has passed while --between was running");
	} else if (!shell.ran) {
		guard_result_set_message(end, b->link.name, "--between: %s", shell.why);
	} else if (shell.status != 0) {
		guard_result_set_message(end, b->link.name,
		                         "attempt %u has failed with exit status %d, and is not "
		                         "retried because --between has failed with exit status %d",
		                         attempt, end->status, shell.status);
	}
	return shell.status == 0 && !shell.stopped;
}

/* ---- The attempts */

/*
 * Chooses how to relay one output stream of an attempt.  Output to a terminal is not held back,
 * because the user must see prompts and progress.
 */
static enum relay_mode choose_attempt_relay_mode(const struct backoff_link *b, int fd)
{
	const enum relay_target target = relay_target_of(fd);

	if (target == RELAY_TO_CLOSED)
		return RELAY_OFF;
	if (target != RELAY_TO_TERMINAL && !b->shows_all)
		return RELAY_HOLD;
	return b->rules.on_output ? RELAY_KEEP : RELAY_OFF;
}

/*
 * Keeps a copy of the error output while passing it on.  The output of the last attempt is not held
 * back, but if that attempt is the only retry, its error must be compared with the first error.
 */
static int keep_error_output(struct relay *r, struct err *e)
{
	r->keep_max = LAST_ERROR_MAX;
	r->stream[RELAY_ERR].mode = RELAY_KEEP;
	if (relay_is_same_target(r->stream[RELAY_OUT].to, r->stream[RELAY_ERR].to))
		r->stream[RELAY_OUT].mode = RELAY_KEEP;
	return relay_open(r, e);
}

static int prepare_attempt_streams(struct retry_loop *t, struct err *e)
{
	if (retry_input_begin(&t->in, t->state.tries > 0, e) < 0)
		return -1;
	t->out = chain_new_relay(t->c);
	if (retry_is_last(&t->state, &t->b->rules))
		return t->state.tries == 1 && t->first_error[0] != '\0'
		           ? keep_error_output(&t->out, e)
		           : 0;
	for (size_t i = 0; i < RELAY_STREAMS; i++)
		t->out.stream[i].mode = choose_attempt_relay_mode(t->b, t->out.stream[i].to);
	return relay_open(&t->out, e);
}

/*
 * Returns true, and warns, if the output was too large or could not be held back.  Output that was
 * passed on cannot be taken back, so a retry would duplicate it.
 */
static bool attempt_output_overflowed(const struct retry_loop *t, const struct guard_result *end)
{
	const struct err *why = &t->out.overflow;

	if (why->code != 0 && why->code != EPIPE && end->status != 0)
		tool_warn("'%s' is not retried, because its output could not be kept: %s",
		          t->c->command[0], why->msg);
	return why->code != 0;
}

static int run_backoff_attempt(struct retry_loop *t, struct guard_result *ret,
                               struct retry_end *ret_end, struct err *e)
{
	struct chain *c = t->c;
	const struct chain saved = *c;
	const bool is_last = retry_is_last(&t->state, &t->b->rules);
	bool is_final;
	int match = 0;

	if (prepare_attempt_streams(t, e) < 0)
		return -1;
	c->attempt = t->state.tries + 1;
	if (t->b->between != NULL)
		c->attempt_id = t->b->attempt_id;
	c->in = t->in.fd;
	c->pipes = t->in.pipes;
	c->pipe_count = t->in.pipe_count;
	if (t->b->reads_retry_after)
		retry_after_open(&t->after);
	chain_run_with_relay(c, &t->b->link, &t->out, ret);
	if (t->b->reads_retry_after)
		t->asked_ns = retry_after_close(&t->after);
	c->attempt = saved.attempt;
	c->attempt_id = saved.attempt_id;
	c->in = saved.in;
	c->pipe_count = 0;
	retry_input_end(&t->in);
	is_final = (!is_last && attempt_output_overflowed(t, ret)) || ret->has_lost_reader ||
	           (!ret->ran && !ret->refused);
	if (t->b->rules.on_output && ret->status != 0 && !is_final && !is_last)
		match = chain_search_output(c, &t->out, &t->b->patterns, ret, e);
	*ret_end = (struct retry_end){.status = ret->status,
	                              .by_signal = ret->signal != 0,
	                              .is_final = is_final || ret->stopped,
	                              .has_match = match > 0,
	                              .wait_ns = ret->wait_ns,
	                              .asked_ns = t->asked_ns};
	return match < 0 ? -1 : 0;
}

static void count_attempt(const struct retry_end *end)
{
	static const struct metric_name tries = {"backoff_tries_total",
	                                         "Attempts that have finished."};

	metrics_add(&tries, 1,
	            (const char *[]){"outcome", end->status == 0 ? "ok" : "failed", NULL});
}

static void count_giving_up(enum retry_decision decision)
{
	static const struct metric_name given_up = {
	    "backoff_given_up_total", "Commands that backoff has given up on, by reason."};
	static const char *const reasons[] = {
	    [RETRY_NOT_RETRYABLE] = "status", [RETRY_NO_TRIES] = "tries",
	    [RETRY_NO_TIME] = "time",         [RETRY_ASKED_TOO_LONG] = "time",
	    [RETRY_NO_BUDGET] = "budget",     [RETRY_BETWEEN_FAILED] = "between",
	    [RETRY_NO_INPUT] = "input"};

	if (decision != RETRY_DONE)
		metrics_add(&given_up, 1, (const char *[]){"reason", reasons[decision], NULL});
}

static enum retry_decision decide_on_retry(struct retry_loop *t, const struct retry_end *end,
                                           int64_t *ret_pause_ns)
{
	const bool has_budget = t->b->budget.name[0] != '\0';
	struct retry_time at = {.now_ns = clock_boot_ns(),
	                        .random = end->status != 0 ? remote_random() : 0};
	enum retry_decision decision;

	at.end_ns = chain_end_ns(t->c, at.now_ns);
	decision = retry_decide(&t->state, &t->b->rules, end, &at, ret_pause_ns);
	if (decision == RETRY_AGAIN && retry_input_check(&t->in, &t->input_loss) < 0)
		decision = RETRY_NO_INPUT;
	if (decision == RETRY_AGAIN && has_budget && !use_budget(t->c, &t->b->budget, false))
		decision = RETRY_NO_BUDGET;
	if (decision == RETRY_AGAIN)
		ci_note_command_status(end->status,
		                       MIN(at.end_ns - at.now_ns,
		                           t->b->rules.for_ns - (at.now_ns - t->state.from_ns)));
	return decision;
}

/*
 * Stops the processes that a failed attempt has left, which would run beside the retry, and waits
 * for those of another user.  Returns false if the deadline ends that wait.
 */
static bool stop_leftover_processes(struct chain *c, struct guard_result *ret)
{
	struct buf names = {0};
	struct err ignored;
	int signal = 0;

	if (!ret->ran || !command_has_leftovers(&c->last))
		return true;
	leftover_put_labels(&names, &c->last.proc.leftovers.found);
	tool_warn("stopping %.*s before the retry", (int)names.len, names.data);
	buf_done(&names);
	if (!ret->timed_out)
		(void)command_stop(&c->last, &ignored);
	while (signal <= 0 && proc_find_leftovers(&c->last.proc)) {
		if (chain_left_ns(c) <= 0)
			return false;
		signal = chain_pause(c, LEFTOVER_POLL_NS, &ignored);
	}
	if (signal > 0 || (signal = c->last.stop_request) != 0)
		guard_result_set_stopped(ret, signal);
	return true;
}

/* Runs the command of --between, which may use up the time for the retry. */
static enum retry_decision prepare_retry(const struct retry_loop *t, int64_t pause_ns,
                                         struct guard_result *ret)
{
	struct retry_time at = {0};

	/* A service that --between has started has the chain's mark too, and must be spared. */
	if (t->b->between != NULL)
		t->c->last.proc.mark = NULL;
	if (!stop_leftover_processes(t->c, ret))
		return RETRY_NO_TIME;
	if (t->b->between == NULL || !ret->ran)
		return RETRY_AGAIN;
	if (!run_between_command(t->c, t->b, t->state.tries, ret))
		return RETRY_BETWEEN_FAILED;
	at.now_ns = clock_boot_ns();
	at.end_ns = chain_end_ns(t->c, at.now_ns);
	return retry_has_time(&t->state, &t->b->rules, &at, pause_ns) ? RETRY_AGAIN : RETRY_NO_TIME;
}

/*
 * Returns the name of the command for messages, skipping shoal's own wrappers.  In `backoff --
 * tally time X -- job`, it is the job that has failed, and not tally.
 */
static const char *innermost_command_name(char *const *words)
{
	static const char *const wrappers[] = {"dcache", "jlog", "span", "tally", "vigil"};
	const char *name = *words;

	for (; words[0] != NULL && words[1] != NULL; words++) {
		bool is_wrapper;

		if (strcmp(*words, "--") != 0)
			continue;
		is_wrapper = find_guard_spec(name) != NULL;
		for (size_t i = 0; i < COUNT(wrappers); i++)
			is_wrapper |= strcmp(name, wrappers[i]) == 0;
		if (!is_wrapper)
			break;
		name = words[1];
	}
	return name;
}

/*
 * Counts the final decision, and sets the message that explains why backoff gave up.  If only one
 * attempt was allowed, the exit status is explanation enough.
 */
static void record_final_decision(const struct retry_loop *t, enum retry_decision decision,
                                  struct guard_result *ret)
{
	const char *command = innermost_command_name(t->c->command);
	const char *name = t->b->link.name;
	uint32_t tries = t->state.tries;
	struct err why = {0};

	count_giving_up(decision);
	/* The refusing guard has already set a message with the reason and the time to wait. */
	if (ret->refused)
		return;
	if (decision == RETRY_NO_TRIES && tries > 1)
		guard_result_set_message(
		    ret, name, "'%s' has failed %u times, the last time with exit status %d",
		    command, tries, ret->status);
	if (decision == RETRY_NO_INPUT)
		err_set(&why, EIO, "is not retried because its input could not be kept: %s",
		        t->input_loss.msg);
	if (decision == RETRY_NO_BUDGET)
		err_set(&why, EBUSY, "the budget '%s' has no retries left", t->b->budget.name);
	if (decision == RETRY_ASKED_TOO_LONG)
		err_set(&why, ETIME, "asks for a pause of %jd s, more than --retry-after allows",
		        (intmax_t)((t->asked_ns - 1) / CLOCK_NS_PER_SEC + 1));
	if (decision == RETRY_NO_TIME)
		err_set(&why, ETIME, "there is no time for a retry");
	if (why.code != 0)
		guard_result_set_message(
		    ret, name, "'%s' has failed with exit status %d on attempt %u, and %s", command,
		    ret->status, tries, why.msg);
}

static void write_retry_status(const struct retry_loop *t, const struct guard_result *end,
                               int64_t pause_ns)
{
	struct status *st = &t->c->status;

	status_begin(st, "again");
	status_u64(st, "try", t->state.tries);
	status_u64(st, "status", (uint64_t)end->status);
	status_u64(st, "pause_ms", (uint64_t)(pause_ns / CLOCK_NS_PER_MS));
	chain_write_status(t->c);
}

static void discard_attempt_output(struct relay *r)
{
	relay_discard(r);
	relay_close(r);
}

/*
 * The last allowed attempt is not held back, so it is assumed to fail like the previous retry, if
 * there was a previous retry.
 */
static void compare_with_first_error(struct retry_loop *t)
{
	char error[ERROR_TAIL_SIZE];

	if (t->state.tries == 0) {
		read_error_tail(&t->out, true, t->first_error);
	} else if (t->out.is_open) {
		read_error_tail(&t->out, false, error);
		t->has_other_error = strcmp(error, t->first_error) != 0;
	}
}

/* A later error, such as "File exists", is often only a result of the first error. */
static void print_first_error(const struct retry_loop *t)
{
	tool_set_name(t->b->link.name);
	for (struct span rest = span_str(t->first_error); rest.len > 0;) {
		const struct span line = span_cut(&rest, '\n');
		const bool has_return = line.len > 0 && line.p[line.len - 1] == '\r';

		tool_warn("attempt 1: %.*s", (int)line.len - has_return, line.p);
	}
}

static int retry_until_done(struct retry_loop *t, struct guard_result *ret, struct err *e)
{
	for (;;) {
		enum retry_decision decision;
		struct retry_end end;
		int64_t pause_ns = 0;
		int signal;

		if (run_backoff_attempt(t, ret, &end, e) < 0)
			return -1;
		if (ret->ran) {
			discard_attempt_output(&t->earlier);
			compare_with_first_error(t);
		}
		decision = decide_on_retry(t, &end, &pause_ns);
		if (decision == RETRY_AGAIN && t->b->shows_all)
			chain_flush_output(t->c, &t->out, ret);
		if (decision == RETRY_AGAIN && !ret->stopped && !ret->is_output_late)
			decision = prepare_retry(t, pause_ns, ret);
		count_attempt(&end);
		if (decision != RETRY_AGAIN) {
			record_final_decision(t, decision, ret);
			return 0;
		}
		if (ret->stopped || ret->is_output_late)
			return 0;
		write_retry_status(t, ret, pause_ns);
		signal = chain_pause(t->c, pause_ns, e);
		if (signal > 0)
			guard_result_set_stopped(ret, signal);
		if (signal != 0)
			return signal < 0 ? -1 : 0;
		if (ret->ran) {
			t->earlier = t->out;
			t->out = (struct relay){0};
		}
		discard_attempt_output(&t->out);
	}
}

void run_backoff(struct chain *c, struct chain_link *l, struct guard_result *ret)
{
	const struct backoff_link *b = container_of(l, struct backoff_link, link);
	struct retry_loop t = {.c = c, .b = b};
	struct err e;

	tool_set_name(l->name);
	if (b->budget.name[0] != '\0')
		(void)use_budget(c, &b->budget, true);
	if (retry_input_open(&t.in, c, b->input, ret)) {
		t.state.from_ns = clock_boot_ns();
		if (retry_until_done(&t, ret, &e) < 0)
			guard_result_set_error(ret, l->name, &e);
	}
	if (ret->status != TOOL_OK)
		retry_after_pass_on(t.asked_ns);
	if (t.earlier.is_open && !ret->ran && ret->status != TOOL_OK)
		chain_flush_output(c, &t.earlier, ret);
	discard_attempt_output(&t.earlier);
	if (t.out.is_open)
		chain_flush_output(c, &t.out, ret);
	if (t.has_other_error && ret->status != TOOL_OK && !ret->stopped)
		print_first_error(&t);
	retry_input_close(&t.in);
}
