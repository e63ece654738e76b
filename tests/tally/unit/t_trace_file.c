/* trace_file: tests the order of traces, the space reserved for span ends, and safe removal. */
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

#include "os/file.h"
#include "tmp_dir.h"
#include "trace/trace_file.h"

/* Creates a trace if size is 0, and otherwise resizes an existing trace. */
static void make_trace(int dir, int number, off_t size)
{
	const struct timespec times[2] = {{.tv_sec = 1000 + number}, {.tv_sec = 1000 + number}};
	char name[TRACE_ID_LEN + 1], file[TRACE_ID_LEN + 16];
	struct err e;
	int fd;

	snprintf(name, sizeof(name), "%032d", number);
	snprintf(file, sizeof(file), "%s%s", name, TRACE_ENDING);
	if (size == 0 && trace_file_add(dir, name, span_str("{}\n"), TRACE_ADD_NEW, &e) < 0)
		fail_msg("%s", e.msg);
	fd = file_open(&io_os, dir, file, O_RDWR, 0, &e);
	assert_true(fd >= 0);
	assert_int_equal(size > 0 ? ftruncate(fd, size) : 0, 0);
	assert_int_equal(futimens(fd, times), 0);
	file_close(&io_os, fd);
}

#define FIRST "00000000000000000000000000000001"

static void traces_are_listed_oldest_first_with_sizes_in_whole_blocks(void **state)
{
	char *path = tmp_dir_new_fast();
	struct err e;
	int dir = file_open_dir(&io_os, AT_FDCWD, path, &e);
	struct trace_entry *all;
	size_t count = 0;

	(void)state;
	make_trace(dir, 2, 0);
	make_trace(dir, 1, 0);
	make_trace(dir, 2, TRACE_BLOCK + 1);
	all = trace_files_list(dir, &count, &e);
	assert_int_equal(count, 2);
	assert_string_equal(all[0].trace, FIRST);
	assert_int_equal(trace_entry_cost(&all[0]), TRACE_BLOCK);
	assert_int_equal(trace_entry_cost(&all[1]), 2 * TRACE_BLOCK);
	free(all);
	trace_file_touch(dir, FIRST);
	all = trace_files_list(dir, &count, &e);
	assert_string_equal(all[1].trace, FIRST);
	free(all);
	file_close(&io_os, dir);
	tmp_dir_free(path);
}

static void a_full_trace_file_refuses_new_spans_but_accepts_ends_up_to_a_hard_limit(void **state)
{
	char *path = tmp_dir_new_fast();
	const struct span line = span_str("{}\n");
	struct err e;
	int dir = file_open_dir(&io_os, AT_FDCWD, path, &e);

	(void)state;
	make_trace(dir, 1, 0);
	make_trace(dir, 1, TRACE_FILE_MAX + 1);
	assert_int_equal(trace_file_add(dir, FIRST, line, TRACE_ADD_NEW, &e), -1);
	assert_int_equal(e.code, EFBIG);
	assert_int_equal(trace_file_add(dir, FIRST, line, TRACE_ADD_END, &e), TRACE_FILE_MAX + 1);
	make_trace(dir, 1, TRACE_FILE_READ_MAX - 3);
	assert_int_equal(trace_file_add(dir, FIRST, line, TRACE_ADD_END, &e), -1);
	file_close(&io_os, dir);
	tmp_dir_free(path);
}

static void a_trace_file_is_not_removed_if_it_has_grown_past_the_given_size(void **state)
{
	char *path = tmp_dir_new_fast();
	struct err e;
	int dir = file_open_dir(&io_os, AT_FDCWD, path, &e);

	(void)state;
	make_trace(dir, 1, 0);
	make_trace(dir, 1, 0);
	assert_false(trace_file_remove(dir, FIRST, 3));
	assert_true(trace_exists(dir, FIRST));
	assert_true(trace_file_remove(dir, FIRST, 6));
	assert_false(trace_exists(dir, FIRST));
	file_close(&io_os, dir);
	tmp_dir_free(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(traces_are_listed_oldest_first_with_sizes_in_whole_blocks),
	    cmocka_unit_test(
		a_full_trace_file_refuses_new_spans_but_accepts_ends_up_to_a_hard_limit),
	    cmocka_unit_test(a_trace_file_is_not_removed_if_it_has_grown_past_the_given_size),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
