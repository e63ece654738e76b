/* dlock: declarations shared by the source files of the dlock tool. */
#ifndef SHOAL_CMD_DLOCK_H
#define SHOAL_CMD_DLOCK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/id.h"
#include "base/json/json.h"
#include "dlock/admin.h"
#include "dlock/lease.h"
#include "dlock/lock.h"
#include "dlock/names.h"
#include "dlock/once.h"
#include "dlock/store_retry.h"
#include "os/proc/proc.h"
#include "tool/opt.h"
#include "tool/report/status.h"
#include "tool/report/table.h"
#include "tool/store/location.h"
#include "tool/wrap/job_notice.h"

#define CONFLICT_STATUS TOOL_TEMPFAIL
/* Maximum length of a host name in bytes.  A longer name is truncated. */
#define HOST_MAX        64

/*
 * The parsed command line.  A duration that was not given is 0, or INT64_MAX where that means
 * "forever".
 */
struct dlock_job {
	/* The argument of --store, or NULL to use DLOCK_STORE or the default store. */
	const char *store;
	struct lock_names names;
	char **command;
	char *shell[4]; /* The argv that runs the string of -c with the shell. */
	/*
	 * For `dlock hold`: the process on whose behalf the locks are held.  It is 0 if dlock runs
	 * a command.
	 */
	pid_t pid;
	/* For `dlock hold --job`: the file GITHUB_ENV.  `pid` is then a sleeping process. */
	const char *job_env_file;
	/* The runner's process or 0, and the shell and session of the step that runs dlock. */
	pid_t runner, first_step, step_session;
	bool shared, close_fd, verbose, restart, fair, no_reenter, no_export;
	/*
	 * The argument of --holders.  With 0 there is one holder, or any number if `shared` is set.
	 */
	unsigned holders;
	bool json; /* Write lines of JSON to stderr instead of messages. */
	/* Store the whole command line on a server, and not only the program's name. */
	bool show_command;
	int64_t wait_ns; /* How long to wait for the locks, or INT64_MAX to wait forever. */
	int64_t ttl_ns, kill_after_ns, takeover_ns;
	int64_t min_hold_ns, max_hold_ns;
	int64_t slot_ns; /* Length of a time slot of --once, or 0 without that option. */
	bool rerun_failed;
	int stop_signal;
	int conflict_status; /* Exit status if a lock cannot be acquired (-E). */
	/* The action of --on-lost: */
	bool continues_if_lost;      /* Let the command keep running after a lock is lost. */
	const char *on_lost_command; /* Shell command to run when a lock is lost, or NULL. */
	struct status status;
	/* The store has accepted a request for this many of the names, in any round. */
	size_t accepted_names;
};

/* ---- target.c */

/*
 * Determines the store from `given`, DLOCK_STORE or the default, and exits if that fails.  Free
 * *ret with store_target_done() after its locks are closed.
 */
void find_lock_store(const char *given, struct store_target *ret);
/*
 * Creates the missing parent directories of the default store, before its first lock is acquired.
 */
void create_lock_store_parents(const struct store_target *target);

/* Calls lock_open() on the store, after adding the store's credentials to the options. */
struct lock *open_lock_at(const struct store_target *target, const struct lock_options *options,
                          struct err *e);

/*
 * Makes a refused login or an unknown host a transient error.  Call it only if the store has
 * granted this access before, so that the cause is a new password or a failover, and not a typo.
 */
void treat_refusal_as_outage(struct err *e);

/* ---- holder.c */

/*
 * Appends the JSON object that describes this process as a lock holder.  A long command is
 * truncated.  With `with_arguments`, it includes the command's arguments, which may contain
 * secrets, and not only the program's name.
 */
void holder_describe(const struct dlock_job *job, const char *name,
                     const char owner[ID_HEX_LEN + 1], bool with_arguments, struct buf *ret);

/* Sets the member "since" in a description from holder_describe() to the current time. */
void holder_update_time(const struct buf *holder);

/* A parsed line of the output of lock_holders(). */
struct holder {
	bool is_overdue;  /* See lock_include_overdue(). */
	struct span line; /* The line, without its newline. */
	uint64_t token;
	char owner[ID_HEX_LEN + 1]; /* The holder's owner id, or "" if unknown. */
	bool shared;
	uint64_t holders; /* The holder's --holders option, or 0. */
	/* The holder is listed in DLOCK_HELD, so it is a dlock that encloses this process. */
	bool is_enclosing;
};

