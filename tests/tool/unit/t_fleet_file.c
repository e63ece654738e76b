/* fleet_file: a file reads back as written, and no damage is accepted in part or quoted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tool/fleet_file.h"

#define ROUNDS 200

static void put_random_fleet(struct buf *text, unsigned *seed)
{
	struct fleet f = {.serial = 1 + (unsigned)rand_r(seed)};
	struct err e;

	for (int i = rand_r(seed) % 4 * 2; i >= 0; i--) {
		char host[32];

		snprintf(host, sizeof(host), rand_r(seed) % 2 ? "fd00::%d" : "db-%d.example", i);
		assert_int_equal(fleet_add_host(&f, span_str(host), &e), 0);
	}
	for (size_t i = 0; i < CRYPT_KEY_LEN; i++) {
		f.key[i] = (unsigned char)rand_r(seed);
		f.vigil_key[i] = (unsigned char)rand_r(seed);
	}
	for (int i = rand_r(seed) % 3; i > 0; i--)
		fleet_add_receivers(&f.receivers, span_str("# note\r\n command echo SECRET\r\n"));
	fleet_put(text, &f, true);
	fleet_done(&f);
}

static void a_file_reads_back_and_no_part_of_it_is_accepted(void **state)
{
	(void)state;
	for (unsigned round = 0; round < ROUNDS; round++) {
		struct buf text = {0}, again = {0};
		unsigned seed = round;
		struct fleet f = {0};
		struct err e;

		put_random_fleet(&text, &seed);
		assert_int_equal(fleet_parse(&f, buf_span(&text), &e), 0);
		assert_true(f.has_keys);
		fleet_put(&again, &f, true);
		assert_true(span_is(buf_span(&text), buf_span(&again)));
		fleet_done(&f);
		for (size_t len = 0; len < text.len - 1; len++) {
			assert_int_equal(fleet_parse(&f, (struct span){text.data, len}, &e), -1);
			fleet_done(&f);
		}
		buf_done(&text);
		buf_done(&again);
	}
}

static void a_damaged_file_gives_no_unsafe_host_and_is_not_quoted(void **state)
{
	(void)state;
	for (unsigned round = 0; round < 100 * ROUNDS; round++) {
		struct buf text = {0};
		unsigned seed = round;
		struct fleet f = {0};
		struct err e;
		size_t at;

		put_random_fleet(&text, &seed);
		at = (size_t)rand_r(&seed) % text.len;
		text.data[at] = (char)rand_r(&seed);
		if (fleet_parse(&f, buf_span(&text), &e) < 0)
			assert_null(strstr(e.msg, "SECRET"));
		for (size_t i = 0; i < f.host_count; i++)
			assert_null(strpbrk(f.hosts[i], " \t'\"\\$`;&|<>%,/"));
		fleet_done(&f);
		buf_done(&text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_file_reads_back_and_no_part_of_it_is_accepted),
	    cmocka_unit_test(a_damaged_file_gives_no_unsafe_host_and_is_not_quoted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
