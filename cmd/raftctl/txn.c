/*
 * txn: runs several operations atomically.  The input is a transaction in Consul's JSON format, and
 * the output is one line of JSON per result.
 */

#include <string.h>

#include "base/json/json_out.h"
#include "base/text_file.h"
#include "lock_drain.h"
#include "raftctl.h"
#include "raftd/consul/txn.h"

/* Maximum number of attempts.  An attempt fails if a time to live changes at the same moment. */
#define TRIES 5

struct txn_command {
	struct daemon_client st;
	struct span text;
	struct consul_txn parsed;
	/*
	 * The sessions whose keys are unlocked by operations that follow those of the input.  Each
	 * of these operations makes a key permanent, and adds a result that is not printed.
	 */
	struct buf unlocked_sessions;
	size_t unlock_count;
};

/* The client checks the operations too, because Consul ignores fields that it does not know. */
static void parse_txn_input(struct consul_txn *t, struct span text)
{
	struct json_doc d;
	struct err e;

	if (json_scan(text.p, text.len, &d, &e) < 0)
		tool_dief(TOOL_DATA, "stdin: %s", e.msg);
	if (d.value.type != JSON_ARRAY)
		tool_dief(TOOL_DATA, "stdin: expected a JSON array of operations");
	if (consul_txn_parse(t, text, RAFTCTL_INPUT_MAX, &e) < 0)
		tool_dief(TOOL_DATA, "stdin: %s", e.msg);
	for (unsigned i = 0; i < t->command.op_count; i++)
		if (t->command.ops[i].verb == KV_DELETE_TREE && t->command.ops[i].key.len == 0)
			tool_dief(
			    TOOL_DATA,
			    "stdin: operation %u: an empty Key matches all keys; use 'raftctl "
			    "del --all' to delete them",
			    i);
}

static void print_txn_error(uint64_t operation, struct span text)
{
	struct buf line = {0};

	buf_add_char(&line, '{');
	json_add_u64(&line, "operation", operation);
	json_add_span(&line, "error", text);
	buf_add_char(&line, '}');
	out_check_memory(&line);
	tool_stderr_line(line.data, line.len);
	buf_done(&line);
}

/* ---- Protecting dlock's locks */

/*
 * Returns true if the operation could remove a lock while its holder runs.  Unlike `del`, a
 * transaction cannot stop the holder first, because it must have no effect if it fails.  Only the
 * index of a delete-cas proves that nobody has acquired the lock since it was read.
 */
static bool may_delete_held_lock(struct daemon_client *st, const struct kv_op *op)
{
	const struct span locks = span_str(LOCK_KEYS);
	struct key_entry entry = {.index = 0};
	bool is_held;

	if (!span_has_prefix(op->key, locks))
		return op->verb == KV_DELETE_TREE && span_has_prefix(locks, op->key) &&
		       has_keys_with_prefix(st, locks);
	if (op->verb != KV_DELETE_CAS)
		return op->verb == KV_DELETE || op->verb == KV_DELETE_TREE;
	is_held = fetch_key_for_write(st, op->key, &entry) && entry.session.len > 0;
	key_entry_done(&entry);
	return is_held;
}

/* Returns false after printing an error if the transaction must not be sent. */
static bool check_lock_deletions(struct txn_command *c)
{
	static const char error[] = "this could delete a lock of dlock while its holder runs; use "
				    "'raftctl del', which stops the holder first";

	for (unsigned i = 0; i < c->parsed.command.op_count; i++)
		if (may_delete_held_lock(&c->st, &c->parsed.command.ops[i])) {
			print_txn_error(i, span_str(error));
			return false;
		}
	return true;
}

/* ---- Making the written keys permanent */

static bool is_plain_write(const struct kv_op *op)
{
	return op->verb == KV_SET || op->verb == KV_CAS;
}

/*
 * Returns true if operation `n` writes the final value of its key, and the transaction neither
 * deletes, locks nor unlocks that key.  Only such a key can keep a time to live from before.
 */
static bool may_keep_ttl(const struct kv_command *c, unsigned n)
{
	const struct span key = c->ops[n].key;

	for (unsigned i = 0; i < c->op_count; i++) {
		const struct kv_op *op = &c->ops[i];
		const bool has_key = op->verb == KV_DELETE_TREE ? span_has_prefix(key, op->key)
		                                                : span_is(key, op->key);

		if (has_key && !kv_verb_is_read_only(op->verb) && (i > n || !is_plain_write(op)))
			return false;
	}
	return is_plain_write(&c->ops[n]);
}

/* Builds the request: the input, and an unlock for each written key that has a time to live. */
static void build_txn_body(struct txn_command *c, struct raftd_txn *t)
{
	const struct kv_command *input = &c->parsed.command;
	const char *end = memrchr(c->text.p, ']', c->text.len);
	struct key_entry old = {.index = 0};

	buf_add(&t->body, c->text.p, (size_t)(end - c->text.p));
	t->operations = input->op_count;
	buf_clear(&c->unlocked_sessions);
	for (unsigned i = 0; i < input->op_count && c->parsed.errors.len == 0; i++) {
		const struct kv_op *op = &input->ops[i];

		if (!may_keep_ttl(input, i) || !fetch_key_for_write(&c->st, op->key, &old) ||
		    !key_has_ttl(&c->st, &old))
			continue;
		raftd_txn_add(t, &(struct raftd_operation){.verb = "unlock",
		                                           .key = op->key,
		                                           .has_value = true,
		                                           .value = op->value,
		                                           .has_flags = true,
		                                           .flags = op->flags,
		                                           .session = buf_span(&old.session)});
		buf_printf(&c->unlocked_sessions, "%.*s\n", (int)old.session.len, old.session.data);
	}
	c->unlock_count = t->operations - input->op_count;
	buf_add_char(&t->body, ']');
	out_check_memory(&t->body);
	out_check_memory(&c->unlocked_sessions);
	key_entry_done(&old);
}

