/* retry: which failures are retried, how often, and after which pauses.  Also tests deadlines. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"
#include "base/deadline.h"
#include "guard/budget.h"
#include "guard/retry.h"
#include "guard/retry_after.h"
#include "seeded.h"

#define S INT64_C(1000000000)

static const struct retry_rules rules = {
    .tries_max = 5, .for_ns = INT64_MAX, .delay_ns = S, .cap_ns = 30 * S};

static enum retry_decision first_answer(const struct retry_rules *r, struct retry_end end)
{
	const struct retry_time at = {.end_ns = INT64_MAX};
	struct retry_state state = {0};
	int64_t pause_ns;

	return retry_decide(&state, r, &end, &at, &pause_ns);
}

static void status_list_replaces_the_default_retry_rule(void **state)
{
	struct retry_rules r = rules;
	struct err e;

	(void)state;
	assert_int_equal(first_answer(&r, (struct retry_end){.status = 0}), RETRY_DONE);
	assert_int_equal(first_answer(&r, (struct retry_end){.status = 1}), RETRY_AGAIN);
	assert_int_equal(first_answer(&r, (struct retry_end){.status = 127}), RETRY_NOT_RETRYABLE);
	assert_int_equal(first_answer(&r, (struct retry_end){.status = 1, .is_final = true}),
	                 RETRY_NOT_RETRYABLE);
	assert_int_equal(retry_add_list(&r, "7,temp,timeout", &e), 0);
	for (int status = 1; status <= RETRY_STATUS_MAX; status++)
		assert_int_equal(first_answer(&r, (struct retry_end){.status = status}),
		                 status == 7 || status == 75 || status == 124
		                     ? RETRY_AGAIN
		                     : RETRY_NOT_RETRYABLE);
	assert_int_equal(retry_add_list(&r, "signal,127", &e), 0);
	assert_int_equal(first_answer(&r, (struct retry_end){.status = 7}), RETRY_AGAIN);
	assert_int_equal(first_answer(&r, (struct retry_end){.status = 127}), RETRY_AGAIN);
	assert_int_equal(first_answer(&r, (struct retry_end){.status = 137, .by_signal = true}),
	                 RETRY_AGAIN);
}

static void invalid_status_list_leaves_the_rules_unchanged(void **state)
{
	static const char *const bad[] = {"",
	                                  ",",
	                                  "7,",
	                                  ",7",
	                                  "7,,8",
	                                  "0",
	                                  "256",
	                                  "-1",
	                                  "7 ",
	                                  "Temp",
	                                  "temps",
	                                  "signal,x",
	                                  "99999999999999999999"};
	struct retry_rules r = rules;
	struct err e;

	(void)state;
	assert_int_equal(retry_add_list(&r, "7", &e), 0);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_int_equal(retry_add_list(&r, bad[i], &e), -1);
		assert_true(e.code == EINVAL || e.code == ERANGE);
		assert_true(r.on_status[7] && !r.on_status[8] && !r.on_signal);
	}
}

/* Checks the rules of backoff(1) on random sequences of failures. */
static void random_failure_sequences_respect_the_attempt_delay_and_time_limits(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		struct retry_rules r = {.tries_max = (uint32_t)seeded_below(&rand, 8),
		                        .for_ns = (int64_t)seeded_below(&rand, 200) * S,
		                        .delay_ns = (int64_t)seeded_below(&rand, 20) * S};
		int64_t end_ns = (int64_t)seeded_below(&rand, 300) * S;
		struct retry_state t = {.from_ns = (int64_t)seeded_below(&rand, 10) * S};
		int64_t now_ns = t.from_ns;
		int64_t longest_ns = r.delay_ns;

		r.cap_ns = r.delay_ns + (int64_t)seeded_below(&rand, 20) * S;
		for (uint32_t tries = 1;; tries++) {
			struct retry_end end = {.status = 1,
			                        .wait_ns = (int64_t)seeded_below(&rand, 3) * S};
			struct retry_time at = {now_ns, end_ns, seeded_next(&rand)};
			bool is_last = retry_is_last(&t, &r);
			int64_t pause_ns = -1;
			enum retry_decision answer = retry_decide(&t, &r, &end, &at, &pause_ns);

			assert_int_equal(t.tries, tries);
			assert_int_equal(answer == RETRY_NO_TRIES, is_last);
			if (answer != RETRY_AGAIN) {
				assert_true(is_last || answer == RETRY_NO_TIME);
				break;
			}
			assert_uint_in_range(pause_ns, end.wait_ns, end.wait_ns + longest_ns);
			now_ns += pause_ns;
			assert_true(now_ns < end_ns && now_ns - t.from_ns <= r.for_ns);
			longest_ns = longest_ns > r.cap_ns / 2 ? r.cap_ns : 2 * longest_ns;
			now_ns += S; /* Each attempt takes time, so the loop ends. */
		}
	}
}

