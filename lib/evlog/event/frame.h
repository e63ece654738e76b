/*
 * frame: encodes and parses one event as one line of the log (evlog-format(5), version 1).
 *
 * Pure.  A frame is a line of text.  Its first FRAME_FIXED bytes are fixed-width columns, and the
 * rest is five fields separated by single spaces.  Numbers are hexadecimal.
 *
 *	off len  field
 *	  0   8  CRC32C of the bytes [9, start of DATA), seeded with the store's salt
 *	  9   1  kind: E event, D deletion of the stream, X stub for a lost event
 *	         (reserved: K audit)
 *	 10   1  flag: - plain, r redacted (the data was removed, but its CRC is kept)
 *	         (reserved: e encrypted data, c chained)
 *	 11   1  '.' on the last frame of a commit, '+' if more frames of it follow
 *	 13   8  length of the whole line, including the LF
 *	 22   8  CRC32C of DATA alone, so that the header of a redacted frame stays
 *	         valid and still identifies the original data
 *	 31   6  lag: the number of earlier events not known to be durable at the write
 *	 38  12  sequence in the store, consecutive from 1
 *	 51   8  version in the stream, consecutive from 0
 *	 60  12  prev: sequence of the stream's previous event, or 0 if there is none
 *	 73  12  jump: sequence of the stream's event at version v & (v - 1), or of its
 *	         last deletion if that is newer, or 0 if unknown. Jumps make seeks fast
 *	         (O(log n)) and never skip a deletion.
 *	 86  16  time at which the store recorded the event, in ns since 1970;
 *	         never decreases
 *	103      STREAM SP TYPE SP ID SP ATTRS SP DATA LF
 *
 * ATTRS is a compact JSON object with the other CloudEvents attributes, in which spaces are written
 * as \u0020, or "-" if there are none.  DATA is compact JSON, or "=" followed by base64 for binary
 * data, or "-" if there is no data.  A valid frame never contains a NUL, so a block of zeros in a
 * log is always a hole.
 */
#ifndef SHOAL_EVLOG_EVENT_FRAME_H
#define SHOAL_EVLOG_EVENT_FRAME_H

#include <stddef.h>
#include <stdint.h>

#include "base/span.h"

#define FRAME_FIXED     103
#define FRAME_NAME_MAX  255u        /* Longest stream name, type or id, in bytes. */
#define FRAME_ATTRS_MAX (64u << 10) /* Longest ATTRS field, in bytes. */
#define FRAME_DATA_MAX  (8u << 20)  /* Longest DATA field as stored, in bytes. */
/* Largest value of the lag column.  It stands for this lag or any greater one. */
#define FRAME_LAG_MAX   0xffffffu
#define FRAME_SEQ_MAX   ((1ull << 48) - 1) /* Largest sequence that fits into 12 hex digits. */
#define FRAME_MAX \
	(FRAME_FIXED + 3 * (FRAME_NAME_MAX + 1) + FRAME_ATTRS_MAX + 1 + FRAME_DATA_MAX + 1)
/* Length of the shortest frame, whose five fields have one byte each. */
#define FRAME_MIN (FRAME_FIXED + 10)

#define FRAME_EVENT    'E'
/* A deletion of the stream.  Later events with that name start a new stream. */
#define FRAME_DELETED  'D'
#define FRAME_STUB     'X'
#define FRAME_PLAIN    '-'
#define FRAME_REDACTED 'r'

struct frame {
	char kind;
	char flag;
	bool last; /* True for the last frame of a commit. */
	uint32_t len;
	uint32_t data_crc;
	uint32_t lag;
	uint32_t version;
	uint64_t seq;
	uint64_t prev;
	uint64_t jump;
	uint64_t time_ns;
	/* The five variable-length fields, borrowed from the line. */
	struct span stream, type, id, attrs, data;
};

enum frame_result {
	FRAME_OK,
	/*
	 * The buffer ends before the frame does.  f->len is the length that the frame claims, or 0
	 * if that is not known yet.
	 */
	FRAME_SHORT,
	/* The frame is valid except for its final LF.  The next frame begins after f->len bytes. */
	FRAME_NO_LF,
	FRAME_BAD /* The bytes are not a valid frame of this store. */
};

/*
 * Completes a frame by writing its fixed columns and header CRC.  `line` has f->len bytes, and the
 * variable-length fields must already be in place from offset FRAME_FIXED on.  `data_at` is the
 * offset of DATA in the line.  Uses kind, flag, last, len, data_crc, lag, version, seq, prev, jump
 * and time_ns of *f.
 */
void frame_seal(char *line, size_t data_at, const struct frame *f, uint32_t salt);

/* Parses the frame that begins at p[0], and checks the CRCs of both its header and its data. */
enum frame_result frame_parse(const char *p, size_t n, uint32_t salt, struct frame *f);

/*
 * Like frame_parse(), but does not check the CRC of the data.  Used when only following pointers
 * between events.
 */
enum frame_result frame_parse_header(const char *p, size_t n, uint32_t salt, struct frame *f);

/*
 * Returns the `prev` column of a supposed frame without validating the frame, or 0 if there is
 * none.  The result is only a hint.
 */
uint64_t frame_peek_prev(const char line[FRAME_FIXED]);

/*
 * Returns true if readers see the frame, which is the case for events and deletions but not for
 * stubs.
 */
static inline bool frame_is_event(const struct frame *f)
{
	return f->kind == FRAME_EVENT || f->kind == FRAME_DELETED;
}

/* The type and the two possible data values of a deletion (FRAME_DELETED). */
#define FRAME_DELETED_TYPE "evlog.deleted"
#define FRAME_DELETED_SOFT "{\"hard\":false}"
#define FRAME_DELETED_HARD "{\"hard\":true}"

/*
 * Returns true if the frame deletes its stream permanently.  This is decided by the CRC of the
 * data, so it also works for redacted frames.
 */
bool frame_is_hard_delete(const struct frame *f);

/*
 * Returns the seed for a store's CRCs.  It makes the frames of one store invalid in any other
 * store.
 */
uint32_t frame_salt(const unsigned char uuid[16]);

/*
 * Lengths of the first and last line of a segment, including the LF.  The first line (the header)
 * names the store and the first sequence.  The last line (the seal) marks the segment as complete.
 */
#define FRAME_HEAD_LEN 192
#define FRAME_SEAL_LEN 128

struct frame_head {
	unsigned char uuid[16];
	uint64_t base; /* Sequence of the segment's first event. */
	/*
	 * Number of events that compaction has removed.  If it is not 0, the sequences have gaps.
	 */
	uint64_t gone;
};

struct frame_seal {
	/* The range of sequences in the segment.  If it is empty, last is first - 1. */
	uint64_t first, last;
	uint64_t bytes; /* Size of the segment file, including the seal. */
	/* Range of the recorded times in ns, including those of removed events. */
	uint64_t time_min, time_max;
	/* Number of removed events, repeated from the header in case that is damaged. */
	uint64_t gone;
};

void frame_put_head(char line[FRAME_HEAD_LEN], const struct frame_head *h);
bool frame_get_head(const char *p, size_t n, struct frame_head *h);
void frame_put_seal(char line[FRAME_SEAL_LEN], const struct frame_seal *s, uint32_t salt);
enum frame_result frame_get_seal(const char *p, size_t n, uint32_t salt, struct frame_seal *s);

#endif
