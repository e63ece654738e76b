/* Tests the format of the checkpoints from which workers start. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "fail_alloc.h"
#include "sagarun/job/checkpoint.h"
#include "seeded.h"

#define STORE    "{\"store\":\"0f3a0000000000000000000000000000\","
#define EXAMPLE  STORE "\"through\":\"9120\",\"jobs\":[16,1,4000,250]}"
#define SEQS_MAX 100u

static void the_example_in_the_header_file_is_read_and_written(void **state)
{
	struct job_checkpoint c;
	struct buf text = {0};

	(void)state;
	assert_true(job_checkpoint_decode(span_str(EXAMPLE), 9121, &c));
	assert_int_equal(c.through, 9120);
	assert_int_equal(c.count, 251);
	assert_int_equal(c.seqs[0], 17);
	assert_int_equal(c.seqs[1], 4018);
	assert_int_equal(c.seqs[250], 4267);
	job_checkpoint_encode(&text, &c);
	buf_add_char(&text, '\0');
	assert_string_equal(text.data, EXAMPLE);
	buf_done(&text);
	free(c.seqs);
}

static void random_checkpoints_survive_a_round_trip(void **state)
{
	uint64_t rand = seeded();
	uint64_t seqs[SEQS_MAX];

	(void)state;
	for (unsigned round = seeded_rounds(1000); round > 0; round--) {
		struct job_checkpoint want = {.seqs = seqs, .count = round % SEQS_MAX};
		struct job_checkpoint got;
		struct buf text = {0};

		want.store[round % ID_LEN] = (unsigned char)seeded_next(&rand);
		for (size_t i = 0; i < want.count; i++) {
			want.through += 1 + (seeded_any_size(&rand) >> 24);
			seqs[i] = want.through;
		}
		want.through += seeded_below(&rand, 2);
		job_checkpoint_encode(&text, &want);
		assert_true(job_checkpoint_decode(buf_span(&text), want.through + 1, &got));
		assert_memory_equal(got.store, want.store, ID_LEN);
		assert_int_equal(got.through, want.through);
		assert_int_equal(got.count, want.count);
		assert_memory_equal(got.seqs, seqs, want.count * sizeof(*seqs));
		free(got.seqs);
		buf_done(&text);
	}
}

static void invalid_checkpoints_are_refused(void **state)
{
	static const char *const invalid[] = {
	    "",
	    "[]",
	    "{\"through\":\"9\",\"jobs\":[]}",
	    "{\"store\":7,\"through\":\"9\",\"jobs\":[]}",
	    "{\"store\":\"0f3a\",\"through\":\"9\",\"jobs\":[]}",
	    STORE "\"jobs\":[]}",
	    STORE "\"through\":\"9\"}",
	    STORE "\"through\":\"9\",\"jobs\":{}}",
	    STORE "\"through\":\"10\",\"jobs\":[]}",
	    STORE "\"through\":\"9\",\"jobs\":[1]}",
	    STORE "\"through\":\"9\",\"jobs\":[-1,1]}",
	    STORE "\"through\":\"9\",\"jobs\":[1,1.5]}",
	    STORE "\"through\":\"9\",\"jobs\":[9,1]}",
	    STORE "\"through\":\"9\",\"jobs\":[0,5,0,5]}",
	    STORE "\"through\":\"9\",\"jobs\":[1,1,18446744073709551615,1]}",
	    STORE "\"through\":\"9\",\"jobs\":[1,18446744073709551615]}",
	};
	struct job_checkpoint c;

	(void)state;
	for (size_t i = 0; i < COUNT(invalid); i++)
		if (job_checkpoint_decode(span_str(invalid[i]), 10, &c))
			fail_msg("accepted: %s", invalid[i]);
}

static void decoding_a_checkpoint_fails_if_an_allocation_fails(void **state)
{
	struct job_checkpoint c;

	(void)state;
	fail_alloc_at(1);
	assert_false(job_checkpoint_decode(span_str(EXAMPLE), 9121, &c));
	assert_true(fail_alloc_end());
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(the_example_in_the_header_file_is_read_and_written),
	    cmocka_unit_test(random_checkpoints_survive_a_round_trip),
	    cmocka_unit_test(invalid_checkpoints_are_refused),
	    cmocka_unit_test(decoding_a_checkpoint_fails_if_an_allocation_fails),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
