/*
 * last_output: saves the last successful output of a command, and prints it when the command is
 * refused (--else-last).
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "os/access/untrusted.h"
#include "os/outfile.h"
#include "os/wait.h"
#include "streams.h"

#define FILE_MODE 0600 /* The saved output may be confidential. */
#define CHUNK     65536

static int write_spool_to_fd(const struct spool *s, int to, struct err *e)
{
	char chunk[CHUNK];
	ssize_t n;

	for (uint64_t at = 0; (n = spool_read(s, at, chunk, sizeof(chunk), e)) > 0;
	     at += (uint64_t)n)
		if (wait_write(to, chunk, (size_t)n) < 0)
			return err_sys(e, "write");
	return (int)n;
}

/* Replaces the saved output atomically, so that the file is complete even if we are killed. */
static int replace_saved_output(const char *path, const struct relay *r, struct err *e)
{
	const struct relay_stream *out = &r->stream[RELAY_OUT];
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
	if (write_spool_to_fd(&out->kept, f.fd, e) == 0)
		return outfile_publish(&f, e);
	outfile_abandon(&f);
	return -1;
}

void save_last_output(const char *path, struct relay *r)
{
	struct err e;

	(void)relay_collect(r, NULL, wait_deadline_ms(RELAY_RESULT_LINGER_MS - RELAY_LINGER_MS));
	if (replace_saved_output(path, r, &e) < 0)
		tool_warn("the output is not saved for --else-last: %s", e.msg);
}

bool print_saved_output(struct chain *c, const struct chain_link *l, const char *path,
                        struct guard_result *ret)
{
	struct relay r = chain_new_relay(c);
	struct relay_stream *out = &r.stream[RELAY_OUT];
	struct err e;
	int fd = file_open(&io_os, AT_FDCWD, path, O_RDONLY | O_NONBLOCK, 0, &e);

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
	if (spool_from_file(&out->kept, fd, &e) < 0 || relay_open(&r, &e) < 0) {
		spool_done(&out->kept);
		err_wrap(&e, "'%s'", path);
		guard_result_set_error(ret, l->name, &e);
	} else {
		chain_flush_output(c, &r, ret);
	}
	return true;
}
