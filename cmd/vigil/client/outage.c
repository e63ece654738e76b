/*
 * outage: records that the server does not accept this host's reports, so that other verbs and
 * `shoal doctor` can show why alerts are delayed.
 *
 * The file STORE/server-error contains the first error, and its modification time is the start of
 * the outage.  It is only informational, so errors in using it are ignored.
 */

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/printable.h"
#include "client/send.h"
#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "tool/report/json_row.h"
#include "tool/tool.h"

#define OUTAGE_FILE "server-error"

void outage_begin(int store, const struct err *why)
{
	struct err ignored;

	if (faccessat(store, OUTAGE_FILE, F_OK, AT_SYMLINK_NOFOLLOW) < 0)
		(void)file_replace(&io_store, store, OUTAGE_FILE, why->msg, strlen(why->msg), 0600,
		                   &ignored);
}

void outage_end(int store)
{
	(void)io_store.unlinkat(store, OUTAGE_FILE);
}

static void print_outage_line(struct span error, int64_t since_ns, bool as_json)
{
	struct buf line = {0};

	if (as_json) {
		json_row_str(&line, "receiver", "server");
		json_row_time(&line, "since", since_ns);
		json_row_text(&line, "error", error);
		json_row_print(&line);
		return;
	}
	buf_add_str(&line, "the server does not accept this host's reports: ");
	printable_add(&line, error.p, error.len);
	buf_add_char(&line, '\n');
	tool_show(line.data, line.len);
	buf_done(&line);
}

bool outage_print(const char *store, bool as_json)
{
	struct buf error = {0};
	struct err ignored;
	struct stat st;
	const int dir = file_open_dir(&io_os, AT_FDCWD, store, &ignored);
	const bool exists = dir >= 0 && fstatat(dir, OUTAGE_FILE, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	                    untrusted_read(dir, OUTAGE_FILE, ERR_MSG_MAX, &error, &ignored) == 0;

	if (exists)
		print_outage_line(buf_span(&error), st.st_mtim.tv_sec * CLOCK_NS_PER_SEC, as_json);
	buf_done(&error);
	file_close(&io_os, dir);
	return exists;
}
