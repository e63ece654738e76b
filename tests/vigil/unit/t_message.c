/* The lines of a receivers file, and the size limits and escaping of messages. */
#include "vigil/notify/message_format.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "assert_range.h"
#include "base/base64.h"
#include "base/count.h"
#include "base/printable.h"
#include "seeded.h"
#include "vigil/member.h"
#include "vigil/notify/message_text.h"

#define SECOND INT64_C(1000000000)
#define MAIL   "smtp smtp://mail:587 from=a@b to=c@d"

static bool contains(struct span text, const char *part)
{
	return text.len > 0 && memmem(text.p, text.len, part, strlen(part)) != NULL;
}

static void add_random_pieces(struct buf *to, uint64_t *rand, const char *const *pieces,
                              size_t kinds, size_t count)
{
	for (size_t i = 0; i < count; i++)
		buf_add_str(to, pieces[seeded_below(rand, kinds)]);
}

static void assert_whole_characters(struct span text)
{
	for (size_t i = 0, len; i < text.len; i += len) {
		len = text.p[i] == '\n' ? 1 : printable_len(text.p + i, text.len - i);
		assert_true(len > 0);
	}
}

static void options_may_be_quoted_and_followed_by_a_comment(void **state)
{
	char line[] = MAIL ",e@f \t password=\"it's #1\" user=me # the team";
	struct receiver r;
	struct err e;

	(void)state;
	assert_int_equal(receiver_parse(line, &r, &e), 0);
	assert_string_equal(r.address, "smtp://mail:587");
	assert_string_equal(r.option[RECEIVER_TO], "c@d,e@f");
	assert_string_equal(r.option[RECEIVER_PASSWORD], "it's #1");
	assert_string_equal(r.option[RECEIVER_USER], "me");
	assert_true(receiver_secret_is_in(&r, span_str("wrong: it's #1.")));
	assert_false(receiver_secret_is_in(&r, span_str("wrong password")));
}

static void invalid_lines_are_refused(void **state)
{
	static const char *const lines[] = {"",
	                                    "slack",
	                                    "command ",
	                                    "slack http://a b",
	                                    "slack http://a token=b",
	                                    "ntfy http://a token=",
	                                    "ntfy http://a token='b",
	                                    "ntfy http://a token='b'c",
	                                    "ntfy http://a token=b token=c",
	                                    "telegram 1:a",
	                                    "telegram 1:a/b chat=1",
	                                    "pagerduty short",
	                                    (MAIL ","),
	                                    (MAIL "\rBcc:e@f"),
	                                    (MAIL " user=a"),
	                                    (MAIL " tls=on"),
	                                    (MAIL " tls=off user=a password=b"),
	                                    "smtp smtp://a:b@mail from=a@b to=c@d",
	                                    "smtp smtps://mail from=a@b to=c@d tls=off",
	                                    "smtp smtp://mail from=<a@b> to=c@d"};

	(void)state;
	for (size_t i = 0; i < COUNT(lines); i++) {
		char line[100];
		struct receiver r;
		struct err e;

		snprintf(line, sizeof(line), "%s", lines[i]);
		if (receiver_parse(line, &r, &e) == 0)
			fail_msg("accepted: %s", lines[i]);
	}
}

static void an_error_for_a_receiver_line_never_reveals_its_secrets(void **state)
{
	static const char *const starts[] = {"", "ntfy ", "telegram ", "pagerduty ", (MAIL " ")};
	static const char *const pieces[] = {
	    " ",  " ", "SECRET",  "=",      "'",      "\"",         "#",
	    "1:", "@", " token=", " chat=", " user=", " password=", "\t"};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		struct buf line = {0};
		struct receiver r;
		struct err e;

		add_random_pieces(&line, &rand, starts, COUNT(starts), 1);
		add_random_pieces(&line, &rand, pieces, COUNT(pieces), seeded_below(&rand, 8));
		buf_add_char(&line, '\0');
		if (receiver_parse(line.data, &r, &e) < 0)
			assert_null(strstr(e.msg, "SECRET"));
		else
			assert_true(r.address[0] != '\0');
		buf_done(&line);
	}
}

static void a_long_message_drops_job_output_before_it_drops_alerts(void **state)
{
	const struct span text = span_str("a failed\n    1234567890123456789012345678901234567890\n"
	                                  "    1234567890\n    error\nb failed\n    why\n");
	struct buf b = {0};

	(void)state;
	message_text_put(&b, text, MESSAGE_PLAIN, 85);
	buf_add_char(&b, '\0');
	assert_string_equal(b.data, "a failed\n    [1 line of output omitted]\n    1234567890\n"
	                            "    error\nb failed\n    why\n");
	buf_done(&b);
}

static void random_message_text_is_escaped_and_truncated_to_the_size_limit(void **state)
{
	static const char *const pieces[] = {"a", "<", ">",  "&",      "`",
	                                     "ä", "😀", "\n", "\n    ", "\n    "};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(1000); round > 0; round--) {
		const enum message_escape escape = (enum message_escape)seeded_below(&rand, 3);
		const size_t max = 64 + seeded_below(&rand, 600);
		struct buf text = {0}, whole = {0}, cut = {0};

		add_random_pieces(&text, &rand, pieces, COUNT(pieces), seeded_below(&rand, 300));
		message_text_put(&whole, buf_span(&text), escape, SIZE_MAX);
		message_text_put(&cut, buf_span(&text), escape, max);
		assert_true(cut.len <= max);
		assert_whole_characters(buf_span(&cut));
		assert_int_equal(span_is(buf_span(&cut), buf_span(&whole)), whole.len <= max);
		assert_int_equal(contains(buf_span(&cut), "omitted]"), whole.len > max);
		assert_false(escape == MESSAGE_ENTITIES && contains(buf_span(&cut), "<"));
		assert_false(escape == MESSAGE_CODE_BLOCK && contains(buf_span(&cut), "``"));
		buf_done(&text);
		buf_done(&whole);
		buf_done(&cut);
	}
}

