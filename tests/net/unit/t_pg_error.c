#include <errno.h>
#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/count.h"
#include "net/pg/pg_impl.h"
#include "seeded.h"

#define FAILED "connection to server at \"db\", port 5432 failed: "

static void query_errors_are_classified_by_sqlstate(void **state)
{
	static const struct {
		const char *sqlstate, *message;
		int code;
	} cases[] = {
	    {"08006", "", ECONNRESET},
	    {"22P02", "invalid input syntax", EBADMSG},
	    {"23505", "", EBADMSG},
	    {"25006", "", EAGAIN},
	    {"40001", "", EAGAIN},
	    {"40003", "", ECONNRESET},
	    {"42501", "", EPERM},
	    {"42P01", "", ENOENT},
	    {"53100", "", ENOSPC},
	    {"55P03", "", EAGAIN},
	    {"57014", "", ECONNRESET},
	    {"57P01", "", ECONNRESET},
	    {"53200", "out of memory", EIO},
	    {"", "cannot allocate memory for input buffer\nlost synchronization", ENOMEM},
	    {"", "out of memory for query result", ENOMEM},
	    {"EV001", "", EIO},
	    {"P0001", "authentication failed", EIO},
	    {"08P01", "query_wait_timeout", EAGAIN},
	    {"08P01", "client_login_timeout (server down)", ECONNREFUSED},
	    {"08P01", "server conn crashed?", ECONNRESET},
	    {"08P01", "query_timeout", ECONNRESET},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		if (pg_code_of_error(cases[i].sqlstate, cases[i].message) != cases[i].code)
			fail_msg("%s %s", cases[i].sqlstate, cases[i].message);
}

static void connection_errors_are_classified_by_their_message(void **state)
{
	static const struct {
		const char *message;
		int code;
	} cases[] = {
	    {FAILED "Connection refused\n\tIs the server running?\n", ECONNREFUSED},
	    {FAILED "session is read-only\n", EAGAIN},
	    {FAILED "FATAL:  57P03: the database system is starting up\n", EAGAIN},
	    {FAILED "FATAL:  57P01: terminating connection\n", ECONNREFUSED},
	    {FAILED "FATAL:  3D000: database \"x\" does not exist\n", ENOENT},
	    {FAILED "FATALE:  28P01: autenticazione con password fallita\n", EPERM},
	    {FAILED "ERROR:  08P01: no more connections allowed (max_client_conn)\n", EAGAIN},
	    {FAILED "FATAL:  08P01: certificate authentication failed\n", EPERM},
	    {FAILED "FATAL:  22023: invalid value for parameter \"work_mem\"\n", EOPNOTSUPP},
	    {FAILED "SSL error: certificate verify failed\n", EOPNOTSUPP},
	    {FAILED "channel binding required, but SSL not in use\n", EOPNOTSUPP},
	    {"invalid gssencmode value: \"x\"\n", EOPNOTSUPP},
	    {"could not match 2 port numbers to 1 hosts\n", EOPNOTSUPP},
	    {"could not translate host name \"certificates\" to address\n", ECONNREFUSED},
	};
	struct err e;

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		assert_int_equal(pg_set_connect_error(&e, cases[i].message), -1);
		if (e.code != cases[i].code)
			fail_msg("%s", cases[i].message);
	}
	pg_set_connect_error(&e, FAILED "FATAL:  28000: no entry\nLOCATION:  auth.c:1\n");
	assert_string_equal(e.msg, "PostgreSQL: no entry");
}

static void a_connect_error_is_always_classified_as_safe_to_retry(void **state)
{
	static const char *const pieces[] = {"FATAL", ":  ",  ": ",      "08006", "08P01",
	                                     "57P01", "4",    "40003",   "XX000", "\n",
	                                     " ",     FAILED, "FATAL:  "};
	uint64_t rand = seeded();

	(void)state;
	for (int round = 0; round < 20000; round++) {
		struct buf message = {0};
		struct err e;

		for (uint64_t left = seeded_below(&rand, 8); left > 0; left--)
			buf_add_str(&message, pieces[seeded_below(&rand, COUNT(pieces))]);
		buf_add_char(&message, '\0');
		pg_set_connect_error(&e, message.data);
		if (pg_error_is_unknown(&e) || !pg_error_is_transient(&e))
			fail_msg("code %d for '%s'", e.code, message.data);
		buf_done(&message);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(query_errors_are_classified_by_sqlstate),
	    cmocka_unit_test(connection_errors_are_classified_by_their_message),
	    cmocka_unit_test(a_connect_error_is_always_classified_as_safe_to_retry),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
