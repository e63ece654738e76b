#include "crashes.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "os/clock.h"
#include "os/file.h"
#include "tool/tool.h"

#define CRASHES_DIR   "dlock-crashes"
#define CRASHES_MIN   3
#define RECORD_MAX    4096
#define LISTED_MAX    10
/* This is twice the interval of `shoal doctor` in the shipped cron file. */
#define QUIET_SECONDS 600

static int open_crashes_dir(bool creates)
{
	struct buf path = {0};
	struct err ignored;
	int dir = -1;

	/* That directory belongs to the service, and doctor would not look there. */
	if (tool_env("STATE_DIRECTORY") != NULL)
		return -1;
	if (tool_state_dir(CRASHES_DIR, &path, &ignored) == 0) {
		if (creates && tool_make_parents(path.data, &ignored) == 0)
			(void)io_os.mkdirat(AT_FDCWD, path.data, 0700);
		dir = file_open_dir(&io_os, AT_FDCWD, path.data, &ignored);
	}
	buf_done(&path);
	return dir;
}

void crashes_add(struct crash_series *series, const char *lock_name)
{
	const int64_t now_ns = clock_mono_ns();
	const size_t len = strlen(lock_name);
	struct err ignored;
	char file[16];
	int dir;

	series->count =
	    now_ns - series->last_ns < QUIET_SECONDS * CLOCK_NS_PER_SEC ? series->count + 1 : 1;
	series->last_ns = now_ns;
	dir = series->count >= CRASHES_MIN ? open_crashes_dir(true) : -1;
	if (dir < 0)
		return;
	snprintf(file, sizeof(file), "%08x", (unsigned)crc32c(0, lock_name, len));
	(void)file_replace_unsynced(&io_os, dir, file, lock_name, len, 0600, &ignored);
	file_close(&io_os, dir);
}

/* The clock may have been set back since the failure. */
static bool is_recent_crash(int dir, const char *file)
{
	struct stat st;

	return strstr(file, ".tmp.") == NULL && fstatat(dir, file, &st, 0) == 0 && st.st_size > 0 &&
	       llabs(clock_wall_ns() / CLOCK_NS_PER_SEC - st.st_mtim.tv_sec) < QUIET_SECONDS;
}

void crashes_list(struct buf *ret)
{
	const int dir = open_crashes_dir(false);
	struct buf files = {0};
	struct err ignored;
	size_t count = 0;

	if (dir < 0)
		return;
	(void)file_list(&io_os, dir, &files, &ignored);
	for (const char *file = NULL;
	     count < LISTED_MAX && span_next_name(buf_span(&files), &file);)
		if (is_recent_crash(dir, file) &&
		    file_read(dir, file, RECORD_MAX, ret, &ignored) == 0) {
			buf_add_char(ret, '\0');
			count++;
		}
	buf_done(&files);
	file_close(&io_os, dir);
}
