/*
 * ratelimit: the guard that limits how often a command runs, and its verbs.
 *
 * A command sleeps until a turn of the shared limit (guard/rate_store.h) is due or nearly due, and
 * only then takes it.  A cancelled command therefore leaves the turn to others, even after KILL.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/container_of.h"
#include "base/deadline.h"
#include "guard.h"
#include "net/client/remote.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tool/wrap/due_env.h"

#define OUTAGE_PAUSE_NS   CLOCK_NS_PER_SEC
#define RESERVE_AHEAD_NS  CLOCK_NS_PER_SEC
#define CHECK_WAIT_MIN_MS 500

enum { OPT_BURST = GUARD_OPTIONS, OPT_NO_RESERVE, OPT_EARLY, OPT_ON_AWAY };

struct ratelimit_link {
	struct chain_link link;
	const char *name, *store;
	struct rate_rules rules;
	int64_t wait_ns; /* Longest wait for a turn, or INT64_MAX for no limit. */
	/* Run the command even if the store is unavailable (--on-away run). */
	bool runs_without_store;
	/* Take a turn only when it is due, instead of reserving it in advance (--no-reserve). */
	bool takes_when_due;
};

#define RATE_OPTIONS                                                                            \
	{'N', "name", "NAME", "@limit", "the name of the limit"},                               \
	    {OPT_BURST, "burst", "N", NULL, "calls allowed at once after a pause; default: 1"}, \
	    ON_AWAY_OPTION(OPT_ON_AWAY),                                                        \
	{                                                                                       \
		's', "store", "URL", "dir", "where limits are kept; default: $RATELIMIT_STORE"  \
	}

static const struct opt options[] = {
    RATE_OPTIONS,
    {'w', "wait", "DURATION", NULL, "wait no longer than this"},
    {OPT_NO_RESERVE, "no-reserve", NULL, NULL, "take a turn only when it is due, not in advance"},
    COMMON_GUARD_OPTIONS,
    {0},
};

/* ---- Copying lines no faster than a given rate */

/*
 * Before each burst of lines, we normally wait until the next process has emptied our output pipe.
 * If the rate's interval between lines is shorter than this limit, we skip that wait, because
 * polling the pipe would take longer than the interval.
 */
#define WATCH_INTERVAL_MIN_NS CLOCK_NS_PER_MS
#define POLL_MIN_NS           (CLOCK_NS_PER_MS / 10)
#define POLL_MAX_NS           (20 * CLOCK_NS_PER_MS)

/*
 * Waits until the reader has emptied the pipe on standard output, and returns true if it had to
 * wait.  The kernel has no event for an empty pipe, so this polls.
 */
static bool await_empty_pipe(void)
{
	struct pollfd reader_gone = {.fd = STDOUT_FILENO};
	int64_t pause_ns = POLL_MIN_NS;
	bool has_waited = false;
	struct err ignored;
	int unread;

	while (ioctl(STDOUT_FILENO, FIONREAD, &unread) == 0 && unread > 0 &&
	       wait_ready(&reader_gone, 1, clock_mono_ns() + pause_ns, &ignored) == 0) {
		has_waited = true;
		pause_ns = 2 * pause_ns < POLL_MAX_NS ? 2 * pause_ns : POLL_MAX_NS;
	}
	return has_waited;
}

static void sleep_until_turn(const struct rate *rate)
{
	const int64_t wait_ns = rate_wait_ns(rate, clock_boot_ns());
	struct err e;

	if (wait_ns > 0 && wait_ready(NULL, 0, clock_mono_ns() + wait_ns, &e) < 0)
		tool_fail(&e);
}

/*
 * Waits until the reader has consumed the previous burst, and returns true if the reader was late.
 * Lines that pile up in a pipe would reach a busy reader all at once, so at most one burst may be
 * unread.  A burst that was read late counts from the time when it was read.
 */
static bool catch_up_with_reader(struct rate *rate)
{
	struct rate_time at;

	sleep_until_turn(rate);
	if (!await_empty_pipe())
		return false;
	at = rate_time_now();
	rate->next_ns = 0;
	for (uint32_t i = 0; i < rate->burst; i++)
		rate_reserve(rate, &at);
	return true;
}

