/* entry: reads an entry in Consul's JSON format, and prints it in raftctl's JSON format. */
#include <errno.h>

#include "base/json/json_out.h"
#include "raftctl.h"
#include "raftd/consul/dump.h"

void key_entry_parse(const struct daemon_client *st, const struct json_value *v,
                     struct key_entry *ret)
{
	struct raftd_entry entry;
	struct err e;

	buf_clear(&ret->key);
	buf_clear(&ret->value);
	buf_clear(&ret->session);
	if (raftd_entry_read(v, &entry, &e) < 0 || raftd_entry_key(&entry, &ret->key, &e) < 0 ||
	    raftd_entry_value(&entry, &ret->value, &e) < 0)
		tool_dief(TOOL_CONFIG, "'%s' is not a raftd server: %s",
		          httpc_host(st->remote.http), e.msg);
	buf_add(&ret->session, entry.session.p, entry.session.len);
	out_check_memory(&ret->session);
	ret->has_value = entry.value.type == JSON_STRING;
	ret->is_deletion = entry.is_deletion;
	ret->flags = entry.flags;
	ret->locks = entry.locks;
	ret->created = entry.created;
	ret->index = entry.index;
	ret->fence = entry.fence;
}

void key_entry_put_json(struct buf *b, const struct key_entry *e, const char *event)
{
	buf_add_char(b, '{');
	if (event != NULL)
		json_add_str(b, "event", event);
	dump_put_bytes(b, "key", buf_span(&e->key));
	if (e->has_value)
		dump_put_bytes(b, "value", buf_span(&e->value));
	json_add_u64_string(b, "flags", e->flags);
	json_add_u64_string(b, "index", e->index);
	json_add_u64_string(b, "created", e->created);
	json_add_u64_string(b, "locks", e->locks);
	if (e->session.len > 0)
		json_add_span(b, "session", buf_span(&e->session));
	buf_add_char(b, '}');
}

void key_entry_done(struct key_entry *e)
{
	buf_done(&e->key);
	buf_done(&e->value);
	buf_done(&e->session);
}

void parse_key_reply(const struct daemon_client *st, const struct http_in *in, struct span key,
                     struct key_entry *ret)
{
	struct json_value entry;
	struct json_doc d;

	parse_reply_or_die(st, in, &d);
	if (d.value.type != JSON_ARRAY || json_each_count(&d.value) != 1)
		die_unexpected_reply(st, in);
	entry = json_each_first(&d.value);
	key_entry_parse(st, &entry, ret);
	/* JSON may have mangled the key's bytes, and Consul gives an empty value as null. */
	buf_clear(&ret->key);
	buf_add(&ret->key, key.p, key.len);
	ret->has_value = true;
}

int fetch_key_entry(struct daemon_client *st, struct span key, struct key_entry *ret, struct err *e)
{
	struct remote_request a = {.writes = false};
	const struct http_in *in;
	int result;

	key_entry_done(ret);
	*ret = (struct key_entry){.index = 0};
	remote_request_begin(&a, "GET", RAFTD_KV, key);
	result = remote_call(&st->remote, &a, &in, e);
	remote_request_done(&a);
	if (result < 0)
		return -1;
	if (!reply_has_data(st, in))
		return 0;
	parse_key_reply(st, in, key, ret);
	return 1;
}

bool fetch_key_or_die(struct daemon_client *st, struct span key, struct key_entry *ret)
{
	struct err e;

	return client_check(fetch_key_entry(st, key, ret, &e), &e) == 1;
}

bool fetch_key_for_write(struct daemon_client *st, struct span key, struct key_entry *ret)
{
	struct err e;
	const int n = fetch_key_entry(st, key, ret, &e);

	return !(n < 0 && e.code == EPERM) && client_check(n, &e) == 1;
}
