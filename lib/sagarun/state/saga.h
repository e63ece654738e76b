/*
 * saga: the state machine of a saga, driven by the records of its journal.
 *
 * Pure.  A saga is a long transaction that is split into steps, each of which can have a
 * compensating action, its undo.  Either all steps complete, or the completed steps are undone in
 * reverse order.  The idea is from Garcia-Molina and Salem, "Sagas" (SIGMOD 1987).  A rollback is
 * the paper's backward recovery, and continuing from the journal after a crash is its forward
 * recovery.
 *
 * The journal is the only source of truth, and the same records always produce the same state.
 * saga_apply() applies them one by one.  saga_next() computes the next records, which must be
 * durable before a step begins.  The runner writes and applies these records, and then starts the
 * attempts that they announce.  The supervisor of each attempt records its outcome.  A saga that
 * has not ended is in one of three situations:
 *
 * - Going forward: steps whose dependencies are done run, up to `jobs` at a time.  A step that is
 *   to be retried runs again after a delay.
 * - Rolling back, after a step has failed for good or an operator has asked for it: the steps that
 *   were done, or may have been, are undone one at a time, in reverse order of their start.
 * - Stuck: an operator must decide how to continue, because an undo has failed, a step after the
 *   pivot has failed, or the outcome of a step is unknown.
 *
 * An attempt has one of four results.  The difficult case is SAGA_UNKNOWN, where the step may have
 * taken effect.  If the step has a `check` command, that runs next to find out.  Otherwise the step
 * is retried, which is safe if it is idempotent or uses SAGA_KEY as an idempotency key.  A step
 * with `once` is never retried in this situation.
 *
 * A job (job.h) is a saga whose journal starts with SAGA_SUBMITTED.  It is queued, and has no
 * steps, until a worker writes SAGA_BEGUN with its own definition.
 *
 * Steps that wait for a signal or a time need no process: saga_next() itself produces the record
 * that ends them.  All times are wall-clock times in nanoseconds, taken from the records.
 */
#ifndef SHOAL_SAGARUN_STATE_SAGA_H
#define SHOAL_SAGARUN_STATE_SAGA_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "sagarun/definition/step_kind.h"

/*
 * A step of a job is stuck after this many SAGA_LOST attempts.  It may be what kills its workers,
 * for example by using up their memory.
 */
#define SAGA_LOSSES_MAX 3u

/* With this signal, the wrapper of a script makes its saga stuck after the pivot. */
#define SAGA_COMMAND_FAILED "\"command-failed\""

enum saga_record_kind {
	SAGA_BEGUN,   /* The saga has begun; uses time_ns. */
	SAGA_STARTED, /* An attempt has started; uses step, phase and attempt. */
	SAGA_ENDED,   /* An attempt has ended; also uses result, why and status. */
	/*
	 * A rollback begins.  `step` is the failed step, or SAGA_NO_STEP if an operator or the
	 * saga's timeout caused it.
	 */
	SAGA_UNDOING,
	SAGA_FINISHED,   /* The saga has ended; uses committed. */
	SAGA_RULED,      /* An operator has decided about a step; uses step and verdict. */
	SAGA_ADDED_STEP, /* A script has added a step; uses definition. */
	SAGA_LEFT_OUT,   /* A step is skipped because its `when` is false; uses step. */
	SAGA_SIGNALLED,  /* A signal has arrived for the waiting steps; uses name and output. */
	SAGA_SUBMITTED   /* The saga was submitted as a job; uses request. */
};

enum saga_verdict {
	SAGA_VERDICT_RETRY, /* Retry now, with the full number of attempts. */
	SAGA_VERDICT_DONE,  /* Treat the step (or its undo) as done. */
	SAGA_VERDICT_FAIL,  /* The step had no effect, and is not to be retried. */
	SAGA_VERDICT_SKIP   /* Continue without the step. */
};

enum saga_guard {
	SAGA_GUARD_RATE,
	SAGA_GUARD_BREAKER,
	SAGA_GUARD_LOCK,
	SAGA_GUARD_COMMAND /* The step's own command runs a tool such as ratelimit(1). */
};

/* The details of SAGA_DEFERRED. */
struct saga_refusal {
	enum saga_guard guard;
	uint32_t gate; /* A hash, never 0, that is equal for steps that wait for the same guard. */
	uint32_t wait_ms; /* Time until the guard admits a call, or 0 if it has to be polled. */
};

/* The part of its standard input that an attempt of a script's step has consumed. */
struct saga_input_use {
	uint64_t pipe_inode; /* The pipe from which the command has read, or 0. */
	uint64_t bytes;
	uint16_t checksum; /* The input_checksum() of those bytes, or 0 if it is unknown. */
	bool has_ended;    /* Nothing of the input was left after the command. */
};

