/* tar: packs and unpacks the outputs with tar(1), and with zstd(1) or else gzip(1). */
#include <errno.h>
#include <unistd.h>

#include "command.h"
#include "os/clock.h"
#include "os/fast_hash.h"
#include "os/file.h"
#include "os/proc/proc.h"
#include "os/wait.h"
#include "outputs.h"

#define PIPE_SIZE    (1 << 20)
#define READ_SIZE    65536
#define ZSTD_MAGIC   "\x28\xb5\x2f\xfd"
#define LOCK_FD      3
#define TAR_OPTIONS  "TAR_OPTIONS=--blocking-factor=128"
/* BusyBox ends the names of -T at a NUL without an option. */
#define PACK_OPTIONS TAR_OPTIONS " --null"
/* The default format drops fractions of a second, but this format needs 1 KiB more per file. */
#define PAX_OPTIONS  PACK_OPTIONS " --format=posix --pax-option=delete=atime,delete=ctime"

/* Two programs, of which the first writes to the second. */
struct tar_pipeline {
	struct proc proc[2];
	const char *name[2];
	int link[2];
	int messages; /* A file in memory with the standard error of both programs. */
	int64_t deadline_ns;
	const char *options; /* The variable with the options for GNU tar. */
};

static int open_tar_pipeline(struct tar_pipeline *p, struct err *e)
{
	*p = (struct tar_pipeline){.link = {-1, -1},
	                           .messages = file_from_bytes("", 0, e),
	                           .deadline_ns = time_limit_end_ns(),
	                           .options = TAR_OPTIONS};
	if (p->messages < 0 || proc_pipe(p->link, e) < 0)
		return -1;
	wait_enlarge_pipe(p->link[1], PIPE_SIZE);
	return 0;
}

static void close_tar_pipeline(struct tar_pipeline *p)
{
	for (size_t i = 0; i < 2; i++) {
		proc_done(&p->proc[i]);
		file_close_and_clear(&p->link[i]);
	}
	file_close_and_clear(&p->messages);
}

/*
 * `outer` is the input of the first program, or the output of the second.  It and `lock` may be -1.
 */
static int start_pipeline_program(struct tar_pipeline *p, size_t i, const char *const *argv,
                                  int outer, int lock, struct err *e)
{
	/*
	 * The user's values could change which files are stored, and where they are unpacked.  With
	 * records of 64 KiB, GNU tar needs fewer system calls.  BusyBox would refuse that option as
	 * an argument, but ignores the variable.
	 */
	const char *const env[] = {p->options, "GZIP", NULL};
	struct proc_fd fds[4] = {{p->link[1 - i], i == 0 ? STDOUT_FILENO : STDIN_FILENO},
	                         {p->messages, STDERR_FILENO}};
	struct proc_spec spec = {
	    .argv = (char *const *)(uintptr_t)argv, .fds = fds, .fd_count = 2, .env = env};

	if (outer >= 0)
		fds[spec.fd_count++] =
		    (struct proc_fd){outer, i == 0 ? STDIN_FILENO : STDOUT_FILENO};
	if (lock >= 0)
		fds[spec.fd_count++] = (struct proc_fd){lock, LOCK_FD};
	p->name[i] = argv[0];
	if (proc_start(&p->proc[i], &spec, e) < 0)
		return -1;
	file_close_and_clear(&p->link[1 - i]);
	return 0;
}

static int fail_at_deadline(struct err *e)
{
	return err_set(e, ETIMEDOUT, "the time in DEADLINE has passed");
}

static int fail_with_program_message(const struct tar_pipeline *p, size_t i, struct err *e)
{
	char text[ERR_MSG_MAX / 2];
	const ssize_t len = pread(p->messages, text, sizeof(text), 0);
	struct span line;

	if (span_next_line(&(struct span){text, len > 0 ? (size_t)len : 0}, &line))
		return err_set(e, EIO, "%.*s", (int)line.len, line.p);
	return err_set(e, EIO, "'%s' has failed with exit status %d", p->name[i], p->proc[i].code);
}

static int await_tar_pipeline(struct tar_pipeline *p, const struct sig *sig, struct err *e)
{
	for (size_t i = 2; i-- > 0;) {
		struct pollfd fds[] = {{.fd = p->proc[i].pidfd, .events = POLLIN},
		                       {.fd = sig != NULL ? sig->fd : -1, .events = POLLIN}};
		const int n = wait_ready(fds, 2, p->deadline_ns, e);

		if (n <= 0)
			return n < 0 ? -1 : fail_at_deadline(e);
		if (fds[1].revents != 0)
			return err_set(e, EINTR, "a signal has arrived");
		if (proc_wait(&p->proc[i], NULL, WAIT_FOREVER, e) < 0)
			return -1;
		/* tar may exit at the end of the archive, without reading the padding after it. */
		if (p->proc[i].code != 0 && (sig == NULL || i == 1 || p->proc[i].signal != SIGPIPE))
			return fail_with_program_message(p, i, e);
	}
	return 0;
}

/* ---- Packing. */