void txn_remove_late_ttls(struct daemon_client *st, struct span body, const struct json_doc *reply)
{
	struct consul_txn t = {0};

	if (memmem(reply->value.p, reply->value.len, "\"Session\"", strlen("\"Session\"")) == NULL)
		return;
	parse_txn_input(&t, body);
	for (unsigned i = 0; i < t.command.op_count; i++) {
		const struct kv_op *op = &t.command.ops[i];

		if (may_keep_ttl(&t.command, i))
			key_remove_late_ttl(&(struct key_write){
			    .st = st, .key = op->key, .value = op->value, .flags = op->flags});
	}
	consul_txn_done(&t);
}

/* ---- Printing the reply */

/* Returns the index of the transaction itself, which is the index of its last unlock. */
static uint64_t last_result_index(const struct json_value *results)
{
	struct json_value entry = {0};
	struct json_member m;
	struct json_each it;

	json_each_begin(&it, results);
	while (json_each_next(&it, &m))
		entry = json_each_find(&m.value, "KV");
	return json_each_u64(&entry, "ModifyIndex", 0);
}

static void print_txn_results(const struct txn_command *c, const struct json_value *results)
{
	const struct buf *unlocked = &c->unlocked_sessions;
	const uint64_t index = c->unlock_count > 0 ? last_result_index(results) : 0;
	struct key_entry e = {.index = 0};
	struct buf line = {0};
	struct json_member m;
	struct json_each it;

	json_each_begin(&it, results);
	for (size_t n = json_each_count(results); n > c->unlock_count && json_each_next(&it, &m);
	     n--) {
		const struct json_value entry = json_each_find(&m.value, "KV");

		key_entry_parse(&c->st, &entry, &e);
		/* The result of a write must show the key as the later unlock has left it. */
		if (!e.has_value && e.session.len > 0 && unlocked->len > 0 &&
		    memmem(unlocked->data, unlocked->len, e.session.data, e.session.len) != NULL) {
			buf_clear(&e.session);
			e.index = index;
		}
		key_entry_put_json(&line, &e, NULL);
		out_line(&line, '\n');
	}
	key_entry_done(&e);
	buf_done(&line);
}

/* Prints the errors of the operations in the input, and returns false if there are none. */
static bool print_txn_errors(const struct txn_command *c, const struct json_value *errors)
{
	bool has_printed = false;
	struct json_member m;
	struct json_each it;

	json_each_begin(&it, errors);
	while (json_each_next(&it, &m)) {
		const uint64_t operation = json_each_u64(&m.value, "OpIndex", 0);
		struct buf what = {0};

		if (operation >= c->parsed.command.op_count)
			continue;
		has_printed = true;
		read_text_field(&m.value, "What", &what);
		print_txn_error(operation, buf_span(&what));
		buf_done(&what);
	}
	return has_printed;
}

/* Returns the exit status, which is TOOL_TEMPFAIL if only an added unlock has failed. */
static int handle_txn_reply(struct txn_command *c, const struct http_in *in)
{
	const bool done = http_in_status(in) == 200;
	struct json_value list;
	struct json_doc d;

	parse_reply_or_die(&c->st, in, &d);
	list = json_each_find(&d.value, done ? "Results" : "Errors");
	if (list.type != JSON_ARRAY)
		return done ? TOOL_OK : TOOL_NO;
	if (!done)
		return print_txn_errors(c, &list) ? TOOL_NO : TOOL_TEMPFAIL;
	print_txn_results(c, &list);
	txn_remove_late_ttls(&c->st, c->text, &d);
	return TOOL_OK;
}

static int try_txn(struct txn_command *c)
{
	/* An invalid transaction counts as a write, because Consul may know further verbs. */
	struct remote_request a = {.writes = !c->parsed.reads || c->parsed.errors.len > 0};
	struct raftd_txn t = {0};
	int status;

	build_txn_body(c, &t);
	remote_request_begin(&a, "PUT", "/v1/txn", (struct span){NULL, 0});
	a.body = buf_span(&t.body);
	status = handle_txn_reply(c, client_request_or_die(&c->st, &a));
	remote_request_done(&a);
	buf_done(&t.body);
	return status;
}

int raftctl_txn(struct opts *o)
{
	struct txn_command c = {.unlock_count = 0};
	struct buf input = {0};
	int status = TOOL_TEMPFAIL;

	for (int id; (id = opts_next(o)) != -1;)
		client_option(&c.st, o, id);
	opts_need(o, 0, 0, NULL);
	c.text = text_file_skip_bom(read_value_operand("-", RAFTCTL_INPUT_MAX, &input));
	parse_txn_input(&c.parsed, c.text);
	raftd_open(&c.st);
	if (!check_lock_deletions(&c))
		status = TOOL_NO;
	for (int i = 0; i < TRIES && status == TOOL_TEMPFAIL; i++)
		status = try_txn(&c);
	if (status == TOOL_TEMPFAIL)
		tool_warn(
		    "nothing was written, because other clients keep changing the keys; retry");
	consul_txn_done(&c.parsed);
	buf_done(&c.unlocked_sessions);
	buf_done(&input);
	client_close(&c.st);
	return status;
}
