/* Tests the masking of secrets in a run's output. */
#include "vigil/run/output_mask.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "base/count.h"
#include "seeded.h"

#define SECRET "s3cr3t-v4lue"

static char *const variables[] = {
    (char[]){"DB_PASSWORD=" SECRET},   (char[]){"API_KEY=short"},
    (char[]){"KEY_FILE=/etc/app.key"}, (char[]){"SSH_KEY=first-line\nsecond-line"},
    (char[]){"REGION=eu-central-1"},   NULL};

static void expect_masked(const char *output, const char *text)
{
	struct buf b = {0};

	buf_add_str(&b, output);
	output_mask(&b, variables);
	buf_add_char(&b, '\0');
	assert_string_equal(b.data, text);
	buf_done(&b);
}

static void secrets_are_masked(void **state)
{
	(void)state;
	expect_masked("psql -p" SECRET SECRET, "psql -p************************");
	expect_masked("first-line\\nsecond-line", "**********\\n***********");
	expect_masked("redis://:p@w@host:1/a@b", "redis://:***@host:1/a@b");
	expect_masked("-H 'Authorization: Basic abc' x", "-H 'Authorization: *********' x");
	expect_masked("> proxy-authorization: abc\r\n", "> proxy-authorization: ***\r\n");
	expect_masked("+ api_key=12345678 MYSQL_PWD=abcdefgh",
	              "+ api_key=******** MYSQL_PWD=********");
	expect_masked("dump --password=12345678 shop", "dump --password=******** shop");
	expect_masked("curl -u bob:12345678 -H 'X-Api-Key: abcdefgh' --token ABCDEFGH x",
	              "curl -u bob:******** -H 'X-Api-Key: ********' --token ******** x");
	expect_masked("{\"Authorization\": \"Bearer a\", 'password': '12345678'}",
	              "{\"Authorization\": \"********\", 'password': '********'}");
	expect_masked("https://ghp_0123456789abcdefghij@host pg://u:a/b@host/db",
	              "https://************************@host pg://u:***@host/db");
	expect_masked("['x', '--password', '12345678'] /a?sig=abcdefgh",
	              "['x', '--password', '********'] /a?sig=********");
	expect_masked("password: 12345678\nsecret_key = abcdefgh\nCookie: a=b",
	              "password: ********\nsecret_key = ********\nCookie: ***");
	expect_masked("https://hooks.slack.com/services/T0/B0/xyz",
	              "https://hooks.slack.com/services/*********");
	expect_masked("mysqldump -u app -p12345678 shop", "mysqldump -u app -p******** shop");
	expect_masked("+ MY_TOKEN='two words'\nuse two words",
	              "+ MY_TOKEN='*********'\nuse *********");
}

static void other_text_is_kept(void **state)
{
	static const char *const texts[] = {"",
	                                    "short /etc/app.key eu-central-1",
	                                    "key=customer-1234",
	                                    "http://host:8080/a@b ssh://git@host:22",
	                                    "MY_TOKEN=",
	                                    "passed=12,failed=3",
	                                    "bad token: signature is invalid",
	                                    "--token-file /etc/app/token --password --verbose",
	                                    "{\"tokens\": 123456789} mysql -p shop_production",
	                                    "http://[::1]:80/a@b file:///a:b@c",
	                                    "=",
	                                    "://",
	                                    "Authorization:"};

	(void)state;
	for (size_t i = 0; i < COUNT(texts); i++)
		expect_masked(texts[i], texts[i]);
}

static void no_random_output_keeps_a_secret(void **state)
{
	static const char *const pieces[] = {
	    SECRET,     "://",           ":",          "@",    "=",  "'",  "\"",    " ",  "\n",
	    "MY_TOKEN", "Authorization", "text",       "\xff", "--", "-u", "mysql", "-p", "/",
	    "',",       "?key",          "sshpass -p "};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		struct buf b = {0}, before = {0};

		for (uint64_t i = 1 + seeded_below(&rand, 30); i > 0; i--)
			buf_add_str(&b, pieces[seeded_below(&rand, COUNT(pieces))]);
		buf_add(&before, b.data, b.len);
		output_mask(&b, variables);
		assert_null(memmem(b.data, b.len, SECRET, strlen(SECRET)));
		for (size_t i = 0; i < b.len; i++)
			assert_true(b.data[i] == before.data[i] ||
			            (b.data[i] == '*' && before.data[i] != '\n'));
		buf_done(&b);
		buf_done(&before);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(secrets_are_masked),
	    cmocka_unit_test(other_text_is_kept),
	    cmocka_unit_test(no_random_output_keeps_a_secret),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
