/* loop: the main loop of a worker, which passes jobs to runners and replaces dead ones. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/limit.h"
#include "os/rand.h"
#include "os/wait.h"
#include "store/ops.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "worker/expiry.h"

/* timeout(1) sends its signal twice, to us and to our group, which must count only once. */
#define SECOND_SIGNAL_NS (200 * CLOCK_NS_PER_MS)
/* Jobs are scheduled by the wall clock, which may jump, so no timer is longer than this. */
#define CLOCK_CHECK_NS   CLOCK_NS_PER_SEC
/* A server's time is an estimate, which moves back and forth a little. */
#define CLOCK_JITTER_NS  (100 * CLOCK_NS_PER_MS)
#define PAUSE_MAX_S      32
/* After this many errors in a row, a worker with --drain gives up. */
#define DRAIN_ERRORS_MAX 3u
/* A job with which this many runners have died in a row is left alone for PAUSE_MAX_S. */
#define CRASHES_MAX      3u
/* A request to a server is reported as waiting after this time, and abandoned at the exit. */
#define SERVER_WAIT_MS   2000
/* Maximum jobs that lend their slots at a time, which bounds an endless recursion. */
#define LOANS_MAX        1024u
#define LISTEN_RETRY_MS  200
/* While jobs are waiting for slots, a server is asked for new events only this often. */
#define BACKLOG_GAP_MS   25
/* A longer SagaSubmitted is not passed to a runner, because the worker must never block. */
#define SUBMISSION_MAX   16384u
/* A stopping worker waits this long for awaited jobs that cannot run. */
#define BLOCKED_WAIT_NS  (10 * CLOCK_NS_PER_SEC)

enum { FD_SIGNAL, FD_LOG, FD_LEASE, FD_LEND, FD_SLOTS };

struct worker_slot {
	struct detached runner;
	int fd;          /* The socket to the runner, or -1 if there is no runner. */
	bool is_ready;   /* The runner has reported that it can run jobs. */
	bool is_offline; /* It has reported that it cannot connect. */
	bool is_busy;
	bool is_closing;          /* The runner exits instead of taking another job. */
	bool has_lost_claim;      /* Another runner was faster at this slot's last job. */
	bool was_expected_queued; /* The table showed no record of the job after its submission. */
	struct runner_order order;
	struct worker_group *group; /* The group of the job in `order`. */
	struct lender lender;
	int64_t listen_ns; /* When to open the lender's socket, on clock_mono_ns(). */
	/* The slot whose job runs in place of this waiting job, and the reverse link, or NULL. */
	struct worker_slot *lent_to, *lent_by;
};

struct work_loop {
	struct worker *worker;
	struct worker_slot *slots;
	size_t busy, running; /* Numbers of slots with a job, and with a runner. */
	size_t used;          /* Number of initialized slots.  Each loan needs a slot beyond -j. */
	size_t loans;         /* Number of slots with lent_to, which do not count towards -j. */
	int lend_fd;          /* The epoll descriptor for all lenders. */
	bool is_giving_up;    /* The worker is stopping, and does not even start awaited jobs. */
	bool has_reported_loans;
	struct rlimit files; /* The limit on open files that commands inherit. */
	struct pollfd *fds;
	struct log_watch watch;
	struct job_expiry expiry;
	/* These three are times of clock_mono_ns(). */
	int64_t stopping_ns;     /* When the worker began to stop, or 0. */
	int64_t progress_ns;     /* When the stop began, or a job last ran. */
	int64_t paused_until_ns; /* The end of the pause, if is_paused is set. */
	bool is_paused;          /* No job starts, because of an error. */
	int64_t wall_ns;         /* The wall clock at the last turn. */
	unsigned errors;         /* Number of runners in a row that have failed. */
	bool has_rechecked;      /* The jobs of other workers were looked at since our last job. */
	int drain_status;        /* The exit status for --drain if a runner had to leave a job. */
	bool was_signalled;
	struct err cause;      /* The reported cause of the wait for the server, or the code 0. */
	int64_t next_cause_ns; /* When another cause may be reported, on clock_mono_ns(). */
	size_t offline;        /* Number of slots with is_offline. */
	/* The last job was still queued, so the next job probably is too, and need not be read. */
	bool expects_queued_job;
	bool is_table_stale; /* A runner has found that the table lacks records. */
	bool watches_log;
	struct buf submission;
	int status;
};

