/*
 * ping: the addresses with which a job reports its start and end over HTTP, as in Healthchecks.
 *
 * Pure.  After /ping/ comes UUID or KEY/SLUG, and then an action:
 *
 *	(none)     the job has succeeded
 *	/start     it has started
 *	/fail      it has failed
 *	/0 ../255  it has ended with that status
 *	/log       the body is output, and the job keeps running
 *
 * KEY is a token that may ping (daemon/tokens.h), or any word on a server without tokens.
 */
#ifndef SHOAL_VIGIL_PING_H
#define SHOAL_VIGIL_PING_H

#include <stdbool.h>

#include "base/err.h"
#include "base/span.h"

#define PING_SLUG_MAX 64

enum ping_kind { PING_END, PING_START, PING_LOG };
enum ping_form { PING_BY_SLUG, PING_BY_UUID };

/* The spans point into the path and the query. */
struct ping {
	struct span key;   /* the KEY or the UUID as it was sent, still encoded */
	struct span slug;  /* the name of the job; empty for PING_BY_UUID */
	struct span query; /* without an action at its end */
	enum ping_kind kind;
	int status; /* of PING_END */
};

/* Return the first and the second part of the path after /ping/. */
struct span ping_key(struct span path);
struct span ping_second_part(struct span path);

/*
 * Returns the form that the path has by its text alone: PING_BY_UUID for a UUID with nothing but an
 * action after it.  A KEY may look like a UUID and a SLUG like a status, so a server that knows the
 * first part can overrule this.
 */
enum ping_form ping_form_of(struct span path);

/*
 * Parses the path after /ping/.  Clients such as borgmatic append the action to the URL that they
 * were given, so it is also found at the end of the query.  EINVAL says what is wrong, and never
 * repeats the path.
 */
int ping_parse(struct span path, struct span query, enum ping_form form, struct ping *ret,
               struct err *e);

/* A slug has letters, digits, '-', '_' and '.', and begins with neither '-' nor '.'. */
bool ping_is_slug(struct span s);

/* Overwrites the digits of each occurrence of uuid in a text, in any case, with 'x'. */
void ping_hide_uuid(char *text, size_t len, struct span uuid);
/* Overwrites KEY in each "/ping/KEY/" of a text with 'x'. */
void ping_hide_key(char *text, size_t len, struct span key);

#endif
