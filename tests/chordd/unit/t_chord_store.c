/*
 * Compares a store with an in-memory model under puts, restarts, compaction, damage and a full
 * disk.
 */
#include "chordd/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"
#include "base/hash.h"
#include "fault_io.h"
#include "place.h"
#include "seeded.h"

#define KEYS 40

struct store_model {
	int dir;
	const struct io *io;
	struct chord_store *s;
	uint64_t random;
	uint64_t clock;
	size_t value_max; /* the maximum size of a value; 0 means 3000 */
	struct {
		struct chord_version version; /* zero if the key is absent */
		uint64_t expires_ms;
		bool deleted;
		char byte; /* the value is this byte, repeated */
		size_t len;
	} key[KEYS];
};

static struct err e;

static struct span name_of(size_t i, char room[16])
{
	return (struct span){room, (size_t)snprintf(room, 16, "key %zu", i)};
}

static void open_store(struct store_model *m)
{
	const struct chord_store_config cfg = {
	    .io = m->io, .dir = m->dir, .segment_size = CHORD_SEGMENT_MIN, .salt = 77};

	m->s = chord_store_open(&cfg, &e);
	if (m->s == NULL)
		fail_msg("%s", e.msg);
}

static struct store_model begin(void **state)
{
	struct store_model m = {
	    .dir = place_dir(state), .io = &io_os, .random = seeded(), .clock = 1};

	open_store(&m);
	return m;
}

/* Writes a key to the store and the model.  Returns the result of chord_store_put(). */
static int put(struct store_model *m, size_t i, uint64_t expires_ms, bool deleted)
{
	static char value[3000];
	char name[16];
	struct chord_record r = {.kind = CHORD_NAME,
	                         .name = name_of(i, name),
	                         .version = {m->clock++, 1},
	                         .expires_ms = expires_ms,
	                         .deleted = deleted};
	char byte = (char)seeded_next(&m->random);
	size_t max = m->value_max != 0 ? m->value_max : sizeof(value);
	int result;

	memset(value, byte, sizeof(value));
	r.id = chord_id_of_name(r.name);
	r.value = (struct span){value, deleted ? 0 : seeded_below(&m->random, max)};
	result = chord_store_put(m->s, &r, &e);
	if (result != 1)
		return result;
	m->key[i].version = r.version;
	m->key[i].expires_ms = expires_ms;
	m->key[i].deleted = deleted;
	m->key[i].byte = byte;
	m->key[i].len = r.value.len;
	return result;
}

static void check(struct store_model *m)
{
	struct buf room = {0};

	for (size_t i = 0; i < KEYS; i++) {
		struct chord_record r;
		char name[16];
		struct chord_id id = chord_id_of_name(name_of(i, name));
		int found = chord_store_read(m->s, &id, &room, &r, &e);

		assert_int_equal(found, !chord_version_is_none(&m->key[i].version));
		if (found == 0)
			continue;
		assert_int_equal(chord_version_compare(&r.version, &m->key[i].version), 0);
		assert_int_equal(r.expires_ms, m->key[i].expires_ms);
		if (r.deleted && !m->key[i].deleted)
			continue; /* An expired record may have been rewritten as a deletion. */
		assert_int_equal(r.deleted, m->key[i].deleted);
		assert_int_equal(r.value.len, m->key[i].len);
		for (size_t k = 0; k < r.value.len; k++)
			assert_int_equal(r.value.p[k], m->key[i].byte);
	}
	buf_done(&room);
}

static void restart(struct store_model *m)
{
	chord_store_close(m->s);
	open_store(m);
	check(m);
}

static void puts_survive_restarts(void **state)
{
	struct store_model m = begin(state);

	for (unsigned i = 0; i < seeded_rounds(2000); i++) {
		bool deletes = i % 7 == 0;

		assert_int_equal(put(&m, seeded_below(&m.random, KEYS), deletes, deletes), 1);
		if (i % 5 == 0)
			assert_int_equal(chord_store_sync(m.s, &e), 0);
		if (i % 100 == 0)
			restart(&m);
	}
	check(&m);
	chord_store_close(m.s);
}

