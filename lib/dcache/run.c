#include "dcache/run.h"

/* Prevents overflow, since a result from a shared store may hold any value. */
#define TOOK_MAX_NS (INT64_MAX / 32)

int64_t run_jittered_ttl(int64_t ttl_ns, uint32_t spread)
{
	return ttl_ns - ttl_ns / 10 / 65536 * (spread >> 16);
}

bool run_has_stale_fallback(const struct run_state *s, int64_t now_ns)
{
	return now_ns < s->stale_until_ns;
}

/*
 * Decides at random whether to refresh a result before it expires.  The probability is about
 * e^(-left/took), so it grows as the expiry approaches and with the run time of the command.  The
 * leading zeros of a random number provide the exponential distribution.  See Vattani, Chierichetti
 * and Lowenstein, VLDB 2015.
 */
static bool should_refresh_early(const struct run_event *ev, int64_t left_ns)
{
	int64_t zeros = ev->random == 0 ? 32 : __builtin_clz(ev->random);
	int64_t took_ns = ev->took_ns < TOOK_MAX_NS ? ev->took_ns : TOOK_MAX_NS;

	return zeros * (took_ns / 10 * 7) >= left_ns;
}

/*
 * Returns true if the result or note was produced after this call began.  A caller that has waited
 * for it accepts it, however short the TTL is.
 */
static bool was_made_since_start(const struct run_state *s, const struct run_event *ev)
{
	return ev->age_ns < ev->now_ns - s->start_ns;
}

static enum run_action choose_failure_output(const struct run_state *s, int64_t now_ns)
{
	if (run_has_stale_fallback(s, now_ns))
		return RUN_SERVE_STALE;
	return s->is_noted ? RUN_SHOW_NOTE : RUN_SHOW;
}

/* Chooses the next action when there is no usable result. */
static enum run_action on_cache_miss(struct run_state *s)
{
	if (s->has_lease)
		return RUN_COMPUTE;
	if (!s->has_waited)
		return RUN_ACQUIRE;
	s->has_waited = false;
	return RUN_READ_NOTE;
}

static enum run_action on_result_found(struct run_state *s, const struct run_event *ev)
{
	const struct run_rules *r = &s->rules;
	int64_t left_ns = run_jittered_ttl(r->ttl_ns, ev->spread) - ev->age_ns;
	int64_t stale_ns = r->ttl_ns + r->stale_ns - ev->age_ns;

	s->stale_until_ns = r->stale_ns > 0 && stale_ns > 0 ? ev->now_ns + stale_ns : 0;
	if (r->background && !was_made_since_start(s, ev))
		return s->has_failed ? RUN_END : on_cache_miss(s);
	if (left_ns > 0 || was_made_since_start(s, ev)) {
		bool is_early = r->early && !s->has_failed && !was_made_since_start(s, ev);

		return is_early && should_refresh_early(ev, left_ns) ? RUN_SERVE_EARLY : RUN_SERVE;
	}
	if (s->has_failed)
		return choose_failure_output(s, ev->now_ns);
	if (r->early && ev->now_ns < s->stale_until_ns)
		return RUN_SERVE_EARLY;
	return on_cache_miss(s);
}

/*
 * Handles a failure of the command.  A stale result is read again before it is served, because it
 * may have been removed in the meantime.
 */
static enum run_action on_command_failure(struct run_state *s, const struct run_event *ev)
{
	s->has_failed = true;
	if (ev->is_final)
		s->stale_until_ns = 0;
	return run_has_stale_fallback(s, ev->now_ns) ? RUN_READ
	                                             : choose_failure_output(s, ev->now_ns);
}

static enum run_action apply_run_event(struct run_state *s, const struct run_event *ev)
{
	switch (ev->kind) {
	case RUN_BEGIN:
		s->start_ns = ev->now_ns;
		return s->rules.background ? RUN_ACQUIRE : RUN_READ;
	case RUN_FOUND:
		return on_result_found(s, ev);
	case RUN_ABSENT:
		/*
		 * Keep the stale result from the servers, of which the local store knows nothing.
		 */
		if (!s->is_local)
			s->stale_until_ns = 0;
		return s->has_failed ? choose_failure_output(s, ev->now_ns) : on_cache_miss(s);
	/* The previous holder may just have written the result, so read again. */
	case RUN_ACQUIRED:
		s->has_lease = true;
		return RUN_READ;
	case RUN_LEASE_BUSY:
		return s->rules.background ? RUN_END : RUN_WAIT;
	case RUN_CHANGED:
		s->has_waited = true;
		return RUN_READ;
	case RUN_HOLDER_FAILED:
		s->is_noted = was_made_since_start(s, ev);
		return s->is_noted ? on_command_failure(s, ev) : RUN_ACQUIRE;
	case RUN_NOT_STORED:
		return was_made_since_start(s, ev) ? RUN_UNCACHED : RUN_ACQUIRE;
	case RUN_SUCCEEDED:
		return RUN_SHOW;
	case RUN_FAILED:
		return on_command_failure(s, ev);
	case RUN_STORE_ERROR:
		return s->has_failed ? choose_failure_output(s, ev->now_ns) : RUN_UNCACHED;
	case RUN_LOCAL:
		s->is_local = true;
		s->has_lease = s->has_waited = false;
		return RUN_ACQUIRE;
	}
	return RUN_END;
}

enum run_action run_next_action(struct run_state *s, const struct run_event *ev)
{
	enum run_action action = apply_run_event(s, ev);

	/*
	 * A background refresh has no reader, so it ends instead of printing or running uncached.
	 */
	return s->rules.background && action >= RUN_UNCACHED ? RUN_END : action;
}
