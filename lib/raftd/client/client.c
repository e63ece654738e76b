#include "raftd/client/client.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "os/clock.h"
#include "os/wait.h"

/* Longest time for which a blocking query waits before it is sent again. */
#define WAIT_MS                INT64_C(60000)
/* Extra time allowed for the reply after the wait has ended. */
#define SLACK_NS               (4 * CLOCK_NS_PER_SEC)
#define NONBLOCKING_TIMEOUT_NS (10 * CLOCK_NS_PER_SEC)

/* ---- Interpreting replies */

static bool starts_with_any_of(struct span text, const char *const *of)
{
	for (; *of != NULL; of++)
		if (span_has_prefix(text, span_str(*of)))
			return true;
	return false;
}

/*
 * Classifies a 5xx reply.  Consul uses the same status for every kind of failure, so clients must
 * examine the text.
 */
static int classify_server_error(struct span text, enum httpc_outcome outcome, bool writes)
{
	static const char *const not_now[] = {"No cluster leader", "Not ready to serve",
	                                      "RPC rate limit exceeded", NULL};
	static const char *const wrong[] = {"invalid session",         "Invalid Session",
	                                    "missing session",         "Session TTL",
	                                    "Invalid Behavior",        "Missing node",
	                                    "Missing check",           "Session lock delay",
	                                    "the result is too large", NULL};

	if (starts_with_any_of(text, wrong))
		return REMOTE_REFUSED;
	if (outcome == HTTPC_NOT_DONE || starts_with_any_of(text, not_now) || !writes)
		return REMOTE_BUSY;
	return REMOTE_UNKNOWN;
}

static int classify_raftd_reply(const struct http_in *reply, enum httpc_outcome outcome,
                                bool writes)
{
	unsigned status = http_in_status(reply);

	if (status / 100 == 2 || status == 404 || status == 409)
		return 0;
	if (status == 429)
		return REMOTE_BUSY;
	if (status == 401 || status == 403)
		return EPERM;
	if (status == 405 || status == 501)
		return REMOTE_UNSUPPORTED;
	if (status >= 500)
		return classify_server_error(remote_reply_text(reply), outcome, writes);
	return status >= 400 ? REMOTE_REFUSED : REMOTE_UNSUPPORTED;
}

/*
 * Adds the reason why the cluster has no leader to the error, by querying /v1/status/raft.  The
 * failed reply cannot include the reason, because Consul's clients depend on its exact text.
 */
static void explain_no_leader(struct remote *r, struct err *e)
{
	struct http_field bearer = {span_str("Authorization"), r->bearer};
	struct httpc_request sent = {.method = "GET",
	                             .target = span_str("/v1/status/raft"),
	                             .fields = &bearer,
	                             .count = r->bearer.len > 0,
	                             .idempotent = true,
	                             .deadline_ns = clock_mono_ns() + CLOCK_NS_PER_SEC};
	const struct http_in *reply;
	enum httpc_outcome outcome;
	struct buf why = {0};
	struct json_doc d;
	struct err ignored;

	if (strstr(e->msg, "No cluster leader") == NULL ||
	    httpc_call(r->http, &sent, &reply, &outcome, &ignored) < 0 ||
	    http_in_status(reply) != 200 ||
	    json_scan(http_in_body(reply).p, http_in_body(reply).len, &d, &ignored) < 0)
		return;
	if (json_each_text(&d.value, "Why", &why) && why.len > 0) {
		const struct err original = *e;
		const char *more = memchr(why.data, ';', why.len);

		err_set(e, original.code, "%s: %.*s", original.msg,
		        (int)(more != NULL ? more - why.data : (ptrdiff_t)why.len), why.data);
	}
	buf_done(&why);
}

/* hold_ns allows for the 3 seconds that a node waits for a leader before it replies. */
const struct remote_kind raftd_kind = {.classify_reply = classify_raftd_reply,
                                       .idempotency_probe_path = "/v1/status/raft",
                                       .explain = explain_no_leader,
                                       .hold_ns = 4 * CLOCK_NS_PER_SEC};

