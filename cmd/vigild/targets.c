#include "targets.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/count.h"
#include "net/client/post.h"
#include "os/clock.h"
#include "tool/tool.h"
#include "vigil/table/jobs_forgotten.h"
#include "vigild.h"

static void add_targets(struct targets *t, const struct receiver_list *from)
{
	for (size_t i = 0; i < from->count; i++) {
		const struct receiver *r = &from->list[i];
		unsigned number = 1;

		for (size_t k = 0; k < t->count; k++)
			number += t->list[k].receiver->kind == r->kind;
		t->list[t->count++] = (struct notify_target){
		    .receiver = r,
		    .is_option = from == &t->options,
		    .number = number,
		    .delivery = {
			.receiver = r, .ca_file = tool_env("SHOAL_CA_FILE"), .stop = &t->stop}};
	}
}

int targets_init(struct targets *t, struct err *e)
{
	if (t->options.count + t->file.count > TARGETS_MAX)
		return err_set(e, E2BIG, "there are more than %d receivers", TARGETS_MAX);
	add_targets(t, &t->options);
	add_targets(t, &t->file);
	return 0;
}

/* Returns the word with which the names of the cursors for this kind of receiver begin. */
static const char *cursor_prefix(enum receiver_kind kind)
{
	return kind == RECEIVER_COMMAND ? "notify" : receiver_kind_name(kind);
}

static bool is_cursor_of_kind(const char *name, enum receiver_kind kind)
{
	struct span rest = span_str(name);

	return span_is(span_cut(&rest, '-'), span_str(cursor_prefix(kind))) && rest.p != NULL;
}

/*
 * Logs an event about a target.  Neither the command nor the full URL is logged, because both often
 * contain a secret.
 */
static void log_target_event(const struct notify_target *t, enum log_level level, const char *what)
{
	const char *url = receiver_http_url(t->receiver);
	struct buf name = {0};

	if (t->is_option)
		buf_printf(&name, "--%s %u", cursor_prefix(t->receiver->kind), t->number);
	else
		buf_add_str(&name, t->receiver->label);
	if (url != NULL) {
		buf_add_str(&name, ", ");
		post_put_origin(&name, url);
	}
	buf_add_char(&name, '\0');
	log_event(
	    &t->d->service.serve.log, level, what,
	    (const struct log_field[]){{.name = "target", .text = name.failed ? "" : name.data},
	                               {.name = "message", .number = (int64_t)t->sequence},
	                               {.name = "error", .text = t->error.msg}},
	    3);
	buf_done(&name);
}

/* ---- Cursors. */

static bool is_cursor_name_in_use(const struct targets *t, const char *name)
{
	for (size_t i = 0; i < t->count; i++)
		if (strcmp(t->list[i].name, name) == 0)
			return true;
	return false;
}

/* An existing cursor.  Its `program` field holds a hash that identifies the target that used it. */
struct old_cursor {
	char name[sizeof(((struct notify_target *)0)->name)];
	char program[CURSOR_PROGRAM_LEN + 1];
	bool is_used;
};

struct old_cursors {
	struct old_cursor list[4 * TARGETS_MAX];
	size_t count;
};

static void format_target_hash(char to[CURSOR_PROGRAM_LEN + 1], const struct receiver *r)
{
	snprintf(to, CURSOR_PROGRAM_LEN + 1, "%032jx", (uintmax_t)receiver_hash(r));
}

static int add_existing_cursor(const struct cursor_id *id, const struct cursor_state *state,
                               bool held, void *arg, struct err *e)
{
	struct old_cursors *old = arg;
	struct old_cursor *c = &old->list[old->count];

	(void)held;
	(void)e;
	if (old->count == COUNT(old->list) || id->members != 0 ||
	    strlen(id->name) >= sizeof(c->name))
		return 0;
	*c = (struct old_cursor){.is_used = false};
	memcpy(c->name, id->name, strlen(id->name));
	if (state != NULL)
		memcpy(c->program, state->program, sizeof(c->program));
	old->count++;
	return 0;
}

static struct old_cursor *find_existing_cursor(struct old_cursors *old, const char *name)
{
	for (size_t i = 0; i < old->count; i++)
		if (strcmp(old->list[i].name, name) == 0)
			return &old->list[i];
	return NULL;
}

/*
 * Finds the cursor that the target used before, regardless of its current position on the command
 * line.
 */
