#include "chordd/store/diff.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

/* Listing the versions of this many records costs no more than splitting the arc again. */
#define LIST_THRESHOLD       8
/*
 * If at least half of its parts differ, an arc with up to this many records is listed instead of
 * split.
 */
#define LIST_THRESHOLD_DENSE 256

/* ---- Splitting an arc. */

/*
 * Returns the length of one part of the arc, measured in the first 64 bits of an id.  Returns 0 if
 * the arc is too short to split.
 */
static uint64_t arc_part_len(const struct chord_arc *arc)
{
	struct chord_id len = chord_id_distance(&arc->from, &arc->to);

	if (chord_id_equal(&arc->from, &arc->to))
		return UINT64_MAX / CHORD_PARTS + 1;
	return len.w[0] / CHORD_PARTS;
}

/*
 * Returns part number i of the arc.  The split points are ids that end in zeros, because these are
 * encoded in fewer bytes.
 */
static struct chord_arc get_arc_part(const struct chord_arc *arc, size_t i)
{
	uint64_t len = arc_part_len(arc);
	struct chord_arc part = *arc;

	if (i > 0)
		part.from = (struct chord_id){{arc->from.w[0] + i * len}};
	if (i + 1 < CHORD_PARTS)
		part.to = (struct chord_id){{arc->from.w[0] + (i + 1) * len}};
	return part;
}

/* ---- Serving requests of the remote node. */

static void list_arc_versions(const struct chord_index *own, uint64_t now_ms,
                              const struct chord_arc *arc, struct chord_reply_storage *room,
                              struct chord_reply *ret)
{
	ret->list = room->list;
	for (const struct chord_entry *at = chord_index_first(own, arc); at != NULL;
	     at = chord_index_next(own, arc, &at->id)) {
		if (chord_is_forgotten(at->expires_ms, now_ms))
			continue;
		if (ret->count == CHORD_LIST_MAX) {
			ret->more = true;
			break;
		}
		room->list[ret->count++] = (struct chord_summary){at->id, at->version};
	}
}

void chord_diff_build_reply(const struct chord_index *own, uint64_t now_ms,
                            const struct chord_request *a, struct chord_reply_storage *room,
                            struct chord_reply *ret)
{
	*ret = (struct chord_reply){.status = CHORD_DONE};
	if (a->type == CHORD_REQ_SUM)
		chord_index_sum(own, &a->arc, now_ms, &ret->sum);
	if (a->type == CHORD_REQ_LIST)
		list_arc_versions(own, now_ms, &a->arc, room, ret);
	for (size_t i = 0; i < CHORD_PARTS && a->type == CHORD_REQ_PARTS; i++) {
		struct chord_arc part = get_arc_part(&a->arc, i);
		struct chord_sum sum;

		chord_index_sum(own, &part, now_ms, &sum);
		ret->parts[i] = sum.mix[0];
	}
}

/* ---- Comparing lists of versions. */

static void begin_version_page(struct chord_diff *d, const struct chord_id *last, size_t count)
{
	d->comparing_page = true;
	d->last = *last;
	d->count = count;
	d->next = 0;
}

/*
 * Returns the next local entry after d->at, skipping forgotten records, or NULL if the page has no
 * more.
 */
static const struct chord_entry *next_local_entry(const struct chord_diff *d, uint64_t now_ms)
{
	const struct chord_arc page = {d->at, d->last};
	const struct chord_entry *at;

	if (d->begun && chord_id_equal(&d->at, &d->last))
		return NULL;
	at = chord_index_first(d->own, &page);
	while (at != NULL && chord_is_forgotten(at->expires_ms, now_ms))
		at = chord_index_next(d->own, &page, &at->id);
	return at;
}

/*
 * Advances d->at to the next record of the page that differs between the two nodes, and returns
 * which node has the newer version.  Returns CHORD_DIFF_DONE at the end of the page.
 */
static enum chord_diff_step next_page_difference(struct chord_diff *d, uint64_t now_ms)
{
	for (;;) {
		const struct chord_summary *remote = d->next < d->count ? &d->list[d->next] : NULL;
		const struct chord_entry *own = next_local_entry(d, now_ms);
		bool is_same =
		    own != NULL && remote != NULL && chord_id_equal(&own->id, &remote->id);
		int order;

		if (own == NULL && remote == NULL)
			return CHORD_DIFF_DONE;
		if (is_same)
			order = chord_version_compare(&own->version, &remote->version);
		else if (own == NULL || remote == NULL)
			order = own == NULL ? -1 : 1;
		else
			order = chord_between(&d->at, &own->id, &remote->id) ? 1 : -1;
		/* cppcheck-suppress nullPointerRedundantCheck ; order is 1 if remote is NULL. */
		d->at = is_same || order > 0 ? own->id : remote->id;
		d->next += is_same || order < 0;
		d->begun = true;
		if (order != 0)
			return order < 0 ? CHORD_DIFF_REMOTE_NEWER : CHORD_DIFF_LOCAL_NEWER;
	}
}

