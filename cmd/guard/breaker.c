/*
 * breaker: the guard that stops running a command while it keeps failing.
 *
 * The states and rules of the circuit breaker are in guard/breaker.h.  This file asks the breaker
 * before the command runs, records the result afterwards, and runs the fallback after a refusal.
 */
#include "breaker.h"

#include <errno.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/deadline.h"
#include "base/url/percent.h"
#include "guard/retry.h"
#include "os/clock.h"
#include "streams.h"
#include "tool/out.h"

#define PROBES_VARIABLE "SHOAL_BREAKER_PROBES"

enum { OPT_ON = BREAKER_OPTIONS, OPT_ON_OUTPUT, OPT_OK, OPT_SLOW, OPT_ELSE, OPT_ELSE_LAST };

struct breaker_link {
	struct chain_link link;
	const char *name, *store;
	/* Shell command of --else, which runs if the breaker refuses the call, or NULL. */
	const char *fallback_command;
	/* File of --else-last, which holds the last successful output, or NULL. */
	const char *last_output_path;
	struct breaker_rules rules;
	/* The lists of --on and --ok, which have the syntax of backoff --on. */
	struct retry_rules failures, successes;
	struct line_patterns patterns;
	int64_t slow_ns;
};

static const struct opt options[] = {
    {'N', "name", "NAME", "@breaker", "the name of the breaker"},
    BREAKER_RULES,
    {OPT_ON, "on", "LIST", COMPLETE_FAILURES,
     "only these are failures: statuses, temp, timeout, signal"},
    {OPT_ON_OUTPUT, "on-output", "REGEX", NULL, "count a failure only if an output line matches"},
    {OPT_OK, "ok", "LIST", NULL, "these exit statuses count as successes"},
    {OPT_SLOW, "slow", "DURATION", NULL, "treat a call that takes this long as failed"},
    {OPT_ELSE, "else", "STRING", NULL, "if the command is not run, run this with the shell"},
    {OPT_ELSE_LAST, "else-last", "FILE", "file",
     "if not run, print the last good output, saved here"},
    BREAKER_STORE_OPTION,
    COMMON_GUARD_OPTIONS,
    {0},
};

/* ---- Parsing the rules */

static int64_t parse_nonzero_duration(const struct opts *o)
{
	int64_t ns = opts_duration_ns(o);

	if (ns == 0)
		opts_bad(o, "must be greater than 0");
	return ns;
}

bool parse_breaker_rule_option(struct breaker_rules *rules, const struct opts *o, int id)
{
	struct err e;

	switch (id) {
	case OPT_IN_A_ROW:
		rules->in_a_row = (uint32_t)opts_u64(o, 0, UINT32_MAX);
		return true;
	case OPT_RATE:
		if (percent_parse(o->arg, &rules->rate, &e) < 0)
			opts_bad(o, "%s", e.msg);
		return true;
	case OPT_MIN_CALLS:
		rules->calls_min = (uint32_t)opts_u64(o, 1, BREAKER_CALLS);
		return true;
	case OPT_LAST:
		rules->calls_max = (uint32_t)opts_u64(o, 1, BREAKER_CALLS);
		return true;
	case OPT_WINDOW:
		rules->window_ns = parse_nonzero_duration(o);
		return true;
	case OPT_OPEN:
		rules->open_ns = parse_nonzero_duration(o);
		return true;
	case OPT_OPEN_MAX:
		rules->open_max_ns = parse_nonzero_duration(o);
		return true;
	default:
		return false;
	}
}

void normalize_breaker_rules(struct breaker_rules *rules)
{
	if (rules->open_max_ns < rules->open_ns)
		rules->open_max_ns = rules->open_ns;
	if (rules->calls_min > rules->calls_max)
		rules->calls_min = rules->calls_max;
}

/* ---- Guarding a call */

struct guarded_call {
	const struct breaker_link *b;
	struct chain *c;
	struct breakers breakers;
	struct breaker_call breaker;
	struct chain_alarm slow, timeout;
	bool is_recorded;
	bool has_reported_fallback;
	bool is_bypassed; /* The breaker itself has failed, so the command runs without it. */
};

static void count_breaker_call(const struct guarded_call *call, const char *outcome)
{
	static const struct metric_name calls = {
	    "breaker_calls_total",
	    "Calls through a breaker, by outcome: ok, failed, refused or ignored."};

	metrics_add(&calls, 1, (const char *[]){"name", call->b->name, "outcome", outcome, NULL});
}

/*
 * Warns of an error of the breaker itself, and continues without the breaker.  Such an error is not
 * a reason to refuse the command.
 */
