/* export_import: exports all names and values of a ring as JSON lines, and imports such lines. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "base/json/json_lines.h"
#include "base/le_buf.h"
#include "base/text.h"
#include "base/text_file.h"
#include "chordctl.h"
#include "chordd/replica/request.h"
#include "os/file.h"
#include "tool/progress.h"

/* Maximum length of an input line, which holds an escaped value and its name. */
#define LINE_MAX_BYTES ((size_t)4 * CHORD_VALUE_MAX)
#define READ_SIZE      65536
/* A larger record is sent alone, so that a batch stays below the size limit of a request. */
#define BATCH_BYTES    (CHORD_VALUE_MAX / 4)

/* ---- export */

const struct opt export_options[] = {
    {OPT_PARTIAL, "partial", NULL, NULL, "accept missing and outdated records"},
    {0},
};

static void write_export_page(void *arg, struct span lines)
{
	(void)arg;
	tool_write(lines.p, lines.len);
}

int chordctl_export(struct opts *o)
{
	struct arc_reader reader = {.path = "/v1/records", .on_page = write_export_page};
	struct daemon_client st = {0};
	struct ring_walk w = {0};
	struct err e;
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_PARTIAL)
			reader.accepts_partial = true;
		else
			client_option(&st, o, id);
	opts_need(o, 0, 0, NULL);
	chordd_open_for_walk(&st);
	ring_walk_all(&st, &w);
	status = ring_walk_read_arcs(&st, &w, &reader, &e);
	if (status != TOOL_OK)
		tool_dief(status, "cannot export all records: %s%s", e.msg,
		          status == TOOL_TEMPFAIL && !reader.accepts_partial
		              ? "; --partial prints the available records"
		              : "");
	ring_walk_done(&w);
	client_close(&st);
	return TOOL_OK;
}

/* ---- import */

const struct opt import_options[] = {
    {OPT_LOST, "lost", NULL, NULL, "restore only the records that the ring has lost"},
    {0},
};

struct record_import {
	struct daemon_client st;
	const char *path;
	size_t line;
	struct json_lines record;
	uint64_t done, offered;
	struct buf name, value;
	bool only_lost;
	struct ring_walk walk; /* With --lost, the nodes and their lost arcs. */
	struct buf batch;      /* The queued writes, encoded for POST /v1/records. */
	struct queued_write {
		struct chord_id id;
		size_t line;
	} queue[CHORD_BATCH_MAX];
	size_t queued;
};

[[noreturn]] static void die_at_record_line(const struct record_import *i, size_t line, int status,
                                            const char *why)
{
	tool_dief(status, "%s: line %zu: %s; %llu earlier records were imported", i->path, line,
	          why, (unsigned long long)i->done);
}

/* Returns the milliseconds until a record expires, or a number below 1 if it has expired. */
static long long compute_remaining_ms(const struct chord_record *r)
{
	return (long long)r->expires_ms - clock_wall_ns() / CLOCK_NS_PER_MS;
}

static void write_imported_record(struct record_import *i, const struct chord_record *r,
                                  size_t line)
{
	struct remote_request a = {.writes = true, .has_idempotency_key = true, .body = r->value};
	const long long left_ms = compute_remaining_ms(r);
	const struct http_in *in;
	char ttl[32];
	struct err e;
	int status;

	if (r->kind == CHORD_NAME)
		remote_request_begin(&a, "PUT", "/v1/kv/", r->name);
	else
		remote_request_begin(&a, "POST", "/v1/values", span_str(""));
	snprintf(ttl, sizeof(ttl), "%lldms", left_ms > 0 ? left_ms : 1);
	if (r->expires_ms != 0)
		remote_request_param(&a, "ttl", ttl);
	if (i->only_lost)
		a.field = (struct http_field){span_str("If-None-Match"), span_str("lost")};
	client_restart_timeout(&i->st);
	status = client_try_request(&i->st, &a, &in, &e);
	if (status != TOOL_OK)
		die_at_record_line(i, line, status, e.msg);
	if (http_in_status(in) / 100 == 2)
		i->done++;
	else if (!i->only_lost || http_in_status(in) != 409)
		chordd_die_unexpected_reply(&i->st, in);
	remote_request_done(&a);
}

