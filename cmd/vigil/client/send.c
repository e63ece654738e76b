#include "client/send.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/id.h"
#include "base/json/json.h"
#include "base/text_file.h"
#include "base/url/url.h"
#include "evlog/cursor/cursor.h"
#include "evlog/read/read.h"
#include "net/client/httpc.h"
#include "net/client/remote.h"
#include "os/access/keyfile.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "os/own_addresses.h"
#include "os/rand.h"
#include "os/wait.h"
#include "tool/tool.h"
#include "vigil/member.h"
#include "vigil/notify/describe.h"
#include "vigil/protocol/report.h"

#define REPLY_MAX     65536
/* The server may need a minute for each of its receivers. */
#define TEST_MS       300000
#define TEST_RETRY_MS 500

static_assert(FLEET_HOST_MAX + 1 < JOBS_ADDRESSES_MAX, "an alias fits before the addresses");

/*
 * The server's problem that was last announced.  It is stored in the cursor's `tries`, whose higher
 * bits identify the unsent alerts of ping jobs.
 */
enum server_problem { SERVER_IS_HEALTHY, SERVER_IS_SILENT, SERVER_HAS_UNDELIVERED };
#define SERVER_HAS_PING_ALERTS 4u

/* ---- The connection. */

struct sender {
	struct job_store *store;
	const struct server_link *to;
	struct url url;
	struct httpc_config cfg;
	struct httpc *http;
	struct buf target;
	unsigned char key[CRYPT_KEY_LEN];
	struct buf bearer; /* Value of the Authorization header, or empty. */
	int64_t deadline_ns;
	struct buf body;
	struct buf events; /* The event lines for the next report. */
	struct buf *why;   /* Receives a line for the user when the server rejects records. */
	struct heartbeat heartbeat;
	char receipt[JOBS_RECEIPT_MAX + 1]; /* The server's last receipt, or "". */
	char addresses[JOBS_ADDRESSES_MAX + 1];
	bool must_resync, lacks_receivers, has_undelivered;
	uint32_t ping_alerts, ping_checksum;
	struct span reply;   /* The body of the last reply, which `http` owns. */
	size_t resync_bytes; /* The size of the records of the resync so far. */
};

static void close_sender(struct sender *x)
{
	httpc_free(x->http);
	url_done(&x->url);
	crypt_wipe(x->key, sizeof(x->key));
	secret_done(&x->bearer);
	buf_done(&x->target);
	buf_done(&x->body);
	buf_done(&x->events);
}

static int set_bearer_token(struct sender *x, struct span token, struct err *e)
{
	for (size_t i = 0; i < token.len; i++)
		if ((unsigned char)token.p[i] <= ' ')
			return err_set(e, EBADMSG, "the access token must be a single word");
	buf_add_str(&x->bearer, "Bearer ");
	buf_add(&x->bearer, token.p, token.len);
	return buf_ok(&x->bearer, e);
}

/*
 * Sets up the HTTP client.  Reports use the encrypted channel with the shared key, or TLS with an
 * access token.
 */
static int open_sender(struct sender *x, struct err *e)
{
	const struct server_link *to = x->to;
	struct span rest = to->secret;
	struct span secret = {0};
	size_t number = 0;

	/* Use only the first line.  The file has a second line while the key is being rotated. */
	(void)text_file_next_line(&rest, &secret, &number);
	x->deadline_ns = wait_deadline_ms(to->has_peer ? SEND_MS / 2 : SEND_MS);
	if (url_parse(&x->url, to->url, e) < 0)
		return -1;
	x->cfg = (struct httpc_config){.url = &x->url,
	                               .port = remote_default_port(&x->url, VIGIL_PORT),
	                               .start = (uint32_t)remote_random(),
	                               .limits = {.body_max = REPLY_MAX},
	                               .trust.extra = {tool_env("SHOAL_CA_FILE")}};
	if (x->url.scheme == URL_HTTPS) {
		if (secret.len > 0 && set_bearer_token(x, secret, e) < 0)
			return -1;
	} else if (to->secret.len > 0) {
		if (!keyfile_parse(secret, x->key))
			return err_set(e, EBADMSG, "the hosts' key is not 64 hex digits");
		x->cfg.key = x->key;
	}
	x->http = httpc_new(&x->cfg, e);
	return x->http != NULL ? 0 : -1;
}

