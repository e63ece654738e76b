#include "os/proc/proc_descendants.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "os/proc/proc_fs.h"
#include "os/proc/proc_group.h"
#include "os/proc/proc_stat.h"
#include "os/proc/sig.h"
#include "os/wait.h"

#define CHUNK        16384
#define EXEC_RETRIES 100 /* Attempts, 1 ms apart, to read an environment during execve(2). */

/*
 * Searches the environment of a process for the mark.  Returns 1 if it is found, 0 if not, or -1 if
 * the environment reads as empty.
 */
static int find_mark(pid_t pid, const char *mark)
{
	char bytes[PROC_MARK_MAX + CHUNK];
	size_t mark_len = strlen(mark);
	size_t kept = 0; /* the end of the previous chunk, where a mark may begin */
	int found = -1;
	ssize_t n;
	const int fd = open(proc_path(pid, "environ").text, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return false;
	while (found <= 0 && (n = wait_read(fd, bytes + kept, CHUNK)) > 0) {
		size_t len = kept + (size_t)n;

		found = memmem(bytes, len, mark, mark_len) != NULL;
		kept = len < mark_len ? len : mark_len - 1;
		memmove(bytes, bytes + len - kept, kept);
	}
	close(fd);
	return found;
}

/*
 * Returns true if the process really has an empty environment: its exec is complete (startcode,
 * field 26, is set last), and env_start equals env_end.
 */
static bool has_empty_environ(pid_t pid)
{
	char stat[PROC_STAT_MAX];
	const char *start, *end;
	size_t len;

	proc_stat_read(pid, stat);
	start = proc_stat_field(stat, 50);
	end = proc_stat_field(stat, 51);
	len = strcspn(start, " ") + 1;
	return *proc_stat_field(stat, 26) != '0' && strncmp(start, end, len) == 0;
}

/* Returns true if the process has an executable, which zombies and kernel threads do not. */
static bool has_program(pid_t pid)
{
	char to[1];

	return readlink(proc_path(pid, "exe").text, to, sizeof(to)) > 0;
}

/*
 * Returns true if the environment of the process contains the mark.  The environment reads as empty
 * during execve(2), so this retries in that case.
 */
static bool is_marked(pid_t pid, const char *mark)
{
	int found = find_mark(pid, mark);

	for (int i = 0;
	     i < EXEC_RETRIES && found < 0 && has_program(pid) && !has_empty_environ(pid); i++) {
		wait_pause(wait_deadline_ms(1));
		found = find_mark(pid, mark);
	}
	return found > 0;
}

static bool is_below_adopter(const struct proc_descendants *r, pid_t pid)
{
	return r->adopter != 0 && pid != r->adopter && pid != r->watchdog &&
	       proc_descends_from(pid, r->adopter) && proc_is_alive(pid);
}

/* Returns true if the process is a descendant by any of the means that *r has. */
static bool is_tracked(const struct proc_descendants *r, const struct buf *members, pid_t pid)
{
	return cgroup_has(members, pid) || is_below_adopter(r, pid) ||
	       (r->leftovers != NULL && pid != r->watchdog &&
	        leftover_includes(r->leftovers, pid)) ||
	       (r->subshells != NULL && proc_subshells_include(r->subshells, pid)) ||
	       (r->mark != NULL ? is_marked(pid, r->mark) : r->accepts != NULL);
}

static bool is_excluded(const struct proc_descendants *r, pid_t pid)
{
	return (r->accepts != NULL && !r->accepts(pid, r->arg)) ||
	       (r->leftovers != NULL && leftover_is_daemon(r->leftovers, pid));
}

static bool takes_whole_cgroup(const struct proc_descendants *r)
{
	return r->cgroup != NULL && r->accepts == NULL &&
	       (r->leftovers == NULL || !r->leftovers->spares_daemons);
}

/* ---- Commands of inner wrappers. */

static bool has_watchdog(pid_t parent)
{
	struct proc_scan pids = proc_scan_open("/proc");
	char stat[PROC_STAT_MAX];
	bool found = false;

	while (!found && proc_scan_next(&pids)) {
		proc_stat_read(pids.number, stat);
		found = strstr(stat, " (" LEFTOVER_HELPER_NAME ") ") != NULL &&
		        (pid_t)proc_stat_number(stat, PROC_STAT_PARENT) == parent;
	}
	proc_scan_close(&pids);
	return found;
}

/*
 * Returns true if the process group is the command of a nested wrapper, which will forward the
 * signal itself.  This avoids a second signal, which makes many programs skip their cleanup.  A
 * wrapper is recognized because it has a watchdog and, unlike the parent of a worker, blocks WINCH
 * in order to forward it.  The supervisor of a job counts without a watchdog (proc_standby.h).
 */
static bool is_forwarded_to(const struct proc_descendants *r, pid_t group, int signal)
{
	const unsigned long long forwarded = 1ULL << (signal - 1) | 1ULL << (SIGWINCH - 1);
	char stat[PROC_STAT_MAX];
	const pid_t wrapper = proc_parent(group);

	if (wrapper <= 0 || getpgid(wrapper) == group)
		return false;
	proc_stat_read(wrapper, stat);
	return (proc_stat_number(stat, PROC_STAT_BLOCKED) & forwarded) == forwarded &&
	       r->mark != NULL && is_marked(wrapper, r->mark) && kill(wrapper, 0) == 0 &&
	       (!r->is_one_session || getsid(wrapper) == r->session) &&
	       (strstr(stat, " (shoal-step) ") != NULL || has_watchdog(wrapper));
}

/* ---- Signalling. */

/*
 * Signals the descendants that a signal to the command's pid or process group does not reach, and
 * returns the last of them, or 0.  Signal 0 only searches.  `list` may be NULL.
 */
static pid_t signal_others(const struct proc_descendants *r, int signal, struct leftover_list *list)
{
	struct proc_scan pids =
	    r->mark != NULL || r->cgroup != NULL || r->leftovers != NULL || r->accepts != NULL
		? proc_scan_open("/proc")
		: (struct proc_scan){0};
	const bool is_stop_request =
	    signal > 0 && (sig_is_termination(signal) || signal == SIGUSR1 || signal == SIGUSR2);
	/* Skipping older processes saves most of the work on a busy host. */
	const uint64_t first_tick =
	    r->adopter != 0 ? proc_stat_read_number(r->adopter, PROC_STAT_START) : 0;
	struct buf members = {0};
	pid_t last = 0, last_group = 0;
	bool is_forwarded = false;

	if (r->cgroup != NULL)
		cgroup_members(r->cgroup, &members);

	assert(r->mark == NULL || strlen(r->mark) <= PROC_MARK_MAX);
	while (proc_scan_next(&pids)) {
		const pid_t pid = pids.number;

		if (pid == r->pid || (r->own_group && getpgid(pid) == r->pid) ||
		    (first_tick != 0 && proc_stat_read_number(pid, PROC_STAT_START) < first_tick) ||
		    (r->is_one_session && getsid(pid) != r->session) ||
		    !is_tracked(r, &members, pid) || is_excluded(r, pid))
			continue;
		if (is_stop_request && getpgid(pid) != last_group) {
			last_group = getpgid(pid);
			is_forwarded = is_forwarded_to(r, last_group, signal);
		}
		if (is_forwarded ||
		    (kill(pid, proc_subshells_signal(r->subshells, pid, signal)) < 0 &&
		     errno == ESRCH))
			continue;
		last = pid;
		if (list != NULL && list->count < LEFTOVER_LIST_MAX)
			list->pid[list->count++] = last;
	}
	proc_scan_close(&pids);
	buf_done(&members);
	return last;
}

void proc_descendants_signal(const struct proc_descendants *r, int signal)
{
	if (r->pidfd > 0)
		(void)syscall(SYS_pidfd_send_signal, r->pidfd,
		              proc_subshells_signal(r->subshells, r->pid, signal), NULL, 0);
	else if (r->pid > 0)
		kill(r->own_group ? -r->pid : r->pid, signal);
	(void)signal_others(r, signal, NULL);
	if (signal == SIGKILL && takes_whole_cgroup(r))
		cgroup_kill(r->cgroup);
}

bool proc_descendants_alive(const struct proc_descendants *r)
{
	struct err ignored;

	if (r->pidfd > 0 && wait_readable(r->pidfd, 0, &ignored) == 0)
		return true;
	if (r->pidfd <= 0 && r->pid > 0 &&
	    (r->own_group ? proc_group_is_alive(r->pid) : proc_is_alive(r->pid)))
		return true;
	if (takes_whole_cgroup(r) && cgroup_is_populated(r->cgroup))
		return true;
	return proc_descendants_find(r) > 0;
}

pid_t proc_descendants_find(const struct proc_descendants *r)
{
	return signal_others(r, 0, NULL);
}

void proc_descendants_list(const struct proc_descendants *r, struct leftover_list *ret)
{
	(void)signal_others(r, 0, ret);
}
