#include "script/step_input.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/hash.h"
#include "os/proc/proc_fs.h"
#include "os/wait.h"
#include "script/channel.h"
#include "script/redirection.h"

/* Returns 0 at the end of the input. */
static size_t read_input_chunk(char *to, size_t size)
{
	struct err e;
	ssize_t n;

	while ((n = wait_read(STDIN_FILENO, to, size)) < 0) {
		if (errno != EAGAIN)
			tool_dief(TOOL_IOERR, "read standard input: %s", strerror(errno));
		if (wait_readable(STDIN_FILENO, WAIT_FOREVER, &e) < 0)
			tool_fail(&e);
	}
	return (size_t)n;
}

/* Returns a descriptor of the data, which belongs to the spool. */
static int spool_input(struct step_input *in)
{
	char chunk[INPUT_CHUNK];
	struct err e;
	int fd;

	for (size_t n; (n = read_input_chunk(chunk, sizeof(chunk))) > 0;)
		if (spool_add(&in->spool, (struct span){chunk, n}, &e) < 0)
			tool_dief(TOOL_IOERR, "save standard input: %s", e.msg);
	fd = spool_descriptor(&in->spool, &e);
	if (fd < 0)
		tool_dief(TOOL_IOERR, "save standard input: %s", e.msg);
	return fd;
}

static void compute_checksum(struct step_input *in)
{
	unsigned char digest[HASH_BLAKE2B_LEN];
	struct hash_blake2b hash;
	char chunk[INPUT_CHUNK];
	ssize_t n;

	hash_blake2b_init(&hash);
	for (off_t at = 0; (n = pread(in->attempts.fd, chunk, sizeof(chunk), at)) > 0; at += n)
		hash_blake2b_update(&hash, chunk, (size_t)n);
	hash_blake2b_final(&hash, digest);
	snprintf(in->checksum, sizeof(in->checksum), "%02x%02x", digest[0], digest[1]);
}

/*
 * A file is opened again if possible, so that an interrupted attempt consumes nothing, and a retry
 * does not rewind a loop that goes on meanwhile.
 */
static int open_input_copy(const struct step_input *in, int fd)
{
	int copy = -1;

	if (in->attempts.kind == INPUT_FILE)
		copy = proc_reopen(fd, O_RDONLY);
	if (copy < 0 && (copy = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)) < 0)
		tool_dief(TOOL_OSERR, "pass on standard input: %s", strerror(errno));
	return copy;
}

void step_input_open(struct step_input *in)
{
	struct attempt_input *a = &in->attempts;

	if (fstat(STDIN_FILENO, &in->st) < 0)
		tool_dief(TOOL_IOERR, "examine standard input: %s", strerror(errno));
	if (in->is_spooled || S_ISREG(in->st.st_mode) || S_ISBLK(in->st.st_mode))
		a->kind = INPUT_FILE;
	else if (S_ISFIFO(in->st.st_mode) || S_ISSOCK(in->st.st_mode))
		a->kind = INPUT_PIPE;
	a->fd = open_input_copy(in, in->is_spooled ? spool_input(in) : STDIN_FILENO);
	a->pipe_inode = in->st.st_ino;
	in->may_be_shared =
	    !in->is_spooled && channel_has_registry() && channel_is_run_input(&in->st);
	/* A loop has read from its file. */
	if (in->is_spooled || (S_ISREG(in->st.st_mode) && lseek(STDIN_FILENO, 0, SEEK_CUR) == 0))
		compute_checksum(in);
}

bool step_input_may_have_data(const struct step_input *in)
{
	return in->is_spooled ? in->spool.size > 0 : redirection_may_have_input();
}

/* A named pipe keeps its inode for a new writer. */
static bool is_rest_of_pipe(const struct step_input *in, struct saga_input_use use)
{
	struct statfs fs;

	return in->attempts.kind == INPUT_PIPE && use.pipe_inode == in->st.st_ino &&
	       fstatfs(STDIN_FILENO, &fs) == 0 &&
	       (fs.f_type == PIPEFS_MAGIC || fs.f_type == SOCKFS_MAGIC);
}