static inline bool saga_input_was_read(struct saga_input_use use)
{
	return use.pipe_inode != 0 || use.bytes > 0;
}

struct saga_record {
	enum saga_record_kind kind;
	int64_t time_ns;
	/* Fencing token of the runner's lock, or 0 if no runner wrote the record. */
	uint64_t token;
	uint64_t seq; /* Sequence of the record's event in the store. */
	uint16_t step;
	enum saga_phase phase;
	uint32_t attempt; /* Number of the attempt within this phase, starting at 1. */
	enum saga_result result;
	enum saga_end_reason why;
	int status;
	uint32_t after_s; /* Seconds that the server or guard asks us to wait before a retry. */
	uint64_t logged;  /* The bytes that the command has printed, if its output is kept. */
	struct saga_refusal refusal;
	enum saga_verdict verdict;
	struct saga_input_use input;
	bool committed;
	bool is_parallel;    /* SAGA_BEGUN: the saga is independent of others with its name. */
	bool has_consumer;   /* SAGA_BEGUN: `evlog consume` has started it for an event. */
	bool has_event_note; /* SAGA_BEGUN: a file of its user and host names that event. */
	bool is_interrupted; /* SAGA_UNDOING: the cause is a signal or a crash, and no failure. */
	/*
	 * For journal_begin(): the completed steps of the old saga stay done.  Also marks their
	 * copies.
	 */
	bool keeps_steps;
	unsigned format;   /* SAGA_BEGUN: the format of the journal. */
	bool is_failure;   /* A worker ends a job that is neither committed nor cancelled. */
	const char *state; /* For encoding: the state of a job after this record, or NULL. */
	/*
	 * The following spans are borrowed JSON values, and empty if absent.  They do not affect
	 * the state of the saga, except for the name of a signal.
	 */
	struct span output; /* Output of the step, which later steps can use. */
	/* In a script: how the exact output differs from `output`; see output.h. */
	struct span printed;
	/* String with the end of the command's messages, or an operator's reason. */
	struct span message;
	struct span by;   /* String with the name of the operator. */
	struct span name; /* SAGA_SIGNALLED: the signal's name, a string without escapes. */
	/* SAGA_BEGUN: the saga's definition.  SAGA_ADDED_STEP: the step's. */
	struct span definition;
	struct span params;    /* SAGA_BEGUN: the parameters, as an object of strings. */
	struct span dir;       /* String with the working directory of the saga or the attempt. */
	struct span variables; /* SAGA_BEGUN in format 1: string with the names that were set. */
	/* An encrypted environment (cipher.h) without quotes, or the id of the previous one. */
	struct span environment;
	struct span
	    env; /* SAGA_BEGUN: array with the variables of --env; see saga_env_add_json(). */
	struct span parent;  /* SAGA_BEGUN: string with the job whose command begins the saga. */
	struct span keys;    /* In the first record: the generations of the keys; see keys.h. */
	struct span request; /* SAGA_SUBMITTED: the whole record, as described in job.h. */
	struct span
	    worker; /* In a job: string with the name of the worker that wrote the record. */
};

enum saga_step_state {
	SAGA_STEP_IDLE,
	SAGA_STEP_ACTIVE,    /* An attempt of `phase` is running. */
	SAGA_STEP_SCHEDULED, /* The next attempt of `phase` is due at due_ns. */
	SAGA_STEP_WAITING,   /* A `wait` step is waiting for a signal, or until due_ns. */
	SAGA_STEP_DONE,
	SAGA_STEP_FAILED,
	SAGA_STEP_SKIPPED,
	SAGA_STEP_STUCK, /* `phase` cannot continue until an operator acts. */
	SAGA_STEP_UNDONE
};
#define SAGA_STEP_STATES 9

