/* slot: the process that claims and runs the jobs of one slot of a worker. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "base/count.h"
#include "base/json/json_out.h"
#include "job/environments.h"
#include "manage/report.h"
#include "os/wait.h"
#include "saga/environment.h"
#include "sagarun/definition/params.h"
#include "sagarun/journal/journal_damage.h"
#include "store/ops.h"
#include "tool/out.h"
#include "worker/worker.h"

/* The state of the process that runs the jobs of one slot of a worker. */
struct slot_process {
	struct worker *worker;
	int fd; /* The socket to the worker. */
	struct runner runner;
	struct supervisor_pool pool;
	struct lock_keeper keeper;
	struct saga_journal journal;
	struct buf definition, params, submission;
	/* The environment of the last command, which a kept supervisor has inherited. */
	struct cipher_id environment_id;
	struct opened_environment environment;
	enum runner_problem problem;  /* The problem with the current job. */
	uint32_t released_by;         /* The gate that has released the current job, or 0. */
	struct queue_refusal refused; /* The last refusal in this slot, of any job. */
	bool has_job, was_queued;
	bool is_claim_pending; /* The first commit of the job has yet to acquire its claim. */
	bool has_lost_claim;   /* That commit has found the claim held. */
	bool is_refused;       /* That refusal belongs to the current job. */
};

/* After this time without a job, a runner ends the supervisor that it has kept. */
#define SUPERVISOR_IDLE_MS 1000

/* A stopping runner that has no job gives up on a server after this time. */
#define STOP_WAIT_MS 2000

#define LOOK_AGAIN ((struct queue_time){0, QUEUE_PAUSED})
#define PARKED     ((struct queue_time){INT64_MAX, QUEUE_PAUSED})

/* ---- Beginning a job. */

/*
 * Builds the definition and the parameters for a queued job.  Returns the definition, which the
 * caller frees, or NULL if they do not fit together.
 */
static struct saga_def *prepare_queued_job(struct slot_process *r, struct err *e)
{
	const struct job_request *request = &r->journal.job.request;
	const struct worker_file *file = worker_find_file(r->worker, request->name);
	struct saga_def *def;
	int result;

	buf_clear(&r->definition);
	buf_clear(&r->params);
	if (file != NULL)
		buf_add(&r->definition, file->text.data, file->text.len);
	else
		job_def_put_command(&r->definition, request, buf_span(&r->worker->settings));
	out_check_memory(&r->definition);
	def = saga_def_parse(buf_span(&r->definition), e);
	result = def == NULL || saga_params_resolve(&r->params, def, request->params, e) < 0
	             ? -1
	             : saga_def_set_params(def, buf_span(&r->params), e);
	if (result < 0 && e->code == ENOMEM)
		tool_fail(e);
	if (result < 0) {
		saga_def_free(def);
		return NULL;
	}
	return def;
}

/* Ends a job that cannot begin, so that its submitter learns the reason instead of waiting. */
static int reject_queued_job(struct slot_process *r, const struct err *why, struct err *e)
{
	struct saga_record undoing = {.kind = SAGA_UNDOING, .step = SAGA_NO_STEP};
	struct buf message = {0};
	int result;

	json_out_string(&message, why->msg, strlen(why->msg));
	undoing.message = buf_span(&message);
	result = journal_cancel_queued(&r->journal, &undoing, e);
	buf_done(&message);
	return result;
}

/* `sagarun signal` cannot check a signal for a queued job, which has no definition yet. */
static void warn_of_unawaited_signals(const struct saga_journal *j)
{
	struct job_signal signals[JOB_SIGNALS_MAX];
	const size_t count = job_list_signals(&j->job.request, signals);

	for (const struct job_signal *s = signals; s < signals + count; s++)
		if (!saga_def_awaits_signal(j->def, s->name))
			tool_warn("'%s': dropping the signal %.*s, because no step waits for it",
			          j->id, (int)s->name.len, s->name.p);
}

