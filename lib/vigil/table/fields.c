#include "vigil/table/fields.h"

#include <string.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/printable.h"
#include "base/text.h"
#include "vigil/member.h"

static void put_number_field(struct buf *b, const char *key, int64_t value)
{
	if (value == 0)
		return;
	json_out_key(b, key);
	if (value < 0)
		buf_add_char(b, '-');
	json_out_u64(b, value < 0 ? -(uint64_t)value : (uint64_t)value);
}

static void put_hex_field(struct buf *b, const struct struct_field *f, const char *p)
{
	json_out_key(b, f->key);
	buf_add_char(b, '"');
	for (int64_t i = 0; i < f->max; i++)
		buf_printf(b, "%02x", (unsigned char)p[i]);
	buf_add_char(b, '"');
}

static void put_struct_field(struct buf *b, const struct struct_field *f, const char *p)
{
	int64_t wide;
	uint32_t narrow;

	switch (f->type) {
	case FIELD_I64:
	case FIELD_COUNT:
		memcpy(&wide, p, sizeof(wide));
		put_number_field(b, f->key, wide);
		break;
	case FIELD_U32:
		memcpy(&narrow, p, sizeof(narrow));
		put_number_field(b, f->key, narrow);
		break;
	case FIELD_BOOL:
		member_put_true(b, f->key, *p != 0);
		break;
	case FIELD_TEXT:
		member_put_plain(b, f->key, span_str(p), (size_t)f->max - 1);
		break;
	case FIELD_BYTES:
		put_hex_field(b, f, p);
		break;
	case FIELD_ENUM:
		memcpy(&narrow, p, sizeof(narrow));
		if (narrow != 0)
			member_put_text(b, f->key, span_str(f->name_of(narrow)));
		break;
	}
}

void fields_put(struct buf *b, const struct struct_field *fields, const void *from)
{
	for (const struct struct_field *f = fields; f->key != NULL; f++)
		put_struct_field(b, f, (const char *)from + f->offset);
}

static void read_number_field(const struct struct_field *f, const struct json_value *v, char *p)
{
	const int64_t min = f->type == FIELD_I64 ? -f->max : 0;
	int64_t wide;
	uint32_t narrow;

	if (!json_get_i64(v, &wide))
		return;
	wide = wide < min ? min : wide > f->max ? f->max : wide;
	narrow = (uint32_t)wide;
	if (f->type == FIELD_U32)
		memcpy(p, &narrow, sizeof(narrow));
	else
		memcpy(p, &wide, sizeof(wide));
}

static void read_hex_field(const struct struct_field *f, struct span hex, char *p)
{
	uint64_t byte;

	if (hex.len != 2 * (size_t)f->max)
		return;
	for (int64_t i = 0; i < f->max && text_get_hex(hex.p + 2 * i, 2, &byte) == 0; i++)
		p[i] = (char)byte;
}

static void read_string_field(const struct struct_field *f, struct span text, char *p)
{
	if (f->type == FIELD_BYTES) {
		read_hex_field(f, text, p);
	} else if (f->type == FIELD_TEXT && text.len < (size_t)f->max) {
		memcpy(p, text.p, text.len);
		p[printable_replace(p, text.len, '?')] = '\0';
	}
	for (uint32_t value = 0; f->type == FIELD_ENUM && value < f->max; value++)
		if (span_is(text, span_str(f->name_of(value))))
			memcpy(p, &value, sizeof(value));
}

static void read_struct_field(const struct struct_field *f, const struct json_value *v, char *p)
{
	if (f->type == FIELD_I64 || f->type == FIELD_COUNT || f->type == FIELD_U32)
		read_number_field(f, v, p);
	else if (f->type == FIELD_BOOL && v->type == JSON_BOOL)
		*(bool *)p = *v->p == 't';
	else if (v->type == JSON_STRING && !v->escaped)
		read_string_field(f, (struct span){v->p + 1, v->len - 2}, p);
}

static const struct struct_field *find_struct_field(const struct struct_field *f, struct span key)
{
	for (; f->key != NULL; f++)
		if (strncmp(f->key, key.p, key.len) == 0 && f->key[key.len] == '\0')
			return f;
	return NULL;
}

void fields_read(const struct struct_field *fields, const struct json_value *object, void *to)
{
	const struct struct_field *next = fields;
	struct json_member m;
	struct json_each it;

	if (object->type != JSON_OBJECT)
		return;
	json_each_begin(&it, object);
	while (json_each_next(&it, &m)) {
		const struct span key = {m.key, m.key_len};
		/*
		 * Members usually come in the order of the table, so search after the previous
		 * match first.
		 */
		const struct struct_field *f = find_struct_field(next, key);

		if (f == NULL && (f = find_struct_field(fields, key)) == NULL)
			continue;
		read_struct_field(f, &m.value, (char *)to + f->offset);
		next = f + 1;
	}
}
