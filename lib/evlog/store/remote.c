#include "evlog/store/remote.h"

#include "evlog/store/store_impl.h"
#include "os/clock.h"

int evlog_refresh(struct evlog *s, struct err *e)
{
	return s->backend->server != NULL ? s->backend->server->refresh(s, e) : 0;
}

int evlog_poll(struct evlog *s, int64_t gap_ms, struct err *e)
{
	return s->backend->server != NULL ? s->backend->server->poll(s, gap_ms, e) : 0;
}

bool evlog_get_alarm(struct evlog *s, struct evlog_alarm *ret)
{
	return s->backend->server != NULL && s->backend->server->get_alarm(s, ret);
}

int64_t evlog_clock_ns(const struct evlog *s)
{
	return s->backend->server != NULL ? s->backend->server->clock_ns(s) : clock_wall_ns();
}

bool evlog_adopt(struct evlog *s)
{
	return s->backend->server != NULL && s->backend->server->adopt(s);
}

int evlog_connect(struct evlog *s, bool retries, struct err *e)
{
	return s->backend->server != NULL ? s->backend->server->connect(s, retries, e) : 0;
}

void evlog_set_outage_policy(struct evlog *s, int64_t limit_ms, void (*warn)(const struct err *why))
{
	if (s->backend->server != NULL)
		s->backend->server->set_outage_policy(s, limit_ms, warn);
}

bool evlog_error_is_outage(const struct evlog *s, const struct err *e)
{
	return s->backend->server != NULL && s->backend->server->is_outage(e);
}

void evlog_set_tick(struct evlog *s, evlog_tick_fn *tick, void *arg)
{
	if (s->backend->server != NULL)
		s->backend->server->set_tick(s, tick, arg);
}

int evlog_lease_fd(const struct evlog *s)
{
	return s->backend->server != NULL ? s->backend->server->lease_fd(s) : 0;
}

void evlog_use_fence(struct evlog *s, enum evlog_fence_use use)
{
	if (s->backend->server != NULL)
		s->backend->server->use_fence(s, use);
}
