/*
 * step_kind: the interface of each kind of step (command, HTTP request, inner saga, wait).
 *
 * To add a kind, create step/step_NAME.c with a struct step_kind, and add a line to STEP_KINDS.
 * Other modules use this interface instead of testing for a kind.  Keys that several kinds share,
 * such as retry and lock, are parsed in def_step.c.
 *
 * Pure, except for start(), which only the supervisor of an attempt calls (supervisor.h).
 */
#ifndef SHOAL_SAGARUN_DEFINITION_STEP_KIND_H
#define SHOAL_SAGARUN_DEFINITION_STEP_KIND_H

#include "base/json/json.h"
#include "sagarun/definition/def.h"

struct call_args;
struct def_reader;
struct supervisor;

/* Which command of a step an attempt runs: the step itself, its check, or its undo. */
enum saga_phase { SAGA_RUN, SAGA_CHECK, SAGA_UNDO };
#define SAGA_PHASES 3

enum saga_result {
	SAGA_OK,
	SAGA_FAIL,   /* The attempt had no effect, and a retry would not help. */
	SAGA_AGAIN,  /* The attempt had no effect, and a retry may succeed. */
	SAGA_UNKNOWN /* The attempt may or may not have taken effect. */
};

/* The way in which an attempt ended. */
enum saga_end_reason {
	SAGA_EXIT,    /* The command exited, and `status` is its exit status. */
	SAGA_SIGNAL,  /* A signal killed the command, and `status` is the signal's number. */
	SAGA_TIMEOUT, /* The attempt exceeded its timeout. */
	SAGA_NOT_RUN, /* The command could not be started. */
	/* The command succeeded, but its output is invalid or could not be kept. */
	SAGA_BAD_OUTPUT,
	SAGA_HTTP, /* The server replied, and `status` is the HTTP status. */
	/* The connection was lost after the request was sent, or a lock of the step was lost. */
	SAGA_DISCONNECTED,
	SAGA_ONGOING, /* The server or inner saga is still working, and must be polled again. */
	SAGA_STOPPED, /* The runner was asked to stop. */
	SAGA_LOST,    /* The supervisor died, so the outcome was not recorded. */
	SAGA_REFUSED, /* A guard of the step refused the attempt; after_s is the time to wait. */
	/* After the remaining reasons the command has not run, and the attempt does not count. */
	SAGA_DEFERRED,      /* A guard or lock has refused a step of a job, which waits for it. */
	SAGA_NO_OUTPUT,     /* The command needs an output that does not exist (missing.h). */
	SAGA_LOST_VARIABLE, /* The command needs a variable that the runner does not have. */
};

/* Status of a SAGA_NOT_RUN attempt that failed for lack of system resources, and can be retried. */
#define SAGA_NO_RESOURCES 71

/* Status of a SAGA_ONGOING attempt whose inner saga needs an operator. */
#define SAGA_INNER_IS_STUCK 3

/* The operations of a kind of step.  A pointer is NULL if the kind does not need that operation. */
struct step_kind {
	const char *name; /* The key in the definition that selects this kind. */
	bool for_undo;    /* `check` and `undo` may be of this kind too. */
	/* The step has no `undo` key, because an attempt of the same kind undoes it. */
	bool undoes_itself;
	/* After SAGA_ONGOING, poll with the maximum retry delay instead of the first. */
	bool has_long_pauses;

	/*
	 * Parses the value of the key into *c, like the parsers in def_impl.h.  c->kind is already
	 * set.
	 */
	int (*parse)(struct def_reader *r, const struct json_value *v, struct saga_command *c);

	/* Validates a step after all its keys are parsed.  Returns an error message, or NULL. */
	const char *(*check)(const struct saga_step_def *s);

	/* Appends a description for `sagarun plan`, such as " POST http://...". */
	void (*describe)(struct buf *to, const struct saga_command *c);

	/* Implements saga_classify().  If NULL, saga_classify_command() is used. */
	enum saga_result (*classify)(const struct saga_step_def *d, enum saga_phase phase,
	                             enum saga_end_reason why, int status);

	/* Receives the saga's parameters, a JSON object of strings.  Fails with EBADMSG. */
	int (*set_params)(struct saga_command *c, struct span params, struct err *e);

	/*
	 * Returns the latest end time of a step that needs no process, or INT64_MAX if only its
	 * signal ends it.  A kind with this operation has none of the following operations.
	 */
	int64_t (*end_ns)(const struct saga_command *c, int64_t now_ns);

	/* Runs the attempt, and stores its result in w->end, w->output and w->message. */
	void (*start)(struct supervisor *w);

	/*
	 * For supervisor_run_command(): put_args() builds the command, and read_exit() interprets
	 * exit statuses that have a special meaning for this kind.
	 */
	void (*put_args)(struct call_args *a, const struct saga_command *c);
	void (*read_exit)(struct supervisor *w);
};

/* A new kind needs an entry here, in these two texts for messages, and in step_kind.c. */
extern const struct step_kind step_command, step_http, step_saga, step_wait;
#define STEP_KIND_NAMES "'run', 'http', 'saga' or 'wait'"
#define UNDO_KIND_NAMES "'run' or 'http'"

/*
 * Returns the kind that a key selects, or NULL.  With for_undo, only the kinds that can serve as a
 * check or undo are considered.
 */
const struct step_kind *step_kind_find(const struct json_member *key, bool for_undo);

/* Returns true if the step ends at a time or on a signal, without running a process. */
static inline bool step_needs_no_process(const struct saga_step_def *d)
{
	return d->run.kind->end_ns != NULL;
}

/*
 * Returns true if the step has a check, undo, lock or guard.  These keys are only valid for
 * commands and HTTP requests.
 */
bool step_has_command_keys(const struct saga_step_def *s);

#endif
