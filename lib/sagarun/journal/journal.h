/*
 * journal: reads and writes the records of a saga in an event store, and tracks the resulting
 * state.
 *
 * The journal is the stream saga-ID.  Writes use optimistic concurrency: a process can only append
 * after the last version that it has read.  If another writer was faster, nothing is written, and
 * the process must read the journal again.  The runner, the supervisors and operators therefore
 * never act on an outdated state.
 *
 * Writes are durable when they return, except for journal_append() and journal_begin(), which let
 * the caller prepare its next action before the sync.
 */
#ifndef SHOAL_SAGARUN_JOURNAL_JOURNAL_H
#define SHOAL_SAGARUN_JOURNAL_JOURNAL_H

#include "base/buf.h"
#include "base/trace.h"
#include "evlog/store/remote.h"
#include "evlog/write/append.h"
#include "sagarun/job/job.h"
#include "sagarun/journal/record.h"
#include "sagarun/journal/sign.h"

/* The additional state of a journal that belongs to a job. */
struct journal_job {
	uint64_t seq; /* Sequence of the record SagaSubmitted, or 0 if the saga is not a job. */
	struct job_request request; /* Its spans point into `text`. */
	struct buf text;
	char trace[TRACE_TEXT_LEN + 1]; /* The submitter's TRACEPARENT, or "". */
	/* The workers that wrote first and last, or "".  The inner sagas of a job have them too. */
	char first_worker[JOB_WORKER_MAX + 1], worker[JOB_WORKER_MAX + 1];
	char parent[SAGA_ID_MAX + 1]; /* The job whose command has begun this saga, or "". */
	bool is_cancelled;            /* An operator has asked for the rollback. */
};

/* The recorded details of a step.  The journal owns the memory, and a span may be empty. */
struct journal_step {
	struct span message; /* The message of its last attempt, as a JSON string. */
	struct span dir; /* In a job, the JSON directory in which a step with an undo has run. */
	struct span text, environment; /* In a script, its JSON and its encrypted environment. */
};

struct saga_journal {        /* Callers may read the members. */
	struct evlog *store; /* The store is borrowed. */
	char id[SAGA_ID_MAX + 1];
	char stream[sizeof(SAGA_STREAM_PREFIX) + SAGA_ID_MAX]; /* The name of its stream. */
	struct saga_def *def; /* The definition, or NULL if the saga does not exist yet. */
	struct saga *saga;    /* The state after the records that were read. */
	/* The JSON definition from the first record.  For a script it has no steps. */
	struct buf definition;
	struct buf params; /* The parameters, as a JSON object of strings. */
	struct buf dir; /* Working directory of the commands as a C string, or "" if any will do. */
	struct span variables, env,
	    keys; /* These members of the records, which the journal owns. */
	/* The encrypted environment of the saga, or an empty span. */
	struct span environment;
	/* For writing: the environment of a script's call that repeats a step, or an empty span. */
	struct span repeat_environment;
	/* The output of each step as JSON, or an empty span.  The journal owns the memory. */
	struct span *outputs;
	/* For each step of a script, how its exact output differs; see output.h. */
	struct span *printed;
	struct journal_step *steps;
	/*
	 * The steps that have an output, in the order in which the outputs were recorded.
	 * outputs_replaced counts how often a step's output was replaced by a later record.
	 */
	uint16_t *output_order;
	size_t output_count;
	unsigned outputs_replaced;
	uint32_t first, next;  /* Versions of the first record, and of the next record. */
	uint64_t last_seq;     /* Sequence of the last record that was applied. */
	uint32_t last_version; /* Version of that record. */
	struct journal_job job;
	/* The name of the worker for which this process writes records, or NULL. */
	const char *worker;
	/*
	 * Key and state for signatures, borrowed.  NULL if only this user can write the store, or
	 * if the records are only displayed.
	 */
	const struct saga_sign *sign;
	bool trusts_dirs; /* No other user can have chosen the `dir` of a step. */
	bool trusts;      /* Also accept records that are not signed. */
	/* The caller has compared the definition with its own, so signatures are not verified. */
	bool is_checked_by_caller;
	const char *trace; /* The writer's TRACEPARENT, or NULL. */
	/* Do not keep outputs, step texts and messages, because the caller does not use them. */
	bool is_brief;
	bool is_partial; /* Only some records were read, by journal_read_partial(). */
	/* Since the partial read, a record has appeared that requires a full read. */
	bool is_outdated;
	bool has_rollback;     /* A rollback has begun, even if its record is not applied. */
	bool has_event_note;   /* See struct saga_record. */
	bool was_interrupted;  /* The rollback followed a signal or a crash, and no failure. */
	bool keeps_transcript; /* Keep the newest events for journal_get_transcript(). */
	/* The commit that ends the saga also releases the store's fence (evlog_use_fence()). */
	bool releases_fence;
	/* private: */
	struct span last_environment; /* A later record may have only its id. */
	struct buf transcript;
	size_t capacity; /* Number of steps for which the arrays are allocated. */
	struct commit *commit;
	struct buf data;
	/*
	 * Copy of the current event, because other users could change the log while we verify it.
	 */
	struct buf copy;
	uint64_t read_through; /* The end of the log at the last complete read. */
	uint64_t put;          /* The last sequence that was written through this struct. */
	struct arena memory;
	/* Records before this version have already been passed to on_record(). */
	uint32_t reported_until;
	/* Called once for each record that is read. */
	void (*on_record)(void *arg, const struct saga_record *r);
	void *on_record_arg;
};

