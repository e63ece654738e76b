#include "vigil/notify/queue_dir.h"

#include <unistd.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "os/access/untrusted.h"
#include "vigil/member.h"

#define STATUS_FILE "status"
#define FILE_MAX    (64u << 20)
#define ID_LEN      20

int queue_dir_open(int parent, const char *name, bool creates, struct err *e)
{
	const bool is_new = creates && io_os.mkdirat(parent, name, 0700) == 0;
	struct stat st;
	int dir;

	if (creates && !is_new && errno != EEXIST)
		return err_sys(e, "create '%s'", name);
	if (is_new && file_sync_dir(&io_os, parent, e) < 0)
		return -1;
	dir = untrusted_open_dir(&io_os, parent, name, e);
	if (dir < 0 || (fstat(dir, &st) == 0 && st.st_uid == geteuid()))
		return dir;
	file_close(&io_os, dir);
	return err_set(e, EPERM, "the store's directory '%s' belongs to another user", name);
}

static bool is_queue_name(const char *name)
{
	const char *dot = strrchr(name, '.');

	return strcmp(name, QUEUE_DIR_UNASSIGNED) == 0 ||
	       (dot != NULL && strlen(dot + 1) == 16 && strspn(dot + 1, "0123456789abcdef") == 16);
}

void queue_dir_each(int pending, queue_dir_fn *fn, void *arg)
{
	struct buf names = {0};
	struct err ignored;

	(void)io_os.list(pending, &names);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		const int queue =
		    is_queue_name(name) ? queue_dir_open(pending, name, false, &ignored) : -1;

		if (queue >= 0)
			fn(queue, name, arg);
		file_close(&io_os, queue);
	}
	buf_done(&names);
}

/* ---- Messages */

struct queue_listing queue_dir_list(int queue, struct buf *to)
{
	struct queue_listing l = {0};
	struct queued_message m = {0};
	struct buf names = {0};
	struct err ignored;

	(void)io_os.list(queue, &names);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		if (strlen(name) != ID_LEN || text_u64(name, 1, INT64_MAX - 1, &m.id, &ignored) < 0)
			continue;
		if (l.count++ == 0 || m.id < l.first)
			l.first = m.id;
		if (m.id > l.last)
			l.last = m.id;
		if (to != NULL)
			buf_add(to, &m, sizeof(m));
	}
	buf_done(&names);
	return l;
}

int queue_dir_write(int queue, uint64_t id, struct span message, struct err *e)
{
	char name[ID_LEN + 1] = "";

	text_put_u64_padded(name, id);
	return file_replace(&io_os, queue, name, message.p, message.len, 0600, e);
}

int queue_dir_read(int queue, uint64_t id, struct buf *to, struct err *e)
{
	char name[ID_LEN + 1] = "";

	text_put_u64_padded(name, id);
	return file_read(queue, name, FILE_MAX, to, e);
}

int queue_dir_remove(int queue, uint64_t id, struct err *e)
{
	char name[ID_LEN + 1] = "";

	text_put_u64_padded(name, id);
	if (io_os.unlinkat(queue, name) < 0 && errno != ENOENT)
		return err_sys(e, "remove '%s'", name);
	return file_sync_dir(&io_os, queue, e);
}

void queue_dir_remove_files(int queue, const char *part)
{
	struct buf names = {0};

	(void)io_os.list(queue, &names);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		if (strstr(name, part) != NULL)
			(void)io_os.unlinkat(queue, name);
	buf_done(&names);
}

/* ---- The status */

static void restore_message_state(struct delivery_queue *q, const struct json_value *object)
{
	const uint64_t id = json_each_u64(object, "message", 0);

	for (size_t i = 0; i < q->count; i++)
		if (q->messages[i].id == id) {
			q->messages[i].rejections = json_each_u64(object, "rejections", 0);
			q->messages[i].progress = json_each_u64(object, "requests_done", 0);
			q->messages[i].rounds_left = json_each_u64(object, "refused", 0);
			q->messages[i].is_delivered = json_each_u64(object, "sent", 0) != 0;
		}
}

struct queue_status queue_dir_read_status(int queue, struct delivery_queue *q)
{
	struct queue_status s = {0};
	struct buf text = {0};
	struct json_doc doc;
	struct err ignored;

	if (file_read(queue, STATUS_FILE, FILE_MAX, &text, &ignored) == 0 && text.len > 0 &&
	    json_scan(text.data, text.len, &doc, &ignored) == 0) {
		const struct json_value messages = json_each_find(&doc.value, "messages");
		struct json_each it;

		s.failures = json_each_u64(&doc.value, "tries", 0);
		s.retry_at_ns = json_each_u64(&doc.value, "retry_at_ns", 0);
		member_copy_text(s.error, sizeof(s.error), &doc.value, "error");
		member_copy_text(s.warning, sizeof(s.warning), &doc.value, "warning");
		q->probe_credit = json_each_u64(&doc.value, "probe_credit", 0);
		/*
		 * An older status has the state of one message at the top level.  The first round
		 * of deliveries replaces it with the current format.
		 */
		restore_message_state(q, &doc.value);
		json_each_begin(&it, &messages);
		for (struct json_member m; json_each_next(&it, &m);)
			restore_message_state(q, &m.value);
	}
	buf_done(&text);
	return s;
}

void queue_dir_write_status(int queue, const struct queue_status *s, const struct delivery_queue *q)
{
	struct buf text = {0};
	struct err ignored;

	if (s->failures == 0 && s->warning[0] == '\0') {
		(void)io_os.unlinkat(queue, STATUS_FILE);
		return;
	}
	buf_add_char(&text, '{');
	json_add_u64(&text, "tries", s->failures);
	json_add_u64_string(&text, "retry_at_ns", s->retry_at_ns);
	json_add_str(&text, "error", s->error);
	json_add_str(&text, "warning", s->warning);
	json_add_u64(&text, "probe_credit", q->probe_credit);
	member_begin_array(&text, "messages");
	for (size_t i = 0; i < q->count; i++) {
		buf_add_str(&text, i == 0 ? "{" : ",{");
		json_add_u64_string(&text, "message", q->messages[i].id);
		json_add_u64(&text, "rejections", q->messages[i].rejections);
		json_add_u64_string(&text, "requests_done", q->messages[i].progress);
		json_add_u64(&text, "refused", q->messages[i].rounds_left);
		json_add_u64(&text, "sent", q->messages[i].is_delivered);
		buf_add_char(&text, '}');
	}
	buf_add_str(&text, "]}\n");
	if (!text.failed)
		(void)file_replace_unsynced(&io_os, queue, STATUS_FILE, text.data, text.len, 0600,
		                            &ignored);
	buf_done(&text);
}
