#include "live_keys.h"

#include <stdlib.h>
#include <string.h>

#include "dlock/once.h"

/* These key prefixes must match those in dlock/raftd. */
#define NOTE_KEYS "dlock,note/"
#define RUNS_KEYS "dlock,runs/"

bool key_belongs_to_dlock(struct span key)
{
	return span_has_prefix(key, span_str("dlock/")) || span_has_prefix(key, span_str("dlock,"));
}

bool key_is_job_record(struct span key)
{
	return span_has_prefix(key, span_str(NOTE_KEYS)) ||
	       span_has_prefix(key, span_str(RUNS_KEYS));
}

static size_t live_key_count(const struct live_keys *list)
{
	return list->items.len / sizeof(struct key_entry);
}

static struct key_entry *live_key_at(const struct live_keys *list, size_t i)
{
	return (struct key_entry *)(void *)list->items.data + i;
}

static void add_live_key(void *arg, struct key_entry *e)
{
	struct live_keys *list = arg;
	struct key_entry item = {.has_value = true};

	buf_add(&item.key, e->key.data, e->key.len);
	buf_add(&item.value, e->value.data, e->value.len);
	buf_add(&list->items, &item, sizeof(item));
	list->items.failed |= item.key.failed || item.value.failed;
	out_check_memory(&list->items);
}

static void add_live_key_if_locked(void *list, struct key_entry *e)
{
	buf_clear(&e->value); /* Only the key is needed. */
	if (e->session.len > 0)
		add_live_key(list, e);
}

/*
 * If there are no sessions, no key can be locked, and the whole store does not have to be read.  A
 * limited token cannot rely on that, because it does not see all sessions.
 */
void live_keys_held(struct daemon_client *st, struct span prefixes, struct live_keys *ret)
{
	struct json_doc d;
	struct err e;

	for (const char *prefix = NULL; span_next_name(prefixes, &prefix);)
		for_each_store_entry(st, prefix, add_live_key_if_locked, ret);
	if (prefixes.len > 0)
		return;
	(void)client_check(raftd_session_list(&st->remote, (struct span){NULL, 0}, &d, &e), &e);
	if (json_each_count(&d.value) > 0)
		for_each_store_entry(st, "", add_live_key_if_locked, ret);
}

void live_keys_slots(struct daemon_client *st, struct live_keys *ret)
{
	for_each_store_entry(st, NOTE_KEYS, add_live_key, ret);
	for_each_store_entry(st, RUNS_KEYS, add_live_key, ret);
}

static int compare_live_key(const void *key, const void *item)
{
	return span_compare(*(const struct span *)key,
	                    buf_span(&((const struct key_entry *)item)->key));
}

bool live_keys_has(const struct live_keys *list, struct span key)
{
	return live_key_count(list) > 0 &&
	       bsearch(&key, list->items.data, live_key_count(list), sizeof(struct key_entry),
	               compare_live_key) != NULL;
}

void live_keys_done(struct live_keys *list)
{
	for (size_t i = 0; i < live_key_count(list); i++)
		key_entry_done(live_key_at(list, i));
	buf_done(&list->items);
}

/*
 * Writes one job record back, merged with the key's current value.  Returns 1 if the key now has
 * the record, 0 if a job changed the key concurrently, or -1 on error.
 */
static int restore_job_record(struct daemon_client *st, const struct key_entry *old, struct err *e)
{
	const struct span key = buf_span(&old->key);
	struct key_entry now = {.has_value = false};
	struct buf value = {0};
	int result = fetch_key_entry(st, key, &now, e);
	const struct raftd_write w = {RAFTD_IF_INDEX(now.index), .repeats = true};
	struct err ignored;

	/*
	 * Only valid slot records are merged.  The run history for `dlock jobs` and damaged records
	 * are replaced with the old value.
	 */
	if (!span_has_prefix(key, span_str(NOTE_KEYS)) ||
	    once_merge(buf_span(&old->value), buf_span(&now.value), &value, &ignored) < 0) {
		buf_clear(&value);
		buf_add(&value, old->value.data, old->value.len);
	}
	out_check_memory(&value);
	if (result >= 0 && span_is(buf_span(&value), buf_span(&now.value))) {
		result = 1;
	} else if (result >= 0) {
		result = raftd_put(&st->remote, key, buf_span(&value), &w, e);
	}
	buf_done(&value);
	key_entry_done(&now);
	return result;
}

/* After the first error, no more records are written, and each remaining job is named. */
bool restore_job_records(struct daemon_client *st, const struct live_keys *before)
{
	struct err e;
	int result = 0;

	for (size_t i = 0; i < live_key_count(before); i++) {
		const struct key_entry *old = live_key_at(before, i);

		client_restart_timeout(st);
		while (result >= 0 && (result = restore_job_record(st, old, &e)) == 0)
			;
		if (result < 0 && span_has_prefix(buf_span(&old->key), span_str(NOTE_KEYS)))
			tool_warn(
			    "job '%.*s' of dlock --once may run again in a slot that it has "
			    "finished, because its record could not be written back (%s): pause "
			    "the job until the slot ends",
			    (int)(old->key.len - strlen(NOTE_KEYS)),
			    old->key.data + strlen(NOTE_KEYS), e.msg);
	}
	return result >= 0;
}
