/* proc_orphans: finds the processes that a command has left running. */
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"
#include "os/proc/proc.h"
#include "os/proc/proc_group.h"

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

/* Lists our children that are leftovers, and returns true if it has reaped any child. */
static bool list_adopted_leftovers(struct proc *p)
{
	struct leftover_list *found = &p->leftovers.found;
	struct buf children = {0};
	struct err ignored;
	bool has_reaped = false;

	(void)file_read(AT_FDCWD, "/proc/thread-self/children", CHILDREN_MAX, &children, &ignored);
	for (struct span rest = buf_span(&children); rest.len > 0;) {
		const struct span word = span_cut(&rest, ' ');
		uint64_t number = 0;
		pid_t child;

		(void)text_get_u64(word.p, word.len, 1, INT32_MAX, &number, &ignored);
		child = (pid_t)number;
		if (child == 0 || (child == p->pid && !p->ended) || child == p->watchdog_pid)
			continue;
		if (found->count < LEFTOVER_LIST_MAX && leftover_includes(&p->leftovers, child) &&
		    !leftover_is_daemon(&p->leftovers, child) &&
		    (!p->spares_daemons || getsid(child) == p->leftovers.session))
			found->pid[found->count++] = child;
		else
			has_reaped |= waitpid(child, NULL, WNOHANG) > 0;
	}
	buf_done(&children);
	return has_reaped;
}

/* A search of all processes is slow, so it is needed only when the known leftovers have ended. */
static void list_distant_leftovers(struct proc *p)
{
	struct leftover_list *found = &p->leftovers.found;
	struct leftover_list next = {0};
	const struct proc_descendants all = proc_get_descendants(p);

	for (unsigned i = 0; i < found->count; i++)
		if (proc_is_alive(found->pid[i]) &&
		    !leftover_is_daemon(&p->leftovers, found->pid[i]))
			next.pid[next.count++] = found->pid[i];
	if (next.count == 0)
		proc_descendants_list(&all, &next);
	*found = next;
}

bool proc_find_leftovers(struct proc *p)
{
	struct leftovers *l = &p->leftovers;

	if (l->first == 0)
		return false;
	if (l->parent == getpid()) {
		/* A process that exits during the search leaves us children that are not listed. */
		l->found.count = 0;
		while (proc_has_children() && list_adopted_leftovers(p) && l->found.count == 0)
			;
	} else {
		list_distant_leftovers(p);
	}
	return l->found.count > 0;
}
