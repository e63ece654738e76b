/* inspect: the verbs `stat`, `nodes` and `pipe`. */
#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json.h"
#include "dcache.h"
#include "dcache/pipe_line.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tool/out.h"
#include "tool/report/table.h"

#define COLUMN_KEY_MAX 32
#define CHUNK          65536
#define BATCH_MAX      1024 /* Maximum requests that are passed to the store at once. */
#define PIPE_LINE_MAX  (CACHE_VALUE_MAX + 1024) /* Maximum bytes in an input line. */

enum { OPT_JSON = OPT_LONG };

const struct opt json_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print lines of JSON"},
    {0},
};

/* ---- Printing JSON lines as a table, with a column for each key that any line has. */

struct json_table {
	struct table table;
	char key[TABLE_COLUMNS_MAX][COLUMN_KEY_MAX];
};

static void add_column_if_new(struct json_table *t, const struct json_member *m)
{
	char heading[COLUMN_KEY_MAX] = "";

	for (size_t i = 0; i < t->table.columns; i++)
		if (json_key_is(m, t->key[i]))
			return;
	if (t->table.columns == TABLE_COLUMNS_MAX || m->key_len >= COLUMN_KEY_MAX)
		return;
	memcpy(t->key[t->table.columns++], m->key, m->key_len);
	for (size_t i = 0; i < m->key_len; i++)
		heading[i] = (char)(m->key[i] == '_' ? ' ' : toupper((unsigned char)m->key[i]));
	table_add(&t->table, heading, m->key_len);
}

static void add_json_values_as_row(struct json_table *t, const struct json_doc *d)
{
	for (size_t i = 0; i < t->table.columns; i++) {
		const struct json_value *v = json_find(d, t->key[i]);
		struct buf text = {0};

		if (v != NULL && v->type == JSON_STRING)
			out_add_json_text(&text, v);
		else if (v != NULL)
			buf_add(&text, v->p, v->len);
		table_add(&t->table, text.data, text.len);
		buf_done(&text);
	}
}

static bool scan_next_json_line(struct span *rest, struct json_doc *ret)
{
	struct span line;
	struct err e;

	if (!span_next_line(rest, &line))
		return false;
	if (json_scan(line.p, line.len, ret, &e) < 0)
		tool_fail(&e);
	return true;
}

static void print_json_lines_or_table(const struct buf *lines, bool json)
{
	struct json_table t = {0};
	struct json_doc doc;

	/* Errors are long, so their column is added last, in a second pass. */
	for (int pass = 0; !json && pass < 2; pass++)
		for (struct span rest = buf_span(lines); scan_next_json_line(&rest, &doc);)
			for (size_t i = 0; i < doc.members && i < TABLE_COLUMNS_MAX; i++)
				if (pass == 1 || !json_key_is(&doc.member[i], "error"))
					add_column_if_new(&t, &doc.member[i]);
	for (struct span rest = buf_span(lines); !json && scan_next_json_line(&rest, &doc);)
		add_json_values_as_row(&t, &doc);
	if (json)
		tool_show(lines->data, lines->len);
	else if (t.table.columns > 0)
		table_print(&t.table);
}

static int print_cache_statistics(unsigned needs, struct span key, bool json)
{
	struct cache *c = open_cache_or_exit(needs);
	struct buf lines = {0};
	struct err e;
	const int64_t deadline_ns = clock_mono_ns() + STORE_TIMEOUT_NS;
	const int r = key.len > 0 ? c->store->locate(c, key, &lines, deadline_ns, &e)
	                          : c->store->stat(c, &lines, deadline_ns, &e);

	if (r < 0)
		tool_fail(&e);
	print_json_lines_or_table(&lines, json);
	buf_done(&lines);
	cache_close(c);
	return TOOL_OK;
}

int dcache_nodes(struct opts *o)
{
	bool json = parse_value_verb_options(o);

	opts_need(o, 0, 1, NULL);
	if (o->operand_count == 1)
		return print_cache_statistics(CACHE_NEEDS_NODES | CACHE_NEEDS_VALUES,
		                              parse_key_operand(o->operands[0]), json);
	return print_cache_statistics(CACHE_NEEDS_NODES, (struct span){0}, json);
}

