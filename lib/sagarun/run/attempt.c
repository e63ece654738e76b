#include "sagarun/run/attempt.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "os/access/owner.h"
#include "os/file.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/run/supervisor.h"

struct call_context attempt_context(const struct attempt_env *p)
{
	const struct saga_journal *j = p->journal;

	return (struct call_context){.id = span_str(j->id),
	                             .def = j->def,
	                             .params = {j->params.data, j->params.len},
	                             .outputs = j->outputs,
	                             .printed = j->printed,
	                             .saga = j->saga,
	                             .keys = j->keys,
	                             .variables = j->variables,
	                             .failed_step = j->saga->failed_step,
	                             .variable = p->variable,
	                             .sagarun = p->sagarun,
	                             .dlock = p->dlock,
	                             .trusts = j->trusts,
	                             .worker = j->worker,
	                             .store = evlog_path(j->store)};
}

int attempt_open_lock_file(int dir, struct err *e)
{
	return file_open(&io_store, dir, ATTEMPT_LOCK_NAME, O_RDWR | O_CREAT | O_NOFOLLOW, 0600, e);
}

bool attempt_is_any_running(int dir, const struct saga *s)
{
	struct err ignored;
	const int fd = file_open(&io_os, dir, ATTEMPT_LOCK_NAME, O_RDONLY | O_NOFOLLOW | O_NONBLOCK,
	                         0, &ignored);
	bool is_running = false;

	for (size_t i = 0; fd >= 0 && i < s->def->count; i++)
		is_running |= s->steps[i].state == SAGA_STEP_ACTIVE &&
		              file_is_locked(fd, (off_t)s->steps[i].seq);
	file_close(&io_os, fd);
	return is_running;
}

/*
 * Opens the context file for the attempt's command.  Returns -1 if the attempt runs no command, or
 * on an error, which is stored in w->setup_error.
 */
static int open_attempt_context(struct supervisor *w)
{
	const struct saga_journal *j = w->place->journal;
	const struct saga_command *c =
	    saga_phase_command(&j->def->steps[w->end.step], w->end.phase);

	struct err e;
	int fd;

	if (c->kind->put_args == NULL)
		return -1;
	fd = context_file_open(w->place->context, j, w->end.step, &e);
	if (fd < 0)
		w->setup_error = e;
	return fd;
}

/* Starts the supervisor.  In a script it inherits the script's descriptors, as for <(...). */
static int start_supervisor(struct attempt *a, struct supervisor *w, struct err *e)
{
	const struct attempt_input *input = w->place->input;
	const bool has_pipe = input != NULL && input->kind == INPUT_PIPE;
	const int keep[] = {a->fd,
	                    open_attempt_context(w),
	                    w->lease_fd,
	                    input != NULL ? input->fd : -1,
	                    has_pipe ? input->pipe.feeder_socket : -1,
	                    has_pipe ? input->pipe.probe_socket : -1};
	const struct detached_spec spec = {.run = supervisor_main,
	                                   .arg = w,
	                                   .keep = keep,
	                                   .keep_count = 6,
	                                   .keeps_inherited = w->place->journal->def->script};
	int r;

	w->lock_fd = keep[0];
	w->context_fd = keep[1];
	r = w->place->pool != NULL ? supervisor_pool_start(w->place->pool, w, &a->supervisor, e)
	                           : detached_fork(&a->supervisor.process, &spec, e);
	file_close(&io_os, w->context_fd);
	return r;
}

int attempt_start(struct attempt *a, const struct attempt_env *p, uint16_t step, struct err *e)
{
	struct supervisor w = {.place = p,
	                       .used = context_file_total_size(p->context, p->journal),
	                       .lease_fd = evlog_lease_fd(p->journal->store)};
	int r;

	supervisor_set_step(&w, step);
	w.is_start_durable = evlog_durable(p->journal->store) >= w.seq;
	*a = (struct attempt){.step = step,
	                      .seq = w.seq,
	                      .supervisor.socket = -1,
	                      .is_start_durable = w.is_start_durable,
	                      .ours = true,
	                      .fd = attempt_open_lock_file(p->dir, e)};
	if (a->fd < 0)
		return -1;
	r = file_try_lock(a->fd, (off_t)a->seq, FILE_LOCK_EXCLUSIVE, e);
	if (r == 0)
		r = err_set(e, EBUSY,
		            "cannot start the attempt: another process already holds its lock");
	if (r > 0)
		r = start_supervisor(a, &w, e);
	close(a->fd); /* The supervisor has inherited the lock. */
	a->fd = -1;
	return r < 0 ? -1 : 0;
}

int attempt_find_running(struct attempt *a, const struct attempt_env *p, uint16_t step,
                         struct err *e)
{
	*a = (struct attempt){
	    .step = step, .seq = p->journal->saga->steps[step].seq, .supervisor.socket = -1};
	a->fd = attempt_open_lock_file(p->dir, e);
	if (a->fd < 0)
		return -1;
	if (file_is_locked(a->fd, (off_t)a->seq) &&
	    file_wait_start(&a->wait, a->fd, (off_t)a->seq, FILE_LOCK_EXCLUSIVE, e) == 0)
		return 1;
	close(a->fd);
	a->fd = -1;
	return 0;
}

int attempt_fd(const struct attempt *a)
{
	if (attempt_is_pooled(a))
		return a->supervisor.socket;
	return attempt_has_supervisor(a) ? a->supervisor.process.pidfd : a->wait.pidfd;
}

void attempt_stop(struct attempt *a)
{
	detached_signal(&a->supervisor.process, SIGTERM);
	a->is_stopped = true;
}

bool attempt_done(struct attempt *a, const struct attempt_env *p)
{
	struct err ignored;
	int status = 0;

	attempt_log_save(a->supervisor.log, p->journal, LOG_SAVE_LAST);
	/* A signal that came too late for this attempt would stop the supervisor's next attempt. */
	if (attempt_is_pooled(a))
		supervisor_pool_finish(p->pool, &a->supervisor, !a->is_stopped);
	else if (attempt_has_supervisor(a))
		status = detached_wait(&a->supervisor.process);
	(void)file_wait_end(&a->wait, &ignored);
	file_close_and_clear(&a->fd);
	return status != SUPERVISOR_NOT_RECORDED;
}
