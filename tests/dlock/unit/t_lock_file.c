/* Tests of locks in a directory: holders, tokens, I/O errors and power losses. */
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

#include "assert_range.h"
#include "dlock/admin.h"
#include "dlock/dir/file_token.h"
#include "dlock/lock.h"
#include "fault_io.h"
#include "os/clock.h"
#include "os/wait.h"
#include "record_io.h"
#include "shell.h"
#include "tmp_dir.h"

#define NEVER_MS 120000

static struct lock *open_with(const struct io *io, const char *dir, const char *name, bool shared,
                              struct err *e)
{
	static struct url store; /* each test has one directory */

	store.path = dir;
	return lock_open(&store,
	                 &(struct lock_options){.name = name,
	                                        .shared = shared,
	                                        .holder = span_str("{\"name\":\"x\"}"),
	                                        .restores_file = true,
	                                        .io = io},
	                 e);
}

static struct lock *open_lock(const char *dir, const char *name, bool shared)
{
	struct err e;
	struct lock *l = open_with(NULL, dir, name, shared, &e);

	if (l == NULL)
		fail_msg("%s", e.msg);
	return l;
}

static int take(struct lock *l)
{
	struct err e;
	int n = lock_try_acquire(l, WAIT_FOREVER, &e);

	if (n < 0)
		fail_msg("%s", e.msg);
	return n;
}

/* Acquires and releases the lock, and returns its token. */
static uint64_t take_once(const char *dir, const char *name)
{
	struct lock *l = open_lock(dir, name, false);
	uint64_t token;

	assert_int_equal(take(l), 1);
	token = l->token;
	lock_close(l);
	return token;
}

static void lock_has_one_exclusive_or_several_shared_holders(void **state)
{
	char *dir = tmp_dir_new();
	struct lock *a = open_lock(dir, "a", true);
	struct lock *b = open_lock(dir, "a", true);
	struct lock *x = open_lock(dir, "a", false);
	struct lock *other = open_lock(dir, "b", false);

	(void)state;
	assert_int_equal(take(a), 1);
	assert_int_equal(take(b), 1);
	assert_int_equal(take(x), 0);
	assert_int_equal(take(other), 1);
	assert_true(b->token > a->token);
	lock_close(a);
	assert_int_equal(take(x), 0);
	lock_close(b);
	assert_int_equal(take(x), 1);
	assert_int_equal(x->token, 3);
	a = open_lock(dir, "a", true);
	assert_int_equal(take(a), 0);
	lock_close(a);
	lock_close(x);
	lock_close(other);
	tmp_dir_free(dir);
}

static void holder_is_listed_only_while_it_holds_the_lock(void **state)
{
	char *dir = tmp_dir_new();
	struct lock *a = open_lock(dir, "a", false);
	struct lock *b = open_lock(dir, "a", false);
	struct buf text = {0};
	struct err e;

	(void)state;
	assert_int_equal(lock_holders(b, &text, WAIT_FOREVER, &e), 0);
	assert_int_equal(access(dir, F_OK), 0);
	assert_int_equal(take(a), 1);
	assert_int_equal(lock_holders(b, &text, WAIT_FOREVER, &e), 1);
	assert_true(span_is((struct span){text.data, text.len},
	                    span_str("{\"token\":\"1\",\"name\":\"x\"}\n")));
	lock_close(a);
	assert_int_equal(lock_holders(b, &text, WAIT_FOREVER, &e), 0);
	lock_close(b);
	buf_done(&text);
	tmp_dir_free(dir);
}

static void waiter_is_listed_until_it_closes_the_lock(void **state)
{
	char *dir = tmp_dir_new();
	struct lock *a = open_lock(dir, "a", false);
	struct lock *b = open_lock(dir, "a", false);
	struct buf text = {0};
	struct err e;

	(void)state;
	assert_int_equal(take(a), 1);
	assert_int_equal(lock_waiters(a, &text, WAIT_FOREVER, &e), 0);
	assert_int_equal(take(b), 0);
	assert_int_equal(lock_wait(b, clock_mono_ns() + CLOCK_NS_PER_MS, &e), 0);
	assert_int_equal(lock_waiters(a, &text, WAIT_FOREVER, &e), 1);
	assert_true(span_is((struct span){text.data, text.len}, span_str("{\"name\":\"x\"}\n")));
	/* The waiter's record stays in the file, as it would if the waiter died. */
	lock_close(b);
	assert_int_equal(lock_waiters(a, &text, WAIT_FOREVER, &e), 0);
	lock_close(a);
	buf_done(&text);
	tmp_dir_free(dir);
}

