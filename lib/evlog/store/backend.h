/*
 * backend: the operations that differ between a store in a directory and a store in PostgreSQL.
 *
 * Each operation implements the public function with the same name, unless its comment says
 * otherwise.  The rules of commits (write/plan.c), retention (read/retain.c) and searches by time
 * (read/time.c) are the same for both kinds, and are built on these operations.
 */
#ifndef SHOAL_EVLOG_STORE_BACKEND_H
#define SHOAL_EVLOG_STORE_BACKEND_H

#include "evlog/admin/admin.h"
#include "evlog/cursor/cursor.h"
#include "evlog/read/read.h"
#include "evlog/store/remote.h"
#include "evlog/write/append.h"

/* A range of versions of a stream, as the stream was at the sequence at_most. */
struct stream_range {
	struct span stream;
	uint32_t from, to;
	uint64_t at_most;
};

/* The arguments of evlog_selected_seqs(). */
struct stream_selection {
	stream_selects_fn *selects;
	void *arg;
	uint64_t first, last;
};

/*
 * Callback for each_head(), which works like evlog_each_stream() but includes deleted streams.  In
 * a directory, `key` is the stream's index key.
 */
typedef int head_fn(const struct frame *head, uint64_t key, void *arg, struct err *e);

/* The first member of each backend's own state of a scan. */
struct scan {
	const struct evlog_reader *reader;
	struct evlog *s;
};

struct evlog_reader {
	int (*get)(struct evlog *s, uint64_t seq, struct frame *f, struct err *e);
	/* Reads the first intact frame from *seq up to at_most, and sets *seq to its sequence. */
	int (*next_frame)(struct evlog *s, uint64_t *seq, uint64_t at_most, struct frame *f,
	                  struct err *e);
	/* Like evlog_stream_head(), but also returns a deletion. */
	int (*newest_frame)(struct evlog *s, struct span stream, uint64_t at_most, struct frame *f,
	                    struct err *e);
	/* Replaces *f by the previous frame of its stream.  Returns 0 if there is none. */
	int (*previous_frame)(struct evlog *s, struct frame *f, struct err *e);
	int (*seek_oldest)(struct evlog *s, struct frame *f, struct err *e);
	int (*first_version)(struct evlog *s, struct span stream, uint64_t at_most, uint32_t *ret,
	                     struct err *e);
	int (*get_version)(struct evlog *s, const struct stream_range *one, struct frame *f,
	                   struct err *e);
	int (*stream_seqs)(struct evlog *s, const struct stream_range *range, struct seqs *seqs,
	                   struct err *e);
	/* Searches all versions of the range's stream. */
	int (*find_by_id)(struct evlog *s, const struct stream_range *in, struct span id,
	                  struct frame *f, struct err *e);
	int (*selected_seqs)(struct evlog *s, const struct stream_selection *which,
	                     struct seqs *seqs, struct err *e);
	/* Returns 0 if each stream has its first event.  NULL if seek_oldest() is cheap. */
	int (*has_removed)(struct evlog *s, struct err *e);
	int (*each_head)(struct evlog *s, uint64_t at_most, head_fn *fn, void *arg, struct err *e);
	/*
	 * Calls erasures_add() for the permanent deletions from *after + 1 to `last`.  Lowers
	 * *after if the search has covered more.
	 */
	int (*find_erasures)(struct evlog *s, uint64_t *after, uint64_t last, struct err *e);
	void (*prefetch)(struct evlog *s, const struct span *streams, size_t n); /* May be NULL. */
	void (*prefetch_seqs)(struct evlog *s, const struct seqs *sorted);       /* May be NULL. */

	struct scan *(*scan_new)(struct evlog *s, uint64_t first, struct err *e);
	enum scan_result (*scan_next)(struct scan *sc, uint64_t last, struct frame *f,
	                              struct damage *d, struct err *e);
	void (*scan_free)(struct scan *sc);
};

struct cursor_backend {
	/* Locks the cursor and loads its state, for a struct cursor that has its store and name. */
	int (*acquire)(struct cursor *c, int64_t wait_ms, struct err *e);
	void (*close)(struct cursor *c); /* Also called after acquire() has failed. */
	int (*write)(struct cursor *c, struct err *e);
	int (*sync)(struct cursor *c, struct err *e); /* NULL if write() is durable. */
	int (*read)(struct evlog *s, const char *name, struct cursor_state *ret, bool *ret_held,
	            struct err *e);
	int (*remove)(struct evlog *s, const char *name, struct err *e);
	/* Appends the names of the cursors, each with a NUL.  Invalid names may be among them. */
	int (*list)(struct evlog *s, struct buf *ret, struct err *e);
};

/* The operations of remote.h, of which a directory needs none. */
struct server_backend {
	int (*refresh)(struct evlog *s, struct err *e);
	int (*poll)(struct evlog *s, int64_t gap_ms, struct err *e);
	bool (*get_alarm)(struct evlog *s, struct evlog_alarm *ret);
	int64_t (*clock_ns)(const struct evlog *s);
	bool (*adopt)(struct evlog *s);
	int (*connect)(struct evlog *s, bool retries, struct err *e);
	void (*set_outage_policy)(struct evlog *s, int64_t limit_ms,
	                          void (*warn)(const struct err *why));
	bool (*is_outage)(const struct err *e);
	void (*set_tick)(struct evlog *s, evlog_tick_fn *tick, void *arg);
	int (*lease_fd)(const struct evlog *s);
	void (*use_fence)(struct evlog *s, enum evlog_fence_use use);
};

struct evlog_backend {
	int (*create)(const char *path, const struct evlog_init *init, struct err *e);
	/* Sets the handle's path, uuid and format.  close() is called even if this fails. */
	int (*attach)(struct evlog *s, const char *path, const struct evlog_config *cfg,
	              struct err *e);
	void (*close)(struct evlog *s);
	int (*require_format)(struct evlog *s, struct err *e);

	uint64_t (*durable)(const struct evlog *s);
	uint64_t (*written)(const struct evlog *s);
	bool (*wait)(struct evlog *s, uint64_t seen, int64_t timeout_ms);
	bool (*explain_wait)(struct evlog *s, struct err *ret);

	int (*commit)(struct evlog *s, struct commit *c, enum commit_mode mode,
	              struct commit_result *r, struct err *e);
	int (*sync)(struct evlog *s, uint64_t sequence, struct err *e);
	int (*sync_others)(struct evlog *s, struct err *e);

	const struct evlog_reader *reader;
	const struct cursor_backend *cursors;
	const struct admin_backend *admin;
	const struct server_backend *server; /* NULL for a directory. */
};

extern const struct evlog_backend dir_backend, pg_backend;
extern const struct cursor_backend dir_cursors;
extern const struct admin_backend dir_admin, pg_admin;

/*
 * Fails with EVLOG_FOREIGN unless the store is a directory.  The message says that `what` is not
 * possible, and continues with the advice.
 */
int store_require_directory(const struct evlog *s, const char *what, const char *advice,
                            struct err *e);

#endif