/* Copies standard input to standard output at a limited rate of lines.  Exits on error. */
static void copy_lines_at_rate(const struct rate_rules *rules)
{
	static const unsigned char no_boot[RATE_BOOT_ID];
	struct stat st;
	const bool watches_reader = rules->interval_ns >= WATCH_INTERVAL_MIN_NS &&
	                            fstat(STDOUT_FILENO, &st) == 0 && S_ISFIFO(st.st_mode);
	struct rate rate;
	char *line = NULL;
	size_t size = 0;
	ssize_t n;

	rate_init(&rate, rules, no_boot);
	for (uint64_t count = 0; (n = getline(&line, &size, stdin)) > 0; count++) {
		/* Take the time before sleeping, so that late wake-ups do not accumulate. */
		struct rate_time at = rate_time_now();

		if (watches_reader && count % rules->burst == 0 && catch_up_with_reader(&rate))
			at = rate_time_now();
		sleep_until_turn(&rate);
		rate_reserve(&rate, &at);
		tool_write(line, (size_t)n);
		tool_flush();
	}
	free(line);
	if (ferror(stdin) != 0)
		tool_dief(TOOL_IOERR, "read standard input: %s", strerror(errno));
}

/* ---- The store of limits */

static void open_rate_store_or_exit(const struct state_store *store, struct rate_store *ret)
{
	const struct store_access store_options = state_store_access(store);
	struct err e;

	if (rate_store_open(ret, &store_options, &e) < 0)
		tool_fail(&e);
}

/* Returns the result of rate_store_reserve(). */
static int reserve_turn(const struct ratelimit_link *l, const struct state_store *store,
                        int64_t max_ns, int64_t deadline_ns, int64_t *ret_wait_ns, struct err *e)
{
	struct rate_turn t = {.name = l->name, .rules = l->rules, .max_ns = max_ns};
	struct rate_store rates;
	int n;

	open_rate_store_or_exit(store, &rates);
	n = rate_store_reserve(&rates, &t, deadline_ns, e);
	rate_store_close(&rates);
	if (t.was_damaged)
		tool_warn("'%s' was reset because its stored state was damaged", l->name);
	*ret_wait_ns = t.wait_ns;
	return n;
}

/* ---- Running a command */

static void count_ratelimit_outcome(const struct ratelimit_link *r, const char *outcome,
                                    int64_t wait_ns)
{
	static const struct metric_name turns = {
	    "ratelimit_turns_total",
	    "Requests for a turn, by outcome: taken, refused or away (store unavailable)."};
	static const struct metric_name waits = {"ratelimit_wait_seconds_total",
	                                         "How long commands have waited for their turns."};

	metrics_add(&turns, 1, (const char *[]){"name", r->name, "outcome", outcome, NULL});
	metrics_add(&waits, (double)wait_ns / CLOCK_NS_PER_SEC,
	            (const char *[]){"name", r->name, NULL});
}

static void refuse_rate_limited_call(struct chain *c, const struct ratelimit_link *r,
                                     int64_t wait_ns, struct guard_result *ret)
{
	char text[DEADLINE_TEXT_SIZE];
	struct err why;

	count_ratelimit_outcome(r, "refused", 0);
	err_set(&why, EBUSY, "the rate limit '%s' allows the next call in %s", r->name,
	        deadline_format_wait(wait_ns, text));
	write_refusal_status(c, r->name, wait_ns, why.msg);
	*ret = (struct guard_result){.status = TOOL_TEMPFAIL, .refused = true, .wait_ns = wait_ns};
	guard_result_set_message(ret, r->link.name, "'%s' was not run: %s", c->command[0], why.msg);
}

