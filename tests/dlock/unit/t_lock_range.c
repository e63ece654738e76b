/* lock_range: fencing tokens from reserved ranges, with power losses, failed calls and restores. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "dlock/admin.h"
#include "dlock/dir/file_identity.h"
#include "dlock/dir/file_token.h"
#include "dlock/token_attr.h"
#include "fault_io.h"
#include "os/clock.h"
#include "os/wait.h"
#include "record_io.h"
#include "shell.h"
#include "tmp_dir.h"

#define FIRST_LIMIT (1 + TOKENS_PER_RANGE)

static struct lock *open_lock(const struct io *io, const char *dir)
{
	static char holder[LOCK_HOLDER_MAX];
	static struct url store;
	static unsigned count;
	struct err e;

	/* Holders differ in every sector, so that a torn write damages the slot. */
	memset(holder, (int)('a' + count++ % 26), sizeof(holder));
	store.path = dir;
	return lock_open(
	    &store,
	    &(struct lock_options){
		.name = "a", .holder = {holder, sizeof(holder)}, .restores_file = true, .io = io},
	    &e);
}

/* Acquires and releases the lock.  Returns its token, or 0 on error. */
static uint64_t take_token(const struct io *io, const char *dir)
{
	struct lock *l = open_lock(io, dir);
	struct err e;
	const uint64_t token =
	    l != NULL && lock_try_acquire(l, WAIT_FOREVER, &e) == 1 ? l->token : 0;

	lock_close(l);
	return token;
}

static int open_lock_file(const char *dir)
{
	char path[400];

	snprintf(path, sizeof(path), "%s/a.lock", dir);
	return open(path, O_RDWR | O_CLOEXEC);
}

/* Returns a store that has issued the tokens up to `last`, or NULL if it cannot use ranges. */
static char *new_store(uint64_t last)
{
	char *dir = tmp_dir_new();
	struct mount_id mount;
	bool has_ranges;
	int fd;

	assert_int_equal(take_token(NULL, dir), 1);
	fd = open_lock_file(dir);
	has_ranges = mount_id_get(fd, &mount) && token_attr_get(fd) == 1;
	close(fd);
	if (!has_ranges) {
		tmp_dir_free(dir);
		return NULL;
	}
	for (uint64_t token = 2; token <= last; token++)
		assert_int_equal(take_token(NULL, dir), token);
	return dir;
}

static void run_in(const char *dir, const char *command)
{
	char text[1000];

	snprintf(text, sizeof(text), "cd '%s' && { %s; }", dir, command);
	shell_expect(text, 0, "", "");
}

static uint64_t now_ms(void)
{
	return (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS);
}

static unsigned syncs;

static int count_sync(int fd)
{
	(void)fd;
	syncs++;
	return 0;
}

static void a_range_of_consecutive_tokens_needs_two_syncs(void **state)
{
	char *dir = new_store(1);
	struct io io = io_os;

	(void)state;
	io.fdatasync = io.fsync = count_sync;
	for (uint64_t token = 2; token <= 1 + 2 * TOKENS_PER_RANGE; token++)
		assert_int_equal(take_token(&io, dir), token);
	assert_int_equal(syncs, 4);
	tmp_dir_free(dir);
}

static void no_token_is_reused_if_either_copy_of_the_counter_is_damaged(void **state)
{
	(void)state;
	for (off_t slot = 0; slot < SLOTS; slot++) {
		char *dir = new_store(5);
		const int fd = open_lock_file(dir);

		assert_int_equal(pwrite(fd, "x", 1, slot * SLOT_SIZE), 1);
		close(fd);
		assert_true(take_token(NULL, dir) > FIRST_LIMIT);
		tmp_dir_free(dir);
	}
}

static void a_backup_restored_within_a_reserved_token_range_repeats_no_token(void **state)
{
	static const char *const restores[] = {"cp saved a.lock", "cp -a saved a.lock",
	                                       "mv saved a.lock", "rm .a.last; mv saved a.lock"};

	(void)state;
	for (size_t i = 0; i < sizeof(restores) / sizeof(restores[0]); i++) {
		const uint64_t before_ms = now_ms();
		char *dir = new_store(3);

		run_in(dir, "cp -a a.lock saved");
		assert_int_equal(take_token(NULL, dir), 4);
		run_in(dir, restores[i]);
		assert_true(take_token(NULL, dir) > before_ms);
		tmp_dir_free(dir);
	}
}

static void next_token_exceeds_a_minimum_set_inside_the_reserved_range(void **state)
{
	char *dir = new_store(3);

	(void)state;
	run_in(dir, "echo 100 >.floor");
	assert_true(take_token(NULL, dir) > 100);
	tmp_dir_free(dir);
}

/*
 * The test raises the tokens above the current time, which also happens if the clock is set back.
 */