static void put_with_an_equal_or_older_version_is_ignored(void **state)
{
	struct store_model m = begin(state);

	assert_int_equal(put(&m, 1, 0, false), 1);
	assert_int_equal(put(&m, 1, 0, false), 1);
	m.clock--;
	/* A put that repeats the stored version is ignored. */
	assert_int_equal(put(&m, 1, 0, false), 0);
	m.clock = 1;
	assert_int_equal(put(&m, 1, 0, false), 0);
	check(&m);
	chord_store_close(m.s);
}

static void tidy_until_quiet(struct store_model *m, uint64_t now_ms)
{
	for (int i = 0; i < 4 * CHORD_INDEX_BUCKETS / 64; i++) {
		assert_true(chord_store_compact_step(m->s, now_ms, 2000, &e) >= 0);
		assert_int_equal(chord_store_sync(m->s, &e), 0);
	}
}

/* Disk usage must stay within a multiple of the live data, and no record may be lost. */
static void compaction_removes_old_versions(void **state)
{
	struct store_model m = begin(state);
	struct chord_store_stat st;

	for (unsigned i = 0; i < 3000; i++) {
		put(&m, seeded_below(&m.random, KEYS), 0, false);
		/* Removing a segment takes two calls. */
		for (int k = 0; k < 2; k++) {
			assert_true(chord_store_compact_step(m.s, 1, 20000, &e) >= 0);
			assert_int_equal(chord_store_sync(m.s, &e), 0);
		}
		if (i % 500 == 0)
			restart(&m);
	}
	restart(&m);
	st = chord_store_get_stat(m.s);
	assert_true(st.bytes < 3 * st.live_bytes + UINT64_C(4) * CHORD_SEGMENT_MIN);
	assert_int_equal(st.damaged, 0);
	chord_store_close(m.s);
}

/* Writes every key once, and then overwrites the last key until compaction is due. */
static void fill_for_compaction(struct store_model *m)
{
	for (size_t i = 0; i < KEYS + 200; i++)
		assert_int_equal(put(m, i < KEYS ? i : KEYS - 1, 0, false), 1);
}

static void compaction_on_a_full_disk_loses_no_record(void **state)
{
	struct store_model m = begin(state);

	fill_for_compaction(&m);
	m.io = fault_io_start(&io_os);
	restart(&m);
	fault_io_add((struct fault){.call = FAULT_PWRITE, .nth = 1, .error = ENOSPC});
	assert_int_equal(chord_store_compact_step(m.s, 1, 2000, &e), -1);
	assert_true(file_is_full(&e));
	(void)fault_io_start(&io_os);
	tidy_until_quiet(&m, 1);
	assert_int_equal(faccessat(m.dir, "0000000000000001.records", F_OK, 0), -1);
	restart(&m);
	chord_store_close(m.s);
}

static void compaction_drops_a_damaged_record_from_the_index(void **state)
{
	struct store_model m = begin(state);
	int fd = openat(m.dir, "0000000000000001.records", O_RDWR | O_CLOEXEC);
	struct chord_store_stat st;
	char byte;

	fill_for_compaction(&m);
	assert_int_equal(pread(fd, &byte, 1, 70), 1);
	byte ^= 4;
	assert_int_equal(pwrite(fd, &byte, 1, 70), 1);
	close(fd);
	tidy_until_quiet(&m, 1);
	st = chord_store_get_stat(m.s);
	assert_int_equal(st.damaged, 1);
	assert_int_equal(st.records, KEYS - 1);
	m.key[0].version = (struct chord_version){0, 0};
	check(&m);
	chord_store_close(m.s);
}

