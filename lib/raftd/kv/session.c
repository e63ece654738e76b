#include "raftd/kv/session.h"

#include <string.h>

#include "base/le_buf.h"
#include "raftd/kv/watch.h"

#define FIXED_LEN 25
#define VALUE_MAX (FIXED_LEN + 6 + 2 * KV_NAME_MAX + KV_NOTE_MAX)

static struct span id_span(const unsigned char id[ID_LEN])
{
	return (struct span){(const char *)id, ID_LEN};
}

/* ---- Encoding sessions as items */

static char *write_session_string(char *to, struct span s)
{
	le_put16(to, (uint16_t)s.len);
	if (s.len > 0)
		memcpy(to + 2, s.p, s.len);
	return to + 2 + s.len;
}

static struct kv_item *make_session_item(struct kv *kv, const struct kv_session *s)
{
	char bytes[VALUE_MAX];
	char *end = bytes + FIXED_LEN;
	struct kv_item_spec spec = {
	    .key = id_span(s->spec.id), .create = s->create, .modify = s->modify};

	le_put64(bytes, s->spec.ttl_ns);
	le_put64(bytes + 8, s->spec.lock_delay_ns);
	le_put64(bytes + 16, s->expires_ns);
	bytes[24] = (char)s->spec.behavior;
	end = write_session_string(end, s->spec.name);
	end = write_session_string(end, s->spec.node);
	end = write_session_string(end, s->spec.note);
	spec.value = (struct span){bytes, (size_t)(end - bytes)};
	return kv_item_new(&kv->mem, &spec);
}

static struct span read_session_string(struct le_reader *r, size_t max)
{
	size_t n = le_read16(r);

	r->failed = r->failed || n > max;
	return le_read_bytes(r, n);
}

bool kv_session_from_item(const struct kv_item *it, struct kv_session *ret)
{
	struct le_reader r = {kv_item_value(it).p, it->value_len, it->key_len != ID_LEN};

	*ret = (struct kv_session){.create = it->create, .modify = it->modify};
	if (r.failed)
		return false;
	memcpy(ret->spec.id, kv_item_key(it).p, ID_LEN);
	ret->spec.ttl_ns = le_read64(&r);
	ret->spec.lock_delay_ns = le_read64(&r);
	ret->expires_ns = le_read64(&r);
	ret->spec.behavior = le_read8(&r);
	ret->spec.name = read_session_string(&r, KV_NAME_MAX);
	ret->spec.node = read_session_string(&r, KV_NAME_MAX);
	ret->spec.note = read_session_string(&r, KV_NOTE_MAX);
	return !r.failed && r.left == 0 && !id_is_zero(ret->spec.id) &&
	       (ret->spec.behavior == KV_RELEASE || ret->spec.behavior == KV_DELETE_KEYS) &&
	       (ret->spec.ttl_ns != 0 || ret->expires_ns == UINT64_MAX);
}

/* ---- Lock-delays */

bool kv_has_lock_delay(const struct kv *kv, struct span key)
{
	return kv_find(kv, T_DELAY, key) != NULL;
}

void kv_lock_delay_remove(struct kv *kv, struct span key)
{
	struct kv_item *it = kv_find(kv, T_DELAY, key);

	if (it == NULL)
		return;
	kv_cancel_expiry(kv, T_DUE_DELAY, it->create, key);
	kv_remove(kv, T_DELAY, key);
}

static void start_lock_delay(struct kv *kv, struct span key, uint64_t delay_ns)
{
	struct kv_item_spec spec = {
	    .key = key, .value = {"", 0}, .create = kv_clock_add(kv->s.clock_ns, delay_ns)};

	kv_lock_delay_remove(kv, key);
	kv_put(kv, T_DELAY, kv_item_new(&kv->mem, &spec));
	kv_schedule_expiry(kv, T_DUE_DELAY, spec.create, key);
}

/* ---- The keys that sessions hold */

struct span kv_held_key(char to[ID_LEN + KV_KEY_MAX], const unsigned char id[ID_LEN],
                        struct span key)
{
	memcpy(to, id, ID_LEN);
	memcpy(to + ID_LEN, key.p, key.len);
	return (struct span){to, ID_LEN + key.len};
}

void kv_update_holder(struct kv *kv, struct span key, const unsigned char from[ID_LEN],
                      const unsigned char to[ID_LEN])
{
	char bytes[ID_LEN + KV_KEY_MAX];

	if (memcmp(from, to, ID_LEN) == 0)
		return;
	if (!id_is_zero(from))
		kv_remove(kv, T_HELD, kv_held_key(bytes, from, key));
	if (!id_is_zero(to)) {
		struct kv_item_spec spec = {.key = kv_held_key(bytes, to, key), .value = {"", 0}};

		kv_put(kv, T_HELD, kv_item_new(&kv->mem, &spec));
	}
}

