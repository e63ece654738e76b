/*
 * pg_log: the backend for an event store in PostgreSQL, whose schema is pg_log.sql.
 *
 *	pg_log.c     opens the store, retries queries, and follows the end of the log
 *	pg_commit.c  sends planned commits
 *	pg_read.c    reads events, with pg_page.c
 *	pg_cursor.c  keeps cursors
 *	pg_lease.c   holds leases, for remote.h
 *
 * pg_snapshot.c keeps snapshots, and admin/pg_admin.c serves stat and verify.
 */
#ifndef SHOAL_EVLOG_PG_PG_LOG_H
#define SHOAL_EVLOG_PG_PG_LOG_H

#include "dlock/pg/keeper.h"
#include "evlog/store/store_impl.h"
#include "net/pg/pg.h"

#define PG_LOG_TOPIC     "log" /* The text of the notification after a commit. */
/* A writer notifies at most once in this time, so a follower polls for as long afterwards. */
#define PG_NOTIFY_GAP_MS 20
#define PG_PAGE_ROWS     1024

/* The columns of a frame, in the table `log` and in the view `frames`. */
#define PG_FRAME "seq, time_us, version, is_deletion, stream, type, id, attrs, data"
enum { PG_SEQ, PG_TIME, PG_VERSION, PG_DELETION, PG_STREAM, PG_TYPE, PG_ID, PG_ATTRS, PG_DATA };

/* Frames in order of sequence, which belong to one caller. */
struct pg_page {
	struct pg_query rows;
	struct pg_query long_frame; /* The last frame that was too long for `rows`. */
};

/* The frames that this handle has written last, which a writer often reads at once. */
#define PG_RECENT_MAX 16
struct pg_recent {
	struct frame frames[PG_RECENT_MAX];
	size_t count;
	struct buf text;
};

struct pg_log {
	struct pg *client;
	void (*warn)(const struct err *why);
	struct err last_error; /* Why the current call is being retried, or code 0. */
	int64_t call_begin_ns;
	unsigned cancellations; /* How often the server has cancelled the current call. */
	evlog_tick_fn *tick;
	void *tick_arg;
	bool only_appends; /* As in struct evlog_config. */
	/* The schema has these routines, and the role may use them. */
	bool has_put_stream, has_put_event;
	bool has_warned;    /* The current outage has been reported. */
	struct err warning; /* The cause that was reported last. */
	int64_t next_warning_ns;
	bool is_away; /* The last poll of evlog_wait() has failed. */

	uint64_t durable, written;
	/* The newest event of RETAIN_STREAM up to the sequence rules_seen, or 0. */
	uint64_t rules_head, rules_seen;
	int64_t clock_offset_ns; /* The server's wall clock minus clock_boot_ns(). */
	int64_t next_poll_ns;    /* When evlog_wait() asks the server again. */
	int64_t poll_interval_ms;
	int64_t last_poll_ns;
	int64_t quiet_until_ns; /* No poll is made before this time, even after a notification. */
	int64_t next_notify_ns; /* A commit before this time sends no notification. */
	int64_t put_event_ns;   /* A commit before this time does not try put_event(). */
	int64_t next_listen_ns; /* When to repeat a LISTEN that the server has refused. */
	bool is_listening;

	struct pg_page page; /* The frames for evlog_get(). */
	/*
	 * The results of lookups take turns, because a caller may pass a name from the last frame.
	 */
	struct pg_query lookups[2];
	unsigned last_lookup;
	struct seqs wanted; /* The result of the last search, which the caller is about to read. */
	/* The stream of the last search by name, or "", and the first version that it found. */
	char wanted_stream[FRAME_NAME_MAX + 1];
	uint32_t wanted_version;
	uint64_t last_get, last_miss; /* The last sequence, and the last that needed a query. */
	size_t read_ahead;
	struct pg_scan *scan; /* The scan whose pages evlog_get() may use, or NULL. */
	struct pg_recent recent;