static int request_rate_turn(const struct chain *c, const struct ratelimit_link *r, int64_t max_ns,
                             int64_t *refused_ns, int64_t *ret_wait_ns, struct err *e)
{
	struct state_store store;
	int n = state_store_try_open(&store, ratelimit_spec.name, r->store, STORE_ANY, e);

	if (n == 0)
		n = reserve_turn(r, &store, max_ns, chain_request_deadline_ns(c), ret_wait_ns, e);
	/* Each request has a new client, which cannot know how long the token has been refused. */
	if (n >= 0)
		*refused_ns = 0;
	else if (store.target.bearer.len > 0 && e->code == EPERM)
		e->code = remote_refusal_code(refused_ns);
	state_store_close(&store);
	return n;
}

/*
 * Sleeps until our turn.  Returns false if the wait was interrupted, and then records the reason in
 * *ret.
 */
static bool await_rate_turn(const struct chain *c, const struct ratelimit_link *r, int64_t wait_ns,
                            struct guard_result *ret)
{
	struct err e;
	const int signal = wait_ns > 0 ? chain_pause(c, wait_ns, &e) : 0;

	if (signal < 0)
		guard_result_set_error(ret, r->link.name, &e);
	if (signal > 0)
		guard_result_set_stopped(ret, signal);
	return signal == 0;
}

/* A store that refuses the login is not away, and the limit must not stay off. */
static bool is_access_denied(const struct err *e)
{
	return e->code == EPERM || e->code == EKEYREVOKED;
}

/* Returns true, and warns, if --on-away run allows the call despite this error of the store. */
static bool bypass_rate_limit(const struct ratelimit_link *r, const struct err *e)
{
	if (!r->runs_without_store || is_access_denied(e))
		return false;
	tool_warn("continuing without the rate limit '%s': %s", r->name, e->msg);
	return true;
}

/*
 * Handles an error of the store.  Returns true if the command may run anyway.  If the store is only
 * unavailable, this counts as a refusal, so an enclosing backoff may retry.
 */
static bool handle_rate_store_error(struct chain *c, const struct ratelimit_link *r,
                                    const struct err *e, struct guard_result *ret)
{
	count_ratelimit_outcome(r, "away", 0);
	if (chain_deadline_passed(c, ret))
		return false;
	if (bypass_rate_limit(r, e))
		return true;
	write_refusal_status(c, r->name, -1, e->msg);
	*ret =
	    (struct guard_result){.status = tool_status_of(e),
	                          .refused = e->code == RATE_UNAVAILABLE || e->code == RATE_BUSY};
	guard_result_set_message(
	    ret, r->link.name,
	    "'%s' was not run, because the rate limit '%s' cannot be checked: %s%s", c->command[0],
	    r->name, e->msg,
	    is_access_denied(e) ? "" : "; use '--on-away run' to run the command anyway");
	return false;
}

/*
 * Returns true if a call that is already waiting for its turn, without a time limit, waits for the
 * store to return.  The store has accepted our login before, so a refusal is temporary.
 */
static bool waits_out_store_error(const struct ratelimit_link *r, int64_t waited_ns,
                                  const struct err *e)
{
	return waited_ns > 0 && r->wait_ns == INT64_MAX && !r->runs_without_store &&
	       (e->code == RATE_UNAVAILABLE || e->code == RATE_BUSY || e->code == EPERM);
}

/*
 * Obtains a turn and waits until it is due.  Returns true if the command may run; otherwise *ret
 * holds the reason.
 */
static bool obtain_rate_turn(struct chain *c, const struct ratelimit_link *r,
                             struct guard_result *ret)
{
	/* At a fast rate, reservations keep the waiters from all asking again for every turn. */
	const int64_t ahead_ns =
	    r->takes_when_due || r->rules.interval_ns > RESERVE_AHEAD_NS ? 0 : RESERVE_AHEAD_NS;
	bool has_reported_outage = false;
	int64_t refused_ns = 0;

