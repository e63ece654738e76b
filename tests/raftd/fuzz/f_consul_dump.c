/* consul_dump: any input is either refused or yields entries that round-trip. */
#include "fuzz.h"
#include "raftd/consul/dump.h"

static void check_again(const struct dump_entry *entry)
{
	struct dump_entry again = {0};
	struct dump_in in = {0};
	struct err e;

	dump_put(&in.text, (struct span){entry->key.data, entry->key.len},
	         (struct span){entry->value.data, entry->value.len}, entry->flags);
	CHECK(dump_next(&in, true, &again, &e) == 1);
	CHECK(span_is((struct span){again.key.data, again.key.len},
	              (struct span){entry->key.data, entry->key.len}));
	CHECK(span_is((struct span){again.value.data, again.value.len},
	              (struct span){entry->value.data, entry->value.len}));
	CHECK(again.flags == entry->flags);
	dump_entry_done(&again);
	dump_in_done(&in);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	size_t piece = size > 0 ? 1 + data[0] % 32 : 1;
	struct dump_entry entry = {0};
	struct dump_in in = {0};
	struct err e;
	size_t at = 0;
	int n;

	while ((n = dump_next(&in, at == size, &entry, &e)) > 0 || (n == 0 && at < size)) {
		if (n > 0) {
			check_again(&entry);
			continue;
		}
		piece = size - at < piece ? size - at : piece;
		buf_add(&in.text, data + at, piece);
		at += piece;
	}
	dump_entry_done(&entry);
	dump_in_done(&in);
	return 0;
}
