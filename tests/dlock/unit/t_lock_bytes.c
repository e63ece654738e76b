/* lock_bytes: the bytes of a lock file that a holder locks. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "dlock/dir/file_impl.h"
#include "tmp_dir.h"

static struct lock *open_lock(const struct url *store, bool shared)
{
	const struct lock_options options = {.name = "a", .shared = shared, .holder = {"{}", 2}};
	struct err e;

	return lock_open(store, &options, &e);
}

/*
 * SLOT_BYTE serializes shared holders while they get their tokens.  An exclusive holder skips it,
 * because each unlock of that byte would wake all waiters.
 */
static void a_lock_on_the_slot_byte_blocks_shared_but_not_exclusive_callers(void **state)
{
	char *dir = tmp_dir_new();
	const struct url store = {.path = dir};
	struct lock *exclusive = open_lock(&store, false);
	struct lock *shared = open_lock(&store, true);
	char path[400];
	struct err e;
	int fd;

	(void)state;
	assert_int_equal(dir_lock_open_or_create((struct dir_lock *)shared, &e), 0);
	snprintf(path, sizeof(path), "%s/a.lock", dir);
	fd = open(path, O_RDWR | O_CLOEXEC);
	assert_int_equal(file_try_lock(fd, SLOT_BYTE, FILE_LOCK_EXCLUSIVE, &e), 1);
	assert_int_equal(lock_try_acquire(shared, 0, &e), 0);
	assert_int_equal(lock_try_acquire(exclusive, 0, &e), 1);
	close(fd);
	lock_close(exclusive);
	lock_close(shared);
	tmp_dir_free(dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_lock_on_the_slot_byte_blocks_shared_but_not_exclusive_callers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
