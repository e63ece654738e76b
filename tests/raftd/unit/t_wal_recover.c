/* wal_open(): recovery rules for snapshots, terms, foreign logs and inconsistent records. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <fcntl.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/le.h"
#include "place.h"
#include "raftd/wal/record.h"
#include "wal_log.h"

/* --- snapshots --- */

static void snapshot(uint64_t index, uint64_t term)
{
	log_must(wal_model_snapshot(&io_os, wl.cfg.dir, (struct raft_point){index, term}, &wl.e));
}

static void name_of(char name[64], uint64_t index, uint64_t term)
{
	snprintf(name, 64, "%016llx-%016llx.snap", (unsigned long long)index,
	         (unsigned long long)term);
}

static void gap_between_the_snapshot_and_the_log_is_refused(void **state)
{
	char name[64];

	log_begin(state);
	log_fill_segments(4);
	snapshot(5, 1);
	snapshot(30, 1);
	log_must(wal_model_compact(&wl.model, (struct raft_point){30, 1}, 30, &wl.e));
	log_goes_on();
	name_of(name, 30, 1);
	assert_int_equal(renameat(wl.cfg.dir, name, wl.cfg.dir, "away"), 0);
	log_refused(WAL_DAMAGED, "entry 6 or later: entries after the newest valid snapshot",
	            "away");
	name_of(name, 5, 1);
	assert_int_equal(unlinkat(wl.cfg.dir, name, 0), 0);
	log_refused(WAL_DAMAGED, "entry 1 or later: entries are missing", "away");
	name_of(name, 30, 1);
	assert_int_equal(renameat(wl.cfg.dir, "away", wl.cfg.dir, name), 0);
	log_goes_on();
	log_end();
}

static void corrupt_snapshot_is_skipped_if_the_log_has_its_entries(void **state)
{
	struct snapfile_place place;
	struct wal_recovered r;
	char name[64];

	log_begin(state);
	place = (struct snapfile_place){&io_os, wl.cfg.dir, WAL_MODEL_CLUSTER, 0600};
	log_batch(20);
	snapshot(5, 1);
	snapshot(10, 1);
	log_must(wal_model_compact(&wl.model, (struct raft_point){10, 1}, 5, &wl.e));
	name_of(name, 10, 1);
	log_flip(name, 5000);
	r = log_reopen(wl.model.n);
	assert_true(r.snapshot.at.index == 5 && r.snapshot.size == 1000);
	assert_true(r.snapshot.clock_ns == 5 &&
	            span_is(r.snapshot.conf, (struct span){"members", 7}));
	assert_non_null(strstr(wl.note.data, "skipped a snapshot: "));
	wal_recovered_done(&r);
	/* The corrupt snapshot was removed, so a new snapshot with a lower index is the newest. */
	snapshot(8, 1);
	assert_int_equal(snapfile_purge(&place, 1, 0, &wl.e), 0);
	r = log_reopen(wl.model.n);
	assert_int_equal(r.snapshot.at.index, 8);
	wal_recovered_done(&r);
	log_end();
}

/* The snapshot may cover acknowledged entries that were never in this log. */
static void corrupt_snapshot_beyond_the_log_is_refused(void **state)
{
	char name[64];

	log_begin(state);
	log_batch(20);
	snapshot(5, 1);
	snapshot(21, 1);
	name_of(name, 21, 1);
	log_flip(name, 5000);
	log_refused(WAL_DAMAGED, "the newest snapshot is damaged, and the log does not have its",
	            name);
	log_end();
}

static void log_is_emptied_if_the_snapshot_is_newer_than_its_last_entry(void **state)
{
	struct wal_recovered r;

	log_begin(state);
	log_batch(20);
	snapshot(21, 1);
	r = log_reopen(wl.model.n);
	assert_true(r.dropped && r.count == 0 && r.base.index == 21 && r.base.term == 1);
	assert_true(r.term == 1 && r.vote == 2);
	assert_non_null(strstr(wl.note.data, "emptied the log"));
	wal_recovered_done(&r);
	wl.model.last = (struct raft_point){21, 1};
	wl.model.ops[wl.model.n++] =
	    (struct wal_model_op){.type = MODEL_RESET, .point = wl.model.last};
	/* The reset is now durable. */
	r = log_reopen(wl.model.n);
	assert_false(r.dropped);
	wal_recovered_done(&r);
	log_goes_on();
	log_end();
}

static void log_entries_are_dropped_if_their_term_conflicts_with_the_snapshot(void **state)
{
	struct wal_recovered r;

	log_begin(state);
	log_batch(20);
	snapshot(12, 3);
	r = log_reopen(wl.model.n);
	assert_true(r.dropped && r.count == 0 && r.base.index == 12 && r.base.term == 3);
	assert_true(r.term == 3 && r.vote == 0);
	wal_recovered_done(&r);
	log_end();
}

