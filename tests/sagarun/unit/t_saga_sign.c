/* sign: the signature attribute of a record verifies that record, and no other record. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "sagarun/journal/sign.h"

#define SPAN(text)                       \
	{                                \
		(text), sizeof(text) - 1 \
	}

static const struct sign_record record = {SPAN("saga-a"), SPAN("StepAdded-1"), SPAN("StepAdded"),
                                          SPAN("{\"n\":1}")};

static void a_signature_is_verified_when_other_attributes_precede_it(void **state)
{
	const struct saga_sign s = {.key = {1}};
	struct buf b = {0};

	(void)state;
	buf_add_str(&b, "\"traceparent\":\"00-x\",");
	sign_put_mac(&b, &s, &record);
	assert_true(sign_verify((struct span){b.data, b.len}, &s, &record));
	assert_false(sign_verify((struct span){b.data, b.len - 1}, &s, &record));
	assert_false(sign_verify(span_str(""), &s, &record));
	buf_done(&b);
}

static void a_signature_does_not_match_another_record_or_key(void **state)
{
	const struct saga_sign s = {.key = {1}}, key = {.key = {2}};
	struct sign_record other[] = {record, record, record, record, record};
	struct buf b = {0};
	struct span text;

	(void)state;
	other[0].stream = span_str("saga-b");
	other[1].id = span_str("StepAdded-2");
	other[2].type = span_str("StepEnded");
	other[3].data = span_str("{\"n\":2}");
	/* The bytes are the same, but the boundary between the two fields has moved. */
	other[4].stream = span_str("saga-aS");
	other[4].id = span_str("tepAdded-1");
	sign_put_mac(&b, &s, &record);
	text = (struct span){b.data, b.len};
	for (size_t i = 0; i < sizeof(other) / sizeof(other[0]); i++)
		assert_false(sign_verify(text, &s, &other[i]));
	assert_false(sign_verify(text, &key, &record));
	buf_done(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_signature_is_verified_when_other_attributes_precede_it),
	    cmocka_unit_test(a_signature_does_not_match_another_record_or_key),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
