/* import: writes the JSON lines of an export to a ring. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/hash.h"
#include "base/json/json_each.h"
#include "base/json/json_lines.h"
#include "base/le_buf.h"
#include "base/text.h"
#include "base/text_file.h"
#include "chordctl.h"
#include "chordd/replica/request.h"
#include "os/file.h"
#include "os/wait.h"
#include "tool/progress.h"

/* Maximum length of an input line, which holds an escaped value and its name. */
#define LINE_MAX_BYTES ((size_t)4 * CHORD_VALUE_MAX)
#define READ_SIZE      65536
/* A larger record is sent alone, so that a batch stays below the size limit of a request. */
#define BATCH_BYTES    (CHORD_VALUE_MAX / 4)

const struct opt import_options[] = {
    {OPT_LOST, "lost", NULL, NULL, "restore only the records that the ring has lost"},
    {0},
};

struct broken_value {
	struct chord_id id;
	char etag[CHORD_VERSION_TEXT + 3];
	struct chord_version upload;
};

struct record_import {
	struct daemon_client st;
	const char *path;
	int fd;
	struct buf input;
	size_t taken; /* The length of the finished records in `input`. */
	bool has_ended;
	size_t line, more_lines; /* The first line of the current record, and its further lines. */
	uint64_t done, offered, incomplete;
	int found; /* The latest result of read_import_record(). */
	struct err input_error;
	/* The current record, which borrows from `name` and `value`. */
	struct chord_record record;
	struct buf name, value;
	bool is_part; /* The record is a part of a large value. */
	struct span upload;
	uint64_t part, size; /* The number of that part, and the size of the whole value. */
	bool only_lost;
	bool is_batch_refused; /* A token with prefixes may only write single records. */
	bool may_recover;      /* The loss has not been accepted, so the failed nodes may return. */
	struct ring_walk walk; /* With --lost, the nodes and their lost arcs. */
	struct buf broken;     /* With --lost, an array of struct broken_value. */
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
	tool_dief(status, "%s: line %zu: %s; %ju earlier %s imported", i->path, line, why,
	          (uintmax_t)i->done, i->done == 1 ? "record was" : "records were");
}

/* Returns the milliseconds until a record expires, or a number below 1 if it has expired. */
static long long compute_remaining_ms(uint64_t expires_ms)
{
	return (long long)expires_ms - clock_wall_ns() / CLOCK_NS_PER_MS;
}

/* Sends a write, frees the request, and returns an exit status. */
static int send_import_request(struct record_import *i, struct remote_request *a,
                               const struct http_in **ret, struct err *e)
{
	int status;

	a->writes = a->has_idempotency_key = true;
	client_restart_timeout(&i->st);
	status = client_try_request(&i->st, a, ret, e);
	remote_request_done(a);
	return status;
}

static void write_imported_record(struct record_import *i, const struct chord_record *r,
                                  size_t line)
{
	struct remote_request a = {.body = r->value};
	const long long left_ms = compute_remaining_ms(r->expires_ms);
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
	status = send_import_request(i, &a, &in, &e);
	if (status != TOOL_OK)
		die_at_record_line(i, line, status, e.msg);
	if (http_in_status(in) / 100 == 2)
		i->done++;
	else if (!i->only_lost || http_in_status(in) != 409)
		chordd_die_unexpected_reply(&i->st, in);
}

/* Stores the status of each queued write in `ret`. */
static void send_import_batch(struct record_import *i, char ret[CHORD_BATCH_MAX])
{
	struct remote_request a = {.body = buf_span(&i->batch)};
	const struct http_in *in;
	struct err e;
	int status;

	remote_request_begin(&a, "POST", "/v1/records", span_str(""));
	status = send_import_request(i, &a, &in, &e);
	i->is_batch_refused = status == TOOL_NOPERM;
	if (i->is_batch_refused)
		return;
	if (status != TOOL_OK)
		die_at_record_line(i, i->queue[0].line, status, e.msg);
	if (http_in_status(in) != 200 || http_in_body(in).len != i->queued)
		chordd_die_unexpected_reply(&i->st, in);
	memcpy(ret, http_in_body(in).p, i->queued);
}

