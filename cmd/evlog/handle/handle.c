/*
 * handle: executes one command on one stream, with optimistic concurrency control.
 *
 * An attempt folds the stream into a state, runs DECIDE, and commits the printed events on the
 * condition that the stream still has the folded version.  If other events were written first, the
 * commit writes nothing.  The new events are then folded too, and DECIDE runs again.  struct retry
 * decides when to retry, and the stream's retry lock keeps a handler from losing every time.
 *
 * Nothing changes before the commit, so any earlier failure simply exits the process.
 *
 * Other handlers wait for the retry lock, but `evlog append` does not.  A handler keeps it for at
 * most one second, even if its program is still running.  In PostgreSQL there is no retry lock, and
 * the random pauses between retries grow to one second instead.
 */
#include "handle_impl.h"

#include <signal.h>
#include <stdlib.h>

#include "append/append.h"
#include "base/text_file.h"
#include "evlog.h"
#include "handle.h"
#include "os/clock.h"
#include "tool/out.h"
#include "util.h"

#define RETRY_FOR_NS (30 * CLOCK_NS_PER_SEC)

const struct opt handle_options[] = {
    {'e', "evolve", "FILE", "file", "the jq program that defines init, evolve and decide"},
    {OPT_INIT, "init", "JSON", NULL, "the initial state, in place of init"},
    {'i', "id", "ID", NULL, "id of the command, which is then executed only once"},
    {'d', "data", "NAME=TEXT", NULL, "member of the command; NAME:=JSON for JSON"},
    {OPT_COMMAND, "command", "FILE", "file", "read the command as JSON from a file or - for stdin"},
    {'m', "meta", "NAME=VALUE", NULL, "attribute for all events that do not have it"},
    {OPT_TIMEOUT, "timeout", "DURATION", NULL, "time limit for the DECIDE program (60s)"},
    {OPT_RETRY_FOR, "retry-for", "DURATION", NULL, "how long to retry after a conflict (30s)"},
    {OPT_DRY_RUN, "dry-run", NULL, NULL, "print the events, and write nothing"},
    {'q', "quiet", NULL, NULL, "print no receipt"},
    {OPT_SNAPSHOT_EVERY, "snapshot-every", "N", NULL,
     "save a snapshot after replaying N events (1000)"},
    {OPT_STATUS_FD, "status-fd", "N", NULL, "write a line of JSON for each step"},
    {0},
};

/* ---- The command line. */

static void parse_command_id_option(struct handle *h, const struct opts *o)
{
	struct err e;

	h->id = span_str(o->arg);
	if (evlog_check_name("id", h->id.p, h->id.len, &e) < 0)
		opts_bad(o, "%s", e.msg);
	if (h->id.len > HANDLED_ID_MAX)
		opts_bad(o, "more than %u bytes", HANDLED_ID_MAX);
}

static void parse_handle_option(struct handle *h, const struct opts *o, int id)
{
	switch (id) {
	case 'i':
		parse_command_id_option(h, o);
		break;
	case 'd':
		data_parse_option(&h->command, o);
		break;
	case 'm':
		meta_parse_option(&h->parser, o);
		break;
	case 'q':
		h->quiet = true;
		break;
	case OPT_COMMAND:
		h->command_file = o->arg;
		break;
	case OPT_RETRY_FOR:
		h->retry.for_ns = opts_duration_ns(o);
		break;
	case OPT_DRY_RUN:
		h->dry_run = true;
		break;
	case OPT_STATUS_FD:
		status_option(&h->status, o);
		break;
	default:
		if (!fold_parse_option(&h->spec, o, id))
			parse_store_option(&h->store, o, id);
	}
}

static void read_command_file(struct handle *h)
{
	char *files[] = {(char *)(uintptr_t)h->command_file, NULL};
	struct json_doc doc;
	struct input in;
	struct span text;
	struct err e;

	input_open(&in, files);
	if (input_read_all(&in, EVENT_LINE_MAX, &text, &e) != INPUT_LINE)
		tool_fail(&e);
	text = text_file_skip_bom(text);
	if (json_scan(text.p, text.len, &doc, &e) < 0) {
		text_file_explain(&e, text);
		err_wrap(&e, "the JSON command in '%s'", h->command_file);
		tool_fail(&e);
	}
	json_compact(&h->command, &doc.value);
	input_close(&in);
	out_check_memory(&h->command);
}

