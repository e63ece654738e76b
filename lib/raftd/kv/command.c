#include "raftd/kv/command.h"

#include <errno.h>
#include <string.h>

#include "base/le_buf.h"

#define BIT_ONCE 1

static const struct command_verb {
	const char *name;
	unsigned has;
} verbs[KV_VERB_END] = {
    [KV_SET] = {"set", KV_HAS_FLAGS | KV_HAS_VALUE},
    [KV_CAS] = {"cas", KV_HAS_FLAGS | KV_HAS_VALUE | KV_HAS_INDEX},
    [KV_DELETE] = {"delete", 0},
    [KV_DELETE_CAS] = {"delete-cas", KV_HAS_INDEX},
    [KV_DELETE_TREE] = {"delete-tree", KV_HAS_PREFIX},
    [KV_LOCK] = {"lock", KV_HAS_FLAGS | KV_HAS_VALUE | KV_HAS_SESSION},
    [KV_UNLOCK] = {"unlock", KV_HAS_FLAGS | KV_HAS_VALUE | KV_HAS_SESSION},
    [KV_GET] = {"get", KV_READ_ONLY},
    [KV_GET_OR_EMPTY] = {"get-or-empty", KV_READ_ONLY},
    [KV_GET_TREE] = {"get-tree", KV_READ_ONLY | KV_HAS_PREFIX},
    [KV_CHECK_INDEX] = {"check-index", KV_READ_ONLY | KV_HAS_INDEX},
    [KV_CHECK_SESSION] = {"check-session", KV_READ_ONLY | KV_HAS_SESSION},
    [KV_CHECK_NOT_EXISTS] = {"check-not-exists", KV_READ_ONLY},
};

static bool is_valid_kv_verb(uint8_t verb)
{
	return verb >= KV_SET && verb < KV_VERB_END;
}

bool kv_verb_has(uint8_t verb, unsigned flag)
{
	return is_valid_kv_verb(verb) && (verbs[verb].has & flag) != 0;
}

bool kv_verb_is_read_only(uint8_t verb)
{
	return kv_verb_has(verb, KV_READ_ONLY);
}

const char *kv_verb_name(uint8_t verb)
{
	return is_valid_kv_verb(verb) ? verbs[verb].name : "?";
}

uint8_t kv_verb_by_name(struct span name)
{
	for (unsigned v = KV_SET; v < KV_VERB_END; v++)
		if (span_is(name, (struct span){verbs[v].name, strlen(verbs[v].name)}))
			return (uint8_t)v;
	return 0;
}

/* ---- Validation, shared by encoding and decoding */

static int validate_kv_op(const struct kv_op *op, struct err *e)
{
	if (!is_valid_kv_verb(op->verb))
		return err_set(e, EINVAL, "no such verb: %u", op->verb);
	if (op->key.len == 0 && !kv_verb_has(op->verb, KV_HAS_PREFIX))
		return err_set(e, EINVAL, "the key is empty");
	if (op->key.len > KV_KEY_MAX)
		return err_set(e, EMSGSIZE, "the key has %zu bytes, but at most %d are allowed",
		               op->key.len, KV_KEY_MAX);
	if ((verbs[op->verb].has & KV_HAS_VALUE) != 0 && op->value.len > KV_VALUE_MAX)
		return err_set(e, EMSGSIZE, "the value has %zu bytes, but at most %u are allowed",
		               op->value.len, KV_VALUE_MAX);
	return 0;
}

static int validate_session_command(const struct kv_command *c, struct err *e)
{
	const struct kv_session_spec *s = &c->session;

	if (id_is_zero(s->id))
		return err_set(e, EINVAL, "the session has no id");
	if (c->type != KV_SESSION_CREATE)
		return 0;
	if (s->behavior != KV_RELEASE && s->behavior != KV_DELETE_KEYS)
		return err_set(e, EINVAL, "no such behavior: %u", s->behavior);
	if (s->name.len > KV_NAME_MAX || s->node.len > KV_NAME_MAX)
		return err_set(e, EMSGSIZE, "a name is longer than %d bytes", KV_NAME_MAX);
	if (s->note.len > KV_NOTE_MAX)
		return err_set(e, EMSGSIZE, "the note has %zu bytes, but at most %d are allowed",
		               s->note.len, KV_NOTE_MAX);
	return 0;
}