static void forced_release_is_recorded(void **state)
{
	char *dir = tmp_dir_new();
	struct lock *a = open_lock(dir, "a", false);
	struct lock *b = open_lock(dir, "a", false);
	struct buf text = {0};
	struct err e;

	(void)state;
	assert_int_equal(lock_force_release(b, span_str("{\"why\":1}"), WAIT_FOREVER, &e), 0);
	assert_int_equal(take(a), 1);
	assert_int_equal(lock_force_release(b, span_str("{\"why\":2}"), WAIT_FOREVER, &e), 1);
	assert_int_equal(lock_force_release(b, span_str("{\"why\":3}"), WAIT_FOREVER, &e), 1);
	assert_int_equal(lock_forced_releases(b, &text, WAIT_FOREVER, &e), 2);
	assert_true(
	    span_is((struct span){text.data, text.len}, span_str("{\"why\":2}\n{\"why\":3}\n")));
	lock_close(a);
	lock_close(b);
	buf_done(&text);
	tmp_dir_free(dir);
}

static void wait_ends_when_the_lock_is_free_or_on_timeout(void **state)
{
	char *dir = tmp_dir_new();
	struct lock *a = open_lock(dir, "a", false);
	struct lock *b = open_lock(dir, "a", false);
	int64_t soon = clock_mono_ns() + 20 * CLOCK_NS_PER_MS;
	struct err e;

	(void)state;
	assert_int_equal(take(a), 1);
	assert_int_equal(take(b), 0);
	assert_int_equal(lock_wait(b, soon, &e), 0);
	assert_true(clock_mono_ns() >= soon);
	assert_int_equal(take(b), 0);
	lock_close(a);
	assert_int_equal(lock_wait(b, wait_deadline_ms(NEVER_MS), &e), 0);
	assert_int_equal(take(b), 1);
	lock_close(b);
	/* A waiter that gives up leaves nothing behind that could still take the lock. */
	a = open_lock(dir, "a", false);
	b = open_lock(dir, "a", false);
	assert_int_equal(take(a), 1);
	assert_int_equal(take(b), 0);
	assert_int_equal(lock_wait(b, 0, &e), 0);
	lock_close(b);
	lock_close(a);
	assert_int_equal(take_once(dir, "a"), 4);
	tmp_dir_free(dir);
}

static void each_name_has_its_own_file(void **state)
{
	static const char *const names[] = {"a",   "A",   ".a",       "a/b",
	                                    "a b", "a%b", "\xc3\xa4", "a.lock"};
	char *dir = tmp_dir_new();
	char longest[LOCK_NAME_MAX + 1];

	(void)state;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		assert_int_equal(take_once(dir, names[i]), 1);
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		assert_int_equal(take_once(dir, names[i]), 2);
	memset(longest, 'x', LOCK_NAME_MAX);
	longest[LOCK_NAME_MAX] = '\0';
	assert_int_equal(take_once(dir, longest), 1);
	longest[LOCK_NAME_MAX - 1] = 'y';
	assert_int_equal(take_once(dir, longest), 1);
	tmp_dir_free(dir);
}

/* ---- Lock files that were removed, copied or restored. */

static void run(const char *dir, const char *command)
{
	char text[1000];

	snprintf(text, sizeof(text), "cd '%s' && { %s; }", dir, command);
	shell_expect(text, 0, "", "");
}

#define MS_NOW ((uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS))

static void removed_lock_file_is_restored_with_its_holder(void **state)
{
	char *dir = tmp_dir_new();
	struct lock *a = open_lock(dir, "a", false);
	struct lock *b = open_lock(dir, "a", false);
	struct buf text = {0};
	uint64_t token;
	struct err e;

	(void)state;
	assert_int_equal(take(a), 1);
	run(dir, "rm a.lock");
	assert_int_equal(lock_holders(b, &text, WAIT_FOREVER, &e), 1);
	assert_int_equal(take(b), 0);
	lock_close(a);
	assert_int_equal(take(b), 1);
	assert_int_equal(b->token, 2);
	lock_close(b);
	buf_done(&text);
	/* Removing only the second hard link does not reset the tokens either. */
	run(dir, "rm .a.last");
	token = take_once(dir, "a");
	assert_uint_in_range(token, 3, 3 + TOKENS_PER_RANGE);
	run(dir, "rm a.lock");
	assert_int_equal(take_once(dir, "a"), token + 1);
	tmp_dir_free(dir);
}