static int post_body(struct sender *x, const char *path, struct err *e)
{
	const struct http_field bearer = {span_str("Authorization"),
	                                  {x->bearer.data, x->bearer.len}};
	struct httpc_request request = {.method = "POST",
	                                .fields = &bearer,
	                                .count = x->bearer.len > 0,
	                                .body = {x->body.data, x->body.len},
	                                .idempotent = true,
	                                .deadline_ns = x->deadline_ns};
	enum httpc_outcome outcome;
	const struct http_in *reply;
	struct span text;
	unsigned status;

	remote_set_target(&x->target, &x->url, path);
	request.target = buf_span(&x->target);
	if (buf_ok(&x->target, e) < 0 || buf_ok(&x->body, e) < 0 ||
	    httpc_call(x->http, &request, &reply, &outcome, e) < 0)
		return -1;
	x->reply = http_in_body(reply);
	status = http_in_status(reply);
	if (status == 200)
		return 0;
	text = remote_reply_text(reply);
	if (text.len > 0 && text.p[0] == '<')
		text = span_str("an HTML page");
	return err_set(e, status == 503 ? EBUSY : EPROTO, "the server replied %u %s: %.*s", status,
	               http_reason(status), (int)text.len, text.p);
}

static int read_report_reply(struct sender *x, struct err *e)
{
	const struct span text = x->reply;
	struct span receipt;
	struct json_doc doc;
	struct err ignored;
	uint64_t refused;

	/* Check the reply, because a different service may listen at this address. */
	if (json_scan(text.p, text.len, &doc, &ignored) < 0 || json_find(&doc, "taken") == NULL)
		return err_set(e, EPROTO, "the reply is not from a vigil server");
	refused = json_each_u64(&doc.value, "refused", 0);
	if (refused > 0)
		buf_printf(x->why, "the server has refused %ju record%s: %.*s\n",
		           (uintmax_t)refused, refused == 1 ? "" : "s", (int)text.len, text.p);
	x->lacks_receivers = member_is_true(&doc, "no_receivers");
	x->has_undelivered = member_is_true(&doc, "undelivered");
	x->ping_alerts = (uint32_t)json_each_u64(&doc.value, "ping_alerts", 0);
	x->ping_checksum = (uint32_t)json_each_u64(&doc.value, "ping_checksum", 0);
	if (x->to->muted != NULL) {
		buf_clear(x->to->muted);
		(void)json_each_text(&doc.value, "muted", x->to->muted);
		buf_add_char(x->to->muted, '\0');
	}
	/* During a resync the old receipt is kept, so that an interrupted resync is repeated. */
	x->must_resync = member_is_true(&doc, "resync");
	receipt = member_text(&doc, "receipt");
	if (!x->must_resync && receipt.len <= JOBS_RECEIPT_MAX)
		snprintf(x->receipt, sizeof(x->receipt), "%.*s", (int)receipt.len, receipt.p);
	return 0;
}

/* Posts a report with the heartbeat and x->events, and clears x->events. */
static int post_report(struct sender *x, bool is_complete, struct err *e)
{
	x->heartbeat.receipt = span_str(x->receipt);
	buf_clear(&x->body);
	report_put_heartbeat(&x->body, &x->heartbeat, is_complete);
	buf_add(&x->body, x->events.data, x->events.len);
	x->body.failed |= x->events.failed;
	buf_clear(&x->events);
	if (post_body(x, x->to->is_standby ? "/v1/copy" : "/v1/report", e) < 0)
		return -1;
	return read_report_reply(x, e);
}

/* ---- The reports. */

/* Builds the heartbeat from the host's entry in the table.  Resolved problems are omitted. */
static int load_heartbeat_from_table(struct sender *x, const struct job_store *s, const char *host,
                                     struct host_problem problems[JOBS_HOST_PROBLEMS_MAX],
                                     struct err *e)
{
	const struct host_entry *own = jobs_host_named(s->jobs, host);
	size_t len = 0;

	if (own == NULL)
		return err_set(e, ENOENT, "this host is not in the job table");
	if (*x->to->own_alias != '\0')
		len = (size_t)snprintf(x->addresses, sizeof(x->addresses), "%s ", x->to->own_alias);
	own_addresses_list(x->addresses + len, sizeof(x->addresses) - len);
	x->heartbeat = (struct heartbeat){.host = span_str(host),
	                                  .time_ns = own->time_ns,
	                                  .boot_ns = own->boot_ns,
	                                  .downtime_begin_ns = own->downtime_begin_ns,
	                                  .downtime_end_ns = own->downtime_end_ns,
	                                  .jumped_ns = own->jumped_ns,
	                                  .problems = problems,
	                                  .addresses = span_str(x->addresses),
	                                  .source = hash_sip(evlog_uuid(s->events), "", 0) | 1,
	                                  .uid = geteuid()};
	memcpy(x->heartbeat.boot_id, own->boot_id, sizeof(x->heartbeat.boot_id));
	memcpy(x->receipt, own->receipt, sizeof(x->receipt));
	for (uint32_t i = 0; i < own->problem_count; i++)
		if (own->problems[i].incident.resolved_ns == 0)
			problems[x->heartbeat.problem_count++] = own->problems[i];
	return 0;
}

