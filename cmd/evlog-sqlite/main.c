/* evlog-sqlite: reads and dispatches requests.  helper.h describes the protocol. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "helper.h"
#include "tool/tool.h"

#define CHUNK (256u << 10)

/* ---- Requests. */

/* The buffer for stdin.  The lines of a request stay in it until that request has been handled. */
struct request_input {
	struct buf bytes;
	size_t at, scanned;
};

/*
 * Reads the next line of stdin, and returns its offset and length in the buffer.  Returns false at
 * the end of the input.
 */
static bool next_request_line(struct request_input *in, size_t *ret_at, size_t *ret_len)
{
	struct buf *b = &in->bytes;

	for (;;) {
		size_t n = b->len - in->scanned;
		const char *lf = n > 0 ? memchr(b->data + in->scanned, '\n', n) : NULL;
		ssize_t got;

		if (lf != NULL) {
			*ret_at = in->at;
			*ret_len = (size_t)(lf - b->data) - in->at;
			in->at = in->scanned = (size_t)(lf - b->data) + 1;
			return true;
		}
		in->scanned = b->len;
		require_memory(buf_reserve(b, CHUNK) != NULL);
		got = read(STDIN_FILENO, b->data + b->len, CHUNK);
		if (got < 0 && errno == EINTR)
			continue;
		if (got <= 0)
			/*
			 * A last line without a newline is an incomplete request, and is ignored.
			 */
			return false;
		b->len += (size_t)got;
	}
}

[[noreturn]] static void bad_request(const char *what)
{
	reply_error_and_exit(TOOL_INTERNAL, "evlog-sqlite: bad request: %s", what);
}

static const struct json_value *find_request_member(const struct json_doc *d, const char *key,
                                                    enum json_type t)
{
	const struct json_value *v = json_find(d, key);

	return v != NULL && v->type == t ? v : NULL;
}

/* Returns a string member of the request as a malloc'ed C string, or NULL if it is absent. */
static char *get_request_string(const struct json_doc *d, const char *key)
{
	const struct json_value *v = find_request_member(d, key, JSON_STRING);
	struct buf b = {0};
	struct err e;

	if (v == NULL)
		return NULL;
	if (json_unescape(&b, v->p + 1, v->len - 2, &e) < 0)
		reply_error_and_exit(TOOL_OSERR, "%s", e.msg);
	if (b.len > 0 && memchr(b.data, '\0', b.len) != NULL)
		reply_error_and_exit(TOOL_DATA, "--%s contains a NUL byte", key);
	buf_add_char(&b, '\0');
	require_memory(!b.failed);
	return b.data;
}

static char *require_request_string(const struct json_doc *d, const char *key)
{
	char *s = get_request_string(d, key);

	if (s == NULL)
		bad_request(key);
	return s;
}

static uint64_t require_request_number(const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);
	struct err e;
	uint64_t n;

	if (v == NULL || json_get_u64(v, &n, &e) < 0 || n > INT64_MAX)
		bad_request(key);
	return n;
}

static bool get_request_bool(const struct json_doc *d, const char *key)
{
	const struct json_value *v = find_request_member(d, key, JSON_BOOL);

	return v != NULL && *v->p == 't';
}

static void handle_open_request(struct projection_model *m, const struct json_doc *d)
{
	struct buf b = {0};

	m->name = require_request_string(d, "name");
	m->store = require_request_string(d, "store");
	m->old_store = get_request_string(d, "old_store");
	m->program = require_request_string(d, "program");
	m->selector = require_request_string(d, "selector");
	m->schema = get_request_string(d, "schema");
	m->wait_ms = (int64_t)require_request_number(d, "wait_ms");
	buf_add_char(&b, '{');
	projection_model_open(m, get_request_bool(d, "rebuild"), &b);
	buf_add_char(&b, '}');
	send_helper_reply(&b);
}

/*
 * Reads the lines "SEQ OUTPUTS" of a batch.  All lines are read before any span is made, because
 * reading can move the buffer.
 */
