/* event_print: formats a frame as CloudEvents JSON, TSV or raw data. */
#include <string.h>

#include "base/base64.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "evlog/event/attrs.h"
#include "evlog/event/event.h"

#define SECOND_LEN 20 /* Length of a timestamp up to its fraction, as in "2026-11-23T10:00:00." */

/*
 * Upper bound on the bytes that event_put_json() writes besides the event's names, attributes and
 * data.
 */
#define FIXED_MAX 512

/* Copies a string literal to p, and returns the end of the copy. */
#define PUT(p, literal) emit_bytes(p, literal, sizeof(literal) - 1)

/* The attributes that have a fixed position in the output. */
enum fixed_attr {
	AT_SOURCE,
	AT_TIME,
	AT_RECORDED,
	AT_CORRELATION,
	AT_CAUSATION,
	AT_TRACE,
	FIXED_ATTR_COUNT
};

static const char *const fixed_attr_names[FIXED_ATTR_COUNT] = {
    "source", "time", EVENT_RECORDED, "correlationid", "causationid", "traceparent"};

static inline char *emit_bytes(char *to, const char *p, size_t n)
{
	memcpy(to, p, n);
	return to + n;
}

/*
 * Writes a name as a JSON string at `to`, which points into `out`, and returns the end.  The caller
 * has reserved room for the longest escaped form, so the buffer does not move.
 */
static char *emit_json_name(struct buf *out, char *to, struct span s)
{
	out->len = (size_t)(to - out->data);
	json_out_string(out, s.p, s.len);
	return out->data + out->len;
}

/* Writes v as n decimal digits, two at a time.  n must be even. */
static inline char *emit_digits(char *to, uint32_t v, int n)
{
	static const char pairs[] = "00010203040506070809101112131415161718192021222324"
				    "25262728293031323334353637383940414243444546474849"
				    "50515253545556575859606162636465666768697071727374"
				    "75767778798081828384858687888990919293949596979899";

	for (int i = n - 2; i >= 0; i -= 2) {
		memcpy(to + i, pairs + (size_t)(v % 100) * 2, 2);
		v /= 100;
	}
	return to + n;
}

static char *emit_padded_sequence(char *to, uint64_t seq)
{
	static_assert(FRAME_SEQ_MAX < 10000000000000000, "a sequence has at most 16 digits");

	to = PUT(to, "0000");
	to =
	    seq < 100000000 ? PUT(to, "00000000") : emit_digits(to, (uint32_t)(seq / 100000000), 8);
	return emit_digits(to, (uint32_t)(seq % 100000000), 8);
}

/*
 * Writes a timestamp in quotes.  The part before the fraction is cached, because consecutive events
 * often share it.
 */
static char *emit_timestamp(char *to, struct event_writer *w, uint64_t ns)
{
	uint64_t second = ns / TEXT_NS_PER_S;

	if (second != w->second || w->date[0] == '\0') {
		char time[TEXT_TIME_LEN];

		text_put_time(time, (int64_t)ns);
		memcpy(w->date, time, SECOND_LEN);
		w->second = second;
	}
	*to++ = '"';
	to = emit_bytes(to, w->date, SECOND_LEN);
	to = emit_digits(to, (uint32_t)(ns % TEXT_NS_PER_S / 1000), 6);
	return PUT(to, "Z\"");
}

/*
 * Sets *ret to the text between the braces of the frame's attributes.  Returns false if the frame
 * has no attributes.
 */
static bool get_frame_attrs(const struct frame *f, struct span *ret)
{
	if (f->attrs.len < 2 || f->attrs.p[0] != '{')
		return false;
	*ret = (struct span){f->attrs.p + 1, f->attrs.len - 2};
	return true;
}

static enum fixed_attr fixed_attr_index(struct span name)
{
	enum fixed_attr i = AT_SOURCE;

	while (i < FIXED_ATTR_COUNT && !span_is(name, span_str(fixed_attr_names[i])))
		i++;
	return i;
}

static void find_fixed_attrs(struct span attrs, struct span fixed[FIXED_ATTR_COUNT])
{
	struct span name;
	struct span value;

	while (attrs_next(&attrs, &name, &value)) {
		enum fixed_attr at = fixed_attr_index(name);

		if (at < FIXED_ATTR_COUNT)
			fixed[at] = value;
	}
}

static char *emit_attribute(char *to, struct span name, struct span value)
{
	to = PUT(to, ",\"");
	to = emit_bytes(to, name.p, name.len);
	to = PUT(to, "\":");
	return attrs_copy_value(to, value);
}

/*
 * Writes the attributes that link events (correlationid, causationid, traceparent), and then the
 * extension attributes in their stored order.
 */
static char *emit_other_attributes(char *to, struct span attrs,
                                   const struct span fixed[FIXED_ATTR_COUNT])
{
	struct span name;
	struct span value;

	for (int i = AT_CORRELATION; i < FIXED_ATTR_COUNT; i++)
		if (fixed[i].len > 0)
			to = emit_attribute(to, span_str(fixed_attr_names[i]), fixed[i]);
	while (attrs_next(&attrs, &name, &value))
		if (fixed_attr_index(name) == FIXED_ATTR_COUNT)
			to = emit_attribute(to, name, value);
	return to;
}