/* ---- Stopping. */

static void signal_runners(const struct work_loop *l, int signal)
{
	for (size_t i = 0; i < l->used; i++)
		detached_signal(&l->slots[i].runner, signal);
}

static void close_runners_from(struct work_loop *l, size_t first)
{
	for (size_t i = first; i < l->used; i++)
		if (l->slots[i].fd >= 0) {
			l->slots[i].is_closing = true;
			(void)shutdown(l->slots[i].fd, SHUT_WR);
		}
}

/* Returns true if a running step waits for jobs, which are started even during a stop. */
static bool has_waiting_step(const struct work_loop *l)
{
	for (size_t i = 0; i < l->used && !l->is_giving_up; i++)
		if (l->slots[i].lender.waiters != NULL)
			return true;
	return false;
}

/* Lets the running steps finish.  The loop ends when all runners have exited. */
static void begin_stopping(struct work_loop *l, int status)
{
	l->is_giving_up |= status != TOOL_OK;
	if (l->stopping_ns != 0)
		return;
	l->stopping_ns = l->progress_ns = clock_mono_ns();
	l->status = status;
	signal_runners(l, SIGTERM);
	close_runners_from(l, 0);
}

static void stop_without_store(struct work_loop *l)
{
	if (l->stopping_ns == 0)
		tool_warn("the store '%s' has been removed or replaced; start the worker again",
		          evlog_path(l->worker->store.log));
	begin_stopping(l, TOOL_CONFIG);
}

static void handle_worker_signals(struct work_loop *l)
{
	if (sig_next_termination(&l->worker->sig) == 0)
		return;
	if (l->stopping_ns == 0) {
		begin_stopping(l, TOOL_OK);
		l->was_signalled = true;
		if (l->busy > 0)
			tool_warn("stopping after the running steps have finished; a second signal "
			          "interrupts them");
	} else if (clock_mono_ns() - l->stopping_ns > SECOND_SIGNAL_NS) {
		l->is_giving_up = true;
		signal_runners(l, RUNNER_INTERRUPT_SIGNAL);
	}
}

static int64_t find_backoff_end(unsigned errors)
{
	return clock_mono_ns() + (errors < 5 ? 1 << errors : PAUSE_MAX_S) * CLOCK_NS_PER_SEC;
}

/*
 * Pauses the worker after an error that is probably not the fault of one job, such as a full disk.
 * Going on would only report the same error for each job in the queue.
 */
static void pause_after_error(struct work_loop *l, int status)
{
	if (l->is_paused)
		return;
	l->is_paused = true;
	l->paused_until_ns = find_backoff_end(l->errors);
	if (++l->errors >= DRAIN_ERRORS_MAX && (l->worker->drains || l->stopping_ns != 0))
		begin_stopping(l, status);
}

/* ---- Names whose program cannot be run.  The jobs of other names continue. */

static void set_group_backoff(struct worker *w, struct worker_group *g, bool backs_off)
{
	g->retry_ns = backs_off ? find_backoff_end(g->errors++) : 0;
	worker_update_group(w, g);
	worker_publish(w);
}

/* Ends or extends the backoffs that are due.  Returns true if --drain has to wait for a retry. */
static bool retry_blocked_groups(struct work_loop *l)
{
	struct worker *w = l->worker;
	bool awaits_retry = false;

	for (struct worker_group *g = w->groups; g < w->groups + w->group_count; g++) {
		if (g->retry_ns != 0 && g->retry_ns <= clock_mono_ns())
			set_group_backoff(w, g, worker_is_group_blocked(w, g));
		if (g->retry_ns == 0)
			continue;
		/* A step that waits for a withheld job would keep the worker from exiting. */
		if (g->errors < DRAIN_ERRORS_MAX)
			awaits_retry = true;
		else if ((w->drains || l->stopping_ns != 0) && has_waiting_step(l))
			begin_stopping(l, TOOL_CONFIG);
	}
	return awaits_retry;
}

