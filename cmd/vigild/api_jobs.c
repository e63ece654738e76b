/*
 * api_jobs: the routes that list the job table, show one job with its output, and mute or forget
 * jobs.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_out.h"
#include "base/text.h"
#include "job_detail.h"
#include "os/clock.h"
#include "vigil/member.h"
#include "vigild.h"

#define ROWS_DEFAULT 300
#define ROWS_MAX     JOBS_MAX
#define FIND_MAX     100

/* ---- Selecting and sorting jobs */

/* Returns the job's own open incident, or else that of its newest open problem, or else NULL. */
static const struct incident *main_incident_of_job(const struct job_entry *job)
{
	const struct incident *newest = NULL;

	if (incident_is_open(&job->incident))
		return &job->incident;
	for (uint32_t i = 0; i < job->problem_count; i++) {
		const struct incident *t = &job->problems[i].incident;

		if (incident_is_open(t) && (newest == NULL || t->since_ns > newest->since_ns))
			newest = t;
	}
	return newest;
}

/*
 * The order of jobs in the list.  Jobs of a host that is gone come last, because the host has a row
 * of its own.
 */
enum job_rank { RANK_INCIDENT, RANK_SKIPPED, RANK_RUNNING, RANK_OK, RANK_GONE };

struct ranked_job {
	const struct job_entry *job;
	enum job_rank rank;
	int64_t since_ns; /* For RANK_INCIDENT, when the incident began.  Otherwise 0. */
};

static struct ranked_job rank_job(const struct job_entry *job)
{
	const struct incident *incident = main_incident_of_job(job);

	if (incident_is_open(&job->host->gone))
		return (struct ranked_job){job, RANK_GONE, 0};
	if (incident != NULL)
		return (struct ranked_job){job, RANK_INCIDENT, incident->since_ns};
	if (job->running_count > 0)
		return (struct ranked_job){job, RANK_RUNNING, 0};
	return (struct ranked_job){job, job_is_refused(job) ? RANK_SKIPPED : RANK_OK, 0};
}

/* Sorts jobs by rank, then with the newest incident first, and then by host, name and user. */
static int compare_ranked_jobs(const void *a, const void *b)
{
	const struct ranked_job *first = a;
	const struct ranked_job *second = b;
	const struct job_entry *x = first->job;
	const struct job_entry *y = second->job;
	int order = (int)first->rank - (int)second->rank;

	if (order != 0)
		return order;
	if (first->since_ns != second->since_ns)
		return first->since_ns > second->since_ns ? -1 : 1;
	order = strcmp(x->host->name, y->host->name);
	if (order == 0)
		order = strcmp(x->name, y->name);
	return order != 0 ? order : strcmp(x->user, y->user);
}

struct found_jobs {
	struct ranked_job *jobs;
	size_t count, total;
	size_t running, with_incident, skipped;
};

static bool job_matches_search(const struct job_entry *job, const char *find)
{
	return find[0] == '\0' || strcasestr(job->name, find) != NULL ||
	       strcasestr(job->host->name, find) != NULL || strcasestr(job->user, find) != NULL ||
	       strcasecmp(job_state_name(job), find) == 0;
}

static int select_and_sort_jobs(struct found_jobs *v, const struct jobs *jobs, const char *find)
{
	size_t n = jobs_count(jobs);

	*v = (struct found_jobs){.jobs = calloc(n + 1, sizeof(*v->jobs)), .total = n};
	if (v->jobs == NULL)
		return -1;
	for (size_t i = 0; i < n; i++) {
		const struct job_entry *job = jobs_at(jobs, i);
		const struct ranked_job ranked = rank_job(job);

		v->running += ranked.rank == RANK_RUNNING;
		v->with_incident += ranked.rank == RANK_INCIDENT;
		v->skipped += ranked.rank == RANK_SKIPPED;
		if (job_matches_search(job, find))
			v->jobs[v->count++] = ranked;
	}
	qsort(v->jobs, v->count, sizeof(*v->jobs), compare_ranked_jobs);
	return 0;
}

