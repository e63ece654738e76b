/*
 * deadline: the guard that stops a command at a time limit, and passes the deadline on in the
 * DEADLINE variable.
 *
 * The process that has set a deadline measures the time since boot.  DEADLINE is a wall-clock time,
 * so a change of the system clock affects only the programs that read the variable.  Without
 * deadline, the variable does not limit how long `ratelimit lines` runs, or how long a guard waits
 * for a bulkhead's server or for its output to be read.
 */
#include <limits.h>
#include <string.h>

#include "base/container_of.h"
#include "base/deadline.h"
#include "base/text.h"
#include "guard.h"
#include "os/clock.h"
#include "os/proc/leftover_query.h"
#include "tool/wrap/due_env.h"

enum { OPT_KEEP_DAEMONS = GUARD_OPTIONS, OPT_NO_EXPORT, OPT_PRESERVE, OPT_FOREGROUND };

/* The longest grace period that os/proc/proc.h supports: 24 days. */
#define KILL_AFTER_MAX_NS (INT_MAX * CLOCK_NS_PER_MS)

struct deadline {
	struct chain_link link;
	const char *text; /* The duration as the user wrote it. */
	/* Suffix for `text` in messages: " s" if it is a bare number, and otherwise "". */
	const char *unit;
	int64_t limit_ns, kill_after_ns;
	int stop_signal;
	bool preserves_status;
};

static const struct opt options[] = {
    {'k', "kill-after", "DURATION", NULL, "time from the first signal to KILL; default: 5s"},
    {'S', "signal", "SIGNAL", COMPLETE_SIGNALS,
     "the signal that asks the command to end; default: TERM"},
    {OPT_KEEP_DAEMONS, "keep-daemons", NULL, NULL, "do not end processes in other sessions"},
    {OPT_NO_EXPORT, "no-export", NULL, NULL, "do not set DEADLINE for the command"},
    {OPT_PRESERVE, "preserve-status", NULL, NULL, "exit with the command's status, not 124"},
    {OPT_FOREGROUND, "foreground", NULL, NULL, "an option of timeout(1); has no effect"},
    {'v', "verbose", NULL, NULL, "an option of timeout(1); has no effect"},
    {'s', "store", "URL", NULL, NULL}, /* Only for an error message that names -S. */
    COMMON_GUARD_OPTIONS,
    {0},
};

static void count_deadline_outcome(const struct guard_result *end)
{
	static const struct metric_name commands = {
	    "deadline_commands_total",
	    "Commands run with a deadline, by outcome: in-time or late."};

	metrics_add(&commands, 1,
	            (const char *[]){"outcome", end->timed_out ? "late" : "in-time", NULL});
}

static void run_deadline(struct chain *c, struct chain_link *l, struct guard_result *ret)
{
	const struct deadline *d = container_of(l, struct deadline, link);
	const struct time_limit outer = c->limit;
	int64_t due_ns = deadline_after(clock_wall_ns(), d->limit_ns);
	int64_t end_ns = deadline_after(clock_boot_ns(), d->limit_ns);
	bool is_tightest = end_ns < outer.end_ns;
	struct buf survivors = {0};

	if (is_tightest) {
		c->limit.end_ns = end_ns;
		c->limit.mark = c->attempt_id;
		c->limit.stop_signal = d->stop_signal;
		c->limit.kill_after_ns = d->kill_after_ns;
	}
	if (due_ns < outer.due_ns) {
		c->limit.due_ns = due_ns;
		c->limit.owns_due = true;
		c->limit.due_signal = d->stop_signal;
	}
	tool_limit_messages(chain_deadline_ns(c));
	chain_run_inner(c, l, ret);
	/*
	 * Restore the outer limit.  The first guard keeps its limit, which also covers the final
	 * messages of the chain.
	 */
	if (l != c->first)
		c->limit = outer;
	tool_limit_messages(chain_deadline_ns(c));
	count_deadline_outcome(ret);
	if (ret->timed_out && ret->ran && is_tightest && !ret->is_output_late) {
		if (d->preserves_status)
			ret->status = ret->command_status;
		leftover_put_labels(&survivors, &c->last.proc.leftovers.found);
		guard_result_set_message(
		    ret, l->name, "'%s' was ended after %s%s%s%.*s",
		    ret->skip == SKIP_BREAKER_OPEN ? "--else" : c->command[0], d->text, d->unit,
		    survivors.len > 0 ? ", but only another user can end " : "", (int)survivors.len,
		    survivors.len > 0 ? survivors.data : "");
	}
	buf_done(&survivors);
}

static bool is_infinite_duration(const char *text)
{
	return strcmp(text, "inf") == 0 || strcmp(text, "infinity") == 0;
}

