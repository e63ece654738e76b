#include "dlock/s3/record.h"

#include <errno.h>
#include <stdlib.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "dlock/error.h"

#define FORMAT       1
#define NS_PER_MS    INT64_C(1000000)
#define TTL_MAX_MS   (UINT64_C(2) * 86400 * 1000)
#define NUMBER_MAX   (UINT64_C(1) << 62)
/* The Date header has whole seconds, so "at" can be this much too early. */
#define DATE_STEP_MS 1000

/* ---- The format. */

static bool get_record_number(const struct json_value *object, const char *key, uint64_t max,
                              uint64_t *ret)
{
	*ret = json_each_u64(object, key, UINT64_MAX);
	return *ret <= max;
}

static struct span get_record_member(const struct json_value *object, const char *key,
                                     enum json_type type)
{
	const struct json_value v = json_each_find(object, key);

	return v.type == type ? (struct span){v.p, v.len} : (struct span){0};
}

static bool decode_entry(const struct json_value *v, struct lock_record_entry *ret)
{
	const struct json_value owner = json_each_find(v, "owner");
	uint64_t seats;

	if (owner.type != JSON_STRING || owner.escaped || owner.len - 2 > ID_HEX_LEN ||
	    !get_record_number(v, "seats", RECORD_ENTRIES_MAX, &seats))
		return false;
	*ret = (struct lock_record_entry){.seats = (unsigned)seats,
	                                  .holder = get_record_member(v, "holder", JSON_OBJECT)};
	memcpy(ret->owner, owner.p + 1, owner.len - 2);
	if (!get_record_number(v, "silent_ms", TTL_MAX_MS, &ret->silent_ms))
		ret->silent_ms = 0;
	return get_record_number(v, "token", NUMBER_MAX, &ret->token) &&
	       get_record_number(v, "ttl_ms", TTL_MAX_MS, &ret->ttl_ms) &&
	       get_record_number(v, "beat", NUMBER_MAX, &ret->beat) &&
	       get_record_number(v, "at", NUMBER_MAX, &ret->at_ms);
}

static bool decode_entries(struct lock_record *r, const struct json_value *list, bool are_holders)
{
	struct json_member m;
	struct json_each it;

	for (json_each_begin(&it, list); json_each_next(&it, &m); r->count++)
		if (!decode_entry(&m.value, &r->entries[r->count]) ||
		    (r->entries[r->count].token > 0) != are_holders ||
		    r->entries[r->count].token > r->token)
			return false;
	return list->type == JSON_ARRAY;
}

/* The array has room for the one entry that a change can add, and then for the copy `seen`. */
static int decode_record_members(struct lock_record *r, const struct json_value *v, struct err *e)
{
	const struct json_value holders = json_each_find(v, "holders");
	const struct json_value waiters = json_each_find(v, "waiters");
	const size_t count = json_each_count(&holders) + json_each_count(&waiters);
	const uint64_t format = json_each_u64(v, "format", 0);

	if (format > FORMAT)
		return err_set(e, LOCK_UNSUPPORTED,
		               "a newer version of shoal has written the lock's object");
	if (count <= RECORD_ENTRIES_MAX &&
	    (r->entries = calloc(2 * count + 1, sizeof(*r->entries))) == NULL)
		return err_set(e, ENOMEM, "out of memory");
	r->checked = get_record_member(v, "checked", JSON_STRING);
	r->has_bare_etag = span_is(get_record_member(v, "bare_etag", JSON_BOOL), span_str("true"));
	r->note = get_record_member(v, "note", JSON_STRING);
	r->runs = get_record_member(v, "runs", JSON_STRING);
	if (v->type == JSON_NONE ||
	    (format == FORMAT && r->entries != NULL &&
	     get_record_number(v, "token", NUMBER_MAX, &r->token) &&
	     decode_entries(r, &holders, true) && decode_entries(r, &waiters, false)))
		return 0;
	return err_set(e, LOCK_DAMAGED,
	               "the lock's object is damaged, or was not written by dlock; delete it while "
	               "no command holds the lock");
}

