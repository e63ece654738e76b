/*
 * run: runs the command of a job, and records the run in a file.
 *
 * Errors in recording the run do not affect the command, because a job must also run on a full
 * disk or without a home directory.
 */
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/container_of.h"
#include "base/json/json_out.h"
#include "client/direct.h"
#include "os/clock.h"
#include "os/rand.h"
#include "os/wait.h"
#include "run/job_output.h"
#include "run/service.h"
#include "tool/ci.h"
#include "tool/trace/new_span.h"
#include "tool/trace/trace_keep.h"
#include "tool/trace/trace_tree.h"
#include "tool/wrap/due_env.h"
#include "tool/wrap/job_notice.h"
#include "tool/wrap/wrapped.h"
#include "vigil.h"
#include "vigil/cron/job_names.h"
#include "vigil/cron/shell_words.h"
#include "vigil/run/output_mask.h"
#include "vigil/run/problem_list.h"
#include "vigil/run/run_file.h"
#include "vigil/run/run_record.h"
#include "vigil/run/success_rules.h"

enum {
	OPT_SHARED = OPT_LONG + 64,
	OPT_OK,
	OPT_MIN_TIME,
	OPT_MAX_TIME,
	OPT_VALUE,
	OPT_MIN_VALUE,
	OPT_MAX_VALUE
};

const struct opt run_options[] = {
    JOB_OPTIONS,
    {OPT_TIMEOUT, "timeout", "DURATION", NULL, "stop the command after this time"},
    {OPT_MAX_TIME, "max-time", "DURATION", NULL, "alert after this time, but let the command run"},
    {OPT_MIN_TIME, "min-time", "DURATION", NULL, "a shorter run counts as failed"},
    {OPT_OK, "ok", "STATUSES", NULL, "these exit statuses also count as success, such as 1,24"},
    {OPT_VALUE, "value", NULL, NULL, "record the last line of output as a number"},
    {OPT_MAX_VALUE, "max", "NUMBER", NULL, "a greater number counts as a failure; implies --value"},
    {OPT_MIN_VALUE, "min", "NUMBER", NULL, "a smaller number counts as a failure; implies --value"},
    {OPT_NO_OUTPUT, "no-output", NULL, NULL, "do not store any output"},
    {OPT_SHARED, "shared", NULL, NULL, "status 75 means that another host runs the job"},
    {0},
};

/* The skip reasons and problems that tools inside the run send. */
struct run_notices {
	struct job_listener listener;
	struct job_verdict verdict;
	struct buf problems; /* The last problem list that arrived completely. */
	struct buf pending;  /* The problem list that is being received. */
	struct buf overview;
	char share[RECORD_SHARE_MAX + 1]; /* From the outermost or first dlock --once, or "". */
	uint32_t pending_count;
	bool has_gap; /* True if an entry of the pending list was lost. */
};

struct wrapper {
	struct job_args args;
	int64_t timeout_ns;  /* The value of --timeout, or 0 for no timeout. */
	bool records_output; /* True if the output is to be recorded. */
	bool is_shared;
	int64_t max_time_ns; /* The value of --max-time, or 0. */
	struct success_rules rules;

	struct command command;
	struct buf job; /* The environment entries VIGIL_JOB and SHOAL_TIMEOUT. */
	const char *env[5];
	struct run_notices notices;
	struct sig sig;
	struct job_output output;
	struct run_file file;
	bool is_direct; /* The run goes to a server through `direct`, and has no file. */
	struct direct_run direct;
	bool is_printed; /* The run goes to the journal, because no check would see its file. */
	struct run_record record;
	char program[JOB_NAMES_LEN_MAX + 1];
	int64_t mono_ns; /* Monotonic time at which the run began, or 0 before that. */
};

/* ---- The record. */

/* The last entry of a list is reserved for a problem that says how many problems were omitted. */
#define LISTED_MAX (PROBLEMS_MAX - 1)

static void begin_pending_problems(struct run_notices *n)
{
	buf_clear(&n->pending);
	buf_add_str(&n->pending, "[]");
	n->pending_count = 0;
	n->has_gap = false;
}

