/* Tests the deletion of streams: reads by name, versions, ids, and the links between events. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "evlog/admin/admin.h"
#include "evlog/read/read.h"
#include "evlog/store/store_impl.h"
#include "evlog/write/append.h"
#include "evlog_place.h"
#include "seeded.h"
#include "tmp_dir.h"

/* Checks that the store is consistent, both before and after an index rebuild. */
static void close_place(struct evlog_place *p)
{
	if (evlog_check_store(p->s, &p->acks, CHECK_ALL, &p->e) < 0 ||
	    evlog_reindex(p->s, &p->e) < 0)
		fail_msg("%s", p->e.msg);
	evlog_place_end(p);
}

/* Appends the events, and returns 0 or the error code. */
static int put(struct evlog_place *p, const char *words)
{
	return check_append(p->s, words, &p->acks, &p->e) < 0 ? p->e.code : 0;
}

/* Like put(), for duplicates, which must not be added to p->acks again. */
static int put_known(struct evlog_place *p, const char *words)
{
	return check_append(p->s, words, NULL, &p->e) < 0 ? p->e.code : 0;
}

/* Returns the visible versions of a stream, such as "3 4 5", or "none" or "deleted". */
static const char *versions(struct evlog_place *p, const char *stream, uint32_t from, uint32_t to)
{
	struct frame f;
	int r = evlog_stream_head(p->s, span_str(stream), evlog_durable(p->s), &f, &p->e);

	if (r > 0)
		return evlog_place_versions(p, stream, from, to);
	return r == 0 ? "none" : p->e.code == EVLOG_DELETED ? "deleted" : p->e.msg;
}

static uint32_t first_of(struct evlog_place *p, const char *stream)
{
	uint32_t first = 77777;

	assert_int_equal(
	    evlog_first_version(p->s, span_str(stream), evlog_durable(p->s), &first, &p->e), 1);
	return first;
}

static void a_deleted_stream_is_not_found_by_name(void **state)
{
	struct evlog_place p = evlog_place_new(0);
	struct frame f;
	uint32_t first;

	(void)state;
	assert_int_equal(put(&p, "a a b a"), 0);
	assert_int_equal(put(&p, "~a"), 0);
	assert_string_equal(versions(&p, "a", 0, UINT32_MAX), "none");
	assert_int_equal(evlog_get_version(p.s, span_str("a"), 1, 5, &f, &p.e), 0);
	assert_int_equal(evlog_get_version(p.s, span_str("a"), 3, 5, &f, &p.e), 0);
	assert_int_equal(evlog_first_version(p.s, span_str("a"), 5, &first, &p.e), 0);
	/* A read up to a sequence before the deletion still sees the stream. */
	assert_int_equal(evlog_stream_head(p.s, span_str("a"), 4, &f, &p.e), 1);
	assert_int_equal(f.version, 2);
	assert_int_equal(evlog_get(p.s, 5, &f, &p.e), 1);
	assert_int_equal(f.kind, FRAME_DELETED);
	assert_int_equal(f.version, 3);
	assert_string_equal(versions(&p, "b", 0, UINT32_MAX), "0");
	close_place(&p);
}

static void a_deleted_stream_continues_with_the_next_version(void **state)
{
	struct evlog_place p = evlog_place_new(0);
	struct frame f;

	(void)state;
	assert_int_equal(put(&p, "a a a"), 0);
	assert_int_equal(put(&p, "~a"), 0);
	assert_int_equal(put(&p, "a?exists"), EVLOG_CONFLICT);
	assert_int_equal(put(&p, "a?2"), EVLOG_CONFLICT);
	assert_int_equal(put(&p, "a?none a a a a"), 0);
	assert_string_equal(versions(&p, "a", 0, UINT32_MAX), "4 5 6 7 8");
	assert_string_equal(versions(&p, "a", 6, 7), "6 7");
	assert_string_equal(versions(&p, "a", 0, 4), "4");
	assert_string_equal(versions(&p, "a", 0, 3), "");
	assert_string_equal(versions(&p, "a", 1, 2), "");
	assert_int_equal(first_of(&p, "a"), 4);
	for (uint32_t v = 0; v < 10; v++)
		assert_int_equal(
		    evlog_get_version(p.s, span_str("a"), v, evlog_durable(p.s), &f, &p.e),
		    v >= 4 && v <= 8);
	close_place(&p);
}

