/*
 * report: what a host says to vigil serve each minute: what it knows of its runs, and its word.
 *
 * Pure.  The body of POST /v1/report has a JSON object on each line, the word first:
 *
 *	{"host":"db1","time":"2026-11-23T02:05:00.000000Z","boot_ns":"86400000000000",
 *	 "boot_id":"0f...e1","complete":true,"notes":[{"name":"disk /","text":"91% full"}]}
 *	{"type":"RunEnded","id":"019...","data":{...}}
 *
 * The events are those of the host's own store (vigil/job_store.h).  `complete` says that there are
 * no more up to that time; without it the word only names the host, and more reports follow.
 * Members that a version does not know are passed over.
 *
 * A report of vigil check also has "source", which identifies the store of the host, and "uid".
 * The reply to it has a "receipt", which the host sends with its next report.  A server that does
 * not recognize the receipt has lost records, and replies "resync":true instead.  The host then
 * sends the state of all its jobs, in reports with "resync":true.  Release b2da2d5 knows none of
 * these members.
 */
#ifndef SHOAL_VIGIL_REPORT_H
#define SHOAL_VIGIL_REPORT_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "vigil/jobs.h"
#include "vigil/run_record.h"

#define REPORT_FILL 262144u /* bytes from which on a report takes no further event */
#define REPORT_MAX  (REPORT_FILL + RECORD_FILE_MAX + 65536u)

/* Append the line of the word; the events follow. */
void report_put_word(struct buf *b, const struct host_word *w, bool is_complete);
void report_put_event(struct buf *b, struct span type, struct span id, struct span data);

struct host_report {
	struct host_word word; /* but for heard_ns */
	bool is_complete;
	struct host_note notes[JOBS_NOTES_MAX];
	struct span rest; /* the lines of the events */
	size_t line;      /* that was read last */
};

/* Read the word; what *ret points to is in the body, and in *ret itself.  EBADMSG. */
int report_read(struct span body, struct host_report *ret, struct err *e);

/*
 * The next event: 1 and *ret, which points into the body; 0 at the end.  -1 with EBADMSG for one
 * that this host may not send; call it again for the next event.
 */
int report_next(struct host_report *r, struct run_record *ret, struct err *e);

#endif
