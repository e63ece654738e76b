/* backoff_options: parses the command line of backoff. */
#include "backoff.h"
#include "os/clock.h"
#include "streams.h"

#define TRIES    5
#define DELAY_NS CLOCK_NS_PER_SEC
#define CAP_NS   (30 * CLOCK_NS_PER_SEC)

enum {
	OPT_FOR = GUARD_OPTIONS,
	OPT_DELAY,
	OPT_CAP,
	OPT_MIN_DELAY,
	OPT_FIXED_DELAY,
	OPT_RETRY_AFTER,
	OPT_BETWEEN,
	OPT_ON,
	OPT_ON_OUTPUT,
	OPT_STDIN,
	OPT_STREAM,
	OPT_ALL_OUTPUT,
	OPT_BUDGET
};

static const struct opt options[] = {
    {'n', "count", "N", NULL, "maximum attempts; default: 5, or unlimited with --for"},
    {OPT_FOR, "for", "DURATION", NULL, "start no attempt later than this after the first"},
    {OPT_DELAY, "delay", "DURATION", NULL, "upper limit for the first pause; default: 1s"},
    {OPT_CAP, "cap", "DURATION", NULL, "upper limit for all pauses; default: 30s"},
    {OPT_MIN_DELAY, "min-delay", "DURATION", NULL, "lower limit for all pauses; default: 0"},
    {OPT_FIXED_DELAY, "fixed-delay", "DURATION", NULL, "always pause exactly this long"},
    {OPT_RETRY_AFTER, "retry-after", "MAX", NULL, "obey $BACKOFF_RETRY_AFTER, up to this duration"},
    {OPT_BETWEEN, "between", "STRING", NULL, "run this with the shell before each pause"},
    {OPT_ON, "on", "LIST", COMPLETE_FAILURES,
     "retry only these: exit statuses, temp, timeout, signal"},
    {OPT_ON_OUTPUT, "on-output", "REGEX", NULL, "retry only if a line of the output matches"},
    {OPT_STDIN, "stdin", NULL, NULL, "read standard input first, and give it to each attempt"},
    {OPT_STREAM, "stream", NULL, NULL, "let a retry continue a pipe instead of repeating it"},
    {OPT_ALL_OUTPUT, "all-output", NULL, NULL, "show the output of all attempts"},
    {OPT_BUDGET, "budget", "NAME:SHARE", NULL, "limit retries to this share of all calls"},
    {'s', "store", "DIR", "dir", "where budgets are kept; default: $BACKOFF_STORE"},
    COMMON_GUARD_OPTIONS,
    {0},
};

#define NOT_GIVEN (-1)

struct pause_options {
	int64_t delay_ns, cap_ns, min_ns, fixed_ns; /* Each is NOT_GIVEN or a duration. */
};

/* Returns false if the option is not about the length of pauses. */
static bool parse_pause_option(struct pause_options *p, const struct opts *o, int id)
{
	if (id == OPT_DELAY)
		p->delay_ns = opts_duration_ns(o);
	else if (id == OPT_CAP)
		p->cap_ns = opts_duration_ns(o);
	else if (id == OPT_MIN_DELAY)
		p->min_ns = opts_duration_ns(o);
	else if (id == OPT_FIXED_DELAY)
		p->fixed_ns = opts_duration_ns(o);
	else
		return false;
	return true;
}

/* The default is twice the minimum if that is more, so that the first pause is random too. */
static int64_t choose_first_pause_limit(const struct pause_options *p)
{
	int64_t limit_ns = DELAY_NS;

	if (p->delay_ns != NOT_GIVEN)
		return p->delay_ns;
	if (p->min_ns != NOT_GIVEN && p->min_ns > limit_ns / 2)
		limit_ns =
		    p->min_ns < OPT_DURATION_MAX_NS / 2 ? 2 * p->min_ns : OPT_DURATION_MAX_NS;
	return p->cap_ns != NOT_GIVEN && p->cap_ns < limit_ns ? p->cap_ns : limit_ns;
}