void kv_held_remove_prefix(struct kv *kv, struct span prefix)
{
	char bytes[ID_LEN + KV_KEY_MAX];
	struct tree_iter i;
	struct kv_item *held;

	tree_seek(&i, &kv->s.t[T_HELD], (struct span){"", 0});
	while (!kv->mem.failed && (held = tree_next(&i)) != NULL) {
		struct span at = {bytes, held->key_len};
		struct span key = {bytes + ID_LEN, at.len - (size_t)ID_LEN};

		memcpy(bytes, kv_item_key(held).p, at.len);
		if (!span_has_prefix(key, prefix))
			continue;
		/* Remove all of this session's keys with the prefix in one step. */
		tree_remove_prefix(&kv->mem, &kv->s.t[T_HELD],
		                   (struct span){bytes, ID_LEN + prefix.len});
		tree_seek(&i, &kv->s.t[T_HELD], at);
	}
}

/* Releases or deletes a key whose session is ending, and starts the key's lock-delay. */
static void release_session_key(struct kv *kv, const struct kv_session *s, struct span key)
{
	struct kv_item *entry = kv_find(kv, T_ENTRY, key);

	if (entry == NULL)
		return;
	if (s->spec.behavior == KV_DELETE_KEYS)
		kv_entry_delete(kv, entry);
	else
		kv_entry_release(kv, entry);
	if (s->spec.lock_delay_ns > 0)
		start_lock_delay(kv, key, s->spec.lock_delay_ns);
}

static void release_all_session_keys(struct kv *kv, const struct kv_session *s)
{
	char bytes[KV_KEY_MAX];
	struct span id = id_span(s->spec.id);
	struct kv_item *held;

	while (!kv->mem.failed && (held = tree_first_with_prefix(&kv->s.t[T_HELD], id)) != NULL) {
		struct span key = {bytes, held->key_len - (size_t)ID_LEN};

		memcpy(bytes, kv_item_key(held).p + ID_LEN, key.len);
		release_session_key(kv, s, key);
	}
}

/* ---- Session commands */

static void record_session_change(struct kv *kv, const unsigned char id[ID_LEN])
{
	kv->s.sessions_index = kv->s.applied;
	kv_watch_record_change(kv, CHANGE_SESSION, id_span(id));
}

uint8_t kv_session_create(struct kv *kv, const struct kv_session_spec *spec)
{
	struct kv_session s = {.spec = *spec,
	                       .create = kv->s.applied,
	                       .modify = kv->s.applied,
	                       .expires_ns = UINT64_MAX};

	if (kv_find(kv, T_SESSION, id_span(spec->id)) != NULL)
		return KV_SESSION_EXISTS;
	if (kv->s.t[T_SESSION].count >= KV_SESSIONS_MAX)
		return KV_FULL;
	if (spec->ttl_ns > 0) {
		s.expires_ns = kv_clock_add(kv->s.clock_ns, spec->ttl_ns);
		kv_schedule_expiry(kv, T_DUE_SESSION, s.expires_ns, id_span(spec->id));
	}
	kv_put(kv, T_SESSION, make_session_item(kv, &s));
	record_session_change(kv, spec->id);
	return KV_OK;
}

uint8_t kv_session_renew(struct kv *kv, const unsigned char id[ID_LEN])
{
	struct kv_item *it = kv_find(kv, T_SESSION, id_span(id));
	struct kv_session s;

	if (it == NULL || !kv_session_from_item(it, &s))
		return KV_NO_SESSION;
	if (s.spec.ttl_ns == 0)
		return KV_OK;
	kv_cancel_expiry(kv, T_DUE_SESSION, s.expires_ns, id_span(id));
	s.expires_ns = kv_clock_add(kv->s.clock_ns, s.spec.ttl_ns);
	kv_schedule_expiry(kv, T_DUE_SESSION, s.expires_ns, id_span(id));
	kv_put(kv, T_SESSION, make_session_item(kv, &s));
	return KV_OK;
}

void kv_session_destroy(struct kv *kv, const unsigned char id[ID_LEN])
{
	struct kv_item *it = kv_find(kv, T_SESSION, id_span(id));
	struct kv_session s;

	if (it == NULL || !kv_session_from_item(it, &s))
		return;
	release_all_session_keys(kv, &s);
	if (s.spec.ttl_ns > 0)
		kv_cancel_expiry(kv, T_DUE_SESSION, s.expires_ns, id_span(s.spec.id));
	record_session_change(kv, s.spec.id);
	kv_remove(kv, T_SESSION, id_span(s.spec.id));
}