/* ---- JSON. */

static void put_skip_members(struct buf *b, const struct job_entry *job)
{
	struct buf text = {0};

	json_add_str(b, "skipped", skip_reason_name(job->skip));
	job_put_skip_reason(&text, job);
	json_add_span(b, "skip_text", buf_span(&text));
	b->failed |= text.failed;
	buf_done(&text);
}

static void put_open_job_problems(struct buf *b, const struct job_entry *job)
{
	const char *before = "[{";

	json_out_key(b, "problems");
	for (uint32_t i = 0; i < job->problem_count; i++) {
		const struct job_problem *problem = &job->problems[i];

		if (!incident_is_open(&problem->incident))
			continue;
		buf_add_str(b, before);
		before = ",{";
		json_add_str(b, "id", problem->id);
		json_add_str(b, "text", problem->text);
		member_put_time(b, "since", problem->incident.since_ns);
		buf_add_char(b, '}');
	}
	buf_add_char(b, ']');
}

/* Appends a job as a row of the list.  /v1/job has the full details. */
static void put_job_row(struct buf *b, const struct job_entry *job)
{
	const struct incident *incident = main_incident_of_job(job);

	buf_add_char(b, '{');
	json_add_str(b, "host", job->host->name);
	json_add_str(b, "user", job->user);
	json_add_str(b, "job", job->name);
	json_add_str(b, "state", job_state_name(job));
	member_put_text(b, "every", span_str(job->every));
	member_put_time(b, "last_ok", job->ok_ns);
	if (job->end_ns != 0) {
		json_add_u64(b, "took_ms", (uint64_t)(job->took_ns / CLOCK_NS_PER_MS));
		if (job->end != RUN_LOST)
			json_add_u64(b, "status", (uint64_t)job->status);
	}
	if (job->running_count > 0)
		member_put_time(b, "begin", job->running[job->running_count - 1].begin_ns);
	if (incident != NULL) {
		member_put_time(b, "since", incident->since_ns);
		member_put_time(b, "told", incident->notified_ns);
	}
	if (job->skip != SKIP_NONE)
		put_skip_members(b, job);
	if (job_count_problems(job) > 0)
		put_open_job_problems(b, job);
	measurement_put(b, &job->measured);
	if (job_is_muted(job))
		member_put_time(b, "muted", job_muted_until(job));
	buf_add_char(b, '}');
}

static void begin_host_incident_object(struct buf *b, const struct host_entry *host,
                                       const struct incident *t)
{
	buf_add_str(b, b->data[b->len - 1] == '[' ? "{" : ",{");
	json_add_str(b, "host", host->name);
	member_put_time(b, "since", t->since_ns);
	member_put_time(b, "told", t->notified_ns);
}

static void put_gone_hosts(struct buf *b, const struct jobs *jobs)
{
	member_begin_array(b, "gone");
	for (size_t i = 0; i < jobs_host_count(jobs) && !b->failed; i++) {
		const struct host_entry *host = jobs_host_at(jobs, i);

		if (!incident_is_open(&host->gone))
			continue;
		begin_host_incident_object(b, host, &host->gone);
		buf_add_char(b, '}');
	}
	buf_add_char(b, ']');
}

static void put_open_host_problems(struct buf *b, const struct jobs *jobs)
{
	member_begin_array(b, "notes");
	for (size_t i = 0; i < jobs_host_count(jobs) && !b->failed; i++) {
		const struct host_entry *host = jobs_host_at(jobs, i);

		for (uint32_t k = 0; k < host->problem_count && !b->failed; k++) {
			if (!incident_is_open(&host->problems[k].incident))
				continue;
			begin_host_incident_object(b, host, &host->problems[k].incident);
			json_add_str(b, "name", host->problems[k].name);
			json_add_str(b, "text", host->problems[k].text);
			buf_add_char(b, '}');
		}
	}
	buf_add_char(b, ']');
}

