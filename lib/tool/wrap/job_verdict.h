/*
 * job_verdict: decides whether a command did its work, from its exit status and from the notices of
 * the wrappers inside it.  tool/wrap/job_notice.h carries the notices.
 *
 * Pure.  A notice is one datagram of fields that single spaces separate.  The text comes last and
 * may contain any byte:
 *
 *	SECRET KIND NUMBER LABEL-LENGTH LABEL TEXT
 *
 * NUMBER is an exit status, or the index of a problem in its list.  LABEL is the name of a skip
 * reason, or the id of a problem, which a newline and its scope may follow.  A receiver ignores
 * kinds that it does not know.
 */
#ifndef SHOAL_TOOL_WRAP_JOB_VERDICT_H
#define SHOAL_TOOL_WRAP_JOB_VERDICT_H

#include <stddef.h>
#include <stdint.h>

#include "base/skip_reason.h"
#include "base/span.h"

#define JOB_NOTICE_MAX       1024 /* Maximum size of a datagram.  Longer text is truncated. */
#define JOB_NOTICE_LABEL_MAX 256
#define JOB_DETAIL_MAX       200

enum job_notice_kind {
	JOB_WORKED,  /* a command ran and succeeded */
	JOB_FAILED,  /* a command ran and failed; with a reason, later attempts were skipped */
	JOB_SKIPPED, /* a command was not run, or exited with status 75 */
	/* A script was granted a lock or admitted, so earlier refusals no longer count. */
	JOB_ADMITTED,
	/* A wrapper ends without having started any command; `number` is its job_line_hash(). */
	JOB_NOT_STARTED,
	/* A wrapper has itself skipped its command; `number` is its job_skip_hash(). */
	JOB_OWN_SKIP,
	JOB_PROBLEM,
	JOB_PARTIAL_PROBLEM,
	JOB_PROBLEMS_DONE, /* `number` is the length of the list */
	JOB_OVERVIEW,      /* a piece of the overview; `number` is its offset */
	JOB_ONCE, /* `label` identifies the lock of dlock --once, if other hosts can share it */
	JOB_NOTICE_KINDS
};

struct job_notice {
	enum job_notice_kind kind;
	uint32_t number;
	struct span label, text;
};

/* Writes the datagram and returns its length.  The secret has at most 64 bytes. */
size_t job_notice_format(char ret[JOB_NOTICE_MAX], struct span secret, const struct job_notice *n);

/* Returns false if the datagram is malformed or has another secret.  *ret points into it. */
bool job_notice_parse(struct span datagram, struct span secret, struct job_notice *ret);

/* How a command ended. */
struct job_verdict {
	enum job_notice_kind kind; /* JOB_WORKED, JOB_FAILED or JOB_SKIPPED */
	/* Why the command was skipped.  With JOB_FAILED, set only if a skip hides the failure. */
	enum skip_reason reason;
	int status;
	char detail[JOB_DETAIL_MAX + 1];
};

/* Formats a detail, which is cut between two characters if it is too long. */
void job_detail_printf(char ret[JOB_DETAIL_MAX + 1], const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/*
 * A summary of the notices received about one command so far.  A zeroed struct means that none has
 * arrived.
 */
struct job_evidence {
	bool has_worked, has_failed;
	/* Exit status of the last failure that was not hidden by a skip, or 0. */
	int failed_status;
	bool has_tempfail; /* a wrapped command exited with status 75 */
	bool has_given_up; /* backoff has retried such a command in vain */
	/* The detail of a SKIP_STALE, which no other notice cancels, or "". */
	char stale_detail[JOB_DETAIL_MAX + 1];
	uint32_t unstarted_hash; /* The number of the last JOB_NOT_STARTED, or 0. */
	uint32_t own_skip_hash;  /* The number of the last JOB_OWN_SKIP, or 0. */
	/* Bit n is set if a wrapper skipped its command and exited with status n. */
	uint8_t skip_statuses[32];
	/*
	 * The latest skip reason.  A reason for which skip_is_done_elsewhere() is true does not
	 * replace one for which it is false.
	 */
	enum skip_reason reason;
	char detail[JOB_DETAIL_MAX + 1];
};

/* Adds a notice to the evidence.  Notices about problems are ignored. */
void job_evidence_add(struct job_evidence *ev, const struct job_notice *n);

/*
 * Returns the verdict on a command that exited with `status`, or 128 + signal.  In this order:
 *
 *  - Without a skip, the status decides: 0 worked, 75 is SKIP_TEMPFAIL, any other status failed.
 *    Status 75 is a failure too if backoff has given up on it.
 *  - A status other than 0, 75 and that of a skipping wrapper is a failure.
 *  - If a wrapped command succeeded, the status decides, and 75 keeps the reason of the skip.
 *    The status of a failed slot that was skipped remains a skip.
 *  - If a wrapped command failed, the run failed, even with status 0 or 75.
 *  - Otherwise the run was skipped.
 */
struct job_verdict job_verdict_of(const struct job_evidence *ev, int status);

/* Returns a nonzero hash of a command line, whose arguments each end with a NUL. */
uint32_t job_line_hash(struct span arguments);

/*
 * Returns true if `command` is itself a wrapper that has started nothing, possibly inside wrappers
 * that do no work.  A wrapper inside a script does not count, because the script may have done
 * other work.  The process id could not show that difference, since a script can end with exec.
 */
bool job_started_nothing(const struct job_evidence *ev, char *const *command);

/* Returns a nonzero hash of a wrapper's job_line_hash() and of its exit status. */
uint32_t job_skip_hash(uint32_t line_hash, int status);

/* Returns `words` from the first word that names a tool that can skip a command, or NULL. */
char *const *job_find_skipping_tool(char *const *words);

/*
 * Returns true if `command` has ended because a wrapper in its own command line, such as dlock, has
 * skipped the work.  That wrapper's arguments must be the last words of `command`, which excludes a
 * wrapper inside a script.  The exit statuses must match too, because a retry may have run the work
 * after the skip.
 */
bool job_was_own_skip(const struct job_evidence *ev, char *const *command, int status);

/* Returns the notice that reports a verdict.  It points into *v. */
struct job_notice job_verdict_notice(const struct job_verdict *v);

#endif
