/*
 * api: the server's routes, and the rights that each of them requires.
 *
 * The web page uses relative URLs, so it works under any path of a proxy.  No X-Forwarded header
 * grants access.  Without an access token, a browser may make changes only from the server's own
 * page or from the origin in --advertise URL.
 */
#include <string.h>

#include "vigil/protocol/report.h"
#include "vigild.h"

/* ---- Rights. */

/*
 * Returns true if the request came over the encrypted channel and needs no more than the right to
 * add records.  Every host has the shared key, so the key allows nothing else.
 */
static bool is_allowed_by_key(const struct api_request *r, enum route_right needed)
{
	return http_call_has_cluster_key(r->call) &&
	       (needed == ROUTE_ADD || needed == ROUTE_PING || needed == ROUTE_OPEN);
}

static bool admit_vigil_request(struct api_request *r, const struct route_found *to)
{
	struct grant g;

	if (to->needed == ROUTE_PING && to->route->serve != api_add_run)
		return api_admit_ping(r);
	if (is_allowed_by_key(r, to->needed))
		return true;
	g = dispatch_grant(r);
	return dispatch_admit(r, &g, to->needed);
}

/* ---- Routes. */

/* Mutes are copied only from the primary to the standby, so a mute here would have no effect. */
static void api_mute_unless_standby(const struct api_request *r)
{
	const struct vigild *d = vigild_of(r);

	if (standby_has_hosts(d) && !d->peers.list[0].was_down && !standby_has_taken_over(d))
		api_reply_textf(r->call, 403, "this server is a standby; mute on %s instead",
		                d->peers.list[0].name + strlen(RECORD_PEER_PREFIX));
	else
		api_mute(r);
}

static const struct route routes[] = {
    {"v1/report", "POST", ROUTE_ADD, api_report},
    {"v1/copy", "POST", ROUTE_ADD, api_copy},
    {"v1/test", "POST", ROUTE_ADD, api_test},
    {"ping/", "GET,POST,PUT", ROUTE_PING, api_ping},
    {"v1/jobs", "GET", ROUTE_READ, api_jobs},
    {"v1/job", "GET", ROUTE_READ, api_job},
    {"v1/run", "GET", ROUTE_READ, api_run},
    {"v1/run", "POST", ROUTE_PING, api_add_run},
    {"v1/runs", "GET", ROUTE_READ, api_runs},
    {"v1/problems", "GET", ROUTE_READ, api_problems},
    {"v1/system", "GET", ROUTE_READ, api_system},
    {"v1/mute", "POST", ROUTE_WRITE, api_mute_unless_standby},
    {"v1/forget", "POST", ROUTE_WRITE, api_forget},
    {"v1/schedule", "POST", ROUTE_WRITE, api_set_schedule},
    {"v1/uuids", "GET", ROUTE_WRITE, api_list_uuids},
    {"v1/uuids", "POST", ROUTE_WRITE, api_register_uuid},
    {"v1/uuids", "DELETE", ROUTE_WRITE, api_revoke_uuids},
    DISPATCH_ROUTES,
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

static const struct route_group groups[] = {{"", routes, 0}, {NULL, NULL, 0}};

static void check_store_health(const struct api_request *r, struct buf *why)
{
	const struct intake *in = &vigild_of(r)->intake;

	if (in->failed || in->is_full)
		buf_printf(why, "%s: %s",
		           in->failed ? "cannot store any more records" : "the disk is full",
		           in->why.msg);
}

static void check_outbox_health(const struct api_request *r, struct buf *why)
{
	const struct outbox *o = &vigild_of(r)->outbox;

	if (o->held_count > 0)
		buf_printf(why, "notifications are held only in memory: %s", o->why.msg);
}

static const struct api_check checks[] = {
    {"process", dispatch_check_process},
    {"store", check_store_health},
    {"messages", check_outbox_health},
    {NULL, NULL},
};

/* A job may send its whole log with a ping.  Only the end of the body is kept in memory. */
#define PING_BODY_MAX (1u << 30)

static bool is_ping_request(const struct http_in *in)
{
	struct span path, query;

	http_target_split(http_in_target(in), &path, &query);
	return path.len > 6 && memcmp(path.p, "/ping/", 6) == 0;
}

static uint64_t request_body_limit(void *arg, const struct http_in *in)
{
	(void)arg;
	return is_ping_request(in) ? PING_BODY_MAX : REPORT_MAX;
}

/*
 * Returns how many bytes to keep from the end of a ping's body.  The extra bytes let api_ping() see
 * that the body was truncated, and hide a UUID that spans the cut.
 */
static size_t request_body_tail_len(const struct http_in *in)
{
	return is_ping_request(in) ? RECORD_OUTPUT_MAX + ID_UUID_LEN : 0;
}

const struct api_spec vigild_api = {
    .name = "vigil",
    .routes = groups,
    .page = &page_html,
    .greeting = "vigil: monitors the jobs of many hosts; see /v1/jobs",
    .not_found = "no such endpoint; see vigil-serve(8)",
    .checks = checks,
    .put_metrics = vigild_put_metrics,
    .limits = {.body_max = REPORT_MAX,
               .body_max_of = request_body_limit,
               .body_tail_of = request_body_tail_len},
    .admit = admit_vigil_request,
    .token_advice = "others need an access token (--token-file) for reading and muting; "
		    "the hosts' key only allows adding runs",
};
