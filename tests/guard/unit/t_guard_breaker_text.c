/* breaker_text: a breaker decides the same after it is encoded or moved to another clock. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/url/percent.h"
#include "guard/breaker_text.h"
#include "seeded.h"

#define S INT64_C(1000000000)

static void encode_and_decode(struct breaker *b, int64_t now_ns)
{
	struct buf text = {0};
	int64_t saved_ns;
	struct err e;

	breaker_to_text(&text, b, now_ns);
	assert_int_equal(breaker_from_text(buf_span(&text), b, &saved_ns, &e), 0);
	assert_int_equal(saved_ns, now_ns);
	buf_done(&text);
}

/* Makes one call if the breaker allows it, and returns the time until the next call may run. */
static int64_t make_call(struct breaker *b, bool has_failed, const struct breaker_time *at)
{
	static const struct breaker_rules rules = {.in_a_row = 9,
	                                           .rate = PERCENT_WHOLE / 3,
	                                           .calls_min = 20,
	                                           .calls_max = BREAKER_CALLS,
	                                           .window_ns = 300 * S,
	                                           .open_ns = 2 * S,
	                                           .open_max_ns = 20 * S};
	struct breaker_ticket ticket;
	int64_t wait_ns;

	if (breaker_decide(b, at->boot_ns, &ticket, &wait_ns) != BREAKER_REFUSED)
		(void)breaker_record(b, &rules, &ticket, has_failed, at);
	(void)breaker_decide(b, at->boot_ns, &ticket, &wait_ns);
	return wait_ns;
}

static void a_stored_breaker_and_its_copy_decide_like_the_original(void **state)
{
	const int64_t offset_ns = -1700000000 * S;
	struct breaker_time at = {.boot_ns = 1800000000 * S};
	uint64_t seed = seeded();
	struct breaker original, stored, copy;

	(void)state;
	breaker_init(&original, breaker_no_boot_id);
	stored = copy = original;
	for (unsigned i = 0; i < 2000 + seeded_rounds(4000); i++) {
		/* The long healthy periods make the ring of recent calls wrap around. */
		const bool has_failed = seeded_below(&seed, 100) < (i % 1000 < 700 ? 10 : 70);
		struct breaker_time local;
		int64_t wait_ns;

		at.boot_ns += (int64_t)seeded_below(&seed, S);
		at.random = seeded_next(&seed);
		local =
		    (struct breaker_time){.boot_ns = at.boot_ns + offset_ns, .random = at.random};
		breaker_copy_state(&copy, &stored, offset_ns);
		wait_ns = make_call(&original, has_failed, &at);
		assert_int_equal(make_call(&stored, has_failed, &at), wait_ns);
		assert_int_equal(make_call(&copy, has_failed, &local), wait_ns);
		encode_and_decode(&stored, at.boot_ns);
		assert_int_equal(stored.generation, original.generation);
		assert_int_equal(stored.calls, original.calls);
		assert_int_equal(stored.failures, original.failures);
	}
	assert_true(original.generation > 0);
}

static void truncated_text_is_refused(void **state)
{
	struct buf text = {0};
	int64_t saved_ns;
	struct breaker b;
	struct err e;

	(void)state;
	breaker_init(&b, breaker_no_boot_id);
	(void)make_call(&b, true, &(struct breaker_time){.boot_ns = S});
	breaker_to_text(&text, &b, S);
	for (size_t len = 0; len + 2 < text.len; len++) {
		assert_int_equal(
		    breaker_from_text((struct span){text.data, len}, &b, &saved_ns, &e), -1);
		assert_int_equal(e.code, EBADMSG);
	}
	buf_done(&text);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_stored_breaker_and_its_copy_decide_like_the_original),
	    cmocka_unit_test(truncated_text_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
