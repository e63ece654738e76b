#include "raftd/consul/txn.h"

#include <assert.h>
#include <errno.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "raftd/consul/entry.h"
#include "raftd/kv/result.h"

#define OK          200
#define BAD_REQUEST 400
#define CONFLICT    409
#define TOO_LARGE   413
#define INTERNAL    500

#define TEXT_OF(number)  TEXT_OF_(number)
#define TEXT_OF_(number) #number

enum txn_field {
	F_VERB,
	F_KEY,
	F_VALUE,
	F_FLAGS,
	F_INDEX,
	F_SESSION,
	F_KEY_BASE64,
	F_NAMESPACE,
	F_PARTITION,
	F_COUNT
};

static const char *const field_names[F_COUNT] = {
    "Verb", "Key", "Value", "Flags", "Index", "Session", "KeyBase64", "Namespace", "Partition",
};

/* Maximum number of bytes of an unknown field's name that are quoted in the error message. */
#define NAME_SHOWN_MAX 80

struct txn_parser {
	struct consul_txn *t;
	unsigned n; /* Index of the current operation. */
	struct json_value field[F_COUNT];
};

/* ---- Errors */

static int invalid_txn_field_error(const struct txn_parser *r, const char *name, const char *what,
                                   struct err *e)
{
	return err_set(e, BAD_REQUEST, "Failed to parse body: operation %u: %s %s", r->n, name,
	               what);
}

static int unknown_txn_field_error(const struct txn_parser *r, const struct json_member *m,
                                   struct err *e)
{
	return err_set(
	    e, BAD_REQUEST,
	    "Failed to parse body: operation %u: unknown field \"%.*s\"; an operation is "
	    "{\"KV\":{...}} with Verb, Key, Value, Flags, Index and Session",
	    r->n, (int)(m->key_len < NAME_SHOWN_MAX ? m->key_len : NAME_SHOWN_MAX), m->key);
}

static void put_txn_op_error(struct buf *to, unsigned op, const struct buf *what)
{
	if (to->len > 0 && to->data[to->len - 1] != '[')
		buf_add_char(to, ',');
	buf_add_str(to, "{\"OpIndex\":");
	json_out_u64(to, op);
	json_add_span(to, "What", buf_span(what));
	buf_add_char(to, '}');
	to->failed = to->failed || what->failed;
}

/*
 * Records that the current operation fails whatever the store contains.  The message is `what`,
 * followed by *quoted in quotes unless `quoted` is NULL.
 */
static void refuse_operation(struct txn_parser *r, const char *what, const struct span *quoted)
{
	struct buf text = {0};

	buf_add_str(&text, what);
	if (quoted != NULL)
		kv_quoted_put(&text, *quoted);
	put_txn_op_error(&r->t->errors, r->n, &text);
	buf_done(&text);
}

/* ---- Fields of an operation */

static bool txn_field_is_present(const struct txn_parser *r, enum txn_field f)
{
	return r->field[f].type != JSON_NONE && r->field[f].type != JSON_NULL;
}

static int parse_txn_string(struct txn_parser *r, enum txn_field f, struct span *ret, struct err *e)
{
	const struct json_value *v = &r->field[f];
	struct buf *room = &r->t->room;
	size_t at = room->len;

	*ret = (struct span){"", 0};
	if (!txn_field_is_present(r, f))
		return 0;
	if (v->type != JSON_STRING)
		return invalid_txn_field_error(r, field_names[f], "is not a string", e);
	if (json_unescape(room, v->p + 1, v->len - 2, e) < 0)
		return -1;
	*ret = (struct span){room->data + at, room->len - at};
	return 0;
}

static int parse_txn_base64(struct txn_parser *r, enum txn_field f, struct span *ret, struct err *e)
{
	struct buf *room = &r->t->room;
	struct span text;
	size_t at;

	if (parse_txn_string(r, f, &text, e) < 0)
		return -1;
	*ret = (struct span){"", 0};
	if (text.len == 0)
		return 0;
	at = room->len;
	if (base64_decode(room, text.p, text.len, e) < 0)
		return e->code == ENOMEM
		           ? -1
		           : invalid_txn_field_error(r, field_names[f], "is not base64", e);
	*ret = (struct span){room->data + at, room->len - at};
	return 0;
}

