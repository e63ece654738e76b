/*
 * job: the code that the verbs submit, work and wait share to make a job queue out of sagas.
 *
 * sagarun-jobs(1) describes them, and docs/sagarun/design.md explains how they work together.
 */
#ifndef SHOAL_CMD_SAGARUN_JOB_H
#define SHOAL_CMD_SAGARUN_JOB_H

#include "job/lend.h"
#include "saga/saga.h"
#include "store/feed.h"

/* ---- input.c: the lines and words that the verbs are given. */

/* Reads standard input line by line.  Zero the struct, and set `separator` and `max`. */
struct stdin_lines {
	char separator;
	size_t max;    /* Maximum bytes of a line. */
	size_t number; /* Number of the line that was returned last, starting at 1. */
	/* private: */
	struct buf text;
	size_t used;
	bool has_ended;
};

enum line_result { LINE_READ, LINE_TOO_LONG, LINE_TIMEOUT, LINE_END };

/*
 * Returns the next line that is not empty, which is valid until the next call.  If the separator is
 * a newline, a byte order mark and carriage returns before newlines are removed, a line of blanks
 * counts as empty, and the function exits if only carriage returns separate the lines.  The
 * deadline is a time of clock_mono_ns().
 */
enum line_result stdin_lines_next(struct stdin_lines *r, int64_t deadline_ns, struct span *ret);

/* Fails with EINVAL unless a job can store this text and pass it to a command unchanged. */
int check_job_value(struct span value, struct err *e);

/* Fills an empty buffer with a JSON array.  Exits if a word is not UTF-8 or too long. */
void put_command_json(struct buf *to, char *const *words);

/* Adds a string to a JSON array.  The buffer is empty before the first string. */
void add_to_string_array(struct buf *array, const char *text);
/* Checks the argument of --tag, and adds it to such an array. */
void add_tag_option(struct buf *tags, const struct opts *o);

enum { OPT_JOB_AT = OPT_STEP_ONCE + 8, OPT_JOB_IN, OPT_JOB_PRIORITY };

#define SCHEDULE_OPTIONS                                                                      \
	{OPT_JOB_AT, "at", "TIME", NULL, "do not start before this time"},                    \
	    {OPT_JOB_IN, "in", "DURATION", NULL, "do not start before this time has passed"}, \
	{                                                                                     \
		OPT_JOB_PRIORITY, "priority", "N", NULL, "-1000 to 1000; higher starts first" \
	}

/* The arguments of SCHEDULE_OPTIONS.  Zero the struct before use. */
struct job_schedule {
	int64_t at_ns; /* 0 if no time was given. */
	int priority;
	bool has_priority;
	bool is_delay; /* at_ns comes from --in, and so from the clock of this host. */
};

void schedule_parse_option(struct job_schedule *s, const struct opts *o, int id);
void schedule_use_store_clock(struct job_schedule *s, const struct evlog *log);

/* ---- presence.c: what workers publish about themselves. */

/* The description of a worker for one name of jobs.  The spans are JSON. */
struct worker_offer {
	const char *name; /* The name of the jobs, or NULL for jobs that bring their own command. */
	struct span worker, tags;
	struct span definitions; /* An array of job_def_id(), or empty if any definition will do. */
	struct span
	    missing_keys; /* An array with the ids of keys that it has looked for in vain. */
	bool accepts_env;
};

/*
 * Lists this process as a worker until it exits or calls presence_withdraw().  Returns NULL if a
 * stop signal has interrupted the wait for a server, or if the worker's leases are lost.
 */
struct presence *presence_publish(struct saga_store *store, const struct worker_offer *offer);
/* If record_in is not NULL, records there that the jobs have had a worker until now. */
void presence_withdraw(struct presence *p, struct saga_store *record_in);

/* Appends the names of the running workers for these jobs, each with a NUL, and counts them. */
size_t list_worker_names(struct saga_store *store, const char *name, struct buf *ret);