/* A write that fails in the batch is repeated alone, with the usual retries and errors. */
static void flush_import_queue(struct record_import *i)
{
	struct le_reader in = {i->batch.data, i->batch.len, false};
	char status[CHORD_BATCH_MAX] = {0};
	struct chord_request a;
	struct err e;

	if (i->queued > 1 && !i->is_batch_refused)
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

static void add_broken_value(void *list, struct span name, const struct http_in *head)
{
	const struct span etag = http_in_header(head, "ETag");
	struct broken_value b = {.id = chord_id_of_name(name)};

	snprintf(b.etag, sizeof(b.etag), "%.*s", (int)etag.len, etag.p);
	(void)chord_version_parse(http_in_header(head, "X-Chordd-Upload"), &b.upload);
	buf_add(list, &b, sizeof(b));
	out_check_memory(list);
}

/* Walks the ring, and exits unless it has lost records that can be restored now. */
static void find_lost_arcs(struct record_import *i)
{
	struct ring_walk *w = &i->walk;
	size_t lost = 0;
	struct err e;
	int status;

	ring_walk_all(&i->st, w);
	if (w->finding_count > 0)
		tool_dief(TOOL_TEMPFAIL, "%s", ring_walk_summary(w));
	for (size_t k = 0; k < w->count; k++) {
		const struct walked_node *p = &w->nodes[k];

		/* The node may have settled an arc other than the arc that the walk gives it. */
		if (!p->settled ||
		    (p->has_pred && !chord_id_equal(&p->pred.id, ring_walk_arc_start(w, k))))
			tool_dief(TOOL_TEMPFAIL,
			          "%s is still fetching its records, so the losses are not known "
			          "yet; try again",
			          p->address);
		lost += p->lost_count + p->forgotten_count;
		i->may_recover |= p->lost_count > 0;
	}
	status = find_broken_values(&i->st, w, add_broken_value, &i->broken, &e);
	if (status != TOOL_OK)
		tool_die(status, &e);
	if (lost == 0 && i->broken.len == 0)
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

static int decode_import_string(const struct json_value *v, struct buf *ret, struct err *e)
{
	buf_clear(ret);
	if (v->type != JSON_STRING || json_unescape(ret, v->p + 1, v->len - 2, e) < 0)
		return err_set(e, EINVAL, "the name and the value must be strings");
	return 0;
}

static int parse_import_expiry(const struct json_value *expires, struct chord_record *r,
                               struct err *e)
{
	int64_t at_ns;

	if (expires->type == JSON_NONE)
		return 0;
	if (expires->type != JSON_STRING ||
	    text_get_time(expires->p + 1, expires->len - 2, &at_ns, e) < 0)
		return err_set(e, EINVAL, "\"expires\" is not a valid time");
	r->expires_ms = at_ns < CLOCK_NS_PER_MS ? 1 : (uint64_t)(at_ns / CLOCK_NS_PER_MS);
	return 0;
}

/* Sets the id of a record without a name, which must be the hash of its value. */
static int verify_imported_id(struct span id, struct chord_record *r, struct err *e)
{
	struct chord_id declared;

	r->id = chord_id_of_value(r->value);
	if (chord_id_parse(id, &declared) < 0)
		return err_set(e, EINVAL, "the record has neither a name nor a valid id");
	if (!chord_id_equal(&declared, &r->id))
		return err_set(e, EINVAL, "the id does not match the hash of the value");
	return 0;
}

static int parse_import_record(struct record_import *i, struct span line, struct err *e)
{
	struct chord_record *r = &i->record;
	struct json_value name, value, coded, expires;
	struct json_doc d;

	if (json_scan(line.p, line.len, &d, e) < 0) {
		json_lines_explain(e, line, i->line);
		return -1;
	}
	name = json_each_find(&d.value, "name");
	value = json_each_find(&d.value, "value");
	expires = json_each_find(&d.value, "expires");
	i->upload = get_raw_json_string(&d.value, "upload");
	i->part = json_each_u64(&d.value, "part", UINT64_MAX);
	i->is_part = i->part != UINT64_MAX && name.type != JSON_NONE;
	i->size = i->is_part ? json_each_u64(&d.value, "size", 0) : 0;
	coded = json_each_find(&d.value, i->is_part ? "part_base64" : "value_base64");
	buf_clear(&i->value);
	if ((coded.type == JSON_STRING ? base64_decode(&i->value, coded.p + 1, coded.len - 2, e)
	                               : decode_import_string(&value, &i->value, e)) < 0)
		return -1;
	if (i->is_part &&
	    json_each_u64(&d.value, "crc32c", UINT64_MAX) != crc32c(0, i->value.data, i->value.len))
		return err_set(e, EINVAL, "the part does not match its \"crc32c\"");
	/* The owner replaces the time of the version. */
	*r = (struct chord_record){
	    .kind = CHORD_VALUE, .version = {1, remote_random()}, .value = buf_span(&i->value)};
	if (parse_import_expiry(&expires, r, e) < 0)
		return -1;
	if (name.type == JSON_NONE)
		return verify_imported_id(get_raw_json_string(&d.value, "id"), r, e);
	if (decode_import_string(&name, &i->name, e) < 0)
		return -1;
	r->kind = CHORD_NAME;
	r->name = buf_span(&i->name);
	r->id = chord_id_of_name(r->name);
	return 0;
}

static int read_more_input(struct record_import *i, struct err *e)
{
	ssize_t n;

	/* The read may block, and records from a pipe must not wait for it. */
	if (i->queued > 0)
		flush_import_queue(i);
	buf_consume(&i->input, i->taken);
	i->taken = 0;
	if (i->input.len > LINE_MAX_BYTES) {
		i->line++;
		return err_set(e, EINVAL, "the line is too long");
	}
	buf_reserve(&i->input, READ_SIZE);
	out_check_memory(&i->input);
	n = wait_read(i->fd, i->input.data + i->input.len, READ_SIZE);
	if (n < 0)
		return err_set(e, EIO, "cannot read: %s", strerror(errno));
	i->input.len += (size_t)n;
	i->has_ended = n == 0;
	return 0;
}

/* Sets i->record to the next record of the input.  Returns 1, 0 at the end, or -1. */
static int read_import_record(struct record_import *i, struct err *e)
{
	struct json_lines state = {0};

	i->line += i->more_lines;
	i->more_lines = 0;
	while (!i->has_ended || i->taken < i->input.len) {
		struct span text = {span_offset(i->input.data, i->taken), i->input.len - i->taken};
		const char *lf = text.len > 0 ? json_lines_end(&state, text) : NULL;
		struct span line;

		if (lf == NULL && !i->has_ended) {
			if (read_more_input(i, e) < 0)
				return -1;
			continue;
		}
		text.len = lf != NULL ? (size_t)(lf + 1 - text.p) : text.len;
		i->taken += text.len;
		i->more_lines = state.more;
		state = (struct json_lines){0};
		if (i->more_lines > 0)
			line = ++i->line == 1 ? text_file_skip_bom(text) : text;
		else if (!text_file_next_line(&text, &line, &i->line))
			continue;
		return parse_import_record(i, line, e) < 0 ? -1 : 1;
	}
	return 0;
}

static void advance_import(struct record_import *i)
{
	i->found = read_import_record(i, &i->input_error);
}

/* ---- Large values */

struct part_reader {
	struct record_import *import;
	struct chord_id id;
	uint64_t left; /* The number of bytes that the value still needs. */
};

static bool is_part_of(const struct record_import *i, const struct chord_id *id)
{
	return i->found > 0 && i->is_part && chord_id_equal(&i->record.id, id);
}

static ssize_t read_parts(void *ctx, char *to, size_t max, struct err *e)
{
	struct part_reader *p = ctx;
	struct record_import *i = p->import;
	const uint64_t next = i->part + 1;
	struct span data;

	if (i->record.value.len == 0 && p->left > 0) {
		advance_import(i);
		if (!is_part_of(i, &p->id) || i->part != next || i->record.value.len == 0)
			return err_set(e, EBADMSG, "part %ju is missing", (uintmax_t)next);
	}
	if (i->record.value.len > p->left)
		return err_set(e, EBADMSG, "the parts are larger than \"size\"");
	data = span_take(&i->record.value, MIN(i->record.value.len, max));
	if (data.len > 0)
		memcpy(to, data.p, data.len);
	p->left -= data.len;
	return (ssize_t)data.len;
}

static const struct broken_value *find_broken(const struct record_import *i,
                                              const struct chord_id *id)
{
	const struct broken_value *all = (const void *)i->broken.data;

	for (size_t k = 0; k < i->broken.len / sizeof(*all); k++)
		if (chord_id_equal(&all[k].id, id))
			return &all[k];
	return NULL;
}

/* Another version must not replace a value whose pieces may return with the failed nodes. */
static bool may_replace_broken(const struct record_import *i, const struct broken_value *b)
{
	struct chord_version upload = {0};

	(void)chord_version_parse(i->upload, &upload);
	if (!i->may_recover || chord_version_compare(&upload, &b->upload) == 0)
		return true;
	if (i->part == 0)
		tool_warn(
		    "'%.*s' lacks a piece, but the export has another version; to restore that "
		    "version, import again after 'chordctl check --forget'",
		    (int)i->record.name.len, i->record.name.p);
	return false;
}

/* For a part, the result applies to the whole value. */
static bool is_record_wanted(const struct record_import *i)
{
	const struct chord_record *r = &i->record;
	const struct broken_value *b = i->is_part ? find_broken(i, &r->id) : NULL;

	if (r->expires_ms != 0 && compute_remaining_ms(r->expires_ms) < 1)
		return false;
	return b != NULL ? may_replace_broken(i, b)
	                 : !i->only_lost || is_in_lost_arc(&i->walk, &r->id);
}

static struct http_field make_import_condition(const struct record_import *i,
                                               const struct chord_id *id)
{
	const struct broken_value *b = find_broken(i, id);

	if (b != NULL)
		return (struct http_field){span_str("If-Match"), span_str(b->etag)};
	return (struct http_field){span_str(i->only_lost ? "If-None-Match" : ""), span_str("lost")};
}

/* Stores the value that begins with the current record, and reads on to the record after it. */
static void import_large_value(struct record_import *i)
{
	struct part_reader parts = {.import = i, .id = i->record.id, .left = i->size};
	const size_t line = i->line;
	struct buf name = i->name;
	const struct chord_put put = {.name = buf_span(&name),
	                              .expires_ms = i->record.expires_ms,
	                              .condition = make_import_condition(i, &parts.id),
	                              .read = read_parts,
	                              .ctx = &parts};
	struct err e = {.code = EBADMSG, .msg = "part 0 is missing"};
	int n = -1;

	i->name = (struct buf){0};
	i->offered++;
	flush_import_queue(i);
	if (i->part == 0)
		n = put_large_value(&i->st, &put, &e);
	if (n < 0 && e.code == EBADMSG) {
		tool_warn("%s: line %zu: '%.*s' was not imported: %s", i->path, line, (int)name.len,
		          name.data, e.msg);
		i->incomplete++;
	} else if (n < 0 && (put.expires_ms == 0 || compute_remaining_ms(put.expires_ms) > 0)) {
		die_at_record_line(i, line, client_exit_status(&e), e.msg);
	}
	i->done += n > 0;
	progress_step(i->done);
	buf_done(&name);
	/* A part 0 in a later line begins another copy of the value. */
	while (is_part_of(i, &parts.id) && (i->part > 0 || i->line == line))
		advance_import(i);
}

/* ---- The whole input */

static void import_all_records(struct record_import *i)
{
	for (advance_import(i); i->found > 0;) {
		const bool is_wanted = is_record_wanted(i);

		if (is_wanted && i->is_part) {
			import_large_value(i);
			continue;
		}
		if (is_wanted)
			queue_imported_record(i, &i->record);
		advance_import(i);
	}
	flush_import_queue(i);
	if (i->found < 0)
		die_at_record_line(i, i->line, i->input_error.code == EIO ? TOOL_IOERR : TOOL_DATA,
		                   i->input_error.msg);
}

int chordctl_import(struct opts *o)
{
	struct record_import i = {.path = "stdin", .fd = STDIN_FILENO};
	struct err e;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_LOST)
			i.only_lost = true;
		else
			client_option(&i.st, o, id);
	opts_need(o, 0, 1, NULL);
	if (o->operand_count > 0 && strcmp(o->operands[0], "-") != 0) {
		i.path = o->operands[0];
		i.fd = file_open(&io_os, AT_FDCWD, i.path, O_RDONLY, 0, &e);
		if (i.fd < 0)
			tool_fail(&e);
	}
	chordd_open(&i.st);
	if (i.only_lost)
		find_lost_arcs(&i);
	progress_begin("import", "records", 0);
	import_all_records(&i);
	progress_clear();
	if (i.only_lost)
		tool_printf("restored %ju record%s\n", (uintmax_t)i.done, i.done == 1 ? "" : "s");
	if (i.only_lost && i.offered > i.done + i.incomplete)
		tool_warn(
		    "records in the lost ranges that keep their current value or deletion: %ju",
		    (uintmax_t)(i.offered - i.done - i.incomplete));
	ring_walk_done(&i.walk);
	buf_done(&i.batch);
	buf_done(&i.broken);
	buf_done(&i.input);
	buf_done(&i.name);
	buf_done(&i.value);
	client_close(&i.st);
	return i.incomplete > 0 ? TOOL_DATA : TOOL_OK;
}
