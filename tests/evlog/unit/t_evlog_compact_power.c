/* Simulates a power loss at every point of a compaction, and of a backup after a compaction. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <errno.h>

#include <cmocka.h>

#include "evlog/admin/admin.h"
#include "evlog/shrink/shrink.h"
#include "evlog/store/store_impl.h"
#include "evlog_check.h"
#include "evlog_power.h"
#include "fault_io.h"
#include "record_io.h"
#include "tmp_dir.h"

#define IMAGES 900 /* the maximum number of disk images per test */

static const struct compact_hooks no_hooks;

/*
 * Creates a store of three segments in which a and b are deleted. p.acks lists only the events that
 * must survive: those of c and d, and those of a after its deletion.
 */
static struct power begin(void)
{
	struct power p = power_begin(EVLOG_SEGMENT_MIN, "a=0*3000 b=0*3000 c=0*100 d=0");
	size_t n = 0;

	p.o.max_images = p.o.max_images < IMAGES ? p.o.max_images : IMAGES;
	p.s = check_open(p.path, NULL, &p.e);
	power_must(&p, check_append(p.s, "a=1*3000 b=1*5000 c=1*700", &p.acks, &p.e));
	power_must(&p, check_append(p.s, "a=2*3000 b=2*6000 d=1*700 b=3*5000", &p.acks, &p.e));
	power_must(&p, check_append(p.s, "a=3 b=4 c=2", &p.acks, &p.e));
	power_must(&p, check_append(p.s, "~a !b", &p.acks, &p.e));
	power_must(&p, check_append(p.s, "a=1 c=3", &p.acks, &p.e));
	evlog_close(p.s);
	p.s = NULL;
	for (size_t i = 0; i < p.acks.n; i++)
		if (p.acks.v[i].stream[0] >= 'c' || p.acks.v[i].version > 4)
			p.acks.v[n++] = p.acks.v[i];
	p.acks.n = n;
	return p;
}

static int check_gone(struct evlog *s, struct err *e)
{
	struct frame f;

	for (uint64_t seq = 1; seq <= 2; seq++)
		if (evlog_get(s, seq, &f, e) != 0)
			return err_set(e, EIO, "sequence %llu was removed and is there again",
			               (unsigned long long)seq);
	return 0;
}

/* Checks that kept events exist, that a finished compaction is durable, and that appends work. */
static int check_kept(const struct record_image *im, void *arg, struct err *e)
{
	struct power *p = arg;
	size_t n = power_acked(im, 0);
	char path[400];
	struct evlog *s;
	struct frame f;
	int r = 0;

	snprintf(path, sizeof(path), "%s/" POWER_STORE, im->dir);
	s = check_open(path, NULL, e);
	if (s == NULL)
		return -1;
	for (size_t i = 0; r == 0 && i < n; i++)
		if (evlog_get(s, p->acks.v[i].seq, &f, e) != 1)
			r = err_set(e, EIO, "sequence %llu is lost",
			            (unsigned long long)p->acks.v[i].seq);
	if (r == 0 && record_image_marked(im, "compacted"))
		r = check_gone(s, e);
	evlog_close(s);
	return r < 0
	           ? -1
	           : power_check_in(im->dir, POWER_STORE, &p->acks, n, CHECK_ALL | CHECK_SHRUNK, e);
}

static int check_shrunk(const struct record_image *im, void *arg, struct err *e)
{
	struct power *p = arg;

	return power_check_in(im->dir, POWER_STORE, &p->acks, power_acked(im, 0),
	                      CHECK_ALL | CHECK_SHRUNK, e);
}

static void compact(struct power *p)
{
	struct compact_total t;

	power_must(p, evlog_compact(p->s, false, false, &no_hooks, &t, &p->e));
	assert_int_equal(t.events, 9);
	record_io_mark(p->r, "compacted");
}

static void a_power_loss_during_compaction_loses_no_kept_event(void **state)
{
	struct power p = begin();

	(void)state;
	power_record(&p, NULL);
	power_mark(&p);
	power_open(&p);
	compact(&p);
	power_append(&p, "a=2 c=4");
	power_end(&p, check_kept);
}

