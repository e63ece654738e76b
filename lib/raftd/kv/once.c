#include "raftd/kv/once.h"

#include <string.h>

static struct span result_key(char to[ID_LEN + 8], struct span id, uint64_t seq)
{
	memcpy(to, id.p, ID_LEN);
	/* The number is big-endian, so that a client's results sort by command number. */
	for (int i = 0; i < 8; i++)
		to[ID_LEN + i] = (char)(seq >> (56 - 8 * i));
	return (struct span){to, ID_LEN + 8};
}

uint64_t kv_once_result_seq(const struct kv_item *result)
{
	struct span key = kv_item_key(result);
	uint64_t seq = 0;

	for (int i = 0; i < 8; i++)
		seq = seq << 8 | (unsigned char)key.p[ID_LEN + i];
	return seq;
}

/*
 * Returns the client's oldest stored result if its number is less than `below`, or NULL otherwise.
 */
static struct kv_item *oldest_stored_result(const struct kv *kv, struct span id, uint64_t below)
{
	struct kv_item *it = tree_first_with_prefix(&kv->s.t[T_RESULT], id);

	return it != NULL && kv_once_result_seq(it) < below ? it : NULL;
}

static void drop_results_before(struct kv *kv, struct span id, uint64_t below)
{
	char bytes[ID_LEN + 8];
	struct kv_item *it;

	while (!kv->mem.failed && (it = oldest_stored_result(kv, id, below)) != NULL)
		kv_remove(kv, T_RESULT, result_key(bytes, id, kv_once_result_seq(it)));
}

unsigned kv_once_result_count(const struct kv *kv, struct span id)
{
	struct tree_iter i;
	unsigned n = 0;

	tree_seek(&i, &kv->s.t[T_RESULT], id);
	for (struct kv_item *it; (it = tree_next(&i)) != NULL; n++)
		if (!span_has_prefix(kv_item_key(it), id))
			break;
	return n;
}

void kv_client_remove(struct kv *kv, struct span id)
{
	struct kv_item *it = kv_find(kv, T_CLIENT, id);

	if (it == NULL)
		return;
	drop_results_before(kv, id, UINT64_MAX);
	kv_cancel_expiry(kv, T_DUE_CLIENT, it->create, id);
	kv_remove(kv, T_CLIENT, id);
}

static void evict_earliest_client(struct kv *kv)
{
	char bytes[KV_KEY_MAX];
	uint64_t clock_ns;
	struct span id;

	if (kv_earliest_expiry(kv, T_DUE_CLIENT, bytes, &id, &clock_ns))
		kv_client_remove(kv, id);
}

/*
 * Creates or updates a client's record with a fresh expiry time and the first outstanding command
 * `first`.
 */
static void refresh_client_record(struct kv *kv, struct span id, uint64_t ttl_ns, uint64_t first)
{
	struct kv_item *old = kv_find(kv, T_CLIENT, id);
	struct kv_item_spec spec = {.key = id,
	                            .value = {"", 0},
	                            .create = kv_clock_add(kv->s.clock_ns, ttl_ns),
	                            .modify = first};

	if (old != NULL)
		kv_cancel_expiry(kv, T_DUE_CLIENT, old->create, id);
	else if (kv->s.t[T_CLIENT].count >= KV_CLIENTS_MAX)
		evict_earliest_client(kv);
	kv_put(kv, T_CLIENT, kv_item_new(&kv->mem, &spec));
	kv_schedule_expiry(kv, T_DUE_CLIENT, spec.create, id);
}

/*
 * The byte range of struct kv_once in an encoded command.  It is left out of the command's hash
 * because it can differ between retries.
 */
#define ONCE_AT  3
#define ONCE_END (ONCE_AT + ID_LEN + 24)

static uint64_t hash_command_body(struct span command)
{
	uint64_t h = kv_hash_bytes(0, command.p, ONCE_AT);

	return kv_hash_bytes(h, command.p + ONCE_END, command.len - ONCE_END);
}

/*
 * Refreshes the client's record and looks up the command.  Returns 0 if the command should run, a
 * positive kv_code if it is refused, or -1 if its stored result was appended to `result`.
 */
static int look_up_stored_result(struct kv *kv, const struct kv_once *o, struct span p,
                                 struct buf *result)
{
	struct span id = {(const char *)o->client, ID_LEN};
	struct kv_item *client = kv_find(kv, T_CLIENT, id);
	char bytes[ID_LEN + 8];
	struct kv_item *it;
	uint64_t first = o->first_outstanding;

	if (client == NULL && o->seq != 1)
		return KV_UNKNOWN_CLIENT;
	if (client != NULL && client->modify > first)
		first = client->modify;
	refresh_client_record(kv, id, o->ttl_ns, first);
	drop_results_before(kv, id, first);
	if (o->seq < first)
		return KV_FORGOTTEN;
	it = kv_find(kv, T_RESULT, result_key(bytes, id, o->seq));
	if (it == NULL)
		return 0;
	if (it->create != hash_command_body(p))
		return KV_REUSED;
	buf_add(result, kv_item_value(it).p, it->value_len);
	return -1;
}

bool kv_once_check_duplicate(struct kv *kv, const struct kv_once *o, struct span p,
                             struct buf *result)
{
	int why = look_up_stored_result(kv, o, p, result);

	if (why > 0)
		kv_result_put_header(result, &(struct kv_result){.code = (uint8_t)why});
	return why != 0;
}

void kv_once_store_result(struct kv *kv, const struct kv_once *o, struct span p, struct span result)
{
	struct span id = {(const char *)o->client, ID_LEN};
	char bytes[ID_LEN + 8];
	struct kv_item_spec spec = {
	    .key = result_key(bytes, id, o->seq), .value = result, .create = hash_command_body(p)};
	struct kv_item *it;

	kv_put(kv, T_RESULT, kv_item_new(&kv->mem, &spec));
	if (kv_once_result_count(kv, id) > KV_ONCE_WINDOW) {
		uint64_t seq;

		it = oldest_stored_result(kv, id, UINT64_MAX);
		seq = it != NULL ? kv_once_result_seq(it) : 0;
		drop_results_before(kv, id, seq + 1);
		refresh_client_record(kv, id, o->ttl_ns, seq + 1);
	}
	while (kv->s.result_bytes > KV_ONCE_BYTES_MAX && !kv->mem.failed)
		evict_earliest_client(kv);
}