static void read_batch_lines(struct request_input *in, struct batch *b)
{
	size_t begin = in->at;
	size_t at;
	size_t len;
	struct err e;

	for (size_t i = 0; i < b->count; i++)
		if (!next_request_line(in, &at, &len))
			exit(TOOL_OK); /* The caller has exited in the middle of a request. */
	in->at = in->scanned = begin;
	for (size_t i = 0; i < b->count; i++) {
		struct event_line *l = &b->lines[i];
		const char *p;

		if (!next_request_line(in, &at, &len))
			return;
		p = in->bytes.data + at;
		if (len <= TEXT_U64_LEN || p[TEXT_U64_LEN] != ' ' ||
		    text_get_u64(p, TEXT_U64_LEN, 0, INT64_MAX, &l->seq, &e) < 0)
			bad_request("invalid line of outputs");
		l->outputs = (struct span){p + TEXT_U64_LEN + 1, len - TEXT_U64_LEN - 1};
	}
}

static void reply_with_failed_events(const struct batch *b)
{
	struct buf out = {0};

	buf_printf(&out, "{\"poison\":%zu}", b->poisoned);
	for (size_t i = 0; i < b->count; i++)
		if (b->lines[i].why != NULL)
			buf_printf(&out, "\n%020ju %s", (uintmax_t)b->lines[i].seq,
			           b->lines[i].why);
	send_helper_reply(&out);
}

static void handle_apply_request(struct projection_model *m, const struct json_doc *d,
                                 struct request_input *in)
{
	struct batch b = {.count = (size_t)require_request_number(d, "count"),
	                  .from = require_request_number(d, "from"),
	                  .to = require_request_number(d, "to"),
	                  .recorded = require_request_number(d, "recorded"),
	                  .park = get_request_bool(d, "park")};
	const bool erase = get_request_bool(d, "erase");

	b.lines = tool_alloc(b.count + 1, sizeof(*b.lines));
	read_batch_lines(in, &b);
	projection_model_apply(m, &b);
	if (erase && b.poisoned == 0 && m->built == NULL)
		db_empty_wal(m->live);
	if (b.poisoned > 0)
		reply_with_failed_events(&b);
	else
		reply_with_sequence(b.to);
	for (size_t i = 0; i < b.count; i++)
		free(b.lines[i].why);
	free(b.lines);
}

static void handle_query_request(struct projection_model *m, const struct json_doc *d)
{
	struct buf b = {0};
	char *table = get_request_string(d, "table");

	free(m->name);
	free(m->store);
	m->name = require_request_string(d, "name");
	m->store = require_request_string(d, "store");
	buf_add_char(&b, '{');
	projection_model_query(m, table, find_request_member(d, "key", JSON_ARRAY), &b);
	buf_add_char(&b, '}');
	send_helper_reply(&b);
	free(table);
}

static void dispatch_helper_request(struct projection_model *m, const struct json_doc *d,
                                    struct request_input *in)
{
	const struct json_value *what = find_request_member(d, "do", JSON_STRING);

	if (what == NULL)
		bad_request("do");
	if (json_string_is(what, "query")) {
		handle_query_request(m, d);
	} else if (json_string_is(what, "open") && m->live == NULL) {
		handle_open_request(m, d);
	} else if (m->rows == NULL) {
		bad_request("no database is open");
	} else if (json_string_is(what, "apply")) {
		handle_apply_request(m, d, in);
	} else if (json_string_is(what, "accept")) {
		projection_model_accept(m, require_request_number(d, "to"),
		                        require_request_number(d, "recorded"));
		reply_with_sequence(0);
	} else if (json_string_is(what, "publish") && m->built != NULL) {
		projection_model_publish(m);
		reply_with_sequence(0);
	} else {
		bad_request("do");
	}
}

int main(int argc, char **argv)
{
	struct projection_model m = {0};
	struct request_input in = {0};
	size_t at;
	size_t len;
	struct json_doc d;
	struct err e;

	tool_init("evlog");
	if (argc != 2)
		tool_dief(TOOL_USAGE, "evlog-sqlite is started by evlog, not by hand");
	m.path = argv[1];
	while (next_request_line(&in, &at, &len)) {
		if (json_scan(in.bytes.data + at, len, &d, &e) < 0)
			bad_request(e.msg);
		dispatch_helper_request(&m, &d, &in);
		buf_consume(&in.bytes, in.at);
		in.at = in.scanned = 0;
	}
	projection_model_done(&m);
	buf_done(&in.bytes);
	return 0;
}
