#include "raftd/consul/dump.h"

#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/base64.h"
#include "raftd/kv/command.h"
#include "seeded.h"

/*
 * Parses the text in chunks of `size` bytes.  Writes "key=value flags;" for each entry, or "line N:
 * error".
 */
static void read_all(const char *text, size_t len, size_t size, struct buf *ret)
{
	struct dump_in in = {0};
	struct dump_entry entry = {0};
	struct err e;
	size_t at = 0;
	int n;

	buf_clear(ret);
	for (;;) {
		n = dump_next(&in, at == len, &entry, &e);
		if (n < 0)
			buf_printf(ret, "line %d: %s", (int)in.line, e.msg);
		if (n < 0 || (n == 0 && at == len))
			break;
		if (n > 0) {
			buf_printf(ret, "%.*s=%.*s %ju;", (int)entry.key.len, entry.key.data,
			           (int)entry.value.len, entry.value.data, (uintmax_t)entry.flags);
			continue;
		}
		size = len - at < size ? len - at : size;
		buf_add(&in.text, text + at, size);
		at += size;
	}
	buf_add_char(ret, '\0');
	dump_in_done(&in);
	dump_entry_done(&entry);
}

static void expect_entries(const char *text, const char *want)
{
	struct buf got = {0};

	for (size_t size = 1; size <= strlen(text) + 1; size += 1 + size / 8) {
		read_all(text, strlen(text), size, &got);
		if (strncmp(got.data, want, strlen(want)) != 0)
			fail_msg("%s\nis\t%s\nnot\t%s", text, got.data, want);
	}
	buf_done(&got);
}

static void values_in_json_lines_are_text(void **state)
{
	(void)state;
	expect_entries("{\"key\":\"a\",\"flags\":0,\"value\":\"Yg==\"}", "a=Yg== 0;");
	expect_entries(
	    "\n{\"key\":\"a\",\"value\":\"1\"}\r\n\n  {\"value_base64\":\"Yg==\",\"key\":\"b\","
	    "\"flags\":\"7\",\"index\":\"3\"}\n",
	    "a=1 0;b=b 7;");
	expect_entries("\xef\xbb\xbf{\"key\":\"a\",\"value\":\"\"}\n", "a= 0;");
	expect_entries("", "");
	expect_entries("\n \n", "");
}

static void values_in_consul_arrays_are_base64(void **state)
{
	(void)state;
	expect_entries(
	    "[\n\t{\n\t\t\"key\": \"a\",\n\t\t\"flags\": 42,\n\t\t\"value\": \"Yg==\"\n\t},\n\t{"
	    "\n\t\t\"key\": \"c/\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"\"\n\t}\n]\n",
	    "a=b 42;c/= 0;");
	expect_entries("\xef\xbb\xbf [{\"key\":\"a\",\"flags\":0,\"value\":\"Yg==\"}]", "a=b 0;");
	expect_entries("[]", "");
	/* The format of the HTTP API's reply. */
	expect_entries(
	    "[{\"LockIndex\":0,\"Key\":\"a\",\"Flags\":3,\"Value\":null,\"CreateIndex\":5}]",
	    "a= 3;");
	expect_entries(
	    "[{\"Key\":\"\xef\xbf\xbd\",\"KeyBase64\":\"/w==\",\"Flags\":0,\"Value\":\"Yg==\"}]",
	    "\xff=b 0;");
	/* The lines of raftctl export, joined into an array by jq -s. */
	expect_entries("[{\"key\":\"a\",\"value\":\"Yg==\",\"flags\":\"0\"}]",
	               "line 1: the array is not from Consul");
}

static void errors_include_the_line_number(void **state)
{
	const char good[] = "{\"key\":\"a\",\"value\":\"1\"}\n\n";
	char text[200];

	(void)state;
	snprintf(text, sizeof(text), "%sx", good);
	expect_entries(text, "a=1 0;line 3: column 1");
	snprintf(text, sizeof(text), "%s[]", good);
	expect_entries(text, "a=1 0;line 3: the entry is not a JSON object");
	snprintf(text, sizeof(text), "%s{\"key\":\"\",\"value\":\"1\"}", good);
	expect_entries(text, "a=1 0;line 3: the key is empty");
	expect_entries("{\"key\":\"a\"}", "line 1: the entry has no key or no value");
	expect_entries("{\"key\":\"a\",\"value\":\"1\",\"flags\":-1}",
	               "line 1: the flags are not a number");
	expect_entries("[\n{\"key\":\"a\",\n\"flags\":0,\"value\":\"Yg==\"},\n\n{\"key\":\"b\","
	               "\"flags\":0,\"value\":\"Y\"}]",
	               "a=b 0;line 5: the value of an array element is not valid base64");
	expect_entries("[\n{\"key\":\"a\",\n\"flags\":0,\"value\":\"Yg==\"},\n",
	               "a=b 0;line 4: the array is not closed");
	expect_entries(
	    "[{\"key\":\"a\",\"flags\":0,\"value\":\"Yg==\"}]\n{\"key\":\"b\",\"value\":\"1\"}",
	    "a=b 0;line 2: unexpected text after the end of the array");
}

