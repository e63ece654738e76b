/*
 * reply: connects to the raftd that -s names, and checks its replies.  An unexpected reply ends the
 * program.
 */
#include "base/text.h"
#include "raftctl.h"

void raftd_open(struct daemon_client *st)
{
	static const struct daemon_kind raftd = {
	    .store = {.variable = "RAFTD_STORE",
	              .url = "http://127.0.0.1:8500",
	              .kinds = STORE_DAEMON,
	              .param = "cluster"},
	    .port = RAFTD_PORT,
	    .api = &raftd_kind,
	};

	client_init(st, &raftd);
}

void die_unexpected_reply(const struct daemon_client *st, const struct http_in *in)
{
	struct err e;

	(void)raftd_unexpected_reply(&st->remote, in, &e);
	tool_die(client_exit_status(&e), &e);
}

bool reply_has_data(const struct daemon_client *st, const struct http_in *in)
{
	struct err e;

	return client_check(raftd_reply_is_found(&st->remote, in, &e), &e) == 1;
}

void parse_reply_or_die(const struct daemon_client *st, const struct http_in *in,
                        struct json_doc *d)
{
	struct err e;

	(void)client_check(raftd_parse_reply_json(&st->remote, in, d, &e), &e);
}

int request_node_status(struct daemon_client *st, int64_t deadline_ns, const struct http_in **ret,
                        struct err *e)
{
	struct remote_request a = {.deadline_ns = deadline_ns};
	int status;

	remote_request_begin(&a, "GET", "/v1/status/raft", (struct span){NULL, 0});
	status = client_try_request(st, &a, ret, e);
	remote_request_done(&a);
	return status;
}

void begin_reply_array(const struct daemon_client *st, const struct http_in *in,
                       struct json_each *it)
{
	struct json_doc d;

	parse_reply_or_die(st, in, &d);
	if (d.value.type != JSON_ARRAY)
		die_unexpected_reply(st, in);
	json_each_begin(it, &d.value);
}

void require_txn_key(const struct daemon_client *st, struct span key)
{
	if (httpc_cluster(st->remote.http)[0] == '\0' && !text_is_utf8(key.p, key.len))
		tool_dief(
		    TOOL_CONFIG,
		    "key '%.*s': this change needs a transaction, in which only raftd accepts a "
		    "key that is not UTF-8; delete the key by its exact name instead",
		    (int)key.len, key.p);
}

void read_text_field(const struct json_value *v, const char *name, struct buf *to)
{
	struct json_value text = json_each_find(v, name);

	out_add_json_text(to, &text);
}
