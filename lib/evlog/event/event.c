#include "evlog/event/event.h"

#include <errno.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/json.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "base/time_text.h"
#include "evlog/event/attrs.h"
#include "evlog/event/event_key.h"
#include "evlog/event/id_from.h"

#define ORIGINAL_SUBJECT "originalsubject"

/* ---- Input that is converted instead of refused, because real sources produce it */

/*
 * Returns true for an RFC 3339 date-time, even if its year does not fit into 64 bits of
 * nanoseconds.
 */
static bool is_rfc3339(struct span text, struct err *e)
{
	int64_t ns;

	return text_get_time(text.p, text.len, &ns, e) == 0 || e->code == ERANGE;
}

/*
 * Checks the time of an event.  Returns 0 if it conforms to RFC 3339; 1 if it does after a
 * conversion, with the result in `to`; -1 with EINVAL otherwise, also if it has no time zone.
 */
static int lenient_parse_time(struct span text, char to[TIME_TEXT_MAX], struct err *e)
{
	struct err ignored;

	if (is_rfc3339(text, e))
		return 0;
	return time_text_normalize(to, text.p, text.len) && is_rfc3339(span_str(to), &ignored) ? 1
	                                                                                       : -1;
}

static void escape_bytes(struct buf *out, struct span line)
{
	for (size_t at = 0; at < line.len;) {
		const size_t n = text_utf8_len(line.p + at, line.len - at);

		if (n > 0)
			buf_add(out, line.p + at, n);
		else
			buf_printf(out, "\\x%02x", (unsigned char)line.p[at]);
		at += n > 0 ? n : 1;
	}
}

/*
 * Makes a line of text the event's data.  Bytes that are not UTF-8 are written as \xNN.  If
 * such a line also contains a NUL, it is refused as binary data (EVLOG_BAD_EVENT).
 */
static int lenient_parse_text(struct event_parser *p, struct span line, struct event *ret,
                              struct err *e)
{
	line.len -= line.len > 0 && line.p[line.len - 1] == '\r';
	if (!text_is_utf8(line.p, line.len)) {
		if (memchr(line.p, '\0', line.len) != NULL)
			return err_set(e, EVLOG_BAD_EVENT,
			               "it is not UTF-8 text; --raw stores binary data");
		escape_bytes(&p->scratch, line);
		if (buf_ok(&p->scratch, e) < 0)
			return -1;
		line = buf_span(&p->scratch);
	}
	json_out_string(&p->data, line.p, line.len);
	ret->data = buf_span(&p->data);
	return buf_ok(&p->data, e);
}

/* ---- Parsing */

/* Returns how many bytes of a user-supplied name to show in an error message. */
static int name_print_len(struct span s)
{
	return s.len < 80 ? (int)s.len : 80;
}

int event_add_common_attr(struct event_parser *p, const char *name, const char *value,
                          size_t value_len, struct err *e)
{
	struct span key = {name, strlen(name)};
	enum key kind = classify_event_key(key);
	char time[TIME_TEXT_MAX];
	int converted = 0;

	if (!attrs_is_name(key) || key.len > ATTRS_NAME_USUAL)
		return err_set(
		    e, EINVAL,
		    "'%s' is not a valid attribute name: use 1 to 20 characters from a-z and 0-9",
		    name);
	if (kind != KEY_ATTRIBUTE && kind != KEY_SOURCE && kind != KEY_TIME)
		return err_set(e, EINVAL, "'%s' cannot be set as an attribute", name);
	if (!text_is_utf8(value, value_len))
		return err_set(e, EINVAL, "the value of '%s' is not valid UTF-8", name);
	if (kind == KEY_SOURCE && value_len == 0)
		return err_set(e, EINVAL, "'source' is empty");
	if (kind == KEY_TIME)
		converted = lenient_parse_time((struct span){value, value_len}, time, e);
	if (converted < 0)
		return err_wrap(e, "'time'");
	if (attrs_has(buf_span(&p->common), key))
		return err_set(e, EEXIST, "'%s' is given twice", name);
	if (kind == KEY_SOURCE && span_is((struct span){value, value_len}, p->source))
		return 0;
	buf_clear(&p->scratch);
	json_out_string(&p->scratch, converted ? time : value,
	                converted ? strlen(time) : value_len);
	if (buf_ok(&p->scratch, e) < 0)
		return -1;
	attrs_put(&p->common, key, buf_span(&p->scratch));
	return buf_ok(&p->common, e);
}

