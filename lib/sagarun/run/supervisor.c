#include "sagarun/run/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/json/json.h"
#include "base/json/json_out.h"
#include "base/mask.h"
#include "base/utf8_cut.h"
#include "evlog/write/append.h"
#include "os/clock.h"
#include "os/lock/pipe_lock.h"
#include "os/proc/coproc.h"
#include "os/proc/proc_env.h"
#include "os/wait.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/job/job_def.h"

/* At this interval, a waiting supervisor closes the store and checks that its runner exists. */
#define CHECK_INTERVAL_MS 1000
/* Notices are read this often, because their senders block when many are unread. */
#define READ_NOTICES_NS   (50 * CLOCK_NS_PER_MS)

const struct saga_step_def *supervisor_step_def(const struct supervisor *w)
{
	return &w->place->journal->def->steps[w->end.step];
}

static struct span get_secret(const struct supervisor *w, size_t i)
{
	const struct call_context x = attempt_context(w->place);
	const char *value = call_get_variable(&x, x.def->variables[i]);

	return span_str(value != NULL ? value : "");
}

/* Masks the values of secret variables, so that the store has no secret that a command printed. */
static void hide_secrets(const struct supervisor *w, struct buf *text)
{
	for (size_t i = 0; i < w->place->journal->def->secret_count; i++)
		mask_secret(text, get_secret(w, i));
}

static bool keeps_no_output(const struct supervisor *w)
{
	return w->place->variable(ATTEMPT_LOG_OFF) != NULL;
}

/* Bytes that may be the beginning of a secret wait in w->unlogged until more output follows. */
static void log_command_output(void *arg, struct span data)
{
	struct supervisor *w = arg;
	struct buf *text = &w->unlogged;
	size_t held = 0;

	if (w->log == NULL) {
		w->end.logged += data.len;
		return;
	}
	buf_add(text, data.p, data.len);
	hide_secrets(w, text);
	for (size_t i = 0; i < w->place->journal->def->secret_count; i++) {
		const size_t len = mask_count_undecided(buf_span(text), get_secret(w, i));

		held = len > held ? len : held;
	}
	attempt_log_add(w->log, (struct span){text->data, text->len - held});
	buf_consume(text, text->len - held);
}

/* Appends the end of a text as a JSON string, without its trailing newlines. */
static void put_message_tail(struct buf *to, const char *p, size_t len)
{
	struct span tail;

	while (len > 0 && (p[len - 1] == '\n' || p[len - 1] == '\r'))
		len--;
	tail = utf8_tail((struct span){p, len}, ATTEMPT_MESSAGE_MAX);
	if (len > 0)
		json_out_string(to, tail.p, tail.len);
}

void supervisor_set_message(struct supervisor *w, struct buf *text)
{
	hide_secrets(w, text);
	if (!keeps_no_output(w))
		put_message_tail(&w->message, text->data, text->len);
}

void supervisor_set_failure(struct supervisor *w, enum saga_end_reason why, const char *message)
{
	w->end.why = why;
	buf_clear(&w->message);
	put_message_tail(&w->message, message, strlen(message));
}

static struct output_ref supervisor_output_ref(const struct supervisor *w)
{
	return (struct output_ref){w->place->journal, w->end.step, w->place->outputs};
}