/* Returns false if another process has claimed the job or written to its journal first. */
static bool begin_queued_job(struct slot_process *r)
{
	const struct job_request *request = &r->journal.job.request;
	struct saga_record begun = {
	    .kind = SAGA_BEGUN,
	    .token = 1,
	    .dir = request->command.len > 0 ? request->dir : buf_span(&r->worker->dir_json)};
	struct err why;
	struct saga_def *def = prepare_queued_job(r, &why);
	struct err e;
	int n;

	if (def == NULL) {
		n = reject_queued_job(r, &why, &e);
	} else {
		begun.definition = buf_span(&r->definition);
		begun.params = buf_span(&r->params);
		n = saga_begin_job(&r->journal, def, &begun, &e);
	}
	if (n > 0 && def != NULL)
		warn_of_unawaited_signals(&r->journal);
	saga_def_free(def);
	r->has_lost_claim = n < 0 && e.code == EVLOG_LEASE_LOST && r->is_claim_pending;
	if (n < 0 && !r->has_lost_claim)
		runner_fail(&r->runner, &e);
	return n > 0;
}

/* ---- Continuing a job. */

static bool has_definition_file(const struct worker *w, struct span definition)
{
	struct buf essence = {0};
	bool has = false;

	for (size_t i = 0; i < w->file_count; i++)
		if (span_is(buf_span(&w->files[i].text), definition))
			return true;
	job_def_strip_comments(&essence, definition);
	out_check_memory(&essence);
	for (size_t i = 0; i < w->file_count; i++)
		has |= span_is(buf_span(&w->files[i].essence), buf_span(&essence));
	buf_done(&essence);
	return has;
}

static bool may_run_definition(const struct worker *w, const struct saga_journal *j)
{
	const struct span definition = buf_span(&j->definition);

	if (strcmp(j->def->name, j->job.request.name) != 0)
		return false;
	if (job_def_is_command(definition) || w->kind != WORKER_OF_FILES)
		return job_def_is_command(definition) && w->kind != WORKER_OF_FILES;
	return has_definition_file(w, definition) ||
	       ((w->trusts || j->job.seq > w->private_after_seq) &&
	        find_missing_variable(j->def) == NULL);
}

/*
 * Replaces what the journal says about the job's directory and command by the worker's own values.
 * Any writer of the store could have chosen those in the journal.
 */
static void bind_job_to_worker(const struct slot_process *r, struct saga_journal *j)
{
	const struct worker *w = r->worker;
	const bool is_own = w->kind != WORKER_OF_STORE;
	const struct span dir = is_own ? buf_span(&w->dir_json) : j->job.request.dir;
	struct err e;

	j->trusts_dirs = j->job.seq > w->private_after_seq;
	buf_clear(&j->dir);
	if (dir.len > 2 && json_unescape(&j->dir, dir.p + 1, dir.len - 2, &e) < 0)
		tool_fail(&e);
	buf_add_char(&j->dir, '\0');
	out_check_memory(&j->dir);
	if (saga_env_add_json(j->def, &j->def->env, j->job.request.env, &e) < 0)
		tool_fail(&e);
	if (w->kind != WORKER_OF_FILES &&
	    job_def_set_command(j->def, is_own ? buf_span(&w->command) : j->job.request.command,
	                        &e) < 0)
		tool_fail(&e);
	if (w->kind != WORKER_OF_FILES)
		j->def->steps[0].had_pipe = j->job.request.had_pipe;
	if (!is_own && j->job.request.environment.len > 0)
		environment_apply_to_step(&r->environment, j->def, 0);
}

static void bind_job_in_supervisor(void *arg, struct saga_journal *j)
{
	const struct slot_process *r = arg;

	j->worker = r->worker->name;
	j->trusts = r->worker->trusts;
	bind_job_to_worker(r, j);
	trace_set_variable(j->trace);
}

static bool has_failed_to_start(const struct saga *s)
{
	const struct saga_step *st =
	    s->failed_step != SAGA_NO_STEP ? &s->steps[s->failed_step] : NULL;

	return s->state == SAGA_ROLLED_BACK && st != NULL && st->why == SAGA_NOT_RUN &&
	       (st->status == TOOL_NOCOMMAND || st->status == TOOL_NOEXEC);
}

/*
 * The worker knows better than the journal when a refused step should try again.  After a restart,
 * for example, one refusal stands for the whole backlog.
 */
