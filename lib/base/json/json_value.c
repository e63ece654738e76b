/* Functions that copy, compare and convert the values found by json_scan(). */
#include "base/json/json.h"

#include <errno.h>
#include <string.h>

#include "base/json/json_string.h"
#include "base/text.h"

int json_compact(struct buf *out, const struct json_value *v)
{
	const char *p = v->p;
	const char *end = span_offset(p, v->len);
	const char *from;

	if (!v->spaced)
		buf_add(out, p, v->len);
	else if (buf_reserve(out, v->len) != NULL)
		while (p < end) {
			from = p;
			while (p < end && !json_is_space(*p))
				p = *p == '"' ? json_string_skip(p, end) : p + 1;
			buf_add(out, from, (size_t)(p - from));
			while (p < end && json_is_space(*p))
				p++;
		}
	return out->failed ? -1 : 0;
}

int json_unescape(struct buf *out, const char *p, size_t len, struct err *e)
{
	const char *begin = p;
	const char *end = span_offset(p, len);
	const char *next;
	char bytes[4];
	uint32_t c;

	while (p < end) {
		next = memchr(p, '\\', (size_t)(end - p));
		buf_add(out, p, (size_t)((next == NULL ? end : next) - p));
		if (next == NULL)
			break;
		p = json_string_decode_escape(next, end, &c);
		if (p == NULL)
			return err_set(e, EBADMSG,
			               "column %zu of a string: expected a valid escape",
			               (size_t)(next - begin) + 1);
		/* cppcheck-suppress uninitvar ; the last argument fills the array. */
		buf_add(out, bytes, text_put_utf8(bytes, c));
	}
	return buf_ok(out, e);
}

static bool unescaped_text_equals(const char *p, size_t len, bool escaped, const char *s)
{
	size_t s_len = strlen(s);

	/*
	 * s is plain text, in which a backslash is an ordinary character.  The bytes can therefore
	 * be compared directly only if the JSON string has no escapes.
	 */
	if (!escaped)
		return len == s_len && memcmp(p, s, len) == 0;
	return json_string_decodes_to(p, len, s, s_len);
}

bool json_string_is(const struct json_value *v, const char *s)
{
	return v->type == JSON_STRING && unescaped_text_equals(v->p + 1, v->len - 2, v->escaped, s);
}

bool json_key_is(const struct json_member *m, const char *s)
{
	return unescaped_text_equals(m->key, m->key_len, m->key_escaped, s);
}

static uint32_t fold_case(uint32_t c)
{
	return c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c;
}

bool json_key_is_nocase(const struct json_member *m, const char *s)
{
	const char *p = m->key;
	const char *end = span_offset(p, m->key_len);

	for (; *s != '\0'; s++) {
		uint32_t c;

		if (p == end)
			return false;
		c = (unsigned char)*p;
		p = c == '\\' ? json_string_decode_escape(p, end, &c) : p + 1;
		if (p == NULL || fold_case(c) != fold_case((unsigned char)*s))
			return false;
	}
	return p == end;
}

const struct json_value *json_find(const struct json_doc *d, const char *key)
{
	size_t n = d->members < JSON_MEMBERS_MAX ? d->members : JSON_MEMBERS_MAX;

	for (size_t i = 0; i < n; i++)
		if (json_key_is(&d->member[i], key))
			return &d->member[i].value;
	return NULL;
}

int json_get_u64(const struct json_value *v, uint64_t *ret, struct err *e)
{
	if (v->type == JSON_NUMBER)
		return text_get_u64(v->p, v->len, 0, UINT64_MAX, ret, e);
	if (v->type == JSON_STRING)
		return text_get_u64(v->p + 1, v->len - 2, 0, UINT64_MAX, ret, e);
	return err_set(e, EINVAL, "expected a number or a string of digits");
}

bool json_get_i64(const struct json_value *v, int64_t *ret)
{
	struct span digits = {v->p, v->type == JSON_NUMBER ? v->len : 0};
	const bool is_negative = span_take_prefix(&digits, "-");
	struct err ignored;
	uint64_t n;

	if (text_get_u64(digits.p, digits.len, 0, (uint64_t)INT64_MAX + is_negative, &n, &ignored) <
	    0)
		return false;
	*ret = (int64_t)(is_negative ? 0 - n : n);
	return true;
}
