#include "os/proc/leftover.h"

#include <signal.h>
#include <unistd.h>

#include "base/count.h"
#include "os/proc/proc_stat.h"

void leftover_skip_daemons(struct leftover_rule *rule)
{
	rule->skips_daemons = !proc_fd_is_null(getpid(), STDERR_FILENO);
}

/*
 * gpg starts these programs by itself, and they never exit.  They are recognized by name, because
 * even their own user may not inspect their descriptors.
 */
static bool is_implicit_agent(pid_t pid, pid_t command)
{
	static const char *const names[] = {"gpg-agent", "dirmngr", "keyboxd"};

	for (size_t i = 0; i < COUNT(names); i++)
		if (proc_has_name(pid, names[i]))
			return !proc_has_name(command, names[i]);
	return false;
}

/* A wrapper can inherit children from a shell, such as the tee of `> >(tee log)`. */
static bool is_older_than(pid_t pid, pid_t command)
{
	const uint64_t ticks = proc_stat_read_number(pid, PROC_STAT_START);
	const uint64_t command_ticks = proc_stat_read_number(command, PROC_STAT_START);

	return ticks != 0 && (ticks < command_ticks || (ticks == command_ticks && pid < command));
}

bool leftover_counts(pid_t pid, const void *rule)
{
	const struct leftover_rule *r = rule;

	if (is_older_than(pid, r->command))
		return false;
	/*
	 * A process in the command's session always counts.  It may ignore TERM, or use sudo, for
	 * work that must not be interrupted.
	 */
	if (getsid(pid) == r->session)
		return true;
	if ((r->skips_unstoppable && proc_ignores(pid, SIGTERM)) ||
	    (r->skips_other_users && kill(pid, 0) < 0))
		return false;
	return !r->skips_other_sessions && !is_implicit_agent(pid, r->command) &&
	       !(r->skips_daemons && proc_fd_is_null(pid, STDERR_FILENO));
}

bool leftover_is_unstoppable(pid_t pid, const void *rule)
{
	return leftover_counts(pid, rule) && proc_ignores(pid, SIGTERM);
}