static int64_t parse_deadline_duration(const char *text)
{
	uint64_t ns;
	struct err e;

	if (text_duration_ns(text, &ns, &e) < 0)
		tool_usage("%s", e.msg);
	if (ns > OPT_DURATION_MAX_NS)
		tool_usage("'%s' is too long for a time limit; use 0 for no limit", text);
	return (int64_t)ns;
}

static void print_seconds(int64_t ms, bool json)
{
	tool_printf(json ? "{\"seconds\":%jd.%03jd}\n" : "%jd.%03jd\n", (intmax_t)(ms / 1000),
	            (intmax_t)(ms % 1000));
}

/*
 * Prints the seconds until the deadline for `deadline left`, and returns the exit status.  A
 * deadline is never printed as 0, because `curl -m` takes 0 to mean no limit.
 */
static int run_left(struct opts *o)
{
	int64_t fallback_ns, due_ns, left_ms;
	const char *fallback;
	struct err e;

	(void)opts_next(o);
	opts_need(o, 0, 1, NULL);
	fallback = o->operands[0];
	fallback_ns = fallback != NULL ? parse_deadline_duration(fallback) : 0;
	if (fallback != NULL)
		due_ns = tool_due_ns();
	else if (tool_read_due(&due_ns, &e) < 0)
		tool_dief(TOOL_CONFIG, "DEADLINE: %s", e.msg);
	if (due_ns == DEADLINE_NEVER) {
		if (fallback != NULL)
			print_seconds((fallback_ns + CLOCK_NS_PER_MS - 1) / CLOCK_NS_PER_MS,
			              o->json);
		return fallback != NULL ? TOOL_OK : TOOL_NO;
	}
	left_ms = deadline_left_ns(due_ns, clock_wall_ns()) / CLOCK_NS_PER_MS;
	if (left_ms > 0) {
		print_seconds(left_ms, o->json);
		return TOOL_OK;
	}
	/* A trap that cleans up may use the time until KILL. */
	left_ms = deadline_left_ns(tool_start_deadline_ns(), clock_wall_ns()) / CLOCK_NS_PER_MS;
	if (fallback != NULL)
		print_seconds(left_ms > 0 ? left_ms : 1, o->json);
	return TOOL_TIMEOUT;
}

static const struct verb verbs[] = {
    {"left", run_left, "[DEFAULT] [--json]", "print the seconds until the deadline", NULL,
     VERB_REPORTS, NULL, "curl -fsS -m \"$(deadline left 30)\" https://example.com/health"},
    STATUS_VERB("deadline"),
    {0},
};

static const struct tool_spec deadline_verbs =
    GUARD_VERBS("deadline", "end a command that takes too long", verbs);

static int deadline_main(struct opts *o)
{
	struct deadline *d = chain_alloc(sizeof(*d));
	struct chain *c = current_chain();

	*d = (struct deadline){.link = {.run = run_deadline, .name = deadline_spec.name},
	                       .kill_after_ns = KILL_AFTER_NS};
	for (int id; (id = next_guard_option(o)) != -1;)
		if (id == 'k')
			d->kill_after_ns =
			    is_infinite_duration(o->arg) ? INT64_MAX : opts_duration_ns(o);
		else if (id == 'S')
			d->stop_signal = opts_signal(o);
		else if (id == OPT_KEEP_DAEMONS)
			c->spares_daemons = true;
		else if (id == OPT_NO_EXPORT)
			c->hides_deadline = true;
		else if (id == OPT_PRESERVE)
			d->preserves_status = true;
		else if (id == 's')
			tool_usage(
			    "deadline has no store; to choose the signal, use -S or --signal");
	if (d->kill_after_ns > KILL_AFTER_MAX_NS)
		d->kill_after_ns = KILL_AFTER_MAX_NS;
	if (is_guard_verb(o))
		return run_guard_verb(o, NULL);
	opts_need(o, 1, 1, "DURATION");
	d->text = o->operands[0];
	d->unit = d->text[strspn(d->text, "0123456789.")] == '\0' ? " s" : "";
	/* As with timeout(1), "0" and "inf" mean that there is no limit. */
	if (!is_infinite_duration(d->text))
		d->limit_ns = parse_deadline_duration(d->text);
	if (d->limit_ns == 0)
		d->limit_ns = DEADLINE_NEVER;
	opts_need_command(o);
	return chain_add(c, &d->link, o->command, o->command_count);
}

const struct tool_spec deadline_spec = {
    .name = "deadline",
    .synopsis = "[OPTION]... DURATION -- COMMAND [ARGUMENT]...\nleft [DEFAULT] [--json]\n"
		"status [NAME]... [--json]",
    .summary = "end a command that takes too long",
    .options = options,
    .run = deadline_main,
    .flags = VERB_COMMAND | VERB_DASHES,
    .complete = "left status help",
    .instead = &deadline_verbs,
    .statuses = guard_statuses,
    .has_span = true,
    .example = "deadline 10m -- ./backup.sh",
};
