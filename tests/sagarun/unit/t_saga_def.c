/* def: tests the parsing of definitions, its error messages, and placeholders. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "fail_alloc.h"
#include "sagarun/definition/def.h"
#include "sagarun/definition/placeholder.h"

#define S INT64_C(1000000000)

static struct saga_def *parse(const char *text)
{
	struct err e;
	struct saga_def *d = saga_def_parse(span_str(text), &e);

	if (d == NULL)
		fail_msg("%s: %s", text, e.msg);
	return d;
}

static const char order[] =
    "{ \"saga\": \"order\", \"comment\": \"x\", \"x-team\": [1],\n"
    "  \"params\": {\"order\": {\"required\": true}, \"amount\": {\"default\": \"0\"}},\n"
    "  \"timeout\": \"2h\", \"jobs\": 4, \"undo_failure\": \"continue\",\n"
    "  \"steps\": [\n"
    "    {\"id\": \"reserve\", \"run\": [\"reserve\", \"${params.order}\", \"${key}\"],\n"
    "     \"output\": \"json\", \"timeout\": 30, \"check\": \"has\", \"undo\":\n"
    "     {\"run\": [\"release\", \"${steps.reserve.output.id}\"], \"retry\": {\"max\": 20},\n"
    "      \"timeout\": \"1m\"}},\n"
    "    {\"id\": \"charge\", \"run\": [\"charge\", \"${steps.reserve.output}\"]},\n"
    "    {\"id\": \"label\", \"needs\": [\"reserve\"], \"run\": \"label ${x}\"},\n"
    "    {\"id\": \"free\", \"needs\": [], \"run\": \"true\"},\n"
    "    {\"id\": \"ship\", \"needs\": [\"charge\"], \"pivot\": true, \"run\": \"ship\",\n"
    "     \"once\": true, \"on_unknown\": \"undo\", \"undo_on\": \"started\"},\n"
    "    {\"id\": \"mail\", \"retry\": {\"max\": 0, \"delay\": \"5s\", \"cap\": \"1s\",\n"
    "     \"on\": [\"temp\", 7, \"http:409\", \"http:5xx\"]}, \"run\": \"mail\"}],\n"
    "  \"retry\": {\"max\": 3} }\n";

static void a_valid_definition_is_parsed(void **state)
{
	struct saga_def *d = parse(order);

	(void)state;
	assert_string_equal(d->name, "order");
	assert_int_equal(d->count, 6);
	assert_int_equal(d->jobs, 4);
	assert_int_equal(d->timeout_ns, 7200 * S);
	assert_true(d->continue_undo);
	assert_null(saga_def_find_param(d, span_str("order"))->value);
	assert_string_equal(saga_def_find_param(d, span_str("amount"))->value, "0");
	assert_string_equal(d->steps[0].run.argv[1], "${params.order}");
	assert_null(d->steps[0].run.argv[3]);
	assert_int_equal(d->steps[0].run.timeout_ns, 30 * S);
	assert_int_equal(d->steps[0].run.retry.max, 3);
	assert_int_equal(d->steps[0].output, SAGA_OUTPUT_JSON);
	assert_true(d->steps[0].check.shell);
	assert_int_equal(d->steps[0].undo.retry.max, 20);
	assert_int_equal(d->steps[0].undo.timeout_ns, 60 * S);
	assert_null(d->steps[1].undo.argv);
	assert_true(d->steps[4].once && d->steps[4].undo_if_unknown);
	assert_int_equal(d->steps[4].undo_on, SAGA_UNDO_STARTED);
	assert_int_equal(d->steps[5].run.retry.cap_ns, 5 * S);
	assert_int_equal(d->steps[5].run.retry.on, SAGA_ON_TEMP);
	assert_true(saga_codes_have(&d->steps[5].run.retry.codes, 7));
	assert_false(saga_codes_have(&d->steps[5].run.retry.codes, 8));
	assert_true(saga_codes_have(&d->steps[5].run.retry.codes, 409));
	assert_false(saga_codes_have(&d->steps[5].run.retry.codes, 499));
	assert_true(saga_codes_have(&d->steps[5].run.retry.codes, 500));
	assert_true(saga_codes_have(&d->steps[5].run.retry.codes, 599));
	saga_def_free(d);
}

static void steps_are_ordered_by_their_dependencies(void **state)
{
	static const char *const before[] = {"......", "#.....", "#.....",
	                                     "......", "####..", "#####."};
	struct saga_def *d = parse(order);

	(void)state;
	for (size_t b = 0; b < d->count; b++)
		for (size_t a = 0; a < d->count; a++)
			if (saga_def_precedes(d, a, b) != (before[b][a] == '#'))
				fail_msg("%s before %s", d->steps[a].name, d->steps[b].name);
	saga_def_free(d);
}

#define ONE(step) "{\"saga\":\"s\",\"steps\":[" step "]}"

static const struct {
	const char *text, *message;
} bad[] = {
    {"", "line 1, column 1: expected"},
    {"{\n \"saga\": x}", "line 2, column 10: expected"},
    {"{\"saga\": \"s\",\n \"saga\": 1}", "line 2, column 2: duplicate key 'saga'"},
    {"[]", "line 1, column 1: expected an object"},
    {"{}", "line 1, column 1: the key 'saga' is missing"},
    {"{\"saga\":\"s\"}", "line 1, column 1: the key 'steps' is missing"},
    {"{\"saga\":\"a b\"}", "line 1, column 9: 'a b' is not a valid name"},
    {"{\"saga\":\"s\",\"steps\":[]}", "line 1, column 21: expected an array of 1 to"},
    {ONE("\n{\"id\":\"a\",\n  \"rnu\":\"x\"}"), "line 3, column 3: unknown key 'rnu'"},
    {ONE("{\"id\":\"a\"}"), "line 1, column 22: a step must have exactly one of 'run', 'http'"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"wait\":{\"for\":1}}"),
     "line 1, column 22: a step must have exactly one of 'run', 'http'"},
    {ONE("{\"id\":\"a\",\"wait\":{\"for\":1},\"undo\":\"x\"}"),
     "line 1, column 22: a step that waits cannot have 'check'"},
    {ONE("{\"id\":\"a\",\"wait\":{\"comment\":1}}"),
     "line 1, column 39: expected an object with 'signal', 'for' or 'until'"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"undo\":{\"retry\":{}}}"),
     "line 1, column 49: expected either 'run' or 'http'"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"undo\":{\"saga\":\"x\"}}"),
     "line 1, column 50: unknown key 'saga'"},
    {ONE("{\"id\":\"a\",\"wait\":{\"until\":\"soon\"}}"),
     "line 1, column 48: expected a time such as"},
    {ONE("{\"id\":\"a\",\"wait\":{}}"), "line 1, column 39: expected an object with"},
    {"{\"saga\":\"s\",\"params\":{\"a-b\":{}}}", "line 1, column 23: 'a-b': a parameter"},
    {ONE("{\"run\":\"a\"}"), "line 1, column 22: a step has no 'id'"},
    {ONE("{\"id\":\"a\",\"run\":[]}"), "line 1, column 38: expected a command"},
    {ONE("{\"id\":\"a\",\"run\":[1]}"), "line 1, column 39: expected a string"},
    {ONE("{\"id\":\"a\",\"run\":\"\\u0000\"}"),
     "line 1, column 38: a string cannot contain a NUL character"},
    {ONE("{\"id\":\"a\",\"run\":\"x\"},{\"id\":\"a\",\"run\":\"x\"}"),
     "line 1, column 43: there are two steps with the id 'a'"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"needs\":[\"b\"]}"),
     "line 1, column 51: there is no step 'b'"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"needs\":[\"a\"]}"),
     "line 1, column 50: step 'a' depends on itself"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"needs\":[\"b\"]},{\"id\":\"b\",\"run\":\"x\"}"),
     "line 1, column 50: step 'a' depends on itself"},
    {ONE("{\"id\":\"a\",\"run\":[\"${params.x}\"]}"),
     "line 1, column 39: '${params.x}': there is no such parameter"},
    {ONE("{\"id\":\"a\",\"run\":[\"x${y}\"]}"),
     "line 1, column 39: '${y}' is not a valid placeholder"},
    {ONE("{\"id\":\"a\",\"run\":[\"x${id\"]}"),
     "line 1, column 39: '${id' is not a valid placeholder"},
    {ONE("{\"id\":\"a\",\"run\":[\"${steps.b.output}\"]}"),
     "line 1, column 39: cannot use the output of 'b': there is no such step"},
    {ONE("{\"id\":\"a\",\"run\":[\"${steps.a.output}\"]}"),
     "line 1, column 39: cannot use the output of 'a': that step has no 'output'"},
    {ONE("{\"id\":\"a\",\"output\":\"text\",\"run\":[\"${steps.a.output}\"]}"),
     "line 1, column 55: cannot use the output of 'a': that step does not come before"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"timeout\":\"1x\"}"),
     "line 1, column 52: expected a duration"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"output\":\"xml\"}"),
     "line 1, column 51: expected \"text\" or \"json\""},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"once\":1}"), "line 1, column 49: expected true or false"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"limit\":\"mail\"}"),
     "line 1, column 50: expected a name and a number up to 64"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"limit\":\":3\"}"),
     "line 1, column 50: expected a name and a number up to 64"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"limit\":\"mail:0\"}"),
     "line 1, column 50: expected a name and a number up to 64"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"bulkhead\":\"db:1001\"}"),
     "line 1, column 53: expected a name and a number up to 1000"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"limit\":\"a:1\",\"bulkhead\":\"a:1\"}"),
     "line 1, column 67: a step cannot have both 'limit' and 'bulkhead'"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"breaker\":\"a b\"}"),
     "line 1, column 52: 'a b' is not a valid name"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"ratelimit\":\"mail\"}"),
     "line 1, column 54: expected a name and a rate"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"ratelimit\":\"mail:5/s:0\"}"),
     "line 1, column 54: expected a name and a rate"},
    {ONE("{\"id\":\"a\",\"wait\":{\"for\":1},\"breaker\":\"api\"}"),
     "line 1, column 22: a step that waits cannot have"},
    {"{\"saga\":\"s\",\"params\":7}", "line 1, column 22: expected an object"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"retry\":{\"max\":-1}}"),
     "line 1, column 57: expected a number"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"retry\":{\"on\":[256]}}"),
     "line 1, column 57: expected a number"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"retry\":{\"on\":[\"http:6xx\"]}}"),
     "line 1, column 57: expected a status such as http:429"},
    {ONE("{\"id\":\"a\",\"run\":\"x\",\"pivot\":true},{\"id\":\"b\",\"run\":\"x\","
         "\"pivot\":true}"),
     "a saga can have only one pivot, but has two: 'a' and 'b'"},
};

static void errors_are_reported_with_line_and_column(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		struct err e;
		struct saga_def *d = saga_def_parse(span_str(bad[i].text), &e);

		if (d != NULL)
			fail_msg("accepted: %s", bad[i].text);
		assert_int_equal(e.code, EBADMSG);
		if (strncmp(e.msg, bad[i].message, strlen(bad[i].message)) != 0)
			fail_msg("%s\n%s\n%s", bad[i].text, e.msg, bad[i].message);
	}
}

static void parsing_fails_with_enomem_if_any_allocation_fails(void **state)
{
	struct saga_def *d = NULL;
	struct err e;

	(void)state;
	for (uint64_t nth = 1; d == NULL; nth++) {
		bool failed;

		fail_alloc_at(nth);
		d = saga_def_parse(span_str(order), &e);
		failed = fail_alloc_end();
		assert_int_equal(d == NULL, failed);
		if (d == NULL)
			assert_int_equal(e.code, ENOMEM);
	}
	saga_def_free(d);
}

/* ---- Placeholders. */

