/* record: journal records survive a round trip, and invalid records are rejected. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "sagarun/journal/record.h"

static const char definition[] =
    "{\"saga\":\"s\",\"steps\":[{\"id\":\"a\",\"run\":\"x\"},{\"id\":\"b\",\"run\":\"x\"}]}";

/* Compares the text members by content, and all other members as raw memory. */
static void assert_same(const struct saga_record *read, const struct saga_record *want)
{
	struct saga_record got = *read;

	assert_true(span_is(got.output, want->output) && span_is(got.message, want->message) &&
	            span_is(got.by, want->by) && span_is(got.params, want->params) &&
	            span_is(got.definition, want->definition));
	assert_true(span_is(got.printed, want->printed));
	got.output = want->output;
	got.printed = want->printed;
	got.message = want->message;
	got.by = want->by;
	got.params = want->params;
	got.definition = want->definition;
	assert_true(span_is(got.dir, want->dir) && span_is(got.name, want->name));
	got.dir = want->dir;
	got.name = want->name;
	assert_true(span_is(got.worker, want->worker) && span_is(got.request, want->request));
	assert_true(span_is(got.variables, want->variables) && span_is(got.keys, want->keys));
	got.variables = want->variables;
	assert_true(span_is(got.env, want->env) && span_is(got.parent, want->parent));
	got.env = want->env;
	got.parent = want->parent;
	got.keys = want->keys;
	got.worker = want->worker;
	got.request = want->request;
	assert_true(span_is(got.environment, want->environment));
	got.environment = want->environment;
	assert_int_equal(got.format, want->format > 0 ? want->format : 1);
	got.format = want->format;
	assert_memory_equal(&got, want, sizeof(got));
}

static const struct {
	struct saga_record r;
	const char *data;
} cases[] = {
    {{.kind = SAGA_BEGUN,
      .token = 3,
      .dir = {"\"/x\"", 4},
      .params = {"{\"p\":\"1\"}", 9},
      .definition = {"{}", 2}},
     "{\"token\":\"3\",\"saga\":\"s\",\"dir\":\"/"
     "x\",\"params\":{\"p\":\"1\"},\"definition\":{}}"},
    {{.kind = SAGA_BEGUN,
      .format = 2,
      .params = {"{}", 2},
      .definition = {"{}", 2},
      .environment = {"1f", 2}},
     "{\"saga\":\"s\",\"format\":2,\"params\":{},\"definition\":{},\"environment\":\"1f\"}"},
    {{.kind = SAGA_UNDOING, .step = SAGA_NO_STEP, .is_interrupted = true},
     "{\"interrupted\":true}"},
    {{.kind = SAGA_STARTED, .token = 3, .step = 1, .phase = SAGA_CHECK, .attempt = 2},
     "{\"token\":\"3\",\"step\":\"b\",\"phase\":\"check\",\"attempt\":2}"},
    {{.kind = SAGA_ENDED,
      .phase = SAGA_UNDO,
      .attempt = 1,
      .result = SAGA_AGAIN,
      .why = SAGA_SIGNAL,
      .status = 9,
      .output = {"[1]", 3},
      .message = {"\"no\"", 4}},
     "{\"step\":\"a\",\"phase\":\"undo\",\"attempt\":1,\"result\":\"again\",\"why\":"
     "\"signal\","
     "\"status\":9,\"output\":[1],\"said\":\"no\"}"},
    {{.kind = SAGA_UNDOING, .token = 3, .step = 0}, "{\"token\":\"3\",\"step\":\"a\"}"},
    {{.kind = SAGA_UNDOING, .step = SAGA_NO_STEP, .by = {"\"ann\"", 5}}, "{\"by\":\"ann\"}"},
    {{.kind = SAGA_FINISHED, .token = 3, .committed = true},
     "{\"token\":\"3\",\"outcome\":\"committed\"}"},
    {{.kind = SAGA_FINISHED, .worker = {"\"h:7\"", 5}},
     "{\"outcome\":\"undone\",\"worker\":\"h:7\"}"},
    {{.kind = SAGA_SUBMITTED, .request = {"{\"saga\":\"s\"}", 12}}, "{\"saga\":\"s\"}"},
    {{.kind = SAGA_LEFT_OUT, .step = 1}, "{\"step\":\"b\"}"},
    {{.kind = SAGA_SIGNALLED, .name = {"\"go\"", 4}, .output = {"1", 1}},
     "{\"name\":\"go\",\"output\":1}"},
    {{.kind = SAGA_RULED, .step = 1, .verdict = SAGA_VERDICT_SKIP, .message = {"\"x\"", 3}},
     "{\"step\":\"b\",\"verdict\":\"skip\",\"said\":\"x\"}"},
};

