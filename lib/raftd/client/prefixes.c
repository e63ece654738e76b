/*
 * prefixes: lists keys with a token that is limited to some prefixes.
 *
 * raftd refuses a listing that reaches outside the token's prefixes.  Callers ask for the prefixes
 * only after that refusal, so that a client with all rights sends no extra request.
 */
#include <errno.h>

#include "raftd/client/client.h"

int raftd_own_prefixes(struct remote *r, bool writes, struct buf *ret, struct err *e)
{
	const struct err refusal = *e;
	struct remote_request q = {.writes = false};
	const struct http_in *reply;
	struct json_value list;
	struct json_member m;
	struct json_each it;
	struct json_doc d;
	int n;

	if (e->code != EPERM || r->status != 403 || r->bearer.len == 0)
		return -1;
	remote_request_begin(&q, "GET", "/v1/self", (struct span){NULL, 0});
	n = remote_call(r, &q, &reply, e);
	remote_request_done(&q);
	if (n < 0 && e->code != EPERM)
		return -1;
	buf_clear(ret);
	/* A server without this route, such as Consul, replies with status 404. */
	if (n == 0 && raftd_parse_reply_json(r, reply, &d, e) == 0) {
		list = json_each_find(&d.value, writes ? "Write" : "Read");
		for (json_each_begin(&it, &list); json_each_next(&it, &m);)
			if (m.value.type == JSON_STRING && m.value.len > 2 &&
			    json_unescape(ret, m.value.p + 1, m.value.len - 2, e) == 0)
				buf_add_char(ret, '\0');
	}
	*e = refusal;
	buf_sort_names(ret);
	return buf_ok(ret, e) < 0 || ret->len == 0 ? -1 : 0;
}

/* Appends the elements of the reply to an unfinished JSON array. */
static int append_listing(struct remote *r, const struct remote_request *q, struct buf *array,
                          struct err *e)
{
	const struct http_in *reply;
	struct json_member m;
	struct json_each it;
	struct json_doc d;
	const int n = remote_call(r, q, &reply, e) < 0 ? -1 : raftd_reply_is_found(r, reply, e);

	if (n <= 0 || raftd_parse_reply_json(r, reply, &d, e) < 0)
		return n == 0 ? 0 : -1;
	for (json_each_begin(&it, &d.value); json_each_next(&it, &m);) {
		if (array->len > 1)
			buf_add_char(array, ',');
		buf_add(array, m.value.p, m.value.len);
	}
	return 0;
}

int raftd_list_own_keys(struct remote *r, const char *base, const char *param, struct buf *room,
                        struct json_doc *d, struct err *e)
{
	struct remote_request q = {.writes = false};
	struct buf prefixes = {0};
	int n = raftd_own_prefixes(r, false, &prefixes, e);

	buf_clear(room);
	buf_add_char(room, '[');
	for (const char *prefix = NULL; n == 0 && span_next_name(buf_span(&prefixes), &prefix);) {
		remote_request_begin(&q, "GET", RAFTD_KV, span_str(base));
		http_percent_encode(&q.target, span_str(prefix));
		remote_request_param(&q, param, NULL);
		n = append_listing(r, &q, room, e);
	}
	buf_add_char(room, ']');
	remote_request_done(&q);
	buf_done(&prefixes);
	return n < 0 || buf_ok(room, e) < 0 ? -1 : json_scan(room->data, room->len, d, e);
}
