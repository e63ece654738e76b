/* Each field of the note follows its length: an unused text, differences, ids, parts and files. */
#include "last_run.h"

#include "base/le_buf.h"
#include "manifest.h"
#include "os/clock.h"
#include "tool/out.h"

#define NOTE_KIND   "run"
#define IDS_MAX_LEN ((size_t)64 * CACHE_ID_LEN)
#define NAMED_MAX   8 /* Differences that a note names. */
#define FULL_BITS   64
#define OUTLIVE_NS  (3600 * CLOCK_NS_PER_SEC) /* Time for which a note outlives its result. */

struct file_record hash_key_part(const struct cache_key_part *part)
{
	struct file_record record = {.kind = SOURCE_ARGUMENT};
	struct hash_blake2b h;

	hash_blake2b_init(&h);
	hash_length_prefixed(&h, buf_span(&part->name));
	hash_length_prefixed(&h, buf_span(&part->value));
	hash_blake2b_final(&h, record.sum);
	return record;
}

/* The files are listed one by one, so their common hash is left out. */
static void begin_last_run(const struct cache_run *r, struct last_run *ret)
{
	const struct cache_key *k = &r->cache_key;

	*ret = (struct last_run){.secret_bits = r->cache->store == &cache_dir_store
	                                            ? FULL_BITS
	                                            : SECRET_FINGERPRINT_BITS};
	for (size_t i = 0; i < k->part_count; i++) {
		const struct file_record record = hash_key_part(&k->parts[i]);

		if (i == 0 || i != k->sources_part)
			file_table_add(&ret->own_parts, k->parts[i].name.data, &record);
	}
	file_table_index(&ret->own_parts);
}

void last_run_load(const struct cache_run *r, int64_t timeout_ns, struct last_run *ret)
{
	struct buf data = cached_load_note(r, NOTE_KIND, r->cache_key.command_id, timeout_ns);
	struct le_reader note = {data.data, data.len, false};
	struct span differences, ids;

	(void)le_read_span(&note, PATH_MAX);
	differences = le_read_span(&note, CACHE_VALUE_MAX);
	ids = le_read_span(&note, IDS_MAX_LEN);
	begin_last_run(r, ret);
	while (ids.len >= CACHE_ID_LEN) {
		const struct span id = span_take(&ids, CACHE_ID_LEN);

		if (result_is_id(id))
			buf_add(&ret->ids, id.p, id.len);
	}
	buf_printf(&ret->differences, "%.*s%c", (int)differences.len, differences.p, '\0');
	out_check_memory(&ret->differences);
	manifest_decode(le_read_span(&note, CACHE_VALUE_MAX), &ret->parts);
	manifest_decode(le_read_span(&note, CACHE_VALUE_MAX), &ret->files);
	ret->is_known = le_is_done(&note);
	buf_done(&data);
}

void last_run_done(struct last_run *last)
{
	file_table_done(&last->parts);
	file_table_done(&last->files);
	file_table_done(&last->own_parts);
	buf_done(&last->ids);
	buf_done(&last->differences);
}

/* ---- Comparing. */

/* A submodule's commit has no sum, and must not pass for a missing file. */
static uint64_t fingerprint_input(const struct last_run *last, const struct file_record *record,
                                  bool exists)
{
	const unsigned bits = record->kind == SOURCE_FIXED ? FULL_BITS : last->secret_bits;

	return exists ? file_fingerprint(record, bits) | UINT64_C(1) << 63 : 0;
}

bool last_run_next_change(const struct last_run *last, struct file_diff *d)
{
	while (last->is_known && file_diff_next(d)) {
		const struct manifest_entry then = manifest_entry_of(&d->old);
		const uint64_t now = fingerprint_input(last, &d->now, d->change != FILE_REMOVED);

		if (d->change < FILE_CHANGED)
			d->change = FILE_CHANGED;
		if (now != then.found && now != then.left)
			return true;
	}
	return false;
}

bool last_run_has_other_part(const struct last_run *last, const struct cache_key *k, size_t i)
{
	const struct file_record then = file_table_find(&last->parts, k->parts[i].name.data);
	const struct file_record now = hash_key_part(&k->parts[i]);

	if (i > 0 && i == k->sources_part)
		return last_run_next_change(
		    last, &(struct file_diff){.before = &last->files, .after = &k->sources});
	return last->is_known &&
	       manifest_entry_of(&then).found != fingerprint_input(last, &now, true);
}

/* ---- Saving. */

static void add_run_manifest(struct buf *note, const struct last_run *last,
                             const struct file_table *before, const struct file_table *after)
{
	struct file_diff d = {.before = before, .after = after};
	struct buf manifest = {0};

	while (file_diff_next(&d))
		manifest_add(&manifest, d.name,
		             (struct manifest_entry){
				 fingerprint_input(last, &d.old, d.change != FILE_ADDED),
				 fingerprint_input(last, &d.now, d.change != FILE_REMOVED),
				 (uint8_t)(d.change == FILE_ADDED ? d.now.kind : d.old.kind)});
	out_check_memory(&manifest);
	le_add_span(note, buf_span(&manifest));
	buf_done(&manifest);
}

/* A miss in CI is noticed only afterwards, when its run has become the last run. */
static void add_differences(struct buf *note, const struct cache_run *r,
                            const struct last_run *last)
{
	struct file_diff diffs[] = {{.before = &last->parts, .after = &last->own_parts},
	                            {.before = &last->files, .after = &r->cache_key.sources}};
	struct buf text = {0};
	size_t count = 0;

	for (size_t i = 0; i < 2; i++)
		for (; count <= NAMED_MAX && last_run_next_change(last, &diffs[i]); count++)
			buf_printf(&text, "%s%s", count > 0 ? ", " : "",
			           count < NAMED_MAX ? diffs[i].name : "...");
	if (count == 0 && r->unstable_source != NULL)
		buf_add_str(&text, r->unstable_source);
	out_check_memory(&text);
	le_add_span(note, buf_span(&text));
	buf_done(&text);
}

static void add_result_ids(struct buf *note, const struct cache_run *r, struct span earlier)
{
	const struct span own = {r->stored_id, r->stored_id[0] != '\0' ? CACHE_ID_LEN : 0};
	struct buf ids = {0};

	buf_add(&ids, own.p, own.len);
	while (earlier.len > 0 && ids.len < IDS_MAX_LEN) {
		const struct span id = span_take(&earlier, CACHE_ID_LEN);

		if (!span_is(id, own))
			buf_add(&ids, id.p, id.len);
	}
	out_check_memory(&ids);
	le_add_span(note, buf_span(&ids));
	buf_done(&ids);
}

void last_run_save(const struct cache_run *r)
{
	const struct cache_key *k = &r->cache_key;
	struct buf note = {0};
	struct last_run last;

	last_run_load(r, BUDGET_NS, &last);
	le_add_span(&note, span_str(""));
	add_differences(&note, r, &last);
	add_result_ids(&note, r, buf_span(&last.ids));
	add_run_manifest(&note, &last, &last.own_parts, &last.own_parts);
	add_run_manifest(&note, &last, &k->sources,
	                 r->source_writes != WRITES_NONE ? &r->sources_after : &k->sources);
	if (!note.failed && note.len <= CACHE_VALUE_MAX)
		cached_save_note(r, NOTE_KIND, k->command_id, buf_span(&note),
		                 r->state.rules.ttl_ns + r->state.rules.stale_ns + OUTLIVE_NS);
	buf_done(&note);
	last_run_done(&last);
}
