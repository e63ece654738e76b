#include "vigil/notify/dispatcher.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/utf8_cut.h"
#include "os/clock.h"
#include "os/file.h"

/* If there is no receiver, a queue is removed once it has not changed for this long. */
#define UNUSED_S       (7 * INT64_C(86400))
/* A shorter outage of a receiver is not a problem.  `shoal doctor` has the same limit. */
#define BROKEN_NS      (600 * CLOCK_NS_PER_SEC)
#define BROKEN_PROBLEM "receiver"
#define HISTORY_FILE   "history"
#define HISTORY_MAX    (16384 * sizeof(struct history_entry))

/* Records that an alert was queued.  A lost entry can only cause a repeated alert. */
struct history_entry {
	uint64_t subject;
	int64_t time_ns;
};

struct alert_batch {
	const struct alert *alerts;
	size_t count;
	const char *url;
	int64_t time_ns;
	/* The id of a message that is routed again, or 0.  Unlike times, ids never decrease. */
	int64_t old_id;
};

/* ---- Routing */

/* Returns the label of the broken receiver that the alert reports, or an empty span. */
static struct span find_broken_receiver(const struct dispatcher *d, const struct alert *a)
{
	struct span note = a->note;

	return span_is(a->host, span_str(d->own_host)) && note.len > 0 &&
	               span_is(span_cut(&note, ' '), span_str(BROKEN_PROBLEM))
	           ? note
	           : span_str("");
}

/* The jobs of a host that is gone get no alerts of their own. */
static bool matches_job_of_gone_host(const struct jobs *j, const struct alert *a,
                                     const struct receiver *r)
{
	const struct host_entry *host = jobs_host_named(j, a->host.p);

	if (host == NULL || strcmp(a->name, "HostGone") != 0)
		return false;
	for (size_t i = jobs_first_index_of_host(j, host);
	     i < jobs_count(j) && jobs_at(j, i)->host == host; i++)
		if (receiver_matches(r, a->host, span_str(jobs_at(j, i)->name)))
			return true;
	return false;
}

/* All other receivers hear of a broken receiver, because those that match may be broken too. */
static bool is_routed_to(const struct dispatcher *d, const struct alert *a,
                         const struct receiver *r)
{
	const struct span broken = find_broken_receiver(d, a);

	if (span_is(a->summary, span_str(ALERT_FORGOTTEN)))
		return receiver_tracks_incidents(r);
	if (broken.len > 0)
		return !span_is(broken, span_str(r->label));
	return receiver_list_routes_to(&d->all, r, a->host, a->job) ||
	       matches_job_of_gone_host(d->store->jobs, a, r);
}

static bool has_same_or_newer_alert(const struct buf *history, struct history_entry alert,
                                    int64_t id)
{
	const struct history_entry *entries = (const void *)history->data;

	for (size_t i = 0; i < history->len / sizeof(alert); i++)
		if (entries[i].subject == alert.subject &&
		    (entries[i].time_ns == alert.time_ns || entries[i].time_ns >= id))
			return true;
	return false;
}

/* Queues the alerts that are routed to q, or all if it has no receiver.  Fails with ENOMEM. */
static int queue_alerts(struct dispatcher *d, struct receiver_queue *q, const struct alert_batch *b,
                        struct err *e)
{
	const struct receiver *to = q->delivery.receiver;
	struct buf history = {0}, routed = {0}, message = {0};
	int r;

	(void)file_read(q->dir, HISTORY_FILE, HISTORY_MAX, &history, e);
	history.len -= history.len % sizeof(struct history_entry);
	for (size_t i = 0; i < b->count; i++) {
		struct alert a = b->alerts[i];
		const struct history_entry entry = {alert_subject_hash(&a), b->time_ns};

		if (b->old_id != 0 && has_same_or_newer_alert(&history, entry, b->old_id))
			continue;
		if (to == NULL || is_routed_to(d, &a, to)) {
			buf_add(&history, &entry, sizeof(entry));
			buf_add(&routed, &a, sizeof(a));
		} else if (a.resolved_ns != 0 && receiver_tracks_incidents(to)) {
			/* An earlier version of the file may have routed the alert here. */
			a.is_unreported = false;
			buf_add(&routed, &a, sizeof(a));
		}
	}
	if (routed.len > 0)
		notification_put(&message, (const void *)routed.data,
		                 routed.len / sizeof(struct alert), b->url, b->time_ns);
	r = buf_ok(&routed, e) < 0 ? -1 : buf_ok(&message, e);
	if (r == 0 && routed.len > 0) {
		receiver_queue_add(q, buf_span(&message), b->time_ns);
		if (history.len > HISTORY_MAX)
			buf_consume(&history, history.len - HISTORY_MAX);
		(void)file_replace_unsynced(&io_os, q->dir, HISTORY_FILE, history.data, history.len,
		                            0600, e);
	}
	buf_done(&history);
	buf_done(&routed);
	buf_done(&message);
	return r;
}

