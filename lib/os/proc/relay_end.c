/* relay_end: the output that is left when the command has ended, or that comes later. */
#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/count.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/detached.h"
#include "os/proc/proc_fs.h"
#include "os/proc/relay_impl.h"
#include "os/wait.h"

/* Waits once.  Returns a signal that asks us to end, 0 to go on, or -1 if waiting has failed. */
static int wait_once(struct relay *r, const struct sig *sig, int64_t deadline_ns)
{
	struct pollfd fds[1 + RELAY_FDS_MAX] = {
	    {.fd = sig != NULL ? sig->fd : -1, .events = POLLIN}};
	struct err ignored;

	if (wait_ready(fds, 1 + relay_poll_fds(r, fds + 1), deadline_ns, &ignored) < 0)
		return -1;
	relay_serve(r, fds + 1);
	return fds[0].revents != 0 ? sig_next_termination(sig) : 0;
}

static bool has_writers(const struct relay *r)
{
	return r->stream[RELAY_OUT].from >= 0 || r->stream[RELAY_ERR].from >= 0;
}

bool relay_has_pending(const struct relay *r)
{
	return relay_pending(&r->stream[RELAY_OUT]) + relay_pending(&r->stream[RELAY_ERR]) > 0;
}

/*
 * Reads the output that is in the pipe after the command has exited.  The amount is determined
 * first, because a leftover process could write forever.  One extra read detects end of file if no
 * writer remains.
 */
static void read_remainder(struct relay *r, struct relay_stream *s)
{
	int left = 0;
	size_t n = 1;

	if (s->from >= 0 && ioctl(s->from, FIONREAD, &left) < 0)
		left = 0;
	for (; s->from >= 0 && left >= 0 && n > 0; left -= (int)n)
		n = relay_read(r, s);
}

int relay_collect(struct relay *r, const struct sig *sig, int64_t deadline_ns)
{
	int signal = 0;

	if (!r->is_open)
		return 0;
	for (size_t i = 0; i < RELAY_STREAMS; i++) {
		file_close_and_clear(&r->stream[i].writer);
		read_remainder(r, &r->stream[i]);
	}
	while (signal == 0 && has_writers(r) && clock_mono_ns() < deadline_ns)
		signal = wait_once(r, sig, deadline_ns);
	return signal > 0 ? signal : 0;
}

/*
 * Returns true if output for a regular file is pending.  Our caller may read that file as soon as
 * we exit, so it has to be complete by then.
 */
static bool has_pending_file(const struct relay *r)
{
	for (size_t i = 0; i < RELAY_STREAMS; i++)
		if (r->stream[i].target == RELAY_TO_FILE && relay_pending(&r->stream[i]) > 0)
			return true;
	return false;
}

int relay_flush(struct relay *r, const struct sig *sig, int64_t deadline_ns)
{
	int signal = 0;

	r->is_released = r->is_flushing = true;
	relay_fail_closed(r);
	while (signal == 0 && relay_has_pending(r) &&
	       (clock_mono_ns() < deadline_ns || has_pending_file(r)))
		signal = wait_once(r, sig, deadline_ns);
	r->is_flushing = false;
	return signal > 0 ? signal : 0;
}

/* Unlike stat(2), reading the links cannot hang on an unreachable file server. */
pid_t relay_find_writer(const struct relay_stream *s)
{
	char own[32], other[32];
	pid_t pid = 0;
	glob_t links;
	const ssize_t len = readlink(proc_own_fd_path(s->from).text, own, sizeof(own));

	if (len < 0 || glob("/proc/[0-9]*/fd/[12]", 0, NULL, &links) != 0)
		return 0;
	for (size_t i = 0; pid == 0 && i < links.gl_pathc; i++)
		if (readlink(links.gl_pathv[i], other, sizeof(other)) == len &&
		    memcmp(own, other, (size_t)len) == 0)
			pid = (pid_t)strtol(links.gl_pathv[i] + strlen("/proc/"), NULL, 10);
	globfree(&links);
	return pid;
}

void relay_discard(struct relay *r)
{
	for (size_t i = 0; i < RELAY_STREAMS; i++)
		if (r->stream[i].mode == RELAY_HOLD && r->overflow.code == 0)
			r->stream[i].to = -1;
}

/* ---- The forwarding process. */

void relay_warn(struct relay *r, const struct err *e)
{
	int fd;

	if (r->warn == NULL)
		return;
	fd = r->stderr_path > 0 ? proc_reopen(r->stderr_path, O_WRONLY | O_NONBLOCK) : -1;
	if (fd >= 0) {
		(void)dup2(fd, STDERR_FILENO);
		close(fd);
	}
	r->warn(r, e);
	if (fd >= 0)
		(void)detached_drop_stream(STDERR_FILENO);
}

