/*
 * send: sends this host's records to the server that it has joined.
 *
 * The events after the cursor `server` in the event store are sent in reports
 * (vigil/protocol/report.h), oldest first, and the last report completes the heartbeat.  The cursor
 * advances when the server has accepted the events.  A server that is down, slow or full therefore
 * only delays the reports.  A server that has lost records asks for the state of all jobs, and
 * receives it during the same check.
 */
#ifndef SHOAL_CMD_VIGIL_SEND_H
#define SHOAL_CMD_VIGIL_SEND_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "tool/fleet_file.h"
#include "vigil/store/job_store.h"

#define VIGIL_PORT 8520

/* Time limit for all reports of one check.  The next check starts after a minute. */
#define SEND_MS        40000
#define SEND_SILENT_NS (INT64_C(3600) * 1000000000)

struct server_link {
	const char *url;
	/*
	 * The key that all hosts share, or an access token for https://.  It is one line or empty,
	 * and is borrowed.
	 */
	struct span secret;
	/*
	 * True for both servers of a fleet, each of which announces the loss of the other.  If
	 * neither replies, this host sends its own alerts after JOBS_GONE_NS.
	 */
	bool has_peer;
	bool is_standby; /* The server gets a copy of the reports; see cmd/vigild/standby.c. */
	/* The name by which a fleet's nodes know this host, or "".  It counts as an address. */
	char own_alias[FLEET_HOST_MAX + 1];
	/*
	 * Unless it is NULL, gets the mutes of a server without receivers, as a C string with
	 * patterns for USER:JOB.  "*" covers the host itself too.
	 */
	struct buf *muted;
};

enum send_result {
	SENT_ALL,          /* The server has all records, and sends the notifications. */
	SENT_NO_RECEIVERS, /* The server has all records, but this host must notify. */
	/*
	 * Like SENT_NO_RECEIVERS, but returned once when the server has lost its last receiver with
	 * messages pending.  This host must repeat its open alerts, which may be among them.
	 */
	SENT_UNDELIVERED,
	/* Like SENT_NO_RECEIVERS, but returned once when the unsent alerts of ping jobs change. */
	SENT_PING_ALERTS,
	SENT_LATER, /* The server did not reply.  Notifications can wait for the next check. */
	/*
	 * The server has accepted nothing for SEND_SILENT_NS, so this host must send its own
	 * notifications.
	 */
	SENT_NOTHING
};

/*
 * Sends all new records and the heartbeat to the server.  The heartbeat is taken from the host's
 * entry in the table of `s`.  Appends a line for the user to *why when the server becomes silent,
 * when it is back, when it has rejected records, and when it cannot deliver its messages.
 */
enum send_result send_reports(struct job_store *s, const struct server_link *to, const char *host,
                              struct buf *why);

/* Sends an empty report, to check that the server accepts reports from this host. */
int send_test_report(const struct server_link *to, const char *host, struct err *e);

/* Lets the server test its receivers.  Appends the results of vigil/notify/test_message.h. */
int send_receiver_test(const struct server_link *to, struct buf *results, struct err *e);

/* ---- outage.c */

void outage_begin(int store, const struct err *why);
void outage_end(int store);

/* Prints a line and returns true if there is an outage. */
bool outage_print(const char *store, bool as_json);

#endif
