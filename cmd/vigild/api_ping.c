/*
 * api_ping: handles pings, the HTTP requests with which jobs report their start and end, as in
 * Healthchecks.
 *
 * Their runs become records like those of hosts, with PING_HOST as both the host and the user.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/json/json_out.h"
#include "ping_job.h"
#include "vigil/run/output_mask.h"
#include "vigild.h"

#define UNREGISTERED_PREFIX "uuid-"
#define PARAM_SHOWN_MAX     40

struct ping_request {
	struct api_request r; /* The request, with any action removed from its query. */
	struct ping ping;
	struct span secret; /* The UUID in the URL, or empty. */
	char name[PING_SLUG_MAX + 1];
	struct ping_context context;
};

/* ---- Authorizing a ping and finding its job */

static bool is_ping_token(const struct api_request *r, struct span key)
{
	const struct tokens *tokens = serve_tokens(r->serve);
	const struct tokens_line *line = tokens != NULL ? tokens_find(tokens, key) : NULL;

	return line != NULL && route_allows(ROUTE_PING, &line->grant);
}

/*
 * Decides whether a ping is addressed by UUID or by slug.  In /ping/UUID/7, the 7 is an exit status
 * unless the UUID is an access token and a job named 7 exists.  Without that last condition, a
 * failure from a client whose UUID was put into the token file would count as a success.
 */
static enum ping_form find_ping_form(const struct api_request *r)
{
	const struct vigild *d = vigild_of(r);
	const struct span key = ping_key(r->rest), second = ping_second_segment(r->rest);
	const struct span host = span_str(PING_HOST);

	if (uuids_find(&d->uuids, key) != NULL)
		return PING_BY_UUID;
	if (second.len > 0 && second.p[0] <= '9' && is_ping_token(r, key) &&
	    jobs_find(d->store.jobs, host, host, second) != NULL)
		return PING_BY_SLUG;
	return ping_guess_form(r->rest);
}

static bool admit_ping_by_token(const struct api_request *r)
{
	struct buf token = {0};
	struct err e;
	bool ok = http_percent_decode(&token, ping_key(r->rest), false, &e) == 0;

	if (ok) {
		const struct grant g = access_grant(&r->serve->access, serve_tokens(r->serve),
		                                    r->call, buf_span(&token));

		ok = dispatch_admit(r, &g, ROUTE_PING);
	} else {
		api_reply_text(r->call, 400, e.msg);
	}
	buf_done(&token);
	return ok;
}

bool api_admit_ping(const struct api_request *r)
{
	bool has_tokens = serve_tokens(r->serve) != NULL;

	if (uuids_find(&vigild_of(r)->uuids, ping_key(r->rest)) != NULL) {
		http_call_trust(r->call);
		return true;
	}
	if (has_tokens && find_ping_form(r) == PING_BY_UUID) {
		api_reply_text(r->call, 404,
		               "this UUID is not registered; see /v1/uuids in vigil-ping(7)");
		return false;
	}
	if (http_call_has_cluster_key(r->call))
		return true;
	/* Reject browsers, because otherwise an image in any web page could send a ping. */
	if (!has_tokens && access_is_browser(http_call_request(r->call))) {
		api_reply_text(r->call, 403,
		               "a browser may ping only with a token or a registered UUID");
		return false;
	}
	return admit_ping_by_token(r);
}

/*
 * Sets the name of the ping's job.  A registered UUID is also recognized in the position of the
 * slug, where the secret would otherwise become a public job name.
 */
static void set_ping_job_name(struct ping_request *q, enum ping_form form)
{
	const struct span given = form == PING_BY_UUID ? q->ping.key : q->ping.slug;
	const char *registered = uuids_find(&vigild_of(&q->r)->uuids, given);
	char hash[UUIDS_HASH_LEN + 1];

	if (registered != NULL) {
		q->secret = given;
		snprintf(q->name, sizeof(q->name), "%s", registered);
	} else if (form == PING_BY_UUID) {
		q->secret = given;
		uuids_hash(hash, given);
		snprintf(q->name, sizeof(q->name), UNREGISTERED_PREFIX "%.*s", UUIDS_ID_LEN, hash);
	} else {
		snprintf(q->name, sizeof(q->name), "%.*s", (int)given.len, given.p);
	}
}

/* ---- Parameters. */

/*
 * Replies with the error and returns false, unless the ping reports a failure.  Refusing a failure
 * would leave the job "ok".
 */
static bool refuse_unless_failure(const struct ping_request *q, struct err *e)
{
	if (q->ping.kind == PING_END && q->ping.status != 0)
		return true;
	ping_hide_uuid(e->msg, strlen(e->msg), q->secret);
	api_reply_text(q->r.call, 400, e->msg);
	return false;
}

