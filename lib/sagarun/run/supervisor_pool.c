#include "sagarun/run/supervisor_pool.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/count.h"
#include "os/wait.h"
#include "sagarun/run/supervisor.h"

/*
 * The message that starts a further attempt.  It has the descriptors below, and a transcript
 * follows.
 */
struct supervisor_order {
	char id[SAGA_ID_MAX + 1];
	char trace[TRACE_TEXT_LEN + 1];
	uint64_t job_seq;
	size_t used;
	uint16_t step;
	bool is_start_durable;
};

/* The lease is sent only for a store on a server. */
enum { ORDER_LOCK_FD, ORDER_CONTEXT_FD, ORDER_LEASE_FD };

/* Returns true if the attempt needs nothing that the runner has set up for this saga alone. */
static bool suits_kept_supervisor(const struct supervisor *w)
{
	return w->context_fd >= 0 && w->place->breakers == NULL && w->place->limits == NULL;
}

/* ---- The supervisor's side. */

struct pooled_supervisor {
	const struct supervisor_pool *pool;
	struct supervisor attempt;
	struct attempt_env place;
	struct saga_journal journal; /* It starts as the copy of the runner's journal. */
	struct proc_spare_watchdog watchdog;
	struct supervisor_order order;
	struct attempt_log *log;
	int socket;
};

bool supervisor_await_confirmation(int socket)
{
	char byte;

	return wait_read(socket, &byte, 1) == 1;
}

/* The first byte of the message says whether this process can run another attempt. */
static bool deliver_outcome(struct supervisor *w, bool can_continue)
{
	struct buf text = {0};
	bool is_confirmed;

	buf_add_char(&text, (char)can_continue);
	saga_record_encode(&text, &w->end, w->place->journal->def);
	is_confirmed = !text.failed &&
	               (w->is_start_durable || supervisor_await_confirmation(w->socket)) &&
	               fd_message_send_bytes(w->socket, buf_span(&text)) == 0 &&
	               supervisor_await_confirmation(w->socket);
	buf_done(&text);
	return is_confirmed;
}

/* Runs one attempt.  Returns false if this process must exit instead of running another. */
static bool run_pooled_attempt(struct supervisor *w)
{
	bool can_continue;

	if (!supervisor_run_attempt(w))
		return false;
	/* Stopping a command makes this process adopt orphans, which it would never reap. */
	can_continue =
	    suits_kept_supervisor(w) && (w->end.why == SAGA_EXIT || w->end.why == SAGA_DEFERRED);
	if (!deliver_outcome(w, can_continue)) {
		(void)supervisor_write_outcome(w);
		return false;
	}
	supervisor_done(w);
	return can_continue;
}

static int update_journal(struct pooled_supervisor *s, struct span transcript, struct err *e)
{
	struct saga_journal *j = &s->journal;
	struct evlog *store = j->store;

	if (j->job.seq != s->order.job_seq) {
		journal_done(j);
		journal_init(j, store, s->order.id);
	}
	if (journal_apply_transcript(j, transcript, e) < 0)
		return -1;
	j->trace = s->order.trace[0] != '\0' ? s->order.trace : NULL;
	s->pool->bind_job(s->pool->arg, j);
	return 0;
}

/* Prepares s->attempt.  Returns false if there is no further order. */
static bool receive_order(struct pooled_supervisor *s)
{
	struct fd_message m = {.data = &s->order, .len = sizeof(s->order)};
	struct buf transcript = {0};
	struct err e;
	int r;

	if (!fd_message_receive(s->socket, &m) || m.fd_count <= ORDER_CONTEXT_FD ||
	    !fd_message_receive_bytes(s->socket, &transcript))
		return false;
	r = update_journal(s, buf_span(&transcript), &e);
	buf_done(&transcript);
	if (r < 0) {
		dprintf(STDERR_FILENO, "sagarun: '%s': cannot start a step: %s\n", s->order.id,
		        e.msg);
		return false;
	}
	s->attempt =
	    (struct supervisor){.place = &s->place,
	                        .used = s->order.used,
	                        .lock_fd = m.fds[ORDER_LOCK_FD],
	                        .context_fd = m.fds[ORDER_CONTEXT_FD],
	                        .lease_fd = m.fd_count > ORDER_LEASE_FD ? m.fds[ORDER_LEASE_FD] : 0,
	                        .is_start_durable = s->order.is_start_durable};
	supervisor_set_step(&s->attempt, s->order.step);
	return true;
}

static int serve_orders(void *arg)
{
	struct pooled_supervisor *s = arg;

	evlog_unmap_log(s->journal.store);
	s->journal.on_record = NULL;
	s->journal.keeps_transcript = false;
	s->place.journal = &s->journal;
	s->attempt.place = &s->place;
	do {
		s->attempt.socket = s->socket;
		s->attempt.log = s->log;
		s->attempt.watchdog = &s->watchdog;
	} while (run_pooled_attempt(&s->attempt) && receive_order(s));
	proc_spare_watchdog_close(&s->watchdog);
	return 0;
}

/* ---- The runner's side. */

