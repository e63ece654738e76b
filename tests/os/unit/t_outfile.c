#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/access/untrusted.h"
#include "os/outfile.h"
#include "place.h"

/* The tests use relative paths, so the temporary directory becomes the working directory. */
static int enter_place(void **state)
{
	int r = place_open(state);

	return r == 0 ? fchdir(place_dir(state)) : r;
}

static void put_text(const char *path, const char *text)
{
	struct err e;

	if (outfile_put(path, span_str(text), 0640, &e) < 0)
		fail_msg("%s", e.msg);
}

static void holds(const char *path, const char *want)
{
	struct buf b = {0};
	struct err e;

	assert_int_equal(file_read(AT_FDCWD, path, 100, &b, &e), 0);
	assert_int_equal(b.len, strlen(want));
	assert_memory_equal(b.data, want, b.len);
	buf_done(&b);
}

static mode_t type_of(const char *path)
{
	struct stat st;

	assert_int_equal(lstat(path, &st), 0);
	return st.st_mode & S_IFMT;
}

static void refused(const char *path, int code)
{
	struct err e;

	assert_int_equal(outfile_put(path, span_str("x"), 0600, &e), -1);
	assert_int_equal(e.code, code);
}

static void a_file_is_replaced_when_all_is_written(void **state)
{
	struct outfile f;
	struct stat st;
	struct err e;

	(void)state;
	put_text("f", "old");
	assert_int_equal(stat("f", &st), 0);
	assert_int_equal(st.st_mode & 07777, 0640);
	assert_int_equal(outfile_open(&f, "f", 0600, &e), 0);
	assert_false(f.is_direct);
	assert_int_equal(outfile_write(&f, span_str("n"), &e), 0);
	holds("f", "old");
	assert_int_equal(outfile_write(&f, span_str("ew"), &e), 0);
	assert_int_equal(outfile_publish_synced(&f, &e), 0);
	holds("f", "new");
	assert_int_equal(outfile_open(&f, "f", 0600, &e), 0);
	assert_int_equal(outfile_write(&f, span_str("x"), &e), 0);
	outfile_abandon(&f);
	holds("f", "new");
	assert_int_equal(access(f.temp, F_OK), -1);
}

static void symlink_is_kept_and_its_target_is_replaced(void **state)
{
	(void)state;
	assert_int_equal(mkdir("nas", 0700), 0);
	assert_int_equal(mkdir("way", 0700), 0);
	put_text("nas/kv", "old");
	assert_int_equal(symlink("../nas/kv", "way/second"), 0);
	assert_int_equal(symlink("way/second", "first"), 0);
	put_text("first", "new");
	assert_int_equal(type_of("first"), S_IFLNK);
	assert_int_equal(type_of("way/second"), S_IFLNK);
	holds("nas/kv", "new");
	/* The target of a link may not be there yet. */
	assert_int_equal(symlink("nas/fresh", "to-fresh"), 0);
	put_text("to-fresh", "made");
	assert_int_equal(type_of("to-fresh"), S_IFLNK);
	holds("nas/fresh", "made");
	assert_int_equal(symlink("round", "round"), 0);
	refused("round", ELOOP);
	assert_int_equal(symlink("none/file", "to-none"), 0);
	refused("to-none", ENOENT);
}

static void a_pipe_or_device_is_written_in_place_and_not_replaced(void **state)
{
	char got[8] = "";
	char path[32];
	int ends[2];
	int fd;

	(void)state;
	assert_int_equal(mkfifo("fifo", 0600), 0);
	fd = open("fifo", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	put_text("fifo", "text");
	assert_int_equal(read(fd, got, sizeof(got)), 4);
	assert_memory_equal(got, "text", 4);
	assert_int_equal(type_of("fifo"), S_IFIFO);
	close(fd);
	assert_int_equal(symlink("/dev/null", "null"), 0);
	put_text("null", "text");
	assert_int_equal(type_of("null"), S_IFLNK);
	assert_int_equal(type_of("/dev/null"), S_IFCHR);
	/* A shell passes such a path for >(...). */
	assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
	snprintf(path, sizeof(path), "/dev/fd/%d", ends[1]);
	put_text(path, "more");
	assert_int_equal(read(ends[0], got, sizeof(got)), 4);
	assert_memory_equal(got, "more", 4);
	close(ends[0]);
	close(ends[1]);
}

static void file_named_by_an_open_descriptor_is_appended_to(void **state)
{
	char path[32];
	int fd = open("out", O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	(void)state;
	assert_int_equal(write(fd, "one ", 4), 4);
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	put_text(path, "two");
	holds("out", "one two");
	close(fd);
}

static void directory_or_missing_parent_is_rejected(void **state)
{
	(void)state;
	assert_int_equal(mkdir("d", 0700), 0);
	refused("d", EISDIR);
	refused("d/", EISDIR);
	refused(".", EISDIR);
	refused("", EISDIR);
	refused("none/f", ENOENT);
}

static void untrusted_check_accepts_only_a_regular_or_missing_file(void **state)
{
	struct err e;

	(void)state;
	put_text("f", "x");
	assert_int_equal(untrusted_check(AT_FDCWD, "f", &e), 0);
	assert_int_equal(untrusted_check(AT_FDCWD, "free", &e), 0);
	assert_int_equal(symlink("f", "link"), 0);
	assert_int_equal(untrusted_check(AT_FDCWD, "link", &e), -1);
	assert_int_equal(e.code, EOPNOTSUPP);
	assert_int_equal(mkfifo("fifo", 0600), 0);
	assert_int_equal(untrusted_check(AT_FDCWD, "fifo", &e), -1);
	assert_int_equal(e.code, EOPNOTSUPP);
}

static void output_waits_for_the_reader_of_a_non_blocking_pipe(void **state)
{
	static char data[1 << 20];
	struct outfile f = {.is_direct = true};
	struct err e;
	int ends[2];
	pid_t reader;

	(void)state;
	assert_int_equal(pipe(ends), 0);
	reader = fork();
	if (reader == 0) {
		close(ends[1]);
		while (read(ends[0], data, 64) > 0)
			;
		_exit(0);
	}
	close(ends[0]);
	f.fd = ends[1];
	assert_int_equal(fcntl(f.fd, F_SETFL, O_NONBLOCK), 0);
	assert_int_equal(outfile_write(&f, (struct span){data, sizeof(data)}, &e), 0);
	close(f.fd);
	assert_int_equal(waitpid(reader, NULL, 0), reader);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, enter_place, place_close)

int main(void)
{
	const struct CMUnitTest tests[] = {
	    TEST(a_file_is_replaced_when_all_is_written),
	    TEST(symlink_is_kept_and_its_target_is_replaced),
	    TEST(a_pipe_or_device_is_written_in_place_and_not_replaced),
	    TEST(file_named_by_an_open_descriptor_is_appended_to),
	    TEST(output_waits_for_the_reader_of_a_non_blocking_pipe),
	    TEST(directory_or_missing_parent_is_rejected),
	    TEST(untrusted_check_accepts_only_a_regular_or_missing_file),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
