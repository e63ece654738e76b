/*
 * compact_plan: decides which events a compaction removes.
 *
 * For each stream with hidden events, the plan has a cut: the version below which events are
 * hidden.  The cut is then limited by the events that are still needed, because a cursor has not
 * passed them or they are parked.  Finally the events and bytes to remove
 * are counted.
 *
 * The deletion of a saga's stream is dropped, and with it the whole stream, if all of these
 * conditions hold:
 *
 * - It is a soft deletion of saga-ID with the id removed-VERSION, which only sagarun writes.  Other
 *   streams keep their versions, and permanent deletions keep their effect.
 * - It is 7 days old.  Workers, waiting clients and copies of the store need time to see the
 *   deletion, and evlog does not know their positions.
 * - Every consumer of the stream has processed it without parking it, and --force is not given.  A
 *   consumer thus never misses a deletion.
 * - An earlier compaction has removed the other events of the stream, so neither a backup nor an
 *   interrupted compaction can make them visible again.
 * - It is not the newest event of the log, which determines the next sequence.
 *
 * A new saga with the same id then begins at version 0.  In a directory, the stream must also be
 * removed from the index.  Writers wait meanwhile, for longer if the store has more streams.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array_grow.h"
#include "evlog/read/parked.h"
#include "evlog/shrink/compact_impl.h"

static int no_memory(struct err *e)
{
	return err_set(e, ENOMEM, "out of memory");
}

void compact_plan_done(struct compact_plan *p)
{
	buf_done(&p->parked_streams);
	seqs_done(&p->masked);
	buf_done(&p->names);
	free(p->cuts);
	free(p->slots);
	seqs_done(&p->pinned);
	free(p->holders);
	free(p->parts);
	*p = (struct compact_plan){0};
}

/* ---- Finding the streams with hidden events */

static struct stream_cut *new_cut(struct compact_plan *p)
{
	if (p->count == p->cap) {
		size_t cap = p->cap == 0 ? 64 : p->cap * 2;
		bool failed = false;

		p->cuts = array_grow(p->cuts, p->cap, cap, sizeof(*p->cuts), &failed);
		if (failed)
			return NULL;
		p->cap = cap;
	}
	return &p->cuts[p->count];
}

/*
 * The newest event of the log stays, because it determines the next sequence.  With `force`, the
 * consumers are unknown, and a consumer must not miss a deletion.
 */
static bool is_disposable_deletion(const struct compact_plan *p, const struct frame *head)
{
	return head->kind == FRAME_DELETED && head->seq < p->end && !p->force &&
	       (int64_t)head->time_ns < p->s->now_ns - COMPACT_DELETION_AGE_NS &&
	       p->hooks->is_disposable != NULL && p->hooks->is_disposable(head);
}

/*
 * Adds a cut for a stream if the log has events before its first visible event, or before the
 * deletion that ends it.
 */
static int add_stream_cut(const struct frame *head, uint64_t key, void *arg, struct err *e)
{
	struct compact_plan *p = arg;
	const bool is_foreign = p->hooks->is_own != NULL && !p->hooks->is_own(head, p->hooks->arg);
	struct stream_cut *c = new_cut(p);
	int r;

	if (c == NULL)
		return no_memory(e);
	/* Copy the name, because the lookups below overwrite the memory that `head` points to. */
	*c = (struct stream_cut){.at = p->names.len, .len = head->stream.len, .key = key};
	buf_add(&p->names, head->stream.p, head->stream.len);
	if (span_has_prefix(head->stream, span_str(PARK_PREFIX)))
		buf_printf(&p->parked_streams, "%.*s%c", (int)head->stream.len, head->stream.p,
		           '\0');
	if (buf_ok(&p->names, e) < 0 || buf_ok(&p->parked_streams, e) < 0)
		return -1;
	c->is_foreign = is_foreign;
	c->keeps_deletion = head->kind != FRAME_DELETED && !retain_is_exempt(head->stream);
	c->is_erased = frame_is_hard_delete(head);
	c->drops_stream = !c->is_erased && is_disposable_deletion(p, head);
	r = compaction_of(p->s)->locate_cut(p, c, *head, e);
	if (r > 0)
		p->count++;
	else
		p->names.len = c->at;
	return r < 0 ? -1 : 0;
}

