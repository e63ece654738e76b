#include "vigil/notify/message_format.h"

#include "base/base64.h"
#include "base/hash.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/printable.h"
#include "base/utf8_cut.h"
#include "net/http/http_date.h"
#include "vigil/member.h"
#include "vigil/notify/message_text.h"

/* Slack recommends this limit, and truncates a text that is ten times as long. */
#define SLACK_TEXT_MAX        4000
#define DISCORD_TEXT_MAX      2000
#define TELEGRAM_TEXT_MAX     4096
/* ntfy turns a body of 4096 bytes or more into an attachment. */
#define NTFY_TEXT_MAX         4095
#define PAGERDUTY_SUMMARY_MAX 1024

/* These sizes keep the lines of a mail within 76 columns after base64 encoding. */
#define ENCODED_WORD_BYTES 39
#define MAIL_LINE_BYTES    57

static const unsigned char zero_key[HASH_SIP_KEY_LEN];

/* ---- Chat services */

static const struct chat_format {
	const char *key;            /* The member that holds the text. */
	const char *before, *after; /* Markup inside which the service shows text literally. */
	enum message_escape escape;
	size_t max;
	const char *settings; /* Further members, which turn off markup, mentions and previews. */
} chat_formats[RECEIVER_KINDS] = {
    [RECEIVER_SLACK] = {"text", "", "", MESSAGE_ENTITIES, SLACK_TEXT_MAX,
                        "\"mrkdwn\":false,\"unfurl_links\":false,\"unfurl_media\":false"},
    /* Flag 4 is SUPPRESS_EMBEDS. */
    [RECEIVER_DISCORD] = {"content", "```\n", "```", MESSAGE_CODE_BLOCK, DISCORD_TEXT_MAX,
                          "\"allowed_mentions\":{\"parse\":[]},\"flags\":4"},
    /* Outside a <pre> element, Telegram would turn @name into a mention even in plain text. */
    [RECEIVER_TELEGRAM] =
	{"text", "<pre>", "</pre>", MESSAGE_ENTITIES, TELEGRAM_TEXT_MAX,
         "\"parse_mode\":\"HTML\",\"link_preview_options\":{\"is_disabled\":true}"},
};

/* The title comes first if there are several alerts, because phones show only the first line. */
static void put_chat_body(struct buf *to, const struct receiver *r, const struct notification *n)
{
	const struct chat_format *f = &chat_formats[r->kind];
	struct buf text = {0}, value = {0}, end = {0};

	/* The link follows the markup, inside which it could not be clicked. */
	buf_printf(&end, "%s%s", f->after, n->url.len > 0 ? "\n" : "");
	message_text_put(&end, n->url, f->escape, f->max / 2);
	if (n->count > 1) {
		buf_add(&text, n->title.p, n->title.len);
		buf_add_char(&text, '\n');
	}
	buf_add(&text, n->text.p, n->text.len);
	buf_add_str(&value, f->before);
	message_text_put(&value, buf_span(&text), f->escape, f->max - strlen(f->before) - end.len);
	buf_add(&value, end.data, end.len);
	buf_add_char(to, '{');
	if (r->kind == RECEIVER_TELEGRAM)
		json_add_str(to, "chat_id", r->option[RECEIVER_CHAT]);
	member_put_buf(to, f->key, &value);
	buf_printf(to, ",%s}", f->settings);
	to->failed |= text.failed || end.failed;
	buf_done(&end);
	buf_done(&text);
}

/* ---- PagerDuty */

static void put_pagerduty_payload(struct buf *to, const struct alert *a)
{
	struct buf summary = {0}, shown = {0};

	buf_add(&summary, a->summary.p, a->summary.len);
	summary.len = printable_replace(summary.data, summary.len, '?');
	message_text_put(&shown, buf_span(&summary), MESSAGE_PLAIN, PAGERDUTY_SUMMARY_MAX);
	member_begin_object(to, "payload");
	member_put_buf(to, "summary", &shown);
	member_put_text(to, "source", a->host);
	member_put_text(to, "severity", span_str(a->severity));
	member_put_time(to, "timestamp", a->since_ns);
	member_put_text(to, "component", a->job);
	member_put_text(to, "class", span_str(a->name));
	member_begin_object(to, "custom_details");
	member_put_text(to, "user", a->user);
	member_put_text(to, "note", a->note);
	member_put_text(to, "output", a->output);
	member_put_text(to, "command", a->command);
	buf_add_str(to, "}}");
	to->failed |= summary.failed;
	buf_done(&summary);
}

static void put_pagerduty_event(struct buf *to, const struct receiver *r, const struct alert *a,
                                bool is_trigger)
{
	buf_add_char(to, '{');
	json_add_str(to, "routing_key", r->address);
	json_add_str(to, "event_action", is_trigger ? "trigger" : "resolve");
	json_out_key(to, "dedup_key");
	buf_printf(to, "\"vigil-%016jx\"", (uintmax_t)alert_subject_hash(a));
	if (is_trigger) {
		put_pagerduty_payload(to, a);
		json_add_str(to, "client", "vigil");
	}
	if (is_trigger && a->link.len > 0) {
		member_put_text(to, "client_url", a->link);
		buf_add_str(to, ",\"links\":[{\"text\":\"vigil\"");
		member_put_text(to, "href", a->link);
		buf_add_str(to, "}]");
	}
	buf_add_char(to, '}');
	buf_add_char(to, '\0');
}

/*
 * PagerDuty drops the resolution of an incident that it does not know, so a problem that ended
 * before it was reported is triggered first.
 */
