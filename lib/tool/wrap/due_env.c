#include "tool/wrap/due_env.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/deadline.h"
#include "base/text.h"
#include "os/clock.h"
#include "tool/tool.h"

static int64_t read_timeout_ns(int64_t *ret_grace_ns)
{
	const uint64_t max_ms = INT64_MAX / CLOCK_NS_PER_MS;
	const char *text = tool_env(DUE_TIMEOUT_VARIABLE);
	const char *colon = text != NULL ? strchr(text, ':') : NULL;
	uint64_t time_ms, grace_ms;
	struct err ignored;

	if (colon == NULL ||
	    text_get_u64(text, (size_t)(colon - text), 0, max_ms, &time_ms, &ignored) < 0 ||
	    text_u64(colon + 1, 0, max_ms - time_ms, &grace_ms, &ignored) < 0)
		return DEADLINE_NEVER;
	*ret_grace_ns = (int64_t)grace_ms * CLOCK_NS_PER_MS;
	return (int64_t)time_ms * CLOCK_NS_PER_MS;
}

/* A process that still runs after the time for KILL is a daemon, and not part of the command. */
static bool has_outlived_deadline(int64_t due_ns)
{
	int64_t grace_ns = 0;

	return read_timeout_ns(&grace_ns) <= due_ns && clock_wall_ns() - grace_ns > due_ns;
}

int tool_read_due(int64_t *ret_ns, struct err *e)
{
	const char *text = tool_env("DEADLINE");
	int64_t due_ns;

	*ret_ns = DEADLINE_NEVER;
	if (text == NULL)
		return 0;
	if (deadline_parse(text, &due_ns, e) < 0)
		return -1;
	/* The variable is removed, because a nested time limit would make it look current. */
	if (has_outlived_deadline(due_ns))
		return unsetenv("DEADLINE");
	if (!deadline_is_plausible(due_ns, clock_wall_ns()))
		return err_set(e, ERANGE, "'%s' is not a recent time in milliseconds since 1970",
		               text);
	*ret_ns = due_ns;
	return 0;
}

int64_t tool_due_ns(void)
{
	int64_t due_ns;
	struct err e;

	if (tool_read_due(&due_ns, &e) < 0)
		tool_warn("DEADLINE is ignored: %s", e.msg);
	return due_ns;
}

int tool_due_signal(int64_t due_ns)
{
	const char *text = tool_env(DUE_SIGNAL_VARIABLE);
	struct err ignored;
	uint64_t signal;
	char start[32];

	snprintf(start, sizeof(start), "%jd:", (intmax_t)(due_ns / CLOCK_NS_PER_MS));
	if (text == NULL || strncmp(text, start, strlen(start)) != 0 ||
	    text_u64(text + strlen(start), 1, NSIG - 1, &signal, &ignored) < 0)
		return 0;
	return (int)signal;
}

int64_t tool_timeout_ns(void)
{
	int64_t grace_ns;
	const int64_t time_ns = read_timeout_ns(&grace_ns);

	return time_ns > clock_wall_ns() ? time_ns : DEADLINE_NEVER;
}

void tool_put_timeout(struct buf *to, int64_t due_ns, int64_t grace_ns)
{
	struct err ignored;

	(void)tool_read_due(&(int64_t){0}, &ignored); /* This removes an outlived deadline. */
	if (due_ns < tool_timeout_ns())
		buf_printf(to, DUE_TIMEOUT_VARIABLE "=%jd:%jd%c",
		           (intmax_t)(due_ns / CLOCK_NS_PER_MS),
		           (intmax_t)(grace_ns / CLOCK_NS_PER_MS), '\0');
}

void tool_put_boot_timeout(struct buf *to, int64_t end_ns, int64_t grace_ns)
{
	/* With this clock read first, a delay cannot make the result later than the signal. */
	const int64_t now_ns = clock_wall_ns();
	struct err ignored;
	int64_t due_ns;

	/* During a cleanup, guards need the grace period of the deadline that has passed. */
	if (tool_read_due(&due_ns, &ignored) < 0 || due_ns > now_ns)
		tool_put_timeout(to,
		                 deadline_after(now_ns, deadline_left_ns(end_ns, clock_boot_ns())),
		                 grace_ns);
}

int64_t tool_start_deadline_ns(void)
{
	const int64_t due_ns = tool_due_ns();
	int64_t grace_ns = 0;
	const int64_t signal_ns = read_timeout_ns(&grace_ns);

	if (due_ns > clock_wall_ns() || signal_ns > due_ns || signal_ns + grace_ns < due_ns)
		return due_ns;
	return signal_ns + grace_ns;
}
