/* rate: with random callers, no period admits more calls than the rate and the burst allow. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "guard/rate_json.h"
#include "seeded.h"

#define S     INT64_C(1000000000)
#define TURNS 400

static const unsigned char boot_id[RATE_BOOT_ID] = {1};

static void rate_is_parsed_as_count_per_duration(void **state)
{
	static const struct {
		const char *text;
		int64_t interval_ns;
	} good[] = {{"30/m", 2 * S},      {"5/s", S / 5},     {"1/h", 3600 * S},
	            {"100/10s", S / 10},  {"1/d", 86400 * S}, {"2/1m30s", 45 * S},
	            {"1/1.5", 3 * S / 2}, {"1/60", 60 * S}};
	static const char *const bad[] = {"",    "30",   "/m",    "30/",  "0/m",         "x/m",
	                                  "3/x", "-1/m", "1/m/s", "1/0s", "1000000/1us", "1/400d"};
	int64_t interval_ns = 7;
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		assert_int_equal(rate_parse(good[i].text, &interval_ns, &e), 0);
		assert_int_equal(interval_ns, good[i].interval_ns);
	}
	interval_ns = 7;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_int_equal(rate_parse(bad[i], &interval_ns, &e), -1);
		assert_int_equal(interval_ns, 7);
	}
}

/* Callers arrive at random times.  Each caller either waits until it is admitted or gives up. */
static void admitted_calls_never_exceed_the_rate_and_burst(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(300); round > 0; round--) {
		const struct rate_rules rules = {.interval_ns =
		                                     1 + (int64_t)seeded_below(&rand, 10 * S),
		                                 .burst = 1 + (uint32_t)seeded_below(&rand, 5)};
		int64_t turns[TURNS];
		struct rate_time at = {.boot_ns = S};
		struct rate r;

		rate_init(&r, &rules, boot_id);
		for (unsigned n = 0; n < TURNS;) {
			int64_t wait_ns;

			at.boot_ns += (int64_t)seeded_below(&rand, 2 * (uint64_t)rules.interval_ns);
			wait_ns = rate_wait_ns(&r, at.boot_ns);
			if (wait_ns > 0 && seeded_below(&rand, 3) == 0)
				continue;
			rate_reserve(&r, &at);
			turns[n] = at.boot_ns + wait_ns;
			assert_true(n == 0 || turns[n] >= turns[n - 1]);
			/* Any burst + 1 consecutive admitted calls span at least one interval. */
			for (unsigned k = rules.burst; k <= n && k < 20; k++)
				assert_true(turns[n] - turns[n - k] >=
				            (int64_t)(k - rules.burst + 1) * rules.interval_ns);
			n++;
		}
		assert_int_equal(r.taken, TURNS);
	}
}

static void full_burst_is_allowed_after_an_idle_period(void **state)
{
	const struct rate_rules rules = {.interval_ns = S, .burst = 3};
	const struct rate_time at = {.boot_ns = 100 * S};
	struct rate r;

	(void)state;
	rate_init(&r, &rules, boot_id);
	for (int i = 0; i < 3; i++) {
		assert_int_equal(rate_wait_ns(&r, at.boot_ns), 0);
		rate_reserve(&r, &at);
	}
	assert_int_equal(rate_wait_ns(&r, at.boot_ns), S);
}

static void earlier_calls_still_delay_the_next_call_after_a_reboot(void **state)
{
	static const unsigned char other[RATE_BOOT_ID] = {2};
	const struct rate_rules rules = {.interval_ns = 3600 * S, .burst = 1};
	const struct rate_time before = {.boot_ns = 50000 * S, .wall_ns = 1000000 * S};
	const struct rate_time after = {.boot_ns = 10 * S, .wall_ns = 1000600 * S};
	const struct rate_time set_back = {.boot_ns = 10 * S, .wall_ns = S};
	struct rate r;
	struct rate copy;
	struct err e;

	(void)state;
	rate_init(&r, &rules, boot_id);
	rate_reserve(&r, &before);
	rate_update_crc(&r);
	copy = r;
	assert_int_equal(rate_validate(&r, other, &after, &e), 0);
	assert_int_equal(rate_wait_ns(&r, after.boot_ns), 3000 * S);
	/* If the clock was set back, the caller waits for one interval instead of eleven days. */
	assert_int_equal(rate_validate(&copy, other, &set_back, &e), 0);
	assert_int_equal(rate_wait_ns(&copy, set_back.boot_ns), 3600 * S);
}