/* Later steps receive compact JSON, or text without its trailing newlines, as from $(...). */
void supervisor_set_output(struct supervisor *w, struct span text)
{
	const struct output_ref place = supervisor_output_ref(w);
	struct json_doc d;
	struct err e;

	if (text.len > 0 && text.len <= OUTPUT_RECORD_MAX &&
	    w->used + text.len > ATTEMPT_ALL_OUTPUTS_MAX) {
		err_set(&e, EMSGSIZE, "the outputs of the saga exceed the total limit of %u MiB",
		        ATTEMPT_ALL_OUTPUTS_MAX >> 20);
		supervisor_set_failure(w, SAGA_BAD_OUTPUT, e.msg);
		return;
	}
	/* No later step can use the output of a plain job, so it need not be text. */
	if (w->place->journal->def->script ||
	    (!output_is_text(text) &&
	     job_def_is_command(buf_span(&w->place->journal->definition)))) {
		if (output_store(&place, text, &w->output, &w->printed, &e) < 0)
			supervisor_set_failure(w, SAGA_BAD_OUTPUT, e.msg);
		return;
	}
	if (supervisor_step_def(w)->output == SAGA_OUTPUT_JSON) {
		if (json_scan(text.p, text.len, &d, &e) < 0) {
			err_wrap(&e, "its output is not valid JSON");
			supervisor_set_failure(w, SAGA_BAD_OUTPUT, e.msg);
			return;
		}
		(void)json_compact(&w->output, &d.value);
		return;
	}
	while (text.len > 0 && text.p[text.len - 1] == '\n')
		text.len--;
	if (!output_is_text(text))
		supervisor_set_failure(w, SAGA_BAD_OUTPUT, "its output is not UTF-8 text");
	else
		json_out_string(&w->output, text.p, text.len);
}

/* The timeout of the whole saga also limits an attempt to run a step, until the pivot is done. */
int64_t supervisor_deadline(const struct supervisor *w)
{
	const struct saga_journal *j = w->place->journal;
	const struct saga_command *cmd = saga_phase_command(supervisor_step_def(w), w->end.phase);
	int64_t left_ns = cmd->timeout_ns > 0 ? cmd->timeout_ns : INT64_MAX;

	if (j->def->timeout_ns > 0 && w->end.phase == SAGA_RUN && !j->saga->pivot_done) {
		int64_t all_ns = j->saga->begun_ns + j->def->timeout_ns - evlog_clock_ns(j->store);

		left_ns = all_ns < left_ns ? (all_ns > 0 ? all_ns : 0) : left_ns;
	}
	return left_ns == INT64_MAX ? WAIT_FOREVER : clock_mono_ns() + left_ns;
}

/* ---- The store. */

static int open_supervisor_store(struct supervisor *w, struct err *e)
{
	struct evlog *inherited = w->place->journal->store;
	const struct evlog_config cfg = {.lock_timeout_ms = -1, .now_ns = clock_wall_ns()};

	if (w->store == NULL)
		w->store = evlog_adopt(inherited)
		               ? inherited
		               : evlog_open(evlog_path(inherited), &cfg, &(struct buf){0}, e);
	return w->store == NULL ? -1 : 0;
}

/* Closes the store, because an open handle pins files that compaction could otherwise free. */
static void close_supervisor_store(struct supervisor *w)
{
	if (w->store != w->place->journal->store)
		evlog_close(w->store);
	w->store = NULL;
}

int supervisor_sync_start_record(struct supervisor *w, struct err *e)
{
	if (!w->is_start_durable && w->socket != 0)
		w->is_start_durable = supervisor_await_confirmation(w->socket);
	if (w->is_start_durable)
		return 0;
	if (open_supervisor_store(w, e) < 0)
		return -1;
	/* Make the sync fail if a repair has removed the record since the runner wrote it. */
	evlog_copy_sync_epoch(w->store, w->place->journal->store);
	return evlog_sync(w->store, w->seq, e);
}

/* ---- The command. */

static bool has_lost_runner(const struct supervisor *w)
{
	struct pollfd fd = {.fd = w->socket};

	return w->socket != 0 && wait_ready(&fd, 1, 0, &(struct err){0}) > 0;
}

static bool is_poll_overdue(void *arg, int64_t waited_ms)
{
	(void)arg;
	return waited_ms >= CHECK_INTERVAL_MS;
}

/*
 * Saves the output and reads the journal in place of the runner.  Returns true if the command has
 * to be stopped, by the rule of stop_cancelled_steps() in run.c.  Errors are left to the next poll,
 * because waiting for a server would block the command's output and its timeout.
 */
