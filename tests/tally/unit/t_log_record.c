/* log_record: a line that os/log.h wrote can be parsed, and damaged lines are handled safely. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "seeded.h"
#include "tally/log_record.h"

static void make_text(char text[64], uint64_t *rand)
{
	static const char *const parts[] = {"a", " ", "=", "\"", "\\", "\n", "é", "\033", "7", "}"};
	struct buf b = {0};

	for (uint64_t n = seeded_below(rand, 12); n > 0; n--)
		buf_add_str(&b, parts[seeded_below(rand, sizeof(parts) / sizeof(parts[0]))]);
	buf_add_char(&b, '\0');
	memcpy(text, b.data, b.len);
	buf_done(&b);
}

/* The copy has its exact size, so that a sanitizer sees a read beyond the end. */
static void parse_damaged(enum log_format format, const struct buf *line, uint64_t *rand)
{
	const size_t len = 1 + seeded_below(rand, line->len - 1);
	struct log_record r = {0};
	char *copy = malloc(len);

	assert_non_null(copy);
	memcpy(copy, line->data, len);
	copy[seeded_below(rand, len)] = "\"\\= a"[seeded_below(rand, 6)];
	if (log_record_parse(&r, format, (struct span){copy, len})) {
		assert_true(r.level <= LOG_DEBUG && strlen(r.msg) < len);
		for (size_t i = 0; i < r.count; i++)
			assert_true(log_record_is_key(span_str(r.fields[i].name)));
	}
	assert_true(r.text.len <= len + 1);
	buf_done(&r.text);
	free(copy);
}

static void a_record_survives_a_round_trip(void **state)
{
	uint64_t rand = seeded();
	struct log_record r = {0};

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(20000); round++) {
		const enum log_format format = (enum log_format)(round % 3);
		char msg[64], value[64];
		const struct log_field fields[] = {{"http.method", value, 0},
		                                   {"n", NULL, (int32_t)seeded_next(&rand)}};
		struct buf line = {0}, again = {0};

		make_text(msg, &rand);
		make_text(value, &rand);
		log_put_event(&line, format, (enum log_level)seeded_below(&rand, 4), msg, fields,
		              seeded_below(&rand, 3), 0);
		assert_true(log_record_parse(&r, format, (struct span){line.data, line.len - 1}));
		log_put_event(&again, format, r.level, r.msg, r.fields, r.count, 0);
		assert_int_equal(again.len, line.len);
		assert_memory_equal(again.data, line.data, line.len);
		parse_damaged(format, &line, &rand);
		buf_done(&line);
		buf_done(&again);
	}
	buf_done(&r.text);
}

#define JSON_HEAD "{\"ts\":\"2026-01-01T00:00:00Z\",\"level\":"

static void json_with_missing_or_invalid_fields_is_not_parsed_as_a_log_record(void **state)
{
	static const char *const lines[] = {
	    "",
	    JSON_HEAD "\"info\"}",
	    JSON_HEAD "\"fatal\",\"msg\":\"a\"}",
	    JSON_HEAD "\"info\",\"msg\":\"a\\u0000b\"}",
	    JSON_HEAD "\"info\",\"msg\":\"a\",\"list\":[1]}",
	    JSON_HEAD "\"info\",\"msg\":\"a\",\"a\\\"b\":1}",
	};
	struct log_record r = {0};

	(void)state;
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
		assert_false(log_record_parse(&r, LOG_JSON, span_str(lines[i])));
	buf_done(&r.text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_record_survives_a_round_trip),
	    cmocka_unit_test(json_with_missing_or_invalid_fields_is_not_parsed_as_a_log_record),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
