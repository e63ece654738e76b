/*
 * scan: reads a log directory and classifies its data as valid, torn or damaged, without changing
 * anything.  The RECOVERY section of raftd-format(5) lists the rules.
 *
 * All segments before the newest segment with a valid header are sealed, and each was synced before
 * the next was written to.  An invalid record in them is therefore damage.  In the newest segment,
 * a power loss may have left any part of the unsynced writes after the last valid record.  Invalid
 * data there is a torn tail, unless a later valid record shows that the missing record was durable.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "base/array_grow.h"
#include "base/le.h"
#include "raftd/wal/wal_impl.h"

/* Largest segment file that is read.  A segment can slightly exceed WAL_SEGMENT_MAX. */
#define FILE_MAX (WAL_SEGMENT_MAX + 2 * (size_t)WAL_RECORD_MAX)

int wal_damaged_error(struct wal_position at, const char *what, struct err *e)
{
	char name[WAL_NAME_MAX];

	wal_segment_name(name, at.segment);
	return err_set(e, WAL_DAMAGED, "'%s' is damaged at offset %zu, entry %llu or later: %s",
	               name, at.offset, (unsigned long long)at.index, what);
}

/* Prefixes the current error message with a location in the log.  Returns -1. */
static int wrap_error_with_position(struct wal_position at, struct err *e)
{
	char name[WAL_NAME_MAX];

	wal_segment_name(name, at.segment);
	return err_wrap(e, "'%s', offset %zu, entry %llu", name, at.offset,
	                (unsigned long long)at.index);
}

size_t len_without_trailing_zeros(const char *p, size_t n)
{
	while (n > 0 && p[n - 1] == '\0')
		n--;
	return n;
}

int wal_load_segment(struct wal *w, uint64_t number, struct buf *b, int *ret_fd, struct err *e)
{
	char name[WAL_NAME_MAX];
	off_t size = 0;
	char *to;
	ssize_t n = -1;
	int fd;

	wal_segment_name(name, number);
	buf_clear(b);
	fd = file_open(w->io, w->dir, name, ret_fd == NULL ? O_RDONLY : O_RDWR, 0, e);
	if (fd < 0)
		return -1;
	if (w->io->size(fd, &size) < 0) {
		err_sys(e, "get the size of '%s'", name);
	} else if (size < 0 || (size_t)size > FILE_MAX) {
		err_set(e, WAL_DAMAGED, "'%s' is not a valid segment: it has %lld bytes", name,
		        (long long)size);
	} else {
		to = buf_reserve(b, (size_t)size + 1);
		if (to == NULL)
			err_set(e, ENOMEM, "read '%s': out of memory", name);
		else if ((n = file_read_at(w->io, fd, to, (size_t)size, 0, e)) < 0)
			err_wrap(e, "'%s'", name);
	}
	if (n < 0 || ret_fd == NULL)
		file_close(w->io, fd);
	else
		*ret_fd = fd;
	if (n < 0)
		return -1;
	b->len = (size_t)n;
	return 0;
}

/* ---- Finding the segments */

static int compare_segment_numbers(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a;
	uint64_t y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static int list_wal_segments(struct wal_scan *v, struct wal *w, struct err *e)
{
	struct buf names = {0};
	int r = file_list(w->io, w->dir, &names, e);

	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);) {
		uint64_t number;

		if (!wal_parse_segment_name(name, &number))
			continue;
		if (v->count == v->cap) {
			size_t cap = v->cap == 0 ? 16 : v->cap * 2;
			bool failed = false;

			v->numbers =
			    array_grow(v->numbers, v->cap, cap, sizeof(*v->numbers), &failed);
			if (failed) {
				r = err_set(e, ENOMEM, "out of memory");
				break;
			}
			v->cap = cap;
		}
		v->numbers[v->count++] = number;
	}
	buf_done(&names);
	if (v->count > 0)
		qsort(v->numbers, v->count, sizeof(*v->numbers), compare_segment_numbers);
	return r;
}

static bool wal_segment_exists(const struct wal_scan *v, uint64_t number)
{
	return v->count > 0 &&
	       bsearch(&number, v->numbers, v->count, sizeof(number), compare_segment_numbers);
}