static uint64_t cut_hash(const struct compact_plan *p, struct span stream)
{
	return index_key(p->s, stream, (struct span){"", 0}, 0);
}

static int build_cut_table(struct compact_plan *p, struct err *e)
{
	size_t size = 64;

	while (size < 2 * p->count)
		size *= 2;
	p->mask = size - 1;
	p->slots = calloc(size, sizeof(*p->slots));
	if (p->slots == NULL)
		return no_memory(e);
	for (size_t i = 0; i < p->count; i++) {
		size_t at = (size_t)cut_hash(p, cut_stream_name(p, &p->cuts[i])) & p->mask;

		while (p->slots[at] != 0)
			at = (at + 1) & p->mask;
		p->slots[at] = (uint32_t)i + 1;
	}
	return 0;
}

struct stream_cut *compact_plan_find_cut(const struct compact_plan *p, struct span stream)
{
	size_t at = (size_t)cut_hash(p, stream) & p->mask;

	for (; p->slots[at] != 0; at = (at + 1) & p->mask) {
		struct stream_cut *c = &p->cuts[p->slots[at] - 1];

		if (span_is(cut_stream_name(p, c), stream))
			return c;
	}
	return NULL;
}

static bool cut_removes_frame(const struct stream_cut *c, const struct frame *f)
{
	return f->version < c->version && f->seq <= c->hold;
}

bool compact_plan_removes(const struct compact_plan *p, const struct frame *f)
{
	const struct stream_cut *c = compact_plan_find_cut(p, f->stream);

	return c != NULL && cut_removes_frame(c, f);
}

/* ---- Finding the events that cursors and parked records still need */

static int add_cursor_holder(const struct cursor_id *id, const struct cursor_state *state,
                             bool held, void *arg, struct err *e)
{
	struct compact_plan *p = arg;
	struct cursor_holder *v;

	(void)held;
	/* Only a projection's first run would notice that events are missing from its model. */
	if (p->force && (state == NULL || state->sequence == 0 || state->program[0] == '\0' ||
	                 state->program[0] == '-'))
		return 0;
	v = reallocarray(p->holders, p->holder_count + 1, sizeof(*v));
	if (v == NULL)
		return no_memory(e);
	p->holders = v;
	v += p->holder_count++;
	*v = (struct cursor_holder){.id = *id,
	                            .held = {.sequence = state != NULL ? state->sequence : 0}};
	v->id.name = NULL;
	cursor_id_text(v->name, id);
	/* A damaged or unused cursor gets the selector "-", which holds back every stream. */
	snprintf(v->selector, sizeof(v->selector), "%s", state != NULL ? state->selector : "-");
	return 0;
}

/*
 * Adds a holder at sequence 0 for each member of a group that has never run.  If the group has a
 * plain cursor, such members start there instead, and that cursor already holds their events.
 */
static int add_absent_member_holders(struct compact_plan *p, struct err *e)
{
	const size_t count = p->holder_count;

	for (size_t i = 0; i < count;) {
		struct cursor_state state = {.selector = "--all"};
		bool is_present[CURSOR_GROUP_MAX + 1] = {false};
		char name[CURSOR_NAME_MAX + 1];
		struct cursor_id id;

		if (cursor_parse_id(p->holders[i].name, name, &id, e) < 0)
			return -1;
		for (; i < count; i++) {
			const struct cursor_holder *h = &p->holders[i];

			if (!span_is((struct span){h->name, strcspn(h->name, "@")}, span_str(name)))
				break;
			is_present[h->id.member] = true;
			if (strcmp(h->selector, "-") != 0)
				memcpy(state.selector, h->selector, sizeof(state.selector));
		}
		for (id.member = 1; id.member <= id.members; id.member++)
			if (!is_present[id.member] &&
			    add_cursor_holder(&id, &state, false, p, e) < 0)
				return -1;
	}
	return 0;
}