static int parse_txn_number(struct txn_parser *r, enum txn_field f, uint64_t *ret, struct err *e)
{
	*ret = 0;
	if (txn_field_is_present(r, f) && json_get_u64(&r->field[f], ret, e) < 0)
		return invalid_txn_field_error(r, field_names[f],
		                               "is not a whole number of 64 bits", e);
	return 0;
}

static int parse_txn_session(struct txn_parser *r, struct kv_op *op, struct err *e)
{
	struct span text;
	struct err why;

	if (parse_txn_string(r, F_SESSION, &text, e) < 0)
		return -1;
	if (text.len == 0 || !kv_verb_has(op->verb, KV_HAS_SESSION))
		return 0;
	if (!id_is_uuid(text.p, text.len) || id_parse(text.p, text.len, op->session, &why) < 0 ||
	    id_is_zero(op->session))
		refuse_operation(r, "invalid session ", &text);
	return 0;
}

static int parse_txn_key(struct txn_parser *r, struct kv_op *op, struct err *e)
{
	if (txn_field_is_present(r, F_KEY_BASE64)
	        ? parse_txn_base64(r, F_KEY_BASE64, &op->key, e) < 0
	        : parse_txn_string(r, F_KEY, &op->key, e) < 0)
		return -1;
	if (op->key.len == 0 && !kv_verb_has(op->verb, KV_HAS_PREFIX))
		refuse_operation(r, "Must provide key", NULL);
	else if (op->key.len > KV_KEY_MAX)
		refuse_operation(r, "key is longer than " TEXT_OF(KV_KEY_MAX) " bytes", NULL);
	return 0;
}

static int parse_txn_value(struct txn_parser *r, struct kv_op *op, struct err *e)
{
	struct buf key = {0};

	if (parse_txn_base64(r, F_VALUE, &op->value, e) < 0)
		return -1;
	if (op->value.len <= KV_VALUE_MAX)
		return 0;
	kv_quoted_put(&key, op->key);
	if (buf_ok(&key, e) == 0)
		err_set(e, TOO_LARGE, "Value for key %.*s is too large (%zu > %u bytes)",
		        (int)key.len, key.data, op->value.len, KV_VALUE_MAX);
	buf_done(&key);
	return -1;
}

/*
 * Refuses an operation that would do more than its author wrote.  Clients in Go send every field,
 * so an Index of 0 and an empty Key must pass.
 */
static int check_txn_op_scope(struct txn_parser *r, const struct kv_op *op, struct err *e)
{
	struct span name;

	if (op->verb == KV_DELETE_TREE && !txn_field_is_present(r, F_KEY) &&
	    !txn_field_is_present(r, F_KEY_BASE64))
		return invalid_txn_field_error(r, "Key", "is missing; delete-tree needs a prefix",
		                               e);
	if (op->index != 0 && !kv_verb_has(op->verb, KV_HAS_INDEX | KV_READ_ONLY))
		return invalid_txn_field_error(
		    r, "Index", "is not checked by this verb; use cas, delete-cas or check-index",
		    e);
	for (enum txn_field f = F_NAMESPACE; f <= F_PARTITION; f++) {
		if (parse_txn_string(r, f, &name, e) < 0)
			return -1;
		if (name.len > 0 && !span_is(name, span_str("default")))
			return invalid_txn_field_error(r, field_names[f],
			                               "must be \"default\" or left out", e);
	}
	return 0;
}

