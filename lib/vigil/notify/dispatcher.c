#include "vigil/notify/dispatcher.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/utf8_cut.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigil/table/jobs.h"

/* The queue for messages from before the first valid receiver, which takes it over. */
#define UNASSIGNED     "unassigned"
/* A shorter outage of a receiver is not a problem.  `shoal doctor` has the same limit. */
#define BROKEN_NS      (600 * CLOCK_NS_PER_SEC)
#define BROKEN_PROBLEM "receiver"

/* ---- Opening */

/* Returns the index of the receiver that has the hash in this name, or else all.count. */
static size_t find_queue_owner(const struct dispatcher *d, const char *name)
{
	size_t i = 0;

	while (i < d->all.count && strcmp(strchrnul(name, '.'), strchrnul(d->names[i], '.')) != 0)
		i++;
	return i;
}

/* Returns the name of the receiver's own queue or of a queue to take over, or else NULL. */
static const char *find_existing_queue(const struct dispatcher *d, struct span names, size_t i)
{
	const char *replaced = NULL;

	for (const char *name = NULL; span_next_name(names, &name);) {
		const size_t owner = find_queue_owner(d, name);

		if (owner == i)
			return name;
		if (strcmp(name, UNASSIGNED) == 0 ||
		    (owner == d->all.count &&
		     strncmp(name, d->names[i], strcspn(name, ".") + 1) == 0))
			replaced = name;
	}
	return replaced;
}

static int open_or_take_over_queue(const struct dispatcher *d, size_t i, struct err *e)
{
	struct buf names = {0};
	const char *existing, *name = d->names[i];
	int queue;

	if (file_list(&io_os, d->dir, &names, e) < 0)
		return -1;
	existing = find_existing_queue(d, buf_span(&names), i);
	/* A full disk may refuse the new name, and the queue is then used under its old name. */
	if (existing != NULL && strcmp(existing, name) != 0 &&
	    io_os.renameat(d->dir, existing, d->dir, name) < 0)
		name = existing;
	queue = queue_dir_open(d->dir, name, existing == NULL, e);
	queue_dir_remove_files(queue, ".tmp.");
	/* The rate limit and the progress of the replaced receiver do not apply to the new one. */
	if (existing != NULL && find_queue_owner(d, existing) != i) {
		struct delivery_queue empty = {0};
		struct queue_status s = queue_dir_read_status(queue, &empty);

		s.retry_at_ns = 0;
		s.warning[0] = '\0';
		queue_dir_write_status(queue, &s, &empty);
	}
	buf_done(&names);
	return queue;
}

struct receiver_queue *dispatcher_find_queue(struct dispatcher *d, int dir)
{
	struct stat wanted, st;

	for (size_t i = 0; i < d->all.count && fstat(dir, &wanted) == 0; i++)
		if (fstat(d->queues[i].dir, &st) == 0 && st.st_ino == wanted.st_ino)
			return &d->queues[i];
	return NULL;
}

static void remove_queue_if_unused(int queue, const char *name, void *arg)
{
	struct dispatcher *d = arg;
	const size_t count = queue_dir_list(queue, NULL).count;
	char label[RECEIVER_LABEL_SIZE], why[64];
	struct stat st;

	if (dispatcher_find_queue(d, queue) != NULL || fstat(queue, &st) < 0 ||
	    clock_wall_ns() / CLOCK_NS_PER_SEC - st.st_mtim.tv_sec < d->unused_s)
		return;
	queue_dir_remove_files(queue, "");
	snprintf(label, sizeof(label), "%.*s", (int)strcspn(name, "."), name);
	snprintf(why, sizeof(why), "its pending messages (%zu) were discarded", count);
	if (unlinkat(d->dir, name, AT_REMOVEDIR) == 0 && count > 0)
		d->warn(d->ctx, QUEUE_EXPIRED, label, why);
}

void dispatcher_open(struct dispatcher *d, int store)
{
	struct err e;

	d->dir =
	    queue_dir_open(store, QUEUE_DIR_PARENT, d->all.count > 0 || d->is_file_invalid, &e);
	for (size_t i = 0; i < d->all.count; i++) {
		uintmax_t hash = receiver_hash(&d->all.list[i]);

		/* The options of a server may repeat a destination. */
		do
			snprintf(d->names[i], QUEUE_DIR_NAME_SIZE, QUEUE_DIR_FORMAT,
			         d->all.list[i].label, hash++);
		while (find_queue_owner(d, d->names[i]) < i);
	}
	for (size_t i = 0; i < d->all.count; i++) {
		const struct receiver *r = &d->all.list[i];

		d->queues[i] = (struct receiver_queue){
		    .dir = d->dir >= 0 ? open_or_take_over_queue(d, i, &e) : -1,
		    .label = r->label,
		    .warn = d->warn,
		    .ctx = d->ctx,
		    .delivery = d->delivery};
		d->queues[i].delivery.receiver = r;
		/* A full disk is reported as a problem of the host, and not once a minute. */
		if (d->queues[i].dir < 0 && !file_is_full(&e))
			d->warn(d->ctx, QUEUE_NOT_OPENED, r->label, e.msg);
	}
	if (!d->is_file_invalid)
		queue_dir_each(d->dir, remove_queue_if_unused, d);
}

