#include "saga/consumer.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/id.h"
#include "base/text.h"
#include "evlog/cursor/cursor.h"
#include "evlog/read/parked.h"
#include "evlog/read/read.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "sagarun/definition/step_kind.h"
#include "tool/out.h"
#include "tool/wrap/job_notice.h"

/*
 * The file ID.event holds these NUL-terminated fields: the sequence of the event, the cursor, the
 * store's path and UUID, and either NEW_CURSOR or an empty string.  The file of a new cursor is
 * empty, and disappears if the first batch fails, so its absence does not mean that the user has
 * removed it.
 *
 * Under `consume --stream` the event is unknown.  The first field is then the highest sequence that
 * the event can have, and an additional last field is the lowest.
 */
#define NEW_CURSOR   "new"
#define EVENT_SUFFIX ".event"
#define EVENT_FIELDS 5u
#define UUID_SIZE    (ID_HEX_LEN + 1)
#define NUMBERS_MAX  (2 * TEXT_U64_LEN + UUID_SIZE)
#define EVENT_MAX    (PATH_MAX + CURSOR_TEXT_MAX + NUMBERS_MAX + sizeof(NEW_CURSOR) + 1)

/*
 * The file is missing for another user or host, and after a restore or a power failure.  The saga
 * cannot be kept for ever then, because the host that has the file may be gone.
 */
#define UNSEEN_KEEP_NS (INT64_C(30) * 86400 * CLOCK_NS_PER_SEC)

bool has_consumer(void)
{
	return tool_env("EVLOG_CONSUMER") != NULL;
}

int status_for_consumer(int status)
{
	return status == TOOL_DATA && has_consumer() ? TOOL_CONFIG : status;
}

/* ---- Commands that cannot be run. */

/*
 * Returns true if the command may be found in this PATH.  A relative directory counts as a match,
 * because it depends on where the step runs.
 */
static bool may_be_in_path(const char *path, const char *name)
{
	char file[PATH_MAX];

	for (size_t len;; path += len + 1) {
		len = strcspn(path, ":");
		snprintf(file, sizeof(file), "%.*s/%s", (int)len, path, name);
		if (*path != '/' || access(file, X_OK) == 0)
			return true;
		if (path[len] == '\0')
			return false;
	}
}

/*
 * Commands with a slash are not checked, since an earlier step may create them.  Steps with `when`
 * are not checked either, since they may be skipped.
 */
const struct saga_step_def *find_step_without_program(const struct saga_def *def)
{
	const struct call_context x = {.def = def, .variable = tool_env};
	const char *own = tool_env("PATH");
	const char *path = call_get_variable(&x, "PATH");

	for (size_t i = 0; own != NULL && i < def->count; i++) {
		const struct saga_step_def *s = &def->steps[i];

		if (s->run.kind != &step_command || s->run.shell || s->when != NULL ||
		    strpbrk(s->run.argv[0], "/$") != NULL || may_be_in_path(own, s->run.argv[0]) ||
		    may_be_in_path(path, s->run.argv[0]))
			continue;
		return s;
	}
	return NULL;
}

void consumer_check_commands(const struct saga_def *def)
{
	const struct saga_step_def *s = has_consumer() ? find_step_without_program(def) : NULL;

	if (s != NULL)
		tool_dief(TOOL_CONFIG, "step '%s': the command '%s' is not found; nothing was run",
		          s->name, s->run.argv[0]);
}

bool consumer_is_saga_broken(const struct saga *s)
{
	const struct saga_step *st;

	if (!has_consumer() || s->state != SAGA_ROLLED_BACK || s->failed_step == SAGA_NO_STEP)
		return false;
	st = &s->steps[s->failed_step];
	if (st->state != SAGA_STEP_FAILED || (st->why != SAGA_EXIT && st->why != SAGA_NOT_RUN))
		return false;
	if (s->def->steps[s->failed_step].run.kind == &step_saga)
		return st->status == TOOL_CONFIG || st->status == TOOL_NOINPUT;
	return st->status == TOOL_NOCOMMAND || st->status == TOOL_NOEXEC;
}