/* Parses the parameter rid.  Returns false after replying with an error. */
static bool parse_rid_param(struct ping_request *q)
{
	char *rid = q->context.rid;
	int given = api_get_text(&q->r, "rid", rid, sizeof(q->context.rid));
	unsigned char id[ID_LEN];
	struct err ignored;

	if (given < 0 || *rid == '\0')
		return given >= 0;
	if (strlen(rid) != ID_UUID_LEN || id_parse(rid, ID_UUID_LEN, id, &ignored) < 0) {
		api_reply_text(q->r.call, 400, "rid: the run id must be a UUID");
		return false;
	}
	id_put_uuid(rid, id);
	ping_hide_uuid(rid, ID_UUID_LEN, q->secret);
	return true;
}

/*
 * Applies the parameters every and grace, and returns false after replying with an error.  With
 * every= but without grace=, the job is monitored as by vigil run: the grace period is derived from
 * the period, and is too short to serve as a time limit for the run.
 */
static bool parse_schedule_params(struct ping_request *q)
{
	struct ping_settings *s = &q->context.settings;
	char every[RECORD_EVERY_MAX + 1], grace[RECORD_EVERY_MAX + 1];
	struct err e;

	if (api_get_text(&q->r, "every", every, sizeof(every)) < 0 ||
	    api_get_text(&q->r, "grace", grace, sizeof(grace)) < 0)
		return false;
	if ((every[0] != '\0' && ping_job_set_every(s, every, &e) < 0) ||
	    (grace[0] != '\0' && ping_set_grace(s, grace, &e) < 0)) {
		api_reply_text(q->r.call, 400, e.msg);
		return false;
	}
	s->has_every_only = every[0] != '\0' && grace[0] == '\0';
	return true;
}

/*
 * Applies the parameter tz, or the job's stored zone, and returns false after replying with an
 * error.  An invalid zone does no harm unless the schedule has times of day.
 */
static bool parse_zone_param(struct ping_request *q)
{
	struct ping_context *c = &q->context;
	const struct schedule schedule = schedule_of(c->settings.every);
	struct buf name = {0};
	struct err e;
	int r = consul_query_value(&q->r.query, "tz", &name, &e);

	buf_add_char(&name, '\0');
	if (r >= 0)
		r = ping_job_set_zone(
		    c, name.failed || name.len == 1 ? c->settings.zone : name.data, &e);
	buf_done(&name);
	if (r == 0 || !schedule_has_fixed_times(&schedule))
		return true;
	err_wrap(&e, "tz");
	return refuse_unless_failure(q, &e);
}

/* Returns false after replying with an error. */
static bool check_param_names(struct ping_request *q)
{
	static const char *const known[] = {
	    "every", "grace", "tz", "rid", "create",
	    /* Other values, such as state=run or status=failed, must not count as a success. */
	    "status=up", "status=down", "state=complete", "state=fail", "success=true",
	    "success=false",
	    /* The clients that report a result in that way send these with it. */
	    "msg", "ping", "error", NULL};
	const struct span name = ping_job_unknown_param(q->ping.query, known);
	char shown[PARAM_SHOWN_MAX + ID_UUID_LEN];
	struct err e;

	if (name.p == NULL)
		return true;
	/* Hide the UUID before truncating the name, or a part of the UUID could remain visible. */
	snprintf(shown, sizeof(shown), "%.*s", (int)name.len, name.p);
	ping_hide_uuid(shown, strlen(shown), q->secret);
	err_set(&e, EINVAL,
	        "unknown parameter or value of '%.*s'; expected every, grace, tz, rid, create, "
	        "status=up|down, state=complete|fail or success=true|false",
	        PARAM_SHOWN_MAX, shown);
	return refuse_unless_failure(q, &e);
}

/* ---- The record. */

static void find_start_with_rid(struct job_store *store, struct ping_context *c)
{
	struct job_records it = {.store = store, .job = c->job, .count_max = JOB_STORE_RUNS};
	struct err ignored;

	for (struct run_record r; job_records_next(&it, &r, &ignored) > 0;) {
		const bool has_rid = span_is(r.rid, span_str(c->rid));

		if (r.kind == RECORD_BEGAN && has_rid) {
			snprintf(c->run, sizeof(c->run), "%.*s", (int)r.id.len, r.id.p);
			c->run_begin_ns = r.at_ns;
			return;
		}
		/*
		 * The search also stops at an end that had no start, so that a client that never
		 * sends a start does not cause a search of all records.
		 */
		if (r.kind == RECORD_ENDED && (has_rid || r.at_ns == r.end_ns))
			return;
	}
}

