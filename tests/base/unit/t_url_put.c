#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/count.h"
#include "base/url/url.h"
#include "seeded.h"

#define ROUNDS   5000
#define TEXT_MAX 12

static void postgresql_urls_are_written_in_canonical_form(void **state)
{
	static const char *const cases[][2] = {
	    {"postgres://db", "postgresql://db"},
	    {"POSTGRESQL://", "postgresql://"},
	    {"postgresql:///shop?host=%2Frun", "postgresql:///shop?host=/run"},
	    {"postgresql://a%40b@/shop", "postgresql://a%40b@/shop"},
	    {"postgresql://:5433/shop", "postgresql://:5433/shop"},
	    {"postgresql://%2frun%2fmy%20db:1,[::1]:2", "postgresql://%2Frun%2Fmy%20db:1,[::1]:2"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct buf text = {0};
		struct url u;
		struct err e;

		if (url_parse(&u, cases[i][0], &e) < 0)
			fail_msg("'%s': %s", cases[i][0], e.msg);
		url_put(&text, &u);
		buf_add_char(&text, '\0');
		assert_string_equal(text.data, cases[i][1]);
		buf_done(&text);
		url_done(&u);
	}
}

static void invalid_urls_and_secrets_are_refused(void **state)
{
	static const char *const cases[] = {"redis://:6379",
	                                    "redis://%2Frun",
	                                    "postgresql://:",
	                                    "postgresql://%2Fa%00",
	                                    "postgresql://%2F%",
	                                    "postgresql://a,",
	                                    "postgresql://u:secret@db",
	                                    "postgresql://db?sslpassword=secret",
	                                    "postgresql://db?pass%77ord=secret"};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct url u;
		struct err e;

		if (url_parse(&u, cases[i], &e) == 0)
			fail_msg("'%s' was accepted", cases[i]);
		assert_null(strstr(e.msg, "secret"));
	}
}