/* ---- A store on a server. */

/* Called by the store while a request waits for the server.  Returns true to abandon it. */
static bool handle_server_wait(void *arg, int64_t waited_ms)
{
	struct work_loop *l = arg;
	struct err cause;

	if (waited_ms < SERVER_WAIT_MS)
		return false;
	if ((l->stopping_ns != 0 && !has_waiting_step(l)) || is_stop_signal_pending())
		return true;
	(void)evlog_explain_wait(l->worker->store.log, &cause);
	/* The cause may change, for example from a restart to a refused password. */
	if (l->cause.code == 0 ||
	    (strcmp(cause.msg, l->cause.msg) != 0 && clock_mono_ns() >= l->next_cause_ns)) {
		tool_warn("the server of '%s' is unavailable (%s); the worker waits for it",
		          evlog_path(l->worker->store.log), cause.msg);
		l->cause = cause;
		l->next_cause_ns = wait_deadline_ms(EVLOG_WARN_AGAIN_MS);
	}
	return false;
}

static void pause_after_outage(struct work_loop *l)
{
	l->is_paused = true;
	l->paused_until_ns = clock_mono_ns() + CLOCK_NS_PER_SEC;
}

static void republish_if_stale(struct work_loop *l)
{
	struct worker *w = l->worker;

	if (!w->is_offer_stale && !saga_store_has_lost_leases(&w->store))
		return;
	w->is_offer_stale = false;
	worker_withdraw(w, false);
	(void)evlog_drop_lost_leases(w->store.log);
	worker_publish(w);
}

/*
 * Each look at a job of another runner is a request to the server.  The interval therefore doubles
 * while that runner keeps the job, up to a third of its lease.
 */
static int64_t find_recheck_time(const struct worker *w, struct queue_job *job)
{
	int64_t wait_ns = w->recheck_ns;

	for (unsigned i = 0; i < job->lost_claims && wait_ns < w->ttl_ns / 3; i++)
		wait_ns *= 2;
	job->lost_claims++;
	return evlog_clock_ns(w->store.log) + lock_min_ns(wait_ns, w->ttl_ns / 3);
}

/* Workers that all took the first job would keep losing their claims to each other. */
static struct queue_job *take_job_for_slot(struct work_loop *l, const struct worker_slot *slot)
{
	unsigned char choice = 0;
	struct err ignored;

	if (slot->has_lost_claim)
		(void)rand_bytes(&choice, sizeof(choice), &ignored);
	return queue_take_later(&l->worker->queue, l->wall_ns, choice % QUEUE_CHOICES);
}

/* ---- Runners. */

static bool ensure_runner(struct work_loop *l, struct worker_slot *slot)
{
	struct err e;

	if (slot->fd >= 0)
		return true;
	slot->fd = runner_process_start(l->worker, &slot->runner, &e);
	if (slot->fd >= 0) {
		(void)prlimit(slot->runner.pid, RLIMIT_NOFILE, &l->files, NULL);
		l->running++;
		return true;
	}
	tool_warn("%s", e.msg);
	pause_after_error(l, TOOL_OSERR);
	return false;
}

/* Frees a slot, and returns its job unless that has ended or was replaced in the meantime. */
static struct queue_job *free_worker_slot(struct work_loop *l, struct worker_slot *slot)
{
	struct queue_job *job = queue_find(&l->worker->queue, span_str(slot->order.id));

