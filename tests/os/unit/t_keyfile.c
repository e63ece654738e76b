#include "os/access/keyfile.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/file.h"
#include "tmp_dir.h"

#define HEX_REST "0102030405060708090a0b0c0d0e0ff0e0d0c0b0a09080706050403020100f"
#define HEX      "00" HEX_REST

static char *dir;
static char path[4096];

static int open_place(void **state)
{
	(void)state;
	dir = tmp_dir_new();
	return snprintf(path, sizeof(path), "%s/key", dir) < (int)sizeof(path) ? 0 : -1;
}

static int close_place(void **state)
{
	(void)state;
	tmp_dir_free(dir);
	return 0;
}

static int read_one(const char *text, mode_t mode, unsigned char key[CRYPT_KEY_LEN], struct err *e)
{
	int fd;

	(void)unlink(path);
	fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	assert_true(fd >= 0);
	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	assert_int_equal(fchmod(fd, mode), 0);
	close(fd);
	return keyfile_read(path, key, NULL, e);
}

static void a_hex_key_in_a_private_file_is_decoded(void **state)
{
	unsigned char key[CRYPT_KEY_LEN];
	struct err e;

	(void)state;
	assert_int_equal(read_one(HEX "\n", 0600, key, &e), 0);
	assert_memory_equal(key, "\x00\x01\x02\x03", 4);
	assert_memory_equal(key + 28, "\x30\x20\x10\x0f", 4);
	assert_int_equal(read_one(HEX "\n", 0400, key, &e), 0);
}

static void key_may_have_whitespace_crlf_a_bom_or_upper_case(void **state)
{
	static const char *const good[] = {
	    HEX,
	    HEX "\r\n\r\n",
	    "\xef\xbb\xbf" HEX "\n",
	    "\n " HEX " \n" HEX,
	    "000102030405060708090A0B0C0D0E0FF0E0D0C0B0A09080706050403020100F\n",
	};
	unsigned char key[CRYPT_KEY_LEN];
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		memset(key, 'k', sizeof(key));
		assert_int_equal(read_one(good[i], 0600, key, &e), 0);
		assert_memory_equal(key, "\x00\x01\x02\x03", 4);
		assert_memory_equal(key + 28, "\x30\x20\x10\x0f", 4);
	}
}

static void second_key_is_optional_and_defaults_to_the_first(void **state)
{
	static const char two[] = HEX "\nf0" HEX_REST "\n";
	unsigned char key[CRYPT_KEY_LEN];
	unsigned char other[CRYPT_KEY_LEN];
	struct err e;

	(void)state;
	assert_int_equal(read_one(two, 0600, key, &e), 0);
	assert_int_equal(keyfile_read(path, key, other, &e), 0);
	assert_memory_equal(key, "\x00\x01\x02\x03", 4);
	assert_memory_equal(other, "\xf0\x01\x02\x03", 4);
	assert_int_equal(read_one(HEX "\n", 0600, key, &e), 0);
	assert_int_equal(keyfile_read(path, key, other, &e), 0);
	assert_memory_equal(key, other, sizeof(other));
}

static void a_file_that_others_can_read_is_refused(void **state)
{
	static const mode_t bad[] = {0650, 0604, 0644, 0660, 0601, 0620};
	unsigned char key[CRYPT_KEY_LEN];
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_int_equal(read_one(HEX "\n", bad[i], key, &e), -1);
		assert_int_equal(e.code, EPERM);
	}
	assert_int_equal(read_one(HEX "\n", 0644, key, &e), -1);
	assert_non_null(strstr(e.msg, "mode 0644"));
}

static void invalid_key_is_rejected_and_not_echoed(void **state)
{
	static const char *const bad[] = {
	    "",
	    "\n",
	    HEX "0\n",
	    HEX "\n" HEX "0",
	    HEX " " HEX "\n",
	    HEX "\n" HEX "\n" HEX "\n",
	    "00010203\n",
	    "0X0102030405060708090a0b0c0d0e0ff0e0d0c0b0a09080706050403020100f\n",
	    "g00102030405060708090a0b0c0d0e0ff0e0d0c0b0a09080706050403020100f\n",
	};
	unsigned char key[CRYPT_KEY_LEN];
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		memset(key, 'k', sizeof(key));
		assert_int_equal(read_one(bad[i], 0600, key, &e), -1);
		assert_int_equal(e.code, EBADMSG);
		assert_null(strstr(e.msg, "0001"));
	}
}

static void missing_file_fifo_and_directory_are_rejected(void **state)
{
	unsigned char key[CRYPT_KEY_LEN];
	struct err e;

	(void)state;
	(void)unlink(path);
	assert_int_equal(keyfile_read(path, key, NULL, &e), -1);
	assert_int_equal(e.code, ENOENT);
	/* The FIFO has no writer, and the read must not block. */
	assert_int_equal(mkfifo(path, 0600), 0);
	assert_int_equal(keyfile_read(path, key, NULL, &e), -1);
	assert_int_equal(e.code, EPERM);
	assert_int_equal(keyfile_read(dir, key, NULL, &e), -1);
	assert_int_equal(e.code, EPERM);
}

static void replacing_keys_keeps_the_symlink_and_the_mode(void **state)
{
	static const unsigned char new[CRYPT_KEY_LEN] = "a new one";
	unsigned char key[CRYPT_KEY_LEN];
	unsigned char first[CRYPT_KEY_LEN];
	unsigned char second[CRYPT_KEY_LEN];
	char link[sizeof(path) + 8];
	struct stat st;
	struct err e;

	(void)state;
	assert_int_equal(read_one(HEX "\n", 0400, key, &e), 0);
	snprintf(link, sizeof(link), "%s.link", path);
	assert_int_equal(symlink("key", link), 0);
	assert_int_equal(keyfile_replace(link, new, key, &e), 0);
	assert_int_equal(keyfile_read(path, first, second, &e), 0);
	assert_memory_equal(first, new, sizeof(new));
	assert_memory_equal(second, key, sizeof(key));
	assert_int_equal(keyfile_replace(path, new, NULL, &e), 0);
	assert_int_equal(keyfile_read(link, first, second, &e), 0);
	assert_memory_equal(second, new, sizeof(new));
	assert_int_equal(lstat(path, &st), 0);
	assert_int_equal(st.st_mode, S_IFREG | 0400);
	assert_int_equal(lstat(link, &st), 0);
	assert_true(S_ISLNK(st.st_mode));
	assert_int_equal(unlink(link), 0);
	assert_int_equal(unlink(path), 0);
	assert_int_equal(keyfile_replace(path, new, NULL, &e), -1);
	assert_int_equal(e.code, ENOENT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_hex_key_in_a_private_file_is_decoded),
	    cmocka_unit_test(key_may_have_whitespace_crlf_a_bom_or_upper_case),
	    cmocka_unit_test(second_key_is_optional_and_defaults_to_the_first),
	    cmocka_unit_test(a_file_that_others_can_read_is_refused),
	    cmocka_unit_test(invalid_key_is_rejected_and_not_echoed),
	    cmocka_unit_test(missing_file_fifo_and_directory_are_rejected),
	    cmocka_unit_test(replacing_keys_keeps_the_symlink_and_the_mode),
	};

	return cmocka_run_group_tests(tests, open_place, close_place);
}
