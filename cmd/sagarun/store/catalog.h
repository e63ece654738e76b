/*
 * catalog: lists the sagas of a store with the sequences of their records, and reads them in pages.
 *
 * A complete catalog comes from a scan of the whole log.  A summary is a catalog in which finished
 * sagas are only counted, except for failed jobs that have not been cleared.  It is saved
 * (cache.h), and the next caller scans only the events after it.  If those events do not show how
 * the counts have changed, as after a compaction, the summary is built again from the whole log.
 * A caller that continues a summary does not read older journals, and so misses damage in them.
 *
 * These functions exit if the store fails or memory runs out.
 *
 * The summary is a private file and not an event in the store, because readers may lack the right
 * to write, and other users could forge an event.  The cost is that the first listing on each host
 * reads the whole log.
 */
#ifndef SHOAL_CMD_SAGARUN_CATALOG_H
#define SHOAL_CMD_SAGARUN_CATALOG_H

#include "evlog/read/read.h"
#include "store/store.h"

/* The numbers of these kinds are saved; see CACHE_FORMAT. */
enum catalog_kind {
	CATALOG_SAGA,      /* The name is the id of a saga. */
	CATALOG_COMMITTED, /* `number` sagas of this name have committed and are not listed. */
	CATALOG_UNDONE,    /* The same for sagas that were rolled back. */
	CATALOG_WORKER,    /* This worker last ended a counted saga at the time `number`. */
	CATALOG_FAILURES,  /* The store has a stream of failures for this name (failures.h). */
	CATALOG_JOB_NAME   /* This name has had a job, a worker or a pause. */
};

struct catalog_facts {
	/* For a job, this is the time when it was first due.  For a job name, it is an index. */
	int64_t number;
	uint32_t job_name; /* For a job, the index of its name, from 1, or 0 if it is unknown. */
	uint32_t count;    /* Number of sequences.  If it is 0, the entry has been dropped. */
	uint8_t kind;      /* An enum catalog_kind. */
	bool is_job, is_cancelled;
	bool has_ended, is_marked_failed; /* These two describe the last record. */
};

struct catalog_entry {
	struct span name; /* A NUL follows the name. */
	struct catalog_facts facts;
	/* The records of a saga.  Another entry has one sequence, which determines its position. */
	uint64_t *seqs;
};

struct saga_catalog {
	struct catalog_entry **entries; /* The entries in the order of their last sequences. */
	size_t count;
	int status;           /* TOOL_IOERR if catalog_read() has skipped a damaged saga. */
	bool is_open_failure; /* The result of failure_is_open() for the saga that was read last. */
	uint32_t job_names;   /* The greatest index of a job name. */
	bool skips_queued_jobs; /* The caller will not read queued jobs, so pages omit them. */
	/* private: */
	struct evlog *log;
	size_t capacity;
	void *tree; /* The entries by kind and name, for tsearch(3). */
	struct arena memory;
	uint64_t through; /* The last sequence of the saved summary, or 0. */
	int64_t
	    lookups_max; /* The number of counted sagas that may be read instead of a rebuild. */
	int64_t lookups;
	bool reads_by_id; /* A scan is not enough, because of damage. */
	/* Copies of the records that the entries from batch_begin to before batch_end need. */
	size_t batch_begin, batch_end;
	struct seqs batch;
	struct frame *frames;
	struct arena batch_memory;
	struct saga_journal journal;
};

enum catalog_scope { CATALOG_COMPLETE, CATALOG_SUMMARY };

void catalog_open(struct saga_catalog *c, struct saga_store *store, enum catalog_scope scope);
void catalog_close(struct saga_catalog *c);

/* Returns entry i if it is of this kind and has not been dropped, or NULL. */
struct catalog_entry *catalog_get(const struct saga_catalog *c, size_t i, enum catalog_kind kind);

/* Returns true if the entry is a queued job, which its facts describe without catalog_read(). */
static inline bool catalog_is_queued_job(const struct catalog_entry *x)
{
	return x->facts.count == 1 && x->facts.job_name != 0;
}

/* Returns false if the scan of a complete catalog has found no event of this saga. */
bool catalog_has_seen(const struct saga_catalog *c, struct span id);

/*
 * Reads the saga of entry i like list_read_saga().  Returns NULL if the entry is not a readable
 * saga.  The journal is valid until the next call.  Ascending values of i are read in pages.
 */
struct saga_journal *catalog_read(struct saga_catalog *c, size_t i);

/* Appends the ids of the unfinished sagas that are not jobs, each terminated by NUL. */
void list_saga_ids(struct saga_store *store, struct buf *ret);

#endif
