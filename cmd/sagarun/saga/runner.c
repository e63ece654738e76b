/* runner: sets up the runner of a saga, reports its progress, and runs its hooks. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/proc/proc.h"
#include "os/proc/proc_env.h"
#include "os/wait.h"
#include "saga/environment.h"
#include "saga/saga.h"
#include "tool/ci.h"
#include "tool/helper.h"
#include "tool/store/state_store.h"
#include "tool/wrap/job_notice.h"

/* ---- The counters for --metrics-file (tool/report/metrics.h) */

static const struct metric_name begun = {"sagarun_sagas_begun_total", "Sagas that have begun."};
static const struct metric_name ended = {"sagarun_sagas_ended_total", "Sagas that have ended."};
static const struct metric_name stuck = {"sagarun_sagas_stuck_total",
                                         "Times that a saga became stuck and needed an operator."};
static const struct metric_name attempts = {"sagarun_attempts_total",
                                            "Attempts of steps that have ended."};
static const struct metric_name seconds = {"sagarun_attempt_seconds_total",
                                           "How long attempts of steps have taken."};

static void metrics_count_record(const struct saga *s, const struct saga_record *r)
{
	const char *name = s->def->name;
	const char *phase = saga_phase_words[r->phase];
	const char *step;

	if (r->kind == SAGA_BEGUN) {
		metrics_add(&begun, 1, (const char *[]){"saga", name, NULL});
		/* Prometheus sees no increase in a counter that first appears with the value 1. */
		metrics_add(&stuck, 0, (const char *[]){"saga", name, NULL});
	}
	if (r->kind == SAGA_FINISHED)
		metrics_add(&ended, 1,
		            (const char *[]){"saga", name, "outcome",
		                             r->committed ? "committed" : "undone", NULL});
	if (r->kind != SAGA_ENDED || r->why == SAGA_DEFERRED)
		return;
	/* Generated names would add new series with each run. */
	step = saga_step_is_registration(&s->def->steps[r->step]) ? "on-rollback"
	                                                          : s->def->steps[r->step].name;
	metrics_add(&attempts, 1,
	            (const char *[]){"saga", name, "step", step, "phase", phase, "result",
	                             saga_result_words[r->result], NULL});
	metrics_add(&seconds,
	            (double)(r->time_ns - s->steps[r->step].started_ns) / CLOCK_NS_PER_SEC,
	            (const char *[]){"saga", name, "step", step, "phase", phase, NULL});
}

/* ---- Reporting progress. */

static bool reports_all;     /* Report every record, and not only failures. */
static struct status *lines; /* Destination of the status lines for --status-fd. */

/*
 * Finishes a status line.  If it cannot be written, warns and continues the saga without status
 * lines.
 */
static void finish_saga_status_line(void)
{
	struct err e;

	if (status_end(lines, &e) == 0)
		return;
	tool_warn("%s", e.msg);
	lines->fd = -1;
}

/* Writes a record as a status line, in the journal's format but without the long definition. */
static void write_record_status_line(const struct saga_def *def, const struct saga_record *r)
{
	struct saga_record brief = *r;
	struct buf data = {0};

	brief.definition.len = brief.env.len = brief.environment.len = 0;
	saga_record_encode(&data, &brief, def);
	status_begin(lines, saga_record_type(r->kind));
	if (data.len > 2) {
		buf_add_char(&lines->line, ',');
		buf_add(&lines->line, data.data + 1, data.len - 2);
	}
	finish_saga_status_line();
	buf_done(&data);
}

static void report_saga_record(void *arg, const struct saga_record *r)
{
	const struct saga_journal *j = arg;
	/* A worker may poll for days, and cron would mail each of these lines. */
	const bool is_job_poll =
	    (journal_is_job(j) && r->why == SAGA_ONGOING) || r->why == SAGA_DEFERRED;
	struct buf words = {0};

	metrics_count_record(j->saga, r);
	trace_attempt(j, r);
	if (r->kind == SAGA_ENDED && (r->why == SAGA_EXIT || r->why == SAGA_SIGNAL))
		ci_note_command_status(r->why == SAGA_EXIT ? r->status : TOOL_SIGNAL + r->status,
		                       INT64_MAX);
	if (lines != NULL && lines->fd >= 0)
		write_record_status_line(j->def, r);
	if (reports_all || r->kind == SAGA_UNDOING ||
	    (r->kind == SAGA_ENDED && r->result != SAGA_OK && !is_job_poll))
		describe_saga_record(&words, j->saga, r);
	if (words.len > 0 && journal_is_job(j))
		tool_warn("%s: %.*s", j->id, (int)words.len, words.data);
	else if (words.len > 0)
		tool_warn("%.*s", (int)words.len, words.data);
	if (words.len > 0 && r->kind == SAGA_ENDED && r->result != SAGA_OK && !journal_is_job(j))
		environment_report_replaced(j->id);
	buf_done(&words);
}

