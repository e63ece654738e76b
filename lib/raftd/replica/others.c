#include "raftd/replica/others.h"

#include <inttypes.h>
#include <string.h>

#include "base/err.h"
#include "base/text.h"

#define HEAD      "raftd-others 1\n"
#define ID_DIGITS 16

static struct other *find_member_record(struct others *o, uint64_t node)
{
	for (size_t i = 0; i < o->count; i++)
		if (o->at[i].node == node)
			return &o->at[i];
	return NULL;
}

struct seen others_get_seen(const struct others *o, uint64_t node)
{
	for (size_t i = 0; i < o->count; i++)
		if (o->at[i].node == node)
			return o->at[i].seen;
	return (struct seen){0};
}

bool others_record_seen(struct others *o, uint64_t node, struct seen seen)
{
	struct other *at = find_member_record(o, node);
	bool changed = false;

	if (at == NULL) {
		if (o->count == OTHERS_MAX)
			memmove(&o->at[0], &o->at[1], --o->count * sizeof(o->at[0]));
		at = &o->at[o->count++];
		*at = (struct other){.node = node};
	}
	if (seen.start > at->seen.start) {
		at->seen.start = seen.start;
		at->seen.incarnation = seen.incarnation;
		changed = true;
	}
	if (seen.index > at->seen.index) {
		at->seen.index = seen.index;
		changed = true;
	}
	return changed;
}

bool seen_is_ahead_of_own(struct seen seen, struct seen own)
{
	return seen.start > own.start ||
	       (seen.start == own.start && seen.incarnation != own.incarnation) ||
	       seen.index > own.index;
}

/* ---- Formatting and parsing */

void seen_put(struct buf *to, struct seen seen)
{
	buf_printf(to, "%" PRIu64 " %016" PRIx64 " %" PRIu64, seen.start, seen.incarnation,
	           seen.index);
}

static bool parse_hex_id_field(struct span text, uint64_t *ret)
{
	return text.len == ID_DIGITS && text_get_hex(text.p, ID_DIGITS, ret) == 0;
}

bool seen_parse(struct seen *ret, struct span text)
{
	struct span start = span_cut(&text, ' ');
	struct span incarnation = span_cut(&text, ' ');
	struct err ignored;

	*ret = (struct seen){0};
	if (text_get_u64(start.p, start.len, 0, UINT64_MAX, &ret->start, &ignored) == 0 &&
	    parse_hex_id_field(incarnation, &ret->incarnation) &&
	    text_get_u64(text.p, text.len, 0, UINT64_MAX, &ret->index, &ignored) == 0)
		return true;
	*ret = (struct seen){0};
	return false;
}

void others_put(struct buf *to, const struct others *o)
{
	buf_add_str(to, HEAD);
	for (size_t i = 0; i < o->count; i++) {
		buf_printf(to, "%016" PRIx64 " ", o->at[i].node);
		seen_put(to, o->at[i].seen);
		buf_add_char(to, '\n');
	}
}

bool others_parse(struct others *ret, struct span text)
{
	const size_t head = strlen(HEAD);

	*ret = (struct others){0};
	if (text.len < head || memcmp(text.p, HEAD, head) != 0 || text.p[text.len - 1] != '\n')
		return false;
	text.p += head;
	text.len -= head;
	while (text.len > 0) {
		struct span line = span_cut(&text, '\n');
		struct other *at = &ret->at[ret->count];

		if (ret->count == OTHERS_MAX ||
		    !parse_hex_id_field(span_cut(&line, ' '), &at->node) ||
		    !seen_parse(&at->seen, line)) {
			*ret = (struct others){0};
			return false;
		}
		ret->count++;
	}
	return true;
}
