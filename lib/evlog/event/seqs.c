#include "evlog/event/seqs.h"

#include <errno.h>
#include <stdlib.h>

void seqs_done(struct seqs *q)
{
	free(q->v);
	*q = (struct seqs){0};
}

int seqs_add(struct seqs *q, uint64_t seq, struct err *e)
{
	if (q->len == q->cap) {
		size_t cap = q->cap == 0 ? 64 : q->cap * 2;
		uint64_t *v = reallocarray(q->v, cap, sizeof(*v));

		if (v == NULL)
			return err_set(e, ENOMEM, "out of memory");
		q->v = v;
		q->cap = cap;
	}
	q->v[q->len++] = seq;
	return 0;
}

static int compare_seqs(const void *left, const void *right)
{
	const uint64_t *a = left, *b = right;

	return (*a > *b) - (*a < *b);
}

void seqs_sort(struct seqs *q)
{
	if (q->len > 1)
		qsort(q->v, q->len, sizeof(*q->v), compare_seqs);
}

size_t seqs_position(const struct seqs *sorted, uint64_t seq)
{
	const uint64_t *at = sorted->len > 0
	                         ? bsearch(&seq, sorted->v, sorted->len, sizeof(seq), compare_seqs)
	                         : NULL;

	return at != NULL ? (size_t)(at - sorted->v) : sorted->len;
}

bool seqs_has(const struct seqs *sorted, uint64_t seq)
{
	return seqs_position(sorted, seq) < sorted->len;
}
