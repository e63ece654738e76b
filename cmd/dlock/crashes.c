#include "crashes.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "daemon/daemon.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/coproc.h"
#include "os/wait.h"
#include "tool/tool.h"

#define CRASHES_DIR   "dlock-crashes"
#define CRASHES_MIN   3
#define RECORD_MAX    4096
#define LISTED_MAX    10
/* This is twice the interval of `shoal doctor` in the shipped cron file. */
#define QUIET_SECONDS 600

#define STATUS_PREFIX        "Failing repeatedly, most recently at "
/* A unit whose state has lasted this long has left systemd's restart loop. */
#define SETTLED_US           10000000
#define SYSTEMCTL_TIMEOUT_MS 3000
#define SYSTEMCTL_OUTPUT_MAX ((size_t)1024 * 1024)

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

static void write_crash_file(const char *lock_name)
{
	const size_t len = strlen(lock_name);
	const int dir = open_crashes_dir(true);
	struct err ignored;
	char file[16];

	if (dir < 0)
		return;
	snprintf(file, sizeof(file), "%08x", (unsigned)crc32c(0, lock_name, len));
	(void)file_replace_unsynced(&io_os, dir, file, lock_name, len, 0600, &ignored);
	file_close(&io_os, dir);
}

static void publish_crash_status(void)
{
	char state[sizeof("STATUS=" STATUS_PREFIX) + TEXT_TIME_LEN] = "STATUS=" STATUS_PREFIX;

	text_put_time(state + strlen(state), clock_wall_ns());
	daemon_notify(tool_env("NOTIFY_SOCKET"), state);
}

void crashes_add(struct crash_series *series, const struct dlock_job *job)
{
	const int64_t now_ns = clock_mono_ns();
	const char *unit = tool_env("DLOCK_UNIT");

	series->count =
	    now_ns - series->last_ns < QUIET_SECONDS * CLOCK_NS_PER_SEC ? series->count + 1 : 1;
	series->last_ns = now_ns;
	if (series->count < CRASHES_MIN)
		return;
	/* The names are compared because a nested dlock for another lock inherits the variable. */
	if (job->restarts_always && unit != NULL && strcmp(unit, job->names.name[0]) == 0)
		publish_crash_status();
	else
		write_crash_file(job->names.name[0]);
}

/* The clock may have been set back since the failure. */
static bool is_recent_failure(int64_t unix_s)
{
	return llabs(clock_wall_ns() / CLOCK_NS_PER_SEC - unix_s) < QUIET_SECONDS;
}

static bool is_recent_crash(int dir, const char *file)
{
	struct stat st;

	return strstr(file, ".tmp.") == NULL && fstatat(dir, file, &st, 0) == 0 && st.st_size > 0 &&
	       is_recent_failure(st.st_mtim.tv_sec);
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

/* ---- The units dlock@NAME */

/*
 * Returns the rest of the line that begins with `prefix`, or an empty span.  `lines` is the output
 * of `systemctl show`, in which an empty line ends the properties of a unit.
 */
static struct span unit_property(struct span lines, const char *prefix)
{
	for (struct span line; span_next_line(&lines, &line) && line.len > 0;)
		if (span_has_prefix(line, span_str(prefix)))
			return (struct span){line.p + strlen(prefix), line.len - strlen(prefix)};
	return span_str("");
}

static int64_t unit_number(struct span unit, const char *prefix)
{
	const struct span text = unit_property(unit, prefix);
	struct err ignored;
	uint64_t n;

	return text_get_u64(text.p, text.len, 0, INT64_MAX, &n, &ignored) == 0 ? (int64_t)n : 0;
}

static bool is_unit_failing(struct span unit)
{
	const struct span state = unit_property(unit, "ActiveState=");
	const struct span time = unit_property(unit, "StatusText=" STATUS_PREFIX);
	const int64_t changed_us = unit_number(unit, "StateChangeTimestampMonotonic=");
	struct err ignored;
	int64_t failed_ns;

	/*
	 * A deliberate stop also leaves a unit failed if its command then exits with an error or is
	 * too slow.  Only in that case has the unit left the active state before dlock has exited.
	 */
	if (span_is(state, span_str("failed")))
		return unit_number(unit, "ActiveExitTimestampMonotonic=") >=
		       unit_number(unit, "ExecMainExitTimestampMonotonic=");
	if (span_is(state, span_str("inactive")))
		return false;
	if (unit_number(unit, "NRestarts=") >= CRASHES_MIN &&
	    clock_mono_ns() / 1000 - changed_us < SETTLED_US)
		return true;
	return text_get_time(time.p, time.len, &failed_ns, &ignored) == 0 &&
	       is_recent_failure(failed_ns / CLOCK_NS_PER_SEC);
}

static void add_failing_units(struct buf *ret, struct span lines)
{
	while (lines.len > 0) {
		const struct span id = unit_property(lines, "Id=dlock@");

		if (id.len > strlen(".service") && is_unit_failing(lines))
			buf_printf(ret, "%.*s%c", (int)(id.len - strlen(".service")), id.p, '\0');
		while (span_cut(&lines, '\n').len > 0)
			continue;
	}
}

int crashes_list_units(struct buf *ret, struct err *e)
{
	static const char properties[] =
	    "Id,ActiveState,StatusText,NRestarts,StateChangeTimestampMonotonic,"
	    "ActiveExitTimestampMonotonic,ExecMainExitTimestampMonotonic";
	const char *argv[] = {"systemctl", "show", "dlock@*.service", "-p", properties, NULL};
	const struct coproc_spec spec = {.argv = (char **)(uintptr_t)argv, .keep_stderr = true};
	const int64_t deadline_ns = wait_deadline_ms(SYSTEMCTL_TIMEOUT_MS);
	struct coproc child = {0};
	struct span lines;
	bool is_ok;

	if (coproc_start(&child, &spec, e) < 0)
		return -1;
	is_ok =
	    coproc_wait(&child, deadline_ns, e) == COPROC_READY && child.command.proc.code == 0 &&
	    coproc_read_rest(&child, SYSTEMCTL_OUTPUT_MAX, &lines, deadline_ns, e) == COPROC_READY;
	if (is_ok)
		add_failing_units(ret, lines);
	coproc_done(&child);
	return is_ok ? 0 : err_set(e, EIO, "'systemctl show' has failed or timed out");
}