int outcome_for_consumer(const struct saga *s, enum saga_outcome outcome, int status)
{
	if (s != NULL && consumer_is_saga_broken(s)) {
		tool_warn("step '%s' could not be run; stopping the consumer, because every event "
		          "would fail in the same way",
		          s->def->steps[s->failed_step].name);
		return TOOL_CONFIG;
	}
	/* An interrupted saga continues when its event is delivered again. */
	if (outcome == SAGA_IS_SUSPENDED || outcome == SAGA_IS_OPEN)
		return status;
	/* The saga is undone, stuck or waiting, which does not affect the next event. */
	if (status == TOOL_NO || status == STATUS_STUCK || status == STATUS_SUSPENDED)
		job_notice_failed_event(status);
	return status_for_consumer(status);
}

/* ---- The event that started a saga. */

static struct evlog *open_consumer_store(const char *path, char ret_uuid[UUID_SIZE], struct err *e)
{
	const struct evlog_config cfg = {.no_recover = true, .now_ns = clock_wall_ns()};
	struct buf ignored = {0};
	struct evlog *s = evlog_open(path, &cfg, &ignored, e);

	buf_done(&ignored);
	memset(ret_uuid, 0, UUID_SIZE);
	if (s != NULL)
		id_put_hex(ret_uuid, evlog_uuid(s));
	return s;
}

struct event_range {
	uint64_t first, last;
};

/*
 * Finds the sequences of the events that the consumer may be delivering.  Returns false unless the
 * cursor has a saved position.  `events` is NULL if it is unreadable.
 */
static bool find_event_range(struct evlog *events, const char *cursor, struct event_range *ret)
{
	char name[CURSOR_NAME_MAX + 1], replay_lock[CURSOR_TEXT_MAX];
	struct cursor_state state;
	struct cursor_id id;
	struct err ignored;

	if (events == NULL || cursor_parse_id(cursor, name, &id, &ignored) < 0 ||
	    cursor_read(events, &id, &state, &ignored) <= 0)
		return false;
	if (ret == NULL)
		return true;
	/* A retry of parked events delivers events that the cursor has passed. */
	snprintf(replay_lock, sizeof(replay_lock), "%s@parked", name);
	ret->first = cursor_is_held(events, replay_lock) ? 0 : state.sequence + 1;
	ret->last = evlog_durable(events);
	return true;
}

bool consumer_save_event(struct saga_store *p, const char *id)
{
	const char *last = tool_env("EVLOG_LAST");
	const char *cursor = tool_env("EVLOG_CURSOR");
	const char *store = cursor != NULL ? tool_env("EVLOG_STORE") : NULL;
	char uuid[UUID_SIZE];
	struct event_range range = {0};
	struct evlog *events;
	bool is_new;
	struct buf note = {0};
	struct err e;

	if (store == NULL)
		return false;
	events = open_consumer_store(store, uuid, &e);
	is_new = !find_event_range(events, cursor, last == NULL ? &range : NULL);
	if (events != NULL)
		evlog_close(events);
	if (last == NULL && is_new) { /* Without the file, gc waits for UNSEEN_KEEP_NS. */
		consumer_remove_event(p, id);
		return true;
	}
	if (last != NULL)
		buf_printf(&note, "%s%c", last, '\0');
	else
		buf_printf(&note, "%ju%c", (uintmax_t)range.last, '\0');
	buf_printf(&note, "%s%c%s%c%s%c", cursor, '\0', store, '\0', uuid, '\0');
	buf_printf(&note, "%s%c", is_new ? NEW_CURSOR : "", '\0');
	if (last == NULL)
		buf_printf(&note, "%ju%c", (uintmax_t)range.first, '\0');
	out_check_memory(&note);
	if (saga_store_open_private(p, true, &e) < 0 ||
	    file_replace_unsynced(&io_os, p->private_dir, join_store_name(id, EVENT_SUFFIX).text,
	                          note.data, note.len, 0600, &e) < 0)
		tool_dief(TOOL_IOERR,
		          "nothing was started: cannot record which event started '%s': %s", id,
		          e.msg);
	buf_done(&note);
	return true;
}

struct event_note {
	struct buf text;
	struct event_range events;
	char cursor_name[CURSOR_NAME_MAX + 1];
	struct cursor_id cursor;
	const char *store;
	const char *uuid; /* Empty if the store could not be opened. */
	bool was_new;
};

/*
 * Reads the file ID.event.  Returns false if it is missing or invalid.  The caller must free
 * ret->text in either case.
 */
