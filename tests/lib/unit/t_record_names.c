/* Tests of record_io: the directory entries that a crash may leave. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "record_io.h"
#include "record_toy.h"

static void create_empty_toy_file(struct toy *t, const char *name)
{
	file_close(t->io, toy_create(t, name));
}

/* ---- A single directory */

/*
 * Counts the images in which the new name is empty (n[0]), partial (n[1]) or complete (n[2]), and
 * those that have the old name (n[3]).
 */
static int count_renamed_states(const struct record_image *im, void *arg, struct err *e)
{
	struct toy *t = arg;
	struct buf b = {0};

	(void)e;
	if (toy_load(im, "new", &b) == 1) {
		t->n[0] += b.len == 0;
		t->n[1] += b.len > 0 && !toy_holds(im, "new", 'x', 9000);
		t->n[2] += toy_holds(im, "new", 'x', 9000);
	}
	t->n[3] += toy_exists(im, "tmp");
	buf_done(&b);
	return 0;
}

static void a_file_renamed_before_its_sync_is_empty_or_partial_under_its_new_name(void **state)
{
	struct toy t = toy_open(NULL, NULL);
	int fd = toy_create(&t, "tmp");

	(void)state;
	toy_write(&t, fd, 0, 'x', 9000);
	file_close(t.io, fd);
	toy_rename(&t, "tmp", "new");
	toy_sync_dir(&t, ".");
	record_io_mark(t.r, "renamed");
	toy_images(&t, count_renamed_states);
	for (size_t i = 0; i < 4; i++)
		assert_true(t.n[i] > 0);
	toy_close(&t);
}

/* Counts the images with the old contents in n[0], and those with the new contents in n[1]. */
static int check_replaced_file(const struct record_image *im, void *arg, struct err *e)
{
	struct toy *t = arg;
	bool is_old = toy_holds(im, "f", 'o', 600);
	bool is_new = toy_holds(im, "f", 'n', 700);

	if (!record_image_marked(im, "durable"))
		return 0;
	t->n[0] += is_old;
	t->n[1] += is_new;
	if (!is_old && !is_new)
		return err_set(e, EIO, "the file is neither old nor new");
	if (is_old && record_image_marked(im, "replaced"))
		return err_set(e, EIO, "the file is old");
	return 0;
}

static void a_crash_during_file_replace_leaves_the_old_or_the_new_contents(void **state)
{
	for (int any_order = 0; any_order < 2; any_order++) {
		struct toy t = toy_open(NULL, NULL);
		char bytes[700];

		(void)state;
		t.options.any_order = any_order;
		memset(bytes, 'n', sizeof(bytes));
		file_close(t.io, toy_durable(&t, "f", 'o', 600));
		record_io_mark(t.r, "durable");
		assert_int_equal(file_replace(t.io, t.fd, "f", bytes, sizeof(bytes), 0600, &t.e),
		                 0);
		record_io_mark(t.r, "replaced");
		toy_images(&t, check_replaced_file);
		assert_true(t.n[0] > 0);
		assert_true(t.n[1] > 0);
		toy_close(&t);
	}
}

/*
 * Counts the images in n[0..7] by the files that exist.  The index adds 1 for a, 2 for b and 4 for
 * c.
 */
static int count_name_subsets(const struct record_image *im, void *arg, struct err *e)
{
	struct toy *t = arg;

	(void)e;
	if (record_image_marked(im, "made"))
		t->n[toy_exists(im, "a") + 2 * toy_exists(im, "b") + 4 * toy_exists(im, "c")]++;
	return 0;
}

static struct toy three_names(bool any_order)
{
	struct toy t = toy_open(NULL, NULL);

	t.options.any_order = any_order;
	create_empty_toy_file(&t, "a");
	create_empty_toy_file(&t, "b");
	create_empty_toy_file(&t, "c");
	record_io_mark(t.r, "made");
	toy_images(&t, count_name_subsets);
	return t;
}

static void by_default_a_crash_keeps_a_prefix_of_the_new_directory_entries(void **state)
{
	struct toy t = three_names(false);

	(void)state;
	for (size_t i = 0; i < 8; i++)
		assert_int_equal(t.n[i] > 0, i == 0 || i == 1 || i == 3 || i == 7);
	toy_close(&t);
}

