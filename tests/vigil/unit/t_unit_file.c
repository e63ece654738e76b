/* unit_file: settings as systemd reads them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "vigil/cron/unit_file.h"

static void expect_setting(const char *text, const char *section, const char *key, const char *want)
{
	struct buf b = {0};

	buf_add_str(&b, "x");
	unit_file_get(&b, span_str(text), section, key);
	buf_add_char(&b, '\0');
	assert_string_equal(b.data + 1, want);
	buf_done(&b);
}

static void settings_are_parsed_as_in_systemd(void **state)
{
	static const char text[] = "[Unit]\nOnCalendar=no\n# OnCalendar=no\n"
				   "[Timer]\r\n OnCalendar = daily \r\nOnCalendarX=no\n"
				   "OnCalendar=Mon *-*-* 02:00\n[Install]\nOnCalendar=no";

	(void)state;
	expect_setting(text, "Timer", "OnCalendar", "daily; Mon *-*-* 02:00");
	expect_setting(text, "Timer", "Unit", "");
	expect_setting("", "Timer", "Unit", "");
	/* A drop-in that replaces the command. */
	expect_setting("[Service]\nExecStart=a\n[Service]\nExecStart=\nExecStart=vigil run b",
	               "Service", "ExecStart", "vigil run b");
	expect_setting("[Service]\nExecStart=a \\\n# why\n  b\\\nc\nUser=d", "Service", "ExecStart",
	               "a b c");
	expect_setting("[Service]\nExecStart=a \\", "Service", "ExecStart", "a \\");
}

/* Returns -1 for an invalid value. */
static int64_t delay_seconds(const char *value)
{
	struct buf text = {0};
	int64_t seconds = -1;

	buf_printf(&text, "[Timer]\nDelay=1\nDelay=%s\n", value);
	if (!unit_file_get_seconds(buf_span(&text), "Timer", "Delay", &seconds))
		assert_int_equal(seconds, -1);
	buf_done(&text);
	return seconds;
}

static void time_spans_have_the_units_of_systemd(void **state)
{
	static const char *const invalid[] = {"",    "h", "-1", "1e3", "0x10", "5 fortnights",
	                                      "11y", "."};

	(void)state;
	assert_int_equal(delay_seconds("6000"), 6000);
	assert_int_equal(delay_seconds("1h 30min"), 5400);
	assert_int_equal(delay_seconds("1.5 hours2m"), 5520);
	assert_int_equal(delay_seconds("1us"), 1);
	assert_int_equal(delay_seconds("0"), 0);
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		assert_int_equal(delay_seconds(invalid[i]), -1);
}

static void a_star_matches_all_keys_with_the_prefix(void **state)
{
	(void)state;
	expect_setting("[Unit]\nConditionA=1\nAfter=2\nConditionB=3", "Unit", "Condition*", "1; 3");
	expect_setting("[Unit]\nConditionA=1\nConditionB=", "Unit", "Condition*", "");
}

static void expect_command(const char *line, const char *unit, const char *want)
{
	struct buf expanded = {0}, b = {0};

	unit_file_put_expanded(&expanded, span_str(line), unit);
	(void)unit_file_put_command(&b, buf_span(&expanded));
	b.data[b.len - 1] = '\0';
	assert_string_equal(b.data, want);
	buf_done(&expanded);
	buf_done(&b);
}

static void exec_lines_become_shell_commands(void **state)
{
	(void)state;
	expect_command("a %i %I %n %N %p %%i %H %", "b@c-d.service",
	               "a c-d c/d b@c-d.service b@c-d b %i %H %");
	expect_command("a x%i %p", "b.service", "a x b");
	expect_command("a %I", "b@c\\x2dd.service", "a %I");
	expect_command("-@/bin/a zero  one", "b.service", "/bin/a one");
	expect_command("+a *:0/15 'b *' >c ; d", "b.service", "a \\*:0/15 'b *' \\>c ; d");
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(settings_are_parsed_as_in_systemd),
	    cmocka_unit_test(time_spans_have_the_units_of_systemd),
	    cmocka_unit_test(a_star_matches_all_keys_with_the_prefix),
	    cmocka_unit_test(exec_lines_become_shell_commands),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
