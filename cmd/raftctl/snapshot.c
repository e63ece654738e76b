/*
 * snapshot: saves, restores and verifies backups of all keys.  A backup file gets its name only
 * when it is complete.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "live_keys.h"
#include "lock_drain.h"
#include "os/linux.h"
#include "os/outfile.h"
#include "os/proc/coproc.h"
#include "os/wait.h"
#include "raftctl.h"
#include "tool/control_chars.h"
#include "tool/helper.h"

#define ROUTE    "/v1/snapshot"
#define KEEP_MAX 9999
#define HELPER   "raftctl-snapshot"

#define BACKUP_MAGIC "\x1f\x8b" /* The first bytes of a gzip file. */

/*
 * `snapshot save` replaces the server's gzip header with a header whose comment names the cluster.
 * Every reader of gzip skips the comment, and raftctl can read it without loading zlib.
 */
#define GZIP_HEADER_LEN 10
#define LABEL           BACKUP_MAGIC "\x08\x10\0\0\0\0\0\x03raftd cluster "
#define LABEL_LEN       (sizeof(LABEL) - 1)
#define CLUSTER_ID_LEN  16

/*
 * Concurrent saves take turns.  The wait is limited, because flock(1) may hold the directory too.
 */
#define SAVE_LOCK_MS 2000

const struct opt snapshot_options[] = {
    {OPT_KEEP, "keep", "N", NULL, "save: keep N backups: FILE, FILE.1, ..."},
    {0},
};

/* ---- save */

/*
 * The state of `snapshot save`.  The verifier process checks the backup while it is being
 * downloaded.
 */
struct backup_save {
	struct daemon_client *st;
	const char *path;
	uint64_t keep;
	struct outfile file;
	struct coproc verifier;
	size_t header_len; /* Number of bytes of the server's gzip header that have arrived. */
	/* Error from writing to the file or the verifier.  Its code is 0 if there was none. */
	struct err e;
};

