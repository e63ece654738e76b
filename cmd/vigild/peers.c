#include "peers.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json.h"
#include "base/url/url.h"
#include "os/clock.h"
#include "vigil/member.h"
#include "vigil/protocol/report.h"
#include "vigild.h"

#define PATH         "/v1/report"
#define MUTED_MAX_MS (INT64_MAX / 4 / CLOCK_NS_PER_MS)

int peers_open(struct vigild *d, struct err *e)
{
	for (size_t i = 0; i < d->peers.count; i++) {
		struct peer_server *p = &d->peers.list[i];
		struct url url = {0};

		if (url_parse(&url, p->url, e) < 0)
			return -1;
		if (url.hosts != 1) {
			url_done(&url);
			return err_set(e, EINVAL, "--peer %s: the URL must name exactly one server",
			               p->url);
		}
		p->d = d;
		record_make_server_name(p->name, RECORD_PEER_PREFIX, url.host[0].name);
		url_done(&url);
		/*
		 * Only add a new peer.  A restart of this server must not count as a heartbeat of a
		 * known peer.
		 */
		if (jobs_host_named(d->store.jobs, p->name) == NULL)
			vigild_apply_proxy_heartbeat(d, span_str(p->name), "", clock_wall_ns());
	}
	return 0;
}

static void post_heartbeat_on_worker(uv_work_t *work)
{
	struct peer_server *p = work->data;
	struct post_request request = {.url = p->url,
	                               .path = PATH,
	                               .type = "application/json",
	                               .body = buf_span(&p->body),
	                               .key = p->has_key ? p->key : NULL,
	                               .is_url_secret = true,
	                               .trust.extra = {tool_env("SHOAL_CA_FILE")},
	                               .reply_body = &p->reply};

	buf_clear(&p->reply);
	p->has_failed = post_send(&request, &p->error) < 0;
}

/* The reply may describe a problem of the peer, and the mute of its host. */
static void apply_peer_reply(const struct peer_server *p)
{
	char problem[VIGILD_PROBLEM_MAX] = "";
	uint64_t muted_ms = 0;
	struct json_doc doc;
	struct err ignored;
	struct span records = buf_span(&p->reply), line;

	if (span_next_line(&records, &line) && json_scan(line.p, line.len, &doc, &ignored) == 0) {

		if (json_find(&doc, "mutes_from") != NULL)
			standby_apply_reply(p->d, &doc, records);
		member_copy_text(problem, sizeof(problem), &doc.value, "trouble");
		muted_ms = json_each_u64(&doc.value, "muted_ms", 0);
	}
	vigild_apply_proxy_heartbeat(p->d, span_str(p->name), problem, clock_wall_ns());
	jobs_set_own_mute(p->d->store.jobs, p->name,
	                  muted_ms > MUTED_MAX_MS ? 0 : (int64_t)muted_ms * CLOCK_NS_PER_MS);
}

static void on_heartbeat_posted(uv_work_t *work, int status)
{
	struct peer_server *p = work->data;

	(void)status;
	p->is_busy = false;
	crypt_wipe(p->key, sizeof(p->key));
	if (!p->has_failed)
		apply_peer_reply(p);
	else if (!p->was_down)
		log_event(&p->d->service.serve.log, LOG_WARN, "the peer server does not reply",
		          (const struct log_field[]){{.name = "url", .text = p->url},
		                                     {.name = "error", .text = p->error.msg}},
		          2);
	p->was_down = p->has_failed;
}

void peers_own_name(char to[RECORD_HOST_MAX + 1], const char *prefix)
{
	char host[256] = "";

	(void)gethostname(host, sizeof(host) - 1);
	record_make_server_name(to, prefix, host);
}

/* A primary that was down may have been restored, with other sequence numbers. */
static uint64_t first_record_to_request(struct vigild *d)
{
	struct peers *all = &d->peers;

	if (all->mutes_from == 0 || all->has_new_host || all->list[0].was_down)
		all->mutes_from = 1;
	all->has_new_host = false;
	return standby_has_hosts(d) ? all->mutes_from : 0;
}

void peers_send_heartbeats(struct vigild *d)
{
	const unsigned char *key = access_cluster_key(&d->service.serve.access);
	char name[RECORD_HOST_MAX + 1];
	struct heartbeat hb = {.time_ns = clock_wall_ns(), .boot_ns = clock_boot_ns()};
	struct host_problem problem;
	struct err ignored;

	peers_own_name(name, RECORD_PEER_PREFIX);
	hb.host = span_str(name);
	hb.problems = &problem;
	hb.problem_count = vigild_make_server_problem(&problem, d->own_problem);
	(void)clock_boot_id(hb.boot_id, &ignored);
	for (size_t i = 0; i < d->peers.count; i++) {
		struct peer_server *p = &d->peers.list[i];
		struct buf reported = {0};

		if (p->is_busy)
			continue;
		hb.mutes_from = i == 0 ? first_record_to_request(d) : 0;
		if (hb.mutes_from != 0)
			standby_put_list(d, &reported);
		hb.reported = buf_span(&reported);
		buf_clear(&p->body);
		report_put_heartbeat(&p->body, &hb, true);
		buf_done(&reported);
		p->has_key = key != NULL;
		if (key != NULL)
			memcpy(p->key, key, sizeof(p->key));
		p->work.data = p;
		if (!p->body.failed)
			p->is_busy =
			    uv_queue_work(&d->service.serve.loop, &p->work,
			                  post_heartbeat_on_worker, on_heartbeat_posted) == 0;
	}
}

void peers_close(struct peers *p)
{
	for (size_t i = 0; i < p->count; i++) {
		buf_done(&p->list[i].body);
		buf_done(&p->list[i].reply);
	}
	buf_done(&p->resolved);
	buf_done(&p->reported);
}