static int check_segment_owner(const struct wal *w, uint64_t number, const struct wal_header *h,
                               struct err *e)
{
	if (h->cluster != w->cluster || h->node != w->node)
		return err_set(e, WAL_FOREIGN,
		               "the log belongs to cluster %016llx, node %016llx, but this is "
		               "cluster %016llx, node %016llx",
		               (unsigned long long)h->cluster, (unsigned long long)h->node,
		               (unsigned long long)w->cluster, (unsigned long long)w->node);
	if (h->segment != number)
		return wal_damaged_error(
		    (struct wal_position){.segment = number, .index = h->last.index + 1},
		    "it has the header of another segment (if it is an extra copy that replaced no "
		    "segment, move it out of the directory and start raftd again)",
		    e);
	return 0;
}

/*
 * Finds the newest segment with a valid header.  Returns 1 if there is such a segment, 0 if not, or
 * -1 on error.
 */
static int find_newest_valid_header(struct wal_scan *v, const struct wal *w, struct wal_header *ret,
                                    struct err *e)
{
	for (size_t i = v->count; i-- > 0;) {
		char name[WAL_NAME_MAX];
		char head[WAL_HEAD_LEN];
		ssize_t n;
		int fd;

		wal_segment_name(name, v->numbers[i]);
		fd = file_open(w->io, w->dir, name, O_RDONLY, 0, e);
		if (fd < 0)
			return -1;
		n = file_read_at(w->io, fd, head, sizeof(head), 0, e);
		file_close(w->io, fd);
		if (n < 0)
			return err_wrap(e, "'%s'", name);
		switch (wal_header_get(head, (size_t)n, ret)) {
		case WAL_HEAD_OK:
			v->newest = v->numbers[i];
			return 1;
		case WAL_HEAD_NEWER:
			return err_set(e, WAL_NEWER, "'%s' is in a newer format", name);
		default:
			break;
		}
	}
	return 0;
}

static int find_newest_wal_segment(struct wal_scan *v, struct wal *w, struct err *e)
{
	struct wal_header h;
	int r = find_newest_valid_header(v, w, &h, e);

	return r <= 0 ? r : check_segment_owner(w, v->newest, &h, e);
}

int wal_read_owner(const struct wal_config *cfg, uint64_t *ret_cluster, uint64_t *ret_node,
                   struct err *e)
{
	struct wal *w = wal_new(cfg, e);
	struct wal_scan v = {0};
	struct wal_header h = {0};
	int r;

	if (w == NULL)
		return -1;
	r = list_wal_segments(&v, w, e);
	if (r == 0)
		r = find_newest_valid_header(&v, w, &h, e);
	*ret_cluster = r > 0 ? h.cluster : 0;
	*ret_node = r > 0 ? h.node : 0;
	wal_scan_done(&v);
	wal_abandon(w);
	return r;
}

/* ---- Reading a segment */

/*
 * Follows the chain of records in v->file, starting after the header.  If `w` is not NULL, replays
 * the records into it.  Otherwise only looks for BEGIN records, to find the log's first segment.
 */
static int walk_segment_records(struct wal_scan *v, struct wal *w, uint64_t number, struct err *e)
{
	struct wal_position at = {.segment = number};
	struct wal_record r;
	enum wal_record_result result;

	at.offset = WAL_HEAD_LEN;
	v->sealed = false;
	while (!v->sealed) {
		if (w != NULL)
			at.index = w->last.index + 1;
		result = wal_record_get(v->file.data + at.offset, v->file.len - at.offset,
		                        v->chain.salt, &r);
		if (result == WAL_RECORD_BAD || r.prev != v->chain.prev || r.seq != v->chain.seq)
			break;
		if (result == WAL_RECORD_UNKNOWN && w == NULL)
			break;
		if (result == WAL_RECORD_UNKNOWN) {
			err_set(e, WAL_NEWER, "a record or an entry is in a newer format");
			return wrap_error_with_position(at, e);
		}
		if (w == NULL && r.type == WAL_BEGIN && r.segment > v->first)
			v->first = r.segment;
		if (w != NULL && replay_record(&v->replay, w, &r, e) < 0)
			return wrap_error_with_position(at, e);
		v->proven_durable = r.durable > v->proven_durable ? r.durable : v->proven_durable;
		v->chain.prev = r.crc;
		v->chain.seq++;
		v->sealed = r.type == WAL_SEAL;
		if (r.type != WAL_MARK && r.type != WAL_SEAL)
			v->last_content_seq = r.seq;
		at.offset += wal_record_padded_len(&r);
	}
	v->end = at.offset;
	return 0;
}

