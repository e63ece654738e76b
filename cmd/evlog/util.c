#include "util.h"

#include <stdlib.h>
#include <string.h>

#include "evlog/cursor/cursor.h"
#include "evlog/event/model.h"
#include "os/clock.h"
#include "tool/exit_status.h"
#include "tool/tool.h"

int report_error_status(const struct err *e)
{
	tool_warn("%s", e->msg);
	return tool_status_of(e);
}

void *reserve_element_or_die(void *array, size_t count, size_t *cap, size_t size)
{
	if (count < *cap)
		return array;
	*cap = *cap == 0 ? 64 : 2 * *cap;
	return tool_grow_array(array, count, *cap, size);
}

char *copy_string_or_die(const char *p, size_t len)
{
	char *text = strndup(p, len);

	if (text == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	return text;
}

char *directory_of_path(const char *path)
{
	const char *slash = strrchr(path, '/');

	if (slash == NULL)
		return copy_string_or_die(".", 1);
	return copy_string_or_die(path, slash == path ? 1 : (size_t)(slash - path));
}

struct span require_stream_name(struct span name)
{
	struct err e;

	if (evlog_check_stream(name.p, name.len, &e) < 0)
		tool_usage("%s", e.msg);
	return name;
}

const char *require_cursor_name(const char *name)
{
	struct err e;

	if (cursor_check_name(name, &e) < 0)
		tool_usage("%s", e.msg);
	return name;
}

int64_t poll_timeout_ms(int64_t deadline_ns, int64_t now_ns, int64_t max_ms)
{
	int64_t left = deadline_ns <= now_ns ? 0 : deadline_ns - now_ns;

	if (left >= max_ms * CLOCK_NS_PER_MS)
		return max_ms;
	return (left + CLOCK_NS_PER_MS - 1) / CLOCK_NS_PER_MS;
}
