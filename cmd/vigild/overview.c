/*
 * overview: serves the overviews that shoal doctor adds to its runs; see vigil/run/run_record.h.
 *
 * They are read from the event store for each request, so they take no memory in between.
 */
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/json/json_out.h"
#include "os/clock.h"
#include "vigil/member.h"
#include "vigild.h"

#define STALE_NS        (900 * CLOCK_NS_PER_SEC)
#define SHOWN_PARTS_MAX 200
/* After this many bytes of parts, each further overview counts as one omitted part. */
#define READ_BYTES_MAX  (16u << 20)

struct system_part {
	const struct job_entry *job;
	uint64_t key;   /* Equal for all reports of one kind about one store. */
	size_t at, len; /* The position of its JSON in system_view.text. */
	int64_t time_ns;
	size_t host_count;
	bool is_stale, is_bad, is_busy, is_readable;
};

struct system_view {
	const struct job_entry *job; /* The job whose overview is being read. */
	int64_t now_ns;
	struct buf parts; /* An array of struct system_part. */
	struct buf text;
	uint64_t omitted;
};

static struct json_value find_overview_member(const struct run_record *r, const char *key)
{
	const struct span text = r->overview.len > 0 ? r->overview : span_str("{}");

	return json_each_find(
	    &(struct json_value){.p = text.p, .len = text.len, .type = JSON_OBJECT}, key);
}

/* ---- /v1/system */

static uint64_t hash_part_identity(const struct json_value *part, const struct host_entry *host)
{
	static const unsigned char key[HASH_SIP_KEY_LEN];
	struct buf text = {0};
	uint64_t hash;

	(void)json_each_text(part, "scope", &text);
	if (text.len == 0) {
		buf_printf(&text, "%s ", host->name);
		(void)json_each_text(part, "store", &text);
	}
	(void)json_each_text(part, "kind", &text);
	hash = hash_sip(key, text.data, text.len);
	buf_done(&text);
	return hash;
}

static bool is_overview_stale(const struct job_entry *job, int64_t age_ns)
{
	return llabs(age_ns) > STALE_NS || strcmp(job->overview_run, job->last) != 0 ||
	       incident_is_open(&job->host->gone) || incident_is_open(&job->incident);
}

static void collect_system_parts(struct system_view *v, const struct run_record *r)
{
	const struct json_value parts = find_overview_member(r, "parts");
	const struct json_value omitted = find_overview_member(r, "omitted");
	struct json_member m;
	struct json_each it;
	int64_t count;

	if (json_get_i64(&omitted, &count) && count > 0 && count < INT32_MAX)
		v->omitted += (uint64_t)count;
	for (json_each_begin(&it, &parts); json_each_next(&it, &m);) {
		const struct system_part part = {
		    .job = v->job,
		    .key = hash_part_identity(&m.value, v->job->host),
		    .at = v->text.len,
		    .len = m.value.len,
		    .time_ns = r->at_ns,
		    .is_stale = is_overview_stale(v->job, v->now_ns - r->at_ns),
		    .is_bad = json_each_find(&m.value, "bad").type == JSON_BOOL,
		    .is_busy = json_each_find(&m.value, "busy").type == JSON_BOOL,
		    .is_readable = json_each_find(&m.value, "state").type == JSON_NONE};

		if (m.value.type != JSON_OBJECT)
			continue;
		buf_add(&v->parts, &part, sizeof(part));
		buf_add(&v->text, m.value.p, m.value.len);
	}
}

/* Parts were collected in the order of the table, in which the jobs of a host are adjacent. */
static int compare_part_keys(const void *a, const void *b)
{
	const struct system_part *x = a, *y = b;

	return x->key != y->key ? (x->key > y->key) - (x->key < y->key)
	                        : (x->at > y->at) - (x->at < y->at);
}

/* Current problems come first, and idle local stores are the first that the limit leaves out. */
static int part_urgency(const struct system_part *p)
{
	if (p->is_bad && !p->is_stale)
		return 3;
	return p->host_count > 1 || (p->is_busy && !p->is_stale) ? 2 : p->is_stale;
}

static int compare_part_urgency(const void *a, const void *b)
{
	const struct system_part *x = a, *y = b;
	const int order = part_urgency(y) - part_urgency(x);

	return order != 0 ? order : (x->at > y->at) - (x->at < y->at);
}