static void compaction_survives_reordered_directory_updates(void **state)
{
	struct power p = begin();

	(void)state;
	p.o.any_order = true;
	power_record(&p, NULL);
	power_mark(&p);
	power_open(&p);
	compact(&p);
	power_append(&p, "a=2");
	power_end(&p, check_kept);
}

/* An id that compaction frees must not be reused until the segment's rename is durable. */
static void an_id_reused_after_compaction_is_never_duplicated(void **state)
{
	struct power p = power_begin(EVLOG_SEGMENT_MIN, "a=x*5000 a=y*5000 c=0*100");
	struct compact_total t;

	(void)state;
	p.s = check_open(p.path, NULL, &p.e);
	power_must(&p, check_append(p.s, "$retain=1 a=3*9000", &p.acks, &p.e));
	evlog_close(p.s);
	p.acks.n = 0;
	power_record(&p, NULL);
	power_mark(&p);
	power_open(&p);
	power_append(&p, "~a");
	power_must(&p, evlog_compact(p.s, false, false, &no_hooks, &t, &p.e));
	assert_int_equal(t.events, 3);
	power_append(&p, "a=x*30");
	power_append(&p, "~a");
	power_must(&p, evlog_compact(p.s, false, false, &no_hooks, &t, &p.e));
	power_append(&p, "a=x*40");
	p.o.max_images = IMAGES;
	power_end(&p, check_shrunk);
}

/* A compaction is interrupted at one call after another, and a second compaction follows it. */
static void a_compaction_after_an_interrupted_compaction_loses_nothing(void **state)
{
	bool through = false;

	(void)state;
	for (unsigned n = 1; !through; n += 2) {
		struct power p = begin();
		const struct io *faulty = fault_io_start(&io_os);
		struct compact_total t;

		p.o.max_images = 60;
		p.o.mixes = 1;
		power_record(&p, faulty);
		power_mark(&p);
		power_open(&p);
		fault_io_add(
		    (struct fault){.call = FAULT_ANY, .nth = n, .error = EIO, .always = true});
		through = evlog_compact(p.s, false, false, &no_hooks, &t, &p.e) == 0;
		evlog_close(p.s);
		(void)fault_io_start(&io_os); /* This disables the faults. */
		power_open(&p);
		if (ctl_get32(&p.s->ctl->poison) == 0) {
			power_must(&p, evlog_compact(p.s, false, false, &no_hooks, &t, &p.e));
			record_io_mark(p.r, "compacted");
		}
		power_end(&p, check_kept);
	}
}

static bool is_any_deletion_disposable(const struct frame *deletion)
{
	(void)deletion;
	return true;
}

/* The index must agree with the log, whether or not the deletion of `a` is still there. */
static int check_dropped(const struct record_image *im, void *arg, struct err *e)
{
	char path[400];
	struct evlog *s;
	struct frame f;
	uint32_t next;
	int r;

	snprintf(path, sizeof(path), "%s/" POWER_STORE, im->dir);
	s = check_open(path, NULL, e);
	r = s == NULL || evlog_next_version(s, span_str("a"), &next, e) < 0
	        ? -1
	        : evlog_get(s, 4, &f, e);
	if (r >= 0 && (next != (r > 0 ? 2 : 0) || (r > 0 && record_image_marked(im, "dropped"))))
		r = err_set(e, EIO, "the next version is %u, and evlog_get() returned %d", next, r);
	evlog_close(s);
	return r < 0 ? -1 : check_shrunk(im, arg, e);
}

/*
 * Creates a compacted store in which only the deletion (event 4) remains of the stream a. An older
 * index file still has an entry for that stream's removed event 1.
 */
static struct power begin_with_lone_deletion(void)
{
	struct power p = power_begin(EVLOG_SEGMENT_MIN, "a=0*9000 c=0*6000");

	p.s = check_open(p.path, NULL, &p.e);
	power_must(&p, check_append(p.s, "c=1*9000", &p.acks, &p.e));
	power_must(&p, check_append(p.s, "~a", NULL, &p.e));
	power_must(&p, check_append(p.s, "c=2*9000", &p.acks, &p.e));
	power_must(&p, check_append(p.s, "c=3*9000", &p.acks, &p.e));
	power_must(&p,
	           evlog_compact(p.s, false, false, &no_hooks, &(struct compact_total){0}, &p.e));
	evlog_close(p.s);
	p.s = NULL;
	memmove(p.acks.v, p.acks.v + 1, --p.acks.n * sizeof(*p.acks.v));
	return p;
}