int record_decode(struct lock_record *r, struct span text, int64_t now_ns, struct err *e)
{
	struct lock_record before = *r;
	const struct lock_record seen = {.entries = r->seen, .count = r->seen_count};
	struct json_doc d = {0};
	int n;

	*r = (struct lock_record){0};
	if (text.p != NULL && json_scan(text.p, text.len, &d, e) < 0)
		d.value = (struct json_value){.type = JSON_NULL};
	n = decode_record_members(r, &d.value, e);
	for (size_t i = 0; n == 0 && i < r->count; i++) {
		struct lock_record_entry *entry = &r->entries[i];
		const struct lock_record_entry *old = record_find(&seen, entry->owner);
		const bool is_same =
		    old != NULL && old->token == entry->token && old->beat == entry->beat;

		/* Observations can overlap, so the longer of the two counts, and not their sum. */
		entry->seen_ns = now_ns - (int64_t)entry->silent_ms * NS_PER_MS;
		if (is_same && old->seen_ns < entry->seen_ns) {
			const uint64_t ms = (uint64_t)((entry->seen_ns - old->seen_ns) / NS_PER_MS);

			if (entry->token > 0 && ms > r->unsaved_ms)
				r->unsaved_ms = ms;
			entry->seen_ns = old->seen_ns;
		}
		entry->silent_ms = (uint64_t)((now_ns - entry->seen_ns) / NS_PER_MS);
	}
	record_done(&before);
	if (n < 0) {
		record_done(r);
		return -1;
	}
	r->seen = memcpy(r->entries + r->count + 1, r->entries, r->count * sizeof(*r->entries));
	r->seen_count = r->count;
	return 0;
}

static void encode_entries(struct buf *to, const struct lock_record *r, bool are_holders)
{
	const char *comma = "";

	json_out_key(to, are_holders ? "holders" : "waiters");
	buf_add_char(to, '[');
	for (size_t i = 0; i < r->count; i++) {
		const struct lock_record_entry *entry = &r->entries[i];

		if ((entry->token > 0) != are_holders)
			continue;
		buf_printf(to, "%s{", comma);
		json_add_str(to, "owner", entry->owner);
		json_add_u64(to, "seats", entry->seats);
		json_add_u64_string(to, "token", entry->token);
		json_add_u64(to, "ttl_ms", entry->ttl_ms);
		json_add_u64(to, "beat", entry->beat);
		json_add_u64(to, "at", entry->at_ms);
		if (are_holders && entry->silent_ms > 0)
			json_add_u64(to, "silent_ms", entry->silent_ms);
		json_add_optional(to, "holder", entry->holder);
		buf_add_char(to, '}');
		comma = ",";
	}
	buf_add_char(to, ']');
}

/* An ETag is a hash of the contents, so without the nonce an old version could become current. */
void record_encode(struct buf *to, const struct lock_record *r, uint64_t nonce)
{
	buf_printf(to, "{\"format\":%d,\"nonce\":\"%016jx\"", FORMAT, (uintmax_t)nonce);
	json_add_optional(to, "checked", r->checked);
	if (r->has_bare_etag)
		json_add_bool(to, "bare_etag", true);
	json_add_u64_string(to, "token", r->token);
	encode_entries(to, r, true);
	encode_entries(to, r, false);
	json_add_optional(to, "note", r->note);
	json_add_optional(to, "runs", r->runs);
	buf_add_str(to, "}\n");
}

void record_done(struct lock_record *r)
{
	free(r->entries);
	*r = (struct lock_record){0};
}

/* ---- The rules. */

struct lock_record_entry *record_find(const struct lock_record *r, const char *owner)
{
	for (size_t i = 0; i < r->count; i++)
		if (strcmp(r->entries[i].owner, owner) == 0)
			return &r->entries[i];
	return NULL;
}

void record_remove(struct lock_record *r, struct lock_record_entry *entry)
{
	r->count--;
	memmove(entry, entry + 1, (size_t)(r->entries + r->count - entry) * sizeof(*entry));
}

/*
 * The fraction of a second in server_ms is only the time since the reply.  If it counted, an entry
 * could be overdue for a slow client, and then not yet for the next client.
 */
