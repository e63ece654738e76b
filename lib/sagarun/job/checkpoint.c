#include "sagarun/job/checkpoint.h"

#include <stdlib.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"

void job_checkpoint_encode(struct buf *to, const struct job_checkpoint *c)
{
	char store[ID_HEX_LEN];
	uint64_t last = 0;

	id_put_hex(store, c->store);
	buf_add_char(to, '{');
	json_add_span(to, "store", (struct span){store, sizeof(store)});
	json_add_u64_string(to, "through", c->through);
	buf_add_str(to, ",\"jobs\":[");
	for (size_t i = 0, run; i < c->count; i += run) {
		for (run = 1; i + run < c->count && c->seqs[i + run] == c->seqs[i] + run;)
			run++;
		buf_printf(to, "%s%ju,%zu", i > 0 ? "," : "", (uintmax_t)(c->seqs[i] - last - 1),
		           run);
		last = c->seqs[i + run - 1];
	}
	buf_add_str(to, "]}");
}

/*
 * Counts the sequences in the pairs, and also stores them if c->seqs is not NULL.  Returns false if
 * the pairs are invalid or go beyond c->through.
 */
static bool decode_sequence_runs(const struct json_value *pairs, struct job_checkpoint *c)
{
	struct json_each it;
	struct json_member skip, run;
	struct err ignored;
	uint64_t last = 0;

	c->count = 0;
	json_each_begin(&it, pairs);
	while (json_each_next(&it, &skip)) {
		uint64_t skipped, count;

		if (!json_each_next(&it, &run) ||
		    json_get_u64(&skip.value, &skipped, &ignored) < 0 ||
		    json_get_u64(&run.value, &count, &ignored) < 0 || skipped > c->through - last ||
		    count > c->through - last - skipped)
			return false;
		last += skipped;
		for (uint64_t i = 0; c->seqs != NULL && i < count; i++)
			c->seqs[c->count + i] = last + 1 + i;
		last += count;
		c->count += count;
	}
	return true;
}

bool job_checkpoint_decode(struct span data, uint64_t seq, struct job_checkpoint *ret)
{
	const struct json_value *store, *through, *jobs;
	struct err ignored;
	struct json_doc d;

	*ret = (struct job_checkpoint){0};
	if (json_scan(data.p, data.len, &d, &ignored) < 0)
		return false;
	store = json_find(&d, "store");
	through = json_find(&d, "through");
	jobs = json_find(&d, "jobs");
	if (store == NULL || store->type != JSON_STRING || through == NULL || jobs == NULL ||
	    jobs->type != JSON_ARRAY ||
	    id_parse(store->p + 1, store->len - 2, ret->store, &ignored) < 0 ||
	    json_get_u64(through, &ret->through, &ignored) < 0 || ret->through >= seq ||
	    !decode_sequence_runs(jobs, ret))
		return false;
	ret->seqs = calloc(ret->count + 1, sizeof(*ret->seqs));
	return ret->seqs != NULL && decode_sequence_runs(jobs, ret);
}