static int drop_deletions(struct power *p)
{
	const struct compact_hooks hooks = {.is_disposable = is_any_deletion_disposable};

	evlog_set_time(p->s, CHECK_TIME_NS + 2 * COMPACT_DELETION_AGE_NS);
	return evlog_compact(p->s, false, false, &hooks, &(struct compact_total){0}, &p->e);
}

static void dropping_a_stream_keeps_the_index_valid_after_any_power_loss(void **state)
{
	struct power p = begin_with_lone_deletion();

	(void)state;
	p.o.max_images = IMAGES;
	p.o.any_order = true;
	power_record(&p, NULL);
	power_mark(&p);
	power_open(&p);
	power_must(&p, drop_deletions(&p));
	record_io_mark(p.r, "dropped");
	power_end(&p, check_dropped);
}

/* A seed of 0 keeps the seed of the test run. */
static void drop_stream_with_each_failure(uint64_t seed)
{
	bool is_complete = false;

	for (unsigned n = 1; !is_complete; n++) {
		struct power p = begin_with_lone_deletion();

		p.o.seed = seed != 0 ? seed : p.o.seed;
		p.o.max_images = 10;
		p.o.mixes = 1;
		power_record(&p, fault_io_start(&io_os));
		power_mark(&p);
		power_open(&p);
		fault_io_add(
		    (struct fault){.call = FAULT_ANY, .nth = n, .error = EIO, .always = true});
		is_complete = drop_deletions(&p) == 0;
		evlog_close(p.s);
		(void)fault_io_start(&io_os);
		power_open(&p);
		if (ctl_get32(&p.s->ctl->poison) == 0) {
			power_must(&p, drop_deletions(&p));
			power_must(&p,
			           evlog_next_version(p.s, span_str("a"), &(uint32_t){0}, &p.e));
		}
		power_end(&p, check_dropped);
	}
}

static void dropping_a_stream_continues_after_a_failure_of_any_call(void **state)
{
	(void)state;
	drop_stream_with_each_failure(0);
	/* With this seed, a rebuilt run survives a crash that loses the rename of its segment. */
	drop_stream_with_each_failure(6921);
}

/* Checks that an existing backup is always restorable, and that a finished backup is complete. */
static int check_backup(const struct record_image *im, void *arg, struct err *e)
{
	struct power *p = arg;
	size_t n;
	int r = power_restore(im, &n, e);

	if (r <= 0)
		return r;
	return power_check_in(im->dir, POWER_RESTORED, &p->acks, n, CHECK_ALL | CHECK_SHRUNK, e);
}

static void updating_a_backup_with_compacted_segments_never_corrupts_it(void **state)
{
	(void)state;
	for (int copy = 0; copy < 2; copy++) {
		struct power p = begin();

		power_record(&p, NULL);
		power_mark(&p);
		power_open(&p);
		power_back_up(&p, copy != 0);
		compact(&p);
		power_append(&p, "a=2 c=4*9000");
		power_back_up(&p, copy != 0);
		power_append(&p, "~a");
		power_append(&p, "c=5*9000");
		power_must(&p, evlog_compact(p.s, false, false, &no_hooks,
		                             &(struct compact_total){0}, &p.e));
		power_back_up(&p, copy != 0);
		power_end(&p, check_backup);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_power_loss_during_compaction_loses_no_kept_event),
	    cmocka_unit_test(compaction_survives_reordered_directory_updates),
	    cmocka_unit_test(an_id_reused_after_compaction_is_never_duplicated),
	    cmocka_unit_test(a_compaction_after_an_interrupted_compaction_loses_nothing),
	    cmocka_unit_test(dropping_a_stream_keeps_the_index_valid_after_any_power_loss),
	    cmocka_unit_test(dropping_a_stream_continues_after_a_failure_of_any_call),
	    cmocka_unit_test(updating_a_backup_with_compacted_segments_never_corrupts_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