static void with_any_order_a_crash_can_keep_any_subset_of_new_directory_entries(void **state)
{
	struct toy t = three_names(true);

	(void)state;
	for (size_t i = 0; i < 8; i++)
		assert_true(t.n[i] > 0);
	toy_close(&t);
}

/*
 * Checks that the durable file exists as `log` or `log.1`.  Counts these cases in n[0] and n[1],
 * and a new empty `log` in n[2].
 */
static int find_rotated(const struct record_image *im, void *arg, struct err *e)
{
	struct toy *t = arg;

	if (!record_image_marked(im, "durable"))
		return 0;
	t->n[0] += toy_holds(im, "log", 'x', 600);
	t->n[1] += toy_holds(im, "log.1", 'x', 600);
	t->n[2] += toy_holds(im, "log", 'x', 0);
	if (!toy_holds(im, "log", 'x', 600) && !toy_holds(im, "log.1", 'x', 600))
		return err_set(e, EIO, "the rotated file has lost its last name");
	return 0;
}

static void a_renamed_file_survives_a_crash_even_if_its_old_name_is_reused(void **state)
{
	for (int any_order = 0; any_order < 2; any_order++) {
		struct toy t = toy_open(NULL, NULL);

		(void)state;
		t.options.any_order = any_order;
		file_close(t.io, toy_durable(&t, "log", 'x', 600));
		record_io_mark(t.r, "durable");
		toy_rename(&t, "log", "log.1");
		create_empty_toy_file(&t, "log");
		toy_images(&t, find_rotated);
		for (size_t i = 0; i < 3; i++)
			assert_true(t.n[i] > 0);
		toy_close(&t);
	}
}

static void a_file_moved_by_link_and_unlink_has_at_least_one_name_after_a_crash(void **state)
{
	for (int any_order = 0; any_order < 2; any_order++) {
		struct toy t = toy_open(NULL, NULL);

		(void)state;
		t.options.any_order = any_order;
		file_close(t.io, toy_durable(&t, "log", 'x', 600));
		record_io_mark(t.r, "durable");
		assert_int_equal(t.io->linkat(t.fd, "log", t.fd, "log.1"), 0);
		assert_int_equal(t.io->unlinkat(t.fd, "log"), 0);
		toy_images(&t, find_rotated);
		assert_true(t.n[0] > 0);
		assert_true(t.n[1] > 0);
		toy_close(&t);
	}
}

/* Counts the images that still have the file in n[0], and those without it in n[1]. */
static int check_removed_file(const struct record_image *im, void *arg, struct err *e)
{
	struct toy *t = arg;

	if (!record_image_marked(im, "durable"))
		return 0;
	if (record_image_marked(im, "removed") && toy_exists(im, "f"))
		return err_set(e, EIO, "it is there again");
	if (toy_exists(im, "f") && !toy_holds(im, "f", 'x', 600))
		return err_set(e, EIO, "it has lost its bytes");
	t->n[!toy_exists(im, "f")]++;
	return 0;
}

static void a_removed_file_may_come_back_whole_until_the_directory_is_synced(void **state)
{
	struct toy t = toy_open(NULL, NULL);

	(void)state;
	file_close(t.io, toy_durable(&t, "f", 'x', 600));
	record_io_mark(t.r, "durable");
	assert_int_equal(t.io->unlinkat(t.fd, "f"), 0);
	record_io_mark(t.r, "unlinked");
	toy_sync_dir(&t, ".");
	record_io_mark(t.r, "removed");
	toy_images(&t, check_removed_file);
	assert_true(t.n[0] > 0);
	assert_true(t.n[1] > 0);
	toy_close(&t);
}

/* ---- Several directories */

/*
 * Counts the images after the acknowledgement in n[0], and those that have lost the file in n[1].
 */
static int count_lost_below(const struct record_image *im, void *arg, struct err *e)
{
	struct toy *t = arg;

	(void)e;
	if (record_image_marked(im, "acknowledged")) {
		t->n[0]++;
		t->n[1] += !toy_holds(im, "d/e/x", 'x', 600);
	}
	return 0;
}

static struct toy file_in_new_directories(bool sync_root, bool sync_d)
{
	struct toy t = toy_open(NULL, NULL);
	int fd;