static void bypass_breaker(struct guarded_call *call, const struct err *e)
{
	tool_set_name(call->b->link.name);
	tool_warn("continuing without the breaker '%s': %s", call->b->name, e->msg);
	call->is_bypassed = true;
}

/* Reports at most once for each call that the store uses its local copy. */
static void check_for_fallback(struct guarded_call *call)
{
	const struct breaker_store *s = &call->breakers.store;

	if (call->has_reported_fallback)
		return;
	tool_set_name(call->b->link.name);
	report_breaker_fallback(s, call->b->name);
	call->has_reported_fallback = s->server_error.code != 0;
}

void set_breaker_metrics(const char *name, const struct breaker *b, enum breaker_change change)
{
	static const struct metric_name is_open = {
	    "breaker_open", "1 if the breaker's last change was to open, 0 if it was to close."};
	static const struct metric_name opened = {"breaker_opened_total",
	                                          "How often a breaker was opened by failures."};
	const char *labels[] = {"name", name, NULL};

	metrics_add(&is_open, b->state != BREAKER_CLOSED, labels);
	metrics_add(&opened, change == BREAKER_OPENED, labels);
}

static void report_breaker_change(const struct guarded_call *call, enum breaker_change change)
{
	struct status *st = &call->c->status;

	set_breaker_metrics(call->b->name, &call->breakers.store.b, change);
	if (change == BREAKER_SAME)
		return;
	status_begin(st, change == BREAKER_OPENED ? "opened" : "closed");
	status_text(st, "name", call->b->name);
	chain_write_status(call->c);
}

static void record_breaker_call(struct guarded_call *call, bool has_failed)
{
	enum breaker_change change;
	struct err e;

	if (call->is_recorded || call->is_bypassed)
		return;
	call->is_recorded = true;
	count_breaker_call(call, has_failed ? "failed" : "ok");
	if (breaker_report_result(&call->breaker, &call->b->rules, has_failed, &change, &e) < 0) {
		bypass_breaker(call, &e);
		return;
	}
	check_for_fallback(call);
	report_breaker_change(call, change);
}

/*
 * Records a slow call as failed as soon as it exceeds --slow, so that other callers are protected
 * before the call has ended.
 */
static void record_slow_call(struct chain_alarm *a)
{
	record_breaker_call(container_of(a, struct guarded_call, slow), true);
}

/*
 * Asks the breaker whether the command may run, and returns true if so.  Exits if the store cannot
 * keep breakers, as on a network file system, or if the state has a newer format.
 */
static bool breaker_admits_call(struct guarded_call *call)
{
	const struct breaker_link *b = call->b;
	struct breaker_store *s = &call->breakers.store;
	struct err e;
	int n = state_store_try_open(&call->breakers.place, "breaker", b->store, STORE_ANY, &e);

	if (n == 0) {
		open_breakers(&call->breakers, true);
		s->deadline_ns = deadline_after(clock_mono_ns(), chain_left_ns(call->c));
		s->enclosing_probes = getenv(PROBES_VARIABLE);
		n = breaker_begin(&call->breaker, s, b->name, &e);
	}
	if (n < 0 && e.code == EPROTO)
		tool_dief(TOOL_CONFIG, "'%s': %s", b->name, e.msg);
	if (n < 0 && e.code == EOPNOTSUPP)
		tool_fail(&e);
	if (s->was_damaged)
		tool_warn("'%s' was reset because its %s was damaged", b->name,
		          s->is_shared ? "stored state" : "file");
	if (n < 0)
		bypass_breaker(call, &e);
	else
		check_for_fallback(call);
	return n != 0;
}

static void refuse_breaker_call(const struct guarded_call *call, struct guard_result *ret)
{
	const struct breaker_link *b = call->b;
	int64_t wait_ns = call->breaker.wait_ns;
	struct err why;

	count_breaker_call(call, "refused");
	set_breaker_metrics(b->name, &call->breakers.store.b, BREAKER_SAME);
	breaker_explain_refusal(&call->breaker, &why);
	write_refusal_status(call->c, b->name, wait_ns, why.msg);
	if (b->last_output_path == NULL ||
	    !print_saved_output(call->c, &b->link, b->last_output_path, ret)) {
		*ret = (struct guard_result){.status = TOOL_TEMPFAIL, .refused = true};
		ret->wait_ns = wait_ns >= 0 ? wait_ns : INT64_MAX;
		if (b->fallback_command != NULL)
			chain_run_fallback(call->c, b->fallback_command, ret);
	}
	ret->skip = SKIP_BREAKER_OPEN;
	if (ret->name == NULL) /* Keep the message of a fallback that has failed. */
		guard_result_set_message(ret, b->link.name, "'%s' was not run: %s",
		                         call->c->command[0], why.msg);
}