static void put_pagerduty_events(struct buf *to, const struct receiver *r,
                                 const struct notification *n)
{
	for (size_t i = 0; i < n->count; i++) {
		const struct alert *a = &n->alerts[i];

		if (a->resolved_ns == 0 || a->is_unreported)
			put_pagerduty_event(to, r, a, true);
		if (a->resolved_ns != 0)
			put_pagerduty_event(to, r, a, false);
	}
}

/* ---- HTTP requests and replies */

void message_put_http_bodies(struct buf *to, const struct receiver *r, const struct notification *n)
{
	if (r->kind == RECEIVER_PAGERDUTY) {
		put_pagerduty_events(to, r, n);
		return;
	}
	if (chat_formats[r->kind].key != NULL)
		put_chat_body(to, r, n);
	else if (r->kind == RECEIVER_NTFY)
		message_text_put(to, n->text, MESSAGE_PLAIN, NTFY_TEXT_MAX);
	else
		buf_add(to, n->body.p, n->body.len);
	buf_add_char(to, '\0');
}

void message_put_http_url(struct buf *to, const struct receiver *r)
{
	const char *url = receiver_http_url(r);

	buf_add_str(to, url);
	if (r->kind == RECEIVER_TELEGRAM)
		buf_printf(to, "%sbot%s/sendMessage", url[strlen(url) - 1] == '/' ? "" : "/",
		           r->address);
	/* Without this parameter, Discord reports success even if it does not store the message. */
	if (r->kind == RECEIVER_DISCORD && strstr(url, "wait=") == NULL)
		buf_printf(to, "%cwait=true", strchr(url, '?') != NULL ? '&' : '?');
	buf_add_char(to, '\0');
}

static int64_t find_wait_in_body_ns(struct span body)
{
	struct json_value parameters, wait;
	struct json_doc doc;
	struct err ignored;

	if (body.len == 0 || json_scan(body.p, body.len, &doc, &ignored) < 0)
		return 0;
	parameters = json_each_find(&doc.value, "parameters");
	wait = json_each_find(parameters.type == JSON_OBJECT ? &parameters : &doc.value,
	                      "retry_after");
	return wait.type == JSON_NUMBER ? http_retry_after_ns((struct span){wait.p, wait.len}, 0)
	                                : 0;
}

int64_t message_retry_wait_ns(const char *retry_after, struct span body, int64_t now_ns)
{
	const int64_t body_ns = find_wait_in_body_ns(body);
	const int64_t header_ns = http_retry_after_ns(span_str(retry_after), now_ns);
	const int64_t ns = header_ns > body_ns ? header_ns : body_ns;

	return ns < 0 ? 0 : ns < MESSAGE_WAIT_MAX_NS ? ns : MESSAGE_WAIT_MAX_NS;
}

/* ---- Mail */

/* A text with "=?" is not plain, because the reader would decode what follows. */
static bool is_plain_header_value(struct span text)
{
	for (size_t i = 0; i < text.len; i++) {
		const unsigned char c = (unsigned char)text.p[i];

		if (c < ' ' || c > '~' || (c == '?' && i > 0 && text.p[i - 1] == '='))
			return false;
	}
	return true;
}

void message_put_header_value(struct buf *to, struct span text, const char *separator)
{
	if (is_plain_header_value(text)) {
		buf_add(to, text.p, text.len);
		return;
	}
	while (text.len > 0) {
		const struct span word = span_take(&text, utf8_head(text, ENCODED_WORD_BYTES).len);

		buf_add_str(to, "=?UTF-8?B?");
		base64_encode(to, word.p, word.len);
		buf_printf(to, "?=%s", text.len > 0 ? separator : "");
	}
}

/* Base64 passes through every server unchanged, whatever the bytes and the lengths of the lines. */
static void put_mail_body(struct buf *to, const struct notification *n)
{
	struct span rest = n->text, line;
	struct buf text = {0};

	while (span_next_line(&rest, &line))
		buf_printf(&text, "%.*s\r\n", (int)line.len, line.p);
	if (n->url.len > 0)
		buf_printf(&text, "\r\n%.*s\r\n", (int)n->url.len, n->url.p);
	for (rest = buf_span(&text); rest.len > 0;) {
		line = span_take(&rest, rest.len < MAIL_LINE_BYTES ? rest.len : MAIL_LINE_BYTES);
		base64_encode(to, line.p, line.len);
		buf_add_str(to, "\r\n");
	}
	to->failed |= text.failed;
	buf_done(&text);
}

void message_put_mail(struct buf *to, const struct receiver *r, const struct notification *n,
                      const char *date)
{
	const char *from = r->option[RECEIVER_FROM];
	/* A retry has the same id, so that a mailbox can recognize a duplicate. */
	const uint64_t id = hash_sip(zero_key, n->json.p, n->json.len) ^ receiver_hash(r);

	buf_printf(to, "Date: %s\r\nFrom: %s\r\nTo: %s\r\n", date, from, r->option[RECEIVER_TO]);
	buf_printf(to, "Message-ID: <vigil-%016jx%s>\r\nSubject: ", (uintmax_t)id,
	           strchr(from, '@'));
	message_put_header_value(to, n->title, "\r\n ");
	buf_add_str(to, "\r\nAuto-Submitted: auto-generated\r\n"
	                "MIME-Version: 1.0\r\n"
	                "Content-Type: text/plain; charset=UTF-8\r\n"
	                "Content-Transfer-Encoding: base64\r\n\r\n");
	put_mail_body(to, n);
}
