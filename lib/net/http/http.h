/*
 * http: parses and writes HTTP/1.1 messages (RFC 9112), for clients and servers.
 *
 * Pure: the module uses no socket or clock.  llhttp parses the message head (http_syntax.h).  This
 * module finds line ends and the end of the body itself (http_chunk.h), so the framing does not
 * depend on the library's version or on how it was built.  The parser rejects:
 *
 * - a line that does not end in CR LF, or a CR anywhere else
 * - a space before the colon of a header, or a NUL in a header
 * - an HTTP/1.1 request without exactly one Host header, and the method CONNECT
 * - two Content-Length headers, or Content-Length together with Transfer-Encoding
 * - any transfer coding other than "chunked" alone, and any transfer coding in HTTP/1.0
 * - a folded header
 *
 * Bytes above 0x7f in a request target are accepted, because people type them.
 *
 * A parser (struct http_in) handles one message at a time.  Bytes after the message (pipelining)
 * are left to the caller, which passes them again after http_in_next().  The whole message is kept
 * in memory, within the limits.  Returned byte spans are borrowed, and valid until http_in_next()
 * or http_in_free().
 */
#ifndef SHOAL_NET_HTTP_HTTP_H
#define SHOAL_NET_HTTP_HTTP_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

#define HTTP_HEAD_HARD_MAX (64u << 10)
#define HTTP_BODY_MAX      (1u << 20)

struct http_in;

struct http_limits {
	/*
	 * Maximum size of the first line plus the headers, at most HTTP_HEAD_HARD_MAX; 0 selects 32
	 * KiB.
	 */
	size_t head_max;
	size_t headers_max; /* Maximum number of headers; 0 selects 100. */
	/*
	 * Maximum size of a body.  For a response, only the bytes that are in memory at one time
	 * count.  0 selects HTTP_BODY_MAX.
	 */
	uint64_t body_max;
	/*
	 * Optional callback that chooses the body limit of a request from its head.  Called only if
	 * the request announces a body.  A result of 0 selects body_max.
	 */
	uint64_t (*body_max_of)(void *arg, const struct http_in *in);
	void *arg;
	/*
	 * Optional callback that returns how many bytes at the end of a request's body are needed,
	 * or 0 for the whole body.  Earlier bytes may be dropped while the body is read, but still
	 * count against body_max.
	 */
	size_t (*body_tail_of)(const struct http_in *in);
};

struct http_field {
	struct span name, value; /* The value has no surrounding whitespace. */
};

enum http_side { HTTP_REQUESTS, HTTP_RESPONSES };

/* Creates a parser for requests or for responses.  Returns NULL if out of memory. */
struct http_in *http_in_new(enum http_side side, const struct http_limits *limits);
void http_in_free(struct http_in *in);

/*
 * Parses input, and returns the number of bytes consumed, which is less than n only if the message
 * is complete.  Pass n == 0 at the end of the stream; that completes a response without a length.
 *
 * Returns -1 if the message is invalid, and the connection must then be closed.  e->code is ENOMEM
 * or the HTTP status with which to reject a request: 400, 413 (body too large), 414 (target too
 * long), 431 (head too large), 501 (transfer coding) or 505 (version).
 */
ssize_t http_in_feed(struct http_in *in, const char *p, size_t n, struct err *e);
/*
 * Returns true if the first line and the headers are complete and valid.  The client may now be
 * waiting for permission to send the body (Expect: 100-continue).
 */
bool http_in_has_head(const struct http_in *in);
bool http_in_is_complete(const struct http_in *in);
/* Returns true if any byte of the current message has arrived. */
bool http_in_has_begun(const struct http_in *in);
/* Resets the parser for the next message, and frees buffers that grew for a large message. */
void http_in_next(struct http_in *in);

/* The following accessors require a message whose head is complete. */
/* Returns the method of a request, such as "GET". */
struct span http_in_method(const struct http_in *in);
/* Returns the request target as it was sent, still percent-encoded. */
struct span http_in_target(const struct http_in *in);
unsigned http_in_status(const struct http_in *in); /* Returns the status code of a response. */
/*
 * Returns the value of the first header with this name, ignoring case, or a span with p == NULL if
 * there is no such header.
 */
