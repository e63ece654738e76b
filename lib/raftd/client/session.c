/* session: client calls for sessions, the leases under which clients lock keys. */
#include <string.h>

#include "base/json/json_out.h"
#include "raftd/client/client.h"

#define SESSION   "/v1/session/"
#define NS_PER_S  UINT64_C(1000000000)
#define NS_PER_MS UINT64_C(1000000)

void raftd_put_duration(struct buf *to, uint64_t ns)
{
	if (ns % NS_PER_S == 0)
		buf_printf(to, "\"%jus\"", (uintmax_t)(ns / NS_PER_S));
	else if (ns % NS_PER_MS == 0)
		buf_printf(to, "\"%jums\"", (uintmax_t)(ns / NS_PER_MS));
	else
		buf_printf(to, "\"%juns\"", (uintmax_t)ns);
}

static void put_session_request_body(struct buf *b, const struct raftd_session *s)
{
	buf_add_char(b, '{');
	if (s->name.len > 0)
		json_add_span(b, "Name", s->name);
	if (s->behavior != NULL)
		json_add_str(b, "Behavior", s->behavior);
	if (s->ttl_ns > 0) {
		json_out_key(b, "TTL");
		raftd_put_duration(b, s->ttl_ns);
	}
	if (s->has_lock_delay) {
		json_out_key(b, "LockDelay");
		raftd_put_duration(b, s->lock_delay_ns);
	}
	if (s->no_checks) {
		json_out_key(b, "NodeChecks");
		buf_add_str(b, "[]");
	}
	buf_add_char(b, '}');
}

/*
 * Adds a hint to a TTL error.  The server uses Consul's wording, which does not mention raftd's
 * option for the minimum TTL.  Returns -1.
 */
static int add_ttl_option_hint(struct err *e)
{
	const struct err original = *e;

	if (e->code != REMOTE_REFUSED || strstr(e->msg, "Invalid Session TTL") == NULL)
		return -1;
	return err_set(e, original.code,
	               "%s; the option --session-ttl-min of raftd sets the minimum", original.msg);
}

int raftd_session_create(struct remote *r, const struct raftd_session *s, bool repeats,
                         struct buf *id, struct err *e)
{
	struct remote_request q = {
	    .writes = true, .idempotent = repeats, .safe_at_any_cluster = repeats};
	const struct http_in *reply;
	struct json_value v;
	struct buf body = {0};
	struct json_doc d;
	int n = -1;

	remote_request_begin(&q, "PUT", SESSION "create", (struct span){NULL, 0});
	if (s->key.len > 0) {
		remote_request_param(&q, "for", "");
		http_percent_encode(&q.target, s->key);
	}
	put_session_request_body(&body, s);
	q.body = buf_span(&body);
	if (buf_ok(&body, e) == 0)
		n = remote_call(r, &q, &reply, e);
	remote_request_done(&q);
	buf_done(&body);
	if (n < 0)
		return add_ttl_option_hint(e);
	if (raftd_parse_reply_json(r, reply, &d, e) < 0)
		return -1;
	v = json_each_find(&d.value, "ID");
	if (v.type != JSON_STRING || v.escaped || v.len < 3 || v.len > RAFTD_SESSION_MAX + 2)
		return raftd_unexpected_reply(r, reply, e);
	buf_add(id, v.p + 1, v.len - 2);
	return buf_ok(id, e);
}

int raftd_session_renew(struct remote *r, struct span id, struct err *e)
{
	/* A renewal is idempotent, so it is retried like a read. */
	struct remote_request q = {.writes = false};
	const struct http_in *reply;
	int n;

	remote_request_begin(&q, "PUT", SESSION "renew/", id);
	n = remote_call(r, &q, &reply, e);
	remote_request_done(&q);
	return n < 0 ? -1 : http_in_status(reply) == 200;
}

int raftd_session_destroy(struct remote *r, struct span id, struct err *e)
{
	struct remote_request q = {.writes = true};
	const struct http_in *reply;
	int n;

	remote_request_begin(&q, "PUT", SESSION "destroy/", id);
	n = remote_call(r, &q, &reply, e);
	remote_request_done(&q);
	return n < 0 || raftd_reply_is_true(r, reply, e) < 0 ? -1 : 0;
}

int raftd_session_list(struct remote *r, struct span id, struct json_doc *d, struct err *e)
{
	struct remote_request q = {.writes = false};
	const struct http_in *reply;
	int n;

	remote_request_begin(&q, "GET", id.len > 0 ? SESSION "info/" : SESSION "list", id);
	n = remote_call(r, &q, &reply, e);
	remote_request_done(&q);
	if (n < 0 || raftd_parse_reply_json(r, reply, d, e) < 0)
		return -1;
	return d->value.type == JSON_ARRAY ? 0 : raftd_unexpected_reply(r, reply, e);
}