static void complete_pending_problems(struct run_notices *n)
{
	const struct buf earlier = n->problems;
	char text[64];

	if (n->pending_count > LISTED_MAX) {
		snprintf(text, sizeof(text), "further problems that are not listed: %u",
		         n->pending_count - LISTED_MAX);
		problem_list_add(&n->pending, &(struct listed_problem){.id = span_str("more"),
		                                                       .text = span_str(text)});
	}
	if (!n->has_gap && !n->pending.failed) {
		n->problems = n->pending;
		n->pending = earlier;
	}
	begin_pending_problems(n);
}

/* After a lost piece the text stays incomplete, and record_set_overview() refuses it. */
static void add_overview_piece(struct buf *overview, const struct job_notice *piece)
{
	if (piece->number == 0)
		buf_clear(overview);
	if (piece->number == overview->len && overview->len < RECORD_OVERVIEW_MAX)
		buf_add(overview, piece->text.p, piece->text.len);
}

static void keep_first_share(struct run_notices *n, struct span lock_id)
{
	struct err ignored;

	if (record_check_name("lock", lock_id, RECORD_SHARE_MAX, &ignored) < 0)
		lock_id = span_str(RECORD_SHARE_LOCAL);
	if (n->share[0] == '\0')
		memcpy(n->share, lock_id.p, lock_id.len);
}

static void on_problem_notice(struct job_listener *l, const struct job_notice *notice)
{
	struct run_notices *n = container_of(l, struct run_notices, listener);
	struct listed_problem p = {.node = notice->label,
	                           .text = notice->text,
	                           .is_partial = notice->kind == JOB_PARTIAL_PROBLEM};

	if (notice->kind == JOB_ONCE) {
		keep_first_share(n, notice->label);
		return;
	}
	if (notice->kind == JOB_OVERVIEW) {
		add_overview_piece(&n->overview, notice);
		return;
	}
	(void)span_next_line(&p.node, &p.id);
	(void)span_next_line(&p.node, &p.scope);
	if (notice->number == 0)
		begin_pending_problems(n);
	n->has_gap |= notice->number != n->pending_count;
	if (notice->kind == JOB_PROBLEMS_DONE)
		complete_pending_problems(n);
	else if (n->pending_count++ < LISTED_MAX)
		problem_list_add(&n->pending, &p);
}

/*
 * Stops listening after the command has ended.  Sets `end`, `skip`, skip_detail and `problems` in
 * its record, and passes the verdict to an enclosing wrapper.  If is_shared is true, status 75
 * without a reason means that another host holds the lock.  The record then points into *n.
 */
static void notices_finish(struct run_notices *n, bool is_shared, struct run_record *r)
{
	struct job_verdict *v = &n->verdict;

	job_listener_close(&n->listener);
	if (r->signal != 0 || r->timed_out)
		*v = (struct job_verdict){.kind = JOB_FAILED, .status = r->status};
	else
		*v = job_verdict_of(&n->listener.evidence, r->status);
	if (is_shared && v->reason == SKIP_TEMPFAIL &&
	    !(v->kind == JOB_FAILED && n->listener.evidence.has_failed)) {
		v->kind = JOB_SKIPPED;
		v->reason = SKIP_LOCKED_ELSEWHERE;
	}
	job_notice_verdict(v);

	record_set_overview(r, buf_span(&n->overview));
	r->problems = buf_span(&n->problems);
	r->share = span_str(is_shared ? RECORD_SHARE_OPTION : n->share);
	r->skip = v->kind == JOB_SKIPPED ? v->reason : SKIP_NONE;
	r->skip_detail = span_str(v->detail);
	r->end =
	    v->kind == JOB_FAILED && v->reason != SKIP_NONE ? RUN_FAILED : record_classify_end(r);
}

/* Falls back to the journal, or else reports that the run is lost. */
static void handle_store_error(struct wrapper *w, const struct err *e)
{
	struct err ignored;

	w->is_printed =
	    service_can_print_runs(w->args.store) &&
	    (*w->file.name != '\0' || rand_uuid7(w->file.name, clock_wall_ns(), &ignored) == 0);
	if (!w->is_printed)
		tool_warn("the run is not recorded: %s", e->msg);
}

