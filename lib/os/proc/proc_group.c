#include "os/proc/proc_group.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "os/proc/proc_stat.h"

/* The process group of a running process, or -1.  A group of an outer namespace is 0. */
static pid_t group_of(const char *pid)
{
	char stat[PROC_STAT_MAX];
	const char *state, *group;
	struct err ignored;
	uint64_t ret;

	proc_stat_read(pid, stat);
	state = proc_stat_field(stat, 3);
	group = proc_stat_field(stat, 5);
	if (*state == 'Z' || *state == 'X' ||
	    text_get_u64(group, strcspn(group, " "), 0, INT32_MAX, &ret, &ignored) < 0)
		return -1;
	return (pid_t)ret;
}

bool proc_is_alive(pid_t pid)
{
	char text[16];

	if (kill(pid, 0) < 0 && errno == ESRCH)
		return false;
	if (access("/proc/self/stat", R_OK) < 0)
		return true;
	snprintf(text, sizeof(text), "%d", (int)pid);
	return group_of(text) >= 0;
}

bool proc_group_is_alive(pid_t group)
{
	const struct dirent *d;
	bool runs = false;
	DIR *dir;

	if (kill(-group, 0) < 0 && errno == ESRCH)
		return false;
	dir = opendir("/proc");
	if (dir == NULL)
		return true;
	while (!runs && (d = readdir(dir)) != NULL)
		runs = d->d_name[0] >= '1' && d->d_name[0] <= '9' && group_of(d->d_name) == group;
	closedir(dir);
	return runs;
}