static void a_word_is_split_into_literals_and_placeholders(void **state)
{
	static const char *const words[][2] = {
	    {"plain", "[plain]"},
	    {"", ""},
	    {"a${id}b${key}", "[a]<0 >[b]<1 >"},
	    {"$x $$ $", "[$x $$ $]"},
	    {"$${id}", "[${][id}]"},
	    {"a$${id}${id}", "[a][${][id}]<0 >"},
	    {"$$${id}", "[$][${][id}]"},
	    {"${params.a}${env.B}", "<2 a><3 B>"},
	    {"${steps.a.output}${steps.a.output.b.c}", "<4 a><4 a b.c>"},
	    {"${failed_step}", "<5 >"},
	    {"${steps.a}", "!${steps.a}"},
	    {"${steps.a.outputs}", "!${steps.a.outputs}"},
	    {"${params.}", "!${params.}"},
	    {"${}", "!${}"},
	    {"x${", "[x]!${"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		struct span rest = span_str(words[i][0]);
		enum word_piece piece;
		struct placeholder name;
		struct span text;
		char got[200] = "";
		size_t n = 0;

		do {
			piece = placeholder_next_piece(&rest, &text, &name);
			if (piece == PIECE_TEXT)
				n += (size_t)snprintf(got + n, sizeof(got) - n, "[%.*s]",
				                      (int)text.len, text.p);
			else if (piece == PIECE_PLACEHOLDER)
				n += (size_t)snprintf(got + n, sizeof(got) - n, "<%d %.*s%s%.*s>",
				                      name.kind, (int)name.name.len, name.name.p,
				                      name.path.len > 0 ? " " : "",
				                      (int)name.path.len, name.path.p);
			else if (piece == PIECE_INVALID)
				snprintf(got + n, sizeof(got) - n, "!%.*s", (int)text.len, text.p);
		} while (piece == PIECE_TEXT || piece == PIECE_PLACEHOLDER);
		assert_string_equal(got, words[i][1]);
	}
}

static void a_dotted_path_selects_a_member_of_a_json_output(void **state)
{
	static const char json[] = "{\"id\": \"r\\u0031\", \"a\": {\"b\": [1, 2], \"n\": null}}";
	static const char *const members[][2] = {{"id", "r1"},  {"a.b", "[1,2]"}, {"a.n", "null"},
	                                         {"a.x", NULL}, {"id.x", NULL},   {".", NULL}};
	struct buf b = {0};
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++) {
		int r;

		buf_clear(&b);
		r = placeholder_put_member(&b, span_str(json), span_str(members[i][0]), &e);
		if (members[i][1] == NULL) {
			assert_int_equal(r, -1);
			assert_int_equal(e.code, ENOENT);
			continue;
		}
		assert_int_equal(r, 0);
		assert_true(span_is((struct span){b.data, b.len}, span_str(members[i][1])));
	}
	buf_done(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_valid_definition_is_parsed),
	    cmocka_unit_test(steps_are_ordered_by_their_dependencies),
	    cmocka_unit_test(errors_are_reported_with_line_and_column),
	    cmocka_unit_test(parsing_fails_with_enomem_if_any_allocation_fails),
	    cmocka_unit_test(a_word_is_split_into_literals_and_placeholders),
	    cmocka_unit_test(a_dotted_path_selects_a_member_of_a_json_output),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
