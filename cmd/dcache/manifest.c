#include "manifest.h"

#include "base/le_buf.h"

#define NUMBERS_LEN 16

uint64_t file_fingerprint(const struct file_record *record, unsigned bits)
{
	const uint64_t start = le_get64(record->sum);

	return start == 0 ? 0 : start >> (64 - bits) | UINT64_C(1) << 63;
}

void manifest_add(struct buf *manifest, const char *name, struct manifest_entry entry)
{
	le_add64(manifest, entry.found);
	le_add64(manifest, entry.left);
	le_add8(manifest, entry.kind);
	buf_add(manifest, name, strlen(name) + 1);
}

void manifest_decode(struct span manifest, struct file_table *ret)
{
	while (manifest.len > NUMBERS_LEN + 1) {
		struct file_record record = {0};
		const char *name;

		memcpy(record.sum, span_take(&manifest, NUMBERS_LEN).p, NUMBERS_LEN);
		record.kind = (uint8_t)*span_take(&manifest, 1).p;
		name = span_cut(&manifest, '\0').p;
		if (manifest.p != NULL)
			file_table_add(ret, name, &record);
	}
	file_table_index(ret);
}

struct manifest_entry manifest_entry_of(const struct file_record *record)
{
	return (struct manifest_entry){le_get64(record->sum), le_get64(record->sum + 8),
	                               (uint8_t)record->kind};
}
