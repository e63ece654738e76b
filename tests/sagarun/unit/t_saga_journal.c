/* journal: tests concurrent writers, duplicate records, partial reads and signatures. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "evlog_check.h"
#include "evlog_place.h"
#include "os/file.h"
#include "sagarun/journal/journal.h"

/* The steps a and b run in parallel, followed by c and then d. */
static const char definition[] =
    "{\"saga\":\"s\",\"params\":{\"fails\":{}},\"steps\":["
    "{\"id\":\"a\",\"run\":\"x\",\"undo\":\"x\"},"
    "{\"id\":\"b\",\"run\":\"x\",\"undo\":\"x\",\"needs\":[]},"
    "{\"id\":\"c\",\"run\":\"x\",\"undo\":\"x\",\"needs\":[\"a\",\"b\"]},"
    "{\"id\":\"d\",\"run\":\"x\",\"undo\":\"x\"}]}";

static struct saga_journal open_journal(struct evlog *s)
{
	struct saga_journal j;
	struct err e;

	journal_init(&j, s, "one");
	if (journal_read(&j, &e) < 0)
		fail_msg("%s", e.msg);
	return j;
}

static int begin(struct saga_journal *j, const char *params)
{
	struct err e;
	int n = journal_begin(j,
	                      &(struct saga_record){.token = 1,
	                                            .definition = span_str(definition),
	                                            .params = span_str(params),
	                                            .dir = {"\"/\"", 3}},
	                      &e);

	if (n < 0 || journal_sync(j, &e) < 0)
		fail_msg("%s", e.msg);
	return n;
}

static const struct saga_record start_a = {.kind = SAGA_STARTED, .attempt = 1, .token = 1};

static void a_writer_with_an_outdated_view_appends_nothing(void **state)
{
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct saga_journal one = open_journal(p.s);
	struct saga_journal two = open_journal(p.s);

	(void)state;
	assert_null(one.def);
	assert_int_equal(begin(&one, "{}"), 1);
	assert_int_equal(begin(&two, "{}"), 0);
	assert_int_equal(two.next, 1);
	assert_int_equal(journal_append_and_sync(&one, &start_a, 1, &p.e), 1);
	assert_int_equal(journal_append_and_sync(&two, &start_a, 1, &p.e), 0);
	assert_int_equal(two.saga->steps[0].state, SAGA_STEP_IDLE);
	assert_int_equal(journal_read(&two, &p.e), 1);
	assert_int_equal(two.saga->steps[0].state, SAGA_STEP_ACTIVE);
	assert_true(two.saga->steps[0].seq > 0);
	journal_done(&one);
	journal_done(&two);
	evlog_place_end(&p);
}

static void an_attempt_gets_only_one_outcome(void **state)
{
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct saga_journal j = open_journal(p.s);
	struct saga_record end = {.kind = SAGA_ENDED, .attempt = 1, .output = {"[7]", 3}};

	(void)state;
	assert_int_equal(begin(&j, "{}"), 1);
	assert_int_equal(journal_append_and_sync(&j, &start_a, 1, &p.e), 1);
	assert_int_equal(journal_end_attempt(&j, &end, &p.e), 0);
	assert_int_equal(journal_end_attempt(&j, &end, &p.e), 0);
	end.result = SAGA_UNKNOWN;
	end.why = SAGA_LOST;
	assert_int_equal(journal_end_attempt(&j, &end, &p.e), 0);
	assert_int_equal(journal_read(&j, &p.e), 1);
	assert_int_equal(j.saga->steps[0].state, SAGA_STEP_DONE);
	assert_true(span_is(j.outputs[0], span_str("[7]")));
	journal_done(&j);
	evlog_place_end(&p);
}

/* The script's journal has duplicate steps and final records, as if their writers had raced. */
static void duplicate_records_are_ignored(void **state)
{
	static const struct saga_record records[] = {
	    {.kind = SAGA_ADDED_STEP, .definition = {"{\"id\":\"a\",\"run\":\"x\"}", 20}},
	    {.kind = SAGA_ADDED_STEP, .definition = {"{\"id\":\"a\",\"run\":\"y\"}", 20}},
	    {.kind = SAGA_STARTED, .attempt = 1},
	    {.kind = SAGA_ENDED, .attempt = 1},
	    {.kind = SAGA_FINISHED, .committed = true},
	    {.kind = SAGA_FINISHED, .committed = true},
	    {.kind = SAGA_ADDED_STEP, .definition = {"{\"id\":\"b\",\"run\":\"x\"}", 20}}};
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct saga_journal j = open_journal(p.s);
	const struct saga_record begun = {
	    .definition = span_str("{\"saga\":\"s\",\"script\":true,\"steps\":[]}"),
	    .params = span_str("{}")};

	(void)state;
	assert_int_equal(journal_begin(&j, &begun, &p.e), 1);
	for (size_t i = 0; i < sizeof(records) / sizeof(records[0]); i++)
		if (journal_append_and_sync(&j, &records[i], 1, &p.e) != 1)
			fail_msg("record %zu: %s", i, p.e.msg);
	assert_int_equal(j.next, 8);
	assert_int_equal(j.def->count, 1);
	assert_int_equal(j.saga->steps[0].state, SAGA_STEP_DONE);
	assert_int_equal(j.saga->state, SAGA_COMMITTED);
	journal_done(&j);
	evlog_place_end(&p);
}