static bool is_better_report(const struct system_part *p, const struct system_part *than)
{
	if (p->is_stale != than->is_stale)
		return !p->is_stale;
	return p->is_readable != than->is_readable ? p->is_readable : p->time_ns > than->time_ns;
}

/* Keeps the best report of each store, and returns their number. */
static size_t merge_system_parts(struct system_part *parts, size_t count)
{
	size_t kept = 0;

	if (count == 0)
		return 0;
	qsort(parts, count, sizeof(*parts), compare_part_keys);
	for (size_t i = 0; i < count; kept++) {
		struct system_part best = parts[i];
		size_t hosts = 1;

		for (i++; i < count && parts[i].key == best.key; i++) {
			hosts += parts[i].job->host != parts[i - 1].job->host;
			if (is_better_report(&parts[i], &best))
				best = parts[i];
		}
		best.host_count = hosts;
		parts[kept] = best;
	}
	qsort(parts, kept, sizeof(*parts), compare_part_urgency);
	return kept;
}

static void put_system_view(struct buf *b, const struct system_view *v)
{
	struct system_part *parts = (void *)v->parts.data;
	const size_t count = merge_system_parts(parts, v->parts.len / sizeof(*parts));
	const size_t shown = count < SHOWN_PARTS_MAX ? count : SHOWN_PARTS_MAX;

	buf_add_char(b, '{');
	json_add_time(b, "now", v->now_ns);
	json_add_u64(b, "omitted", v->omitted + count - shown);
	member_begin_array(b, "parts");
	for (size_t i = 0; i < shown; i++) {
		const struct system_part *p = &parts[i];

		member_begin_element(b);
		/* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): shown is 0 without parts */
		json_add_str(b, "host", p->job->host->name);
		json_add_str(b, "user", p->job->user);
		json_add_str(b, "job", p->job->name);
		json_add_u64(b, "host_count", p->host_count);
		member_put_time(b, "time", p->time_ns);
		member_put_true(b, "stale", p->is_stale);
		json_add_optional(b, "part", (struct span){v->text.data + p->at, p->len});
		buf_add_char(b, '}');
	}
	buf_add_str(b, "]}");
}

void api_system(const struct api_request *r)
{
	struct job_store *store = &vigild_of(r)->store;
	struct system_view v = {.now_ns = clock_wall_ns()};
	char host[RECORD_HOST_MAX + 1] = "";
	struct run_record run;
	struct buf b = {0};
	struct err ignored;

	if (api_get_text(r, "host", host, sizeof(host)) < 0)
		return;
	for (size_t i = 0; i < jobs_count(store->jobs); i++) {
		v.job = jobs_at(store->jobs, i);
		if (v.job->overview_run[0] == '\0' ||
		    (host[0] != '\0' && strcmp(host, v.job->host->name) != 0))
			continue;
		if (v.text.len + v.parts.len > READ_BYTES_MAX ||
		    job_store_get_run(store, v.job, v.job->overview_run, &run, &ignored) <= 0)
			v.omitted++;
		else
			collect_system_parts(&v, &run);
	}
	b.failed = v.parts.failed || v.text.failed;
	if (!b.failed)
		put_system_view(&b, &v);
	api_send_json(r->call, &b);
	buf_done(&v.parts);
	buf_done(&v.text);
}

/* ---- The titles of problems */

void overview_put_details(struct buf *b, struct job_store *store, const struct incident_ref *ref)
{
	static const char *const keys[] = {"title", "advice", "command", NULL};
	struct json_value problems;
	struct run_record run;
	struct json_member m;
	struct json_each it;
	struct err ignored;

	/* The problem's text is enough if the record cannot be read. */
	if (job_store_get_run(store, ref->job, ref->job->overview_run, &run, &ignored) <= 0)
		return;
	problems = find_overview_member(&run, "problems");
	for (json_each_begin(&it, &problems); json_each_next(&it, &m);) {
		const struct json_value id = json_each_find(&m.value, "id");

		if (!json_string_is(&id, ref->problem->id))
			continue;
		for (const char *const *key = keys; *key != NULL; key++) {
			const struct json_value text = json_each_find(&m.value, *key);

			if (text.type == JSON_STRING)
				json_add_optional(b, *key, (struct span){text.p, text.len});
		}
		break;
	}
}
