/* evlog-sqlite: reads and dispatches requests.  helper.h describes the protocol. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "helper.h"
#include "tool/out.h"
#include "tool/tool.h"

#define CHUNK (256u << 10)

/* ---- Requests. */

/*
 * Reads the next line of stdin into *text like getline(3).  Returns an empty span at the end of the
 * input.  A last line without a newline belongs to an incomplete request, and is ignored.
 */
static struct span read_request_line(char **text, size_t *size)
{
	const ssize_t len = getline(text, size, stdin);

	require_memory(len >= 0 || feof(stdin) || ferror(stdin));
	return (struct span){*text, len > 0 && (*text)[len - 1] == '\n' ? (size_t)len : 0};
}

[[noreturn]] static void bad_request(const char *what)
{
	tool_dief(TOOL_INTERNAL, "evlog-sqlite: bad request: %s", what);
}

/*
 * Returns a string member of the request as a malloc'ed C string, which is empty if it is absent.
 */
static char *get_request_string(const struct json_doc *d, const char *key)
{
	struct buf b = {0};

	json_each_text(&d->value, key, &b);
	buf_add_char(&b, '\0');
	out_check_memory(&b);
	return b.data;
}

static uint64_t require_request_number(const struct json_doc *d, const char *key)
{
	const uint64_t n = json_each_u64(&d->value, key, UINT64_MAX);

	if (n > INT64_MAX)
		bad_request(key);
	return n;
}

static bool get_request_bool(const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);

	return v != NULL && *v->p == 't';
}

static void handle_open_request(struct projection_model *m, const struct json_doc *d,
                                struct buf *reply)
{
	m->name = get_request_string(d, "name");
	m->store = get_request_string(d, "store");
	m->old_store = get_request_string(d, "old_store");
	m->program = get_request_string(d, "program");
	m->selector = get_request_string(d, "selector");
	m->schema = json_find(d, "schema") != NULL ? get_request_string(d, "schema") : NULL;
	m->wait_ms = (int64_t)require_request_number(d, "wait_ms");
	projection_model_open(m, get_request_bool(d, "rebuild"), reply);
}

/* Reads the outputs of each event of a batch. */
static void read_batch_lines(struct batch *b)
{
	b->lines = tool_alloc(b->count + 1, sizeof(*b->lines));
	for (struct event_line *l = b->lines; l < b->lines + b->count; l++) {
		l->outputs = read_request_line(&l->text, &(size_t){0});
		if (l->outputs.len == 0)
			tool_exit(TOOL_OK); /* The caller has exited in the middle of a request. */
	}
}

static void put_poison_reasons(struct buf *reply, const struct batch *b)
{
	json_out_key(reply, "poison");
	for (size_t i = 0; i < b->count; i++) {
		buf_add_char(reply, i == 0 ? '[' : ',');
		if (b->lines[i].why != NULL)
			json_out_string(reply, b->lines[i].why, strlen(b->lines[i].why));
		else
			buf_add_str(reply, "null");
	}
	buf_add_char(reply, ']');
}

static void handle_apply_request(struct projection_model *m, const struct json_doc *d,
                                 struct buf *reply)
{
	struct batch b = {.count = (size_t)require_request_number(d, "count"),
	                  .from = require_request_number(d, "from"),
	                  .to = require_request_number(d, "to"),
	                  .recorded = require_request_number(d, "recorded"),
	                  .park = get_request_bool(d, "park")};

	read_batch_lines(&b);
	projection_model_apply(m, &b);
	if (b.poisoned > 0)
		put_poison_reasons(reply, &b);
	else if (get_request_bool(d, "erase") && m->built == NULL)
		db_empty_wal(m->live);
	for (size_t i = 0; i < b.count; i++) {
		free(b.lines[i].text);
		free(b.lines[i].why);
	}
	free(b.lines);
}

static void handle_query_request(struct projection_model *m, const struct json_doc *d,
                                 struct buf *reply)
{
	char *table = json_find(d, "table") != NULL ? get_request_string(d, "table") : NULL;

	free(m->name);
	free(m->store);
	m->name = get_request_string(d, "name");
	m->store = get_request_string(d, "store");
	projection_model_query(m, table, json_find(d, "key"), reply);
	free(table);
}

static void dispatch_helper_request(struct projection_model *m, const struct json_doc *d,
                                    struct buf *reply)
{
	const struct json_value *what = json_find(d, "do");

	if (what == NULL)
		bad_request("do");
	if (json_string_is(what, "query"))
		handle_query_request(m, d, reply);
	else if (json_string_is(what, "open") && m->live == NULL)
		handle_open_request(m, d, reply);
	else if (m->rows == NULL)
		bad_request("no database is open");
	else if (json_string_is(what, "apply"))
		handle_apply_request(m, d, reply);
	else if (json_string_is(what, "accept"))
		projection_model_accept(m, require_request_number(d, "to"),
		                        require_request_number(d, "recorded"));
	else if (json_string_is(what, "publish") && m->built != NULL)
		projection_model_publish(m);
	else
		bad_request("do");
}

int main(int argc, char **argv)
{
	struct projection_model m = {0};
	static char input_buffer[CHUNK];
	struct buf reply = {0};
	char *text = NULL;
	size_t size = 0;
	struct json_doc d;
	struct err e;

	tool_init("evlog");
	if (argc != 2)
		tool_dief(TOOL_USAGE, "evlog-sqlite is started by evlog, not by hand");
	m.path = argv[1];
	setvbuf(stdin, input_buffer, _IOFBF, sizeof(input_buffer));
	for (struct span line; (line = read_request_line(&text, &size)).len > 0;) {
		if (json_scan(line.p, line.len, &d, &e) < 0)
			bad_request(e.msg);
		buf_add_char(&reply, '{');
		dispatch_helper_request(&m, &d, &reply);
		buf_add_char(&reply, '}');
		out_line(&reply, '\n');
		tool_flush();
	}
	projection_model_done(&m);
	buf_done(&reply);
	free(text);
	return 0;
}
