/* proc_orphans: finds the processes that a command has left running. */
#include <errno.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "base/text.h"
#include "os/file.h"
#include "os/proc/proc.h"

#define CHILDREN_MAX ((size_t)1 << 20) /* bytes of the list of pids */

int proc_adopt(struct err *e)
{
	return prctl(PR_SET_CHILD_SUBREAPER, 1) < 0
	           ? err_sys(e, "become the reaper of orphaned child processes")
	           : 0;
}

void proc_stop_adopting(void)
{
	prctl(PR_SET_CHILD_SUBREAPER, 0);
}

bool proc_has_children(void)
{
	return waitid(P_ALL, 0, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT) == 0;
}

/* Calls test() for each of our children, and returns the last child that passed, or 0. */
static pid_t test_children(bool (*test)(pid_t child, const struct proc *p), const struct proc *p)
{
	struct buf b = {0};
	struct err ignored;
	pid_t found = 0;

	if (file_read(AT_FDCWD, "/proc/thread-self/children", CHILDREN_MAX, &b, &ignored) < 0)
		return 0;
	for (struct span rest = buf_span(&b); rest.len > 0;) {
		const struct span word = span_cut(&rest, ' ');
		uint64_t pid = 0;

		if (text_get_u64(word.p, word.len, 1, INT32_MAX, &pid, &ignored) == 0 &&
		    test((pid_t)pid, p))
			found = (pid_t)pid;
	}
	buf_done(&b);
	return found;
}

static bool is_running_orphan(pid_t child, const struct proc *p)
{
	return child != p->pid && child != p->watchdog_pid && waitpid(child, NULL, WNOHANG) == 0 &&
	       leftover_counts(child, &p->leftovers);
}

pid_t proc_find_orphan(const struct proc *p)
{
	return test_children(is_running_orphan, p);
}

static bool is_foreign(pid_t child, const struct proc *p)
{
	(void)p;
	return kill(child, 0) < 0 && errno == EPERM && waitpid(child, NULL, WNOHANG) == 0;
}

bool proc_has_foreign_children(void)
{
	return test_children(is_foreign, NULL) != 0;
}