static void entries_after_a_snapshot_of_the_same_term_are_kept(void **state)
{
	struct wal_recovered r;

	log_begin(state);
	log_batch(20);
	snapshot(12, 1);
	r = log_reopen(wl.model.n);
	assert_true(!r.dropped && r.count == 20 && r.snapshot.at.index == 12);
	wal_recovered_done(&r);
	log_end();
}

static void log_is_refused_if_its_base_snapshot_has_a_different_term(void **state)
{
	char name[64];
	char other[64];

	log_begin(state);
	snapshot(12, 1);
	wal_model_reset(&wl.model, (struct raft_point){12, 1});
	log_must(wal_model_sync(&wl.model, &wl.e));
	snapshot(12, 7);
	name_of(name, 12, 1);
	name_of(other, 12, 7);
	assert_int_equal(unlinkat(wl.cfg.dir, name, 0), 0);
	log_refused(WAL_DAMAGED, "has a different term", other);
	log_end();
}

static void snapshots_without_a_log_are_refused(void **state)
{
	char name[64];

	log_begin(state);
	log_batch(1);
	snapshot(1, 1);
	name_of(name, 1, 1);
	assert_int_equal(renameat(wl.cfg.dir, ONE, wl.cfg.dir, "away"), 0);
	log_refused(WAL_DAMAGED, "this node's vote is unknown", name);
	log_end();
}

static void leftover_snapshot_files_are_removed(void **state)
{
	struct snapfile_meta m = {.at = {9, 1}, .size = 10, .sum = 7};
	struct snapfile_place place;
	struct snapfile_writer *own;
	struct wal_recovered r;
	struct buf names = {0};

	log_begin(state);
	place = (struct snapfile_place){&io_os, wl.cfg.dir, WAL_MODEL_CLUSTER, 0600};
	own = snapfile_begin(&place, &m, &wl.e);
	snapfile_writer_close(snapfile_receive(&place, &m, &wl.e), true);
	r = log_reopen(wl.model.n);
	wal_recovered_done(&r);
	log_must(file_list(&io_os, wl.cfg.dir, &names, &wl.e));
	assert_null(memmem(names.data, names.len, ".tmp", 4));
	assert_non_null(memmem(names.data, names.len, ".part", 5));
	snapfile_writer_close(own, false);
	buf_done(&names);
	log_end();
}

/* --- terms --- */

static void recovery_raises_the_term_to_that_of_the_last_entry_and_clears_the_vote(void **state)
{
	struct wal_recovered r;

	log_begin(state);
	wal_model_append(&wl.model, 4, 2);
	log_must(wal_model_sync(&wl.model, &wl.e));
	r = log_reopen(wl.model.n);
	assert_true(r.term == 4 && r.vote == 0);
	assert_non_null(strstr(wl.note.data, "took term 4 from the log"));
	wal_recovered_done(&r);
	r = log_reopen(wl.model.n);
	assert_true(r.term == 4 && r.vote == 0 && wl.note.len == 1);
	wal_recovered_done(&r);
	log_end();
}

/* --- ownership --- */

static void the_log_of_another_cluster_or_node_is_refused(void **state)
{
	char name[64];

	log_begin(state);
	log_batch(1);
	wl.cfg.cluster++;
	log_refused(WAL_FOREIGN,
	            "the log belongs to cluster 00000000000000c1, node 000000000000000d", ONE);
	wl.cfg.cluster--;
	wl.cfg.node++;
	log_refused(WAL_FOREIGN, "this is cluster 00000000000000c1, node 000000000000000e", ONE);
	wl.cfg.node--;
	log_goes_on();
	name_of(name, 1, 1);
	log_must(
	    snapfile_purge(&(struct snapfile_place){&io_os, wl.cfg.dir, 0xc2, 0600}, 1, 0, &wl.e));
	{
		struct snapfile_place other = {&io_os, wl.cfg.dir, 0xc2, 0600};
		struct snapfile_meta m = {.at = {1, 1}};
		struct snapfile_writer *s = snapfile_begin(&other, &m, &wl.e);

		log_must(snapfile_commit(s, NULL, &wl.e));
		snapfile_writer_close(s, false);
	}
	log_refused(WAL_FOREIGN, "it belongs to cluster 00000000000000c2", name);
	log_end();
}

/* Changes the version at offset 8 of a header, and recomputes its CRC. */
static void other_version(const char *name)
{
	struct buf b = log_read_all(name);

	le_put32(b.data + 8, 2);
	le_put32(b.data + 12, crc32c(0, b.data, 12));
	log_write_at(name, b.data, 16, 0);
	buf_done(&b);
}