static void a_password_is_removed_from_the_user_or_the_parameters(void **state)
{
	/* Each case has a URL, that URL without its password, and the password. */
	static const char *const cases[][3] = {
	    {"p://u:a:b@c@db/x?user=a@b", "p://u@db/x?user=a@b", "a:b@c"},
	    {"p://:a@db", "p://db", "a"},
	    {"p://u:@db", "p://u@db", ""},
	    {"p://db?password=a", "p://db", "a"},
	    {"p://db?password=a&b=1", "p://db?b=1", "a"},
	    {"p://db?b=1&password=a&c=2", "p://db?b=1&c=2", "a"},
	    {"p://u@db:5432/x?password-file=a&b=password=c"},
	    {"p://u:a@b/c@db"},
	    {"u:a@db"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct buf rest = {0};
		struct span password;

		assert_int_equal(url_remove_password(cases[i][0], &rest, &password),
		                 cases[i][1] != NULL);
		if (cases[i][1] != NULL) {
			assert_string_equal(rest.data, cases[i][1]);
			assert_true(span_is(password, span_str(cases[i][2])));
		}
		buf_done(&rest);
	}
}

/* Fills `to` with the prefix and random bytes, of which half have a meaning in URLs. */
static const char *make_text(uint64_t *rand, const char *prefix, char to[TEXT_MAX])
{
	static const char marks[] = ":/?#@&=%,[] ";
	size_t len = (size_t)snprintf(to, TEXT_MAX, "%s", prefix);

	for (const size_t end = len + seeded_below(rand, TEXT_MAX - len); len < end; len++)
		to[len] = seeded_below(rand, 2) == 0 ? marks[seeded_below(rand, strlen(marks))]
		                                     : (char)(1 + seeded_below(rand, 255));
	to[len] = '\0';
	return to;
}

static struct url make_url(uint64_t *rand, char texts[8][TEXT_MAX])
{
	const char *const hosts[] = {"db", "10.0.0.1", "fe80::1%eth0",
	                             make_text(rand, "/", texts[0])};
	struct url u = {.scheme = URL_POSTGRESQL, .path = make_text(rand, "/", texts[1])};

	if (seeded_below(rand, 2) == 0)
		u.user = make_text(rand, "u", texts[2]);
	u.hosts = seeded_below(rand, 4);
	for (size_t i = 0; i < u.hosts; i++)
		u.host[i] = (struct url_host){hosts[seeded_below(rand, COUNT(hosts))],
		                              (uint16_t)(seeded_below(rand, 2) * 5432)};
	u.params = seeded_below(rand, 3);
	for (size_t i = 0; i < u.params; i++)
		u.param[i] = (struct url_param){make_text(rand, i == 0 ? "a" : "b", texts[3 + i]),
		                                make_text(rand, "", texts[5 + i])};
	return u;
}

static void assert_urls_equal(const struct url *a, const struct url *b)
{
	assert_string_equal(a->user != NULL ? a->user : "", b->user != NULL ? b->user : "");
	assert_string_equal(a->path, b->path);
	assert_int_equal(a->hosts, b->hosts);
	for (size_t i = 0; i < a->hosts; i++) {
		assert_string_equal(a->host[i].name, b->host[i].name);
		assert_int_equal(a->host[i].port, b->host[i].port);
	}
	assert_int_equal(a->params, b->params);
	for (size_t i = 0; i < a->params; i++)
		assert_string_equal(a->param[i].value, url_param(b, a->param[i].name));
}

static void a_written_url_parses_to_the_same_parts(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (int round = 0; round < ROUNDS; round++) {
		char texts[8][TEXT_MAX];
		const struct url made = make_url(&rand, texts);
		struct buf text = {0};
		struct url parsed;
		struct err e;

		url_put(&text, &made);
		buf_add_char(&text, '\0');
		if (url_parse(&parsed, text.data, &e) < 0)
			fail_msg("'%s': %s", text.data, e.msg);
		assert_urls_equal(&made, &parsed);
		url_done(&parsed);
		buf_done(&text);
	}
}

static void a_random_password_parameter_is_extracted_from_the_url_and_decoded(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (int round = 0; round < ROUNDS; round++) {
		char texts[8][TEXT_MAX];
		struct url u = make_url(&rand, texts);
		const char *password = make_text(&rand, "", texts[7]);
		const size_t at = seeded_below(&rand, u.params + 1);
		struct buf without = {0}, with = {0}, rest = {0}, decoded = {0};
		struct span found;

		url_put(&without, &u);
		buf_add_char(&without, '\0');
		memmove(u.param + at + 1, u.param + at, (u.params++ - at) * sizeof(*u.param));
		u.param[at] = (struct url_param){"password", password};
		url_put(&with, &u);
		buf_add_char(&with, '\0');
		assert_true(url_remove_password(with.data, &rest, &found));
		assert_string_equal(rest.data, without.data);
		url_put_decoded(&decoded, found);
		buf_add_char(&decoded, '\0');
		assert_string_equal(decoded.data, password);
		buf_done(&without);
		buf_done(&with);
		buf_done(&rest);
		buf_done(&decoded);
	}
}

static void any_password_is_masked_in_a_message(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (int round = 0; round < ROUNDS; round++) {
		char password[TEXT_MAX], noise[TEXT_MAX], message[TEXT_MAX + 64];

		make_text(&rand, "p", password);
		password[strcspn(password, " '\"")] = '\0';
		snprintf(message, sizeof(message), "'redis://u:%s@db:1/0' failed", password);
		url_mask_passwords(message);
		assert_string_equal(message, "'redis://u:*@db:1/0' failed");
		make_text(&rand, "x://", noise);
		memcpy(message, noise, strlen(noise) + 1);
		url_mask_passwords(message);
		assert_true(strlen(message) <= strlen(noise));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(postgresql_urls_are_written_in_canonical_form),
	    cmocka_unit_test(invalid_urls_and_secrets_are_refused),
	    cmocka_unit_test(a_password_is_removed_from_the_user_or_the_parameters),
	    cmocka_unit_test(a_written_url_parses_to_the_same_parts),
	    cmocka_unit_test(any_password_is_masked_in_a_message),
	    cmocka_unit_test(a_random_password_parameter_is_extracted_from_the_url_and_decoded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
