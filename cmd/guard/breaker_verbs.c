/* breaker_verbs: the verbs that inspect breakers and change them manually. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/deadline.h"
#include "breaker.h"
#include "os/clock.h"
#include "tool/metrics.h"

enum { OPT_JSON = BREAKER_OPTIONS, OPT_ALL, OPT_METRICS };

/* Opens and locks the breaker that the first operand names.  Exits on failure. */
static void lock_named_breaker(const struct opts *o, const char *store, bool create,
                               struct breaker_file *f)
{
	const char *name = o->operands[0];
	struct err e;
	int dir;

	if (state_name_check(name, &e) < 0)
		tool_usage("%s", e.msg);
	dir = state_store_open_dir("breaker", store);
	if (breaker_open(f, dir, name, create, &e) < 0) {
		if (e.code == ENOENT && !create)
			tool_dief(TOOL_NO, "there is no breaker '%s'", name);
		tool_fail(&e);
	}
	close(dir);
	if (breaker_lock(f, &e) < 0) {
		err_wrap(&e, "'%s'", name);
		tool_fail(&e);
	}
}

static void save_and_close_breaker(const struct opts *o, struct breaker_file *f,
                                   enum breaker_change change)
{
	struct err e;

	if (breaker_unlock(f, true, &e) < 0)
		tool_fail(&e);
	set_breaker_metrics(o->operands[0], &f->b, change);
	breaker_close(f);
	metrics_write();
}

/* Parses the arguments of `trip` or `reset`, and returns the store. */
static const char *parse_manual_change(struct opts *o)
{
	const char *store = NULL;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_METRICS)
			metrics_option(o);
		else
			store = o->arg;
	opts_need(o, 1, 1, "NAME");
	return store;
}

static int run_breaker_trip(struct opts *o)
{
	const char *store = parse_manual_change(o);
	const struct breaker_time now = breaker_now();
	struct breaker_file f;

	lock_named_breaker(o, store, true, &f);
	breaker_trip(&f.b, &now);
	save_and_close_breaker(o, &f, BREAKER_SAME);
	return TOOL_OK;
}

static int run_breaker_reset(struct opts *o)
{
	const char *store = parse_manual_change(o);
	const struct breaker_time now = breaker_now();
	struct breaker_file f;

	lock_named_breaker(o, store, false, &f);
	breaker_reset(&f.b, &now);
	save_and_close_breaker(o, &f, BREAKER_SAME);
	return TOOL_OK;
}

static int run_breaker_check(struct opts *o)
{
	const char *store = parse_store_and_name(o);
	struct breaker_ticket ignored;
	enum breaker_decision decision;
	struct breaker_file f;
	int64_t wait_ns;
	char text[32];
	struct err e;

	lock_named_breaker(o, store, true, &f);
	decision = breaker_decide(&f.b, clock_boot_ns(), &ignored, &wait_ns);
	if (breaker_unlock(&f, false, &e) < 0)
		tool_fail(&e);
	breaker_close(&f);
	if (decision != BREAKER_REFUSED)
		return TOOL_OK;
	if (wait_ns < 0)
		tool_dief(TOOL_TEMPFAIL, "'%s' is open until you run 'breaker reset %s'",
		          o->operands[0], o->operands[0]);
	tool_dief(TOOL_TEMPFAIL, "'%s' is open; try again in %s", o->operands[0],
	          deadline_format_wait(wait_ns, text));
}

static int run_breaker_record(struct opts *o)
{
	struct breaker_rules rules = breaker_defaults;
	const struct breaker_time now = breaker_now();
	struct breaker_ticket ticket;
	const char *store = NULL;
	struct breaker_file f;
	int64_t wait_ns;
	bool has_failed;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_METRICS)
			metrics_option(o);
		else if (!parse_breaker_rule_option(&rules, o, id))
			store = o->arg;
	normalize_breaker_rules(&rules);
	opts_need(o, 2, 2, o->operand_count == 0 ? "NAME" : "ok or failed");
	has_failed = strcmp(o->operands[1], "failed") == 0;
	if (!has_failed && strcmp(o->operands[1], "ok") != 0)
		tool_usage("'%s' is neither 'ok' nor 'failed'", o->operands[1]);
	lock_named_breaker(o, store, true, &f);
	/*
	 * No call should have run while the breaker is open, so invalidate the ticket.  The result
	 * then only adds to the totals.
	 */
	if (breaker_decide(&f.b, now.boot_ns, &ticket, &wait_ns) == BREAKER_REFUSED)
		ticket.generation--;
	save_and_close_breaker(o, &f, breaker_record(&f.b, &rules, &ticket, has_failed, &now));
	return TOOL_OK;
}

/* ---- Inspecting breakers */

/* Parses the options of `status` or `watch`, and runs `show` unless --all is given. */
static int inspect_breakers(struct opts *o, int (*show)(const struct opts *, const char *, bool))
{
	const char *store = NULL;
	bool json = false, all = false;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JSON)
			json = true;
		else if (id == OPT_ALL)
			all = true;
		else
			store = o->arg;
	return all ? show_guards(o, json) : show(o, store, json);
}

static int run_breaker_status(struct opts *o)
{
	return inspect_breakers(o, show_breakers);
}

static int run_breaker_watch(struct opts *o)
{
	return inspect_breakers(o, watch_breakers);
}

static const struct opt store_options[] = {
    {'s', "store", "DIR", "dir", "where breakers are kept"},
    {0},
};

static const struct opt status_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print JSON, one object per line"},
    {OPT_ALL, "all", NULL, NULL, "include the other guards"},
    {0},
};

static const struct opt watch_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print lines of JSON"},
    {0},
};

static const struct opt record_options[] = {
    BREAKER_RULES,
    METRICS_OPTION(OPT_METRICS),
    {0},
};

static const struct opt manual_options[] = {
    METRICS_OPTION(OPT_METRICS),
    {0},
};

static const struct verb verbs[] = {
    {"status", run_breaker_status, "[NAME]... [--all] [--json]", "list breakers", status_options, 0,
     "@breaker"},
    {"watch", run_breaker_watch, "[NAME]... [--json]", "print a line for each change",
     watch_options, 0, "@breaker"},
    {"trip", run_breaker_trip, "NAME", "open a breaker until it is reset", manual_options, 0,
     "@breaker, -"},
    {"reset", run_breaker_reset, "NAME", "close a breaker, and forget its recent calls",
     manual_options, 0, "@breaker, -"},
    {"check", run_breaker_check, "NAME", "check whether a call may run now", NULL, 0,
     "@breaker, -"},
    {"record", run_breaker_record, "[OPTION]... NAME ok|failed", "record the result of a call",
     record_options, 0, "@breaker, ok failed, -"},
    {0},
};

const struct tool_spec breaker_verbs = {
    .name = "breaker",
    .synopsis = "VERB [ARGUMENT]...",
    .summary = "stop calling a server that is down",
    .verbs = verbs,
    .options = store_options,
    .statuses = guard_statuses,
};