static void reschedule_deferred_step(const struct slot_process *r)
{
	struct saga_step *st = saga_find_deferred_step(r->journal.saga);

	if (st == NULL)
		return;
	if (st->refusal.gate == r->released_by && st->refusal.wait_ms == 0)
		st->due_ns = 0;
	else if (st->refusal.gate == r->refused.refusal.gate && st->due_ns < r->refused.until_ns)
		st->due_ns = r->refused.until_ns;
}

/* Leaves the time of a refused step to its gate, so that only the job's other times remain. */
static void pass_deferred_step_to_gate(struct slot_process *r)
{
	struct saga_step *st = saga_find_deferred_step(r->journal.saga);

	if (st == NULL || st->due_ns <= evlog_clock_ns(r->journal.store))
		return;
	r->is_refused = true;
	r->refused = (struct queue_refusal){.refusal = st->refusal, .until_ns = st->due_ns};
	/* The probes of a long outage must not use up the attempts of the oldest job. */
	if (st->refusal.guard == SAGA_GUARD_BREAKER)
		r->refused.turns = st->tries[st->phase];
	st->due_ns = INT64_MAX;
}

static struct queue_time find_next_job_time(const struct saga_journal *j)
{
	struct saga *s = j->saga;
	enum queue_reason reason = QUEUE_PAUSED;
	struct saga_todo todo;

	saga_next(s, evlog_clock_ns(j->store), &todo);
	if (todo.action == SAGA_OVER || todo.action == SAGA_STUCK)
		return PARKED;
	if (todo.action != SAGA_WAIT || todo.active > 0)
		return LOOK_AGAIN;
	/* Polling an inner saga or a server may go on for days, so --drain does not wait for it. */
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_SCHEDULED && s->steps[i].why == SAGA_ONGOING)
			reason = QUEUE_DELAYED;
	return (struct queue_time){todo.wake_ns, reason};
}

/* `token` is the fencing token for this runner's records. */
static struct queue_time continue_job(struct slot_process *r, uint64_t token, bool is_new)
{
	const struct worker *w = r->worker;
	struct saga_journal *j = &r->journal;
	struct context_file context = CONTEXT_FILE_NONE;
	enum saga_outcome outcome;

	if (j->def->sticky && !w->trusts &&
	    !span_is(job_worker_host(w->name), job_worker_host(j->job.first_worker)))
		return PARKED;
	if (!may_run_definition(w, j)) {
		tool_warn("'%s' began with another version of '%s', so this worker leaves it; see "
		          "'sagarun status %s'",
		          j->id, j->job.request.name, j->id);
		r->problem = RUNNER_LACKS_VERSION;
		return PARKED;
	}
	bind_job_to_worker(r, j);
	reschedule_deferred_step(r);
	/* A hook runs under the claim. */
	j->releases_fence = j->def->hooks[SAGA_ON_COMMITTED].argv == NULL &&
	                    j->def->hooks[SAGA_ON_UNDONE].argv == NULL;
	outcome =
	    runner_run(&r->runner, j,
	               (struct runner_task){
			   .token = token, .context = &context, .starts_active_steps = is_new});
	context_file_close(&context);
	if (outcome == SAGA_IS_UNDONE || (outcome == SAGA_IS_STUCK && r->runner.has_written))
		(void)report_outcome(&(struct run_report){.store = r->runner.store, .journal = j},
		                     outcome);
	if (r->runner.is_undo_held)
		return (struct queue_time){evlog_clock_ns(j->store) + w->recheck_ns, QUEUE_PAUSED};
	if (outcome == SAGA_IS_TAKEN)
		return (struct queue_time){evlog_clock_ns(j->store) + w->recheck_ns, QUEUE_HELD};
	if (w->kind != WORKER_OF_STORE && has_failed_to_start(j->saga))
		r->problem = RUNNER_LACKS_PROGRAM;
	if (outcome == SAGA_IS_WAITING)
		pass_deferred_step_to_gate(r);
	return find_next_job_time(j);
}

/*
 * Reads the journal of a claimed job.  Returns false if there is nothing to do for it.
 *
 * The last runner of a job that has begun may have died between a write and its sync, so the store
 * is synced.  A queued job saves that wait: its first write fails if it has missed a record.
 */
