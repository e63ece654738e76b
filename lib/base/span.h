/*
 * span: a pointer to borrowed bytes, with their length.
 *
 * Pure.  Each function that returns a span documents how long the bytes stay valid.
 */
#ifndef SHOAL_BASE_SPAN_H
#define SHOAL_BASE_SPAN_H

#include <stddef.h>
#include <string.h>

struct span {
	const char *p;
	size_t len;
};

/* Returns a span that covers a C string, without its NUL. */
static inline struct span span_str(const char *s)
{
	return (struct span){s, __builtin_strlen(s)};
}

/* Returns p + n.  Empty data may have a null pointer, to which C does not allow adding even 0. */
static inline const char *span_offset(const char *p, size_t n)
{
	/* cppcheck-suppress nullPointerArithmeticRedundantCheck ; n is 0 for a null pointer. */
	return n > 0 ? p + n : p;
}

/* Returns true if both spans contain the same bytes. */
static inline bool span_is(struct span a, struct span b)
{
	return a.len == b.len && (a.len == 0 || __builtin_memcmp(a.p, b.p, a.len) == 0);
}

/* Returns true if both spans contain the same text, ignoring the case of ASCII letters. */
static inline bool span_is_nocase(struct span a, struct span b)
{
	return a.len == b.len && (a.len == 0 || __builtin_strncasecmp(a.p, b.p, a.len) == 0);
}

/* Compares two spans byte by byte, like strcmp().  A prefix sorts before the longer span. */
static inline int span_compare(struct span a, struct span b)
{
	size_t common = a.len < b.len ? a.len : b.len;
	int order = common == 0 ? 0 : __builtin_memcmp(a.p, b.p, common);

	return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static inline bool span_has_prefix(struct span s, struct span prefix)
{
	return s.len >= prefix.len && span_is((struct span){s.p, prefix.len}, prefix);
}

static inline bool span_has_suffix(struct span s, struct span suffix)
{
	return s.len >= suffix.len &&
	       span_is((struct span){span_offset(s.p, s.len - suffix.len), suffix.len}, suffix);
}

static inline bool span_contains(struct span s, const char *text)
{
	return s.len > 0 && memmem(s.p, s.len, text, strlen(text)) != NULL;
}

/* Removes the first n bytes from *rest and returns them.  n must not exceed rest->len. */
static inline struct span span_take(struct span *rest, size_t n)
{
	const struct span taken = {rest->p, n};

	*rest = (struct span){span_offset(rest->p, n), rest->len - n};
	return taken;
}

/* Removes a prefix from *rest.  Returns false, and changes nothing, if *rest lacks it. */
static inline bool span_take_prefix(struct span *rest, const char *prefix)
{
	if (!span_has_prefix(*rest, span_str(prefix)))
		return false;
	span_take(rest, __builtin_strlen(prefix));
	return true;
}

/*
 * Returns the bytes before the first separator, and leaves the bytes after it in *rest.  Without a
 * separator, returns all bytes and sets *rest to {NULL, 0}.
 */
static inline struct span span_cut(struct span *rest, char separator)
{
	const char *at = rest->len > 0 ? __builtin_memchr(rest->p, separator, rest->len) : NULL;
	const struct span part = {rest->p, at != NULL ? (size_t)(at - rest->p) : rest->len};

	*rest = at != NULL ? (struct span){at + 1, rest->len - part.len - 1} : (struct span){0};
	return part;
}

/* Returns s without the spaces, tabs and line ends around it. */
static inline struct span span_trim(struct span s)
{
	while (s.len > 0 && __builtin_memchr(" \t\r\n", s.p[0], 4) != NULL)
		span_take(&s, 1);
	while (s.len > 0 && __builtin_memchr(" \t\r\n", s.p[s.len - 1], 4) != NULL)
		s.len--;
	return s;
}

/*
 * Moves the next line from *rest to *ret, without its newline.  The last line does not need a
 * newline, and empty lines count.  Returns false if *rest is empty.
 */
static inline bool span_next_line(struct span *rest, struct span *ret)
{
	const char *lf;
	size_t used;

	if (rest->len == 0)
		return false;
	lf = __builtin_memchr(rest->p, '\n', rest->len);
	*ret = (struct span){rest->p, lf != NULL ? (size_t)(lf - rest->p) : rest->len};
	used = ret->len + (lf != NULL);
	*rest = (struct span){rest->p + used, rest->len - used};
	return true;
}

/*
 * Advances *name to the next name in a list of names that each end in a NUL, or to the first name
 * if *name is NULL.  Returns false after the last name.  The list must not move between calls.
 */
static inline bool span_next_name(struct span list, const char **name)
{
	size_t at = *name == NULL ? 0 : (size_t)(*name - list.p) + __builtin_strlen(*name) + 1;

	if (list.p == NULL || at >= list.len)
		return false;
	*name = list.p + at;
	return true;
}

#endif
