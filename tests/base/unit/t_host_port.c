/* host_port: validates HOST:PORT addresses, and explains what is wrong with an invalid address. */
#include "base/url/host_port.h"

#include <errno.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/count.h"

static void valid_addresses_are_accepted(void **state)
{
	static const char *const good[] = {
	    "127.0.0.1:8500", "localhost:0",      "db-1.example.org:65535",
	    "[::1]:8500",     "[fe80::1%eth0]:1",
	};
	struct err e;

	(void)state;
	for (size_t i = 0; i < COUNT(good); i++)
		if (host_port_check(good[i], &e) < 0)
			fail_msg("%s", e.msg);
}

static void the_error_for_an_invalid_address_names_the_missing_or_invalid_part(void **state)
{
	static const char *const bad[][2] = {
	    {"28999", "the host is missing; for example, use 127.0.0.1:28999"},
	    {":28999", "the host is missing; for example, use 127.0.0.1:28999"},
	    {"http://a:1", "remove the URL scheme"},
	    {"db1", "the port is missing"},
	    {"[::1]", "the port is missing"},
	    {"::1:8500", "brackets"},
	    {"a:", "the port must be a number"},
	    {"a:65536", "the port must be a number"},
	    {"a:1x", "the port must be a number"},
	    {"", "the host is not valid"},
	    {"\"a:1\"", "the host is not valid"},
	    {"a b:1", "the host is not valid"},
	    {"[]:1", "the host is not valid"},
	};
	struct err e;

	(void)state;
	for (size_t i = 0; i < COUNT(bad); i++) {
		assert_int_equal(host_port_check(bad[i][0], &e), -1);
		assert_int_equal(e.code, EINVAL);
		if (strstr(e.msg, bad[i][1]) == NULL)
			fail_msg("'%s': %s", bad[i][0], e.msg);
	}
}

static void an_address_list_has_only_host_port_pairs_separated_by_commas(void **state)
{
	(void)state;
	assert_true(host_port_is_list("a:1"));
	assert_true(host_port_is_list("a:1,[::1]:2,10.0.0.3:3"));
	assert_false(host_port_is_list("a:1,"));
	assert_false(host_port_is_list("a:1,b"));
	assert_false(host_port_is_list("a:1/b"));
	assert_false(host_port_is_list("./a:1"));
	assert_false(host_port_is_list("8500"));
	assert_false(host_port_is_list(""));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(valid_addresses_are_accepted),
	    cmocka_unit_test(the_error_for_an_invalid_address_names_the_missing_or_invalid_part),
	    cmocka_unit_test(an_address_list_has_only_host_port_pairs_separated_by_commas),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