int dcache_stat(struct opts *o)
{
	bool json = parse_value_verb_options(o);
	size_t count = (size_t)o->operand_count;
	struct cache_op *ops;
	struct buf lines = {0};
	int found;

	if (count == 0)
		return print_cache_statistics(CACHE_NEEDS_VALUES, (struct span){0}, json);
	ops = parse_key_operands(o, CACHE_STAT);
	found = execute_ops_or_exit(0, ops, count);
	for (size_t i = 0; i < count; i++)
		pipe_line_put_reply(&lines, &ops[i]);
	out_check_memory(&lines);
	print_json_lines_or_table(&lines, json);
	buf_done(&lines);
	free(ops);
	return found == o->operand_count ? TOOL_OK : TOOL_NO;
}

/* ---- `dcache pipe` */

struct pipe_batch {
	struct cache *c;
	struct cache_op ops[BATCH_MAX], sent[BATCH_MAX];
	struct buf storage[BATCH_MAX];
	size_t count;
	int status;
};

/*
 * Executes the collected requests and prints their results.  Requests that could not be parsed
 * already have their error.
 */
static void execute_pipe_batch(struct pipe_batch *b)
{
	struct cache_op *sent = b->sent;
	struct buf lines = {0};
	size_t n = 0;
	struct err e;

	for (size_t i = 0; i < b->count; i++)
		if (b->ops[i].result == 0)
			sent[n++] = b->ops[i];
	if (n > 0 && cache_execute(b->c, sent, n, clock_mono_ns() + STORE_TIMEOUT_NS, &e) < 0)
		tool_fail(&e);
	n = 0;
	for (size_t i = 0; i < b->count; i++) {
		struct cache_op *op = b->ops[i].result == 0 ? &sent[n++] : &b->ops[i];

		pipe_line_put_reply(&lines, op);
		if (op->result < 0 &&
		    (b->status == TOOL_OK || tool_status_of(&op->err) == TOOL_UNAVAILABLE))
			b->status = tool_status_of(&op->err);
		buf_done(&op->value_got);
		buf_done(&b->storage[i]);
	}
	out_check_memory(&lines);
	tool_show(lines.data, lines.len);
	buf_done(&lines);
	b->count = 0;
}

static void queue_pipe_request(struct pipe_batch *b, struct span line)
{
	struct cache_op *op = &b->ops[b->count];

	if (pipe_line_parse(line, op, &b->storage[b->count], &op->err) < 0 ||
	    cache_check_prefixed_key(b->c->prefix, op->key, &op->err) < 0)
		op->result = -1;
	if (++b->count == BATCH_MAX)
		execute_pipe_batch(b);
}

/*
 * Executes the complete lines in the buffer, and flushes the output, because the client may wait
 * for these replies before it sends more.
 */
static void execute_pipe_lines(struct pipe_batch *b, struct buf *input, bool is_end)
{
	struct span rest = buf_span(input);

	/* An incomplete last line stays in the buffer, unless the input has ended. */
	while (rest.len > 0 && (is_end || memchr(rest.p, '\n', rest.len) != NULL)) {
		struct span line = {0};

		(void)span_next_line(&rest, &line);
		if (line.len > 0 && line.p[line.len - 1] == '\r') /* Accept Windows line endings. */
			line.len--;
		if (line.len > 0)
			queue_pipe_request(b, line);
	}
	if (b->count > 0)
		execute_pipe_batch(b);
	tool_flush();
	buf_consume(input, input->len - rest.len);
}

int dcache_pipe(struct opts *o)
{
	struct pipe_batch *b = tool_alloc(1, sizeof(*b));
	struct buf input = {0};
	ssize_t n;

	(void)parse_value_verb_options(o);
	opts_need(o, 0, 0, NULL);
	b->c = open_cache_or_exit(CACHE_NEEDS_VALUES);
	do {
		char *to = buf_reserve(&input, CHUNK);

		out_check_memory(&input);
		n = wait_read(STDIN_FILENO, to, CHUNK);
		if (n < 0)
			tool_dief(TOOL_IOERR, "read stdin: %s", strerror(errno));
		input.len += (size_t)n;
		if (n == 0 || memchr(to, '\n', (size_t)n) != NULL)
			execute_pipe_lines(b, &input, n == 0);
		if (input.len > PIPE_LINE_MAX)
			tool_dief(TOOL_DATA, "a line has more than %u MiB", CACHE_VALUE_MAX >> 20);
	} while (n != 0);
	buf_done(&input);
	cache_close(b->c);
	n = b->status;
	free(b);
	return (int)n;
}