int dispatcher_add_alerts(struct dispatcher *d, const struct alert *alerts, size_t count,
                          const char *url, struct err *e)
{
	const struct alert_batch b = {alerts, count, url, clock_wall_ns(), 0};
	int r = 0;

	if (d->is_file_invalid && count > 0) {
		struct receiver_queue q = {
		    .label = QUEUE_DIR_UNASSIGNED, .warn = d->warn, .ctx = d->ctx};

		q.dir = queue_dir_open(d->dir, QUEUE_DIR_UNASSIGNED, true, e);
		r = queue_alerts(d, &q, &b, e);
		receiver_queue_close(&q);
	}
	for (size_t i = 0; i < d->all.count && count > 0 && r == 0; i++)
		r = queue_alerts(d, &d->queues[i], &b, e);
	return r;
}

/* Returns false if the caller must keep the message. */
static bool reroute_message(struct dispatcher *d, uint64_t id, struct span json)
{
	struct notification n;
	struct err e;
	int r = notification_parse(&n, json, &e) < 0 && e.code == ENOMEM ? -1 : 0;
	const struct alert_batch b = {n.alerts, n.count, n.page_url,
	                              n.is_routed ? n.created_ns : (int64_t)id, (int64_t)id};

	/*
	 * Only new receivers get a damaged message, whose delivery reports the damage, or a
	 * message that was never routed, which all other receivers have.
	 */
	for (size_t i = 0; i < d->all.count && r == 0; i++)
		if (n.count == 0 && d->is_new[i])
			r = queue_dir_write(d->queues[i].dir, id, json, &e);
		else if (n.is_routed || d->is_new[i])
			r = queue_alerts(d, &d->queues[i], &b, &e);
	notification_done(&n);
	return r == 0 && d->all.count > 0;
}

void dispatcher_add_forgotten(struct dispatcher *d, struct jobs *j, int64_t now_ns)
{
	const struct alert *alerts;
	const size_t count = jobs_take_forgotten(j, now_ns, &alerts);
	struct buf message = {0};

	if (count > 0)
		notification_put(&message, alerts, count, "", now_ns);
	jobs_clear_forgotten(j);
	if (count > 0 && !message.failed)
		for (size_t i = 0; i < d->all.count; i++)
			if (receiver_tracks_incidents(&d->all.list[i]))
				receiver_queue_add(&d->queues[i], buf_span(&message), now_ns);
	buf_done(&message);
}

/* ---- Opening */

/* Returns the index of the receiver that has the hash in this name, or else all.count. */
static size_t find_queue_owner(const struct dispatcher *d, const char *name)
{
	size_t i = 0;

	while (i < d->all.count && strcmp(strchrnul(name, '.'), strchrnul(d->names[i], '.')) != 0)
		i++;
	return i;
}

static int open_own_queue(struct dispatcher *d, size_t i, struct err *e)
{
	struct buf names = {0};
	const char *name = d->names[i];
	int queue;

	if (file_list(&io_os, d->dir, &names, e) < 0)
		return -1;
	d->is_new[i] = true;
	for (const char *old = NULL; d->is_new[i] && span_next_name(buf_span(&names), &old);) {
		d->is_new[i] = find_queue_owner(d, old) != i;
		/* If a full disk refuses the new label, the queue keeps its old name. */
		if (!d->is_new[i] && strcmp(old, name) != 0 &&
		    io_os.renameat(d->dir, old, d->dir, name) < 0)
			name = old;
	}
	queue = queue_dir_open(d->dir, name, d->is_new[i], e);
	queue_dir_remove_files(queue, ".tmp.");
	buf_done(&names);
	return queue;
}