uint64_t raftd_reply_index(const struct http_in *reply)
{
	struct span s = http_in_header(reply, "X-Consul-Index");
	uint64_t index = 0;
	struct err ignored;

	if (s.p != NULL)
		(void)text_get_u64(s.p, s.len, 0, UINT64_MAX, &index, &ignored);
	return index;
}

int raftd_unexpected_reply(const struct remote *r, const struct http_in *reply, struct err *e)
{
	return err_set(e, REMOTE_UNSUPPORTED,
	               "'%s' is not a raftd server: unexpected reply (HTTP status %u)",
	               httpc_host(r->http), http_in_status(reply));
}

int raftd_reply_is_found(const struct remote *r, const struct http_in *reply, struct err *e)
{
	if (http_in_status(reply) == 200)
		return 1;
	if (http_in_status(reply) != 404 || raftd_reply_index(reply) == 0)
		return raftd_unexpected_reply(r, reply, e);
	return 0;
}

int raftd_reply_is_true(const struct remote *r, const struct http_in *reply, struct err *e)
{
	struct span text = remote_reply_text(reply);

	if (http_in_status(reply) == 200 && span_is(text, span_str("true")))
		return 1;
	if (http_in_status(reply) == 200 && span_is(text, span_str("false")))
		return 0;
	return raftd_unexpected_reply(r, reply, e);
}

int raftd_parse_reply_json(const struct remote *r, const struct http_in *reply, struct json_doc *d,
                           struct err *e)
{
	struct span body = http_in_body(reply);

	if (http_in_status(reply) != 200 && http_in_status(reply) != 409)
		return raftd_unexpected_reply(r, reply, e);
	if (json_scan(body.p, body.len, d, e) == 0)
		return 0;
	/*
	 * Invalid JSON means that the reply was damaged in transit, so treat it like a lost reply.
	 */
	e->code = r->wrote ? REMOTE_UNKNOWN : REMOTE_UNREACHABLE;
	return err_wrap(e, "'%s': the reply is not valid JSON", httpc_host(r->http));
}

/* ---- Opening and closing the client */

int raftd_client_open(struct remote *r, const struct httpc_config *cfg, struct err *e)
{
	struct httpc_config own = *cfg;

	own.port = RAFTD_PORT;
	own.is_cluster = true;
	own.cluster = url_param(cfg->url, "cluster");
	if (own.cluster != NULL && own.cluster[0] == '\0')
		return err_set(e, EINVAL, "?cluster= needs a cluster name or id");
	r->kind = &raftd_kind;
	if (r->deadline_ns == 0)
		r->deadline_ns = WAIT_FOREVER;
	r->http = httpc_new(&own, e);
	return r->http != NULL ? 0 : -1;
}

void raftd_client_close(struct remote *r)
{
	httpc_free(r->http);
	r->http = NULL;
}

/* ---- Keys */

int raftd_get(struct remote *r, const char *key, struct buf *value, uint64_t *ret_index,
              struct err *e)
{
	struct remote_request q = {.writes = false};
	const struct http_in *reply;
	struct raftd_entry entry;
	struct json_member m;
	struct json_each it;
	struct json_doc d = {.members = 0};
	int n;

	remote_request_begin(&q, "GET", RAFTD_KV, span_str(key));
	n = remote_call(r, &q, &reply, e);
	remote_request_done(&q);
	if (n == 0)
		n = raftd_reply_is_found(r, reply, e);
	if (n <= 0)
		return n;
	if (raftd_parse_reply_json(r, reply, &d, e) < 0)
		return -1;
	json_each_begin(&it, &d.value);
	if (d.value.type != JSON_ARRAY || !json_each_next(&it, &m))
		return raftd_unexpected_reply(r, reply, e);
	if (raftd_entry_read(&m.value, &entry, e) < 0 || raftd_entry_value(&entry, value, e) < 0)
		return -1;
	*ret_index = entry.index;
	return 1;
}

static void add_session_param(struct remote_request *q, const char *name, struct span id)
{
	remote_request_param(q, name, "");
	http_percent_encode(&q->target, id);
}

static int send_key_write(struct remote *r, struct remote_request *q, const struct raftd_write *w,
                          struct err *e)
{
	const struct http_in *reply;
	int n;

