/*
 * ping: parses the URLs with which a job reports its start and end over HTTP, as in Healthchecks.
 *
 * Pure.  /ping/ is followed by UUID or KEY/SLUG, and then by an action:
 *
 *	(none)     the job has succeeded
 *	/start     the job has started
 *	/fail      the job has failed
 *	/0 ../255  the job has ended with that status
 *	/log       the body is output, and the job keeps running
 *
 * KEY is an access token that may ping (daemon/tokens.h), or any word on a server without access
 * tokens.
 */
#ifndef SHOAL_VIGIL_PROTOCOL_PING_H
#define SHOAL_VIGIL_PROTOCOL_PING_H

#include "base/err.h"
#include "base/span.h"

#define PING_SLUG_MAX 64

enum ping_kind { PING_END, PING_START, PING_LOG };
enum ping_form { PING_BY_SLUG, PING_BY_UUID };

/* A parsed ping URL.  The spans point into the path and the query. */
struct ping {
	struct span key;   /* The KEY or the UUID as it was sent, still percent-encoded. */
	struct span slug;  /* The name of the job.  Empty for PING_BY_UUID. */
	struct span query; /* The query string, without any action that was appended to it. */
	enum ping_kind kind;
	int status; /* The exit status, for PING_END. */
};

/* These functions return the first and the second segment of the path after /ping/. */
struct span ping_key(struct span path);
struct span ping_second_segment(struct span path);

/*
 * Guesses the form of a ping from its path alone.  Returns PING_BY_UUID for a UUID that is followed
 * by at most an action.  A KEY may look like a UUID and a SLUG like a status, so a server that
 * recognizes the first segment can override the guess.
 */
enum ping_form ping_guess_form(struct span path);

/*
 * Parses the path after /ping/.  Clients such as borgmatic append the action to the whole URL that
 * they were given, so the action is also recognized at the end of the query.  Fails with EINVAL and
 * a message that never quotes the path.
 */
int ping_parse(struct span path, struct span query, enum ping_form form, struct ping *ret,
               struct err *e);

/*
 * Returns true for a valid slug, which consists of letters, digits, '-', '_' and '.', and does not
 * begin with '-' or '.'.
 */
bool ping_is_slug(struct span s);

/* Overwrites the digits of each occurrence of `uuid` in a text with 'x', ignoring case. */
void ping_hide_uuid(char *text, size_t len, struct span uuid);
/* Overwrites KEY in each "/ping/KEY/" of a text with 'x'. */
void ping_hide_key(char *text, size_t len, struct span key);

#endif