static void find_previous_cursor(struct notify_target *t, struct old_cursors *old)
{
	char program[CURSOR_PROGRAM_LEN + 1];

	format_target_hash(program, t->receiver);
	for (size_t i = 0; i < old->count; i++) {
		struct old_cursor *c = &old->list[i];

		if (c->is_used || !is_cursor_of_kind(c->name, t->receiver->kind) ||
		    strcmp(c->program, program) != 0)
			continue;
		c->is_used = true;
		memcpy(t->name, c->name, sizeof(t->name));
		return;
	}
}

/*
 * Chooses a cursor for a new target: the cursor of its position if that cursor's target no longer
 * exists, and otherwise a new cursor.
 */
static void choose_cursor_for_new_target(struct notify_target *t, struct old_cursors *old,
                                         const struct targets *all)
{
	const char *kind = cursor_prefix(t->receiver->kind);
	char name[sizeof(t->name)];
	struct old_cursor *c;

	snprintf(name, sizeof(name), "%s-%u", kind, t->number);
	c = find_existing_cursor(old, name);
	if (c != NULL && !c->is_used)
		c->is_used = true;
	else
		for (unsigned number = 1; c != NULL || is_cursor_name_in_use(all, name); number++) {
			snprintf(name, sizeof(name), "%s-%u", kind, number);
			c = find_existing_cursor(old, name);
		}
	memcpy(t->name, name, sizeof(t->name));
}

/*
 * Replaces a damaged cursor.  Its position is lost, so recent notifications are sent again: a
 * repeated alert does less harm than a missing alert.
 */
static int replace_damaged_cursor(struct notify_target *t, const struct cursor_id *id,
                                  struct err *e)
{
	struct outbox *outbox = &t->d->outbox;
	bool is_new;

	t->error = *e;
	if (cursor_remove(outbox->events, id, e) < 0)
		return -1;
	t->cursor = cursor_open(outbox->events, id, 0, &is_new, e);
	if (t->cursor == NULL)
		return -1;
	t->delivered = outbox_last_before(outbox, clock_wall_ns() - TARGETS_REPEAT_NS);
	t->sequence = t->delivered + 1;
	log_target_event(
	    t, LOG_WARN,
	    "a damaged cursor was replaced; the messages of the last 24 hours are sent again");
	return 0;
}

static int open_target_cursor(struct vigild *d, struct notify_target *t, struct err *e)
{
	const struct cursor_id id = {.name = t->name};
	bool is_new;

	t->d = d;
	/* Save the cursor at once, because it may be new or may have belonged to another target. */
	t->save_after_ns = 1;
	t->cursor = cursor_open(d->outbox.events, &id, 0, &is_new, e);
	if (t->cursor == NULL)
		return e->code == EVLOG_DAMAGED ? replace_damaged_cursor(t, &id, e) : -1;
	t->delivered = is_new ? outbox_last(&d->outbox) : cursor_state(t->cursor)->sequence;
	return 0;
}

/*
 * Saves the cursor, but not past the last notification on disk.  Notifications that are only in
 * memory may get different sequence numbers.
 */
static int save_target_cursor(struct notify_target *t, struct err *e)
{
	const struct cursor_id id = {.name = t->name};
	uint64_t kept = outbox_last_durable(&t->d->outbox);
	uint64_t to = t->delivered < kept ? t->delivered : kept;
	bool is_new;

	t->save_after_ns = to < t->delivered ? clock_mono_ns() + TARGETS_PAUSE_NS : 0;
	if (t->cursor == NULL)
		t->cursor = cursor_open(t->d->outbox.events, &id, 0, &is_new, e);
	if (t->cursor != NULL) {
		if (cursor_state(t->cursor)->sequence == to && to < t->delivered)
			return 0;
		cursor_state(t->cursor)->sequence = to;
		format_target_hash(cursor_state(t->cursor)->program, t->receiver);
		if (cursor_save(t->cursor, clock_wall_ns(), e) == 0)
			return 0;
		/*
		 * A cursor cannot be saved again after a failure, so close it and reopen it next
		 * time.
		 */
		cursor_close(t->cursor);
		t->cursor = NULL;
	}
	t->save_after_ns = clock_mono_ns() + TARGETS_PAUSE_NS;
	return -1;
}

