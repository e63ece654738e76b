/*
 * delivery: passes a notification to a receiver, and waits for the result.
 *
 * The call blocks, so the server makes it on a worker thread and `vigil check` in a child process.
 * The caller retries, and must ignore SIGPIPE.  No error message contains a secret of the receiver.
 */
#ifndef SHOAL_VIGIL_NOTIFY_DELIVERY_H
#define SHOAL_VIGIL_NOTIFY_DELIVERY_H

#include <stdatomic.h>

#include "net/client/post.h"
#include "vigil/notify/notification.h"
#include "vigil/notify/receiver.h"

#define DELIVERY_COMMAND_MS 60000 /* A command that takes longer is killed, and counts as failed. */

struct alert_delivery {
	const struct receiver *receiver;
	const char *ca_file;     /* Certificates to trust in addition to the system's, or NULL. */
	const atomic_bool *stop; /* Setting it ends the delivery early.  May be NULL. */
	/*
	 * How many requests of this notification the receiver has accepted.  The call skips them
	 * and updates the count, so that a long series of requests can pass a rate limit.  For
	 * a mail, it is the member `done` of struct smtp_request.
	 */
	uint64_t requests_done;
	bool is_last_try;    /* A mail then counts as delivered although a recipient defers it. */
	struct err warning;  /* After a success, names a recipient that did not get the mail. */
	int64_t accepted_ns; /* When the last request was accepted, by clock_mono_ns(), or 0. */

	/* The following members are results of a failed delivery. */
	int64_t wait_ns; /* How long the receiver has asked us to wait, or 0. */
	/*
	 * True if the receiver may be working and refuse only this notification.
	 */
	bool is_rejected;
};

/* Delivers a stored notification (vigil/notify/notification.h). */
int delivery_send(struct alert_delivery *d, struct span json, struct err *e);

/*
 * Runs a shell command with the text of the notification on stdin.  The environment has ALERT,
 * VIGIL_STATUS, VIGIL_HOST, VIGIL_JOB, VIGIL_LINK, and VIGIL_JSON, which names a file.  An exit
 * status other than 0 is an error.
 */
int delivery_run_command(const char *command, const struct notification *n, const atomic_bool *stop,
                         struct err *e);

/* Posts a JSON array of alerts to an Alertmanager. */
int delivery_post_alerts(const char *url, struct span alerts, const char *ca_file, struct err *e);

#endif