/* The state of parsing one input line. */
struct line_parse {
	struct event_parser *p;
	struct event *ev;
	size_t line_len;
	/* Number of members in the line's JSON object, or 0 if the whole line is the data. */
	size_t members;
	bool hard; /* True if the event is a permanent deletion. */
	bool has_subject;
};

static int wrong_json_type_error(struct err *e, struct span key, const char *want)
{
	return err_set(e, EVLOG_BAD_EVENT, "\"%.*s\" must be %s", name_print_len(key), key.p, want);
}

/*
 * Decodes the JSON escapes in p[0..len) into the scratch buffer, and points *ret at the result.
 * All decoded text together is shorter than the line, so reserving the line's length once ensures
 * that the buffer never moves and earlier spans stay valid.
 */
static int unescape_to_scratch(const struct line_parse *t, const char *p, size_t len,
                               struct span *ret, struct err *e)
{
	struct buf *b = &t->p->scratch;
	size_t at;

	if (b->len == 0 && buf_reserve(b, t->line_len) == NULL)
		return err_set(e, ENOMEM, "out of memory");
	at = b->len;
	if (json_unescape(b, p, len, e) < 0)
		return -1;
	*ret = (struct span){b->data + at, b->len - at};
	return 0;
}

/* Sets *ret to the unescaped content of a JSON string.  Fails if the value is not a string. */
static int parse_event_string(const struct line_parse *t, struct span key,
                              const struct json_value *v, struct span *ret, struct err *e)
{
	if (v->type != JSON_STRING)
		return wrong_json_type_error(e, key, "a string");
	if (v->escaped)
		return unescape_to_scratch(t, v->p + 1, v->len - 2, ret, e);
	*ret = (struct span){v->p + 1, v->len - 2};
	return 0;
}

static void add_attribute(struct event_parser *p, struct span key, const struct json_value *v)
{
	if (p->attrs.len == 0)
		buf_add_char(&p->attrs, '{');
	attrs_put(&p->attrs, key, (struct span){v->p, v->len});
}

/*
 * The stream becomes the subject, so a different subject is kept under another name.  In an event
 * that an evlog store has printed, the subject is only the name of its former stream.
 */
static void keep_foreign_subject(struct event_parser *p, struct span stream)
{
	const struct json_value *subject = json_find(&p->doc, "subject");

	if (subject->type == JSON_STRING &&
	    !span_is((struct span){subject->p + 1, subject->len - 2}, stream) &&
	    json_find(&p->doc, "streamversion") == NULL &&
	    json_find(&p->doc, ORIGINAL_SUBJECT) == NULL &&
	    !attrs_has(buf_span(&p->common), span_str(ORIGINAL_SUBJECT)))
		add_attribute(p, span_str(ORIGINAL_SUBJECT), subject);
}

static int parse_extension_attr(const struct line_parse *t, struct span key,
                                const struct json_value *v, struct err *e)
{
	if (!attrs_is_name(key))
		return err_set(e, EVLOG_BAD_EVENT,
		               "\"%.*s\" is not a valid attribute name: use 1 to %d characters "
		               "from a-z and 0-9",
		               name_print_len(key), key.p, ATTRS_NAME_MAX);
	if (v->type != JSON_STRING && v->type != JSON_NUMBER && v->type != JSON_BOOL)
		return wrong_json_type_error(e, key, "a string, a number or a boolean");
	add_attribute(t->p, key, v);
	return 0;
}

