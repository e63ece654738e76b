/* outage: waits for a server that is unavailable, until a stop signal arrives. */
#include <signal.h>

#include "base/count.h"
#include "os/wait.h"
#include "store/store.h"

#define RETRY_PAUSE_MS 100

bool is_stop_signal_pending(void)
{
	static const int stops[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT};
	sigset_t pending;

	if (sigpending(&pending) < 0)
		return false;
	for (size_t i = 0; i < COUNT(stops); i++)
		if (sigismember(&pending, stops[i]) == 1)
			return true;
	return false;
}

bool saga_store_wait_for_server(struct saga_store *p, struct err *e)
{
	if (!evlog_error_is_outage(p->log, e) || is_stop_signal_pending())
		return false;
	(void)wait_ready(NULL, 0, wait_deadline_ms(RETRY_PAUSE_MS), e);
	return evlog_refresh(p->log, e) == 0;
}

void fail_unless_stopping(const struct evlog *log, const struct err *e)
{
	if (!evlog_error_is_outage(log, e) || !is_stop_signal_pending())
		tool_fail(e);
}