	assert_int_equal(t.io->mkdirat(t.fd, "d", 0700), 0);
	assert_int_equal(t.io->mkdirat(t.fd, "d/e", 0700), 0);
	fd = toy_create(&t, "d/e/x");
	toy_write(&t, fd, 0, 'x', 600);
	assert_int_equal(t.io->fdatasync(fd), 0);
	file_close(t.io, fd);
	toy_sync_dir(&t, "d/e");
	if (sync_d)
		toy_sync_dir(&t, "d");
	if (sync_root)
		toy_sync_dir(&t, ".");
	record_io_mark(t.r, "acknowledged");
	toy_images(&t, count_lost_below);
	return t;
}

static void a_new_directory_is_durable_only_after_a_sync_of_its_parent(void **state)
{
	(void)state;
	for (unsigned syncs = 0; syncs < 4; syncs++) {
		struct toy t = file_in_new_directories((syncs & 1) != 0, (syncs & 2) != 0);

		assert_true(t.n[0] > 0);
		assert_int_equal(t.n[1] > 0, syncs != 3);
		toy_close(&t);
	}
}

/*
 * Counts the images with the file at the old path in n[0], and at the new path in n[1].  Without
 * any_order, a/before, the move and a/after must survive in that order.
 */
static int check_moved_file(const struct record_image *im, void *arg, struct err *e)
{
	struct toy *t = arg;
	bool is_old = toy_holds(im, "a/x", 'x', 600);
	bool is_new = toy_holds(im, "b/y", 'x', 600);

	if (!record_image_marked(im, "durable"))
		return 0;
	t->n[0] += is_old;
	t->n[1] += is_new;
	if (is_old == is_new)
		return err_set(e, EIO, "it is %s", is_old ? "at both places" : "lost");
	if (is_old && record_image_marked(im, "moved"))
		return err_set(e, EIO, "it is at the old place");
	if (t->options.any_order)
		return 0;
	if ((is_old && toy_exists(im, "a/after")) || (is_new && !toy_exists(im, "a/before")))
		return err_set(e, EIO, "not a prefix of the changes");
	return 0;
}

static void a_rename_between_directories_is_atomic_and_durable_once_either_is_synced(void **state)
{
	(void)state;
	for (unsigned kind = 0; kind < 4; kind++) {
		struct toy t = toy_open(NULL, NULL);

		t.options.any_order = kind % 2 != 0;
		assert_int_equal(t.io->mkdirat(t.fd, "a", 0700), 0);
		assert_int_equal(t.io->mkdirat(t.fd, "b", 0700), 0);
		file_close(t.io, toy_durable(&t, "a/x", 'x', 600));
		toy_sync_dir(&t, "a");
		record_io_mark(t.r, "durable");
		create_empty_toy_file(&t, "a/before");
		create_empty_toy_file(&t, "b/before");
		toy_rename(&t, "a/x", "b/y");
		create_empty_toy_file(&t, "a/after");
		toy_sync_dir(&t, kind / 2 != 0 ? "a" : "b");
		record_io_mark(t.r, "moved");
		toy_images(&t, check_moved_file);
		assert_true(t.n[0] > 0);
		assert_true(t.n[1] > 0);
		toy_close(&t);
	}
}

/* Counts the images with the file at each of its three successive paths, in n[0] to n[2]. */
static int find_in_chain(const struct record_image *im, void *arg, struct err *e)
{
	static const char *const places[] = {"a/x", "b/y", "c/z"};
	struct toy *t = arg;
	unsigned found = 0;

	if (!record_image_marked(im, "durable"))
		return 0;
	for (size_t i = 0; i < 3; i++) {
		bool here = toy_holds(im, places[i], 'x', 600);

		t->n[i] += here;
		found += here;
	}
	if (found != 1)
		return err_set(e, EIO, "it has %u names", found);
	if (record_image_marked(im, "moved") && !toy_exists(im, "c/z"))
		return err_set(e, EIO, "it has not its last name");
	return 0;
}