static void choose_handler(struct handle *h, const struct opts *o)
{
	/* After "--", an empty shell variable must not select the jq function instead. */
	if (o->dashes) {
		opts_need_command(o);
		h->decide.argv = o->command;
		h->decide.name = o->command[0];
		return;
	}
	h->spec.opened = evolve_open(&h->spec.evolve);
	h->decide.program = evolve_program(h->spec.opened);
	h->decide.name = h->spec.evolve.file;
	if (!decide_may_be_defined(h->decide.program))
		tool_usage("missing the handler: define decide in '%s', or add '-- DECIDE'",
		           h->decide.name);
}

static void parse_handle_command_line(struct handle *h, struct opts *o)
{
	struct err e;

	for (int id; (id = opts_next(o)) != -1;)
		parse_handle_option(h, o, id);
	opts_need(o, 1, 1, "STREAM");
	fold_check_options(&h->spec);
	choose_handler(h, o);
	h->stream = parse_stream_operand(o->operands[0]);
	if (h->id.len > 0 && h->stream.len > HANDLED_STREAM_MAX)
		tool_usage("with -i, the stream name may have at most %u bytes",
		           HANDLED_STREAM_MAX);
	if (h->command.len > 0) {
		if (h->command_file != NULL || o->command_count > 1)
			tool_usage("-d sets the command and cannot be used with --command "
			           "or with arguments for DECIDE");
	} else if (h->command_file != NULL) {
		read_command_file(h);
	} else if (h->decide.program != NULL) {
		/*
		 * The default command is an array, so that `.name` fails in jq if the user forgot
		 * the command.  With {}, it would put nulls into the events.
		 */
		buf_add_str(&h->command, "[]");
	} else if (decide_put_command(&h->command, o->command + 1, (size_t)o->command_count - 1,
	                              &e) < 0) {
		tool_fail(&e);
	}
}

/* ---- Attempts. */

static int print_dry_run_events(struct handle *h)
{
	tool_show(h->decided.lines.data, h->decided.lines.len);
	if (h->decided.lines.len > 0 && h->decided.lines.data[h->decided.lines.len - 1] != '\n')
		tool_print("\n");
	return TOOL_OK;
}

struct expect handle_expected_version(const struct handle *h)
{
	return (struct expect){h->fold.exists ? EXPECT_VERSION : EXPECT_NONE, h->fold.version};
}

static void build_decide_input(struct handle *h, struct span state)
{
	struct expect at = handle_expected_version(h);

	buf_clear(&h->state);
	buf_add(&h->state, state.p, state.len);
	out_check_memory(&h->state);
	buf_clear(&h->line);
	decide_put_input(&h->line, h->stream, &at, state, buf_span(&h->command));
	out_check_memory(&h->line);
}

/* The result of attempt_command() after a conflict.  It differs from every exit status. */
enum { ATTEMPT_CONFLICT = -1 };

/*
 * Makes one attempt: folds the stream, runs DECIDE and commits.  Returns the exit status, or
 * ATTEMPT_CONFLICT if another attempt is required.
 */
