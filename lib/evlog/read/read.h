/*
 * read: reads events from a store, without a lock.
 *
 * A reader sees each event once and in order, up to a durable sequence that the caller passes as
 * `last` or `at_most`.  Damaged frames are skipped, but always reported.
 *
 * A stream that is read by its name starts after its last deletion.  If its newest event is a
 * deletion, the stream does not exist, or reading fails with EVLOG_DELETED if the deletion was
 * permanent.  Retention rules (retain.h) hide the events that they exclude.  Scans and evlog_get(),
 * in contrast, return all events in the log.
 */
#ifndef SHOAL_EVLOG_READ_READ_H
#define SHOAL_EVLOG_READ_READ_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "evlog/event/seqs.h"
#include "evlog/store/store.h"

/* A range of the log without a valid event. */
struct damage {
	char file[64];        /* The segment's path, such as "log/0000000000000001.evl". */
	uint64_t offset;      /* Offset of the first damaged byte. */
	uint64_t bytes;       /* Number of bytes up to the next valid line. */
	uint64_t first, last; /* The range of missing sequences. */
};

/* A sequential reader of the whole log, used for --all, prefixes, tail -f, verify and export. */
struct scan;

struct scan *scan_new(struct evlog *s, uint64_t first, struct err *e);
void scan_free(struct scan *sc);

/* The result of scan_next().  A positive value means that the scan can continue. */
enum scan_result {
	SCAN_ERROR = -1,
	SCAN_END = 0,   /* There is no further event yet. */
	SCAN_EVENT = 1, /* *f is the next event, which is borrowed until the next call. */
	SCAN_DAMAGE = 2 /* Damage was skipped, and *d describes it. */
};

/*
 * Reads the next event with a sequence up to `last`.  Fails with EVLOG_FOREIGN if a server has lost
 * events that the scan has passed.
 */
enum scan_result scan_next(struct scan *sc, uint64_t last, struct frame *f, struct damage *d,
                           struct err *e);

/*
 * Reads the durable event with the given sequence.  Returns 1 if found, 0 if not, or -1 on error.
 * *f is valid until the next call on this store.
 */
int evlog_get(struct evlog *s, uint64_t seq, struct frame *f, struct err *e);

/*
 * Finds the newest event of a stream with a sequence up to at_most.  Returns 1 if found, 0 if the
 * stream does not exist, or -1 on error.
 */
int evlog_stream_head(struct evlog *s, struct span stream, uint64_t at_most, struct frame *f,
                      struct err *e);

/*
 * Prefetches the index entries and frames of a few dozen streams that will be read next.  This only
 * affects speed.
 */
void evlog_prefetch(struct evlog *s, const struct span *streams, size_t n);

/*
 * Finds the first visible version of a stream, in O(log^2 n) steps.  Returns 1 if found, 0 if the
 * stream does not exist, or -1 on error.
 */
int evlog_first_version(struct evlog *s, struct span stream, uint64_t at_most, uint32_t *ret,
                        struct err *e);

/*
 * Sets *ret to the version that the next event of a stream will get, even if the stream is deleted
 * or does not exist.
 */
int evlog_next_version(struct evlog *s, struct span stream, uint32_t *ret, struct err *e);

/*
 * Finds the event of a stream with the given version, in O(log n) steps.  Returns 1 if found, 0 if
 * not, or -1 on error.
 */
int evlog_get_version(struct evlog *s, struct span stream, uint32_t version, uint64_t at_most,
                      struct frame *f, struct err *e);

/*
 * Describes which events of a stream the retention rules hide, for code that reads the stream by a
 * scan.
 */
struct hidden {
	uint32_t last;  /* The stream's newest version, which is never hidden. */
	uint32_t below; /* Versions below this number are hidden. */
	uint64_t old;   /* Events up to this sequence are hidden because of their age. */
};
int evlog_get_hidden(struct evlog *s, struct span stream, uint64_t at_most, struct hidden *ret,
                     struct err *e);

static inline bool is_event_hidden(const struct hidden *h, uint32_t version, uint64_t seq)
{
	return version < h->last && (version < h->below || seq <= h->old);
}

/*
 * Finds the event of a stream that has the given id and a sequence up to at_most.  Returns 1 if
 * found, 0 if not, or -1 on error.
 */
int evlog_find_by_id(struct evlog *s, struct span stream, struct span id, uint64_t at_most,
                     struct frame *f, struct err *e);

/*
 * Appends to *seqs the sequences of a stream's events with versions `from` to `to`, in order.
 * Fails with EVLOG_DAMAGED if the stream's chain of pointers is broken.  If the break is a loss
 * that repair has accepted, the error is EVLOG_GAP, and the caller should read the stream by a scan
 * instead.
 */
int evlog_stream_seqs(struct evlog *s, struct span stream, uint32_t from, uint32_t to,
                      uint64_t at_most, struct seqs *seqs, struct err *e);

/*
 * Announces that evlog_get() will be called for these sequences, in ascending order.  A server then
 * sends them in pages.  This only affects speed.
 */
void evlog_prefetch_seqs(struct evlog *s, const struct seqs *sorted);

/* Callback that returns true for the streams that evlog_selected_seqs() should include. */
typedef bool stream_selects_fn(struct span stream, void *arg);
/*
 * Sets *seqs to the sequences from `first` to `last` that belong to the selected streams, in order,
 * including deletions and hidden events.  Returns 1 on success, 0 if the caller should scan the log
 * instead because that is necessary or cheaper, or -1 on error.
 */
int evlog_selected_seqs(struct evlog *s, stream_selects_fn *selects, void *arg, uint64_t first,
                        uint64_t last, struct seqs *seqs, struct err *e);

/*
 * Callback for evlog_each_stream(), which passes it each stream's newest event up to at_most, in
 * order of sequence.  The callback returns 0 to continue, 1 to stop, or -1 on error.  Deleted
 * streams are omitted.  So are streams whose newest event is damaged, in which case the iteration
 * finishes and then fails with EVLOG_DAMAGED.
 */
typedef int stream_fn(const struct frame *head, void *arg, struct err *e);
int evlog_each_stream(struct evlog *s, uint64_t at_most, stream_fn *fn, void *arg, struct err *e);

/* Counts the streams in the store, including deleted streams. */
int evlog_count_streams(struct evlog *s, uint64_t *ret, struct err *e);

/*
 * Finds the first sequence up to at_most that was recorded at or after time_ns.  Sets *ret to
 * at_most + 1 if there is none.
 */
int evlog_sequence_at_time(struct evlog *s, uint64_t time_ns, uint64_t at_most, uint64_t *ret,
                           struct err *e);

/*
 * Finds the last sequence that was recorded before time_ns.  If a clock was set back, events with
 * later times may precede that sequence.
 */
int evlog_sequence_before_time(struct evlog *s, uint64_t time_ns, uint64_t at_most, uint64_t *ret,
                               struct err *e);

#endif
