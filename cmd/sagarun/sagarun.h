/*
 * sagarun: the command line of the saga engine, sagarun(1).
 *
 * This directory handles options, messages and exit statuses, and connects the modules.  The logic
 * of sagas is in lib/sagarun, and lib/sagarun/state/saga.h has an overview.
 */
#ifndef SHOAL_CMD_SAGARUN_H
#define SHOAL_CMD_SAGARUN_H

#include "guard/retry.h"
#include "os/proc/proc_life.h"
#include "os/spool.h"
#include "sagarun/run/run.h"
#include "store.h"
#include "tool/metrics.h"
#include "tool/opt.h"
#include "tool/status.h"

/*
 * Exit statuses that are specific to sagarun.  In addition, 0 means that the saga has committed,
 * and 1 that it has failed and was rolled back.
 */
enum sagarun_exit {
	STATUS_STUCK = 3, /* An operator must decide how the saga continues. */
	/* A signal stopped the runner, or the saga waits longer than the runner does. */
	STATUS_SUSPENDED = 4,
	STATUS_CONFLICT = 5 /* A different saga already has this id. */
};

/* ---- consumer.c: `sagarun run` as the command of `evlog consume`. */

/*
 * Translates an exit status of `run` for a consumer, which parks the event after status 65 and
 * stops after status 78. An invalid definition becomes 78 under any consumer.  The outcomes of a
 * saga become 65 only if the consumer is the direct parent, since a script between them expects
 * sagarun's own statuses.
 */
int status_for_consumer(int status);

/* Returns a step whose program is certainly not in the PATH, or NULL. */
const struct saga_step_def *find_step_without_program(const struct saga_def *def);

/* Under a consumer, exits with status 78 if a command of the definition is not in the PATH. */
void consumer_check_commands(const struct saga_def *def);

/*
 * Under a consumer, returns true if the saga was rolled back for a reason that would affect all
 * events, such as a missing command.
 */
bool consumer_is_saga_broken(const struct saga *s);

/* Under a consumer, records which event has started a new saga. */
void consumer_save_event(struct saga_store *p, const char *id);

/*
 * Returns true if the consumer has not yet passed the event that started the saga.  If the event's
 * store cannot be read, returns true unless its path is lost_store.
 */
bool consumer_may_redeliver(struct saga_store *p, const char *id, const char *lost_store);
void consumer_remove_event(struct saga_store *p, const char *id);

/* ---- runner.c */

/*
 * Reports the journal's records from now on.  Failures, or all records if `all` is set, are
 * described on stderr, and each record is written as a status line to *st.
 */
void report_saga_records(struct saga_journal *j, bool all, struct status *st);
/* Like report_saga_records(), for a worker, whose messages have to name the job. */
void report_job_records(struct saga_journal *j, bool all);
/* Writes the final status line, with the outcome of the saga. */
void write_final_status_line(const char *outcome, int status);

/* The signal with which a worker makes its runners interrupt their steps. */
#define RUNNER_INTERRUPT_SIGNAL SIGUSR1

/* The state of a process that runs sagas.  While it is open, its stop signals are blocked. */
struct runner {
	struct saga_store *store;
	int interrupt_signal; /* See struct saga_loop. */
	struct sig sig;
	struct buf sagarun, dlock;    /* Paths of these two programs. */
	struct supervisor_pool *pool; /* See struct attempt_env. */
	int worker_fd;                /* The socket to the worker, or 0. */
	/* These three describe the last runner_run(). */
	bool was_stopped, has_written, is_undo_held;
};

struct runner_task {
	uint64_t token;
	int64_t max_wait_ns;
	bool leaves_stuck_inner, starts_active_steps; /* See struct saga_loop. */
	struct context_file *context;                 /* The file that the commands read. */
	const struct attempt_input *input; /* NULL unless a step of a script has --stdin. */
	bool *ret_was_stopped; /* If not NULL, it is set to true if a stop signal has arrived. */
};

/* The exit status of a worker's runner that has lost its leases, which is not the job's fault. */
#define RUNNER_LOST_LEASES 99
/* Like tool_fail(), but the runner of a worker has its own statuses. */
_Noreturn void runner_fail(const struct runner *r, const struct err *e);