static int parse_txn_op(struct txn_parser *r, struct kv_op *op, struct err *e)
{
	struct span verb;

	*op = (struct kv_op){0};
	if (parse_txn_string(r, F_VERB, &verb, e) < 0)
		return -1;
	op->verb = kv_verb_by_name(verb);
	r->t->reads = r->t->reads && kv_verb_is_read_only(op->verb);
	if (op->verb == 0) {
		refuse_operation(r, "unknown KV verb ", &verb);
		return 0;
	}
	if (parse_txn_key(r, op, e) < 0 || parse_txn_value(r, op, e) < 0 ||
	    parse_txn_session(r, op, e) < 0 || parse_txn_number(r, F_FLAGS, &op->flags, e) < 0 ||
	    parse_txn_number(r, F_INDEX, &op->index, e) < 0)
		return -1;
	op->index = kv_offset_from_client(r->t->offset.index, op->index);
	return check_txn_op_scope(r, op, e);
}

/* ---- The request body */

/*
 * Collects the fields of an operation, which must have the form {"KV":{...}}.  Clients in Go add
 * the other kinds of operations as null.
 */
static int find_txn_op_fields(struct txn_parser *r, const struct json_value *v, struct err *e)
{
	struct json_member m, other = {.key = NULL};
	struct json_value kv = {0};
	struct json_each it;

	memset(r->field, 0, sizeof(r->field));
	if (v->type == JSON_OBJECT) {
		json_each_begin(&it, v);
		while (json_each_next(&it, &m))
			if (json_key_is_nocase(&m, "KV") && kv.type == JSON_NONE)
				kv = m.value;
			else if (m.value.type != JSON_NULL)
				other = m;
	}
	if (kv.type != JSON_OBJECT)
		return err_set(e, BAD_REQUEST,
		               "Failed to parse body: operation %u is not a KV operation", r->n);
	if (other.key != NULL)
		return unknown_txn_field_error(r, &other, e);
	json_each_begin(&it, &kv);
	while (json_each_next(&it, &m)) {
		unsigned f = 0;

		while (f < F_COUNT && !json_key_is_nocase(&m, field_names[f]))
			f++;
		if (f == F_COUNT)
			return unknown_txn_field_error(r, &m, e);
		r->field[f] = m.value;
	}
	return 0;
}

static int parse_txn_ops(struct txn_parser *r, const struct json_value *list, struct err *e)
{
	struct kv_command *c = &r->t->command;
	size_t count = json_each_count(list);
	struct json_each it;
	struct json_member m;

	if (count > KV_OPS_MAX)
		return err_set(e, TOO_LARGE, "Transaction contains too many operations (%zu > %d)",
		               count, KV_OPS_MAX);
	json_each_begin(&it, list);
	for (; json_each_next(&it, &m); r->n++)
		if (find_txn_op_fields(r, &m.value, e) < 0 || parse_txn_op(r, &c->ops[r->n], e) < 0)
			return -1;
	c->op_count = (uint8_t)count;
	return 0;
}

static int scan_txn_body(struct span body, struct json_value *ret, struct err *e)
{
	struct json_doc d;

	if (json_scan(body.p, body.len, &d, e) < 0) {
		if (e->code == ENOMEM)
			return -1;
		e->code = BAD_REQUEST;
		return err_wrap(e, "Failed to parse body");
	}
	*ret = d.value;
	return 0;
}

int consul_txn_parse(struct consul_txn *t, struct span body, size_t body_max, struct err *e)
{
	struct txn_parser r = {.t = t};
	struct json_value list;
	const char *room;

	t->command.type = KV_TXN;
	t->command.op_count = 0;
	t->reads = true;
	buf_clear(&t->errors);
	buf_clear(&t->room);
	if (body.len > body_max)
		return err_set(e, TOO_LARGE, "Request body too large, max size: %zu bytes",
		               body_max);
	if (scan_txn_body(body, &list, e) < 0)
		return -1;
	if (list.type == JSON_NULL)
		return 0;
	if (list.type != JSON_ARRAY)
		return err_set(e, BAD_REQUEST, "Failed to parse body: not an array");
	/*
	 * Reserve enough space for all unescaped strings and all decoded base64, so that the buffer
	 * never moves and spans into it stay valid.
	 */
	room = buf_reserve(&t->room, 2 * body.len);
	if (room == NULL)
		return buf_ok(&t->room, e);
	if (parse_txn_ops(&r, &list, e) < 0)
		return -1;
	assert(t->room.data == room);
	return buf_ok(&t->errors, e);
}

