/* secret: a file is read only if other users cannot access it. */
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
#include <sys/xattr.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/count.h"
#include "base/le.h"
#include "os/access/secret.h"
#include "os/file.h"
#include "tmp_dir.h"

struct secret_place {
	char *dir;
	char path[200];
};

static void begin(struct secret_place *p, mode_t mode)
{
	struct err e;
	int dir;

	p->dir = tmp_dir_new();
	snprintf(p->path, sizeof(p->path), "%s/s", p->dir);
	dir = file_open_dir(&io_os, AT_FDCWD, p->dir, &e);
	assert_true(dir >= 0);
	assert_int_equal(file_replace(&io_os, dir, "s", "hush", 4, mode, &e), 0);
	close(dir);
}

static void expect_refused(const char *path, size_t max, int code)
{
	struct buf b = {0};
	struct err e = {0};

	assert_int_equal(secret_read(path, max, &b, &e), -1);
	assert_int_equal(e.code, code);
	assert_int_equal(b.len, 0);
	assert_null(strstr(e.msg, "hush"));
	secret_done(&b);
}

static void private_file_is_appended_to_the_buffer(void **state)
{
	struct buf b = {0};
	struct secret_place p;
	struct err e;

	(void)state;
	begin(&p, 0600);
	buf_add_str(&b, "x ");
	assert_int_equal(secret_read(p.path, 4, &b, &e), 0);
	assert_int_equal(b.len, 6);
	assert_memory_equal(b.data, "x hush", 6);
	secret_done(&b);
	assert_null(b.data);
	expect_refused(p.path, 3, EFBIG);
	tmp_dir_free(p.dir);
}

static void file_accessible_to_others_is_rejected(void **state)
{
	struct secret_place p;

	(void)state;
	begin(&p, 0644);
	expect_refused(p.path, 4, EPERM);
	assert_int_equal(chmod(p.path, 0602), 0);
	expect_refused(p.path, 4, EPERM);
	tmp_dir_free(p.dir);
}

static void directory_missing_file_and_fifo_are_rejected_without_blocking(void **state)
{
	struct secret_place p;

	(void)state;
	begin(&p, 0600);
	expect_refused(p.dir, 4, EPERM);
	assert_int_equal(unlink(p.path), 0);
	expect_refused(p.path, 4, ENOENT);
	assert_int_equal(mkfifo(p.path, 0600), 0);
	expect_refused(p.path, 4, EPERM);
	tmp_dir_free(p.dir);
}

static void systemd_credential_may_be_readable_by_others(void **state)
{
	struct buf b = {0};
	struct secret_place p;
	struct err e;

	(void)state;
	begin(&p, 0444);
	assert_int_equal(setenv("CREDENTIALS_DIRECTORY", p.dir, 1), 0);
	assert_int_equal(secret_read(p.path, 4, &b, &e), 0);
	secret_done(&b);
	assert_int_equal(chmod(p.path, 0460), 0);
	expect_refused(p.path, 4, EPERM);
	assert_int_equal(chmod(p.path, 0444), 0);
	/* A directory with a similar name is not the credentials directory. */
	p.dir[strlen(p.dir) - 1] ^= 1;
	assert_int_equal(setenv("CREDENTIALS_DIRECTORY", p.dir, 1), 0);
	p.dir[strlen(p.dir) - 1] ^= 1;
	expect_refused(p.path, 4, EPERM);
	assert_int_equal(setenv("CREDENTIALS_DIRECTORY", "/", 1), 0);
	expect_refused(p.path, 4, EPERM);
	assert_int_equal(unsetenv("CREDENTIALS_DIRECTORY"), 0);
	expect_refused(p.path, 4, EPERM);
	tmp_dir_free(p.dir);
}

#define NOBODY 65534u

/* Sets mode 0440 with an ACL that lets `user` read, and gives the group `group_rights`. */
static void let_read(const char *path, uint32_t user, unsigned group_rights)
{
	unsigned char acl[4 + 5 * 8] = {2};
	const struct {
		unsigned tag, rights;
		uint32_t id;
	} entry[] = {{1, 4, UINT32_MAX},
	             {2, 4, user},
	             {4, group_rights, UINT32_MAX},
	             {0x10, 4, UINT32_MAX},
	             {0x20, 0, UINT32_MAX}};

	for (size_t i = 0; i < 5; i++) {
		le_put16(acl + 4 + 8 * i, (uint16_t)entry[i].tag);
		le_put16(acl + 6 + 8 * i, (uint16_t)entry[i].rights);
		le_put32(acl + 8 + 8 * i, entry[i].id);
	}
	if (setxattr(path, "system.posix_acl_access", acl, sizeof(acl), 0) < 0)
		skip(); /* by design: this file system has no ACLs */
}

/* Reads the secret as a service's user, who may not be able to enter the parent directories. */
static bool is_accepted_without_root(const struct secret_place *p)
{
	const int back = open(".", O_PATH | O_CLOEXEC);
	const uid_t user = geteuid();
	struct buf b = {0};
	struct err e;
	int r;

	assert_int_equal(chmod(p->dir, 0711), 0);
	assert_int_equal(chdir(p->dir), 0);
	assert_int_equal(seteuid(user == 0 ? NOBODY : user), 0);
	r = secret_read("s", 4, &b, &e);
	secret_done(&b);
	assert_int_equal(seteuid(user), 0);
	assert_int_equal(fchdir(back), 0);
	close(back);
	assert_true(r == 0 || e.code == EPERM);
	return r == 0;
}

static void acl_that_lets_only_our_user_read_is_accepted(void **state)
{
	const uid_t user = geteuid() == 0 ? NOBODY : geteuid();
	struct secret_place p;

	(void)state;
	begin(&p, 0400);
	let_read(p.path, user, 0);
	assert_true(is_accepted_without_root(&p));
	assert_int_equal(chown(p.path, user, getegid()), 0);
	assert_true(is_accepted_without_root(&p));
	let_read(p.path, user, 4);
	assert_false(is_accepted_without_root(&p));
	let_read(p.path, NOBODY - 1, 0);
	assert_false(is_accepted_without_root(&p));
	tmp_dir_free(p.dir);
}

static void only_root_may_let_a_group_read_a_secret(void **state)
{
	static const struct {
		uid_t owner;
		mode_t mode;
		bool is_accepted;
	} cases[] = {{0, 0440, true},  {0, 0640, true},       {0, 0660, false},
	             {0, 0444, false}, {NOBODY, 0640, false}, {NOBODY - 1, 0440, false}};
	struct secret_place p;

	(void)state;
	if (geteuid() != 0)
		skip(); /* by design: only root can choose the owner of a file */
	begin(&p, 0400);
	for (size_t i = 0; i < COUNT(cases); i++) {
		assert_int_equal(chown(p.path, cases[i].owner, getegid()), 0);
		assert_int_equal(chmod(p.path, cases[i].mode), 0);
		assert_int_equal(is_accepted_without_root(&p), cases[i].is_accepted);
	}
	tmp_dir_free(p.dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(private_file_is_appended_to_the_buffer),
	    cmocka_unit_test(file_accessible_to_others_is_rejected),
	    cmocka_unit_test(directory_missing_file_and_fifo_are_rejected_without_blocking),
	    cmocka_unit_test(systemd_credential_may_be_readable_by_others),
	    cmocka_unit_test(acl_that_lets_only_our_user_read_is_accepted),
	    cmocka_unit_test(only_root_may_let_a_group_read_a_secret),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