void report_saga_records(struct saga_journal *j, bool all, struct status *st)
{
	reports_all = all;
	lines = st;
	j->on_record = report_saga_record;
	j->on_record_arg = j;
	j->trace = tool_env("TRACEPARENT");
}

void write_final_status_line(const char *outcome, int status)
{
	if (lines == NULL || lines->fd < 0)
		return;
	status_begin(lines, "ended");
	status_text(lines, "outcome", outcome);
	status_u64(lines, "status", (uint64_t)status);
	finish_saga_status_line();
}

/* ---- Hooks. */

static char **enter_variables(const char *const *changes)
{
	struct err e;
	char **own = proc_env_enter(changes, &e);

	if (own == NULL)
		tool_fail(&e);
	return own;
}

/* The program is looked up in the hook's own PATH. */
static int start_hook(struct proc *child, const struct proc_spec *spec, struct err *e)
{
	char **own_env = enter_variables(spec->env);
	const int r = proc_start(child, spec, e);

	proc_env_leave(own_env);
	return r;
}

/* Runs a hook, which shares our stdout and stderr.  A failing hook does not affect the saga. */
static void run_hook(const struct attempt_env *p, enum saga_hook hook, const struct sig *sig)
{
	struct call_context x = attempt_context(p);
	struct proc_fd fds[2] = {{-1, 0}, {-1, CALL_CONTEXT_FD}};
	struct proc_spec spec = {.fds = fds, .fd_count = 2, .mask = p->mask};
	struct saga_call call = {0};
	struct proc child;
	struct err e;

	if (hook == SAGA_ON_STUCK && saga_find_stuck_step(p->journal->saga) != SAGA_NO_STEP)
		x.failed_step = saga_find_stuck_step(p->journal->saga);
	if (hook == SAGA_ON_WAITING)
		x.signal =
		    p->journal->def->steps[saga_find_signal_step(p->journal->saga)].run.signal;
	if (chdir(p->journal->dir.data) < 0)
		err_sys(&e, "change directory to '%s'", p->journal->dir.data);
	else if (call_build_hook(&call, &x, hook, &e) == 0) {
		fds[0].from = file_open(&io_os, AT_FDCWD, "/dev/null", O_RDONLY, 0, &e);
		fds[1].from = context_file_open(p->context, p->journal, SAGA_NO_STEP, &e);
		spec.argv = call.argv;
		spec.env = call.env;
	}
	if (fds[0].from < 0 || fds[1].from < 0 || start_hook(&child, &spec, &e) < 0 ||
	    proc_wait(&child, sig, WAIT_FOREVER, &e) < 0)
		tool_warn("hook: %s", e.msg);
	else if (child.code != 0)
		tool_warn("hook: exited with status %d", child.code);
	file_close(&io_os, fds[0].from);
	file_close(&io_os, fds[1].from);
	call_done(&call);
}

/*
 * Returns true if a step began to wait for a signal after the sequence `before`.  This makes the
 * hook run only once for each wait.
 */
static bool has_new_signal_wait(const struct saga *s, uint64_t before)
{
	uint16_t step = saga_find_signal_step(s);

	return step != SAGA_NO_STEP && s->steps[step].seq > before;
}

static void run_hook_for_outcome(const struct runner *r, const struct attempt_env *p,
                                 enum saga_outcome outcome, uint64_t before)
{
	static const enum saga_hook hooks[] = {[SAGA_IS_COMMITTED] = SAGA_ON_COMMITTED,
	                                       [SAGA_IS_UNDONE] = SAGA_ON_UNDONE,
	                                       [SAGA_IS_STUCK] = SAGA_ON_STUCK,
	                                       [SAGA_IS_WAITING] = SAGA_ON_WAITING};
	struct sig sig = r->sig;
	struct err e;

