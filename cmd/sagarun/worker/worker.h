/*
 * worker: the parts of `sagarun work`.
 *
 * The worker process follows the log and decides which job comes next (sagarun/job/queue.h).  For
 * each slot it has a runner process, to which it passes one job at a time.  Runners stay small
 * however long the queue is, which matters because they fork for each attempt.
 */
#ifndef SHOAL_CMD_SAGARUN_WORKER_H
#define SHOAL_CMD_SAGARUN_WORKER_H

#include "job/job.h"
#include "sagarun/environment/cipher.h"
#include "sagarun/job/job_def.h"
#include "sagarun/job/queue.h"

/* Where a worker gets the commands of its jobs from. */
enum worker_kind {
	WORKER_OF_FILES,   /* From the definitions in its operands. */
	WORKER_OF_COMMAND, /* From its own command line. */
	WORKER_OF_STORE    /* From the jobs themselves. */
};

/*
 * Whether a worker runs a job.  The values from JOB_LEFT_FIRST on are the reasons why it has to
 * leave one of its own jobs in the queue.  Each has a message and a status in left.c.
 */
enum job_fit {
	JOB_FITS,
	JOB_IS_FOREIGN, /* It has another name, or needs a tag that the worker lacks. */
	JOB_LEFT_FIRST,
	JOB_LEFT_FROM_BACKUP = JOB_LEFT_FIRST,
	JOB_LEFT_WITH_ENV,
	JOB_LEFT_WITHOUT_KEY,
	JOB_FIT_COUNT
};

struct worker_file {
	char *path;
	struct buf text;    /* The definition as compact JSON. */
	struct buf essence; /* The same without its comments. */
	struct saga_def *def;
	bool is_current; /* New jobs of this name begin with this version. */
};

/* The jobs of one name.  Its index in w->groups is their group in the table of jobs. */
struct worker_group {
	const char *name;
	const struct saga_def *def; /* The definition with which new jobs begin. */
	struct presence *offer;     /* NULL while the worker is not listed for this name. */
	bool is_paused;             /* An operator has paused the name. */
	unsigned errors;            /* How often in a row a program could not be run. */
	int64_t retry_ns; /* The end of the backoff after that, on clock_mono_ns(), or 0. */
};

struct worker {
	enum worker_kind kind;
	struct worker_file *files;
	size_t file_count;
	struct worker_group groups[QUEUE_GROUPS];
	size_t group_count;
	const char *job_name;         /* With WORKER_OF_COMMAND, the name of the jobs. */
	struct buf command;           /* With WORKER_OF_COMMAND, the command as a JSON array. */
	struct saga_def *command_def; /* For plain commands, the definition of a typical job. */
	struct buf settings; /* For plain commands, the settings for job_def_put_command(). */
	struct buf tags;     /* A JSON array, which includes the host's name. */
	char name[JOB_WORKER_MAX + 1];
	char *dir; /* The path of the working directory at the start. */
	struct buf name_json, dir_json;
	size_t slots;
	bool trusts, verbose, drains;
	int64_t drain_wait_ns; /* The longest pause of a job that --drain waits for. */
	int64_t recheck_ns;    /* Interval at which jobs of other workers are looked at. */
	int64_t ttl_ns;        /* The argument of --ttl. */
	int64_t keep_ns;       /* The argument of --keep, or -1. */
	size_t log_size;       /* How many bytes of each attempt's output are kept. */
	/* No other user can have written the jobs after this sequence, which may be UINT64_MAX. */
	uint64_t private_after_seq;
	struct saga_store store;
	struct sig sig;
	/* The remaining members belong to queue.c and left.c. */
	struct job_queue queue;
	struct job_feed feed;
	uint64_t checkpoint_seq; /* Sequence of the newest checkpoint that is known. */
	bool has_seen_end;       /* A job has ended since the caller last cleared this flag. */
	uint64_t start_seq;      /* The end of the log when the worker started. */
	bool has_failed_job;     /* This worker has ended a job as failed. */
	/* For each reason to leave a job: such a job has arrived, and the reason is reported. */
	bool has_left[JOB_FIT_COUNT], has_reported[JOB_FIT_COUNT];
	char checked_key[CIPHER_KEY_ID_LEN]; /* The id of the key that was last looked for. */
	bool has_checked_key;
	struct buf missing_keys; /* See struct worker_offer. */
	bool is_offer_stale;     /* That array has grown since it was published. */
	bool is_incomplete;      /* An event could not be read, so the table must not be saved. */
};

/* ---- offer.c */

/*
 * Exits with status 77 if the worker would run commands from a store that other users can write.
 * The permissions may change at any time, so each call checks them again.
 */
