/*
 * notification: a group of alerts as the JSON object that is stored until receivers accept it.
 *
 *	title, text   the forms for people (vigil/table/alert.h)
 *	host, job     present if all alerts share them
 *	created_ns    when the notification was made
 *	routed        true if the histories of the queues (queue_dir.h) show which receivers have it
 *	unreported    the indexes of the resolutions whose alerts were never sent
 *	body          the alerts, as the body of a webhook
 *
 * Pure.  A stored notification may lack created_ns, routed and unreported.
 */
#ifndef SHOAL_VIGIL_NOTIFY_NOTIFICATION_H
#define SHOAL_VIGIL_NOTIFY_NOTIFICATION_H

#include "base/json/json.h"
#include "vigil/table/alert.h"

/* Appends a notification for at least one alert.  `url` is the address of the web page, or "". */
void notification_put(struct buf *b, const struct alert *alerts, size_t count, const char *url,
                      int64_t now_ns);

/* A parsed notification.  The JSON values point into the text that was parsed. */
struct notification {
	struct span json;
	struct span title, text, host, job; /* Each text ends with a NUL. */
	struct span url; /* The link that all alerts share, or else the address of the web page. */
	struct json_value body;
	struct alert *alerts; /* A reminder is recognizable only by its summary. */
	size_t count;
	const char *page_url;
	struct arena memory;
	struct err memory_error;
	bool is_resolved; /* True if all of its alerts are resolutions. */
	bool is_routed;
	int64_t created_ns; /* 0 if the time is unknown. */
};

/* Fails with EBADMSG or ENOMEM.  Call notification_done() afterwards, even after a failure. */
int notification_parse(struct notification *n, struct span json, struct err *e);
void notification_done(struct notification *n);

#endif
