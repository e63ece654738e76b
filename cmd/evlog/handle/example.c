/*
 * example: runs one example of `evlog test`.  It folds the given events, runs DECIDE, and folds the
 * events that DECIDE prints.
 */
#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "os/clock.h"
#include "spec.h"

/* Test events are one second apart, starting on 2000-01-01. */
#define BEGIN_NS (INT64_C(946684800) * CLOCK_NS_PER_SEC)

static void mark_example_failed(struct spec *sp, const struct err *e)
{
	sp->outcome = "failed";
	sp->why = *e;
}

/*
 * Returns true if the evolve program succeeded.  Otherwise marks the example as failed and closes
 * the program, which is restarted for the next example.
 */
static bool check_example_evolve_result(struct spec *sp, enum coproc_result r, struct err *e)
{
	if (r == COPROC_READY)
		return true;
	if (r == COPROC_FAILED && e->code != EBADMSG)
		tool_die(evolve_exit_status(e), e);
	if (r != COPROC_FAILED)
		err_set(e, ETIMEDOUT, "'%s' took longer than %jd ms", sp->fold.evolve.file,
		        (intmax_t)sp->fold.evolve.timeout_ms);
	mark_example_failed(sp, e);
	evolve_close(sp->evolve);
	sp->evolve = NULL;
	return false;
}

/*
 * Passes an event to the evolve program.  If `out` is not NULL, also appends the event to that JSON
 * array.
 */
static bool fold_example_event(struct spec *sp, const struct event *ev, struct buf *out)
{
	char id[6 + TEXT_U64_LEN];
	struct frame f = evolve_make_frame(ev, sp->version, sp->version + 1,
	                                   BEGIN_NS + sp->version * CLOCK_NS_PER_SEC);
	struct err e;

	if (f.id.len == 0) {
		memcpy(id, "event-", 6);
		f.id = (struct span){id, 6 + text_put_u64(id + 6, sp->version)};
	}
	sp->version++;
	if (out != NULL) {
		if (out->len > 1)
			buf_add_char(out, ',');
		event_put_json(out, &sp->writer, &f);
	}
	event_put_json(evolve_begin_event(sp->evolve), &sp->writer, &f);
	return check_example_evolve_result(sp, evolve_end_event(sp->evolve, &e), &e);
}

static bool fetch_example_state(struct spec *sp)
{
	struct span state;
	struct err e;

	if (!check_example_evolve_result(sp, evolve_state(sp->evolve, &state, &e), &e))
		return false;
	buf_clear(&sp->state);
	buf_add(&sp->state, state.p, state.len);
	return true;
}

static bool fold_given_events(struct spec *sp, const struct json_value *given)
{
	struct json_each it;
	struct json_member m;
	struct event ev;
	struct err e;

	if (sp->fold.evolve.file == NULL)
		tool_usage("missing the jq program that computes the state: use -e FILE, or a line "
		           "with \"evolve\"");
	evolve_reset(sp->evolve);
	sp->version = 0;
	spec_begin_array(sp, given, "given", &it);
	while (json_each_next(&it, &m)) {
		if (event_parse(&sp->parser, m.value.p, m.value.len, &ev, &e) < 0) {
			err_wrap(&e, "\"given\"");
			spec_fail_at_line(sp, &e);
		}
		if (!fold_example_event(sp, &ev, NULL))
			return false;
	}
	return fetch_example_state(sp);
}

static void fold_decided_events(struct spec *sp, const struct decide_spec *spec)
{
	struct decide_cursor at = {0};
	struct event ev;
	struct err e;
	int r;

	while ((r = decide_next_event(spec, &sp->decided, &at, &sp->parser, &ev, &e)) > 0)
		if (!fold_example_event(sp, &ev, &sp->got))
			return;
	if (r < 0)
		mark_example_failed(sp, &e);
	else if (fetch_example_state(sp))
		sp->outcome = "decided";
}

static void run_example_decide(struct spec *sp, const struct json_value *when)
{
	/* Unset it, so that a test does not use a real store. */
	static const char *const env[] = {"EVLOG_STORE", NULL};
	char *argv[2 * SPEC_ARGS_MAX + 1] = {NULL};
	const bool is_jq = sp->decide.count == 0;
	const struct decide_spec spec = {.name = is_jq ? sp->fold.evolve.file : sp->decide.v[0],
	                                 .program = is_jq ? evolve_program(sp->evolve) : NULL,
	                                 .argv = argv,
	                                 .env = env,
	                                 .timeout_ms = sp->fold.evolve.timeout_ms,
	                                 .keep_stderr = true};
	struct expect at = {sp->version > 0 ? EXPECT_VERSION : EXPECT_NONE, sp->version - 1};
	struct err e;

	memcpy(argv, sp->decide.v, sp->decide.count * sizeof(*argv));
	memcpy(argv + sp->decide.count, sp->args.v, sp->args.count * sizeof(*argv));
	buf_clear(&sp->command);
	buf_clear(&sp->input);
	if (when != NULL)
		json_compact(&sp->command, when);
	else if (decide_put_command(&sp->command, sp->args.v, sp->args.count, &e) < 0)
		spec_fail_at_line(sp, &e);
	decide_put_input(&sp->input, sp->parser.stream, &at, buf_span(&sp->state),
	                 buf_span(&sp->command));
	if (buf_ok(&sp->input, &e) < 0 || buf_ok(&sp->command, &e) < 0)
		tool_fail(&e);
	if (is_jq)
		decide_run_jq(spec, buf_span(&sp->input), &sp->decided);
	else
		decide_run(&spec, buf_span(&sp->input), &sp->decided);
	if (sp->decided.what == DECIDE_REJECTED)
		sp->outcome = "rejected";
	else if (sp->decided.what == DECIDE_ACCEPTED)
		fold_decided_events(sp, &spec);
	else
		mark_example_failed(sp, &sp->decided.e);
	if (is_jq && sp->decided.what == DECIDE_FAILED && sp->decided.err.len > 0)
		err_set(&sp->why, EBADMSG, "%s\n%.*s", sp->decided.e.msg, (int)sp->decided.err.len,
		        sp->decided.err.data);
}

void example_run(struct spec *sp, const struct json_doc *doc)
{
	const struct json_value *when = json_find(doc, "when");
	struct err e;

	sp->outcome = "none";
	sp->why = (struct err){0};
	buf_clear(&sp->state);
	buf_clear(&sp->decided.err);
	buf_clear(&sp->got);
	buf_add_char(&sp->got, '[');
	if (fold_given_events(sp, json_find(doc, "given")) && (when != NULL || sp->args.count > 0))
		run_example_decide(sp, when);
	buf_add_char(&sp->got, ']');
	if (buf_ok(&sp->got, &e) < 0 || buf_ok(&sp->state, &e) < 0)
		tool_fail(&e);
}
