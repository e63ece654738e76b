#include "host/tool_output.h"

#include <string.h>

#include "base/printable.h"
#include "host/store.h"
#include "tool/out.h"

bool next_tool_output_line(const char **rest, struct span *ret)
{
	size_t len = strcspn(*rest, "\n");

	*ret = (struct span){*rest, len};
	*rest += len + ((*rest)[len] == '\n');
	return len > 0 || **rest != '\0';
}

bool next_tool_output_object(const char **rest, struct json_doc *d)
{
	struct span line;
	struct err ignored;

	while (next_tool_output_line(rest, &line))
		if (json_scan(line.p, line.len, d, &ignored) == 0 && d->value.type == JSON_OBJECT)
			return true;
	return false;
}

bool has_member_of_type(const struct json_doc *d, const char *key, enum json_type type)
{
	const struct json_value *v = json_find(d, key);

	return v != NULL && v->type == type;
}

bool is_member_true(const struct json_doc *d, const char *key)
{
	return has_member_of_type(d, key, JSON_BOOL) && *json_find(d, key)->p == 't';
}

bool member_equals_string(const struct json_doc *d, const char *key, const char *text)
{
	const struct json_value *v = json_find(d, key);

	return v != NULL && json_string_is(v, text);
}

struct span raw_string_member(const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);

	if (v == NULL || v->type != JSON_STRING)
		return span_str("");
	return (struct span){v->p + 1, v->len - 2};
}

void add_printable_member(struct buf *b, const struct json_doc *d, const char *key)
{
	struct buf text = {0};

	if (raw_string_member(d, key).len == 0) {
		buf_add_char(b, '-');
		return;
	}
	out_add_json_text(&text, json_find(d, key));
	out_check_memory(&text);
	printable_add(b, text.data, text.len);
	buf_done(&text);
}

const char *printable_member(const struct json_doc *d, const char *key)
{
	struct buf text = {0};

	add_printable_member(&text, d, key);
	return keep_text(&text);
}

uint64_t number_member_or_zero(const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);
	struct err ignored;
	uint64_t n;

	return v != NULL && json_get_u64(v, &n, &ignored) == 0 ? n : 0;
}
