/* Tests the signatures of S3 against the examples in AWS's documentation, and the search in XML. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "net/s3/s3_sign.h"
#include "net/s3/s3_xml.h"
#include "seeded.h"

/* From "Signature Calculations for the Authorization Header" in the Amazon S3 API Reference. */
#define KEY_ID     "AKIAIOSFODNN7EXAMPLE"
#define SECRET     "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
#define EXAMPLE_NS (INT64_C(1369353600) * 1000000000)

struct example {
	const char *method, *target, *body;
	const char *before[2], *between[2],
	    *after[2]; /* Further headers, in their sorted places. */
	const char *names, *signature;
};

static void add_field(struct s3_signed_request *r, struct http_field *fields, const char *name,
                      const char *value)
{
	if (name != NULL)
		fields[r->count++] = (struct http_field){span_str(name), span_str(value)};
}

static void signatures_match_the_published_examples(void **state)
{
	static const struct example examples[] = {
	    {"GET", "/test.txt", "", .between = {"range", "bytes=0-9"},
	     .names = "host;range;x-amz-content-sha256;x-amz-date",
	     .signature = "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"},
	    {"PUT", "/test%24file.text", "Welcome to Amazon S3.",
	     .before = {"date", "Fri, 24 May 2013 00:00:00 GMT"},
	     .after = {"x-amz-storage-class", "REDUCED_REDUNDANCY"},
	     .names = "date;host;x-amz-content-sha256;x-amz-date;x-amz-storage-class",
	     .signature = "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"},
	    {"GET", "/?lifecycle=", "", .names = "host;x-amz-content-sha256;x-amz-date",
	     .signature = "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"},
	    {"GET", "/?max-keys=2&prefix=J", "", .names = "host;x-amz-content-sha256;x-amz-date",
	     .signature = "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"},
	};

	(void)state;
	for (const struct example *x = examples; x < examples + COUNT(examples); x++) {
		char time[S3_TIME_SIZE], hash[S3_HASH_SIZE], expected[400];
		struct http_field fields[6];
		struct s3_signed_request r = {x->method, span_str(x->target), fields, 0, time,
		                              hash,      "us-east-1"};
		struct buf got = {0};

		s3_format_time(time, EXAMPLE_NS);
		s3_hash_body(hash, span_str(x->body));
		add_field(&r, fields, x->before[0], x->before[1]);
		add_field(&r, fields, "host", "examplebucket.s3.amazonaws.com");
		add_field(&r, fields, x->between[0], x->between[1]);
		add_field(&r, fields, "x-amz-content-sha256", hash);
		add_field(&r, fields, "x-amz-date", time);
		add_field(&r, fields, x->after[0], x->after[1]);
		s3_sign(&got, &r, KEY_ID, SECRET);
		buf_add_char(&got, '\0');
		snprintf(expected, sizeof(expected),
		         "AWS4-HMAC-SHA256 Credential=" KEY_ID
		         "/20130524/us-east-1/s3/aws4_request, SignedHeaders=%s, Signature=%s",
		         x->names, x->signature);
		assert_string_equal(got.data, expected);
		buf_done(&got);
	}
}

static void xml_element_is_found_by_its_exact_name_and_not_by_a_prefix(void **state)
{
	const struct span xml = span_str("<KeyCount>1</KeyCount><Key>a&amp;lt;&#34;&x</Key><Open>");
	char text[9];

	(void)state;
	assert_true(s3_xml_text(xml, "Key", text, sizeof(text)));
	assert_string_equal(text, "a&lt;\"&x");
	assert_false(s3_xml_text(xml, "Key", text, sizeof(text) - 1));
	assert_string_equal(text, "");
	assert_false(s3_xml_text(xml, "Open", text, sizeof(text)));
	assert_false(s3_xml_text((struct span){0}, "Key", text, sizeof(text)));
}

static void xml_text_never_overflows_its_buffer(void **state)
{
	static const char *const words[] = {"<K>", "</K>", "<", "K>", "&", "&amp;", "&amp", "x"};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		const size_t size = 1 + (size_t)seeded_below(&rand, 8);
		char text[10];
		struct buf xml = {0};
		bool is_found;

		memset(text, '!', sizeof(text));
		for (uint64_t n = seeded_below(&rand, 9); n > 0; n--)
			buf_add_str(&xml, words[seeded_below(&rand, COUNT(words))]);
		is_found = s3_xml_text(buf_span(&xml), "K", text, size);
		assert_true(strnlen(text, size) < size && text[size] == '!');
		assert_true(is_found ? strstr(text, "</K>") == NULL : text[0] == '\0');
		buf_done(&xml);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(signatures_match_the_published_examples),
	    cmocka_unit_test(xml_element_is_found_by_its_exact_name_and_not_by_a_prefix),
	    cmocka_unit_test(xml_text_never_overflows_its_buffer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
