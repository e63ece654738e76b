#include "vigil/notify/notification.h"

#include <errno.h>

#include "base/count.h"
#include "base/hash.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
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
	put_unreported_indexes(b, alerts, count);
	json_out_key(b, "body");
	alert_put_webhook(b, alerts, count, url);
	buf_add_char(b, '}');
	buf_done(&sorted);
}

uint64_t notification_get_number(const struct json_value *object, const char *key)
{
	const struct json_value v = json_each_find(object, key);
	struct err ignored;
	uint64_t number;

	return v.type != JSON_NONE && json_get_u64(&v, &number, &ignored) == 0 ? number : 0;
}

static void set_common_link(struct notification *n)
{
	struct json_member first;
	struct json_each it;

	json_each_begin(&it, &n->alerts);
	if ((n->job.len > 0 || json_each_count(&n->alerts) == 1) && json_each_next(&it, &first))
		member_unescape(&n->url, &first.value, "generatorURL");
	if (n->url.len == 0)
		member_unescape(&n->url, &n->body, "externalURL");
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
	n->alerts = json_each_find(&n->body, "alerts");
	n->unreported = json_each_find(&doc.value, "unreported");
	status = json_each_find(&n->body, "status");
	n->is_resolved = json_string_is(&status, "resolved");
	n->created_ns = (int64_t)(notification_get_number(&doc.value, "created_ns") & INT64_MAX);
	member_unescape(&n->title, &doc.value, "title");
	member_unescape(&n->text, &doc.value, "text");
	member_unescape(&n->host, &doc.value, "host");
	member_unescape(&n->job, &doc.value, "job");
	set_common_link(n);
	if (n->title.failed || n->text.failed || n->host.failed || n->job.failed || n->url.failed)
		return err_set(e, ENOMEM, "out of memory");
	return 0;
}

void notification_done(struct notification *n)
{
	buf_done(&n->title);
	buf_done(&n->text);
	buf_done(&n->host);
	buf_done(&n->job);
	buf_done(&n->url);
}

uint64_t notification_subject_of(const struct json_value *alert)
{
	static const char *const names[] = {"host", "user", "name", "note"};
	static const unsigned char zero_key[HASH_SIP_KEY_LEN];
	const struct json_value labels = json_each_find(alert, "labels");
	struct buf subject = {0};
	uint64_t hash;

	for (size_t i = 0; i < COUNT(names); i++) {
		member_unescape(&subject, &labels, names[i]);
		buf_add_char(&subject, '\0');
	}
	hash = hash_sip(zero_key, subject.data, subject.len);
	buf_done(&subject);
	return hash;
}

void notification_add_subjects(struct subject_set *to, struct span json)
{
	struct notification n;
	struct json_each it;
	struct err ignored;

	(void)notification_parse(&n, json, &ignored);
	json_each_begin(&it, &n.alerts);
	for (struct json_member m; json_each_next(&it, &m);)
		subject_set_add(to, notification_subject_of(&m.value));
	notification_done(&n);
}
