/*
 * api_job: the routes that select one job, one host or all hosts, to show their details or
 * problems, or to mute or forget them.
 */
#include <errno.h>
#include <stdlib.h>

#include "base/json/json_out.h"
#include "base/text.h"
#include "fleet_problems.h"
#include "job_detail.h"
#include "os/clock.h"
#include "vigil/member.h"
#include "vigild.h"

#define RUNS_DEFAULT     20
#define PROBLEMS_DEFAULT 100

/* ---- One job. */

struct job_key {
	char host[RECORD_HOST_MAX + 1], user[RECORD_USER_MAX + 1], job[RECORD_NAME_MAX + 1];
};

static int get_job_key_params(const struct api_request *r, struct job_key *k)
{
	if (api_get_query_text(r, "host", k->host, sizeof(k->host)) < 0 ||
	    api_get_query_text(r, "user", k->user, sizeof(k->user)) < 0 ||
	    api_get_query_text(r, "job", k->job, sizeof(k->job)) < 0)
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
	uint64_t runs = RUNS_DEFAULT;
	const struct job_entry *job = find_requested_job(r, &key);

	if (job == NULL || api_get_count(r, "runs", JOB_STORE_RUNS, &runs) < 0)
		return;
	job_detail_put(&b, &vigild_of(r)->store, job, runs, clock_wall_ns());
	api_send_json(r->call, &b);
	buf_done(&b);
}

void api_run(const struct api_request *r)
{
	char id[RECORD_ID_MAX + 1];
	struct buf b = {0};
	struct job_key key;
	const struct job_entry *job = find_requested_job(r, &key);
	struct err e;
	int found = 0;

	if (job == NULL || api_get_query_text(r, "run", id, sizeof(id)) < 0)
		return;
	if (record_check_name("run", span_str(id), RECORD_ID_MAX, &e) == 0)
		found = job_detail_put_run(&b, &vigild_of(r)->store, job, id, &e);
	if (found < 0)
		api_reply_store_error(r->call, &e);
	else if (found == 0)
		api_reply_text(r->call, 404, "there is no such run; /v1/job lists the stored runs");
	else
		api_send_json(r->call, &b);
	buf_done(&b);
}

/* ---- Problems */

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
	json_out_key(b, "mutes");
	buf_add_char(b, '{');
	put_mute_if_active(b, "all", jobs_muted_until(jobs), q->now_ns);
	if (q->job != NULL)
		put_mute_if_active(b, "job", q->job->mute.until_ns, q->now_ns);
	json_out_key(b, "hosts");
	buf_add_char(b, '{');
	for (size_t i = 0; i < jobs_host_count(jobs); i++) {
		const struct host_entry *host = jobs_host_at(jobs, i);

		if (q->host == NULL || q->host == host)
			put_mute_if_active(b, host->name, host_own_mute_until(host), q->now_ns);
	}
	buf_add_str(b, "}}");
}

/* Sets the host and the job of the query.  Returns false after replying with an error. */
static bool select_problem_source(const struct api_request *r, struct problem_query *q)
{
	struct job_key key;

	if (consul_query_has(&r->query, "job") || consul_query_has(&r->query, "user")) {
		q->job = find_requested_job(r, &key);
		if (q->job == NULL)
			return false;
		q->host = q->job->host;
	} else if (consul_query_has(&r->query, "host")) {
		if (!find_requested_host(r, &key))
			return false;
		q->host = jobs_host_named(vigild_of(r)->store.jobs, key.host);
	}
	return true;
}

void api_problems(const struct api_request *r)
{
	const struct vigild *d = vigild_of(r);
	struct problem_query q = {.now_ns = clock_wall_ns()};
	uint64_t count_max = PROBLEMS_DEFAULT;
	struct buf b = {0};

	if (!select_problem_source(r, &q) || api_get_count(r, "max", JOBS_MAX, &count_max) < 0)
		return;
	q.count_max = count_max;
	buf_add_char(&b, '{');
	api_put_time(&b, "now", q.now_ns);
	json_add_str(&b, "version", SHOAL_VERSION);
	json_add_u64(&b, "receivers", d->targets.count + d->managers.count);
	json_add_u64(&b, "pending", targets_waiting(&d->targets));
	if (q.host != NULL)
		member_put_time(&b, "last_report", q.host->received_ns);
	put_active_mutes(&b, d->store.jobs, &q);
	fleet_problems_put(&b, d->store.jobs, &q);
	buf_add_char(&b, '}');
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
	                                  .is_from_server = kind == RECORD_MUTE,
	                                  .fails = 1};

	if (w == NULL || rand_uuid7(id, record.at_ns, &e) < 0 || intake_add(in, &record, &e) < 0) {
		api_reply_store_error(r->call, &e);
		free(w);
		return;
	}
	w->done = reply_to_control_request;
	intake_wait_for(in, w, r->call);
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

	if (!find_mute_target(r, &key) || api_get_query_text(r, "for", text, sizeof(text)) < 0)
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