	if (outcome > SAGA_IS_WAITING || p->journal->def->hooks[hooks[outcome]].argv == NULL ||
	    (outcome == SAGA_IS_WAITING && !has_new_signal_wait(p->journal->saga, before)))
		return;
	/* In a worker, a hook is like a step: only the signal that interrupts steps reaches it. */
	if (r->interrupt_signal != 0 &&
	    sig_open(&sig, (const int[]){r->interrupt_signal, 0}, &e) < 0)
		tool_fail(&e);
	run_hook(p, hooks[outcome], &sig);
	if (r->interrupt_signal != 0)
		sig_close(&sig);
}

/* ---- Refusals.  These functions run in a supervisor, which has one command at a time. */

static struct job_listener notices;

static const char *open_refusal_listener(void)
{
	job_listener_open(&notices);
	return notices.fd >= 0 ? notices.variable : NULL;
}

static void read_refusal_listener(void)
{
	job_listener_read(&notices);
}

static enum skip_reason close_refusal_listener(struct err *why)
{
	const struct job_evidence *ev = &notices.evidence;

	job_listener_close(&notices);
	if (ev->has_worked || ev->has_failed || ev->has_tempfail || ev->reason == SKIP_NONE)
		return SKIP_NONE;
	err_set(why, EBUSY, "%s%s%s", skip_reason_text(ev->reason),
	        ev->detail[0] != '\0' ? ": " : "", ev->detail);
	return ev->reason;
}

static const struct refusal_listener refusal_listener = {
    open_refusal_listener, read_refusal_listener, close_refusal_listener};

/* ---- The runner. */

/* The stores of the steps' guards, which are the same as those of breaker(1) and ratelimit(1). */
struct saga_guards {
	struct state_store breakers, limits;
	struct breaker_location breakers_at;
	struct buf local_breakers; /* Path of the local copies of shared breakers. */
	struct store_access limits_at;
};