static bool read_event_note(struct saga_store *p, const char *id, struct event_note *ret)
{
	const struct buf *text = &ret->text;
	const char *cursor, *newness, *first;
	struct err ignored;
	size_t fields = 0;

	*ret = (struct event_note){0};
	if (saga_store_open_private(p, false, &ignored) < 0 ||
	    untrusted_read(p->private_dir, join_store_name(id, EVENT_SUFFIX).text, EVENT_MAX,
	                   &ret->text, &ignored) < 0)
		return false;
	for (size_t i = 0; i < text->len; i++)
		fields += text->data[i] == '\0';
	if (fields != EVENT_FIELDS && fields != EVENT_FIELDS + 1)
		return false;
	cursor = text->data + strlen(text->data) + 1;
	ret->store = cursor + strlen(cursor) + 1;
	ret->uuid = ret->store + strlen(ret->store) + 1;
	newness = ret->uuid + strlen(ret->uuid) + 1;
	ret->was_new = strcmp(newness, NEW_CURSOR) == 0;
	first = fields > EVENT_FIELDS ? newness + strlen(newness) + 1 : text->data;
	return text_u64(first, 0, UINT64_MAX, &ret->events.first, &ignored) == 0 &&
	       text_u64(text->data, 0, UINT64_MAX, &ret->events.last, &ignored) == 0 &&
	       cursor_parse_id(cursor, ret->cursor_name, &ret->cursor, &ignored) == 0;
}

/* Returns 1 if one of the note's events is parked, 0 if not, or -1 on error. */
static int is_event_parked(struct evlog *s, const struct event_note *n, struct err *e)
{
	char stream[sizeof(PARK_PREFIX) + CURSOR_NAME_MAX], id[TEXT_U64_LEN + 1];
	struct seqs parked = {0};
	int r;

	snprintf(stream, sizeof(stream), PARK_PREFIX "%s", n->cursor.name);
	/* The id of a record is the event's sequence, so one event needs no scan. */
	snprintf(id, sizeof(id), "%020ju", (uintmax_t)n->events.last);
	if (n->events.first == n->events.last)
		return evlog_find_by_id(s, span_str(stream), span_str(id), evlog_durable(s),
		                        &(struct frame){0}, e);
	r = parked_events(s, span_str(stream), evlog_durable(s), &parked, e);
	for (size_t i = 0; r == 0 && i < parked.len; i++)
		r = parked.v[i] >= n->events.first && parked.v[i] <= n->events.last;
	seqs_done(&parked);
	return r;
}

/*
 * Returns 1 if the consumer's cursor is still before the event, or if a retry of parked events
 * could repeat committed work.  Otherwise returns 0, or -1 on error.
 */
static int is_event_pending(const struct event_note *n, bool is_committed, struct err *e)
{
	struct cursor_state state;
	char uuid[UUID_SIZE];
	struct evlog *s = open_consumer_store(n->store, uuid, e);
	int r = -1;

	if (s == NULL)
		return -1;
	if (*n->uuid != '\0' && strcmp(n->uuid, uuid) != 0)
		err_set(e, EVLOG_NO_STORE, "'%s' has been replaced by a different store", n->store);
	else
		r = cursor_read(s, &n->cursor, &state, e);
	if (r >= 0)
		r = r == 0 ? n->was_new : state.sequence < n->events.last;
	if (r == 0 && is_committed)
		r = is_event_parked(s, n, e);
	evlog_close(s);
	return r;
}

bool consumer_may_redeliver(struct saga_store *p, const struct saga_journal *j,
                            const char *lost_store)
{
	struct event_note note;
	struct err e;
	int r =
	    read_event_note(p, j->id, &note)
		? is_event_pending(&note, j->saga->state == SAGA_COMMITTED, &e)
		: j->has_event_note && evlog_clock_ns(p->log) - j->saga->last_ns < UNSEEN_KEEP_NS;

	if (r < 0 && lost_store != NULL && strcmp(lost_store, note.store) == 0)
		r = 0;
	if (r < 0)
		tool_warn(
		    "'%s' is kept, since its event may be delivered again: %s; if that store is "
		    "gone for good, add --lost-store '%s'",
		    j->id, e.msg, note.store);
	buf_done(&note.text);
	return r != 0;
}

void consumer_remove_event(struct saga_store *p, const char *id)
{
	struct event_note note;

	if (read_event_note(p, id, &note))
		(void)io_os.unlinkat(p->private_dir, join_store_name(id, EVENT_SUFFIX).text);
	buf_done(&note.text);
}