/*
 * Appends the last RECORD_OUTPUT_MAX bytes of the text as a JSON string.  A truncated text starts
 * at the beginning of a line if possible.
 */
static void put_ping_output(struct buf *to, struct span text)
{
	const char *lf;

	if (text.len > RECORD_OUTPUT_MAX) {
		span_take(&text, text.len - RECORD_OUTPUT_MAX);
		lf = memchr(text.p, '\n', text.len - 1);
		if (lf != NULL)
			span_take(&text, (size_t)(lf + 1 - text.p));
	}
	if (text.len > 0)
		json_out_string(to, text.p, text.len);
}

/*
 * Builds the output of a ping's record.  For the end of a run, the text that the run has sent to
 * /log comes before the body.
 */
static void collect_ping_output(const struct ping_request *q, struct buf *to)
{
	const struct ping_context *c = &q->context;
	struct job_store *store = &vigild_of(&q->r)->store;
	struct buf text = {0};

	if (q->ping.kind == PING_END && c->run[0] != '\0')
		job_log_put(store, c->job, span_str(c->run), c->run_begin_ns, &text);
	else if (q->ping.kind == PING_END && c->job != NULL)
		job_log_put(store, c->job, span_str(c->rid), c->job->end_ns, &text);
	buf_add(&text, q->r.body.p, q->r.body.len);
	if (text.len > RECORD_OUTPUT_MAX + MASK_CONTEXT)
		buf_consume(&text, text.len - RECORD_OUTPUT_MAX - MASK_CONTEXT);
	/* Hide the secrets, because verbose clients log the URL that they ping. */
	ping_hide_uuid(text.data, text.len, q->secret);
	if (serve_tokens(q->r.serve) != NULL)
		ping_hide_key(text.data, text.len, q->ping.key);
	output_mask(&text, (char *const[]){NULL});
	put_ping_output(to, buf_span(&text));
	buf_done(&text);
}

/*
 * Adds a record that creates the job.  A /log record has no schedule, so a new job needs this
 * record first.
 */
static int add_new_ping_job(struct intake *in, struct ping_context *c, struct err *e)
{
	struct run_record record;

	ping_make_scheduled(c, &record);
	return intake_add(in, &record, e) < 0 ? -1 : rand_uuid7(c->id, c->now_ns, e);
}

static int add_ping_records(struct ping_request *q, struct err *e)
{
	struct vigild *d = vigild_of(&q->r);
	struct ping_context *c = &q->context;
	struct run_record record;
	struct buf output = {0};
	int r = 0;

	if (!ping_find_run(c, q->ping.kind))
		find_start_with_rid(&d->store, c);
	if (q->ping.kind == PING_LOG && c->job == NULL && add_new_ping_job(&d->intake, c, e) < 0)
		return -1;
	ping_make_record(c, &q->ping, &record);
	collect_ping_output(q, &output);
	if (!output.failed)
		record.output = buf_span(&output);
	if (q->ping.kind != PING_LOG || record.output.len > 0)
		r = intake_add(&d->intake, &record, e);
	buf_done(&output);
	return r;
}

/* ---- The request. */

static void reply_to_ping(struct vigild *d, struct intake_wait *wait)
{
	struct api_head head = {0};

	(void)d;
	/* The client runitor sends as much output as this header allows. */
	api_head_add_u64(&head, "Ping-Body-Limit", RECORD_OUTPUT_MAX);
	api_send_text(wait->pending.call, 200, &head, span_str("OK"));
}

static void submit_ping(struct ping_request *q)
{
	struct vigild *d = vigild_of(&q->r);
	struct intake_wait wait = {.done = reply_to_ping};
	struct err e;

	if (add_ping_records(q, &e) < 0) {
		api_reply_store_error(q->r.call, &e);
		return;
	}
	d->stat.pings++;
	intake_wait_for(&d->intake, &wait, sizeof(wait), q->r.call);
}

void api_ping(const struct api_request *r)
{
	const enum ping_form form = find_ping_form(r);
	struct ping_request q = {.r = *r};
	struct err e;

	if (ping_parse(r->rest, r->query.text, form, &q.ping, &e) < 0) {
		api_reply_text(r->call, 404, e.msg);
		return;
	}
	q.r.query.text = q.ping.query;
	set_ping_job_name(&q, form);
	if (check_param_names(&q) && ping_job_find(r, span_str(q.name), &q.context) &&
	    parse_rid_param(&q) && parse_schedule_params(&q) && parse_zone_param(&q))
		submit_ping(&q);
}
