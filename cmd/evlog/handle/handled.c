#include "handled.h"

#include "base/hash.h"
#include "base/json/json_out.h"
#include "evlog/read/read.h"
#include "tool/exit_status.h"
#include "tool/out.h"
#include "tool/tool.h"

static const struct span type = {"evlog.handled", 13};

void handled_init(struct handled *h, struct span stream, struct span id, struct span command)
{
	unsigned char sum[HASH_BLAKE2B_LEN];

	*h = (struct handled){.id = id};
	hash_blake2b_256(command.p, command.len, sum);
	id_put_hex(h->command, sum);
	buf_add_str(&h->stream, HANDLED_PREFIX);
	buf_add(&h->stream, stream.p, stream.len);
	out_check_memory(&h->stream);
	h->parser = (struct event_parser){
	    .form = EVENT_DATA,
	    .stream = {h->stream.data, h->stream.len},
	    .type = type,
	    .id = id,
	};
}

void handled_done(struct handled *h)
{
	buf_done(&h->stream);
	event_parser_done(&h->parser);
}

static bool get_bounded_u64_member(const struct json_doc *doc, const char *key, uint64_t max,
                                   uint64_t *ret)
{
	const struct json_value *v = json_find(doc, key);
	struct err ignored;

	return v != NULL && json_get_u64(v, ret, &ignored) == 0 && *ret <= max;
}

static bool parse_handled_record(const struct frame *f, struct command_outcome *ret)
{
	const struct json_value *v;
	struct json_doc doc;
	struct err ignored;
	uint64_t version;
	uint64_t count;
	uint64_t seq;

	if (!span_is(f->type, type) || json_scan(f->data.p, f->data.len, &doc, &ignored) < 0 ||
	    !get_bounded_u64_member(&doc, "count", COMMIT_EVENTS_MAX, &count))
		return false;
	*ret = (struct command_outcome){.known = (uint32_t)count, .duplicate = true};
	v = json_find(&doc, "version");
	if (v != NULL && count == 0 && json_string_is(v, "none"))
		return true;
	seq = f->seq - 1;
	if (!get_bounded_u64_member(&doc, "version", UINT32_MAX - 1, &version) ||
	    count > version + 1 ||
	    (count == 0 && !get_bounded_u64_member(&doc, "sequence", FRAME_SEQ_MAX, &seq)))
		return false;
	ret->exists = true;
	ret->last = (uint32_t)version;
	ret->first = (uint32_t)(version + 1 - count);
	ret->seq = seq;
	return true;
}

/*
 * Corrects an outcome by reading the command's last event.  That event directly precedes the
 * handled record, unless the events were imported or it has been removed; then its sequence is
 * looked up by version.  The event's own version is authoritative, because the record was built
 * before the commit, when the next version of a stream that is being deleted was not yet certain.
 */
static void correct_outcome_from_event(const struct handled *h, struct evlog *s,
                                       struct command_outcome *o)
{
	struct span name = {h->stream.data + HANDLED_PREFIX_LEN,
	                    h->stream.len - HANDLED_PREFIX_LEN};
	struct frame f;
	struct err ignored;

	if (o->known == 0)
		return;
	if (evlog_get(s, o->seq, &f, &ignored) > 0 && span_is(f.stream, name)) {
		o->first += f.version - o->last;
		o->last = f.version;
	} else if (evlog_get_version(s, name, o->last, evlog_durable(s), &f, &ignored) > 0) {
		o->seq = f.seq;
	}
}

static void require_same_command(const struct handled *h, const struct frame *f)
{
	const struct json_value *v;
	struct json_doc doc;
	struct err e;

	if (json_scan(f->data.p, f->data.len, &doc, &e) < 0 ||
	    (v = json_find(&doc, "command")) == NULL || json_string_is(v, h->command))
		return;
	err_set(
	    &e, EVLOG_ID_REUSED,
	    "the id '%.*s' was already used for another command; nothing was written; give this "
	    "command a new id",
	    (int)h->id.len, h->id.p);
	tool_fail(&e);
}

bool handled_find(struct handled *h, struct evlog *s, struct command_outcome *ret)
{
	struct frame f;
	struct err e;
	int r = evlog_find_by_id(s, h->parser.stream, h->id, evlog_durable(s), &f, &e);

	if (r < 0)
		tool_fail(&e);
	if (r == 0)
		return false;
	if (!parse_handled_record(&f, ret))
		tool_dief(
		    TOOL_DATA,
		    "event '%.*s' of stream '%.*s' is not a valid record of a handled command",
		    (int)h->id.len, h->id.p, (int)h->stream.len, h->stream.data);
	require_same_command(h, &f);
	correct_outcome_from_event(h, s, ret);
	return true;
}

static void put_last_version(struct buf *b, const char *key, const struct command_outcome *o)
{
	if (o->exists)
		json_add_u64_string(b, key, o->last);
	else
		json_add_str(b, key, "none");
}

int handled_add(struct handled *h, struct evlog *s, struct commit *c,
                const struct command_outcome *o, struct err *e)
{
	struct buf data = {0};
	struct event ev;
	int r;

	buf_add_char(&data, '{');
	put_last_version(&data, "version", o);
	json_add_u64(&data, "count", o->count);
	if (o->exists && o->count == 0) {
		json_out_key(&data, "sequence");
		json_out_seq(&data, o->seq);
	}
	json_add_str(&data, "command", h->command);
	buf_add_char(&data, '}');
	r = buf_ok(&data, e);
	if (r == 0)
		r = event_parse(&h->parser, data.data, data.len, &ev, e);
	if (r == 0)
		r = commit_add(c, s, &ev, e);
	buf_done(&data);
	return r;
}

void command_outcome_put_receipt(struct buf *b, struct span stream, const struct command_outcome *o)
{
	buf_add_char(b, '{');
	json_add_span(b, "stream", stream);
	if (o->count + o->known > 0)
		json_add_u64_string(b, "first", o->first);
	put_last_version(b, "last", o);
	json_out_key(b, "sequence");
	json_out_seq(b, o->exists ? o->seq : 0);
	json_add_u64(b, "count", o->count);
	if (o->known > 0)
		json_add_u64(b, "known", o->known);
	json_add_bool(b, "duplicate", o->duplicate);
	buf_add_str(b, ",\"durable\":true}\n");
}