static void create_wrapper_run_file(struct wrapper *w)
{
	struct err e;
	int dir;

	w->file.fd = -1;
	w->direct.store = w->args.store;
	w->is_direct = store_is_direct(w->args.store);
	if (w->is_direct)
		return;
	dir = store_open_run_dir(w->args.store, &e);
	if (dir < 0 || run_file_create(&w->file, dir, &e) < 0)
		handle_store_error(w, &e);
	/* A store that was never checked may exist only inside the sandbox of a service. */
	else if (service_can_print_runs(w->args.store))
		w->is_printed = faccessat(dir, "../../table", F_OK, 0) < 0;
}

static int64_t cpu_time_to_ns(const struct timeval *t)
{
	return t->tv_sec * CLOCK_NS_PER_SEC + t->tv_usec * CLOCK_NS_PER_US;
}

/*
 * Appends the tree of spans below this run as a JSON string.  Lines beyond RECORD_TREE_MAX bytes
 * are dropped.
 */
static void read_span_tree(struct buf *json)
{
	struct buf text = {0}, tree = {0};
	struct trace_log log;
	struct err ignored;
	int dir;
	const struct new_span *self = own_span(&dir);

	if (self == NULL || trace_load(dir, self->place.trace, &log, &text, &ignored) < 0) {
		buf_done(&text);
		return;
	}
	trace_tree_put(&tree, &log, self->place.span);
	output_mask(&tree, environ);
	if (tree.len > RECORD_TREE_MAX) {
		const char *end = memrchr(tree.data, '\n', RECORD_TREE_MAX);

		tree.len = end != NULL ? (size_t)(end - tree.data) + 1 : 0;
	}
	if (tree.len > 0)
		json_out_string(json, tree.data, tree.len - 1); /* Omit the final newline. */
	trace_log_done(&log);
	buf_done(&text);
	buf_done(&tree);
}

/* Decides whether the run has succeeded.  The record may then point into *rule. */
static void apply_success_rules(struct wrapper *w, struct buf *rule)
{
	const char *cause = service_ask_for_result(&w->rules);
	struct run_record *r = &w->record;

	success_rules_apply(&w->rules, r, (struct span){w->output.line, w->output.line_len}, rule);
	if (cause == NULL)
		return;
	r->end = RUN_FAILED;
	r->skip = SKIP_NONE;
	r->broken_rule = span_str(cause);
}

static void end_wrapper_run_file(struct wrapper *w, struct span output)
{
	struct err e;

	if (w->file.fd >= 0 && run_file_end(&w->file, &w->record, output, &e) < 0) {
		if (w->file.first_line_len == 0)
			run_file_remove(&w->file);
		handle_store_error(w, &e);
	}
	if (w->is_printed)
		service_print_run(w->file.name, &w->record, output);
}

static void finish_wrapper_run_file(struct wrapper *w)
{
	struct buf tree = {0}, rule = {0}, job_url = {0};
	struct run_record *r = &w->record;
	struct rusage use = {0};

	if (w->file.fd < 0 && !w->is_direct && !w->is_printed)
		return;
	(void)getrusage(RUSAGE_CHILDREN, &use);
	r->end_ns = clock_wall_ns();
	if (r->due_ns != 0 && r->end_ns > r->due_ns)
		record_set_due_times(r, &w->args.schedule, schedule_zone(&w->args.schedule));
	r->took_ns = clock_mono_ns() - w->mono_ns;
	r->cpu_ns = cpu_time_to_ns(&use.ru_utime) + cpu_time_to_ns(&use.ru_stime);
	r->memory = (uint64_t)use.ru_maxrss * 1024;
	apply_success_rules(w, &rule);
	read_span_tree(&tree);
	r->tree = (struct span){tree.data, tree.failed ? 0 : tree.len};
	/* The log of a CI job has the output with its secrets masked, so the alert links to it. */
	if (w->is_direct && !w->records_output)
		ci_put_job_url(&job_url);
	if (w->is_direct)
		(void)direct_run_end(&w->direct, r,
		                     job_url.len > 0 ? buf_span(&job_url)
		                                     : job_output_tail(&w->output));
	else
		end_wrapper_run_file(w, job_output_tail(&w->output));
	run_file_close(&w->file);
	buf_done(&tree);
	buf_done(&rule);
	buf_done(&job_url);
}

