/*
 * project_impl: declarations shared by project.c, the jq stage (map.c) and the targets.
 *
 * A target is the place where a read model is stored: SQLite, PostgreSQL, files or a command.  A
 * poison event is an event that the program or the target cannot process.
 *
 * Every condition that ends a projection is returned up to project_run() as an exit status, so that
 * unfinished work is cleaned up.  The result PROJECT_CONTINUE means that the projection keeps
 * running.
 */
#ifndef SHOAL_EVLOG_CMD_PROJECT_IMPL_H
#define SHOAL_EVLOG_CMD_PROJECT_IMPL_H

#include "base/json/json_each.h"
#include "consume/feed.h"
#include "evlog/projection/checkpoint.h"
#include "os/clock.h"
#include "os/proc/coproc.h"
#include "os/proc/jq.h"
#include "program.h"
#include "tool/report/status.h"

#define PROJECT_CONTINUE       (-1)
/* Milliseconds between SIGTERM and SIGKILL for child processes. */
#define PROJECT_KILL_AFTER_MS  2000
/* How long the saved cursor may lag behind the model's checkpoint. */
#define PROJECT_CURSOR_SAVE_NS CLOCK_NS_PER_SEC

/* ---- map.c: runs events through the projection's jq program. */

struct mapped_event {
	uint64_t seq;
	/* Position in the batch's text of the JSON array of this event's outputs. */
	size_t at, len;
	char *why;   /* Why the event cannot be processed (malloc'ed), or NULL if it can. */
	bool parked; /* The poison event has already been parked. */
};

/* The program's outputs for the events of a batch. */
struct mapped {
	struct buf text;
	struct mapped_event *events;
	size_t count, cap;
};

/* Returns the outputs of an event as a JSON array, which is empty for a poison event. */
struct span mapped_outputs(const struct mapped *m, size_t i);
void mapped_mark_poison(struct mapped *m, size_t i, const char *why);
/* Does the same for a reason that is a JSON string. */
void mapped_mark_poison_json(struct mapped *m, size_t i, struct span reason);
void mapped_done(struct mapped *m);

struct mapper {
	struct program program;
	const char *file; /* Path of the program file. */
	/* Hash of the program text, as stored in a checkpoint. */
	char hash[CURSOR_PROGRAM_LEN + 1];
	/* private: */
	struct jq jq;
	bool running;
	uint64_t batches_sent; /* Number of batches sent to jq. */
};

/* Loads the program, or exits on failure. */
void mapper_load_program(struct mapper *m, const char *file);
int mapper_start(struct mapper *m, const struct sig *sig, struct err *e);
/* Ends jq and drops its pending batches.  mapper_start() may follow. */
void mapper_stop(struct mapper *m);
void mapper_done(struct mapper *m);

/* Queues a batch for jq without blocking. */
void mapper_send_batch(struct mapper *m, const struct feed_batch *b);

/* Empties the results before a new batch is mapped. */
void mapped_reset(struct mapped *m);
/*
 * Reads one more line of jq's output for the oldest pending batch into *out.  Returns COPROC_READY
 * on success, and sets *ret_whole if the batch is complete.  Returns COPROC_FAILED if the program
 * does not compile or has exited.
 */
enum coproc_result mapper_receive_line(struct mapper *m, const struct feed_batch *b,
                                       struct mapped *out, bool *ret_whole, int64_t deadline_ns,
                                       struct err *e);

/* ---- The targets. */

enum target_kind { TARGET_SQLITE, TARGET_FILE, TARGET_CMD, TARGET_POSTGRES };

/* An update for a target: the mapped events that are not poison, and the checkpoint after them. */
struct target_change {
	/* The source batch, or NULL if only the checkpoint moves. */
	const struct feed_batch *batch;
	struct mapped *events;
	size_t count; /* Number of events to apply, at most events->count. */
	struct checkpoint to;
};

struct project;

/*
 * The operations of a target.  begin() and flush() may be NULL, as may those that it never needs.
 */
struct target {
	/*
	 * Opens the model and sets p->checkpoint.  A new model, or a model that is being rebuilt,
	 * has sequence 0 and no program hash.
	 */
	int (*open)(struct project *p);
	/* Stores p->checkpoint after --accept or --moved-from has changed it. */
	int (*accept)(struct project *p);
	/*
	 * begin() starts applying a change, and does not block for long.  flush() sends any
	 * remaining data without blocking.  end() completes the change.  If it returns
	 * PROJECT_CONTINUE, either the whole change is durable or buffered, or *ret_poison is set
	 * and nothing was applied because of events that now have a `why`.
	 */
	void (*begin)(struct project *p, const struct target_change *c);
	void (*flush)(struct project *p);
	int (*end)(struct project *p, const struct target_change *c, bool *ret_poison);
	int (*publish)(struct project *p); /* Replaces the live model with the rebuilt model. */
	void (*close)(struct project *p);
};