	if (!slot->is_busy)
		return NULL;
	slot->is_busy = false;
	l->busy--;
	lender_close(&slot->lender);
	/* A job that outlasts its lender inherits the lender's place. */
	if (slot->lent_to != NULL)
		slot->lent_to->lent_by = slot->lent_by;
	if (slot->lent_by != NULL)
		slot->lent_by->lent_to = slot->lent_to;
	l->loans -= slot->lent_to != NULL || slot->lent_by != NULL;
	slot->lent_to = slot->lent_by = NULL;
	return job != NULL && job->seq == slot->order.seq && job->place == QUEUE_TAKEN ? job : NULL;
}

static void set_slot_offline(struct work_loop *l, struct worker_slot *slot, bool is_offline)
{
	l->offline = l->offline + is_offline - slot->is_offline;
	slot->is_offline = is_offline;
}

static void handle_runner_state(struct work_loop *l, struct worker_slot *slot,
                                const struct runner_reply *reply)
{
	struct queue_job *job =
	    reply->news == RUNNER_IS_OFFLINE && slot->is_ready ? free_worker_slot(l, slot) : NULL;

	if (job != NULL)
		queue_put_back(&l->worker->queue, job, 0, reply->next);
	slot->is_ready = reply->news == RUNNER_IS_READY;
	if (!slot->is_ready && l->offline == 0)
		tool_warn("%s; slots without a connection take no jobs until they have one",
		          reply->error.msg);
	set_slot_offline(l, slot, !slot->is_ready);
}

/* The steps of a dead runner go on, and the next runner of the job waits for them. */
static void handle_runner_exit(struct work_loop *l, struct worker_slot *slot)
{
	struct queue_job *job = free_worker_slot(l, slot);
	const int status = detached_wait(&slot->runner);
	struct queue_time next = {0, QUEUE_PAUSED};

	file_close_and_clear(&slot->fd);
	slot->is_closing = slot->is_ready = false;
	set_slot_offline(l, slot, false);
	l->running--;
	if (status > 0 && !saga_store_is_in_place(&l->worker->store))
		stop_without_store(l);
	else if (status == TOOL_NOPERM)
		begin_stopping(l, status);
	else if (status == RUNNER_LOST_LEASES)
		pause_after_outage(l);
	else if (status > 0)
		pause_after_error(l, status);
	if (job == NULL)
		return;
	if (status < 0)
		tool_warn("the runner of '%s' was killed; another runner continues the job",
		          job->id);
	/* An error that only this job causes must not keep the jobs after it from running. */
	if (status != RUNNER_LOST_LEASES && ++job->crashes >= CRASHES_MAX) {
		next = (struct queue_time){evlog_clock_ns(l->worker->store.log) +
		                               PAUSE_MAX_S * CLOCK_NS_PER_SEC,
		                           QUEUE_DELAYED};
		l->drain_status = status > 0 ? status : TOOL_TEMPFAIL;
	}
	queue_put_back(&l->worker->queue, job, next.ns > 0 ? l->worker->feed.position : 0, next);
}

static void handle_runner_message(struct work_loop *l, struct worker_slot *slot)
{
	struct runner_reply reply;
	struct queue_job *job;

	if (wait_read(slot->fd, &reply, sizeof(reply)) != sizeof(reply)) {
		handle_runner_exit(l, slot);
		return;
	}
	if (reply.news != RUNNER_HAS_FINISHED) {
		handle_runner_state(l, slot, &reply);
		return;
	}
	job = free_worker_slot(l, slot);
	l->expects_queued_job =
	    reply.was_queued || (l->expects_queued_job && !slot->was_expected_queued);
	l->is_table_stale |= slot->was_expected_queued && !reply.was_queued;
	if (reply.problem != RUNNER_OK)
		l->drain_status = reply.problem == RUNNER_CANNOT_READ ? TOOL_IOERR : TOOL_CONFIG;
	if (reply.problem == RUNNER_LACKS_PROGRAM && slot->group->retry_ns == 0)
		set_group_backoff(l->worker, slot->group, true);
	if (reply.problem != RUNNER_LACKS_PROGRAM && reply.next.reason != QUEUE_HELD)
		l->errors = slot->group->errors = 0;
	if (reply.refused.refusal.gate == 0 && reply.next.reason != QUEUE_HELD)
		l->progress_ns = clock_mono_ns();
	if (reply.refused.refusal.gate == 0 && reply.next.reason != QUEUE_HELD &&
	    !reply.has_lost_claim)
		progress_count();
	l->has_rechecked &= reply.next.reason == QUEUE_HELD;
	slot->has_lost_claim = reply.has_lost_claim && l->worker->store.ops->has_costly_claims;
	if (slot->order.released_by != 0 && slot->order.released_by != reply.refused.refusal.gate)
		queue_pass_gate(&l->worker->queue, slot->order.released_by,
		                evlog_clock_ns(l->worker->store.log));
	if (job == NULL)
		return;
	job->crashes = 0;
	if (slot->has_lost_claim)
		reply.next.ns = find_recheck_time(l->worker, job);
	else
		job->lost_claims = 0;
	queue_put_back(&l->worker->queue, job, reply.seen_seq, reply.next);
	if (reply.refused.refusal.gate != 0)
		queue_join_gate(&l->worker->queue, job, &reply.refused,
		                evlog_clock_ns(l->worker->store.log));
	job->released_by = 0;
}

