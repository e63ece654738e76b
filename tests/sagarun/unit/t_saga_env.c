/* Tests recorded variables with random lists: merging, and a round trip through a request. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "sagarun/definition/def.h"
#include "sagarun/job/job.h"
#include "seeded.h"

/* Some names are prefixes of others, or differ only in case. */
static const char *const names[] = {"A", "a", "AB", "ABC", "B", "_", "PGHOST", "PGHOSTADDR"};

static const struct {
	const char *bytes, *json;
} pieces[] = {
    {"x", "x"},
    {"=", "="},
    {" ", " "},
    {"${id}", "${id}"},
    {"\",\"", "\\\",\\\""},
    {"\\", "\\\\"},
    {"\n", "\\n"},
    {"\x01", "\\u0001"},
    {"\xc3\xa9", "\xc3\xa9"},
    {"\xf0\x9f\x90\x9f", "\\ud83d\\udc1f"},
};

/* The model keeps the first entry for each name. */
struct env_model {
	struct buf entries[COUNT(names)];
	struct saga_def *def;
};

static struct env_model new_model(void)
{
	const char *text = "{\"saga\":\"s\",\"steps\":[{\"id\":\"a\",\"run\":\"x\"}]}";
	struct env_model m = {.def = saga_def_parse(span_str(text), &(struct err){0})};

	assert_non_null(m.def);
	return m;
}

static void put_random_entry(struct buf *json, struct env_model *m, uint64_t *rand)
{
	const size_t name = seeded_below(rand, COUNT(names));
	const bool is_set = seeded_below(rand, 4) != 0;
	struct buf entry = {0};

	buf_printf(&entry, "%s%s", names[name], is_set ? "=" : "");
	buf_printf(json, "\"%s%s", names[name], is_set ? "=" : "");
	for (size_t left = is_set ? seeded_below(rand, 12) : 0; left > 0; left--) {
		const size_t piece = seeded_below(rand, COUNT(pieces));

		buf_add_str(&entry, pieces[piece].bytes);
		buf_add_str(json, pieces[piece].json);
	}
	buf_add_char(&entry, '\0');
	buf_add_char(json, '"');
	if (m->entries[name].len == 0)
		m->entries[name] = entry;
	else
		buf_done(&entry);
}

static struct buf make_random_array(struct env_model *m, uint64_t *rand, size_t count)
{
	struct buf json = {0};

	buf_add_char(&json, '[');
	for (size_t i = 0; i < count; i++) {
		buf_add_str(&json, i > 0 ? "," : "");
		put_random_entry(&json, m, rand);
	}
	buf_add_char(&json, ']');
	return json;
}

static void check_and_free_model(struct env_model *m)
{
	size_t count = 0;

	for (size_t i = 0; i < COUNT(names); i++) {
		const char *found = saga_env_find(m->def->env, span_str(names[i]));

		assert_int_equal(found != NULL, m->entries[i].len > 0);
		if (found != NULL)
			assert_string_equal(found, m->entries[i].data);
		count += found != NULL;
		buf_done(&m->entries[i]);
	}
	assert_int_equal(saga_env_count(m->def->env), count);
	saga_def_free(m->def);
}

static void a_repeated_variable_keeps_its_first_value_and_invalid_arrays_add_nothing(void **state)
{
	static const char *const invalid[] = {"[\"NEW=1\",1]", "[null,\"NEW\"]", "[[\"NEW\"]]"};
	uint64_t rand = seeded();
	struct err e;

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(2000); round++) {
		struct env_model m = new_model();
		struct saga_def *d = m.def;

		for (size_t i = 0; i < COUNT(invalid); i++) {
			struct buf json = make_random_array(&m, &rand, seeded_below(&rand, 6));

			assert_int_equal(saga_env_add_json(d, &d->env, buf_span(&json), &e), 0);
			buf_done(&json);
			assert_true(saga_env_add_json(d, &d->env, span_str(invalid[i]), &e) < 0);
			assert_int_equal(e.code, EBADMSG);
		}
		check_and_free_model(&m);
	}
}

static void a_job_request_keeps_its_variables_and_tags_in_a_round_trip(void **state)
{
	uint64_t rand = seeded();
	struct err e;

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(2000); round++) {
		struct env_model m = new_model();
		/* The list of the names is one further entry. */
		const size_t count = 1 + seeded_below(&rand, JOB_ENV_MAX + 1);
		struct buf env = make_random_array(&m, &rand, count);
		struct job_request sent = {.name = "s", .params = span_str("{}")}, received;
		struct buf text = {0}, again = {0};

		sent.env = buf_span(&env);
		sent.tags = span_str(seeded_below(&rand, 2) == 0 ? "" : "[\"gpu\"]");
		job_request_encode(&text, &sent);
		assert_int_equal(job_request_decode(buf_span(&text), &received, &e), 0);
		assert_true(job_requests_match(&sent, &received));
		job_request_encode(&again, &received);
		assert_true(span_is(buf_span(&text), buf_span(&again)));
		sent.env = span_str("[\"OTHER\"]");
		assert_false(job_requests_match(&sent, &received));
		assert_int_equal(saga_env_add_json(m.def, &m.def->env, received.env, &e), 0);
		check_and_free_model(&m);
		buf_done(&env);
		buf_done(&text);
		buf_done(&again);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(
		a_repeated_variable_keeps_its_first_value_and_invalid_arrays_add_nothing),
	    cmocka_unit_test(a_job_request_keeps_its_variables_and_tags_in_a_round_trip),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
