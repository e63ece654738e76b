/*
 * api_job: the routes that select one job, one host or all hosts, to show their runs or
 * problems, or to mute or forget them.
 */
#include <errno.h>
#include <stdio.h>

#include "base/json/json_out.h"
#include "base/text.h"
#include "os/clock.h"
#include "vigil/member.h"
#include "vigil/notify/queue_dir.h"
#include "vigild.h"

#define PROBLEMS_DEFAULT 100
#define RUN_LIST_MAX     (16u << 20) /* Bounds the memory and the time of a reply to /v1/runs. */

/* ---- The target of a request */

/* The names are copies, because a commit may remove their entries from the table. */
struct api_target {
	char host[RECORD_HOST_MAX + 1], user[RECORD_USER_MAX + 1], name[RECORD_NAME_MAX + 1];
	const struct host_entry *host_entry; /* NULL for all hosts. */
	const struct job_entry *job;         /* NULL unless the target is a job. */
	char problem[PROBLEM_ID_MAX + 1];    /* The id of a problem of that job or host, or "". */
};

enum api_scope { TARGET_ALL, TARGET_HOST, TARGET_JOB };

static enum api_scope requested_kind(const struct api_request *r)
{
	if (consul_query_has(&r->query, "job") || consul_query_has(&r->query, "user"))
		return TARGET_JOB;
	return consul_query_has(&r->query, "host") ? TARGET_HOST : TARGET_ALL;
}

/* Returns false after replying with an error. */
static bool find_target(const struct api_request *r, enum api_scope kind, struct api_target *t)
{
	const struct jobs *jobs = vigild_of(r)->store.jobs;

	*t = (struct api_target){.host = RECORD_ALL_HOSTS};
	if (kind == TARGET_ALL)
		return true;
	if (api_get_text(r, "host", t->host, sizeof(t->host)) < 0 ||
	    api_get_text(r, "user", t->user, sizeof(t->user)) < 0 ||
	    api_get_text(r, "job", t->name, sizeof(t->name)) < 0)
		return false;
	t->host_entry = jobs_host_named(jobs, t->host);
	t->job = jobs_find(jobs, span_str(t->host), span_str(t->user), span_str(t->name));
	if (kind == TARGET_JOB ? t->job != NULL : t->host_entry != NULL)
		return true;
	api_reply_text(r->call, 404,
	               kind == TARGET_JOB
	                   ? "there is no such job; specify one with ?host=, ?user= and ?job="
	                   : "there is no such host; specify one with ?host=");
	return false;
}

/* Returns false after replying with an error. */
static bool find_problem_target(const struct api_request *r, struct api_target *t)
{
	char host[RECORD_HOST_MAX + 1];
	struct run_record found;
	struct err e;

	*t = (struct api_target){0};
	if (api_get_text(r, "problem", t->problem, sizeof(t->problem)) < 0 ||
	    api_get_text(r, "found_on", host, sizeof(host)) < 0)
		return false;
	if (jobs_make_problem_mute(vigild_of(r)->store.jobs, t->problem,
	                           host[0] != '\0' ? host : NULL, &found, &e) < 0) {
		api_reply_text(r->call, e.code == ENOENT ? 404 : 409, e.msg);
		return false;
	}
	snprintf(t->host, sizeof(t->host), "%s", found.host.p);
	if (found.job.len > 0) {
		snprintf(t->user, sizeof(t->user), "%s", found.user.p);
		snprintf(t->name, sizeof(t->name), "%s", found.job.p);
	}
	return true;
}

/* Selects a user's job on all hosts.  Returns false after replying with an error. */
static bool find_name_target(const struct api_request *r, struct api_target *t)
{
	const struct jobs *jobs = vigild_of(r)->store.jobs;

	*t = (struct api_target){.host = RECORD_ALL_HOSTS};
	if (api_get_text(r, "user", t->user, sizeof(t->user)) < 0 ||
	    api_get_text(r, "job", t->name, sizeof(t->name)) < 0)
		return false;
	for (size_t i = 0; i < jobs_count(jobs); i++)
		if (strcmp(jobs_at(jobs, i)->name, t->name) == 0 &&
		    strcmp(jobs_at(jobs, i)->user, t->user) == 0)
			return true;
	api_reply_text(r->call, 404, "there is no such job; specify one with ?user= and ?job=");
	return false;
}

static bool find_mute_target(const struct api_request *r, struct api_target *t)
{
	const enum api_scope kind = requested_kind(r);

	if (consul_query_has(&r->query, "problem"))
		return find_problem_target(r, t);
	if (consul_query_has(&r->query, "host") ||
	    (kind == TARGET_ALL && consul_query_has(&r->query, "all")))
		return find_target(r, kind, t);
	return find_name_target(r, t);
}

const struct job_entry *api_find_job(const struct api_request *r)
{
	struct api_target t;

	return find_target(r, TARGET_JOB, &t) ? t.job : NULL;
}

/* ---- The list of runs */

