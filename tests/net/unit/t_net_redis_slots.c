/* redis_slots: hash slots, redirections and the map of a Redis Cluster. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "net/redis/redis_slots.h"
#include "seeded.h"

static const struct redis_address sender = {"sender", 1};

static unsigned slot_of(const char *key)
{
	return redis_slot(span_str(key));
}

static void slots_follow_the_specification(void **state)
{
	(void)state;
	assert_int_equal(slot_of("123456789"), 0x31c3);
	assert_int_equal(slot_of("{user1000}.following"), slot_of("user1000"));
	assert_int_equal(slot_of("foo{{bar}}zap"), slot_of("{bar"));
	assert_int_equal(slot_of("foo{bar}{zap}"), slot_of("bar"));
	assert_int_not_equal(slot_of("foo{}{bar}"), slot_of("bar"));
}

static void every_cluster_slot_is_the_hash_of_some_number_below_110000(void **state)
{
	bool is_seen[REDIS_SLOTS] = {false};
	char number[16];

	(void)state;
	for (int n = 0; n < 110000; n++) {
		snprintf(number, sizeof(number), "%d", n);
		is_seen[slot_of(number)] = true;
	}
	assert_null(memchr(is_seen, 0, sizeof(is_seen)));
}

static void a_generated_hash_tag_maps_a_key_to_the_same_slot_as_a_given_key(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(200); round > 0; round--) {
		char key[8] = "";
		struct buf other = {0};

		for (size_t len = seeded_below(&rand, sizeof(key)); len > 0; len--)
			key[len - 1] = "{}ab\xff"[seeded_below(&rand, 5)];
		buf_add_str(&other, "dlock:,");
		redis_put_slot_tag(&other, span_str(key));
		buf_add_str(&other, key);
		assert_int_equal(redis_slot(buf_span(&other)), slot_of(key));
		buf_done(&other);
	}
}

static void redirections_name_a_slot_and_a_node(void **state)
{
	static const char *const hosts[][2] = {{"MOVED 3999 10.0.0.1:6381", "10.0.0.1"},
	                                       {"MOVED 3999 :6381", "sender"},
	                                       {"ASK 3999 fd00::1:6381", "fd00::1"},
	                                       {"ASK 3999 [fd00::1]:6381", "fd00::1"}};
	static const char *const invalid[] = {"MOVED",          "MOVED 1",     "MOVED 16384 h:1",
	                                      "MOVED 1 h:0",    "MOVED 1 ?:1", "MOVED 1 h\033:1",
	                                      "ERR MOVED 1 h:1"};
	struct redis_redirect r;

	(void)state;
	for (size_t i = 0; i < COUNT(hosts); i++) {
		assert_true(redis_parse_redirect(hosts[i][0], &sender, &r));
		assert_int_equal(r.is_permanent, hosts[i][0][0] == 'M');
		assert_int_equal(r.slot, 3999);
		assert_string_equal(r.to.host, hosts[i][1]);
		assert_int_equal(r.to.port, 6381);
	}
	for (size_t i = 0; i < COUNT(invalid); i++)
		assert_false(redis_parse_redirect(invalid[i], &sender, &r));
}

static void corrupted_moved_reply_is_rejected_or_gives_a_valid_slot_and_address(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(5000); round > 0; round--) {
		const int host_len = (int)seeded_below(&rand, 300);
		struct redis_redirect r;
		char text[400];
		const int len = snprintf(text, sizeof(text), "MOVED %d %0*d:%d",
		                         (int)seeded_below(&rand, 20000), host_len, 0,
		                         (int)seeded_below(&rand, 70000));

		text[seeded_below(&rand, len)] = (char)seeded_next(&rand);
		if (!redis_parse_redirect(text, &sender, &r))
			continue;
		assert_true(r.slot < REDIS_SLOTS && r.to.port > 0);
		assert_true(r.to.host[0] != '\0' && strlen(r.to.host) <= URL_HOST_LEN_MAX);
	}
}

static void iterating_over_the_slot_map_visits_each_node_once(void **state)
{
	static struct redis_slot_map m;
	const struct redis_address a = {"a", 1}, b = {"a", 2};
	struct err e;

	(void)state;
	assert_int_equal(redis_slot_map_assign(&m, 0, 999, &a, &e), 0);
	assert_int_equal(redis_slot_map_assign(&m, 10, 19, &b, &e), 0);
	assert_int_equal(redis_slot_map_owner(&m, 19)->port, 2);
	assert_null(redis_slot_map_owner(&m, 1000));
	assert_int_equal(redis_slot_map_next_node(&m, 0), 10);
	assert_int_equal(redis_slot_map_next_node(&m, 10), -1);
	assert_int_equal(redis_slot_map_assign(&m, 0, REDIS_SLOTS, &a, &e), -1);
	assert_int_equal(redis_slot_map_assign(&m, -1, 0, &a, &e), -1);
	for (int n = 3; n <= REDIS_NODES_MAX + 1; n++)
		assert_int_equal(
		    redis_slot_map_assign(&m, n, n, &(struct redis_address){"a", n}, &e),
		    n <= REDIS_NODES_MAX ? 0 : -1);
	redis_slot_map_done(&m);
	assert_null(redis_slot_map_owner(&m, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(slots_follow_the_specification),
	    cmocka_unit_test(every_cluster_slot_is_the_hash_of_some_number_below_110000),
	    cmocka_unit_test(a_generated_hash_tag_maps_a_key_to_the_same_slot_as_a_given_key),
	    cmocka_unit_test(redirections_name_a_slot_and_a_node),
	    cmocka_unit_test(corrupted_moved_reply_is_rejected_or_gives_a_valid_slot_and_address),
	    cmocka_unit_test(iterating_over_the_slot_map_visits_each_node_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
