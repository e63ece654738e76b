/* proc_orphans: finds the processes that a command has left running. */
#include <errno.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "base/text.h"
#include "os/file.h"
#include "os/proc/proc.h"
#include "os/proc/proc_stat.h"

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
static pid_t test_children(bool (*test)(pid_t child, void *arg), void *arg)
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
		    test((pid_t)pid, arg))
			found = (pid_t)pid;
	}
	buf_done(&b);
	return found;
}

struct orphan_search {
	const struct proc *proc;
	const struct leftover_rule *rule;
	struct buf *labels;
	bool has_reaped;
};

static bool is_running_orphan(pid_t child, void *arg)
{
	struct orphan_search *search = arg;
	char label[PROC_LABEL_SIZE];
	pid_t reaped;

	if (child == search->proc->pid || child == search->proc->watchdog_pid)
		return false;
	reaped = waitpid(child, NULL, WNOHANG);
	search->has_reaped |= reaped > 0;
	if (reaped != 0 || !leftover_counts(child, search->rule))
		return false;
	if (search->labels != NULL)
		buf_printf(search->labels, "%s%s", search->labels->len > 0 ? ", " : "",
		           proc_stat_label(child, label));
	return true;
}

pid_t proc_list_orphans(const struct proc *p, const struct leftover_rule *rule, struct buf *labels)
{
	struct orphan_search search = {.proc = p, .rule = rule, .labels = labels};
	pid_t orphan = 0;

	/* A process that exits during the search leaves us children that were not in the list. */
	do {
		search.has_reaped = false;
		orphan = test_children(is_running_orphan, &search);
	} while (orphan == 0 && search.has_reaped);
	return orphan;
}

pid_t proc_find_orphan(const struct proc *p)
{
	return proc_list_orphans(p, &p->leftovers, NULL);
}

static bool is_foreign(pid_t child, void *arg)
{
	(void)arg;
	return kill(child, 0) < 0 && errno == EPERM && waitpid(child, NULL, WNOHANG) == 0;
}

bool proc_has_foreign_children(void)
{
	return test_children(is_foreign, NULL) != 0;
}
