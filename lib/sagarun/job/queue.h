/*
 * queue: a worker's table of unfinished jobs, which decides the job that a free runner gets next.
 *
 * Pure.  There is no queue on disk.  A worker follows the log, adds a job when it is submitted, and
 * removes it when it has ended.  The table says only when a job is worth looking at.  The runner
 * then claims the job and reads its journal, so a wrong guess costs time but never correctness.
 *
 * A job is in one of these places:
 *
 * - Ready: it can be taken now.  Higher priorities come first, and then older jobs.
 * - Scheduled: it becomes ready at a certain time.
 * - Taken: a runner of this worker has it.
 * - Parked: nothing can happen until the job gets a new record, as when it is stuck.
 * - Withheld: it would be ready, but its group is paused.
 * - Foreign: it is for other workers, and is kept only for checkpoints (checkpoint.h).
 *
 * A scheduled or parked job may also wait at the gate of a guard that has refused it.  A gate makes
 * one job ready at a time.  Otherwise a whole backlog would be refused again for each admitted job.
 *
 * All times are wall-clock times in nanoseconds.
 *
 * After an error such as a full disk, a worker pauses for 1 to 32 seconds and tries again.  If a
 * program or the working directory is missing, only the jobs of that name back off in this way.
 * The worker also leaves the list of workers for that name, so that `shoal doctor` reports the
 * jobs.
 */
#ifndef SHOAL_SAGARUN_JOB_QUEUE_H
#define SHOAL_SAGARUN_JOB_QUEUE_H

#include "base/err.h"
#include "base/hash.h"
#include "base/heap.h"
#include "base/span.h"
#include "sagarun/state/saga.h"

enum queue_place {
	QUEUE_READY,
	QUEUE_SCHEDULED,
	QUEUE_TAKEN,
	QUEUE_PARKED,
	QUEUE_WITHHELD,
	QUEUE_FOREIGN
};

/* Why a job is scheduled for later. */
enum queue_reason {
	QUEUE_DELAYED, /* The job was submitted with a time, or may wait indefinitely. */
	QUEUE_PAUSED,  /* The job has begun, and waits for a retry or a timer. */
	QUEUE_HELD     /* Another worker seems to have the job, and may die. */
};

/* When to look at a job next. */
struct queue_time {
	int64_t ns; /* 0 means now, and INT64_MAX means after the job's next record. */
	enum queue_reason reason;
};

/* The jobs of further guards only wait for their own times. */
#define QUEUE_GATES 64u

struct queue_gate {
	struct heap waiting;
	struct saga_refusal last;
	int64_t open_ns;   /* When to make the next job ready. */
	int64_t closed_ns; /* When the polls began. */
	uint32_t polls;    /* Number of refusals in a row that did not say how long to wait. */
};

/* The caller can divide the jobs into this many groups, which are paused separately. */
#define QUEUE_GROUPS 256u

struct queue_job {
	uint64_t seq; /* Sequence of the job's SagaSubmitted. */
	/* The caller may change these two before it schedules the job. */
	uint64_t
	    order; /* Among jobs of one priority, a lower number comes first.  Initially seq. */
	uint8_t group;
	int priority;
	enum queue_place place;
	enum queue_reason reason;
	unsigned crashes; /* For the caller: how many runners in a row have died with this job. */
	unsigned lost_claims; /* For the caller: how often in a row another runner has had it. */
	uint8_t fit;          /* For the caller: whether it runs the job, or why not. */
	uint32_t released_by; /* The gate that has made the job ready, or 0. */
	/* For the caller: the job has further records, or was passed to a runner. */
	bool may_have_begun;
	/* private: */
	struct queue_gate *gate; /* The gate at which the job waits, or NULL. */
	struct heap_node gate_node;
	uint64_t root_seq; /* The seq of the first ancestor, or of the job itself. */
	unsigned depth;    /* Number of ancestors. */
	uint64_t
	    last_seq; /* Sequence of the newest record that is known to the table or a runner. */
	struct heap_node node;
	struct queue_job *next; /* The next job in the same bucket of the hash table. */
	char id[];
};

/* Zero the struct, and fill `key` with random bytes. */
struct job_queue {
	unsigned char key[HASH_SIP_KEY_LEN];
	size_t count;
	/* private: */
	struct queue_job **buckets;
	size_t bucket_count;
	struct heap ready, scheduled;
	struct queue_gate gates[QUEUE_GATES];
	bool is_group_paused[QUEUE_GROUPS];
};

void queue_done(struct job_queue *q);

struct queue_job *queue_find(const struct job_queue *q, struct span id);

