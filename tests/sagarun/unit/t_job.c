/* Tests the requests of jobs: their format, their comparison and their tags. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "sagarun/job/job.h"

#define NAMED(members) "{\"saga\":\"s\"," members "}"

static struct job_request decode_request(const char *text)
{
	struct job_request r;
	struct err e;

	if (job_request_decode(span_str(text), &r, &e) < 0)
		fail_msg("%s: %s", text, e.msg);
	return r;
}

static void a_decoded_job_request_encodes_back_to_the_same_text(void **state)
{
	static const char *const texts[] = {
	    NAMED("\"params\":{}"),
	    NAMED("\"params\":{},\"priority\":-1000"),
	    NAMED("\"params\":{\"arg\":\"a\\n\"},\"priority\":1000,\"tags\":[\"gpu\"],"
	          "\"at\":\"2026-12-24T18:00:00.000000Z\",\"by\":\"ann@web1\""),
	    NAMED("\"params\":{},\"command\":[\"echo\",\"\"],\"dir\":\"/srv\""),
	};

	(void)state;
	for (size_t i = 0; i < COUNT(texts); i++) {
		const struct job_request r = decode_request(texts[i]);
		struct buf text = {0};

		job_request_encode(&text, &r);
		buf_add_char(&text, '\0');
		assert_string_equal(text.data, texts[i]);
		buf_done(&text);
	}
}

static void absent_members_have_defaults_and_unknown_members_are_ignored(void **state)
{
	const struct job_request r = decode_request(NAMED("\"later\":[1]"));

	(void)state;
	assert_string_equal(r.name, "s");
	assert_true(span_is(r.params, span_str("{}")));
	assert_int_equal(r.priority, 0);
	assert_int_equal(r.at_ns, 0);
	assert_int_equal(r.tags.len + r.command.len + r.dir.len + r.by.len, 0);
}

static void a_request_with_two_saga_names_uses_the_last_name_or_is_rejected(void **state)
{
	struct job_request r;
	struct err e;

	(void)state;
	if (job_request_decode(span_str("{\"saga\":\"long\",\"saga\":\"s\"}"), &r, &e) == 0)
		assert_string_equal(r.name, "s");
	else
		assert_int_equal(e.code, EBADMSG);
}

static void invalid_requests_are_refused(void **state)
{
	static const char *const cases[][2] = {
	    {"{", "invalid job"},
	    {"[]", "not an object"},
	    {"{}", "no name"},
	    {"{\"saga\":7}", "'saga'"},
	    {"{\"saga\":\"../s\"}", "'saga'"},
	    {"{\"saga\":\"-s\"}", "'saga'"},
	    {NAMED("\"params\":[]"), "'params'"},
	    {NAMED("\"params\":{\"n\":1}"), "'params'"},
	    {NAMED("\"tags\":[]"), "'tags'"},
	    {NAMED("\"tags\":\"gpu\""), "'tags'"},
	    {NAMED("\"command\":[]"), "'command'"},
	    {NAMED("\"command\":[\"a\",1]"), "'command'"},
	    {NAMED("\"priority\":1001"), "'priority'"},
	    {NAMED("\"priority\":-1001"), "'priority'"},
	    {NAMED("\"priority\":0.5"), "'priority'"},
	    {NAMED("\"at\":\"soon\""), "'at'"},
	    {NAMED("\"dir\":1"), "'dir'"},
	    {NAMED("\"by\":null"), "'by'"},
	};
	struct job_request r;
	struct err e;

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		if (job_request_decode(span_str(cases[i][0]), &r, &e) == 0)
			fail_msg("accepted: %s", cases[i][0]);
		assert_int_equal(e.code, EBADMSG);
		assert_non_null(strstr(e.msg, cases[i][1]));
	}
}

static void requests_match_if_they_ask_for_the_same_work(void **state)
{
	static const struct {
		const char *text;
		int work; /* Requests with the same number match. */
	} cases[] = {
	    {"{\"saga\":\"s\"}", 0},
	    {NAMED("\"params\":{},\"priority\":1,\"by\":\"ann\""), 0},
	    {NAMED("\"at\":\"2026-12-24T18:00:00.000000Z\""), 0},
	    {"{\"saga\":\"t\"}", 1},
	    {NAMED("\"params\":{\"arg\":\"\"}"), 2},
	    {NAMED("\"tags\":[\"a\"]"), 3},
	    {NAMED("\"tags\":[\"a\",\"b\"]"), 4},
	    {NAMED("\"tags\":[\"b\",\"a\"]"), 4},
	    {NAMED("\"command\":[\"a\"],\"dir\":\"/a\""), 5},
	    {NAMED("\"command\":[\"b\"],\"dir\":\"/a\""), 6},
	    {NAMED("\"command\":[\"a\"],\"dir\":\"/b\""), 7},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		for (size_t k = 0; k < COUNT(cases); k++) {
			const struct job_request a = decode_request(cases[i].text);
			const struct job_request b = decode_request(cases[k].text);

			if (job_requests_match(&a, &b) != (cases[i].work == cases[k].work))
				fail_msg("%s and %s", cases[i].text, cases[k].text);
		}
}

