/* redis_url: the forms of URLs in shoal-redis(7). */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "net/redis/redis_url.h"
#include "seeded.h"

static void read_url(const char *text, struct url *url, struct redis_settings *s)
{
	struct err e;

	assert_int_equal(url_parse(url, text, &e), 0);
	assert_int_equal(redis_read_url(url, s, &e), 0);
}

static void scheme_aliases_such_as_valkey_are_normalized_to_redis_or_rediss(void **state)
{
	static const char *const all[][2] = {
	    {"valkey://h", "redis://h"},
	    {"VALKEYS://h:1", "rediss://h:1"},
	    {"rediss+sentinel://a,b/main", "rediss+sentinel://a,b/main"},
	    {"redis+cluster://a,redis+cluster://b", "redis+cluster://a,b"},
	    {"rediss+quorum://a,b,c", "rediss+quorum://a,b,c"},
	    {"redis://h?ssl=True", "rediss://h?ssl=True"},
	    {"redis://h?tls=1", "rediss://h?tls=1"},
	    {"redis://h?ssl=on", "rediss://h?ssl=on"},
	    {"redis://h?ssl=false", "redis://h?ssl=false"}};

	(void)state;
	for (size_t i = 0; i < COUNT(all); i++) {
		struct redis_settings s;
		struct buf text = {0};
		struct url url;

		assert_true(url_is_redis(all[i][0]));
		read_url(all[i][0], &url, &s);
		url_put(&text, &url);
		buf_add_char(&text, '\0');
		assert_string_equal(text.data, all[i][1]);
		buf_done(&text);
		url_done(&url);
	}
	assert_false(url_is_redis("redis"));
	assert_false(url_is_redis("redis+other://h"));
}

static void the_url_path_gives_the_primary_name_database_and_key_prefix(void **state)
{
	static const char *const zero[] = {"redis://h", "redis://h/", "redis://h/0",
	                                   "redis+sentinel://h/7", "redis://h/0?db=00"};
	struct redis_settings s;
	struct url url;

	(void)state;
	for (size_t i = 0; i < COUNT(zero); i++) {
		read_url(zero[i], &url, &s);
		assert_int_equal(s.database.len, 0);
		assert_string_equal(s.key_prefix, "");
		url_done(&url);
	}
	read_url("redis+sentinel://a,b/main/10/a/b:", &url, &s);
	assert_true(span_is(s.database, span_str("10")));
	assert_string_equal(s.key_prefix, "a/b:");
	assert_true(span_is(s.primary_name, span_str("main")));
	assert_int_equal(url_server_count(&url), 1);
	assert_int_equal(redis_default_port(&url), 26379);
	url_done(&url);
}

static void contradictory_or_invalid_url_parts_are_rejected(void **state)
{
	static const char *const all[][2] = {
	    {"redis+sentinel://h", "must end with the name"},
	    {"redis+cluster://h?socket=/s", "?socket"},
	    {"rediss://h?key-file=k", "needs ?cert-file"},
	    {"rediss://h?server-name=", "is empty"},
	    {"redis://h/0/a*", "key prefix"},
	    {"redis+cluster://h/0/{a}", "key prefix"},
	    {"redis://h/0?db=2", "different databases"},
	    {"redis://h?db=", "number of a database"},
	    {"rediss://h?ssl_cert_reqs=CERT_NONE", "always verified"},
	    {"rediss://h?ssl_cert_reqs=none", "always verified"}};

	(void)state;
	for (size_t i = 0; i < COUNT(all); i++) {
		struct redis_settings s;
		struct url url;
		struct err e;

		assert_int_equal(url_parse(&url, all[i][0], &e), 0);
		assert_int_equal(redis_read_url(&url, &s, &e), -1);
		assert_int_equal(e.code, EOPNOTSUPP);
		assert_non_null(strstr(e.msg, all[i][1]));
		url_done(&url);
	}
}

static void a_password_with_unescaped_special_characters_is_removed_from_the_url(void **state)
{
	static const char letters[] = "aZ09+/=@:,#&!";
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(2000); round > 0; round--) {
		char password[40] = "", text[100];
		struct buf rest = {0};
		struct span found;

		for (size_t len = seeded_below(&rand, sizeof(password)); len > 0; len--)
			password[len - 1] = letters[seeded_below(&rand, sizeof(letters) - 1)];
		snprintf(text, sizeof(text), "rediss://default:%s@h:6380/1?ca-file=/a@b", password);
		assert_true(url_remove_password(text, &rest, &found));
		assert_true(span_is(found, span_str(password)));
		assert_string_equal(rest.data, "rediss://default@h:6380/1?ca-file=/a@b");
		buf_done(&rest);
	}
}

static void an_accepted_prefix_is_short_and_has_no_special_character(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(2000); round > 0; round--) {
		char path[100] = "/0/";
		const size_t len = 1 + seeded_below(&rand, 80);
		const struct url url = {.scheme = URL_REDIS, .path = path};
		struct redis_settings s;
		struct err e;

		memset(path + 3, 'a', len);
		path[3 + seeded_below(&rand, len)] = (char)(1 + seeded_below(&rand, 255));
		if (redis_read_url(&url, &s, &e) < 0)
			continue;
		assert_string_equal(s.key_prefix, path + 3);
		assert_true(len <= REDIS_KEY_PREFIX_MAX);
		assert_null(strpbrk(s.key_prefix, "*?[]\\{}, \n"));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(scheme_aliases_such_as_valkey_are_normalized_to_redis_or_rediss),
	    cmocka_unit_test(an_accepted_prefix_is_short_and_has_no_special_character),
	    cmocka_unit_test(the_url_path_gives_the_primary_name_database_and_key_prefix),
	    cmocka_unit_test(contradictory_or_invalid_url_parts_are_rejected),
	    cmocka_unit_test(a_password_with_unescaped_special_characters_is_removed_from_the_url),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