static void put_job_list_json(struct buf *b, const struct vigild *d, const struct found_jobs *v,
                              uint64_t rows)
{
	const struct jobs *jobs = d->store.jobs;

	buf_add_char(b, '{');
	api_put_time(b, "now", clock_wall_ns());
	json_add_str(b, "url", d->url);
	json_add_str(b, "version", SHOAL_VERSION);
	json_add_u64(b, "hosts", jobs_host_count(jobs));
	json_add_u64(b, "jobs", v->total);
	json_add_u64(b, "running", v->running);
	json_add_u64(b, "troubled", v->with_incident);
	json_add_u64(b, "skipped", v->skipped);
	json_add_u64(b, "found", v->count);
	json_add_u64(b, "untold", targets_waiting(&d->targets));
	put_gone_hosts(b, jobs);
	put_open_host_problems(b, jobs);
	member_begin_array(b, "list");
	for (size_t i = 0; i < v->count && i < rows; i++) {
		if (i > 0)
			buf_add_char(b, ',');
		put_job_row(b, v->jobs[i].job);
	}
	buf_add_str(b, "]}");
}

/* ---- Parameters. */

int api_get_text(const struct api_request *r, const char *name, char *to, size_t size,
                 const char *rule)
{
	struct buf text = {0};
	int n = dispatch_get_param(r, name, &text);

	to[0] = '\0';
	if (n > 0 && text.len > 0 &&
	    (text.len >= size || memchr(text.data, '\0', text.len) != NULL)) {
		api_reply_textf(r->call, 400, "%s: %s text of at most %zu bytes", name, rule,
		                size - 1);
		n = -1;
	}
	if (n > 0 && text.len > 0) {
		memcpy(to, text.data, text.len);
		to[text.len] = '\0';
	}
	buf_done(&text);
	return n;
}

static int get_query_text(const struct api_request *r, const char *name, char *to, size_t size)
{
	return api_get_text(r, name, to, size, "must be");
}

/* Replies with all matching jobs, one JSON object per line, in the full form of vigil ls --json. */
static void reply_with_job_lines(const struct api_request *r, const struct found_jobs *v,
                                 struct buf *b)
{
	struct api_head head = {0};
	struct err e;

	for (size_t i = 0; i < v->count; i++) {
		job_put_json(b, v->jobs[i].job);
		buf_add_char(b, '\n');
	}
	api_head_add(&head, "Content-Type", "application/x-ndjson");
	if (buf_ok(b, &e) < 0)
		api_reply_text(r->call, 503, e.msg);
	else
		api_send(r->call, 200, &head, buf_span(b));
}

void api_jobs(const struct api_request *r)
{
	const struct vigild *d = vigild_of(r);
	char find[FIND_MAX + 1], max[TEXT_U64_LEN + 1];
	uint64_t rows = ROWS_DEFAULT;
	struct buf b = {0};
	struct found_jobs view;
	struct err e;
	int given;

	if (get_query_text(r, "find", find, sizeof(find)) < 0 ||
	    (given = get_query_text(r, "max", max, sizeof(max))) < 0)
		return;
	if (given > 0 && text_u64(max, 0, ROWS_MAX, &rows, &e) < 0) {
		api_reply_textf(r->call, 400, "max: %s", e.msg);
		return;
	}
	if (select_and_sort_jobs(&view, d->store.jobs, find) < 0) {
		api_reply_text(r->call, 503, "out of memory");
		return;
	}
	if (consul_query_has(&r->query, "lines")) {
		reply_with_job_lines(r, &view, &b);
	} else {
		put_job_list_json(&b, d, &view, rows);
		api_send_json(r->call, &b);
	}
	buf_done(&b);
	free(view.jobs);
}

/* ---- One job. */

struct job_key {
	char host[RECORD_HOST_MAX + 1], user[RECORD_USER_MAX + 1], job[RECORD_NAME_MAX + 1];
};

static int get_job_key_params(const struct api_request *r, struct job_key *k)
{
	if (get_query_text(r, "host", k->host, sizeof(k->host)) < 0 ||
	    get_query_text(r, "user", k->user, sizeof(k->user)) < 0 ||
	    get_query_text(r, "job", k->job, sizeof(k->job)) < 0)
		return -1;
	return 0;
}

