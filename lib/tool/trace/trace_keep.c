#include "tool/trace/trace_keep.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/le.h"
#include "metrics/series_file.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/limit.h"
#include "os/lock/state_file.h"
#include "os/proc/proc_life.h"
#include "os/rand.h"
#include "os/wait.h"
#include "tool/store/state_store.h"
#include "tool/tool.h"

#define PRUNE_EACH      64 /* The store is pruned once per this many new traces, on average. */
/* A store with n times this many files is pruned n times less often. */
#define PRUNE_FILES     1000
/* The store is pruned whenever a trace grows by this many bytes. */
#define PRUNE_GROWTH    (1u << 20)
#define HIDDEN_KEEP_SEC (INT64_C(7) * 24 * 3600)

/* With a lower `ulimit -f`, writing a counter could kill the process by SIGXFSZ. */
#define COUNTERS_SIZE_MIN (UINT64_C(2) * STATE_FILE_MAX)

/* ---- Traces whose processes are gone. */

static bool is_span_process_dead(const struct trace_span *s)
{
	return proc_life_check(s->process) == PROC_HAS_ENDED;
}

static int read_log(int dir, const char *trace, struct trace_log *ret, struct buf *ret_text,
                    struct buf *ret_ends, struct err *e)
{
	trace_log_done(ret);
	buf_clear(ret_text);
	buf_clear(ret_ends);
	if (trace_file_read(dir, trace, ret_text, e) < 0 ||
	    trace_log_read(ret, buf_span(ret_text), e) < 0)
		return -1;
	return trace_log_end_killed(ret, is_span_process_dead, ret_ends, e);
}

int trace_load(int dir, const char *trace, struct trace_log *ret, struct buf *ret_text,
               struct err *e)
{
	struct buf ends = {0};
	struct err ignored;
	int r;

	*ret = (struct trace_log){0};
	r = read_log(dir, trace, ret, ret_text, &ends, e);
	/*
	 * Read again: a process may have written its end record and exited after the file was read.
	 */
	if (r == 0 && ends.len > 0)
		r = read_log(dir, trace, ret, ret_text, &ends, e);
	if (r == 0 && ends.len > 0 &&
	    trace_file_add(dir, trace, buf_span(&ends), TRACE_ADD_END, &ignored) >= 0)
		r = read_log(dir, trace, ret, ret_text, &ends, e);
	if (r < 0)
		trace_log_done(ret);
	buf_done(&ends);
	return r;
}

/* ---- The file store.state.  Its numbers are hints, so failures are ignored. */

#define STATE_NAME   "store"
#define STATE_ENDING ".state"
#define SENDING_BYTE 1 /* The state_file module locks byte 0. */

/* Offsets of the little-endian numbers in the state file. */
enum { STATE_UNREPORTED = 0, STATE_FILES = 8, STATE_SIZE = 16 };

enum state_change { STATE_GET, STATE_SET, STATE_ADD };

/*
 * Reads, sets or adds to a number in the state file, and returns its previous value.  A short file
 * is extended to its full size, so that losses can still be recorded when the disk is full.
 */
static uint64_t change_state(int dir, size_t at, enum state_change how, uint64_t value)
{
	unsigned char page[STATE_SIZE] = {0};
	struct err e;
	int fd = state_file_open(dir, STATE_NAME, STATE_ENDING, value != 0, &e);
	int size = fd >= 0 ? state_file_lock(fd, page, sizeof(page), WAIT_FOREVER, &e) : -1;
	uint64_t before = 0;

	if (size >= 0) {
		bool writes;

		before = le_get64(page + at);
		value += how == STATE_SET ? 0 : before;
		writes = (value != before || size < STATE_SIZE) &&
		         limit_file_size() >= COUNTERS_SIZE_MIN;
		le_put64(page + at, value);
		(void)state_file_unlock(fd, writes ? page : NULL, sizeof(page), &e);
	}
	file_close(&io_os, fd);
	return before;
}

uint64_t trace_reset_lost_count(int dir)
{
	return change_state(dir, STATE_UNREPORTED, STATE_SET, 0);
}

int trace_lock_sending(int dir, int64_t timeout_ms, struct err *e)
{
	int fd = state_file_open(dir, STATE_NAME, STATE_ENDING, true, e);

	if (fd < 0 || file_lock(fd, SENDING_BYTE, FILE_LOCK_EXCLUSIVE, timeout_ms, e) == 0)
		return fd;
	file_close(&io_os, fd);
	return -1;
}

/* ---- Metrics. */

const char *const trace_metric_names[] = {"spans_lost_total", "spans_oldest_unsent_seconds",
                                          "spans_sent_total", NULL};

void trace_update_metric(int dir, const char *name, double value, const char *about)
{
	const struct series_change c = {.type = strstr(name, "_total") != NULL ? METRIC_COUNTER
	                                                                       : METRIC_GAUGE,
	                                .value = value,
	                                .about = about,
	                                .now_ns = clock_wall_ns()};
	struct series_file f;
	struct err e;

	if (dir < 0 || series_file_open(&f, dir, name, true, &e) < 0)
		return;
	(void)series_file_change(&f, &c, &e);
	(void)series_file_close(&f, clock_boot_ns(), &e);
}

