/*
 * run: the verb `run`, which prints a cached result or runs the command.  It performs the actions
 * that dcache/run.h chooses.
 */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/deadline.h"
#include "base/text.h"
#include "cached.h"
#include "os/clock.h"
#include "os/proc/detached.h"
#include "os/rand.h"
#include "os/wait.h"
#include "tool/ci.h"
#include "tool/wrap/job_notice.h"

#define STALE_NS       (86400 * CLOCK_NS_PER_SEC)
#define RESERVE_MIN_NS (200 * CLOCK_NS_PER_MS)
#define RESERVE_MAX_NS CLOCK_NS_PER_SEC

enum {
	OPT_TAG = OPT_CACHE_KEY_END,
	OPT_EARLY,
	OPT_STALE,
	OPT_STALE_ON,
	OPT_FINISH,
	OPT_NO_CACHE,
	OPT_OK,
	OPT_SIGN,
	OPT_TRUST,
	OPT_STATUS_FD
};

const struct opt run_options[] = {
    CACHE_KEY_OPTIONS,
    {OPT_TAG, "tag", "TAG", NULL, "let 'dcache forget --tag TAG' remove the result"},
    {OPT_EARLY, "early", NULL, NULL, "print an old result at once, and renew it in the background"},
    {OPT_STALE, "stale", "DURATION", NULL,
     "for this long after its expiry, print an old result if the command fails"},
    {OPT_STALE_ON, "stale-on", "LIST", NULL, "print an old result only after these exit statuses"},
    {OPT_FINISH, "finish", NULL, NULL, "let the command finish if the reader of its output exits"},
    {OPT_NO_CACHE, "no-cache", NULL, NULL, "only run the command; default: $DCACHE_DISABLE"},
    {OPT_OK, "ok", "LIST", NULL, "exit statuses that count as success; default: 0"},
    {OPT_SIGN, "sign", "FILE", "file", "sign results with this key"},
    {OPT_TRUST, "trust", "FILE", "file", "accept only results signed with these public keys"},
    {OPT_STATUS_FD, "status-fd", "N", NULL, "write a line of JSON for each step"},
    {0},
};

/* ---- Status lines. */

/* Finishes a status line.  If --status-fd cannot be written, warns and continues without it. */
static void finish_cache_status_line(struct cache_run *r)
{
	struct err e;

	if (status_end(&r->status, &e) == 0)
		return;
	tool_warn("%s", e.msg);
	r->status.fd = -1;
}

/* Writes the final status line, after all output and messages. */
static void write_cache_final_status(struct cache_run *r, const char *outcome, int status)
{
	status_begin(&r->status, "ended");
	status_text(&r->status, "outcome", outcome);
	status_u64(&r->status, "status", (uint64_t)status);
	finish_cache_status_line(r);
}

/* ---- The command. */

/*
 * Exits after a signal has stopped the command.  The user wanted it to stop, so no stale result is
 * printed.
 */
static void exit_after_stop_signal(struct cache_run *r)
{
	struct wrapped_end end;

	cache_close(r->cache);
	end = flush_command_output(&r->end);
	write_cache_final_status(r, "command", end.status);
	tool_exit(wrapped_status(end));
}

/*
 * Moves our deadline forward if a stale result is available.  An outer deadline(1) stops us on
 * time, so that result has to be printed somewhat earlier.
 */
static void reserve_time_for_stale(struct cache_run *r)
{
	const int64_t left_ns = deadline_left_ns(r->due_ns, clock_wall_ns());

	if (r->due_ns == DEADLINE_NEVER || r->reserve_ns != 0 || r->state.rules.background ||
	    r->is_final[TOOL_TIMEOUT] || !run_has_stale_fallback(&r->state, clock_boot_ns()))
		return;
	r->reserve_ns = MAX(MIN(left_ns / 10, RESERVE_MAX_NS), MIN(left_ns / 2, RESERVE_MIN_NS));
	r->due_ns -= r->reserve_ns;
	cached_set_store_deadline(r);
}