/*
 * Initializes a journal without reading it.  The id must satisfy saga_id_is_valid().  Call
 * journal_done() afterwards.
 */
void journal_init(struct saga_journal *j, struct evlog *store, const char *id);
void journal_done(struct saga_journal *j);

/*
 * Reads the new records and returns their number, or -1 on error.  j->def stays NULL while the saga
 * has no records.  Fails with EBADMSG if the records are inconsistent.  Fails with EPERM if a
 * record lacks our signature, in which case it is not applied, or if records that were seen earlier
 * are missing.
 *
 * Only durable records are visible.  A writer may have died before its sync, so call
 * journal_sync_store() before making a decision.  On a server, records of other processes become
 * visible only after that call, evlog_refresh(), evlog_wait() or a commit.
 *
 * In a script, three kinds of records are ignored: a step that is added twice, a step that is added
 * after the end, and a second end.  Their writers missed an earlier record that was not durable
 * yet, and they had no effect.
 */
int journal_read(struct saga_journal *j, struct err *e);

/*
 * Reads only the records that the next step of a script needs, so that the time does not grow with
 * the number of steps.  These are the first record, the last step, and the step called `name`.
 * Returns 1 on success, 0 if the caller must read the whole journal, for example because a step is
 * not settled, or -1 on error.
 *
 * Nothing may have been read before, and the caller must hold the saga's lock.  The journal then
 * contains only these steps, in their order, and can only be used to add a step and run it.
 */
int journal_read_partial(struct saga_journal *j, struct span name, struct err *e);

/*
 * Reads only the first and last records of a saga that has ended, which show how and when it ended
 * but nothing about its steps.  Returns 1 on success, 0 without reading anything if the saga has
 * not ended, or -1 on error.
 */
int journal_read_end(struct saga_journal *j, struct err *e);

/* Discards everything that was read, so that the next read starts from the beginning. */
void journal_rewind(struct saga_journal *j);

/*
 * Appends records atomically after the last record that was read, and applies them.  Returns 1 on
 * success, 0 if another writer was faster and the caller must read and decide again, or -1 on
 * error.  The records are not durable yet: call journal_sync() before anything depends on them.
 */
int journal_append(struct saga_journal *j, const struct saga_record *records, size_t count,
                   struct err *e);
int journal_sync(const struct saga_journal *j, struct err *e);