void api_runs(const struct api_request *r)
{
	const bool has_output = consul_query_has(&r->query, "output");
	struct job_records it = {.store = &vigild_of(r)->store};
	uint64_t left = API_RUNS;
	struct buf lines = {0};
	struct run_record run;
	struct err e;
	int found = 0;

	if (api_get_count(r, "max", UINT32_MAX, &left) < 0 ||
	    (requested_kind(r) != TARGET_ALL && (it.job = api_find_job(r)) == NULL))
		return;
	while (left > 0 && lines.len <= RUN_LIST_MAX &&
	       (found = job_records_next(&it, &run, &e)) > 0) {
		if (run.kind != RECORD_ENDED)
			continue;
		if (!has_output)
			run.output = run.tree = run.overview = (struct span){0};
		record_put_line(&lines, &run);
		left--;
	}
	if (found < 0)
		api_reply_store_error(r->call, &e);
	else if (lines.len > RUN_LIST_MAX)
		api_reply_text(r->call, 400, "the reply would be too large; request fewer runs");
	else
		api_send_buffer(r->call, "application/x-ndjson", &lines);
	buf_done(&lines);
}

/* ---- Problems */

/*
 * The table ends a mute only at the next tick or heartbeat.  Comparing with the present time lets
 * the page show at once that a mute was lifted.
 */
static void put_mute_if_active(struct buf *b, const char *key, int64_t until_ns, int64_t now_ns)
{
	if (until_ns > now_ns)
		member_put_time(b, key, until_ns);
}

static void put_active_mutes(struct buf *b, const struct jobs *jobs, const struct problem_query *q)
{
	member_begin_object(b, "mutes");
	put_mute_if_active(b, "all", jobs->mute.until_ns, q->now_ns);
	if (q->job != NULL)
		put_mute_if_active(b, "job", q->job->mute.until_ns, q->now_ns);
	member_begin_object(b, "hosts");
	for (size_t i = 0; i < jobs_host_count(jobs); i++) {
		const struct host_entry *host = jobs_host_at(jobs, i);

		if (q->host == NULL || q->host == host)
			put_mute_if_active(b, host->name, host_own_mute_until(host), q->now_ns);
	}
	buf_add_str(b, "}}");
}

/* The id of a message is the time at which it was queued. */
static int64_t oldest_pending_message_ns(const struct targets *t)
{
	uint64_t oldest = 0;

	for (size_t i = 0; i < t->count; i++) {
		const uint64_t id = queue_dir_list(t->receivers->queues[i].dir, NULL).first;

		if (id != 0 && (oldest == 0 || id < oldest))
			oldest = id;
	}
	return (int64_t)oldest;
}

static bool client_may_write(const struct api_request *r)
{
	const struct grant g = dispatch_grant(r);

	return route_allows(ROUTE_WRITE, &g) &&
	       access_browser_refusal(&r->serve->access, r->call, &g, ROUTE_WRITE) == NULL;
}

void api_problems(const struct api_request *r)
{
	const struct vigild *d = vigild_of(r);
	struct problem_query q = {.now_ns = clock_wall_ns(), .count_max = PROBLEMS_DEFAULT};
	struct api_target t;
	struct buf b = {0};

	if (!find_target(r, requested_kind(r), &t) ||
	    api_get_count(r, "max", JOBS_MAX, &q.count_max) < 0)
		return;
	q.host = t.host_entry;
	q.job = t.job;
	buf_add_char(&b, '{');
	json_add_time(&b, "now", q.now_ns);
	json_add_str(&b, "version", SHOAL_VERSION);
	json_add_u64(&b, "receivers", d->targets.count + d->managers.count);
	json_add_u64(&b, "pending", targets_waiting(&d->targets));
	member_put_time(&b, "pending_since", oldest_pending_message_ns(&d->targets));
	member_put_true(&b, "read_only", !client_may_write(r));
	if (q.host != NULL)
		member_put_time(&b, "last_report", q.host->received_ns);
	put_active_mutes(&b, d->store.jobs, &q);
	fleet_problems_put(&b, &vigild_of(r)->store, &q);
	buf_add_char(&b, '}');
	api_send_json(r->call, &b);
	buf_done(&b);
}

/* ---- Mute and forget */

static void submit_control_record(const struct api_request *r, const struct api_target *target,
                                  enum run_record_kind kind, int64_t until_ns)
{
	struct intake *in = &vigild_of(r)->intake;
	const struct intake_wait w = {.reply = "done"};
	struct err e;
	const struct run_record record = {.kind = kind,
	                                  .host = span_str(target->host),
	                                  .user = span_str(target->user),
	                                  .job = span_str(target->name),
	                                  .at_ns = clock_wall_ns(),
	                                  .until_ns = until_ns,
	                                  .note = span_str(target->problem),
	                                  .is_from_server = true,
	                                  .fails = 1};

	if (intake_add(in, &record, &e) < 0)
		api_reply_store_error(r->call, &e);
	else
		intake_wait_for(in, &w, sizeof(w), r->call);
}

void api_mute(const struct api_request *r)
{
	const bool is_problem = consul_query_has(&r->query, "problem");
	struct api_target target;
	uint64_t for_ns;
	char text[64];
	struct err e;

	if (!find_mute_target(r, &target) || api_get_text(r, "for", text, sizeof(text)) < 0)
		return;
	if (text_duration_ns(text, &for_ns, &e) < 0 || for_ns > INT64_MAX / 4)
		api_reply_text(r->call, 400, "for: expected a duration, such as 2h");
	else
		submit_control_record(r, &target, is_problem ? RECORD_PROBLEM_MUTE : RECORD_MUTE,
		                      clock_wall_ns() + (int64_t)for_ns);
}

void api_forget(const struct api_request *r)
{
	struct api_target target;

	if (find_target(r, consul_query_has(&r->query, "job") ? TARGET_JOB : TARGET_HOST, &target))
		submit_control_record(r, &target, RECORD_FORGET, 0);
}
