#include "trace/trace_log.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/json/json.h"
#include "base/json/json_out.h"

/* ---- Looking up spans by id */

/*
 * Returns the hash table slot for an id.  The slot holds the span's index plus 1, or 0 if there is
 * no such span.
 */
static uint32_t *find_span_slot(const struct trace_log *t, const char *id)
{
	for (uint32_t at = crc32c(0, id, strlen(id));; at++) {
		uint32_t *slot = &t->by_id[at % t->slots];

		if (*slot == 0 || strcmp(t->spans[*slot - 1].id, id) == 0)
			return slot;
	}
}

struct trace_span *trace_log_find(const struct trace_log *t, const char *id)
{
	uint32_t number = t->by_id != NULL && *id != '\0' ? *find_span_slot(t, id) : 0;

	return number != 0 ? &t->spans[number - 1] : NULL;
}

static void index_span(struct trace_log *t, size_t i)
{
	if (*t->spans[i].id != '\0')
		*find_span_slot(t, t->spans[i].id) = (uint32_t)i + 1;
}

/*
 * Makes room for one more span; returns false if out of memory.  The hash table stays at most half
 * full, so that every search reaches a free slot.
 */
static bool make_room(struct trace_log *t)
{
	size_t slots = t->slots == 0 ? 64 : 2 * t->slots;
	struct trace_span *spans;
	uint32_t *by_id;

	if (t->count < t->slots / 2)
		return true;
	spans = reallocarray(t->spans, slots / 2, sizeof(*spans));
	if (spans == NULL)
		return false;
	t->spans = spans;
	by_id = calloc(slots, sizeof(*by_id));
	if (by_id == NULL)
		return false;
	free(t->by_id);
	t->by_id = by_id;
	t->slots = slots;
	for (size_t i = 0; i < t->count; i++)
		index_span(t, i);
	return true;
}

/* ---- Parsing lines */

struct line_reader {
	struct trace_log *log;
	struct json_doc doc;
	bool failed; /* An allocation has failed. */
	struct err *e;
};

static const char *copy_string_member(struct line_reader *r, const char *key)
{
	const struct json_value *v = json_find(&r->doc, key);
	struct buf b = {0};
	struct err ignored;
	char *copy;

	if (v == NULL || v->type != JSON_STRING)
		return "";
	(void)json_unescape(&b, v->p + 1, v->len - 2, &ignored);
	copy = arena_copy(&r->log->arena, b.data != NULL ? b.data : "", b.len, r->e);
	buf_done(&b);
	r->failed |= copy == NULL;
	return copy != NULL ? copy : "";
}

/*
 * Returns a number, or 0 if it is missing or invalid.  Times are stored as strings, because some
 * JSON readers cannot hold 64-bit integers.
 */
static int64_t get_number_member(const struct json_doc *doc, const char *key, uint64_t max)
{
	const struct json_value *v = json_find(doc, key);
	struct err ignored;
	uint64_t n = 0;

	return v != NULL && json_get_u64(v, &n, &ignored) == 0 && n <= max ? (int64_t)n : 0;
}

static const char *const kinds[] = {
    [TRACE_WORK] = "", [TRACE_SERVER] = "server", [TRACE_CLIENT] = "client"};

static const char *const owners[] = {
    [TRACE_OWNER_PROCESS] = "", [TRACE_OWNER_SCRIPT] = "script", [TRACE_OWNER_SHARED] = "shared"};

/* Returns the index of the member's value in `names`, or 0 if it is missing or unknown. */
static int get_enum_member(const struct json_doc *doc, const char *key, const char *const *names,
                           int last)
{
	const struct json_value *v = json_find(doc, key);

	for (int k = 1; v != NULL && k <= last; k++)
		if (json_string_is(v, names[k]))
			return k;
	return 0;
}

static struct span copy_object_member(struct line_reader *r, const char *key)
{
	const struct json_value *v = json_find(&r->doc, key);
	const char *copy;

	if (v == NULL || v->type != JSON_OBJECT)
		return span_str("{}");
	copy = arena_copy(&r->log->arena, v->p, v->len, r->e);
	r->failed |= copy == NULL;
	return copy != NULL ? (struct span){copy, v->len} : span_str("{}");
}

/*
 * Links an event to its span.  If the span has ended, it may have been sent already, so the event
 * is marked as detached and is sent separately.
 */
