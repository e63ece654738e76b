/* entry: parses a key and its metadata from a reply of raftd or Consul. */
#include "base/base64.h"
#include "base/count.h"
#include "base/json/json_each.h"
#include "raftd/client/client.h"

static int invalid_entry_field_error(const char *what, struct err *e)
{
	return err_set(e, REMOTE_UNSUPPORTED, "an entry in the reply has an invalid %s", what);
}

static int parse_entry_number_field(const struct json_member *m, struct raftd_entry *ret,
                                    struct err *e)
{
	static const char *const names[] = {"Flags", "LockIndex", "CreateIndex", "ModifyIndex",
	                                    "Fence"};
	uint64_t *const to[] = {&ret->flags, &ret->locks, &ret->created, &ret->index, &ret->fence};

	for (size_t i = 0; i < COUNT(to); i++)
		if (json_key_is(m, names[i]))
			return json_get_u64(&m->value, to[i], e) < 0
			           ? invalid_entry_field_error(names[i], e)
			           : 0;
	return 0;
}

int raftd_entry_read(const struct json_value *v, struct raftd_entry *ret, struct err *e)
{
	struct json_member m;
	struct json_each it;

	*ret = (struct raftd_entry){.index = 0};
	if (v->type != JSON_OBJECT)
		return invalid_entry_field_error("form", e);
	json_each_begin(&it, v);
	while (json_each_next(&it, &m)) {
		if (json_key_is(&m, "Key"))
			ret->key = m.value;
		else if (json_key_is(&m, "KeyBase64"))
			ret->key_base64 = m.value;
		else if (json_key_is(&m, "Value"))
			ret->value = m.value;
		else if (json_key_is(&m, "Deleted"))
			ret->is_deletion = m.value.type == JSON_BOOL && *m.value.p == 't';
		else if (json_key_is(&m, "Session") && m.value.type == JSON_STRING &&
		         m.value.len > 2)
			ret->session = (struct span){m.value.p + 1, m.value.len - 2};
		else if (parse_entry_number_field(&m, ret, e) < 0)
			return -1;
	}
	/*
	 * Consul has no fencing tokens.  Use the modify index instead, which increases with every
	 * change to the key.
	 */
	if (ret->fence == 0 && ret->session.p != NULL)
		ret->fence = ret->index;
	return 0;
}

int raftd_entry_key(const struct raftd_entry *entry, struct buf *to, struct err *e)
{
	const struct json_value *exact = &entry->key_base64;

	/*
	 * A key that is not valid UTF-8 has both fields.  KeyBase64 is exact, and Key is only for
	 * display.
	 */
	if (exact->type != JSON_NONE) {
		if (exact->type == JSON_STRING &&
		    base64_decode(to, exact->p + 1, exact->len - 2, e) == 0)
			return 0;
		return invalid_entry_field_error("KeyBase64", e);
	}
	if (entry->key.type == JSON_STRING &&
	    json_unescape(to, entry->key.p + 1, entry->key.len - 2, e) == 0)
		return 0;
	return invalid_entry_field_error("Key", e);
}

int raftd_entry_value(const struct raftd_entry *entry, struct buf *to, struct err *e)
{
	if (entry->value.type != JSON_STRING ||
	    base64_decode(to, entry->value.p + 1, entry->value.len - 2, e) == 0)
		return 0;
	return invalid_entry_field_error("Value", e);
}
