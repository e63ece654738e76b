/*
 * report: the message that a host sends to vigil serve once a minute, with its heartbeat and the
 * records of its runs.
 *
 * Pure.  The body of POST /v1/report has one JSON object per line, starting with the heartbeat:
 *
 *	{"host":"db1","time":"2026-11-23T02:05:00.000000Z","boot_ns":"86400000000000",
 *	 "boot_id":"0f...e1","complete":true,"notes":[{"name":"disk /","text":"91% full"}]}
 *	{"type":"RunEnded","id":"019...","data":{...}}
 *
 * The events come from the host's own store (vigil/store/job_store.h).  `complete` means that there
 * are no further events up to the heartbeat's time.  Without it, the heartbeat only names the host,
 * and more reports follow.  Unknown members are ignored.
 *
 * A report of vigil check also has "uid" and "source", which identifies the host's store.  The
 * server's reply has a "receipt", which the host sends with its next report.  A server that does
 * not recognize the receipt has lost records, and replies "resync":true instead.  The host then
 * sends the state of all its jobs, in reports with "resync":true.  "addresses" lets the server
 * find the host of a raftd member or ring node.  If the reply has "no_receivers":true, the host
 * sends its own alerts.  "undelivered":true adds that the server still has messages for receivers
 * that were removed.  Their texts stay on the server, because hosts have no right to read them.
 * "ping_alerts" counts the ping jobs with an unsent alert, and "ping_checksum" changes with them.
 *
 * A standby server gets a copy of each report, as POST /v1/copy.  Its own heartbeat has
 * "mutes_from", a sequence number in the primary's store.  The primary's reply has the next such
 * number, and "idle":true if no alert is pending.  Its mutes and removals follow, as event lines.
 * The heartbeat's "reported" lists the standby's own alerts; see cmd/vigild/standby.c.
 */
#ifndef SHOAL_VIGIL_PROTOCOL_REPORT_H
#define SHOAL_VIGIL_PROTOCOL_REPORT_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "vigil/run/run_record.h"
#include "vigil/table/jobs.h"

/* Once a report has this many bytes, no further event is added to it. */
#define REPORT_FILL 262144u
#define REPORT_MAX  (REPORT_FILL + RECORD_FILE_MAX + 65536u)

/* Appends the heartbeat, which is the first line of a report.  The events follow it. */
void report_put_heartbeat(struct buf *b, const struct heartbeat *hb, bool is_complete);
void report_put_event(struct buf *b, struct span type, struct span id, struct span data);

struct host_report {
	struct heartbeat heartbeat; /* Complete except for received_ns, which the caller sets. */
	bool is_complete;
	struct host_problem problems[JOBS_HOST_PROBLEMS_MAX];
	struct span rest; /* The event lines that have not been read yet. */
	size_t line;      /* Number of the line that was read last. */
};

/*
 * Parses the heartbeat at the start of a report.  The pointers in *ret point into the body and into
 * *ret itself.  Fails with EBADMSG.
 */
int report_read_heartbeat(struct span body, struct host_report *ret, struct err *e);

/*
 * Parses the next event of a report.  Returns 1 and sets *ret, which points into the body, or
 * returns 0 at the end.  Returns -1 with EBADMSG for an event that is invalid or that this host may
 * not send; the caller can then continue with the next event.
 */
int report_next_record(struct host_report *r, struct run_record *ret, struct err *e);
/* Works like report_next_record(), but accepts any record of any host. */
int report_next_event(struct host_report *r, struct run_record *ret, struct err *e);

#endif