static void set_pause_rules(struct retry_rules *rules, const struct pause_options *p)
{
	if (p->fixed_ns != NOT_GIVEN) {
		if (p->delay_ns != NOT_GIVEN || p->cap_ns != NOT_GIVEN || p->min_ns != NOT_GIVEN)
			tool_usage(
			    "--fixed-delay cannot be used with --delay, --cap or --min-delay");
		rules->min_ns = rules->delay_ns = rules->cap_ns = p->fixed_ns;
		return;
	}
	rules->min_ns = p->min_ns != NOT_GIVEN ? p->min_ns : 0;
	rules->delay_ns = choose_first_pause_limit(p);
	rules->cap_ns = p->cap_ns != NOT_GIVEN ? p->cap_ns : CAP_NS;
	if (rules->min_ns > rules->delay_ns ||
	    (p->cap_ns != NOT_GIVEN && rules->min_ns > p->cap_ns))
		tool_usage("--min-delay must not be longer than --delay or --cap");
	if (rules->cap_ns < rules->delay_ns)
		rules->cap_ns = rules->delay_ns;
}

/* Parses one option of backoff.  Returns true if the option was -n. */
static bool parse_backoff_option(struct backoff_link *b, const struct opts *o, int id)
{
	struct err e;

	switch (id) {
	case 'n':
		b->rules.tries_max = (uint32_t)opts_u64(o, 0, UINT32_MAX);
		break;
	case OPT_FOR:
		b->rules.for_ns = opts_duration_ns(o);
		break;
	case OPT_RETRY_AFTER:
		b->rules.asked_max_ns = opts_duration_ns(o);
		b->reads_retry_after = true;
		break;
	case OPT_BETWEEN:
		if (b->between != NULL)
			opts_bad(o, "given more than once; join the commands with '&&'");
		b->between = o->arg;
		chain_make_id(b->attempt_id);
		break;
	case OPT_ON:
		if (retry_add_list(&b->rules, o->arg, &e) < 0)
			opts_bad(o, "%s", e.msg);
		break;
	case OPT_ON_OUTPUT:
		parse_on_output_option(&b->patterns, o);
		b->rules.on_output = true;
		break;
	case OPT_STDIN:
		b->input.reads_first = true;
		break;
	case OPT_STREAM:
		b->input.is_stream = true;
		break;
	case OPT_ALL_OUTPUT:
		b->shows_all = true;
		break;
	case OPT_BUDGET:
		parse_budget_option(&b->budget, o);
		break;
	default:
		b->budget.store = o->arg;
		break;
	}
	return id == 'n';
}

static const struct verb verbs[] = {STATUS_VERB("backoff"), {0}};

static const struct tool_spec backoff_verbs =
    GUARD_VERBS("backoff", "retry a command until it succeeds", verbs);

static int backoff_main(struct opts *o)
{
	struct backoff_link *b = chain_alloc(sizeof(*b));
	struct pause_options pauses = {NOT_GIVEN, NOT_GIVEN, NOT_GIVEN, NOT_GIVEN};
	bool has_count = false;

	b->link =
	    (struct chain_link){.run = run_backoff, .name = backoff_spec.name, .has_relay = true};
	b->rules = (struct retry_rules){.tries_max = TRIES, .for_ns = INT64_MAX};
	for (int id; (id = next_guard_option(o)) != -1;)
		if (!parse_pause_option(&pauses, o, id))
			has_count |= parse_backoff_option(b, o, id);
	if (is_guard_verb(o))
		return run_guard_verb(o, NULL);
	if (!has_count && b->rules.for_ns != INT64_MAX)
		b->rules.tries_max = 0;
	b->input.is_stream |= b->rules.tries_max == 1; /* No retry needs a copy of the input. */
	set_pause_rules(&b->rules, &pauses);
	opts_need_command(o);
	return chain_add(current_chain(), &b->link, o->command, o->command_count);
}

static const struct hint hints[] = {
    {NULL, "--retry|--retries|--tries|--times|--attempts|-t", "use -n"},
    {NULL, "--max-delay", "use --cap"},
    {NULL, "--timeout", "use --for, or run the command with deadline"},
    {0},
};

const struct tool_spec backoff_spec = {
    .name = "backoff",
    .synopsis = "[OPTION]... -- COMMAND [ARGUMENT]...\nstatus [NAME]... [--json]",
    .summary = "retry a command until it succeeds",
    .options = options,
    .run = backoff_main,
    .flags = VERB_COMMAND | VERB_DASHES,
    .complete = "status help",
    .instead = &backoff_verbs,
    .statuses = guard_statuses,
    .has_span = true,
    .example = "backoff -n 5 -- curl -fsS https://example.com/api",
    .hints = hints,
};
