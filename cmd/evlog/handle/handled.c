#include "handled.h"
#include "evlog.h"

#include "base/hash.h"
#include "base/json/json_each.h"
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

static bool parse_handled_record(const struct frame *f, const struct json_value *data,
                                 struct command_outcome *ret)
{
	const struct json_value last = json_each_find(data, "version");
	const uint64_t version = json_each_u64(data, "version", UINT64_MAX);
	const uint64_t count = json_each_u64(data, "count", UINT64_MAX);
	const uint64_t seq = count == 0 ? json_each_u64(data, "sequence", UINT64_MAX) : f->seq - 1;

	*ret = (struct command_outcome){.known = (uint32_t)count, .duplicate = true};
	if (count == 0 && json_string_is(&last, "none"))
		return true;
	ret->exists = true;
	ret->last = (uint32_t)version;
	ret->first = (uint32_t)(version + 1 - count);
	ret->seq = seq;
	return count <= COMMIT_EVENTS_MAX && version < UINT32_MAX && count <= version + 1 &&
	       seq <= FRAME_SEQ_MAX;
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

bool handled_find(struct handled *h, struct evlog *s, struct command_outcome *ret)
{
	const struct json_value *command;
	struct json_doc doc;
	struct frame f;
	struct err e;
	int r = evlog_find_by_id(s, h->parser.stream, h->id, evlog_durable(s), &f, &e);

	if (r < 0)
		tool_fail(&e);
	if (r == 0)
		return false;
	if (!span_is(f.type, type) || json_scan(f.data.p, f.data.len, &doc, &e) < 0 ||
	    !parse_handled_record(&f, &doc.value, ret))
		tool_dief(
		    TOOL_DATA,
		    "event '%.*s' of stream '%.*s' is not a valid record of a handled command",
		    (int)h->id.len, h->id.p, (int)h->stream.len, h->stream.data);
	command = json_find(&doc, "command");
	if (command != NULL && !json_string_is(command, h->command))
		tool_dief(
		    STATUS_ID_REUSED,
		    "the id '%.*s' was already used for another command; nothing was written; "
		    "give this command a new id",
		    (int)h->id.len, h->id.p);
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