static int load_segment_and_header(struct wal_scan *v, struct wal *w, uint64_t number,
                                   struct wal_header *h, struct err *e)
{
	struct wal_position at = {.segment = number, .index = w->last.index + 1};

	if (wal_load_segment(w, number, &v->file, NULL, e) < 0)
		return -1;
	switch (wal_header_get(v->file.data, v->file.len, h)) {
	case WAL_HEAD_NEWER:
		err_set(e, WAL_NEWER, "the segment is in a newer format");
		return wrap_error_with_position(at, e);
	case WAL_HEAD_BAD:
		return wal_damaged_error(at, "its header is invalid", e);
	default:
		return check_segment_owner(w, number, h, e);
	}
}

/*
 * Finds the first segment of the log, from the header and the BEGIN records of the newest segment.
 */
static int find_first_needed_segment(struct wal_scan *v, struct wal *w, struct err *e)
{
	struct wal_header h;

	if (load_segment_and_header(v, w, v->newest, &h, e) < 0)
		return -1;
	v->first = h.first;
	v->chain = (struct wal_chain){.salt = h.salt, .prev = h.crc, .seq = h.seq + 1};
	if (walk_segment_records(v, NULL, v->newest, e) < 0)
		return -1;
	if (v->first <= v->newest)
		return 0;
	return wal_damaged_error(
	    (struct wal_position){.segment = v->newest, .index = h.last.index + 1},
	    "it claims that the log begins in a later segment", e);
}

static int replay_wal_segment(struct wal_scan *v, struct wal *w, uint64_t number, struct err *e)
{
	struct wal_position at = {.segment = number, .index = w->last.index + 1};
	struct wal_header h;

	if (!wal_segment_exists(v, number))
		return wal_damaged_error(at, "the file is missing", e);
	if (load_segment_and_header(v, w, number, &h, e) < 0)
		return -1;
	if (number > v->first &&
	    (h.seq != v->chain.seq || h.prev != v->chain.prev || h.salt != v->chain.salt))
		return wal_damaged_error(at, "it does not continue where the previous segment ends",
		                         e);
	if (replay_segment_header(w, &h, v->file.len, e) < 0)
		return wrap_error_with_position(at, e);
	v->chain = (struct wal_chain){.salt = h.salt, .prev = h.crc, .seq = h.seq + 1};
	v->proven_durable = h.durable > v->proven_durable ? h.durable : v->proven_durable;
	if (walk_segment_records(v, w, number, e) < 0)
		return -1;
	if (v->sealed || number == v->newest)
		return 0;
	at.offset = v->end;
	at.index = w->last.index + 1;
	return wal_damaged_error(at, "invalid record in a completed segment", e);
}

/* ---- Distinguishing a torn tail from damage */

/*
 * Returns true if a valid record that starts in [from, used) shows that the log's first missing
 * record was durable.
 */
static bool later_record_proves_durable(const struct wal_scan *v, const struct buf *b, size_t from,
                                        size_t used)
{
	for (size_t at = from; at < used && at + WAL_RECORD_FIXED <= b->len;
	     at += WAL_RECORD_ALIGN) {
		const char *p = b->data + at;
		struct wal_record r;

		if (le_get64(p) != 0 && wal_record_peek(p, b->len - at, v->chain.salt, &r) &&
		    r.durable >= v->chain.seq)
			return true;
	}
	return false;
}

/*
 * Checks a segment after the newest valid segment.  It may contain only zeros or the remains of
 * unsynced writes.
 */