/* ---- Partial reads of a script's journal. */

#define MANY 40

/* Appends a step to the script and runs it.  Before the pivot, every fifth step fails. */
static void do_step(struct saga_journal *j, size_t i)
{
	const uint16_t step = (uint16_t)j->def->count;
	char text[100];
	char output[20];
	struct saga_record grew = {.kind = SAGA_ADDED_STEP};
	struct saga_record start = {.kind = SAGA_STARTED, .step = step, .attempt = 1};
	struct saga_record end = {.kind = SAGA_ENDED, .step = step, .attempt = 1};
	struct err e;

	snprintf(text, sizeof(text),
	         i == MANY / 2 ? "{\"id\":\"pivot\",\"wait\":{\"for\":0},\"pivot\":true}"
	                       : "{\"id\":\"s%zu\",\"run\":\"x\",\"output\":\"text\"}",
	         i);
	snprintf(output, sizeof(output), "\"out %zu\"", i);
	grew.definition = span_str(text);
	assert_int_equal(journal_append(j, &grew, 1, &e), 1);
	assert_int_equal(journal_append(j, &start, 1, &e), 1);
	if (i % 5 == 4 && i < MANY / 2)
		end.status = end.result = SAGA_FAIL;
	else
		end.output = span_str(output);
	assert_int_equal(journal_append_and_sync(j, &end, 1, &e), 1);
}

static void do_steps(struct evlog_place *p, struct saga_journal *j)
{
	const struct saga_record begun = {
	    .definition = span_str("{\"saga\":\"s\",\"script\":true,\"steps\":[]}"),
	    .params = span_str("{}")};

	*j = open_journal(p->s);
	assert_int_equal(journal_begin(j, &begun, &p->e), 1);
	for (size_t i = 0; i < MANY; i++)
		do_step(j, i);
}

/* Reads only the end of the journal, as each new process of a script does. */
static struct saga_journal read_last(struct evlog_place *p, const char *name, int expected)
{
	struct saga_journal j;

	journal_init(&j, p->s, "one");
	assert_int_equal(journal_read_partial(&j, span_str(name), &p->e), expected);
	assert_int_equal(j.is_partial, expected);
	assert_int_equal(j.next > 0, expected);
	return j;
}

static void a_step_can_be_added_after_reading_only_the_end_of_the_journal(void **state)
{
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct saga_journal part;
	struct saga_journal j;

	(void)state;
	do_steps(&p, &j);
	for (size_t i = 0; i < 3; i++) {
		struct saga_todo todo;

		part = read_last(&p, "new", 1);
		assert_int_equal(part.def->count, 2);
		assert_int_equal(part.next, j.next);
		assert_true(part.saga->pivot_done);
		saga_next(part.saga, 1, &todo);
		assert_int_equal(todo.action, SAGA_OPEN);
		do_step(&part, MANY + i);
		assert_int_equal(journal_read(&j, &p.e), 3);
		assert_int_equal(j.saga->steps[j.def->count - 1].state, SAGA_STEP_DONE);
		journal_done(&part);
	}
	journal_done(&j);
	evlog_place_end(&p);
}

static void a_partial_read_of_a_long_journal_finds_any_step_by_name(void **state)
{
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct saga_journal j;

	(void)state;
	do_steps(&p, &j);
	for (int committed = 0; committed < 2; committed++) {
		for (size_t i = 0; i < j.def->count; i++) {
			const char *name = j.def->steps[i].name;
			struct saga_journal part = read_last(&p, name, 1);
			uint16_t at = saga_def_find_step(part.def, span_str(name));

			assert_true(part.def->count <= 2 && at != SAGA_NO_STEP);
			assert_int_equal(part.saga->steps[at].state, j.saga->steps[i].state);
			assert_int_equal(part.saga->state, j.saga->state);
			assert_true(span_is(part.steps[at].text, j.steps[i].text));
			assert_true(span_is(part.outputs[at], j.outputs[i]));
			journal_done(&part);
		}
		if (!committed)
			assert_int_equal(
			    journal_append_and_sync(
				&j, &(struct saga_record){.kind = SAGA_FINISHED, .committed = true},
				1, &p.e),
			    1);
	}
	journal_done(&j);
	evlog_place_end(&p);
}