static bool has_free_capacity(const struct work_loop *l)
{
	return l->busy - l->loans < l->worker->slots;
}

static bool may_start_jobs(const struct work_loop *l)
{
	return l->stopping_ns == 0 && has_free_capacity(l) && !l->is_paused;
}

static struct worker_slot *add_worker_slot(struct work_loop *l)
{
	l->slots[l->used] = (struct worker_slot){.fd = -1, .lender.fd = -1};
	l->fds[FD_SLOTS + l->used].events = POLLIN;
	return &l->slots[l->used++];
}

static struct worker_slot *find_ready_slot(const struct work_loop *l)
{
	for (struct worker_slot *slot = l->slots; slot < l->slots + l->used; slot++)
		if (slot->is_ready && !slot->is_busy && !slot->is_closing)
			return slot;
	return NULL;
}

/* Returns a slot with an idle runner, which may still be starting, or NULL. */
static struct worker_slot *find_slot_for_loan(struct work_loop *l)
{
	struct worker_slot *ready = find_ready_slot(l);
	size_t i = 0;

	if (ready != NULL)
		return ready;
	while (i < l->used && (l->slots[i].is_busy || l->slots[i].is_closing))
		i++;
	if (i < l->worker->slots + LOANS_MAX)
		return ensure_runner(l, i < l->used ? &l->slots[i] : add_worker_slot(l))
		           ? &l->slots[i]
		           : NULL;
	if (!l->has_reported_loans)
		tool_warn("cannot start more jobs, because %u jobs are waiting for other jobs; "
		          "check for an endless recursion, or start another worker",
		          LOANS_MAX);
	l->has_reported_loans = true;
	return NULL;
}

/*
 * Sets l->submission, which saves a runner from reading a journal that probably has no other
 * record.
 */
static void load_submission(struct work_loop *l, const struct queue_job *job)
{
	struct err ignored;
	struct frame f;

	buf_clear(&l->submission);
	/*
	 * A traced runner records a span before its first commit, so it has to hold the claim by
	 * then.
	 */
	if (l->expects_queued_job && !job->may_have_begun && tool_env("SHOAL_TRACE") == NULL &&
	    evlog_get(l->worker->store.log, job->seq, &f, &ignored) > 0 &&
	    f.len <= SUBMISSION_MAX && span_is(saga_id_of_stream(f.stream), span_str(job->id)))
		journal_put_event(&l->submission, &f);
	out_check_memory(&l->submission);
}