static void end_supervisor_process(struct supervisor_process *p)
{
	if (p->process.pid == 0)
		return;
	proc_standby_close(&p->standby);
	file_close_and_clear(&p->socket);
	detached_signal(&p->process, SIGCONT); /* A stopped process would never exit. */
	(void)detached_wait(&p->process);
	attempt_log_free(p->log);
}

static int fork_supervisor(const struct supervisor_pool *pool, const struct supervisor *w,
                           struct supervisor_process *ret, struct err *e)
{
	struct pooled_supervisor s = {
	    .pool = pool, .attempt = *w, .place = *w->place, .journal = *w->place->journal};
	int keep[] = {w->lock_fd, w->context_fd, w->lease_fd, -1};
	const struct detached_spec spec = {
	    .run = serve_orders, .arg = &s, .keep = keep, .keep_count = COUNT(keep)};

	if (proc_standby_open(&ret->standby, &s.watchdog, e) < 0)
		return -1;
	keep[COUNT(keep) - 1] = s.watchdog.socket;
	ret->log = s.log = attempt_log_new(pool->log_size);
	attempt_log_begin(s.log, w->seq);
	ret->socket = detached_fork_with_socket(&ret->process, spec, &s.socket, e);
	close(s.watchdog.socket);
	if (ret->socket >= 0)
		return 0;
	proc_standby_close(&ret->standby);
	attempt_log_free(ret->log);
	return -1;
}

/* Returns false if the supervisor cannot take the attempt, for example because it was killed. */
static bool send_order(const struct supervisor_process *p, const struct supervisor *w)
{
	const struct saga_journal *j = w->place->journal;
	const struct span transcript =
	    journal_get_transcript(j, p->job_seq == j->job.seq ? p->next : j->first);
	struct supervisor_order order;
	const struct fd_message m = {.data = &order,
	                             .len = sizeof(order),
	                             .fds = {[ORDER_LOCK_FD] = w->lock_fd,
	                                     [ORDER_CONTEXT_FD] = w->context_fd,
	                                     [ORDER_LEASE_FD] = w->lease_fd},
	                             .fd_count =
	                                 w->lease_fd != 0 ? ORDER_LEASE_FD + 1 : ORDER_LEASE_FD};

	attempt_log_begin(p->log, w->seq);
	memset(&order, 0, sizeof(order)); /* The padding is sent too. */
	memcpy(order.id, j->id, sizeof(order.id));
	snprintf(order.trace, sizeof(order.trace), "%s", j->trace != NULL ? j->trace : "");
	order.job_seq = j->job.seq;
	order.used = w->used;
	order.step = w->end.step;
	order.is_start_durable = w->is_start_durable;
	return transcript.len > 0 && fd_message_send(p->socket, &m) == 0 &&
	       fd_message_send_bytes(p->socket, transcript) == 0;
}

int supervisor_pool_start(struct supervisor_pool *pool, const struct supervisor *w,
                          struct supervisor_process *ret, struct err *e)
{
	if (pool->idle.process.pid != 0 && suits_kept_supervisor(w) && send_order(&pool->idle, w)) {
		*ret = pool->idle;
		pool->idle.process.pid = 0;
	} else {
		supervisor_pool_close(pool);
		if (fork_supervisor(pool, w, ret, e) < 0)
			return -1;
	}
	ret->job_seq = w->place->journal->job.seq;
	ret->next = w->place->journal->next;
	ret->can_continue = false;
	return 0;
}

void supervisor_pool_confirm(const struct supervisor_process *p)
{
	(void)send(p->socket, "", 1, MSG_NOSIGNAL);
}

bool supervisor_pool_receive(struct supervisor_process *p, const struct saga_def *def,
                             struct buf *text, struct saga_record *ret)
{
	const struct span type = span_str(saga_record_type(SAGA_ENDED));
	struct err ignored;

	if (!fd_message_receive_bytes(p->socket, text) || text->len == 0 ||
	    saga_record_decode(type, (struct span){text->data + 1, text->len - 1}, def, ret,
	                       &ignored) < 0) {
		proc_standby_wake(&p->standby);
		return false;
	}
	proc_standby_read(&p->standby);
	p->can_continue = text->data[0] != 0;
	return true;
}

void supervisor_pool_guard(struct supervisor_process *p, int lease_fd)
{
	struct err ignored;

	proc_standby_read(&p->standby);
	if (proc_is_lease_lost(lease_fd) || wait_readable(p->process.pidfd, 0, &ignored) > 0)
		proc_standby_wake(&p->standby);
}

void supervisor_pool_finish(struct supervisor_pool *pool, struct supervisor_process *p,
                            bool may_keep)
{
	if (may_keep && p->can_continue && p->standby.socket >= 0 && pool->idle.process.pid == 0)
		pool->idle = *p;
	else
		end_supervisor_process(p);
	*p = (struct supervisor_process){.socket = -1};
}

void supervisor_pool_abandon(struct supervisor_process *p)
{
	proc_standby_wake(&p->standby);
	close(p->socket);
	close(p->process.pidfd);
	attempt_log_free(p->log);
	*p = (struct supervisor_process){.socket = -1};
}

void supervisor_pool_close(struct supervisor_pool *pool)
{
	end_supervisor_process(&pool->idle);
}
