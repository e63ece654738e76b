#include "vigil/table/alert.h"

#include <string.h>

#include "base/count.h"
#include "base/hash.h"
#include "base/json/json_out.h"
#include "base/printable.h"
#include "base/utf8_cut.h"
#include "net/http/http.h"
#include "vigil/member.h"
#include "vigil/run/output_text.h"

#define LABELS 7
#define INDENT "    "

struct label {
	const char *name;
	struct span value;
};

static const struct {
	const char *name, *word;
	bool is_warning;
} kinds[INCIDENT_KINDS] = {
    [INCIDENT_LATE] = {"JobLate", "late", false},
    [INCIDENT_MISSED] = {"JobLate", "late", false},
    [INCIDENT_HUNG] = {"JobHung", "hanging", false},
    [INCIDENT_FAILED] = {"JobFailed", "failed", false},
    [INCIDENT_FLAPPING] = {"JobFlapping", "flapping", true},
    [INCIDENT_GONE] = {"HostGone", "gone", false},
    [INCIDENT_LISTED] = {"HostTrouble", "in trouble", true},
};

const char *alert_word_for_name(const char *name)
{
	for (size_t i = 0; i < INCIDENT_KINDS; i++)
		if (kinds[i].name != NULL && strcmp(kinds[i].name, name) == 0)
			return kinds[i].word;
	return kinds[INCIDENT_LISTED].word;
}

void alert_from_incident(struct alert *ret, const struct incident_ref *ref)
{
	*ret = (struct alert){.name = kinds[ref->kind].name,
	                      .word = kinds[ref->kind].word,
	                      .severity = kinds[ref->kind].is_warning ? "warning" : "critical",
	                      .host = span_str(ref->host->name),
	                      .since_ns = ref->incident->since_ns,
	                      .resolved_ns = ref->is_resolved ? ref->incident->resolved_ns : 0};
	ret->is_reminder = ref->is_reminder;
	ret->is_unreported = ref->is_resolved && ref->incident->notified_ns == 0;
	if (ref->job != NULL) {
		ret->host = span_str(job_alert_host(ref->job));
		ret->job = span_str(ref->job->name);
		ret->user = span_str(ref->job->user);
	}
	if (ref->host_problem != NULL)
		ret->note = span_str(ref->host_problem->name);
	if (ref->problem != NULL) {
		ret->name = "JobProblem";
		ret->severity = "critical";
		ret->note = span_str(ref->problem->id);
	}
}

int alert_copy_texts(struct alert *a, struct arena *memory, struct err *e)
{
	struct span *const texts[] = {&a->host,    &a->job,    &a->user,   &a->note,
	                              &a->summary, &a->output, &a->command};

	for (size_t i = 0; i < COUNT(texts); i++) {
		struct span *text = texts[i];

		text->p = text->len > 0 ? arena_copy(memory, text->p, text->len, e) : "";
		if (text->p == NULL)
			return -1;
	}
	return 0;
}

/* Returns the label at index i in the order of the names.  A label without a value is not sent. */
static struct label get_alert_label(const struct alert *a, size_t i)
{
	const struct label all[LABELS] = {
	    {"alertname", span_str(a->name)},
	    {"host", a->host},
	    {"name", a->job},
	    {"note", a->note},
	    {"recovered", span_str(a->is_recovered ? "true" : "")},
	    {"severity", span_str(a->severity)},
	    {"user", a->user},
	};

	return all[i];
}

static uint64_t add_to_fingerprint(uint64_t hash, struct span text)
{
	for (size_t i = 0; i < text.len; i++)
		hash = (hash ^ (unsigned char)text.p[i]) * UINT64_C(0x100000001b3);
	return (hash ^ 0xff) * UINT64_C(0x100000001b3);
}

uint64_t alert_fingerprint(const struct alert *a)
{
	uint64_t hash = UINT64_C(0xcbf29ce484222325);

	for (size_t i = 0; i < LABELS; i++) {
		const struct label l = get_alert_label(a, i);

		if (l.value.len > 0)
			hash =
			    add_to_fingerprint(add_to_fingerprint(hash, span_str(l.name)), l.value);
	}
	return hash;
}