static void a_newer_format_is_refused(void **state)
{
	char name[64];

	log_begin(state);
	log_fill_segments(2);
	other_version(ONE);
	log_refused(WAL_NEWER, "a newer format", ONE);
	log_end();
	assert_int_equal(unlinkat(wl.cfg.dir, ONE, 0), 0);
	assert_int_equal(unlinkat(wl.cfg.dir, TWO, 0), 0);
	log_begin(state);
	other_version(ONE);
	log_refused(WAL_NEWER, "in a newer format", ONE);
	log_end();
	assert_int_equal(unlinkat(wl.cfg.dir, ONE, 0), 0);
	log_begin(state);
	log_batch(1);
	snapshot(1, 1);
	name_of(name, 1, 1);
	other_version(name);
	log_refused(WAL_NEWER, "newer format", name);
	log_end();
}

/* --- records with valid checksums but impossible content --- */

/* Appends a record to segment 1 without any validation. */
static void forge(struct wal_record r, size_t at, uint8_t value)
{
	struct buf b = log_read_all(ONE);
	struct buf one = {0};
	struct wal_header h;
	struct wal_chain chain;
	struct wal_record got;
	size_t end = WAL_HEAD_LEN;

	assert_int_equal(wal_header_get(b.data, b.len, &h), WAL_HEAD_OK);
	chain = (struct wal_chain){h.salt, h.crc, h.seq + 1};
	while (wal_record_get(b.data + end, b.len - end, h.salt, &got) == WAL_RECORD_OK) {
		chain.prev = got.crc;
		chain.seq++;
		end += wal_record_padded_len(&got);
	}
	wal_record_put(&one, &chain, &r);
	if (at > 0) {
		one.data[at] = (char)value;
		le_put32(one.data, crc32c(h.salt, one.data + 4, 28));
	}
	log_write_at(ONE, one.data, one.len, end);
	buf_done(&one);
	buf_done(&b);
}

static void valid_record_that_contradicts_the_log_is_refused(void **state)
{
	static const struct raft_entry gap = {5, 1, 0, RAFT_ENTRY_NOOP, 1, {"", 0}};
	static const struct raft_entry old = {4, 0, 0, RAFT_ENTRY_NOOP, 1, {"", 0}};
	const struct wal_record wrong[] = {
	    {.type = WAL_ENTRY, .entry = gap},
	    {.type = WAL_ENTRY, .entry = old},
	    {.type = WAL_HARD, .term = 0, .vote = 9},
	    {.type = WAL_HARD, .term = 1, .vote = 3},
	    {.type = WAL_HARD, .term = 1, .vote = 0},
	    {.type = WAL_TRUNCATE, .point = {4, 1}},
	    {.type = WAL_TRUNCATE, .point = {2, 3}},
	    {.type = WAL_BEGIN, .segment = 2, .point = {3, 1}},
	};

	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		log_begin(state);
		log_batch(3);
		forge(wrong[i], 0, 0);
		log_refused(WAL_DAMAGED, i < 7 ? "contradicts" : "begins in a later segment", ONE);
		log_end();
		assert_int_equal(unlinkat(wl.cfg.dir, ONE, 0), 0);
	}
}

static void valid_record_of_a_newer_type_is_refused(void **state)
{
	static const struct raft_entry next = {1, 1, 0, RAFT_ENTRY_NOOP, 1, {"", 0}};

	log_begin(state);
	forge((struct wal_record){.type = WAL_MARK}, 28, 99);
	log_refused(WAL_NEWER, "an entry is in a newer format", ONE);
	forge((struct wal_record){.type = WAL_ENTRY, .entry = next}, 31, 2);
	log_refused(WAL_NEWER, "entry 1", ONE);
	log_end();
}

/* Changes one field of a segment header. */
static void change_head(struct wal_header *h, int field)
{
	uint64_t *const fields[] = {&h->term, &h->vote, &h->last.index, &h->last.term, &h->seq};

	if (field < 5)
		(*fields[field])++;
	else if (field == 5)
		h->prev++;
	else
		h->salt++;
}

static void header_that_contradicts_the_previous_segment_is_refused(void **state)
{
	struct wal_header h;
	struct buf b;

	for (int i = 0; i < 7; i++) {
		log_begin(state);
		log_fill_segments(2);
		b = log_read_all(TWO);
		assert_int_equal(wal_header_get(b.data, b.len, &h), WAL_HEAD_OK);
		change_head(&h, i);
		wal_header_put(b.data, &h);
		log_write_at(TWO, b.data, WAL_HEAD_LEN, 0);
		buf_done(&b);
		log_refused(WAL_DAMAGED, i < 4 ? "contradicts" : "does not continue", TWO);
		log_end();
		assert_int_equal(unlinkat(wl.cfg.dir, ONE, 0), 0);
		assert_int_equal(unlinkat(wl.cfg.dir, TWO, 0), 0);
	}
}

