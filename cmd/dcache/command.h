/* command: runs the command of `dcache run` once, and supervises it until it has ended. */
#ifndef SHOAL_CMD_DCACHE_COMMAND_H
#define SHOAL_CMD_DCACHE_COMMAND_H

#include "dcache/store.h"
#include "inputs.h"
#include "tool/wrap/wrapped.h"

struct command_spec {
	char **argv;
	int in;              /* Descriptor for the command's standard input. */
	struct cache *lease; /* The cache whose lease is renewed while the command runs, or NULL. */
	/* Id of the result that the command computes (CACHE_ID_LEN digits), or NULL. */
	const char *id;
	bool captures;   /* Capture the output.  Otherwise the command inherits our streams. */
	bool holds;      /* Hold back all output until the command has ended. */
	bool background; /* The command runs in the background, where its output has no reader. */
	bool finishes;   /* Let the command finish even if the reader of its output exits. */
	/* Time of clock_boot_ns() at which the command is stopped, or 0 for never. */
	int64_t end_ns;
	int64_t kill_after_ns;         /* Time from stopping the command until it is killed. */
	struct command_inputs *inputs; /* The inputs that are being watched, or NULL. */
};

struct command_end {
	int status;     /* The exit status, or 128 plus the number of a fatal signal. */
	int signal;     /* The signal that killed the command, or 0. */
	bool stopped;   /* A signal has asked dcache to stop. */
	bool timed_out; /* The command was stopped at end_ns. */
	bool ran;       /* If false, the command could not be started, and `why` has the reason. */
	bool skipped;   /* The command is a wrapper that has skipped its own command. */
	struct err why;
	int64_t took_ns;
	pid_t guard_pid; /* Process id of the watchdog, which the caller must reap. */
	/* While inotify watches an input, the watchdog is kept here, and guard_pid is 0. */
	struct proc_spare_watchdog spare_watchdog;
	/* The reason why the output cannot be cached, or NULL if it can. */
	const char *uncacheable;
	struct relay output;
	struct span out, err; /* The captured output, valid until it is flushed or discarded. */
};

/*
 * Returns true if an enclosing `dcache run` is computing this result.  Waiting for its lease would
 * deadlock.
 */
bool is_computed_by_ancestor(const char *id);

/* Errors are ignored, since a lost lease is detected when the result is written. */
void renew_lease_if_due(struct cache *lease);

/*
 * Runs the command.  Afterwards the caller must reap the watchdog, and call flush_command_output()
 * or discard_command_output().
 */
void run_cached_command(const struct command_spec *spec, struct command_end *ret);

/* Passes on the remaining output, and returns the status or signal with which dcache must exit. */
struct wrapped_end flush_command_output(struct command_end *end);
void discard_command_output(struct command_end *end);

#endif