/* Stores the status of each queued write in `ret`. */
static void send_import_batch(struct record_import *i, char ret[CHORD_BATCH_MAX])
{
	struct remote_request a = {
	    .writes = true, .has_idempotency_key = true, .body = buf_span(&i->batch)};
	const struct http_in *in;
	struct err e;
	int status;

	remote_request_begin(&a, "POST", "/v1/records", span_str(""));
	client_restart_timeout(&i->st);
	status = client_try_request(&i->st, &a, &in, &e);
	if (status != TOOL_OK)
		die_at_record_line(i, i->queue[0].line, status, e.msg);
	if (http_in_status(in) != 200 || http_in_body(in).len != i->queued)
		chordd_die_unexpected_reply(&i->st, in);
	memcpy(ret, http_in_body(in).p, i->queued);
	remote_request_done(&a);
}

/* A write that fails in the batch is repeated alone, with the usual retries and errors. */
static void flush_import_queue(struct record_import *i)
{
	struct le_reader in = {i->batch.data, i->batch.len, false};
	char status[CHORD_BATCH_MAX] = {0};
	struct chord_request a;
	struct err e;

	if (i->queued > 1)
		send_import_batch(i, status);
	for (size_t k = 0; k < i->queued; k++) {
		if (chord_request_decode(le_read_span(&in, CHORD_VALUE_MAX), &a, &e) < 0)
			tool_fail(&e);
		if (status[k] == CHORD_DONE)
			i->done++;
		else if (status[k] != CHORD_CONFLICT)
			write_imported_record(i, &a.record, i->queue[k].line);
	}
	i->queued = 0;
	buf_clear(&i->batch);
	progress_step(i->done);
}

static void queue_imported_record(struct record_import *i, const struct chord_record *r)
{
	const struct chord_request a = {.type = CHORD_REQ_SET,
	                                .record = *r,
	                                .condition = i->only_lost ? CHORD_IF_LOST : CHORD_ALWAYS};
	size_t start;

	i->offered++;
	/* An invalid record is also sent alone, so that its error stops the import at its line. */
	if (r->value.len > BATCH_BYTES ||
	    (r->kind == CHORD_NAME && !chord_name_is_valid(r->name))) {
		flush_import_queue(i);
		write_imported_record(i, r, i->line);
		return;
	}
	/* The writes of a batch have no order, so a repeated name starts a new batch. */
	for (size_t k = 0; k < i->queued; k++)
		if (chord_id_equal(&i->queue[k].id, &r->id))
			flush_import_queue(i);
	start = i->batch.len;
	le_add32(&i->batch, 0);
	chord_request_encode(&i->batch, &a);
	out_check_memory(&i->batch);
	le_put32(i->batch.data + start, (uint32_t)(i->batch.len - start - 4));
	i->queue[i->queued++] = (struct queued_write){r->id, i->line};
	if (i->queued == CHORD_BATCH_MAX || i->batch.len > BATCH_BYTES)
		flush_import_queue(i);
}

/* Walks the ring, and exits unless it has lost records that can be restored now. */
static void find_lost_arcs(struct record_import *i)
{
	struct ring_walk *w = &i->walk;
	size_t lost = 0;

	ring_walk_all(&i->st, w);
	if (w->problems.len > 0)
		tool_dief(TOOL_TEMPFAIL, "%s", ring_walk_summary(w));
	for (size_t k = 0; k < w->count; k++) {
		if (!ring_walk_node_is_settled(w, k))
			tool_dief(TOOL_TEMPFAIL,
			          "%s is still fetching its records, so the losses are not known "
			          "yet; try again",
			          w->nodes[k].address);
		lost += w->nodes[k].lost_count + w->nodes[k].forgotten_count;
	}
	if (lost == 0)
		tool_dief(TOOL_NO,
		          "nothing was imported, because the ring reports no lost records; after a "
		          "loss, use --lost at most a day after 'chordctl check --forget'");
}

static bool is_in_lost_arc(const struct ring_walk *w, const struct chord_id *id)
{
	for (size_t i = 0; i < w->count; i++) {
		for (size_t k = 0; k < w->nodes[i].lost_count; k++)
			if (chord_arc_contains(&w->nodes[i].lost[k], id))
				return true;
		for (size_t k = 0; k < w->nodes[i].forgotten_count; k++)
			if (chord_arc_contains(&w->nodes[i].forgotten[k], id))
				return true;
	}
	return false;
}

