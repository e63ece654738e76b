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
	struct job_store *store;
	const struct job_entry *job;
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

/* Returns 1 if the run is stored, 0 if not, or -1 on error. */
static int put_run_with_tree(struct job_detail *d, const char *key, const char *id, struct err *e)
{
	struct run_record run;
	const int found = job_store_get_run(d->store, d->job, id, &run, e);

	if (found > 0) {
		put_detail_run(d, key, &run);
		put_detail_text_from_json(d, "tree", run.tree);
	}
	return found;
}

static int put_last_and_failed_runs(struct job_detail *d, struct err *e)
{
	struct run_record run;
	int found = put_run_with_tree(d, "last", d->job->last, e);

	if (found >= 0 && d->job->failure.count > 0 && !run_end_is_failure(d->job->end) &&
	    (found = job_store_get_last_failure(d->store, d->job, &run, e)) > 0)
		put_detail_run(d, "failure", &run);
	return found;
}

static void put_logged_text(struct job_detail *d)
{
	struct buf logged = {0}, lines = {0};
	size_t omitted;

	job_log_put(d->store, d->job, (struct span){0}, d->job->end_ns + 1, &logged);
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

static void put_run_summary(struct buf *b, const struct run_record *run)
{
	member_begin_element(b);
	json_add_span(b, "id", run->id);
	json_add_span(b, "host", run->host);
	json_add_str(b, "result", run_end_name(run->end));
	member_put_time(b, "begin", run->at_ns);
	if (run->end != RUN_LOST) {
		member_put_ms(b, "took_ms", run->took_ns);
		json_add_u64(b, "status", (uint64_t)run->status);
	}
	put_problem_count(b, run);
	measurement_put(b, &run->measured);
	buf_add_char(b, '}');
}

static int put_run_summaries(struct job_detail *d, uint64_t count_max, struct err *e)
{
	struct job_records it = {.store = d->store, .job = d->job, .count_max = JOB_STORE_RUNS};
	struct run_record run;
	int found;

	member_begin_array(&d->json, "runs");
	while ((found = job_records_next(&it, &run, e)) > 0 &&
	       (run.kind != RECORD_ENDED || count_max-- > 0))
		if (run.kind == RECORD_ENDED)
			put_run_summary(&d->json, &run);
	buf_add_char(&d->json, ']');
	member_put_true(&d->json, "more_runs", found > 0);
	return found;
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
	const struct job_entry *job = api_find_job(r);
	struct job_detail d = {.store = &vigild_of(r)->store, .job = job};
	uint64_t runs_max = API_RUNS;
	struct err e;

	if (job == NULL || api_get_count(r, "runs", JOB_STORE_RUNS, &runs_max) < 0)
		return;
	buf_add_str(&d.json, "{\"job\":");
	job_put_json(&d.json, job);
	jobs_put_excerpt(&d.json, job);
	put_job_week(&d.json, &job->week, clock_wall_ns());
	put_past_incidents(&d.json, job);
	if (put_run_summaries(&d, runs_max, &e) < 0 || put_last_and_failed_runs(&d, &e) < 0)
		json_add_str(&d.json, "error", e.msg);
	put_logged_text(&d);
	send_detail_with_texts(r, &d);
	buf_done(&d.json);
}

void api_run(const struct api_request *r)
{
	char id[RECORD_ID_MAX + 1];
	struct job_detail d = {.store = &vigild_of(r)->store, .job = api_find_job(r)};
	struct err e;
	int found = 0;

	if (d.job == NULL || api_get_text(r, "run", id, sizeof(id)) < 0)
		return;
	buf_add_char(&d.json, '{');
	if (record_check_name("run", span_str(id), RECORD_ID_MAX, &e) == 0)
		found = put_run_with_tree(&d, "run", id, &e);
	if (found < 0)
		api_reply_store_error(r->call, &e);
	else if (found == 0)
		api_reply_text(r->call, 404, "there is no such run; /v1/job lists the stored runs");
	else
		send_detail_with_texts(r, &d);
	buf_done(&d.json);
}
