/* saga: reads definitions, runs one saga, and writes the records of operators. */
#ifndef SHOAL_CMD_SAGARUN_SAGA_H
#define SHOAL_CMD_SAGARUN_SAGA_H

#include "guard/retry.h"
#include "os/clock.h"
#include "saga/consumer.h"
#include "sagarun/run/run.h"
#include "store/store.h"
#include "tool/report/metrics.h"
#include "tool/report/status.h"

/* ---- definition.c */

/*
 * Parses the definition in a file, or on stdin for "-".  Exits with status 65 if it is invalid, or
 * 66 if it cannot be read.  A caller that runs it gets its compact JSON in *ret_compact, and the
 * saga of a script is then refused.  Other callers pass NULL.
 */
struct saga_def *read_definition(const char *path, struct buf *ret_compact);

/* Returns true if the saga has begun with the definition that this file has now. */
bool is_definition_in_file(const struct saga_journal *j, const char *path);

/* Parses the definition in the file that is the only operand of a verb. */
struct saga_def *read_definition_operand(struct opts *o);

/* ---- origin.c */

/* Returns the path, which the caller frees.  Exits if the directory no longer exists. */
char *copy_current_dir(void);
/* Appends the current directory as a JSON string. */
void put_current_dir_json(struct buf *to);
bool is_current_dir(const char *path);

/*
 * Returns the name of an environment variable that the saga requires and that is not set, or NULL.
 */
const char *find_missing_variable(const struct saga_def *def);

/* Adds the generations of keys that a step has passed on for the saga or job with this id. */
void add_inherited_keys(struct buf *table, const char *id);

/* Returns true if the saga has begun with this compact definition. */
bool has_same_definition(const struct saga_journal *j, struct span definition);

/* ---- variables.c */

void set_own_variable(const char *name, const char *value); /* NULL unsets the variable. */
/* Extends a list of words, each of which follows a space; see patterns_next(). */
void extend_own_variable(const char *name, const char *word);

void parse_env_option(const struct opts *o);
/* Fills an empty buffer with the variables of --env for saga_env_add_json(), if there are any. */
void put_recorded_variables(struct buf *to);
/* Exits with status 5 if such an array is not empty and differs from that of the saga. */
void check_recorded_variables(const struct saga_journal *j, struct span env);

/* ---- step_settings.c: the options that `step` and `work` have for a command. */

enum {
	OPT_STEP_TIMEOUT = OPT_LONG + OPT_MAX,
	OPT_STEP_RETRY,
	OPT_STEP_ON,
	OPT_STEP_DELAY,
	OPT_STEP_ONCE
};

#define STEP_SETTINGS_OPTIONS                                                               \
	{OPT_STEP_TIMEOUT, "timeout", "DURATION", NULL, "the longest time for an attempt"}, \
	    {OPT_STEP_RETRY, "retry", "N", NULL,                                            \
	     "maximum number of attempts (see --on); 0: no limit"},                         \
	    {OPT_STEP_ON, "on", "LIST", COMPLETE_FAILURES,                                  \
	     "exit statuses to retry; default: temp,timeout,signal"},                       \
	    {OPT_STEP_DELAY, "delay", "DURATION", NULL,                                     \
	     "the first pause before a retry; default: 1s"},                                \
	{                                                                                   \
		OPT_STEP_ONCE, "once", NULL, NULL,                                          \
		    "never repeat the step if its outcome is unknown"                       \
	}

struct step_settings {
	int64_t timeout_ns, delay_ns;
	uint64_t retry;
	struct retry_rules on; /* Only the list of failures from --on is used. */
	bool has_retry, has_delay, once;
};

void step_settings_parse(struct step_settings *s, const struct opts *o, int id);
/* Appends the members "timeout" and "retry" of a step, each after a comma, if they are set. */
void step_settings_put(struct buf *to, const struct step_settings *s);

/* ---- describe.c */

/*
 * Appends a description of a record, without its time.  Appends nothing for a record that adds a
 * step.
 */
void describe_saga_record(struct buf *to, const struct saga *s, const struct saga_record *r);

/* ---- control.c: the records of an operator. */

/* Records in the caller's name that the saga is to be rolled back, or fails with the reason. */
int try_to_abort_saga(struct saga_journal *j, const char *why, bool may_be_committed,
                      struct err *refusal);

/* Requests the rollback of a wrapped script, unless that has begun or is not possible. */
void try_to_abort_run(struct saga_journal *j, const char *why, bool is_interrupted);

/*
 * Writes an operator's record, and retries if another writer was faster.  Each try first checks
 * that the record is still allowed, and fails with the reason if it is not.
 */
int try_operator_record(struct saga_journal *j, struct saga_record r, const char *why,
                        struct err *refusal);

/* Like try_operator_record(), but exits after a refusal, and also accepts a committed saga. */
void write_operator_record(struct saga_journal *j, struct saga_record r, const char *why);
[[noreturn]] void exit_after_refusal(const struct saga_journal *j, struct err *e);

