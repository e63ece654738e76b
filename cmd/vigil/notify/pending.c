#include "notify/pending.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "client/outage.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/untrusted.h"
#include "tool/json_row.h"
#include "tool/tool.h"
#include "vigil/notify/notification.h"

#define PENDING_DIR     "pending"
#define STATUS_FILE     "status"
#define STATUS_MAX      8192
#define MESSAGE_MAX     (64u << 20)
#define QUEUE_NAME_SIZE (RECEIVER_LABEL_SIZE + 17)
#define UNUSED_QUEUE_S  (7 * INT64_C(86400))

/* ---- Messages */

static void format_message_name(char name[PENDING_NAME_LEN + 1], uint64_t message)
{
	text_put_u64_padded(name, message);
	name[PENDING_NAME_LEN] = '\0';
}

static void add_to_listing(struct queue_listing *l, uint64_t message)
{
	l->count++;
	if (message > l->last)
		l->last = message;
	if (l->first == 0 || message < l->first) {
		l->second = l->first;
		l->first = message;
	} else if (l->second == 0 || message < l->second) {
		l->second = message;
	}
}

int pending_list_messages(int queue, struct queue_listing *ret, struct err *e)
{
	struct buf names = {0};
	int r = file_list(&io_os, queue, &names, e);

	*ret = (struct queue_listing){0};
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		struct err ignored;
		uint64_t message;

		if (strlen(name) == PENDING_NAME_LEN &&
		    text_u64(name, 1, INT64_MAX - 1, &message, &ignored) == 0)
			add_to_listing(ret, message);
	}
	buf_done(&names);
	return r;
}

int pending_add_message(int queue, const char *label, struct span message, int64_t now_ns,
                        struct err *e)
{
	char name[PENDING_NAME_LEN + 1];
	struct queue_listing l;

	if (pending_list_messages(queue, &l, e) < 0)
		return -1;
	/* The order of the names must not depend on a clock that may have been set back. */
	format_message_name(name, (uint64_t)now_ns > l.last ? (uint64_t)now_ns : l.last + 1);
	if (file_replace(&io_os, queue, name, message.p, message.len, 0600, e) < 0)
		return -1;
	if (l.count >= PENDING_MESSAGES_MAX && pending_remove_message(queue, l.first, e) == 0)
		tool_warn("%s has %d pending messages, so the oldest was discarded", label,
		          PENDING_MESSAGES_MAX);
	return 0;
}

int pending_read_message(int queue, uint64_t message, struct buf *to, struct err *e)
{
	char name[PENDING_NAME_LEN + 1];

	format_message_name(name, message);
	return file_read(queue, name, MESSAGE_MAX, to, e);
}

int pending_remove_message(int queue, uint64_t message, struct err *e)
{
	char name[PENDING_NAME_LEN + 1];

	format_message_name(name, message);
	if (io_os.unlinkat(queue, name) < 0 && errno != ENOENT)
		return err_sys(e, "remove '%s'", name);
	return file_sync_dir(&io_os, queue, e);
}

/* ---- The status of a queue */

static uint64_t get_number_member(const struct json_doc *doc, const char *key)
{
	const struct json_value *v = json_find(doc, key);
	struct err ignored;
	uint64_t number;

	return v != NULL && json_get_u64(v, &number, &ignored) == 0 ? number : 0;
}

void pending_read_status(int queue, struct queue_status *ret)
{
	struct buf text = {0}, error = {0};
	struct json_doc doc;
	struct err ignored;

	*ret = (struct queue_status){0};
	if (file_read(queue, STATUS_FILE, STATUS_MAX, &text, &ignored) == 0 && text.len > 0 &&
	    json_scan(text.data, text.len, &doc, &ignored) == 0) {
		ret->message = get_number_member(&doc, "message");
		ret->tries = get_number_member(&doc, "tries");
		ret->requests_done = get_number_member(&doc, "requests_done");
		ret->retry_at_ns = get_number_member(&doc, "retry_at_ns");
		notification_put_member(&error, &doc.value, "error");
		if (error.len > 0 && error.len < sizeof(ret->error))
			memcpy(ret->error, error.data, error.len);
	}
	buf_done(&text);
	buf_done(&error);
}