/* Writes a tag for each bit in the set.  Each tag is a prefix of the next tag. */
static void put_tags(struct buf *to, uint64_t set)
{
	for (int bit = 0; bit < 5; bit++)
		if (set >> bit & 1)
			buf_printf(to, "%c\"%.*s\"", to->len == 0 ? '[' : ',', bit + 1, "abcde");
	if (set != 0)
		buf_add_char(to, ']');
}

static void required_tags_are_met_only_if_all_of_them_are_offered(void **state)
{
	(void)state;
	for (uint64_t needed = 0; needed < 32; needed++)
		for (uint64_t offered = 0; offered < 32; offered++) {
			struct buf a = {0};
			struct buf b = {0};

			put_tags(&a, needed);
			put_tags(&b, offered);
			assert_int_equal(job_tags_are_met(buf_span(&a), buf_span(&b)),
			                 (needed & ~offered) == 0);
			buf_done(&a);
			buf_done(&b);
		}
}

static void a_tag_is_valid_only_with_host_name_characters_and_a_limited_length(void **state)
{
	char tag[JOB_TAG_MAX + 1];

	(void)state;
	memset(tag, 'a', sizeof(tag));
	assert_true(job_tag_is_valid(span_str("web-1.Example_org")));
	assert_true(job_tag_is_valid((struct span){tag, JOB_TAG_MAX}));
	assert_false(job_tag_is_valid((struct span){tag, JOB_TAG_MAX + 1}));
	assert_false(job_tag_is_valid(span_str("")));
	assert_false(job_tag_is_valid(span_str("a b")));
	assert_false(job_tag_is_valid(span_str("a\"")));
	assert_false(job_tag_is_valid((struct span){"a\0b", 3}));
}

static void the_host_name_in_a_worker_id_is_the_text_before_the_last_colon(void **state)
{
	(void)state;
	assert_true(span_is(job_worker_host("web1:42"), span_str("web1")));
	assert_true(span_is(job_worker_host("a:b:42"), span_str("a:b")));
	assert_true(span_is(job_worker_host("web1"), span_str("web1")));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_decoded_job_request_encodes_back_to_the_same_text),
	    cmocka_unit_test(absent_members_have_defaults_and_unknown_members_are_ignored),
	    cmocka_unit_test(a_request_with_two_saga_names_uses_the_last_name_or_is_rejected),
	    cmocka_unit_test(invalid_requests_are_refused),
	    cmocka_unit_test(requests_match_if_they_ask_for_the_same_work),
	    cmocka_unit_test(required_tags_are_met_only_if_all_of_them_are_offered),
	    cmocka_unit_test(a_tag_is_valid_only_with_host_name_characters_and_a_limited_length),
	    cmocka_unit_test(the_host_name_in_a_worker_id_is_the_text_before_the_last_colon),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