/* ---- The command. */

/* Writes the first line of the record.  This is called while the watchdog process is starting. */
static int write_run_begin(void *arg, struct err *e)
{
	struct wrapper *w = arg;

	w->record = make_run_begin_record(&w->args, clock_wall_ns());
	w->record.limit_ns = w->max_time_ns > 0 ? w->record.at_ns + w->max_time_ns : 0;
	w->record.command = span_str(w->program);
	w->mono_ns = clock_mono_ns();
	if (w->is_direct)
		direct_run_begin(&w->direct, &w->record);
	/* After an error, the end of the run tries again to write this line. */
	else if (w->file.fd >= 0)
		(void)run_file_begin(&w->file, &w->record, e);
	if (w->is_printed)
		service_print_run(w->file.name, &w->record, (struct span){0});
	return 0;
}

/* Returns true if the command is shoal doctor alone, possibly inside wrappers or sh -c. */
static bool is_doctor_command(char **argv)
{
	const char *program;

	for (; argv[1] != NULL; argv++) {
		const char *slash = strrchr(argv[0], '/');

		if (strcmp(slash != NULL ? slash + 1 : argv[0], "shoal") == 0 &&
		    strcmp(argv[1], "doctor") == 0)
			return true;
	}
	program = memrchr(*argv, '/', strcspn(*argv, " "));
	program = program != NULL ? program + 1 : *argv;
	return strncmp(program, "shoal doctor", strlen("shoal doctor")) == 0 &&
	       strpbrk(*argv, ";|\n") == NULL && strstr(*argv, "&&") == NULL;
}

static int start_job_command(struct wrapper *w, char **argv, struct err *e)
{
	size_t count = 0;

	buf_printf(&w->job, "VIGIL_JOB=%.*s%c", (int)w->args.name.len, w->args.name.p, '\0');
	if (w->timeout_ns > 0)
		tool_put_timeout(&w->job, clock_wall_ns() + w->timeout_ns,
		                 COMMAND_KILL_AFTER_MS * CLOCK_NS_PER_MS);
	if (buf_ok(&w->job, e) < 0 || command_open_signals(&w->sig, e) < 0 ||
	    job_output_open(&w->output, w->records_output, w->rules.bounds.is_expected, e) < 0)
		return -1;
	for (const char *entry = NULL; span_next_name(buf_span(&w->job), &entry);)
		w->env[count++] = entry;
	if (is_doctor_command(argv))
		w->env[count++] = JOB_DOCTOR_VARIABLE "=1";
	w->env[count] = w->notices.listener.variable;
	w->command = wrapped_command(argv, &w->sig);
	w->command.spec.env = w->env;
	w->command.spec.watchdog_fds[0] = w->file.fd > 0 ? w->file.fd : 0;
	w->command.relay = &w->output.relay;
	w->command.end_ns = w->timeout_ns > 0 ? clock_boot_ns() + w->timeout_ns : 0;
	w->command.before = write_run_begin;
	w->command.arg = w;
	return command_start(&w->command, e);
}

static int await_job_command(struct wrapper *w, struct err *e)
{
	struct pollfd notices = {.fd = w->notices.listener.fd, .events = POLLIN};
	enum command_event event;

	while ((event = command_wait(&w->command, &notices, 1, WAIT_FOREVER, e)) == COMMAND_READY)
		if (notices.revents != 0)
			job_listener_read(&w->notices.listener);
	return event == COMMAND_ENDED ? 0 : -1;
}

[[noreturn]] static void record_failure_and_exit(struct wrapper *w, const struct err *e)
{
	struct err ignored;

	if (w->mono_ns == 0)
		(void)write_run_begin(w, &ignored);
	w->record.status = tool_status_of(e);
	notices_finish(&w->notices, false, &w->record);
	finish_wrapper_run_file(w);
	tool_fail(e);
}

/*
 * Flushes the relayed output.  This must happen before the record is written, because a run whose
 * output was lost counts as failed.
 */
