/*
 * journald: converts systemd journal entries, as printed by `journalctl -o json`, to events.
 *
 * An entry is an object with a "__CURSOR" of the form "s=...;i=...;b=...;m=...;t=...;x=...".  The
 * parts s and i identify the journal file and the position in it.  They change when the journal is
 * flushed to /var or sent to another machine.  The parts b, m, t and x (boot, monotonic time, wall
 * time and a hash of the fields) belong to the entry itself, and form the event's id.
 *
 * Importing an entry again therefore changes nothing, even if the rest of the line differs:
 * journalctl prints the fields in a different order each time, and newer versions add fields.  The
 * event's stream is named after the systemd unit.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "append.h"
#include "base/json/json_each.h"
#include "base/text.h"

#define CURSOR "__CURSOR"

void journald_parser_done(struct journald_parser *j)
{
	buf_done(&j->cursor);
	buf_done(&j->id);
	buf_done(&j->stream);
	buf_done(&j->attrs);
	buf_done(&j->data);
}

/*
 * Builds the stream name journal-UNIT, replacing characters that are not allowed in names with '_'.
 */
static int build_journald_stream_name(struct journald_parser *j, struct err *e)
{
	static const char *const sources[] = {"_SYSTEMD_UNIT", "SYSLOG_IDENTIFIER"};
	struct buf *b = &j->stream;
	size_t begin;

	buf_clear(b);
	buf_add_str(b, "journal-");
	begin = b->len;
	for (size_t i = 0; i < 2 && b->len == begin; i++)
		json_each_text(&j->doc.value, sources[i], b); /* Binary data is an array. */
	if (b->len == begin)
		buf_add_str(b, "kernel");
	if (buf_ok(b, e) < 0)
		return -1;
	for (size_t i = begin; i < b->len; i++)
		if ((unsigned char)b->data[i] <= ' ' || strchr("/*\x7f", b->data[i]) != NULL)
			b->data[i] = '_';
	while (b->len > FRAME_NAME_MAX || !text_is_utf8(b->data, b->len))
		b->len--; /* Truncate a long name at a character boundary. */
	return 0;
}

/* Converts the entry's timestamp, in microseconds since 1970, to the event's time attribute. */
static int build_journald_time_attribute(struct journald_parser *j, struct err *e)
{
	const struct json_value *v = json_find(&j->doc, "__REALTIME_TIMESTAMP");
	char time[TEXT_TIME_LEN];
	uint64_t us;

	buf_clear(&j->attrs);
	if (v == NULL) {
		buf_add_char(&j->attrs, '-');
		return buf_ok(&j->attrs, e);
	}
	if (json_get_u64(v, &us, e) < 0 || us > INT64_MAX / 1000)
		return err_set(e, EBADMSG, "\"__REALTIME_TIMESTAMP\" must be microseconds");
	text_put_time(time, (int64_t)us * 1000);
	buf_printf(&j->attrs, "{\"time\":\"%.*s\"}", TEXT_TIME_LEN, time);
	return buf_ok(&j->attrs, e);
}

/*
 * Returns the event id, which consists of the b, m, t and x parts of the journal cursor.  If the
 * cursor has an unexpected form, the whole cursor is used.
 */
static struct span build_journald_event_id(struct journald_parser *j)
{
	static const char names[] = "bmtx";
	size_t found = 0;

	buf_clear(&j->id);
	for (struct span rest = buf_span(&j->cursor); rest.len > 0 && names[found] != '\0';) {
		const struct span part = span_cut(&rest, ';');

		if (part.len > 2 && part.p[0] == names[found] && part.p[1] == '=')
			buf_printf(&j->id, "%s%.*s", found++ > 0 ? ";" : "", (int)part.len, part.p);
	}
	return buf_span(found == sizeof(names) - 1 ? &j->id : &j->cursor);
}

static int build_journald_event(struct journald_parser *j, struct event *ret, struct err *e)
{
	static const char type[] = "JournalEntry";

	buf_clear(&j->cursor);
	buf_clear(&j->data);
	json_each_text(&j->doc.value, CURSOR, &j->cursor);
	if (buf_ok(&j->cursor, e) < 0 || build_journald_stream_name(j, e) < 0 ||
	    build_journald_time_attribute(j, e) < 0)
		return -1;
	if (json_compact(&j->data, &j->doc.value) < 0)
		return buf_ok(&j->data, e);
	*ret = (struct event){.stream = buf_span(&j->stream),
	                      .type = {type, sizeof(type) - 1},
	                      .id = build_journald_event_id(j),
	                      .id_given = true,
	                      .id_decides = true,
	                      /* A store may also have the whole cursor as the id. */
	                      .old_id = buf_span(&j->cursor),
	                      .attrs = buf_span(&j->attrs),
	                      .data = buf_span(&j->data)};
	if (buf_ok(&j->id, e) < 0)
		return -1;
	return evlog_check_name("\"" CURSOR "\"", ret->old_id.p, ret->old_id.len, e);
}

int journald_parse_entry(struct journald_parser *j, const char *line, size_t len, struct event *ret,
                         struct err *e)
{

	/* Most imported lines are not journal entries.  This test avoids parsing them twice. */
	if (memmem(line, len, CURSOR, strlen(CURSOR)) == NULL)
		return 0;
	if (json_scan_envelope(line, len, &j->doc, e) < 0)
		return -1;
	if (j->doc.value.type != JSON_OBJECT || json_find(&j->doc, CURSOR) == NULL)
		return 0;
	return build_journald_event(j, ret, e) < 0 ? -1 : 1;
}