struct span http_in_header(const struct http_in *in, const char *name);
size_t http_in_header_count(const struct http_in *in);
struct http_field http_in_header_at(const struct http_in *in, size_t i);
/* Returns the part of the body that has arrived so far. */
struct span http_in_body(const struct http_in *in);
/*
 * Moves the body into the caller's buffer, which must be empty.  The message has an empty body
 * afterwards.
 */
void http_in_move_body(struct http_in *in, struct buf *to);
/*
 * Discards the part of the body that has arrived, so that it no longer counts against body_max.
 * Used for streamed bodies.
 */
void http_in_discard_body(struct http_in *in);
bool http_in_keeps_alive(const struct http_in *in);
/*
 * Returns true for an HTTP/1.0 message.  That version supports neither chunks nor 100 (Continue).
 */
bool http_in_is_http10(const struct http_in *in);
bool http_in_expects_continue(const struct http_in *in);
/*
 * Returns true if the message has "Connection: upgrade", which means that another protocol follows
 * it.
 */
bool http_in_upgrades(const struct http_in *in);

/* ---- Storing a response that another parser has read, for the accessors above. */

/* Returns false if memory runs out. */
bool http_in_add_header(struct http_in *in, struct http_field header);
/* Completes the response, and moves *body into it. */
void http_in_set_response(struct http_in *in, unsigned status, struct buf *body);

/* ---- Request targets. */

/*
 * Splits a request target: "/v1/kv/a%20b?recurse&x=1" has the path "/v1/kv/a%20b" and the query
 * "recurse&x=1".  The scheme and host of an absolute target (http://host/path) are skipped.
 */
void http_target_split(struct span target, struct span *ret_path, struct span *ret_query);

/*
 * Appends the decoded form of percent-encoded text.  If `plus` is true, '+' is decoded as a space,
 * as in a query.  Fails with EINVAL for a '%' without two hex digits, or with ENOMEM.
 */
int http_percent_decode(struct buf *to, struct span text, bool plus, struct err *e);
/* Appends text, percent-encoded for use as one path segment or as a query value. */
void http_percent_encode(struct buf *to, struct span text);

/*
 * Removes the next NAME or NAME=VALUE from *query and returns its parts, still encoded.  Skips
 * empty parameters.  Returns false at the end of the query.
 */
bool http_query_next(struct span *query, struct span *ret_name, struct span *ret_value);

/* ---- Writing. */

/* Returns the reason phrase of a status, such as "Not Found", or "Unknown". */
const char *http_reason(unsigned status);

/* Values for the length of a body that is not known in advance. */
#define HTTP_CHUNKED     (-1)
/* The body ends when the connection closes.  Used in responses to HTTP/1.0. */
#define HTTP_UNTIL_CLOSE (-2)

enum http_put_flags {
	HTTP_PUT_CLOSE = 1, /* Add "Connection: close". */
	/* Add "Connection: keep-alive", which an HTTP/1.0 client needs to keep the connection. */
	HTTP_PUT_KEEP_ALIVE = 2,
};

/*
 * Appends the head of a response.  A length >= 0 is written as Content-Length, except for status
 * 1xx and 204. Asserts that no header contains a line break, so the caller must check values that
 * are not constants.
 */
void http_put_response(struct buf *to, unsigned status, const struct http_field *fields,
                       size_t count, int64_t length, unsigned flags);
/*
 * Appends the head of a request.  `length` is the size of the body, or HTTP_CHUNKED.  A length of 0
 * is written only for PUT and POST.
 */
void http_put_request(struct buf *to, const char *method, struct span target, const char *host,
                      const struct http_field *fields, size_t count, int64_t length);
/*
 * Appends one chunk of a chunked body, or nothing if `data` is empty.  http_put_last_chunk() ends
 * the body.
 */
void http_put_chunk(struct buf *to, struct span data);
void http_put_last_chunk(struct buf *to);

#endif
