/*
 * Tests on which addresses a daemon may listen, and how often it logs refused clients.  The other
 * access rules are tested in raftd-encrypted.bats.
 */
#include "daemon/access.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void without_a_key_only_local_addresses_are_served(void **state)
{
	static const char *const local[] = {"127.0.0.1:1", "127.9.9.9:1", "[::1]:1", "unix:s"};
	static const char *const others[] = {"0.0.0.0:1", "[::]:1", "192.0.2.1:1", "a:1", "12:1"};
	struct access_control g = {.has_key = false};
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(local) / sizeof(local[0]); i++)
		assert_int_equal(access_check_listen_address(&g, local[i], &e), 0);
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
		assert_int_equal(access_check_listen_address(&g, others[i], &e), -1);
		assert_int_equal(e.code, EPERM);
	}
	assert_null(access_cluster_key(&g));
	g.has_key = true;
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		assert_int_equal(access_check_listen_address(&g, others[i], &e), 0);
	assert_non_null(access_cluster_key(&g));
	access_close(&g);
	assert_null(access_cluster_key(&g));
}

static size_t lines_of(FILE *f)
{
	size_t n = 0;

	rewind(f);
	for (int c; (c = fgetc(f)) != EOF;)
		n += c == '\n';
	return n;
}

static void channel_errors_are_logged_at_a_limited_rate(void **state)
{
	const struct err why = {.code = EPROTO, .msg = "junk"};
	FILE *f = tmpfile();
	struct log log = {.level = LOG_INFO, .format = LOG_LOGFMT};
	struct access_control g = {.log = &log};

	(void)state;
	assert_non_null(f);
	log.fd = fileno(f);
	for (uint64_t ms = 5; ms < 2005; ms++)
		access_log_channel_error(&g, ms, "192.0.2.1:99", &why);
	assert_int_equal(lines_of(f), 2);
	access_log_channel_error(&g, 2005, "192.0.2.1:99", &why);
	assert_int_equal(lines_of(f), 3);
	fclose(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(without_a_key_only_local_addresses_are_served),
	    cmocka_unit_test(channel_errors_are_logged_at_a_limited_rate),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