/*
 * Returns true if `owner` is one of the space-separated words of `held`, which is a value of
 * DLOCK_HELD or NULL.
 */
bool holder_is_listed(const char *owner, const char *held);

/* Parses the next line of *lines into *ret and advances *lines.  Returns false at the end. */
bool holder_parse_next(struct span *lines, struct holder *ret);

/*
 * Appends a description of the holder for a message, such as "process 123 on host1 since 2026-...Z:
 * tar cf x".
 */
void holder_format_message(const struct holder *holder, struct buf *ret);

/*
 * Explains why a lock was not acquired, given the lines of its holders.  Sets ret->reason according
 * to whether the lock is held on this host or only on other hosts, and describes a holder in
 * ret->detail.
 */
void holder_explain_refusal(const char *name, struct span lines, struct job_verdict *ret);

/* Appends a member of a JSON object to *ret as plain text, or nothing if the member is missing. */
void holder_member_text(const struct json_doc *doc, const char *key, struct buf *ret);

/* Returns the pid in a member of a holder's description, or 0 if it is missing or invalid. */
pid_t holder_member_pid(const struct json_doc *doc, const char *key);

/* Adds the text from holder_member_text() to a table as its next cell. */
void holder_add_cell(struct table *table, const struct json_doc *doc, const char *key);

/* Parses the holder's line into *ret, and returns true if the holder runs on this host. */
bool holder_is_on_this_host(const struct holder *holder, struct json_doc *ret);

/* ---- lock_set.c: the locks of one command */

struct lock_entry {
	const char *name;
	struct lock *lock;
	struct buf holder; /* Our JSON description, which the store shows to other processes. */
	struct lease lease;
	uint64_t token;
	int64_t took_ns; /* Time that it took to acquire the lock. */
	bool needs_sync; /* The lock was acquired, but its token is not yet synced and reported. */
	struct err renew_error; /* Error of the last renewal, with code 0 if it succeeded. */
	/* LOCK_STATE_INHERITED means that an enclosing dlock holds the lock. */
	enum { LOCK_STATE_NONE, LOCK_STATE_HELD, LOCK_STATE_INHERITED } state;
};

struct lock_set {
	struct dlock_job *job;
	const struct store_target *target;
	/* Retry state for store errors, initialized by the caller of lock_set_acquire(). */
	struct store_retry retry;
	bool has_reported_outage;
	/*
	 * After the command has ended, the signals that end the wait for an unavailable store.
	 * While this is NULL, a failed release is not retried.
	 */
	const struct sig *finish_sig;
	bool has_delayed_finish; /* A request had to be retried after the command had ended. */
	bool was_interrupted;    /* A termination signal has arrived since then. */
	/* Number of grants that arrived too late in their lease to start the command. */
	unsigned late;
	/* The time slot of --once, as numbered by once_slot(), or 0 without that option. */
	int64_t slot;
	enum once_outcome outcome; /* Outcome of the time slot, if it has already been run. */
	/* The slot's outcome is unknown because reading it from the store failed. */
	bool is_outcome_unread;
	bool has_slot_run;      /* The store records a run in this time slot, with any outcome. */
	bool has_early_success; /* slot_record_early_success() has recorded our run. */
	int64_t began_ns;       /* The wall-clock time at which the command was started. */
	struct job_verdict refusal;   /* Why lock_set_acquire() did not get a lock. */
	struct job_listener listener; /* Receives notices from the wrappers inside the command. */
	/* Our random owner id, which is the same for all locks of the set. */
	char owner[ID_HEX_LEN + 1];
	/*
	 * Random id that marks the processes of our command.  It differs from `owner` if that was
	 * taken over from an enclosing dlock.
	 */
	char mark[ID_HEX_LEN + 1];
	size_t count;
	struct lock_entry locks[LOCK_NAMES_MAX];
};

/*
 * Opens a handle for each lock of the job.  *set must be zeroed, and must be closed with
 * lock_set_close() even after a failure.
 */
int lock_set_open(struct lock_set *set, struct dlock_job *job, const struct store_target *target,
                  struct err *e);
void lock_set_close(struct lock_set *set);

