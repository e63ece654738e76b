/* Tests the formatting of alerts: titles, texts, and JSON for other programs. */
#include "vigil/table/alert.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/json/json.h"
#include "base/json/json_each.h"

#define S(text)                        \
	{                              \
		text, sizeof(text) - 1 \
	}

static const struct alert failed = {.name = "JobFailed",
                                    .word = "failed",
                                    .severity = "critical",
                                    .host = S("db1"),
                                    .job = S("backup"),
                                    .user = S("root"),
                                    .summary = S("backup on db1 failed: exit 1"),
                                    .output = S("no space\nleft \x1b[31m\n"),
                                    .since_ns = INT64_C(1800000000000000000)};

static const char *text_of(struct buf *b)
{
	struct err e;

	buf_add_char(b, '\0');
	assert_int_equal(buf_ok(b, &e), 0);
	b->len--;
	return b->data;
}

/* The expected values come from Alertmanager 0.25 for the same labels. */
static void fingerprints_match_alertmanager(void **state)
{
	struct alert a = {.name = "", .severity = "", .job = S("api")};

	(void)state;
	assert_true(alert_fingerprint(&a) == UINT64_C(0x51c5da0b580c53a2));
	a.name = "BreakerOpen";
	assert_true(alert_fingerprint(&a) == UINT64_C(0xf67f22998300b613));
}

static void an_alert_title_is_a_single_line_of_bounded_length(void **state)
{
	struct alert many[300];
	struct buf b = {0};

	(void)state;
	alert_put_title(&b, &failed, 1);
	assert_string_equal(text_of(&b), "backup on db1 failed: exit 1");
	buf_clear(&b);
	for (size_t i = 0; i < 300; i++)
		many[i] = failed;
	many[0].word = "late";
	many[2].resolved_ns = 1;
	many[1].host = span_str("db2");
	alert_put_title(&b, many, 3);
	assert_string_equal(text_of(&b), "1 late, 1 failed, 1 resolved: backup on db1, "
	                                 "backup on db2");
	buf_clear(&b);
	many[1].job = (struct span)S("evil\r\nBcc: x\xc3\xa4");
	for (size_t i = 2; i < 26; i++)
		many[i].job = (struct span){"abcdefghijklmnopqrstuvwxyz", i};
	alert_put_title(&b, many, 300);
	assert_int_equal(b.len, ALERT_TITLE_MAX);
	assert_null(memchr(b.data, '\n', b.len));
	assert_null(memchr(b.data, '\r', b.len));
	buf_done(&b);
}

static void an_alert_text_has_a_line_limit_and_shows_the_job_output(void **state)
{
	struct alert many[ALERT_LINES_MAX + 5];
	struct buf b = {0};
	size_t lines = 0;

	(void)state;
	alert_put_text(&b, &failed, 1);
	assert_string_equal(text_of(&b), "backup on db1 failed: exit 1\n    no space\n    left \n");
	buf_clear(&b);
	for (size_t i = 0; i < ALERT_LINES_MAX + 5; i++)
		many[i] = failed;
	alert_put_text(&b, many, ALERT_LINES_MAX + 5);
	for (size_t i = 0; i < b.len; i++)
		lines += b.data[i] == '\n';
	assert_int_equal(lines, ALERT_LINES_MAX + 2 * ALERT_OUTPUTS_MAX + 1);
	assert_non_null(strstr(text_of(&b), "and 5 more\n"));
	buf_done(&b);
}

static struct json_value member(const struct json_value *v, const char *key)
{
	struct json_value found = json_each_find(v, key);

	assert_int_not_equal(found.type, JSON_NONE);
	return found;
}

static void a_webhook_body_has_all_fields(void **state)
{
	struct alert two[2] = {failed, failed};
	struct json_value first, labels;
	struct json_member m;
	struct json_each it;
	struct json_doc doc;
	struct buf b = {0};
	struct err e;

	(void)state;
	two[1].job = (struct span)S("certs \"x\"\n");
	two[1].resolved_ns = two[1].since_ns + 1;
	alert_put_webhook(&b, two, 2, "http://mon:8520/");
	assert_int_equal(json_scan(b.data, b.len, &doc, &e), 0);
	assert_true(json_string_is(json_find(&doc, "version"), "4"));
	assert_true(json_string_is(json_find(&doc, "status"), "firing"));
	labels = *json_find(&doc, "commonLabels");
	assert_int_equal(json_each_count(&labels), 4);
	labels = *json_find(&doc, "alerts");
	assert_int_equal(json_each_count(&labels), 2);
	json_each_begin(&it, &labels);
	assert_true(json_each_next(&it, &m));
	first = member(&m.value, "labels");
	first = member(&first, "name");
	assert_true(json_string_is(&first, "backup"));
	first = member(&m.value, "endsAt");
	assert_true(json_string_is(&first, "0001-01-01T00:00:00Z"));
	assert_true(json_each_next(&it, &m));
	first = member(&m.value, "status");
	assert_true(json_string_is(&first, "resolved"));
	first = member(&m.value, "labels");
	first = member(&first, "name");
	assert_true(json_string_is(&first, "certs \"x\"\n"));
	buf_done(&b);
}

static void the_end_time_of_an_alert_is_never_before_its_start_time(void **state)
{
	struct json_doc doc;
	struct buf b = {0};
	struct err e;

	(void)state;
	alert_put_json(&b, &failed, failed.since_ns + INT64_C(240000000000), "");
	assert_int_equal(json_scan(b.data, b.len, &doc, &e), 0);
	assert_true(json_string_is(json_find(&doc, "startsAt"), "2027-01-15T08:00:00.000000Z"));
	assert_true(json_string_is(json_find(&doc, "endsAt"), "2027-01-15T08:04:00.000000Z"));
	assert_null(json_find(&doc, "generatorURL"));
	/* The host's clock is ahead, so the alert starts after the given end time. */
	buf_clear(&b);
	alert_put_json(&b, &failed, failed.since_ns - INT64_C(60000000000), "");
	assert_int_equal(json_scan(b.data, b.len, &doc, &e), 0);
	assert_true(json_string_is(json_find(&doc, "startsAt"), "2027-01-15T07:59:00.000000Z"));
	assert_true(json_string_is(json_find(&doc, "endsAt"), "2027-01-15T07:59:00.000000Z"));
	buf_done(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(fingerprints_match_alertmanager),
	    cmocka_unit_test(an_alert_title_is_a_single_line_of_bounded_length),
	    cmocka_unit_test(an_alert_text_has_a_line_limit_and_shows_the_job_output),
	    cmocka_unit_test(a_webhook_body_has_all_fields),
	    cmocka_unit_test(the_end_time_of_an_alert_is_never_before_its_start_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
