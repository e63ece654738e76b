#include "os/proc/proc_stat.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "os/wait.h"

void proc_stat_read(const char *pid, char ret[PROC_STAT_MAX])
{
	char path[32 + sizeof("/proc//stat")];
	ssize_t n;
	int fd;

	ret[0] = '\0';
	snprintf(path, sizeof(path), "/proc/%.20s/stat", pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	n = wait_read(fd, ret, PROC_STAT_MAX - 1);
	close(fd);
	ret[n > 0 ? n : 0] = '\0';
}

void proc_stat_read_pid(pid_t pid, char ret[PROC_STAT_MAX])
{
	char number[16];

	snprintf(number, sizeof(number), "%d", (int)pid);
	proc_stat_read(number, ret);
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

const char *proc_stat_label(pid_t pid, char ret[PROC_LABEL_SIZE])
{
	char stat[PROC_STAT_MAX];
	const char *end;

	proc_stat_read_pid(pid, stat);
	end = strrchr(stat, ')');
	if (end == NULL ||
	    snprintf(ret, PROC_LABEL_SIZE, "process %.*s", (int)(end + 1 - stat), stat) < 0)
		snprintf(ret, PROC_LABEL_SIZE, "process %d", (int)pid);
	return ret;
}
