/*
 * http_syntax: splits the head of an HTTP message into its parts, with llhttp.
 *
 * Pure.  This is the only module that calls llhttp.  It never sees a body.  The rules for line
 * ends, lengths and transfer codings are in http_head.c, so that they do not depend on the version
 * of llhttp.
 */
#ifndef SHOAL_NET_HTTP_HTTP_SYNTAX_H
#define SHOAL_NET_HTTP_HTTP_SYNTAX_H

#include <stddef.h>

#include "base/span.h"
#include "net/http/http.h"

struct http_syntax;

/*
 * Each callback gets a part of the bytes that were passed to http_syntax_feed().  A target, name or
 * value may arrive in several parts, and an empty value arrives as an empty part.  A callback
 * returns false to stop the parser.
 */
struct http_syntax_calls {
	bool (*target)(void *arg, struct span part);
	bool (*name)(void *arg, struct span part);
	bool (*value)(void *arg, struct span part);
};

/* The properties of the message that the parser has found in the head so far. */
struct http_summary {
	const char *method; /* The method, for a request. */
	unsigned status;    /* The status code, for a response. */
	unsigned major, minor;
	/* The head is complete.  The following members are valid only if this is true. */
	bool complete;
	bool upgrade;
	/* The HTTP version and the Connection header allow another message on this connection. */
	bool keep_alive;
};

/* Returns NULL if there is no memory. */
struct http_syntax *http_syntax_new(enum http_side side, const struct http_syntax_calls *calls,
                                    void *arg);
void http_syntax_free(struct http_syntax *s);
/* Resets the parser for the head of the next message. */
void http_syntax_reset(struct http_syntax *s);

/*
 * Parses more bytes of the head, and updates *summary.  The bytes must not extend beyond the head.
 * Returns 0 on success, or the HTTP status with which to reject the message; *ret_why is then a
 * static string with the reason.
 */
unsigned http_syntax_feed(struct http_syntax *s, struct span bytes, struct http_summary *summary,
                          const char **ret_why);

#endif