extern const struct target target_sqlite, target_file, target_cmd, target_postgres;

/* Returns how long to wait for a database that is locked or unavailable. */
int64_t target_wait_ms(const struct project *p);
/*
 * Pauses after `tries` failed attempts, but not beyond the deadline.  Returns PROJECT_CONTINUE, or
 * an exit status after a signal.
 */
int target_sleep_before_retry(struct project *p, uint32_t tries, int64_t deadline_ns);

/*
 * Parses "sqlite:DB", "file:DIR", "cmd:COMMAND" or a URL of PostgreSQL.  Returns the kind of
 * target, and in *ret_rest the text after the colon, or the whole URL.
 */
enum target_kind target_parse(const char *into, const char **ret_rest);
/* Returns true if the target `now`, of the given kind, names the model that `old` recorded. */
bool target_is_same_location(enum target_kind kind, const char *old, const char *now);
/*
 * Stores the absolute path of a file, which need not exist, in *ret as a C string.  Exits if its
 * directory cannot be resolved.
 */
void target_absolute_path(const char *path, struct buf *ret);

/* ---- project.c */

struct project {
	struct store_option option, moved_from;
	const char *name, *operand, *selector, *into, *schema_file;
	size_t count; /* The value of -n, or 0. */
	bool follow, rebuild, accept, park, skip_damaged, check, json;
	int64_t timeout_ns; /* Time limit for one batch, or 0 for no limit. */
	/* Runtime state: */
	struct evlog *s, *old;         /* `old` is the store of --moved-from, or NULL. */
	uint64_t sequence_before_move; /* The checkpoint in `old`, if this run has moved it. */
	struct query q;
	struct status status;
	struct cursor *cursor;
	struct feed *feed;
	struct sig sig;
	int signal; /* The first signal received, or 0. */
	/* A second signal or a timeout occurred, so do not wait for child processes. */
	bool must_exit_now;
	int status_of_check;
	struct mapper map;
	struct checkpoint checkpoint; /* The model's checkpoint. */
	/*
	 * The target keeps the batches before this sequence in memory, and commits them together.
	 */
	uint64_t buffers_until;
	bool has_buffered_batches;     /* The checkpoint is ahead of the durable model. */
	size_t unreported_count;       /* Events that --status-fd has not reported yet. */
	bool is_registered;            /* The saved cursor belongs to this model. */
	int64_t saved_ns;              /* Monotonic time at which the cursor was last saved. */
	char store[33], old_store[33]; /* The UUIDs of these stores in hex. */
	/* The target: */
	const struct target *target;
	enum target_kind kind;
	/* Absolute path or recorded URL of the model, or the command of a cmd: target. */
	struct buf path;
	struct buf schema;     /* The SQL text of --schema, or empty. */
	bool has_other_schema; /* The model was created with other statements in --schema. */
	void *target_state;    /* Private state of the target. */
};

/* Finishes the line that status_begin() started, and writes it to --status-fd. */
int project_write_status(struct project *p);

/*
 * Records that the model has reached the checkpoint c->to.  Saves the cursor if that is due, and
 * reports the progress on --status-fd.
 */
int project_record_progress(struct project *p, const struct target_change *c);
/* Returns a copy of the current checkpoint, moved to the sequence `seq`. */
struct checkpoint project_checkpoint_at(struct project *p, uint64_t seq);
/* Saves the cursor only if its position differs from the checkpoint. */
int project_update_cursor(struct project *p);
/* Saves the cursor, and records in the store where the model is, so that query can find it. */
int project_register_model(struct project *p);

/*
 * Handles an unsuccessful wait for the child process that `child_name` names.  Returns
 * PROJECT_CONTINUE after a first signal, and the caller should wait again.  Returns the exit status
 * after a second signal, a timeout or an error.
 */
int project_check_wait_result(struct project *p, enum coproc_result r, const char *child_name,
                              const struct err *e);

/* ---- pipeline.c */

/* Returns PROJECT_CONTINUE, or an exit status if the model would lack expired events. */
int pipeline_require_whole_streams(const struct project *p);

/* Applies all selected events to the model, and returns the exit status. */
int pipeline_run(struct project *p);
/* Checks that the jq program compiles.  Returns PROJECT_CONTINUE if it does, or an exit status. */
int pipeline_check_program(struct project *p);

/* Returns PROJECT_CONTINUE, or CLAIM_LOST if the cursor's lease has run out. */
int project_check_lease(const struct project *p);

/* Returns the deadline for a wait that starts now. */
int64_t project_deadline(const struct project *p);

/*
 * Reads pending signals.  Returns true after a second signal, which means that the projection must
 * exit without waiting.
 */
bool project_read_signals(struct project *p);

#endif
