/* step_settings: the options for timeouts and retries, and the keys of a step that they become. */
#include "base/json/json_out.h"
#include "os/clock.h"
#include "saga/saga.h"

#define DELAY_MAX_NS (86400 * CLOCK_NS_PER_SEC)
/* The longest pause is this multiple of the first, as with the defaults of 1 and 30 seconds. */
#define CAP_FACTOR   30

void step_settings_parse(struct step_settings *s, const struct opts *o, int id)
{
	struct err e;

	switch (id) {
	case OPT_STEP_TIMEOUT:
		s->timeout_ns = opts_duration_ns(o);
		break;
	case OPT_STEP_RETRY:
		s->has_retry = true;
		s->retry = opts_u64(o, 0, 1000000);
		break;
	case OPT_STEP_DELAY:
		s->has_delay = true;
		s->delay_ns = opts_duration_ns(o);
		if (s->delay_ns > DELAY_MAX_NS)
			opts_bad(o, "the maximum is 1d");
		break;
	case OPT_STEP_ON:
		if (retry_add_list(&s->on, o->arg, &e) < 0)
			opts_bad(o, "%s", e.msg);
		break;
	default:
		s->once = true;
	}
}

/*
 * Appends the member "on" with the failures to retry.  As in backoff(1), "timeout" also covers a
 * command that exits with status 124.
 */
static void put_retry_conditions(struct buf *to, const struct retry_rules *on)
{
	json_out_key(to, "on");
	buf_add_char(to, '[');
	for (int status = 1; status <= RETRY_STATUS_MAX; status++)
		if (on->on_status[status])
			buf_printf(to, "%d,", status);
	if (on->on_status[TOOL_TIMEOUT])
		buf_add_str(to, "\"timeout\",");
	if (on->on_signal)
		buf_add_str(to, "\"signal\",");
	to->len--; /* The list is not empty, so this removes a comma. */
	buf_add_char(to, ']');
}

static void put_retry_member(struct buf *to, const struct step_settings *a)
{
	buf_add_str(to, ",\"retry\":{");
	if (a->has_retry)
		buf_printf(to, "\"max\":%ju", (uintmax_t)a->retry);
	if (a->on.has_list)
		put_retry_conditions(to, &a->on);
	if (a->has_delay) {
		json_out_key(to, "delay");
		buf_printf(to, "\"%jdms\",\"cap\":\"%jdms\"",
		           (intmax_t)(a->delay_ns / CLOCK_NS_PER_MS),
		           (intmax_t)(a->delay_ns / CLOCK_NS_PER_MS * CAP_FACTOR));
	}
	buf_add_char(to, '}');
}

void step_settings_put(struct buf *to, const struct step_settings *s)
{
	if (s->timeout_ns > 0)
		buf_printf(to, ",\"timeout\":\"%jdms\"",
		           (intmax_t)(s->timeout_ns / CLOCK_NS_PER_MS));
	if (s->has_retry || s->has_delay || s->on.has_list)
		put_retry_member(to, s);
}
