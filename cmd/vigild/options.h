/*
 * options: the options of `vigil serve`.  The vigil command uses them for its help and completion,
 * and the server in cmd/vigild parses them.
 */
#ifndef SHOAL_VIGILD_OPTIONS_H
#define SHOAL_VIGILD_OPTIONS_H

#include "tool/main/service.h"

#define VIGIL_LISTEN         "127.0.0.1:8520"
#define VIGIL_SERVE_SYNOPSIS "[OPTION]..."
#define VIGIL_SERVE_HELP     "watch the jobs of many machines"
#define VIGIL_SERVE_EXAMPLE  "vigil serve --listen 0.0.0.0:8520 --key-file hosts.key"

enum {
	SERVE_NOTIFY = OPT_LONG + 200,
	SERVE_WEBHOOK,
	SERVE_RECEIVERS,
	SERVE_ALERTMANAGER,
	SERVE_PEER,
	SERVE_GATHER,
	SERVE_REMIND,
	SERVE_SILENCE,
	SERVE_PING_EVERY,
	SERVE_PING_GRACE,
};

/* clang-format off */
#define VIGIL_SERVE_OPTIONS \
	{SERVE_RECEIVERS, "receivers", "FILE", "file", \
	 "send notifications to the receivers in this file; see vigil-notify(7)"}, \
	{SERVE_NOTIFY, "notify", "COMMAND", NULL, \
	 "run this shell command for each notification, with $ALERT and text on stdin"}, \
	{SERVE_WEBHOOK, "webhook", "URL", NULL, \
	 "send each notification to this URL in Alertmanager's format; may be repeated"}, \
	{SERVE_ALERTMANAGER, "alertmanager", "URL", NULL, \
	 "send alerts to this Alertmanager; may be repeated"}, \
	{SERVE_PEER, "peer", "URL", NULL, \
	 "another server; each alerts when the other is down; may be repeated"}, \
	{SERVE_GATHER, "gather", "DURATION", NULL, \
	 "wait this long to group alerts into one notification (10s)"}, \
	{SERVE_REMIND, "remind", "DURATION", NULL, \
	 "repeat an alert at this interval while it lasts"}, \
	{SERVE_SILENCE, "silence", "DURATION", NULL, \
	 "report a host as gone after this long without a heartbeat (5m)"}, \
	{SERVE_PING_EVERY, "ping-every", "EVERY", NULL, \
	 "the period of new ping jobs, or off (1d)"}, \
	{SERVE_PING_GRACE, "ping-grace", "DURATION", NULL, \
	 "the grace period of new ping jobs (1h)"}, \
	SERVICE_OPTIONS(VIGIL_LISTEN)
/* clang-format on */

#endif