static void attach_event(struct trace_log *t, struct trace_span *event, size_t at)
{
	struct trace_span *parent = trace_log_find(t, event->parent);
	uint32_t number = (uint32_t)(event - t->spans) + 1;

	if (parent == NULL || parent->end != TRACE_OPEN) {
		event->is_detached = true;
		event->end_ns = event->begin_ns;
		event->ended_at = at;
		return;
	}
	if (parent->last_event != 0)
		t->spans[parent->last_event - 1].next_event = number;
	else
		parent->first_event = number;
	parent->last_event = number;
}

static void read_begin(struct line_reader *r, bool is_event, size_t at)
{
	struct trace_log *t = r->log;
	struct trace_span *s;

	if (!make_room(t)) {
		r->failed = true;
		return;
	}
	s = &t->spans[t->count];
	*s = (struct trace_span){.id = is_event ? "" : copy_string_member(r, "begin"),
	                         .parent = copy_string_member(r, is_event ? "event" : "parent"),
	                         .name = copy_string_member(r, "name"),
	                         .process = copy_string_member(r, "process"),
	                         .executable = copy_string_member(r, "executable"),
	                         .state = copy_string_member(r, "state"),
	                         .flags = (uint8_t)get_number_member(&r->doc, "flags", INT64_MAX),
	                         .labels = copy_object_member(r, "labels"),
	                         .end_labels = span_str("{}"),
	                         .resource = copy_object_member(r, "resource"),
	                         .begin_ns = get_number_member(&r->doc, "time", INT64_MAX),
	                         .kind = get_enum_member(&r->doc, "kind", kinds, TRACE_CLIENT),
	                         .owner =
	                             get_enum_member(&r->doc, "owner", owners, TRACE_OWNER_SHARED),
	                         .is_event = is_event};
	index_span(t, t->count++);
	if (is_event)
		attach_event(t, s, at);
}

static void read_end(struct line_reader *r, size_t at)
{
	struct trace_span *s = trace_log_find(r->log, copy_string_member(r, "end"));
	bool is_killed = json_find(&r->doc, "killed") != NULL;

	if (s == NULL)
		return;
	/*
	 * Keep the first end record, unless it was an exec or "killed".  "killed" is only a
	 * reader's guess, which a real end record corrects.
	 */
	if (s->end != TRACE_OPEN && (is_killed || (s->end == TRACE_ENDED && !s->is_exec)))
		return;
	s->is_exec = json_find(&r->doc, "exec") != NULL;
	s->end = is_killed ? TRACE_KILLED : TRACE_ENDED;
	s->end_ns = get_number_member(&r->doc, "time", INT64_MAX);
	s->ended_at = at;
	s->end_labels = copy_object_member(r, "labels");
	s->pid = (int)get_number_member(&r->doc, "pid", INT_MAX);
	s->status = json_find(&r->doc, "http") != NULL
	                ? (int)get_number_member(&r->doc, "http", 999)
	                : (int)get_number_member(&r->doc, "status", 255);
}

/*
 * Applies a "sent" mark.  A mark that points beyond its own line is ignored: it was meant for an
 * earlier file of the trace, since removed.
 */
static void read_sent(struct line_reader *r, size_t at)
{
	uint64_t offset = (uint64_t)get_number_member(&r->doc, "sent", INT64_MAX);

	if (offset <= at && offset > r->log->sent)
		r->log->sent = offset;
}

int trace_log_read(struct trace_log *t, struct span text, struct err *e)
{
	struct line_reader r = {.log = t, .e = e};
	struct err ignored;

	*t = (struct trace_log){0};
	while (text.len > 0 && !r.failed) {
		const size_t at = t->size;
		const struct span line = span_cut(&text, '\n');

		/* Skip partial lines, which a process leaves if it is killed while writing. */
		if (text.p == NULL)
			break;
		t->size += line.len + 1;
		if (json_scan(line.p, line.len, &r.doc, &ignored) < 0)
			continue;
		if (json_find(&r.doc, "begin") != NULL)
			read_begin(&r, false, at);
		else if (json_find(&r.doc, "event") != NULL)
			read_begin(&r, true, at);
		else if (json_find(&r.doc, "end") != NULL)
			read_end(&r, at);
		else if (json_find(&r.doc, "sent") != NULL)
			read_sent(&r, at);
	}
	if (!r.failed)
		return 0;
	trace_log_done(t);
	return err_set(e, ENOMEM, "out of memory");
}