void refuse_commands_of_others(struct worker *w);
/* Updates w->private_after_seq.  A store that has been shared does not become private again. */
void worker_check_privacy(struct worker *w);

/*
 * These functions add the worker to the lists of running workers, and remove it.  With
 * records_stop, its jobs count as having had a worker until now.  worker_publish() leaves out
 * the names that lack a program, so that doctor reports their jobs.  It may be called repeatedly.
 */
void worker_publish(struct worker *w);
void worker_withdraw(struct worker *w, bool records_stop);

/* ---- files.c: the definitions of a worker.  These functions exit if one is unusable. */

/* Loads a definition file, or all files named *.json in a directory. */
void worker_load_operand(struct worker *w, const char *path);
/* Chooses the current version for each name, after all operands are loaded. */
void worker_choose_versions(struct worker *w);
void worker_check_command(struct worker *w);

/* Returns a program that the definition needs and that certainly cannot be run now, or NULL. */
const char *find_missing_program(const struct saga_def *def);
/*
 * Enters the worker's directory by its path, as commands do, because it may have been replaced.
 * Returns false and sets errno if that fails and the definition runs a command.
 */
bool worker_enter_dir(const struct worker *w, const struct saga_def *def);
/* Returns true if the group is backing off, and its jobs still could not start. */
bool worker_is_group_blocked(const struct worker *w, const struct worker_group *g);

/* Returns the definition with which new jobs of this name begin, or NULL. */
const struct worker_file *worker_find_file(const struct worker *w, const char *name);

/* ---- left.c: the jobs that a worker leaves in the queue. */

/* `seq` is the sequence of the request. */
enum job_fit worker_find_job_fit(struct worker *w, const struct job_request *r, uint64_t seq);

static inline bool worker_takes_job(struct worker *w, const struct job_request *r, uint64_t seq)
{
	return worker_find_job_fit(w, r, seq) == JOB_FITS;
}

/* Reports each reason in w->has_left that still applies to a job, unless it has been reported. */
void worker_report_left_jobs(struct worker *w);

/*
 * Returns the exit status of --drain for the jobs that have failed or are left, after the runners
 * have exited.  If several statuses apply, the highest counts.
 */
int worker_find_drain_status(struct worker *w, bool was_signalled);

/* ---- queue.c: keeps w->queue in step with the log. */

/* Loads the newest checkpoint and the events after it. */
void worker_open_queue(struct worker *w);
/*
 * Applies the new events, and writes a checkpoint if the last one is far behind.  gap_ms is as for
 * evlog_poll(), or -1 to fetch the new events in any case.
 */
void worker_update_queue(struct worker *w, int64_t gap_ms);
void worker_close_queue(struct worker *w);
/* Withholds or releases the jobs of a group, after a change of is_paused or retry_ns. */
void worker_update_group(struct worker *w, const struct worker_group *g);

/* ---- slot.c: the runner processes. */

/*
 * The message with which a runner gets a job.  It is followed by a transcript (journal.h) with the
 * job's SagaSubmitted, or by an empty transcript if the runner has to read the journal.
 */
struct runner_order {
	uint64_t seq;
	uint32_t released_by; /* See struct queue_job. */
	enum claim_mode claim;
	char id[SAGA_ID_MAX + 1];
};

enum runner_problem {
	RUNNER_OK,
	RUNNER_LACKS_VERSION, /* The job was left, because it began with another definition. */
	RUNNER_CANNOT_READ,   /* The job was left, because its journal is damaged. */
	RUNNER_LACKS_PROGRAM  /* A program or its directory is unusable, also for the next job. */
};

enum runner_news {
	RUNNER_HAS_FINISHED, /* The runner has finished its order, and waits for the next. */
	RUNNER_IS_READY,     /* It waits for its first order, or has reconnected. */
	RUNNER_IS_OFFLINE    /* It has failed to connect with `error`, and left its order. */
};

struct runner_reply {
	enum runner_news news;
	struct err error;
	/* These two are the arguments for queue_put_back(). */
	uint64_t seen_seq;
	struct queue_time next;
	struct queue_refusal refused;
	enum runner_problem problem;
	bool has_lost_claim;
	bool was_queued; /* This runner has begun the job. */
};

/* Forks a runner.  Returns the socket for its orders and replies, or -1 on error. */
int runner_process_start(struct worker *w, struct detached *ret, struct err *e);

/* ---- loop.c */

/* Runs jobs until a signal or --drain ends the worker.  Returns the exit status. */
int worker_run_jobs(struct worker *w);

#endif
