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
#include "base/text.h"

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
	    {"writer", true, true, true, true},
	};
	struct buf file = {0};
	struct tokens t;
	struct err e;

	(void)state;
	put_line(&file, "ping", "pinger");
	put_line(&file, "add", "adder");
	put_line(&file, "read", "reader");
	put_line(&file, "write", "writer");
	assert_int_equal(tokens_parse(&t, (struct span){file.data, file.len}, &e), 0);
	for (size_t i = 0; i < sizeof(want) / sizeof(want[0]); i++) {
		enum tokens_right has = tokens_right_of(&t, span_str(want[i].token));

		assert_true(tokens_allow(has, TOKENS_NOTHING));
		assert_int_equal(tokens_allow(has, TOKENS_PING), want[i].pings);
		assert_int_equal(tokens_allow(has, TOKENS_ADD), want[i].adds);
		assert_int_equal(tokens_allow(has, TOKENS_READ), want[i].reads);
		assert_int_equal(tokens_allow(has, TOKENS_WRITE), want[i].writes);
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

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(each_right_allows_only_its_operations),
	    cmocka_unit_test(unknown_right_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