void consul_txn_done(struct consul_txn *t)
{
	buf_done(&t->errors);
	buf_done(&t->room);
}

/* ---- Replies */

void consul_txn_put_errors(struct buf *to, const struct consul_txn *t)
{
	buf_add_str(to, "{\"Results\":null,\"Errors\":[");
	buf_add(to, t->errors.data, t->errors.len);
	buf_add_str(to, "]}");
}

static int put_txn_failures(struct buf *to, const struct consul_txn *t, struct kv_result *r,
                            struct err *e)
{
	struct kv_op_error error;
	struct kv_op op;
	int more;

	buf_add_str(to, "{\"Results\":null,\"Errors\":[");
	while ((more = kv_result_next_error(r, &error, e)) == 1) {
		bool is_known = error.op < t->command.op_count;
		struct buf what = {0};

		if (is_known) {
			op = t->command.ops[error.op];
			op.index = kv_offset_to_client(t->offset.index, op.index);
			error.actual_index =
			    kv_offset_to_client(t->offset.index, error.actual_index);
		}
		kv_error_text(&what, &error, is_known ? &op : NULL);
		put_txn_op_error(to, error.op, &what);
		buf_done(&what);
	}
	buf_add_str(to, "]}");
	return more;
}

#define RESULTS_BEGIN "{\"Results\":["
#define RESULTS_END   "],\"Errors\":null}"

static void put_txn_result(struct buf *to, const struct kv_offset *offset, struct kv_entry *entry,
                           uint32_t position)
{
	buf_add_str(to, position > 0 ? ",{\"KV\":" : "{\"KV\":");
	kv_offset_translate_entry(offset, entry);
	consul_entry_put(to, entry);
	buf_add_char(to, '}');
}

static int put_txn_results(struct buf *to, const struct consul_txn *t, struct kv_result *r,
                           struct err *e)
{
	struct kv_entry entry;
	uint8_t op;
	int more;

	buf_add_str(to, RESULTS_BEGIN);
	for (uint32_t n = 0; (more = kv_result_next_entry(r, &entry, &op, e)) == 1; n++)
		put_txn_result(to, &t->offset, &entry, n);
	buf_add_str(to, RESULTS_END);
	return more;
}

int consul_txn_put_piece(struct buf *to, struct consul_txn_pieces *p, size_t n, struct err *e)
{
	struct kv_entry entry;
	uint8_t op;
	int more;

	if (p->count == 0)
		buf_add_str(to, RESULTS_BEGIN);
	while ((more = kv_long_result_next(p->result, &entry, &op, e)) == 1) {
		put_txn_result(to, &p->offset, &entry, p->count++);
		if (to->len >= n)
			return 1;
	}
	buf_add_str(to, RESULTS_END);
	return more;
}

int consul_txn_put_reply(struct buf *to, const struct consul_txn *t, struct span result,
                         struct err *e)
{
	struct kv_result r;
	int status = INTERNAL;
	int end = kv_result_get(&r, result, e);

	if (end == 0 && r.code == KV_OK) {
		status = OK;
		end = put_txn_results(to, t, &r, e);
	} else if (end == 0 && r.code == KV_TXN_FAILED) {
		status = CONFLICT;
		end = put_txn_failures(to, t, &r, e);
	} else if (end == 0) {
		struct buf what = {0};

		kv_code_text(&what, r.code, NULL);
		if (buf_ok(&what, e) == 0)
			err_set(e, INTERNAL, "%.*s", (int)what.len, what.data);
		buf_done(&what);
		return -1;
	}
	if (end < 0 && e->code != ENOMEM)
		e->code = INTERNAL;
	return end < 0 || buf_ok(to, e) < 0 ? -1 : status;
}
