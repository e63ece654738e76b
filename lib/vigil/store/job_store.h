/*
 * job_store: an event store with the records of runs, and the job table that is computed from them.
 *
 * vigil check keeps a store for its host, and vigil serve keeps a store for all hosts.  A store has
 * one writer at a time, and only that writer changes the table:
 *
 *	job_store_open(&s, dir, true, now_ns, &e);
 *	job_store_add(&s, &record, &e);          for each record
 *	job_store_commit(&s, now_ns, &e);        one commit, one sync; updates s.jobs
 *	jobs_apply_heartbeat(s.jobs, &hb, &e);
 *	jobs_tick(s.jobs, now_ns);
 *	while (jobs_next_to_notify(s.jobs, &at, &ref))
 *	    ...                                  notify, then commit a RECORD_NOTIFIED
 *	job_store_maintain(&s, now_ns, &e);      saves the table next to the events
 *	job_store_close(&s);
 *
 * A record is an event in the stream HOST:USER:JOB, with the id of the run.  Records that are
 * already stored are ignored, so a batch can be submitted again after any failure.  The effects of
 * jobs_apply_heartbeat() and jobs_tick() exist only in the table.  If the table is lost, the next
 * heartbeats restore them.
 *
 * The directory contains `lock`, the disposable file `table`, and the event store events/.  The
 * retention rule of the event store keeps JOB_STORE_RUNS records of each job, and records up to the
 * age JOB_STORE_AGE.
 */
#ifndef SHOAL_VIGIL_STORE_JOB_STORE_H
#define SHOAL_VIGIL_STORE_JOB_STORE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "evlog/write/append.h"
#include "vigil/run/run_record.h"
#include "vigil/table/jobs.h"

/* The subdirectory with the event store, which evlog(1) can read. */
#define JOB_STORE_EVENTS  "events"
#define JOB_STORE_RUNS    500
#define JOB_STORE_AGE     "90d"
/*
 * Prefix of the id of a RECORD_STATE that only keeps a job from expiring in this store.  Such a
 * record is not sent to a server.
 */
#define JOB_STORE_KEPT_ID "kept-"

struct job_store { /* Callers may read `events` and `jobs`. */
	struct evlog *events;
	struct jobs *jobs;
	/* The remaining members are private. */
	struct commit *commit;
	struct buf text;
	struct buf positions; /* The array of struct stream_position for job_records_next(). */
	size_t bytes;         /* Total size of the records that wait for the commit. */
	/* Sequence number of the last event that was applied to the table. */
	uint64_t applied_sequence;
	/* The hashes of the runs that are only in the table, because the disk was full. */
	struct buf unstored;
	bool is_disk_full;    /* True if the last commit failed because the disk was full. */
	int64_t compacted_ns; /* When old events were last removed. */
	int dir;              /* The store's directory, or -1 if the store is not open. */
	int lock;             /* Descriptor that holds the writer's lock, or -1 for a reader. */
};

/*
 * Opens the store in an existing directory, and brings the table up to date.
 *
 * If `writes` is true, creates any missing parts and becomes the store's only writer.  That fails
 * with DIR_LOCK_BUSY (os/lock/dir_lock.h) if there is already a writer.  If `writes` is false,
 * fails with EVLOG_NO_STORE if nothing has been written yet.  Call job_store_close() afterwards,
 * even after a failure.
 */
int job_store_open(struct job_store *s, const char *dir, bool writes, int64_t now_ns,
                   struct err *e);
void job_store_close(struct job_store *s);

/*
 * Adds a copy of a record to the next commit.  A record whose id is NULL gets a new id.  Fails with
 * EINVAL if the id is not a valid name or the record is too large.  Call job_store_commit() as soon
 * as job_store_batch_is_full() returns true; that function checks the number of events and of
 * bytes.
 */
int job_store_add(struct job_store *s, const struct run_record *r, struct err *e);
bool job_store_batch_is_full(const struct job_store *s);