static int validate_once_fields(const struct kv_once *o, struct err *e)
{
	if (o->first_outstanding == 0 || o->first_outstanding > o->seq)
		return err_set(e, EINVAL,
		               "the number of the oldest outstanding command must be between 1 and "
		               "that of this command");
	if (o->ttl_ns == 0)
		return err_set(e, EINVAL, "the client has no time to live");
	return 0;
}

static bool has_op_list(uint8_t type)
{
	return type == KV_TXN || type == KV_STAGE;
}

static int validate_stage_command(const struct kv_command *c, struct err *e)
{
	if (id_is_zero(c->stage.id))
		return err_set(e, EINVAL, "the restore has no id");
	if (c->has_once)
		return err_set(e, EINVAL, "a restore command cannot have an idempotency key");
	for (unsigned i = 0; i < c->op_count; i++)
		if (c->ops[i].verb != KV_SET)
			return err_set(e, EINVAL, "a restore can contain only set operations");
	return 0;
}

static int validate_kv_command(const struct kv_command *c, struct err *e)
{
	size_t most = c->type == KV_ONE ? 1 : has_op_list(c->type) ? KV_OPS_MAX : 0;

	if (c->type < KV_TICK || c->type > KV_REPLACE)
		return err_set(e, EINVAL, "no such command type: %u", c->type);
	if (c->op_count > most || (most > 0 && c->op_count == 0))
		return err_set(e, EINVAL, "invalid number of operations: %u", c->op_count);
	if (c->type == KV_ONE && kv_verb_is_read_only(c->ops[0].verb))
		return err_set(e, EINVAL, "'%s' is read-only and cannot be written to the log",
		               verbs[c->ops[0].verb].name);
	if (c->has_once && validate_once_fields(&c->once, e) < 0)
		return -1;
	for (unsigned i = 0; i < c->op_count; i++)
		if (validate_kv_op(&c->ops[i], e) < 0)
			return has_op_list(c->type) ? err_wrap(e, "operation %u", i) : -1;
	if (c->type >= KV_STAGE)
		return validate_stage_command(c, e);
	return c->type >= KV_SESSION_CREATE ? validate_session_command(c, e) : 0;
}

/* ---- Encoding */

static void encode_span16(struct buf *to, struct span s)
{
	le_add16(to, (uint16_t)s.len);
	buf_add(to, s.p, s.len);
}

static void encode_kv_op(struct buf *to, const struct kv_op *op)
{
	unsigned has = verbs[op->verb].has;

	le_add8(to, op->verb);
	encode_span16(to, op->key);
	if ((has & KV_HAS_FLAGS) != 0)
		le_add64(to, op->flags);
	if ((has & KV_HAS_INDEX) != 0)
		le_add64(to, op->index);
	if ((has & KV_HAS_SESSION) != 0)
		buf_add(to, op->session, ID_LEN);
	if ((has & KV_HAS_VALUE) != 0)
		le_add_span(to, op->value);
}

static void encode_session_fields(struct buf *to, const struct kv_command *c)
{
	buf_add(to, c->session.id, ID_LEN);
	if (c->type != KV_SESSION_CREATE)
		return;
	le_add64(to, c->session.ttl_ns);
	le_add64(to, c->session.lock_delay_ns);
	le_add8(to, c->session.behavior);
	encode_span16(to, c->session.name);
	encode_span16(to, c->session.node);
	encode_span16(to, c->session.note);
}

static void encode_kv_command(struct buf *to, const struct kv_command *c)
{
	le_add8(to, KV_COMMAND_VERSION);
	le_add8(to, c->type);
	le_add8(to, c->has_once ? BIT_ONCE : 0);
	if (c->has_once) {
		buf_add(to, c->once.client, ID_LEN);
		le_add64(to, c->once.seq);
		le_add64(to, c->once.first_outstanding);
		le_add64(to, c->once.ttl_ns);
	}
	if (c->type >= KV_STAGE) {
		buf_add(to, c->stage.id, ID_LEN);
		le_add64(to, c->stage.piece);
	}
	if (has_op_list(c->type))
		le_add8(to, c->op_count);
	for (unsigned i = 0; i < c->op_count; i++)
		encode_kv_op(to, &c->ops[i]);
	if (c->type >= KV_SESSION_CREATE && c->type < KV_STAGE)
		encode_session_fields(to, c);
}

