#include "chordd/replica/losses.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"

static const char head[] = "chordd-lost 2\n", untimed_head[] = "chordd-lost 1\n";

#define HEAD_LEN       (sizeof(head) - 1)
#define ID_LEN_IN_LINE ((size_t)CHORD_ID_TEXT + 1)
#define TIME_LEN       16

void chord_losses_add(struct chord_losses *l, const struct chord_loss *loss)
{
	if (l->count == CHORD_LOSSES_MAX)
		chord_losses_remove(l, 0);
	l->loss[l->count++] = *loss;
}

void chord_losses_add_all(struct chord_losses *l, const struct chord_losses *more)
{
	for (size_t i = 0; i < more->count; i++)
		chord_losses_add(l, &more->loss[i]);
}

void chord_losses_remove(struct chord_losses *l, size_t i)
{
	l->count--;
	memmove(&l->loss[i], &l->loss[i + 1], (l->count - i) * sizeof(l->loss[0]));
}

bool chord_losses_contain_key(const struct chord_losses *l, const struct chord_id *key)
{
	for (size_t i = 0; i < l->count; i++)
		if (chord_arc_contains(&l->loss[i].arc, key))
			return true;
	return false;
}

uint64_t chord_losses_latest_time(const struct chord_losses *l, const struct chord_id *key)
{
	uint64_t time = 0;

	for (size_t i = 0; i < l->count; i++)
		if (l->loss[i].time > time && chord_arc_contains(&l->loss[i].arc, key))
			time = l->loss[i].time;
	return time;
}

void chord_losses_encode(struct buf *b, const struct chord_losses *l)
{
	buf_add(b, head, HEAD_LEN);
	for (const struct chord_loss *s = l->loss; s < l->loss + l->count; s++)
		buf_printf(b, "%s %s %s %s %016jx\n", chord_id_format(&s->arc.from).text,
		           chord_id_format(&s->arc.to).text, chord_id_format(&s->owner).text,
		           chord_id_format(&s->holder).text, (uintmax_t)s->time);
}

static bool parse_loss_line(const char *p, bool has_time, struct chord_loss *ret)
{
	struct chord_id *const to[] = {&ret->arc.from, &ret->arc.to, &ret->owner, &ret->holder};
	const int ids = has_time ? 4 : 3;

	*ret = (struct chord_loss){.time = 0};
	for (int i = 0; i < ids; i++, p += ID_LEN_IN_LINE)
		if (chord_id_parse((struct span){p, CHORD_ID_TEXT}, to[i]) < 0 ||
		    p[CHORD_ID_TEXT] != (i == ids - 1 && !has_time ? '\n' : ' '))
			return false;
	return !has_time || (text_get_hex(p, TIME_LEN, &ret->time) == 0 && p[TIME_LEN] == '\n');
}

int chord_losses_decode(struct chord_losses *ret, struct span text, struct err *e)
{
	const bool has_time = text.len >= HEAD_LEN && memcmp(text.p, head, HEAD_LEN) == 0;
	const size_t line_len = has_time ? 4 * ID_LEN_IN_LINE + TIME_LEN + 1 : 3 * ID_LEN_IN_LINE;
	const size_t count = text.len >= HEAD_LEN ? (text.len - HEAD_LEN) / line_len : 0;
	bool is_good = count <= CHORD_LOSSES_MAX && text.len == HEAD_LEN + count * line_len &&
	               (has_time || memcmp(text.p, untimed_head, HEAD_LEN) == 0);

	ret->count = 0;
	for (size_t i = 0; i < count && is_good; i++)
		is_good =
		    parse_loss_line(text.p + HEAD_LEN + i * line_len, has_time, &ret->loss[i]);
	if (!is_good)
		return err_set(e, EBADMSG, "not a valid list of lost arcs (format version 1 or 2)");
	ret->count = count;
	return 0;
}

void chord_forgotten_encode(struct buf *b, const struct chord_forgotten *f)
{
	buf_printf(b, "%ju\n", (uintmax_t)f->until_ms);
	chord_losses_encode(b, &f->arcs);
}

int chord_forgotten_decode(struct chord_forgotten *ret, struct span text, struct err *e)
{
	const struct span until = span_cut(&text, '\n');

	ret->arcs.count = 0;
	if (text.p == NULL ||
	    text_get_u64(until.p, until.len, 0, UINT64_MAX, &ret->until_ms, e) < 0)
		return err_set(e, EBADMSG, "not a valid list of forgotten arcs");
	return chord_losses_decode(&ret->arcs, text, e);
}
