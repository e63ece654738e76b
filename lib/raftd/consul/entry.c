#include "raftd/consul/entry.h"

#include "base/base64.h"
#include "base/id.h"
#include "base/json/json_out.h"
#include "base/text.h"

/*
 * Space that an entry needs besides its key and value: the field names, five numbers and a session
 * id.
 */
#define ENTRY_ROOM 280

static void put_quoted_base64(struct buf *to, struct span s)
{
	buf_add_char(to, '"');
	base64_encode(to, s.p, s.len);
	buf_add_char(to, '"');
}

void consul_add_uuid(struct buf *to, const char *name, const unsigned char id[ID_LEN])
{
	char text[ID_UUID_LEN];

	id_put_uuid(text, id);
	json_add_span(to, name, (struct span){text, sizeof(text)});
}

static void put_comma_if_needed(struct buf *to)
{
	char last = to->len > 0 ? to->data[to->len - 1] : '[';

	if (last != '[' && last != ':' && last != ',')
		buf_add_char(to, ',');
}

void consul_add_key(struct buf *to, struct span key)
{
	json_add_span(to, "Key", key);
	if (!text_is_utf8(key.p, key.len)) {
		json_out_key(to, "KeyBase64");
		put_quoted_base64(to, key);
	}
}

void consul_add_value(struct buf *to, struct span value)
{
	json_out_key(to, "Value");
	if (value.len > 0)
		put_quoted_base64(to, value);
	else
		buf_add_str(to, "null");
}

void consul_deletion_put(struct buf *to, const struct kv_entry *entry)
{
	put_comma_if_needed(to);
	buf_add_char(to, '{');
	consul_add_key(to, entry->key);
	json_add_u64(to, "ModifyIndex", entry->modify);
	buf_add_str(to, ",\"Deleted\":true}");
}

void consul_entry_put(struct buf *to, const struct kv_entry *entry)
{
	/*
	 * Reserve space so that the buffer grows at most once for most entries.  A failure can be
	 * ignored here, because the buffer records it.
	 */
	(void)buf_reserve(to, ENTRY_ROOM + 2 * entry->key.len + BASE64_LEN(entry->value.len));
	put_comma_if_needed(to);
	buf_add_char(to, '{');
	json_add_u64(to, "LockIndex", entry->lock);
	consul_add_key(to, entry->key);
	json_add_u64(to, "Flags", entry->flags);
	consul_add_value(to, entry->has_value ? entry->value : (struct span){"", 0});
	if (!id_is_zero(entry->session))
		consul_add_uuid(to, "Session", entry->session);
	json_add_u64(to, "CreateIndex", entry->create);
	json_add_u64(to, "ModifyIndex", entry->modify);
	if (entry->fence != 0)
		json_add_u64(to, "Fence", entry->fence);
	buf_add_char(to, '}');
}

/* ---- Lists */

void consul_list_begin(struct consul_list *l, struct kv *kv, struct span prefix)
{
	*l = (struct consul_list){.offset = kv_offset_get(kv)};
	kv_scan(kv, prefix, &l->cursor);
}

void consul_list_end(struct consul_list *l)
{
	kv_cursor_done(&l->cursor);
}

static bool put_next_entry(struct consul_list *l, struct buf *to)
{
	struct kv_entry entry;

	if (!kv_cursor_next(&l->cursor, &entry))
		return false;
	kv_offset_translate_entry(&l->offset, &entry);
	consul_entry_put(to, &entry);
	return true;
}

static bool put_next_key(struct consul_list *l, struct buf *to)
{
	struct span key;

	if (!kv_cursor_next_key(&l->cursor, l->separator, &key))
		return false;
	put_comma_if_needed(to);
	if (l->base64)
		put_quoted_base64(to, key);
	else
		json_out_string(to, key.p, key.len);
	return true;
}

bool consul_list_put(struct consul_list *l, struct buf *to, size_t n)
{
	size_t begin = to->len;

	/* Write the comma here, because the caller may have sent and cleared the previous part. */
	buf_add_char(to, l->count == 0 ? '[' : ',');
	while (l->keys ? put_next_key(l, to) : put_next_entry(l, to)) {
		l->count++;
		if (to->len - begin >= n || to->failed)
			return true;
	}
	if (l->count > 0 && to->len == begin + 1)
		to->len = begin; /* No element followed the comma, so remove it. */
	buf_add_char(to, ']');
	return false;
}

/* ---- Pretty-printing */

static void put_newline_and_indent(struct buf *to, unsigned depth)
{
	buf_add_char(to, '\n');
	while (depth-- > 0)
		buf_add_str(to, "    ");
}

/* Copies the quoted JSON string at `p`, and returns a pointer to the byte after it. */
static const char *copy_json_string(struct buf *to, const char *p, const char *end)
{
	const char *from = p++;

	while (p < end && *p != '"')
		p += *p == '\\' && end - p > 1 ? 2 : 1;
	p += p < end;
	buf_add(to, from, (size_t)(p - from));
	return p;
}

void consul_pretty_piece(struct buf *to, struct span json, unsigned *depth)
{
	const char *p = json.p;
	const char *end = json.p + json.len;

	while (p < end) {
		char c = *p;

		if (c == '"') {
			p = copy_json_string(to, p, end);
			continue;
		}
		p++;
		if ((c == ']' || c == '}') && *depth > 0)
			put_newline_and_indent(to, --*depth);
		buf_add_char(to, c);
		if ((c == '[' || c == '{') && p < end && (*p == ']' || *p == '}'))
			buf_add_char(to, *p++); /* Keep an empty array or object on one line. */
		else if (c == '[' || c == '{')
			put_newline_and_indent(to, ++*depth);
		else if (c == ',')
			put_newline_and_indent(to, *depth);
		else if (c == ':')
			buf_add_char(to, ' ');
	}
}

void consul_pretty_put(struct buf *to, struct span json)
{
	unsigned depth = 0;

	consul_pretty_piece(to, json, &depth);
	buf_add_char(to, '\n');
}
