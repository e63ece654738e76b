/* writers: who can write to a file, judged by its owner and mode, and how that is described. */
#include <grp.h>
#include <pwd.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include <unistd.h>

#include "os/access/writers.h"

#define NO_SUCH_ID 4000000000u
#define OUR_GROUP  4000000001u

/* ---- Stubs for libc's user database, with two users: ours and another. */

static gid_t other_group = OUR_GROUP + 1;
static int next_user;

struct passwd *getpwuid(uid_t id)
{
	static char name[] = "us";
	static struct passwd us = {.pw_name = name, .pw_gid = OUR_GROUP};

	us.pw_uid = geteuid();
	return id == us.pw_uid ? &us : NULL;
}

void setpwent(void)
{
	next_user = 0;
}

void endpwent(void)
{
}

struct passwd *getpwent(void)
{
	static char name[] = "other";
	static struct passwd other = {.pw_name = name, .pw_uid = NO_SUCH_ID};

	other.pw_gid = other_group;
	next_user++;
	return next_user == 1 ? getpwuid(geteuid()) : next_user == 2 ? &other : NULL;
}

struct group *getgrgid(gid_t id)
{
	static char name[] = "us";
	static char *none[] = {NULL};
	static struct group ours = {.gr_name = name, .gr_gid = OUR_GROUP, .gr_mem = none};

	return id == OUR_GROUP ? &ours : NULL;
}

/* ---- The tests. */

static void words_are(const struct writers *w, const char *want)
{
	struct buf b = {0};

	writers_put(&b, w);
	buf_add_char(&b, '\0');
	assert_string_equal(b.data, want);
	buf_done(&b);
}

static struct stat file(uid_t user, gid_t group, mode_t mode)
{
	return (struct stat){.st_uid = user, .st_gid = group, .st_mode = mode};
}

static void files_of_our_user_or_root_have_no_other_writers(void **state)
{
	struct writers w = {0};
	struct stat ours = file(geteuid(), NO_SUCH_ID, 0755);
	struct stat root = file(0, NO_SUCH_ID, 0700);

	(void)state;
	writers_add(&w, &ours);
	writers_add(&w, &root);
	assert_int_equal(w.scope, WRITERS_US);
	words_are(&w, "nobody else");
}

static void the_most_permissive_write_access_of_several_files_is_reported(void **state)
{
	struct writers w = {0};
	struct stat user = file(NO_SUCH_ID, NO_SUCH_ID, 0700);
	struct stat group = file(geteuid(), NO_SUCH_ID, 0770);
	struct stat all = file(geteuid(), NO_SUCH_ID, 0777);

	(void)state;
	writers_add(&w, &user);
	assert_int_equal(w.scope, WRITERS_USER);
	words_are(&w, "user 4000000000");
	writers_add(&w, &group);
	writers_add(&w, &user);
	assert_int_equal(w.scope, WRITERS_GROUP);
	words_are(&w, "the group 4000000000");
	writers_add(&w, &all);
	writers_add(&w, &group);
	assert_int_equal(w.scope, WRITERS_ALL);
	words_are(&w, "everybody");
}

static void a_group_writable_file_is_private_if_we_are_the_only_group_member(void **state)
{
	struct stat st = file(geteuid(), OUR_GROUP, 0770);
	struct writers w = {0};

	(void)state;
	writers_add(&w, &st);
	assert_int_equal(w.scope, WRITERS_US);
	/* The group is the primary group of another user, who is not listed as a member. */
	other_group = OUR_GROUP;
	writers_add(&w, &st);
	assert_int_equal(w.scope, WRITERS_GROUP);
	other_group = OUR_GROUP + 1;
}

static void a_world_writable_parent_makes_a_path_writable_by_all_unless_sticky(void **state)
{
	char path[] = "/tmp/t_writers.XXXXXX/a/b";
	const size_t top = sizeof("/tmp/t_writers.XXXXXX") - 1;
	struct writers w = {0};
	struct err e;

	(void)state;
	path[top] = '\0';
	assert_non_null(mkdtemp(path));
	for (size_t end = top + 2; end <= top + 4; end += 2) {
		path[end - 2] = '/';
		path[end] = '\0';
		assert_int_equal(mkdir(path, 0700), 0);
	}
	assert_int_equal(writers_add_path(&w, path, &e), 0);
	assert_int_equal(w.scope, WRITERS_US);
	path[top + 2] = '\0';
	assert_int_equal(chmod(path, 01777), 0);
	path[top + 2] = '/';
	assert_int_equal(writers_add_path(&w, path, &e), 0);
	assert_int_equal(w.scope, WRITERS_US);
	path[top + 2] = '\0';
	assert_int_equal(writers_add_path(&w, path, &e), 0);
	assert_int_equal(w.scope, WRITERS_ALL);
	w.scope = WRITERS_US;
	assert_int_equal(chmod(path, 0777), 0);
	path[top + 2] = '/';
	assert_int_equal(writers_add_path(&w, path, &e), 0);
	assert_int_equal(w.scope, WRITERS_ALL);
	for (size_t end = top + 4; end >= top; end -= 2) {
		path[end] = '\0';
		assert_int_equal(rmdir(path), 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(files_of_our_user_or_root_have_no_other_writers),
	    cmocka_unit_test(the_most_permissive_write_access_of_several_files_is_reported),
	    cmocka_unit_test(a_group_writable_file_is_private_if_we_are_the_only_group_member),
	    cmocka_unit_test(a_world_writable_parent_makes_a_path_writable_by_all_unless_sticky),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