uint64_t alert_subject_hash(const struct alert *a)
{
	static const unsigned char zero_key[HASH_SIP_KEY_LEN];
	const struct span parts[] = {a->host, a->user, a->job, a->note};
	struct buf subject = {0};
	uint64_t hash;

	for (size_t i = 0; i < COUNT(parts); i++) {
		buf_add(&subject, parts[i].p, parts[i].len);
		buf_add_char(&subject, '\0');
	}
	hash = hash_sip(zero_key, subject.data, subject.len);
	buf_done(&subject);
	return hash;
}

/* ---- Text for people */

/* Appends the number of alerts of each kind, such as "3 failed, 1 late, 1 resolved". */
static void put_alert_counts(struct buf *b, const struct alert *alerts, size_t count)
{
	size_t over = 0;
	const char *comma = "";

	for (size_t i = 0; i < count; i++) {
		size_t same = 0;
		bool is_first = alerts[i].resolved_ns == 0;

		over += alerts[i].resolved_ns != 0;
		for (size_t k = 0; k < count && is_first; k++)
			if (alerts[k].resolved_ns == 0 &&
			    strcmp(alerts[k].word, alerts[i].word) == 0) {
				is_first = k >= i;
				same++;
			}
		if (!is_first)
			continue;
		buf_printf(b, "%s%zu %s", comma, same, alerts[i].word);
		comma = ", ";
	}
	if (over > 0)
		buf_printf(b, "%s%zu resolved", comma, over);
}

static struct span alert_subject_name(const struct alert *a)
{
	return a->job.len > 0 ? a->job : a->note;
}

/* A job can have several alerts, for example if doctor has found several problems. */
static bool is_subject_repeated(const struct alert *alerts, size_t i)
{
	for (size_t k = 0; k < i; k++)
		if (span_is(alerts[k].host, alerts[i].host) &&
		    span_is(alert_subject_name(&alerts[k]), alert_subject_name(&alerts[i])))
			return true;
	return false;
}

void alert_put_title(struct buf *b, const struct alert *alerts, size_t count)
{
	struct buf text = {0};
	size_t start = b->len;

	if (count == 1) {
		buf_add(&text, alerts->summary.p, alerts->summary.len);
	} else {
		put_alert_counts(&text, alerts, count);
		for (size_t i = 0; i < count && text.len < ALERT_TITLE_MAX; i++) {
			const struct span name = alert_subject_name(&alerts[i]);

			if (is_subject_repeated(alerts, i))
				continue;
			buf_add_str(&text, i == 0 ? ": " : ", ");
			if (name.len > 0)
				buf_printf(&text, "%.*s on ", (int)name.len, name.p);
			buf_add(&text, alerts[i].host.p, alerts[i].host.len);
		}
	}
	printable_add(b, text.data, text.len);
	b->failed |= text.failed;
	buf_done(&text);
	if (!b->failed && b->len - start > ALERT_TITLE_MAX) {
		b->len = utf8_head(buf_span(b), start + ALERT_TITLE_MAX - 3).len;
		buf_add_str(b, "...");
	}
}

void alert_put_text(struct buf *b, const struct alert *alerts, size_t count)
{
	/* Each line of output is indented, so that it cannot be mistaken for another alert. */
	static const struct output_format format = {.lines_max = OUTPUT_ALERT_LINES,
	                                            .indent = INDENT};
	size_t outputs = 0;

	for (size_t i = 0; i < count && i < ALERT_LINES_MAX; i++) {
		printable_add(b, alerts[i].summary.p, alerts[i].summary.len);
		buf_add_char(b, '\n');
		if (alerts[i].output.len > 0 && outputs++ < ALERT_OUTPUTS_MAX)
			output_text_put(b, alerts[i].output, &format);
		/* The command comes last, because a shortened message keeps the last lines. */
		if (alerts[i].command.len > 0)
			buf_printf(b, INDENT "command: %.*s\n", (int)alerts[i].command.len,
			           alerts[i].command.p);
	}
	if (count > ALERT_LINES_MAX)
		buf_printf(b, "and %zu more\n", count - ALERT_LINES_MAX);
}

