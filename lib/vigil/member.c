#include "vigil/member.h"

#include <errno.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/printable.h"
#include "base/text.h"
#include "base/utf8_cut.h"

#define NS_PER_MS 1000000
#define TIME_MAX  (INT64_C(4102444800) * 1000 * NS_PER_MS) /* The year 2100. */
#define MS_MAX    (UINT64_C(3660) * 86400 * 1000)          /* Ten years. */

/* ---- Writing. */

void member_put_text(struct buf *b, const char *key, struct span text)
{
	if (text.len > 0)
		json_add_span(b, key, text);
}

void member_put_buf(struct buf *b, const char *key, struct buf *text)
{
	json_add_span(b, key, buf_span(text));
	b->failed |= text->failed;
	buf_done(text);
}

void member_put_plain(struct buf *b, const char *key, struct span text, size_t max)
{
	size_t written = 0;

	if (text.len == 0)
		return;
	json_out_key(b, key);
	buf_add_char(b, '"');
	for (size_t at = 0; at < text.len;) {
		const char c = text.p[at];
		const size_t printable = printable_len(text.p + at, text.len - at);
		const size_t len = printable > 0 ? printable : 1;

		if (written + len > max)
			break;
		if (c == '"')
			buf_add_char(b, '\'');
		else if (c == '\t' || c == '\n')
			buf_add_char(b, ' ');
		else if (c == '\\' || printable == 0)
			buf_add_char(b, '?');
		else
			buf_add(b, text.p + at, len);
		at += len;
		written += len;
	}
	buf_add_char(b, '"');
}

void member_put_time(struct buf *b, const char *key, int64_t ns)
{
	if (ns != 0)
		json_add_time(b, key, ns);
}

/*
 * The value is clamped to the range that member_get_ms() accepts, so that the record stays
 * readable.  A duration can be negative if clocks were read out of order, and the CPU time of many
 * processors can exceed the maximum.
 */
void member_put_ms(struct buf *b, const char *key, int64_t ns)
{
	uint64_t ms = ns > 0 ? (uint64_t)ns / NS_PER_MS : 0;

	json_add_u64(b, key, ms < MS_MAX ? ms : MS_MAX);
}

void member_put_true(struct buf *b, const char *key, bool value)
{
	if (value)
		json_add_bool(b, key, true);
}

void member_begin_object(struct buf *b, const char *key)
{
	json_out_key(b, key);
	buf_add_char(b, '{');
}

void member_begin_element(struct buf *b)
{
	buf_add_str(b, b->len > 0 && b->data[b->len - 1] == '}' ? ",{" : "{");
}

void member_begin_array(struct buf *b, const char *key)
{
	json_out_key(b, key);
	buf_add_char(b, '[');
}

/* ---- Reading. */

/* The text is returned in place, without unescaping, so a string with escapes is rejected. */
int member_get_text(const struct json_doc *d, const char *key, size_t max, struct span *ret,
                    struct err *e)
{
	const struct json_value *v = json_find(d, key);

	*ret = (struct span){0};
	if (v == NULL)
		return 0;
	if (v->type != JSON_STRING || v->escaped || v->len - 2 > max)
		return err_set(e, EBADMSG, "\"%s\" is not an unescaped string of at most %zu bytes",
		               key, max);
	*ret = (struct span){v->p + 1, v->len - 2};
	return 0;
}

/*
 * Times before 1970 are rejected.  Times after 2100 are clamped, because adding a period to them
 * could overflow an int64_t.
 */
int member_get_time(const struct json_doc *d, const char *key, int64_t *ret, struct err *e)
{
	struct span text;

	*ret = 0;
	if (member_get_text(d, key, 40, &text, e) < 0)
		return -1;
	if (text.p == NULL)
		return 0;
	if (text_get_time(text.p, text.len, ret, e) < 0 || *ret <= 0)
		return err_set(e, EBADMSG, "\"%s\" is not a valid time", key);
	if (*ret > TIME_MAX)
		*ret = TIME_MAX;
	return 0;
}

int member_get_u64(const struct json_doc *d, const char *key, uint64_t max, uint64_t *ret,
                   struct err *e)
{
	const struct json_value *v = json_find(d, key);

	if (v == NULL)
		return 0;
	if (json_get_u64(v, ret, e) < 0 || *ret > max)
		return err_set(e, EBADMSG, "\"%s\" is not a number from 0 to %ju", key,
		               (uintmax_t)max);
	return 0;
}

int member_get_ms(const struct json_doc *d, const char *key, int64_t *ret, struct err *e)
{
	uint64_t ms = 0;

	if (member_get_u64(d, key, MS_MAX, &ms, e) < 0)
		return -1;
	*ret = (int64_t)ms * NS_PER_MS;
	return 0;
}

int member_get_int(const struct json_doc *d, const char *key, int max, int *ret, struct err *e)
{
	uint64_t v = (uint64_t)*ret;

	if (member_get_u64(d, key, (uint64_t)max, &v, e) < 0)
		return -1;
	*ret = (int)v;
	return 0;
}

bool member_is_true(const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);

	return v != NULL && v->type == JSON_BOOL && *v->p == 't';
}

struct span member_text(const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);

	return v != NULL && v->type == JSON_STRING && !v->escaped
	           ? (struct span){v->p + 1, v->len - 2}
	           : span_str("");
}

int64_t member_time(const struct json_doc *d, const char *key)
{
	struct err ignored;
	int64_t ns;

	return member_get_time(d, key, &ns, &ignored) < 0 ? 0 : ns;
}

void member_copy_text(char *to, size_t size, const struct json_value *object, const char *key)
{
	struct buf text = {0};
	size_t len;

	(void)json_each_text(object, key, &text);
	len = utf8_head(buf_span(&text), size - 1).len;
	for (size_t i = 0; i < len; i++)
		to[i] = (char)(text.data[i] == '\0' ? '?' : text.data[i]);
	to[len] = '\0';
	buf_done(&text);
}
