#include "os/proc/leftover.h"

#include <errno.h>
#include <linux/kcmp.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "os/proc/proc_fs.h"
#include "os/proc/proc_stat.h"

/* Pids can be reused during a walk through the parents, so the chain could form a loop. */
#define DEPTH_MAX 4096

void leftover_set_stderr(struct leftovers *l, int fd)
{
	struct stat st = {0};

	(void)fstat(fd, &st);
	l->stderr_device = st.st_dev;
	l->stderr_inode = st.st_ino;
	l->is_stderr_null = S_ISCHR(st.st_mode) && st.st_rdev == makedev(1, 3);
}

/*
 * Daemons open /dev/null, and cron jobs often inherit it, so there the open file has to be the
 * same. A process that we may not inspect, such as gpg-agent, has not kept our standard error.
 */
bool leftover_is_detached(const struct leftovers *l, pid_t pid)
{
	struct stat st;

	if (getsid(pid) == l->session)
		return false;
	if (stat(proc_fd_path(pid, STDERR_FILENO).text, &st) < 0 || st.st_dev != l->stderr_device ||
	    st.st_ino != l->stderr_inode)
		return true;
	return l->is_stderr_null &&
	       syscall(SYS_kcmp, getpid(), pid, KCMP_FILE, STDERR_FILENO, STDERR_FILENO) != 0;
}

bool leftover_is_daemon(const struct leftovers *l, pid_t pid)
{
	return l->spares_daemons && leftover_is_detached(l, pid);
}

/*
 * Recognizes an orphan that we could not adopt by the command's process group.  Other scripts can
 * share that group, unless the command leads it.  The group then decides only for a process whose
 * mark we may not read, such as sudo.
 */
static bool is_orphan_in_group(const struct leftovers *l, pid_t pid, pid_t parent)
{
	struct stat st;

	if (l->parent == getpid() || pid == l->group || getpgid(pid) != l->group ||
	    getsid(pid) != l->session || getpgid(parent) == l->group)
		return false;
	return l->group == l->first ||
	       (stat(proc_fd_path(pid, STDERR_FILENO).text, &st) < 0 && errno == EACCES);
}

static bool is_known(const struct leftovers *l, pid_t pid)
{
	for (unsigned i = 0; i < l->found.count; i++)
		if (l->found.pid[i] == pid)
			return true;
	return false;
}

bool leftover_includes(const struct leftovers *l, pid_t pid)
{
	for (int i = 0; i < DEPTH_MAX && pid > 1 && pid != l->spared && pid != getpid(); i++) {
		char stat[PROC_STAT_MAX];
		uint64_t tick;
		pid_t parent;

		proc_stat_read(pid, stat);
		tick = proc_stat_number(stat, PROC_STAT_START);
		parent = (pid_t)proc_stat_number(stat, PROC_STAT_PARENT);
		if (tick < l->first_tick || (tick == l->first_tick && pid < l->first) ||
		    *proc_stat_field(stat, PROC_STAT_STATE) == 'Z' ||
		    strstr(stat, " (" LEFTOVER_HELPER_NAME ") ") != NULL)
			return false;
		if ((parent != 0 && parent == l->parent) || is_known(l, pid) ||
		    is_orphan_in_group(l, pid, parent))
			return true;
		pid = parent;
	}
	return false;
}