static bool read_claimed_job(struct slot_process *r, const struct runner_order *order)
{
	struct saga_journal *j = &r->journal;
	struct err e;
	int n = r->submission.len > 0 ? journal_apply_transcript(j, buf_span(&r->submission), &e)
	                              : journal_read(j, &e);

	if (n >= 0 && j->def != NULL && !saga_is_queued(j->saga) && !saga_has_ended(j->saga)) {
		saga_store_sync(r->runner.store);
		n = journal_read(j, &e);
	}
	if (n < 0 && e.code != EVLOG_DELETED && !journal_error_is_damage(&e))
		runner_fail(&r->runner, &e);
	if (n < 0 && e.code != EVLOG_DELETED) {
		tool_warn("skipping job '%s': %s", j->id, e.msg);
		r->problem = RUNNER_CANNOT_READ;
	}
	return n >= 0 && j->job.seq == order->seq && !saga_has_ended(j->saga) &&
	       worker_takes_job(r->worker, &j->job.request, j->job.seq);
}

/* A program or directory may be missing during an update, which must not fail the backlog. */
static bool check_job_programs(struct slot_process *r, bool is_queued)
{
	const struct worker *w = r->worker;
	const struct worker_file *file = worker_find_file(w, r->journal.job.request.name);
	const struct saga_def *def = file != NULL ? file->def : w->command_def;
	const char *missing;

	if (!worker_enter_dir(w, def))
		tool_warn("cannot enter the worker's directory '%s': %s; '%s' stays in the queue; "
		          "restore the directory, or start the worker in another directory",
		          w->dir, strerror(errno), r->journal.id);
	else if (is_queued && (missing = find_missing_program(def)) != NULL)
		tool_warn(
		    "the command '%s' is not found or not executable; '%s' stays in the queue",
		    missing, r->journal.id);
	else
		return true;
	r->problem = RUNNER_LACKS_PROGRAM;
	return false;
}

static void recheck_store_privacy(struct slot_process *r)
{
	const uint64_t before = r->worker->private_after_seq;

	worker_check_privacy(r->worker);
	if (r->worker->private_after_seq != before) /* A supervisor has a copy of the old value. */
		supervisor_pool_close(&r->pool);
}

/* Returns false if the job has to stay in the queue. */
static bool open_job_environment(struct slot_process *r)
{
	const struct span id = r->journal.job.request.environment;
	struct buf encrypted = {0};
	struct err e;
	int n;

	if (id.len == 0 || span_is(id, span_str(r->environment_id.text)))
		return true;
	supervisor_pool_close(&r->pool);
	r->environment_id.text[0] = '\0';
	saga_store_sync(r->runner.store);
	environments_read(&encrypted, r->runner.store->log, id);
	n = environment_open(&r->environment, r->runner.store,
	                     encrypted.len > 0 ? buf_span(&encrypted) : id, true, &e);
	buf_done(&encrypted);
	if (n == 0) {
		memcpy(r->environment_id.text, id.p, CIPHER_ID_LEN);
		return true;
	}
	tool_warn("skipping job '%s': %s", r->journal.id, e.msg);
	r->problem = RUNNER_CANNOT_READ;
	return false;
}

static struct queue_time run_claimed_job(struct slot_process *r)
{
	struct saga_journal *j = &r->journal;
	const uint64_t token = j->saga->token + 1;
	const bool is_queued = saga_is_queued(j->saga);
	struct queue_time next;

	if (is_queued && j->job.request.at_ns > evlog_clock_ns(j->store))
		return (struct queue_time){j->job.request.at_ns, QUEUE_DELAYED};
	if (r->worker->kind != WORKER_OF_STORE && !check_job_programs(r, is_queued))
		return LOOK_AGAIN;
	if (r->worker->kind == WORKER_OF_STORE)
		refuse_commands_of_others(r->worker);
	if ((!is_queued && r->worker->kind == WORKER_OF_FILES) || j->job.request.env.len > 0)
		recheck_store_privacy(r);
	if (!worker_takes_job(r->worker, &j->job.request, j->job.seq) || !open_job_environment(r))
		return PARKED;
	trace_begin_job(j);
	report_saga_records(j, r->worker->verbose, NULL);
	r->was_queued = is_queued && begin_queued_job(r);
	if (is_queued && !r->was_queued)
		next = LOOK_AGAIN;
	else
		next = saga_has_ended(j->saga) ? PARKED : continue_job(r, token, is_queued);
	trace_end_job(j);
	return next;
}

