/*
 * txn: runs several operations atomically.  The input is a transaction in Consul's JSON format, and
 * the output is one line of JSON per result.
 */

#include "raftd/consul/txn.h"
#include "base/json/json_out.h"
#include "base/text_file.h"
#include "raftctl.h"

static void check_txn_input(struct span text)
{
	struct json_doc d;
	struct err e;

	if (json_scan(text.p, text.len, &d, &e) < 0)
		tool_dief(TOOL_DATA, "stdin: %s", e.msg);
	if (d.value.type != JSON_ARRAY)
		tool_dief(TOOL_DATA, "stdin: expected a JSON array of operations");
}

/* A transaction that cannot be parsed here counts as a write, because Consul has further verbs. */
static bool txn_may_write(struct span text)
{
	const struct consul_txn_limits limits = {0};
	struct consul_txn txn = {0};
	struct err ignored;
	const bool only_reads = consul_txn_parse(&txn, text, &limits, &ignored) == 0 &&
	                        txn.errors.len == 0 && txn.reads;

	consul_txn_done(&txn);
	return !only_reads;
}

static void print_txn_results(const struct daemon_client *st, const struct json_value *results)
{
	struct key_entry e = {.index = 0};
	struct buf line = {0};
	struct json_member m;
	struct json_value v;
	struct json_each it;

	json_each_begin(&it, results);
	while (json_each_next(&it, &m)) {
		v = json_each_find(&m.value, "KV");
		if (v.type == JSON_NONE)
			continue; /* Consul also has operations on objects other than keys. */
		key_entry_parse(st, &v, &e);
		key_entry_put_json(&line, &e, NULL);
		out_line(&line, '\n');
	}
	key_entry_done(&e);
	buf_done(&line);
}

static void print_txn_errors(const struct json_value *errors)
{
	struct json_member m;
	struct json_each it;

	json_each_begin(&it, errors);
	while (json_each_next(&it, &m)) {
		struct buf what = {0};
		struct buf line = {0};

		read_text_field(&m.value, "What", &what);
		buf_add_char(&line, '{');
		json_add_u64(&line, "operation", json_each_u64(&m.value, "OpIndex", 0));
		json_add_span(&line, "error", buf_span(&what));
		buf_add_char(&line, '}');
		out_check_memory(&line);
		tool_stderr_line(line.data, line.len);
		buf_done(&what);
		buf_done(&line);
	}
}

static int print_txn_reply(const struct daemon_client *st, const struct http_in *in)
{
	bool done = http_in_status(in) == 200;
	const struct json_value *list;
	struct json_doc d;

	if (!done && http_in_status(in) != 409)
		die_unexpected_reply(st, in);
	parse_reply_or_die(st, in, &d);
	list = d.value.type == JSON_OBJECT ? json_find(&d, done ? "Results" : "Errors") : NULL;
	if (list != NULL && list->type == JSON_ARRAY) {
		if (done)
			print_txn_results(st, list);
		else
			print_txn_errors(list);
	}
	return done ? TOOL_OK : TOOL_NO;
}

int raftctl_txn(struct opts *o)
{
	struct daemon_client st = {.given = NULL};
	struct remote_request a = {0};
	struct buf input = {0};
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		client_option(&st, o, id);
	opts_need(o, 0, 0, NULL);
	a.body = text_file_skip_bom(read_value_operand("-", RAFTCTL_INPUT_MAX, &input));
	check_txn_input(a.body);
	a.writes = txn_may_write(a.body);
	raftd_open(&st);
	remote_request_begin(&a, "PUT", "/v1/txn", (struct span){NULL, 0});
	status = print_txn_reply(&st, client_request_or_die(&st, &a));
	remote_request_done(&a);
	buf_done(&input);
	client_close(&st);
	return status;
}
