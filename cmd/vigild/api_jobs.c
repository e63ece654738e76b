/*
 * api_jobs: the route that lists the job table, and the parsing of query parameters.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_out.h"
#include "base/text.h"
#include "os/clock.h"
#include "vigil/member.h"
#include "vigild.h"

#define ROWS_DEFAULT 300
#define ROWS_MAX     JOBS_MAX
#define FIND_MAX     400 /* The page allows 100 characters of any script. */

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
	/* The states that are not listed have RANK_INCIDENT, which is 0. */
	static const enum job_rank ranks[] = {[STATE_GONE] = RANK_GONE,
	                                      [STATE_RUNNING] = RANK_RUNNING,
	                                      [STATE_SKIPPED] = RANK_SKIPPED,
	                                      [STATE_OK] = RANK_OK,
	                                      [STATE_NEW] = RANK_OK};
	const enum job_rank rank = ranks[job_state_of(job)];

	return (struct ranked_job){
	    .job = job,
	    .rank = rank,
	    .since_ns = rank == RANK_INCIDENT ? main_incident_of_job(job)->since_ns : 0};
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

struct job_query {
	char find[FIND_MAX + 1], host[RECORD_HOST_MAX + 1]; /* "" matches all jobs. */
	uint64_t skip, rows;
};

struct found_jobs {
	struct ranked_job *jobs;
	size_t count;
	size_t running, with_incident, skipped;
};

/* A word may be a part of a name, or the beginning of a state. */
static bool job_matches_word(const struct job_entry *job, const char *word)
{
	const struct host_entry *host;

	for (size_t i = 0; (host = job_host_at(job, i)) != NULL; i++)
		if (strcasestr(host->name, word) != NULL)
			return true;
	return strcasestr(job->name, word) != NULL || strcasestr(job->user, word) != NULL ||
	       strncasecmp(job_state_name(job), word, strlen(word)) == 0 ||
	       (strncasecmp("problems", word, strlen(word)) == 0 && job_count_problems(job) > 0) ||
	       (strncasecmp("muted", word, strlen(word)) == 0 && job_is_muted(job));
}

static bool job_matches_search(const struct job_entry *job, const char *find)
{
	char words[FIND_MAX + 1], *rest = words;

	snprintf(words, sizeof(words), "%s", find);
	for (const char *word; (word = strsep(&rest, " ")) != NULL;)
		if (!job_matches_word(job, word))
			return false;
	return true;
}