	struct pg_commit *commit; /* The commit in progress, or NULL. */

	bool has_keeper;
	struct lock_keeper keeper;
	pid_t keeper_parent;
	int64_t lease_ttl_ns;
	size_t open_leases;       /* Number of leases that are open or could not be released. */
	struct evlog_fence fence; /* Its lock is NULL if there is no fence. */
	enum evlog_fence_use fence_use;
};

/* ---- pg_log.c */

const char *pg_log_name(const struct evlog *s);

/*
 * Runs a query that may safely be repeated.  While the server is away, it is retried for
 * lock_timeout_ms, or until the stop callback or a pending signal ends the wait.
 */
int pg_log_run(struct evlog *s, struct pg_query *q, struct err *e);

/*
 * The parts of pg_log_run(), for a caller with its own loop.  pg_log_may_retry() pauses after an
 * error and returns true, or returns false and may replace the error.
 */
void pg_log_begin_call(struct evlog *s);
int pg_log_run_once(struct evlog *s, struct pg_query *q, struct err *e);
bool pg_log_may_retry(struct evlog *s, struct err *e);

int pg_log_refresh(struct evlog *s, struct err *e);
/* Forgets the events that the handle has read, because the server has lost some of them. */
void pg_log_drop_cache(struct evlog *s);
/* Records the durable end of the log that the server has reported. */
void pg_log_set_end(struct evlog *s, uint64_t durable);

/* Adds a sequence as a parameter.  UINT64_MAX becomes the greatest bigint. */
static inline void pg_add_seq(struct pg_query *q, uint64_t seq)
{
	pg_add_int(q, seq > INT64_MAX ? INT64_MAX : (int64_t)seq);
}

/* ---- pg_page.c */

/* Sets *f to a row with the columns PG_FRAME.  Fails with EVLOG_DAMAGED if it is not valid. */
int pg_get_frame(const struct pg_query *q, size_t row, struct frame *f, struct err *e);

/* Runs a query of frames, and moves it into the page. */
int pg_page_load(struct evlog *s, struct pg_page *p, struct pg_query *q, struct err *e);
/* Loads the frames of up to PG_PAGE_ROWS sequences. */
int pg_page_load_seqs(struct evlog *s, struct pg_page *p, const uint64_t *seqs, size_t count,
                      struct err *e);
/* Sets *q to the query for up to PG_PAGE_ROWS frames from `first` to `last`. */
void pg_page_query_range(const struct evlog *s, struct pg_query *q, uint64_t first, uint64_t last);
/* Loads the result of that query. */
int pg_page_load_range(struct evlog *s, struct pg_page *p, uint64_t first, uint64_t last,
                       struct err *e);
/* Reads a row.  Returns 1, or 0 if compaction has just removed the event, or -1 on error. */
int pg_page_get(struct evlog *s, struct pg_page *p, size_t row, struct frame *f, struct err *e);
/*
 * Calls fn for each stream that has events up to at_most.  The frame has only the stream's name,
 * the newest of these sequences, and the newest version of all.
 */
typedef int pg_head_fn(const struct frame *head, void *arg, struct err *e);
int pg_page_heads(struct evlog *s, uint64_t at_most, pg_head_fn *fn, void *arg, struct err *e);
/* Returns the row that has this sequence, or -1. */
ssize_t pg_page_find(const struct pg_query *rows, uint64_t seq);
void pg_page_done(struct pg_page *p);

/* ---- The other files. */

extern const struct evlog_reader pg_reader;
extern const struct cursor_backend pg_cursors;

int pg_log_commit(struct evlog *s, struct commit *c, enum commit_mode mode, struct commit_result *r,
                  struct err *e);

/* Sets the error EVLOG_LEASE_LOST, and returns -1. */
int pg_lease_lost_error(struct err *e);
void pg_lease_close_keeper(struct evlog *s);
int pg_lease_fd(const struct evlog *s);

#endif
