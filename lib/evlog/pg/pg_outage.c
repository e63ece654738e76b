/* pg_outage: implements store/outage.h. */
#include "evlog/pg/pg_log.h"
#include "evlog/store/outage.h"

void evlog_set_outage_policy(struct evlog *s, int64_t limit_ms, void (*warn)(const struct err *why))
{
	if (s->pg == NULL)
		return;
	s->lock_timeout_ms = limit_ms;
	if (warn != NULL)
		s->pg->warn = warn;
}