/* Returns the job that the request's parameters name, or NULL after replying with an error. */
static const struct job_entry *find_requested_job(const struct api_request *r, struct job_key *k)
{
	const struct job_entry *job;

	if (get_job_key_params(r, k) < 0)
		return NULL;
	job = jobs_find(vigild_of(r)->store.jobs, span_str(k->host), span_str(k->user),
	                span_str(k->job));
	if (job == NULL)
		api_reply_text(r->call, 404,
		               "there is no such job; specify one with ?host=, ?user= and ?job=");
	return job;
}

void api_job(const struct api_request *r)
{
	struct buf b = {0};
	struct job_key key;
	const struct job_entry *job = find_requested_job(r, &key);

	if (job == NULL)
		return;
	job_detail_put(&b, &vigild_of(r)->store, job);
	api_send_json(r->call, &b);
	buf_done(&b);
}

/* ---- Mute and forget */

static void reply_to_control_request(struct vigild *d, struct intake_wait *w)
{
	(void)d;
	api_reply_text(w->pending.call, 200, "done");
}

static void submit_control_record(const struct api_request *r, const struct job_key *key,
                                  enum run_record_kind kind, int64_t until_ns)
{
	struct intake *in = &vigild_of(r)->intake;
	struct intake_wait *w = calloc(1, sizeof(*w));
	struct err e = {.code = ENOMEM, .msg = "out of memory"};
	char id[ID_UUID_LEN];
	const struct run_record record = {.kind = kind,
	                                  .host = span_str(key->host),
	                                  .user = span_str(key->user),
	                                  .job = span_str(key->job),
	                                  .id = {id, sizeof(id)},
	                                  .at_ns = clock_wall_ns(),
	                                  .until_ns = until_ns,
	                                  .fails = 1};

	if (w == NULL || rand_uuid7(id, record.at_ns, &e) < 0 || intake_add(in, &record, &e) < 0) {
		api_reply_store_error(r->call, &e);
		free(w);
		return;
	}
	w->done = reply_to_control_request;
	intake_wait_for(in, w, r->call);
}

/*
 * Returns true if the request's parameters name a known host, or false after replying with an
 * error.
 */
static bool find_requested_host(const struct api_request *r, struct job_key *k)
{
	if (get_job_key_params(r, k) < 0)
		return false;
	if (jobs_host_named(vigild_of(r)->store.jobs, k->host) != NULL)
		return true;
	api_reply_text(r->call, 404, "there is no such host; specify one with ?host=");
	return false;
}

/* Returns true if the request names a job, a host or all hosts, or false after an error reply. */
static bool find_mute_target(const struct api_request *r, struct job_key *k)
{
	const bool names_job =
	    consul_query_has(&r->query, "job") || consul_query_has(&r->query, "user");
	const bool names_host = consul_query_has(&r->query, "host");

	if (names_host && !names_job)
		return find_requested_host(r, k);
	if (names_job || !consul_query_has(&r->query, "all"))
		return find_requested_job(r, k) != NULL;
	*k = (struct job_key){.host = RECORD_ALL_HOSTS};
	return true;
}

void api_mute(const struct api_request *r)
{
	struct job_key key;
	uint64_t for_ns;
	char text[64];
	struct err e;

	if (!find_mute_target(r, &key) || get_query_text(r, "for", text, sizeof(text)) < 0)
		return;
	if (text_duration_ns(text, &for_ns, &e) < 0 || for_ns > INT64_MAX / 4) {
		api_reply_text(r->call, 400, "for: expected a duration, such as 2h");
		return;
	}
	submit_control_record(r, &key, RECORD_MUTE, clock_wall_ns() + (int64_t)for_ns);
}

void api_forget(const struct api_request *r)
{
	struct job_key key;
	bool is_host = !consul_query_has(&r->query, "job");

	if (is_host ? !find_requested_host(r, &key) : find_requested_job(r, &key) == NULL)
		return;
	submit_control_record(r, &key, RECORD_FORGET, 0);
}