/* The result of a step in acquiring the locks. */
enum lock_set_result {
	LOCK_SET_ERROR,   /* The reason is in *e. */
	LOCK_SET_HELD,    /* We hold the lock, or have inherited it from an enclosing dlock. */
	LOCK_SET_BUSY,    /* Another process holds the lock, and we may wait for it. */
	LOCK_SET_REFUSED, /* We cannot get the lock, or may not wait any longer. */
	LOCK_SET_RETRY,   /* A wait has ended, so the request can be sent again. */
	LOCK_SET_LOST     /* A held lock was lost during a wait, so the caller must start over. */
};

/*
 * Acquires all locks in order, waiting and retrying for as long as set->retry allows.  Returns
 * LOCK_SET_HELD, LOCK_SET_REFUSED or LOCK_SET_ERROR.  In the last two cases, no lock stays held.
 */
enum lock_set_result lock_set_acquire(struct lock_set *set, struct err *e);

/*
 * Checks, just before the command starts, that the leases have not run out since the locks were
 * acquired.  Returns LOCK_SET_HELD if all locks are still held.  Otherwise it releases them and
 * returns LOCK_SET_LOST, or LOCK_SET_ERROR if this keeps happening.
 */
enum lock_set_result lock_set_confirm(struct lock_set *set, struct err *e);

/*
 * Waits before retrying a request that failed with *e, and renews the held locks meanwhile.
 * Returns LOCK_SET_RETRY, LOCK_SET_LOST, or LOCK_SET_ERROR if the caller must give up.
 */
enum lock_set_result lock_set_await_retry(struct lock_set *set, struct err *e);

/*
 * Waits before retrying a request that failed with *e after the command had ended.  Returns false
 * if the error is permanent, or after a termination signal.
 */
bool lock_set_await_finish_retry(struct lock_set *set, struct err *e);

/* Tries to acquire an expired lock again.  Returns the same results as lock_try_acquire(). */
int lock_set_reacquire(struct lock_set *set, struct lock_entry *entry, struct err *e);

/*
 * Syncs the fencing tokens of newly acquired locks, and reports those locks as acquired.  The
 * command must not start before this succeeds.
 */
int lock_set_sync_tokens(struct lock_set *set, struct err *e);

/*
 * Renews the leases that are due.  A renewal that gets no reply is retried by a later call.
 * Returns false and sets *why if a lock is lost; the other locks stay held.
 */
bool lock_set_renew(struct lock_set *set, struct err *why);

/*
 * Checks the leases without renewing them.  Returns false and sets *why if a lease was not renewed
 * in time.
 */
bool lock_set_check_leases(struct lock_set *set, struct err *why);

/*
 * Handles a notification that a lock may have been released by force.  It makes the leases due for
 * renewal, so that lock_set_renew() finds out, and checks the audit records of locks without a
 * lease.  Returns false and sets *why if a lock is lost.
 */
bool lock_set_recheck(struct lock_set *set, struct err *why);

/*
 * Returns the time of clock_boot_ns() at which lock_set_renew() must be called next, or INT64_MAX
 * if no lock expires.
 */
int64_t lock_set_next_action_ns(const struct lock_set *set);

/*
 * Computes when the command must be sent the stop signal, and when it must be killed, if no further
 * renewal succeeds.  Both times are INT64_MAX if no lock expires.
 */
void lock_set_stop_times(const struct lock_set *set, int64_t *ret_stop_ns, int64_t *ret_kill_ns);

/*
 * Releases all locks in reverse order.  Returns false and sets *why if a lock had already been
 * lost.  With set->finish_sig, a release is retried until the lease expires.
 */
bool lock_set_release(struct lock_set *set, struct err *why);

/* ---- supervise.c */

struct supervise_result {
	bool lost;    /* A lock was lost while the command ran. */
	bool late;    /* The command was stopped because of --max-hold. */
	bool stopped; /* A signal from outside stopped dlock or the command. */
	int code;     /* Exit status of the command. */
	int signal;   /* The signal that ended the command, or 0. */
	/* The command got SIGKILL, as from the OOM killer, and dlock was not asked to stop. */
	bool was_killed;
	int stop_request; /* The signal that asked dlock to stop, or 0. */
};

/*
 * Starts the command and renews the locks while it runs.  If a lease cannot be renewed, the command
 * is stopped before another process can get the lock.  Returns -1 on error; a code such as
 * PROC_NOT_FOUND means that the command never started.
 */
int supervise_locked_command(struct lock_set *set, const struct sig *sig,
                             struct supervise_result *ret, struct err *e);