static void pass_job_to_slot(struct work_loop *l, struct worker_slot *slot, struct queue_job *job)
{
	load_submission(l, job);
	slot->order = (struct runner_order){.seq = job->seq,
	                                    .released_by = job->released_by,
	                                    .claim = l->submission.len > 0 ? CLAIM_WITH_COMMIT
	                                             : l->has_rechecked    ? CLAIM_AFTER_ORPHANS
	                                                                   : CLAIM_NOW};
	memcpy(slot->order.id, job->id, strlen(job->id) + 1);
	slot->group = &l->worker->groups[job->group];
	slot->was_expected_queued = !job->may_have_begun;
	job->may_have_begun = true;
	slot->is_busy = true;
	slot->listen_ns = wait_deadline_ms(LEND_DELAY_MS);
	l->busy++;
	/* If the runner has died, its socket reports that at the next turn. */
	(void)send(slot->fd, &slot->order, sizeof(slot->order), MSG_NOSIGNAL);
	(void)fd_message_send_bytes(slot->fd, buf_span(&l->submission));
}

/* Starts the runners that the slots of -j lack. */
static void start_missing_runners(struct work_loop *l)
{
	for (size_t i = 0; i < l->worker->slots && l->stopping_ns == 0 && !l->is_paused; i++)
		(void)ensure_runner(l, i < l->used ? &l->slots[i] : add_worker_slot(l));
}

static void start_ready_jobs(struct work_loop *l)
{
	struct worker_slot *slot;
	struct queue_job *job;

	while (may_start_jobs(l) && (slot = find_ready_slot(l)) != NULL &&
	       (job = take_job_for_slot(l, slot)) != NULL)
		pass_job_to_slot(l, slot, job);
}

/* ---- Jobs that wait for other jobs (lend.h). */

/* During a stop, the awaited jobs also get the free slots, which nothing else would use. */
static void start_awaited_jobs(struct work_loop *l, struct worker_slot *waiting)
{
	struct queue_job *job;

	while (!l->is_paused &&
	       (waiting->lent_to == NULL || (l->stopping_ns != 0 && has_free_capacity(l))) &&
	       (job = lender_take_job(&waiting->lender, &l->worker->queue)) != NULL) {
		struct worker_slot *slot = find_slot_for_loan(l);

		if (slot == NULL) {
			queue_schedule(&l->worker->queue, job, (struct queue_time){0});
			return;
		}
		pass_job_to_slot(l, slot, job);
		if (waiting->lent_to == NULL) {
			waiting->lent_to = slot;
			slot->lent_by = waiting;
			l->loans++;
		}
	}
}

/* The lenders are interrupted too, because they would start the job again. */
static void interrupt_waiting_steps(struct worker_slot *slot)
{
	for (; slot != NULL && slot->lender.waiters != NULL; slot = slot->lent_by) {
		detached_signal(&slot->runner, RUNNER_INTERRUPT_SIGNAL);
		lender_close(&slot->lender);
		slot->listen_ns = WAIT_FOREVER;
	}
}

/* Opens the sockets that are due.  Returns the earlier of the deadline and the next such time. */
static int64_t update_lenders(struct work_loop *l, int64_t deadline_ns)
{
	const int64_t now_ns = clock_mono_ns();

	for (struct worker_slot *slot = l->slots; slot < l->slots + l->used; slot++) {
		if (l->stopping_ns != 0 && slot->lender.waiters != NULL) {
			deadline_ns = lock_min_ns(deadline_ns, now_ns + CLOCK_CHECK_NS);
			if (l->is_giving_up ||
			    (now_ns - l->progress_ns > BLOCKED_WAIT_NS &&
			     lender_is_blocked(&slot->lender, &l->worker->queue)))
				interrupt_waiting_steps(slot);
		}
		if (slot->is_busy && slot->lender.fd < 0 && slot->listen_ns <= now_ns) {
			lender_open(&slot->lender, l->lend_fd, l->worker->store.log,
			            slot->order.id);
			slot->listen_ns = wait_deadline_ms(LISTEN_RETRY_MS);
		}
		if (slot->is_busy && slot->lender.fd < 0)
			deadline_ns = lock_min_ns(deadline_ns, slot->listen_ns);
	}
	return deadline_ns;
}

static void read_lenders(struct work_loop *l)
{
	struct epoll_event ignored;

	while (epoll_wait(l->lend_fd, &ignored, 1, 0) > 0)
		;
	for (size_t i = 0; i < l->used; i++)
		lender_read(&l->slots[i].lender);
}

