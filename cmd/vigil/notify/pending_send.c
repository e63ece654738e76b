/* pending_send: queues the message of a check for each receiver, and delivers the queues. */
#include <signal.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "notify/pending.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/untrusted.h"
#include "os/wait.h"
#include "tool/config_file.h"
#include "tool/tool.h"
#include "vigil/notify/delivery.h"
#include "vigil/notify/message_format.h"

/* No further message is started after this time, because the next check is about to begin. */
#define DELIVERY_MS     45000
/* A check waits for a short rate limit to end, and leaves a longer one to a later check. */
#define SHORT_WAIT_NS   (5 * CLOCK_NS_PER_SEC)
#define SHORT_WAITS_MAX 3

/* ---- Queueing */

void check_receivers_open(struct check_receivers *c, const char *given, const char *store,
                          int64_t now_ns)
{
	char found[PATH_MAX];
	const char *path =
	    given != NULL ? given : config_file_find(RECEIVERS_VARIABLE, RECEIVERS_FILE, found);
	struct err e;

	c->is_file_invalid = path != NULL && receiver_list_read(&c->all, path, &e) < 0;
	if (c->is_file_invalid)
		tool_warn("%s", e.msg);
	/* A full log file must not keep the alerts from the receivers. */
	if (c->all.count > 0)
		tool_defer_output_error(true);
	c->dir = pending_open(store, c->all.count > 0 || c->is_file_invalid, &e);
	for (size_t i = 0; i < c->all.count; i++) {
		const struct receiver *r = &c->all.list[i];

		c->queue[i] = c->dir >= 0 ? pending_open_queue(c->dir, &c->all, r, &e) : -1;
		/* The check itself reports a full disk, and does not repeat that every minute. */
		if (c->queue[i] < 0 && !file_is_full(&e))
			tool_warn("cannot open the pending messages of %s: %s", r->label, e.msg);
	}
	if (c->dir >= 0 && !c->is_file_invalid)
		pending_expire_queues(c->dir, &c->all, now_ns);
}

/*
 * While the receivers file is invalid, a queue without a receiver probably belongs to a line with a
 * mistake.  The message waits there until the line is corrected.
 */
static void enqueue_for_missing_receivers(const struct check_receivers *c, int64_t now_ns)
{
	struct buf names = {0};
	struct err ignored;

	if (file_list(&io_os, c->dir, &names, &ignored) == 0 && names.len == 0 &&
	    io_os.mkdirat(c->dir, PENDING_UNASSIGNED, 0700) == 0)
		buf_add(&names, PENDING_UNASSIGNED, sizeof(PENDING_UNASSIGNED));
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		int queue = pending_queue_is_used(name, &c->all)
		                ? -1
		                : untrusted_open_dir(&io_os, c->dir, name, &ignored);

		if (queue >= 0)
			(void)pending_add_message(queue, name, buf_span(&c->message), now_ns,
			                          &ignored);
		file_close(&io_os, queue);
	}
	buf_done(&names);
}

void check_receivers_enqueue(struct check_receivers *c, int64_t now_ns)
{
	for (size_t i = 0; i < c->all.count; i++) {
		struct err ignored;

		c->is_unqueued[i] =
		    c->queue[i] < 0 ||
		    pending_add_message(c->queue[i], c->all.list[i].label, buf_span(&c->message),
		                        now_ns, &ignored) < 0;
	}
	if (c->is_file_invalid && c->dir >= 0)
		enqueue_for_missing_receivers(c, now_ns);
}

void check_receivers_enqueue_forgotten(struct check_receivers *c, struct jobs *j, int64_t now_ns)
{
	struct buf message = {0};
	struct err e;

	if (!jobs_take_forgotten(j, &message, now_ns))
		return;
	for (size_t i = 0; i < c->all.count; i++) {
		const struct receiver *r = &c->all.list[i];

		if (!receiver_tracks_incidents(r) || c->queue[i] < 0)
			continue;
		if (buf_ok(&message, &e) < 0 ||
		    pending_add_message(c->queue[i], r->label, buf_span(&message), now_ns, &e) < 0)
			tool_warn("cannot resolve the incidents of forgotten jobs in %s: %s",
			          r->label, e.msg);
	}
	buf_done(&message);
}

void check_receivers_close(struct check_receivers *c)
{
	if (c->all.count > 0)
		tool_defer_output_error(false);
	for (size_t i = 0; i < c->all.count; i++)
		file_close(&io_os, c->queue[i]);
	file_close(&io_os, c->dir);
	receiver_list_done(&c->all);
	buf_done(&c->message);
}

/* ---- Delivering */

struct queue_sender {
	int queue;
	struct alert_delivery delivery;
	struct queue_status status;
	unsigned short_waits;
};

/* Sends a message, starting after `requests_done` of its requests. */
static int send_stored_message(struct queue_sender *s, uint64_t message, size_t requests_done,
                               struct err *e)
{
	struct buf json = {0};
	int r = pending_read_message(s->queue, message, &json, e);

	s->delivery.requests_done = requests_done;
	s->delivery.wait_ns = 0;
	s->delivery.is_rejected = r < 0;
	if (r == 0)
		r = delivery_send(&s->delivery, buf_span(&json), e);
	buf_done(&json);
	return r;
}

static int send_and_remove_first(struct queue_sender *s, const struct queue_listing *l,
                                 struct err *e)
{
	if (send_stored_message(s, l->first, s->status.requests_done, e) < 0)
		return -1;
	return pending_remove_message(s->queue, l->first, e);
}