static void mime_encoded_header_words_are_short_and_never_split_a_character(void **state)
{
	static const char *const pieces[] = {"a", " ", "=?", "ä", "😀", "\nBcc: "};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(1000); round > 0; round--) {
		struct buf text = {0}, value = {0}, decoded = {0};
		struct err e;

		add_random_pieces(&text, &rand, pieces, COUNT(pieces), seeded_below(&rand, 60));
		add_random_pieces(&text, &rand, pieces + 2, COUNT(pieces) - 2, 1);
		message_put_header_value(&value, buf_span(&text), " ");
		for (struct span rest = buf_span(&value); rest.len > 0;) {
			const struct span word = span_cut(&rest, ' ');

			assert_uint_in_range(word.len, 16, 76 - strlen("Subject: "));
			assert_memory_equal(word.p, "=?UTF-8?B?", 10);
			assert_int_equal(base64_decode(&decoded, word.p + 10, word.len - 12, &e),
			                 0);
			assert_whole_characters(buf_span(&decoded));
		}
		assert_true(span_is(buf_span(&decoded), buf_span(&text)));
		buf_done(&text);
		buf_done(&value);
		buf_done(&decoded);
	}
}

static void the_retry_delay_is_read_from_the_header_or_the_body_and_is_bounded(void **state)
{
	static const struct {
		const char *header, *body;
		int64_t ns;
	} cases[] = {
	    {"", "", 0},
	    {"30", "rate_limited", 30 * SECOND},
	    {"Thu, 01 Jan 1970 00:02:00 GMT", "", 20 * SECOND},
	    {"Thu, 01 Jan 1970 00:01:00 GMT", "", 0},
	    {"1", "{\"retry_after\": 1.5}", SECOND * 3 / 2},
	    {"", "{\"parameters\":{\"retry_after\":7}}", 7 * SECOND},
	    {"-1", "{\"retry_after\":-1}", 0},
	    {"1.2.3", "[1]", 0},
	    {"99999999999999999999999", "", MESSAGE_WAIT_MAX_NS},
	    {"", "{\"retry_after\":86400}", MESSAGE_WAIT_MAX_NS},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		assert_int_equal(
		    message_retry_wait_ns(cases[i].header, span_str(cases[i].body), 100 * SECOND),
		    cases[i].ns);
}

/* Stores the dedup_key of the only event for an alert. */
static void get_dedup_key(struct buf *to, const struct alert *a)
{
	const struct receiver r = {.kind = RECEIVER_PAGERDUTY, .address = "key"};
	struct buf json = {0}, event = {0};
	struct notification n;
	struct json_doc doc;
	struct err e;

	notification_put(&json, a, 1, "", SECOND);
	assert_int_equal(notification_parse(&n, buf_span(&json), &e), 0);
	message_put_http_bodies(&event, &r, &n);
	assert_int_equal(json_scan(event.data, event.len - 1, &doc, &e), 0);
	(void)json_each_text(&doc.value, "dedup_key", to);
	notification_done(&n);
	buf_done(&json);
	buf_done(&event);
}

static void a_resolution_closes_the_incident_even_if_the_kind_of_alert_has_changed(void **state)
{
	struct alert a = {.name = "JobLate",
	                  .word = "late",
	                  .severity = "critical",
	                  .host = span_str("db1"),
	                  .user = span_str("root"),
	                  .job = span_str("backup"),
	                  .summary = span_str("backup is late"),
	                  .since_ns = SECOND};
	struct buf late = {0}, resolved = {0}, other = {0};

	(void)state;
	get_dedup_key(&late, &a);
	a.name = "JobFlapping";
	a.severity = "warning";
	a.since_ns = a.resolved_ns = 2 * SECOND;
	get_dedup_key(&resolved, &a);
	a.user = span_str("ann");
	get_dedup_key(&other, &a);
	assert_true(span_is(buf_span(&late), buf_span(&resolved)));
	assert_false(span_is(buf_span(&late), buf_span(&other)));
	buf_done(&late);
	buf_done(&resolved);
	buf_done(&other);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(options_may_be_quoted_and_followed_by_a_comment),
	    cmocka_unit_test(invalid_lines_are_refused),
	    cmocka_unit_test(an_error_for_a_receiver_line_never_reveals_its_secrets),
	    cmocka_unit_test(a_long_message_drops_job_output_before_it_drops_alerts),
	    cmocka_unit_test(random_message_text_is_escaped_and_truncated_to_the_size_limit),
	    cmocka_unit_test(mime_encoded_header_words_are_short_and_never_split_a_character),
	    cmocka_unit_test(the_retry_delay_is_read_from_the_header_or_the_body_and_is_bounded),
	    cmocka_unit_test(
		a_resolution_closes_the_incident_even_if_the_kind_of_alert_has_changed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