	if (w->recurse)
		remote_request_param(q, "recurse", NULL);
	if (w->has_index)
		remote_request_param_u64(q, "cas", w->index);
	if (w->acquire.len > 0)
		add_session_param(q, "acquire", w->acquire);
	if (w->release.len > 0)
		add_session_param(q, "release", w->release);
	if (w->has_flags)
		remote_request_param_u64(q, "flags", w->flags);
	q->writes = true;
	q->idempotent = w->repeats;
	q->has_idempotency_key = !w->repeats && w->acquire.len == 0;
	n = remote_call(r, q, &reply, e);
	remote_request_done(q);
	return n < 0 ? -1 : raftd_reply_is_true(r, reply, e);
}

int raftd_put(struct remote *r, struct span key, struct span value, const struct raftd_write *w,
              struct err *e)
{
	struct remote_request q = {.body = value};

	remote_request_begin(&q, "PUT", RAFTD_KV, key);
	return send_key_write(r, &q, w != NULL ? w : &(struct raftd_write){0}, e);
}

int raftd_delete(struct remote *r, struct span key, const struct raftd_write *w, struct err *e)
{
	struct remote_request q = {.writes = true};

	remote_request_begin(&q, "DELETE", RAFTD_KV, key);
	return send_key_write(r, &q, w != NULL ? w : &(struct raftd_write){0}, e);
}

/* ---- Blocking queries */

/* Returns how many milliseconds the server should hold a blocking query, given the deadline. */
static int64_t blocking_wait_ms(int64_t deadline_ns)
{
	int64_t left;

	if (deadline_ns == WAIT_FOREVER)
		return WAIT_MS;
	left = (deadline_ns - clock_mono_ns()) / CLOCK_NS_PER_MS;
	if (left < 1)
		return 1;
	return left < WAIT_MS ? left : WAIT_MS;
}

static void add_wait_param(struct remote_request *q, int64_t ms)
{
	char text[TEXT_U64_LEN + 3];

	if (q->poll_ms > 0 && q->poll_ms < ms)
		ms = q->poll_ms;
	memcpy(text + text_put_u64(text, (uint64_t)ms), "ms", 3);
	remote_request_param(q, "wait", text);
	/* The server may extend the wait by up to one sixteenth. */
	q->answer_ns = (ms + ms / 16) * CLOCK_NS_PER_MS + SLACK_NS;
}

int raftd_wait_for_change(struct remote *r, struct remote_request *q, uint64_t *index,
                          int64_t deadline_ns, const struct http_in **ret, struct err *e)
{
	const size_t len = q->target.len;
	uint64_t now;
	int n;

	q->deadline_ns = deadline_ns;
	q->answer_ns = NONBLOCKING_TIMEOUT_NS;
	if (*index > 0) {
		remote_request_param_u64(q, "index", *index);
		add_wait_param(q, blocking_wait_ms(deadline_ns));
	}
	n = remote_call(r, q, ret, e);
	q->target.len = len;
	if (n < 0 || raftd_reply_is_found(r, *ret, e) < 0)
		return -1;
	now = raftd_reply_index(*ret);
	if (now == 0)
		return raftd_unexpected_reply(r, *ret, e);
	if (now == *index)
		return 0;
	*index = now < *index ? 0 : now;
	return 1;
}

int raftd_fetch_changes(struct remote *r, struct remote_request *q, struct raftd_since *s,
                        int64_t deadline_ns, const struct http_in **ret, struct err *e)
{
	const size_t len = q->target.len;
	int n;

	q->deadline_ns = deadline_ns;
	q->answer_ns = NONBLOCKING_TIMEOUT_NS;
	if (s->is_known)
		remote_request_param_u64(q, "since", s->index);
	if (s->is_known && s->waits)
		add_wait_param(q, blocking_wait_ms(deadline_ns));
	n = remote_call(r, q, ret, e);
	q->target.len = len;
	if (n < 0)
		return -1;
	if (http_in_status(*ret) != 200 || raftd_reply_index(*ret) == 0)
		return raftd_unexpected_reply(r, *ret, e);
	*s =
	    (struct raftd_since){.is_known = true, .index = raftd_reply_index(*ret), .waits = true};
	return 0;
}