/* A partial read is refused, or becomes outdated, once the saga needs its earlier steps. */
static void a_rollback_needs_the_whole_journal(void **state)
{
	static const struct saga_record back = {.kind = SAGA_UNDOING, .step = SAGA_NO_STEP};
	static const struct saga_record grew = {
	    .kind = SAGA_ADDED_STEP, .definition = {"{\"id\":\"more\",\"run\":\"x\"}", 23}};
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct saga_journal part;
	struct saga_journal j;

	(void)state;
	do_steps(&p, &j);
	part = read_last(&p, "new", 1);
	assert_int_equal(journal_append_and_sync(&j, &grew, 1, &p.e), 1);
	journal_done(&j);
	j = read_last(&p, "new", 0);
	journal_done(&j);
	assert_int_equal(journal_append(&part, &grew, 1, &p.e), 0);
	assert_int_equal(journal_read(&part, &p.e), 1);
	assert_false(part.is_outdated);
	assert_int_equal(journal_append_and_sync(&part, &back, 1, &p.e), 1);
	assert_true(part.is_outdated);
	journal_done(&part);
	evlog_place_end(&p);
}

/* A script that repeats the step must also see the pivot, so a partial read is not enough. */
static void a_step_that_fails_after_the_pivot_is_stuck(void **state)
{
	const struct saga_record grew = {.kind = SAGA_ADDED_STEP,
	                                 .definition = span_str("{\"id\":\"late\",\"run\":\"x\"}")};
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct saga_record r = {.kind = SAGA_STARTED, .attempt = 1};
	struct saga_journal j;

	(void)state;
	do_steps(&p, &j);
	r.step = (uint16_t)j.def->count;
	assert_int_equal(journal_append_and_sync(&j, &grew, 1, &p.e), 1);
	assert_int_equal(journal_append_and_sync(&j, &r, 1, &p.e), 1);
	r.kind = SAGA_ENDED;
	r.status = r.result = SAGA_FAIL;
	assert_int_equal(journal_append_and_sync(&j, &r, 1, &p.e), 1);
	assert_int_equal(j.saga->steps[r.step].state, SAGA_STEP_STUCK);
	journal_done(&j);
	j = read_last(&p, "late", 0);
	journal_done(&j);
	evlog_place_end(&p);
}

static void the_final_record_is_enough_to_list_a_saga(void **state)
{
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	const struct saga_record end = {.kind = SAGA_FINISHED, .committed = true};
	struct saga_journal brief;
	struct saga_journal j;

	(void)state;
	do_steps(&p, &j);
	journal_init(&brief, p.s, "one");
	assert_int_equal(journal_read_end(&brief, &p.e), 0);
	assert_null(brief.def);
	assert_int_equal(journal_append_and_sync(&j, &end, 1, &p.e), 1);
	assert_int_equal(journal_read_end(&brief, &p.e), 1);
	assert_int_equal(brief.saga->state, SAGA_COMMITTED);
	assert_int_equal(brief.saga->last_ns, j.saga->last_ns);
	assert_int_equal(brief.next, j.next);
	assert_string_equal(brief.def->name, "s");
	journal_done(&brief);
	journal_done(&j);
	evlog_place_end(&p);
}

static void count_record(void *arg, const struct saga_record *r)
{
	(void)r;
	++*(int *)arg;
}

/* The journal is read partially first, and then completely. */
static void rereading_a_journal_passes_only_new_records_to_the_callback(void **state)
{
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct saga_journal part;
	struct saga_journal j;
	int told = 0;

	(void)state;
	do_steps(&p, &j);
	part = read_last(&p, "new", 1);
	part.on_record = count_record;
	part.on_record_arg = &told;
	do_step(&j, MANY);
	journal_rewind(&part);
	assert_true(journal_read(&part, &p.e) > 3);
	assert_int_equal(told, 3);
	journal_done(&part);
	journal_done(&j);
	evlog_place_end(&p);
}

/* ---- Signed records. */

static const struct saga_sign signs = {.has_key = true, .key = {7}, .others = "others"};

