#include "raftd/kv/long_result.h"

#include <errno.h>
#include <stdlib.h>

#include "raftd/kv/state.h"

struct kv_long_result {
	unsigned refs;
	struct buf encoded;
	struct kv_result rest; /* Its entry_count includes the unread entries of the ranges. */
	uint32_t position;     /* Number of entries that have been read. */
	struct kv_read_ranges ranges;
	unsigned next_range;
	struct tree_iter iter;
};

struct kv_long_result *kv_long_result_new(struct buf *encoded, struct err *e)
{
	struct kv_long_result *l;
	struct kv_result head;

	if (buf_ok(encoded, e) < 0 || kv_result_get(&head, buf_span(encoded), e) < 0)
		return NULL;
	if (head.code != KV_OK || head.error_count > 0)
		return err_set(e, EBADMSG, "the long result is damaged"), NULL;
	l = calloc(1, sizeof(*l));
	if (l == NULL)
		return err_set(e, ENOMEM, "out of memory"), NULL;
	l->refs = 1;
	l->rest = head;
	l->encoded = *encoded;
	*encoded = (struct buf){0};
	return l;
}

void kv_long_result_take_ranges(struct kv_long_result *l, struct kv_read_ranges *ranges)
{
	l->ranges = *ranges;
	ranges->count = 0;
}

void kv_read_ranges_drop(struct kv_read_ranges *ranges)
{
	while (ranges->count > 0)
		tree_drop(ranges->mem, &ranges->all[--ranges->count].tree);
}

struct kv_long_result *kv_long_result_retain(struct kv_long_result *l)
{
	if (l != NULL)
		l->refs++;
	return l;
}

void kv_long_result_drop(struct kv_long_result *l)
{
	if (l == NULL || --l->refs > 0)
		return;
	kv_read_ranges_drop(&l->ranges);
	buf_done(&l->encoded);
	free(l);
}

int kv_long_result_next(struct kv_long_result *l, struct kv_entry *ret, uint8_t *ret_op,
                        struct err *e)
{
	struct kv_read_range *r = l->ranges.all + l->next_range;
	uint32_t position = l->position++;

	if (l->next_range == l->ranges.count || position < r->position)
		return kv_result_next_entry(&l->rest, ret, ret_op, e);
	if (position == r->position)
		tree_seek_rank(&l->iter, &r->tree, r->range.begin);
	kv_entry_from_item(tree_next(&l->iter), ret);
	*ret_op = r->op;
	l->rest.entry_count--;
	if (++r->range.begin == r->range.end)
		l->next_range++;
	return 1;
}

int kv_long_result_encode(struct kv_long_result *l, struct buf *to, size_t n, struct err *e)
{
	struct kv_entry entry;
	uint8_t op;
	int more;

	if (l->position == 0)
		kv_result_put_header(to, &l->rest);
	while ((more = kv_long_result_next(l, &entry, &op, e)) == 1) {
		kv_result_put_entry(to, &entry, op);
		if (to->len >= n)
			break;
	}
	return more < 0 || buf_ok(to, e) < 0 ? -1 : l->rest.entry_count > 0;
}