static void report_start(struct cache_run *r, bool has_lease)
{
	const bool is_cached = has_lease && r->local_ns == 0;
	const struct err *why = r->local_ns != 0 ? &r->outage : &r->store_error;

	status_begin(&r->status, is_cached ? "run" : "alone");
	if (!is_cached)
		status_text(&r->status, "why", why->msg);
	finish_cache_status_line(r);
	if (!is_cached && why->code != 0)
		tool_warn("'%s' runs without the cache: %s", r->command[0], why->msg);
}

static enum run_event_kind compute_result(struct cache_run *r, bool has_lease)
{
	bool holds = run_has_stale_fallback(&r->state, clock_boot_ns());
	struct command_spec spec = {.argv = r->command,
	                            .in = r->cache_key.in,
	                            .inputs = has_lease || holds ? &r->inputs : NULL,
	                            .lease = has_lease ? r->cache : NULL,
	                            .id = has_lease ? r->cache_key.id : NULL,
	                            .captures = has_lease || holds,
	                            .holds = holds,
	                            .background = r->state.rules.background,
	                            .finishes = r->finishes,
	                            .kill_after_ns = r->reserve_ns / 4};
	bool succeeded;

	if (ci_is_step_cancelled()) {
		cache_close(r->cache);
		tool_die_by_signal(SIGTERM);
	}
	if (cached_fail_if_late(r))
		return RUN_FAILED;
	if (holds && r->reserve_ns != 0)
		spec.end_ns =
		    deadline_after(clock_boot_ns(), deadline_left_ns(r->due_ns, clock_wall_ns()));
	report_start(r, has_lease);
	if (has_lease)
		(void)outputs_note_start(&r->cache_key.outputs, r->cache, &r->output_error);
	if (spec.captures)
		run_with_input_watch(r, &spec);
	else
		run_cached_command(&spec, &r->end);
	cached_set_store_deadline(r);
	succeeded =
	    r->end.ran && r->end.signal == 0 && !r->end.timed_out && r->is_ok[r->end.status];
	if (r->state.rules.background && (!succeeded || r->end.uncacheable != NULL))
		stale_record_failed_refresh(r);
	if (has_lease && !r->end.stopped)
		writeback_result(r, succeeded);
	/* The watchdog has exited while the result was written. */
	proc_reap_watchdog(r->end.guard_pid);
	if (r->end.stopped && r->end.ran)
		exit_after_stop_signal(r);
	/*
	 * Output that was already passed on cannot be taken back, so no stale result can replace
	 * it.
	 */
	return succeeded || r->end.output.overflow.code != 0 ? RUN_SUCCEEDED : RUN_FAILED;
}

/* ---- Printing the result. */

static int print_cached_result(struct cache_run *r, const struct loaded_result *k,
                               const char *event)
{
	const struct cached_result *a = &k->a;

	if (r->cache != NULL)
		/* Other processes must not have to wait for a slow reader of our output. */
		r->cache->store->release(r->cache);
	status_begin(&r->status, event);
	status_u64(&r->status, "age_ms", (uint64_t)(k->age_ns / CLOCK_NS_PER_MS));
	finish_cache_status_line(r);
	time_limit_start("waiting for the reader of the output", r->status.fd);
	tool_write(a->out.p, a->out.len);
	tool_flush();
	(void)wait_write(STDERR_FILENO, a->err.p, a->err.len);
	time_limit_stop();
	/* An enclosing dcache would otherwise serve an expired result for its whole TTL. */
	if (strcmp(event, "stale") == 0)
		job_notice_own_skip(a->status);
	write_cache_final_status(r, "cache", a->status);
	return a->status;
}

static int pass_on_command_result(struct cache_run *r)
{
	struct command_end *end = &r->end;
	struct wrapped_end result;

	if (r->cache != NULL)
		r->cache->store->release(r->cache);
	if (!end->ran) {
		write_cache_final_status(r, "failed", tool_status_of(&end->why));
		tool_fail(&end->why);
	}
	result = flush_command_output(end);
	if (end->skipped) /* An enclosing dcache must not store the skip either. */
		job_notice_own_skip(result.status);
	if (end->timed_out)
		tool_warn("'%s' was stopped to meet the deadline", r->command[0]);
	write_cache_final_status(r, "command", result.status);
	return wrapped_status(result);
}

