/* specs: the list of all guards, and the exit statuses that they share. */
#include <errno.h>
#include <string.h>

#include "base/count.h"
#include "dlock/lock.h"
#include "guard.h"
#include "os/proc/proc.h"

const struct error_status guard_statuses[] = {
    {PROC_NOT_FOUND, TOOL_NOCOMMAND},
    {PROC_NOT_EXECUTABLE, TOOL_NOEXEC},
    {EPROTO, TOOL_CONFIG},
    {LOCK_UNSUPPORTED, TOOL_CONFIG},
    {LOCK_DAMAGED, TOOL_IOERR},
    {RATE_BUSY, TOOL_TEMPFAIL},
    {RATE_NO_DATABASE, TOOL_NOINPUT},
    {RATE_SERVER_ERROR, TOOL_IOERR},
    {0},
};

static const struct tool_spec *const guards[] = {
    &backoff_spec, &breaker_spec, &bulkhead_spec, &deadline_spec, &ratelimit_spec,
};

const struct tool_spec *find_guard_spec(const char *name)
{
	for (size_t i = 0; i < COUNT(guards); i++)
		if (strcmp(guards[i]->name, name) == 0)
			return guards[i];
	return NULL;
}
