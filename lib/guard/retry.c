#include "guard/retry.h"

#include "base/backoff.h"
#include "base/span.h"
#include "base/text.h"

#define STATUS_TEMP    75  /* EX_TEMPFAIL: nothing was done, so a retry is safe. */
#define STATUS_TIMEOUT 124 /* The exit status of timeout(1) when the time is up. */

static int parse_retry_item(struct retry_rules *rules, struct span word, struct err *e)
{
	uint64_t status;
	struct err why;

	if (span_is(word, span_str("temp")))
		rules->on_status[STATUS_TEMP] = true;
	else if (span_is(word, span_str("timeout")))
		rules->on_status[STATUS_TIMEOUT] = true;
	else if (span_is(word, span_str("signal")))
		rules->on_signal = true;
	else if (rules->allows_zero && span_is(word, span_str("0")))
		return 0;
	else if (text_get_u64(word.p, word.len, 1, RETRY_STATUS_MAX, &status, &why) == 0)
		rules->on_status[status] = true;
	else
		return err_set(e, why.code,
		               "'%.*s' is not temp, timeout, signal or an exit status from 1 to %d",
		               (int)word.len, word.p, RETRY_STATUS_MAX);
	return 0;
}

int retry_add_list(struct retry_rules *rules, const char *text, struct err *e)
{
	struct retry_rules read = *rules;

	read.has_list = true;
	for (struct span rest = span_str(text); rest.p != NULL;)
		if (parse_retry_item(&read, span_cut(&rest, ','), e) < 0)
			return -1;
	*rules = read;
	return 0;
}

static bool is_retryable_end(const struct retry_rules *rules, const struct retry_end *end)
{
	if (end->is_final)
		return false;
	if (rules->on_output && end->has_match)
		return true;
	if (rules->has_list)
		return end->by_signal ? rules->on_signal
		                      : rules->on_status[end->status & RETRY_STATUS_MAX];
	if (rules->on_output)
		return false;
	return end->by_signal || end->status < 125 || end->status > 127;
}

static int64_t compute_retry_delay(const struct retry_state *r, const struct retry_rules *rules,
                                   const struct retry_end *end, uint64_t random)
{
	const struct backoff pauses = {rules->delay_ns, rules->cap_ns};
	int64_t least_ns = end->wait_ns > end->asked_ns ? end->wait_ns : end->asked_ns;
	int64_t jitter_ns = 0;

	if (least_ns < rules->min_ns)
		least_ns = rules->min_ns;
	if (rules->delay_ns > 0) {
		const int64_t range_ns =
		    backoff_custom_delay_ns(&pauses, 2, BACKOFF_NONE, r->tries, 0) - rules->min_ns;
		const struct backoff range = {range_ns, range_ns};

		if (range_ns > 0)
			jitter_ns = backoff_custom_delay_ns(&range, 1, BACKOFF_FULL, 1, random);
	}
	/* The jitter is added, so that clients with the same minimum do not retry together. */
	return least_ns > INT64_MAX - jitter_ns ? INT64_MAX : least_ns + jitter_ns;
}

bool retry_has_time(const struct retry_state *r, const struct retry_rules *rules,
                    const struct retry_time *at, int64_t pause_ns)
{
	const int64_t passed_ns = at->now_ns - r->from_ns;

	return passed_ns <= rules->for_ns && pause_ns <= rules->for_ns - passed_ns &&
	       at->now_ns < at->end_ns && pause_ns < at->end_ns - at->now_ns;
}

enum retry_decision retry_decide(struct retry_state *r, const struct retry_rules *rules,
                                 const struct retry_end *end, const struct retry_time *at,
                                 int64_t *ret_pause_ns)
{
	int64_t pause_ns;

	if (r->tries < UINT32_MAX)
		r->tries++;
	if (end->status == 0)
		return RETRY_DONE;
	if (!is_retryable_end(rules, end))
		return RETRY_NOT_RETRYABLE;
	if (rules->tries_max != 0 && r->tries >= rules->tries_max)
		return RETRY_NO_TRIES;
	if (end->asked_ns > rules->asked_max_ns)
		return RETRY_ASKED_TOO_LONG;
	pause_ns = compute_retry_delay(r, rules, end, at->random);
	if (!retry_has_time(r, rules, at, pause_ns))
		return RETRY_NO_TIME;
	*ret_pause_ns = pause_ns;
	return RETRY_AGAIN;
}

bool retry_is_last(const struct retry_state *r, const struct retry_rules *rules)
{
	return rules->tries_max != 0 && r->tries + 1 >= rules->tries_max;
}