static bool is_frame_of_host(const struct frame *f, struct span host)
{
	return f->stream.len > host.len && span_has_prefix(f->stream, host) &&
	       f->stream.p[host.len] == ':';
}

static bool should_send_frame(const struct sender *x, const struct frame *f)
{
	/*
	 * Skip RECORD_NOTIFIED events, because the server keeps its own record of the notifications
	 * that it has sent.
	 */
	if (f->kind != FRAME_EVENT || f->flag != FRAME_PLAIN || f->stream.p[0] == '$' ||
	    span_is(f->type, span_str("TroubleTold")))
		return false;
	if (span_is(f->type, span_str("JobState")) &&
	    span_has_prefix(f->id, span_str(JOB_STORE_KEPT_ID)))
		return false;
	if (span_is(f->stream, x->heartbeat.host))
		return span_is(f->type, span_str("JobMuted")) ||
		       span_is(f->type, span_str("ProblemMuted"));
	/* A server rejects records that have an earlier name of this host. */
	return is_frame_of_host(f, x->heartbeat.host);
}

/*
 * Fills x->events from the scan, and sets *at to the last event that was read.  Returns 1 if more
 * events remain, 0 if all were read, or -1 on error.
 */
static int read_events_for_report(struct sender *x, struct scan *scan, uint64_t last, uint64_t *at,
                                  struct err *e)
{
	struct damage d;
	struct frame f;
	int r = 1;

	while (x->events.len < REPORT_FILL && (r = scan_next(scan, last, &f, &d, e)) > 0) {
		if (r == SCAN_EVENT) {
			*at = f.seq;
			if (should_send_frame(x, &f))
				report_put_event(&x->events, f.type, job_store_run_id(f.id),
				                 f.data);
		}
	}
	if (r == SCAN_END)
		*at = last;
	return r > 0 ? 1 : r;
}

/*
 * A resync sends the records from which a new, emptied or restored server learns all jobs of this
 * host.
 *
 * Sending the whole history instead would repeat old alerts, and would miss jobs whose events have
 * expired.  First come all removals of jobs, because a restored server may still have those jobs.
 * Then come the mute of the host and, for each job, its last runs, which carry their output, and
 * its state.
 */

/*
 * After this many bytes, only runs with an alert are sent with their output, so that one check can
 * finish the resync.
 */
#define OUTPUT_BUDGET (8u << 20)

static int emit_resync_record(struct sender *x, const struct run_record *r, struct err *e)
{
	struct buf data = {0};
	size_t start;

	if (x->events.len >= REPORT_FILL && post_report(x, false, e) < 0)
		return -1;
	start = x->events.len;
	record_put_event(&data, r);
	report_put_event(&x->events, span_str(record_types[r->kind]), r->id, buf_span(&data));
	x->resync_bytes += x->events.len - start;
	x->events.failed |= data.failed;
	buf_done(&data);
	return buf_ok(&x->events, e);
}

static int emit_with_new_id(struct sender *x, struct run_record r, struct err *e)
{
	char id[ID_UUID_LEN];

	r.id = (struct span){id, sizeof(id)};
	return rand_uuid7(id, clock_wall_ns(), e) < 0 ? -1 : emit_resync_record(x, &r, e);
}

static int emit_job_removals(struct sender *x, struct err *e)
{
	struct job_records it = {.store = x->store};
	struct run_record r;
	int found;

	while ((found = job_records_next(&it, &r, e)) > 0)
		if (r.kind == RECORD_FORGET && r.job.len > 0 &&
		    span_is(r.host, x->heartbeat.host) &&
		    jobs_find(x->store->jobs, r.host, r.user, r.job) == NULL &&
		    emit_resync_record(x, &r, e) < 0)
			return -1;
	return found;
}

static int emit_stored_run(struct sender *x, const struct job_entry *job, const char *id,
                           struct err *e)
{
	struct run_record r;
	const int found = job_store_get_run(x->store, job, id, &r, e);

	return found <= 0 ? found : emit_resync_record(x, &r, e);
}

