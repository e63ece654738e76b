/* tool_call: runs other shoal tools, possibly several at once, and captures their output. */
#ifndef SHOAL_CMD_SHOAL_HOST_TOOL_CALL_H
#define SHOAL_CMD_SHOAL_HOST_TOOL_CALL_H

#include "base/buf.h"
#include "host/account.h"
#include "os/proc/proc.h"

#define CALL_ARGS_MAX 12

/*
 * A call of another shoal tool.  The caller zero-initializes it and sets argv and any options.  The
 * results are valid after tool_call_wait().
 */
struct tool_call {
	/* The name of a shoal tool and its arguments, NULL-terminated. */
	const char *argv[CALL_ARGS_MAX + 1];
	const char *const *env; /* Changes to the environment as in struct proc_spec, or NULL. */
	const char *out_file;   /* If not NULL, stdout goes to this new file instead of to `out`. */
	const char *in_file;    /* If not NULL, stdin is this file instead of /dev/null. */
	bool is_in_path;        /* The program is not a shoal tool, and is searched in PATH. */
	const struct account *as; /* The user to run the tool as, or NULL for our own user. */
	/* Let the tool read the settings file even if it runs as another user. */
	bool reads_settings;
	bool shows_warnings; /* tool_call_checked() prints the messages of a successful tool. */
	const char *out;     /* The tool's stdout, as a C string. */
	size_t out_len;
	struct buf messages; /* The tool's stderr, as a C string without the "TOOL: " prefixes. */
	int status;          /* The tool's exit status, or 75 if it did not finish in time. */

	struct proc proc;
	int out_fd, messages_fd;
};

/*
 * Starts the tool in the background, or exits on failure.  tool_call_wait() collects the results.
 */
void tool_call_start(struct tool_call *q);
/*
 * Waits for the tool and reads its output.  The tool is stopped at the deadline, which is a value
 * of clock_mono_ns().
 */
void tool_call_wait(struct tool_call *q, int64_t deadline_ns);
void tool_call_done(struct tool_call *q);

/* Starts the tool and waits for it.  Returns its exit status. */
int tool_call_run(struct tool_call *q);

/* Base of the error codes that carry the exit status of a failed tool. */
#define CALL_STATUS_BASE 5000
/*
 * Runs a tool and frees the call.  Returns 0 on success.  If the tool fails, returns -1 with the
 * error code CALL_STATUS_BASE plus the tool's exit status.
 */
int tool_call_checked(struct tool_call *q, struct err *e);
/* Runs a tool, and returns true if it has succeeded. */
bool tool_call_succeeds(struct tool_call q);

#endif
