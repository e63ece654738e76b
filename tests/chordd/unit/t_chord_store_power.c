/*
 * Simulates a power loss at every point of a workload.  Each synced record must survive, in that
 * version or a newer one, and no record may appear that was never written.
 */
#include "chordd/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "record_io.h"
#include "seeded.h"
#include "tmp_dir.h"

#define KEYS 6

static struct err e;

struct store_power {
	char *root;
	int dir;
	const struct io *io;
	struct record_io *r;
	struct record_options o;
	struct chord_store *s;
	uint64_t clock;
	uint64_t newest[KEYS]; /* the time of the version that was put last */
};

static struct chord_store *open_at(const struct io *io, int dir, struct err *err)
{
	const struct chord_store_config cfg = {
	    .io = io, .dir = dir, .segment_size = CHORD_SEGMENT_MIN, .salt = 99};

	return chord_store_open(&cfg, err);
}

static struct span name_of(size_t i, char room[8])
{
	return (struct span){room, (size_t)snprintf(room, 8, "%zu", i)};
}

/* Derives the value from the version, so that a mix of two versions is detected. */
static void fill(char *value, size_t len, uint64_t time)
{
	for (size_t i = 0; i < len; i++)
		value[i] = (char)(time * 7 + i);
}

static void put(struct store_power *p, size_t i)
{
	char value[1500];
	char name[8];
	struct chord_record r = {.kind = CHORD_NAME,
	                         .name = name_of(i, name),
	                         .version = {++p->clock, 1},
	                         .value = {value, p->clock * 331 % sizeof(value)}};

	r.id = chord_id_of_name(r.name);
	fill(value, r.value.len, p->clock);
	if (chord_store_put(p->s, &r, &e) != 1)
		fail_msg("%s", e.msg);
	p->newest[i] = p->clock;
}

/* Syncs the store, and marks the current versions as acknowledged. */
static void sync_all(struct store_power *p)
{
	if (chord_store_sync(p->s, &e) < 0)
		fail_msg("%s", e.msg);
	for (size_t i = 0; i < KEYS; i++)
		record_io_mark(p->r, "key %zu %llu", i, (unsigned long long)p->newest[i]);
}

static uint64_t promised(const struct record_image *im, size_t key)
{
	char begin[16];
	int n = snprintf(begin, sizeof(begin), "key %zu ", key);

	for (size_t i = im->n_marks; i-- > 0;)
		if (strncmp(im->marks[i], begin, (size_t)n) == 0)
			return strtoull(im->marks[i] + n, NULL, 10);
	return 0;
}

static int check_key(struct chord_store *s, const struct record_image *im, size_t i,
                     struct err *err)
{
	char value[1500];
	char name[8];
	struct chord_id id = chord_id_of_name(name_of(i, name));
	uint64_t least = promised(im, i);
	struct chord_record r = {.version.time = 0};
	struct buf room = {0};
	int found = chord_store_read(s, &id, &room, &r, err);

	if (found == 0 && least > 0)
		found = err_set(err, EIO, "key %zu is lost", i);
	if (found > 0) {
		fill(value, r.value.len, r.version.time);
		if (r.version.time < least || r.value.len != r.version.time * 331 % sizeof(value) ||
		    memcmp(value, r.value.p, r.value.len) != 0)
			found =
			    err_set(err, EIO, "key %zu has version %llu, and %llu was promised", i,
			            (unsigned long long)r.version.time, (unsigned long long)least);
	}
	buf_done(&room);
	return found < 0 ? -1 : 0;
}

static int check(const struct record_image *im, void *arg, struct err *err)
{
	int dir = file_open_dir(&io_os, AT_FDCWD, im->dir, err);
	int r = dir < 0 ? -1 : 0;

	(void)arg;
	/* Open the store twice, because the second open must find the same records. */
	for (int round = 0; r == 0 && round < 2; round++) {
		struct chord_store *s = open_at(&io_os, dir, err);

		if (s == NULL)
			r = -1;
		for (size_t i = 0; r == 0 && i < KEYS; i++)
			r = check_key(s, im, i, err);
		chord_store_close(s);
	}
	if (dir >= 0)
		close(dir);
	return r;
}

static struct store_power begin(void)
{
	struct store_power p = {.root = tmp_dir_new_fast(), .o = RECORD_OPTIONS_DEFAULT};
	const struct record_setup setup = {.root = p.root};
	uint64_t seed = seeded();

	p.o.seed = seed;
	p.o.max_images = seeded_rounds(3000);
	p.o.mixes = 20;
	p.o.any_order = true;
	p.dir = file_open_dir(&io_os, AT_FDCWD, p.root, &e);
	p.r = record_io_start(&setup, &p.io, &e);
	assert_non_null(p.r);
	p.s = open_at(p.io, p.dir, &e);
	if (p.s == NULL)
		fail_msg("%s", e.msg);
	return p;
}

static void end(struct store_power *p)
{
	long n;

	chord_store_close(p->s);
	n = record_io_images(p->r, &p->o, check, p, &e);
	if (n < 0)
		fail_msg("%s", e.msg);
	print_message("# %ld images of %zu calls\n", n, record_io_calls(p->r));
	record_io_free(p->r);
	close(p->dir);
	tmp_dir_free(p->root);
}

static void synced_records_survive_a_power_loss(void **state)
{
	struct store_power p = begin();

	(void)state;
	for (size_t i = 0; i < 24; i++) {
		put(&p, i % KEYS);
		if (i % 3 == 2)
			sync_all(&p);
	}
	end(&p);
}

static void compaction_survives_a_power_loss(void **state)
{
	struct store_power p = begin();

	(void)state;
	put(&p, 0);
	put(&p, 1);
	sync_all(&p);
	for (size_t i = 0; i < 60; i++) {
		put(&p, 2 + i % 4);
		if (chord_store_compact_step(p.s, 1, 3000, &e) < 0)
			fail_msg("%s", e.msg);
		if (i % 5 == 0)
			sync_all(&p);
	}
	end(&p);
}

/* The process is killed and restarted without a sync, and the power fails after that. */
static void records_found_by_recovery_are_durable(void **state)
{
	struct store_power p = begin();

	(void)state;
	for (size_t i = 0; i < 8; i++) {
		put(&p, i % KEYS);
		put(&p, (i + 1) % KEYS);
		chord_store_close(p.s);
		p.s = open_at(p.io, p.dir, &e);
		assert_non_null(p.s);
		for (size_t k = 0; k < KEYS; k++)
			record_io_mark(p.r, "key %zu %llu", k, (unsigned long long)p.newest[k]);
	}
	end(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(synced_records_survive_a_power_loss),
	    cmocka_unit_test(compaction_survives_a_power_loss),
	    cmocka_unit_test(records_found_by_recovery_are_durable),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