static void records_are_read_as_they_were_written(void **state)
{
	struct err e;
	struct saga_def *def = saga_def_parse(span_str(definition), &e);
	struct buf b = {0};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct saga_record *want = &cases[i].r;
		struct saga_record got;

		buf_clear(&b);
		saga_record_encode(&b, want, def);
		buf_add_char(&b, '\0');
		assert_string_equal(b.data, cases[i].data);
		if (saga_record_decode(span_str(saga_record_type(want->kind)),
		                       (struct span){b.data, b.len - 1}, def, &got, &e) < 0)
			fail_msg("%s: %s", b.data, e.msg);
		assert_same(&got, want);
	}
	buf_done(&b);
	saga_def_free(def);
}

static void invalid_records_are_rejected(void **state)
{
	static const char *const bad[][2] = {
	    {"Placed", "{}"},
	    {"SagaBegun", "{}"},
	    {"SagaBegun", "{\"format\":3,\"params\":{},\"definition\":{}}"},
	    {"StepStarted", "[]"},
	    {"StepStarted", "{\"step\":\"c\",\"phase\":\"run\",\"attempt\":1}"},
	    {"StepStarted", "{\"step\":\"a\",\"phase\":\"ran\",\"attempt\":1}"},
	    {"StepStarted", "{\"step\":\"a\",\"phase\":\"run\",\"attempt\":4294967296}"},
	    {"StepStarted", "{\"step\":\"a\",\"phase\":\"run\",\"attempt\":1,\"token\":-1}"},
	    {"StepEnded", "{\"step\":\"a\",\"phase\":\"run\",\"attempt\":1,\"result\":\"ok\"}"},
	    {"StepRuled", "{\"step\":\"a\"}"},
	    {"StepRuled", "{\"verdict\":\"done\"}"},
	    {"SagaEnded", "{\"outcome\":\"lost\"}"},
	    {"SagaSignalled", "{}"},
	    {"StepLeftOut", "{}"},
	};
	struct err e;
	struct saga_def *def = saga_def_parse(span_str(definition), &e);
	struct saga_record r;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_int_equal(
		    saga_record_decode(span_str(bad[i][0]), span_str(bad[i][1]), def, &r, &e), -1);
		assert_int_equal(e.code, EBADMSG);
	}
	saga_def_free(def);
}

static void saga_ids_with_invalid_characters_or_excess_length_are_rejected(void **state)
{
	static const char *const good[] = {"a", "7", "deploy-1.2.3~rc1+b@x=y_z"};
	static const char *const bad[] = {"",    ".a",       "-a", "a:b", "a/b",
	                                  "a b", "\xc3\xa4", "a*", "$a"};
	char longest[SAGA_ID_MAX + 1];

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
		assert_true(saga_id_is_valid(good[i], strlen(good[i])));
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_false(saga_id_is_valid(bad[i], strlen(bad[i])));
	assert_false(saga_id_is_valid("a\0b", 3));
	memset(longest, 'x', sizeof(longest));
	assert_true(saga_id_is_valid(longest, SAGA_ID_MAX));
	assert_false(saga_id_is_valid(longest, SAGA_ID_MAX + 1));
}

static void attempt_ids_contain_the_saga_step_phase_and_number(void **state)
{
	struct buf b = {0};

	(void)state;
	saga_put_attempt_id(&b, span_str("id"), "a", SAGA_RUN, 7);
	buf_add_char(&b, ' ');
	saga_put_attempt_id(&b, span_str("id"), "a", SAGA_UNDO, 1);
	assert_true(span_is((struct span){b.data, b.len}, span_str("id:a:7 id:a:undo:1")));
	buf_done(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(records_are_read_as_they_were_written),
	    cmocka_unit_test(invalid_records_are_rejected),
	    cmocka_unit_test(saga_ids_with_invalid_characters_or_excess_length_are_rejected),
	    cmocka_unit_test(attempt_ids_contain_the_saga_step_phase_and_number),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
