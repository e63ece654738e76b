/* zone: offsets agree with those of the C library, and no damaged file is read out of bounds. */
#include "vigil/schedule/zone.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "os/clock.h"
#include "os/file.h"
#include "seeded.h"

#define YEAR_S   INT64_C(31556952)
#define MONTH_S  (YEAR_S / 12)
#define FROM_S   (2 * YEAR_S)
#define YEARS    130
#define CHANGE_S 1000

static const char *const rules[] = {
    "CET-1CEST,M3.5.0,M10.5.0/3",           "EST5EDT,M3.2.0,M11.1.0",
    "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", "<-04>4<-03>,M9.1.6/24,M4.1.6/24",
    "IST-1GMT0,M10.5.0,M3.5.0/1",           "<-02>2<-01>,M3.5.0/-1,M10.5.0/0",
    "EET-2EEST,M2.5.4/50,M12.5.4/0:30:15",  "<+0545>-5:45",
};

/*
 * Builds a TZif file whose UTC offset is 60 seconds until CHANGE_S.  After that, the TZ rule
 * applies, or an offset of 120 seconds if the rule is empty.
 */
static void put_file(struct buf *b, const char *rule)
{
	static const char empty[44] = "TZif2";
	static const char header[44] = {'T', 'Z', 'i', 'f', '2', [35] = 1, [39] = 2};
	static const unsigned char data[] = {
	    0, 0, 0, 0,   0, 0, CHANGE_S / 256, CHANGE_S % 256, 1, 0, 0, 0, 60, 0, 0,
	    0, 0, 0, 120, 0, 0};

	buf_clear(b);
	buf_add(b, empty, sizeof(empty));
	buf_add(b, header, sizeof(header));
	buf_add(b, data, sizeof(data));
	buf_printf(b, "\n%s\n", rule);
}

static int64_t libc_east_s(int64_t second)
{
	return clock_utc_offset_s(second * CLOCK_NS_PER_SEC);
}

/*
 * Compares the zone's UTC offsets with those of libc, at random times and on both sides of any
 * offset change in the following month.
 */
static void compare_with_libc(const struct buf *file, const char *tz, unsigned rounds,
                              uint64_t *rand)
{
	struct zone z;
	struct err e;

	if (zone_read((struct span){file->data, file->len}, &z, &e) < 0)
		fail_msg("%s: %s", tz, e.msg);
	assert_int_equal(setenv("TZ", tz, 1), 0);
	tzset();
	for (unsigned i = 0; i < rounds; i++) {
		int64_t from = FROM_S + (int64_t)seeded_below(rand, YEARS * YEAR_S);
		int64_t to = from + MONTH_S;

		while (to - from > 1 && libc_east_s(from) != libc_east_s(to)) {
			int64_t middle = (from + to) / 2;

			if (libc_east_s(middle) == libc_east_s(from))
				from = middle;
			else
				to = middle;
		}
		if (zone_east_s(&z, from * CLOCK_NS_PER_SEC) != libc_east_s(from) ||
		    zone_east_s(&z, to * CLOCK_NS_PER_SEC) != libc_east_s(to))
			fail_msg("%s differs at %jd or %jd", tz, (intmax_t)from, (intmax_t)to);
	}
}

static void posix_tz_rules_give_the_same_utc_offsets_as_libc(void **state)
{
	uint64_t rand = seeded();
	struct buf file = {0};

	(void)state;
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
		put_file(&file, rules[i]);
		compare_with_libc(&file, rules[i], seeded_rounds(2000), &rand);
	}
	buf_done(&file);
}

/* The test needs tzdata.  Without it, the other tests still cover the file format. */
static void installed_zones_agree_with_libc(void **state)
{
	uint64_t rand = seeded();
	struct buf file = {0};
	glob_t found = {0};
	struct err e;

	(void)state;
	(void)glob("/usr/share/zoneinfo/[A-Z]*/*", 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		buf_clear(&file);
		if (file_read(AT_FDCWD, found.gl_pathv[i], ZONE_FILE_MAX, &file, &e) == 0)
			compare_with_libc(&file, found.gl_pathv[i], seeded_rounds(50), &rand);
	}
	globfree(&found);
	buf_done(&file);
}

static void a_zone_file_without_a_tz_rule_uses_its_transitions(void **state)
{
	struct buf file = {0};
	struct zone z = {0};
	struct err e;

	(void)state;
	assert_int_equal(zone_east_s(&z, 1), 0);
	put_file(&file, "");
	assert_int_equal(zone_read((struct span){file.data, file.len}, &z, &e), 0);
	assert_int_equal(zone_east_s(&z, CHANGE_S * CLOCK_NS_PER_SEC - 1), 60);
	assert_int_equal(zone_east_s(&z, CHANGE_S * CLOCK_NS_PER_SEC), 120);
	buf_done(&file);
}

static void a_damaged_zone_file_is_refused_or_gives_a_bounded_offset(void **state)
{
	uint64_t rand = seeded();
	struct buf file = {0};
	struct zone z;
	struct err e;

	(void)state;
	for (unsigned i = 0; i < seeded_rounds(20000); i++) {
		char *copy;
		size_t len;

		put_file(&file, rules[i % (sizeof(rules) / sizeof(rules[0]))]);
		len = i % 3 == 0 ? 1 + seeded_below(&rand, file.len) : file.len;
		/* An exact allocation lets a sanitizer see a read past the end. */
		copy = malloc(len);
		assert_non_null(copy);
		memcpy(copy, file.data, len);
		copy[seeded_below(&rand, len)] = (char)seeded_next(&rand);
		if (zone_read((struct span){copy, len}, &z, &e) == 0)
			assert_true(llabs(zone_east_s(&z, (int64_t)seeded_next(&rand))) <= 93600);
		else
			assert_int_equal(e.code, EBADMSG);
		free(copy);
	}
	buf_done(&file);
}

static void a_zone_name_cannot_point_outside_the_zoneinfo_directory(void **state)
{
	static const char *const good[] = {"UTC", "Etc/GMT+5", "America/Port-au-Prince", "A/B_c/D"};
	static const char *const bad[] = {"", "/UTC", "../UTC", "Etc/../UTC", ":UTC", "a b", "a\""};

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
		assert_true(zone_is_name(span_str(good[i])));
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_false(zone_is_name(span_str(bad[i])));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(posix_tz_rules_give_the_same_utc_offsets_as_libc),
	    cmocka_unit_test(installed_zones_agree_with_libc),
	    cmocka_unit_test(a_zone_file_without_a_tz_rule_uses_its_transitions),
	    cmocka_unit_test(a_damaged_zone_file_is_refused_or_gives_a_bounded_offset),
	    cmocka_unit_test(a_zone_name_cannot_point_outside_the_zoneinfo_directory),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