static void flush_job_output(struct wrapper *w, struct wrapped_end *end)
{
	const int status = end->status;

	wrapped_flush(&w->output.relay, &w->sig, w->record.timed_out ? 0 : WAIT_FOREVER, end);
	if (end->status != TOOL_IOERR || status == TOOL_IOERR)
		return;
	w->record.status = TOOL_IOERR;
	w->record.signal = 0;
	job_output_add_error(&w->output);
}

static int run_and_record_command(struct wrapper *w, char **argv)
{
	struct wrapped_end end;
	struct err e;

	wrapped_ignore_write_signals();
	/* A wrapped crontab line has the form /PATH/sh -c SCRIPT. */
	if (w->records_output && **argv == '/' && argv[1] != NULL && argv[2] != NULL &&
	    shell_is_listed(shell_base_name(span_str(*argv)), SHELL_NAMES) &&
	    shell_is_script_option(span_str(argv[1])))
		job_names_find_program(span_str(argv[2]), w->program);
	w->notices.listener.on_problem = on_problem_notice;
	job_listener_open(&w->notices.listener);
	create_wrapper_run_file(w);
	if (start_job_command(w, argv, &e) < 0 || await_job_command(w, &e) < 0)
		record_failure_and_exit(w, &e);
	end = wrapped_end_of(&w->command);
	w->record.status = end.status;
	w->record.signal = end.signal;
	w->record.timed_out = w->command.timed_out;
	job_listener_close(&w->notices.listener);
	if (job_started_nothing(&w->notices.listener.evidence, argv))
		job_notice_not_started();
	wrapped_set_signal(&end, job_output_collect(&w->output, &w->command));
	flush_job_output(w, &end);
	notices_finish(&w->notices, w->is_shared, &w->record);
	finish_wrapper_run_file(w);
	buf_done(&w->notices.problems);
	buf_done(&w->notices.pending);
	buf_done(&w->notices.overview);
	command_done(&w->command);
	return wrapped_status(end);
}

static double parse_bound_option(const struct opts *o)
{
	double bound;

	if (!measurement_parse_number(span_str(o->arg), &bound))
		opts_bad(o, "'%s' is not a decimal number", o->arg);
	return bound;
}

static void parse_rule_option(struct success_rules *rules, const struct opts *o, int id)
{
	struct err e;

	if (id == OPT_OK && success_rules_add_statuses(rules, o->arg, &e) < 0)
		opts_bad(o, "%s", e.msg);
	if (id == OPT_MIN_TIME)
		rules->min_ns = opts_duration_ns(o);
	if (id == OPT_MIN_VALUE)
		rules->bounds.min = parse_bound_option(o);
	if (id == OPT_MAX_VALUE)
		rules->bounds.max = parse_bound_option(o);
	rules->bounds.has_min |= id == OPT_MIN_VALUE;
	rules->bounds.has_max |= id == OPT_MAX_VALUE;
	rules->bounds.is_expected |= id == OPT_VALUE || id == OPT_MIN_VALUE || id == OPT_MAX_VALUE;
}

int run_verb_run(struct opts *o)
{
	static struct wrapper w = {.args = {.grace_ns = -1}, .records_output = true};
	const struct measurement *bounds = &w.rules.bounds;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_TIMEOUT)
			w.timeout_ns = opts_duration_ns(o);
		else if (id == OPT_NO_OUTPUT)
			w.records_output = false;
		else if (id == OPT_SHARED)
			w.is_shared = true;
		else if (id == OPT_MAX_TIME)
			w.max_time_ns = opts_duration_ns(o);
		else if (id >= OPT_OK && id <= OPT_MAX_VALUE)
			parse_rule_option(&w.rules, o, id);
		else
			parse_job_option(&w.args, o, id);
	if (bounds->has_min && bounds->has_max && bounds->min > bounds->max)
		tool_usage("--min is greater than --max, so every run would fail");
	if (w.max_time_ns > 0 && w.rules.min_ns > w.max_time_ns)
		tool_usage(
		    "--min-time is longer than --max-time, so every run would cause an alert");
	if (w.max_time_ns > OPT_DURATION_MAX_NS / 10)
		tool_usage("the duration of --max-time is too long");
	opts_need_command(o);
	parse_job_operands(&w.args, o);
	return run_and_record_command(&w, o->command);
}