static int select_and_sort_jobs(struct found_jobs *v, const struct jobs *jobs,
                                const struct job_query *q)
{
	size_t n = jobs_count(jobs);

	*v = (struct found_jobs){.jobs = calloc(n + 1, sizeof(*v->jobs))};
	if (v->jobs == NULL)
		return -1;
	for (size_t i = 0; i < n; i++) {
		const struct ranked_job ranked = rank_job(jobs_at(jobs, i));
		const struct job_entry *job = ranked.job;

		v->running += ranked.rank == RANK_RUNNING;
		v->with_incident += ranked.rank == RANK_INCIDENT;
		v->skipped += ranked.rank == RANK_SKIPPED;
		if ((q->host[0] == '\0' || job_has_host(job, span_str(q->host))) &&
		    job_matches_search(job, q->find))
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
	member_put_buf(b, "skip_text", &text);
}

static void put_recent_results(struct buf *b, const struct job_entry *job)
{
	static const char letters[] = {
	    [RUN_SUCCEEDED] = 'o', [RUN_FAILED] = 'x', [RUN_SKIPPED] = '-', [RUN_LOST] = 'x'};
	char text[JOBS_HISTORY];

	for (uint32_t i = 0; i < job->history_len; i++)
		text[job->history_len - 1 - i] = letters[job->history[i].end];
	json_add_span(b, "recent", (struct span){text, job->history_len});
}

/* Appends a job as a row of the list.  /v1/job has the full details. */
static void put_job_row(struct buf *b, const struct ranked_job *row)
{
	const struct job_entry *job = row->job;
	const struct incident *incident = main_incident_of_job(job);

	member_begin_element(b);
	json_add_str(b, "host", job->host->name);
	json_add_str(b, "user", job->user);
	json_add_str(b, "job", job->name);
	json_add_str(b, "state", job_state_name(job));
	member_put_true(b, "only_problems",
	                row->rank == RANK_INCIDENT && incident != &job->incident);
	if (job_is_shared(job))
		json_add_u64(b, "merged", job->member_count - 1);
	member_put_text(b, "every", span_str(job->every));
	member_put_time(b, "due", job->due_ns);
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
	(void)job_put_open_problems(b, job);
	measurement_put(b, &job->measured);
	put_recent_results(b, job);
	if (job_is_muted(job))
		member_put_time(b, "muted", job_muted_until(job));
	buf_add_char(b, '}');
}

/* Appends the open incidents of hosts: either their silences, or their problems. */
static void put_host_incidents(struct buf *b, const struct jobs *jobs, bool wants_problems)
{
	struct incident_ref ref;

	member_begin_array(b, wants_problems ? "notes" : "gone");
	for (size_t i = 0; i < jobs_host_count(jobs); i++)
		for (size_t slot = 0; host_incident_at(jobs_host_at(jobs, i), slot, &ref); slot++) {
			if (!incident_is_open(ref.incident) || wants_problems != (slot > 0))
				continue;
			member_begin_element(b);
			json_add_str(b, "host", ref.host->name);
			member_put_time(b, "since", ref.incident->since_ns);
			member_put_time(b, "told", ref.incident->notified_ns);
			if (wants_problems) {
				json_add_str(b, "name", ref.host_problem->name);
				json_add_str(b, "text", ref.host_problem->text);
			}
			buf_add_char(b, '}');
		}
	buf_add_char(b, ']');
}

static void put_job_list_json(struct buf *b, const struct vigild *d, const struct found_jobs *v,
                              const struct job_query *q)
{
	const struct jobs *jobs = d->store.jobs;

	buf_add_char(b, '{');
	json_add_time(b, "now", clock_wall_ns());
	json_add_str(b, "url", d->url);
	json_add_str(b, "version", SHOAL_VERSION);
	json_add_u64(b, "hosts", jobs_host_count(jobs));
	json_add_u64(b, "jobs", jobs_count(jobs));
	json_add_u64(b, "running", v->running);
	json_add_u64(b, "troubled", v->with_incident);
	json_add_u64(b, "skipped", v->skipped);
	json_add_u64(b, "found", v->count);
	json_add_u64(b, "untold", targets_waiting(&d->targets));
	put_host_incidents(b, jobs, false);
	put_host_incidents(b, jobs, true);
	member_begin_array(b, "list");
	for (uint64_t i = q->skip; i < v->count && i < q->skip + q->rows; i++)
		put_job_row(b, &v->jobs[i]);
	buf_add_str(b, "]}");
}

/* ---- Parameters. */

int api_get_text(const struct api_request *r, const char *name, char *to, size_t size)
{
	struct buf text = {0};
	int n = dispatch_get_param(r, name, &text);

	to[0] = '\0';
	if (n > 0 && text.len > 0 &&
	    (text.len >= size || memchr(text.data, '\0', text.len) != NULL)) {
		api_reply_textf(r->call, 400, "%s: must be text of at most %zu bytes", name,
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

int api_get_count(const struct api_request *r, const char *name, uint64_t max, uint64_t *count)
{
	char text[TEXT_U64_LEN + 1];
	struct err e;
	const int given = api_get_text(r, name, text, sizeof(text));

	if (given <= 0 || text_u64(text, 0, max, count, &e) == 0)
		return given;
	api_reply_textf(r->call, 400, "%s: %s", name, e.msg);
	return -1;
}

/*
 * Replies with all matching jobs, one JSON object per line, in the full form of vigil ls --json.
 * The reply is chunked, because a complete body of many megabytes would be in memory twice.
 */
static void reply_with_job_lines(const struct api_request *r, const struct found_jobs *v,
                                 struct buf *b)
{
	struct api_head head = {0};

	api_head_add(&head, "Content-Type", "application/x-ndjson");
	http_call_begin(r->call, &(struct http_server_reply){200, head.fields, head.count, {0}});
	for (size_t i = 0; i < v->count; i++) {
		buf_clear(b);
		job_put_json(b, v->jobs[i].job);
		buf_add_char(b, '\n');
		if (b->failed) {
			http_call_abort(r->call);
			return;
		}
		http_call_write(r->call, buf_span(b));
	}
	http_call_end(r->call);
}

void api_jobs(const struct api_request *r)
{
	const struct vigild *d = vigild_of(r);
	struct job_query q = {.rows = ROWS_DEFAULT};
	struct buf b = {0};
	struct found_jobs view;

	if (api_get_text(r, "find", q.find, sizeof(q.find)) < 0 ||
	    api_get_text(r, "host", q.host, sizeof(q.host)) < 0 ||
	    api_get_count(r, "max", ROWS_MAX, &q.rows) < 0 ||
	    api_get_count(r, "skip", ROWS_MAX, &q.skip) < 0)
		return;
	if (select_and_sort_jobs(&view, d->store.jobs, &q) < 0) {
		api_reply_text(r->call, 503, "out of memory");
		return;
	}
	if (consul_query_has(&r->query, "lines")) {
		reply_with_job_lines(r, &view, &b);
	} else {
		put_job_list_json(&b, d, &view, &q);
		api_send_json(r->call, &b);
	}
	buf_done(&b);
	free(view.jobs);
}
