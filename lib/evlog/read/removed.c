#include "evlog/read/removed.h"

#include <stdio.h>
#include <string.h>

#include "evlog/store/store_impl.h"

enum step_result { STEP_FAILED = -1, STEP_DONE, STEP_REMOVED, STEP_UNKNOWN };

static enum step_result step_to_older_event(struct evlog *s, struct span stream, uint64_t seq,
                                            struct frame *f, struct err *e)
{
	struct frame to;
	int r;

	if (seq == 0)
		return STEP_UNKNOWN;
	r = store_read_header(s, seq, &to, e);
	if (r <= 0)
		return r < 0 ? STEP_FAILED : STEP_REMOVED;
	/* A stub that repair has left in the place of a lost event may have no stream. */
	if (!span_is(to.stream, stream) || to.version >= f->version)
		return STEP_UNKNOWN;
	*f = to;
	return STEP_DONE;
}

int dir_seek_oldest(struct evlog *s, struct frame *f, struct err *e)
{
	char name[FRAME_NAME_MAX];
	const struct span stream = {name, f->stream.len};
	enum step_result step = STEP_DONE;

	/* Copy the stream's name, because each step overwrites the buffer that holds it. */
	memcpy(name, f->stream.p, f->stream.len);
	while (step == STEP_DONE) {
		step = step_to_older_event(s, stream, f->jump, f, e);
		if (step == STEP_REMOVED || step == STEP_UNKNOWN)
			step = step_to_older_event(s, stream, f->prev, f, e);
	}
	return step == STEP_FAILED ? -1 : step == STEP_REMOVED;
}

int evlog_is_stream_cut(struct evlog *s, struct span stream, uint32_t first, uint64_t at_most,
                        struct err *e)
{
	struct frame f, before;
	int r;

	if (first == 0)
		return 0;
	/* If the first event has just disappeared, a rule or a compaction has moved the start. */
	r = evlog_get_version(s, stream, first, at_most, &f, e);
	if (r <= 0)
		return r < 0 ? -1 : 1;
	f.stream = stream;
	before = f;
	r = s->backend->reader->previous_frame(s, &before, e);
	if (r != 0)
		return r < 0 ? -1 : before.kind != FRAME_DELETED;
	/*
	 * In older stores, compaction has also removed the deletion, so only the absence of rules
	 * shows that there was one.  An import omits the rules, so its streams count as cut.
	 */
	r = evlog_seek_oldest(s, &f, e);
	return r < 0 ? -1 : r == 0 ? 1 : rules_ever_selected(s, stream, e);
}

struct cut_search {
	struct evlog *s;
	struct span selector;
	uint64_t end, after;
	bool has_removed;
	char *name;
};

/* Returns 1 if the log may have lost events of the stream that follow the sequence `after`. */
static int lacks_later_events(struct cut_search *c, struct frame *f, struct err *e)
{
	if (evlog_seek_oldest(c->s, f, e) < 0)
		return -1;
	if (f->version == 0 || f->kind == FRAME_DELETED)
		return 0;
	/* Without a pointer to the last removed event, it may directly precede the oldest event. */
	return c->after == 0 || (f->prev != 0 ? f->prev : f->seq - 1) > c->after;
}

/*
 * Until the next compaction, a rebuild would apply the rest of a stream that was cut and deleted.
 */
static int is_deleted_fragment(struct cut_search *c, struct frame *head, struct err *e)
{
	int r = c->after == CUT_INCLUDES_HIDDEN && c->has_removed && !frame_is_hard_delete(head);

	if (r > 0)
		r = rules_ever_selected(c->s, head->stream, e);
	return r > 0 ? lacks_later_events(&(struct cut_search){.s = c->s}, head, e) : r;
}

static int is_live_stream_cut(struct cut_search *c, struct frame *head, struct err *e)
{
	const struct span stream = head->stream;
	uint32_t first;
	int r = c->has_removed ? 1 : rules_ever_selected(c->s, stream, e);

	if (r > 0 && c->after != CUT_INCLUDES_HIDDEN)
		r = lacks_later_events(c, head, e);
	if (r > 0)
		r = evlog_first_version(c->s, stream, c->end, &first, e);
	return r > 0 ? evlog_is_stream_cut(c->s, stream, first, c->end, e) : r;
}

static int stop_at_cut_stream(const struct frame *head, uint64_t key, void *arg, struct err *e)
{
	struct cut_search *c = arg;
	struct frame f = *head;
	int r;

	(void)key;
	if (head->version == 0 || !evlog_selector_matches(c->selector, head->stream))
		return 0;
	snprintf(c->name, FRAME_NAME_MAX + 1, "%.*s", (int)head->stream.len, head->stream.p);
	f.stream.p = c->name;
	r = f.kind == FRAME_DELETED ? is_deleted_fragment(c, &f, e) : is_live_stream_cut(c, &f, e);
	if (r <= 0)
		c->name[0] = '\0';
	/* The reader of the events reports damage, and may have been told to skip it. */
	return r < 0 && (e->code == EVLOG_DAMAGED || e->code == EVLOG_GAP) ? 0 : r;
}

int evlog_find_cut_stream(struct evlog *s, struct span selector, uint64_t after,
                          char ret_name[FRAME_NAME_MAX + 1], struct err *e)
{
	const struct evlog_reader *reader = s->backend->reader;
	struct cut_search c = {s, selector, evlog_durable(s), after, true, ret_name};

	ret_name[0] = '\0';
	c.has_removed = reader->has_removed == NULL || reader->has_removed(s, e) != 0;
	if (!c.has_removed && (after != CUT_INCLUDES_HIDDEN || rules_count(s, c.end, e) == 0))
		return 0;
	if (reader->each_head(s, c.end, stop_at_cut_stream, &c, e) < 0 && e->code != EVLOG_DAMAGED)
		return -1;
	return ret_name[0] != '\0';
}
