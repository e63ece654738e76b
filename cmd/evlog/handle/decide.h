/*
 * decide: runs DECIDE, the user's command handler (see evlog-handle(1)), once.
 *
 * DECIDE reads one line on stdin and prints events on stdout.  Its exit status says whether it
 * accepted the command, rejected it or failed.
 */
#ifndef SHOAL_EVLOG_CMD_DECIDE_H
#define SHOAL_EVLOG_CMD_DECIDE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "evlog/event/event.h"
#include "evlog/store/retry_lock.h"
#include "evlog/write/append.h"
#include "os/proc/coproc.h"
#include "program.h"

#define DECIDE_BYTES_MAX  COMMIT_BYTES_MAX
/* The commit reserves one event for the record that the command was handled. */
#define DECIDE_EVENTS_MAX (COMMIT_EVENTS_MAX - 1)
#define DECIDE_KILL_MS    5000   /* Time between SIGTERM and SIGKILL. */
#define DECIDE_JQ_END     "true" /* The line that follows the events of the jq function. */

struct decide_spec {
	const char *name;              /* The name of DECIDE, or the path of the jq file. */
	const struct program *program; /* The jq file that defines `decide`, or NULL. */
	char *const *argv;
	const char *const *env; /* Environment changes, as in struct proc_spec. */
	int64_t timeout_ms;     /* Time limit for DECIDE, or negative for no limit. */
	const struct sig *sig;
	/*
	 * The stream's retry lock, or NULL.  If it is held, it is released at retry_lock_until_ns
	 * even while DECIDE is still running.
	 */
	struct retry_lock *retry_lock;
	int64_t retry_lock_until_ns;
	bool keep_stderr; /* Keep the end of DECIDE's stderr in the result. */
};

enum decision {
	DECIDE_ACCEPTED, /* DECIDE exited with status 0, and its output lines are the events. */
	DECIDE_REJECTED, /* DECIDE exited with STATUS_REJECTED. */
	DECIDE_FAILED,   /* DECIDE ended in any other way; see `e` and `exit` in the result. */
	DECIDE_SIGNAL    /* evlog received a signal, and DECIDE has ended. */
};

/* The result of running DECIDE.  Must be zero-initialized, and freed with decide_result_done(). */
struct decide_result {
	enum decision what;
	/*
	 * DECIDE's exit status, or 128+N if signal N killed it.  For DECIDE_SIGNAL, the number of
	 * the signal that evlog received.
	 */
	int status;
	int exit; /* For DECIDE_FAILED, the status with which evlog should exit. */
	struct err e;
	struct buf lines; /* DECIDE's stdout. */
	struct buf err;
};

/*
 * Appends the command, as JSON, that DECIDE's arguments represent.  A single argument that is valid
 * JSON is the command itself; otherwise the command is an array of the arguments as strings.  Fails
 * with EBADMSG if a single argument starts with '{' but is not valid JSON, since that is probably a
 * mistake.
 */
int decide_put_command(struct buf *out, char *const *args, size_t count, struct err *e);

/*
 * Appends the input line for DECIDE, without LF: an object with the members stream, version, state
 * and command.  `at` is the stream version that the state reflects.
 */
void decide_put_input(struct buf *out, struct span stream, const struct expect *at,
                      struct span state, struct span command);

/* Runs DECIDE with `line` and an LF on its stdin, and stores the result in *ret. */
void decide_run(const struct decide_spec *spec, struct span line, struct decide_result *ret);
/* Works like decide_run(), but calls the function `decide` of spec.program instead of spec.argv. */
void decide_run_jq(struct decide_spec spec, struct span line, struct decide_result *ret);
/* Returns false if the program certainly lacks `decide`.  Otherwise jq finds out when it runs. */
bool decide_may_be_defined(const struct program *p);
void decide_result_done(struct decide_result *d);

/*
 * The position of decide_next_event() in DECIDE's output: a byte offset and a line count, both
 * initially 0.
 */
struct decide_cursor {
	size_t at;
	size_t line;
};
/*
 * Parses the next event of DECIDE's output.  Returns 1 with the event in *ev (valid until the next
 * call), 0 at the end of the output, or -1 with an error in *e that names DECIDE and the line
 * number.
 */
int decide_next_event(const struct decide_spec *spec, const struct decide_result *d,
                      struct decide_cursor *at, struct event_parser *p, struct event *ev,
                      struct err *e);

#endif
