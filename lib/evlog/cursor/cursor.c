#include "evlog/cursor/cursor.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "evlog/cursor/cursor_impl.h"
#include "evlog/store/remote.h"
#include "evlog/store/store_impl.h"
#include "os/wait.h"

#define INSPECT_REPLY_MS 2000

struct cursor *cursor_open(struct evlog *s, const struct cursor_id *id, int64_t wait_ms,
                           bool *ret_new, struct err *e)
{
	struct cursor *c = malloc(sizeof(*c));

	if (c == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	*c = (struct cursor){.s = s, .fd = -1, .state = {.selector = "-", .program = "-"}};
	cursor_id_text(c->name, id);
	if (s->backend->cursors->acquire(c, wait_ms, e) < 0) {
		cursor_close(c);
		return NULL;
	}
	*ret_new = !c->has_state;
	return c;
}

void cursor_close(struct cursor *c)
{
	if (c != NULL)
		c->s->backend->cursors->close(c);
	free(c);
}

int cursor_lock_fd(const struct cursor *c)
{
	return c->fd;
}

struct cursor_state *cursor_state(struct cursor *c)
{
	return &c->state;
}

/* ---- Saving */

/*
 * Returns the recorded time of the event with the given sequence, or 0 if that event cannot be
 * read.
 */
static uint64_t time_of_event(struct evlog *s, uint64_t seq)
{
	struct err ignored;
	struct frame f;

	return evlog_get(s, seq, &f, &ignored) > 0 ? f.time_ns : 0;
}

/*
 * Makes all later saves of the cursor fail, and returns -1.  A failed sync cannot be retried, and a
 * partly written slot is unusable.
 */
static int mark_cursor_failed(struct cursor *c, struct err *e)
{
	c->failed = true;
	return err_wrap(e, "save cursor '%s'", c->name);
}

int cursor_write(struct cursor *c, int64_t now_ns, struct err *e)
{
	if (c->failed)
		return err_set(e, EIO, "save cursor '%s': an earlier save has failed", c->name);
	c->state.save++;
	c->state.time_ns = now_ns;
	c->state.event_ns = time_of_event(c->s, c->state.sequence);
	return c->s->backend->cursors->write(c, e) < 0 ? mark_cursor_failed(c, e) : 0;
}

int cursor_sync(struct cursor *c, struct err *e)
{
	const struct cursor_backend *backend = c->s->backend->cursors;

	if (c->failed || backend->sync == NULL)
		return 0;
	return backend->sync(c, e) < 0 ? mark_cursor_failed(c, e) : 0;
}

int cursor_save(struct cursor *c, int64_t now_ns, struct err *e)
{
	return cursor_write(c, now_ns, e) < 0 ? -1 : cursor_sync(c, e);
}

bool cursor_matches_log(struct evlog *s, const struct cursor_state *state)
{
	uint64_t ns;

	if (state->sequence > evlog_durable(s))
		return false;
	ns = state->event_ns != 0 ? time_of_event(s, state->sequence) : 0;
	return ns == 0 || ns == state->event_ns;
}

/* ---- Inspecting and removing */

int cursor_read(struct evlog *s, const struct cursor_id *id, struct cursor_state *ret,
                struct err *e)
{
	char name[CURSOR_TEXT_MAX];
	bool held;

	cursor_id_text(name, id);
	return s->backend->cursors->read(s, name, ret, &held, e);
}

bool cursor_is_held(struct evlog *s, const char *name)
{
	struct cursor c = {0};
	struct buf holders = {0};
	struct err e;
	bool held = false;

	if (evlog_dir_path(s) != NULL)
		return s->backend->cursors->read(s, name, &c.state, &held, &e) >= 0 && held;
	snprintf(c.lease_name, sizeof(c.lease_name), CURSOR_LEASE_PREFIX "%s", name);
	c.lease = evlog_inspect_lease(s, c.lease_name, &e);
	if (c.lease == NULL)
		return false;
	held = lock_holders(c.lease, &holders, wait_deadline_ms(INSPECT_REPLY_MS), &e) > 0;
	lock_close(c.lease);
	buf_done(&holders);
	return held;
}

int cursor_remove(struct evlog *s, const struct cursor_id *id, struct err *e)
{
	char name[CURSOR_TEXT_MAX];

	cursor_id_text(name, id);
	return s->backend->cursors->remove(s, name, e) < 0 ? err_wrap(e, "cursor '%s'", name) : 0;
}

/* ---- Listing */

struct cursor_list_entry {
	char name[CURSOR_NAME_MAX + 1];
	struct cursor_id id;
};

static int compare_cursor_ids(const void *left, const void *right)
{
	const struct cursor_list_entry *a = left;
	const struct cursor_list_entry *b = right;
	int order = strcmp(a->name, b->name);

	if (order == 0)
		order = (a->id.members > b->id.members) - (a->id.members < b->id.members);
	if (order == 0)
		order = (a->id.member > b->id.member) - (a->id.member < b->id.member);
	return order;
}

static ssize_t list_cursor_ids(struct evlog *s, struct cursor_list_entry **ret, struct err *e)
{
	struct buf names = {0};
	struct cursor_list_entry *v = NULL;
	struct err ignored;
	size_t count = 0;
	size_t n = 0;

	if (s->backend->cursors->list(s, &names, e) < 0) {
		buf_done(&names);
		return -1;
	}
	for (size_t i = 0; i < names.len; i++)
		count += names.data[i] == '\0';
	v = calloc(count + 1, sizeof(*v));
	for (const char *name = NULL; v != NULL && span_next_name(buf_span(&names), &name);)
		if (cursor_parse_id(name, v[n].name, &v[n].id, &ignored) == 0)
			n++;
	buf_done(&names);
	if (v == NULL)
		return err_set(e, ENOMEM, "out of memory");
	qsort(v, n, sizeof(*v), compare_cursor_ids);
	*ret = v;
	return (ssize_t)n;
}

int cursor_each(struct evlog *s, cursor_fn *fn, void *arg, struct err *e)
{
	struct cursor_list_entry *v = NULL;
	const ssize_t n = list_cursor_ids(s, &v, e);
	int r = n < 0 ? -1 : 0;

	for (ssize_t i = 0; r == 0 && i < n; i++) {
		struct cursor_state state;
		char name[CURSOR_TEXT_MAX];
		bool held = false;
		int found;

		/* A directory store lists a cursor once for each of its links. */
		if (i > 0 && compare_cursor_ids(&v[i - 1], &v[i]) == 0)
			continue;
		/* Sorting has moved the entry, so point the id at its name again. */
		v[i].id.name = v[i].name;
		cursor_id_text(name, &v[i].id);
		found = s->backend->cursors->read(s, name, &state, &held, e);
		if (found < 0 && e->code != EVLOG_DAMAGED)
			r = -1;
		else if (found != 0)
			r = fn(&v[i].id, found > 0 ? &state : NULL, held, arg, e);
	}
	free(v);
	return r;
}