enum call_outcome { CALL_OK, CALL_FAILED, CALL_IGNORED };
enum output_match { OUTPUT_NO_MATCH, OUTPUT_MATCH, OUTPUT_UNKNOWN };

/* A shell reports a command that was killed by signal N with the exit status 128 + N. */
static bool is_killed_result(const struct guard_result *end)
{
	return end->signal != 0 || (end->status > TOOL_SIGNAL && end->status < TOOL_SIGNAL + NSIG);
}

static bool is_listed_result(const struct retry_rules *list, const struct guard_result *end)
{
	return (is_killed_result(end) && list->on_signal) ||
	       list->on_status[end->status & RETRY_STATUS_MAX];
}

/*
 * A result is ignored if it says nothing about the called service: the command could not be run,
 * was stopped by a signal to us, or failed because of the reader of its output.
 */
static enum call_outcome classify_call(const struct breaker_link *b, const struct guard_result *end,
                                       enum output_match match)
{
	if (!end->ran || end->stopped || end->is_output_late ||
	    (end->has_lost_reader && match != OUTPUT_MATCH))
		return CALL_IGNORED;
	if (end->status == 0 || is_listed_result(&b->successes, end))
		return CALL_OK;
	if (match == OUTPUT_MATCH || is_listed_result(&b->failures, end))
		return CALL_FAILED;
	if (match == OUTPUT_UNKNOWN || (end->status >= 125 && end->status <= 127))
		return CALL_IGNORED;
	if (!b->failures.has_list && !b->failures.on_output)
		return CALL_FAILED;
	/* A command that was killed has not shown that the service works. */
	return is_killed_result(end) || end->status == TOOL_TIMEOUT ? CALL_IGNORED : CALL_OK;
}

static void record_outer_timeout(struct chain_alarm *a)
{
	static const struct guard_result late = {.ran = true, .status = TOOL_TIMEOUT};
	struct guarded_call *call = container_of(a, struct guarded_call, timeout);
	const enum call_outcome outcome = classify_call(call->b, &late, OUTPUT_NO_MATCH);

	if (outcome != CALL_IGNORED)
		record_breaker_call(call, outcome == CALL_FAILED);
}

/* Without this, a breaker that is nested in itself would refuse its own probe, and never close. */
static void export_probe_ids(const char *outer, const char *own)
{
	struct buf ids = {0};

	buf_printf(&ids, "%s%s%c", outer != NULL ? outer : "", own, '\0');
	out_check_memory(&ids);
	set_guard_variable(PROBES_VARIABLE, ids.data);
	buf_done(&ids);
}

static enum output_match search_call_output(const struct guarded_call *call, const struct relay *r,
                                            struct guard_result *end)
{
	struct err e = r->overflow;
	const int found = chain_search_output(call->c, r, &call->b->patterns, end, &e);

	if (found > 0)
		return OUTPUT_MATCH;
	if (e.code == 0)
		return OUTPUT_NO_MATCH;
	tool_set_name(call->b->link.name);
	if (e.code != EPIPE)
		tool_warn("--on-output could not search all of the output: %s", e.msg);
	return OUTPUT_UNKNOWN;
}

/* Runs the rest of the chain, and keeps a copy of its output for --else-last and --on-output. */
static enum output_match run_and_keep_output(const struct guarded_call *call,
                                             struct guard_result *ret)
{
	const struct breaker_link *b = call->b;
	struct relay r = chain_new_relay(call->c);
	enum output_match match = OUTPUT_NO_MATCH;
	struct err e;

	for (size_t i = 0; b->failures.on_output && i < RELAY_STREAMS; i++)
		if (relay_target_of(r.stream[i].to) != RELAY_TO_CLOSED)
			r.stream[i].mode = RELAY_KEEP;
	if (b->last_output_path != NULL) {
		r.stream[RELAY_OUT].mode = RELAY_KEEP;
		r.joins = false; /* Error messages must stay out of the saved output. */
	}
	if (relay_open(&r, &e) < 0) {
		guard_result_set_error(ret, b->link.name, &e);
		return match;
	}
	chain_run_with_relay(call->c, &b->link, &r, ret);
	if (ret->ran && ret->status == 0 && b->last_output_path != NULL)
		save_last_output(b->last_output_path, call->c->command, &r);
	if (ret->ran && ret->status != 0 && b->failures.on_output)
		match = search_call_output(call, &r, ret);
	chain_flush_output(call->c, &r, ret);
	return match;
}