void dispatcher_close(struct dispatcher *d)
{
	for (size_t i = 0; i < d->all.count; i++)
		receiver_queue_close(&d->queues[i]);
	file_close(&io_os, d->dir);
	receiver_list_done(&d->all);
}

/* ---- Routing */

static bool is_alert_about(const struct dispatcher *d, const struct alert *a,
                           const struct receiver *r)
{
	struct span note = a->note;

	return span_is(a->host, span_str(d->own_host)) && note.len > 0 &&
	       span_is(span_cut(&note, ' '), span_str(BROKEN_PROBLEM)) &&
	       span_is(note, span_str(r->label));
}

/* A broken receiver does not count for the alert about itself. */
static bool is_routed_to(const struct dispatcher *d, const struct alert *a,
                         const struct receiver *r)
{
	bool has_match = false;

	for (size_t i = 0; i < d->all.count && !has_match; i++)
		has_match = receiver_matches(&d->all.list[i], a->host, a->job) &&
		            !is_alert_about(d, a, &d->all.list[i]);
	return !is_alert_about(d, a, r) && (!has_match || receiver_matches(r, a->host, a->job));
}

static void add_to_queues_without_receiver(struct dispatcher *d, struct span message)
{
	struct buf names = {0};
	struct err ignored;

	if (io_os.list(d->dir, &names) == 0 && names.len == 0)
		buf_add(&names, UNASSIGNED, sizeof(UNASSIGNED));
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		struct receiver_queue q = {.label = name, .warn = d->warn, .ctx = d->ctx};

		q.dir = queue_dir_open(d->dir, name, true, &ignored);
		if (dispatcher_find_queue(d, q.dir) == NULL)
			receiver_queue_add(&q, message, clock_wall_ns());
		receiver_queue_close(&q);
	}
	buf_done(&names);
}

int dispatcher_add_alerts(struct dispatcher *d, const struct alert *alerts, size_t count,
                          const char *url, struct err *e)
{
	const int64_t now_ns = clock_wall_ns();
	struct buf routed = {0}, message = {0};
	int r;

	if (d->is_file_invalid && count > 0)
		notification_put(&message, alerts, count, url, now_ns);
	if (message.len > 0 && !message.failed)
		add_to_queues_without_receiver(d, buf_span(&message));
	for (size_t i = 0; i < d->all.count; i++) {
		routed.len = message.len = 0;
		for (size_t k = 0; k < count; k++)
			if (is_routed_to(d, &alerts[k], &d->all.list[i]))
				buf_add(&routed, &alerts[k], sizeof(*alerts));
		if (routed.len > 0)
			notification_put(&message, (const void *)routed.data,
			                 routed.len / sizeof(*alerts), url, now_ns);
		if (message.len > 0 && !message.failed)
			receiver_queue_add(&d->queues[i], buf_span(&message), now_ns);
	}
	r = buf_ok(&routed, e) < 0 ? -1 : buf_ok(&message, e);
	buf_done(&routed);
	buf_done(&message);
	return r;
}

void dispatcher_add_forgotten(struct dispatcher *d, struct jobs *j, int64_t now_ns)
{
	struct buf message = {0};

	if (jobs_take_forgotten(j, &message, now_ns) && !message.failed)
		for (size_t i = 0; i < d->all.count; i++)
			if (receiver_tracks_incidents(&d->all.list[i]))
				receiver_queue_add(&d->queues[i], buf_span(&message), now_ns);
	buf_done(&message);
}

/* ---- Broken receivers */

size_t dispatcher_list_problems(const struct dispatcher *d,
                                struct host_problem ret[DISPATCHER_PROBLEMS_MAX])
{
	const int64_t now_ns = clock_wall_ns();
	size_t count = 0;

	for (size_t i = 0; i < d->all.count && count < DISPATCHER_PROBLEMS_MAX; i++) {
		const struct receiver_queue *q = &d->queues[i];
		const struct queue_status s =
		    queue_dir_read_status(q->dir, &(struct delivery_queue){0});
		const struct queue_listing l = queue_dir_list(q->dir, NULL);
		/* A single failure may be old only because the host has been off since then. */
		const bool is_broken = l.count > 0 && now_ns - (int64_t)l.first >= BROKEN_NS &&
		                       (s.failures > 1 || s.retry_at_ns != 0);
		struct err why;

		if (!is_broken && s.warning[0] == '\0')
			continue;
		err_set(&why, EIO, "%s%s", is_broken ? "does not accept its messages: " : "",
		        is_broken ? s.error : s.warning);
		ret[count] = (struct host_problem){0};
		snprintf(ret[count].name, sizeof(ret->name), "%s %s",
		         is_broken ? BROKEN_PROBLEM : "recipient of", q->label);
		memcpy(ret[count++].text, why.msg,
		       utf8_head(span_str(why.msg), sizeof(ret->text) - 1).len);
	}
	return count;
}