/* --- the first segment --- */

static void log_is_treated_as_new_if_its_first_header_was_never_synced(void **state)
{
	struct wal_recovered r;

	log_begin(state);
	wal_abandon(wl.model.w);
	for (int i = 0; i < 2; i++) {
		int fd = openat(wl.cfg.dir, ONE, O_RDWR | O_TRUNC | O_CLOEXEC);

		assert_int_equal(pwrite(fd, "shoalwal and so on", (size_t)i * 18, 0), i * 18);
		assert_int_equal(ftruncate(fd, 300), 0);
		close(fd);
		wl.model.w = wal_open(&wl.cfg, &r, NULL, &wl.e);
		log_must(wl.model.w == NULL ? -1 : 0);
		assert_true(r.fresh && r.count == 0 && r.term == 0);
		wal_recovered_done(&r);
		wal_abandon(wl.model.w);
	}
	wl.model.w = NULL;
	log_end();
}

static void invalid_first_header_followed_by_records_is_refused(void **state)
{
	log_begin(state);
	log_flip(ONE, 100);
	log_refused(WAL_DAMAGED, "its header is invalid", ONE);
	assert_int_equal(renameat(wl.cfg.dir, ONE, wl.cfg.dir, TWO), 0);
	log_refused(WAL_DAMAGED, "no segment has a valid header", TWO);
	log_end();
}

static void oversized_segment_file_is_refused(void **state)
{
	int fd;

	log_begin(state);
	fd = openat(wl.cfg.dir, ONE, O_RDWR | O_CLOEXEC);
	assert_int_equal(ftruncate(fd, (off_t)1 << 40), 0);
	wal_abandon(wl.model.w);
	wl.model.w = wal_open(&wl.cfg, &(struct wal_recovered){0}, NULL, &wl.e);
	assert_null(wl.model.w);
	assert_int_equal(wl.e.code, WAL_DAMAGED);
	close(fd);
	log_end();
}

static void recovery_removes_segments_left_over_from_a_compaction(void **state)
{
	struct wal_recovered r;
	struct buf one;
	int fd;

	log_begin(state);
	log_fill_segments(4);
	one = log_read_all(ONE);
	snapshot(30, 1);
	log_must(wal_model_compact(&wl.model, (struct raft_point){30, 1}, 30, &wl.e));
	assert_int_equal(faccessat(wl.cfg.dir, ONE, F_OK, 0), -1);
	fd = place_file(wl.cfg.dir, ONE);
	log_must(file_write_all(&io_os, fd, one.data, 1000, 0, &wl.e));
	close(fd);
	r = log_reopen(wl.model.n);
	assert_non_null(strstr(wl.note.data, "removed segment '" ONE "'"));
	assert_int_equal(faccessat(wl.cfg.dir, ONE, F_OK, 0), -1);
	wal_recovered_done(&r);
	buf_done(&one);
	log_end();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, place_open_fast, place_close)

int main(void)
{
	const struct CMUnitTest tests[] = {
	    TEST(gap_between_the_snapshot_and_the_log_is_refused),
	    TEST(corrupt_snapshot_is_skipped_if_the_log_has_its_entries),
	    TEST(corrupt_snapshot_beyond_the_log_is_refused),
	    TEST(log_is_emptied_if_the_snapshot_is_newer_than_its_last_entry),
	    TEST(log_entries_are_dropped_if_their_term_conflicts_with_the_snapshot),
	    TEST(entries_after_a_snapshot_of_the_same_term_are_kept),
	    TEST(log_is_refused_if_its_base_snapshot_has_a_different_term),
	    TEST(snapshots_without_a_log_are_refused),
	    TEST(leftover_snapshot_files_are_removed),
	    TEST(recovery_raises_the_term_to_that_of_the_last_entry_and_clears_the_vote),
	    TEST(the_log_of_another_cluster_or_node_is_refused),
	    TEST(a_newer_format_is_refused),
	    TEST(valid_record_that_contradicts_the_log_is_refused),
	    TEST(valid_record_of_a_newer_type_is_refused),
	    TEST(header_that_contradicts_the_previous_segment_is_refused),
	    TEST(log_is_treated_as_new_if_its_first_header_was_never_synced),
	    TEST(invalid_first_header_followed_by_records_is_refused),
	    TEST(oversized_segment_file_is_refused),
	    TEST(recovery_removes_segments_left_over_from_a_compaction),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
