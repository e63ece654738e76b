#include "raftd/consul/dump.h"

#include <errno.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "base/text_file.h"

/* ---- Writing */

void dump_put_bytes(struct buf *to, const char *name, struct span bytes)
{
	if (text_is_utf8(bytes.p, bytes.len)) {
		json_add_span(to, name, bytes);
		return;
	}
	buf_printf(to, "%s\"%s_base64\":\"",
	           to->len == 0 || to->data[to->len - 1] == '{' ? "" : ",", name);
	base64_encode(to, bytes.p, bytes.len);
	buf_add_char(to, '"');
}

void dump_put(struct buf *to, struct span key, struct span value, uint64_t flags)
{
	buf_add_char(to, '{');
	dump_put_bytes(to, "key", key);
	dump_put_bytes(to, "value", value);
	json_add_u64_string(to, "flags", flags);
	buf_add_char(to, '}');
}

void dump_mark_temporary(struct buf *to)
{
	if (to->failed)
		return;
	to->len--;
	buf_add_str(to, ",\"temporary\":true}");
}

/* ---- Parsing an entry */

enum dump_field { KEY, KEY_BASE64, VALUE, VALUE_BASE64, FLAGS, TEMPORARY, FIELDS };

static void find_dump_fields(const struct json_value *object, bool is_array,
                             struct json_value ret[FIELDS])
{
	static const char *const names[FIELDS] = {"key",          "key_base64", "value",
	                                          "value_base64", "flags",      "temporary"};
	struct json_each it;
	struct json_member m;

	json_each_begin(&it, object);
	while (json_each_next(&it, &m)) {
		for (size_t i = 0; i < FIELDS; i++)
			if (is_array ? json_key_is_nocase(&m, names[i]) : json_key_is(&m, names[i]))
				ret[i] = m.value;
		/* The HTTP API calls the key_base64 field "KeyBase64". */
		if (is_array && json_key_is(&m, "KeyBase64"))
			ret[KEY_BASE64] = m.value;
	}
}

static int decode_dump_string(const struct json_value *v, bool is_base64, struct buf *ret,
                              struct err *e)
{
	struct buf text = {0};
	int r;

	buf_clear(ret);
	if (v->type != JSON_STRING)
		return err_set(e, EBADMSG, "a key or a value is not a string");
	if (!is_base64)
		return json_unescape(ret, v->p + 1, v->len - 2, e);
	if (!v->escaped)
		return base64_decode(ret, v->p + 1, v->len - 2, e);
	r = json_unescape(&text, v->p + 1, v->len - 2, e);
	if (r == 0)
		r = base64_decode(ret, text.data, text.len, e);
	buf_done(&text);
	return r;
}

static int parse_dump_flags(const struct json_value *v, uint64_t *ret, struct err *e)
{
	*ret = 0;
	if (v->type != JSON_NONE && json_get_u64(v, ret, e) < 0)
		return err_set(e, EBADMSG, "the flags are not a number");
	return 0;
}

static int decode_dump_value(const struct json_value field[FIELDS], bool is_array, struct buf *ret,
                             struct err *e)
{
	/* Many words are valid base64, so only Consul's numeric flags reveal the encoding. */
	if (is_array && field[FLAGS].type != JSON_NUMBER)
		return err_set(
		    e, EBADMSG,
		    "the array is not from Consul, whose \"flags\" are numbers; if the values "
		    "are text, convert it with jq -c '.[]', and if they are base64, add "
		    "\"flags\":0 to each entry");
	if (field[VALUE_BASE64].type != JSON_NONE)
		return decode_dump_string(&field[VALUE_BASE64], true, ret, e);
	/* Consul's API uses null for an empty value. */
	if (is_array && field[VALUE].type == JSON_NULL) {
		buf_clear(ret);
		return 0;
	}
	if (decode_dump_string(&field[VALUE], is_array, ret, e) == 0)
		return 0;
	return is_array && e->code == EBADMSG
	           ? err_wrap(e, "the value of an array element is not valid base64")
	           : -1;
}

static int parse_dump_entry(const struct dump_in *d, struct span text, struct dump_entry *ret,
                            struct err *e)
{
	struct json_value field[FIELDS] = {0};
	struct json_doc doc;