static void copied_lock_file_issues_tokens_above_the_current_time(void **state)
{
	static const char *const ways[] = {
	    "cp a.lock x && mv x a.lock", /* the second hard link still points to the old file */
	    "mkdir x && cp a.lock x && rm a.lock .a.last && cp x/a.lock . && rm -r x",
	    "cp -a a.lock x && cp -a .a.last y && rm a.lock .a.last && mv x a.lock && mv y .a.last",
	};

	(void)state;
	for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
		char *dir = tmp_dir_new();
		uint64_t before = MS_NOW;
		uint64_t token;

		assert_int_equal(take_once(dir, "a"), 1);
		run(dir, ways[i]);
		token = take_once(dir, "a");
		assert_uint_in_range(token, before, MS_NOW + 2);
		assert_int_equal(take_once(dir, "a"), token + 1);
		tmp_dir_free(dir);
	}
}

/* The first release wrote a lock file with only the two token slots, and no second hard link. */
static void old_format_file_keeps_its_token_and_gets_a_second_link(void **state)
{
	char *dir = tmp_dir_new();

	(void)state;
	assert_int_equal(take_once(dir, "a"), 1);
	run(dir, "truncate -s 8192 a.lock && rm .a.last");
	assert_int_equal(take_once(dir, "a"), 2);
	run(dir, "test $(stat -c %s a.lock) -ge 12288 && rm a.lock");
	assert_int_equal(take_once(dir, "a"), 3);
	/* If the two names lead to different files, the greater token counts. */
	run(dir, "cp a.lock x && rm a.lock && head -c 8192 x >a.lock && truncate -s 0 x && rm x");
	assert_uint_in_range(take_once(dir, "a"), 5, 5 + TOKENS_PER_RANGE);
	tmp_dir_free(dir);
}

/* ---- Damage and failures. */

static void change_byte(const char *dir, off_t at)
{
	char path[400];
	char byte;
	int fd;

	snprintf(path, sizeof(path), "%s/a.lock", dir);
	fd = open(path, O_RDWR | O_CLOEXEC);
	assert_true(fd >= 0);
	assert_int_equal(pread(fd, &byte, 1, at), 1);
	byte ^= 1;
	assert_int_equal(pwrite(fd, &byte, 1, at), 1);
	close(fd);
}

static void lock_file_works_with_one_damaged_token_copy_but_not_with_two(void **state)
{
	char *dir = tmp_dir_new();
	struct lock *l;
	struct err e;

	(void)state;
	assert_int_equal(take_once(dir, "a"), 1);
	run(dir, "truncate -s 12288 a.lock");     /* Without a grant slot, no range is reserved. */
	assert_int_equal(take_once(dir, "a"), 2); /* This writes the other slot. */
	change_byte(dir, 10);
	assert_int_equal(take_once(dir, "a"), 3);
	change_byte(dir, 10);
	change_byte(dir, SLOT_SIZE + 1000);
	l = open_lock(dir, "a", false);
	assert_int_equal(lock_try_acquire(l, WAIT_FOREVER, &e), -1);
	assert_int_equal(e.code, LOCK_DAMAGED);
	lock_close(l);
	tmp_dir_free(dir);
}

/* If true, open_long() syncs every token and reserves no range.  t_lock_range.c tests ranges. */
static bool avoids_ranges;

/*
 * Each holder's record is filled with a different letter, so that a torn write is detected.  Every
 * second holder syncs its token itself.
 */
static struct lock *open_long(const struct io *io, const char *dir, char letter, struct err *e)
{
	static char holder[LOCK_HOLDER_MAX];
	static struct url store;

	store.path = dir;
	memset(holder, letter, sizeof(holder));
	return lock_open(&store,
	                 &(struct lock_options){.name = "a",
	                                        .holder = {holder, sizeof(holder)},
	                                        .defers_token_sync = letter % 2 == 0,
	                                        .restores_file = !avoids_ranges,
	                                        .io = io},
	                 e);
}

/* Takes the lock three times.  Returns 0 if all succeeded.  *acked is the last token issued. */
static int take_three(const struct io *io, const char *dir, uint64_t *acked, struct record_io *r)
{
	static char letter = 'a';

	for (int i = 0; i < 3; i++) {
		struct err e;
		struct lock *l = open_long(io, dir, letter, &e);
		int n = l == NULL ? -1 : lock_try_acquire(l, WAIT_FOREVER, &e);

		if (n == 1 && letter % 2 == 0 && lock_sync_token(l, &e) < 0)
			n = -1;
		letter = letter == 'z' ? 'a' : (char)(letter + 1);
		if (n == 1) {
			assert_true(l->token > *acked);
			*acked = l->token;
			if (r != NULL)
				record_io_mark(r, "%ju", (uintmax_t)*acked);
		}
		lock_close(l);
		if (n != 1)
			return -1;
	}
	return 0;
}