int64_t record_left_ms(const struct lock_record_entry *entry, uint64_t server_ms)
{
	const uint64_t date_ms = server_ms - server_ms % DATE_STEP_MS;

	return (int64_t)(entry->at_ms + entry->ttl_ms + DATE_STEP_MS) - (int64_t)date_ms;
}

static int64_t entry_expiry_ns(const struct lock_record_entry *entry)
{
	return entry->seen_ns + (int64_t)entry->ttl_ms * NS_PER_MS;
}

/* A waiter that is removed by mistake loses only its place in the queue. */
int64_t record_expire(struct lock_record *r, int64_t now_ns, uint64_t server_ms)
{
	int64_t next_ns = INT64_MAX;

	for (size_t i = r->count; i-- > 0;) {
		struct lock_record_entry *entry = &r->entries[i];

		if (now_ns >= entry_expiry_ns(entry) ||
		    ((entry->token == 0 || entry->owner[0] == RECORD_REVOKED) &&
		     record_left_ms(entry, server_ms) < 0))
			record_remove(r, entry);
		else if (entry_expiry_ns(entry) < next_ns)
			next_ns = entry_expiry_ns(entry);
	}
	return next_ns;
}

/*
 * An earlier waiter counts like a holder, so that several free seats are taken at once.  Holders
 * that are overdue at server_ms are left out, unless that is 0.
 */
static bool has_room(const struct lock_record *r, const struct lock_record_entry *own,
                     bool in_order, uint64_t server_ms)
{
	const struct lock_record_entry *place = record_find(r, own->owner);
	unsigned seats = own->seats;
	size_t taken = 0, others = 0;

	if (place != NULL && place->token > 0)
		return true;
	for (size_t i = 0; i < r->count; i++) {
		const struct lock_record_entry *other = &r->entries[i];

		if (other == place || (server_ms != 0 && record_left_ms(other, server_ms) < 0))
			continue;
		others++;
		if (other->token == 0 && (!in_order || (place != NULL && other > place)))
			continue;
		if ((other->seats == RECORD_SHARED) != (own->seats == RECORD_SHARED))
			return false;
		seats = other->seats < seats ? other->seats : seats;
		taken++;
	}
	return others < RECORD_ENTRIES_MAX && (seats == RECORD_SHARED || taken < seats);
}

bool record_admits(const struct lock_record *r, const struct lock_record_entry *own, bool in_order)
{
	return has_room(r, own, in_order, 0);
}

int64_t record_takeover_ns(const struct lock_record *r, const struct lock_record_entry *own,
                           bool in_order, uint64_t server_ms)
{
	const bool is_possible = has_room(r, own, in_order, server_ms);
	int64_t last_ns = 0;

	for (size_t i = 0; is_possible && i < r->count; i++)
		if (record_left_ms(&r->entries[i], server_ms) < 0 &&
		    entry_expiry_ns(&r->entries[i]) > last_ns)
			last_ns = entry_expiry_ns(&r->entries[i]);
	return last_ns;
}

struct lock_record_entry *record_beat(struct lock_record *r, const struct lock_record_entry *own,
                                      uint64_t server_ms)
{
	struct lock_record_entry *entry = record_find(r, own->owner);

	if (entry == NULL && r->count == RECORD_ENTRIES_MAX)
		return NULL;
	if (entry == NULL) {
		entry = &r->entries[r->count++];
		*entry = *own;
	}
	entry->beat++;
	entry->silent_ms = 0;
	entry->at_ms = server_ms;
	return entry;
}

/* A new record starts at the server's time, so that tokens still grow after a deletion. */
struct lock_record_entry *record_grant(struct lock_record *r, const struct lock_record_entry *own,
                                       uint64_t server_ms)
{
	struct lock_record_entry *entry = record_find(r, own->owner);

	if (entry == NULL || entry->token == 0) {
		if (entry != NULL)
			record_remove(r, entry);
		r->token = (r->token > 0 ? r->token : server_ms) + 1;
		r->entries[r->count] = *own;
		r->entries[r->count++].token = r->token;
	}
	return record_beat(r, own, server_ms);
}