struct saga_step {
	enum saga_step_state state;
	enum saga_phase phase;
	uint32_t attempts[SAGA_PHASES];
	uint32_t tries[SAGA_PHASES];    /* Number of attempts that count towards retry.max. */
	uint32_t withheld[SAGA_PHASES]; /* Number of attempts for which saga_was_withheld(). */
	uint32_t losses; /* Number of SAGA_LOST attempts since the last decision of an operator. */
	/* Position in the order of starting, from 1, or 0 if the step has not started. */
	uint32_t order;
	bool maybe_done; /* The step may have taken effect, although it is not known to be done. */
	/* A failed attempt was cut short, so it needs an undo like an unknown outcome. */
	bool was_cut_short;
	bool is_final;     /* The last attempt is not retried, even if the check finds no effect. */
	bool is_confirmed; /* An attempt has reported the step as done or in progress. */
	bool signalled;    /* The signal that the step waits for has arrived. */
	int64_t signalled_ns; /* If `signalled` is set, the time when the signal first arrived. */
	struct saga_input_use input; /* Of the last attempt that has read input or succeeded. */
	int64_t due_ns;
	int64_t since_ns;   /* Time of the last record about this step. */
	uint64_t first_seq; /* Sequence of the record that started the first attempt. */
	int64_t started_ns; /* Start time of the last attempt. */
	uint64_t seq;       /* Sequence of the record that started the last attempt. */
	enum saga_end_reason why;
	int status;
	struct saga_refusal refusal; /* Valid if `why` is SAGA_DEFERRED, like refused_ns. */
	int64_t refused_ns;          /* Time of the first of the refusals in a row. */
};

enum saga_state { SAGA_FORWARD, SAGA_ROLLING_BACK, SAGA_COMMITTED, SAGA_ROLLED_BACK };

enum saga_condition { SAGA_WHEN_UNKNOWN, SAGA_WHEN_TRUE, SAGA_WHEN_FALSE };

struct saga {
	const struct saga_def *def; /* The definition is borrowed. */
	enum saga_state state;
	uint16_t failed_step;    /* The step whose failure causes the rollback, or SAGA_NO_STEP. */
	bool pivot_done;         /* The pivot is done, so a rollback is no longer possible. */
	bool is_job;             /* The saga was submitted, so only workers run it. */
	bool has_failed_command; /* The last record is the signal SAGA_COMMAND_FAILED. */
	bool is_dismissed;       /* An operator has ended the saga without a rollback. */
	/*
	 * A verb of a script sets these two members.  Until a rollback, only own_step may then be
	 * started.
	 */
	bool is_driven_by_script;
	uint16_t own_step; /* It may be SAGA_NO_STEP. */
	int64_t begun_ns;  /* Time when the saga began, or 0 if it has not begun. */
	int64_t last_ns;
	/* Minimum retry delay from the record that is being applied (its after_s). */
	int64_t after_ns;
	uint64_t token; /* The greatest fencing token in the records so far. */
	uint32_t jobs;
	uint32_t started; /* Number of steps that have started. */
	uint32_t seed;    /* Seed for the random jitter of retry delays. */
	struct saga_step *steps;
	/* Result of each step's `when`.  These results are not stored in the journal. */
	enum saga_condition *conditions;
	/* The remaining members are private.  They save saga_next() from scanning all steps. */
	size_t capacity;          /* Number of steps for which the arrays are allocated. */
	struct saga_record *next; /* Buffer for the records that saga_next() returns. */
	/* Indexes of the steps that have started, in the order of their start. */
	uint16_t *by_order;
	uint64_t *settled; /* Bitmap of the steps that are settled; see saga_step_is_settled(). */
	size_t first;      /* All steps before this index are settled. */
	/* During a rollback, no step with a greater `order` still needs an undo. */
	uint32_t to_undo;
	/* Number of steps in each state and phase. */
	size_t state_counts[SAGA_STEP_STATES][SAGA_PHASES];
};

/*
 * Creates the state of a saga that has not begun.  The id seeds the jitter, so that sagas that fail
 * together do not retry together.  Returns NULL if out of memory.
 */
struct saga *saga_new(const struct saga_def *def, struct span id);
void saga_free(struct saga *s); /* Accepts NULL. */

/* Enlarges the state after steps were added to the definition.  Returns -1 if out of memory. */
int saga_grow(struct saga *s);

/* Copies the state of `from` to *to, which must be a saga of the same definition. */
void saga_copy(struct saga *to, const struct saga *from);

/*
 * Applies a record to the state.  Fails with EBADMSG, and does not apply the record, if it is
 * inconsistent with the records before it.
 */
int saga_apply(struct saga *s, const struct saga_record *r, struct err *e);

enum saga_action {
	SAGA_WRITE,    /* Write `records` to the journal. */
	SAGA_EVALUATE, /* Evaluate the `when` of step when_step, and set conditions[when_step]. */
	SAGA_WAIT,     /* Wait for the running attempts, or until wake_ns. */
	SAGA_STUCK,    /* The saga cannot continue until an operator acts. */
	SAGA_OPEN,     /* The saga cannot continue until its script does. */
	SAGA_QUEUED,   /* The saga is a job that no worker has begun yet. */
	SAGA_OVER
};

struct saga_todo {
	enum saga_action action;
	/* Records to write atomically.  They are valid until the next call of saga_next(). */
	const struct saga_record *records;
	size_t count;
	size_t active; /* Number of running attempts. */
	uint16_t when_step;
	int64_t wake_ns; /* Time when something is next due, or INT64_MAX if nothing is. */
};