/* Writes the first records of a signed saga: SagaBegun and StepStarted. */
static void begin_ours(struct evlog_place *p)
{
	struct saga_journal j = open_journal(p->s);

	j.sign = &signs;
	assert_int_equal(begin(&j, "{\"fails\":\"no\"}"), 1);
	assert_int_equal(journal_append_and_sync(&j, &start_a, 1, &p->e), 1);
	journal_done(&j);
}

static int read_with(struct evlog_place *p, const struct saga_sign *s)
{
	struct saga_journal j;
	int n;

	journal_init(&j, p->s, "one");
	j.sign = s;
	n = journal_read(&j, &p->e);
	journal_done(&j);
	return n;
}

static void reading_a_signed_journal_fails_with_a_wrong_key_or_missing_records(void **state)
{
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct saga_sign s = signs;

	(void)state;
	begin_ours(&p);
	s.next = 2;
	assert_int_equal(read_with(&p, &s), 2);
	s.next = 3;
	assert_int_equal(read_with(&p, &s), -1);
	assert_int_equal(p.e.code, EPERM);
	s.next = 0;
	s.has_key = false;
	assert_int_equal(read_with(&p, &s), -1);
	s.has_key = true;
	s.key[0]++;
	assert_int_equal(read_with(&p, &s), -1);
	assert_int_equal(p.e.code, EPERM);
	evlog_place_end(&p);
}

/* Fills a segment of the log, because full segments are read through a memory mapping. */
static void fill_segment(struct evlog_place *p)
{
	char id[] = "a";
	struct buf params = {0};

	buf_add_str(&params, "{\"fails\":\"");
	for (size_t i = 0; i < EVLOG_SEGMENT_MIN / 2; i++)
		buf_add_char(&params, 'x');
	buf_add_str(&params, "\"}");
	buf_add_char(&params, '\0');
	for (; *id < 'e'; ++*id) {
		struct saga_journal j;

		journal_init(&j, p->s, id);
		assert_int_equal(begin(&j, params.data), 1);
		journal_done(&j);
	}
	buf_done(&params);
}

/*
 * Overwrites the log as another user could, checks that the record which was read is unchanged, and
 * restores the log.
 */
static void change_the_log(void *arg, const struct saga_record *r)
{
	static const char params[] = "{\"fails\":\"no\"}";
	const struct evlog_place *p = arg;
	struct buf log = {0};
	struct err e;
	char *at;
	int dir;
	int fd;

	if (r->kind != SAGA_BEGUN)
		return;
	dir = open(p->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	assert_int_equal(fchmodat(dir, "log/0000000000000001.evl", 0600, 0), 0);
	fd = openat(dir, "log/0000000000000001.evl", O_RDWR | O_CLOEXEC);
	assert_int_equal(file_read_fd(fd, "log", 1u << 30, &log, &e), 0);
	at = memmem(log.data, log.len, params, sizeof(params) - 1);
	assert_non_null(at);
	assert_int_equal(pwrite(fd, "{\"fails\":\"ha", 12, at - log.data), 12);
	assert_true(span_is(r->params, span_str(params)));
	assert_int_equal(pwrite(fd, params, 12, at - log.data), 12);
	close(fd);
	close(dir);
	buf_done(&log);
}

static void a_verified_record_is_unaffected_by_later_changes_to_the_log(void **state)
{
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct saga_journal j;

	(void)state;
	begin_ours(&p);
	fill_segment(&p);
	journal_init(&j, p.s, "one");
	j.sign = &signs;
	j.on_record = change_the_log;
	j.on_record_arg = &p;
	assert_int_equal(journal_read(&j, &p.e), 2);
	journal_done(&j);
	evlog_place_end(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_writer_with_an_outdated_view_appends_nothing),
	    cmocka_unit_test(an_attempt_gets_only_one_outcome),
	    cmocka_unit_test(duplicate_records_are_ignored),
	    cmocka_unit_test(a_step_can_be_added_after_reading_only_the_end_of_the_journal),
	    cmocka_unit_test(a_partial_read_of_a_long_journal_finds_any_step_by_name),
	    cmocka_unit_test(a_rollback_needs_the_whole_journal),
	    cmocka_unit_test(a_step_that_fails_after_the_pivot_is_stuck),
	    cmocka_unit_test(the_final_record_is_enough_to_list_a_saga),
	    cmocka_unit_test(rereading_a_journal_passes_only_new_records_to_the_callback),
	    cmocka_unit_test(reading_a_signed_journal_fails_with_a_wrong_key_or_missing_records),
	    cmocka_unit_test(a_verified_record_is_unaffected_by_later_changes_to_the_log),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