static int run_cache_state_machine(struct cache_run *r);

/*
 * The main function of the background refresh.  It opens the store again, because connections
 * cannot be shared with the parent.
 */
static int refresh_in_background(void *arg)
{
	struct cache_run *r = arg;

	if (!inputs_reopen(&r->inputs) || !detached_drop_stream(STDOUT_FILENO) ||
	    !detached_drop_stream(STDERR_FILENO))
		return 1;
	r->cache = NULL;
	r->status.fd = -1;
	r->due_ns = time_limit_due_ns();
	r->reserve_ns = 0;
	r->state = (struct run_state){.rules = r->state.rules};
	r->state.rules.background = true;
	return run_cache_state_machine(r);
}

static void start_background_refresh(struct cache_run *r)
{
	int *keep = tool_alloc(1 + r->inputs.count, sizeof(*keep));
	const struct detached_spec spec = {.run = refresh_in_background,
	                                   .arg = r,
	                                   .keep = keep,
	                                   .keep_count = 1 + r->inputs.count};
	struct detached child;
	struct err e;

	keep[0] = r->cache_key.in;
	for (size_t i = 0; i < r->inputs.count; i++)
		keep[1 + i] = r->inputs.list[i].fd;
	cache_close(r->cache);
	if ((r->cache_key.in == STDIN_FILENO || lseek(r->cache_key.in, 0, SEEK_SET) == 0) &&
	    detached_fork(&child, &spec, &e) < 0)
		tool_warn("cannot renew the result in the background: %s", e.msg);
	free(keep);
}

/*
 * The replayed output of a build would otherwise look like that of a real build.  If standard error
 * gets nothing else, it stays empty, because cron would mail it.
 */
static void report_hit(const struct cache_run *r)
{
	char age[AGE_TEXT_SIZE];

	if (r->cache_key.git_count == 0 ||
	    (r->cached.a.err.len == 0 &&
	     (r->cached.a.out.len == 0 || !relay_is_same_target(STDOUT_FILENO, STDERR_FILENO))))
		return;
	format_cache_age(age, r->cached.age_ns);
	tool_warn("using a cached result, %s old", age);
}

static int perform_final_action(struct cache_run *r, enum run_action action)
{
	int status = 0;

	if (action == RUN_SERVE || action == RUN_SERVE_EARLY)
		report_hit(r);
	switch (action) {
	case RUN_SERVE:
		/* Save the file hashes, or each hit in a new checkout would read all files. */
		if (r->cache_key.has_new_stamps)
			cache_key_save_stamps(&r->cache_key, &r->cache_key.sources);
		return print_cached_result(r, &r->cached, "hit");
	case RUN_SERVE_EARLY:
		status = print_cached_result(
		    r, &r->cached, r->cached.age_ns < r->state.rules.ttl_ns ? "hit" : "stale");
		if (r->cached.age_ns >= r->state.rules.ttl_ns)
			stale_report_failed_refresh(r);
		start_background_refresh(r);
		return status;
	case RUN_SERVE_STALE:
		status = print_cached_result(r, &r->cached, "stale");
		stale_report_fallback(r);
		discard_command_output(&r->end);
		return status;
	case RUN_SHOW:
		return pass_on_command_result(r);
	case RUN_SHOW_NOTE:
		return print_cached_result(r, &r->note, "hit");
	default:
		discard_command_output(&r->end);
		return status;
	}
}

static enum run_event_kind perform_run_action(struct cache_run *r, enum run_action action,
                                              struct run_event *ev)
{
	switch (action) {
	case RUN_READ:
		return cached_read_result(r, ev);
	case RUN_ACQUIRE:
		return cached_acquire_lease(r);
	case RUN_WAIT:
		status_begin(&r->status, "wait");
		finish_cache_status_line(r);
		return cached_wait_for_holder(r);
	case RUN_READ_NOTE:
		return cached_read_note(r, ev);
	default:
		return compute_result(r, action == RUN_COMPUTE);
	}
}