/* Computes what the runner must do next, given the state and the current time. */
void saga_next(struct saga *s, int64_t now_ns, struct saga_todo *ret);

/* Returns the step that `todo` would run and that needs its script's input, or SAGA_NO_STEP. */
uint16_t saga_find_input_step(const struct saga *s, const struct saga_todo *todo);

/*
 * Checks whether an operator may give this verdict on a step now.  Fails with EINVAL and a message
 * if not.
 */
int saga_check_verdict(const struct saga *s, uint16_t step, enum saga_verdict verdict,
                       struct err *e);
int saga_check_abort(const struct saga *s, struct err *e);

/* Returns true if `name`, a JSON string, is the signal that the step waits for. */
bool saga_step_awaits_signal(const struct saga_step_def *d, struct span name);
bool saga_def_awaits_signal(const struct saga_def *def, struct span name);
int saga_check_signal(const struct saga *s, struct span name, struct err *e);
/*
 * Returns true if the saga has timed out before its pivot, or if all steps that wait for this
 * signal have timed out.  A timeout counts even if no runner has recorded it yet.
 */
bool saga_signal_is_late(const struct saga *s, struct span name, int64_t now_ns);
/* Returns the first step that waits after SAGA_DEFERRED, or NULL. */
struct saga_step *saga_find_deferred_step(const struct saga *s);
/* Returns the first stuck step, or SAGA_NO_STEP. */
uint16_t saga_find_stuck_step(const struct saga *s);
/* Returns the first step whose inner saga was stuck at the last poll, or SAGA_NO_STEP. */
uint16_t saga_find_stuck_inner_step(const struct saga *s);
/* Returns the pause before a guard is polled again, after this many refusals. */
int64_t saga_poll_pause_ns(uint32_t refusals);
/* Returns the first step that is waiting for a signal, or SAGA_NO_STEP. */
uint16_t saga_find_signal_step(const struct saga *s);

/*
 * Returns true if a rollback can still begin.  A saga without a pivot can be rolled back even after
 * it has committed.
 */
bool saga_can_roll_back(const struct saga *s);

/* Returns true if a rollback has to undo this step. */
bool saga_has_to_undo(const struct saga *s, size_t step);

/* Derives the result of an attempt from the way it ended, by the rules of the step's kind. */
enum saga_result saga_classify(const struct saga_step_def *d, enum saga_phase phase,
                               enum saga_end_reason why, int status);

/* Returns true for the exit status of timeout(1), and of a shell whose child was killed. */
bool saga_exit_means_killed(const struct saga_record *end);

/*
 * Like saga_classify(), but such a status is an unknown outcome for the pivot and for a step with
 * `once`, which cannot simply be undone.
 */
enum saga_result saga_classify_end(const struct saga_def *def, const struct saga_record *end);

/*
 * Like saga_classify_end(), but status 69 is a temporary failure too.  A service that is
 * unavailable for a moment would otherwise fail a worker's whole queue.
 */
enum saga_result saga_classify_job_end(const struct saga_def *def, const struct saga_record *end);

/* Like saga_classify(), but always applies the rules for exit statuses of commands. */
enum saga_result saga_classify_command(const struct saga_step_def *d, enum saga_phase phase,
                                       enum saga_end_reason why, int status);

const struct saga_command *saga_phase_command(const struct saga_step_def *d, enum saga_phase phase);

/* Returns true if an attempt has ended without running its command, and does not count. */
static inline bool saga_was_withheld(enum saga_end_reason why)
{
	return why > SAGA_REFUSED;
}

static inline bool saga_has_ended(const struct saga *s)
{
	return s->state == SAGA_COMMITTED || s->state == SAGA_ROLLED_BACK;
}

/*
 * Returns true if a runner must leave the saga to its script.  Only the script has the variables
 * and locks that its steps need.  If it has a wrapper, only the wrapper has those of the undos.
 */
static inline bool saga_belongs_to_script(const struct saga *s)
{
	return s->def->script && (s->state == SAGA_FORWARD || s->def->wrapping != SAGA_UNWRAPPED);
}

static inline bool saga_is_queued(const struct saga *s)
{
	return s->is_job && s->begun_ns == 0 && s->state == SAGA_FORWARD;
}

/*
 * Returns true if the step no longer blocks later steps: it is done or skipped, or it has failed in
 * a script.
 */
static inline bool saga_step_is_settled(const struct saga *s, size_t step)
{
	return (s->settled[step / 64] >> (step % 64) & 1) != 0;
}

#endif