void runner_open(struct runner *r, struct saga_store *p, int interrupt_signal);
/* Runs a saga until it ends or is blocked, and then runs the hook for that outcome. */
enum saga_outcome runner_run(struct runner *r, struct saga_journal *j, struct runner_task task);

/* Runs one saga with a runner of its own.  The saga must not be a job. */
enum saga_outcome runner_continue_saga(struct saga_journal *j, struct saga_store *p,
                                       struct runner_task task);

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

/* ---- report.c */

struct run_report {
	struct saga_store *store;
	const struct saga_journal *journal;
	bool quiet;
	bool undoes; /* The user has asked for the rollback. */
	bool is_old; /* The saga had already ended before this run. */
};

/* Reports the outcome on stderr unless it is a success, and returns its exit status. */
int report_outcome(const struct run_report *r, enum saga_outcome outcome);

/* Reports that a saga which the user has started is already committed. */
void report_replay(const struct saga_journal *j);

/* ---- run.c */

extern const struct opt run_options[];
extern const struct opt resume_options[];
int sagarun_run(struct opts *o);
int sagarun_resume(struct opts *o);
extern const struct opt undo_options[];
int sagarun_undo(struct opts *o);

/* Exits with status 64 unless this is a valid id. */
void check_saga_id(const char *id);

/* Like read_definition(), but stores compact JSON in *ret, and refuses the saga of a script. */
struct saga_def *read_compact_definition(const char *path, struct buf *ret, struct err *ret_new);

/* Appends the current directory as a JSON string. */
void put_current_dir_json(struct buf *to);

/*
 * Returns the name of an environment variable that the saga requires and that is not set, or NULL.
 */
const char *find_missing_variable(const struct saga_def *def);

/*
 * Fills an empty buffer with the member "variables" for a saga that begins now.  `outer` is that
 * member of its outer saga, or NULL.
 */
void list_saga_variables(struct buf *to, const struct saga_def *def, const char *outer);

/* Adds the generations of keys that a step has passed on for the saga or job with this id. */
void add_inherited_keys(struct buf *table, const char *id);

/* ---- script.c: sagas that are driven by ordinary shell scripts. */

struct saga_script {
	const char *id;
	bool trusts; /* Also accept the records of other users that can write the store. */
	/*
	 * The verb is `step`, `pivot` or `commit`, whose refusals are recorded by
	 * shell_track_refusal().
	 */
	bool is_verb;
	bool was_stopped; /* A stop signal has arrived while steps were running. */
	const char *step; /* Read only the records that this step needs, or all records if NULL. */
	const struct attempt_input *input; /* Input of that step, or NULL without --stdin. */
	/* The context for commands.  In a long script it is saved for the next step. */
	struct context_file context;
	struct saga_store store;
	struct saga_lock *lock;
	struct saga_journal journal; /* The saga may not have begun yet. */
};

/*
 * The variable through which `begin --trust-store` also applies to the later verbs of the script.
 */
#define SCRIPT_TRUSTS "SAGA_TRUST_STORE"

/*
 * Waits for the saga's lock and reads its journal. Exits if the saga does not belong to a script.
 * The caller has set `id` and `trusts`.
 */
void script_open(struct saga_script *s, const char *store_url, bool create);
/*
 * Like script_open(), but uses the variables that `begin` has set.  Exits if the saga does not
 * exist.
 */
void script_open_from_env(struct saga_script *s, const char *store_url);
enum saga_outcome script_continue_saga(struct saga_script *s);
int script_close(struct saga_script *s, int status); /* Returns `status`. */

/* Returns the argument of -s, for a verb that has no other options. */
const char *script_parse_store_option(struct opts *o);

/*
 * Appends a record.  If another writer was faster, reads its records instead, so the caller must
 * check the state again afterwards.
 */
void script_try_to_write(struct saga_script *s, struct saga_record r);
/* Makes the outputs of earlier steps available to a new step. */
void script_load_outputs(struct saga_script *s);
/*
 * Adds a marker step that keeps older releases from undoing s->step, whose output is in a file.
 * The indexes of the steps may change.
 */