static struct runner_reply describe_lost_claim(const struct slot_process *r)
{
	return (struct runner_reply){
	    .next = {evlog_clock_ns(r->runner.store->log) + r->worker->recheck_ns, QUEUE_HELD},
	    .has_lost_claim = true};
}

/* The idle supervisor is reaped first, because it signals its runner when it ends. */
[[noreturn]] static void exit_runner(struct slot_process *r, int status)
{
	supervisor_pool_close(&r->pool);
	tool_exit(status);
}

static bool has_worker_exited(const struct slot_process *r)
{
	struct pollfd fd = {.fd = r->fd};
	struct err ignored;

	return wait_ready(&fd, 1, 0, &ignored) > 0;
}

static struct runner_reply run_ordered_job(struct slot_process *r, const struct runner_order *order)
{
	struct saga_store *store = r->runner.store;
	struct saga_journal *j = &r->journal;
	struct runner_reply reply = {.next = PARKED};
	struct err e;
	int claimed;

	/*
	 * A supervisor may have to open the store by its path.  The worker reports that it is gone.
	 */
	if (!saga_store_is_in_place(store))
		tool_exit(TOOL_CONFIG);
	claimed = store->ops->claim_job(store, order->seq, order->claim, &e);
	if (claimed == 0)
		return describe_lost_claim(r);
	if (claimed < 0)
		runner_fail(&r->runner, &e);
	journal_init(j, store->log, order->id);
	if (order->claim == CLAIM_AFTER_ORPHANS && has_worker_exited(r))
		exit_runner(r, TOOL_OK);
	r->is_claim_pending = order->claim == CLAIM_WITH_COMMIT;
	reply.seen_seq = r->submission.len > 0 ? 0 : evlog_durable(store->log);
	j->worker = r->worker->name;
	j->trusts = r->worker->trusts;
	j->keeps_transcript = true;
	r->problem = RUNNER_OK;
	r->released_by = order->released_by;
	r->is_refused = r->has_lost_claim = r->was_queued = false;
	if (read_claimed_job(r, order))
		reply.next = run_claimed_job(r);
	reply.was_queued = r->was_queued;
	reply.problem = r->problem;
	if (r->is_refused)
		reply.refused = r->refused;
	if (j->last_seq > reply.seen_seq)
		reply.seen_seq = j->last_seq;
	journal_done(j);
	store->ops->release_job(store, order->seq);
	return r->has_lost_claim ? describe_lost_claim(r) : reply;
}

/* ---- The process. */

/*
 * Called by the store while a request waits for the server.  Returns true to abandon it.  A
 * stopping worker closes the socket for writing, and still waits for a job while its lease lasts.
 */
static bool should_abandon_request(void *arg, int64_t waited_ms)
{
	const struct slot_process *r = arg;
	struct pollfd fd = {.fd = r->fd, .events = POLLRDHUP};
	struct err ignored;
	sigset_t pending;

	if (wait_ready(&fd, 1, 0, &ignored) <= 0)
		return false;
	return (fd.revents & POLLHUP) != 0 || !r->has_job ||
	       (waited_ms >= STOP_WAIT_MS &&
	        (saga_store_has_lost_leases(r->runner.store) ||
	         (sigpending(&pending) == 0 &&
	          sigismember(&pending, RUNNER_INTERRUPT_SIGNAL) == 1)));
}

static void send_runner_reply(struct slot_process *r, const struct runner_reply *reply)
{
	if (send(r->fd, reply, sizeof(*reply), MSG_NOSIGNAL) < 0)
		exit_runner(r, TOOL_OK);
}