static bool poll_orphaned_job(struct supervisor *w)
{
	struct saga_journal *j = &w->polled;
	struct err e;

	if (j->def == NULL) {
		attempt_log_take_over(w->log);
		journal_done(j);
		journal_init(j, NULL, w->place->journal->id);
	}
	if (open_supervisor_store(w, &e) < 0)
		return false;
	j->store = w->store;
	evlog_set_outage_policy(w->store, 0, NULL);
	evlog_set_stop(w->store, EVLOG_STOP_SLICES, is_poll_overdue, NULL);
	if (evlog_refresh(w->store, &e) == 0 && journal_read(j, &e) >= 0)
		attempt_log_save(w->log, j, LOG_SAVE_PROGRESS);
	close_supervisor_store(w); /* The next open restores the unlimited retries. */
	return j->job.is_cancelled && w->end.phase == SAGA_RUN && !supervisor_step_def(w)->once;
}

/*
 * Waits until the command has ended or the deadline has passed.  Its output is read only if
 * output_max is greater than 0.
 */
static enum coproc_result wait_for_step_command(struct coproc *c, size_t output_max,
                                                struct span *ret, int64_t deadline_ns,
                                                struct err *e)
{
	enum coproc_result r = COPROC_READY;

	/* A command may close its output long before it exits, and the output can be taken once. */
	if (output_max > 0 && ret->len == 0)
		r = coproc_read_rest(c, output_max, ret, deadline_ns, e);
	return r == COPROC_READY ? coproc_wait(c, deadline_ns, e) : r;
}

/* Like wait_for_step_command(), up to the deadline of the attempt. */
static enum coproc_result serve_step_command(struct supervisor *w, struct coproc *c,
                                             size_t output_max, struct span *ret, struct err *e)
{
	const int64_t deadline_ns = supervisor_deadline(w);
	int64_t check_ns = wait_deadline_ms(CHECK_INTERVAL_MS);

	for (;;) {
		const int64_t next_ns =
		    w->is_listening ? clock_mono_ns() + READ_NOTICES_NS : check_ns;
		const enum coproc_result r = wait_for_step_command(
		    c, output_max, ret, next_ns < deadline_ns ? next_ns : deadline_ns, e);

		if (r != COPROC_TIMEOUT || next_ns >= deadline_ns)
			return r;
		if (w->is_listening)
			w->place->listener->read();
		if (next_ns >= check_ns) {
			close_supervisor_store(w);
			if (has_lost_runner(w) && poll_orphaned_job(w))
				return COPROC_SIGNAL;
			check_ns =
			    w->socket != 0 ? wait_deadline_ms(CHECK_INTERVAL_MS) : WAIT_FOREVER;
		}
	}
}

/*
 * Translates the exit statuses that come from an inner sagarun or from dlock, and not from the
 * command that they run.
 */
static void translate_wrapper_status(struct supervisor *w)
{
	const struct step_kind *kind =
	    saga_phase_command(supervisor_step_def(w), w->end.phase)->kind;
	int status = w->end.why == SAGA_EXIT ? w->end.status : 0;

	if (kind->read_exit != NULL && w->end.why == SAGA_EXIT)
		kind->read_exit(w);
	if (saga_step_has_lock(supervisor_step_def(w)) && status == DLOCK_STATUS_LOST)
		w->end.why = SAGA_DISCONNECTED;
	if (saga_step_has_lock(supervisor_step_def(w)) && status == EX_UNAVAILABLE)
		w->end.status = EX_TEMPFAIL;
}

static bool shares_stderr(const struct supervisor *w)
{
	return w->place->pool != NULL && w->place->pool->runs_beside_others;
}

/* No record keeps the output of a failed command, and it often explains the failure. */
static void print_unused_output(const struct supervisor *w, struct span text)
{
	struct buf lines = {0};

	buf_add(&lines, text.p, text.len);
	if (text.len > 0 && text.p[text.len - 1] != '\n' && shares_stderr(w))
		buf_add_char(&lines, '\n');
	if (lines.len > 0)
		(void)pipe_lock_write(STDERR_FILENO, lines.data, lines.len);
	buf_done(&lines);
}

static const struct attempt_input *get_attempt_input(const struct supervisor *w)
{
	return w->end.phase == SAGA_RUN ? w->place->input : NULL;
}

static void check_end_of_pipe(struct supervisor *w)
{
	const struct attempt_input *input = get_attempt_input(w);

	if (input != NULL && input->kind == INPUT_PIPE &&
	    watched_pipe_was_interrupted(&input->pipe))
		w->end.why = SAGA_STOPPED;
}

