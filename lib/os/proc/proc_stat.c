#include "os/proc/proc_stat.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/span.h"
#include "os/proc/proc_fs.h"
#include "os/wait.h"

void proc_stat_read(pid_t pid, char ret[PROC_STAT_MAX])
{
	const int fd = open(proc_path(pid, "stat").text, O_RDONLY | O_CLOEXEC);
	ssize_t n;

	ret[0] = '\0';
	if (fd < 0)
		return;
	n = wait_read(fd, ret, PROC_STAT_MAX - 1);
	close(fd);
	ret[n > 0 ? n : 0] = '\0';
}

const char *proc_stat_field(const char *stat, int n)
{
	const char *p =
	    strrchr(stat, ')'); /* the end of field 2, a name that may contain any character */

	for (; p != NULL && n > 2; n--)
		if ((p = strchr(p, ' ')) != NULL)
			p++;
	return p != NULL ? p : "";
}

uint64_t proc_stat_number(const char *stat, enum proc_stat_index n)
{
	return strtoull(proc_stat_field(stat, (int)n), NULL, 10);
}

uint64_t proc_stat_read_number(pid_t pid, enum proc_stat_index n)
{
	char stat[PROC_STAT_MAX];

	proc_stat_read(pid, stat);
	return proc_stat_number(stat, n);
}

char proc_state(pid_t pid)
{
	char stat[PROC_STAT_MAX];

	proc_stat_read(pid, stat);
	return *proc_stat_field(stat, PROC_STAT_STATE);
}

pid_t proc_parent(pid_t pid)
{
	return (pid_t)proc_stat_read_number(pid, PROC_STAT_PARENT);
}

bool proc_descends_from(pid_t pid, pid_t ancestor)
{
	/* Pids can be reused during the walk, so the chain could form a loop. */
	const int depth_max = 4096;

	for (int i = 0; i < depth_max && pid > 1 && pid != ancestor; i++)
		pid = proc_parent(pid);
	return pid == ancestor;
}

bool proc_has_name(pid_t pid, const char *name)
{
	char stat[PROC_STAT_MAX];
	struct span rest;

	proc_stat_read(pid, stat);
	rest = span_str(stat);
	(void)span_cut(&rest, '(');
	return span_take_prefix(&rest, name) && rest.p == strrchr(stat, ')');
}

bool proc_ignores(pid_t pid, int signal)
{
	return (proc_stat_read_number(pid, PROC_STAT_IGNORED) >> (signal - 1) & 1) != 0;
}

bool proc_fd_is_null(pid_t pid, int fd)
{
	char target[sizeof("/dev/null")] = "";

	return readlink(proc_fd_path(pid, fd).text, target, sizeof(target)) == sizeof(target) - 1 &&
	       strcmp(target, "/dev/null") == 0;
}

const char *proc_stat_label(pid_t pid, char ret[PROC_LABEL_SIZE])
{
	char stat[PROC_STAT_MAX];
	const char *end;

	proc_stat_read(pid, stat);
	end = strrchr(stat, ')');
	if (end == NULL ||
	    snprintf(ret, PROC_LABEL_SIZE, "process %.*s", (int)(end + 1 - stat), stat) < 0)
		snprintf(ret, PROC_LABEL_SIZE, "process %d", (int)pid);
	return ret;
}
