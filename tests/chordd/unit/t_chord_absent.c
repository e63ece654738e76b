/* absent: which of the neighbours that have disappeared are reported as dead. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "chordd/replica/absent.h"

/* The ring has the nodes A to E in this order, and the observer is E. */
struct observer {
	struct absent_nodes absent;
	uint64_t now_ms;
	char names[8];
};

static struct chord_peer peer_named(char name)
{
	return (struct chord_peer){.id = {{(uint64_t)name}}, .port = (uint16_t)name};
}

/* Returns the absent nodes after those in `gone` have disappeared.  `pred` is 0 if unknown. */
static const char *observe(struct observer *o, const char *gone, char successor, char pred)
{
	const struct chord_peer me = peer_named('E'), next = peer_named(successor),
				before = peer_named(pred);
	const struct chord_view v = {.me = &me,
	                             .successors = &next,
	                             .successor_count = 1,
	                             .pred = pred != 0 ? &before : NULL};
	size_t count = 0;

	o->now_ms += 1000;
	for (; *gone != '\0'; gone++) {
		const struct chord_peer p = peer_named(*gone);

		absent_add_suspect(&o->absent, &p, o->now_ms);
	}
	absent_classify_suspects(&o->absent, &v, o->now_ms);
	for (int name = 'A'; name < 'E'; name++)
		for (size_t i = 0; i < o->absent.count; i++)
			if (o->absent.node[i].at.port == (uint16_t)name)
				o->names[count++] = (char)name;
	o->names[count] = '\0';
	return o->names;
}

static void dead_adjacent_nodes_are_reported_whichever_death_is_noticed_first(void **state)
{
	struct observer together = {0}, reversed = {0}, apart = {0};

	(void)state;
	assert_string_equal(observe(&together, "CD", 'A', 'B'), "CD");
	assert_string_equal(observe(&reversed, "DC", 'A', 'B'), "CD");
	assert_string_equal(observe(&apart, "C", 'A', 'D'), "");
	assert_string_equal(observe(&apart, "D", 'A', 'B'), "CD");
}

static void a_death_is_reported_once_the_new_predecessor_is_known(void **state)
{
	struct observer o = {0};

	(void)state;
	assert_string_equal(observe(&o, "CD", 'A', 0), "");
	assert_string_equal(observe(&o, "", 'A', 'B'), "CD");
	absent_forget(&o.absent);
	assert_string_equal(observe(&o, "A", 'B', 'B'), "A");
}

static void nodes_that_leave_properly_are_not_reported(void **state)
{
	const struct chord_peer d = peer_named('D');
	struct observer o = {0};

	(void)state;
	assert_string_equal(observe(&o, "C", 'A', 'D'), "");
	absent_note_departure(&o.absent, &d.id);
	assert_string_equal(observe(&o, "D", 'A', 'B'), "");
	o.now_ms += 60000;
	assert_string_equal(observe(&o, "B", 'A', 'A'), "B");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(dead_adjacent_nodes_are_reported_whichever_death_is_noticed_first),
	    cmocka_unit_test(a_death_is_reported_once_the_new_predecessor_is_known),
	    cmocka_unit_test(nodes_that_leave_properly_are_not_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
