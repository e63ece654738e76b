/* Tests the rights in a token file, and which operations each right allows. */
#include "daemon/tokens.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/count.h"
#include "base/text.h"
#include "daemon/route.h"

static void put_line(struct buf *file, const char *right, const char *token)
{
	unsigned char hash[HASH_BLAKE2B_LEN];

	hash_blake2b_256(token, strlen(token), hash);
	buf_printf(file, "%s ", right);
	for (size_t i = 0; i < sizeof(hash); i++)
		buf_printf(file, "%02x", hash[i]);
	buf_printf(file, " %s\n", token);
}

static void each_right_allows_only_its_operations(void **state)
{
	static const struct {
		const char *token;
		bool pings, adds, reads, writes;
	} want[] = {
	    {"nobody", false, false, false, false}, {"pinger", true, false, false, false},
	    {"adder", true, true, false, false},    {"reader", false, false, true, false},
	    {"writer", true, true, true, true},     {"operator", true, true, true, true},
	};
	struct buf file = {0};
	struct tokens t;
	struct err e;

	(void)state;
	put_line(&file, "ping", "pinger");
	put_line(&file, "add", "adder");
	put_line(&file, "read", "reader");
	put_line(&file, "read", "writer");
	put_line(&file, "write", "writer");
	put_line(&file, "admin", "operator");
	assert_int_equal(tokens_parse(&t, (struct span){file.data, file.len}, &e), 0);
	for (size_t i = 0; i < sizeof(want) / sizeof(want[0]); i++) {
		const struct tokens_line *line = tokens_find(&t, span_str(want[i].token));
		const struct grant g = line != NULL ? line->grant : (struct grant){0};

		assert_true(route_allows(ROUTE_OPEN, &g));
		assert_int_equal(route_allows(ROUTE_PING, &g), want[i].pings);
		assert_int_equal(route_allows(ROUTE_ADD, &g), want[i].adds);
		assert_int_equal(route_allows(ROUTE_READ, &g), want[i].reads);
		assert_int_equal(route_allows(ROUTE_WRITE, &g), want[i].writes);
		assert_int_equal(route_allows(ROUTE_ADMIN, &g), g.right == GRANT_ADMIN);
	}
	tokens_done(&t);
	buf_done(&file);
}

static void unknown_right_is_rejected(void **state)
{
	struct buf file = {0};
	struct tokens t;
	struct err e;

	(void)state;
	put_line(&file, "append", "x");
	assert_int_equal(tokens_parse(&t, (struct span){file.data, file.len}, &e), -1);
	assert_int_equal(e.code, EBADMSG);
	buf_done(&file);
}

static void prefixes_cover_keys_and_the_names_of_tools(void **state)
{
	static const struct {
		const char *key;
		bool reads, writes;
	} want[] = {
	    {"shop/", true, true},
	    {"shop/a/b", true, true},
	    {"shared/a", true, false},
	    {"dlock/shop/a", true, true},
	    {"dlock,queue/shop/a", true, true},
	    {"ratelimit/shared/a", true, false},
	    {"", false, false},
	    {"shop", false, false},
	    {"shops/a", false, false},
	    {"dlock/", false, false},
	    {"dlock/dlock/shop/a", false, false},
	    {"dlock,backup", false, false},
	};
	struct tokens_line line;
	struct err e;

	(void)state;
	assert_int_equal(
	    tokens_parse_line(span_str("write key ci\twrite:shop/  read:shared/ "), &line, &e), 1);
	for (size_t i = 0; i < COUNT(want); i++) {
		const struct span key = span_str(want[i].key);

		assert_int_equal(grant_has_key(&line.grant, GRANT_READ, key), want[i].reads);
		assert_int_equal(grant_has_key(&line.grant, GRANT_WRITE, key), want[i].writes);
	}
	assert_true(route_allows(ROUTE_STATUS, &line.grant));
	assert_true(route_allows(ROUTE_WRITE_KEYS, &line.grant));
	for (enum route_right right = ROUTE_PING; right <= ROUTE_ADMIN; right++)
		assert_false(route_allows(right, &line.grant));
}

static void invalid_prefixes_are_rejected(void **state)
{
	static const char *const lines[] = {
	    "write key a write:shop",   "write key a write:",
	    "write key a shop/",        "read key a write:shop/",
	    "admin key a read:shop/",   "ping key a read:shop/",
	    "write key a write:dlock/", "read key a read:ratelimit/shop/"};
	struct tokens_line line;
	struct err e;

	(void)state;
	for (size_t i = 0; i < COUNT(lines); i++)
		assert_int_equal(tokens_parse_line(span_str(lines[i]), &line, &e), -1);
}

static void listed_prefixes_do_not_overlap(void **state)
{
	const struct grant g = {.right = GRANT_WRITE,
	                        .name = span_str("ci"),
	                        .prefixes = span_str("write:a/b/ read:a/ read:c/ write:c/")};
	struct buf json = {0};

	(void)state;
	buf_add_char(&json, '{');
	grant_put_json(&json, &g);
	buf_add_char(&json, '\0');
	assert_string_equal(json.data, "{\"Name\":\"ci\",\"Right\":\"write\","
	                               "\"Read\":[\"a/\",\"c/\"],\"Write\":[\"a/b/\",\"c/\"]");
	buf_done(&json);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(each_right_allows_only_its_operations),
	    cmocka_unit_test(unknown_right_is_rejected),
	    cmocka_unit_test(prefixes_cover_keys_and_the_names_of_tools),
	    cmocka_unit_test(invalid_prefixes_are_rejected),
	    cmocka_unit_test(listed_prefixes_do_not_overlap),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