/*
 * Removes the cursor of a target that no longer exists.  If the target returns, it counts as new
 * and gets no old notifications, so none need to be retained for it.
 */
static int remove_cursor_if_unused(const struct cursor_id *id, const struct cursor_state *state,
                                   bool held, void *arg, struct err *e)
{
	struct vigild *d = arg;

	(void)state;
	if (held || id->members != 0 || is_cursor_name_in_use(&d->targets, id->name))
		return 0;
	for (unsigned kind = 0; kind < RECEIVER_KINDS; kind++)
		if (is_cursor_of_kind(id->name, (enum receiver_kind)kind))
			(void)cursor_remove(d->outbox.events, id, e);
	return 0;
}

int targets_open(struct vigild *d, struct err *e)
{
	struct targets *all = &d->targets;
	struct old_cursors old = {.count = 0};

	if (cursor_each(d->outbox.events, add_existing_cursor, &old, e) < 0)
		return -1;
	for (size_t i = 0; i < all->count; i++)
		find_previous_cursor(&all->list[i], &old);
	for (size_t i = 0; i < all->count; i++) {
		struct notify_target *t = &all->list[i];

		if (t->name[0] == '\0')
			choose_cursor_for_new_target(t, &old, all);
		if (open_target_cursor(d, t, e) < 0)
			return -1;
	}
	return cursor_each(d->outbox.events, remove_cursor_if_unused, d, e);
}

/* ---- Delivering a notification */

static void deliver_on_worker(uv_work_t *work)
{
	struct notify_target *t = work->data;

	t->has_failed = delivery_send(&t->delivery, buf_span(&t->message), &t->error) < 0;
}

static void schedule_delivery_retry(struct notify_target *t)
{
	int64_t pause_ns = TARGETS_PAUSE_NS;

	for (uint32_t i = 0; i < t->tries && pause_ns < TARGETS_PAUSE_MAX_NS; i++)
		pause_ns *= 2;
	t->retry_at_ns =
	    clock_mono_ns() + (pause_ns < TARGETS_PAUSE_MAX_NS ? pause_ns : TARGETS_PAUSE_MAX_NS);
	if (t->tries++ == 0)
		log_target_event(t, LOG_WARN, "cannot deliver a notification; retrying");
	t->d->targets.failures++;
}

static void advance_target_cursor(struct notify_target *t, uint64_t to)
{
	t->tries = 0;
	t->requests_done = 0;
	t->delivered_ahead = 0;
	t->retry_at_ns = 0;
	t->delivered = to;
	if (save_target_cursor(t, &t->error) < 0)
		log_target_event(t, LOG_ERROR, "cannot record that a notification was delivered");
}

/*
 * Handles a successful delivery.  If it was of the notification after a failing notification, the
 * target may have just recovered, so the failing notification gets a new series of attempts.
 */
static void handle_delivery_success(struct notify_target *t)
{
	if (t->is_lookahead) {
		t->delivered_ahead = t->sequence;
		t->tries = 0;
		t->retry_at_ns = 0;
		return;
	}
	/* A notification that was delivered ahead is repeated, because it has the newer state. */
	advance_target_cursor(t, t->sequence);
}

static void handle_delivery_failure(struct notify_target *t)
{
	const struct alert_delivery *attempt = &t->delivery;

	if (!t->is_lookahead && attempt->requests_done > t->requests_done) {
		t->requests_done = attempt->requests_done;
		/* The pauses stay short as long as each attempt makes progress. */
		t->tries = t->tries > 0 ? 1 : 0;
	}
	schedule_delivery_retry(t);
	if (attempt->wait_ns > 0)
		t->retry_at_ns = clock_mono_ns() + attempt->wait_ns;
	/* Give up if the target has accepted the following notification. */
	if (t->delivered_ahead != 0 && t->tries >= TARGETS_TRIES && attempt->is_rejected) {
		log_target_event(t, LOG_ERROR,
		                 "skipping a notification that the target keeps rejecting");
		advance_target_cursor(t, t->delivered_ahead);
	}
}

static void on_delivery_done(uv_work_t *work, int status)
{
	struct notify_target *t = work->data;

	(void)status;
	t->is_busy = false;
	if (!t->has_failed) {
		handle_delivery_success(t);
		targets_deliver_pending(t->d);
	} else if (!atomic_load(&t->d->targets.stop)) {
		handle_delivery_failure(t);
	}
}