/* Exits if the store cannot keep breakers, because steps would silently run without them. */
static void open_step_breakers(struct saga_guards *g)
{
	struct breaker_store store;
	struct err e;

	state_store_open(&g->breakers, "breaker", NULL, STORE_ANY);
	g->breakers_at.access = state_store_access(&g->breakers);
	if (g->breakers.dir < 0 && tool_state_dir("breaker", &g->local_breakers, &e) == 0 &&
	    tool_make_parents(g->local_breakers.data, &e) == 0)
		g->breakers_at.local_path = g->local_breakers.data;
	if (breaker_store_open(&store, &g->breakers_at, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	breaker_store_close(&store);
}

/* The variables of the saga's commands select the stores, as they do for a step's dlock. */
static void open_guard_stores(struct saga_guards *g, const struct saga_def *d,
                              struct attempt_env *p)
{
	bool has_breaker = false;
	bool has_limit = false;
	char **own_env;

	*g = (struct saga_guards){.breakers.dir = -1, .limits.dir = -1};
	for (size_t i = 0; i < d->count; i++) {
		has_breaker |= d->steps[i].breaker != NULL;
		has_limit |= d->steps[i].rate_name != NULL;
	}
	if (!has_breaker && !has_limit)
		return;
	own_env = enter_variables(d->env);
	if (has_breaker) {
		open_step_breakers(g);
		p->breakers = &g->breakers_at;
	}
	if (has_limit) {
		state_store_open(&g->limits, "ratelimit", NULL, STORE_ANY);
		g->limits_at = state_store_access(&g->limits);
		p->limits = &g->limits_at;
	}
	proc_env_leave(own_env);
}

static void close_guard_stores(struct saga_guards *g)
{
	state_store_close(&g->breakers);
	buf_done(&g->local_breakers);
	state_store_close(&g->limits);
}

void runner_open(struct runner *r, struct saga_store *p, int interrupt_signal)
{
	const int stops[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, interrupt_signal, 0};
	struct err e;

	*r = (struct runner){.store = p, .interrupt_signal = interrupt_signal};
	if (sig_open(&r->sig, stops, &e) < 0 || tool_sibling_path("sagarun", &r->sagarun, &e) < 0)
		tool_fail(&e);
	/* dlock is only needed if a step has a lock, so this is not an error yet. */
	if (tool_sibling_path("dlock", &r->dlock, &e) < 0) {
		buf_clear(&r->dlock);
		buf_add(&r->dlock, "dlock", sizeof("dlock"));
	}
}

/*
 * If the worker has exited or has ended the wait for a server, it needs no message.  That exit
 * skips the exit handlers, because a supervisor's SIGCONT at that moment makes LeakSanitizer hang.
 */
void runner_fail(const struct runner *r, const struct err *e)
{
	if (r->worker_fd != 0 && (e->code == ECANCELED || e->code == EINTR))
		_exit(TOOL_OK);
	if (r->worker_fd != 0 && e->code == EVLOG_LEASE_LOST)
		tool_die(RUNNER_LOST_LEASES, e);
	tool_fail(e);
}

/* Like the processes of an interrupted step, its jobs and sagas have to end before its undo. */
static bool must_undo_wait(void *runner, const struct saga_journal *j)
{
	const struct runner *r = runner;

	if (r->task->holds_undo != NULL && r->task->holds_undo(j))
		return true;
	if (cancel_job_parts(j, "the job that submitted it is rolling back").running > 0)
		return true;
	undo_sagas_of_job(runner, j);
	return false;
}

enum saga_outcome runner_run(struct runner *r, struct saga_journal *j, struct runner_task task)
{
	struct saga_loop run = {.journal = j,
	                        .token = task.token,
	                        .place = {.journal = j,
	                                  .dir = r->store->dir,
	                                  .variable = tool_env,
	                                  .sagarun = r->sagarun.data,
	                                  .dlock = r->dlock.data,
	                                  .mask = task.mask != NULL ? task.mask : &r->sig.before,
	                                  .context = task.context,
	                                  .listener = &refusal_listener,
	                                  .input = task.input,
	                                  .pool = r->pool},
	                        .sig = &r->sig,
	                        .max_wait_ns = task.max_wait_ns,
	                        .holds_undo = must_undo_wait,
	                        .arg = r,
	                        .parent_fd = r->worker_fd,
	                        .starts_active_steps = task.starts_active_steps,
	                        .leaves_stuck_inner = task.leaves_stuck_inner,
	                        .await_stop = ci_await_gitlab_term,
	                        .ignores_first_stop = task.ignores_first_stop,
	                        .interrupt_signal = r->interrupt_signal};
	/* The records that have begun a job count as part of this run. */
	const uint64_t before_seq = task.starts_active_steps ? j->job.seq : evlog_written(j->store);
	const uint32_t before = task.starts_active_steps ? 0 : j->next;
	struct saga_guards guards;
	enum saga_outcome outcome;
	bool is_stuck;
	struct err e;

	if (j->def->script && saga_store_open_private(r->store, false, &e) == 0)
		run.place.outputs = r->store->private_path.data;
	open_guard_stores(&guards, j->def, &run.place);
	r->task = &task;
	if (saga_run(&run, &outcome, &e) < 0)
		runner_fail(r, &e);
	r->task = NULL;
	r->was_stopped = run.stopping;
	r->is_undo_held = run.is_undo_held;
	if (run.stopping && task.ret_was_stopped != NULL)
		*task.ret_was_stopped = true;
	r->has_written = j->next != before;
	/* Metrics and hooks are only updated if this run has added records. */
	is_stuck = outcome == SAGA_IS_STUCK || (run.is_undo_held && task.holds_undo != NULL);
	if (r->has_written && is_stuck)
		metrics_add(&stuck, 1, (const char *[]){"saga", j->def->name, NULL});
	metrics_write();
	if (r->has_written)
		run_hook_for_outcome(r, &run.place, is_stuck ? SAGA_IS_STUCK : outcome, before_seq);
	close_guard_stores(&guards);
	return outcome;
}

enum saga_outcome runner_continue_saga(struct saga_journal *j, struct saga_store *p,
                                       struct runner_task task)
{
	enum saga_outcome outcome;
	struct runner r;

	/* The records of a job are not verified, so its definition may come from any writer. */
	if (journal_is_job(j))
		tool_dief(STATUS_CONFLICT, "'%s' is a job, which only a worker runs", j->id);
	runner_open(&r, p, 0);
	outcome = runner_run(&r, j, task);
	sig_close(&r.sig);
	buf_done(&r.sagarun);
	buf_done(&r.dlock);
	return outcome;
}