	for (int64_t waited_ns = 0, wait_ns = 0; !chain_deadline_passed(c, ret);
	     waited_ns += wait_ns) {
		const int64_t left_ns = chain_left_ns(c);
		const int64_t max_ns = MIN(left_ns, r->wait_ns - waited_ns);
		struct err e;
		const int n =
		    request_rate_turn(c, r, MIN(ahead_ns, max_ns), &refused_ns, &wait_ns, &e);

		if (n < 0 && !waits_out_store_error(r, waited_ns, &e))
			return handle_rate_store_error(c, r, &e, ret);
		if (n < 0 && !has_reported_outage)
			tool_warn("%s; trying again", e.msg);
		has_reported_outage = n < 0;
		if (n < 0)
			wait_ns = OUTAGE_PAUSE_NS;
		if (n > 0) {
			count_ratelimit_outcome(r, "taken", waited_ns + wait_ns);
			return await_rate_turn(c, r, wait_ns, ret);
		}
		if (n == 0 && wait_ns > max_ns) {
			refuse_rate_limited_call(c, r, wait_ns, ret);
			return false;
		}
		if (n == 0) /* Ask again before the reserved turns run out. */
			wait_ns -= ahead_ns / 2;
		if (!await_rate_turn(c, r, wait_ns, ret))
			return false;
	}
	return false;
}

static void run_ratelimit(struct chain *c, struct chain_link *l, struct guard_result *ret)
{
	tool_set_name(l->name);
	if (obtain_rate_turn(c, container_of(l, struct ratelimit_link, link), ret))
		chain_run_inner(c, l, ret);
}

/* ---- The verbs */

/* Parses the options of the guard or of a verb. */
static void parse_rate_options(struct ratelimit_link *r, struct opts *o)
{
	struct err e;

	for (int id; (id = next_guard_option(o)) != -1;)
		switch (id) {
		case 'N':
			if (guard_name_check(o->arg, &e) < 0)
				opts_bad(o, "%s", e.msg);
			r->name = o->arg;
			break;
		case 's':
			r->store = o->arg;
			break;
		case OPT_ON_AWAY:
			r->runs_without_store = parse_on_away_option(o);
			break;
		case OPT_BURST:
			r->rules.burst = (uint32_t)opts_u64(o, 1, RATE_BURST_MAX);
			break;
		case OPT_NO_RESERVE:
			r->takes_when_due = true;
			break;
		default: /* -w, or --early of `check`. */
			r->wait_ns = opts_duration_ns(o);
		}
}

static void parse_rate_operand(struct ratelimit_link *r, const struct opts *o)
{
	struct err e;

	opts_need(o, 1, 1, "RATE");
	if (rate_parse(o->operands[0], &r->rules.interval_ns, &e) < 0)
		tool_usage("%s", e.msg);
}

/*
 * Returns the deadline for the request of `ratelimit check`.  That verb starts no command, so it
 * still makes a short attempt after DEADLINE has passed.
 */
static int64_t rate_check_verb_deadline_ns(void)
{
	const int64_t left_ms = deadline_left_ns(tool_due_ns(), clock_wall_ns()) / CLOCK_NS_PER_MS;

	return wait_deadline_ms(MAX(MIN(left_ms, STORE_REPLY_MS), CHECK_WAIT_MIN_MS));
}

static int run_ratelimit_check(struct opts *o)
{
	struct ratelimit_link r = {.rules.burst = 1};
	int64_t wait_ns = 0;
	struct state_store store;
	char text[DEADLINE_TEXT_SIZE];
	struct err e;
	int n = 0;

	parse_rate_options(&r, o);
	parse_rate_operand(&r, o);
	if (r.name == NULL)
		tool_usage("missing -N NAME");
	if (!r.runs_without_store)
		state_store_open(&store, ratelimit_spec.name, r.store, STORE_ANY);
	else
		n = state_store_try_open(&store, ratelimit_spec.name, r.store, STORE_ANY, &e);
	if (n == 0)
		n = reserve_turn(&r, &store, r.wait_ns, rate_check_verb_deadline_ns(), &wait_ns,
		                 &e);
	state_store_close(&store);
	if (n < 0 && !bypass_rate_limit(&r, &e))
		tool_fail(&e);
	if (n == 0)
		tool_dief(TOOL_TEMPFAIL, "the rate limit '%s' allows the next call in %s", r.name,
		          deadline_format_wait(wait_ns, text));
	return TOOL_OK;
}

