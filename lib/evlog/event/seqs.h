/* seqs: a growable, malloc'ed array of sequences. */
#ifndef SHOAL_EVLOG_EVENT_SEQS_H
#define SHOAL_EVLOG_EVENT_SEQS_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

struct seqs {
	uint64_t *v;
	size_t len, cap;
	uint32_t first; /* The lowest version that evlog_stream_seqs() found. */
};

int seqs_add(struct seqs *q, uint64_t seq, struct err *e);
/* Sorts the sequences in ascending order. */
void seqs_sort(struct seqs *q);
/* Returns true if the sorted list contains the sequence. */
bool seqs_has(const struct seqs *sorted, uint64_t seq);
/* Returns the index of the sequence in the sorted list, or the length of the list. */
size_t seqs_position(const struct seqs *sorted, uint64_t seq);
void seqs_done(struct seqs *q);

#endif