void script_mark_long_output(struct saga_script *s);
/* Exits unless a step can still be added to the saga. */
void script_require_open(const struct saga_script *s, const char *name);

extern const struct opt commit_options[];
int sagarun_pivot(struct opts *o);
int sagarun_commit(struct opts *o);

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

/* ---- script_step.c */

extern const struct opt step_options[];
int sagarun_step(struct opts *o);

/* ---- script_run.c: one run of a script.  The caller has called saga_store_open_private(). */

void script_run_begin(struct saga_store *p, const char *id);
void script_run_remove_file(const struct saga_store *p, const char *id);

/*
 * Records that this run has called a step that the saga already has.  Returns true if this run has
 * called it before.
 */
bool script_run_note_step(const struct saga_script *s, const struct saga_step *st);

/*
 * Arranges to record a rejected step if this process exits with an error before
 * script_run_accept_step().
 */
void script_run_expect_step(void);
void script_run_accept_step(void);
bool script_run_has_rejected_step(const struct saga_script *s);

/*
 * The checksum of a step's input has only 16 bits, since it is stored in the journal and the input
 * may be a password.
 */
#define INPUT_CHECKSUM_SIZE sizeof("ffff")

/*
 * Reads all of standard input into the spool.  Returns a descriptor of the data, which belongs to
 * the spool.
 */
int script_input_read(struct spool *spool, char ret_checksum[INPUT_CHECKSUM_SIZE]);

/*
 * Warns if standard input has data that s->step will not receive.  Each input is reported once per
 * run.
 */
void script_input_warn(const struct saga_script *s);

/* ---- begin.c */

extern const struct opt begin_options[];
int sagarun_begin(struct opts *o);
int sagarun_enter(struct opts *o);
int sagarun_leave(struct opts *o);

/* ---- shell.c: which shell runs a script. */

struct script_shell {
	enum proc_life life;
	bool is_parent;    /* The shell is the parent of this process. */
	bool is_other_run; /* The shell is alive, and is not an ancestor of this process. */
	bool has_errexit;  /* The shell had the option -e when the saga began. */
};

/* Records that our parent process is the shell that runs the script, with these options. */
void shell_register(struct saga_store *p, const char *id, const char *options);

/*
 * Looks up the shell that runs a script.  Returns false if no shell is recorded, which is also the
 * case after the script has reported its exit.
 */
bool shell_find(struct saga_store *p, const char *id, struct script_shell *ret);
void shell_remove_files(struct saga_store *p, const char *id);

/*
 * Builds the name of the context file that the steps of a script pass to each other
 * (context_file.h).
 */
void shell_make_context_name(const char *id, char ret[CONTEXT_NAME_MAX]);

/*
 * Arranges to record a refusal if this process exits with a status from 3 to 5, which means that
 * the script cannot continue.  `id` is borrowed.
 */
void shell_track_refusal(struct saga_store *p, const char *id);
/*
 * Declares that the exit status comes from a step's command, so that it is not recorded as a
 * refusal.
 */
void shell_mark_command_status(void);
/*
 * Returns true if a verb has refused to continue with this status, which is the script's exit
 * status, and no other verb has begun since.
 */
bool shell_was_refused(struct saga_store *p, const char *id, int status);

/* ---- status.c */

extern const struct opt status_options[];
int sagarun_status(struct opts *o);

/* ---- operator.c: the commands of an operator. */

extern const struct opt rule_options[];
extern const struct opt retry_options[];
extern const struct opt signal_options[];
int sagarun_abort(struct opts *o);
int sagarun_signal(struct opts *o);

/*
 * Records in the caller's name that the saga is to be rolled back.  Exits with status 1 if that is
 * not possible.
 */
void request_saga_rollback(struct saga_journal *j, const char *why);

/* Like request_saga_rollback(), but fails with the reason, and never undoes a committed saga. */
int try_to_abort_saga(struct saga_journal *j, const char *why, struct err *refusal);

/*
 * Writes an operator's record, and retries if another writer was faster.  Each try first checks
 * that the record is still allowed, and fails with the reason if it is not.
 */
