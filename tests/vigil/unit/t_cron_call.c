/* Tests cron_call, shell_words and schedules: how vigil check finds the jobs in a crontab line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/buf.h"
#include "seeded.h"
#include "vigil/cron/cron_call.h"
#include "vigil/schedule/schedule.h"

static void put_value(struct buf *b, const char *label, struct span value)
{
	if (value.p != NULL)
		buf_printf(b, " %s%.*s", label, (int)value.len, value.p);
}

static void describe_call(const struct cron_call *call, void *arg)
{
	const struct span *variable = shell_env_find(call->env, span_str("S"));
	struct buf *b = arg;

	put_value(b, "", call->name.p != NULL ? call->name : span_str("?"));
	if (call->every.len > 0)
		put_value(b, "every=", call->every);
	put_value(b, "grace=", call->grace);
	put_value(b, "store=", call->store);
	if (variable != NULL)
		put_value(b, "S=", *variable);
	buf_printf(b, "%s%s%s;", call->is_conditional ? " conditional" : "",
	           call->is_delayed ? " delayed" : "", call->is_store_unknown ? " unknown" : "");
}

static void vigil_run_commands_in_a_cron_line_are_found_with_their_options(void **state)
{
	static const char *const lines[][2] = {
	    {"vigil run a '0 2 * * *' --grace 5m -- x --grace 1", " a every=0 2 * * * grace=5m;"},
	    {"/opt/vigil -s ~/s run --grace=1h \"a\" -- x", " a grace=1h store=/h/s;"},
	    {"$V run --store=${HOME}/s a -- x >log", " a store=/h/s;"},
	    {"vigil run --grce 5m a 1h -- x", " a every=1h;"},
	    {"vigil run -s$(pwd) a -- x", " a unknown;"},
	    {"vigil run $(hostname) -- x", " ?;"},
	    {"vigil run a -- date '+", " a;"},
	    {"S=1 nice -n 5 vigil run a -- x; vigil run b -- y", " a S=1; b delayed;"},
	    {"export S=$HOME; cd /; vigil run a -- x", " a S=/h;"},
	    {"env S=2 sh -c 'vigil run a -- x' & vigil run b -- y", " a S=2; b;"},
	    {"x | vigil run a -- y", " a;"},
	    {"x && vigil run a -- y", " a conditional;"},
	    {"test -e x || exit; vigil run a -- y", " a conditional delayed;"},
	    {"if x; then vigil run a -- y; fi", " a conditional delayed;"},
	    {"flock -n /l vigil run a -- y", " a conditional;"},
	    {"sudo -u x vigil run a -- y", " a conditional unknown;"},
	    {"bash -lc 'vigil run a -- y'", " a unknown;"},
	    {"x \"$(echo \") vigil run a\")\" # vigil run b", ""},
	};
	struct shell_env env = {0};

	(void)state;
	shell_env_add(&env, span_str("HOME"), span_str("/h"));
	shell_env_add(&env, span_str("V"), span_str("/bin/vigil"));
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		struct buf b = {0};

		cron_calls_each(span_str(lines[i][0]), &env, describe_call, &b);
		buf_add_char(&b, '\0');
		assert_string_equal(b.data, lines[i][1]);
		buf_done(&b);
	}
}

static void the_shell_tokenizer_advances_through_any_text_in_order(void **state)
{
	static const char *const pieces[] = {
	    "vigil ", "run ", "sh -c ", "'", "\"", "\\", "$(",  ")",      "${",
	    "}",      "`",    " ",      ";", "&",  "|",  ">",   "2>",     "-s",
	    "--",     "A=",   "$A",     "~", "\0", "#",  "-c ", "export "};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(5000); round > 0; round--) {
		struct buf text = {0}, found = {0};
		struct shell_token t;
		struct span rest;

		for (uint64_t n = 1 + seeded_below(&rand, round % 50 == 0 ? 3000 : 30); n > 0;
		     n--) {
			const char *p =
			    pieces[seeded_below(&rand, sizeof(pieces) / sizeof(*pieces))];

			buf_add(&text, p, strlen(p) + (*p == '\0'));
		}
		rest = (struct span){text.data, text.len};
		cron_calls_each(rest, NULL, describe_call, &found);
		for (const char *at = text.data; shell_next_token(&rest, &t); at = rest.p) {
			assert_true(t.text.len > 0 && t.text.p >= at);
			assert_ptr_equal(t.text.p + t.text.len, rest.p);
			assert_ptr_equal(rest.p + rest.len, text.data + text.len);
		}
		buf_done(&text);
		buf_done(&found);
	}
}

static void add_any_field(struct buf *b, uint64_t *rand, unsigned low, unsigned high)
{
	const uint64_t form = seeded_below(rand, 3);

	if (form == 0)
		buf_printf(b, "*/%u", 1 + (unsigned)seeded_below(rand, 100));
	else
		buf_printf(b, "%u", low);
	for (uint64_t n = seeded_below(rand, form == 1 ? 40 : 2); n > 0; n--)
		buf_printf(b, ",%u", low + (unsigned)seeded_below(rand, high - low + 1));
	buf_add_char(b, '\t');
}

static bool is_same_rule(const struct calendar_rule *a, const struct calendar_rule *b)
{
	return a->minutes == b->minutes && a->hours == b->hours && a->days == b->days &&
	       a->months == b->months && a->weekdays == b->weekdays &&
	       a->matches_either_day == b->matches_either_day;
}

static void the_every_argument_derived_from_cron_fields_gives_the_same_schedule(void **state)
{
	static const unsigned range[][2] = {{0, 59}, {0, 23}, {1, 31}, {1, 12}, {0, 7}};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(2000); round > 0; round--) {
		char every[SCHEDULE_TEXT_MAX + 1];
		struct schedule a, b;
		struct buf when = {0};
		struct err e;

		for (size_t i = 0; i < 5; i++)
			add_any_field(&when, &rand, range[i][0], range[i][1]);
		assert_int_equal(
		    schedule_read_cron((struct span){when.data, when.len}, &a, every, &e), 0);
		assert_int_equal(schedule_read(every, &b, &e), 0);
		if (*every != '\0' &&
		    (!is_same_rule(a.calendar.rules, b.calendar.rules) || a.is_wild != b.is_wild))
			fail_msg("%.*s is not %s", (int)when.len, when.data, every);
		buf_done(&when);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(vigil_run_commands_in_a_cron_line_are_found_with_their_options),
	    cmocka_unit_test(the_shell_tokenizer_advances_through_any_text_in_order),
	    cmocka_unit_test(the_every_argument_derived_from_cron_fields_gives_the_same_schedule),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
