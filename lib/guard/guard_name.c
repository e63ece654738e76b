#include "guard/guard_name.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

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

static bool decode_file_name(char *name)
{
	struct err ignored;

	replace_char(name, '+', '/');
	return guard_name_check(name, &ignored) == 0;
}

int guard_file_list(int dir, const char *suffix, struct buf *ret, struct err *e)
{
	return state_file_list_decoded(dir, suffix, decode_file_name, ret, e);
}
