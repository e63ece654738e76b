/*
 * fold: computes the state of a stream from its events and a jq program (evolve.h), using
 * snapshots.
 *
 * A fold can be updated after the stream has grown, and then reads only the new events.
 *
 * Errors exit the process, because a state that lacks some events would be worse than no state.
 * The exit status is 8 for damage and gaps, 65 for an error in the program, 12 for a permanently
 * deleted stream, 78 for a stream that retention has cut, 124 for a timeout, and 128+N for a
 * signal.
 */
#ifndef SHOAL_EVLOG_CMD_FOLD_H
#define SHOAL_EVLOG_CMD_FOLD_H

#include "evlog/event/event.h"
#include "evlog/read/read.h"
#include "evolve.h"
#include "tool/opt.h"

#define FOLD_SNAPSHOT_EVERY 1000
#define FOLD_TIMEOUT_MS     60000

/* The values of the options -e, --init, --snapshot-every and --timeout. */
struct fold_spec {
	struct evolve_spec evolve;
	/* The program if it is already open, or NULL.  fold_open() takes ownership of it. */
	struct evolve *opened;
	/* Save a snapshot after folding this many events.  0 disables both saving and loading. */
	uint64_t snapshot_every;
	bool is_for_decision; /* The state is the input of a command handler. */
	/* private: */
	struct buf init;
};

void fold_spec_init(struct fold_spec *spec);
/* Returns false if the option is not a fold option. */
bool fold_parse_option(struct fold_spec *spec, const struct opts *o, int id);
/* Exits with a usage error if -e is missing. */
void fold_check_options(const struct fold_spec *spec);
void fold_spec_done(struct fold_spec *spec);

struct fold {
	struct evlog *s;
	struct span stream;
	const struct fold_spec *spec;
	/* These members are set by fold_update(). */
	bool exists;      /* The stream has events. */
	uint32_t version; /* Version of the last folded event. */
	uint32_t head;    /* The stream's last version. */
	uint64_t seq;     /* Sequence of the stream's last event. */
	/* private: */
	struct evolve *evolve;
	struct event_writer writer;
	struct buf source;
	struct snapshot_key key;
	bool uses_snapshots; /* Snapshots may be loaded and saved. */
	bool begun;
	uint32_t next; /* The next version to fold. */
	uint32_t base; /* The first version folded since the start or the last snapshot. */
	struct seqs seqs;
};

/* Prepares a fold.  All arguments are borrowed until fold_close(). */
void fold_open(struct fold *f, struct evlog *s, struct span stream, const struct fold_spec *spec);
void fold_close(struct fold *f);

/* Folds the durable events up to version `up_to`, or all of them if it is UINT32_MAX. */
void fold_update(struct fold *f, uint32_t up_to);

/*
 * Returns the folded state, which is borrowed until the next call.  Also saves a snapshot if one is
 * due.
 */
struct span fold_state(struct fold *f);

/*
 * These functions check that the program can apply events that are about to be appended.  Pass each
 * event to fold_try_event(), and then call fold_end_try() with a copy of the result of
 * fold_state().  The fold returns to that state, so that it can be updated after a conflict.
 */
void fold_try_event(struct fold *f, const struct frame *ev);
void fold_end_try(struct fold *f, struct span state);

#endif
