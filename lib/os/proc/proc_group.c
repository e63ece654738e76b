#include "os/proc/proc_group.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "os/proc/proc_fs.h"
#include "os/proc/proc_stat.h"

/* Returns the process group of a running process, or -1.  A group of an outer namespace is 0. */
static pid_t group_of(pid_t pid)
{
	char stat[PROC_STAT_MAX];
	char state;

	proc_stat_read(pid, stat);
	state = *proc_stat_field(stat, PROC_STAT_STATE);
	if (state == '\0' || state == 'Z' || state == 'X')
		return -1;
	return (pid_t)proc_stat_number(stat, PROC_STAT_GROUP);
}

bool proc_is_alive(pid_t pid)
{
	if (kill(pid, 0) < 0 && errno == ESRCH)
		return false;
	if (access("/proc/self/stat", R_OK) < 0)
		return true;
	return group_of(pid) >= 0;
}

bool proc_group_is_alive(pid_t group)
{
	struct proc_scan pids;
	bool runs = false;

	if (kill(-group, 0) < 0 && errno == ESRCH)
		return false;
	pids = proc_scan_open("/proc");
	if (pids.stream == NULL)
		return true;
	/* getpgid() is much cheaper than reading the status of every process on the host. */
	while (!runs && proc_scan_next(&pids))
		runs = getpgid(pids.number) == group && group_of(pids.number) == group;
	proc_scan_close(&pids);
	return runs;
}