static int collect_archive(const struct tar_pipeline *p, int from, struct cache *lease,
                           struct cache_archive *ret, struct hash_blake2b *hash, struct err *e)
{
	char data[READ_SIZE];
	ssize_t n;

	for (;;) {
		int64_t until_ns = p->deadline_ns;

		renew_lease_if_due(lease);
		if (lease->renew_at_ns - clock_boot_ns() < until_ns - clock_mono_ns() &&
		    lease->renew_at_ns != INT64_MAX)
			until_ns = clock_mono_ns() + lease->renew_at_ns - clock_boot_ns();
		if (clock_mono_ns() >= p->deadline_ns)
			return fail_at_deadline(e);
		n = wait_readable(from, until_ns, e);
		if (n == 0)
			continue;
		n = n < 0 ? -1 : wait_read(from, data, sizeof(data));
		if (n <= 0)
			return n < 0 ? err_sys(e, "read the archive") : 0;
		if (ret->size + (uint64_t)n > CACHE_ARCHIVE_MAX)
			return err_set(e, EMSGSIZE, "the compressed files have more than 5 GB");
		if (cache_archive_add(ret, (struct span){data, (size_t)n}, e) < 0)
			return -1;
		fast_hash_enable_for(ret->size);
		hash_blake2b_update(hash, data, (size_t)n);
	}
}

/* With threads, zstd needs more than 50 MB. */
static int start_compressor(struct tar_pipeline *p, int to, struct err *e)
{
	if (start_pipeline_program(p, 1, (const char *[]){"zstd", "-q", "--single-thread", NULL},
	                           to, -1, e) == 0)
		return 0;
	return e->code != PROC_NOT_FOUND
	           ? -1
	           : start_pipeline_program(p, 1, (const char *[]){"gzip", "-1", NULL}, to, -1, e);
}

/* A list of names is used only if it is needed, because some builds of BusyBox lack -T. */
static int start_archiver(struct tar_pipeline *p, const struct output_list *list,
                          const struct output_changes *changes, struct err *e)
{
	const char *tar[7 + OUTPUTS_MAX] = {"tar", "-c", "-f", "-", "--no-recursion"};
	struct stat st;
	int names = -1, r;

	if (changes->stored.len == 0) {
		/* tar refuses to create an empty archive, and a restore ignores this entry. */
		tar[5] = ".";
	} else if (changes->has_kept_file) {
		tar[5] = "-T-";
		names = file_from_bytes(changes->stored.data, changes->stored.len, e);
		if (names < 0)
			return -1;
	} else {
		for (size_t i = 0, count = 4; i < list->count; i++)
			if (lstat(list->path[i], &st) == 0)
				tar[count++] = list->path[i];
	}
	p->options = list->keeps_times ? PAX_OPTIONS : PACK_OPTIONS;
	r = start_pipeline_program(p, 0, tar, names, -1, e);
	file_close(&io_os, names);
	return r;
}

int outputs_pack(const struct output_list *list, const struct output_changes *changes,
                 struct cache *lease, struct packed_outputs *ret, struct err *e)
{
	struct tar_pipeline p;
	int packed[2] = {-1, -1};
	struct hash_blake2b hash;
	int r = -1;

	hash_blake2b_init(&hash);
	if (open_tar_pipeline(&p, e) == 0 && proc_pipe(packed, e) == 0 &&
	    start_archiver(&p, list, changes, e) == 0 && start_compressor(&p, packed[1], e) == 0) {
		file_close_and_clear(&packed[1]);
		r = collect_archive(&p, packed[0], lease, &ret->archive, &hash, e) < 0
		        ? -1
		        : await_tar_pipeline(&p, NULL, e);
	}
	file_close(&io_os, packed[0]);
	file_close(&io_os, packed[1]);
	close_tar_pipeline(&p);
	if (r < 0)
		cache_archive_close(&ret->archive);
	ret->description.size = ret->archive.size;
	hash_blake2b_final(&hash, ret->description.sum);
	return r;
}

/* ---- Unpacking. */

/* The unpacked files keep their stored modes, but belong to the current user. */
int outputs_unpack(const struct cache_archive *a, const char *dir, int lock, bool keeps_times,
                   const struct sig *sig, struct err *e)
{
	const char *tar[] = {
	    "tar", "-x", "-p", "-o", "-f", "-", "-C", dir, keeps_times ? NULL : "-m", NULL};
	const char *expand[] = {"gzip", "-d", "-c", NULL};
	char magic[sizeof(ZSTD_MAGIC)] = "";
	struct tar_pipeline p;
	int r = -1;

	if (pread(a->fd, magic, strlen(ZSTD_MAGIC), (off_t)a->at) < 0 ||
	    lseek(a->fd, (off_t)a->at, SEEK_SET) < 0)
		return err_sys(e, "read the archive");
	if (strcmp(magic, ZSTD_MAGIC) == 0)
		expand[0] = "zstd";
	if (open_tar_pipeline(&p, e) == 0 &&
	    start_pipeline_program(&p, 0, expand, a->fd, -1, e) == 0 &&
	    start_pipeline_program(&p, 1, tar, -1, lock, e) == 0)
		r = await_tar_pipeline(&p, sig, e);
	close_tar_pipeline(&p);
	return r;
}