static bool holder_selects(const struct cursor_holder *h, struct span stream)
{
	const struct span selector = {h->selector, strlen(h->selector)};

	if (span_is(selector, (struct span){"-", 1}))
		return true;
	if (h->id.members > 0 &&
	    cursor_member_of(stream.p, stream.len, h->id.members) != h->id.member)
		return false;
	return evlog_selector_matches(selector, stream);
}

/*
 * Records in each cut the oldest parked event of its stream.  A permanent deletion is a request to
 * erase the data, so it overrides parking.
 */
static int find_parked(struct compact_plan *p, struct err *e)
{
	const struct buf *names = &p->parked_streams;
	struct seqs events = {0};
	int r = 0;

	for (const char *name = NULL; r == 0 && span_next_name(buf_span(names), &name);)
		r = parked_events(p->s, span_str(name), p->end, &events, e);
	for (size_t i = 0; r >= 0 && i < events.len; i++) {
		struct frame f;
		struct stream_cut *c;

		if (events.v[i] == 0 || events.v[i] > p->end)
			continue;
		r = compaction_of(p->s)->read_header(p->s, events.v[i], &f, e);
		c = r > 0 ? compact_plan_find_cut(p, f.stream) : NULL;
		if (c != NULL && !c->is_erased && (c->parked == 0 || f.seq < c->parked))
			c->parked = f.seq;
	}
	seqs_done(&events);
	return r < 0 ? -1 : 0;
}

/*
 * Sets c->hold to the highest sequence that may be removed from the stream, given parked
 * events and all cursors that select the stream.  No reader gets erased events, so they need not
 * wait.
 */
static void compute_cut_hold(struct compact_plan *p, struct stream_cut *c)
{
	c->hold = c->parked > 0 ? c->parked - 1 : UINT64_MAX;
	for (size_t i = 0; i < p->holder_count && !c->is_erased; i++)
		if (holder_selects(&p->holders[i], cut_stream_name(p, c)) &&
		    p->holders[i].held.sequence < c->hold)
			c->hold = p->holders[i].held.sequence;
}

/* ---- Counting the events and bytes to remove */

static void count_held(struct compact_held *held, const struct frame *f)
{
	held->events++;
	held->bytes += f->len;
}

bool compact_plan_count(struct compact_plan *p, struct stream_cut *c, const struct frame *f)
{
	if (cut_removes_frame(c, f))
		return true;
	if (c->parked > 0 && f->seq >= c->parked)
		count_held(&p->for_parking, f);
	for (size_t i = 0; i < p->holder_count; i++) {
		struct cursor_holder *h = &p->holders[i];

		if (f->seq <= h->held.sequence || !holder_selects(h, cut_stream_name(p, c)))
			continue;
		count_held(&h->held, f);
	}
	return false;
}

int compact_plan_make(struct compact_plan *p, struct err *e)
{
	struct evlog *s = p->s;

	p->for_parking.reason = HELD_BY_PARKING;
	p->end = evlog_durable(s);
	if (cursor_each(s, add_cursor_holder, p, e) < 0 || add_absent_member_holders(p, e) < 0 ||
	    s->backend->reader->each_head(s, p->end, add_stream_cut, p, e) < 0 ||
	    compaction_of(s)->resolve_cuts(p, e) < 0 || build_cut_table(p, e) < 0 ||
	    (!p->force && p->count > 0 && find_parked(p, e) < 0))
		return -1;
	for (size_t i = 0; i < p->holder_count; i++)
		p->holders[i].held.cursor = p->holders[i].name;
	for (size_t i = 0; i < p->count; i++)
		compute_cut_hold(p, &p->cuts[i]);
	return compaction_of(s)->count(p, e);
}

int compact_mask_parked(struct compact_plan *p, struct err *e)
{
	for (const char *name = NULL; span_next_name(buf_span(&p->parked_streams), &name);)
		if (parked_to_mask(p->s, span_str(name), p->end, &p->masked, e) < 0)
			return -1;
	if (p->masked.len == 0)
		return 0;
	seqs_sort(&p->masked);
	/* Without its cuts, the plan removes no further events. */
	memset(p->slots, 0, (p->mask + 1) * sizeof(*p->slots));
	return compaction_of(p->s)->mask(p, e);
}