/* The keeper comes first, because no job can run without it.  Returns false after an outage. */
static bool connect_runner(struct slot_process *r, bool waits, struct err *e)
{
	struct evlog *log = r->runner.store->log;
	const int n = r->keeper.fd < 0 ? 1 : lock_keeper_check_server(&r->keeper, waits, r->fd, e);

	if (n < 0)
		exit_runner(r, RUNNER_LOST_LEASES);
	if (n == 0)
		return false;
	if (evlog_connect(log, waits, e) == 0)
		return true;
	if (waits || !evlog_error_is_outage(log, e))
		runner_fail(&r->runner, e);
	return false;
}

/*
 * Returns true if the runner and the keeper are connected.  Otherwise the runner hands back its
 * order, which another slot may be able to run, and returns false when both are connected again.
 */
static bool check_runner_connection(struct slot_process *r)
{
	struct runner_reply reply = {.news = RUNNER_IS_OFFLINE, .next = LOOK_AGAIN};

	if (connect_runner(r, false, &reply.error))
		return true;
	send_runner_reply(r, &reply);
	(void)connect_runner(r, true, &reply.error);
	return false;
}

/* Returns false if the runner has to exit. */
static bool receive_runner_order(struct slot_process *r, struct runner_order *ret)
{
	struct pollfd fds[] = {{.fd = r->fd, .events = POLLIN},
	                       {.fd = r->runner.sig.fd, .events = POLLIN},
	                       {.fd = r->keeper.fd, .events = POLLRDHUP}};
	const int wait_ms = r->pool.idle.process.pid > 0 ? SUPERVISOR_IDLE_MS : -1;
	struct err e;
	int ready = wait_ready(fds, COUNT(fds), wait_deadline_ms(wait_ms), &e);

	if (ready == 0) {
		supervisor_pool_close(&r->pool);
		ready = wait_ready(fds, COUNT(fds), WAIT_FOREVER, &e);
	}
	if (ready < 0)
		tool_fail(&e);
	return (fds[0].revents & POLLHUP) == 0 && (fds[1].revents | fds[2].revents) == 0 &&
	       wait_read(r->fd, ret, sizeof(*ret)) == sizeof(*ret) &&
	       fd_message_receive_bytes(r->fd, &r->submission);
}

static int run_runner_process(void *arg)
{
	const struct runner_reply ready = {.news = RUNNER_IS_READY};
	struct slot_process *r = arg;
	struct worker *w = r->worker;
	struct runner_order order;

	worker_close_queue(w);
	saga_store_reopen(&w->store);
	runner_open(&r->runner, &w->store, RUNNER_INTERRUPT_SIGNAL);
	r->runner.sig.before = w->sig.before;
	r->pool = (struct supervisor_pool){.bind_job = bind_job_in_supervisor,
	                                   .arg = r,
	                                   .runs_beside_others = w->slots > 1,
	                                   .log_size = w->log_size};
	r->runner.pool = &r->pool;
	r->runner.worker_fd = r->fd;
	saga_store_set_outage_stop(&w->store, should_abandon_request, r);
	if (r->keeper.fd >= 0)
		evlog_set_keeper(w->store.log, &r->keeper);
	(void)check_runner_connection(r);
	send_runner_reply(r, &ready);
	while (!r->runner.was_stopped && receive_runner_order(r, &order)) {
		struct runner_reply reply = ready;

		r->has_job = check_runner_connection(r);
		if (r->has_job)
			reply = run_ordered_job(r, &order);
		r->has_job = false;
		send_runner_reply(r, &reply);
	}
	supervisor_pool_close(&r->pool);
	return saga_store_has_lost_leases(&w->store) ? RUNNER_LOST_LEASES : TOOL_OK;
}

/* A runner outlives a killed worker for a moment, to hand its commands over to watchdogs. */
int runner_process_start(struct worker *w, struct detached *ret, struct err *e)
{
	struct slot_process r = {.worker = w};
	const struct detached_spec spec = {.run = run_runner_process,
	                                   .arg = &r,
	                                   .keep = &r.keeper.fd,
	                                   .keep_count = 1,
	                                   .name = "shoal-runner"};
	const int fd = saga_store_share_leases(&w->store, &r.keeper, e) < 0
	                   ? -1
	                   : detached_fork_with_socket(ret, spec, &r.fd, e);

	file_close(&io_os, r.keeper.fd);
	return fd;
}
