/* export_import: exports all names and values of a ring as JSON lines, and imports such lines. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "base/json/json_lines.h"
#include "base/text.h"
#include "base/text_file.h"
#include "chordctl.h"
#include "chordd/record.h"
#include "os/file.h"

/* Maximum length of an input line, which holds an escaped value and its name. */
#define LINE_MAX_BYTES ((size_t)4 * CHORD_VALUE_MAX)
#define READ_SIZE      65536

/* ---- export */

static void write_export_page(void *arg, struct span lines)
{
	(void)arg;
	tool_write(lines.p, lines.len);
}

static void refuse_export_after_loss(const struct ring_walk *w)
{
	for (size_t i = 0; i < w->count; i++)
		if (w->nodes[i].lost_count > 0)
			tool_dief(
			    TOOL_TEMPFAIL,
			    "%s reports that records are lost: bring back a node that had them, or "
			    "run 'chordctl check --forget' and export the remaining records",
			    w->nodes[i].address);
}

int chordctl_export(struct opts *o)
{
	const struct arc_reader reader = {.path = "/v1/records", .on_page = write_export_page};
	struct daemon_client st = {0};
	struct ring_walk w = {0};
	bool was_settled = true;

	for (int id; (id = opts_next(o)) != -1;)
		client_option(&st, o, id);
	opts_need(o, 0, 0, NULL);
	chordd_open_for_walk(&st);
	ring_walk_all(&st, &w);
	if (w.problems.len > 0)
		tool_dief(TOOL_TEMPFAIL, "%s", ring_walk_summary(&w));
	refuse_export_after_loss(&w);
	for (size_t i = 0; i < w.count; i++) {
		struct err e;
		const int status = ring_walk_read_arc(&st, &w, i, &reader, &e);

		if (status != TOOL_OK)
			tool_die(status, &e);
		was_settled &= ring_walk_node_is_settled(&w, i);
	}
	/* `shoal backup` recognizes this warning by its first five words. */
	if (w.count < w.nodes[0].read_quorum)
		tool_warn("the export may be incomplete or outdated: a read needs %ju nodes, but "
		          "the ring has only %zu; run 'chordctl check'",
		          (uintmax_t)w.nodes[0].read_quorum, w.count);
	/* A node that was still fetching records during the walk may have found a loss since. */
	if (!was_settled) {
		ring_walk_done(&w);
		client_restart_timeout(&st);
		ring_walk_all(&st, &w);
		refuse_export_after_loss(&w);
	}
	ring_walk_done(&w);
	client_close(&st);
	return TOOL_OK;
}

/* ---- import */

struct record_import {
	struct daemon_client st;
	const char *path;
	size_t line;
	struct json_lines record;
	uint64_t done;
	struct buf name, value;
};

static _Noreturn void die_at_record_line(const struct record_import *i, int status, const char *why)
{
	tool_dief(status, "%s: line %zu: %s; %llu earlier records were imported", i->path, i->line,
	          why, (unsigned long long)i->done);
}

static _Noreturn void die_bad_import_line(const struct record_import *i, const char *why)
{
	die_at_record_line(i, TOOL_DATA, why);
}

static void decode_import_string(struct record_import *i, const struct json_value *v,
                                 struct buf *ret)
{
	struct err e;

	buf_clear(ret);
	if (v->type != JSON_STRING || json_unescape(ret, v->p + 1, v->len - 2, &e) < 0)
		die_bad_import_line(i, "the name and the value must be strings");
}

/*
 * Writes the record's remaining lifetime to `ttl` as a duration in milliseconds, or "" if the
 * record does not expire.  Returns false if it has already expired.
 */
static bool compute_remaining_ttl(struct record_import *i, const struct json_value *expires,
                                  char ttl[32])
{
	int64_t at_ns, left_ns;
	struct err e;

	ttl[0] = '\0';
	if (expires->type == JSON_NONE)
		return true;
	if (expires->type != JSON_STRING ||
	    text_get_time(expires->p + 1, expires->len - 2, &at_ns, &e) < 0)
		die_bad_import_line(i, "\"expires\" is not a valid time");
	left_ns = at_ns - clock_wall_ns();
	snprintf(ttl, 32, "%lldms", (long long)(left_ns / CLOCK_NS_PER_MS));
	return left_ns >= CLOCK_NS_PER_MS;
}