	if (json_scan(text.p, text.len, &doc, e) < 0)
		return d->is_array ? -1 : json_lines_explain(e, text, d->line);
	if (doc.value.type != JSON_OBJECT)
		return err_set(e, EBADMSG, "the entry is not a JSON object");
	find_dump_fields(&doc.value, d->is_array, field);
	if ((field[KEY].type == JSON_NONE && field[KEY_BASE64].type == JSON_NONE) ||
	    (field[VALUE].type == JSON_NONE && field[VALUE_BASE64].type == JSON_NONE))
		return err_set(e, EBADMSG, "the entry has no key or no value");
	if (parse_dump_flags(&field[FLAGS], &ret->flags, e) < 0 ||
	    decode_dump_string(field[KEY_BASE64].type != JSON_NONE ? &field[KEY_BASE64]
	                                                           : &field[KEY],
	                       field[KEY_BASE64].type != JSON_NONE, &ret->key, e) < 0 ||
	    decode_dump_value(field, d->is_array, &ret->value, e) < 0)
		return -1;
	ret->is_temporary = field[TEMPORARY].type == JSON_BOOL && *field[TEMPORARY].p == 't';
	return ret->key.len > 0 ? 0 : err_set(e, EBADMSG, "the key is empty");
}

/* ---- Splitting the input into entries */

static struct span unread_dump_text(const struct dump_in *d)
{
	return d->text.len > d->taken
	           ? (struct span){d->text.data + d->taken, d->text.len - d->taken}
	           : (struct span){"", 0};
}

/*
 * Detects whether the input is an array or lines.  Returns false if more input is needed to decide.
 */
static bool detect_dump_format(struct dump_in *d, bool has_ended)
{
	struct span text = text_file_skip_bom(unread_dump_text(d));
	size_t mark = unread_dump_text(d).len - text.len;
	size_t i = 0;

	while (i < text.len && strchr(" \t\r\n", text.p[i]) != NULL && text.p[i] != '\0')
		i++;
	/* Wait for at least three bytes, the length of a byte order mark. */
	if ((i == text.len || d->text.len < 3) && !has_ended)
		return false;
	d->begun = true;
	d->is_array = i < text.len && text.p[i] == '[';
	if (d->is_array)
		d->taken += mark;
	return true;
}

static void count_dump_lines(struct dump_in *d, struct span consumed)
{
	const char *p = consumed.p;
	const char *end = consumed.p + consumed.len;

	while (p < end && (p = memchr(p, '\n', (size_t)(end - p))) != NULL) {
		d->lines++;
		p++;
	}
}

static int next_dump_element(struct dump_in *d, bool has_ended, struct span *ret, struct err *e)
{
	struct span before = unread_dump_text(d);
	struct span rest = before;
	int n = json_split_next(&d->split, &rest, ret, e);
	size_t end = before.len - rest.len;
	size_t begin_at = n > 0 ? (size_t)(ret->p - before.p) : end;

	count_dump_lines(d, (struct span){before.p, begin_at});
	d->line = d->lines + 1;
	count_dump_lines(d, (struct span){before.p + begin_at, end - begin_at});
	d->taken += end;
	if (n == 0 && has_ended && d->split.place != JSON_SPLIT_ENDED)
		return err_set(e, EBADMSG,
		               "the array is not closed: a part of the file is missing");
	return n;
}

/*
 * Gets the next record of the line format, skipping empty lines.  Returns 1 on success, or 0 if
 * there is no complete record.
 */
static int next_dump_line(struct dump_in *d, bool has_ended, struct span *ret)
{
	for (;;) {
		struct span rest = unread_dump_text(d);
		const char *lf = json_lines_end(&d->record, rest);
		struct span line = {rest.p, lf != NULL ? (size_t)(lf - rest.p) : rest.len};
		const bool is_indented = d->record.more > 0;
		size_t number = (size_t)d->lines;

		d->line = d->lines + 1;
		if ((lf == NULL && !has_ended) || rest.len == 0)
			return 0;
		d->taken += line.len + (lf != NULL);
		d->lines += d->record.more + 1;
		d->record = (struct json_lines){0};
		if (is_indented)
			*ret = number == 0 ? text_file_skip_bom(line) : line;
		if (is_indented || text_file_next_line(&line, ret, &number))
			return 1;
	}
}

int dump_next(struct dump_in *d, bool has_ended, struct dump_entry *ret, struct err *e)
{
	struct span text;
	int n = 0;

	if (d->begun || detect_dump_format(d, has_ended))
		n = d->is_array ? next_dump_element(d, has_ended, &text, e)
		                : next_dump_line(d, has_ended, &text);
	if (n > 0)
		return parse_dump_entry(d, text, ret, e) < 0 ? -1 : 1;
	if (n < 0)
		return -1;
	buf_consume(&d->text, d->taken);
	d->taken = 0;
	return d->text.len > DUMP_TEXT_MAX
	           ? err_set(e, EBADMSG, "the entry is too long: more than %zu bytes",
	                     DUMP_TEXT_MAX)
	           : 0;
}

void dump_in_done(struct dump_in *d)
{
	buf_done(&d->text);
}

void dump_entry_done(struct dump_entry *entry)
{
	buf_done(&entry->key);
	buf_done(&entry->value);
}
