/*
 * setup: prepares a host so that root's check monitors the jobs of all users, without a server.
 *
 * The first line of the cron file contains a checksum of the rest.  A later setup replaces the file
 * only if that checksum is correct, so it preserves a file from the package and any edits by the
 * administrator.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/text_file.h"
#include "host_files.h"
#include "os/file.h"
#include "tool/out.h"
#include "vigil.h"

#define CRON_NAME "shoal"
#define CRON_FILE HOST_CRON_DIR "/" CRON_NAME
#define MARK      "# Written by vigil setup, which updates this file until you edit it (%08x).\n"
#define MARK_LEN  (sizeof(MARK) - sizeof("%08x") + 8)

enum { SETUP_ROOT = OPT_LONG + 70, SETUP_NO_CRON };

const struct opt setup_options[] = {
    {SETUP_ROOT, "root", "DIR", "dir", "set up the system image in DIR"},
    {SETUP_NO_CRON, "no-cron", NULL, NULL, "only open the store to all users"},
    {0},
};

/* ---- The text of the cron file. */

static bool path_list_has_dir(const char *list, struct span dir)
{
	for (struct span rest = {list, strcspn(list, "\n")}; rest.len > 0;)
		if (span_is(span_cut(&rest, ':'), dir))
			return true;
	return false;
}

static void put_shipped_cron_lines(struct buf *b, const char *root)
{
	const char *list = strstr(shipped_cron, "\nPATH=") + strlen("\nPATH=");
	struct buf tool = {0};
	struct span dir;
	struct err e;

	if (host_vigil_path(root, &tool, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	if (strpbrk(tool.data, ":\n") != NULL)
		tool_dief(TOOL_CONFIG,
		          "PATH cannot name the directory of '%s': install shoal in a "
		          "directory without ':'",
		          tool.data);
	dir = (struct span){tool.data, (size_t)(strrchr(tool.data, '/') - tool.data)};
	buf_add(b, shipped_cron, (size_t)(list - shipped_cron));
	if (!path_list_has_dir(list, dir))
		buf_printf(b, "%.*s:", (int)dir.len, dir.p);
	buf_add_str(b, list);
	buf_done(&tool);
}

static void format_checksum_line(char to[MARK_LEN + 1], const struct buf *file)
{
	snprintf(to, MARK_LEN + 1, MARK,
	         (unsigned)crc32c(0, file->data + MARK_LEN, file->len - MARK_LEN));
}

static void put_cron_file(struct buf *b, const char *root)
{
	char mark[MARK_LEN + 1] = {0};

	buf_add(b, mark, MARK_LEN);
	put_shipped_cron_lines(b, root);
	out_check_memory(b);
	format_checksum_line(mark, b);
	memcpy(b->data, mark, MARK_LEN);
}

static bool is_cron_file_unedited(const struct buf *file)
{
	char mark[MARK_LEN + 1];

	if (file->len < MARK_LEN)
		return false;
	format_checksum_line(mark, file);
	return memcmp(file->data, mark, MARK_LEN) == 0;
}

static bool has_check_line(const struct buf *file)
{
	struct span rest = {file->data, file->len}, line;
	size_t number = 0;

	while (text_file_next_line(&rest, &line, &number))
		if (line.p[0] != '#' && span_contains(line, "vigil check"))
			return true;
	return false;
}

/* ---- The verb. */

static int open_setup_cron_dir(const char *root)
{
	struct err e;
	int dir = root[0] != '\0' ? host_dir_make(root, HOST_CRON_DIR, &e)
	                          : file_open_dir(&io_os, AT_FDCWD, HOST_CRON_DIR, &e);

	if (dir < 0)
		tool_dief(TOOL_CANTCREAT,
		          "%s; install cron, or use --no-cron and run 'vigil check' each minute",
		          e.msg);
	return dir;
}

static void install_cron_file(const char *root)
{
	struct buf old = {0}, new = {0};
	int dir = open_setup_cron_dir(root);
	struct err e;
	bool exists = file_read(dir, CRON_NAME, HOST_CRON_MAX, &old, &e) == 0;

	if (!exists && e.code != ENOENT)
		tool_die(TOOL_CANTCREAT, &e);
	put_cron_file(&new, root);
	if (exists && !is_cron_file_unedited(&old)) {
		if (!has_check_line(&old))
			tool_dief(TOOL_CANTCREAT, CRON_FILE
			          " does not run 'vigil check', and setup replaces only "
			          "its own unchanged file: add that line, or move the file "
			          "away and run setup again");
		tool_warn("kept " CRON_FILE ", which already runs 'vigil check'");
	} else if (!span_is(buf_span(&old), buf_span(&new))) {
		if (file_replace(&io_os, dir, CRON_NAME, new.data, new.len, 0644, &e) < 0)
			tool_die(TOOL_CANTCREAT, &e);
		tool_warn("wrote " CRON_FILE);
	}
	file_close(&io_os, dir);
	buf_done(&old);
	buf_done(&new);
}

int run_verb_setup(struct opts *o)
{
	const char *root = "";
	bool with_cron = true;
	struct err e;

	for (int c; (c = opts_next(o)) != -1;)
		if (c == SETUP_ROOT)
			root = o->arg;
		else if (c == SETUP_NO_CRON)
			with_cron = false;
		else
			opts_bad(o, "set VIGIL_STORE in " HOST_KEY_DIR "/env instead");
	opts_need(o, 0, 0, NULL);
	if (root[0] == '\0' && geteuid() != 0)
		tool_dief(TOOL_NOPERM, "only root can run setup, which affects all users");
	if (host_store_share(root, &e) < 0)
		tool_die(e.code == EPERM ? TOOL_CONFIG : TOOL_CANTCREAT, &e);
	if (with_cron)
		install_cron_file(root);
	return TOOL_OK;
}