/* Returns 1 if the record is already in the event store, 0 if it is not, or -1 on error. */
int job_store_has(struct job_store *s, const struct run_record *r, struct err *e);
/*
 * Works like job_store_has(), but also returns 1 for a run that is only in the table because the
 * disk was full.
 */
int job_store_has_applied(struct job_store *s, const struct run_record *r, struct err *e);

/*
 * Makes all added records durable, and applies the new records to the table.  Records of a
 * permanently deleted stream are applied only to the table.
 *
 * On a full disk (file_is_full(), os/file.h) the call fails, but still applies all records to the
 * table, so that alerts can be sent.  Add the records again later; no run is counted twice.
 */
int job_store_commit(struct job_store *s, int64_t now_ns, struct err *e);

/*
 * A receipt identifies the newest event of the store.  If a store later recognizes the receipt, it
 * still has everything that it had then.  A new store, or a store that was restored from an earlier
 * backup, does not recognize it.  job_store_put_receipt() appends nothing if the event cannot be
 * read.
 */
void job_store_put_receipt(struct job_store *s, struct buf *b);
bool job_store_knows_receipt(struct job_store *s, struct span receipt);

/* Returns when r's job or host was removed, if that is its last stored record, or else 0. */
int64_t job_store_forgotten_ns(struct job_store *s, const struct run_record *r);

/*
 * Saves the table next to its events.  Once a day, also removes the events that the retention rule
 * no longer keeps.
 */
int job_store_maintain(struct job_store *s, int64_t now_ns, struct err *e);
/*
 * These are the two parts of job_store_maintain(), for a server that must not block during
 * compaction.  job_store_compaction_is_due() returns true once a day.  The caller should then
 * remove old events by calling evlog_compact() on a handle of its own.
 */
bool job_store_compaction_is_due(struct job_store *s, int64_t now_ns);
int job_store_save(struct job_store *s, struct err *e);
/*
 * Returns when the table was last saved.  Before the first save, returns when the directory was
 * created.  Returns 0 if the time is unknown.
 */
int64_t job_store_saved_ns(const struct job_store *s);

/*
 * Iterates over stored records, newest first.  The caller sets the first three members, and zeroes
 * the others.  A store supports only one iteration over the records of a job at a time.
 */
struct job_records {
	struct job_store *store;
	const struct job_entry *job; /* NULL for the records of all jobs and hosts. */
	uint32_t count_max;          /* 0 for no limit. */
	uint32_t count;
	uint64_t sequence;
	struct stream_position *position;
};

/*
 * This function and the next two return 1 if they have found a record, 0 if not, or -1 on error.
 * The record is valid until the next call on the store.
 */
int job_records_next(struct job_records *it, struct run_record *ret, struct err *e);
/* Gets the end of a run, which has its output.  `id` may be "". */
int job_store_get_run(struct job_store *s, const struct job_entry *job, const char *id,
                      struct run_record *ret, struct err *e);
int job_store_get_last_failure(struct job_store *s, const struct job_entry *job,
                               struct run_record *ret, struct err *e);

/*
 * Calls fn for the records of all jobs after `sequence`, oldest first, until fn returns a value
 * other than 0.  fn may commit records, but is not called for those new records.
 */
typedef int job_record_fn(const struct run_record *r, void *arg, struct err *e);
int job_store_each_after(struct job_store *s, uint64_t sequence, job_record_fn *fn, void *arg,
                         struct err *e);

/* Returns the id of the run that an event belongs to, given the id of the event. */
struct span job_store_run_id(struct span id);

/* Opens an event store whose writers wait for each other without a timeout. */
struct evlog *job_store_open_log(const char *path, int64_t now_ns, struct err *e);

/* Creates an empty event store, and opens it like job_store_open_log(). */
struct evlog *job_store_create_log(const char *path, uint64_t segment_size, int64_t now_ns,
                                   struct err *e);

#endif
