/* run_file: a file that is temporarily unreadable is not treated as invalid. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/clock.h"
#include "os/file.h"
#include "tmp_dir.h"
#include "vigil/run/run_file.h"

struct looks {
	struct rlimit all;
	int lack; /* run out of descriptors after the first run */
	int found, bad;
};

static void leave_run(const char *store)
{
	struct run_record r = {
	    .job = span_str("a"), .at_ns = clock_wall_ns(), .end_ns = clock_wall_ns()};
	struct run_file f;
	struct err e;
	int dir = run_dir_open(store, &e);

	assert_int_equal(run_file_create(&f, dir, &e), 0);
	assert_int_equal(run_file_end(&f, &r, (struct span){0}, &e), 0);
	run_file_close(&f);
	close(dir);
}

static int find_run(const struct run_found *found, void *arg, struct err *e)
{
	struct looks *l = arg;
	struct rlimit few = l->all;

	(void)found;
	(void)e;
	l->found++;
	few.rlim_cur = 1;
	return l->lack ? setrlimit(RLIMIT_NOFILE, &few) : 0;
}

static void find_bad(int dir, const char *name, const struct err *why, void *arg)
{
	struct looks *l = arg;

	(void)dir;
	(void)name;
	(void)why;
	l->bad++;
}

static void running_out_of_descriptors_does_not_mark_a_run_as_invalid(void **state)
{
	char *store = tmp_dir_new();
	struct looks l = {.lack = 1};
	struct err e;
	int dir, result;

	(void)state;
	leave_run(store);
	leave_run(store);
	dir = open(store, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &l.all), 0);
	result = run_files_visit_all(dir, find_run, find_bad, &l, &e);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &l.all), 0);
	assert_int_equal(result, -1);
	assert_int_equal(e.code, EMFILE);
	assert_int_equal(l.found, 1);
	l = (struct looks){.bad = l.bad};
	assert_int_equal(run_files_visit_all(dir, find_run, find_bad, &l, &e), 0);
	assert_int_equal(l.found, 2);
	assert_int_equal(l.bad, 0);
	close(dir);
	tmp_dir_free(store);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(running_out_of_descriptors_does_not_mark_a_run_as_invalid),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