/* ---- JSON for programs */

/* Appends the link to the page's view of the alert's job or host. */
static void put_generator_url(struct buf *b, const struct alert *a, const char *url)
{
	const struct label parts[] = {{"#host=", a->host}, {"&user=", a->user}, {"&job=", a->job}};
	struct buf link = {0};

	buf_add_str(&link, url);
	for (size_t i = 0; i < COUNT(parts) && url[0] != '\0' && parts[i].value.len > 0; i++) {
		buf_add_str(&link, parts[i].name);
		http_percent_encode(&link, parts[i].value);
	}
	member_put_buf(b, "generatorURL", &link);
}

static void put_common_labels(struct buf *b, const char *key, const struct alert *alerts,
                              size_t count)
{
	member_begin_object(b, key);
	for (size_t i = 0; i < LABELS && count > 0; i++) {
		const struct label l = get_alert_label(alerts, i);
		size_t same = 1;

		while (same < count && span_is(get_alert_label(&alerts[same], i).value, l.value))
			same++;
		if (same == count)
			member_put_text(b, l.name, l.value);
	}
	buf_add_char(b, '}');
}

/* Appends the "labels" and "annotations" members of an alert object. */
static void put_labels_and_annotations(struct buf *b, const struct alert *a)
{
	put_common_labels(b, "labels", a, 1);
	member_begin_object(b, "annotations");
	json_add_span(b, "summary", a->summary);
	member_put_text(b, "command", a->command);
	member_put_text(b, "description", a->output);
	buf_add_char(b, '}');
}

/*
 * startsAt is limited to endsAt, because Alertmanager rejects an alert that ends before it starts.
 * That could happen if the clock of a host is ahead.
 */
void alert_put_json(struct buf *b, const struct alert *a, int64_t until_ns, const char *url)
{
	int64_t end_ns = a->resolved_ns != 0 ? a->resolved_ns : until_ns;

	buf_add_char(b, '{');
	put_labels_and_annotations(b, a);
	member_put_time(b, "startsAt", a->since_ns < end_ns ? a->since_ns : end_ns);
	member_put_time(b, "endsAt", end_ns);
	if (url[0] != '\0')
		put_generator_url(b, a, url);
	buf_add_char(b, '}');
}

static void put_webhook_alert(struct buf *b, const struct alert *a, const char *url)
{
	member_begin_element(b);
	json_add_str(b, "status", a->resolved_ns != 0 ? "resolved" : "firing");
	put_labels_and_annotations(b, a);
	member_put_time(b, "startsAt", a->since_ns);
	if (a->resolved_ns != 0)
		member_put_time(b, "endsAt", a->resolved_ns);
	else
		json_add_str(b, "endsAt", "0001-01-01T00:00:00Z");
	put_generator_url(b, a, url);
	json_out_key(b, "fingerprint");
	buf_printf(b, "\"%016jx\"}", (uintmax_t)alert_fingerprint(a));
}

void alert_put_webhook(struct buf *b, const struct alert *alerts, size_t count, const char *url)
{
	size_t all = count;
	size_t over = 0;

	for (size_t i = 0; i < all; i++)
		over += alerts[i].resolved_ns != 0;
	if (count > ALERT_BODY_MAX)
		count = ALERT_BODY_MAX;
	buf_add_char(b, '{');
	json_add_str(b, "version", "4");
	json_add_str(b, "groupKey", "{}:{}");
	json_add_u64(b, "truncatedAlerts", all - count);
	json_add_str(b, "status", over == all ? "resolved" : "firing");
	json_add_str(b, "receiver", "vigil");
	json_add_optional(b, "groupLabels", span_str("{}"));
	put_common_labels(b, "commonLabels", alerts, count);
	json_add_optional(b, "commonAnnotations", span_str("{}"));
	json_add_str(b, "externalURL", url);
	member_begin_array(b, "alerts");
	for (size_t i = 0; i < count; i++)
		put_webhook_alert(b, &alerts[i], url);
	buf_add_str(b, "]}");
}
