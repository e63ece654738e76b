#include "base/json/json_each.h"

#include <assert.h>

#include "base/json/json_string.h"

void json_each_begin(struct json_each *it, const struct json_value *v)
{
	if (v->type != JSON_OBJECT && v->type != JSON_ARRAY) {
		it->p = it->end = "";
		it->object = false;
		return;
	}
	assert(v->len >= 2);
	it->p = v->p + 1;
	it->end = v->p + v->len - 1;
	it->object = v->type == JSON_OBJECT;
}

static const char *skip_token_space(const char *p, const char *end)
{
	while (p < end && json_is_space(*p))
		p++;
	return p;
}

/* Returns the position after the string whose opening quote is at p. */
static const char *skip_string_token(const char *p, const char *end, bool *ret_escaped)
{
	*ret_escaped = false;
	for (p = json_string_skip_plain(p + 1, end); p < end && *p != '"';) {
		if (*p == '\\') {
			*ret_escaped = true;
			p++;
		}
		if (p < end)
			p++; /* Skip a special byte, or the byte after a backslash. */
		p = json_string_skip_plain(p, end);
	}
	assert(p < end);
	return p + 1;
}

/* Returns the position after the array or object that begins at p. */
static const char *skip_array_or_object(const char *p, const char *end, bool *ret_spaced)
{
	unsigned depth = 0;
	bool ignored;

	*ret_spaced = false;
	while (p < end) {
		if (*p == '"') {
			p = skip_string_token(p, end, &ignored);
			continue;
		}
		if (*p == '{' || *p == '[')
			depth++;
		else if (*p == '}' || *p == ']')
			depth--;
		else if (json_is_space(*p))
			*ret_spaced = true;
		p++;
		if (depth == 0)
			break;
	}
	return p;
}

static const char *skip_number_or_literal(const char *p, const char *end)
{
	while (p < end && *p != ',' && !json_is_space(*p))
		p++;
	return p;
}

/*
 * Describes the value at p in *v, and returns the position after it.  The text is known to be
 * valid, so the first byte determines the type.
 */
static const char *delimit_json_value(const char *p, const char *end, struct json_value *v)
{
	v->p = p;
	v->spaced = false;
	v->escaped = false;
	switch (*p) {
	case '"':
		v->type = JSON_STRING;
		p = skip_string_token(p, end, &v->escaped);
		break;
	case '{':
	case '[':
		v->type = *p == '{' ? JSON_OBJECT : JSON_ARRAY;
		p = skip_array_or_object(p, end, &v->spaced);
		break;
	default:
		v->type = *p == 'n' ? JSON_NULL : *p == 't' || *p == 'f' ? JSON_BOOL : JSON_NUMBER;
		p = skip_number_or_literal(p, end);
	}
	v->len = (size_t)(p - v->p);
	return p;
}

bool json_each_next(struct json_each *it, struct json_member *m)
{
	const char *p = skip_token_space(it->p, it->end);

	if (p == it->end)
		return false;
	*m = (struct json_member){.key = p};
	if (it->object) {
		m->key = p + 1;
		p = skip_string_token(p, it->end, &m->key_escaped);
		m->key_len = (size_t)(p - 1 - m->key);
		p = skip_token_space(p, it->end);
		assert(p < it->end && *p == ':');
		p = skip_token_space(p + 1, it->end);
	}
	assert(p < it->end);
	p = skip_token_space(delimit_json_value(p, it->end, &m->value), it->end);
	assert(p == it->end || *p == ',');
	it->p = p < it->end ? p + 1 : p;
	return true;
}

size_t json_each_count(const struct json_value *v)
{
	struct json_each it;
	struct json_member m;
	size_t n = 0;

	json_each_begin(&it, v);
	while (json_each_next(&it, &m))
		n++;
	return n;
}

struct json_value json_each_find(const struct json_value *v, const char *key)
{
	struct json_each it;
	struct json_member m;

	if (v->type != JSON_OBJECT)
		return (struct json_value){0};
	json_each_begin(&it, v);
	while (json_each_next(&it, &m))
		if (json_key_is(&m, key))
			return m.value;
	return (struct json_value){0};
}

int json_key_compare(const struct json_member *a, const struct json_member *b)
{
	return json_string_compare(a->key, a->key_len, b->key, b->key_len);
}

struct json_value json_each_first(const struct json_value *v)
{
	struct json_member m;
	struct json_each it;

	json_each_begin(&it, v);
	return json_each_next(&it, &m) ? m.value : (struct json_value){.type = JSON_NONE};
}

uint64_t json_each_u64(const struct json_value *v, const char *key, uint64_t otherwise)
{
	const struct json_value member = json_each_find(v, key);
	struct err ignored;
	uint64_t n;

	return json_get_u64(&member, &n, &ignored) == 0 ? n : otherwise;
}

bool json_each_text(const struct json_value *v, const char *key, struct buf *ret)
{
	const struct json_value member = json_each_find(v, key);
	struct err ignored;

	return member.type == JSON_STRING &&
	       json_unescape(ret, member.p + 1, member.len - 2, &ignored) == 0;
}
