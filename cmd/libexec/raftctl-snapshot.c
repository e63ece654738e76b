/*
 * raftctl-snapshot: verifies that a backup is complete and can be loaded, by the same steps as a
 * restore.
 *
 *	usage: raftctl-snapshot [--keys] FILE|-
 *
 * If the backup is invalid, it prints the reason and exits with status 65. For a FILE, it prints a
 * summary as one line of JSON.  A backup on stdin is checked as it arrives and is not kept in
 * memory.  This is a separate program so that raftctl does not have to load zlib at every start.
 *
 * With --keys it writes the backup's last fencing token as a binary uint64_t, and then the keys in
 * the format of `raftctl export`.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "os/file.h"
#include "raftd/consul/archive.h"
#include "raftd/consul/dump.h"
#include "raftd/kv/offset.h"
#include "tool/out.h"
#include "tool/tool.h"

#define READ_CHUNK ((size_t)256 << 10)

static int feed_unpacked_state(void *arg, const char *p, size_t n, struct err *e)
{
	return kv_restore_write(arg, p, n, e);
}

static void read_backup_archive(struct consul_archive_in *archive, const char *path)
{
	bool is_stdin = strcmp(path, "-") == 0;
	char *chunk = tool_alloc(1, READ_CHUNK);
	struct err e;
	int fd = is_stdin ? STDIN_FILENO : file_open(&io_os, AT_FDCWD, path, O_RDONLY, 0, &e);
	ssize_t n;

	if (fd < 0)
		tool_die(TOOL_NOINPUT, &e);
	while ((n = read(fd, chunk, READ_CHUNK)) > 0 || (n < 0 && errno == EINTR)) {
		if (n > 0 && consul_archive_feed(archive, chunk, (size_t)n, &e) < 0)
			tool_dief(e.code == ENOMEM ? TOOL_OSERR : TOOL_DATA, "'%s': %s", path,
			          e.msg);
	}
	if (n < 0)
		tool_dief(TOOL_IOERR, "'%s': %s", path, strerror(errno));
	file_close(&io_os, fd);
	free(chunk);
}

static void print_backup_summary(const struct consul_archive_meta *meta, const struct kv *kv)
{
	struct kv_stat stat;

	kv_get_stat(kv, &stat);
	tool_printf("{\"index\":\"%ju\",\"term\":\"%ju\",\"keys\":\"%ju\",\"bytes\":\"%ju\"}\n",
	            (uintmax_t)meta->index, (uintmax_t)meta->term, (uintmax_t)stat.keys,
	            (uintmax_t)meta->size);
}

/* Keys that their session would delete are left out, because they would never expire. */
static void print_backup_keys(struct kv *kv)
{
	const uint64_t token = kv_offset_to_client(kv_offset_get(kv).fence, kv_applied_index(kv));
	struct kv_session session;
	struct kv_cursor cursor;
	struct buf line = {0};

	tool_write(&token, sizeof(token));
	kv_scan(kv, span_str(""), &cursor);
	for (struct kv_entry entry; kv_cursor_next(&cursor, &entry);) {
		if (kv_session_get(kv, entry.session, &session) &&
		    session.spec.behavior == KV_DELETE_KEYS)
			continue;
		dump_put(&line, entry.key, entry.value, entry.flags);
		out_line(&line, '\n');
	}
	tool_flush();
	kv_cursor_done(&cursor);
	buf_done(&line);
}

/* Verifies the backup on stdin without keeping its keys in memory, because a store may be large. */
static int verify_stdin_backup(void)
{
	struct kv_restore *trial = kv_restore_begin_dry_run();
	struct consul_archive_in *archive = consul_archive_open(feed_unpacked_state, trial);
	struct err e;

	if (trial == NULL || archive == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	read_backup_archive(archive, "-");
	if (consul_archive_check(archive, NULL, &e) < 0 || kv_restore_check(trial, &e) < 0)
		tool_dief(e.code == ENOMEM ? TOOL_OSERR : TOOL_DATA, "%s", e.msg);
	consul_archive_free(archive);
	kv_restore_abort(trial);
	return TOOL_OK;
}

static int verify_backup_file(const char *path, bool prints_keys)
{
	struct consul_archive_meta meta = {0};
	struct consul_archive_in *archive;
	struct kv_restore *from = kv_restore_begin();
	struct kv_output out = {0};
	struct kv *kv = kv_new();
	struct err e;

	archive = consul_archive_open(feed_unpacked_state, from);
	if (from == NULL || kv == NULL || archive == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	read_backup_archive(archive, path);
	if (consul_archive_check(archive, &meta, &e) < 0 ||
	    kv_restore_commit(from, kv, &out, &e) < 0)
		tool_dief(e.code == ENOMEM ? TOOL_OSERR : TOOL_DATA, "'%s': %s", path, e.msg);
	if (prints_keys)
		print_backup_keys(kv);
	else
		print_backup_summary(&meta, kv);
	consul_archive_free(archive);
	kv_output_done(&out);
	kv_free(kv);
	return TOOL_OK;
}

int main(int argc, char **argv)
{
	tool_init("raftctl");
	if (argc == 3 && strcmp(argv[1], "--keys") == 0)
		return verify_backup_file(argv[2], true);
	if (argc != 2)
		tool_dief(TOOL_USAGE, "usage: raftctl-snapshot [--keys] FILE|-");
	return strcmp(argv[1], "-") == 0 ? verify_stdin_backup()
	                                 : verify_backup_file(argv[1], false);
}
