/*
 * Tests that gaps from compaction are distinguished from damage, and compaction under I/O errors.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "evlog/admin/admin.h"
#include "evlog/cursor/cursor.h"
#include "evlog/shrink/shrink.h"
#include "evlog/store/store_impl.h"
#include "evlog_check.h"
#include "evlog_model.h"
#include "fault_io.h"
#include "tmp_dir.h"

static const struct compact_hooks no_hooks;

/* Reads a whole segment of the store. Free the result with buf_done(). */
static struct buf load(const char *dir, const char *name)
{
	struct buf b = {0};
	char path[400];
	struct err e;

	snprintf(path, sizeof(path), "%s/log/%s", dir, name);
	if (file_read(AT_FDCWD, path, 1u << 20, &b, &e) < 0)
		fail_msg("%s", e.msg);
	return b;
}

static void save(const char *dir, const char *name, const struct buf *b)
{
	char path[400];
	int fd;

	snprintf(path, sizeof(path), "%s/log/%s", dir, name);
	assert_int_equal(chmod(path, 0600), 0);
	fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
	assert_true(fd >= 0);
	assert_int_equal(write(fd, b->data, b->len), b->len);
	close(fd);
}

/* --- offsets --- */

static void offsets_path(const struct model *m, char path[400])
{
	snprintf(path, 400, "%s/index/offsets.0000000000000001", m->to);
}

/* An offsets file that a power loss left empty, or that predates compaction, must hide no event. */
static void a_stale_or_zeroed_offsets_file_hides_no_event(void **state)
{
	struct model m = model_shrinkable();
	char path[400];
	struct evlog *s;
	struct frame f;

	(void)state;
	for (int what = 0; what < 4; what++) {
		struct buf old = {0}, now = {0};
		int fd;

		model_copy(&m, KEEP_CTL | KEEP_INDEX);
		offsets_path(&m, path);
		model_must(&m, file_read(AT_FDCWD, path, 1u << 20, &old, &m.e));
		s = model_open(&m, m.to);
		assert_int_equal(model_compact(&m, s), MODEL_SHRINKS);
		evlog_close(s);
		model_must(&m, file_read(AT_FDCWD, path, 1u << 20, &now, &m.e));
		assert_true(now.len > old.len);
		if (what == 1)
			memset(now.data, 0, now.len);
		else if (what == 2)
			memset(now.data, 0, old.len);
		else if (what == 3)
			now.data[old.len + 10] ^= 1;
		fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
		assert_int_equal(
		    write(fd, what == 0 ? old.data : now.data, what == 0 ? old.len : now.len),
		    what == 0 ? old.len : now.len);
		close(fd);
		s = model_open(&m, m.to);
		assert_int_equal(evlog_get(s, 1, &f, &m.e), 0);
		assert_int_equal(evlog_get(s, 3, &f, &m.e), 1);
		assert_int_equal(evlog_get(s, 5, &f, &m.e), 1);
		evlog_close(s);
		model_check(&m, m.to, CHECK_ALL);
		buf_done(&old);
		buf_done(&now);
	}
	model_end(&m);
}

/* The offsets file describes the compacted segment, but the original segment was restored. */
static void a_segment_restored_after_compaction_is_readable_despite_a_newer_index(void **state)
{
	struct model m = model_shrinkable();
	struct evlog *s;
	struct frame f;
	struct buf b;

	(void)state;
	model_copy(&m, KEEP_CTL | KEEP_INDEX);
	b = load(m.to, "0000000000000001.evl");
	s = model_open(&m, m.to);
	model_compact(&m, s);
	evlog_close(s);
	save(m.to, "0000000000000001.evl", &b);
	s = model_open(&m, m.to);
	assert_int_equal(evlog_get(s, 1, &f, &m.e), 1);
	evlog_close(s);
	buf_done(&b);
	model_end(&m);
}

/* --- damage --- */

/* Compacts the store, and copies it to m->to. */
static void copy_compacted(struct model *m)
{
	struct evlog *s = model_open(m, m->from);

	model_compact(m, s);
	evlog_close(s);
	model_copy(m, 0);
}

static int faults(struct model *m, struct evlog *s)
{
	int n = 0;

	model_must(m, evlog_verify(s, true, model_count, &n, &m->e) < 0 ? -1 : 0);
	return n;
}