static void no_token_range_is_reserved_while_tokens_exceed_the_current_time(void **state)
{
	char *dir = new_store(3);
	struct lock *l = open_lock(NULL, dir);
	const uint64_t floor = 2 * now_ms();
	struct buf names = {0};
	uint64_t bound;
	struct err e;

	(void)state;
	assert_int_equal(lock_raise_tokens(l, floor, WAIT_FOREVER, &e), 0);
	for (unsigned i = 1; i <= 3; i++)
		assert_int_equal(take_token(NULL, dir), floor + i);
	assert_int_equal(lock_inventory(l, &bound, &names, WAIT_FOREVER, &e), 0);
	assert_int_equal(bound, floor + 3);
	buf_done(&names);
	lock_close(l);
	tmp_dir_free(dir);
}

/*
 * Makes an image look like the original file after a reboot.  The extended attribute agrees with
 * the grant slot, which is the worst case, so only the mount id shows that writes may be lost.
 */
static bool simulate_reboot(const char *dir, int fd, struct err *e)
{
	char bytes[SLOT_SIZE], changed[SLOT_SIZE];
	const int parent = open(dir, O_RDONLY | O_CLOEXEC);
	struct file_grant grant;
	bool is_linked;

	(void)unlinkat(parent, ".a.last", 0);
	is_linked = linkat(parent, "a.lock", parent, ".a.last", 0) == 0;
	close(parent);
	if (!is_linked || file_identity_format_slot(bytes, fd, e) < 0 ||
	    pwrite(fd, bytes, SLOT_SIZE, FILE_SIZE) != SLOT_SIZE)
		return false;
	if (pread(fd, bytes, SLOT_SIZE, GRANT_OFFSET) != SLOT_SIZE ||
	    !file_grant_decode(bytes, &grant))
		return true;
	token_attr_set(fd, grant.token);
	grant.mount.text[0] ^= 1;
	file_grant_encode(changed, &grant);
	return pwrite(fd, changed, SLOT_SIZE, GRANT_OFFSET) == SLOT_SIZE;
}

static int check_image(const struct record_image *im, void *arg, struct err *e)
{
	const uint64_t issued = strtoul(im->marks[im->n_marks - 1], NULL, 10);
	/* The two token slots alone must cover every token that was issued. */
	struct dir_lock slots = {
	    .io = &io_os, .name = "a.lock", .lock.fd = open_lock_file(im->dir)};
	const bool is_ready =
	    simulate_reboot(im->dir, slots.lock.fd, e) && dir_lock_read_slots(&slots, e) == 0;
	struct io io = io_os;
	uint64_t next;

	(void)arg;
	close(slots.lock.fd);
	io.fdatasync = io.fsync = count_sync;
	next = is_ready ? take_token(&io, im->dir) : 0;
	if (slots.last_token >= issued && next > issued && next < issued + 4L * FIRST_LIMIT)
		return 0;
	return err_set(e, EIO, "%ju was issued, the slots have %ju, and the next token is %ju",
	               (uintmax_t)issued, (uintmax_t)slots.last_token, (uintmax_t)next);
}

/* Cuts the power at every point of the five grants after the token `last`. */
static void check_power_losses(uint64_t last, unsigned failing_sync)
{
	char *dir = new_store(last);
	char *images = tmp_dir_new();
	const struct record_setup setup = {.root = dir, .base = fault_io_start(&io_os)};
	struct record_options o = RECORD_OPTIONS_DEFAULT;
	const struct io *io;
	struct err e;
	struct record_io *r = record_io_start(&setup, &io, &e);

	assert_non_null(r);
	if (failing_sync > 0)
		fault_io_add(
		    (struct fault){.call = FAULT_FDATASYNC, .nth = failing_sync, .error = EIO});
	record_io_mark(r, "%ju", (uintmax_t)last);
	for (int i = 0; i < 5; i++) {
		const uint64_t token = take_token(io, dir);

		if (token == 0 && failing_sync > 0)
			continue;
		assert_true(token > last);
		last = token;
		record_io_mark(r, "%ju", (uintmax_t)last);
	}
	o.tmp = images; /* The default is a tmpfs, on which no range is used. */
	if (record_io_images(r, &o, check_image, NULL, &e) < 0)
		fail_msg("%s", e.msg);
	record_io_free(r);
	tmp_dir_free(images);
	tmp_dir_free(dir);
}

static void tokens_of_all_versions_increase_after_a_power_loss(void **state)
{
	(void)state;
	for (unsigned failing_sync = 0; failing_sync <= SLOTS; failing_sync++) {
		check_power_losses(1, failing_sync);
		check_power_losses(FIRST_LIMIT - 1, failing_sync);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_range_of_consecutive_tokens_needs_two_syncs),
	    cmocka_unit_test(no_token_is_reused_if_either_copy_of_the_counter_is_damaged),
	    cmocka_unit_test(a_backup_restored_within_a_reserved_token_range_repeats_no_token),
	    cmocka_unit_test(next_token_exceeds_a_minimum_set_inside_the_reserved_range),
	    cmocka_unit_test(no_token_range_is_reserved_while_tokens_exceed_the_current_time),
	    cmocka_unit_test(tokens_of_all_versions_increase_after_a_power_loss),
	};
	char *probe = new_store(1);

	if (probe == NULL) {
		puts("by design: every token is synced with this kernel and file system");
		return 0;
	}
	tmp_dir_free(probe);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
