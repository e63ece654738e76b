/*
 * cgroup_path: finds our control group (version 2) in the file system.
 *
 * /proc/self/cgroup has the line "0::/PATH", relative to the root of our cgroup namespace, and
 * /proc/self/mountinfo shows which part of the tree is mounted where.
 *
 * Pure.
 */
#ifndef SHOAL_OS_PROC_CGROUP_PATH_H
#define SHOAL_OS_PROC_CGROUP_PATH_H

#include "base/buf.h"
#include "base/span.h"

/*
 * Extracts the path after "0::" from the text of /proc/self/cgroup.  Returns false if there is no
 * such line or the group is outside our namespace.
 */
bool cgroup_path_own(struct span cgroup, struct span *ret);

/*
 * Appends the NUL-terminated directory of our group, given the texts of /proc/self/cgroup and
 * /proc/self/mountinfo.  Returns false if cgroup version 2 is not mounted, or no mount contains our
 * group.
 */
bool cgroup_path_find(struct span cgroup, struct span mountinfo, struct buf *ret);

#endif