struct job_parts {
	size_t running; /* Cancelled jobs that still have a running command. */
	size_t kept;    /* Jobs that are committed or past their pivot. */
};

/*
 * Appends the ids of the jobs (SAGA_SUBMITTED) or sagas (SAGA_BEGUN) of a job's interrupted steps.
 */
void list_job_parts(struct buf *ids, const struct saga_journal *j, enum saga_record_kind first);

/* Cancels the jobs that the interrupted steps of a job have submitted, at any depth. */
struct job_parts cancel_job_parts(const struct saga_journal *j, const char *why);

/* ---- runner.c */

/*
 * Reports the journal's records from now on.  Failures, or all records if `all` is set, are
 * described on stderr, and each record is written as a status line to *st.
 */
void report_saga_records(struct saga_journal *j, bool all, struct status *st);
/* Writes the final status line, with the outcome of the saga. */
void write_final_status_line(const char *outcome, int status);

#define RUNNER_DEFAULT_WAIT_NS (60 * CLOCK_NS_PER_SEC) /* The default of the option -w. */

/* The signal with which a worker makes its runners interrupt their steps. */
#define RUNNER_INTERRUPT_SIGNAL SIGUSR1

/* The state of a process that runs sagas.  While it is open, its stop signals are blocked. */
struct runner {
	struct saga_store *store;
	int interrupt_signal; /* See struct saga_loop. */
	struct sig sig;
	struct buf sagarun, dlock;      /* Paths of these two programs. */
	struct supervisor_pool *pool;   /* See struct attempt_env. */
	int worker_fd;                  /* The socket to the worker, or 0. */
	const struct runner_task *task; /* It is valid during runner_run(). */
	/* These three describe the last runner_run(). */
	bool was_stopped, has_written, is_undo_held;
};

struct runner_task {
	uint64_t token;
	int64_t max_wait_ns;
	bool leaves_stuck_inner, starts_active_steps,
	    ignores_first_stop;            /* See struct saga_loop. */
	struct context_file *context;      /* The file that the commands read. */
	const struct attempt_input *input; /* NULL unless a step of a script has input. */
	const sigset_t *mask; /* The signal mask for commands, or NULL for that of the caller. */
	/* If not NULL, it is asked before each undo, and returns true to leave the saga waiting. */
	bool (*holds_undo)(const struct saga_journal *j);
	bool *ret_was_stopped; /* If not NULL, it is set to true if a stop signal has arrived. */
};

/* The exit status of a worker's runner that has lost its leases, which is not the job's fault. */
#define RUNNER_LOST_LEASES 99
/* Like tool_fail(), but the runner of a worker has its own statuses. */
[[noreturn]] void runner_fail(const struct runner *r, const struct err *e);

void runner_open(struct runner *r, struct saga_store *p, int interrupt_signal);
/* Runs a saga until it ends or is blocked, and then runs the hook for that outcome. */
enum saga_outcome runner_run(struct runner *r, struct saga_journal *j, struct runner_task task);

/* Runs one saga with a runner of its own.  The saga must not be a job. */
enum saga_outcome runner_continue_saga(struct saga_journal *j, struct saga_store *p,
                                       struct runner_task task);

/* ---- parts.c */

/* Stores the id of the job in this store that has started this process, or "" outside a job. */
void find_enclosing_job(struct evlog *log, char ret[SAGA_ID_MAX + 1]);

/* Like trust_begin_saga(), but also records the enclosing job, and exits after an error. */
void begin_own_saga(struct saga_store *p, struct saga_journal *j, struct saga_record begun);

/* Returns the state of the job that has begun the saga, or SAGA_COMMITTED without such a job. */
enum saga_state find_parent_job_state(const struct saga_journal *j);

/*
 * Returns true if the saga was running, and not waiting, when its job was interrupted, or if the
 * job may still be running it.  `job` is NULL if it no longer exists.
 */
bool is_saga_left_by_job(const struct saga_journal *part, const struct saga_journal *job);

/*
 * Rolls back the sagas for which is_saga_left_by_job() is true, and returns when they have ended or
 * are blocked.
 */
void undo_sagas_of_job(const struct runner *r, const struct saga_journal *job);

/* ---- trace.c */

/*
 * Records the start or end of an attempt as a trace span, if this runner is being traced
 * (tool/trace/new_span.h).
 */
void trace_attempt(const struct saga_journal *j, const struct saga_record *r);

/*
 * Continues the trace of a job's submitter, with a span for the time that this runner has the job.
 * Sets or removes TRACEPARENT for the job's commands.
 */
void trace_begin_job(const struct saga_journal *j);
void trace_end_job(const struct saga_journal *j);

/* Sets TRACEPARENT in this process, or removes it if the value is NULL. */
void trace_set_variable(const char *value);

#endif