static char *emit_recorded_time(char *to, struct event_writer *w, const struct frame *f,
                                const struct span fixed[FIXED_ATTR_COUNT])
{
	if (fixed[AT_RECORDED].len > 0)
		return attrs_copy_value(to, fixed[AT_RECORDED]);
	return emit_timestamp(to, w, f->time_ns);
}

uint64_t event_recorded_ns(const struct frame *f)
{
	struct span attrs;
	struct span name;
	struct span value;
	struct err ignored;
	int64_t ns;

	/*
	 * Most events have no attributes at all.  If recordedtime is present, it is the last
	 * attribute.
	 */
	if (!get_frame_attrs(f, &attrs))
		return f->time_ns;
	while (attrs_next(&attrs, &name, &value))
		if (span_is(name, span_str(EVENT_RECORDED)) && value.len > 2 &&
		    text_get_time(value.p + 1, value.len - 2, &ns, &ignored) == 0 && ns > 0)
			return (uint64_t)ns;
	return f->time_ns;
}

static char *emit_data_member(char *to, struct span data)
{
	if (data.p[0] == '=') {
		to = PUT(to, ",\"data_base64\":\"");
		to = emit_bytes(to, data.p + 1, data.len - 1);
		*to++ = '"';
	} else if (data.p[0] != '-' || data.len > 1) {
		to = PUT(to, ",\"data\":");
		to = emit_bytes(to, data.p, data.len);
	}
	return to;
}

void event_put_json(struct buf *out, struct event_writer *w, const struct frame *f)
{
	struct span fixed[FIXED_ATTR_COUNT] = {{NULL, 0}};
	struct span attrs;
	bool has_attrs = get_frame_attrs(f, &attrs);
	size_t names = f->id.len + f->type.len + f->stream.len + w->source.len;
	char *p = buf_reserve(out, FIXED_MAX + 6 * names + f->attrs.len + f->data.len);

	if (p == NULL)
		return;
	if (has_attrs)
		find_fixed_attrs(attrs, fixed);
	p = PUT(p, "{\"specversion\":\"1.0\",\"id\":");
	p = emit_json_name(out, p, f->id);
	p = PUT(p, ",\"source\":");
	if (fixed[AT_SOURCE].len > 0)
		p = attrs_copy_value(p, fixed[AT_SOURCE]);
	else
		p = emit_json_name(out, p, w->source);
	p = PUT(p, ",\"type\":");
	p = emit_json_name(out, p, f->type);
	p = PUT(p, ",\"subject\":");
	p = emit_json_name(out, p, f->stream);
	p = PUT(p, ",\"time\":");
	if (fixed[AT_TIME].len > 0)
		p = attrs_copy_value(p, fixed[AT_TIME]);
	else
		p = emit_recorded_time(p, w, f, fixed);
	p = PUT(p, ",\"sequence\":\"");
	p = emit_padded_sequence(p, f->seq);
	p = PUT(p, "\",\"streamversion\":\"");
	p += text_put_u64(p, f->version);
	*p++ = '"';
	if (fixed[AT_TIME].len > 0) {
		p = PUT(p, ",\"" EVENT_RECORDED "\":");
		p = emit_recorded_time(p, w, f, fixed);
	}
	if (f->kind == FRAME_DELETED)
		p = frame_is_hard_delete(f) ? PUT(p, ",\"streamdeleted\":\"hard\"")
		                            : PUT(p, ",\"streamdeleted\":\"soft\"");
	if (has_attrs)
		p = emit_other_attributes(p, attrs, fixed);
	p = emit_data_member(p, f->data);
	*p++ = '}';
	out->len = (size_t)(p - out->data);
}

void event_put_data(struct buf *out, const struct frame *f)
{
	if (f->data.p[0] == '=') {
		buf_add_char(out, '"');
		buf_add(out, f->data.p + 1, f->data.len - 1);
		buf_add_char(out, '"');
	} else if (f->data.p[0] == '-' && f->data.len == 1) {
		buf_add_str(out, "null");
	} else {
		buf_add(out, f->data.p, f->data.len);
	}
}

void event_put_raw(struct buf *out, const struct frame *f)
{
	/* Data that is not valid base64 was not written by evlog, and is printed unchanged. */
	struct err ignored;

	if (f->data.p[0] == '-' && f->data.len == 1)
		return;
	if (f->data.p[0] != '=' || base64_decode(out, f->data.p + 1, f->data.len - 1, &ignored) < 0)
		buf_add(out, f->data.p, f->data.len);
}

static void put_tsv_field(struct buf *out, struct span s)
{
	buf_add(out, s.p, s.len);
	buf_add_char(out, '\t');
}

void event_put_tsv(struct buf *out, const struct frame *f)
{
	char digits[TEXT_U64_LEN];

	emit_padded_sequence(digits, f->seq);
	put_tsv_field(out, (struct span){digits, sizeof(digits)});
	put_tsv_field(out, f->stream);
	put_tsv_field(out, (struct span){digits, text_put_u64(digits, f->version)});
	put_tsv_field(out, f->type);
	put_tsv_field(out, f->id);
	event_put_data(out, f);
}
