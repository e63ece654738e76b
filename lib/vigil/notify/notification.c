#include "vigil/notify/notification.h"

#include <errno.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "vigil/member.h"

static void put_common_host_and_job(struct buf *b, const struct alert *a, size_t count)
{
	bool same_host = true, same_job = true;

	for (size_t i = 1; i < count; i++) {
		same_host &= span_is(a[i].host, a[0].host);
		same_job &= span_is(a[i].job, a[0].job) && span_is(a[i].user, a[0].user);
	}
	if (same_host)
		json_add_span(b, "host", a->host);
	if (same_host && same_job)
		json_add_span(b, "job", a->job);
}

static void put_unreported_indexes(struct buf *b, const struct alert *alerts, size_t count)
{
	const char *comma = "";

	member_begin_array(b, "unreported");
	for (size_t i = 0; i < count && i < ALERT_BODY_MAX; i++)
		if (alerts[i].is_unreported) {
			buf_printf(b, "%s%zu", comma, i);
			comma = ",";
		}
	buf_add_char(b, ']');
}

enum urgency { NEW_ALERT, UNREPORTED_ALERT, REMINDER, RESOLUTION };

static enum urgency urgency_of(const struct alert *a)
{
	if (a->resolved_ns == 0)
		return a->is_reminder ? REMINDER : NEW_ALERT;
	return a->is_unreported ? UNREPORTED_ALERT : RESOLUTION;
}

/* The most urgent alerts come first, because a service may cut off the end of the message. */
void notification_put(struct buf *b, const struct alert *alerts, size_t count, const char *url,
                      int64_t now_ns)
{
	struct buf sorted = {0}, title = {0}, text = {0};

	for (enum urgency u = NEW_ALERT; u <= RESOLUTION; u++)
		for (size_t i = 0; i < count; i++)
			if (urgency_of(&alerts[i]) == u)
				buf_add(&sorted, &alerts[i], sizeof(alerts[i]));
	if (sorted.len > 0 && !sorted.failed)
		alerts = (const void *)sorted.data;
	buf_add_char(b, '{');
	alert_put_title(&title, alerts, count);
	member_put_buf(b, "title", &title);
	alert_put_text(&text, alerts, count);
	member_put_buf(b, "text", &text);
	put_common_host_and_job(b, alerts, count);
	json_add_u64_string(b, "created_ns", (uint64_t)now_ns);
	member_put_true(b, "routed", true);
	put_unreported_indexes(b, alerts, count);
	json_out_key(b, "body");
	alert_put_webhook(b, alerts, count, url);
	buf_add_char(b, '}');
	buf_done(&sorted);
}

/* Returns a member's text, which ends with a NUL. */
static struct span copy_member_text(struct notification *n, const struct json_value *object,
                                    const char *key)
{
	struct buf text = {0};
	const char *copy;

	(void)json_each_text(object, key, &text);
	copy = text.len > 0 ? arena_copy(&n->memory, text.data, text.len, &n->memory_error) : "";
	(void)buf_ok(&text, &n->memory_error);
	buf_done(&text);
	return span_str(copy != NULL ? copy : "");
}

static int64_t get_member_time_ns(struct notification *n, const struct json_value *object,
                                  const char *key)
{
	const struct span text = copy_member_text(n, object, key);
	struct err ignored;
	int64_t ns;

	return text_get_time(text.p, text.len, &ns, &ignored) == 0 && ns > 0 ? ns : 0;
}

static void restore_alerts(struct notification *n, struct json_value alerts,
                           struct json_value unreported)
{
	struct json_each it;
	int64_t index;

	n->page_url = copy_member_text(n, &n->body, "externalURL").p;
	n->alerts = arena_alloc(&n->memory, json_each_count(&alerts), sizeof(struct alert),
	                        &n->memory_error);
	json_each_begin(&it, &alerts);
	for (struct json_member m; n->alerts != NULL && json_each_next(&it, &m);) {
		const struct json_value labels = json_each_find(&m.value, "labels");
		const struct json_value texts = json_each_find(&m.value, "annotations");
		struct alert a = {.name = copy_member_text(n, &labels, "alertname").p,
		                  .severity = copy_member_text(n, &labels, "severity").p,
		                  .host = copy_member_text(n, &labels, "host"),
		                  .job = copy_member_text(n, &labels, "name"),
		                  .user = copy_member_text(n, &labels, "user"),
		                  .note = copy_member_text(n, &labels, "note"),
		                  .summary = copy_member_text(n, &texts, "summary"),
		                  .output = copy_member_text(n, &texts, "description"),
		                  .command = copy_member_text(n, &texts, "command"),
		                  .link = copy_member_text(n, &m.value, "generatorURL"),
		                  .since_ns = get_member_time_ns(n, &m.value, "startsAt"),
		                  .resolved_ns = get_member_time_ns(n, &m.value, "endsAt")};

		a.word = alert_word_for_name(a.name);
		n->alerts[n->count++] = a;
	}
	json_each_begin(&it, &unreported);
	for (struct json_member m; n->alerts != NULL && json_each_next(&it, &m);)
		if (json_get_i64(&m.value, &index) && (uint64_t)index < n->count)
			n->alerts[index].is_unreported = true;
}

int notification_parse(struct notification *n, struct span json, struct err *e)
{
	struct json_value status;
	struct json_doc doc;

	*n = (struct notification){.json = json};
	if (json_scan(json.p, json.len, &doc, e) < 0)
		return err_wrap(e, "the stored message is damaged");
	n->body = json_each_find(&doc.value, "body");
	if (n->body.type != JSON_OBJECT)
		return err_set(e, EBADMSG, "the stored message is damaged: it has no body");
	restore_alerts(n, json_each_find(&n->body, "alerts"),
	               json_each_find(&doc.value, "unreported"));
	status = json_each_find(&n->body, "status");
	n->is_resolved = json_string_is(&status, "resolved");
	n->is_routed = member_is_true(&doc, "routed");
	n->created_ns = (int64_t)(json_each_u64(&doc.value, "created_ns", 0) & INT64_MAX);
	n->title = copy_member_text(n, &doc.value, "title");
	n->text = copy_member_text(n, &doc.value, "text");
	n->host = copy_member_text(n, &doc.value, "host");
	n->job = copy_member_text(n, &doc.value, "job");
	if (n->count == 1 || (n->count > 1 && n->job.len > 0))
		n->url = n->alerts->link;
	if (n->url.len == 0)
		n->url = span_str(n->page_url);
	if (n->memory_error.code != 0)
		return err_set(e, ENOMEM, "out of memory");
	return 0;
}

void notification_done(struct notification *n)
{
	arena_done(&n->memory);
}