static int run_ratelimit_lines(struct opts *o)
{
	struct ratelimit_link r = {.rules.burst = 1};

	parse_rate_options(&r, o);
	parse_rate_operand(&r, o);
	copy_lines_at_rate(&r.rules);
	return TOOL_OK;
}

static int run_ratelimit_reset(struct opts *o)
{
	const char *given = parse_store_and_name(o);
	struct state_store store;
	struct rate_store rates;
	struct err e;
	int n;

	if (guard_name_check(o->operands[0], &e) < 0)
		tool_usage("%s", e.msg);
	state_store_open(&store, ratelimit_spec.name, given, STORE_ANY);
	open_rate_store_or_exit(&store, &rates);
	n = rate_store_remove(&rates, o->operands[0], wait_deadline_ms(STORE_REPLY_MS), &e);
	rate_store_close(&rates);
	state_store_close(&store);
	if (n < 0)
		tool_fail(&e);
	if (n == 0)
		tool_dief(TOOL_NO, "there is no limit '%s'", o->operands[0]);
	return TOOL_OK;
}

static const struct opt check_options[] = {
    RATE_OPTIONS,
    {OPT_EARLY, "early", "DURATION", NULL, "also take a turn that is due within this time"},
    {0},
};

static const struct opt lines_options[] = {
    {OPT_BURST, "burst", "N", NULL, "lines allowed at once after a pause; default: 1"},
    {0},
};

static const struct opt reset_options[] = {
    {'s', "store", "URL", "dir", "where limits are kept; default: $RATELIMIT_STORE"},
    {0},
};

static const struct verb verbs[] = {
    {"check", run_ratelimit_check, "-N NAME [OPTION]... RATE",
     "take a turn if the rate allows a call now", check_options, 0, NULL,
     "ratelimit check -N alert 1/h && ./send-alert.sh"},
    {"lines", run_ratelimit_lines, "[--burst N] RATE",
     "copy input lines to output at a limited rate", lines_options, 0, NULL,
     "ratelimit lines 10/s <urls.txt | xargs -n 1 ./fetch.sh"},
    {"reset", run_ratelimit_reset, "NAME", "remove a limit", reset_options, 0, "@limit, -",
     "ratelimit reset api"},
    STATUS_VERB("ratelimit"),
    {0},
};

static const struct tool_spec verbs_spec =
    GUARD_VERBS("ratelimit", "limit how often a command runs", verbs);

/* ---- The command line */

static int ratelimit_main(struct opts *o)
{
	struct ratelimit_link *r = chain_alloc(sizeof(*r));

	*r = (struct ratelimit_link){.link = {.run = run_ratelimit, .name = ratelimit_spec.name},
	                             .rules.burst = 1,
	                             .wait_ns = INT64_MAX};
	parse_rate_options(r, o);
	if (is_guard_verb(o))
		return run_guard_verb(o, r->store);
	parse_rate_operand(r, o);
	if (r->name == NULL)
		tool_usage("missing -N NAME before RATE");
	opts_need_command(o);
	return chain_add(current_chain(), &r->link, o->command, o->command_count);
}

static const struct name_list names[] = {
    {"limit", "status --limits", ".name"},
    {0},
};

static const struct hint hints[] = {
    {NULL, "ls|list|show", "to list limits, use 'ratelimit status'"},
    {NULL, "--rate|*[a-z]' is not a duration *",
     "RATE is an operand such as 10/s, 100/m or 1000/h"},
    {0},
};

const struct tool_spec ratelimit_spec = {
    .name = "ratelimit",
    .synopsis = "-N NAME [OPTION]... RATE -- COMMAND [ARGUMENT]...\n"
		"check -N NAME [OPTION]... RATE\nlines [--burst N] RATE\nreset NAME\n"
		"status [NAME]... [--json]",
    .summary = "limit how often a command runs",
    .options = options,
    .run = ratelimit_main,
    .flags = VERB_COMMAND | VERB_DASHES,
    .complete = "check lines reset status help",
    .instead = &verbs_spec,
    .statuses = guard_statuses,
    .has_span = true,
    .example = "ratelimit -N api 100/m -- curl -fsS https://example.com/api",
    .hints = hints,
    .names = names,
};