static struct saga_input_use measure_file_use(const struct attempt_input *input)
{
	const off_t end = MAX(lseek(input->fd, 0, SEEK_CUR), input->offset);
	char chunk[INPUT_CHUNK];
	off_t at = input->offset;
	uint32_t crc = 0;

	for (ssize_t n; (n = pread(input->fd, chunk, (size_t)MIN(end - at, INPUT_CHUNK), at)) > 0;
	     at += n)
		crc = crc32c(crc, chunk, (size_t)n);
	return (struct saga_input_use){.bytes = (uint64_t)(end - input->offset),
	                               .checksum = input_checksum(crc),
	                               .has_ended = pread(input->fd, chunk, 1, end) == 0};
}

static struct saga_input_use measure_input_use(const struct attempt_input *input)
{
	struct pipe_reads reads;

	if (input->kind != INPUT_PIPE)
		return input->kind == INPUT_FILE ? measure_file_use(input)
		                                 : (struct saga_input_use){0};
	reads = watched_pipe_measure(&input->pipe);
	return (struct saga_input_use){
	    .pipe_inode = reads.bytes > 0 || reads.is_unknown ? input->pipe_inode : 0,
	    .bytes = reads.bytes,
	    .checksum = input_checksum(reads.crc),
	    .has_ended = pipe_has_ended(STDIN_FILENO)};
}

static void supervise_step_command(struct supervisor *w, struct coproc *c, bool has_output)
{
	const size_t limit = w->place->journal->def->script ? OUTPUT_FILE_MAX : ATTEMPT_OUTPUT_MAX;
	const size_t max = has_output ? limit : 0;
	struct span text = {"", 0};
	struct sig_received got;
	struct err e;
	enum coproc_result r = serve_step_command(w, c, max, &text, &e);

	if (r == COPROC_SIGNAL) {
		while (sig_next(&w->sig, &got) == 1)
			;
		/* The command may have ended at the same moment as the signal arrived. */
		r = wait_for_step_command(c, max, &text, 0, &e);
		if (r == COPROC_TIMEOUT)
			r = COPROC_SIGNAL;
	}
	if (r == COPROC_READY) {
		w->end.why = c->command.proc.signal != 0 ? SAGA_SIGNAL : SAGA_EXIT;
		w->end.status =
		    c->command.proc.signal != 0 ? c->command.proc.signal : c->command.proc.code;
		supervisor_set_message(w, &c->err);
		translate_wrapper_status(w);
		check_end_of_pipe(w);
		if (has_output && w->end.why == SAGA_EXIT && w->end.status == 0)
			supervisor_set_output(w, text);
		else
			print_unused_output(w, text);
		return;
	}
	w->end.why = r == COPROC_TIMEOUT ? SAGA_TIMEOUT : SAGA_STOPPED;
	if (r == COPROC_FAILED && e.code == EMSGSIZE)
		w->end.why = SAGA_BAD_OUTPUT;
	(void)coproc_stop(c, &(struct err){0});
	if (r == COPROC_FAILED) {
		supervisor_set_failure(w, w->end.why, e.msg);
		return;
	}
	supervisor_set_message(w, &c->err);
	/* The output so far may name a resource that the command has created. */
	text = coproc_unread(c);
	if (has_output && text.len > 0 && wait_until_writable(STDERR_FILENO, 0))
		print_unused_output(w, utf8_head(text, PIPE_BUF - 1));
}

static int sync_before_exec(void *arg, struct err *e)
{
	return supervisor_sync_start_record(arg, e);
}

/* Returns a descriptor for $SAGA_OUT: the output of the step without its final line ends. */
static int open_output_for_undo(const struct supervisor *w, struct err *e)
{
	const struct output_ref place = supervisor_output_ref(w);
	struct buf bytes = {0};
	const int fd = output_load_trimmed(&place, &bytes, e) < 0
	                   ? -1
	                   : file_from_bytes(bytes.data, bytes.len, e);

	buf_done(&bytes);
	return fd;
}