/*
 * Returns how much of the time budget an action has used.  Transferring a large result takes time
 * even from a healthy store, so that time is not counted.  A store that has delivered a result
 * works, so enough of the budget is left for acquiring the lease.
 */
static int64_t budget_used_by_action(const struct cache_run *r, enum run_event_kind outcome,
                                     int64_t took_ns)
{
	if (outcome != RUN_FOUND)
		return took_ns;
	took_ns -= (int64_t)r->cached.blob.len * BYTE_NS;
	return took_ns < 0 ? 0 : took_ns < BUDGET_NS / 3 ? took_ns : BUDGET_NS / 3;
}

/*
 * Returns the next action.  If the input cannot be passed to a background process, --early is
 * ignored and the result is refreshed in the foreground.
 */
static enum run_action choose_feasible_action(struct cache_run *r, const struct run_event *ev)
{
	const enum run_action action = run_next_action(&r->state, ev);

	if (action != RUN_SERVE_EARLY)
		return action;
	inputs_list(&r->inputs, &r->cache_key);
	inputs_drop_read_write(&r->inputs);
	if (inputs_can_repeat(&r->inputs, &r->cache_key))
		return action;
	r->state.rules.early = false;
	return run_next_action(&r->state, ev);
}

static void refine_run_event(struct cache_run *r, struct run_event *ev)
{
	if (ev->kind == RUN_FAILED)
		ev->is_final =
		    r->used_other_input ||
		    r->is_final[r->end.ran ? r->end.status : tool_status_of(&r->end.why)];
	if (ev->kind != RUN_STORE_ERROR || r->state.has_failed)
		return;
	if (r->store_error.code == CACHE_UNSUPPORTED)
		tool_fail(&r->store_error);
	if (cached_use_local_lock(r))
		ev->kind = RUN_LOCAL;
}

/* Returns false if the result that was read must be treated as missing. */
static bool restore_cached_outputs(struct cache_run *r)
{
	struct err e;

	if (r->cache_key.outputs.count == 0)
		return true;
	r->cache->store->release(r->cache);
	if (outputs_restore(&r->cache_key.outputs, &r->cached.archive, &r->cached.a, &e) == 0)
		return true;
	tool_warn("the cached files are not restored: %s", e.msg);
	r->rejected_made_ns = r->cached.a.made_ns;
	cache_archive_close(&r->cached.archive);
	return false;
}

static int run_cache_state_machine(struct cache_run *r)
{
	struct run_event ev = {.kind = RUN_BEGIN};

	r->began_ns = clock_boot_ns();
	r->budget_ns = BUDGET_NS;
	for (;;) {
		enum run_action action;
		int64_t began_ns = clock_boot_ns();
		struct err ignored;

		ev.now_ns = began_ns;
		if (r->state.rules.early)
			(void)rand_bytes(&ev.random, sizeof(ev.random), &ignored);
		action = choose_feasible_action(r, &ev);
		if (action == RUN_SERVE && !restore_cached_outputs(r)) {
			r->state = (struct run_state){.rules = r->state.rules};
			r->budget_ns = BUDGET_NS;
			ev.kind = RUN_BEGIN;
			continue;
		}
		if (action > RUN_UNCACHED)
			return perform_final_action(r, action);
		reserve_time_for_stale(r);
		ev.kind = perform_run_action(r, action, &ev);
		refine_run_event(r, &ev);
		r->budget_ns -= budget_used_by_action(r, ev.kind, clock_boot_ns() - began_ns);
		if (action == RUN_WAIT || action == RUN_COMPUTE || action == RUN_UNCACHED)
			r->budget_ns = BUDGET_NS;
	}
}

/*
 * Fails if no cache key can identify the command's input.  No result is read or stored in that
 * case.
 */
static int check_command_cacheable(const struct cache_run *r, struct err *e)
{
	const char *argument = inputs_find_argument(&r->cache_key, r->command);
	char *directory;

	if (argument != NULL)
		return err_set(
		    e, ESPIPE,
		    "'%.200s' names a pipe or descriptor whose contents cannot be part of "
		    "the key: use a file, --stdin or --key",
		    argument);
	if (r->cache_key.key != NULL)
		return 0;
	directory = getcwd(NULL, 0);
	if (directory == NULL)
		return err_sys(e, "cannot find the current directory, which is part of the key");
	free(directory);
	return 0;
}

