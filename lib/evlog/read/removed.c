#include "evlog/read/removed.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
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

struct removed_count {
	struct evlog *s;
	struct span selector;
	struct removed_events *result;
};

static int count_if_compacted(const struct frame *head, uint64_t key, void *arg, struct err *e)
{
	struct removed_count *c = arg;
	struct frame f = *head;
	const bool is_deleted = head->kind == FRAME_DELETED;
	int r;

	(void)key;
	if (head->version == 0 || !evlog_selector_matches(c->selector, head->stream))
		return 0;
	if (c->result->streams == 0)
		snprintf(c->result->example, sizeof(c->result->example), "%.*s",
		         (int)head->stream.len, head->stream.p);
	r = evlog_seek_oldest(c->s, &f, e);
	/* A moved or imported stream has no pointer to its removed events. */
	if (r == 0)
		r = f.version > 0;
	c->result->streams += r > 0;
	c->result->has_expired |= r > 0 && !is_deleted && f.kind != FRAME_DELETED;
	return r < 0 ? -1 : 0;
}

int evlog_count_removed(struct evlog *s, struct span selector, struct removed_events *ret,
                        struct err *e)
{
	struct removed_count c = {.s = s, .selector = selector, .result = ret};

	*ret = (struct removed_events){0};
	if (s->backend->reader->has_removed != NULL && s->backend->reader->has_removed(s, e) == 0)
		return 0;
	return s->backend->reader->each_head(s, evlog_durable(s), count_if_compacted, &c, e);
}

static int add_if_erased(const struct frame *head, uint64_t key, void *arg, struct err *e)
{
	struct erased_streams *set = arg;

	(void)key;
	if (!frame_is_hard_delete(head))
		return 0;
	buf_add(&set->names, head->stream.p, head->stream.len);
	buf_add_char(&set->names, '\0');
	set->count++;
	return buf_ok(&set->names, e);
}

static int compare_erased_names(const void *left, const void *right)
{
	const struct span *a = left, *b = right;

	return a->len != b->len ? (a->len > b->len) - (a->len < b->len)
	                        : memcmp(a->p, b->p, a->len);
}

int erased_streams_find(struct evlog *s, struct erased_streams *ret, struct err *e)
{
	if (s->backend->reader->each_head(s, evlog_durable(s), add_if_erased, ret, e) < 0 &&
	    e->code != EVLOG_DAMAGED)
		return -1;
	if (ret->count == 0)
		return 0;
	ret->sorted = calloc(ret->count, sizeof(*ret->sorted));
	if (ret->sorted == NULL)
		return err_set(e, ENOMEM, "out of memory");
	for (size_t i = 0, at = 0; i < ret->count; at += ret->sorted[i++].len + 1)
		ret->sorted[i] = span_str(ret->names.data + at);
	qsort(ret->sorted, ret->count, sizeof(*ret->sorted), compare_erased_names);
	return 0;
}

bool erased_streams_has(const struct erased_streams *set, struct span stream)
{
	return set->sorted != NULL && bsearch(&stream, set->sorted, set->count, sizeof(stream),
	                                      compare_erased_names) != NULL;
}

void erased_streams_done(struct erased_streams *set)
{
	buf_done(&set->names);
	free(set->sorted);
	*set = (struct erased_streams){0};
}
