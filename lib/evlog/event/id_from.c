/* id_from: takes the id of an event from its data, so that an import can be repeated. */
#include "evlog/event/id_from.h"

#include <errno.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/json/json_number.h"

/*
 * Parses the next key of a path, .key or ."any key", and advances *rest.  *key is the text without
 * quotes, and is still escaped.  Returns false at the end of the path or on a syntax error.
 */
static bool next_id_path_key(struct span *rest, struct span *key)
{
	const char *p = rest->p;
	const char *end = p + rest->len;

	if (p == end || *p++ != '.')
		return false;
	key->p = p;
	if (p < end && *p == '"') {
		key->p = ++p;
		while (p < end && *p != '"')
			p += *p == '\\' && end - p > 1 ? 2 : 1;
		if (p >= end) /* The closing quote is missing. */
			return false;
		key->len = (size_t)(p++ - key->p);
	} else {
		while (p < end && *p != '.')
			p++;
		key->len = (size_t)(p - key->p);
	}
	*rest = (struct span){p, (size_t)(end - p)};
	return true;
}

int id_path_check(struct span path, struct err *e)
{
	struct span rest = path;
	struct span key;
	struct json_doc doc;
	struct buf text = {0};
	int r = path.len == 0 ? -1 : 0;

	while (r == 0 && next_id_path_key(&rest, &key)) {
		buf_clear(&text);
		buf_add_char(&text, '"');
		buf_add(&text, key.p, key.len);
		buf_add_char(&text, '"');
		if (key.len == 0 || buf_ok(&text, e) < 0 ||
		    json_scan(text.data, text.len, &doc, e) < 0)
			r = -1;
	}
	buf_done(&text);
	return r == 0 && rest.len == 0
	           ? 0
	           : err_set(e, EINVAL,
	                     "'%.*s' is not a path of keys such as .order or .customer.id",
	                     (int)path.len, path.p);
}

/*
 * Returns the value of an object's member, or JSON_NONE if there is no such member.  `key` is still
 * escaped, like the keys of the object.
 */
static struct json_value find_id_path_member(const struct json_value *v, struct span key)
{
	const struct json_member want = {
	    .key = key.p, .key_len = key.len, .key_escaped = memchr(key.p, '\\', key.len) != NULL};
	struct json_each members;
	struct json_member m;

	if (v->type != JSON_OBJECT)
		return (struct json_value){.type = JSON_NONE};
	json_each_begin(&members, v);
	while (json_each_next(&members, &m))
		if (json_key_compare(&m, &want) == 0)
			return m.value;
	return (struct json_value){.type = JSON_NONE};
}

/*
 * Replaces a numeric id by its canonical form.  The original spelling is kept in old_id, because
 * a store may have it as the id, and such events must still be recognized as duplicates.
 */
static int normalize_number(struct event *ev, struct buf *text, struct err *e)
{
	char plain[JSON_NUMBER_CANONICAL_MAX];
	const size_t len = json_number_canonical(plain, ev->id.p, ev->id.len);

	if (len == 0 || ev->id.len > FRAME_NAME_MAX || span_is(ev->id, (struct span){plain, len}))
		return 0;
	buf_clear(text);
	buf_add(text, plain, len);
	ev->old_id = ev->id;
	ev->id = buf_span(text);
	return buf_ok(text, e);
}

/* The fields of a converted table show a wrong separator, a title row or another letter case. */
static int missing_id_error(struct span path, const struct json_value *data, struct err *e)
{
	struct json_each fields;
	struct json_member m;
	const char *lead =
	    "; check the letter case, and in a table the separator and that no title "
	    "row precedes the header: the fields are";

	err_set(e, EVLOG_BAD_EVENT, "its data has no string or number at %.*s", (int)path.len,
	        path.p);
	json_each_begin(&fields, data);
	for (; data->type == JSON_OBJECT && json_each_next(&fields, &m); lead = ",") {
		const struct err why = *e;

		err_set(e, why.code, "%s%s \"%.*s\"", why.msg, lead, (int)m.key_len, m.key);
	}
	return -1;
}

int id_from_data(struct span path, const struct json_value *data, struct buf *text,
                 struct event *ev, struct err *e)
{
	struct span *ret = &ev->id;
	struct json_value v = *data;
	struct span rest = path;
	struct span key;

	while (next_id_path_key(&rest, &key))
		v = find_id_path_member(&v, key);
	if (v.type != JSON_STRING && v.type != JSON_NUMBER)
		return missing_id_error(path, data, e);
	*ret = (struct span){v.p, v.len};
	if (v.type == JSON_NUMBER && normalize_number(ev, text, e) < 0)
		return -1;
	if (v.type == JSON_STRING) {
		buf_clear(text);
		if (json_unescape(text, v.p + 1, v.len - 2, e) < 0)
			return -1;
		*ret = buf_span(text);
	}
	if (evlog_check_name("id", ret->p, ret->len, e) == 0)
		return 0;
	return err_wrap(e, "%.*s", (int)path.len, path.p);
}
