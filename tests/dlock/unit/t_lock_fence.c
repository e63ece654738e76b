/* fence: the highest token survives I/O errors and power losses. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dlock/dir/file_floor.h"
#include "dlock/fence.h"
#include "fault_io.h"
#include "record_io.h"
#include "tmp_dir.h"

#define PATH_SIZE 400

static int enter(const struct io *io, const char *dir, uint64_t token, struct err *e)
{
	char path[PATH_SIZE];
	int fd;

	snprintf(path, sizeof(path), "%s/state", dir);
	fd = fence_enter(io, path, token, e);
	file_close(io, fd);
	return fd < 0 ? -1 : 0;
}

/* Enters the fence with the tokens 3, 6, 6, 9 and 12.  Returns the last token that was accepted. */
static uint64_t enter_some(const struct io *io, const char *dir, struct record_io *r)
{
	static const uint64_t tokens[] = {3, 6, 6, 9, 12};
	uint64_t seen = 0;
	struct err e;

	for (size_t i = 0; i < sizeof(tokens) / sizeof(tokens[0]); i++) {
		if (enter(io, dir, tokens[i], &e) < 0)
			continue;
		seen = tokens[i];
		if (r != NULL)
			record_io_mark(r, "%ju", (uintmax_t)seen);
	}
	return seen;
}

static void expect_remembers(const char *dir, uint64_t seen)
{
	struct err e;

	if (seen > 0) {
		assert_int_equal(enter(&io_os, dir, seen - 1, &e), -1);
		assert_int_equal(e.code, FENCE_STALE);
	}
	assert_int_equal(enter(&io_os, dir, 12, &e), 0);
}

static void io_error_never_admits_an_older_token(void **state)
{
	unsigned trials = 0;

	(void)state;
	for (unsigned n = 1;; n++) {
		char *dir = tmp_dir_new();
		const struct io *io = fault_io_start(&io_os);
		uint64_t seen;

		fault_io_add((struct fault){.call = FAULT_ANY, .nth = n, .error = EIO});
		seen = enter_some(io, dir, NULL);
		assert_true(seen >= 9);
		expect_remembers(dir, seen);
		tmp_dir_free(dir);
		if (fault_io_hits() == 0)
			break;
		trials++;
	}
	assert_true(trials > 10);
}

static int check(const struct record_image *im, void *arg, struct err *e)
{
	uint64_t seen = im->n_marks > 0 ? strtoul(im->marks[im->n_marks - 1], NULL, 10) : 0;

	(void)arg;
	if (seen > 0 && enter(&io_os, im->dir, seen - 1, e) == 0)
		return err_set(e, EIO, "%ju was let in after %ju", (uintmax_t)seen - 1,
		               (uintmax_t)seen);
	return enter(&io_os, im->dir, 12, e);
}

static void accepted_token_survives_a_power_loss(void **state)
{
	char *dir = tmp_dir_new();
	struct record_options o = RECORD_OPTIONS_DEFAULT;
	const struct io *io;
	struct err e;
	struct record_io *r = record_io_start(&(struct record_setup){.root = dir}, &io, &e);

	(void)state;
	if (r == NULL)
		fail_msg("%s", e.msg);
	assert_int_equal(enter_some(io, dir, r), 12);
	if (record_io_images(r, &o, check, NULL, &e) < 0)
		fail_msg("%s", e.msg);
	record_io_free(r);
	tmp_dir_free(dir);
}

static void a_locked_fence_can_be_read(void **state)
{
	struct err e;
	char *dir = tmp_dir_new();
	char path[PATH_SIZE];
	uint64_t token;
	int holder, reader;

	(void)state;
	snprintf(path, sizeof(path), "%s/state", dir);
	holder = fence_enter(&io_os, path, 42, &e);
	reader = file_open(&io_os, AT_FDCWD, path, O_RDONLY, 0, &e);
	assert_int_equal(fence_read(reader, &token, &e), 0);
	assert_int_equal(token, 42);
	file_close(&io_os, reader);
	file_close(&io_os, holder);
	tmp_dir_free(dir);
}

static void the_floor_for_new_tokens_is_never_lowered(void **state)
{
	static const uint64_t steps[][2] = {{100, 100}, {7, 100}, {UINT64_MAX, UINT64_MAX}};
	struct err e;
	char *path = tmp_dir_new();
	int dir = file_open_dir(&io_os, AT_FDCWD, path, &e);
	uint64_t floor;

	(void)state;
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		assert_int_equal(file_floor_raise(&io_os, dir, steps[i][0], &e), 0);
		assert_int_equal(file_floor_read(dir, &floor, &e), 0);
		assert_int_equal(floor, steps[i][1]);
	}
	file_close(&io_os, dir);
	tmp_dir_free(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(io_error_never_admits_an_older_token),
	    cmocka_unit_test(accepted_token_survives_a_power_loss),
	    cmocka_unit_test(a_locked_fence_can_be_read),
	    cmocka_unit_test(the_floor_for_new_tokens_is_never_lowered),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
