#include "os/mount/mountinfo.h"

#include <string.h>

#define ROOT_FIELD  3 /* Field numbers, counted from 0. */
#define MOUNT_FIELD 4

/* The n-th field; fields are separated by single spaces. */
static struct span nth_field(struct span line, unsigned n)
{
	for (; n > 0; n--)
		span_cut(&line, ' ');
	return span_cut(&line, ' ');
}

static bool is_octal(char c)
{
	return c >= '0' && c <= '7';
}

struct span mountinfo_root(struct span line)
{
	return nth_field(line, ROOT_FIELD);
}

void mountinfo_add_mount_point(struct buf *b, struct span line)
{
	const struct span s = nth_field(line, MOUNT_FIELD);

	for (size_t i = 0; i < s.len; i++) {
		if (s.p[i] == '\\' && s.len - i > 3 && s.p[i + 1] <= '3' && is_octal(s.p[i + 1]) &&
		    is_octal(s.p[i + 2]) && is_octal(s.p[i + 3])) {
			buf_add_char(b, (char)((s.p[i + 1] - '0') * 64 + (s.p[i + 2] - '0') * 8 +
			                       (s.p[i + 3] - '0')));
			i += 3;
		} else {
			buf_add_char(b, s.p[i]);
		}
	}
}

bool mountinfo_is_below(struct span *path, struct span dir)
{
	if (dir.len == 1)
		return true;
	if (path->len < dir.len || memcmp(path->p, dir.p, dir.len) != 0 ||
	    (path->len > dir.len && path->p[dir.len] != '/'))
		return false;
	span_take(path, dir.len);
	return true;
}