static int reopen_step_input(const struct supervisor *w, struct err *e)
{
	const struct attempt_input *input = w->place->input;
	int fd;

	if (input->kind == INPUT_PIPE && w->end.attempt > input->first_attempt &&
	    saga_input_was_read(measure_input_use(input)))
		return err_set(e, EINVAL,
		               "an earlier attempt has used the input from a pipe; to allow "
		               "retries, add --stdin");
	if (input->kind == INPUT_FILE && lseek(input->fd, input->offset, SEEK_SET) < 0)
		return err_sys(e, "rewind standard input");
	fd = fcntl(input->fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	return fd < 0 ? err_sys(e, "pass on standard input") : fd;
}

/*
 * If a pipe that may have been meant for the command is withheld, a read has to fail, because psql
 * and similar programs would succeed with empty input.
 */
static int open_command_input(const struct supervisor *w, int *ret, struct err *e)
{
	const struct saga_step_def *d = supervisor_step_def(w);

	if (get_attempt_input(w) != NULL)
		*ret = reopen_step_input(w, e);
	else if (d->had_pipe &&
	         w->end.phase == (saga_step_is_registration(d) ? SAGA_UNDO : SAGA_RUN))
		*ret = file_open(&io_os, AT_FDCWD, "/dev/null", O_WRONLY, 0, e);
	else
		return 0;
	return *ret < 0 ? -1 : 0;
}

/* The program is looked up in the command's own PATH, and not in that of the runner. */
static int start_step_command(const struct supervisor *w, struct coproc *child,
                              const struct coproc_spec *spec, struct err *e)
{
	const struct saga_step_def *d = supervisor_step_def(w);
	const char *const path[] = {saga_env_find(spec->env, span_str("PATH")), NULL};
	char **own_env = proc_env_enter(path, e);
	mode_t own_umask;
	int r;

	if (own_env == NULL)
		return -1;
	own_umask = d->has_umask ? umask(d->umask) : 0;
	r = coproc_start(child, spec, e);
	if (d->has_umask)
		umask(own_umask);
	proc_env_leave(own_env);
	return r;
}

static int run_step_command(struct supervisor *w, const struct saga_call *c, struct err *e)
{
	const struct saga_command *cmd = saga_phase_command(supervisor_step_def(w), w->end.phase);
	bool is_undo = w->end.phase == SAGA_UNDO;
	bool has_output = supervisor_step_def(w)->output != SAGA_OUTPUT_NONE && !is_undo;
	struct proc_fd fds[3] = {{w->context_fd, CALL_CONTEXT_FD}};
	int input = -1, output = -1;
	struct coproc_spec spec = {
	    .argv = c->argv,
	    .env = c->env,
	    /* An inner saga stops its own steps, and knows which are done. */
	    .reach = cmd->kind->undoes_itself ? COPROC_GROUP : COPROC_ALL,
	    .sig = &w->sig,
	    .no_replies = !has_output,
	    .tee_stderr = true,
	    .tee_stdout = !has_output,
	    .tees_lines = shares_stderr(w),
	    .on_output =
		(w->log != NULL || keeps_no_output(w)) && !w->is_probe ? log_command_output : NULL,
	    .fds = fds,
	    .fd_count = 1,
	    .kill_after_ms = (int)(cmd->kill_after_ns / CLOCK_NS_PER_MS),
	    .watchdog_fd = w->lock_fd,
	    .lease_fd = w->lease_fd,
	    .spare_watchdog = w->watchdog,
	    .before = sync_before_exec,
	    .arg = w};
	struct coproc child;
	int r;

	if (w->setup_error.code != 0) {
		*e = w->setup_error;
		return -1;
	}
	if (is_undo && (output = open_output_for_undo(w, e)) < 0) {
		if (e->code != EBADMSG)
			return -1;
		supervisor_set_failure(w, SAGA_BAD_OUTPUT, e->msg);
		return 0;
	}
	r = open_command_input(w, &input, e);
	if (output >= 0)
		fds[spec.fd_count++] = (struct proc_fd){output, CALL_OUT_FD};
	if (input >= 0)
		fds[spec.fd_count++] = (struct proc_fd){input, STDIN_FILENO};
	if (r == 0)
		r = start_step_command(w, &child, &spec, e);
	file_close(&io_os, input);
	file_close(&io_os, output);
	if (r < 0)
		return -1;
	coproc_end_input(&child);
	supervise_step_command(w, &child, has_output);
	/* The rest of a killed command must not run beside its undo or its next attempt. */
	if (w->end.why == SAGA_SIGNAL || saga_exit_means_killed(&w->end))
		(void)coproc_stop(&child, &(struct err){0});
	coproc_done(&child);
	if (get_attempt_input(w) != NULL)
		w->end.input = measure_input_use(w->place->input);
	attempt_log_add(w->log, buf_span(&w->unlogged));
	buf_done(&w->unlogged);
	return 0;
}

/*
 * The status decides about a retry.  If something that the definition requires is missing or
 * invalid, a retry would fail too, but a lack of resources such as processes may be temporary.
 */
void supervisor_set_not_run(struct supervisor *w, const struct err *e)
{
	supervisor_set_failure(w, SAGA_NOT_RUN, e->msg);
	if (e->code == CALL_NO_OUTPUT || e->code == CALL_LOST_VARIABLE) {
		w->end.why = e->code == CALL_NO_OUTPUT ? SAGA_NO_OUTPUT : SAGA_LOST_VARIABLE;
	} else if (e->code == PROC_LEASE_LOST) {
		/* The next runner repeats the attempt at once, and does not count it. */
		w->end.why = SAGA_DEFERRED;
		w->end.refusal = (struct saga_refusal){SAGA_GUARD_LOCK, .gate = 1, .wait_ms = 1};
	} else if (e->code != ENOENT && e->code != EINVAL) {
		w->end.status =
		    proc_start_was_busy(e) ? SAGA_NO_RESOURCES : proc_start_error_status(e);
	}
}

void supervisor_run_command(struct supervisor *w)
{
	static const int stops[] = {SIGTERM, 0};
	struct call_context x = attempt_context(w->place);
	struct saga_call call = {0};
	sigset_t resize;
	struct err e;

	/* A blocked WINCH shows an outer wrapper that we forward its TERM (proc_descendants.c). */
	sigemptyset(&resize);
	sigaddset(&resize, SIGWINCH);
	sigprocmask(SIG_BLOCK, &resize, NULL);
	x.token = w->seq;
	x.is_probe = w->is_probe;
	supervisor_listen_for_refusal(w, &x);
	if (supervisor_change_dir(w, &x, &e) == 0 && sig_open(&w->sig, stops, &e) == 0) {
		w->sig.before = *w->place->mask;
		if (call_build(&call, &x, w->end.step, w->end.phase, w->end.attempt, &e) == 0 &&
		    run_step_command(w, &call, &e) == 0)
			e.code = 0;
		close(w->sig.fd); /* The signal stays blocked, so that the outcome is recorded. */
	}
	if (e.code != 0)
		supervisor_set_not_run(w, &e);
	supervisor_check_refusal(w, w->end.why == SAGA_EXIT ? w->end.status : 0);
	supervisor_remove_created_dirs(w);
	call_done(&call);
}

static void report_unrecorded_outcome(const struct supervisor *w, const char *why)
{
	dprintf(STDERR_FILENO, "sagarun: '%s': the outcome of step '%s' is not recorded: %s\n",
	        w->place->journal->id, supervisor_step_def(w)->name, why);
}

/* An outage may last for hours, and a reader of the runner's output must not wait for its end. */
static void detach_after_lease(void *arg)
{
	struct supervisor *w = arg;

	if (w->lease_fd == 0 || !proc_is_lease_lost(w->lease_fd))
		return;
	report_unrecorded_outcome(
	    w, "the server is unavailable; it is recorded when the server returns");
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		(void)detached_drop_stream(fd);
	close(w->lease_fd);
	w->lease_fd = 0;
}

bool supervisor_write_outcome(struct supervisor *w)
{
	struct saga_journal j = *w->place->journal;
	struct err e;

	if (open_supervisor_store(w, &e) == 0) {
		/* This process exits next, so the original journal is not used again. */
		j.store = w->store;
		evlog_set_tick(w->store, detach_after_lease, w);
		attempt_log_take_over(w->log);
		attempt_log_save(w->log, &j, LOG_SAVE_END);
		if (journal_end_attempt(&j, &w->end, &e) == 0) {
			attempt_log_save(w->log, &j, LOG_SAVE_LAST);
			return true;
		}
	}
	report_unrecorded_outcome(w, e.msg);
	return false;
}

void supervisor_set_step(struct supervisor *w, uint16_t step)
{
	const struct saga_step *st = &w->place->journal->saga->steps[step];

	w->seq = st->seq;
	w->end = (struct saga_record){.kind = SAGA_ENDED,
	                              .step = step,
	                              .phase = st->phase,
	                              .attempt = st->attempts[st->phase]};
}

/*
 * A job that polls a held lock must not use up a turn of its rate limit each time, so it first runs
 * `true` under its locks.  Returns false if the attempt has already ended.
 */
static bool probe_step_locks(struct supervisor *w)
{
	const struct saga_step_def *d = supervisor_step_def(w);

	if (!journal_is_job(w->place->journal) || d->rate_name == NULL || !saga_step_has_lock(d))
		return true;
	w->is_probe = true;
	supervisor_run_command(w);
	w->is_probe = false;
	if (w->end.why == SAGA_DEFERRED || w->end.why == SAGA_STOPPED)
		return false;
	supervisor_set_step(w, w->end.step);
	buf_clear(&w->output);
	buf_clear(&w->message);
	return true;
}

bool supervisor_run_attempt(struct supervisor *w)
{
	/*
	 * Commands inherit a copy of the attempt's lock, so that the next runner waits for them
	 * even if this process and its watchdog are killed.  The copy is placed above the
	 * descriptors that the command receives.
	 */
	const int inherited_lock = fcntl(w->lock_fd, F_DUPFD, CALL_OUT_FD + 1);
	struct step_guards guards = {0};
	bool is_lease_lost;

	if (inherited_lock < 0)
		err_sys(&w->setup_error, "pass on the lock of the attempt");
	if (probe_step_locks(w) && supervisor_pass_guards(w, &guards))
		saga_phase_command(supervisor_step_def(w), w->end.phase)->kind->start(w);
	/* The watchdog may have stopped the command, so even the exit status 0 proves nothing. */
	is_lease_lost = !saga_was_withheld(w->end.why) && proc_is_lease_lost(w->lease_fd);
	if (is_lease_lost)
		w->end.why = SAGA_LOST;
	supervisor_leave_guards(w, &guards);
	w->end.message = buf_span(&w->message);
	w->end.result = w->place->journal->worker != NULL
	                    ? saga_classify_job_end(w->place->journal->def, &w->end)
	                    : saga_classify_end(w->place->journal->def, &w->end);
	w->end.logged += attempt_log_total(w->log);
	w->end.output = buf_span(&w->output);
	w->end.printed = buf_span(&w->printed);
	file_close(&io_os, inherited_lock);
	if (is_lease_lost)
		report_unrecorded_outcome(w, "the saga's lock could not be renewed");
	return !is_lease_lost;
}

void supervisor_done(struct supervisor *w)
{
	close(w->lock_fd);
	close(w->context_fd);
	if (w->lease_fd != 0)
		close(w->lease_fd);
	buf_done(&w->output);
	buf_done(&w->printed);
	buf_done(&w->message);
}

/* The process exits after this function, so nothing is freed. */
int supervisor_main(void *arg)
{
	struct proc_spare_watchdog watchdog = {0};
	struct supervisor w = *(const struct supervisor *)arg;
	bool is_recorded;

	evlog_unmap_log(w.place->journal->store);
	/* The outcome is recorded without waiting for the watchdog to exit. */
	w.watchdog = &watchdog;
	is_recorded = supervisor_run_attempt(&w) && supervisor_write_outcome(&w);
	proc_spare_watchdog_close(&watchdog);
	return is_recorded ? 0 : SUPERVISOR_NOT_RECORDED;
}
