/* export: prints the names and values of a ring as JSON lines. */
#include <string.h>

#include "base/base64.h"
#include "base/hash.h"
#include "base/text.h"
#include "chordctl.h"

/* A multiple of 3, so that the parts of a value also decode as one base64 text. */
#define PART_LEN (768u << 10)

const struct opt export_options[] = {
    {OPT_PARTIAL, "partial", NULL, NULL, "accept missing and outdated records"},
    {0},
};

struct record_export {
	struct daemon_client st;
	bool accepts_partial;
	/* The large value that is being printed. */
	struct span members; /* The start of each of its lines. */
	uint64_t part;
	struct buf data, text;
};

static void print_part(struct record_export *x)
{
	buf_clear(&x->text);
	buf_add(&x->text, x->members.p, x->members.len);
	buf_printf(&x->text, ",\"part\":%ju,\"crc32c\":%ju,\"part_base64\":\"",
	           (uintmax_t)x->part++, (uintmax_t)crc32c(0, x->data.data, x->data.len));
	base64_encode(&x->text, x->data.data, x->data.len);
	buf_add_str(&x->text, "\"}\n");
	out_check_memory(&x->text);
	tool_write(x->text.data, x->text.len);
	buf_clear(&x->data);
}

static int collect_part(void *ctx, struct span data, struct err *e)
{
	struct record_export *x = ctx;

	while (data.len > 0) {
		const size_t room = PART_LEN - x->data.len;
		const struct span taken = span_take(&data, data.len < room ? data.len : room);

		buf_add(&x->data, taken.p, taken.len);
		if (buf_ok(&x->data, e) < 0)
			return -1;
		if (x->data.len == PART_LEN)
			print_part(x);
	}
	return 0;
}

static bool has_record_expired(const struct json_value *record)
{
	const struct span expires = get_raw_json_string(record, "expires");
	struct err ignored;
	int64_t at_ns;

	return text_get_time(expires.p, expires.len, &at_ns, &ignored) == 0 &&
	       at_ns <= clock_wall_ns();
}

/* An import skips the parts that were printed of a value that has expired meanwhile. */
static void export_large_value(struct record_export *x, struct span line)
{
	const struct chord_client client = chordd_transfer_client(&x->st);
	struct buf name = {0};
	struct chord_head head;
	struct json_doc d;
	struct err e;

	if (json_scan(line.p, line.len, &d, &e) < 0 || !json_each_text(&d.value, "name", &name) ||
	    chord_version_parse(get_raw_json_string(&d.value, "upload"), &head.upload) < 0)
		tool_dief(TOOL_CONFIG, "a node returned an invalid record");
	head.size = json_each_u64(&d.value, "size", 0);
	x->members = (struct span){line.p, line.len - strlen("}")};
	x->part = 0;
	buf_clear(&x->data);
	if (chord_client_read(&client, buf_span(&name), &head, collect_part, x, &e) == 0) {
		if (x->data.len > 0 || x->part == 0)
			print_part(x);
	} else if (!has_record_expired(&d.value)) {
		if (!x->accepts_partial)
			tool_dief(
			    e.code == CHORD_CLIENT_INCOMPLETE ? TOOL_TEMPFAIL
							      : client_exit_status(&e),
			    "cannot export '%.*s': %s; --partial prints the available records",
			    (int)name.len, name.data, e.msg);
		tool_warn("'%.*s' is incomplete: %s", (int)name.len, name.data, e.msg);
	}
	buf_done(&name);
}

/* Only the last line of a page can be a head, and a string has no unescaped quotes. */
static void write_export_page(void *arg, struct span lines)
{
	for (struct span line; span_next_line(&lines, &line);)
		if (lines.len == 0 && span_contains(line, ",\"upload\":\"")) {
			export_large_value(arg, line);
		} else {
			tool_write(line.p, line.len);
			tool_write("\n", 1);
		}
}

int chordctl_export(struct opts *o)
{
	struct record_export x = {0};
	struct arc_reader reader = {.on_page = write_export_page, .arg = &x};
	struct ring_walk w = {0};
	struct err e;
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_PARTIAL)
			reader.accepts_partial = x.accepts_partial = true;
		else
			client_option(&x.st, o, id);
	opts_need(o, 0, 1, NULL);
	reader.prefix = o->operand_count > 0 ? o->operands[0] : "";
	reader.path = *reader.prefix != '\0' ? "/v1/export" : "/v1/records";
	chordd_open_for_walk(&x.st);
	ring_walk_all(&x.st, &w);
	status = ring_walk_read_arcs(&x.st, &w, &reader, &e);
	if (status != TOOL_OK)
		tool_dief(status, "cannot export all records: %s%s", e.msg,
		          status == TOOL_TEMPFAIL && !reader.accepts_partial
		              ? "; --partial prints the available records"
		              : "");
	ring_walk_done(&w);
	buf_done(&x.data);
	buf_done(&x.text);
	client_close(&x.st);
	return TOOL_OK;
}