static int parse_event_source(const struct line_parse *t, struct span key,
                              const struct json_value *v, struct err *e)
{
	struct span s;

	if (parse_event_string(t, key, v, &s, e) < 0)
		return -1;
	if (s.len == 0)
		return err_set(e, EVLOG_BAD_EVENT, "\"source\" is empty");
	if (!span_is(s, t->p->source))
		add_attribute(t->p, key, v);
	return 0;
}

static int parse_event_time(const struct line_parse *t, struct span key, const struct json_value *v,
                            struct err *e)
{
	/* The converted time, with the quotes of a JSON string. */
	char time[TIME_TEXT_MAX + 2] = "\"";
	struct json_value converted = {.p = time};
	struct span s;
	int r = parse_event_string(t, key, v, &s, e);

	if (r < 0)
		return -1;
	r = lenient_parse_time(s, time + 1, e);
	if (r < 0) {
		e->code = EVLOG_BAD_EVENT;
		return err_wrap(e, "\"time\"");
	}
	converted.len = strlen(time) + 1;
	time[converted.len - 1] = '"';
	add_attribute(t->p, key, r > 0 ? &converted : v);
	return 0;
}

static int parse_event_data(const struct line_parse *t, const struct json_value *v, struct err *e)
{
	if (t->ev->data.len > 0)
		return err_set(e, EVLOG_BAD_EVENT,
		               "an event cannot have both \"data\" and \"data_base64\"");
	if (!v->spaced) {
		t->ev->data = (struct span){v->p, v->len};
		return 0;
	}
	if (json_compact(&t->p->data, v) < 0)
		return buf_ok(&t->p->data, e);
	t->ev->data = buf_span(&t->p->data);
	return 0;
}

/*
 * Parses "data_base64".  The text is decoded once only to check that it is canonical, so that equal
 * bytes always have equal text in the log.
 */
static int parse_event_base64(const struct line_parse *t, struct span key,
                              const struct json_value *v, struct err *e)
{
	struct buf *b = &t->p->data;
	struct span text;
	size_t at;

	if (t->ev->data.len > 0)
		return err_set(e, EVLOG_BAD_EVENT,
		               "an event cannot have both \"data\" and \"data_base64\"");
	if (parse_event_string(t, key, v, &text, e) < 0)
		return -1;
	buf_clear(b);
	buf_add_char(b, '=');
	buf_add(b, text.p, text.len);
	at = b->len;
	if (buf_ok(b, e) < 0)
		return -1;
	if (base64_decode(b, text.p, text.len, e) < 0) {
		if (e->code == EBADMSG)
			e->code = EVLOG_BAD_EVENT;
		return err_wrap(e, "\"data_base64\"");
	}
	b->len = at;
	t->ev->data = buf_span(b);
	return 0;
}

static int parse_event_id(const struct line_parse *t, struct span key, const struct json_value *v,
                          struct err *e)
{
	struct span id;

	if (parse_event_string(t, key, v, &id, e) < 0 ||
	    evlog_check_name("id", id.p, id.len, e) < 0)
		return -1;
	if (t->p->id.len > 0 && !span_is(id, t->p->id))
		return err_set(e, EVLOG_BAD_EVENT, "the event's own id is '%.*s', not '%.*s'",
		               name_print_len(id), id.p, name_print_len(t->p->id), t->p->id.p);
	t->ev->id = id;
	t->ev->id_given = true;
	return 0;
}

static int parse_event_type(const struct line_parse *t, struct span key, const struct json_value *v,
                            struct err *e)
{
	if (parse_event_string(t, key, v, &t->ev->type, e) < 0)
		return -1;
	return evlog_check_name("type", t->ev->type.p, t->ev->type.len, e);
}

static int parse_event_stream(const struct line_parse *t, struct span key,
                              const struct json_value *v, struct err *e)
{
	struct span *s = &t->ev->stream;

	if (parse_event_string(t, key, v, s, e) < 0 || evlog_check_stream(s->p, s->len, e) < 0)
		return -1;
	if (t->p->form == EVENT_BATCH && s->p[0] == '$')
		return err_set(
		    e, EVLOG_BAD_EVENT,
		    "stream '%.*s': names that begin with '$' are reserved for the store",
		    name_print_len(*s), s->p);
	return 0;
}