/* Any flipped bit is detected, and repair loses at most the damaged event. */
static void a_flipped_bit_in_a_compacted_segment_is_found_and_repaired(void **state)
{
	struct model m = model_shrinkable();
	struct buf b;
	struct evlog *s;
	size_t steps = 0;

	(void)state;
	copy_compacted(&m);
	b = load(m.to, "0000000000000001.evl");
	assert_true(b.len > FRAME_HEAD_LEN + FRAME_SEAL_LEN + 2400);
	for (size_t at = 0; at < b.len; at += at < 700 || at + 700 > b.len ? 7 : 251, steps++) {
		struct buf bad = {0};
		struct frame f;
		int lost = 0;

		buf_add(&bad, b.data, b.len);
		bad.data[at] ^= (char)(1 << at % 8);
		model_copy(&m, 0);
		save(m.to, "0000000000000001.evl", &bad);
		s = model_open(&m, m.to);
		if (faults(&m, s) == 0)
			fail_msg("byte %zu of %zu: no fault", at, b.len);
		model_must(&m, evlog_repair(s, model_count, &lost, &m.e));
		if (faults(&m, s) != 0)
			fail_msg("byte %zu of %zu: still damaged after repair", at, b.len);
		lost = 0;
		/* These are the events of c and e in the first two commits: 3, 5, 8 and 10. */
		for (uint64_t seq = 3; seq <= 10; seq += seq % 5 == 3 ? 2 : 3)
			lost += evlog_get(s, seq, &f, &m.e) != 1;
		if (lost > 1)
			fail_msg("byte %zu of %zu: repair lost %d events", at, b.len, lost);
		model_must(&m, check_append(s, "c", NULL, &m.e));
		evlog_close(s);
		buf_done(&bad);
	}
	assert_true(steps > 150);
	buf_done(&b);
	model_end(&m);
}

/* A line that was deleted by hand can be detected only from the sequences and counts. */
static void a_line_deleted_from_a_compacted_segment_is_detected(void **state)
{
	struct model m = model_shrinkable();
	struct evlog *s;
	struct frame f;
	struct buf b;
	int lost = 0;

	(void)state;
	copy_compacted(&m);
	b = load(m.to, "0000000000000001.evl");
	assert_int_equal(frame_parse(b.data + FRAME_HEAD_LEN, b.len - FRAME_HEAD_LEN,
	                             frame_salt((const unsigned char *)"check of evlog!"), &f),
	                 FRAME_OK);
	memmove(b.data + FRAME_HEAD_LEN, b.data + FRAME_HEAD_LEN + f.len,
	        b.len - FRAME_HEAD_LEN - f.len);
	b.len -= f.len;
	save(m.to, "0000000000000001.evl", &b);
	s = model_open(&m, m.to);
	assert_true(faults(&m, s) > 0);
	assert_int_equal(evlog_get(s, 3, &f, &m.e), -1);
	model_must(&m, evlog_repair(s, model_count, &lost, &m.e));
	assert_int_equal(faults(&m, s), 0);
	assert_int_equal(evlog_get(s, 3, &f, &m.e), 0);
	assert_int_equal(evlog_get(s, 8, &f, &m.e), 1);
	evlog_close(s);
	buf_done(&b);
	model_end(&m);
}

static void a_damaged_store_is_not_compacted(void **state)
{
	struct model m = model_shrinkable();
	struct compact_total t;
	struct evlog *s;
	struct buf b;

	(void)state;
	model_copy(&m, KEEP_CTL | KEEP_INDEX);
	b = load(m.to, "0000000000000001.evl");
	/* The damage is in an event that is kept, so it is not read until the segment is copied. */
	memcpy(memmem(b.data, b.len, "\"e:", 3) == NULL ? b.data + b.len - 200
	                                                : memmem(b.data, b.len, "\"e:", 3),
	       "x", 1);
	save(m.to, "0000000000000001.evl", &b);
	s = model_open(&m, m.to);
	assert_int_equal(evlog_compact(s, false, false, &no_hooks, &t, &m.e), -1);
	assert_int_equal(m.e.code, EVLOG_DAMAGED);
	assert_int_equal(t.events, 0);
	evlog_close(s);
	buf_done(&b);
	model_end(&m);
}

