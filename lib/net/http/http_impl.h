/*
 * http_impl: the internal declarations that the source files of the HTTP parser share.
 *
 * Pure.  http.c has the parser's main loop and parses bodies, http_head.c parses heads, and
 * http_accessors.c has the functions that query a message.
 */
#ifndef SHOAL_NET_HTTP_HTTP_IMPL_H
#define SHOAL_NET_HTTP_HTTP_IMPL_H

#include "net/http/http.h"
#include "net/http/http_chunk.h"
#include "net/http/http_syntax.h"

enum http_in_state { IN_HEAD, IN_LENGTH, IN_CHUNKS, UNTIL_END, COMPLETE, FAILED };

/*
 * The position of a header within the head.  It uses offsets instead of pointers, because the
 * buffer may move when it grows.
 */
struct header_offsets {
	uint32_t name, name_len;
	uint32_t value, value_len;
};

struct http_in {
	struct http_syntax *syntax;
	struct http_summary summary;
	enum http_side side;
	struct http_limits limits;
	struct buf head; /* The raw bytes of the head, starting with the first line. */
	struct buf body;
	struct header_offsets *headers;
	uint32_t count, headers_cap;
	uint32_t target, target_len;
	uint64_t left; /* Number of body bytes that remain, in state IN_LENGTH. */
	/*
	 * Limit for this message's body, minus the bytes that were dropped because only the tail is
	 * kept.
	 */
	uint64_t body_max;
	/* Number of bytes to keep at the end of the body, or 0 to keep the whole body. */
	size_t body_tail;
	struct http_chunks chunks;
	uint32_t line_len; /* Length so far of the current line of the head. */
	enum http_in_state state : 8;
	bool has_first_line; /* The first line of the message is complete. */
	/* The most recent header callback was for a value, so the next name starts a new header. */
	bool in_value;
	unsigned status; /* In state FAILED, the HTTP status for the error, or ENOMEM. */
	const char *why;
};

/*
 * Marks the message as invalid, with an HTTP status or ENOMEM as the error code.  Always returns
 * false.
 */
bool http_in_fail(struct http_in *in, unsigned status, const char *why);

static inline struct span http_in_span(const struct http_in *in, uint32_t at, uint32_t len)
{
	return (struct span){in->head.data + at, len};
}

/* Returns the number of headers with this name, and sets *ret_first to the value of the first. */
size_t http_in_count_headers_named(const struct http_in *in, const char *name,
                                   struct span *ret_first);

/* Appends a zeroed header.  Returns NULL if memory runs out. */
struct header_offsets *http_in_add_header_slot(struct http_in *in);

/*
 * Parses input in state IN_HEAD, and returns the number of bytes consumed.  Defined in http_head.c.
 */
size_t http_in_feed_head(struct http_in *in, const char *p, size_t n);

#endif
