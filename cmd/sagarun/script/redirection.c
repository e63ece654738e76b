/*
 * redirection: tells a verb's own input and output from those of the run or of an enclosing loop.
 *
 * A loop has read from its file before it calls a step, and its shell has its pipe as input.  dash
 * also keeps the pipe of a here-document, which therefore looks like that of a loop.  A parent that
 * is not a shell may never close its pipe, so a step that waited for its end would hang.
 */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "os/proc/proc_shell.h"
#include "os/wait.h"
#include "script/channel.h"
#include "script/script.h"

#define WRITER_START_MS 1000

static bool has_other_file(pid_t pid, int fd, const struct stat *ours)
{
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int)pid, fd);
	return stat(path, &st) == 0 && (st.st_ino != ours->st_ino || st.st_dev != ours->st_dev);
}

static bool has_other_input(pid_t pid, const struct stat *ours)
{
	return has_other_file(pid, STDIN_FILENO, ours);
}

/* A file or pipe that also receives standard error is a log, and not this verb's own output. */
bool own_output_is_possible(void)
{
	struct stat st;

	if (fstat(STDOUT_FILENO, &st) < 0 || !(S_ISREG(st.st_mode) || S_ISFIFO(st.st_mode)) ||
	    !has_other_file(channel_get_registry()->wrapper, STDOUT_FILENO, &st) ||
	    !has_other_file(getpid(), STDERR_FILENO, &st) || !proc_is_shell(getppid()))
		return false;
	/* dash redirects its own output to a command's file, so an empty file is the only sign. */
	return has_other_file(getppid(), STDOUT_FILENO, &st) ||
	       (S_ISREG(st.st_mode) && st.st_size == 0);
}

static bool is_own_input(struct stat *ret)
{
	bool is_own = false;

	if (!channel_has_registry() || fstat(STDIN_FILENO, ret) < 0)
		return false;
	if (S_ISREG(ret->st_mode))
		is_own = ret->st_size > 0 && lseek(STDIN_FILENO, 0, SEEK_CUR) == 0;
	else if (S_ISFIFO(ret->st_mode))
		is_own = has_other_input(getppid(), ret) && proc_is_shell(getppid());
	return is_own && has_other_input(channel_get_registry()->wrapper, ret);
}

bool own_input_exists(void)
{
	return is_own_input(&(struct stat){0});
}

bool own_input_is_possible(void)
{
	struct pollfd pipe = {.fd = STDIN_FILENO, .events = POLLIN};
	struct stat st;

	(void)wait_ready(&pipe, 1, 0, &(struct err){0});
	return pipe.revents != POLLHUP && fstat(STDIN_FILENO, &st) == 0 && S_ISFIFO(st.st_mode) &&
	       has_other_input(channel_get_registry()->wrapper, &st);
}

bool own_input_take(struct attempt_input *ret)
{
	struct stat st;
	struct err e;

	if (!is_own_input(&st))
		return false;
	if (S_ISREG(st.st_mode)) {
		ret->fd = file_open(&io_os, AT_FDCWD, "/proc/self/fd/0", O_RDONLY, 0, &e);
		return ret->fd >= 0;
	}
	/* Steps run one at a time, so an earlier step of the pipeline has to get the lock first. */
	while (wait_readable(STDIN_FILENO, wait_deadline_ms(WRITER_START_MS), &e) == 0 &&
	       channel_has_callers())
		;
	channel_reserve_pipe(&st);
	if (watched_pipe_open(&ret->pipe, &e) < 0)
		tool_fail(&e);
	ret->is_pipe = true;
	ret->fd = ret->pipe.fd;
	return true;
}

void own_input_finish(struct attempt_input *input, bool drains)
{
	char discarded[65536];

	if (!input->is_pipe)
		return;
	while (drains && wait_read(input->fd, discarded, sizeof(discarded)) > 0)
		;
	watched_pipe_close(&input->pipe);
}
