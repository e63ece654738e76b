/* Tests the parsing of valid and invalid ping URLs. */
#include "vigil/protocol/ping.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define UUID "5bf66975-d4c7-4bf5-bcc8-b8d8a82ea278"

static int parse_address(struct span path, const char *query, struct ping *ret, struct err *e)
{
	return ping_parse(path, span_str(query), ping_guess_form(path), ret, e);
}

static void valid_ping_urls_are_parsed(void **state)
{
	static const struct {
		const char *path, *key, *slug;
		enum ping_kind kind;
		int status;
	} want[] = {
	    {"k/backup", "k", "backup", PING_END, 0},
	    {"k/backup/", "k", "backup", PING_END, 0},
	    {"k/backup/0", "k", "backup", PING_END, 0},
	    {"k/backup/255", "k", "backup", PING_END, 255},
	    {"k/backup/007", "k", "backup", PING_END, 7},
	    {"k/backup/fail", "k", "backup", PING_END, 1},
	    {"k/backup/start", "k", "backup", PING_START, 0},
	    {"k/backup/log", "k", "backup", PING_LOG, 0},
	    {"k/backup/start/", "k", "backup", PING_START, 0},
	    {"k/fail", "k", "fail", PING_END, 0},
	    {UUID, UUID, "", PING_END, 0},
	    {UUID "/", UUID, "", PING_END, 0},
	    {UUID "/start", UUID, "", PING_START, 0},
	    {UUID "/log", UUID, "", PING_LOG, 0},
	    {UUID "/fail/", UUID, "", PING_END, 1},
	    {UUID "/75", UUID, "", PING_END, 75},
	    {UUID "/backup", UUID, "backup", PING_END, 0},
	    {UUID "/1000", UUID, "1000", PING_END, 0},
	    {UUID "/7/start", UUID, "7", PING_START, 0},
	    {"a%2Fb%3D/db-1_x.Y", "a%2Fb%3D", "db-1_x.Y", PING_END, 0},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(want) / sizeof(want[0]); i++) {
		struct ping p;
		struct err e;

		assert_int_equal(parse_address(span_str(want[i].path), "", &p, &e), 0);
		assert_true(span_is(p.key, span_str(want[i].key)));
		assert_true(span_is(ping_key(span_str(want[i].path)), span_str(want[i].key)));
		assert_true(span_is(p.slug, span_str(want[i].slug)));
		assert_int_equal(p.kind, want[i].kind);
		assert_int_equal(p.status, want[i].status);
	}
}

static void invalid_ping_urls_are_rejected(void **state)
{
	static const char *const bad[] = {
	    "",       "k",           "k/",          "/backup",        "//",
	    "k/a b",  "k/a%20b",     "k/-a",        "k/../a",         "k/a/256",
	    "k/a/-1", "k/a/start/0", "k/a/started", "k/a/0/0",        "k/a//x",
	    "k/a/+1", "k/a/1.0",     "k/\xc3\xa4",  "k/a/0000000001",
	};
	char longest[PING_SLUG_MAX + 4] = "k/";
	struct ping p;
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_int_equal(parse_address(span_str(bad[i]), "", &p, &e), -1);
		assert_int_equal(e.code, EINVAL);
	}
	memset(longest + 2, 'a', PING_SLUG_MAX);
	assert_int_equal(parse_address(span_str(longest), "", &p, &e), 0);
	longest[PING_SLUG_MAX + 2] = 'a';
	assert_int_equal(parse_address((struct span){longest, sizeof(longest) - 1}, "", &p, &e),
	                 -1);
}

static void an_action_appended_to_the_query_string_is_recognized(void **state)
{
	static const struct {
		const char *path, *query, *rest;
		enum ping_kind kind;
		int status;
	} want[] = {
	    {"k/a", "every=6h/fail", "every=6h", PING_END, 1},
	    {UUID, "create=1/start", "create=1", PING_START, 0},
	    {"k/a", "every=6h/2", "every=6h", PING_END, 2},
	    {"k/a", "every=0+0+*+*+*/2", "every=0+0+*+*+*/2", PING_END, 0},
	    {"k/a", "every=0%200%20*%20*%201-5/2", "every=0%200%20*%20*%201-5/2", PING_END, 0},
	    {"k/a", "every=0+0+*+*+*/2/fail", "every=0+0+*+*+*/2", PING_END, 1},
	    {"k/a", "every=0+0+*+*+*&tz=Etc/GMT/2", "every=0+0+*+*+*&tz=Etc/GMT", PING_END, 2},
	    {"k/a", "every=*:0/15", "every=*:0/15", PING_END, 0},
	    {"k/a", "every=Mon+9..17%3A0/15", "every=Mon+9..17%3A0/15", PING_END, 0},
	    {"k/a", "every=%2A:0/15/fail", "every=%2A:0/15", PING_END, 1},
	    {"k/a", "every=*-*-*+02:00/1", "every=*-*-*+02:00", PING_END, 1},
	    {"k/a", "every=*:0+UTC/2", "every=*:0+UTC", PING_END, 2},
	    {"k/a", "every=Mon+1:0%3B+Tue+2:0%3B+3:0/1", "every=Mon+1:0%3B+Tue+2:0%3B+3:0",
	     PING_END, 1},
	    {"k/a", "tz=Europe/Berlin", "tz=Europe/Berlin", PING_END, 0},
	    {"k/a/start", "x=y/fail", "x=y/fail", PING_START, 0},
	    {"k/a", "/", "/", PING_END, 0},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(want) / sizeof(want[0]); i++) {
		struct ping p;
		struct err e;

		assert_int_equal(parse_address(span_str(want[i].path), want[i].query, &p, &e), 0);
		assert_true(span_is(p.query, span_str(want[i].rest)));
		assert_int_equal(p.kind, want[i].kind);
		assert_int_equal(p.status, want[i].status);
	}
}

static void only_the_given_uuid_is_masked(void **state)
{
	char text[] =
	    UUID " 0bf66975-d4c7-4bf5-bcc8-b8d8a82ea278 5BF66975-D4C7-4BF5-BCC8-B8D8A82EA278";

	(void)state;
	ping_hide_uuid(text, strlen(text), span_str(UUID));
	assert_string_equal(text, "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx "
	                          "0bf66975-d4c7-4bf5-bcc8-b8d8a82ea278 "
	                          "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(valid_ping_urls_are_parsed),
	    cmocka_unit_test(invalid_ping_urls_are_rejected),
	    cmocka_unit_test(an_action_appended_to_the_query_string_is_recognized),
	    cmocka_unit_test(only_the_given_uuid_is_masked),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
