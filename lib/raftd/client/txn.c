/* txn: builds and sends a transaction, whose operations take effect together or not at all. */
#include "base/base64.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "raftd/client/client.h"

void raftd_txn_add(struct raftd_txn *t, const struct raftd_operation *o)
{
	struct buf *body = &t->body;

	buf_printf(body, "%s{\"KV\":{\"Verb\":\"%s\",\"Key\":", t->operations++ > 0 ? "," : "[",
	           o->verb);
	json_out_string(body, o->key.p, o->key.len);
	if (!text_is_utf8(o->key.p, o->key.len)) {
		buf_add_str(body, ",\"KeyBase64\":\"");
		base64_encode(body, o->key.p, o->key.len);
		buf_add_char(body, '"');
	}
	if (o->has_value) {
		buf_add_str(body, ",\"Value\":\"");
		base64_encode(body, o->value.p, o->value.len);
		buf_add_char(body, '"');
	}
	if (o->has_flags)
		buf_printf(body, ",\"Flags\":%ju", (uintmax_t)o->flags);
	if (o->has_index)
		buf_printf(body, ",\"Index\":%ju", (uintmax_t)o->index);
	if (o->session.len > 0) {
		buf_add_str(body, ",\"Session\":");
		json_out_string(body, o->session.p, o->session.len);
	}
	buf_add_str(body, "}}");
}

int raftd_txn_commit(struct remote *r, struct raftd_txn *t, struct json_doc *d, struct err *e)
{
	struct remote_request q = {.writes = !t->consistent,
	                           .idempotent = t->repeats,
	                           .has_idempotency_key = t->has_idempotency_key};
	const struct http_in *reply = NULL;
	int n = -1;

	buf_add_char(&t->body, ']');
	remote_request_begin(&q, "PUT", "/v1/txn", (struct span){NULL, 0});
	if (t->consistent)
		remote_request_param(&q, "consistent", NULL);
	q.body = buf_span(&t->body);
	if (buf_ok(&t->body, e) == 0)
		n = remote_call(r, &q, &reply, e);
	remote_request_done(&q);
	buf_done(&t->body);
	t->operations = 0;
	if (n < 0 || raftd_parse_reply_json(r, reply, d, e) < 0)
		return -1;
	return http_in_status(reply) == 200;
}