/*
 * Parses the expected version: "any", "none", "exists", or a version as a string or number ("7" or
 * 7).
 */
static int parse_event_expect(const struct line_parse *t, struct span key,
                              const struct json_value *v, struct err *e)
{
	struct span s = {v->p, v->len};

	if (v->type != JSON_NUMBER && parse_event_string(t, key, v, &s, e) < 0)
		return wrong_json_type_error(e, key, "any, none, exists or a version");
	if (expect_parse(s.p, s.len, &t->ev->expect, e) < 0) {
		e->code = EVLOG_BAD_EVENT;
		return err_wrap(e, "\"expect\"");
	}
	return 0;
}

/* Parses "streamversion", which lets an imported event keep its version. */
static int parse_streamversion(const struct line_parse *t, const struct json_value *v,
                               struct err *e)
{
	uint64_t version;

	if (json_get_u64(v, &version, e) < 0 || version >= UINT32_MAX)
		return err_set(e, EVLOG_BAD_EVENT, "\"streamversion\" must be a version");
	t->ev->expect = (struct expect){.kind = EXPECT_BECOMES, .version = (uint32_t)version};
	return 0;
}

static int parse_streamdeleted(struct line_parse *t, struct span key, const struct json_value *v,
                               struct err *e)
{
	t->ev->kind = FRAME_DELETED;
	t->hard = json_string_is(v, "hard");
	return t->hard || json_string_is(v, "soft")
	           ? 0
	           : wrong_json_type_error(e, key, "\"soft\" or \"hard\"");
}

static int parse_event_member(struct line_parse *t, const struct json_member *m, struct err *e)
{
	struct span key = {m->key, m->key_len};
	enum event_form form = t->p->form;
	enum key kind = classify_event_key(key);

	/*
	 * A null attribute "MUST be treated as the equivalent of unset" (CloudEvents, JSON format
	 * 2.2).
	 */
	if (m->value.type == JSON_NULL && kind != KEY_DATA && kind != KEY_STREAM &&
	    kind != KEY_EXPECT)
		return 0;
	switch (kind) {
	case KEY_TYPE:
		return parse_event_type(t, key, &m->value, e);
	case KEY_DATA:
		return parse_event_data(t, &m->value, e);
	case KEY_DATA_BASE64:
		return parse_event_base64(t, key, &m->value, e);
	case KEY_ID:
		return parse_event_id(t, key, &m->value, e);
	case KEY_SOURCE:
		return parse_event_source(t, key, &m->value, e);
	case KEY_TIME:
		return parse_event_time(t, key, &m->value, e);
	case KEY_SPECVERSION:
		return json_string_is(&m->value, "1.0") ? 0
		                                        : wrong_json_type_error(e, key, "\"1.0\"");
	case KEY_STREAM:
		if (form == EVENT_BATCH)
			return parse_event_stream(t, key, &m->value, e);
		break;
	case KEY_EXPECT:
		if (form == EVENT_BATCH)
			return parse_event_expect(t, key, &m->value, e);
		break;
	case KEY_SUBJECT:
		t->has_subject = true;
		return form == EVENT_IMPORT ? parse_event_stream(t, key, &m->value, e) : 0;
	case KEY_STREAMDELETED:
		return form == EVENT_IMPORT ? parse_streamdeleted(t, key, &m->value, e) : 0;
	case KEY_STREAMVERSION:
		return form == EVENT_IMPORT ? parse_streamversion(t, &m->value, e) : 0;
	case KEY_DROPPED:
		return 0;
	case KEY_ATTRIBUTE:
		return parse_extension_attr(t, key, &m->value, e);
	}
	return err_set(e, EVLOG_BAD_EVENT, "\"%.*s\" is allowed only with --batch",
	               name_print_len(key), key.p);
}

