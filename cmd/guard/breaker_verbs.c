/* breaker_verbs: the verbs that inspect breakers and change them manually. */
#include <string.h>

#include "breaker.h"

enum { OPT_JSON = BREAKER_OPTIONS, OPT_ALL, OPT_NO_SCAN };

/*
 * Applies an update to the breaker that the first operand names, and leaves *ret open.  Exits on
 * failure.
 */
static void update_named_breaker(const struct opts *o, const char *store, struct breaker_update *u,
                                 struct breakers *ret)
{
	struct err e;
	int n;

	u->name = o->operands[0];
	if (guard_name_check(u->name, &e) < 0)
		tool_usage("%s", e.msg);
	state_store_open(&ret->place, "breaker", store, STORE_ANY);
	open_breakers(ret, true);
	n = breaker_store_update(&ret->store, u, &e);
	if (n == 0)
		tool_dief(TOOL_NO, "there is no breaker '%s'", u->name);
	if (n < 0) {
		err_wrap(&e, "'%s'", u->name);
		tool_fail(&e);
	}
}

static int apply_manual_change(struct breaker_store *s, void *trips, struct err *e)
{
	(void)e;
	if (*(const bool *)trips)
		breaker_trip(&s->b, &s->now);
	else
		breaker_reset(&s->b, &s->now);
	return BREAKER_WRITE_STATE;
}

/* Runs `trip` or `reset`.  A change that other hosts cannot see is reported as a failure. */
static int change_breaker_manually(struct opts *o, bool trips)
{
	struct breaker_update u = {.mode = trips ? BREAKER_CREATE : BREAKER_EXISTING,
	                           .apply = apply_manual_change,
	                           .arg = &trips};
	const char *store = parse_store_and_name(o);
	struct breakers b;
	struct err e;

	update_named_breaker(o, store, &u, &b);
	set_breaker_metrics(u.name, &b.store.b, BREAKER_SAME);
	metrics_write();
	e = b.store.server_error;
	close_breakers(&b);
	if (e.code == 0)
		return TOOL_OK;
	err_wrap(&e, "'%s' was changed only on this host, and only until the server is back",
	         u.name);
	tool_fail(&e);
}

static int run_breaker_trip(struct opts *o)
{
	return change_breaker_manually(o, true);
}

static int run_breaker_reset(struct opts *o)
{
	return change_breaker_manually(o, false);
}

static int run_breaker_check(struct opts *o)
{
	const char *store = parse_store_and_name(o);
	struct breaker_update u = {.mode = BREAKER_CREATE};
	struct breaker_call call = {.name = o->operands[0]};
	enum breaker_decision decision;
	struct breakers b;
	struct err why;

	update_named_breaker(o, store, &u, &b);
	report_breaker_fallback(&b.store, u.name);
	decision = breaker_decide(&b.store.b, b.store.now.boot_ns, &call.ticket, &call.wait_ns);
	close_breakers(&b);
	if (decision != BREAKER_REFUSED)
		return TOOL_OK;
	breaker_explain_refusal(&call, &why);
	tool_die(TOOL_TEMPFAIL, &why);
}

/* The result of a call that ran without the breaker. */
struct outside_call {
	struct breaker_rules rules;
	bool has_failed;
	enum breaker_change change;
};

static int apply_outside_call(struct breaker_store *s, void *arg, struct err *e)
{
	struct outside_call *call = arg;
	struct breaker_ticket ticket;
	int64_t wait_ns;

	(void)e;
	/*
	 * No call should have run while the breaker is open, so invalidate the ticket.  The result
	 * then only adds to the totals.
	 */
	if (breaker_decide(&s->b, s->now.boot_ns, &ticket, &wait_ns) == BREAKER_REFUSED)
		ticket.generation--;
	call->change = breaker_record(&s->b, &call->rules, &ticket, call->has_failed, &s->now);
	return BREAKER_WRITE_STATE;
}

static int run_breaker_record(struct opts *o)
{
	struct outside_call call = {.rules = breaker_defaults};
	struct breaker_update u = {
	    .mode = BREAKER_CREATE, .apply = apply_outside_call, .arg = &call};
	const char *store = NULL;
	struct breakers b;

	for (int id; (id = next_guard_option(o)) != -1;)
		if (!parse_breaker_rule_option(&call.rules, o, id))
			store = o->arg;
	normalize_breaker_rules(&call.rules);
	opts_need(o, 2, 2, o->operand_count == 0 ? "NAME" : "ok or failed");
	call.has_failed = strcmp(o->operands[1], "failed") == 0;
	if (!call.has_failed && strcmp(o->operands[1], "ok") != 0)
		tool_usage("'%s' is neither 'ok' nor 'failed'", o->operands[1]);
	update_named_breaker(o, store, &u, &b);
	report_breaker_fallback(&b.store, u.name);
	set_breaker_metrics(u.name, &b.store.b, call.change);
	close_breakers(&b);
	metrics_write();
	return TOOL_OK;
}

/* ---- Inspecting breakers */

/* Parses the options of `status` or `watch`, and runs `show` unless --all is given. */
static int inspect_breakers(struct opts *o, bool watches)
{
	const char *store = NULL;
	bool json = false, all = false;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JSON)
			json = true;
		else if (id == OPT_ALL)
			all = true;
		else if (id != OPT_NO_SCAN)
			store = o->arg;
	if (watches)
		return watch_breakers(o, store, json);
	return all ? show_guards(o, json) : show_breakers(o, store, json);
}

static int run_breaker_status(struct opts *o)
{
	return inspect_breakers(o, false);
}

static int run_breaker_watch(struct opts *o)
{
	return inspect_breakers(o, true);
}

static const struct opt store_options[] = {
    BREAKER_STORE_OPTION,
    {0},
};

static const struct opt status_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print JSON, one object per line"},
    {OPT_ALL, "all", NULL, NULL, "include the other guards"},
    {OPT_NO_SCAN, "no-scan", NULL, NULL, "has no effect"},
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
     "@breaker", "breaker status api"},
    {"watch", run_breaker_watch, "[NAME]... [--json]", "print a line for each change",
     watch_options, 0, "@breaker", "breaker watch api"},
    {"trip", run_breaker_trip, "NAME", "open a breaker until it is reset", manual_options, 0,
     "@breaker, -", "breaker trip api"},
    {"reset", run_breaker_reset, "NAME", "close a breaker, and forget its recent calls",
     manual_options, 0, "@breaker, -", "breaker reset api"},
    {"check", run_breaker_check, "NAME", "check whether a call may run now", NULL, 0, "@breaker, -",
     "breaker check api && ./sync.sh"},
    {"record", run_breaker_record, "[OPTION]... NAME ok|failed", "record the result of a call",
     record_options, 0, "@breaker, ok failed, -", "breaker record api failed"},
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