static void deleting_a_stream_fails_if_the_expected_version_is_wrong(void **state)
{
	struct evlog_place p = evlog_place_new(0);

	(void)state;
	assert_int_equal(put(&p, "a a"), 0);
	assert_int_equal(put(&p, "~a?0"), EVLOG_CONFLICT);
	assert_int_equal(put(&p, "~a?1"), 0);
	assert_int_equal(put(&p, "a?2"), 0);
	assert_string_equal(versions(&p, "a", 0, UINT32_MAX), "3");
	close_place(&p);
}

static void a_missing_stream_cannot_be_deleted(void **state)
{
	struct evlog_place p = evlog_place_new(0);

	(void)state;
	assert_int_equal(put(&p, "~a"), EVLOG_NO_STREAM);
	assert_int_equal(put(&p, "!a"), EVLOG_NO_STREAM);
	assert_int_equal(put(&p, "a"), 0);
	assert_int_equal(put(&p, "~a"), 0);
	assert_int_equal(put(&p, "~a"), EVLOG_NO_STREAM);
	assert_int_equal(evlog_durable(p.s), 2);
	close_place(&p);
}

static void a_permanently_deleted_stream_rejects_appends(void **state)
{
	struct evlog_place p = evlog_place_new(0);
	struct frame f;

	(void)state;
	assert_int_equal(put(&p, "a=1 b a"), 0);
	assert_int_equal(put(&p, "!a"), 0);
	assert_string_equal(versions(&p, "a", 0, UINT32_MAX), "deleted");
	assert_int_equal(evlog_get_version(p.s, span_str("a"), 0, 4, &f, &p.e), -1);
	assert_int_equal(p.e.code, EVLOG_DELETED);
	assert_int_equal(put(&p, "a"), EVLOG_DELETED);
	assert_int_equal(put(&p, "a=1"), EVLOG_DELETED);
	assert_int_equal(put(&p, "b a?none b"), EVLOG_DELETED);
	assert_int_equal(evlog_durable(p.s), 4);
	/* Deleting it again changes nothing. */
	assert_int_equal(put_known(&p, "!a"), 0);
	assert_int_equal(put_known(&p, "~a"), 0);
	assert_int_equal(evlog_durable(p.s), 4);
	close_place(&p);
}

static void a_soft_deletion_can_be_made_permanent(void **state)
{
	struct evlog_place p = evlog_place_new(0);

	(void)state;
	assert_int_equal(put(&p, "a"), 0);
	assert_int_equal(put(&p, "~a"), 0);
	assert_int_equal(put(&p, "!a"), 0);
	assert_string_equal(versions(&p, "a", 0, UINT32_MAX), "deleted");
	assert_int_equal(evlog_durable(p.s), 3);
	close_place(&p);
}