/* A deletion is kept while other nodes may still have the record, and is then removed. */
static void deleted_and_expired_records_are_forgotten(void **state)
{
	const uint64_t deleted_ms = 1000;
	const uint64_t later_ms = deleted_ms + CHORD_GRACE_MS;
	struct store_model m = begin(state);
	struct chord_store_stat st;

	for (size_t i = 0; i < KEYS; i++)
		put(&m, i, i % 2 == 0 ? deleted_ms : 0, false);
	for (size_t i = 1; i < KEYS; i += 4)
		put(&m, i, deleted_ms, true);
	tidy_until_quiet(&m, later_ms - 1);
	restart(&m);
	tidy_until_quiet(&m, later_ms);
	for (size_t i = 0; i < KEYS; i++)
		if (m.key[i].expires_ms != 0)
			m.key[i].version = (struct chord_version){0, 0};
	/* The last segment is compacted only after a newer segment exists. */
	for (unsigned i = 0; i < 200; i++)
		put(&m, 3, 0, false);
	tidy_until_quiet(&m, later_ms);
	restart(&m);
	st = chord_store_get_stat(m.s);
	assert_int_equal(st.records, KEYS / 4);
	chord_store_close(m.s);
}

static void recent_deletions_are_not_compacted_endlessly(void **state)
{
	struct store_model m = begin(state);
	struct chord_store_stat before, after;

	for (uint64_t i = 0; i < 200; i++) {
		const struct chord_record r = {.kind = CHORD_VALUE,
		                               .id = {{i}},
		                               .version = {2, 1},
		                               .expires_ms = 1000,
		                               .deleted = true};

		assert_int_equal(chord_store_put(m.s, &r, &e), 1);
	}
	tidy_until_quiet(&m, 2000);
	before = chord_store_get_stat(m.s);
	tidy_until_quiet(&m, 2000);
	after = chord_store_get_stat(m.s);
	assert_true(before.segments > 1);
	assert_int_equal(before.written, after.written);
	chord_store_close(m.s);
}

/* A flipped bit loses at most one record, and is counted as damage. */
static void damaged_records_are_skipped(void **state)
{
	struct store_model m = begin(state);
	struct chord_store_stat st;
	struct buf room = {0};
	struct chord_record r;
	struct chord_id id;
	char name[16];
	char byte;
	int fd;

	m.value_max = 900; /* Small values keep all records in one segment. */
	for (size_t i = 0; i < 3; i++)
		put(&m, i, 0, false);
	chord_store_close(m.s);
	fd = openat(m.dir, "0000000000000001.records", O_RDWR | O_CLOEXEC);
	assert_int_equal(pread(fd, &byte, 1, 70), 1);
	byte ^= 4;
	assert_int_equal(pwrite(fd, &byte, 1, 70), 1);
	open_store(&m);
	st = chord_store_get_stat(m.s);
	assert_int_equal(st.damaged, 1);
	assert_int_equal(st.records, 2);
	m.key[0].version = (struct chord_version){0, 0};
	check(&m);

	/* Damage is also detected while the store is open. */
	assert_int_equal(pread(fd, &byte, 1, lseek(fd, 0, SEEK_END) - 9), 1);
	byte ^= 4;
	assert_int_equal(pwrite(fd, &byte, 1, lseek(fd, 0, SEEK_END) - 9), 1);
	id = chord_id_of_name(name_of(2, name));
	assert_int_equal(chord_store_read(m.s, &id, &room, &r, &e), 0);
	st = chord_store_get_stat(m.s);
	assert_int_equal(st.damaged, 2);
	assert_int_equal(put(&m, 2, 0, false), 1);
	check(&m);
	buf_done(&room);
	close(fd);
	chord_store_close(m.s);
}

/* Other nodes have copies of its records, so a missing segment is treated like any other damage. */
static void missing_segment_counts_as_damage(void **state)
{
	struct store_model m = begin(state);
	struct chord_store_stat st;

	for (size_t i = 0; i < KEYS; i++)
		put(&m, i, 0, false);
	st = chord_store_get_stat(m.s);
	assert_true(st.segments > 3);
	chord_store_close(m.s);
	assert_int_equal(unlinkat(m.dir, "0000000000000002.records", 0), 0);
	open_store(&m);
	st = chord_store_get_stat(m.s);
	assert_int_equal(st.damaged, 1);
	assert_uint_in_range(st.records, 1, KEYS - 1);
	chord_store_close(m.s);
}

