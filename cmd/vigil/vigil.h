/*
 * vigil: declarations that the verbs of vigil(1) share.
 *
 * Except for main.c, the files of this folder call no subfolder.  Each subfolder calls only those
 * before it in this order: client, cron, notify, check, show, run, setup.
 */
#ifndef SHOAL_CMD_VIGIL_VIGIL_H
#define SHOAL_CMD_VIGIL_VIGIL_H

#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/json/json.h"
#include "tool/opt.h"
#include "vigil/run/run_file.h"
#include "vigil/run/run_record.h"
#include "vigil/schedule/schedule.h"
#include "vigil/store/job_store.h"

/* ---- Options */

enum {
	OPT_GRACE = OPT_LONG,
	OPT_TIMEOUT,
	OPT_FAILS,
	OPT_NO_OUTPUT,
	OPT_JSON,
	OPT_DISK,
	OPT_MEMORY,
	OPT_LOAD,
	OPT_CLOCK,
	OPT_NO_HOST,
	OPT_SERVER,
	OPT_KEY_FILE,
	OPT_RECEIVERS,
	OPT_REMIND,
};

/* ---- store_path.c: finding the store */

/* Reads the options of a verb that has only -s.  Returns its argument, or NULL. */
const char *read_store_argument(struct opts *o);

/* Returns true if the argument of -s, or else VIGIL_STORE, is the URL of a server. */
bool store_names_server(const char *given);

/*
 * Opens our own run directory (vigil/run/run_file.h) for vigil run and the other verbs that only
 * write a file.  The store is that of -s, $VIGIL_STORE or the default; the default is also used if
 * the variable names a server.  A missing store is created.  Returns a descriptor, or -1, in which
 * case the run is not recorded.
 */
int store_open_run_dir(const char *given, struct err *e);
/*
 * Returns true if runs go straight to a server.  A host with its own vigil check goes on recording
 * its runs on disk, because it may name a server only for the verbs that read.
 */
bool store_is_direct(const char *given);

enum run_checker {
	CHECKER_ROOT, /* Root's check collects the runs. */
	/* The user's own check has run recently.  Root's check is the fallback. */
	CHECKER_USER,
	/* Root's store is closed to users, so only this user's own check sees the runs. */
	CHECKER_NOT_SHARED,
};

/*
 * Returns whose check collects the runs that a user records without -s and without a VIGIL_STORE of
 * their own.  `root` is the root directory of the system, or "" for this system.  The function
 * does not verify that cron runs that check.
 */
enum run_checker store_checker_of_user(const char *root, uid_t uid);

/* Returns true if we are not root, and root has opened this store to the runs of all users. */
bool is_shared_by_root(int store);

/* Returns true for the store of vigil serve, which does not read run files from runs/. */
bool is_store_of_server(int store);

/*
 * Returns the path of the store to read, which the caller frees.  Exits with status 78 if the store
 * is not a directory.  If our own check has claimed our run directory in root's store, returns the
 * path of our own store and sets *ret_shared_dir to that directory, which has our newest runs.
 * Otherwise sets *ret_shared_dir to -1.
 */
char *store_path_for_reading(const char *given, int *ret_shared_dir);

/*
 * Works like store_path_for_reading(), but for vigil check, which will claim the shared directory.
 * Creates the store if it is missing.  Returns NULL if root's check collects our runs and we cannot
 * have a store of our own.
 */
char *store_path_for_check(const char *given, int *ret_shared_dir);

/*
 * Opens the directory that received our runs before root's store was opened to all users.  Returns
 * -1 if there is no such directory.
 */
int store_open_earlier_run_dir(const char *given);

/* Returns false if no check has written a table to the store. */
bool store_stat_table(const char *store, struct stat *ret);

/* Returns a copy of the string, which the caller frees. */
char *strdup_or_die(const char *s);

/* ---- names.c: the host, user and job of a record */

/* Returns this host's name: $VIGIL_HOST, or else the system's host name. */
const char *own_host_name(void);