/* Decodes the escapes in the keys of the line's object.  Such keys are rare. */
static int unescape_keys(const struct line_parse *t, struct err *e)
{
	for (size_t i = 0; i < t->members; i++) {
		struct json_member *m = &t->p->doc.member[i];
		struct span key;

		if (!m->key_escaped)
			continue;
		if (unescape_to_scratch(t, m->key, m->key_len, &key, e) < 0)
			return -1;
		m->key = key.p;
		m->key_len = key.len;
	}
	return 0;
}

/*
 * Export prints a source and a time for every event, and import stores both as attributes.  An
 * event that leaves no room for them could never be copied to another store.
 */
static int check_room_for_import(const struct event_parser *p, struct err *e)
{
	const size_t source = sizeof(",\"source\":\"\"") - 1 + p->source.len;
	const size_t time = sizeof(",\"time\":\"\"") - 1 + TEXT_TIME_LEN;
	const struct span list = {p->attrs.data + 1, p->attrs.len - 1};
	size_t size = p->attrs.len + source + time;

	if (size <= FRAME_ATTRS_MAX)
		return 0;
	size -= attrs_has(list, span_str("source")) ? source : 0;
	size -= attrs_has(list, span_str("time")) ? time : 0;
	if (size <= FRAME_ATTRS_MAX)
		return 0;
	return err_set(e, EVLOG_BAD_EVENT,
	               "attributes have %zu bytes with source and time, at most %u are allowed; "
	               "move long values into the data",
	               size, FRAME_ATTRS_MAX);
}

/*
 * Adds the common attributes that the event does not have itself, and closes the attribute object.
 * An event without any attributes gets "-".
 */
static int finish_attributes(const struct line_parse *t, struct err *e)
{
	struct event_parser *p = t->p;
	struct span rest = buf_span(&p->common);
	struct span key;
	struct span value;

	while (attrs_next(&rest, &key, &value)) {
		bool has_own = false;

		for (size_t i = 0; i < t->members && !has_own; i++) {
			const struct json_member *m = &p->doc.member[i];

			has_own = m->value.type != JSON_NULL &&
			          span_is(key, (struct span){m->key, m->key_len});
		}
		if (!has_own)
			add_attribute(p, key, &(struct json_value){.p = value.p, .len = value.len});
	}
	if (p->attrs.len > 0)
		buf_add_char(&p->attrs, '}');
	else
		buf_add_char(&p->attrs, '-');
	t->ev->attrs = buf_span(&p->attrs);
	return buf_ok(&p->attrs, e) < 0 ? -1 : check_room_for_import(p, e);
}

static bool is_blank_event_line(const char *p, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (p[i] != ' ' && p[i] != '\t' && p[i] != '\r' && p[i] != '\n')
			return false;
	return true;
}

static void start_new_event(struct event_parser *p, struct event *ret)
{
	buf_clear(&p->scratch);
	buf_clear(&p->attrs);
	buf_clear(&p->data);
	*ret = (struct event){.stream = p->stream,
	                      .type = p->type,
	                      .id = p->id,
	                      .id_given = p->id.len > 0,
	                      .expect = p->expect};
}

/*
 * Export adds members to those that an event was appended with, so an imported event can have more
 * members than json_scan() records.
 */
static int parse_unrecorded_members(struct line_parse *t, struct err *e)
{
	struct json_each members;
	struct json_member m;

	json_each_begin(&members, &t->p->doc.value);
	for (size_t i = 0; json_each_next(&members, &m); i++)
		if (i >= JSON_MEMBERS_MAX && parse_event_member(t, &m, e) < 0)
			return -1;
	return 0;
}