static int attempt_command(struct handle *h)
{
	struct command_outcome o;

	h->tries++;
	if (!h->dry_run)
		handle_await_retry_lock(h);
	fold_update(&h->fold, UINT32_MAX);
	build_decide_input(h, fold_state(&h->fold));
	h->decide.retry_lock_until_ns = h->retry_lock_until_ns;
	if (h->decide.program != NULL)
		decide_run_jq(h->decide, buf_span(&h->line), &h->decided);
	else
		decide_run(&h->decide, buf_span(&h->line), &h->decided);
	if (h->decided.what == DECIDE_SIGNAL)
		return TOOL_SIGNAL + h->decided.status;
	status_begin(&h->status, "decided");
	status_u64(&h->status, "try", h->tries);
	status_u64(&h->status, "status", (uint64_t)h->decided.status);
	handle_write_status(h);
	/* The state may already contain this command, if another process has just executed it. */
	if (h->decided.what != DECIDE_ACCEPTED && h->id.len > 0) {
		sync_other_writers(h->s);
		if (handled_find(&h->handled, h->s, &o))
			return handle_print_receipt(h, &o);
	}
	if (h->decided.what == DECIDE_FAILED && h->decide.program != NULL &&
	    span_is(buf_span(&h->command), span_str("[]")))
		tool_warn(
		    "the command is []; set it with -d, or with '--command -' from standard input");
	if (h->decided.what == DECIDE_FAILED)
		tool_die(h->decided.exit, &h->decided.e);
	if (h->decided.what == DECIDE_REJECTED)
		return STATUS_REJECTED;
	handle_build_commit(h, &o);
	if (h->dry_run)
		return print_dry_run_events(h);
	return handle_commit(h, &o) > 0 ? handle_print_receipt(h, &o) : ATTEMPT_CONFLICT;
}

static int execute_command_with_retries(struct handle *h)
{
	struct command_outcome o;
	int status;

	if (h->id.len > 0 && handled_find(&h->handled, h->s, &o))
		return handle_print_receipt(h, &o);
	while ((status = attempt_command(h)) == ATTEMPT_CONFLICT)
		;
	return status;
}

static void open_store_and_init_handle(struct handle *h)
{
	static const int signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, 0};
	static const char *env[2];
	struct err e;

	h->s = open_event_store_in_mode(&h->store, h->dry_run ? OPEN_NORMALLY : OPEN_TO_APPEND);
	buf_printf(&h->env, "EVLOG_STORE=%s", evlog_path(h->s));
	buf_add_char(&h->env, '\0');
	h->commit = commit_new();
	if (h->commit == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	if (buf_ok(&h->env, &e) < 0 || sig_open(&h->sig, signals, &e) < 0)
		tool_fail(&e);
	evlog_set_stop(h->s, EVLOG_STOP_SLICES, handle_should_stop_waiting, h);
	env[0] = h->env.data;
	h->decide.env = env;
	h->decide.sig = &h->sig;
	h->decide.timeout_ms = h->spec.evolve.timeout_ms;
	h->decide.retry_lock = &h->retry_lock;
	h->parser.stream = h->stream;
	meta_add_from_env(&h->parser);
	if (h->id.len > 0) {
		handled_init(&h->handled, h->stream, h->id, buf_span(&h->command));
		meta_add_from_env(&h->handled.parser);
	}
	h->retry.has_no_lock = !retry_lock_init(&h->retry_lock, h->s, h->stream);
	fold_open(&h->fold, h->s, h->stream, &h->spec);
}

static void close_command_handler(struct handle *h)
{
	struct err e;

	/* An index that is not merged is still correct, and the next merge includes its runs. */
	(void)evlog_maintain_index(h->s, &e);
	fold_close(&h->fold);
	fold_spec_done(&h->spec);
	handled_done(&h->handled);
	event_parser_done(&h->parser);
	decide_result_done(&h->decided);
	status_done(&h->status);
	commit_free(h->commit);
	buf_done(&h->command);
	buf_done(&h->state);
	buf_done(&h->line);
	buf_done(&h->env);
	evlog_close(h->s);
	free(h);
}

int handle_run(struct opts *o)
{
	struct handle *h = tool_alloc(1, sizeof(*h));
	int status;

	h->retry.for_ns = RETRY_FOR_NS;
	h->status = STATUS_NONE;
	fold_spec_init(&h->spec);
	h->spec.is_for_decision = true;
	h->spec.evolve.sig = &h->sig;
	parse_handle_command_line(h, o);
	open_store_and_init_handle(h);
	status = execute_command_with_retries(h);
	close_command_handler(h);
	return status;
}
