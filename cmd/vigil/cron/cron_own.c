/*
 * The first line of the cached copy holds the modification time of the spool directory.  crontab(1)
 * renames each new crontab into that directory, and cron checks the same time to decide when to
 * reload.
 */
#include "cron/cron_own.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "os/clock.h"
#include "os/file.h"
#include "os/untrusted.h"
#include "vigil/cron/crontab.h"

#define COPY_NAME "crontab.copy"
#define COPY_MARK "# copied by vigil check at version "
#define STAMP_MAX 80

static bool read_cached_crontab(int store, const char *stamp, struct buf *text)
{
	const size_t len = strlen(stamp);
	struct err ignored;

	return untrusted_read(store, COPY_NAME, CRONTAB_SIZE_MAX + STAMP_MAX, text, &ignored) ==
	           0 &&
	       text->len >= len && memcmp(text->data, stamp, len) == 0;
}

/*
 * Returns true if the existing file lacks our first line.  Such a file belongs to the user and must
 * not be overwritten.
 */
static bool is_not_our_cache_file(const struct buf *old)
{
	return old->len > 0 && (old->len < strlen(COPY_MARK) ||
	                        memcmp(old->data, COPY_MARK, strlen(COPY_MARK)) != 0);
}

static int refresh_cached_crontab(int store, const char *stamp, struct buf *text, struct err *e)
{
	const bool may_replace = !is_not_our_cache_file(text);
	struct err ignored;

	buf_clear(text);
	buf_add_str(text, stamp);
	if (sources_read_own_crontab(text, e) < 0 && e->code != ENOENT)
		return -1;
	if (buf_ok(text, e) < 0)
		return -1;
	/*
	 * Use mode 0600, because the crontab may contain passwords.  If the write fails, the next
	 * check runs crontab -l again.
	 */
	if (may_replace)
		(void)file_replace(&io_os, store, COPY_NAME, text->data, text->len, 0600, &ignored);
	return 0;
}

void cron_own_read(struct table_reader *r, int store)
{
	struct cron_table t = {0};
	char stamp[STAMP_MAX];
	struct stat st;
	struct err e;

	if (stat(CRON_SPOOL, &st) < 0)
		return;
	snprintf(stamp, sizeof(stamp), COPY_MARK "%jd.%09ld\n", (intmax_t)st.st_mtim.tv_sec,
	         st.st_mtim.tv_nsec);
	t.changed_ns = st.st_mtim.tv_sec * CLOCK_NS_PER_SEC + st.st_mtim.tv_nsec;
	if (!read_cached_crontab(store, stamp, &t.text) &&
	    refresh_cached_crontab(store, stamp, &t.text, &e) < 0) {
		r->on_error(r, "crontab", &e);
		cron_table_done(&t);
		return;
	}
	t.user = strdup(sources_own_user());
	if (t.user != NULL)
		r->on_table(r, &t);
	else
		cron_table_done(&t);
}