static int parse_event_object(struct line_parse *t, struct err *e)
{
	const struct json_doc *d = &t->p->doc;

	if (d->value.type != JSON_OBJECT)
		return err_set(e, EVLOG_BAD_EVENT, "an event must be an object: {\"type\":...}");
	if (d->members > JSON_MEMBERS_MAX && t->p->form != EVENT_IMPORT)
		return err_set(e, EVLOG_BAD_EVENT, "%zu attributes, at most %d are allowed",
		               d->members, JSON_MEMBERS_MAX);
	t->members = d->members < JSON_MEMBERS_MAX ? d->members : JSON_MEMBERS_MAX;
	if (unescape_keys(t, e) < 0)
		return -1;
	for (size_t i = 0; i < t->members; i++)
		if (parse_event_member(t, &d->member[i], e) < 0)
			return -1;
	if (d->members > JSON_MEMBERS_MAX && parse_unrecorded_members(t, e) < 0)
		return -1;
	if (t->ev->type.len == 0)
		return err_set(e, EVLOG_BAD_EVENT, "no \"type\"%s",
		               t->p->form == EVENT_OBJECT
		                   ? "; use -t TYPE if each line contains only the data"
		                   : "");
	if (t->ev->stream.len == 0)
		return err_set(e, EVLOG_BAD_EVENT, "no \"%s\"",
		               t->p->form == EVENT_IMPORT ? "subject" : "stream");
	if (t->ev->data.len == 0)
		t->ev->data = (struct span){"-", 1};
	if (t->has_subject && t->p->form != EVENT_IMPORT)
		keep_foreign_subject(t->p, t->ev->stream);
	if (t->ev->kind == FRAME_DELETED)
		event_make_deletion(t->ev, t->hard);
	return 0;
}

/*
 * Takes the id from the event's data, at the path id_from.  Used for events without an id of their
 * own.
 */
static int extract_id_from_data(struct event_parser *p, struct event *ret, struct err *e)
{
	const struct json_value none = {.type = JSON_NONE};
	const struct json_value *data = &p->doc.value;

	if (p->form != EVENT_DATA)
		data = json_find(&p->doc, "data");
	ret->id_given = true;
	return id_from_data(p->id_from, data == NULL ? &none : data, &p->id_text, ret, e);
}

int event_parse(struct event_parser *p, const char *line, size_t len, struct event *ret,
                struct err *e)
{
	struct line_parse t = {.p = p, .ev = ret, .line_len = len};
	int r;

	start_new_event(p, ret);
	if (len > EVENT_LINE_MAX)
		return err_set(e, EVLOG_BAD_EVENT, "more than %u bytes", EVENT_LINE_MAX);
	if (p->form == EVENT_TEXT)
		return lenient_parse_text(p, (struct span){line, len}, ret, e) < 0
		           ? -1
		           : finish_attributes(&t, e);
	if (is_blank_event_line(line, len))
		return err_set(e, EBADMSG, "empty");
	if ((p->form == EVENT_DATA ? json_scan : json_scan_envelope)(line, len, &p->doc, e) < 0)
		return -1;
	r = p->form == EVENT_DATA ? parse_event_data(&t, &p->doc.value, e)
	                          : parse_event_object(&t, e);
	if (r == 0 && p->id_from.len > 0 && ret->id.len == 0)
		r = extract_id_from_data(p, ret, e);
	return r < 0 ? -1 : finish_attributes(&t, e);
}

int event_from_raw_bytes(struct event_parser *p, const void *bytes, size_t len, struct event *ret,
                         struct err *e)
{
	struct line_parse t = {.p = p, .ev = ret};

	start_new_event(p, ret);
	if (len > EVENT_RAW_MAX)
		return err_set(e, EVLOG_BAD_EVENT, "more than %zu bytes", EVENT_RAW_MAX);
	buf_add_char(&p->data, '=');
	base64_encode(&p->data, bytes, len);
	ret->data = buf_span(&p->data);
	return buf_ok(&p->data, e) < 0 ? -1 : finish_attributes(&t, e);
}

void event_parser_done(struct event_parser *p)
{
	buf_done(&p->common);
	buf_done(&p->scratch);
	buf_done(&p->attrs);
	buf_done(&p->data);
	buf_done(&p->id_text);
}