/* ---- The loop. */

/* Ends a worker with --drain that has nothing to do, after a last look for jobs of dead workers. */
static void stop_if_drained(struct work_loop *l)
{
	struct worker *w = l->worker;

	if (!w->drains || l->busy > 0 || !may_start_jobs(l) || find_ready_slot(l) == NULL)
		return;
	if (!l->has_rechecked) {
		l->has_rechecked = true;
		queue_recheck_held_jobs(&w->queue);
		start_ready_jobs(l);
	}
	if (l->busy == 0 && may_start_jobs(l) &&
	    !queue_expects_open_gate(&w->queue, l->wall_ns, w->drain_wait_ns) &&
	    !queue_has_paused_job(&w->queue, l->wall_ns + w->drain_wait_ns))
		begin_stopping(l, TOOL_OK);
}

/* Returns the argument for worker_update_queue().  --drain must not miss a job when it decides. */
static int64_t choose_poll_gap(const struct work_loop *l)
{
	const bool has_backlog = queue_has_ready_job(&l->worker->queue) && !has_waiting_step(l);

	if (l->is_table_stale || (l->worker->drains && l->busy == 0 && !has_backlog))
		return -1;
	return has_backlog ? BACKLOG_GAP_MS : 0;
}

static void start_due_work(struct work_loop *l)
{
	struct worker *w = l->worker;
	int64_t now_ns;
	bool awaits_retry;

	l->cause.code = 0;
	worker_update_queue(w, choose_poll_gap(l));
	l->is_table_stale = false;
	if (is_stop_signal_pending())
		return;
	republish_if_stale(l);
	now_ns = evlog_clock_ns(w->store.log);
	if (now_ns < l->wall_ns - CLOCK_JITTER_NS) /* The clock was set back. */
		queue_recheck_held_jobs(&w->queue);
	l->wall_ns = now_ns;
	l->is_paused &= clock_mono_ns() < l->paused_until_ns;
	awaits_retry = retry_blocked_groups(l);
	start_missing_runners(l);
	queue_advance(&w->queue, now_ns);
	for (size_t i = 0; i < l->used; i++)
		start_awaited_jobs(l, &l->slots[i]);
	start_ready_jobs(l);
	expiry_update(&l->expiry, w);
	if (!awaits_retry)
		stop_if_drained(l);
	/* While all slots are busy, new events can wait until a runner replies. */
	l->watches_log = (may_start_jobs(l) && !queue_has_ready_job(&w->queue)) ||
	                 (has_waiting_step(l) && !l->is_paused);
	if (l->watches_log)
		log_watch_arm(&l->watch, &w->store, w->feed.position);
}

static int64_t find_loop_deadline(const struct work_loop *l)
{
	const int64_t due_ns = queue_next_ns(&l->worker->queue);
	const int64_t left_ns =
	    due_ns == INT64_MAX ? 0 : due_ns - evlog_clock_ns(l->worker->store.log);
	int64_t deadline_ns = WAIT_FOREVER;

	if (l->stopping_ns != 0 && !has_waiting_step(l))
		return WAIT_FOREVER;
	if (l->is_paused)
		deadline_ns = l->paused_until_ns;
	else if (((has_free_capacity(l) && find_ready_slot(l) != NULL) || has_waiting_step(l)) &&
	         due_ns != INT64_MAX)
		deadline_ns =
		    clock_mono_ns() + (left_ns < CLOCK_CHECK_NS ? left_ns : CLOCK_CHECK_NS);
	for (size_t i = 0; i < l->worker->group_count; i++)
		if (l->worker->groups[i].retry_ns != 0)
			deadline_ns = lock_min_ns(deadline_ns, l->worker->groups[i].retry_ns);
	/*
	 * A server's notifications are read even while they do not matter, or they would pile up.
	 */
	if (l->watch.has_alarm)
		deadline_ns =
		    lock_min_ns(deadline_ns, l->watches_log ? l->watch.alarm.deadline_ns
		                                            : clock_mono_ns() + CLOCK_CHECK_NS);
	return lock_min_ns(l->expiry.next_ns, deadline_ns);
}

