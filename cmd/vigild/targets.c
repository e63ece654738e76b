#include "targets.h"

#include <stdlib.h>

#include "base/backoff.h"
#include "base/container_of.h"
#include "base/hash.h"
#include "net/client/post.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "tool/config_file.h"
#include "vigild.h"

/* A changed file is read only after this time, because an editor may still be writing it. */
#define SETTLE_NS (CLOCK_NS_PER_SEC / 2)

/* Neither the command nor the full URL is logged, because both often contain a secret. */
static void put_target_name(struct buf *to, const struct targets *t, const char *label)
{
	const struct receiver *list = t->receivers->all.list;

	buf_add_str(to, label);
	for (size_t i = 0; i < t->count; i++)
		if (list[i].label == label && receiver_http_url(&list[i]) != NULL) {
			buf_add_str(to, ", ");
			post_put_origin(to, receiver_http_url(&list[i]));
		}
	buf_add_char(to, '\0');
}

static void log_queue_event(void *ctx, enum queue_event event, const char *label, const char *why)
{
	static const char *const texts[] = {
	    [QUEUE_FAILED] = "cannot deliver a notification; retrying",
	    [QUEUE_DISCARDED] = "skipping a notification that the target keeps rejecting",
	    [QUEUE_OVERFLOWED] = "too many notifications are pending; discarding the oldest",
	    [QUEUE_LOST] = "a notification is lost: it can be neither stored nor delivered",
	    [QUEUE_NOT_OPENED] = "cannot open a queue; sending its notifications from memory",
	    [QUEUE_NOT_REMOVED] = "cannot record that a notification was delivered",
	    [QUEUE_EXPIRED] = "a target no longer exists"};
	const struct vigild *d = ctx;
	struct buf name = {0};

	put_target_name(&name, &d->targets, label);
	log_event(
	    &d->service.serve.log, event == QUEUE_FAILED ? LOG_WARN : LOG_ERROR, texts[event],
	    (const struct log_field[]){{.name = "target", .text = name.failed ? "" : name.data},
	                               {.name = "error", .text = why}},
	    2);
	buf_done(&name);
}

/* ---- The receivers file */

/* Returns the path or NULL, and updates t->seen_version.  A pipe never counts as changed. */
static const char *find_receivers_file(struct targets *t, char found[PATH_MAX])
{
	const char *path = t->file_option != NULL
	                       ? t->file_option
	                       : config_file_find(RECEIVERS_VARIABLE, RECEIVERS_FILE, found);
	struct buf text = {0};
	uint64_t version = 0;
	struct err ignored;
	struct stat st;

	if (path != NULL && stat(path, &st) == 0 && S_ISREG(st.st_mode)) {
		(void)secret_read(path, RECEIVERS_FILE_MAX, &text, &ignored);
		version = (uint64_t)crc32c(st.st_mode, text.data, text.len) + 1;
	}
	secret_done(&text);
	if (version != t->seen_version)
		t->seen_ns = clock_mono_ns();
	t->seen_version = version;
	return path;
}

int targets_read(struct targets *t, struct err *e)
{
	char found[PATH_MAX];
	const char *path = find_receivers_file(t, found);
	struct receiver_list all = {0};
	int r = path != NULL ? receiver_list_read(&all, path, e) : 0;

	t->read_version = t->seen_version;
	for (size_t i = 0; i < t->options.count && r == 0; i++)
		r = receiver_list_add(&all, &t->options.list[i], e);
	if (r < 0) {
		receiver_list_done(&all);
		return -1;
	}
	t->receivers = tool_alloc(1, sizeof(*t->receivers));
	t->receivers->all = all;
	t->count = all.count;
	return 0;
}

void targets_open(struct vigild *d)
{
	struct targets *t = &d->targets;

	memset(t->list, 0, sizeof(t->list));
	t->receivers->own_host = t->own_host;
	t->receivers->delivery =
	    (struct alert_delivery){.ca_file = tool_env("SHOAL_CA_FILE"), .stop = &t->stop};
	t->receivers->warn = log_queue_event;
	t->receivers->ctx = d;
	dispatcher_open(t->receivers, &d->store);
}

