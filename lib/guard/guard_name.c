#include "guard/guard_name.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "os/file.h"
#include "os/lock/state_file.h"

int guard_name_check(const char *name, struct err *e)
{
	bool is_valid = strlen(name) <= STATE_NAME_MAX;
	char text[STATE_NAME_MAX + 1];

	for (struct span rest = span_str(name); is_valid && rest.p != NULL;) {
		const struct span part = span_cut(&rest, '/');

		snprintf(text, sizeof(text), "%.*s", (int)part.len, part.p);
		is_valid = state_name_check(text, e) == 0;
	}
	if (!is_valid)
		return err_set(e, EINVAL,
		               "'%s' is not a valid name: use letters, digits, '.', '_' and '-', "
		               "with '/' between parts, up to %d characters",
		               name, STATE_NAME_MAX);
	return 0;
}

static void replace_char(char *text, char from, char to)
{
	while ((text = strchr(text, from)) != NULL)
		*text = to;
}

struct guard_file guard_file_of(const char *name, const char *suffix)
{
	struct guard_file f;

	snprintf(f.first_part, sizeof(f.first_part), "%.*s", (int)strcspn(name, "/"), name);
	snprintf(f.name, sizeof(f.name), "%s%s", name, suffix);
	replace_char(f.name, '/', '+');
	return f;
}

int guard_file_open(int dir, const char *name, const char *suffix, bool create, struct err *e)
{
	const struct guard_file f = guard_file_of(name, suffix);

	return guard_name_check(name, e) < 0
	           ? -1
	           : state_file_open(dir, f.first_part, f.name + strlen(f.first_part), create, e);
}

bool guard_file_read(int dir, const char *name, const char *suffix, void *p, size_t size)
{
	const struct guard_file f = guard_file_of(name, suffix);

	return state_file_read(dir, f.first_part, f.name + strlen(f.first_part), p, size);
}

int guard_file_list(int dir, const char *suffix, struct buf *ret, struct err *e)
{
	struct buf all = {0};
	struct err ignored;
	const int r = file_list(&io_os, dir, &all, e);

	for (size_t at = 0, len; r == 0 && at < all.len; at += len + 1) {
		char *name = all.data + at;

		len = strlen(name);
		if (!span_has_suffix(span_str(name), span_str(suffix)))
			continue;
		name[len - strlen(suffix)] = '\0';
		replace_char(name, '+', '/');
		if (guard_name_check(name, &ignored) == 0)
			buf_add(ret, name, strlen(name) + 1);
	}
	buf_done(&all);
	buf_sort_names(ret);
	return r < 0 ? -1 : buf_ok(ret, e);
}