static void the_extremes_of_delay_and_attempt_count_do_not_overflow(void **state)
{
	const struct retry_end end = {.status = 1, .wait_ns = INT64_MAX};
	const struct retry_time at = {.end_ns = INT64_MAX, .random = UINT64_MAX};
	struct retry_state t = {.tries = UINT32_MAX};
	struct retry_rules r = rules;
	int64_t pause_ns;

	(void)state;
	r.tries_max = 0;
	assert_int_equal(retry_decide(&t, &r, &end, &at, &pause_ns), RETRY_NO_TIME);
	assert_int_equal(t.tries, UINT32_MAX);
}

static void a_pause_respects_its_minimum_and_the_asked_delay(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		struct retry_rules r = {.for_ns = INT64_MAX, .asked_max_ns = 15 * S};
		const struct retry_end end = {.status = 1,
		                              .asked_ns = (int64_t)seeded_below(&rand, 20) * S};
		const struct retry_time at = {.end_ns = INT64_MAX, .random = seeded_next(&rand)};
		struct retry_state t = {.tries = (uint32_t)seeded_below(&rand, 70)};
		int64_t least_ns, pause_ns = -1;

		r.min_ns = (int64_t)seeded_below(&rand, 10) * S;
		r.delay_ns = r.min_ns + (int64_t)seeded_below(&rand, 3) * S;
		r.cap_ns = r.delay_ns + (int64_t)seeded_below(&rand, 3) * S;
		least_ns = end.asked_ns > r.min_ns ? end.asked_ns : r.min_ns;
		assert_int_equal(retry_decide(&t, &r, &end, &at, &pause_ns),
		                 end.asked_ns > 15 * S ? RETRY_ASKED_TOO_LONG : RETRY_AGAIN);
		if (end.asked_ns <= 15 * S)
			assert_uint_in_range(pause_ns, least_ns, least_ns + r.cap_ns - r.min_ns);
	}
}

#define DATE(seconds) "Sun, 06 Nov 1994 08:49:" seconds " GMT"
#define DATE_00_NS    (784111740 * S)

