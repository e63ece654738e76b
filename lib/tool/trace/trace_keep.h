/*
 * trace_keep: manages a user's trace store, for span(1) and for the tools that add spans to it.
 *
 * When a trace reaches 16 MiB, new spans are counted as lost.  The lines that end a span or record
 * what was sent may use another 16 MiB.  When the store reaches 256 MiB, counted in blocks of 4
 * KiB, the oldest traces without a running span are removed.  Measuring the store requires a stat()
 * of every file, so a writer does it only occasionally, and the store can exceed its limit in
 * between.  A trace is removed only while its file is locked, and only if the file has not grown
 * since it was read.
 */
#ifndef SHOAL_TOOL_TRACE_TRACE_KEEP_H
#define SHOAL_TOOL_TRACE_TRACE_KEEP_H

#include "trace/trace_file.h"
#include "trace/trace_log.h"

/*
 * Reads a trace, and marks the open spans of dead processes as killed.  If their end records cannot
 * be written, they appear only in *ret.  ret_text receives the contents of the file.
 */
int trace_load(int dir, const char *trace, struct trace_log *ret, struct buf *ret_text,
               struct err *e);

/* Appends lines to a trace, and occasionally prunes the store as it grows. */
int trace_store(int dir, const char *trace, const struct buf *lines, enum trace_add what,
                struct err *e);

/*
 * Removes the oldest traces until the store is within TRACE_BYTES_MAX, and counts their unsent
 * spans as lost.  A trace with a running span is never removed.
 */
void trace_prune(int dir);

/*
 * Calls trace_prune() at random.  The more files the store has, the more calls are skipped, to
 * spread the cost.
 */
void trace_prune_sometimes(int dir);

/* Counts spans as lost, for tally(1) and for the next `span send` to report.  dir may be -1. */
void trace_report_lost(int dir, size_t count);

/*
 * Returns the number of spans passed to trace_report_lost() since the last call, and resets that
 * count.
 */
uint64_t trace_reset_lost_count(int dir);

/*
 * Waits until no other process sends from this store.  Returns a descriptor that holds the lock,
 * or -1 with ETIMEDOUT or the error of opening the lock file.
 */
int trace_lock_sending(int dir, int64_t timeout_ms, struct err *e);

/*
 * Opens the trace directory of a daemon and returns its descriptor.  A systemd service uses
 * $STATE_DIRECTORY/traces unless SPAN_STORE is set; otherwise it is the same directory as for
 * tools.
 */
int trace_open_daemon_dir(struct err *e);

/*
 * Updates a metric in the store of tally(1), ignoring errors.  `tally` is that store's open
 * directory, or -1 to do nothing.
 */
void trace_update_metric(int tally, const char *name, double value, const char *about);
void trace_count_lost(int tally, size_t count);

/* The names of the metrics about spans, terminated by NULL. */
extern const char *const trace_metric_names[];

#endif
