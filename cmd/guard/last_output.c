/*
 * last_output: saves the last successful output of a command, and prints it when the command is
 * refused (--else-last).
 *
 * The file holds only the output.  A second file holds a digest of the command and that output, so
 * that the output of another command is never printed, even if several commands save at once.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/hash.h"
#include "os/access/untrusted.h"
#include "os/outfile.h"
#include "os/wait.h"
#include "streams.h"

#define FILE_MODE 0600 /* The saved output may be confidential. */

/* The previous digest stays valid in case we are killed before the output is replaced. */
struct saved_digests {
	char path[PATH_MAX + sizeof(".command")];
	unsigned char list[2][HASH_BLAKE2B_LEN]; /* The newest digest comes first. */
};

static void hash_call(char *const *command, struct span output, unsigned char ret[HASH_BLAKE2B_LEN])
{
	struct hash_blake2b h;

	hash_blake2b_256(output.p, output.len, ret);
	hash_blake2b_init(&h);
	hash_blake2b_update(&h, ret, HASH_BLAKE2B_LEN);
	for (; *command != NULL; command++)
		hash_blake2b_update(&h, *command, strlen(*command) + 1);
	hash_blake2b_final(&h, ret);
}

/* Returns false if there is no such file.  Digests that cannot be read match no command. */
static bool read_digests(const char *output_path, struct saved_digests *ret)
{
	struct err e;
	int fd;

	*ret = (struct saved_digests){0};
	snprintf(ret->path, sizeof(ret->path), "%s.command", output_path);
	fd = file_open(&io_os, AT_FDCWD, ret->path, O_RDONLY | O_NONBLOCK, 0, &e);
	if (fd >= 0)
		(void)file_read_at(&io_os, fd, ret->list, sizeof(ret->list), 0, &e);
	file_close(&io_os, fd);
	return fd >= 0 || e.code != ENOENT;
}

static int save_digest(const char *path, char *const *command, struct span output, struct err *e)
{
	struct saved_digests d;

	(void)read_digests(path, &d);
	memcpy(d.list[1], d.list[0], HASH_BLAKE2B_LEN);
	hash_call(command, output, d.list[0]);
	return outfile_put(d.path, (struct span){(const char *)d.list, sizeof(d.list)}, FILE_MODE,
	                   e);
}

static bool is_output_of_command(const char *path, struct spool *saved, char *const *command)
{
	unsigned char digest[HASH_BLAKE2B_LEN];
	struct saved_digests d;
	struct span output;
	struct err ignored;

	/* An output without digests is an initial fallback, which the user has provided. */
	if (!read_digests(path, &d))
		return true;
	if (spool_view(saved, &output, &ignored) < 0)
		return false;
	hash_call(command, output, digest);
	return memcmp(digest, d.list[0], sizeof(digest)) == 0 ||
	       memcmp(digest, d.list[1], sizeof(digest)) == 0;
}

/* Replaces the saved output atomically, so that the file is complete even if we are killed. */
static int replace_saved_output(const char *path, char *const *command, struct relay *r,
                                struct err *e)
{
	struct relay_stream *out = &r->stream[RELAY_OUT];
	struct span output;
	struct outfile f;
	struct stat st;

	/* Opening a pipe would block until it has a reader, regardless of any deadline. */
	if (stat(path, &st) == 0 && S_ISFIFO(st.st_mode))
		return err_set(e, EINVAL, "'%s' is a pipe; give --else-last a regular file", path);
	if (r->overflow.code != 0)
		return err_set(e, r->overflow.code, "%s", r->overflow.msg);
	if (out->from >= 0)
		return err_set(
		    e, EBUSY,
		    "a process that the command has started can still write to its output");
	if (untrusted_check_path(path, -1, e) < 0 || outfile_open(&f, path, FILE_MODE, e) < 0)
		return -1;
	if (spool_view(&out->kept, &output, e) == 0 && outfile_write(&f, output, e) == 0 &&
	    (f.is_direct || save_digest(path, command, output, e) == 0))
		return outfile_publish(&f, e);
	outfile_abandon(&f);
	return -1;
}

void save_last_output(const char *path, char *const *command, struct relay *r)
{
	struct err e;

	(void)relay_collect(r, NULL, wait_deadline_ms(RELAY_RESULT_LINGER_MS - RELAY_LINGER_MS));
	if (replace_saved_output(path, command, r, &e) < 0)
		tool_warn("the output is not saved for --else-last: %s", e.msg);
}

bool print_saved_output(struct chain *c, const struct chain_link *l, const char *path,
                        struct guard_result *ret)
{
	struct relay r = chain_new_relay(c);
	struct relay_stream *out = &r.stream[RELAY_OUT];
	struct err e;
	int fd = file_open(&io_os, AT_FDCWD, path, O_RDONLY | O_NONBLOCK, 0, &e);
	int n;

	if (fd < 0) {
		if (e.code != ENOENT)
			tool_warn("%s", e.msg);
		return false;
	}
	*ret = (struct guard_result){0};
	if (untrusted_check_path(path, fd, &e) < 0) {
		file_close(&io_os, fd);
		guard_result_set_error(ret, l->name, &e);
		return true;
	}
	out->mode = RELAY_HOLD;
	n = spool_from_file(&out->kept, fd, &e);
	if (n == 0 && !is_output_of_command(path, &out->kept, c->command)) {
		spool_done(&out->kept);
		return false;
	}
	if (n < 0 || relay_open(&r, &e) < 0) {
		spool_done(&out->kept);
		err_wrap(&e, "'%s'", path);
		guard_result_set_error(ret, l->name, &e);
	} else {
		chain_flush_output(c, &r, ret);
	}
	return true;
}