static void retry_after_is_found_in_headers_and_lines(void **state)
{
	static const struct {
		const char *text;
		int64_t ns;
	} cases[] = {
	    {"", 0},
	    {"120", 120 * S},
	    {"1.5\n2m\n3\n", 120 * S},
	    {"-1\nsoon\n\n", 0},
	    {"99999999999999999999999", INT64_MAX},
	    {DATE("37") "\n", 37 * S},
	    {"Sat, 05 Nov 1994 08:49:37 GMT", 0},
	    {"HTTP/2 429\r\nretry-after:\t7 \r\nContent-Length: 900\r\n\r\n", 7 * S},
	    {"Retry-After: Sunday, 06-Nov-94 08:49:37 GMT", 37 * S},
	    {"Retry-After: Sun Nov  6 08:49:37 1994", 37 * S},
	    {"  HTTP/1.1 301\n  Retry-After: 9\n  HTTP/1.1 429\n  Retry-After: 7\n", 7 * S},
	    {"  Retry-After: " DATE("37") "\n  Date: " DATE("30") "\n", 7 * S},
	    {"HTTP/1.1 503\r\nX-Retry-After: 7\r\n\r\n", 0},
	    {"HTTP/1.1 503\r\nRetry-After: " DATE("37") "\r\nDate: " DATE("30") "\r\n", 7 * S},
	    {"HTTP/1.1 301\r\nRetry-After: 9\r\n\r\nHTTP/1.1 500\r\n\r\n", 0},
	    {"HTTP/1.1 429\r\nRetry-After: 9\r\n\r\n\n11000000000ns\n", 11 * S},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_int_equal(retry_after_find_ns(span_str(cases[i].text), DATE_00_NS),
		                 cases[i].ns);
}

static void damaged_headers_never_give_a_negative_delay(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		char text[] = "HTTP/2 503\nDate: " DATE("30") "\nRetry-After: " DATE("37") "\n12\n";
		const struct span part = {text, (size_t)seeded_below(&rand, sizeof(text))};

		for (uint64_t n = seeded_below(&rand, 4); n > 0; n--)
			text[seeded_below(&rand, sizeof(text))] = (char)seeded_next(&rand);
		assert_true(retry_after_find_ns(part, (int64_t)seeded_next(&rand)) >= 0);
	}
}

static void deadline_is_parsed_as_milliseconds(void **state)
{
	int64_t due_ns = 5;
	struct err e;

	(void)state;
	assert_int_equal(deadline_parse("1000", &due_ns, &e), 0);
	assert_int_equal(due_ns, S);
	assert_int_equal(deadline_parse("9223372036855", &due_ns, &e), -1);
	assert_int_equal(deadline_parse("", &due_ns, &e), -1);
	assert_int_equal(deadline_parse("-1", &due_ns, &e), -1);
	assert_int_equal(due_ns, S);
	assert_int_equal(deadline_left_ns(S, 0), S);
	assert_int_equal(deadline_left_ns(S, 2 * S), 0);
	assert_int_equal(deadline_left_ns(DEADLINE_NEVER, S), DEADLINE_NEVER);
	assert_int_equal(deadline_after(S, S), 2 * S);
	assert_int_equal(deadline_after(S, DEADLINE_NEVER), DEADLINE_NEVER);
}

/* Retries never exceed the configured share of first attempts plus the initial balance. */
static void retries_stay_within_the_budget(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(500); round > 0; round--) {
		uint32_t share = (uint32_t)seeded_below(&rand, PERCENT_WHOLE + 1);
		uint64_t first = 0;
		uint64_t further = 0;
		struct budget b;

		budget_init(&b);
		for (unsigned i = 0; i < 500; i++) {
			budget_earn(&b, share);
			first++;
			for (uint64_t n = seeded_below(&rand, 5); n > 0 && budget_spend(&b); n--)
				further++;
			assert_true(further * PERCENT_WHOLE <=
			            (uint64_t)BUDGET_TRIES_MAX * PERCENT_WHOLE + first * share);
		}
		budget_update_crc(&b);
		assert_true(budget_is_valid(&b));
		((unsigned char *)&b)[seeded_below(&rand, sizeof(b))] ^= 4;
		assert_false(budget_is_valid(&b));
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(status_list_replaces_the_default_retry_rule),
	    cmocka_unit_test(invalid_status_list_leaves_the_rules_unchanged),
	    cmocka_unit_test(random_failure_sequences_respect_the_attempt_delay_and_time_limits),
	    cmocka_unit_test(the_extremes_of_delay_and_attempt_count_do_not_overflow),
	    cmocka_unit_test(a_pause_respects_its_minimum_and_the_asked_delay),
	    cmocka_unit_test(retry_after_is_found_in_headers_and_lines),
	    cmocka_unit_test(damaged_headers_never_give_a_negative_delay),
	    cmocka_unit_test(deadline_is_parsed_as_milliseconds),
	    cmocka_unit_test(retries_stay_within_the_budget),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