static int emit_job_state(struct sender *x, const struct job_entry *job, struct err *e)
{
	struct run_record r = job_make_record(job, RECORD_STATE, clock_wall_ns());
	struct buf command = {0}, state = {0};
	int result;

	describe_job_command(&command, x->store, job);
	r.command = buf_span(&command);
	job_put_state(&state, job);
	r.since_ns = job->begin_ns > job->scheduled_ns ? job->begin_ns : job->scheduled_ns;
	r.state = buf_span(&state);
	result = buf_ok(&state, e) < 0 ? -1 : emit_with_new_id(x, r, e);
	buf_done(&command);
	buf_done(&state);
	return result;
}

static int emit_host_mute(struct sender *x, struct err *e)
{
	const struct host_entry *host = jobs_host_named(x->store->jobs, x->heartbeat.host.p);
	struct run_record r = {.kind = RECORD_MUTE, .host = x->heartbeat.host};

	if (host == NULL || host->local_mute.until_ns <= clock_wall_ns())
		return 0;
	/* With its original time, the mute does not override a later change on the server. */
	r.until_ns = host->local_mute.until_ns;
	r.at_ns = r.until_ns - host->local_mute.length_ns;
	return emit_with_new_id(x, r, e);
}

static int emit_job_records(struct sender *x, const struct job_entry *job, struct err *e)
{
	const char *failed = incident_is_open(&job->incident) ? job->incident.run : "";

	if (emit_stored_run(x, job, failed, e) < 0 ||
	    (strcmp(job->last, failed) != 0 && x->resync_bytes < OUTPUT_BUDGET &&
	     emit_stored_run(x, job, job->last, e) < 0))
		return -1;
	return emit_job_state(x, job, e);
}

static int send_resync(struct sender *x, struct err *e)
{
	const struct jobs *j = x->store->jobs;

	x->heartbeat.is_resync = true;
	if (emit_job_removals(x, e) < 0 || emit_host_mute(x, e) < 0)
		return -1;
	for (size_t i = 0; i < jobs_count(j); i++)
		if (strcmp(jobs_at(j, i)->host->name, x->heartbeat.host.p) == 0 &&
		    emit_job_records(x, jobs_at(j, i), e) < 0)
			return -1;
	return post_report(x, true, e);
}

static int save_server_cursor(struct cursor *c, uint64_t sequence, struct err *e)
{
	cursor_state(c)->sequence = sequence;
	if (cursor_state(c)->tries == SERVER_IS_SILENT)
		cursor_state(c)->tries = SERVER_IS_HEALTHY;
	return cursor_save(c, clock_wall_ns(), e);
}

static int send_new_events(struct job_store *s, struct sender *x, struct cursor *c, struct err *e)
{
	uint64_t last = evlog_durable(s->events);
	uint64_t at = cursor_state(c)->sequence;
	struct scan *scan = scan_new(s->events, at + 1, e);
	int r = scan == NULL ? -1 : 1;

	/* The table has room for only one receipt, so the standby's is kept in its cursor. */
	if (x->to->is_standby)
		snprintf(x->receipt, sizeof(x->receipt), "%s", cursor_state(c)->program);
	while (r > 0) {
		r = read_events_for_report(x, scan, last, &at, e);
		if (r < 0 || post_report(x, r == 0, e) < 0 ||
		    (r == 0 && x->must_resync && send_resync(x, e) < 0))
			r = -1;
		if (x->to->is_standby &&
		    strspn(x->receipt, "0123456789abcdef") == CURSOR_PROGRAM_LEN)
			memcpy(cursor_state(c)->program, x->receipt, CURSOR_PROGRAM_LEN);
		if (r >= 0 && save_server_cursor(c, at, e) < 0)
			r = -1;
	}
	scan_free(scan);
	return r;
}

/*
 * Decides what to do after a report has failed.  Once the server has accepted nothing for
 * SEND_SILENT_NS, informs the user, only once, and returns SENT_NOTHING.
 */
static enum send_result handle_report_failure(struct cursor *c, const struct server_link *to,
                                              const struct err *e, struct buf *why)
{
	struct cursor_state *state = cursor_state(c);
	int64_t now_ns = clock_wall_ns();
	int64_t since_ns = state->time_ns;
	struct err ignored;

	if (state->tries == SERVER_IS_SILENT)
		return SENT_NOTHING;
	if (since_ns != 0 && now_ns - since_ns < (to->has_peer ? JOBS_GONE_NS : SEND_SILENT_NS))
		return SENT_LATER;
	if (!to->has_peer)
		buf_printf(
		    why,
		    "the server %s has accepted no reports for an hour, so this host sends its own "
		    "alerts until it does: %s\n",
		    to->url, e->msg);
	state->tries = SERVER_IS_SILENT;
	(void)cursor_save(c, now_ns, &ignored);
	return SENT_NOTHING;
}