static void a_file_renamed_twice_has_exactly_one_name_after_a_crash(void **state)
{
	(void)state;
	for (int any_order = 0; any_order < 2; any_order++) {
		struct toy t = toy_open(NULL, NULL);

		t.options.any_order = any_order;
		assert_int_equal(t.io->mkdirat(t.fd, "a", 0700), 0);
		assert_int_equal(t.io->mkdirat(t.fd, "b", 0700), 0);
		assert_int_equal(t.io->mkdirat(t.fd, "c", 0700), 0);
		file_close(t.io, toy_durable(&t, "a/x", 'x', 600));
		toy_sync_dir(&t, "a");
		record_io_mark(t.r, "durable");
		toy_rename(&t, "a/x", "b/y");
		toy_rename(&t, "b/y", "c/z");
		record_io_mark(t.r, "renamed");
		toy_sync_dir(&t, "c");
		record_io_mark(t.r, "moved");
		toy_images(&t, find_in_chain);
		for (size_t i = 0; i < 3; i++)
			assert_true(t.n[i] > 0);
		toy_close(&t);
	}
}

/* The target directory of the rename is not durable, so it may be missing after the crash. */
static void a_file_moved_into_a_new_directory_survives_every_crash(void **state)
{
	(void)state;
	for (int any_order = 0; any_order < 2; any_order++) {
		struct toy t = toy_open(NULL, NULL);

		t.options.any_order = any_order;
		assert_int_equal(t.io->mkdirat(t.fd, "a", 0700), 0);
		file_close(t.io, toy_durable(&t, "a/x", 'x', 600));
		toy_sync_dir(&t, "a");
		create_empty_toy_file(&t, "a/before");
		toy_sync_dir(&t, "a");
		record_io_mark(t.r, "durable");
		assert_int_equal(t.io->mkdirat(t.fd, "b", 0700), 0);
		toy_rename(&t, "a/x", "b/y");
		toy_sync_dir(&t, "b");
		toy_images(&t, check_moved_file);
		assert_true(t.n[0] > 0);
		assert_true(t.n[1] > 0);
		toy_close(&t);
	}
}

/* Counts the images with d/x in n[0], and those with e/x in n[1]. */
static int check_moved_dir(const struct record_image *im, void *arg, struct err *e)
{
	struct toy *t = arg;
	bool is_old = toy_holds(im, "d/x", 'x', 600);
	bool is_new = toy_holds(im, "e/x", 'x', 600);

	if (!record_image_marked(im, "durable"))
		return 0;
	t->n[0] += is_old;
	t->n[1] += is_new;
	return is_old != is_new ? 0 : err_set(e, EIO, "the directory is lost, or there twice");
}

static void a_renamed_directory_keeps_its_files_after_a_crash(void **state)
{
	struct toy t = toy_open(NULL, NULL);

	(void)state;
	assert_int_equal(t.io->mkdirat(t.fd, "d", 0700), 0);
	file_close(t.io, toy_durable(&t, "d/x", 'x', 600));
	toy_sync_dir(&t, "d");
	record_io_mark(t.r, "durable");
	toy_rename(&t, "d", "e");
	toy_images(&t, check_moved_dir);
	assert_true(t.n[0] > 0);
	assert_true(t.n[1] > 0);
	toy_close(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_file_renamed_before_its_sync_is_empty_or_partial_under_its_new_name),
	    cmocka_unit_test(a_crash_during_file_replace_leaves_the_old_or_the_new_contents),
	    cmocka_unit_test(by_default_a_crash_keeps_a_prefix_of_the_new_directory_entries),
	    cmocka_unit_test(with_any_order_a_crash_can_keep_any_subset_of_new_directory_entries),
	    cmocka_unit_test(a_renamed_file_survives_a_crash_even_if_its_old_name_is_reused),
	    cmocka_unit_test(a_file_moved_by_link_and_unlink_has_at_least_one_name_after_a_crash),
	    cmocka_unit_test(a_removed_file_may_come_back_whole_until_the_directory_is_synced),
	    cmocka_unit_test(a_new_directory_is_durable_only_after_a_sync_of_its_parent),
	    cmocka_unit_test(
		a_rename_between_directories_is_atomic_and_durable_once_either_is_synced),
	    cmocka_unit_test(a_file_renamed_twice_has_exactly_one_name_after_a_crash),
	    cmocka_unit_test(a_file_moved_into_a_new_directory_survives_every_crash),
	    cmocka_unit_test(a_renamed_directory_keeps_its_files_after_a_crash),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