static void handle_log_notice(struct work_loop *l)
{
	const enum log_notice notice = log_watch_read(&l->watch);

	if (notice == LOG_WATCH_FAILED)
		pause_after_error(l, TOOL_IOERR);
	if (notice == LOG_IS_GONE)
		stop_without_store(l);
}

static void wait_for_worker_events(struct work_loop *l)
{
	struct worker *w = l->worker;
	const int lease_fd = evlog_lease_fd(w->store.log);
	struct err e;

	l->fds[FD_SIGNAL].fd = w->sig.fd;
	l->fds[FD_LOG].fd = l->watches_log || l->watch.is_armed ? l->watch.alarm.fd : -1;
	l->fds[FD_LEASE].fd = lease_fd != 0 && l->stopping_ns == 0 ? lease_fd : -1;
	l->fds[FD_LEND].fd = l->lend_fd;
	for (size_t i = 0; i < l->used; i++)
		l->fds[FD_SLOTS + i].fd = l->slots[i].fd;
	if (wait_ready(l->fds, FD_SLOTS + l->used, update_lenders(l, find_loop_deadline(l)), &e) <
	    0)
		tool_fail(&e);
	if (l->fds[FD_SIGNAL].revents != 0)
		handle_worker_signals(l);
	if (l->fds[FD_LOG].revents != 0)
		handle_log_notice(l);
	if (l->fds[FD_LEND].revents != 0)
		read_lenders(l);
	for (size_t i = 0; i < l->used; i++)
		if (l->fds[FD_SLOTS + i].revents != 0)
			handle_runner_message(l, &l->slots[i]);
}

int worker_run_jobs(struct worker *w)
{
	struct work_loop l = {.worker = w,
	                      .slots = tool_alloc(w->slots + LOANS_MAX, sizeof(*l.slots)),
	                      .fds = tool_alloc(FD_SLOTS + w->slots + LOANS_MAX, sizeof(*l.fds)),
	                      .lend_fd = epoll_create1(EPOLL_CLOEXEC)};

	if (l.lend_fd < 0 || getrlimit(RLIMIT_NOFILE, &l.files) < 0)
		tool_dief(TOOL_OSERR, "set up the worker: %s", strerror(errno));
	(void)limit_raise_files();
	for (size_t i = 0; i < FD_SLOTS; i++)
		l.fds[i].events = i == FD_LEASE ? POLLRDHUP : POLLIN;
	/* The runners are forked before the table is loaded, so they do not have to free it. */
	start_missing_runners(&l);
	saga_store_set_outage_stop(&w->store, handle_server_wait, &l);
	worker_publish(w);
	w->start_seq = evlog_written(w->store.log);
	worker_open_queue(w);
	if (w->drains && !w->verbose)
		progress_begin_lines("work", "runs of jobs", 0);
	for (;;) {
		l.watches_log = false;
		if (l.stopping_ns == 0 || has_waiting_step(&l))
			start_due_work(&l);
		if (l.busy == 0)
			close_runners_from(&l, l.stopping_ns != 0 ? 0 : w->slots);
		if (l.stopping_ns != 0 && l.running == 0)
			break;
		wait_for_worker_events(&l);
	}
	if (w->drains && l.status == TOOL_OK)
		l.status = worker_find_drain_status(w, l.was_signalled);
	if (w->drains && l.status < l.drain_status)
		l.status = l.drain_status;
	expiry_finish(&l.expiry, w);
	worker_withdraw(w, l.was_signalled && w->queue.count > 0);
	saga_store_set_outage_stop(&w->store, NULL, NULL);
	log_watch_close(&l.watch);
	worker_close_queue(w);
	close(l.lend_fd);
	buf_done(&l.submission);
	free(l.slots);
	free(l.fds);
	return l.status;
}