/*
 * Finds out whether the receiver rejects only the first message, by sending the second.  If that
 * succeeds, the receiver may just have recovered, so the first message gets a last attempt.  If it
 * is accepted now, the second stays in the queue, so that the receiver ends with the newer state.
 * Returns true if the first message has left the queue.
 */
static bool pass_rejected_message(struct queue_sender *s, const struct queue_listing *l)
{
	struct err e, ignored;

	if (send_stored_message(s, l->second, 0, &e) < 0)
		return false;
	if (send_and_remove_first(s, l, &e) == 0)
		return true;
	if (!s->delivery.is_rejected || pending_remove_message(s->queue, l->first, &ignored) < 0)
		return false;
	(void)pending_remove_message(s->queue, l->second, &ignored);
	tool_warn("discarded a message that %s keeps rejecting: %s", s->delivery.receiver->label,
	          e.msg);
	return true;
}

/* Returns true if the queue should be tried again during this check. */
static bool handle_failed_message(struct queue_sender *s, const struct queue_listing *l,
                                  const struct err *why)
{
	const struct alert_delivery *d = &s->delivery;

	s->status.requests_done = d->requests_done;
	if (d->wait_ns > 0 && d->wait_ns <= SHORT_WAIT_NS && s->short_waits++ < SHORT_WAITS_MAX) {
		struct err ignored;

		return wait_ready(NULL, 0, clock_mono_ns() + d->wait_ns, &ignored) == 0;
	}
	/* Only the first failure is printed, because cron mails all output. */
	if (s->status.tries++ == 0)
		tool_warn("cannot deliver a message to %s, and will retry: %s", d->receiver->label,
		          why->msg);
	memcpy(s->status.error, why->msg, sizeof(s->status.error));
	if (d->is_rejected && d->wait_ns == 0 && s->status.tries >= DELIVERY_TRIES &&
	    l->count > 1 && pass_rejected_message(s, l))
		return true;
	s->status.retry_at_ns = d->wait_ns > 0 ? (uint64_t)(clock_wall_ns() + d->wait_ns) : 0;
	return false;
}

/* A wait that is longer than any receiver can ask for means that the clock was set back. */
static bool is_rate_limited(const struct queue_status *status)
{
	const uint64_t now_ns = (uint64_t)clock_wall_ns();

	return status->retry_at_ns > now_ns && status->retry_at_ns - now_ns <= MESSAGE_WAIT_MAX_NS;
}

static void deliver_queue(struct queue_sender *s)
{
	const int64_t end_ns = wait_deadline_ms(DELIVERY_MS);
	struct queue_listing l;
	struct err e;

	/* An earlier check may still be delivering this queue. */
	if (flock(s->queue, LOCK_EX | LOCK_NB) < 0)
		return;
	pending_read_status(s->queue, &s->status);
	while (!is_rate_limited(&s->status) && pending_list_messages(s->queue, &l, &e) == 0) {
		if (s->status.message != l.first)
			s->status = (struct queue_status){.message = l.first};
		if (l.count == 0 || clock_mono_ns() > end_ns)
			break;
		if (send_and_remove_first(s, &l, &e) < 0 && !handle_failed_message(s, &l, &e))
			break;
	}
	pending_write_status(s->queue, &s->status);
	(void)flock(s->queue, LOCK_UN);
}

static void deliver_to_receiver(const struct check_receivers *c, size_t i)
{
	struct queue_sender s = {
	    .queue = c->queue[i],
	    .delivery = {.receiver = &c->all.list[i], .ca_file = tool_env("SHOAL_CA_FILE")}};
	struct err e;

	(void)signal(SIGPIPE, SIG_IGN);
	if (s.queue >= 0)
		deliver_queue(&s);
	s.delivery.requests_done = 0;
	if (c->is_unqueued[i] && delivery_send(&s.delivery, buf_span(&c->message), &e) < 0)
		tool_warn(
		    "a message for %s is lost, because it can be neither stored nor delivered: %s",
		    c->all.list[i].label, e.msg);
}

static bool has_messages_for(const struct check_receivers *c, size_t i)
{
	struct queue_listing l;
	struct err ignored;

	return c->is_unqueued[i] ||
	       (c->queue[i] >= 0 && pending_list_messages(c->queue[i], &l, &ignored) == 0 &&
	        l.count > 0);
}

/*
 * The child closes the other queues, because their locks belong to the shared descriptors.  The
 * lock of a killed sibling would otherwise last until this child ends.
 */
static _Noreturn void run_delivery_process(const struct check_receivers *c, size_t own)
{
	for (size_t i = 0; i < c->all.count; i++)
		if (i != own)
			file_close(&io_os, c->queue[i]);
	deliver_to_receiver(c, own);
	_exit(TOOL_OK);
}

void check_receivers_deliver(const struct check_receivers *c)
{
	pid_t children[RECEIVERS_MAX] = {0};

	tool_flush();
	for (size_t i = 0; i < c->all.count; i++) {
		if (!has_messages_for(c, i))
			continue;
		children[i] = fork();
		if (children[i] == 0)
			run_delivery_process(c, i);
	}
	for (size_t i = 0; i < c->all.count; i++) {
		/* A host that has run out of processes still has to send its alerts. */
		if (children[i] < 0)
			deliver_to_receiver(c, i);
		while (children[i] > 0 && waitpid(children[i], NULL, 0) < 0 && errno == EINTR)
			;
	}
}