static void close_receivers(struct dispatcher *old)
{
	for (size_t i = 0; i < old->all.count; i++)
		receiver_queue_move_held(&old->queues[i], NULL);
	dispatcher_close(old);
	free(old);
}

/* An attempt in progress is not cancelled, because its message could then arrive twice. */
bool targets_follow_file(struct vigild *d)
{
	struct targets *t = &d->targets;
	struct dispatcher *old = t->receivers;
	char found[PATH_MAX];
	bool is_busy = t->test.is_busy;

	(void)find_receivers_file(t, found);
	if (t->seen_version == t->read_version)
		return true;
	for (size_t i = 0; i < t->count; i++) {
		old->queues[i].is_closing = true;
		is_busy |= t->list[i].is_busy;
	}
	if (is_busy || clock_mono_ns() - t->seen_ns < SETTLE_NS)
		return false;
	if (targets_read(t, &t->file_error) < 0) {
		vigild_log_error(d, LOG_ERROR, "keeping the previous receivers", &t->file_error);
		return true;
	}
	t->file_error.code = 0;
	targets_open(d);
	dispatcher_move_held(old, t->receivers);
	close_receivers(old);
	log_event(&d->service.serve.log, LOG_INFO, "the receivers file was read again", NULL, 0);
	return true;
}

/* ---- Delivering */

static void deliver_on_worker(uv_work_t *work)
{
	container_of(work, struct notify_target, work)->result = receiver_queue_deliver(work->data);
}

static void on_round_done(uv_work_t *work, int status)
{
	static const struct backoff pauses = {5 * CLOCK_NS_PER_SEC, 300 * CLOCK_NS_PER_SEC};
	struct notify_target *t = container_of(work, struct notify_target, work);
	const struct receiver_queue *q = work->data;
	struct vigild *d = q->ctx;
	const uint32_t failures = q->status.failures > 0 ? (uint32_t)q->status.failures : 1;
	const int64_t pause_ns =
	    q->status.retry_at_ns != 0
		? (int64_t)q->status.retry_at_ns - clock_wall_ns()
		: backoff_custom_delay_ns(&pauses, 2, BACKOFF_NONE, failures, 0);

	(void)status;
	t->is_busy = false;
	/* An empty queue is listed again too, in case the listing has failed. */
	t->retry_at_ns = clock_mono_ns() + pause_ns;
	d->targets.failures += t->result != QUEUE_ACCEPTED;
	targets_deliver_pending(d);
}

void targets_deliver_pending(struct vigild *d)
{
	struct targets *all = &d->targets;

	for (size_t i = 0; i < all->count && !all->stop && all->seen_version == all->read_version;
	     i++) {
		struct receiver_queue *q = &all->receivers->queues[i];
		struct notify_target *t = &all->list[i];

		/* A new message ends the pause, unless the receiver is known to be down. */
		if (t->is_busy || (clock_mono_ns() < t->retry_at_ns &&
		                   (t->last_id == q->last_id || t->result == QUEUE_UNAVAILABLE)))
			continue;
		q->is_closing = false;
		t->last_id = q->last_id;
		t->work.data = q;
		t->is_busy = uv_queue_work(&d->service.serve.loop, &t->work, deliver_on_worker,
		                           on_round_done) == 0;
	}
}

void targets_stop(struct targets *t)
{
	for (size_t i = 0; i < t->count; i++)
		t->receivers->queues[i].is_closing = true;
	t->stop = true;
}

void targets_close(struct targets *t)
{
	close_receivers(t->receivers);
}

size_t targets_waiting(const struct targets *t)
{
	size_t most = t->receivers->orphan_count;

	for (size_t i = 0; i < t->count; i++) {
		const size_t count = receiver_queue_count(&t->receivers->queues[i]);

		most = count > most ? count : most;
	}
	return most;
}