static void an_id_is_free_again_after_a_deletion(void **state)
{
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	struct frame f;

	(void)state;
	assert_int_equal(put(&p, "a=x a=y*9000"), 0);
	assert_int_equal(put(&p, "b*9000"), 0);
	assert_int_equal(put_known(&p, "a=x"), 0);
	assert_int_equal(evlog_durable(p.s), 3);
	assert_int_equal(evlog_find_by_id(p.s, span_str("a"), span_str("x"), UINT64_MAX, &f, &p.e),
	                 1);
	assert_int_equal(put(&p, "~a"), 0);
	assert_int_equal(evlog_find_by_id(p.s, span_str("a"), span_str("x"), UINT64_MAX, &f, &p.e),
	                 0);
	assert_int_equal(put(&p, "a=x*77?none"), 0);
	assert_int_equal(evlog_durable(p.s), 5);
	assert_int_equal(evlog_find_by_id(p.s, span_str("a"), span_str("x"), UINT64_MAX, &f, &p.e),
	                 1);
	assert_int_equal(f.seq, 5);
	assert_int_equal(put(&p, "a=x*78"), EVLOG_ID_REUSED);
	assert_int_equal(put(&p, "b=1*9000 a b=2*9000 a"), 0);
	assert_int_equal(put(&p, "a=x*78"), EVLOG_ID_REUSED);
	assert_int_equal(put_known(&p, "a=x*77"), 0);
	assert_int_equal(put(&p, "a=y*20"), 0);
	close_place(&p);
}

static void a_version_check_takes_deletions_into_account(void **state)
{
	struct evlog_place p = evlog_place_new(0);
	struct commit *c = commit_new();
	struct commit_result r;
	static const struct {
		const char *stream;
		enum expect_kind kind;
		int code;
	} checks[] = {{"soft", EXPECT_NONE, 0},
	              {"soft", EXPECT_EXISTS, EVLOG_CONFLICT},
	              {"hard", EXPECT_NONE, EVLOG_DELETED},
	              {"hard", EXPECT_ANY, EVLOG_DELETED}};

	(void)state;
	assert_int_equal(put(&p, "soft hard"), 0);
	assert_int_equal(put(&p, "~soft !hard"), 0);
	for (size_t i = 0; i < sizeof(checks) / sizeof(*checks); i++) {
		struct expect x = {.kind = checks[i].kind};
		int done;

		commit_clear(c);
		assert_int_equal(commit_add_check(c, span_str(checks[i].stream), x, &p.e), 0);
		done = evlog_commit(p.s, c, COMMIT_ATOMIC, CHECK_TIME_NS, &r, &p.e);
		assert_int_equal(done < 0 ? p.e.code : 0, checks[i].code);
	}
	commit_free(c);
	close_place(&p);
}

static int count(const struct frame *head, void *arg, struct err *e)
{
	(void)head;
	(void)e;
	++*(int *)arg;
	return 0;
}

static void the_list_of_streams_omits_deleted_streams(void **state)
{
	struct evlog_place p = evlog_place_new(0);
	int n = 0;

	(void)state;
	assert_int_equal(put(&p, "a b c d"), 0);
	assert_int_equal(put(&p, "~a !b ~c"), 0);
	assert_int_equal(put(&p, "c"), 0);
	assert_int_equal(evlog_each_stream(p.s, evlog_durable(p.s), count, &n, &p.e), 0);
	assert_int_equal(n, 2);
	close_place(&p);
}

/*
 * Long streams across several segments are deleted at random points. Reads by name are compared
 * with a model, and close_place() checks the links between events.
 */
static void a_stream_begins_after_its_last_deletion_in_random_histories(void **state)
{
	uint64_t rand = seeded();
	struct evlog_place p = evlog_place_new(EVLOG_SEGMENT_MIN);
	uint32_t next[4] = {0}, first[4] = {0};
	char words[64];

	(void)state;
	for (int i = 0; i < 700; i++) {
		unsigned x = (unsigned)seeded_below(&rand, 4);
		bool exists = next[x] > first[x];
		bool deletes = seeded_below(&rand, 25) == 0;
		int code;

		snprintf(words, sizeof(words), deletes ? "~s%u" : "s%u*%u", x,
		         (unsigned)seeded_below(&rand, 90));
		code = put(&p, words);
		assert_int_equal(code, deletes && !exists ? EVLOG_NO_STREAM : 0);
		if (code == 0)
			next[x]++;
		if (code == 0 && deletes)
			first[x] = next[x];
	}
	for (unsigned x = 0; x < 4; x++) {
		uint64_t end = evlog_durable(p.s);
		char name[8];
		struct frame f;
		uint32_t got = 0;

		snprintf(name, sizeof(name), "s%u", x);
		assert_int_equal(evlog_first_version(p.s, span_str(name), end, &got, &p.e),
		                 next[x] > first[x]);
		if (next[x] > first[x])
			assert_int_equal(got, first[x]);
		for (uint32_t v = 0; v < next[x] + 2; v++) {
			struct seqs seqs = {0};
			bool there = v >= first[x] && v < next[x];

			assert_int_equal(evlog_get_version(p.s, span_str(name), v, end, &f, &p.e),
			                 there);
			assert_int_equal(
			    evlog_stream_seqs(p.s, span_str(name), 0, v, end, &seqs, &p.e), 0);
			assert_int_equal(seqs.len, v < first[x]   ? 0
			                           : v >= next[x] ? next[x] - first[x]
			                                          : v - first[x] + 1);
			seqs_done(&seqs);
		}
	}
	close_place(&p);
}