/* Wherever the last segment is cut, the earlier records survive and new records can be written. */
static void torn_tail_is_truncated(void **state)
{
	struct store_model m = begin(state);
	struct chord_store_stat st;
	off_t end[4] = {32};
	int fd = openat(m.dir, "0000000000000001.records", O_RDWR | O_CLOEXEC);

	m.value_max = 900; /* Small values keep all records in one segment. */
	for (size_t i = 1; i < 4; i++) {
		put(&m, i, 0, false);
		end[i] = lseek(fd, 0, SEEK_END);
	}
	for (off_t size = end[3] - 1; size >= 32; size -= 1 + size % 97) {
		chord_store_close(m.s);
		assert_int_equal(ftruncate(fd, size), 0);
		open_store(&m);
		for (size_t i = 1; i < 4; i++)
			if (end[i] > size)
				m.key[i].version = (struct chord_version){0, 0};
		check(&m);
		st = chord_store_get_stat(m.s);
		assert_int_equal(st.damaged, 0);
		size = lseek(fd, 0, SEEK_END);
	}
	put(&m, 5, 0, false);
	restart(&m);
	close(fd);
	chord_store_close(m.s);
}

/* A put that fails on a full disk leaves no record, and the store remains usable. */
static void store_stays_usable_after_a_full_disk(void **state)
{
	struct store_model m = begin(state);

	for (unsigned nth = 1; nth < 200; nth++) {
		int r;

		chord_store_close(m.s);
		m.io = fault_io_start(&io_os);
		open_store(&m);
		fault_io_add((struct fault){
		    .call = nth % 2 ? FAULT_PWRITE : FAULT_OPENAT, .nth = 1, .error = ENOSPC});
		r = put(&m, seeded_below(&m.random, KEYS), 0, false);
		assert_int_equal(r, fault_io_hits() > 0 ? -1 : 1);
		assert_true(r == 1 || file_is_full(&e));
		check(&m);
		(void)fault_io_start(&io_os);
		assert_int_equal(put(&m, seeded_below(&m.random, KEYS), 0, false), 1);
		check(&m);
		assert_int_equal(chord_store_sync(m.s, &e), 0);
	}
	m.io = &io_os;
	restart(&m);
	chord_store_close(m.s);
}

static void failed_sync_is_reported(void **state)
{
	struct store_model m = begin(state);

	chord_store_close(m.s);
	m.io = fault_io_start(&io_os);
	open_store(&m);
	put(&m, 1, 0, false);
	fault_io_add((struct fault){.call = FAULT_FDATASYNC, .error = EIO});
	assert_int_equal(chord_store_sync(m.s, &e), -1);
	assert_int_equal(e.code, EIO);
	chord_store_close(m.s);
}

static void newer_format_is_refused(void **state)
{
	const struct chord_store_config cfg = {.io = &io_os, .dir = place_dir(state), .salt = 1};
	struct store_model m = begin(state);
	uint32_t crc;
	char head[32];
	int fd;

	chord_store_close(m.s);
	fd = openat(m.dir, "0000000000000001.records", O_RDWR | O_CLOEXEC);
	assert_int_equal(pread(fd, head, 32, 0), 32);
	head[8] = 3;
	crc = crc32c(0, head, 28);
	memcpy(head + 28, &crc, 4);
	assert_int_equal(pwrite(fd, head, 32, 0), 32);
	assert_null(chord_store_open(&cfg, &e));
	assert_int_equal(e.code, ENOTSUP);
	assert_int_equal(lseek(fd, 0, SEEK_END), 32);
	close(fd);
}

#define in_place(f) cmocka_unit_test_setup_teardown(f, place_open_fast, place_close)

int main(void)
{
	const struct CMUnitTest tests[] = {
	    in_place(puts_survive_restarts),
	    in_place(put_with_an_equal_or_older_version_is_ignored),
	    in_place(compaction_removes_old_versions),
	    in_place(deleted_and_expired_records_are_forgotten),
	    in_place(recent_deletions_are_not_compacted_endlessly),
	    in_place(damaged_records_are_skipped),
	    in_place(missing_segment_counts_as_damage),
	    in_place(torn_tail_is_truncated),
	    in_place(store_stays_usable_after_a_full_disk),
	    in_place(compaction_on_a_full_disk_loses_no_record),
	    in_place(compaction_drops_a_damaged_record_from_the_index),
	    in_place(failed_sync_is_reported),
	    in_place(newer_format_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