/*
 * Keeps renewing the locks until until_ns of clock_boot_ns(), until a lock is lost, or until a
 * termination signal arrives.
 */
int keep_locks_until(struct lock_set *set, const struct sig *sig, int64_t until_ns, struct err *e);

/* ---- slot.c: --once */

int64_t current_time_slot(const struct dlock_job *job);

/* Returns the start of the time slot set->slot in seconds since 1970. */
int64_t slot_start(const struct lock_set *set);

enum slot_state {
	SLOT_ERROR,    /* The reason is in *e. */
	SLOT_DUE,      /* The command should run. */
	SLOT_DONE,     /* The slot must be skipped. */
	SLOT_LOCK_LOST /* A held lock was lost during a retry, so the caller must start over. */
};

/*
 * Checks whether the time slot set->slot has already been run, retrying for as long as set->retry
 * allows.
 */
enum slot_state slot_read_state(struct lock_set *set, struct err *e);

/*
 * Reports why the time slot is skipped: to an enclosing wrapper, and on stderr with -v or on a
 * terminal.
 */
void slot_report_skip(const struct lock_set *set);

/*
 * Prints an error and returns true if backoff(1) is retrying a slot that has failed.  A skip with
 * status 0 would turn that failure into a success.
 */
bool slot_fails_retry(const struct lock_set *set);

/*
 * Warns on a terminal, before the run, if --rerun-failed finds no run to repeat in the current time
 * slot.
 */
void slot_warn_about_rerun(const struct lock_set *set);

/* Records that the time slot has been run.  The lock must be held. */
void slot_record_outcome(struct lock_set *set, const struct job_verdict *verdict);

/* Adds the run to the history of `dlock jobs`.  `status` is the exit status of the command. */
void slot_record_history(struct lock_set *set, const struct job_verdict *verdict, int64_t ended_ns,
                         int status);

/*
 * Tries to record that the command has exited with status 0, while its background processes still
 * keep the lock.  A forced release then does not make another host repeat the job.
 */
void slot_record_early_success(struct lock_set *set);

/* ---- environ.c */

/*
 * Returns the changes to the command's environment, in the form that struct proc_spec takes.  Free
 * them with lock_environ_free().  end_ns is the time of --max-hold by clock_boot_ns(), or 0.
 */
char **lock_environ_make(const struct lock_set *set, int64_t end_ns);
void lock_environ_free(char **env);

/* ---- report.c: messages on stderr, and status lines */

