/*
 * job: parses NAME, EVERY and the options that register a job, and implements the verbs start, end
 * and ping for jobs that cannot be wrapped.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "base/trace.h"
#include "client/direct.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigil.h"
#include "vigil/run/run_file.h"

const struct opt job_options[] = {JOB_OPTIONS, {0}};

void parse_job_option(struct job_args *args, const struct opts *o, int id)
{
	if (id == 's')
		args->store = o->arg;
	else if (id == OPT_GRACE)
		args->grace_ns = opts_duration_ns(o);
	else if (id == OPT_FAILS)
		args->fails = (uint32_t)opts_u64(o, 1, RECORD_FAILS_MAX);
}

void parse_job_operands(struct job_args *args, const struct opts *o)
{
	struct err e;

	opts_need(o, 1, 2, "NAME");
	args->name = span_str(o->operands[0]);
	if (record_check_name("job", args->name, RECORD_NAME_MAX, &e) < 0)
		tool_usage("%s", e.msg);
	if (o->operand_count == 1)
		return;
	args->every = span_str(o->operands[1]);
	if (schedule_read(o->operands[1], &args->schedule, &e) < 0 ||
	    load_zone(args->schedule.calendar.zone, &e) == NULL)
		tool_usage("%s", e.msg);
}

/*
 * Returns the id of the trace that this process belongs to, or an empty span if that trace is not
 * sampled.  The id is valid until the next call.
 */
static struct span current_trace_id(void)
{
	static struct trace_context place;

	if (!trace_context_parse(&place, tool_env("TRACEPARENT")) ||
	    (place.flags & TRACE_IS_SAMPLED) == 0)
		return (struct span){0};
	return span_str(place.trace);
}

struct run_record make_run_begin_record(const struct job_args *args, int64_t now_ns)
{
	struct run_record r = {.kind = RECORD_BEGAN,
	                       .job = args->name,
	                       .at_ns = now_ns,
	                       .trace = current_trace_id(),
	                       .fails = args->fails > 0 ? args->fails : 1};
	schedule_east *const east = schedule_zone(&args->schedule);

	if (args->every.len <= RECORD_EVERY_MAX)
		r.every = args->every;
	record_set_due_times(&r, &args->schedule, east);
	if (r.due_ns == 0)
		return r;
	r.grace_ns =
	    args->grace_ns >= 0 ? args->grace_ns : schedule_grace_ns(&args->schedule, now_ns, east);
	return r;
}

/* ---- Jobs that cannot be wrapped. */

static struct job_args parse_job_args(struct opts *o)
{
	struct job_args args = {.grace_ns = -1};

	for (int id; (id = opts_next(o)) != -1;)
		parse_job_option(&args, o, id);
	parse_job_operands(&args, o);
	return args;
}

int open_run_dir_or_die(const char *store)
{
	struct err e;
	int dir = store_open_run_dir(store, &e);

	if (dir < 0)
		tool_fail(&e);
	return dir;
}

/* The state of the search for a job's most recent open run. */
struct open_run {
	struct span job;
	char name[ID_UUID_LEN + 1];
	int64_t begin_ns, due_ns;
	char every[RECORD_EVERY_MAX + 1];
};

static int match_open_run(const struct run_found *found, void *arg, struct err *e)
{
	struct open_run *run = arg;

	(void)e;
	/*
	 * In a user's own store, root's runs and the user's runs share a directory.  Skip the runs
	 * that are not ours.
	 */
	if (found->may_name_user != (found->uid != geteuid()))
		return 0;
	if (found->record.kind != RECORD_BEGAN || !found->record.is_open ||
	    !span_is(found->record.job, run->job) || strlen(found->name) != ID_UUID_LEN)
		return 0;
	memcpy(run->name, found->name, sizeof(run->name));
	run->begin_ns = found->record.at_ns;
	run->due_ns = found->record.due_ns;
	snprintf(run->every, sizeof(run->every), "%.*s", (int)found->record.every.len,
	         found->record.every.len > 0 ? found->record.every.p : "");
	return 0;
}