/* Makes everything that any process has written to the store durable and visible. */
int journal_sync_store(struct evlog *store, struct err *e);

/* Calls journal_append() and then journal_sync().  Returns the same values as journal_append(). */
int journal_append_and_sync(struct saga_journal *j, const struct saga_record *records, size_t count,
                            struct err *e);

/*
 * Appends the first record of the saga, without a sync.  Only the members token, definition
 * (compact JSON), params, dir, environment, env, parent, keys, is_parallel, has_consumer and
 * keeps_steps of *begun are used.  Returns 1 on success, 0 if a saga with this id already exists,
 * or -1 on error.
 *
 * If *j has a saga, the same commit removes it, and its undone steps get new idempotency keys.
 */
int journal_begin(struct saga_journal *j, const struct saga_record *begun, struct err *e);

/* Like journal_append(), for records that also add their steps.  `def` defines those steps. */
int journal_append_with(struct saga_journal *j, const struct saga_def *def,
                        const struct saga_record *records, size_t count, struct err *e);

/*
 * Records the end of an attempt, regardless of what others have written meanwhile.  Does nothing if
 * the end of this attempt is already recorded.  Fails if the records that were read no longer
 * exist.
 */
int journal_end_attempt(struct saga_journal *j, const struct saga_record *r, struct err *e);

/*
 * Adds the deletion of this journal, which must have been read, to a commit.  The commit may delete
 * other journals too.
 */
int journal_add_removal(const struct saga_journal *j, struct commit *c, struct err *e);

/* ---- Transcripts, which pass events to another process, so that it need not read the store. */

void journal_put_event(struct buf *transcript, const struct frame *f);

/* Returns the events from `version` on, or an empty span if they are no longer kept. */
struct span journal_get_transcript(const struct saga_journal *j, uint32_t version);

/* Applies the events of a transcript, as journal_read() would. */
int journal_apply_transcript(struct saga_journal *j, struct span transcript, struct err *e);

/* ---- Jobs. */

static inline bool journal_is_job(const struct saga_journal *j)
{
	return j->job.seq != 0;
}

/* Returns the sequence at which the job was first submitted, before any change of its request. */
static inline uint64_t journal_job_order(const struct saga_journal *j)
{
	return j->job.request.order != 0 ? j->job.request.order : j->job.seq;
}

/*
 * Returns a copy of the state, which the caller frees, or NULL if memory runs out.  If `def` is not
 * the journal's definition, it is the state of a job that is about to begin with `def`.
 */
struct saga *journal_copy_state(const struct saga_journal *j, const struct saga_def *def);

struct job_submission {
	const char *id;
	struct span request; /* The result of job_request_encode(). */
	const char *trace;   /* The submitter's TRACEPARENT, or NULL. */
};

/* Adds the first record of a job to a commit.  The store rejects it if the saga exists. */
int journal_add_submission(const struct evlog *store, const struct job_submission *job,
                           struct commit *c, struct err *e);

/*
 * Adds the deletion of a job that has ended, and of the ended jobs and inner sagas that its steps
 * have started.  A new job with this id would otherwise find the steps of the old job already done.
 * Unless ret_keys is NULL, it gets the generations of the keys for such a new job (keys.h).
 */
int journal_add_removal_with_inner(const struct saga_journal *j, struct commit *c,
                                   struct buf *ret_keys, struct err *e);

/*
 * Ends a queued job without beginning it.  *undoing is the record SagaUndoing with the reason.
 * Returns the same values as journal_append_and_sync().
 */
int journal_cancel_queued(struct saga_journal *j, const struct saga_record *undoing, struct err *e);

struct queued_job {
	char id[SAGA_ID_MAX + 1];
	uint32_t next_version; /* The member `next` of its journal. */
};

/* Adds the records of journal_cancel_queued() to a commit, which must be atomic. */
int journal_add_cancellation(struct evlog *store, const struct queued_job *job,
                             const struct saga_record *undoing, struct commit *c, struct err *e);

#endif
