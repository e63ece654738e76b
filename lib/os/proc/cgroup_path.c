#include "os/proc/cgroup_path.h"

#include <string.h>

#include "os/mount/mountinfo.h"

bool cgroup_path_own(struct span cgroup, struct span *ret)
{
	struct span line;

	while (span_next_line(&cgroup, &line))
		if (line.len > 3 && memcmp(line.p, "0::/", 4) == 0) {
			*ret = (struct span){line.p + 3, line.len - 3};
			/*
			 * A path that starts with "/.."  means that the process was moved outside
			 * its cgroup namespace.
			 */
			return ret->len < 3 || memcmp(ret->p, "/..", 3) != 0;
		}
	return false;
}

bool cgroup_path_find(struct span cgroup, struct span mountinfo, struct buf *ret)
{
	struct span line;
	struct span own;

	if (!cgroup_path_own(cgroup, &own))
		return false;
	while (span_next_line(&mountinfo, &line)) {
		struct span root = mountinfo_root(line);
		struct span rest = own;

		if (!span_contains(line, " - cgroup2 ") || root.len == 0 ||
		    !mountinfo_is_below(&rest, root))
			continue;
		mountinfo_add_mount_point(ret, line);
		if (rest.len > 1)
			buf_add(ret, rest.p, rest.len);
		buf_add_char(ret, '\0');
		return true;
	}
	return false;
}
