#include "net/memcache/memcache.h"

#include <errno.h>
#include <string.h>

#include "base/count.h"
#include "base/text.h"

static const struct memcache_word {
	const char *text;
	enum memcache_status status;
} words[] = {
    {"HD", MEMCACHE_DONE},
    {"EN", MEMCACHE_MISS},
    {"NF", MEMCACHE_MISS},
    {"NS", MEMCACHE_NOT_STORED},
    {"EX", MEMCACHE_NOT_STORED},
    {"ERROR", MEMCACHE_REFUSED},
    {"CLIENT_ERROR", MEMCACHE_REFUSED},
    {"SERVER_ERROR", MEMCACHE_REFUSED},
    {"MN", MEMCACHE_OTHER},
    {"OK", MEMCACHE_OTHER},
    {"RESET", MEMCACHE_OTHER},
    {"VERSION", MEMCACHE_OTHER},
};

static ssize_t set_invalid_memcache_reply(struct err *e)
{
	return err_set(e, EBADMSG, "the reply is not valid in the memcached protocol");
}

/* Parses a value reply: the line "VA SIZE FLAGS", followed by SIZE bytes and CR LF. */
static ssize_t parse_value_reply(struct span bytes, size_t head, struct span rest,
                                 struct memcache_reply *ret, struct err *e)
{
	struct span digits = span_cut(&rest, ' ');
	struct err why;
	uint64_t size;

	if (text_get_u64(digits.p, digits.len, 0, UINT64_MAX, &size, &why) < 0)
		return set_invalid_memcache_reply(e);
	if (size > MEMCACHE_VALUE_MAX)
		return err_set(e, EMSGSIZE, "the server sent a value of more than %u bytes",
		               MEMCACHE_VALUE_MAX);
	if (bytes.len - head < size + 2)
		return 0;
	if (memcmp(bytes.p + head + size, "\r\n", 2) != 0)
		return set_invalid_memcache_reply(e);
	ret->status = MEMCACHE_DONE;
	ret->flags = rest;
	ret->value = (struct span){bytes.p + head, size};
	return (ssize_t)(head + size + 2);
}

/* Parses a statistics reply: "STAT ..."  lines up to the line "END". */
static ssize_t parse_stats_reply(struct span bytes, struct memcache_reply *ret, struct err *e)
{
	static const char end[] = "END\r\n";
	const char *at = bytes.p;

	for (;;) {
		size_t left = bytes.len - (size_t)(at - bytes.p);
		const char *line_end = memmem(at, left, "\r\n", 2);

		if (left > 0 && line_end != NULL && left >= 5 && memcmp(at, end, 5) == 0)
			break;
		if (line_end == NULL && bytes.len <= MEMCACHE_STATS_MAX)
			return 0;
		if (line_end == NULL || left < 5 || memcmp(at, "STAT ", 5) != 0)
			return set_invalid_memcache_reply(e);
		at = line_end + 2;
	}
	ret->status = MEMCACHE_STATS;
	ret->value = (struct span){bytes.p, (size_t)(at - bytes.p)};
	return (ssize_t)(ret->value.len + 5);
}

ssize_t memcache_parse_reply(struct span bytes, struct memcache_reply *ret, struct err *e)
{
	size_t scan_len = bytes.len < MEMCACHE_LINE_MAX ? bytes.len : MEMCACHE_LINE_MAX;
	const char *end = scan_len > 0 ? memmem(bytes.p, scan_len, "\r\n", 2) : NULL;
	struct span rest, first;

	if (end == NULL)
		return scan_len < MEMCACHE_LINE_MAX ? 0 : set_invalid_memcache_reply(e);
	rest = (struct span){bytes.p, (size_t)(end - bytes.p)};
	*ret = (struct memcache_reply){.line = rest};
	first = span_cut(&rest, ' ');
	if (span_is(first, span_str("VA")))
		return parse_value_reply(bytes, ret->line.len + 2, rest, ret, e);
	if (span_is(first, span_str("STAT")) || span_is(first, span_str("END")))
		return parse_stats_reply(bytes, ret, e);
	for (size_t i = 0; i < COUNT(words); i++) {
		if (!span_is(first, span_str(words[i].text)))
			continue;
		ret->status = words[i].status;
		ret->flags = rest;
		return (ssize_t)ret->line.len + 2;
	}
	return set_invalid_memcache_reply(e);
}

bool memcache_flag(const struct memcache_reply *r, char flag, struct span *ret)
{
	struct span rest = r->flags;

	while (rest.len > 0) {
		struct span word = span_cut(&rest, ' ');

		if (word.len > 0 && word.p[0] == flag) {
			*ret = (struct span){word.p + 1, word.len - 1};
			return true;
		}
	}
	return false;
}

uint64_t memcache_flag_number(const struct memcache_reply *r, char flag, uint64_t otherwise)
{
	struct span digits;
	struct err ignored;
	uint64_t n;

	if (!memcache_flag(r, flag, &digits) ||
	    text_get_u64(digits.p, digits.len, 0, UINT64_MAX, &n, &ignored) < 0)
		return otherwise;
	return n;
}