/*
 * Validates and stores a page of remote versions.  The ids must ascend and stay inside the arc;
 * otherwise the comparison might never end.
 */
static int handle_list_reply(struct chord_diff *d, const struct chord_reply *r, struct err *e)
{
	struct chord_arc rest = d->current.arc;
	bool begun = d->begun;

	for (size_t i = 0; i < r->count; i++) {
		const struct chord_id *id = &r->list[i].id;

		if (!chord_arc_contains(&rest, id) ||
		    (begun &&
		     (chord_id_equal(&rest.from, id) || chord_id_equal(&rest.from, &d->end))))
			return err_set(e, EBADMSG,
			               "the listed ids are outside the arc that is being compared");
		rest.from = *id;
		begun = true;
	}
	memcpy(d->list, r->list, r->count * sizeof(d->list[0]));
	begin_version_page(d, r->more ? &rest.from : &d->end, r->count);
	return 0;
}

/* ---- Descending into the parts that differ. */

/*
 * Pushes an arc that differs onto the stack, and chooses the request for it.  `local_count` is the
 * number of local records in the arc.  `remote_sum` is 0 if the remote node has no records there.
 */
static void push_differing_arc(struct chord_diff *d, const struct chord_arc *arc,
                               uint64_t local_count, uint64_t remote_sum)
{
	struct chord_diff_piece *p = &d->piece[d->pieces++];

	assert(d->pieces <= CHORD_DIFF_PIECES_MAX);
	p->arc = *arc;
	if (remote_sum == 0)
		p->request = 0;
	else
		p->request = local_count <= LIST_THRESHOLD || arc_part_len(arc) == 0
		                 ? CHORD_REQ_LIST
		                 : CHORD_REQ_PARTS;
}

static void handle_parts_reply(struct chord_diff *d, uint64_t now_ms, const struct chord_reply *r)
{
	const struct chord_arc arc = d->current.arc;
	size_t before = d->pieces;
	uint64_t records = 0;

	for (size_t i = CHORD_PARTS; i-- > 0;) {
		struct chord_arc part = get_arc_part(&arc, i);
		struct chord_sum own;

		chord_index_sum(d->own, &part, now_ms, &own);
		records += own.records;
		if (own.mix[0] != r->parts[i])
			push_differing_arc(d, &part, own.records, r->parts[i]);
	}
	if (records <= LIST_THRESHOLD_DENSE && d->pieces - before >= CHORD_PARTS / 2) {
		d->pieces = before;
		d->piece[d->pieces++] = (struct chord_diff_piece){arc, CHORD_REQ_LIST};
	}
}

static void handle_sum_reply(struct chord_diff *d, uint64_t now_ms, const struct chord_reply *r)
{
	struct chord_sum own;

	chord_index_sum(d->own, &d->current.arc, now_ms, &own);
	if (!chord_sum_equal(&own, &r->sum))
		push_differing_arc(d, &d->current.arc, own.records, r->sum.records);
}

int chord_diff_handle_reply(struct chord_diff *d, uint64_t now_ms, const struct chord_reply *r,
                            struct err *e)
{
	switch (d->current.request) {
	case CHORD_REQ_SUM:
		handle_sum_reply(d, now_ms, r);
		return 0;
	case CHORD_REQ_PARTS:
		handle_parts_reply(d, now_ms, r);
		return 0;
	default:
		return handle_list_reply(d, r, e);
	}
}

void chord_diff_begin(struct chord_diff *d, const struct chord_index *own,
                      const struct chord_arc *arc)
{
	d->own = own;
	d->piece[0] = (struct chord_diff_piece){*arc, CHORD_REQ_SUM};
	d->pieces = 1;
	d->comparing_page = false;
}

static enum chord_diff_step make_diff_request(struct chord_diff *d, struct chord_diff_found *ret)
{
	ret->request = (struct chord_request){.type = d->current.request, .arc = d->current.arc};
	return CHORD_DIFF_SEND_REQUEST;
}

enum chord_diff_step chord_diff_next(struct chord_diff *d, uint64_t now_ms,
                                     struct chord_diff_found *ret)
{
	for (;;) {
		if (d->comparing_page) {
			enum chord_diff_step step = next_page_difference(d, now_ms);

			ret->id = d->at;
			if (step != CHORD_DIFF_DONE)
				return step;
			d->comparing_page = false;
			if (!chord_id_equal(&d->last, &d->end)) {
				d->at = d->current.arc.from = d->last;
				return make_diff_request(d, ret);
			}
		}
		if (d->pieces == 0)
			return CHORD_DIFF_DONE;
		d->current = d->piece[--d->pieces];
		d->begun = false;
		d->at = d->current.arc.from;
		d->end = d->current.arc.to;
		if (d->current.request != 0)
			return make_diff_request(d, ret);
		begin_version_page(d, &d->end, 0);
	}
}
