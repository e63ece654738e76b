#include "file_table.h"

#include <stdlib.h>

#include "contents.h"
#include "os/clock.h"
#include "tool/out.h"
#include "tool/tool.h"

static struct file_record record_before_name(const char *name)
{
	struct file_record record;

	memcpy(&record, name - sizeof(record), sizeof(record));
	return record;
}

void file_table_add(struct file_table *t, const char *name, const struct file_record *record)
{
	buf_add(&t->records, record, sizeof(*record));
	buf_add(&t->records, name, strlen(name) + 1);
	out_check_memory(&t->records);
}

static int compare_names_and_kinds(const void *a, const void *b)
{
	const char *x = *(const char *const *)a, *y = *(const char *const *)b;
	const int order = strcmp(x, y);

	if (order != 0)
		return order;
	return (record_before_name(x).kind > record_before_name(y).kind) -
	       (record_before_name(x).kind < record_before_name(y).kind);
}

void file_table_index(struct file_table *t)
{
	struct span rest = buf_span(&t->records);
	size_t count = 0;

	t->names =
	    (const char **)tool_alloc(rest.len / sizeof(struct file_record) + 1, sizeof(*t->names));
	while (rest.len > sizeof(struct file_record)) {
		(void)span_take(&rest, sizeof(struct file_record));
		t->names[count] = span_cut(&rest, '\0').p;
		count += rest.p != NULL;
	}
	qsort((void *)t->names, count, sizeof(*t->names), compare_names_and_kinds);
	for (size_t i = 0; i < count; i++)
		if (i == 0 || strcmp(t->names[i], t->names[t->count - 1]) != 0)
			t->names[t->count++] = t->names[i];
}

void file_table_done(struct file_table *t)
{
	buf_done(&t->records);
	free((void *)t->names);
	*t = (struct file_table){0};
}

struct file_record file_table_find(const struct file_table *t, const char *name)
{
	const char *const *found = t->count == 0
	                               ? NULL
	                               : (const char *const *)bsearch(
					     (const void *)&name, (const void *)t->names, t->count,
					     sizeof(*t->names), compare_string_pointers);

	return found != NULL ? record_before_name(*found) : (struct file_record){0};
}

uint32_t file_table_mentions(const struct file_table *t)
{
	uint32_t set = 0;

	for (size_t i = 0; i < t->count; i++)
		set |= record_before_name(t->names[i]).mentions;
	return set;
}

void file_table_hash(const struct file_table *t, unsigned char ret[HASH_BLAKE2B_LEN])
{
	struct hash_blake2b h;

	hash_blake2b_init(&h);
	for (size_t i = 0; i < t->count; i++) {
		const struct file_record record = record_before_name(t->names[i]);

		hash_length_prefixed(&h, span_str(t->names[i]));
		hash_blake2b_update(&h, record.sum, sizeof(record.sum));
	}
	hash_blake2b_final(&h, ret);
}

static uint64_t stamp_file(const struct stat *st, struct timespec time)
{
	static const unsigned char key[HASH_SIP_KEY_LEN] = {0};
	const int64_t fields[] = {(int64_t)st->st_dev, (int64_t)st->st_ino, st->st_size,
	                          time.tv_sec, time.tv_nsec};

	return hash_sip(key, fields, sizeof(fields));
}

bool file_record_update(struct file_record *record, const struct stat *st)
{
	const uint64_t written = stamp_file(st, st->st_mtim), changed = stamp_file(st, st->st_ctim);

	if (record->write_stamp == written && record->change_stamp == changed)
		return false;
	record->write_stamp = written;
	record->change_stamp = changed;
	record->size = st->st_size;
	if (S_ISDIR(st->st_mode) ||
	    st->st_ctim.tv_sec >= clock_wall_ns() / CLOCK_NS_PER_SEC - STAMP_TICK_S)
		record->change_stamp = 0;
	return true;
}

bool file_diff_next(struct file_diff *d)
{
	const char *before =
	    d->before_at < d->before->count ? d->before->names[d->before_at] : NULL;
	const char *after = d->after_at < d->after->count ? d->after->names[d->after_at] : NULL;
	int order;

	if (before == NULL && after == NULL)
		return false;
	order = before == NULL ? 1 : after == NULL ? -1 : strcmp(before, after);
	d->name = order <= 0 ? before : after;
	d->old = order <= 0 ? record_before_name(before) : (struct file_record){0};
	d->now = order >= 0 ? record_before_name(after) : (struct file_record){0};
	d->before_at += order <= 0;
	d->after_at += order >= 0;
	if (order != 0)
		d->change = order < 0 ? FILE_REMOVED : FILE_ADDED;
	else if (memcmp(d->old.sum, d->now.sum, sizeof(d->old.sum)) != 0)
		d->change = FILE_CHANGED;
	else
		d->change = d->old.write_stamp != d->now.write_stamp ? FILE_REWRITTEN : FILE_SAME;
	return true;
}

const char *file_change_name(enum file_change change)
{
	return change == FILE_ADDED ? "added" : change == FILE_REMOVED ? "removed" : "changed";
}
