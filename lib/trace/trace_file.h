/*
 * trace_file: stores each trace in one file, to which many processes append lines.
 *
 * Nothing is synced.  A killed process loses nothing, and a power failure loses at most the last
 * half minute.
 */
#ifndef SHOAL_TRACE_TRACE_FILE_H
#define SHOAL_TRACE_TRACE_FILE_H

#include <stdint.h>
#include <time.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "base/trace.h"

#define TRACE_ENDING        ".trace"
#define TRACE_FILE_MAX      (16u << 20) /* a larger trace accepts no new spans or events */
/*
 * End records and "sent" marks may grow a trace to this size, which is the most that any release
 * reads.
 */
#define TRACE_FILE_READ_MAX (32u << 20)
#define TRACE_BYTES_MAX     (256u << 20) /* Maximum total size of all traces. */
#define TRACE_BLOCK         4096         /* a file counts in whole blocks of this size */

enum trace_add {
	TRACE_ADD_NEW, /* A begin record or an event.  The file is created if necessary. */
	/* An end record or a "sent" mark.  Fails with ENOENT if the file is missing. */
	TRACE_ADD_END
};

/*
 * Appends whole lines, and returns the previous size of the file.  Fails with EFBIG if the trace is
 * full.
 */
int trace_file_add(int dir, const char *trace, struct span lines, enum trace_add what,
                   struct err *e);

/* Returns true if the trace has a regular file. */
bool trace_exists(int dir, const char *trace);

/* Appends the contents of a trace's file to *ret. */
int trace_file_read(int dir, const char *trace, struct buf *ret, struct err *e);

struct trace_entry {
	char trace[TRACE_ID_LEN + 1];
	struct timespec changed;
	uint64_t size;
};

/* Returns all traces, least recently changed first, for the caller to free; NULL on failure. */
struct trace_entry *trace_files_list(int dir, size_t *ret_count, struct err *e);

/* Returns the number of bytes that a trace counts towards TRACE_BYTES_MAX. */
uint64_t trace_entry_cost(const struct trace_entry *entry);

/* Removes a trace unless its size has changed.  Returns true if it was removed. */
bool trace_file_remove(int dir, const char *trace, uint64_t size);

/* Updates the modification time of a trace, which moves it to the end of trace_files_list(). */
void trace_file_touch(int dir, const char *trace);

#endif
