#include "os/proc/cgroup_path.h"

#include <stdlib.h>
#include <string.h>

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

/* Appends a field of mountinfo, and decodes octal escapes such as \040 for a space. */
static void put_mount_point(struct buf *to, struct span field)
{
	while (field.len > 0) {
		char digits[4] = "";

		if (field.p[0] == '\\' && field.len > 3)
			memcpy(digits, field.p + 1, 3);
		if (strspn(digits, "01234567") == 3 && digits[0] <= '3') {
			buf_add_char(to, (char)strtol(digits, NULL, 8));
			span_take(&field, 4);
		} else {
			buf_add_char(to, *span_take(&field, 1).p);
		}
	}
}

/* Returns true if *path is at or below `dir`, and then makes *path relative to `dir`. */
static bool take_parent_dir(struct span *path, struct span dir)
{
	if (dir.len == 1)
		return true;
	if (!span_has_prefix(*path, dir) || (path->len > dir.len && path->p[dir.len] != '/'))
		return false;
	span_take(path, dir.len);
	return true;
}

/* A line of mountinfo begins with "ID PARENT DEVICE ROOT MOUNT_POINT"; see proc(5). */
bool cgroup_path_find(struct span cgroup, struct span mountinfo, struct buf *ret)
{
	struct span line;
	struct span own;

	if (!cgroup_path_own(cgroup, &own))
		return false;
	while (span_next_line(&mountinfo, &line)) {
		struct span fields = line, rest = own, root = {0};

		for (int i = 0; i < 4; i++)
			root = span_cut(&fields, ' ');
		if (!span_contains(line, " - cgroup2 ") || root.len == 0 ||
		    !take_parent_dir(&rest, root))
			continue;
		put_mount_point(ret, span_cut(&fields, ' '));
		if (rest.len > 1)
			buf_add(ret, rest.p, rest.len);
		buf_add_char(ret, '\0');
		return true;
	}
	return false;
}