static struct rate_rules random_rules(uint64_t *rand)
{
	return (struct rate_rules){S << seeded_below(rand, 12),
	                           1 + (uint32_t)seeded_below(rand, 9)};
}

/* The clock starts at 0, so that many converted times lie before the boot. */
static void the_stored_rate_does_not_override_the_rate_of_a_caller(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = seeded_rounds(1000); i > 0; i--) {
		const struct rate_rules stored = random_rules(&rand), own = random_rules(&rand);
		struct rate_time at = {0};
		struct rate r, model;
		struct err e;

		rate_init(&r, &stored, boot_id);
		rate_init(&model, &own, boot_id);
		for (int turn = 0; turn < 50; turn++) {
			at.boot_ns += own.interval_ns / 4 * (int64_t)seeded_below(&rand, 7);
			at.wall_ns = at.boot_ns + 1000000 * S;
			rate_set_rules(&r, &own, &at);
			assert_int_equal(rate_wait_ns(&r, at.boot_ns),
			                 rate_wait_ns(&model, at.boot_ns));
			rate_reserve(&r, &at);
			rate_reserve(&model, &at);
			rate_set_rules(&r, &stored, &at);
			rate_update_crc(&r);
			assert_int_equal(rate_validate(&r, boot_id, &at, &e), 0);
		}
	}
}

static void flipped_bit_in_the_rate_limit_state_is_detected(void **state)
{
	const struct rate_rules rules = {.interval_ns = S, .burst = 1};
	const struct rate_time at = {.boot_ns = S};
	uint64_t rand = seeded();
	struct rate r;
	struct err e;

	(void)state;
	rate_init(&r, &rules, boot_id);
	rate_update_crc(&r);
	for (unsigned i = seeded_rounds(500); i > 0; i--) {
		struct rate hurt = r;

		((unsigned char *)&hurt)[seeded_below(&rand, sizeof(hurt))] ^=
		    (unsigned char)(1u << seeded_below(&rand, 8));
		assert_int_equal(rate_validate(&hurt, boot_id, &at, &e), -1);
		assert_int_equal(e.code, EBADMSG);
	}
}

static void limit_round_trips_through_json(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = seeded_rounds(1000); i > 0; i--) {
		const struct rate_rules rules = {1 + (int64_t)(seeded_next(&rand) >> 2),
		                                 1 + (uint32_t)seeded_below(&rand, RATE_BURST_MAX)};
		unsigned char clock[RATE_BOOT_ID];
		struct buf value = {0};
		struct rate r;
		struct rate got;

		for (size_t k = 0; k < sizeof(clock); k++)
			clock[k] =
			    seeded_below(&rand, 4) == 0 ? 0 : (unsigned char)seeded_next(&rand);
		rate_init(&r, &rules, clock);
		r.next_ns = (int64_t)(seeded_next(&rand) >> 1);
		r.next_wall_ns = (int64_t)(seeded_next(&rand) >> 1);
		r.taken = seeded_next(&rand) >> 1;
		rate_update_crc(&r);
		rate_to_json(&value, &r);
		assert_true(rate_from_json((struct span){value.data, value.len}, &got));
		assert_memory_equal(&r, &got, sizeof(r));
		assert_false(rate_from_json((struct span){value.data, value.len - 1}, &got));
		buf_done(&value);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(rate_is_parsed_as_count_per_duration),
	    cmocka_unit_test(admitted_calls_never_exceed_the_rate_and_burst),
	    cmocka_unit_test(full_burst_is_allowed_after_an_idle_period),
	    cmocka_unit_test(earlier_calls_still_delay_the_next_call_after_a_reboot),
	    cmocka_unit_test(the_stored_rate_does_not_override_the_rate_of_a_caller),
	    cmocka_unit_test(flipped_bit_in_the_rate_limit_state_is_detected),
	    cmocka_unit_test(limit_round_trips_through_json),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