/* Errors are ignored, because a lost status only makes the next attempt come sooner. */
void pending_write_status(int queue, const struct queue_status *status)
{
	struct buf text = {0};
	struct err ignored;

	if (status->tries == 0) {
		(void)io_os.unlinkat(queue, STATUS_FILE);
		return;
	}
	buf_add_char(&text, '{');
	json_add_u64_string(&text, "message", status->message);
	json_add_u64(&text, "tries", status->tries);
	json_add_u64(&text, "requests_done", status->requests_done);
	json_add_u64_string(&text, "retry_at_ns", status->retry_at_ns);
	json_add_str(&text, "error", status->error);
	buf_add_str(&text, "}\n");
	if (!text.failed)
		(void)file_replace_unsynced(&io_os, queue, STATUS_FILE, text.data, text.len, 0600,
		                            &ignored);
	buf_done(&text);
}

/* ---- Queues */

static int make_private_dir(int parent, const char *name, struct err *e)
{
	if (io_os.mkdirat(parent, name, 0700) == 0)
		return file_sync_dir(&io_os, parent, e);
	return errno == EEXIST ? 0 : err_sys(e, "create '%s'", name);
}

int pending_open(const char *store, bool creates, struct err *e)
{
	int parent = file_open_dir(&io_os, AT_FDCWD, store, e);
	int dir = -1;
	struct stat st;

	if (parent >= 0 && (!creates || make_private_dir(parent, PENDING_DIR, e) == 0))
		dir = untrusted_open_dir(&io_os, parent, PENDING_DIR, e);
	file_close(&io_os, parent);
	if (dir >= 0 && (fstat(dir, &st) < 0 || st.st_uid != geteuid())) {
		file_close(&io_os, dir);
		return err_set(e, EPERM, "'%s/" PENDING_DIR "' belongs to another user", store);
	}
	return dir;
}

static void format_queue_name(char name[QUEUE_NAME_SIZE], const struct receiver *r)
{
	snprintf(name, QUEUE_NAME_SIZE, "%s.%016jx", r->label, (uintmax_t)receiver_hash(r));
}

static bool queue_has_hash_of(const char *name, const struct receiver *r)
{
	const char *hash = strchr(name, '.');
	char own[QUEUE_NAME_SIZE];

	format_queue_name(own, r);
	return hash != NULL && strcmp(hash, own + strlen(r->label)) == 0;
}

static struct span queue_label(const char *name)
{
	return (struct span){name, strcspn(name, ".")};
}

bool pending_queue_is_used(const char *name, const struct receiver_list *all)
{
	for (size_t i = 0; i < all->count; i++)
		if (queue_has_hash_of(name, &all->list[i]))
			return true;
	return false;
}

/* Returns the name of the receiver's own queue or of a queue to take over, or else NULL. */
static const char *find_existing_queue(struct span names, const struct receiver_list *all,
                                       const struct receiver *r)
{
	const char *replaced = NULL;

	for (const char *name = NULL; span_next_name(names, &name);) {
		if (queue_has_hash_of(name, r))
			return name;
		if (strcmp(name, PENDING_UNASSIGNED) == 0 ||
		    (span_is(queue_label(name), span_str(r->label)) &&
		     !pending_queue_is_used(name, all)))
			replaced = name;
	}
	return replaced;
}

/* Removes what a killed check has left.  No message is being added, because we hold the store. */
static void remove_temporary_files(int queue)
{
	struct buf names = {0};
	struct err ignored;

	(void)file_list(&io_os, queue, &names, &ignored);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		if (strstr(name, ".tmp.") != NULL)
			(void)io_os.unlinkat(queue, name);
	buf_done(&names);
}

