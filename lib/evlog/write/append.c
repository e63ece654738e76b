/* append: collects the events of a commit in memory.  Nothing here changes the store. */
#include "evlog/write/append.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "evlog/write/commit_impl.h"
#include "evlog/write/commit_time.h"

struct commit *commit_new(void)
{
	return calloc(1, sizeof(struct commit));
}

void commit_free(struct commit *c)
{
	if (c == NULL)
		return;
	buf_done(&c->frames);
	buf_done(&c->names);
	buf_done(&c->kept);
	buf_done(&c->stamped);
	free(c->entries);
	free(c->states);
	free(c->by_stream);
	free(c->by_id);
	free(c->receipts);
	free(c);
}

void commit_clear(struct commit *c)
{
	buf_clear(&c->frames);
	buf_clear(&c->names);
	c->count = 0;
	c->given = 0;
	c->check_count = 0;
	c->state_count = 0;
}

size_t commit_count(const struct commit *c)
{
	return c->count;
}

bool commit_get_event(const struct commit *c, size_t i, struct event *ret)
{
	const struct commit_entry *n = &c->entries[i];

	*ret = (struct event){.kind = n->kind,
	                      .stream = entry_stream(c, n),
	                      .type = entry_type(c, n),
	                      .id = entry_id(c, n),
	                      .attrs = entry_attrs(c, n),
	                      .data = entry_data(c, n)};
	return n->refused;
}

static int check_event_size(const struct event *ev, struct err *e)
{
	assert(ev->stream.len > 0 && ev->stream.len <= FRAME_NAME_MAX);
	assert(ev->type.len > 0 && ev->type.len <= FRAME_NAME_MAX);
	assert(ev->id.len > 0 && ev->id.len <= FRAME_NAME_MAX);
	assert(ev->old_id.len <= FRAME_NAME_MAX);
	assert(ev->attrs.len > 0 && ev->data.len > 0);
	if (ev->attrs.len > FRAME_ATTRS_MAX)
		return err_set(e, EVLOG_BAD_EVENT,
		               "attributes have %zu bytes, at most %u are allowed", ev->attrs.len,
		               FRAME_ATTRS_MAX);
	if (ev->data.len > FRAME_DATA_MAX)
		return err_set(e, EVLOG_BAD_EVENT, "data has %zu bytes, at most %u are allowed",
		               ev->data.len, FRAME_DATA_MAX);
	return 0;
}

static char *put_frame_field(char *to, struct span v, char end)
{
	memcpy(to, v.p, v.len);
	to[v.len] = end;
	return to + v.len + 1;
}

static struct commit_entry *new_entry(struct commit *c)
{
	if (c->count == c->cap) {
		uint32_t cap = c->cap == 0 ? 64 : c->cap * 2;
		struct commit_entry *v = reallocarray(c->entries, cap, sizeof(*v));

		if (v == NULL)
			return NULL;
		c->entries = v;
		c->cap = cap;
	}
	return &c->entries[c->count];
}

int commit_add(struct commit *c, const struct evlog *s, const struct event *ev, struct err *e)
{
	size_t len = FRAME_FIXED + ev->stream.len + ev->type.len + ev->id.len + ev->attrs.len +
	             ev->data.len + 5;
	struct commit_entry *n = new_entry(c);
	char *line, *p;

	if (check_event_size(ev, e) < 0)
		return -1;
	if (c->count == COMMIT_EVENTS_MAX)
		return err_set(e, EVLOG_BAD_EVENT, "a commit has more than %u events",
		               COMMIT_EVENTS_MAX);
	if (c->frames.len + len > COMMIT_FRAMES_MAX)
		return err_set(e, EVLOG_BAD_EVENT,
		               "a commit has more than %u MiB with its attributes",
		               COMMIT_FRAMES_MAX >> 20);
	line = buf_reserve(&c->frames, len);
	if (n == NULL || line == NULL)
		return err_set(e, ENOMEM, "out of memory");
	p = put_frame_field(line + FRAME_FIXED, ev->stream, ' ');
	p = put_frame_field(p, ev->type, ' ');
	p = put_frame_field(p, ev->id, ' ');
	p = put_frame_field(p, ev->attrs, ' ');
	*n = (struct commit_entry){.at = c->frames.len,
	                           .len = (uint32_t)len,
	                           .data_at = (uint32_t)(p - line),
	                           .data_crc = crc32c(0, ev->data.p, ev->data.len),
	                           .stream_len = (uint8_t)ev->stream.len,
	                           .type_len = (uint8_t)ev->type.len,
	                           .id_len = (uint8_t)ev->id.len,
	                           .kind = ev->kind == 0 ? FRAME_EVENT : ev->kind,
	                           .id_given = ev->id_given,
	                           .id_decides = ev->id_decides,
	                           .old_id_len = (uint8_t)ev->old_id.len,
	                           .old_id_at = c->names.len,
	                           .state = NO_STATE,
	                           .expect = ev->expect,
	                           .stream_key = index_key(s, ev->stream, (struct span){"", 0}, 0),
	                           .id_key = index_key(s, ev->stream, ev->id, 0)};
	put_frame_field(p, ev->data, '\n');
	if (ev->old_id.len > 0)
		buf_add(&c->names, ev->old_id.p, ev->old_id.len);
	c->frames.len += len;
	c->count++;
	c->given += ev->id_given;
	return buf_ok(&c->names, e);
}

void commit_set_recorded_time(struct commit *c, uint64_t time_ns)
{
	c->entries[c->count - 1].time_ns = time_ns;
}

int commit_add_check(struct commit *c, struct span stream, struct expect x, struct err *e)
{
	struct commit_check *k = &c->checks[c->check_count];

	if (c->check_count == COMMIT_CHECKS_MAX)
		return err_set(e, ENOSPC, "more than %u streams to check", COMMIT_CHECKS_MAX);
	*k = (struct commit_check){.at = c->names.len, .len = stream.len, .expect = x};
	buf_add(&c->names, stream.p, stream.len);
	c->check_count++;
	return buf_ok(&c->names, e);
}
