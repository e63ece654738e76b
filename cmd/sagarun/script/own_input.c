/*
 * own_input: tells a verb's own standard input from that of the run or of an enclosing loop.
 *
 * A loop has read from its file before it calls a step, and its shell has its pipe as input.  dash
 * also keeps the pipe of a here-document, which therefore looks like that of a loop.  A parent that
 * is not a shell may never close its pipe, so a step that waited for its end would hang.
 */
#include <fcntl.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "os/proc/proc_shell.h"
#include "os/wait.h"
#include "script/channel.h"
#include "script/script.h"

#define OWN_INPUT       "/proc/self/fd/0"
#define WRITER_START_MS 1000

static bool has_other_input(pid_t pid, const struct stat *ours)
{
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/fd/0", (int)pid);
	return stat(path, &st) == 0 && (st.st_ino != ours->st_ino || st.st_dev != ours->st_dev);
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

bool own_input_take(struct attempt_input *ret)
{
	struct err ignored;
	struct stat st;

	if (!is_own_input(&st))
		return false;
	ret->is_pipe = S_ISFIFO(st.st_mode);
	ret->fd = ret->is_pipe ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)
	                       : file_open(&io_os, AT_FDCWD, OWN_INPUT, O_RDONLY, 0, &ignored);
	if (!ret->is_pipe)
		return ret->fd >= 0;
	/* Steps run one at a time, so an earlier step of the pipeline has to get the lock first. */
	while (wait_readable(STDIN_FILENO, wait_deadline_ms(WRITER_START_MS), &ignored) == 0 &&
	       channel_has_callers())
		;
	channel_reserve_pipe(&st);
	(void)ioctl(STDIN_FILENO, FIONREAD, &ret->size);
	ret->watch = inotify_init1(IN_CLOEXEC);
	if (inotify_add_watch(ret->watch, OWN_INPUT, IN_ACCESS | IN_ONESHOT) < 0)
		file_close_and_clear(&ret->watch);
	return true;
}
