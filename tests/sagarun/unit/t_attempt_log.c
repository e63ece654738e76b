/* attempt_log: after any series of writes and saves, the store has exactly the expected bytes. */
#include "sagarun/run/attempt_log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "assert_range.h"
#include "base/mask.h"
#include "evlog/store/attachment.h"
#include "os/clock.h"
#include "seeded.h"
#include "tmp_dir.h"

struct expectation {
	struct span all;
	uint64_t end, stored, head;
};

static void check_piece(const struct attachment_piece *piece, void *arg)
{
	struct expectation *x = arg;

	assert_true(piece->position >= x->end && piece->position + piece->bytes.len <= x->all.len);
	assert_memory_equal(piece->bytes.p, x->all.p + piece->position, piece->bytes.len);
	x->head += piece->position == x->head ? piece->bytes.len : 0;
	x->end = piece->position + piece->bytes.len;
	x->stored += piece->bytes.len;
}

static uint64_t least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static void run_random_attempt(const struct saga_journal *j, uint64_t seq, uint64_t *rand)
{
	const size_t half = 1 + seeded_below(rand, 2000), longest = 1 + seeded_below(rand, 3000);
	struct attempt_log *l = attempt_log_new(2 * half);
	struct buf all = {0};
	struct err e;

	attempt_log_begin(l, seq);
	for (uint64_t left = 1 + seeded_below(rand, 30); left > 0; left--) {
		const size_t before = all.len;
		struct expectation x;

		for (uint64_t n = seeded_below(rand, longest); n > 0; n--)
			buf_add_char(&all, (char)seeded_next(rand));
		attempt_log_add(l, (struct span){all.data + before, all.len - before});
		attempt_log_save(l, j, left == 1 ? LOG_SAVE_LAST : LOG_SAVE_PROGRESS);
		x = (struct expectation){.all = buf_span(&all)};
		assert_int_equal(attachment_read(j->store, (struct attachment){"saga-a", seq}, 0,
		                                 check_piece, &x, &e),
		                 0);
		assert_int_equal(x.end, all.len);
		assert_true(x.head >= least(half, all.len));
		assert_uint_in_range(x.stored, least(2 * half, all.len),
		                     (left == 1 ? 2 : 3) * half);
	}
	buf_done(&all);
	attempt_log_free(l);
}

static void an_attempt_log_keeps_the_beginning_and_the_end_of_the_output(void **state)
{
	struct saga_journal j = {.id = "a", .stream = "saga-a"};
	uint64_t rand = seeded();
	char *dir = tmp_dir_new_fast();
	struct err e;

	(void)state;
	assert_int_equal(evlog_create(dir, &(struct evlog_init){.now_ns = clock_wall_ns()}, &e), 0);
	j.store = evlog_open(dir, &(struct evlog_config){0}, &(struct buf){0}, &e);
	assert_non_null(j.store);
	for (uint64_t seq = 1; seq <= 200; seq++)
		run_random_attempt(&j, seq, &rand);
	evlog_close(j.store);
	tmp_dir_free(dir);
}

static void a_secret_is_masked_wherever_the_text_is_split(void **state)
{
	const struct span secret = span_str("abac");
	uint64_t rand = seeded();

	(void)state;
	for (int round = 0; round < 500; round++) {
		struct buf whole = {0}, held = {0}, shown = {0};

		for (int i = 0; i < 60; i++) {
			const char c = "aabc"[seeded_below(&rand, 4)];
			size_t decided;

			buf_add_char(&whole, c);
			buf_add_char(&held, c);
			mask_secret(&held, secret);
			decided = held.len - mask_count_undecided(buf_span(&held), secret);
			buf_add(&shown, held.data, decided);
			buf_consume(&held, decided);
		}
		buf_add(&shown, held.data, held.len);
		mask_secret(&whole, secret);
		assert_true(span_is(buf_span(&shown), buf_span(&whole)));
		buf_done(&whole);
		buf_done(&held);
		buf_done(&shown);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(an_attempt_log_keeps_the_beginning_and_the_end_of_the_output),
	    cmocka_unit_test(a_secret_is_masked_wherever_the_text_is_split),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
