/* Tests which definitions a worker accepts, and the definitions of plain commands. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "sagarun/job/job_def.h"

#define SAGA(members) "{\"saga\":\"s\",\"params\":{\"p\":{}}," members "}"
#define STEP(members) SAGA("\"steps\":[{\"id\":\"a\"," members "}]")
#define RUN(words)    STEP("\"run\":[" words "]")
#define VALUE         "\"${params.p}\""
#define MARK          "\"run\":[\"(the command of the job)\"]"

static struct saga_def *parse_definition(struct span text)
{
	struct err e;
	struct saga_def *d = saga_def_parse(text, &e);

	if (d == NULL)
		fail_msg("%.*s: %s", (int)text.len, text.p, e.msg);
	return d;
}

static void assert_check_result(const char *text, int want)
{
	struct saga_def *d = parse_definition(span_str(text));
	struct err e;

	if (job_def_check(d, &e) != want)
		fail_msg("%s: %s", want == 0 ? "refused" : "accepted", text);
	assert_true(want == 0 || e.code == EBADMSG);
	saga_def_free(d);
}

static void job_parameters_are_accepted_as_command_arguments(void **state)
{
	static const char *const texts[] = {
	    RUN("\"echo\"," VALUE),
	    RUN("\"${env.TOOL}\"," VALUE),
	    RUN("\"sh\",\"-c\",\"echo $1\",\"sh\"," VALUE),
	    RUN("\"sh\",\"-c\",\"echo $${params.p}\""),
	    RUN("\"bash\",\"-o\",\"pipefail\",\"script\"," VALUE),
	    RUN("\"grep\",\"bash\"," VALUE),
	    STEP("\"saga\":\"inner.json\",\"params\":{\"q\":" VALUE "}"),
	};

	(void)state;
	for (size_t i = 0; i < COUNT(texts); i++)
		assert_check_result(texts[i], 0);
}

static void job_supplied_values_are_rejected_as_programs_or_shell_code(void **state)
{
	static const char *const texts[] = {
	    RUN(VALUE),
	    RUN("\"./bin/${id}\""),
	    RUN("\"sh\"," VALUE),
	    RUN("\"/bin/sh\",\"-c\",\"echo ${params.p}\""),
	    RUN("\"sh\",\"-c\",\"--\"," VALUE),
	    RUN("\"bash\",\"--norc\",\"-eo\",\"pipefail\",\"-c\"," VALUE),
	    RUN("\"timeout\",\"5\",\"dash\",\"-ec\"," VALUE),
	    STEP("\"run\":\"x\",\"undo\":[" VALUE "]"),
	    STEP("\"run\":\"x\",\"check\":[" VALUE "]"),
	    STEP("\"saga\":" VALUE),
	    SAGA("\"on\":{\"stuck\":[" VALUE "]},\"steps\":[{\"id\":\"a\",\"run\":\"x\"}]"),
	    SAGA("\"steps\":[{\"id\":\"a\",\"run\":\"x\",\"output\":\"text\"},"
	         "{\"id\":\"b\",\"run\":[\"${steps.a.output}\"]}]"),
	};

	(void)state;
	for (size_t i = 0; i < COUNT(texts); i++)
		assert_check_result(texts[i], -1);
}

static void job_parameters_are_rejected_as_shell_options(void **state)
{
	(void)state;
	/* With the value "c", the shell would execute the next word. */
	assert_check_result(RUN("\"env\",\"sh\",\"-${params.p}\"," VALUE), -1);
}

/* Returns the definition for a job with these parameters, with `command` as its command. */
static struct saga_def *define_command(const char *params, const char *command)
{
	const struct job_request r = {.name = "s", .params = span_str(params)};
	struct buf text = {0};
	struct saga_def *d;
	struct err e;

	job_def_put_command(&text, &r, span_str(",\"once\":true,\"output\":\"text\""));
	d = parse_definition(buf_span(&text));
	assert_true(job_def_is_command(buf_span(&text)));
	assert_true(d->steps[0].once);
	assert_int_equal(job_def_set_command(d, span_str(command), &e), 0);
	buf_done(&text);
	return d;
}

