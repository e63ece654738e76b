/* The graph of a week as text. */
#include "vigil/table/week_graph.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "seeded.h"

#define NOW_NS (INT64_C(1798415940) * 1000000000) /* Sunday, 2026-12-27 23:59 UTC. */

static int64_t utc(int64_t wall_ns)
{
	(void)wall_ns;
	return 0;
}

static int64_t six_hours_east(int64_t wall_ns)
{
	(void)wall_ns;
	return INT64_C(6) * 3600;
}

static void add_sample(struct week *w, int hours_ago, double sample, bool has_failed)
{
	week_add(w, week_make_hour(NOW_NS - hours_ago * WEEK_HOUR_NS, &sample, has_failed));
}

static void expect_graph(const struct week_graph *g, const char *text)
{
	struct buf b = {0};

	week_graph_put(&b, g);
	buf_add_char(&b, '\0');
	assert_string_equal(b.data, text);
	buf_done(&b);
}

static void values_are_drawn_with_their_limits_and_failures(void **state)
{
	struct week w = {0};
	const struct week_graph g = {
	    .week = &w,
	    .now_ns = NOW_NS,
	    .east_s = utc,
	    .width = 40,
	    .bounds = {
		.is_expected = true, .has_min = true, .min = 40, .has_max = true, .max = 80}};

	(void)state;
	add_sample(&w, 167, 50, false);
	add_sample(&w, 72, 0, true);
	add_sample(&w, 1, 120, true);
	add_sample(&w, 0, 60, false);
	expect_graph(&g, "week     0 to 120, 6h per column\n"
	                 "    120 |                           #\n"
	                 "        |                           #\n"
	                 "     80 |---------------------------#\n"
	                 "        |:                          #\n"
	                 "     40 |#--------------------------#\n"
	                 "        |#              .           #\n"
	                 "      0 +---------------x-----------x\n"
	                 "         Mon Tue Wed Thu Fri Sat Sun\n");
	week_done(&w);
}

static void the_graph_of_run_durations_fits_a_narrow_terminal(void **state)
{
	struct week w = {0};
	const struct week_graph g = {
	    .week = &w, .now_ns = NOW_NS, .east_s = six_hours_east, .width = 24};

	(void)state;
	add_sample(&w, 30, 0.3, false);
	add_sample(&w, 0, 252, false);
	expect_graph(&g, "week     300ms to 4m12s, 12h per column\n"
	                 "  4m12s |             #\n"
	                 "        |             #\n"
	                 "        |             #\n"
	                 "        |             #\n"
	                 "        |             #\n"
	                 "        |           . #\n"
	                 "      0 +--------------\n"
	                 "          T W T F S S M\n");
	week_done(&w);
}

static void entries_outside_the_last_week_are_not_drawn(void **state)
{
	struct week w = {0};
	const struct week_graph g = {.week = &w, .now_ns = NOW_NS, .east_s = utc, .width = 80};

	(void)state;
	add_sample(&w, WEEK_HOURS, 1, false);
	expect_graph(&g, "");
	add_sample(&w, -1, 1, false);
	expect_graph(&g, "");
	week_done(&w);
}

static double random_number(uint64_t *rng)
{
	static const double scales[] = {0, 1e-320, 1e-30, 1e-3, 1, 1e6, 1e30, 1e305};

	return ((double)(seeded_next(rng) % 2001) - 1000) * scales[seeded_next(rng) % 8];
}

static void assert_graph_fits(const struct buf *b, const struct week_graph *g)
{
	size_t lines = 0, width = 0;

	for (size_t i = 0; i < b->len; i++) {
		assert_true(g->is_utf8 || (unsigned char)b->data[i] < 0x80);
		width = b->data[i] == '\n' ? 0 : width + ((b->data[i] & 0xc0) != 0x80);
		lines += b->data[i] == '\n';
		assert_true(lines == 0 || width <= g->width);
	}
	assert_int_equal(lines, WEEK_GRAPH_ROWS + 3);
}

static void the_graph_fits_its_width_for_any_values(void **state)
{
	uint64_t rng = seeded();

	(void)state;
	for (int i = 0; i < 1000; i++) {
		const uint64_t bits = seeded_next(&rng);
		struct week w = {0};
		struct week_graph g = {
		    .week = &w,
		    .now_ns = NOW_NS,
		    .east_s = utc,
		    .is_utf8 = bits & 1,
		    .width = WEEK_GRAPH_MARGIN + 7 + seeded_next(&rng) % 200,
		    .bounds = {.is_expected = bits & 2, .has_min = bits & 4, .has_max = bits & 8}};
		struct buf b = {0};

		g.bounds.min = random_number(&rng);
		g.bounds.max = random_number(&rng);
		for (uint64_t k = 0; k <= (bits >> 8) % 5; k++)
			add_sample(&w, (int)((bits >> (8 * k)) % WEEK_HOURS), random_number(&rng),
			           k == 2);
		week_graph_put(&b, &g);
		assert_graph_fits(&b, &g);
		buf_done(&b);
		week_done(&w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(values_are_drawn_with_their_limits_and_failures),
	    cmocka_unit_test(the_graph_of_run_durations_fits_a_narrow_terminal),
	    cmocka_unit_test(entries_outside_the_last_week_are_not_drawn),
	    cmocka_unit_test(the_graph_fits_its_width_for_any_values),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