/* Prints a message with tool_warn(), unless --json is in effect. */
void dlock_warn(const struct dlock_job *job, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

void report_lock_holder(struct dlock_job *job, const char *name, const struct holder *holder);
void report_lock_acquired(const struct lock_set *set, const struct lock_entry *entry);
void report_lock_inherited(struct dlock_job *job, const struct lock_entry *entry);
void report_lock_lost(struct dlock_job *job, const struct err *why);
void report_forced_releases(const struct lock_set *set);
/* Reports that a request to the store failed temporarily and will be retried. */
void report_store_retry(struct dlock_job *job, const struct err *why);
void report_restart_delay(struct dlock_job *job, int64_t pause_ns);
/* Reports the final outcome and exit status.  `why` is an error to print, or NULL. */
void report_dlock_outcome(struct dlock_job *job, const char *outcome, int status, int signal,
                          const struct err *why);

/* ---- command_line.c */

extern const struct opt dlock_options[];

/* Runs the command or the verb that the command line names.  Returns the exit status. */
int dlock_run_command_line(struct opts *o);

/*
 * Warns on a terminal if the first operand, the lock's name, looks like a path.  The user may
 * expect a lock on that file as with flock(1), or may have named a lock like a verb, as in
 * `dlock audit ./audit.sh`.
 */
void warn_if_name_is_path(const struct opts *o);

/* Initializes *job with the defaults of all options. */
void dlock_job_init(struct dlock_job *job);

/*
 * Parses an option that `dlock NAME COMMAND` and `dlock hold` have in common.  Returns false for
 * any other option.
 */
bool dlock_job_parse_option(struct dlock_job *job, const struct opts *o, int id);

/* Checks that the options are compatible and exits if they are not. */
void dlock_job_validate(struct dlock_job *job);

/*
 * Does the same for the options of the lease, and sets their defaults, which depend on the store.
 */
void dlock_job_choose_lease(struct dlock_job *job, const struct url *store);

extern const struct opt hold_options[];
enum { OPT_PID = OPT_LONG + 32, OPT_JOB };

/* ---- script.c */

/*
 * Tells the calling script that `dlock hold` has acquired its locks, by printing shell code that
 * sets the variables in `env` (from lock_environ_make()).  Then detaches this process from the
 * script.
 */
void script_report_acquired(const struct dlock_job *job, char *const *env);

/* ---- ci_job.c: `dlock hold --job` */

/* Sets job->pid and the members about the runner. */
void ci_job_start(struct dlock_job *job);

/* Appends the variables to the file GITHUB_ENV, from which the later steps get them. */
void ci_job_export(const char *path, char *const *env);

/* Returns true if the runner is known, and has ended together with all of its steps. */
bool ci_job_has_ended(const struct lock_set *set);

/*
 * After the loss of the lock, waits for a running step and terminates its shell, so that the job
 * fails.  Later messages go to the log of that step.  A signal or a time limit ends the wait.
 */
void ci_job_terminate_step(const struct lock_set *set, const struct sig *sig);

/* ---- verbs.c */

extern const struct tool_spec dlock_verbs;

/* Ids of the options of the verbs. */
enum { VERB_STORE = OPT_LONG, VERB_JSON, VERB_FORCE, VERB_OWN };

/*
 * A handle with which a verb queries a lock without acquiring it.  lock_query_open() opens the
 * store of --store, and exits on failure.
 */
struct lock_query {
	struct store_target target;
	struct lock *lock;
};

void lock_query_open(const char *store, const char *name, struct lock_query *ret);
void lock_query_close(struct lock_query *query);

/*
 * Parses the options of a verb that has only --store and possibly --json.  Sets *ret_store to the
 * store or to NULL, and returns true if --json is given.
 */
bool lock_query_parse_options(struct opts *o, const char **ret_store);

/* Compares the bytes of two buffers, for sorting a listing. */
int compare_bytes(const struct buf *a, const struct buf *b);

/* Calls lock_holders() and returns the number of holders.  Exits on error. */
int lock_query_holders(struct lock_query *query, struct buf *lines);

/*
 * Reads the holders into *lines.  Returns true if an enclosing dlock is among them, and stores that
 * holder in *ret.  Exits on error.
 */
bool lock_query_find_enclosing(struct lock_query *query, struct buf *lines, struct holder *ret);

/* ---- fence.c, script.c, status.c, watch.c, release.c, audit.c, doctor.c, jobs.c, move.c */

int run_fence(struct opts *o);
int run_who(struct opts *o);
int run_ls(struct opts *o);
int run_dlock_watch(struct opts *o);
int run_hold(struct opts *o);
int run_release(struct opts *o);
int run_audit(struct opts *o);
int run_doctor(struct opts *o);
int run_jobs(struct opts *o);
int run_dlock_export(struct opts *o);
int run_dlock_import(struct opts *o);

/*
 * Returns the wall-clock time in the member `key` of a line of the run history, or 0 if it is
 * missing.
 */
int64_t get_run_time_member(const struct json_doc *doc, const char *key);

/* ---- processes.c: call these after lock_query_holders() */

/* Returns true if the process is a dlock that was started for this lock. */
bool is_dlock_of(const struct lock_query *query, const char *name, pid_t pid);

/* Returns a process that keeps a lock in a directory after the holder's dlock has exited, or 0. */
pid_t find_lock_keeper(const struct lock_query *query, const struct holder *holder);

/* Terminates the remaining processes of a holder in a directory store whose dlock has ended. */
void terminate_orphans(const struct lock_query *query, const char *owner);

/* ---- audit.c */

/* Appends the audit record of a forced release, as lock_force_release() expects it. */
void audit_format_record(const char *name, const char *why, const struct buf *holders,
                         struct buf *ret);

/*
 * Returns true if the lock was taken from `owner` by a forced release.  It then appends the user,
 * host and reason to *ret, as in "root at host1: stuck since Monday".
 */
bool audit_find_forced_release(struct lock *lock, const char *name, const char *owner,
                               struct buf *ret);

/* ---- run.c */

/* Timeout for a request to the store, unless a lease requires an earlier deadline. */
#define REPLY_TIMEOUT_MS 5000

/* Acquires the locks, runs the command and releases the locks.  Returns dlock's exit status. */
int run_dlock_job(struct dlock_job *job);

#endif
