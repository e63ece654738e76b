#include "notify/pending.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/send.h"
#include "os/file.h"
#include "tool/config_file.h"
#include "tool/report/json_row.h"
#include "vigil.h"

static void print_queue_event(void *ctx, enum queue_event event, const char *label, const char *why)
{
	static const char *const around_label[][2] = {
	    [QUEUE_FAILED] = {"cannot deliver a message to ", ", and will retry: "},
	    [QUEUE_DISCARDED] = {"discarded a message that ", " keeps rejecting: "},
	    [QUEUE_OVERFLOWED] = {"", " has 1000 pending messages, so the oldest was discarded"},
	    [QUEUE_LOST] = {"a message for ",
	                    " is lost, because it can be neither stored nor delivered: "},
	    [QUEUE_NOT_OPENED] = {"cannot open the pending messages of ", ": "},
	    [QUEUE_NOT_REMOVED] = {"a message for ", " may be repeated: "},
	    [QUEUE_EXPIRED] = {"the receiver ", " no longer exists, so "}};

	(void)ctx;
	tool_warn("%s%s%s%s", around_label[event][0], label, around_label[event][1], why);
}

void pending_open(struct dispatcher *d, const char *given, const struct job_store *store)
{
	char found[PATH_MAX];
	const char *path =
	    given != NULL ? given : config_file_find(RECEIVERS_VARIABLE, RECEIVERS_FILE, found);
	struct err e;

	d->is_file_invalid = path != NULL && receiver_list_read(&d->all, path, &e) < 0;
	if (d->is_file_invalid)
		tool_warn("%s", e.msg);
	/* A full log file must not keep the alerts from the receivers. */
	if (d->all.count > 0)
		tool_defer_output_error(true);
	d->own_host = own_host_name();
	d->delivery.ca_file = tool_env("SHOAL_CA_FILE");
	d->warn = print_queue_event;
	dispatcher_open(d, store);
}

/* ---- Delivering */

static void deliver_queue(struct receiver_queue *q)
{
	(void)signal(SIGPIPE, SIG_IGN);
	/* While an earlier check delivers the directory, we send only the messages in memory. */
	if (flock(q->dir, LOCK_EX | LOCK_NB) < 0)
		file_close_and_clear(&q->dir);
	/* A further round finds the messages that later checks have added in the meantime. */
	while (receiver_queue_deliver(q) == QUEUE_ACCEPTED && q->policy.accepted_id != 0)
		;
	(void)flock(q->dir, LOCK_UN);
	receiver_queue_move_held(q, NULL);
}

/*
 * The child closes the other queues, because their locks belong to the shared descriptors.  The
 * lock of a killed sibling would otherwise last until this child ends.
 */
[[noreturn]] static void run_delivery_process(struct dispatcher *d, size_t own)
{
	for (size_t i = 0; i < d->all.count; i++)
		if (i != own)
			file_close(&io_os, d->queues[i].dir);
	deliver_queue(&d->queues[own]);
	_exit(TOOL_OK);
}

void pending_deliver_and_close(struct dispatcher *d)
{
	pid_t children[RECEIVERS_MAX] = {0};

	tool_flush();
	for (size_t i = 0; i < d->all.count; i++)
		if (receiver_queue_count(&d->queues[i]) > 0 && (children[i] = fork()) == 0)
			run_delivery_process(d, i);
	for (size_t i = 0; i < d->all.count; i++) {
		/* A host that has run out of processes still has to send its alerts. */
		if (children[i] < 0)
			deliver_queue(&d->queues[i]);
		while (children[i] > 0 && waitpid(children[i], NULL, 0) < 0 && errno == EINTR)
			;
	}
	if (d->all.count > 0)
		tool_defer_output_error(false);
	dispatcher_close(d);
}

/* ---- Showing */

struct queue_printer {
	bool as_json;
	size_t lines;
};

static void print_queue(int queue, const char *name, void *arg)
{
	const struct queue_status status =
	    queue_dir_read_status(queue, &(struct delivery_queue){0});
	const struct queue_listing l = queue_dir_list(queue, NULL);
	const struct span label = {name, strcspn(name, ".")};
	struct queue_printer *p = arg;
	struct buf line = {0};

	if (l.count == 0)
		return;
	p->lines++;
	if (p->as_json) {
		json_row_text(&line, "receiver", label);
		json_row_number(&line, "pending", l.count);
		json_row_time(&line, "since", (int64_t)l.first);
		if (status.error[0] != '\0')
			json_row_str(&line, "error", status.error);
		json_row_print(&line);
		return;
	}
	buf_printf(&line, "%.*s: %zu %s pending%s%s\n", (int)label.len, label.p, l.count,
	           l.count == 1 ? "message is" : "messages are",
	           status.error[0] != '\0' ? ": " : "", status.error);
	tool_show(line.data, line.len);
	buf_done(&line);
}

size_t pending_print(const char *store, bool as_json)
{
	struct queue_printer p = {as_json, outage_print(store, as_json) ? 1 : 0};
	struct err ignored;
	const int parent = file_open_dir(&io_os, AT_FDCWD, store, &ignored);
	const int pending = queue_dir_open(parent, QUEUE_DIR_PARENT, false, &ignored);

	queue_dir_each(pending, print_queue, &p);
	file_close(&io_os, pending);
	file_close(&io_os, parent);
	return p.lines;
}