/* Even if the newest segment is lost, the previous segment must not become active. */
static void a_compacted_segment_never_becomes_the_active_segment(void **state)
{
	struct model m = model_shrinkable();
	struct evlog *s;
	char path[400];
	uint64_t last;

	(void)state;
	s = model_open(&m, m.from);
	model_compact(&m, s);
	last = s->log_base - 1;
	snprintf(path, sizeof(path), "%s/log/%016llx.evl", m.to, (unsigned long long)s->log_base);
	evlog_close(s);
	model_copy(&m, 0);
	assert_int_equal(unlink(path), 0);
	s = model_open(&m, m.to);
	assert_int_equal(s->log_base, last + 1);
	assert_int_equal(evlog_durable(s), last);
	assert_int_equal(faults(&m, s), 0);
	model_must(&m, check_append(s, "c", NULL, &m.e));
	assert_int_equal(evlog_durable(s), last + 1);
	evlog_close(s);
	model_end(&m);
}

/* --- faults --- */

static void the_store_is_consistent_after_a_failure_of_any_call(void **state)
{
	static const int errors[] = {ENOSPC, EIO};
	struct model m = model_shrinkable();
	unsigned calls = 0;
	int lost = 0;

	(void)state;
	for (size_t x = 0; x < 2; x++)
		for (unsigned n = 1, hit = 1; hit > 0; n++, calls++) {
			const struct io *io = fault_io_start(&io_os);
			struct compact_total t;
			struct evlog *s;
			int r;

			model_copy(&m, KEEP_CTL | KEEP_INDEX);
			s = check_open(m.to, io, &m.e);
			assert_non_null(s);
			fault_io_add(
			    (struct fault){.call = FAULT_ANY, .nth = n, .error = errors[x]});
			r = evlog_compact(s, false, false, &no_hooks, &t, &m.e);
			hit = fault_io_hits();
			assert_true(hit > 0 || r == 0);
			evlog_close(s);
			s = check_open(m.to, NULL, &m.e);
			assert_non_null(s);
			/* As in other operations, a failed sync of the log poisons the store. */
			if (ctl_get32(&s->ctl->poison) != 0)
				model_must(&m, evlog_repair(s, model_count, &lost, &m.e));
			model_compact(&m, s);
			evlog_close(s);
			model_check(&m, m.to, CHECK_ALL);
		}
	assert_true(calls > 40);
	model_end(&m);
}

static void a_full_disk_leaves_the_store_consistent_and_no_temporary_file(void **state)
{
	struct model m = model_shrinkable();
	const struct io *io = fault_io_start(&io_os);
	struct compact_total t;
	struct evlog *s;
	char rest[400];

	(void)state;
	model_copy(&m, KEEP_CTL | KEEP_INDEX);
	s = check_open(m.to, io, &m.e);
	fault_io_add((struct fault){.call = FAULT_PWRITE, .always = true, .error = ENOSPC});
	assert_int_equal(evlog_compact(s, false, false, &no_hooks, &t, &m.e), -1);
	assert_int_equal(m.e.code, ENOSPC);
	snprintf(rest, sizeof(rest), "%s/log/0000000000000001.evl.new", m.to);
	assert_int_equal(access(rest, F_OK), -1);
	evlog_close(s);
	model_must(&m, evlog_check_dir(m.to, &m.acks, CHECK_ALL, &m.e));
	model_end(&m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_stale_or_zeroed_offsets_file_hides_no_event),
	    cmocka_unit_test(a_segment_restored_after_compaction_is_readable_despite_a_newer_index),
	    cmocka_unit_test(a_flipped_bit_in_a_compacted_segment_is_found_and_repaired),
	    cmocka_unit_test(a_line_deleted_from_a_compacted_segment_is_detected),
	    cmocka_unit_test(a_damaged_store_is_not_compacted),
	    cmocka_unit_test(a_compacted_segment_never_becomes_the_active_segment),
	    cmocka_unit_test(the_store_is_consistent_after_a_failure_of_any_call),
	    cmocka_unit_test(a_full_disk_leaves_the_store_consistent_and_no_temporary_file),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