void trace_count_lost(int tally, size_t count)
{
	if (count > 0)
		trace_update_metric(
		    tally, "spans_lost_total", (double)count,
		    "Spans that were refused by a collector, not stored, or removed unsent.");
}

void trace_report_lost(int dir, size_t count)
{
	struct err e;
	int tally;

	if (count == 0 || limit_file_size() < COUNTERS_SIZE_MIN)
		return;
	if (dir >= 0)
		(void)change_state(dir, STATE_UNREPORTED, STATE_ADD, count);
	tally = state_store_try_dir("tally", NULL, &e);
	trace_count_lost(tally, count);
	file_close(&io_os, tally);
}

/* ---- The size of the store. */

/*
 * Returns true if the trace has an open span that may still be running.  A process in another PID
 * namespace cannot be checked, so it is presumed dead once the trace is unchanged for
 * HIDDEN_KEEP_SEC.
 */
static bool is_running(const struct trace_log *t, const struct trace_entry *entry)
{
	bool is_recent =
	    clock_wall_ns() / CLOCK_NS_PER_SEC - entry->changed.tv_sec < HIDDEN_KEEP_SEC;

	for (size_t i = 0; i < t->count; i++) {
		const struct trace_span *s = &t->spans[i];

		if (!s->is_event && s->end == TRACE_OPEN &&
		    (is_recent || proc_life_check(s->process) == PROC_LIVES))
			return true;
	}
	return false;
}

static size_t count_unsent(const struct trace_log *t)
{
	size_t count = 0;

	for (size_t i = 0; i < t->count; i++) {
		const struct trace_span *s = &t->spans[i];

		count += trace_is_finished(s) ? s->ended_at >= t->sent : !s->is_event;
	}
	return count;
}

/*
 * Removes a trace unless it is still running.  Returns true if it was removed, and then adds its
 * unsent spans to *lost.
 */
static bool evict_trace(int dir, const struct trace_entry *entry, size_t *lost)
{
	struct buf text = {0};
	struct trace_log t;
	struct err e;
	bool is_removed;

	if (trace_load(dir, entry->trace, &t, &text, &e) < 0) {
		/* No release writes a file that is too large to read; it counts as one span. */
		is_removed = e.code == EFBIG && trace_file_remove(dir, entry->trace, entry->size);
		*lost += is_removed;
	} else {
		is_removed =
		    !is_running(&t, entry) && trace_file_remove(dir, entry->trace, text.len);
		*lost += is_removed ? count_unsent(&t) : 0;
	}
	trace_log_done(&t);
	buf_done(&text);
	return is_removed;
}

void trace_prune(int dir)
{
	size_t count = 0, lost = 0;
	uint64_t bytes = 0;
	struct err e;
	struct trace_entry *all = trace_files_list(dir, &count, &e);

	if (all == NULL)
		return;
	for (size_t i = 0; i < count; i++)
		bytes += trace_entry_cost(&all[i]);
	for (size_t i = 0; i < count && bytes > TRACE_BYTES_MAX; i++)
		if (evict_trace(dir, &all[i], &lost))
			bytes -= trace_entry_cost(&all[i]);
	free(all);
	trace_report_lost(dir, lost);
	(void)change_state(dir, STATE_FILES, STATE_SET, count > PRUNE_FILES ? count : 0);
}

static bool has_one_in_n_chance(uint64_t one_in)
{
	uint64_t random = 0;
	struct err e;

	return one_in <= 1 || rand_bytes(&random, sizeof(random), &e) < 0 || random % one_in == 0;
}

void trace_prune_sometimes(int dir)
{
	uint64_t files = change_state(dir, STATE_FILES, STATE_GET, 0);
	uint64_t most = TRACE_BYTES_MAX / TRACE_BLOCK;

	if (has_one_in_n_chance((files < most ? files : most) / PRUNE_FILES))
		trace_prune(dir);
}

int trace_store(int dir, const char *trace, const struct buf *lines, enum trace_add what,
                struct err *e)
{
	int size = -1;

	if (buf_ok(lines, e) == 0)
		size = trace_file_add(dir, trace, buf_span(lines), what, e);
	if (size < 0)
		return -1;
	if (((size_t)size + lines->len) / PRUNE_GROWTH != (size_t)size / PRUNE_GROWTH)
		trace_prune(dir);
	else if (size == 0 && crc32c(0, trace, TRACE_ID_LEN) % PRUNE_EACH == 0)
		trace_prune_sometimes(dir);
	return 0;
}

int trace_open_daemon_dir(struct err *e)
{
	struct buf path = {0};
	int dir = -1;

	if (tool_env("STATE_DIRECTORY") == NULL || tool_env("SPAN_STORE") != NULL)
		return state_store_try_dir("span", NULL, e);
	if (tool_state_dir("span", &path, e) == 0) {
		path.len--; /* Remove the terminating NUL. */
		buf_add_str(&path, "/traces");
		buf_add_char(&path, '\0');
		if (buf_ok(&path, e) == 0)
			dir = state_store_try_dir("span", path.data, e);
	}
	buf_done(&path);
	return dir;
}