/* Returns false if a message is left. */
static bool reroute_queue(struct dispatcher *d, int queue)
{
	struct buf json = {0};
	struct err ignored;
	uint64_t id;

	while ((id = queue_dir_list(queue, NULL).first) != 0 &&
	       queue_dir_read(queue, id, &json, &ignored) == 0 &&
	       reroute_message(d, id, buf_span(&json)) &&
	       queue_dir_remove(queue, id, &ignored) == 0)
		buf_clear(&json);
	buf_done(&json);
	return id == 0;
}

static void remove_queue_if_unused(int queue, const char *name, void *arg)
{
	struct dispatcher *d = arg;
	const size_t count = queue_dir_list(queue, NULL).count;
	char label[RECEIVER_LABEL_SIZE], why[96];
	bool is_rerouted;
	struct stat st;

	if (find_queue_owner(d, name) < d->all.count || fstat(queue, &st) < 0)
		return;
	is_rerouted = reroute_queue(d, queue);
	if (!is_rerouted && clock_wall_ns() / CLOCK_NS_PER_SEC - st.st_mtim.tv_sec < UNUSED_S) {
		d->orphan_count = MAX(d->orphan_count, count);
		return;
	}
	queue_dir_remove_files(queue, "");
	snprintf(label, sizeof(label), "%.*s", (int)strcspn(name, "."), name);
	snprintf(why, sizeof(why), "its pending messages (%zu) were %s", count,
	         is_rerouted ? "routed again" : "discarded");
	if (unlinkat(d->dir, name, AT_REMOVEDIR) == 0 && count > 0 &&
	    !(is_rerouted && strcmp(name, QUEUE_DIR_UNASSIGNED) == 0))
		d->warn(d->ctx, QUEUE_EXPIRED, label, why);
}

static void remove_receiver_queue_if_unused(int queue, const char *name, void *arg)
{
	if (strcmp(name, QUEUE_DIR_UNASSIGNED) != 0)
		remove_queue_if_unused(queue, name, arg);
}

void dispatcher_open(struct dispatcher *d, const struct job_store *store)
{
	struct err e;

	d->store = store;
	d->dir = queue_dir_open(store->dir, QUEUE_DIR_PARENT,
	                        d->all.count > 0 || d->is_file_invalid, &e);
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

		d->queues[i] =
		    (struct receiver_queue){.dir = d->dir >= 0 ? open_own_queue(d, i, &e) : -1,
		                            .label = r->label,
		                            .warn = d->warn,
		                            .ctx = d->ctx,
		                            .delivery = d->delivery};
		d->queues[i].delivery.receiver = r;
		/* A full disk is reported as a problem of the host, and not once a minute. */
		if (d->queues[i].dir < 0 && !file_is_full(&e))
			d->warn(d->ctx, QUEUE_NOT_OPENED, r->label, e.msg);
	}
	if (d->is_file_invalid)
		return;
	/* The unassigned messages come last, because they are the newest. */
	queue_dir_each(d->dir, remove_receiver_queue_if_unused, d);
	queue_dir_each(d->dir, remove_queue_if_unused, d);
}

void dispatcher_move_held(struct dispatcher *old, struct dispatcher *next)
{
	for (size_t i = 0; i < old->all.count; i++) {
		const size_t owner = find_queue_owner(next, old->names[i]);
		struct receiver_queue *q = &old->queues[i];

		if (owner < next->all.count)
			receiver_queue_move_held(q, &next->queues[owner]);
		for (struct held_message *m = q->held; m < q->held + QUEUE_HELD_MAX; m++)
			if (m->id != 0 && reroute_message(next, m->id, buf_span(&m->text)))
				m->id = 0;
	}
}

void dispatcher_close(struct dispatcher *d)
{
	for (size_t i = 0; i < d->all.count; i++)
		receiver_queue_close(&d->queues[i]);
	file_close(&io_os, d->dir);
	receiver_list_done(&d->all);
}

/* ---- Broken receivers */

size_t dispatcher_list_problems(const struct dispatcher *d,
                                struct host_problem ret[DISPATCHER_PROBLEMS_MAX])
{
	const int64_t now_ns = clock_wall_ns();
	size_t count = 0;

	if (d->is_file_invalid)
		ret[count++] = (struct host_problem){
		    .name = "receivers",
		    .text = "the file is invalid; 'vigil notify --test' shows the error"};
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