int try_operator_record(struct saga_journal *j, struct saga_record r, const char *why,
                        struct err *refusal);

struct job_parts {
	size_t running; /* Cancelled jobs that still have a running command. */
	size_t kept;    /* Jobs that are committed or past their pivot. */
};

/* Cancels the jobs that the interrupted steps of a job have submitted, at any depth. */
struct job_parts cancel_job_parts(const struct saga_journal *j, const char *why);

int sagarun_retry(struct opts *o);
int sagarun_skip(struct opts *o);
int sagarun_done(struct opts *o);
int sagarun_fail(struct opts *o);

/* ---- list.c: all sagas. */

extern const struct opt list_options[];
int sagarun_list(struct opts *o);

/*
 * Appends the ids of either the jobs or the other sagas, each terminated by NUL.  Those that have
 * ended are left out, except for failed jobs that have not been cleared.
 */
void list_saga_ids(struct saga_store *store, bool are_jobs, struct buf *ret);

/*
 * Reads a saga for a listing.  Returns true on success, and the caller must then call
 * journal_done().  A damaged saga is skipped with a warning, and *status is set to TOOL_IOERR.
 */
bool list_read_saga(struct saga_journal *j, struct evlog *s, const char *id, int *status);

/* ---- gc.c */

extern const struct opt gc_options[];
int sagarun_gc(struct opts *o);

/*
 * Returns true if the saga is an inner saga, OUTER.STEP, and OUTER still exists and has that step.
 * It is needed even if OUTER has committed, since OUTER can still be undone.  An outer saga that
 * cannot be read is assumed to have the step.
 */
bool has_outer_saga(struct saga_store *p, const char *id);

/* ---- due.c: resuming many sagas. */

/* The options that apply to each saga.  The arguments of -j and -w are NULL if not given. */
struct resume_settings {
	bool trusts, is_verbose;
	const char *jobs, *wait;
};

int resume_many_sagas(const char *store_url, bool only_due, const struct resume_settings *with);

/* ---- plan.c: inspecting a definition without running it. */

int sagarun_check(struct opts *o);
int sagarun_plan(struct opts *o);

/* Warns if shell code uses an unset variable SAGA_..., or any unset variable at a path's end. */
void warn_of_unset_variables(const struct saga_def *d, const char *where, const char *code);
/* Prints those warnings of `check` that matter to the verb that is about to run a definition. */
void warn_of_shell_mistakes(const struct saga_store *store, const struct saga_def *d,
                            const char *verb);

/* Parses the definition in the file that is the only operand of a verb. */
struct saga_def *read_definition_operand(struct opts *o);

/*
 * Parses the definition in a file, or on stdin for "-", and stores its text in *ret_text.  Exits
 * with status 65 if it is invalid, or 66 if it cannot be read.  If ret_new is not NULL, a
 * definition that is only valid for an existing saga is accepted too, and *ret_new explains why a
 * new saga cannot use it.
 */
struct saga_def *read_definition(const char *path, struct buf *ret_text, struct err *ret_new);

/* ---- dry_run.c */

int sagarun_test(struct opts *o);

/* ---- graph.c */

extern const struct opt graph_options[];
int sagarun_graph(struct opts *o);

/* ---- log.c */

extern const struct opt log_options[];
int sagarun_log(struct opts *o);

/*
 * Appends a description of a record, without its time.  Appends nothing for a record that adds a
 * step.
 */
void describe_saga_record(struct buf *to, const struct saga *s, const struct saga_record *r);

/* Reads the journal of a saga, and exits with status 66 if it does not exist. */
void read_saga(struct saga_journal *j, struct evlog *s, const char *id);
_Noreturn void exit_for_missing_saga(struct evlog *log, const char *id);

/*
 * format_saga_minute() formats a time to the minute, for a table on a terminal. The time 0 becomes
 * "".
 */
#define MINUTE_LEN 16 /* Length of "2026-11-23T10:00". */
void format_saga_minute(char ret[MINUTE_LEN + 1], int64_t time_ns);

/* Returns the state of a saga as a word, such as "committed" or "stuck". */
const char *saga_state_name(struct saga *s);

#endif