/* The running workers for one name of jobs.  Zero the struct before use. */
struct worker_list {
	struct store_name name;
	struct buf lines;
	bool is_unknown; /* The workers could not be listed. */
};

void list_job_workers(struct worker_list *ret, struct saga_store *store,
                      const struct job_request *r);

/* If a job is paused, or is ready and has no worker, appends the cause and what to do about it. */
void put_delay_advice(struct buf *to, struct saga_store *store, const struct saga_journal *j);

/*
 * Stores which parameters the jobs of this name have, as job_def_put_signature() writes them.  An
 * empty span means that any parameters are accepted.
 */
void signature_publish(struct saga_store *store, const char *name, struct span signature);

/*
 * Returns false if no worker has ever published a signature for this name.  Otherwise *ret is a
 * definition with its parameters that the caller must free, or NULL if any are accepted.
 */
bool signature_find(struct saga_store *store, const char *name, struct saga_def **ret);

/* Returns false if the name is probably mistyped.  The name of submitted commands always counts. */
bool has_had_worker(struct saga_store *store, const char *name);

/* Returns when a saga can continue, or INT64_MAX if that does not depend on the time. */
int64_t find_due_time(const struct saga_journal *j);

/* Returns the time since which a saga has been ready to continue, or 0 if it is not ready. */
int64_t find_ready_time(const struct saga_journal *j);

/* Returns true if this line of a worker_list describes a worker that would take the job. */
bool would_worker_take_job(struct span line, const struct saga_journal *j);

/* ---- change.c: jobs that are still queued. */

/*
 * Keeps a signal for the worker that begins the job.  Returns false, after reading the journal
 * again, if the job is no longer queued.
 */
bool keep_signal_for_job(struct saga_store *store, struct saga_journal *j,
                         const struct saga_record *signal);

/* Fills an empty buffer with the signals that no step of an ended job has used, for a request. */
void put_unused_signals(struct buf *to, const struct saga_journal *j);

/* Commits atomically and syncs.  Returns false if another writer has changed one of the jobs. */
bool commit_job_changes(struct saga_store *store, struct commit *c);

/*
 * Adds the events that give a queued job this request to a commit, which must be atomic.  Exits if
 * the request could not be read again, as when a signal is nested too deeply.
 */
void add_job_replacement(struct commit *c, const struct saga_journal *j, struct job_request r);

/*
 * Returns false, after a warning, if the job's command is from a backup that other users may have
 * written.  A new request would make that command look like the user's own.
 */
bool check_job_origin(const struct saga_journal *j);

/* ---- describe.c */

/* Returns true if the job was rolled back, and not because an operator has cancelled it. */
bool has_job_failed(struct saga_journal *j);

/* Appends the command of a job, or its parameters, as printable text. */
void put_job_summary(struct buf *to, const struct job_request *r);

/* Appends the members that describe a job to a JSON object. */
void put_job_members(struct buf *to, const struct saga_journal *j);

/* A duration in its greatest whole unit, such as "45s" or "3h". */
struct job_age {
	char text[24];
};
struct job_age format_job_age(int64_t ns);

/* ---- waiter.c */

/* The callback for evlog_set_outage_policy(). */
void warn_of_server_outage(const struct err *why);

/*
 * Waits until workers have brought a job to an end or it is stuck, for at most wait_ns.  Returns
 * SAGA_IS_WAITING after that time.
 */
enum saga_outcome await_job_outcome(struct saga_journal *j, int64_t wait_ns);

struct wait_request {
	struct buf ids;            /* The ids in the format of list_saga_ids(). */
	int64_t deadline_ns;       /* A time of clock_mono_ns(). */
	char job[SAGA_ID_MAX + 1]; /* The result of find_enclosing_job(). */
	bool json, quiet;
};

/* Implements `wait` and `submit --wait`.  Returns the exit status. */
int wait_for_jobs(struct saga_store *store, const struct wait_request *request);

/* ---- log_output.c */

/* Returns the exit status. */
int print_job_output(struct saga_store *store, const char *id, bool follows, bool json);

#endif