void trace_log_done(struct trace_log *t)
{
	free(t->spans);
	free(t->by_id);
	arena_done(&t->arena);
	*t = (struct trace_log){0};
}

int trace_log_end_killed(struct trace_log *t, bool (*is_gone)(const struct trace_span *s),
                         struct buf *lines, struct err *e)
{
	int64_t *last_ns = calloc(t->count + 1, sizeof(*last_ns));

	if (last_ns == NULL)
		return err_set(e, ENOMEM, "out of memory");
	/* Children follow their parents, so one pass backwards carries the times upwards. */
	for (size_t i = t->count; i-- > 0;) {
		struct trace_span *s = &t->spans[i];
		const struct trace_span *parent = trace_log_find(t, s->parent);
		int64_t own_ns = s->end_ns > s->begin_ns ? s->end_ns : s->begin_ns;

		if (own_ns > last_ns[i])
			last_ns[i] = own_ns;
		if (parent != NULL && last_ns[i] > last_ns[parent - t->spans])
			last_ns[parent - t->spans] = last_ns[i];
		if (s->is_event || s->end != TRACE_OPEN || !is_gone(s))
			continue;
		s->end = TRACE_KILLED;
		s->end_ns = last_ns[i];
		s->ended_at = t->size;
		trace_put_end(lines, s);
	}
	free(last_ns);
	return buf_ok(lines, e);
}

bool trace_is_finished(const struct trace_span *s)
{
	return s->is_event ? s->is_detached : s->end != TRACE_OPEN;
}

/* ---- Writing lines */

static void put_nonempty_text_member(struct buf *to, const char *key, const char *text)
{
	if (text != NULL && *text != '\0')
		json_add_str(to, key, text);
}

void trace_put_begin(struct buf *to, const struct trace_span *s)
{
	buf_add_char(to, '{');
	put_nonempty_text_member(to, "begin", s->id);
	put_nonempty_text_member(to, s->is_event ? "event" : "parent", s->parent);
	json_add_u64_string(to, "time", (uint64_t)s->begin_ns);
	put_nonempty_text_member(to, "kind", kinds[s->kind]);
	put_nonempty_text_member(to, "process", s->process);
	put_nonempty_text_member(to, "name", s->name);
	put_nonempty_text_member(to, "executable", s->executable);
	put_nonempty_text_member(to, "owner", owners[s->owner]);
	if (s->flags != 0)
		json_add_u64_string(to, "flags", s->flags);
	if (s->state != NULL && strlen(s->state) <= TRACE_STATE_MAX)
		put_nonempty_text_member(to, "state", s->state);
	if (s->labels.len > 2)
		json_add_optional(to, "labels", s->labels);
	if (s->resource.len > 2)
		json_add_optional(to, "resource", s->resource);
	buf_add_str(to, "}\n");
}

void trace_put_end(struct buf *to, const struct trace_span *s)
{
	buf_add_char(to, '{');
	put_nonempty_text_member(to, "end", s->id);
	json_add_u64_string(to, "time", (uint64_t)s->end_ns);
	if (s->end_labels.len > 2)
		json_add_optional(to, "labels", s->end_labels);
	if (s->pid > 0)
		buf_printf(to, ",\"pid\":%d", s->pid);
	if (s->end == TRACE_KILLED)
		buf_add_str(to, ",\"killed\":true}\n");
	else
		buf_printf(to, ",\"%s\":%d%s}\n", s->kind == TRACE_WORK ? "status" : "http",
		           s->status, s->is_exec ? ",\"exec\":true" : "");
}

void trace_put_sent(struct buf *to, size_t offset)
{
	buf_printf(to, "{\"sent\":\"%zu\"}\n", offset);
}

/*
 * A 4xx status is a failure only for the client.  A server that refuses a bad request has worked
 * correctly.
 */
bool trace_has_failed(const struct trace_span *s)
{
	if (s->end != TRACE_ENDED || s->kind == TRACE_WORK)
		return s->end == TRACE_KILLED || s->status != 0;
	return s->status == 0 || s->status >= (s->kind == TRACE_SERVER ? 500 : 400);
}
