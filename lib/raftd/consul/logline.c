#include "raftd/consul/logline.h"

#include "base/json/json_out.h"
#include "net/http/consul_query.h"
#include "raftd/consul/entry.h"
#include "raftd/kv/command.h"
#include "raftd/raft/conf.h"

static void logline_put_duration(struct buf *to, const char *name, uint64_t ns)
{
	json_out_key(to, name);
	buf_add_char(to, '"');
	consul_duration_put(to, ns);
	buf_add_char(to, '"');
}

/* ---- Operations */

static void logline_put_op(struct buf *to, const struct kv_op *op)
{
	buf_add_char(to, '{');
	json_add_str(to, "Verb", kv_verb_name(op->verb));
	consul_add_key(to, op->key);
	if (kv_verb_has(op->verb, KV_HAS_FLAGS))
		json_add_u64_string(to, "Flags", op->flags);
	if (kv_verb_has(op->verb, KV_HAS_INDEX))
		json_add_u64_string(to, "Index", op->index);
	if (kv_verb_has(op->verb, KV_HAS_SESSION))
		consul_add_uuid(to, "Session", op->session);
	if (kv_verb_has(op->verb, KV_HAS_VALUE))
		consul_add_value(to, op->value);
	buf_add_char(to, '}');
}

static void logline_put_ops(struct buf *to, const struct kv_command *c)
{
	json_out_key(to, "Ops");
	buf_add_char(to, '[');
	for (unsigned i = 0; i < c->op_count; i++) {
		if (i > 0)
			buf_add_char(to, ',');
		logline_put_op(to, &c->ops[i]);
	}
	buf_add_char(to, ']');
}

static void logline_put_session(struct buf *to, const struct kv_command *c)
{
	const struct kv_session_spec *s = &c->session;

	json_out_key(to, "Session");
	buf_add_char(to, '{');
	consul_add_uuid(to, "ID", s->id);
	if (c->type == KV_SESSION_CREATE) {
		json_add_span(to, "Name", s->name);
		json_add_span(to, "Node", s->node);
		json_add_str(to, "Behavior", s->behavior == KV_DELETE_KEYS ? "delete" : "release");
		logline_put_duration(to, "TTL", s->ttl_ns);
		logline_put_duration(to, "LockDelay", s->lock_delay_ns);
	}
	buf_add_char(to, '}');
}

/* ---- Log entries */

static const char *const types[] = {
    [KV_TICK] = "tick",
    [KV_ONE] = "write",
    [KV_TXN] = "txn",
    [KV_SESSION_CREATE] = "session-create",
    [KV_SESSION_DESTROY] = "session-destroy",
    [KV_SESSION_RENEW] = "session-renew",
    [KV_STAGE] = "restore-piece",
    [KV_REPLACE] = "restore",
};

static void logline_put_command(struct buf *to, struct span data)
{
	struct kv_command c;
	struct err e;

	if (kv_command_get(&c, data, &e) < 0) {
		json_add_str(to, "Type", "unknown");
		return;
	}
	json_add_str(to, "Type", types[c.type]);
	if (c.type == KV_STAGE || c.type == KV_REPLACE) {
		consul_add_uuid(to, "Restore", c.stage.id);
		json_add_u64_string(to, "Piece", c.stage.piece);
	}
	if (c.op_count > 0)
		logline_put_ops(to, &c);
	else if (c.type >= KV_SESSION_CREATE && c.type <= KV_SESSION_RENEW)
		logline_put_session(to, &c);
	if (c.has_once) {
		consul_add_uuid(to, "Client", c.once.client);
		json_add_u64_string(to, "Seq", c.once.seq);
	}
}

static void logline_put_member(struct buf *to, const char *comma, const struct raft_member *m)
{
	buf_printf(to, "%s{\"ID\":\"%016llx\"", comma, (unsigned long long)m->id);
	json_add_span(to, "Info", (struct span){m->info, m->info_len});
	buf_printf(to, ",\"Voter\":%s}", m->voter ? "true" : "false");
}

static void logline_put_members(struct buf *to, struct span data)
{
	struct raft_conf conf;
	struct err e;

	json_add_str(to, "Type", "members");
	if (conf_get(data, &conf, &e) < 0)
		return;
	json_out_key(to, "Members");
	buf_add_char(to, '[');
	for (unsigned i = 0; i < conf.count; i++)
		logline_put_member(to, i > 0 ? "," : "", &conf.member[i]);
	buf_add_char(to, ']');
}

void consul_logline_put(struct buf *to, const struct raft_entry *entry)
{
	buf_add_char(to, '{');
	json_add_u64_string(to, "Index", entry->index);
	json_add_u64_string(to, "Term", entry->term);
	json_add_u64_string(to, "Clock", entry->clock_ns);
	if (entry->type == RAFT_ENTRY_COMMAND)
		logline_put_command(to, entry->data);
	else if (entry->type == RAFT_ENTRY_CONF)
		logline_put_members(to, entry->data);
	else
		json_add_str(to, "Type", "noop");
	buf_add_str(to, "}\n");
}