static void a_worker_command_is_kept_literal_and_the_job_argument_is_appended(void **state)
{
	struct saga_def *d = define_command("{\"arg\":\"x\",\"n\":\"1\"}", "[\"a\\tb\",\"${id}\"]");
	char *const *argv = d->steps[0].run.argv;

	(void)state;
	assert_int_equal(d->param_count, 2);
	assert_string_equal(argv[0], "a\tb");
	assert_string_equal(argv[1], "$${id}");
	assert_string_equal(argv[2], "${params.arg}");
	assert_null(argv[3]);
	saga_def_free(d);
}

static void a_job_without_an_argument_appends_nothing_to_the_command(void **state)
{
	struct saga_def *d = define_command("{}", "[\"echo\",\"\"]");

	(void)state;
	assert_string_equal(d->steps[0].run.argv[1], "");
	assert_null(d->steps[0].run.argv[2]);
	saga_def_free(d);
}

static void job_def_is_command_rejects_definitions_with_extra_steps_hooks_or_undos(void **state)
{
	static const char *const texts[] = {
	    RUN("\"echo\""),
	    STEP(MARK ",\"undo\":\"x\""),
	    STEP(MARK ",\"check\":\"x\""),
	    STEP(MARK ",\"dir\":\"/\""),
	    SAGA("\"on\":{\"committed\":\"x\"},\"steps\":[{\"id\":\"a\"," MARK "}]"),
	    SAGA("\"steps\":[{\"id\":\"a\"," MARK "},{\"id\":\"b\",\"run\":\"x\"}]"),
	};

	(void)state;
	assert_true(job_def_is_command(span_str(STEP(MARK))));
	for (size_t i = 0; i < COUNT(texts); i++)
		if (job_def_is_command(span_str(texts[i])))
			fail_msg("accepted: %s", texts[i]);
}

static void definitions_have_distinct_ids_but_plain_commands_share_a_fixed_id(void **state)
{
	char a[JOB_DEF_ID_LEN + 1], b[JOB_DEF_ID_LEN + 1];

	(void)state;
	job_def_id(a, span_str(RUN("\"a\"")));
	job_def_id(b, span_str(RUN("\"b\"")));
	assert_int_equal(strlen(a), JOB_DEF_ID_LEN);
	assert_string_not_equal(a, b);
	job_def_id(a, span_str(STEP(MARK ",\"once\":true")));
	assert_string_equal(a, JOB_DEF_COMMAND_ID);
}

static void a_definition_signature_lists_parameters_but_omits_defaults_and_steps(void **state)
{
	struct saga_def *d = parse_definition(
	    span_str("{\"saga\":\"s\",\"params\":{\"p\":{},\"q\":{\"default\":\"private\"}},"
	             "\"steps\":[{\"id\":\"a\",\"run\":\"private\"}]}"));
	struct buf text = {0};
	struct saga_def *signature;

	(void)state;
	job_def_put_signature(&text, d);
	assert_null(memmem(text.data, text.len, "private", strlen("private")));
	signature = parse_definition(buf_span(&text));
	assert_string_equal(signature->name, "s");
	assert_int_equal(signature->count, 0);
	assert_int_equal(signature->param_count, 2);
	assert_null(saga_def_find_param(signature, span_str("p"))->value);
	assert_string_equal(saga_def_find_param(signature, span_str("q"))->value, "");
	saga_def_free(signature);
	saga_def_free(d);
	buf_done(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(job_parameters_are_accepted_as_command_arguments),
	    cmocka_unit_test(job_supplied_values_are_rejected_as_programs_or_shell_code),
	    cmocka_unit_test(job_parameters_are_rejected_as_shell_options),
	    cmocka_unit_test(a_worker_command_is_kept_literal_and_the_job_argument_is_appended),
	    cmocka_unit_test(a_job_without_an_argument_appends_nothing_to_the_command),
	    cmocka_unit_test(
		job_def_is_command_rejects_definitions_with_extra_steps_hooks_or_undos),
	    cmocka_unit_test(definitions_have_distinct_ids_but_plain_commands_share_a_fixed_id),
	    cmocka_unit_test(a_definition_signature_lists_parameters_but_omits_defaults_and_steps),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
