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

/* Creates the parser of a message, for which it records positions within in->head. */
struct http_syntax *http_syntax_new(struct http_in *in);
void http_syntax_free(struct http_syntax *s);
/* Prepares the parser for the head of the first or the next message. */
void http_syntax_reset(struct http_syntax *s);

/*
 * Parses the bytes that were just added to the head, and updates the message's summary.  Returns
 * false after http_in_fail().
 */
bool http_syntax_feed(struct http_syntax *s, struct span bytes);

#endif