static void run_admitted_call(struct guarded_call *call, struct guard_result *ret)
{
	const struct breaker_link *b = call->b;
	struct chain *c = call->c;
	const char *outer_probes = getenv(PROBES_VARIABLE);
	const bool is_probe = call->breaker.probe_id[0] != '\0';
	enum output_match match = OUTPUT_NO_MATCH;
	enum call_outcome outcome;

	if (is_probe)
		export_probe_ids(outer_probes, call->breaker.probe_id);
	call->timeout = (struct chain_alarm){.after_ns = DEADLINE_NEVER,
	                                     .callback = record_outer_timeout,
	                                     .is_for_outer_timeout = true,
	                                     .next = c->alarms};
	c->alarms = &call->timeout;
	if (b->slow_ns > 0) {
		call->slow = (struct chain_alarm){
		    .after_ns = b->slow_ns, .callback = record_slow_call, .next = c->alarms};
		c->alarms = &call->slow;
	}
	if (b->link.has_relay)
		match = run_and_keep_output(call, ret);
	else
		chain_run_inner(c, &b->link, ret);
	c->alarms = call->timeout.next;
	if (is_probe) /* An enclosing backoff may run this guard again. */
		export_probe_ids(outer_probes, "");
	outcome = classify_call(b, ret, match);
	if (outcome != CALL_IGNORED)
		record_breaker_call(call, outcome == CALL_FAILED ||
		                              (b->slow_ns > 0 && ret->took_ns >= b->slow_ns));
	else if (!call->is_recorded)
		count_breaker_call(call, "ignored");
}

static void run_breaker(struct chain *c, struct chain_link *l, struct guard_result *ret)
{
	struct guarded_call call = {.b = container_of(l, struct breaker_link, link), .c = c};

	tool_set_name(l->name);
	if (breaker_admits_call(&call))
		run_admitted_call(&call, ret);
	else
		refuse_breaker_call(&call, ret);
	breaker_end(&call.breaker);
	close_breakers(&call.breakers);
}

/* ---- The command line */

static void parse_breaker_option(struct breaker_link *b, const struct opts *o, int id)
{
	struct err e;

	switch (id) {
	case 'N':
		if (guard_name_check(o->arg, &e) < 0)
			opts_bad(o, "%s", e.msg);
		b->name = o->arg;
		break;
	case 's':
		b->store = o->arg;
		break;
	case OPT_ON:
	case OPT_OK:
		b->successes.allows_zero = true;
		if (retry_add_list(id == OPT_ON ? &b->failures : &b->successes, o->arg, &e) < 0)
			opts_bad(o, "%s", e.msg);
		break;
	case OPT_ON_OUTPUT:
		parse_on_output_option(&b->patterns, o);
		b->failures.on_output = true;
		b->link.has_relay = true;
		break;
	case OPT_SLOW:
		b->slow_ns = parse_nonzero_duration(o);
		break;
	case OPT_ELSE:
		if (b->fallback_command != NULL)
			opts_bad(o, "given more than once; join the commands with ';'");
		b->fallback_command = o->arg;
		break;
	case OPT_ELSE_LAST:
		b->last_output_path = o->arg;
		b->link.has_relay = true;
		break;
	default:
		(void)parse_breaker_rule_option(&b->rules, o, id);
	}
}

static int breaker_main(struct opts *o)
{
	struct breaker_link *b = chain_alloc(sizeof(*b));

	b->link = (struct chain_link){.run = run_breaker, .name = breaker_spec.name};
	b->rules = breaker_defaults;
	for (int id; (id = next_guard_option(o)) != -1;)
		parse_breaker_option(b, o, id);
	if (is_guard_verb(o))
		return run_guard_verb(o, b->store);
	normalize_breaker_rules(&b->rules);
	require_guard_name(o, b->name);
	opts_need_command(o);
	return chain_add(current_chain(), &b->link, o->command, o->command_count);
}

static const struct name_list names[] = {
    {"breaker", "status --json", ".name"},
    {0},
};

static const struct hint hints[] = {
    {NULL, "ls|list|show", "to list breakers, use 'breaker status'"},
    {NULL, "open|close", "to open or close a breaker, use 'breaker trip' or 'breaker reset'"},
    {0},
};

const struct tool_spec breaker_spec = {
    .name = "breaker",
    .synopsis = "-N NAME [OPTION]... -- COMMAND [ARGUMENT]...\nstatus [NAME]... [--all] [--json]\n"
		"watch [NAME]... [--json]\ntrip NAME\nreset NAME\ncheck NAME\nrecord [OPTION]... "
		"NAME ok|failed",
    .summary = "stop calling a server that is down",
    .options = options,
    .run = breaker_main,
    .flags = VERB_COMMAND | VERB_DASHES,
    .complete = "status watch trip reset check record help",
    .instead = &breaker_verbs,
    .names = names,
    .statuses = guard_statuses,
    .has_span = true,
    .example = "breaker -N api -- curl -fsS https://example.com/api",
    .hints = hints,
};
