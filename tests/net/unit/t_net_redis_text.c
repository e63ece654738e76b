/* redis_text: the error messages of many servers are sorted into a few classes. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/prng.h"
#include "net/redis/redis_text.h"

/* These messages come from Redis 6.2, 7.0 and 8.8 and Valkey 9.1, and for AUTH from Redis 5. */
static void server_errors_are_classified(void **state)
{
	static const struct {
		const char *error;
		enum redis_error means;
	} all[] = {
	    {"NOAUTH Authentication required.", REDIS_ERROR_PASSWORD},
	    {"WRONGPASS invalid username-password pair or user is disabled.", REDIS_ERROR_PASSWORD},
	    {"ERR invalid password", REDIS_ERROR_PASSWORD},
	    {"ERR Client sent AUTH, but no password is set", REDIS_ERROR_NONE},
	    {"ERR AUTH <password> called without any password configured for the default user. "
	     "Are you sure your configuration is correct?",
	     REDIS_ERROR_NONE},
	    {"NOPERM No permissions to access a key", REDIS_ERROR_RIGHTS},
	    {"ERR ACL failure in script: User few has no permissions to run the 'hset' command "
	     "script: on @user_script:1.",
	     REDIS_ERROR_RIGHTS},
	    {"ERR Error running script (call to f_9ebd): @user_script:1: @user_script: 1: The user "
	     "executing the script can't run this command or subcommand",
	     REDIS_ERROR_RIGHTS},
	    {"LOADING Redis is loading the dataset in memory", REDIS_ERROR_TEMPORARY},
	    {"READONLY You can't write against a read only replica. script: 0f1e, on "
	     "@user_script:1.",
	     REDIS_ERROR_TEMPORARY},
	    {"ERR Error running script (call to f_9ebd): @user_script:1: -READONLY You can't write "
	     "against a read only replica.",
	     REDIS_ERROR_TEMPORARY},
	    {"BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN "
	     "NOSAVE.",
	     REDIS_ERROR_TEMPORARY},
	    {"OOM command not allowed when used memory > 'maxmemory'.", REDIS_ERROR_TEMPORARY},
	    {"MOVED 5603 127.0.0.1:7002", REDIS_ERROR_CLUSTER},
	    {"ERR Script attempted to access a non local key in a cluster node script: 0f1e, on "
	     "@user_script:1.",
	     REDIS_ERROR_CLUSTER},
	    {"WRONGTYPE Operation against a key holding the wrong kind of value script: 838b, on "
	     "@user_script:1.",
	     REDIS_ERROR_DATA},
	    {"ERR user_script:1: attempt to perform arithmetic on local 'till' (a nil value) "
	     "script: 838b, on @user_script:1.",
	     REDIS_ERROR_DATA},
	    {"ERR SELECT is not allowed in cluster mode", REDIS_ERROR_CLUSTER},
	    {"ERR unknown command 'SET', with args beginning with: 'k' 'a NOAUTH b' ",
	     REDIS_ERROR_COMMAND},
	    {"ERR DB index is out of range", REDIS_ERROR_OTHER},
	    {"ERR no ROOM for a MASK or a TASK ", REDIS_ERROR_OTHER},
	    {"", REDIS_ERROR_OTHER},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
		if (redis_classify_error(all[i].error) != all[i].means)
			fail_msg("%s", all[i].error);
}

/* In Redis 5, AUTH takes only one argument. */
static void auth_without_a_user_sends_only_the_password(void **state)
{
	struct span login[REDIS_LOGIN_ARGS];
	struct url url;
	struct err e;

	(void)state;
	assert_int_equal(url_parse(&url, "redis://h?password-file=p", &e), 0);
	assert_int_equal(redis_build_auth_command(&url, span_str("secret"), login), 2);
	assert_true(span_is(login[0], span_str("AUTH")));
	assert_true(span_is(login[1], span_str("secret")));
	url_done(&url);
	assert_int_equal(url_parse(&url, "redis://me@h?password-file=p", &e), 0);
	assert_int_equal(redis_build_auth_command(&url, span_str("secret"), login), 3);
	assert_true(span_is(login[1], span_str("me")));
	assert_true(span_is(login[2], span_str("secret")));
	url_done(&url);
}

static void error_message_quotes_the_server(void **state)
{
	static const struct {
		const char *error;
		int code;
	} all[] = {{"NOAUTH Authentication required.", EPERM},
	           {"MOVED 5603 127.0.0.1:7002", EOPNOTSUPP},
	           {"ERR unknown command 'EVAL'", EOPNOTSUPP},
	           {"READONLY You can't write against a read only replica.", EPROTO}};
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		assert_int_equal(redis_set_error(all[i].error, &e), -1);
		assert_int_equal(e.code, all[i].code);
		assert_non_null(strstr(e.msg, all[i].error));
	}
}

static void error_message_never_includes_the_command_arguments(void **state)
{
	uint64_t seed = 1;

	(void)state;
	for (int round = 0; round < 1000; round++) {
		char error[2048] = "ERR unknown command 'AUTH', with args beginning with: 'hunter2";
		size_t len = strlen(error);
		struct err e;

		for (size_t end = len + prng_next(&seed) % 1900; len < end; len++)
			error[len] = (char)(1 + prng_next(&seed) % 255);
		redis_set_error(error, &e);
		assert_int_equal(e.code, EOPNOTSUPP);
		assert_null(strstr(e.msg, "hunter2"));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(server_errors_are_classified),
	    cmocka_unit_test(auth_without_a_user_sends_only_the_password),
	    cmocka_unit_test(error_message_quotes_the_server),
	    cmocka_unit_test(error_message_never_includes_the_command_arguments),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