int pending_open_queue(int pending, const struct receiver_list *all, const struct receiver *r,
                       struct err *e)
{
	char name[QUEUE_NAME_SIZE];
	struct buf names = {0};
	const char *existing;
	int queue, result = 0;

	if (file_list(&io_os, pending, &names, e) < 0)
		return -1;
	format_queue_name(name, r);
	existing = find_existing_queue(buf_span(&names), all, r);
	if (existing == NULL)
		result = make_private_dir(pending, name, e);
	else if (strcmp(existing, name) != 0 &&
	         io_os.renameat(pending, existing, pending, name) < 0)
		result = err_sys(e, "rename '%s'", existing);
	queue = result == 0 ? untrusted_open_dir(&io_os, pending, name, e) : -1;
	if (queue >= 0)
		remove_temporary_files(queue);
	/* The rate limit and the progress of the replaced receiver do not apply to the new one. */
	if (queue >= 0 && existing != NULL && !queue_has_hash_of(existing, r))
		pending_write_status(queue, &(const struct queue_status){0});
	buf_done(&names);
	return queue;
}

static void remove_queue_if_old(int pending, const char *name, int64_t now_ns)
{
	struct buf files = {0};
	struct queue_listing l;
	struct err ignored;
	struct stat st;
	int queue = untrusted_open_dir(&io_os, pending, name, &ignored);

	if (queue >= 0 && fstat(queue, &st) == 0 &&
	    now_ns / CLOCK_NS_PER_SEC - st.st_mtim.tv_sec > UNUSED_QUEUE_S &&
	    pending_list_messages(queue, &l, &ignored) == 0 &&
	    file_list(&io_os, queue, &files, &ignored) == 0) {
		for (const char *file = NULL; span_next_name(buf_span(&files), &file);)
			(void)io_os.unlinkat(queue, file);
		if (unlinkat(pending, name, AT_REMOVEDIR) == 0 && l.count > 0)
			tool_warn(
			    "the receiver %.*s no longer exists, so its pending messages (%zu) "
			    "were discarded",
			    (int)queue_label(name).len, name, l.count);
	}
	file_close(&io_os, queue);
	buf_done(&files);
}

void pending_expire_queues(int pending, const struct receiver_list *all, int64_t now_ns)
{
	struct buf names = {0};
	struct err ignored;

	(void)file_list(&io_os, pending, &names, &ignored);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		if (!pending_queue_is_used(name, all))
			remove_queue_if_old(pending, name, now_ns);
	buf_done(&names);
}

/* ---- Showing the queues */

static void print_queue(int queue, struct span label, const struct queue_listing *l, bool as_json)
{
	struct queue_status status;
	struct buf line = {0};

	pending_read_status(queue, &status);
	if (as_json) {
		json_row_text(&line, "receiver", label);
		json_row_number(&line, "pending", l->count);
		json_row_time(&line, "since", (int64_t)l->first);
		if (status.error[0] != '\0')
			json_row_str(&line, "error", status.error);
		json_row_print(&line);
		return;
	}
	buf_printf(&line, "%.*s: %zu %s pending%s%s\n", (int)label.len, label.p, l->count,
	           l->count == 1 ? "message is" : "messages are",
	           status.error[0] != '\0' ? ": " : "", status.error);
	tool_show(line.data, line.len);
	buf_done(&line);
}

size_t pending_print(const char *store, bool as_json)
{
	struct buf names = {0};
	struct err ignored;
	int pending = pending_open(store, false, &ignored);
	size_t count = outage_print(store, as_json) ? 1 : 0;

	if (pending < 0)
		return count;
	(void)file_list(&io_os, pending, &names, &ignored);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		int queue = untrusted_open_dir(&io_os, pending, name, &ignored);
		struct queue_listing l;

		if (queue >= 0 && pending_list_messages(queue, &l, &ignored) == 0 && l.count > 0) {
			print_queue(queue, queue_label(name), &l, as_json);
			count++;
		}
		file_close(&io_os, queue);
	}
	buf_done(&names);
	file_close(&io_os, pending);
	return count;
}
