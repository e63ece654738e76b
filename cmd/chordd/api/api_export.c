/* api_export: serves the complete records of this node's arc, for a backup of the ring. */
#include "api/api.h"
#include "base/base64.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "chordd/large.h"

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
		json_add_str(b, "id", chord_id_format(&record->id).text);
	api_put_expiry(b, record->expires_ms);
	if (record->is_head) {
		const struct chord_head head = chord_head_decode(record->value);

		json_add_u64(b, "size", head.size);
		json_add_str(b, "upload", chord_version_format(&head.upload).text);
	} else if (is_exportable_as_text(record->value)) {
		json_add_span(b, "value", record->value);
	} else {
		json_out_key(b, "value_base64");
		buf_add_char(b, '"');
		base64_encode(b, record->value.p, record->value.len);
		buf_add_char(b, '"');
	}
	buf_add_str(b, "}\n");
}

static const struct chord_entry *find_exported_entry(const struct ring_node *n,
                                                     const struct chord_arc *arc,
                                                     struct span prefix)
{
	const struct chord_index *ix = chord_store_index(n->disk.store);

	return prefix.len > 0 ? chord_index_first_named(ix, arc, prefix)
	                      : chord_index_first(ix, arc);
}

/*
 * Sends one page of the arc's records, in id order.  The head of a large value ends a page, so
 * that the client fetches the value at once, and before it can be collected.
 */
static void send_export_page(const struct api_request *r, const struct chord_arc *arc,
                             struct span prefix)
{
	struct ring_node *n = chordd_api_of(r)->node;
	const uint64_t now = ring_node_wall_ms();
	struct buf lines = {0}, room = {0};
	struct chord_record record = {0};
	struct chord_arc rest = *arc;
	bool ok = true;

	do {
		const struct chord_entry *at = find_exported_entry(n, &rest, prefix);

		rest.from = at != NULL ? at->id : rest.to;
		if (at == NULL || at->deleted || at->kind == CHORD_PIECE || at->is_cached ||
		    chord_has_expired(at->expires_ms, now))
			continue;
		ok = disk_read(&n->disk, &rest.from, &room, &record);
		if (ok)
			put_exported_record(&lines, &record);
	} while (ok && !record.is_head && lines.len < EXPORT_PAGE_BYTES &&
	         !chord_id_equal(&rest.from, &rest.to));
	if (!ok)
		api_reply_text(r->call, 503,
		               "a record on this node is damaged, and is being fetched again");
	else if (record.is_head && !consul_query_has(&r->query, "prefix"))
		api_reply_text(r->call, 400, "the ring has large values; upgrade chordctl");
	else
		api_send_lines(r, &lines, arc, &rest.from);
	buf_done(&lines);
	buf_done(&room);
}

void api_export(const struct api_request *r)
{
	struct buf prefix = {0};
	struct chord_arc arc;

	if (api_get_arc(r, &arc) && dispatch_get_param(r, "prefix", &prefix) >= 0 &&
	    api_admit_name(r, GRANT_READ, buf_span(&prefix))) {
		if (consul_query_has(&r->query, "partial") ||
		    replicator_arc_is_settled(&chordd_api_of(r)->node->replicator, &arc))
			send_export_page(r, &arc, buf_span(&prefix));
		else
			api_reply_text(
			    r->call, 503,
			    "this node does not own all of these ids, has not fetched all of "
			    "their records yet, or reports lost records");
	}
	buf_done(&prefix);
}