int kv_command_put(struct buf *to, const struct kv_command *c, struct err *e)
{
	size_t begin = to->len;

	if (validate_kv_command(c, e) < 0)
		return -1;
	encode_kv_command(to, c);
	if (buf_ok(to, e) == 0 && to->len - begin <= KV_COMMAND_MAX)
		return 0;
	if (!to->failed)
		err_set(e, EMSGSIZE, "the command has %zu bytes, but at most %u are allowed",
		        to->len - begin, KV_COMMAND_MAX);
	to->len = begin;
	return -1;
}

/* ---- Decoding */

static struct span decode_span16(struct le_reader *r)
{
	return le_read_bytes(r, le_read16(r));
}

static void decode_kv_op(struct le_reader *r, struct kv_op *op)
{
	unsigned has;

	*op = (struct kv_op){.verb = le_read8(r), .value = {"", 0}};
	op->key = decode_span16(r);
	if (!is_valid_kv_verb(op->verb)) {
		r->failed = true;
		return;
	}
	has = verbs[op->verb].has;
	if ((has & KV_HAS_FLAGS) != 0)
		op->flags = le_read64(r);
	if ((has & KV_HAS_INDEX) != 0)
		op->index = le_read64(r);
	if ((has & KV_HAS_SESSION) != 0)
		le_read_into(r, op->session, ID_LEN);
	if ((has & KV_HAS_VALUE) != 0)
		op->value = le_read_bytes(r, le_read32(r));
}

static void decode_session_fields(struct le_reader *r, struct kv_command *c)
{
	le_read_into(r, c->session.id, ID_LEN);
	if (c->type != KV_SESSION_CREATE)
		return;
	c->session.ttl_ns = le_read64(r);
	c->session.lock_delay_ns = le_read64(r);
	c->session.behavior = le_read8(r);
	c->session.name = decode_span16(r);
	c->session.node = decode_span16(r);
	c->session.note = decode_span16(r);
}

static void decode_kv_command(struct le_reader *r, struct kv_command *c)
{
	uint8_t bits;

	c->type = le_read8(r);
	bits = le_read8(r);
	c->has_once = (bits & BIT_ONCE) != 0;
	if ((bits & ~BIT_ONCE) != 0)
		r->failed = true;
	if (c->has_once) {
		le_read_into(r, c->once.client, ID_LEN);
		c->once.seq = le_read64(r);
		c->once.first_outstanding = le_read64(r);
		c->once.ttl_ns = le_read64(r);
	}
	if (c->type >= KV_STAGE) {
		le_read_into(r, c->stage.id, ID_LEN);
		c->stage.piece = le_read64(r);
	}
	c->op_count = c->type == KV_ONE ? 1 : has_op_list(c->type) ? le_read8(r) : 0;
	if (c->op_count > KV_OPS_MAX)
		r->failed = true;
	for (unsigned i = 0; i < c->op_count && !r->failed; i++)
		decode_kv_op(r, &c->ops[i]);
	if (c->type >= KV_SESSION_CREATE && c->type < KV_STAGE)
		decode_session_fields(r, c);
}

int kv_command_get(struct kv_command *ret, struct span p, struct err *e)
{
	struct le_reader r = {p.p, p.len, p.len > KV_COMMAND_MAX};

	memset(ret, 0, offsetof(struct kv_command, ops));
	ret->session.name = ret->session.node = ret->session.note = (struct span){"", 0};
	ret->type = KV_TICK;
	if (p.len == 0)
		return 0;
	if (le_read8(&r) > KV_COMMAND_VERSION)
		return err_set(e, ENOTSUP,
		               "command: unsupported version %u; this program supports up to %d",
		               (unsigned char)p.p[0], KV_COMMAND_VERSION);
	decode_kv_command(&r, ret);
	if (r.failed || r.left > 0 || p.p[0] != KV_COMMAND_VERSION)
		return err_set(e, EBADMSG, "command: invalid encoding (%zu bytes)", p.len);
	if (validate_kv_command(ret, e) < 0) {
		e->code = EBADMSG;
		return err_wrap(e, "command");
	}
	return 0;
}