/* Iterates over all jobs in no particular order.  `job` is NULL at first, and so is the end. */
struct queue_job *queue_next_job(const struct job_queue *q, const struct queue_job *job);

/*
 * Adds a foreign job, in place of any job with the same id.  queue_schedule() then makes it a job
 * of this worker.  Returns NULL if out of memory.
 */
struct queue_job *queue_add(struct job_queue *q, struct span id, uint64_t seq, int priority,
                            struct err *e);
void queue_remove(struct job_queue *q, struct queue_job *job);

/* Records that the job with this id has submitted `job`.  An unknown id is ignored. */
void queue_set_parent(const struct job_queue *q, struct queue_job *job, struct span id);

/* Sets when to look at a job next, wherever the job is now. */
void queue_schedule(struct job_queue *q, struct queue_job *job, struct queue_time when);

/*
 * Notes that a job has a record at `seq`, and schedules the job for `when`.  Nothing is scheduled
 * if the job is foreign or taken, or if a runner has already seen that record.
 */
void queue_note_record(struct job_queue *q, struct queue_job *job, uint64_t seq,
                       struct queue_time when);

/* Withholds the jobs of a group whenever they become ready, or makes them ready again. */
void queue_pause_group(struct job_queue *q, uint8_t group, bool pauses);

/* Makes the jobs ready that are due at now_ns. */
void queue_advance(struct job_queue *q, int64_t now_ns);

/* Returns the first job that is ready at now_ns and marks it as taken, or returns NULL. */
struct queue_job *queue_take(struct job_queue *q, int64_t now_ns);

/*
 * Like queue_take(), but passes over up to `skip` jobs, which must be less than QUEUE_CHOICES.  It
 * never returns a job of a lower priority than the first.  Workers that compete for the first job
 * use this to spread over the next jobs.
 */
#define QUEUE_CHOICES 16u
struct queue_job *queue_take_later(struct job_queue *q, int64_t now_ns, unsigned skip);

/*
 * Takes a ready job from a list of ids, each of which ends in a NUL, or returns NULL.  *cursor is 0
 * at first, and keeps the position in the list between calls.
 *
 * A listed job may run on another worker and wait there for jobs that only this worker takes.  If
 * no listed job is ready, a job with the same first ancestor and more ancestors is therefore taken.
 */
struct queue_job *queue_take_awaited(struct job_queue *q, struct span ids, size_t *cursor);

/*
 * Takes a job back from a runner that has read its journal up to the sequence seen_seq.  If the job
 * has a newer record, such as an operator's decision, it is ready at once regardless of `when`.
 */
void queue_put_back(struct job_queue *q, struct queue_job *job, uint64_t seen_seq,
                    struct queue_time when);

static inline bool queue_has_ready_job(const struct job_queue *q)
{
	return q->ready.count > 0;
}

/* Returns the time when the next job becomes ready, or INT64_MAX if no job is scheduled. */
int64_t queue_next_ns(const struct job_queue *q);

/* Returns true if a job that has begun will continue by the given time. */
bool queue_has_paused_job(const struct job_queue *q, int64_t until_ns);

/* Makes all jobs ready that other workers seem to have. */
void queue_recheck_held_jobs(struct job_queue *q);

/* Stores the sequences of all q->count jobs in ret, in ascending order. */
void queue_list_seqs(const struct job_queue *q, uint64_t *ret);

/* Returns the position of a job in the order of starting. */
#define QUEUE_RANK_BITS 59
uint64_t queue_rank(const struct queue_job *job);

/* ---- queue_gate.c */

struct queue_refusal {
	struct saga_refusal refusal; /* Its gate is 0 if the job was not refused. */
	int64_t until_ns;            /* When the job would try again without a gate. */
	uint32_t turns;              /* At the gate, jobs with fewer turns come first. */
};

/* Lets a job wait at a gate, after queue_put_back() has scheduled it for its other steps. */
void queue_join_gate(struct job_queue *q, struct queue_job *job, const struct queue_refusal *r,
                     int64_t now_ns);

/* Notes that a job which this gate had released was not refused again. */
void queue_pass_gate(struct job_queue *q, uint32_t id, int64_t now_ns);

/* Makes one job ready at each gate that is due.  queue_advance() calls this. */
void queue_open_gates(struct job_queue *q, int64_t now_ns);

/* Returns true if a job waits for a lock, or for a guard that may admit it within wait_ns. */
bool queue_expects_open_gate(const struct job_queue *q, int64_t now_ns, int64_t wait_ns);

#endif
