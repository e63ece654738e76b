#include "evlog/read/parked.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/json/json.h"
#include "evlog/read/erased.h"
#include "evlog/store/store_impl.h"

#define MASK        '*'
#define EXIT_REASON "exit "

struct park_record {
	uint64_t event;
	struct span stream; /* The parked event's stream, as a JSON string without its quotes. */
	struct span reason, output;
};

static struct span park_string_member(const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);

	if (v == NULL || v->type != JSON_STRING)
		return (struct span){"", 0};
	return (struct span){v->p + 1, v->len - 2};
}

static bool parse_record(const struct frame *f, struct park_record *ret)
{
	const struct json_value *v;
	struct json_doc d;
	struct err ignored;

	if (!span_is(f->type, span_str(PARK_TYPE)) ||
	    json_scan(f->data.p, f->data.len, &d, &ignored) < 0)
		return false;
	*ret = (struct park_record){.stream = park_string_member(&d, "stream"),
	                            .reason = park_string_member(&d, "reason"),
	                            .output = park_string_member(&d, "stderr")};
	/*
	 * A consumer's reason is only an exit status, which need not be masked.  A projection's
	 * reason is an error message, which may quote data.
	 */
	if (ret->reason.len <= strlen(EXIT_REASON "255") &&
	    span_has_prefix(ret->reason, span_str(EXIT_REASON)))
		ret->reason.len = 0;
	v = json_find(&d, "sequence");
	return v != NULL && json_get_u64(v, &ret->event, &ignored) == 0;
}

static int read_record(struct evlog *s, uint64_t seq, struct park_record *ret, struct err *e)
{
	struct frame f;
	int r = evlog_get(s, seq, &f, e);

	return r <= 0 ? r : parse_record(&f, ret);
}

static int gather_records(struct evlog *s, struct span stream, uint64_t end, struct seqs *ret,
                          struct err *e)
{
	if (evlog_stream_seqs(s, stream, 0, UINT32_MAX, end, ret, e) >= 0)
		return 0;
	ret->len = 0;
	return e->code == EVLOG_DELETED || e->code == EVLOG_GAP ? 0 : -1;
}

int parked_events(struct evlog *s, struct span stream, uint64_t end, struct seqs *ret,
                  struct err *e)
{
	struct seqs records = {0};
	int r = gather_records(s, stream, end, &records, e);

	for (size_t i = 0; r >= 0 && i < records.len; i++) {
		struct park_record record;

		r = read_record(s, records.v[i], &record, e);
		if (r > 0)
			r = seqs_add(ret, record.event, e);
	}
	seqs_done(&records);
	return r < 0 ? -1 : 0;
}

static bool is_fully_masked(struct span text)
{
	for (size_t i = 0; i < text.len; i++)
		if (text.p[i] != MASK)
			return false;
	return true;
}

/* Returns a hash of the text that a record quotes, or 0 if there is no such text. */
static uint64_t hash_quoted_text(const struct park_record *r)
{
	const struct span text = r->output.len > 0 ? r->output : r->reason;

	if (is_fully_masked(r->reason) && is_fully_masked(r->output))
		return 0;
	return (uint64_t)text.len << 32 | crc32c(0, text.p, text.len);
}

static int is_of_erased_event(struct evlog *s, const struct park_record *record, struct err *e)
{
	struct buf name = {0};
	int r = json_unescape(&name, record->stream.p, record->stream.len, e);

	if (r >= 0)
		r = name.len == 0 ? 0 : stream_is_erased(s, buf_span(&name), e);
	buf_done(&name);
	return r;
}

/* Lists the quotation of each record in `all`, and those that must be masked in `erased`. */
static int list_quotations(struct evlog *s, const struct seqs *records, struct seqs *all,
                           struct seqs *erased, struct err *e)
{
	for (size_t i = 0; i < records->len; i++) {
		struct park_record record;
		int r = read_record(s, records->v[i], &record, e);
		const uint64_t quotation = r > 0 ? hash_quoted_text(&record) : 0;

		if (quotation != 0)
			r = is_of_erased_event(s, &record, e);
		if (r < 0 || seqs_add(all, quotation, e) < 0 ||
		    (quotation != 0 && r > 0 && seqs_add(erased, quotation, e) < 0))
			return -1;
	}
	return 0;
}

int parked_to_mask(struct evlog *s, struct span stream, uint64_t end, struct seqs *ret,
                   struct err *e)
{
	struct seqs records = {0}, all = {0}, erased = {0};
	int r = gather_records(s, stream, end, &records, e);

	if (r == 0)
		r = list_quotations(s, &records, &all, &erased, e);
	seqs_sort(&erased);
	for (size_t i = 0; r == 0 && i < all.len; i++)
		if (seqs_has(&erased, all.v[i]))
			r = seqs_add(ret, records.v[i], e);
	seqs_done(&records);
	seqs_done(&all);
	seqs_done(&erased);
	return r;
}

void parked_mask_data(char *data, const struct frame *f)
{
	struct frame copy = *f;
	struct park_record r;

	copy.data.p = data;
	if (!parse_record(&copy, &r))
		return;
	if (r.reason.len > 0)
		memset(data + (r.reason.p - data), MASK, r.reason.len);
	if (r.output.len > 0)
		memset(data + (r.output.p - data), MASK, r.output.len);
}

int parked_mask_if(struct frame *f, stream_selects_fn *selects, void *arg, struct buf *copy,
                   struct err *e)
{
	struct park_record r;

	if (!span_has_prefix(f->stream, span_str(PARK_PREFIX)) || !parse_record(f, &r))
		return 0;
	buf_clear(copy);
	if (json_unescape(copy, r.stream.p, r.stream.len, e) < 0 || !selects(buf_span(copy), arg))
		return buf_ok(copy, e);
	buf_clear(copy);
	buf_add(copy, f->data.p, f->data.len);
	if (buf_ok(copy, e) < 0)
		return -1;
	parked_mask_data(copy->data, f);
	f->data = buf_span(copy);
	return 0;
}

void parked_mask(char *line, const struct frame *f, uint32_t salt)
{
	const size_t data_at = f->len - 1 - f->data.len;
	struct frame masked = *f;

	parked_mask_data(line + data_at, f);
	masked.data.p = line + data_at;
	masked.data_crc = crc32c(0, masked.data.p, masked.data.len);
	frame_seal(line, data_at, &masked, salt);
}
