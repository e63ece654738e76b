/* retry: when a request to a store is retried, tested in virtual time. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dlock/error.h"
#include "dlock/store_retry.h"
#include "seeded.h"

#define MS INT64_C(1000000)
#define S  (1000 * MS)

static uint64_t chance;

/* Fails every attempt with this error code, and returns how long the retries go on. */
static int64_t endure(struct store_retry *p, int code, int64_t from_ns, struct err *e)
{
	int64_t now_ns = from_ns;
	int64_t next_ns;

	for (;;) {
		e->code = code;
		next_ns = store_retry_next(p, e, now_ns, seeded_next(&chance));
		if (next_ns == 0)
			return now_ns - from_ns;
		assert_true(next_ns > now_ns && next_ns - now_ns <= S);
		now_ns = next_ns;
		if (now_ns - from_ns > 86400 * S)
			return INT64_MAX;
	}
}

static void transient_errors_are_retried_until_the_deadline(void **state)
{
	const int codes[] = {LOCK_UNREACHABLE, LOCK_BUSY};
	struct store_retry p;
	struct err e;

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		store_retry_begin(&p, 7 * S, 67 * S);
		assert_int_equal(endure(&p, codes[i], 7 * S, &e), 60 * S);
		assert_int_equal(e.code, codes[i]);
	}
}

static void unreachable_server_that_replied_once_is_reported_as_busy(void **state)
{
	struct store_retry p;
	struct err e;

	(void)state;
	store_retry_begin(&p, 0, 60 * S);
	store_retry_succeeded(&p);
	assert_int_equal(endure(&p, LOCK_UNREACHABLE, 0, &e), 60 * S);
	assert_int_equal(e.code, LOCK_BUSY);
	store_retry_begin(&p, 0, 60 * S);
	e.code = LOCK_BUSY;
	assert_true(store_retry_next(&p, &e, 0, 0) > 0);
	assert_int_equal(endure(&p, LOCK_UNREACHABLE, S, &e), 59 * S);
	assert_int_equal(e.code, LOCK_BUSY);
}

static void without_a_deadline_only_a_server_that_never_replied_times_out(void **state)
{
	struct store_retry p;
	struct err e;

	(void)state;
	store_retry_begin(&p, 5 * S, INT64_MAX);
	assert_int_equal(endure(&p, LOCK_UNREACHABLE, 5 * S, &e), STORE_SILENCE_NS);
	assert_int_equal(e.code, LOCK_UNREACHABLE);
	store_retry_begin(&p, 5 * S, INT64_MAX);
	assert_true(endure(&p, LOCK_BUSY, 5 * S, &e) == INT64_MAX);
	store_retry_begin(&p, 5 * S, INT64_MAX);
	store_retry_succeeded(&p);
	assert_true(endure(&p, LOCK_UNREACHABLE, 5 * S, &e) == INT64_MAX);
}

static void expired_deadline_allows_no_retry(void **state)
{
	struct store_retry p;
	struct err e = {.code = LOCK_BUSY};

	(void)state;
	store_retry_begin(&p, S, S);
	assert_int_equal(store_retry_next(&p, &e, S, 0), 0);
	assert_int_equal(e.code, LOCK_BUSY);
}

static void permanent_errors_are_not_retried(void **state)
{
	const int codes[] = {LOCK_NO_SERVER, LOCK_UNSUPPORTED, LOCK_DAMAGED, LOCK_WRONG_STORE,
	                     EPERM,          ENOMEM,           EACCES};
	struct store_retry p;

	(void)state;
	for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
		struct err e = {.code = codes[i]};

		store_retry_begin(&p, 0, INT64_MAX);
		store_retry_succeeded(&p);
		assert_int_equal(store_retry_next(&p, &e, 0, 0), 0);
		assert_int_equal(e.code, codes[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(transient_errors_are_retried_until_the_deadline),
	    cmocka_unit_test(unreachable_server_that_replied_once_is_reported_as_busy),
	    cmocka_unit_test(without_a_deadline_only_a_server_that_never_replied_times_out),
	    cmocka_unit_test(expired_deadline_allows_no_retry),
	    cmocka_unit_test(permanent_errors_are_not_retried),
	};

	chance = seeded();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