[[noreturn]] static void die_bad_import_line(struct record_import *i, const char *why)
{
	flush_import_queue(i);
	die_at_record_line(i, i->line, TOOL_DATA, why);
}

static void decode_import_string(struct record_import *i, const struct json_value *v,
                                 struct buf *ret)
{
	struct err e;

	buf_clear(ret);
	if (v->type != JSON_STRING || json_unescape(ret, v->p + 1, v->len - 2, &e) < 0)
		die_bad_import_line(i, "the name and the value must be strings");
}

/* Returns the expiry time in milliseconds since 1970, or 0 if the record does not expire. */
static uint64_t parse_import_expiry(struct record_import *i, const struct json_value *expires)
{
	int64_t at_ns;
	struct err e;

	if (expires->type == JSON_NONE)
		return 0;
	if (expires->type != JSON_STRING ||
	    text_get_time(expires->p + 1, expires->len - 2, &at_ns, &e) < 0)
		die_bad_import_line(i, "\"expires\" is not a valid time");
	return at_ns < CLOCK_NS_PER_MS ? 1 : (uint64_t)(at_ns / CLOCK_NS_PER_MS);
}

/* Returns the id of a record without a name.  Exits unless it is the hash of the value. */
static struct chord_id verify_imported_id(struct record_import *i, const struct json_value *id)
{
	const struct chord_id own = chord_id_of_value(buf_span(&i->value));
	struct chord_id declared;

	if (id->type != JSON_STRING ||
	    chord_id_parse((struct span){id->p + 1, id->len - 2}, &declared) < 0)
		die_bad_import_line(i, "the record has neither a name nor a valid id");
	if (!chord_id_equal(&declared, &own))
		die_bad_import_line(i, "the id does not match the hash of the value");
	return own;
}

static void import_ring_record(struct record_import *i, struct span line)
{
	struct json_value name, id, value, coded, expires;
	/* The owner replaces the time of the version. */
	struct chord_record r = {.kind = CHORD_VALUE, .version = {1, remote_random()}};
	struct json_doc d;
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
		r.id = verify_imported_id(i, &id);
	r.value = buf_span(&i->value);
	r.expires_ms = parse_import_expiry(i, &expires);
	if (r.expires_ms != 0 && compute_remaining_ms(&r) < 1)
		return;
	if (name.type != JSON_NONE) {
		decode_import_string(i, &name, &i->name);
		r.kind = CHORD_NAME;
		r.name = buf_span(&i->name);
		r.id = chord_id_of_name(r.name);
	}
	if (!i->only_lost || is_in_lost_arc(&i->walk, &r.id))
		queue_imported_record(i, &r);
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
	/* The next read may block, and records from a pipe must not wait for it. */
	flush_import_queue(i);
}

int chordctl_import(struct opts *o)
{
	struct record_import i = {.path = "stdin"};
	struct buf b = {0};
	int fd = STDIN_FILENO;
	struct err e;
	ssize_t n;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_LOST)
			i.only_lost = true;
		else
			client_option(&i.st, o, id);
	opts_need(o, 0, 1, NULL);
	if (o->operand_count > 0 && strcmp(o->operands[0], "-") != 0) {
		i.path = o->operands[0];
		fd = file_open(&io_os, AT_FDCWD, i.path, O_RDONLY, 0, &e);
		if (fd < 0)
			tool_fail(&e);
	}
	chordd_open(&i.st);
	if (i.only_lost)
		find_lost_arcs(&i);
	progress_begin("import", "records", 0);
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
	progress_clear();
	if (i.only_lost)
		tool_printf("restored %ju record%s\n", (uintmax_t)i.done, i.done == 1 ? "" : "s");
	if (i.only_lost && i.offered > i.done)
		tool_warn(
		    "records in the lost ranges that keep their current value or deletion: %ju",
		    (uintmax_t)(i.offered - i.done));
	ring_walk_done(&i.walk);
	buf_done(&i.batch);
	buf_done(&b);
	buf_done(&i.name);
	buf_done(&i.value);
	client_close(&i.st);
	return TOOL_OK;
}
