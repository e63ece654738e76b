/* api_export: serves the complete records of this node's arc, for a backup of the ring. */
#include "api/api.h"
#include "base/base64.h"
#include "base/json/json_out.h"
#include "base/text.h"

/* A reply ends once it has reached this size.  The last record may exceed the limit. */
#define EXPORT_PAGE_BYTES 262144

/*
 * Returns true if the value can be exported as a JSON string: it is UTF-8, and escaping at most
 * doubles its size.
 */
static bool is_exportable_as_text(struct span value)
{
	for (size_t i = 0; i < value.len; i++)
		if ((unsigned char)value.p[i] < ' ' && value.p[i] != '\n' && value.p[i] != '\t')
			return false;
	return text_is_utf8(value.p, value.len);
}

static void put_exported_record(struct buf *b, const struct chord_record *record)
{
	buf_add_char(b, '{');
	if (record->kind == CHORD_NAME)
		json_add_span(b, "name", record->name);
	else
		api_put_id(b, "id", &record->id);
	if (record->expires_ms != 0 && record->expires_ms < INT64_MAX / 1000000)
		json_add_time(b, "expires", (int64_t)record->expires_ms * 1000000);
	if (is_exportable_as_text(record->value)) {
		json_add_span(b, "value", record->value);
	} else {
		json_out_key(b, "value_base64");
		buf_add_char(b, '"');
		base64_encode(b, record->value.p, record->value.len);
		buf_add_char(b, '"');
	}
	buf_add_str(b, "}\n");
}

/*
 * Appends one page of the arc's records to `lines`, in id order, and sets *ret_next to the position
 * at which the next page starts.  Returns false if a record cannot be read, because the backup
 * would then be incomplete.
 */
static bool put_export_page(struct ring_node *n, const struct chord_arc *arc, struct buf *lines,
                            struct chord_id *ret_next)
{
	const struct chord_index *ix = chord_store_index(n->disk.store);
	const struct chord_entry *at = chord_index_first(ix, arc);
	uint64_t now = ring_node_wall_ms();
	struct chord_record record;
	struct buf room = {0};
	bool ok = true;

	*ret_next = arc->to;
	while (ok && at != NULL && lines->len < EXPORT_PAGE_BYTES) {
		const struct chord_id id = at->id;

		if (!at->deleted && !chord_has_expired(at->expires_ms, now)) {
			ok = disk_read(&n->disk, &id, &room, &record);
			if (ok)
				put_exported_record(lines, &record);
		}
		at = chord_index_next(ix, arc, &id);
		if (at != NULL && lines->len >= EXPORT_PAGE_BYTES)
			*ret_next = id;
	}
	buf_done(&room);
	return ok;
}

void api_export(const struct api_request *r)
{
	struct chord_arc arc;
	struct chord_id next;
	struct buf lines = {0}, value = {0};
	const int accepts_partial = dispatch_get_param(r, "partial", &value);

	buf_done(&value);
	if (accepts_partial < 0 || !api_get_id(r, "from", &arc.from) ||
	    !api_get_id(r, "to", &arc.to))
		return;
	if (accepts_partial == 0 &&
	    !replicator_arc_is_settled(&chordd_api_of(r)->node->replicator, &arc))
		api_reply_text(
		    r->call, 503,
		    "this node does not own all of these ids, has not fetched all of their "
		    "records yet, or reports lost records");
	else if (!put_export_page(chordd_api_of(r)->node, &arc, &lines, &next))
		api_reply_text(r->call, 503,
		               "a record on this node is damaged, and is being fetched again");
	else
		api_send_lines(r, &lines, &arc, &next);
	buf_done(&lines);
}