/*
 * Returns the name under which a user's jobs are recorded, which is the uid as text if the user has
 * no valid name.  The result is valid until a call for another user.
 */
struct span user_name_of(uid_t uid);

/*
 * Makes a complete record from a run file.  Fills in the host and the user, and marks the run as
 * lost if its wrapper has died.
 */
void complete_run_record(struct run_record *r, const struct run_found *found, int64_t now_ns);

/*
 * Returns true if the record belongs to a forgotten host name, and this host has adopted its job.
 */
bool is_adopted_record(const struct jobs *j, const struct run_record *r);

/* Returns true if NAME, USER:NAME or HOST:USER:NAME refers to the job of the record. */
bool job_names_match(const struct run_record *names, const char *operand);
/*
 * Returns the zone that the schedule names, or else the local zone.  The local zone is also used if
 * the named zone is no longer installed.  The result is valid until the next call.
 */
schedule_east *schedule_zone(const struct schedule *s);
/* Like schedule_zone(), but returns NULL if the zone cannot be loaded.  "" is the local zone. */
schedule_east *load_zone(const char *name, struct err *e);

/* ---- print.c: output that several verbs share */

struct table;
/* Adds a text as the next cell, and frees the text. */
void add_buf_cell(struct table *t, struct buf *text);

/* Starts an empty table with the heading of vigil ls. */
void add_job_heading(struct table *t, bool users);

/* Adds the row for a job in the form of job_put_json().  `note` is appended to its state. */
void add_job_row(struct table *t, const struct json_doc *job, const char *note);
/* Appends when an incident began and when its alert was sent, as in " since ..., alerted 03:01". */
void put_incident_times(struct buf *b, int64_t since_ns, int64_t notified_ns);
struct json_doc parse_json_or_die(struct span text);

/* ---- job.c: the operands NAME and EVERY, and their options */

struct job_args {
	const char *store; /* The argument of -s. */
	struct span name, every;
	struct schedule schedule;
	int64_t grace_ns; /* The grace period, or -1 to derive it from the schedule. */
	uint32_t fails;
};

/* Option table rows for the options of every verb that registers a job. */
#define JOB_OPTIONS                                                                   \
	{OPT_GRACE, "grace", "DURATION", NULL, "how late the job can start"},         \
	{                                                                             \
		OPT_FAILS, "fails", "N", NULL, "alert only after N failures in a row" \
	}

/* Handles -s or one of JOB_OPTIONS, and ignores any other option. */
void parse_job_option(struct job_args *w, const struct opts *o, int id);
/*
 * Parses NAME and EVERY, after all options have been read.  Exits with status 64 if they are
 * invalid.
 */
void parse_job_operands(struct job_args *w, const struct opts *o);
/* Works like store_open_run_dir(), but exits on failure. */
int open_run_dir_or_die(const char *store);

/* Returns the record of a run that begins now. */
struct run_record make_run_begin_record(const struct job_args *w, int64_t now_ns);

/* ---- host.c: the heartbeat of this host */

struct host_limits {
	uint32_t disk, memory; /* Alert thresholds for usage, in millionths (base/url/percent.h). */
	uint32_t load;         /* Alert threshold for the load per processor, in hundredths. */
	int64_t clock_ns;      /* Alert threshold for a jump of the clock. */
	bool skip_host_checks; /* True if the host itself is not to be checked (--no-host). */
	const char *store;     /* The error message if our own store's disk is full, or NULL. */
	/* The directory in which runs are recorded, if it is not in our store.  Otherwise NULL. */
	const char *runs_dir;
	/* Further host problems that the collector has found (collect.h). */
	const struct host_problem *problems;
	size_t problem_count;
	const struct dispatcher *receivers;
};

/*
 * Applies a heartbeat of this host to the table, with the problems that exceed the limits.  If `l`
 * is NULL, the host's problems are left unchanged.
 */
int apply_own_heartbeat(struct jobs *j, const char *store, const struct host_limits *l,
                        struct err *e);

