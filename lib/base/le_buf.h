/*
 * le_buf: appends little-endian integers to a buffer, and reads them from untrusted input with
 * bounds checks.
 *
 * Pure.  Like a struct buf, a reader remembers a failure, so the caller can check a whole series of
 * reads once at the end.  After a failure, all reads return zero or an empty span.
 *
 *	struct le_reader r = {p, len, false};
 *	version = le_read8(&r);
 *	key = le_read_bytes(&r, le_read16(&r));
 *	if (r.failed || r.left > 0) ...
 */
#ifndef SHOAL_BASE_LE_BUF_H
#define SHOAL_BASE_LE_BUF_H

#include <assert.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/buf.h"
#include "base/le.h"
#include "base/span.h"

static inline void le_add8(struct buf *b, uint8_t v)
{
	buf_add_char(b, (char)v);
}

static inline void le_add16(struct buf *b, uint16_t v)
{
	char p[2];

	le_put16(p, v);
	buf_add(b, p, sizeof(p));
}

static inline void le_add32(struct buf *b, uint32_t v)
{
	char p[4];

	le_put32(p, v);
	buf_add(b, p, sizeof(p));
}

static inline void le_add64(struct buf *b, uint64_t v)
{
	char p[8];

	le_put64(p, v);
	buf_add(b, p, sizeof(p));
}

/* Appends a 32-bit length followed by the bytes of s, which must be shorter than 2^32 bytes. */
static inline void le_add_span(struct buf *b, struct span s)
{
	assert(s.len <= UINT32_MAX);
	le_add32(b, (uint32_t)s.len);
	buf_add(b, s.p, s.len);
}

struct le_reader {
	const char *p;
	size_t left;
	bool failed;
};

/*
 * Reads n bytes and returns them as a span that is borrowed from the input.  If fewer bytes are
 * left, marks the reader as failed and returns {"", 0}.
 */
static inline struct span le_read_bytes(struct le_reader *r, size_t n)
{
	struct span s = {r->p, n};

	if (r->failed || r->left < n) {
		r->failed = true;
		return (struct span){"", 0};
	}
	if (n == 0)
		return (struct span){"", 0};
	r->p += n;
	r->left -= n;
	return s;
}

/*
 * Reads n bytes into `to`.  If fewer bytes are left, marks the reader as failed and leaves `to`
 * unchanged.
 */
static inline void le_read_into(struct le_reader *r, void *to, size_t n)
{
	struct span s = le_read_bytes(r, n);

	if (s.len == n && n > 0)
		memcpy(to, s.p, n);
}

static inline uint8_t le_read8(struct le_reader *r)
{
	struct span s = le_read_bytes(r, 1);

	return s.len == 1 ? (uint8_t)s.p[0] : 0;
}

static inline uint16_t le_read16(struct le_reader *r)
{
	struct span s = le_read_bytes(r, 2);

	return s.len == 2 ? le_get16(s.p) : 0;
}

static inline uint32_t le_read32(struct le_reader *r)
{
	struct span s = le_read_bytes(r, 4);

	return s.len == 4 ? le_get32(s.p) : 0;
}

static inline uint64_t le_read64(struct le_reader *r)
{
	struct span s = le_read_bytes(r, 8);

	return s.len == 8 ? le_get64(s.p) : 0;
}

/*
 * Reads a length-prefixed span that le_add_span() wrote.  Marks the reader as failed if the span is
 * longer than `max` bytes.
 */
static inline struct span le_read_span(struct le_reader *r, size_t max)
{
	uint32_t n = le_read32(r);

	if (n > max)
		r->failed = true;
	return le_read_bytes(r, n);
}

/* Returns true if all input has been read and no read has failed. */
static inline bool le_is_done(const struct le_reader *r)
{
	return !r->failed && r->left == 0;
}

#endif