/*
 * Skips a notification that cannot be read, so that it does not block later notifications.  Errors
 * other than damage may be temporary, so they are retried first.
 */
static void skip_unreadable_notification(struct notify_target *t)
{
	if (t->error.code != EVLOG_DAMAGED && t->tries + 1 < TARGETS_TRIES) {
		schedule_delivery_retry(t);
		return;
	}
	log_target_event(t, LOG_ERROR, "skipping a notification that cannot be read");
	advance_target_cursor(t, t->sequence);
}

/* A notification that the target skips would not show whether the target works. */
static int load_following_notification(const struct notify_target *t, uint64_t *ret_sequence,
                                       struct buf *to, struct err *e)
{
	int r;

	*ret_sequence = t->sequence;
	do {
		buf_clear(to);
		r = outbox_next(&t->d->outbox, *ret_sequence, ret_sequence, to, e);
	} while (r > 0 && !delivery_is_wanted(t->receiver, buf_span(to)));
	return r;
}

/*
 * Loads the next notification to deliver.  After every TARGETS_TRIES failures, loads the following
 * notification instead, to find out whether the target works at all.
 */
static int load_next_notification(struct notify_target *t, struct err *e)
{
	uint64_t following;
	struct buf other = {0};
	int r;

	t->is_lookahead = false;
	buf_clear(&t->message);
	r = outbox_next(&t->d->outbox, t->delivered, &t->sequence, &t->message, e);
	if (r <= 0 || t->delivered_ahead != 0 || t->tries == 0 || t->tries % TARGETS_TRIES != 0 ||
	    !t->delivery.is_rejected)
		return r;
	if (load_following_notification(t, &following, &other, e) > 0) {
		buf_done(&t->message);
		t->message = other;
		t->sequence = following;
		t->is_lookahead = true;
	} else {
		buf_done(&other);
	}
	return 1;
}

void targets_deliver_pending(struct vigild *d)
{
	int64_t now_ns = clock_mono_ns();

	for (size_t i = 0; i < d->targets.count && !atomic_load(&d->targets.stop); i++) {
		struct notify_target *t = &d->targets.list[i];
		int r;

		if (t->is_busy)
			continue;
		if (t->save_after_ns != 0 && now_ns >= t->save_after_ns)
			(void)save_target_cursor(t, &t->error);
		if (now_ns < t->retry_at_ns || t->delivered >= outbox_last(&d->outbox))
			continue;
		r = load_next_notification(t, &t->error);
		if (r < 0)
			skip_unreadable_notification(t);
		if (r <= 0)
			continue;
		t->delivery.requests_done = t->is_lookahead ? 0 : t->requests_done;
		t->work.data = t;
		t->is_busy = uv_queue_work(&d->service.serve.loop, &t->work, deliver_on_worker,
		                           on_delivery_done) == 0;
	}
}

void targets_enqueue_forgotten(struct vigild *d)
{
	const int64_t now_ns = clock_wall_ns();
	struct buf message = {0};
	bool is_wanted = false;
	struct err e;

	if (!jobs_take_forgotten(d->store.jobs, &message, now_ns))
		return;
	for (size_t i = 0; i < d->targets.count; i++)
		is_wanted |= receiver_tracks_incidents(d->targets.list[i].receiver);
	if (is_wanted && (buf_ok(&message, &e) < 0 ||
	                  outbox_put(&d->outbox, buf_span(&message), now_ns, &e) < 0))
		vigild_log_error(d, LOG_ERROR, "cannot resolve the incidents of forgotten jobs",
		                 &e);
	buf_done(&message);
}

/* ---- Shutdown */

void targets_stop(struct targets *t)
{
	atomic_store(&t->stop, true);
}

void targets_close(struct targets *t)
{
	for (size_t i = 0; i < t->count; i++) {
		cursor_close(t->list[i].cursor);
		buf_done(&t->list[i].message);
	}
	receiver_list_done(&t->file);
}

size_t targets_waiting(const struct targets *t)
{
	uint64_t most = 0;

	for (size_t i = 0; i < t->count; i++) {
		const struct notify_target *target = &t->list[i];
		uint64_t last = outbox_last(&target->d->outbox);

		if (last > target->delivered && last - target->delivered > most)
			most = last - target->delivered;
	}
	return most;
}