/* ---- view.c: the job table for verbs that only read */

struct job_view {
	struct job_store store;
	char *path;
	/* Our run directory in root's store, or -1; see store_path_for_reading(). */
	int shared_dir;
	struct buf own; /* The records of a user whose runs root's check collects (user_view.c). */
};

/* Opens the job table, including the runs that no check has collected yet.  Exits on failure. */
void view_open(struct job_view *v, const char *given);
void view_close(struct job_view *v);
/* Calls fn for the run files that no check has collected yet. */
int view_visit_run_files(const struct job_view *v, run_found_fn *fn, void *arg, struct err *e);
/*
 * Returns the job that NAME, USER:NAME or HOST:USER:NAME refers to.  Exits with status 1 if no job
 * matches, or with status 64 if several do.
 */
const struct job_entry *view_find_job(const struct job_view *v, const char *operand);

/* ---- list.c */

/* Prints a line for each open problem that the job has listed. */
void print_job_problems(const struct job_entry *job, const char *label, const char *separator);

/* ---- remote.c: verbs whose store is a server */

/* Sends the text of a run's file.  Exits if the settings for the server are invalid. */
int post_run_to_server(const char *given, const char *id, struct span text, int64_t timeout_ns,
                       struct err *e);
int list_jobs_of_server(const char *given, bool as_json);
/* Returns how many messages the slowest receiver of a server has yet to accept. */
uint64_t count_pending_messages_of_server(const char *given);

/*
 * Returns a table with only the named job.  Appends the record of its last run to *ret_run, or with
 * is_failure, the record of an earlier run if that was the last to fail.  Exits on failure.
 */
struct jobs *fetch_job_of_server(const char *given, const char *name, bool is_failure,
                                 struct buf *ret_run);
/*
 * Returns the records of the last runs, one per line and newest first.  `name` is NULL for all
 * jobs.  Exits on failure.
 */
struct buf fetch_runs_of_server(const char *given, const char *name, uint64_t count,
                                bool has_output);

/* The target of a mute or a removal.  If all names are NULL, the target is all hosts. */
struct job_target {
	const char *job; /* NAME, USER:NAME or HOST:USER:NAME. */
	const char *host;
	const char *problem; /* The id of a problem.  `host`, if set, has then found it. */
};

/* Mutes the target on a server for `duration`, or forgets it if that is NULL.  Exits on failure. */
void change_target_on_server(const char *given, struct job_target target, const char *duration);

/* ---- check.c */

#define RECEIVERS_OPTION                                          \
	{                                                         \
		OPT_RECEIVERS, "receivers", "FILE", "file",       \
		    "the file that names the receivers of alerts" \
	}

/*
 * Opens the store like job_store_open(), but waits a few seconds if another writer holds it.  Sets
 * *ret_now_ns to the time after the wait.
 */
int open_store_to_write(struct job_store *s, const char *path, int64_t *ret_now_ns, struct err *e);

/* ---- The verbs. */

int run_verb_check(struct opts *o);
extern const struct opt check_options[];
int run_verb_notify(struct opts *o);
extern const struct opt notify_options[];
int run_verb_ls(struct opts *o);
int run_verb_top(struct opts *o);
extern const struct opt ls_options[];
int run_verb_show(struct opts *o);
extern const struct opt show_options[];
int run_verb_log(struct opts *o);
extern const struct opt log_options[];
int run_verb_mute(struct opts *o);
extern const struct opt mute_options[];
int run_verb_forget(struct opts *o);
extern const struct opt forget_options[];
int run_verb_adopt(struct opts *o);

int run_verb_run(struct opts *o);
extern const struct opt run_options[];
int run_verb_start(struct opts *o);
int run_verb_end(struct opts *o);
int run_verb_ping(struct opts *o);
extern const struct opt job_options[];

int run_verb_join(struct opts *o);
extern const struct opt join_options[];

int run_verb_setup(struct opts *o);
extern const struct opt setup_options[];

#endif