static void start_backup_verifier(struct backup_save *s)
{
	struct buf path = {0};
	char *argv[] = {NULL, (char *)(uintptr_t) "-", NULL};
	struct coproc_spec spec = {.argv = argv, .keep_stderr = true};
	struct err e;

	if (tool_helper_path(HELPER, &path, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	argv[0] = path.data;
	if (coproc_start(&s->verifier, &spec, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	buf_done(&path);
}

[[noreturn]] static void abort_backup_save(struct backup_save *s, int status, const struct err *e)
{
	outfile_abandon(&s->file);
	tool_dief(status, "%s: %s", s->path, e->msg);
}

static int write_backup_bytes(struct backup_save *s, struct span data)
{
	coproc_send(&s->verifier, data.p, data.len);
	if (coproc_flush(&s->verifier, WAIT_FOREVER, &s->e) == COPROC_FAILED)
		return -1;
	return outfile_write(&s->file, data, &s->e);
}

static int on_backup_chunk(void *ctx, struct span data)
{
	struct backup_save *s = ctx;
	const char *cluster = httpc_cluster(s->st->remote.http);

	for (; data.len > 0 && s->header_len < GZIP_HEADER_LEN; data.p++, data.len--)
		if (++s->header_len == GZIP_HEADER_LEN &&
		    (write_backup_bytes(s, (struct span){LABEL, LABEL_LEN}) < 0 ||
		     write_backup_bytes(s, (struct span){cluster, strlen(cluster) + 1}) < 0))
			return -1;
	return write_backup_bytes(s, data);
}

static void download_backup(struct backup_save *s)
{
	struct remote_request a = {.on_body_piece = on_backup_chunk, .ctx = s};
	const struct http_in *in;
	struct err e;
	int status;

	remote_request_begin(&a, "GET", ROUTE, (struct span){NULL, 0});
	status = client_try_request(s->st, &a, &in, &e);
	if (s->e.code != 0)
		abort_backup_save(s, TOOL_IOERR, &s->e);
	if (status != TOOL_OK)
		abort_backup_save(s, status, &e);
	if (http_in_status(in) != 200 || s->header_len == 0) {
		outfile_abandon(&s->file);
		die_unexpected_reply(s->st, in);
	}
	remote_request_done(&a);
}

/*
 * Returns false if the server is known not to be raftd.  Consul also serves /v1/snapshot, so this
 * tests a route that only raftd has.
 */
static bool server_may_be_raftd(struct daemon_client *st)
{
	const struct http_in *in;
	struct err e;

	return request_node_status(st, 0, &in, &e) != TOOL_OK || http_in_status(in) == 200;
}

static void finish_backup_verifier(struct backup_save *s)
{
	struct err e;

	coproc_end_input(&s->verifier);
	if (coproc_wait(&s->verifier, WAIT_FOREVER, &e) != COPROC_READY)
		abort_backup_save(s, TOOL_OSERR, &e);
	if (s->verifier.command.proc.code == TOOL_DATA && !server_may_be_raftd(s->st))
		abort_backup_save(
		    s, TOOL_CONFIG,
		    &(struct err){.msg = "the store is not a raftd server and has its own backup "
		                         "format: use 'raftctl export' and 'import' to move keys"});
	if (s->verifier.command.proc.code != TOOL_OK) {
		err_set(&e, EBADMSG, "the server sent an invalid backup: %.*s",
		        (int)s->verifier.err.len,
		        s->verifier.err.len > 0 ? s->verifier.err.data : "");
		abort_backup_save(
		    s, s->verifier.command.proc.code == TOOL_DATA ? TOOL_UNAVAILABLE : TOOL_OSERR,
		    &e);
	}
	coproc_done(&s->verifier);
}

/*
 * Returns true if the two names are links to the same file.  That means an earlier save rotated the
 * backups but was interrupted before it published the new one.
 */
static bool is_already_rotated(int dir, const char *name, const char *first)
{
	struct stat a, b;

	return fstatat(dir, name, &a, 0) == 0 && fstatat(dir, first, &b, 0) == 0 &&
	       a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

/*
 * Returns true if `name` is a regular file without the label of a backup.  An empty file counts as
 * a placeholder, such as mktemp creates, and may be overwritten.  Exits if the file is the backup
 * of another cluster, because a node that has lost its data starts a new, empty cluster.
 */
static bool is_foreign_file(struct backup_save *s, const char *name)
{
	const char *cluster = httpc_cluster(s->st->remote.http);
	char label[LABEL_LEN + CLUSTER_ID_LEN + 1] = "";
	struct stat st;
	struct err e;
	int fd;

	if (fstatat(s->file.dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(st.st_mode) ||
	    st.st_size == 0)
		return false;
	fd = file_open(&io_os, s->file.dir, name, O_RDONLY | O_NONBLOCK, 0, &e);
	if (fd < 0 || file_read_at(&io_os, fd, label, sizeof(label) - 1, 0, &e) < 0)
		abort_backup_save(s, TOOL_CANTCREAT, &e);
	file_close(&io_os, fd);
	if (memcmp(label, LABEL, LABEL_LEN) != 0)
		return true;
	if (strcmp(label + LABEL_LEN, cluster) == 0)
		return false;
	err_set(
	    &e, EXDEV,
	    "nothing was saved: '%s' is a backup of cluster %s, but the store is cluster %s; if "
	    "the store has lost its data, restore that backup; then move the old backups away",
	    name, label + LABEL_LEN, cluster);
	abort_backup_save(s, TOOL_CONFIG, &e);
}

/* Renames the file `name`, which the save is about to replace, to NAME.kept-N. */
static void keep_foreign_file(struct backup_save *s, const char *name)
{
	char aside[NAME_MAX + 64];
	struct err e;

	for (unsigned n = 1;; n++) {
		snprintf(aside, sizeof(aside), "%s.kept-%u", name, n);
		if (linux_rename_new(s->file.dir, name, s->file.dir, aside) == 0)
			break;
		if (errno != EEXIST) {
			err_sys(
			    &e,
			    "'%s' is not known as a backup of this cluster, and cannot be renamed",
			    name);
			abort_backup_save(s, TOOL_CANTCREAT, &e);
		}
	}
	tool_warn("'%s' is not known as a backup of this cluster: it is kept as '%s'", name, aside);
}

/* Checks every file that the save would replace, and renames the foreign files if `renames`. */
static void check_replaced_files(struct backup_save *s, bool renames)
{
	char name[NAME_MAX + 32];

	for (uint64_t i = 0; i == 0 || i < s->keep; i++) {
		if (i == 0)
			snprintf(name, sizeof(name), "%s", s->file.name);
		else
			snprintf(name, sizeof(name), "%s.%ju", s->file.name, (uintmax_t)i);
		if (is_foreign_file(s, name) && renames)
			keep_foreign_file(s, name);
	}
}

[[noreturn]] static void abort_backup_rotation(struct backup_save *s, const char *from,
                                               const char *to)
{
	struct err e;

	err_sys(&e, "nothing was saved: rename '%s' to '%s'", from, to);
	abort_backup_save(s, TOOL_CANTCREAT, &e);
}

/*
 * Rotates the old backups: FILE becomes FILE.1, FILE.1 becomes FILE.2, and so on.  FILE itself
 * keeps existing throughout.
 */
static void rotate_backup_files(struct backup_save *s)
{
	char from[NAME_MAX + 32], to[NAME_MAX + 32];
	const char *name = s->file.name;
	const int dir = s->file.dir;

	snprintf(to, sizeof(to), "%s.1", name);
	if (is_already_rotated(dir, name, to))
		return;
	for (uint64_t i = s->keep - 1; i > 1; i--) {
		snprintf(from, sizeof(from), "%s.%ju", name, (uintmax_t)(i - 1));
		snprintf(to, sizeof(to), "%s.%ju", name, (uintmax_t)i);
		if (io_os.renameat(dir, from, dir, to) < 0 && errno != ENOENT)
			abort_backup_rotation(s, from, to);
	}
	snprintf(to, sizeof(to), "%s.1", name);
	(void)io_os.unlinkat(dir, to);
	/*
	 * Some file systems have no hard links.  There we have to rename, so FILE is missing for a
	 * moment.
	 */
	if (io_os.linkat(dir, name, dir, to) < 0 && errno != ENOENT &&
	    io_os.renameat(dir, name, dir, to) < 0)
		abort_backup_rotation(s, name, to);
}

static void save_backup(struct daemon_client *st, const char *path, uint64_t keep)
{
	struct backup_save s = {.st = st, .path = path, .keep = keep};
	struct err e;

	if (outfile_open(&s.file, path, 0600, &e) < 0)
		tool_die(TOOL_CANTCREAT, &e);
	if (s.file.is_direct && keep > 1)
		tool_dief(TOOL_CANTCREAT, "--keep needs a regular file, but '%s' is not one", path);
	if (!s.file.is_direct && strlen(s.file.name) + 6 > NAME_MAX)
		tool_dief(TOOL_CANTCREAT, "'%s': the name is too long", path);
	start_backup_verifier(&s);
	download_backup(&s);
	finish_backup_verifier(&s);
	if (!s.file.is_direct) {
		/*
		 * The lock lasts until the exit.  Some network file systems cannot lock a
		 * directory.
		 */
		(void)file_lock(s.file.dir, FILE_FLOCK, FILE_LOCK_EXCLUSIVE, SAVE_LOCK_MS, &e);
		/* The first pass may refuse the save, and must come before any file is renamed. */
		check_replaced_files(&s, false);
		check_replaced_files(&s, true);
	}
	if (s.keep > 1)
		rotate_backup_files(&s);
	if (outfile_publish_synced(&s.file, &e) < 0)
		tool_die(TOOL_IOERR, &e);
}

/* ---- restore */

/* Timeout for probing each host, if the URL has several. */
#define PROBE_TIMEOUT_NS (3 * CLOCK_NS_PER_SEC)

/*
 * Returns true if raftd replies, or false if no server replies before the deadline.  Exits if the
 * server is not raftd.
 */
static bool probe_raftd(struct daemon_client *st, int64_t deadline_ns, struct err *e)
{
	const struct http_in *in;
	const int status = request_node_status(st, deadline_ns, &in, e);

	if (status == TOOL_UNAVAILABLE || status == TOOL_TEMPFAIL)
		return false;
	if (status != TOOL_OK)
		tool_die(status, e);
	if (http_in_status(in) != 200)
		tool_dief(TOOL_CONFIG,
		          "'%s' is not a raftd server, and a backup of raftd would destroy a "
		          "Consul server; nothing was sent",
		          httpc_host(st->remote.http));
	return true;
}

/*
 * Removes from the URL every host that is not confirmed to be raftd.  A Consul server would accept
 * an old raftd backup as its own and then never start again, so a backup must not go to an
 * unchecked host.
 */
static void keep_only_raftd_hosts(struct daemon_client *st)
{
	struct url all = st->store.url;
	size_t kept = 0;
	struct err e;

	for (size_t i = 0; i < all.hosts; i++) {
		int64_t soon = clock_mono_ns() + PROBE_TIMEOUT_NS;
		struct daemon_client one = *st;

		one.store.url.host[0] = all.host[i];
		one.store.url.hosts = 1;
		one.has_timeout = false;
		one.remote.http = client_connection(&one, 0);
		if (probe_raftd(&one, soon < st->remote.deadline_ns ? soon : st->remote.deadline_ns,
		                &e))
			st->store.url.host[kept++] = all.host[i];
		httpc_free(one.remote.http);
	}
	if (kept == 0)
		tool_die(TOOL_UNAVAILABLE, &e);
	st->store.url.hosts = kept;
	httpc_free(st->remote.http);
	st->remote.http = client_connection(st, 0);
}

static void require_raftd_hosts(struct daemon_client *st)
{
	struct err e;

	/* Wait until some host replies, for as long as --timeout allows. */
	if (!probe_raftd(st, st->remote.deadline_ns, &e))
		tool_die(TOOL_UNAVAILABLE, &e);
	if (st->store.url.hosts > 1)
		keep_only_raftd_hosts(st);
}

/*
 * Copies a pipe to a temporary file and returns that file's descriptor, so that the whole backup
 * can be verified before any of it is sent.
 */
static int spool_input(int from, const char *path)
{
	static char piece[65536];
	struct err e;
	int fd = file_open_unnamed(getenv("TMPDIR"), &e);
	off_t size = 0;
	ssize_t n;

	if (fd < 0)
		tool_die(TOOL_CANTCREAT, &e);
	while ((n = read(from, piece, sizeof(piece))) > 0 || (n < 0 && errno == EINTR)) {
		if (n > 0 && file_write_all(&io_os, fd, piece, (size_t)n, size, &e) < 0)
			tool_die(TOOL_IOERR, &e);
		size += n > 0 ? n : 0;
	}
	if (n < 0)
		tool_dief(TOOL_IOERR, "read '%s': %s", path, strerror(errno));
	close(from);
	return fd;
}

/*
 * Opens and verifies a backup, and returns the descriptor of a regular file that contains it.
 * Exits if the backup is invalid.
 */
static int open_verified_backup(const char *path, struct stat *ret)
{
	char *argv[] = {NULL, (char *)(uintptr_t) "-", NULL};
	struct err e;
	int fd = file_open(&io_os, AT_FDCWD, strcmp(path, "-") == 0 ? "/dev/stdin" : path, O_RDONLY,
	                   0, &e);

	if (fd < 0)
		tool_die(TOOL_NOINPUT, &e);
	if (fstat(fd, ret) == 0 && (S_ISFIFO(ret->st_mode) || S_ISSOCK(ret->st_mode)))
		fd = spool_input(fd, path);
	if (fstat(fd, ret) < 0 || !S_ISREG(ret->st_mode) || ret->st_size == 0)
		tool_dief(TOOL_NOINPUT, "'%s' is not a backup: it is empty or not a regular file",
		          path);
	(void)lseek(fd, 0, SEEK_SET);
	if (tool_run_helper(HELPER, argv, fd, -1) != TOOL_OK)
		tool_dief(TOOL_DATA, "'%s' failed verification: nothing was changed in the store",
		          path);
	return fd;
}

static void restore_backup(struct daemon_client *st, const char *path)
{
	struct remote_request a = {.writes = true};
	const struct http_in *in;
	struct stat stat;
	int fd = open_verified_backup(path, &stat);
	struct live_keys slots = {.items = {0}};
	struct lock_drain drain = {.st = st};
	char index[TEXT_U64_LEN];
	bool has_job_records;
	struct err e;
	int result;
	void *p;

	p = mmap(NULL, (size_t)stat.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (p == MAP_FAILED)
		tool_dief(TOOL_OSERR, "'%s': %s", path, strerror(errno));
	client_restart_timeout(st);
	require_raftd_hosts(st);
	remote_request_begin(&a, "PUT", ROUTE, (struct span){NULL, 0});
	a.body = (struct span){p, (size_t)stat.st_size};
	do {
		lock_drain_all(&drain);
		live_keys_done(&slots);
		live_keys_slots(st, &slots);
		a.field = (struct http_field){span_str("X-Raftd-Lock-Index"),
		                              {index, text_put_u64(index, drain.index)}};
		result = remote_call(&st->remote, &a, &in, &e);
	} while (result == 0 && http_in_status(in) == 409 &&
	         http_in_header(in, "X-Raftd-New-Lock").p != NULL);
	if (result < 0 || http_in_status(in) != 200) {
		const bool is_superseded = result == 0 && http_in_status(in) == 409;

		lock_drain_end(&drain);
		(void)client_check(result, &e);
		if (is_superseded)
			tool_dief(
			    TOOL_TEMPFAIL,
			    "another restore has superseded this restore, which changed nothing");
		tool_dief(TOOL_CONFIG, "'%s' does not support restoring a backup",
		          httpc_host(st->remote.http));
	}
	/*
	 * The locks are free again, so the job records must be written back before anything else.
	 */
	has_job_records = restore_job_records(st, &slots);
	lock_drain_end(&drain);
	if (!has_job_records)
		tool_dief(TOOL_UNAVAILABLE, "the keys were restored, but the records of dlock "
		                            "--once jobs are those of the backup");
	live_keys_done(&slots);
	munmap(p, (size_t)stat.st_size);
	file_close(&io_os, fd);
	remote_request_done(&a);
}

/* ---- Backups as the input of import */

bool snapshot_unpack_keys(int *fd, uint64_t *ret_last_token)
{
	char *argv[] = {NULL, (char *)(uintptr_t) "--keys", (char *)(uintptr_t) "-", NULL};
	char magic[2] = "";
	struct err e;
	int keys, status;

	if (file_read_at(&io_os, *fd, magic, sizeof(magic), 0, &e) < 0 ||
	    memcmp(magic, BACKUP_MAGIC, sizeof(magic)) != 0)
		return false;
	keys = file_open_unnamed(getenv("TMPDIR"), &e);
	if (keys < 0)
		tool_die(TOOL_CANTCREAT, &e);
	status = tool_run_helper(HELPER, argv, *fd, keys);
	if (status != TOOL_OK || lseek(keys, 0, SEEK_SET) < 0 ||
	    read(keys, ret_last_token, sizeof(*ret_last_token)) != sizeof(*ret_last_token))
		tool_dief(status == TOOL_DATA ? TOOL_DATA : TOOL_IOERR,
		          "the backup cannot be unpacked: nothing was changed in the store; if the "
		          "file is a compressed export, decompress it with zcat FILE");
	*fd = keys;
	return true;
}

/* ---- The snapshot verb */

int raftctl_snapshot(struct opts *o)
{
	struct daemon_client st = {.default_ns = 600 * CLOCK_NS_PER_SEC};
	char *argv[] = {NULL, NULL, NULL};
	const char *action, *file;
	uint64_t keep = 0;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_KEEP)
			keep = opts_u64(o, 1, KEEP_MAX);
		else
			client_option(&st, o, id);
	opts_need(o, 2, 2, o->operand_count == 0 ? "save, restore or verify" : "FILE");
	action = o->operands[0];
	file = o->operands[1];
	if (*file == '\0')
		tool_usage("the file name is empty");
	refuse_control_chars("the file name", file);
	if (keep > 0 && strcmp(action, "save") != 0)
		tool_usage("--keep applies only to save");
	argv[1] = o->operands[1];
	if (strcmp(action, "verify") == 0)
		return tool_run_helper(HELPER, argv, -1, -1);
	raftd_open(&st);
	if (strcmp(action, "save") == 0)
		save_backup(&st, file, keep);
	else
		restore_backup(&st, file);
	client_close(&st);
	return TOOL_OK;
}
