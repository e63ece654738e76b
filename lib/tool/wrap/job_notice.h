/*
 * job_notice: lets a tool report to the wrappers around it why it did not run its command, and
 * which problems it has found.
 *
 * A wrapper listens on an abstract Unix datagram socket, which needs no disk, no permissions and no
 * descriptor in the command.  VIGIL_NOTICE passes the address on, as NAME:SECRET.  All users can
 * list the names of sockets, so each datagram has to contain the secret.
 *
 * Wrappers nest: each one listens to its own command, and reports one verdict
 * (tool/wrap/job_verdict.h) to the next.  Problems go straight to the nearest vigil run, whose
 * address follows after a comma.  A wrapper's own skip also goes straight to the nearest dcache,
 * whose address is in DCACHE_NOTICE, so that dcache takes no notice away from other wrappers.
 * Likewise, a failed saga is reported to the nearest `evlog consume` through EVLOG_NOTICE.
 *
 * Sending never fails.  Without a listener it does nothing.  If a listener does not read, a process
 * waits for it once, for at most a second, and then stops sending to it.
 */
#ifndef SHOAL_TOOL_WRAP_JOB_NOTICE_H
#define SHOAL_TOOL_WRAP_JOB_NOTICE_H

#include "base/id.h"
#include "base/skip_reason.h"
#include "tool/wrap/job_verdict.h"

#define JOB_NOTICE_VARIABLE   "VIGIL_NOTICE"
#define JOB_CACHE_VARIABLE    "DCACHE_NOTICE"
#define JOB_CONSUMER_VARIABLE "EVLOG_NOTICE"
/* vigil run sets this variable if its command is shoal doctor, and not a script that calls it. */
#define JOB_DOCTOR_VARIABLE   "VIGIL_DOCTOR"

/* ---- Sending. */

/* Returns true if a wrapper around this process listens for verdicts or skips. */
bool job_notice_has_listener(void);

/* Reports that the command was not run, and that this process will exit with exit_status. */
void job_notice_skipped(enum skip_reason reason, int exit_status, const char *detail);

/* Reports a skip only to dcache.  job_notice_skipped() includes this notice. */
void job_notice_own_skip(int exit_status);

/*
 * Reports that the calling script was granted the lock or the permission to proceed that it
 * requested.
 */
void job_notice_admitted(void);

/* Reports that this wrapper ends without having started any command. */
void job_notice_not_started(void);

/* Reports how the command of this wrapper ended. */
void job_notice_verdict(const struct job_verdict *v);

/* Reports to a consumer that exit_status means a failure of only its current event. */
void job_notice_failed_event(int exit_status);

/* Returns true if a vigil run around this process collects problems. */
bool job_notice_wants_problems(void);

/*
 * Adds a problem to the list of this process.  vigil/run/problem_list.h describes the arguments, of
 * which `scope` and `node` may be empty.
 */
void job_notice_problem(const char *id, const char *scope, struct span node, const char *text,
                        bool is_partial);

/* Completes the list, which may be empty.  A list that is not completed is ignored. */
void job_notice_problems_done(void);

/*
 * Reports to vigil run that its job runs once for all hosts with this lock_id.  That is
 * "" for a lock of this host alone, and SKIP_NO_STORE if the store has failed.
 */
void job_notice_once(const char *lock_id);

/* Sends the overview that vigil/run/run_record.h describes. */
void job_notice_overview(struct span json);

/* ---- Listening. */

struct job_listener {
	int fd; /* The socket to poll for input, or -1 if the listener is closed. */
	char secret[ID_HEX_LEN + 1];
	char variable[160]; /* The NAME=VALUE entry for the command's environment. */
	struct job_evidence evidence;
	/*
	 * Callback for reported problems, set before job_listener_open().  If NULL, problems go to
	 * an outer wrapper.
	 */
	void (*on_problem)(struct job_listener *l, const struct job_notice *n);
	/*
	 * Set before job_listener_open() to get only the notices of JOB_CACHE_VARIABLE or
	 * JOB_CONSUMER_VARIABLE.  A wrapper leaves it NULL.
	 */
	const char *direct_variable;
};

/*
 * Opens the socket and clears the evidence.  On failure the listener stays closed, the other
 * functions still work, and `variable` is the bare name, which removes it from the environment.
 */
void job_listener_open(struct job_listener *l);

/* Reads the notices that have arrived, without waiting. */
void job_listener_read(struct job_listener *l);

/* Reads the remaining notices and closes the socket.  The evidence stays valid. */
void job_listener_close(struct job_listener *l);

#endif