static bool is_needed(const struct relay *r, int fd)
{
	if (fd == r->callback_fd && fd > 0)
		return true;
	for (const struct relay_stream *s = r->stream; s < r->stream + RELAY_STREAMS; s++)
		if (s->to == fd && (s->from >= 0 || relay_pending(s) > 0))
			return true;
	return false;
}

/*
 * Returns true if the forwarder should keep stderr open for warnings.  That is harmless for a file
 * or terminal, but the reader of a pipe would wait for us.  For a pipe we keep only an O_PATH
 * descriptor, which does not count as a writer and can be reopened.
 */
static bool keeps_stderr(struct relay *r)
{
	const enum relay_target target = relay_target_of(STDERR_FILENO);

	if (r->warn == NULL)
		return false;
	if (target == RELAY_TO_PIPE)
		r->stderr_path = proc_reopen(STDERR_FILENO, O_PATH);
	return target == RELAY_TO_FILE || target == RELAY_TO_TERMINAL;
}

/* A reader such as $(...) waits for all writers of its pipe, so unused streams are closed. */
static void drop_unneeded(struct relay *r, int *fds, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (fds[i] < 0 || is_needed(r, fds[i]))
			continue;
		if (fds[i] != STDERR_FILENO || !keeps_stderr(r))
			(void)detached_drop_stream(fds[i]);
		fds[i] = -1;
	}
}

/*
 * Runs the forwarding process.  It forks a second time, so that a long-lived wrapper does not have
 * to reap it.
 */
static int forward_rest(void *arg)
{
	struct relay *r = arg;
	int targets[] = {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO, -1, -1};

	if (fork() > 0)
		return 0;
	(void)!chdir("/");
	sig_survive_file_limit();
	r->is_forwarder = true;
	prctl(PR_SET_NAME, "shoal-output");
	r->outer = NULL;
	r->reader_grace_ms = r->reader_grace_ms < 0 ? -1 : 0;
	for (size_t i = 0; i < RELAY_STREAMS; i++) {
		struct relay_stream *s = &r->stream[i];

		if (s->mode == RELAY_KEEP || s->mode == RELAY_HOLD)
			s->mode = RELAY_PASS;
		if (s->mode != RELAY_OFF && s->to > STDERR_FILENO)
			targets[3 + i] = s->to;
		s->lock.is_held = false; /* Locks are not inherited. */
	}
	relay_fail_closed(r);
	do
		drop_unneeded(r, targets, COUNT(targets));
	while ((has_writers(r) || relay_has_pending(r)) && wait_once(r, NULL, WAIT_FOREVER) == 0);
	return 0;
}

static void start_forwarder(struct relay *r)
{
	int keep[1 + 3 * RELAY_STREAMS] = {r->callback_fd};
	struct detached_spec spec = {.run = forward_rest, .arg = r, .keep = keep, .keep_count = 1};
	struct detached child;
	struct err ignored;

	for (const struct relay_stream *s = r->stream; s < r->stream + RELAY_STREAMS; s++) {
		if (s->mode == RELAY_OFF)
			continue;
		keep[spec.keep_count++] = s->from;
		keep[spec.keep_count++] = s->to;
		keep[spec.keep_count++] = s->kept.has_file ? s->kept.fd : -1;
	}
	if (detached_fork(&child, &spec, &ignored) == 0)
		(void)detached_wait(&child);
	else /* The output that was read is then written here, however long that takes. */
		(void)relay_flush(r, NULL, WAIT_FOREVER);
}

void relay_close(struct relay *r)
{
	if (!r->is_open)
		return;
	(void)relay_collect(r, NULL, 0);
	for (struct relay_stream *s = r->stream; s < r->stream + RELAY_STREAMS; s++)
		if (s->kept_sent == s->kept.size || s->to < 0) {
			spool_done(&s->kept);
			s->kept_sent = 0;
		}
	if (has_writers(r) || relay_has_pending(r))
		start_forwarder(r);
	for (struct relay_stream *s = r->stream; s < r->stream + RELAY_STREAMS; s++) {
		pipe_lock_release(&s->lock, s->to);
		file_close_and_clear(&s->from);
		spool_done(&s->kept);
		buf_done(&s->line);
		buf_done(&s->queue);
		s->to = -1;
	}
	r->is_open = false;
}
