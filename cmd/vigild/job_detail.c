/* job_detail: the routes /v1/job and /v1/run, whose replies vigil-serve(8) describes. */
#include "base/json/json_out.h"
#include "os/clock.h"
#include "vigil/member.h"
#include "vigil/run/output_text.h"
#include "vigil/table/jobs.h"
#include "vigild.h"

static const struct output_format page_format = {.lines_max = 200, .line_max = 4000};

struct job_detail {
	struct buf json;
	struct buf texts; /* The members of "text", which is appended after the records. */
	const struct job_entry *job;
	const char *run_key; /* The member for the run whose trace is shown. */
	uint64_t run_count, runs_max;
};

static void put_detail_text(struct job_detail *d, const char *key, struct buf *lines,
                            size_t omitted)
{
	if (lines->len > 0) {
		member_begin_object(&d->texts, key);
		json_add_u64(&d->texts, "omitted", omitted);
		json_add_span(&d->texts, "lines", buf_span(lines));
		buf_add_char(&d->texts, '}');
	}
	d->texts.failed |= lines->failed;
	buf_done(lines);
}

static void put_detail_text_from_json(struct job_detail *d, const char *key, struct span json)
{
	struct buf lines = {0};
	const size_t omitted = output_text_put_json(&lines, json, &page_format);

	put_detail_text(d, key, &lines, omitted);
}

static void put_detail_run(struct job_detail *d, const char *key, const struct run_record *run)
{
	json_out_key(&d->json, key);
	record_put_event(&d->json, run);
	put_detail_text_from_json(d, key, run->output);
}

static int put_run_with_tree(const struct run_record *run, void *arg, struct err *e)
{
	struct job_detail *d = arg;

	(void)e;
	put_detail_run(d, d->run_key, run);
	put_detail_text_from_json(d, "tree", run->tree);
	return 1;
}

static int put_run_if_failed(const struct run_record *run, void *arg, struct err *e)
{
	(void)e;
	if (run->kind != RECORD_ENDED || !run_end_is_failure(run->end))
		return 0;
	put_detail_run(arg, "failure", run);
	return 1;
}

static int put_last_and_failed_runs(struct job_detail *d, struct job_store *store, struct err *e)
{
	const struct job_entry *job = d->job;

	if (job->last[0] != '\0' &&
	    job_store_visit_run(store, job, job->last, put_run_with_tree, d, e) < 0)
		return -1;
	if (job->failure.count == 0 || run_end_is_failure(job->end))
		return 0;
	return job_store_each(store, job, JOB_STORE_RUNS, put_run_if_failed, d, e);
}

static void put_logged_text(struct job_detail *d, struct job_store *store)
{
	struct buf logged = {0}, lines = {0};
	size_t omitted;

	job_log_put(store, d->job, (struct span){0}, d->job->end_ns + 1, &logged);
	if (logged.len > 0)
		json_add_span(&d->json, "said", buf_span(&logged));
	omitted = output_text_put(&lines, buf_span(&logged), &page_format);
	put_detail_text(d, "said", &lines, omitted);
	buf_done(&logged);
}

static void put_hour_sample(struct buf *b, const char *key, float sample)
{
	/* More digits would show only the rounding error of a float. */
	json_out_key(b, key);
	buf_printf(b, "%.7g", (double)sample);
}

static void put_job_week(struct buf *b, const struct week *week, int64_t now_ns)
{
	const int64_t now_hour = now_ns / WEEK_HOUR_NS;

	member_begin_array(b, "week");
	for (uint32_t i = 0; i < week->count; i++) {
		const struct week_hour *h = &week->hours[i];
		const int64_t hour = h->hour;

		if (hour > now_hour || hour <= now_hour - WEEK_HOURS)
			continue;
		member_begin_element(b);
		member_put_time(b, "hour", hour * WEEK_HOUR_NS);
		if (h->has_sample) {
			put_hour_sample(b, "low", h->low);
			put_hour_sample(b, "high", h->high);
		}
		member_put_true(b, "failed", h->has_failed);
		buf_add_char(b, '}');
	}
	buf_add_char(b, ']');
}

