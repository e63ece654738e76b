#include "sagarun/run/attempt_log.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "evlog/store/attachment.h"

/* The cost of a piece in the store, in addition to its bytes. */
#define PIECE_COST 64

struct attempt_log {
	size_t half;
	uint64_t seq;
	/* The writer raises `reserved` before it overwrites the ring, and `total` afterwards. */
	_Atomic uint64_t reserved, total;
	/* These two belong to the process that saves. */
	uint64_t saved; /* The position up to which the store is up to date. */
	size_t stored;  /* The bytes in the store, or 0 if the next write must replace them. */
	char bytes[]; /* The first `half` bytes of the output, and then a ring of the same size. */
};

struct attempt_log *attempt_log_new(size_t size)
{
	struct attempt_log *l;

	if (size < 2)
		return NULL;
	l = mmap(NULL, sizeof(*l) + size / 2 * 2, PROT_READ | PROT_WRITE,
	         MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (l == MAP_FAILED)
		return NULL;
	l->half = size / 2;
	return l;
}

void attempt_log_free(struct attempt_log *l)
{
	if (l != NULL)
		(void)munmap(l, sizeof(*l) + 2 * l->half);
}

void attempt_log_begin(struct attempt_log *l, uint64_t seq)
{
	if (l == NULL)
		return;
	l->seq = seq;
	l->reserved = 0;
	l->total = 0;
	attempt_log_take_over(l);
}

void attempt_log_take_over(struct attempt_log *l)
{
	if (l != NULL)
		l->saved = l->stored = 0;
}

uint64_t attempt_log_total(const struct attempt_log *l)
{
	return l != NULL ? l->total : 0;
}

/* Returns the index of a position in l->bytes, and reduces *len to the bytes that follow it. */
static size_t locate_position(const struct attempt_log *l, uint64_t position, uint64_t *len)
{
	const size_t offset = (size_t)(position % l->half);

	if (*len > l->half - offset)
		*len = l->half - offset;
	return position < l->half ? offset : l->half + offset;
}

void attempt_log_add(struct attempt_log *l, struct span bytes)
{
	while (l != NULL && bytes.len > 0) {
		uint64_t len = bytes.len;
		const size_t at = locate_position(l, l->total, &len);

		l->reserved = l->total + len;
		__sync_synchronize();
		memcpy(l->bytes + at, span_take(&bytes, (size_t)len).p, (size_t)len);
		l->total = l->reserved;
	}
}

/* Returns the oldest position from `position` on that is in the ring when the output has `end`. */
static uint64_t first_in_ring(const struct attempt_log *l, uint64_t position, uint64_t end)
{
	const uint64_t oldest = end > 2 * l->half ? end - l->half : l->half;

	return position > oldest ? position : oldest;
}

/* Copies the ring's bytes between two positions, except those that are overwritten meanwhile. */
static struct attachment_piece copy_ring(struct attempt_log *l, uint64_t from, uint64_t end,
                                         struct buf *copy)
{
	const uint64_t first = first_in_ring(l, from, end);
	uint64_t valid;

	for (uint64_t at = first, len; at < end; at += len) {
		size_t index;

		len = end - at;
		index = locate_position(l, at, &len);
		buf_add(copy, l->bytes + index, (size_t)len);
	}
	/* Unlike a load, this operation cannot move before the reads above. */
	valid = first_in_ring(l, first, atomic_fetch_add(&l->reserved, 0));
	if (valid >= end || copy->failed)
		return (struct attachment_piece){0};
	return (struct attachment_piece){valid,
	                                 {copy->data + (valid - first), (size_t)(end - valid)}};
}

/*
 * New bytes are appended until the attachment has half as much again as the limit.  Replacing it
 * each time would write a megabyte for each line of a long job.
 */
static int write_log(struct attempt_log *l, const struct saga_journal *j, bool has_ended,
                     struct err *e)
{
	const uint64_t end = l->total, size = l->stored + (end - l->saved);
	const bool replaces =
	    l->stored == 0 || size > 3 * l->half || (has_ended && end > 2 * l->half);
	const uint64_t from = replaces ? 0 : l->saved, head_end = end < l->half ? end : l->half;
	struct attachment_piece pieces[2];
	struct buf copy = {0};
	size_t count = 0;
	int r;

	if (end == l->saved && !(replaces && l->stored > 2 * (l->half + PIECE_COST)))
		return 0;
	if (from < head_end)
		pieces[count++] =
		    (struct attachment_piece){from, {l->bytes + from, (size_t)(head_end - from)}};
	pieces[count] = copy_ring(l, from, end, &copy);
	count += pieces[count].bytes.len > 0;
	r = buf_ok(&copy, e) < 0
	        ? -1
	        : attachment_write(j->store, (struct attachment){j->stream, l->seq},
	                           replaces ? ATTACHMENT_REPLACE : ATTACHMENT_APPEND, pieces, count,
	                           e);
	buf_done(&copy);
	l->saved = end;
	l->stored = replaces ? 0 : l->stored;
	for (size_t i = 0; i < count; i++)
		l->stored += pieces[i].bytes.len + PIECE_COST;
	return r;
}

void attempt_log_save(struct attempt_log *l, const struct saga_journal *j,
                      enum attempt_log_save when)
{
	struct err e;

	if (l == NULL || write_log(l, j, when != LOG_SAVE_PROGRESS, &e) == 0)
		return;
	attempt_log_take_over(l);
	if (when == LOG_SAVE_LAST)
		dprintf(STDERR_FILENO, "sagarun: '%s': the output of an attempt is not kept: %s\n",
		        j->id, e.msg);
}
