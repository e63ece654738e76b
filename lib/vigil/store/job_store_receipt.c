/*
 * job_store_receipt: lets a host find out whether its server still has the records that the host
 * has sent.
 */
#include "base/hash.h"
#include "base/text.h"
#include "evlog/read/read.h"
#include "vigil/store/job_store.h"

#define HEX_LEN 16

/*
 * Hashes the id and the time of an event.  A restored store reuses sequence numbers for other
 * events, but those events have different times.
 */
static bool hash_receipt_event(struct job_store *s, uint64_t sequence, uint64_t *ret)
{
	struct err ignored;
	struct frame f;

	if (sequence == 0 || sequence > evlog_durable(s->events) ||
	    evlog_get(s->events, sequence, &f, &ignored) != 1)
		return false;
	*ret = hash_sip(evlog_uuid(s->events), f.id.p, f.id.len) ^ f.time_ns;
	return true;
}

void job_store_put_receipt(struct job_store *s, struct buf *b)
{
	const uint64_t sequence = evlog_durable(s->events);
	uint64_t hash;

	if (hash_receipt_event(s, sequence, &hash))
		buf_printf(b, "%016jx%016jx", (uintmax_t)sequence, (uintmax_t)hash);
}

bool job_store_knows_receipt(struct job_store *s, struct span receipt)
{
	uint64_t sequence, given, hash;

	return receipt.len == (size_t)2 * HEX_LEN &&
	       text_get_hex(receipt.p, HEX_LEN, &sequence) == 0 &&
	       text_get_hex(receipt.p + HEX_LEN, HEX_LEN, &given) == 0 &&
	       hash_receipt_event(s, sequence, &hash) && hash == given;
}