static int compute_key_in_time(struct cache_run *r)
{
	int result;

	time_limit_start("reading the input for the key", r->status.fd);
	result = cache_key_compute(&r->cache_key, r->command, &r->store_error);
	time_limit_stop();
	return result;
}

/* ---- The command line. */

/* Gives the listed statuses the value `listed`. */
static void parse_exit_status_set(bool set[256], bool listed, const struct opts *o)
{
	const char *p = o->arg;

	do {
		size_t len = strcspn(p, ",");
		uint64_t status;
		struct err e;

		if (text_get_u64(p, len, 0, 255, &status, &e) < 0)
			opts_bad(o, "%s", e.msg);
		set[status] = listed;
		p += len;
	} while (*p++ == ',');
}

static void parse_cache_run_option(struct cache_run *r, const struct opts *o, int id)
{
	switch (id) {
	case OPT_TAG:
		cached_parse_tag_option(r, o);
		break;
	case OPT_EARLY:
		r->state.rules.early = true;
		break;
	case OPT_STALE:
		r->state.rules.stale_ns = opts_duration_ns(o);
		break;
	case OPT_OK:
		if (!r->has_ok_list)
			memset(r->is_ok, false, sizeof(r->is_ok));
		r->has_ok_list = true;
		parse_exit_status_set(r->is_ok, true, o);
		break;
	case OPT_STALE_ON:
		if (!r->has_stale_list)
			memset(r->is_final, true, sizeof(r->is_final));
		r->has_stale_list = true;
		parse_exit_status_set(r->is_final, false, o);
		break;
	case OPT_FINISH:
		r->finishes = true;
		break;
	case OPT_NO_CACHE:
		r->is_disabled = true;
		break;
	case OPT_SIGN:
		r->signing.key_path = o->arg;
		break;
	case OPT_TRUST:
		r->signing.trust_path = o->arg;
		break;
	case OPT_STATUS_FD:
		status_option(&r->status, o);
		break;
	default:
		(void)(parse_cache_store_option(o, id) ||
		       cache_key_parse_option(&r->cache_key, o, id));
	}
}

static bool is_disabled_by_variable(void)
{
	const char *value = tool_env("DCACHE_DISABLE");

	return value != NULL && strcmp(value, "0") != 0 && strcasecmp(value, "false") != 0 &&
	       strcasecmp(value, "no") != 0 && strcasecmp(value, "off") != 0;
}

int dcache_run(struct opts *o)
{
	static struct cache_run r = {.status = {.fd = -1}, .is_ok = {true}};

	r.state.rules.stale_ns = -1;
	r.due_ns = time_limit_due_ns();
	for (int id; (id = opts_next(o)) != -1;)
		parse_cache_run_option(&r, o, id);
	opts_need(o, 1, 1, "TTL");
	r.state.rules.ttl_ns = parse_ttl_operand(o->operands[0]);
	opts_need_command(o);
	r.command = o->command;
	if (r.state.rules.stale_ns < 0)
		r.state.rules.stale_ns = r.state.rules.early || r.has_stale_list ? STALE_NS : 0;
	if (r.cache_key.outputs.count > 0 && (r.state.rules.early || r.state.rules.stale_ns > 0))
		tool_usage(
		    "--output cannot be used with --early, --stale or --stale-on, which would "
		    "restore outdated files");
	r.is_disabled = r.is_disabled || is_disabled_by_variable();
	if (r.is_disabled) /* The code 0 suppresses the warning. */
		err_set(&r.store_error, 0, "caching is turned off");
	else
		load_signing_keys(&r.signing);
	if (r.is_disabled || check_command_cacheable(&r, &r.store_error) < 0 ||
	    compute_key_in_time(&r) < 0) {
		(void)compute_result(&r, false);
		return pass_on_command_result(&r);
	}
	return run_cache_state_machine(&r);
}