static void oversized_entry_is_refused_before_it_is_fully_buffered(void **state)
{
	struct dump_in in = {0};
	struct dump_entry entry = {0};
	char piece[65536];
	struct err e;
	size_t sent = 0;

	(void)state;
	memset(piece, 'a', sizeof(piece));
	buf_add_str(&in.text, "\n{\"key\":\"a\",\"value\":\"");
	while (dump_next(&in, false, &entry, &e) == 0) {
		buf_add(&in.text, piece, sizeof(piece));
		sent += sizeof(piece);
		assert_true(sent < 2 * DUMP_TEXT_MAX);
	}
	assert_int_equal(in.line, 2);
	assert_non_null(strstr(e.msg, "too long"));
	dump_in_done(&in);
	dump_entry_done(&entry);
}

/* Fills b with random letters, control characters (six bytes each in JSON), or arbitrary bytes. */
static void put_random(uint64_t *rand, struct buf *b, size_t len)
{
	uint64_t kind = seeded_below(rand, 3);

	buf_clear(b);
	for (size_t i = 0; i < len; i++) {
		uint64_t c = seeded_next(rand);

		buf_add_char(b, (char)(kind == 0 ? 'a' + c % 26 : kind == 1 ? c % 32 : c % 256));
	}
}

static size_t any_size(uint64_t *rand, size_t max)
{
	switch (seeded_below(rand, 40)) {
	case 0:
		return max;
	case 1:
		return max - seeded_below(rand, 10);
	default:
		return seeded_any_size(rand) % 300;
	}
}

/* Appends an entry in the format of `consul kv export`. */
static void put_consul(struct buf *to, struct span key, struct span value, uint64_t flags)
{
	struct buf line = {0};

	dump_put(&line, key, (struct span){"", 0}, 0);
	line.len -= strlen(",\"value\":\"\",\"flags\":\"0\"}");
	buf_add(to, line.data, line.len);
	buf_printf(to, ",\n\t\"flags\": %ju,\n\t\"value\": \"", (uintmax_t)flags);
	base64_encode(to, value.p, value.len);
	buf_add_str(to, "\"\n}");
	buf_done(&line);
}

static void entries_up_to_the_maximum_size_round_trip(void **state)
{
	uint64_t rand = seeded();
	struct buf key = {0}, value = {0}, text = {0};
	struct dump_entry entry = {0};
	struct err e;

	(void)state;
	for (unsigned i = seeded_rounds(200); i > 0; i--) {
		struct dump_in in = {0};
		uint64_t flags = seeded_any_size(&rand);
		bool is_array = seeded_below(&rand, 2) == 0;

		put_random(&rand, &key, 1 + any_size(&rand, KV_KEY_MAX - 1));
		put_random(&rand, &value, any_size(&rand, KV_VALUE_MAX));
		buf_clear(&text);
		if (is_array) {
			buf_add_char(&text, '[');
			put_consul(&text, (struct span){key.data, key.len},
			           (struct span){value.data, value.len}, flags);
			buf_add_char(&text, ']');
		} else {
			dump_put(&text, (struct span){key.data, key.len},
			         (struct span){value.data, value.len}, flags);
			buf_add_char(&text, '\n');
		}
		/* Withhold the last two bytes, so that the parser buffers as much as possible. */
		buf_add(&in.text, text.data, text.len - 2);
		assert_int_equal(dump_next(&in, false, &entry, &e), 0);
		buf_add(&in.text, text.data + text.len - 2, 2);
		if (dump_next(&in, true, &entry, &e) != 1)
			fail_msg("%s", e.msg);
		assert_int_equal(entry.key.len, key.len);
		assert_memory_equal(entry.key.data, key.data, key.len);
		assert_int_equal(entry.value.len, value.len);
		if (value.len > 0)
			assert_memory_equal(entry.value.data, value.data, value.len);
		assert_int_equal(entry.flags, flags);
		assert_int_equal(dump_next(&in, true, &entry, &e), 0);
		dump_in_done(&in);
	}
	dump_entry_done(&entry);
	buf_done(&key);
	buf_done(&value);
	buf_done(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(values_in_json_lines_are_text),
	    cmocka_unit_test(values_in_consul_arrays_are_base64),
	    cmocka_unit_test(errors_include_the_line_number),
	    cmocka_unit_test(oversized_entry_is_refused_before_it_is_fully_buffered),
	    cmocka_unit_test(entries_up_to_the_maximum_size_round_trip),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