static void put_past_incidents(struct buf *b, const struct job_entry *job)
{
	member_begin_array(b, "incidents");
	for (size_t i = 0; i < JOBS_PAST_INCIDENTS && job->past[i].kind != INCIDENT_NONE; i++) {
		member_begin_element(b);
		json_add_str(b, "kind",
		             job->past[i].kind == INCIDENT_LISTED
		                 ? "problem"
		                 : incident_kind_name(job->past[i].kind));
		member_put_time(b, "since", job->past[i].since_ns);
		member_put_time(b, "resolved", job->past[i].resolved_ns);
		buf_add_char(b, '}');
	}
	buf_add_char(b, ']');
}

static void put_problem_count(struct buf *b, const struct run_record *run)
{
	struct problem_reader reader;
	struct listed_problem problem;
	uint64_t count = 0;

	for (problem_list_begin(&reader, run->problems); problem_list_next(&reader, &problem);)
		count += !listed_problem_is_marker(&problem);
	if (count > 0)
		json_add_u64(b, "problem_count", count);
}

static int put_run_summary(const struct run_record *run, void *arg, struct err *e)
{
	struct job_detail *d = arg;

	(void)e;
	if (run->kind != RECORD_ENDED)
		return 0;
	if (d->run_count == d->runs_max)
		return 1;
	d->run_count++;
	member_begin_element(&d->json);
	json_add_span(&d->json, "id", run->id);
	json_add_span(&d->json, "host", run->host);
	json_add_str(&d->json, "result", run_end_name(run->end));
	member_put_time(&d->json, "begin", run->at_ns);
	if (run->end != RUN_LOST) {
		member_put_ms(&d->json, "took_ms", run->took_ns);
		json_add_u64(&d->json, "status", (uint64_t)run->status);
	}
	put_problem_count(&d->json, run);
	measurement_put(&d->json, &run->measured);
	buf_add_char(&d->json, '}');
	return 0;
}

static int put_run_summaries(struct job_detail *d, struct job_store *store, struct err *e)
{
	int r;

	member_begin_array(&d->json, "runs");
	r = job_store_each(store, d->job, JOB_STORE_RUNS, put_run_summary, d, e);
	buf_add_char(&d->json, ']');
	member_put_true(&d->json, "more_runs", r == 1);
	return r;
}

static void send_detail_with_texts(const struct api_request *r, struct job_detail *d)
{
	struct buf *b = &d->json;

	buf_add_str(b, ",\"text\":{");
	buf_add(b, d->texts.data, d->texts.len);
	buf_add_str(b, "}}");
	b->failed |= d->texts.failed;
	api_send_json(r->call, b);
	buf_done(&d->texts);
}

void api_job(const struct api_request *r)
{
	struct job_store *store = &vigild_of(r)->store;
	const struct job_entry *job = api_find_job(r);
	struct job_detail d = {.job = job, .run_key = "last", .runs_max = API_RUNS};
	struct err e;

	if (job == NULL || api_get_count(r, "runs", JOB_STORE_RUNS, &d.runs_max) < 0)
		return;
	buf_add_str(&d.json, "{\"job\":");
	job_put_json(&d.json, job);
	jobs_put_excerpt(&d.json, job);
	put_job_week(&d.json, &job->week, clock_wall_ns());
	put_past_incidents(&d.json, job);
	if (put_run_summaries(&d, store, &e) < 0 || put_last_and_failed_runs(&d, store, &e) < 0)
		json_add_str(&d.json, "error", e.msg);
	put_logged_text(&d, store);
	send_detail_with_texts(r, &d);
	buf_done(&d.json);
}

void api_run(const struct api_request *r)
{
	char id[RECORD_ID_MAX + 1];
	struct job_detail d = {.job = api_find_job(r), .run_key = "run"};
	struct err e;
	int found = 0;

	if (d.job == NULL || api_get_query_text(r, "run", id, sizeof(id)) < 0)
		return;
	buf_add_char(&d.json, '{');
	if (record_check_name("run", span_str(id), RECORD_ID_MAX, &e) == 0)
		found =
		    job_store_visit_run(&vigild_of(r)->store, d.job, id, put_run_with_tree, &d, &e);
	if (found < 0)
		api_reply_store_error(r->call, &e);
	else if (found == 0)
		api_reply_text(r->call, 404, "there is no such run; /v1/job lists the stored runs");
	else
		send_detail_with_texts(r, &d);
	buf_done(&d.json);
}