/* An imported event keeps its version, even if it is the first event of its stream. */
static void an_imported_stream_may_begin_with_any_version(void **state)
{
	struct evlog_place p = evlog_place_new(0);
	struct commit *c = commit_new();
	struct commit_result r;
	const struct event ev = {.stream = {"a", 1},
	                         .type = {"T", 1},
	                         .id = {"i", 1},
	                         .id_given = true,
	                         .attrs = {"-", 1},
	                         .data = {"1", 1}};

	(void)state;
	for (uint32_t v = 5; v < 40; v++) {
		struct event one = ev;
		char id[16];

		snprintf(id, sizeof(id), "%u", v % 7 == 0 ? v - 7 : v);
		one.id = span_str(id);
		one.expect = (struct expect){.kind = EXPECT_BECOMES, .version = v};
		if (v % 7 == 0)
			event_make_deletion(&one, false);
		if (commit_count(c) == 9)
			commit_clear(c);
		assert_int_equal(commit_add(c, p.s, &one, &p.e), 0);
		if (commit_count(c) < 9 && v < 39)
			continue;
		if (evlog_commit(p.s, c, COMMIT_EACH, 1, &r, &p.e) < 0 ||
		    evlog_sync(p.s, r.sequence, &p.e) < 0)
			fail_msg("%s", p.e.msg);
		assert_int_equal(r.receipts[0].last, v);
		/* Repeating the commit writes nothing, because it is a duplicate. */
		assert_int_equal(evlog_commit(p.s, c, COMMIT_EACH, 1, &r, &p.e), 0);
		assert_int_equal(r.receipts[0].count, 0);
	}
	assert_int_equal(evlog_durable(p.s), 35);
	assert_string_equal(versions(&p, "a", 0, UINT32_MAX), "36 37 38 39");
	assert_int_equal(first_of(&p, "a"), 36);
	commit_free(c);
	assert_int_equal(evlog_verify(p.s, true, (finding_fn *)NULL, NULL, &p.e), 0);
	evlog_close(p.s);
	tmp_dir_free(p.dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_deleted_stream_is_not_found_by_name),
	    cmocka_unit_test(a_deleted_stream_continues_with_the_next_version),
	    cmocka_unit_test(deleting_a_stream_fails_if_the_expected_version_is_wrong),
	    cmocka_unit_test(a_missing_stream_cannot_be_deleted),
	    cmocka_unit_test(a_permanently_deleted_stream_rejects_appends),
	    cmocka_unit_test(a_soft_deletion_can_be_made_permanent),
	    cmocka_unit_test(an_id_is_free_again_after_a_deletion),
	    cmocka_unit_test(a_version_check_takes_deletions_into_account),
	    cmocka_unit_test(the_list_of_streams_omits_deleted_streams),
	    cmocka_unit_test(a_stream_begins_after_its_last_deletion_in_random_histories),
	    cmocka_unit_test(an_imported_stream_may_begin_with_any_version),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
