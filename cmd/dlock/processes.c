/*
 * processes: finds the processes of a holder on this machine.
 *
 * Any user of a store can write the pid and the owner of a holder, and root may act on them.  They
 * are therefore only hints, and the kernel has to confirm them before a process gets a signal.
 */
#include "processes.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "dlock/dir/file_impl.h"
#include "holder.h"
#include "os/clock.h"
#include "os/proc/leftover_query.h"
#include "os/proc/lock_holder.h"
#include "os/proc/proc_descendants.h"
#include "os/proc/proc_fs.h"
#include "os/proc/proc_stat.h"
#include "os/wait.h"

#define HELD_PREFIX   "DLOCK_HELD="
#define KILL_AFTER_MS 5000

/*
 * Returns true if a command-line argument contains the lock name: as the whole argument, as an item
 * of a comma-separated list, or as the value of --lock=.
 */
static bool argument_has_name(const char *argument, const char *name)
{
	const size_t len = strlen(name);

	for (const char *p = argument; len > 0 && (p = strstr(p, name)) != NULL; p++)
		if ((p == argument || p[-1] == ',' || p[-1] == '=') &&
		    (p[len] == '\0' || p[len] == ','))
			return true;
	return false;
}

/* The search starts after the name of the program. */
bool is_dlock_for_name(const char *name, pid_t pid)
{
	struct buf text = {0};
	bool found = false;

	(void)proc_read_file(pid, "cmdline", &text);
	for (const char *word = NULL; !found && span_next_name(buf_span(&text), &word);)
		found = word != text.data && argument_has_name(word, name);
	buf_done(&text);
	return found && proc_has_name(pid, "dlock");
}

bool is_dlock_of(const struct lock_query *query, const char *name, pid_t pid)
{
	if (query->target.url.scheme != URL_FILE)
		return is_dlock_for_name(name, pid);
	return proc_has_name(pid, "dlock") && lock_is_held_by(pid, query->lock->fd, LOCK_BYTE);
}

/* ---- Processes whose dlock has died */

struct orphans {
	const char *owner;
	int lock_fd;
	uid_t user; /* The user that owns the lock file. */
	bool is_exclusive;
};

static bool runs_under_owner(pid_t pid, const char *owner)
{
	struct buf text = {0};
	bool found = false;

	(void)proc_read_file(pid, "environ", &text);
	for (const char *variable = NULL; !found && span_next_name(buf_span(&text), &variable);)
		found = strncmp(variable, HELD_PREFIX, strlen(HELD_PREFIX)) == 0 &&
		        holder_is_listed(owner, variable + strlen(HELD_PREFIX));
	buf_done(&text);
	return found;
}

static bool is_holding_orphan(pid_t pid, const void *arg)
{
	const struct orphans *orphans = arg;

	return runs_under_owner(pid, orphans->owner) &&
	       lock_is_held_by(pid, orphans->lock_fd, LOCK_BYTE);
}

/*
 * Returns true if a process belongs to the dead holder.  A process of a user other than the lock
 * file's owner counts only if it holds the lock, as a process of root can in a user's store.
 */
static bool is_orphan(pid_t pid, const void *arg)
{
	const struct orphans *orphans = arg;
	struct stat st;

	if (stat(proc_path(pid, "").text, &st) == 0 && st.st_uid == orphans->user)
		return runs_under_owner(pid, orphans->owner);
	return is_holding_orphan(pid, arg);
}

static bool is_holding_keeper(pid_t pid, const void *arg)
{
	const struct orphans *orphans = arg;

	return proc_has_name(pid, LEFTOVER_HELPER_NAME) &&
	       lock_is_held_by(pid, orphans->lock_fd, LOCK_BYTE);
}

void terminate_orphans(const struct lock_query *query, const char *owner)
{
	struct orphans orphans = {.owner = owner, .lock_fd = query->lock->fd};
	struct proc_descendants processes = {
	    .mark = owner, .accepts = is_holding_orphan, .arg = &orphans};
	const struct proc_descendants keepers = {.accepts = is_holding_keeper, .arg = &orphans};
	const int64_t kill_ns = wait_deadline_ms(KILL_AFTER_MS);
	struct stat st;

	/* A keeper stops the leftovers itself, and spares the daemons. */
	if (leftover_query(owner, &(struct leftover_list){0})) {
		proc_descendants_signal(&keepers, SIGURG);
		return;
	}
	/*
	 * If no process with this owner id holds the lock, the id belongs to some other lock, so
	 * send no signals.
	 */
	if (fstat(orphans.lock_fd, &st) < 0 || !proc_descendants_alive(&processes))
		return;
	orphans.user = st.st_uid;
	processes.accepts = is_orphan;
	proc_descendants_signal(&processes, SIGTERM);
	proc_descendants_signal(&processes, SIGCONT);
	while (proc_descendants_alive(&processes)) {
		if (clock_mono_ns() >= kill_ns)
			proc_descendants_signal(&processes, SIGKILL);
		wait_pause(wait_deadline_ms(10));
	}
}

/* ---- The process that keeps a lock after its dlock has exited */

/*
 * Recognizes a holder by its descriptor of the lock alone, because a program such as nginx
 * overwrites its environment, and with it the owner id.
 */
static bool is_holding_program(pid_t pid, const void *arg)
{
	const struct orphans *orphans = arg;

	return (orphans->is_exclusive || runs_under_owner(pid, orphans->owner)) &&
	       !proc_has_name(pid, LEFTOVER_HELPER_NAME) &&
	       lock_is_held_by(pid, orphans->lock_fd, LOCK_BYTE);
}

pid_t find_lock_keeper(const struct lock_query *query, const struct holder *holder)
{
	struct orphans orphans = {.owner = holder->owner,
	                          .lock_fd = query->lock->fd,
	                          .is_exclusive = !holder->shared && holder->holders <= 1};
	struct leftover_list left;
	pid_t pid;

	if (leftover_query(holder->owner, &left))
		return left.pid[0];
	/* If dlock and its watchdog were killed, the inherited descriptor keeps the lock. */
	if (query->target.url.scheme != URL_FILE || !holder_is_on_this_host(holder) ||
	    lock_is_held_by(holder_member_pid(&holder->json, "pid"), orphans.lock_fd, LOCK_BYTE))
		return 0;
	pid = proc_descendants_find(
	    &(struct proc_descendants){.accepts = is_holding_program, .arg = &orphans});
	/* A service's main process is more useful than one of its workers. */
	while (pid != 0 && is_holding_program(proc_parent(pid), &orphans))
		pid = proc_parent(pid);
	return pid;
}