/*
 * A server without receivers can reach nobody, so its hosts announce the messages that are left
 * there.  These include the alerts of jobs that have no host.
 */
static enum send_result handle_report_success(struct cursor *c, const struct sender *x)
{
	const uint32_t known = cursor_state(c)->tries;
	const uint32_t problem =
	    (x->has_undelivered ? SERVER_HAS_UNDELIVERED : SERVER_IS_HEALTHY) |
	    (x->ping_alerts > 0 ? SERVER_HAS_PING_ALERTS | x->ping_checksum << 3 : 0);
	struct err ignored;

	if (!x->to->is_standby && problem != known) {
		buf_printf(x->why, "the server %s has %sundelivered alerts", x->to->url,
		           problem == SERVER_IS_HEALTHY ? "no " : "");
		if (x->ping_alerts > 0 && !x->has_undelivered)
			buf_printf(x->why, " of %u job%s under the host '" PING_HOST "'",
			           x->ping_alerts, x->ping_alerts == 1 ? "" : "s");
		buf_add_str(x->why, problem == SERVER_IS_HEALTHY
		                        ? " any more\n"
		                        : ", but no receiver; add a receiver there to get them\n");
		cursor_state(c)->tries = problem;
		(void)cursor_save(c, clock_wall_ns(), &ignored);
		if (problem != SERVER_IS_HEALTHY)
			return problem & ~known & SERVER_HAS_UNDELIVERED ? SENT_UNDELIVERED
			                                                 : SENT_PING_ALERTS;
	}
	return x->lacks_receivers ? SENT_NO_RECEIVERS : SENT_ALL;
}

enum send_result send_reports(struct job_store *s, const struct server_link *to, const char *host,
                              struct buf *why)
{
	const struct cursor_id id = {.name = to->is_standby ? "standby" : "server"};
	/* A standby needs no history, and learns the state of the jobs from a resync. */
	const uint64_t start = to->is_standby ? evlog_durable(s->events) : 0;
	struct host_problem problems[JOBS_HOST_PROBLEMS_MAX];
	enum send_result result;
	struct sender x = {.store = s, .to = to, .why = why};
	struct err e;
	bool is_new, was_reported;
	struct cursor *c = cursor_open(s->events, &id, 0, &is_new, &e);

	if (c == NULL || (is_new && save_server_cursor(c, start, &e) < 0)) {
		buf_printf(why, "cannot send reports to the server: %s\n", e.msg);
		cursor_close(c);
		return SENT_NOTHING;
	}
	was_reported = cursor_state(c)->tries == SERVER_IS_SILENT;
	if (load_heartbeat_from_table(&x, s, host, problems, &e) < 0 || open_sender(&x, &e) < 0 ||
	    send_new_events(s, &x, c, &e) < 0) {
		if (!to->is_standby)
			outage_begin(s->dir, &e);
		result = handle_report_failure(c, to, &e, why);
	} else {
		result = handle_report_success(c, &x);
	}
	/*
	 * Clear the receipt to force a resync when the server is back.  The resync keeps the server
	 * from alerting about incidents that this host has already resolved.
	 */
	if (!to->is_standby)
		jobs_set_receipt(s->jobs, host, span_str(result == SENT_NOTHING ? "" : x.receipt));
	if (was_reported && !to->has_peer && cursor_state(c)->tries != SERVER_IS_SILENT)
		buf_printf(
		    why, "the server %s accepts reports again, and sends the alerts from now on\n",
		    to->url);
	close_sender(&x);
	cursor_close(c);
	return result;
}

int send_test_report(const struct server_link *to, const char *host, struct err *e)
{
	struct buf ignored = {0};
	struct sender x = {.heartbeat = {.host = span_str(host),
	                                 .time_ns = clock_wall_ns(),
	                                 .boot_ns = clock_boot_ns()},
	                   .to = to,
	                   .why = &ignored};
	int r = open_sender(&x, e);

	if (r == 0)
		r = clock_boot_id(x.heartbeat.boot_id, e);
	if (r == 0)
		r = post_report(&x, false, e);
	buf_done(&ignored);
	close_sender(&x);
	return r;
}

int send_receiver_test(const struct server_link *to, struct buf *results, struct err *e)
{
	struct sender x = {.to = to};
	int r = open_sender(&x, e);

	x.deadline_ns = wait_deadline_ms(TEST_MS);
	while (r == 0 && post_body(&x, "/v1/test", e) < 0)
		if (e->code == EBUSY)
			wait_pause(wait_deadline_ms(TEST_RETRY_MS));
		else
			r = -1;
	if (r == 0)
		buf_add(results, x.reply.p, x.reply.len);
	close_sender(&x);
	return r;
}
