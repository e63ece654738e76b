/*
 * cgroup: a control group (version 2) for all processes of a command, for proc.c and the watchdog.
 *
 * A process that is started in the group stays in it, even if it changes its session, process group
 * or environment, and cgroup.kill kills all members at once.  Root can create groups, and other
 * users can do so below a group that was delegated to them, as systemd does for user services.  If
 * no group can be created, most functions do nothing.
 *
 * The command is created directly in its group with clone3(2), which takes about 0.1 ms.  Moving a
 * process into a group takes 5 to 10 ms.
 */
#ifndef SHOAL_OS_PROC_CGROUP_H
#define SHOAL_OS_PROC_CGROUP_H

#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"

#define CGROUP_NAME_MAX 80

struct cgroup {
	int dir;         /* Descriptor of the group's directory, or -1 if there is no group. */
	int parent;      /* Descriptor of the parent group, which this process is in. */
	struct buf path; /* Path of the parent group, NUL-terminated. */
	char name[CGROUP_NAME_MAX];
	/* `dir` is our own group, in which `wrapper` and `watchdog` do not count as members. */
	bool is_shared;
	pid_t wrapper, watchdog;
};

#define CGROUP_NONE                     \
	(struct cgroup)                 \
	{                               \
		.dir = -1, .parent = -1 \
	}

/*
 * cgroup_find() determines the path of a group "shoal-ID" below our own group, and cgroup_make()
 * then creates it.  Call cgroup_close() later.  If that is not possible, both return -1 with the
 * reason in *e, and *c then represents no group.
 */
int cgroup_find(struct cgroup *c, const char *id, struct err *e);
int cgroup_make(struct cgroup *c, struct err *e);

/*
 * A child group has no files for limits, so a runtime that sizes its heap or its thread pool by its
 * own group would miss the limits of ours.  If our group is a systemd service with such limits, and
 * we are root and its only process, all later members belong to the command.  This function then
 * makes *c stand for that group.  Call it between cgroup_find() and cgroup_make().
 */
void cgroup_share_service(struct cgroup *c);

/* Removes empty "shoal-*" sibling groups that earlier processes have left over. */
void cgroup_sweep(const struct cgroup *c);

/*
 * Opens the group in a child that was forked between cgroup_find() and cgroup_make() and has closed
 * all descriptors.
 */
void cgroup_reopen(struct cgroup *c);

/*
 * Creates a child, in the group if there is one, that calls run(arg), which must not return.
 * Returns its pid, or -1 with errno set.  With may_vfork, the child may share our memory and block
 * us until its exec, as with vfork(2).
 */
pid_t cgroup_spawn(struct cgroup *c, void (*run)(const void *), const void *arg, bool may_vfork);

/*
 * cgroup_members() appends the pids in the group as text, such as "\n12\n345\n", and appends
 * nothing if there is no group.  cgroup_has() returns true if `pid` is in such a list.
 */
void cgroup_members(const struct cgroup *c, struct buf *ret);
bool cgroup_has(const struct buf *members, pid_t pid);

/*
 * Kills all processes in the group, including those that are just being started.  In a shared group
 * it does nothing, and the caller has to kill the members until the group is empty.
 */
void cgroup_kill(const struct cgroup *c);

/* Returns true if the group contains any process. */
bool cgroup_is_populated(const struct cgroup *c);

/* Removes the group if it is empty. */
void cgroup_remove_empty(const struct cgroup *c);

/*
 * Removes the group.  Remaining processes were left running on purpose, so they are moved to our
 * own group.
 */
void cgroup_remove(const struct cgroup *c);

/* Closes the descriptors, and leaves the removal of the group to another process. */
void cgroup_detach(struct cgroup *c);

/* Removes the group like cgroup_remove(), and closes its descriptors. */
void cgroup_close(struct cgroup *c);

#endif