/* Writes the end of the job's most recent open run.  Returns false if the job has no open run. */
static bool end_open_run(int dir, struct span job, struct run_record *r)
{
	struct open_run run = {.job = job};
	struct run_file f = {.dir = dir};
	struct schedule schedule;
	struct err e;

	if (run_files_visit_own(dir, match_open_run, &run, &e) < 0)
		tool_fail(&e);
	if (run.begin_ns == 0)
		return false;
	r->took_ns = r->end_ns - run.begin_ns;
	r->due_ns = run.due_ns;
	r->next_ns = 0;
	if (r->due_ns != 0 && schedule_read(run.every, &schedule, &e) == 0)
		record_set_due_times(r, &schedule, schedule_zone(&schedule));
	if (run_file_reopen(&f, dir, run.name, &e) < 0 ||
	    run_file_end(&f, r, (struct span){0}, &e) < 0)
		tool_fail(&e);
	run_file_close(&f);
	return true;
}

/*
 * Works like end_open_run(), but for a run that began before root's store was opened to all users.
 */
static bool end_earlier_run(const char *store, struct span job, struct run_record *r)
{
	int dir = store_open_earlier_run_dir(store);
	bool found = dir >= 0 && end_open_run(dir, job, r);

	file_close(&io_os, dir);
	return found;
}

int run_verb_start(struct opts *o)
{
	struct job_args args = parse_job_args(o);
	int64_t now_ns = clock_wall_ns();
	struct run_record lost = {.end = RUN_LOST, .end_ns = now_ns};
	struct run_record r = make_run_begin_record(&args, now_ns);
	int dir = open_run_dir_or_die(args.store);
	struct run_file f;
	struct err e;

	/*
	 * End any earlier open runs as lost.  Their end was never reported, and will not be after
	 * this new start.
	 */
	while (end_open_run(dir, args.name, &lost) || end_earlier_run(args.store, args.name, &lost))
		;
	r.is_open = true;
	if (run_file_create(&f, dir, &e) < 0 || run_file_begin(&f, &r, &e) < 0)
		tool_fail(&e);
	run_file_close(&f);
	return TOOL_OK;
}

int run_verb_ping(struct opts *o)
{
	struct job_args args = parse_job_args(o);
	struct run_record r = make_run_begin_record(&args, clock_wall_ns());
	struct run_file f;
	struct err e;

	r.end_ns = r.at_ns;
	if (store_is_direct(args.store))
		return direct_run_end(&(struct direct_run){.store = args.store}, &r,
		                      (struct span){0})
		           ? TOOL_OK
		           : TOOL_UNAVAILABLE;
	if (run_file_create(&f, open_run_dir_or_die(args.store), &e) < 0 ||
	    run_file_end(&f, &r, (struct span){0}, &e) < 0)
		tool_fail(&e);
	run_file_close(&f);
	return TOOL_OK;
}

int run_verb_end(struct opts *o)
{
	struct run_record r = {.end_ns = clock_wall_ns()};
	const char *store = read_store_argument(o);
	uint64_t status = 0;
	struct err e;

	opts_need(o, 1, 2, "NAME");
	if (o->operand_count == 2 && text_u64(o->operands[1], 0, 255, &status, &e) < 0)
		tool_usage("%s", e.msg);
	r.status = (int)status;
	r.skip = status == TOOL_TEMPFAIL ? SKIP_TEMPFAIL : SKIP_NONE;
	r.end = record_classify_end(&r);
	if (end_open_run(open_run_dir_or_die(store), span_str(o->operands[0]), &r) ||
	    end_earlier_run(store, span_str(o->operands[0]), &r))
		return TOOL_OK;
	tool_warn("job '%s' has not been started: run 'vigil start' first", o->operands[0]);
	return TOOL_NO;
}