static int check_unused_segment(struct wal_scan *v, struct wal *w, uint64_t number, struct err *e)
{
	struct wal_position at = {
	    .segment = v->newest, .offset = v->end, .index = w->last.index + 1};
	struct buf b = {0};
	size_t used;
	int r = wal_load_segment(w, number, &b, NULL, e);

	used = r < 0 ? 0 : len_without_trailing_zeros(b.data, b.len);
	if (r == 0 && used > 0 && !v->sealed)
		r = wal_damaged_error(
		    at,
		    "a later segment has data, but this segment has no end marker (SEAL record)",
		    e);
	if (r == 0 && used > 0 && number > v->newest + 1)
		r = wal_damaged_error((struct wal_position){.segment = number, .index = at.index},
		                      "it has data, but the previous segment has no header", e);
	if (r == 0 && later_record_proves_durable(v, &b, 0, used)) {
		at = (struct wal_position){.segment = v->newest + 1, .index = w->last.index + 1};
		r = wal_damaged_error(at,
		                      "its header is invalid, but a later record shows that it had "
		                      "been synced to disk",
		                      e);
	}
	v->stray_bytes += used;
	buf_done(&b);
	return r;
}

/*
 * Returns the offset of the first record in the newest segment that is not known to be durable, or
 * 0 if that applies to all its records.
 */
static size_t find_first_unproven_record(const struct wal_scan *v)
{
	size_t at = WAL_HEAD_LEN;
	struct wal_record r;

	while (at < v->end && wal_record_peek(v->file.data + at, v->end - at, v->chain.salt, &r) &&
	       r.seq <= v->proven_durable)
		at += wal_record_padded_len(&r);
	return at == WAL_HEAD_LEN ? 0 : at;
}

static int check_wal_tail(struct wal_scan *v, struct wal *w, struct err *e)
{
	struct wal_position at = {
	    .segment = v->newest, .offset = v->end, .index = w->last.index + 1};
	size_t used = len_without_trailing_zeros(v->file.data, v->file.len);

	/*
	 * Nonzero bytes after the last valid record are a torn tail.  After a seal they are damage,
	 * because nothing is ever written there.
	 */
	v->tail = used > v->end ? used - v->end : 0;
	v->first_unproven = find_first_unproven_record(v);
	if (v->sealed && v->tail > 0)
		return wal_damaged_error(at, "there is data after its end marker (SEAL record)", e);
	if (later_record_proves_durable(v, &v->file, v->end, used))
		return wal_damaged_error(at,
		                         "this record is invalid, but a later record shows that it "
		                         "had been synced to disk",
		                         e);
	if (v->sealed && !wal_segment_exists(v, v->newest + 1))
		return wal_damaged_error(
		    (struct wal_position){.segment = v->newest + 1, .index = at.index},
		    "the file is missing", e);
	for (size_t i = 0; i < v->count; i++) {
		uint64_t number = v->numbers[i];

		if (number <= v->newest)
			continue;
		if (number > v->newest + (v->sealed ? 2 : 1))
			return wal_damaged_error(
			    (struct wal_position){.segment = number, .index = at.index},
			    "the segment number is too far past the end of the log", e);
		if (check_unused_segment(v, w, number, e) < 0)
			return -1;
	}
	return 0;
}

int wal_scan_segments(struct wal_scan *v, struct wal *w, struct err *e)
{
	if (list_wal_segments(v, w, e) < 0 || find_newest_wal_segment(v, w, e) < 0)
		return -1;
	if (v->newest == 0) {
		/*
		 * Without any valid header, the log must be new: only segment 1 may exist, with at
		 * most a torn header.
		 */
		if (v->count > 1 || (v->count == 1 && v->numbers[0] != 1))
			return wal_damaged_error((struct wal_position){.segment = v->numbers[0]},
			                         "no segment has a valid header", e);
		if (v->count == 1 && wal_load_segment(w, 1, &v->file, NULL, e) < 0)
			return -1;
		if (len_without_trailing_zeros(v->file.data, v->file.len) > WAL_HEAD_LEN)
			return wal_damaged_error((struct wal_position){.segment = 1, .index = 1},
			                         "its header is invalid", e);
		v->fresh = true;
		return 0;
	}
	if (find_first_needed_segment(v, w, e) < 0)
		return -1;
	v->proven_durable = 0;
	for (uint64_t number = v->first; number <= v->newest; number++)
		if (replay_wal_segment(v, w, number, e) < 0)
			return -1;
	return check_wal_tail(v, w, e);
}

void wal_scan_done(struct wal_scan *v)
{
	free(v->numbers);
	buf_done(&v->file);
	buf_done(&v->conf);
	replay_done(&v->replay);
}
