#include "sagarun/run/supervisor_reuse.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "os/fd_message.h"
#include "os/proc/proc.h"
#include "os/wait.h"
#include "sagarun/run/supervisor.h"

/* The message that starts an attempt.  It comes with the descriptors below. */
struct supervisor_order {
	char id[SAGA_ID_MAX + 1];
	char trace[TRACE_TEXT_LEN + 1];
	uint64_t job_seq, seq;
	size_t used;
	uint16_t step;
	struct evlog_fence fence;
};

/* The lease is sent only for a store on a server. */
enum { ORDER_LOCK_FD, ORDER_CONTEXT_FD, ORDER_LEASE_FD };

/* ---- The supervisor's side. */

struct reused_supervisor {
	const struct supervisor_reuse *reuse;
	struct attempt_env place;
	int socket;
	/* The runner's handle of the store, of which only the path may be used after the fork. */
	struct evlog *inherited;
	struct evlog *store;
	struct proc_spare_watchdog watchdog;
	/* The journal stays for the next attempt, so that a long job is not read for each step. */
	struct saga_journal journal;
};

static int read_ordered_job(struct reused_supervisor *r, struct supervisor *w,
                            const struct supervisor_order *order, struct err *e)
{
	struct saga_journal *j = &r->journal;
	int result;

	if (j->job.seq != order->job_seq) {
		journal_done(j);
		if (journal_init(j, r->inherited, order->id, e) < 0)
			return -1;
	}
	if (supervisor_open_store(w, e) < 0 ||
	    (evlog_is_remote(w->store) ? evlog_refresh(w->store, e)
	                               : evlog_sync(w->store, order->seq, e)) < 0)
		return -1;
	j->store = w->store;
	result = journal_read(j, e);
	j->store = r->inherited; /* w->store is closed during a long command. */
	j->trace = order->trace[0] != '\0' ? order->trace : NULL;
	return result < 0 ? -1 : 0;
}

/* The journal may differ from what the runner has read, for example after `evlog repair`. */
static bool is_ordered_attempt_active(const struct saga_journal *j,
                                      const struct supervisor_order *order)
{
	return j->job.seq == order->job_seq && order->step < j->def->count &&
	       j->saga->steps[order->step].state == SAGA_STEP_ACTIVE &&
	       j->saga->steps[order->step].seq == order->seq;
}

/* Runs one attempt.  Returns false if this process must exit instead of running another. */
static bool run_ordered_attempt(struct reused_supervisor *r, const struct supervisor_order *order,
                                const struct fd_message *m)
{
	struct supervisor w = {.place = &r->place,
	                       .used = order->used,
	                       .lock_fd = m->fds[ORDER_LOCK_FD],
	                       .context_fd = m->fds[ORDER_CONTEXT_FD],
	                       .lease_fd =
	                           m->fd_count > ORDER_LEASE_FD ? m->fds[ORDER_LEASE_FD] : 0,
	                       .fence = order->fence,
	                       .store = r->store,
	                       .watchdog = &r->watchdog,
	                       .is_start_durable = true};
	struct err e;

	if (read_ordered_job(r, &w, order, &e) < 0) {
		dprintf(STDERR_FILENO, "sagarun: '%s': cannot start a step: %s\n", order->id,
		        e.msg);
		return false;
	}
	if (!is_ordered_attempt_active(&r->journal, order) ||
	    !r->reuse->accept_job(r->reuse->arg, &r->journal))
		return false;
	supervisor_set_step(&w, order->step);
	if (supervisor_run_attempt(&w) < 0)
		return false;
	r->store = w.store;
	supervisor_done(&w);
	/* Stopping a command makes this process adopt orphans, which it would never reap. */
	return w.end.why == SAGA_EXIT || w.end.why == SAGA_DEFERRED;
}

static int serve_supervisor_orders(void *arg)
{
	struct reused_supervisor *r = arg;
	struct supervisor_order order = {0};
	struct fd_message m = {.data = &order, .len = sizeof(order)};

	evlog_unmap_log(r->inherited);
	r->place.journal = &r->journal;
	while (fd_message_receive(r->socket, &m) && m.fd_count > ORDER_CONTEXT_FD &&
	       run_ordered_attempt(r, &order, &m) && send(r->socket, "", 1, MSG_NOSIGNAL) == 1)
		;
	proc_spare_watchdog_close(&r->watchdog);
	return 0;
}

/* ---- The runner's side. */

static void end_supervisor_process(struct supervisor_process *p)
{
	if (p->process.pid == 0)
		return;
	file_close_and_clear(&p->socket);
	detached_signal(&p->process, SIGCONT); /* A stopped process would never exit. */
	(void)detached_wait(&p->process);
}

static int fork_reusable_supervisor(struct supervisor_reuse *reuse, const struct attempt_env *place,
                                    struct err *e)
{
	struct reused_supervisor r = {
	    .reuse = reuse, .place = *place, .inherited = place->journal->store};
	const struct detached_spec spec = {.run = serve_supervisor_orders, .arg = &r};

	reuse->idle.socket = detached_fork_with_socket(&reuse->idle.process, spec, &r.socket, e);
	return reuse->idle.socket < 0 ? -1 : 0;
}

static int send_supervisor_order(int socket, const struct supervisor *w, struct err *e)
{
	const struct saga_journal *j = w->place->journal;
	struct supervisor_order order;
	const struct fd_message m = {.data = &order,
	                             .len = sizeof(order),
	                             .fds = {[ORDER_LOCK_FD] = w->lock_fd,
	                                     [ORDER_CONTEXT_FD] = w->context_fd,
	                                     [ORDER_LEASE_FD] = w->lease_fd},
	                             .fd_count =
	                                 w->lease_fd != 0 ? ORDER_LEASE_FD + 1 : ORDER_LEASE_FD};

	memset(&order, 0, sizeof(order)); /* The padding is sent too. */
	memcpy(order.id, j->id, sizeof(order.id));
	snprintf(order.trace, sizeof(order.trace), "%s", j->trace != NULL ? j->trace : "");
	order.job_seq = j->job.seq;
	order.seq = w->seq;
	order.used = w->used;
	order.step = w->end.step;
	order.fence = w->fence;
	return fd_message_send(socket, &m) < 0 ? err_sys(e, "pass a step to its watcher") : 0;
}

int supervisor_reuse_start(struct supervisor_reuse *r, const struct supervisor *w,
                           struct supervisor_process *ret, struct err *e)
{
	/* The idle supervisor may have been killed. */
	if (r->idle.process.pid == 0 || send_supervisor_order(r->idle.socket, w, e) < 0) {
		supervisor_reuse_close(r);
		if (fork_reusable_supervisor(r, w->place, e) < 0 ||
		    send_supervisor_order(r->idle.socket, w, e) < 0)
			return -1;
	}
	*ret = r->idle;
	r->idle.process.pid = 0;
	return 0;
}

void supervisor_reuse_finish(struct supervisor_reuse *r, struct supervisor_process *p,
                             bool may_keep)
{
	char reply;

	if (wait_read(p->socket, &reply, 1) == 1 && may_keep && r->idle.process.pid == 0)
		r->idle = *p;
	else
		end_supervisor_process(p);
	*p = (struct supervisor_process){.socket = -1};
}

void supervisor_reuse_close(struct supervisor_reuse *r)
{
	end_supervisor_process(&r->idle);
}