static void io_error_never_issues_a_token_twice(void **state)
{
	unsigned trials = 0;

	(void)state;
	for (int after = 0; after < 2; after++) {
		for (unsigned n = 1;; n++) {
			char *dir = tmp_dir_new();
			const struct io *io = fault_io_start(&io_os);
			uint64_t acked = 0;
			int r;

			fault_io_add((struct fault){
			    .call = FAULT_ANY, .nth = n, .after = after == 1, .error = EIO});
			r = take_three(io, dir, &acked, NULL);
			if (fault_io_hits() == 0) {
				assert_int_equal(r, 0);
				tmp_dir_free(dir);
				break;
			}
			trials++;
			assert_true(take_once(dir, "a") > acked);
			tmp_dir_free(dir);
		}
	}
	assert_true(trials > 10);
}

/*
 * Makes a crash image look like the original file.  A copy would get tokens above the current time,
 * which would hide a lost token.
 */
static void be_no_copy(const char *dir)
{
	char path[400];
	struct stat stat;

	snprintf(path, sizeof(path), "%s/.a.last", dir);
	(void)unlink(path);
	snprintf(path, sizeof(path), "%s/a.lock", dir);
	if (lstat(path, &stat) == 0 && stat.st_size > 2 * (off_t)SLOT_SIZE)
		assert_int_equal(truncate(path, 2 * (off_t)SLOT_SIZE), 0);
}

/* After the power loss, the next token must be greater than all tokens issued before. */
static int check_next(const struct record_image *im, void *arg, struct err *e)
{
	uint64_t acked = im->n_marks > 0 ? strtoul(im->marks[im->n_marks - 1], NULL, 10) : 0;
	struct url store = {.path = im->dir};
	struct lock *l;
	int r;

	be_no_copy(im->dir);
	l = lock_open(&store, &(struct lock_options){.name = "a", .holder = {"", 0}}, e);
	r = l == NULL ? -1 : lock_try_acquire(l, WAIT_FOREVER, e);
	(void)arg;
	if (r == 1 && l->token <= acked)
		r = err_set(e, EIO, "%ju was given out, and then %ju", (uintmax_t)acked,
		            (uintmax_t)l->token);
	lock_close(l);
	return r < 0 ? -1 : 0;
}

static void check_power_losses(enum fault_call failing, bool has_ranges)
{
	char *dir = tmp_dir_new();
	struct record_options o = RECORD_OPTIONS_DEFAULT;
	const struct io *base = fault_io_start(&io_os);
	const struct io *io;
	struct err e;
	struct record_io *r =
	    record_io_start(&(struct record_setup){.root = dir, .base = base}, &io, &e);
	uint64_t acked = 0;

	if (r == NULL)
		fail_msg("%s", e.msg);
	if (failing != FAULT_ANY)
		fault_io_add((struct fault){.call = failing, .nth = 2, .error = EIO});
	avoids_ranges = !has_ranges;
	(void)take_three(io, dir, &acked, r);
	(void)take_three(io, dir, &acked, r);
	avoids_ranges = false;
	assert_true(acked >= 3);
	if (record_io_images(r, &o, check_next, NULL, &e) < 0)
		fail_msg("%s", e.msg);
	record_io_free(r);
	tmp_dir_free(dir);
}

static void tokens_rise_across_a_power_loss(void **state)
{
	(void)state;
	check_power_losses(FAULT_ANY, false);
	check_power_losses(FAULT_ANY, true);
}

static void tokens_rise_across_a_power_loss_after_a_failed_sync(void **state)
{
	(void)state;
	check_power_losses(FAULT_FDATASYNC, false);
	check_power_losses(FAULT_FDATASYNC, true);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(lock_has_one_exclusive_or_several_shared_holders),
	    cmocka_unit_test(holder_is_listed_only_while_it_holds_the_lock),
	    cmocka_unit_test(waiter_is_listed_until_it_closes_the_lock),
	    cmocka_unit_test(forced_release_is_recorded),
	    cmocka_unit_test(wait_ends_when_the_lock_is_free_or_on_timeout),
	    cmocka_unit_test(each_name_has_its_own_file),
	    cmocka_unit_test(removed_lock_file_is_restored_with_its_holder),
	    cmocka_unit_test(copied_lock_file_issues_tokens_above_the_current_time),
	    cmocka_unit_test(old_format_file_keeps_its_token_and_gets_a_second_link),
	    cmocka_unit_test(lock_file_works_with_one_damaged_token_copy_but_not_with_two),
	    cmocka_unit_test(io_error_never_issues_a_token_twice),
	    cmocka_unit_test(tokens_rise_across_a_power_loss),
	    cmocka_unit_test(tokens_rise_across_a_power_loss_after_a_failed_sync),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