static void write_imported_record(struct record_import *i, const struct json_value *name,
                                  const char *ttl)
{
	struct remote_request a = {.writes = true, .has_idempotency_key = true};
	const struct http_in *in;
	struct err e;
	int status;

	a.body = buf_span(&i->value);
	if (name->type != JSON_NONE) {
		decode_import_string(i, name, &i->name);
		remote_request_begin(&a, "PUT", "/v1/kv/", buf_span(&i->name));
	} else {
		remote_request_begin(&a, "POST", "/v1/values", span_str(""));
	}
	if (*ttl != '\0')
		remote_request_param(&a, "ttl", ttl);
	client_restart_timeout(&i->st);
	status = client_try_request(&i->st, &a, &in, &e);
	if (status != TOOL_OK)
		die_at_record_line(i, status, e.msg);
	if (http_in_status(in) / 100 != 2)
		chordd_die_unexpected_reply(&i->st, in);
	remote_request_done(&a);
	i->done++;
}

/* Checks that the id of a record without a name is the hash of its value, and exits otherwise. */
static void verify_imported_id(const struct record_import *i, const struct json_value *id)
{
	const struct chord_id own = chord_id_of_value(buf_span(&i->value));
	struct chord_id declared;

	if (id->type != JSON_STRING ||
	    chord_id_parse((struct span){id->p + 1, id->len - 2}, &declared) < 0)
		die_bad_import_line(i, "the record has neither a name nor a valid id");
	if (!chord_id_equal(&declared, &own))
		die_bad_import_line(i, "the id does not match the hash of the value");
}

static void import_ring_record(struct record_import *i, struct span line)
{
	struct json_value name, id, value, coded, expires;
	struct json_doc d;
	char ttl[32];
	struct err e;

	if (json_scan(line.p, line.len, &d, &e) < 0) {
		json_lines_explain(&e, line, i->line);
		die_bad_import_line(i, e.msg);
	}
	name = json_each_find(&d.value, "name");
	id = json_each_find(&d.value, "id");
	value = json_each_find(&d.value, "value");
	coded = json_each_find(&d.value, "value_base64");
	expires = json_each_find(&d.value, "expires");
	if (coded.type == JSON_STRING) {
		buf_clear(&i->value);
		if (base64_decode(&i->value, coded.p + 1, coded.len - 2, &e) < 0)
			die_bad_import_line(i, e.msg);
	} else {
		decode_import_string(i, &value, &i->value);
	}
	if (name.type == JSON_NONE)
		verify_imported_id(i, &id);
	if (compute_remaining_ttl(i, &expires, ttl))
		write_imported_record(i, &name, ttl);
}

/* Imports all complete records in *b, and leaves an incomplete last record in the buffer. */
static void import_ring_records(struct record_import *i, struct buf *b, bool is_last)
{
	size_t taken = 0;

	while (taken < b->len) {
		const struct span rest = {b->data + taken, b->len - taken};
		const char *lf = json_lines_end(&i->record, rest);
		struct span record = {rest.p, lf != NULL ? (size_t)(lf + 1 - rest.p) : rest.len};
		struct span line;

		if (lf == NULL && !is_last)
			break;
		taken += record.len;
		if (i->record.more > 0)
			import_ring_record(i, ++i->line == 1 ? text_file_skip_bom(record) : record);
		else if (text_file_next_line(&record, &line, &i->line))
			import_ring_record(i, line);
		i->line += i->record.more;
		i->record = (struct json_lines){0};
	}
	buf_consume(b, taken);
}

int chordctl_import(struct opts *o)
{
	struct record_import i = {.path = "stdin"};
	struct buf b = {0};
	int fd = STDIN_FILENO;
	struct err e;
	ssize_t n;

	for (int id; (id = opts_next(o)) != -1;)
		client_option(&i.st, o, id);
	opts_need(o, 0, 1, NULL);
	if (o->operand_count > 0 && strcmp(o->operands[0], "-") != 0) {
		i.path = o->operands[0];
		fd = file_open(&io_os, AT_FDCWD, i.path, O_RDONLY, 0, &e);
		if (fd < 0)
			tool_fail(&e);
	}
	chordd_open(&i.st);
	do {
		char *to = buf_reserve(&b, READ_SIZE);

		out_check_memory(&b);
		do
			n = read(fd, to, READ_SIZE);
		while (n < 0 && errno == EINTR);
		if (n < 0)
			tool_dief(TOOL_IOERR, "read %s: %s", i.path, strerror(errno));
		b.len += (size_t)n;
		import_ring_records(&i, &b, n == 0);
		if (b.len > LINE_MAX_BYTES) {
			i.line++;
			die_bad_import_line(&i, "the line is too long");
		}
	} while (n > 0);
	buf_done(&b);
	buf_done(&i.name);
	buf_done(&i.value);
	client_close(&i.st);
	return TOOL_OK;
}
