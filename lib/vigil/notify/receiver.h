/*
 * receiver: parses the lines of a receivers file, each of which names a destination for alerts.
 *
 *	[job=GLOB] [host=GLOB] KIND ADDRESS [NAME=VALUE]...
 *
 * Pure.  vigil-notify(7) lists the kinds and their options.  No error message quotes the line,
 * because any word of a malformed line may be a secret.
 *
 * PagerDuty gets every resolution regardless of job= and host=, so that an edit of the receivers
 * file leaves no incident open.  The output of a job is always sent as literal text: it cannot
 * mention people, or add markup or mail headers.  Logs never quote a receiver's secret.
 */
#ifndef SHOAL_VIGIL_NOTIFY_RECEIVER_H
#define SHOAL_VIGIL_NOTIFY_RECEIVER_H

#include <stdint.h>

#include "base/err.h"
#include "base/span.h"

#define RECEIVER_LINE_MAX   4096
#define RECEIVER_LABEL_SIZE 16
/* Maximum length of the list of recipients, which has to fit into one line of a mail. */
#define RECEIVER_TO_MAX     900

enum receiver_kind {
	RECEIVER_COMMAND,
	RECEIVER_WEBHOOK,
	RECEIVER_SLACK,
	RECEIVER_DISCORD,
	RECEIVER_TELEGRAM,
	RECEIVER_NTFY,
	RECEIVER_PAGERDUTY,
	RECEIVER_SMTP,
	RECEIVER_KINDS
};

enum receiver_option {
	RECEIVER_URL,
	RECEIVER_CHAT,
	RECEIVER_TOKEN,
	RECEIVER_TO,
	RECEIVER_FROM,
	RECEIVER_USER,
	RECEIVER_PASSWORD,
	RECEIVER_TLS,
	RECEIVER_JOB,
	RECEIVER_HOST,
	RECEIVER_OPTIONS
};

/* The strings are borrowed.  All of them except the label may be secret. */
struct receiver {
	enum receiver_kind kind;
	char label[RECEIVER_LABEL_SIZE];      /* The name in messages, such as "slack-1". */
	const char *address;                  /* The command, URL, bot token or routing key. */
	const char *option[RECEIVER_OPTIONS]; /* NULL for an option that was not given. */
};

const char *receiver_kind_name(enum receiver_kind kind);
/* Returns RECEIVER_KINDS for an unknown name. */
enum receiver_kind receiver_kind_named(struct span name);

/*
 * Parses a line, and splits it in place into the strings of *ret.  Leaves the label empty, and does
 * not check the syntax of HTTP URLs.  Fails with EINVAL.
 */
int receiver_parse(char *line, struct receiver *ret, struct err *e);

/* Returns true if job= and host= select an alert.  An empty job matches no pattern. */
bool receiver_matches(const struct receiver *r, struct span host, struct span job);

/* Returns true if the receiver keeps an incident open until it gets a resolution. */
static inline bool receiver_tracks_incidents(const struct receiver *r)
{
	return r->kind == RECEIVER_PAGERDUTY;
}

/* Returns the URL that requests go to or begin with, or NULL if the receiver does not use HTTP. */
const char *receiver_http_url(const struct receiver *r);

/*
 * Returns a hash of the destination, which identifies the receiver wherever its line is.  Passwords
 * are left out, because the hash is stored and a short password could be guessed from it.
 */
uint64_t receiver_hash(const struct receiver *r);

/* Returns true if the text contains a part of the receiver's key, token or password. */
bool receiver_secret_is_in(const struct receiver *r, struct span text);

#endif