static bool is_input_missing(const struct step_input *in, const struct saga_step_def *d,
                             struct saga_input_use use)
{
	const bool is_pipe = in->attempts.kind == INPUT_PIPE;

	if (saga_input_was_read(use)) {
		if (is_rest_of_pipe(in, use))
			return true;
		/* The command is known to read, so it would wait for its writer too. */
		if (is_pipe)
			(void)wait_readable(STDIN_FILENO, WAIT_FOREVER, &(struct err){0});
		return !step_input_may_have_data(in);
	}
	/*
	 * The step may have been stopped before it could read.  A pipe that the script makes is
	 * complete even if it is empty, and on a terminal the command waits for the user.
	 */
	return d->has_input && !in->is_spooled && !step_input_may_have_data(in) &&
	       (is_pipe ? channel_is_run_input(&in->st) : !isatty(STDIN_FILENO));
}

bool step_input_begin(struct step_input *in, const struct saga_step_def *d,
                      const struct saga_step *st)
{
	struct attempt_input *a = &in->attempts;
	struct err e;

	if (st->attempts[SAGA_RUN] > 0 && is_input_missing(in, d, st->input)) {
		tool_warn(STEP_INPUT_MISSING, d->name);
		return false;
	}
	a->first_attempt = st->attempts[SAGA_RUN] + 1;
	if (a->kind == INPUT_FILE && !in->is_spooled)
		a->offset = lseek(STDIN_FILENO, 0, SEEK_CUR);
	if (a->kind == INPUT_PIPE && watched_pipe_open(&a->pipe, a->fd, &e) < 0)
		tool_fail(&e);
	return true;
}

/* Returns false if the data differs.  A run may be continued without any input. */
static bool consume_same_input(struct saga_input_use use)
{
	uint64_t left = use.has_ended ? UINT64_MAX : use.bytes, total = 0;
	char chunk[INPUT_CHUNK];
	uint32_t crc = 0;

	for (size_t n = 1; left > 0 && n > 0; left -= n, total += n) {
		n = read_input_chunk(chunk, left < INPUT_CHUNK ? (size_t)left : INPUT_CHUNK);
		crc = crc32c(crc, chunk, n);
	}
	return total == 0 || use.checksum == 0 ||
	       (total == use.bytes && input_checksum(crc) == use.checksum);
}

/*
 * The read of an empty input cannot be observed, so any data that is meant for this step or run
 * counts as new.  A pipe may also be idle, or may feed a loop whose last step has found it empty.
 * An earlier step of that loop has seen the same pipe.
 */
static bool has_new_input(const struct step_input *in, struct saga_input_use use)
{
	const struct channel_registry *run = channel_get_registry();

	if (in->attempts.kind == INPUT_FILE)
		return in->checksum[0] != '\0' && step_input_may_have_data(in);
	if (in->may_be_shared && (!use.has_ended || !run->has_own_input))
		return run->has_own_input && pipe_count_unread(STDIN_FILENO) > 0;
	return (use.has_ended ? run->loop_pipe != in->st.st_ino : redirection_has_input(NULL)) &&
	       wait_readable(STDIN_FILENO, WAIT_FOREVER, &(struct err){0}) > 0 &&
	       step_input_may_have_data(in);
}

bool step_input_replay(const struct step_input *in, struct saga_input_use use, bool was_empty)
{
	if (in->is_spooled || in->attempts.kind == INPUT_DEVICE)
		return true;
	if (saga_input_was_read(use))
		return consume_same_input(use);
	if (!was_empty)
		channel_get_registry()->loop_pipe = in->st.st_ino;
	return !was_empty || !has_new_input(in, use);
}

void step_input_close(struct step_input *in, struct saga_input_use use)
{
	struct attempt_input *a = &in->attempts;

	close(a->fd);
	if (a->first_attempt > 0 && a->kind == INPUT_PIPE)
		watched_pipe_close(&a->pipe);
	if (a->first_attempt > 0 && a->kind == INPUT_FILE && !in->is_spooled && use.bytes > 0)
		(void)lseek(STDIN_FILENO, a->offset + (off_t)use.bytes, SEEK_SET);
	spool_done(&in->spool);
}
