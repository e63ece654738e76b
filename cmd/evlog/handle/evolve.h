/*
 * evolve: runs the jq program that folds events into a state, as one long-running process.
 *
 * The program file defines `init` and `evolve($e)`; see evlog-handle(1).  The process starts when
 * there is something to fold and runs until evolve_close(), so more events can be added after each
 * evolve_state().  Events are sent in batches, because each try/catch makes jq copy the state.
 *
 * The results are those of coproc.h.  COPROC_FAILED with EBADMSG in *e means an error in the user's
 * program.  COPROC_TIMEOUT means that one step took longer than timeout_ms.  COPROC_SIGNAL means
 * that a signal is pending.
 */
#ifndef SHOAL_EVLOG_CMD_EVOLVE_H
#define SHOAL_EVLOG_CMD_EVOLVE_H

#include <stdint.h>

#include "evlog/event/model.h"
#include "evlog/read/snapshot.h"
#include "os/proc/jq.h"
#include "program.h"

struct evolve_spec {
	const char *file;
	const char *init; /* JSON that replaces the program's `init`, or NULL. */
	/*
	 * Time limit for consuming a pipeful of events, and for returning the state.  Negative for
	 * no limit.
	 */
	int64_t timeout_ms;
	const struct sig *sig; /* Signals that end a wait, or NULL. */
};

/* A batch is sent when it reaches this size, which the last event may exceed. */
#define EVOLVE_BATCH_BYTES  (256u << 10)
#define EVOLVE_BATCH_EVENTS 256u /* Maximum number of events in a batch. */

struct evolve;

/* Loads the jq program, or exits if it cannot be read. */
struct evolve *evolve_open(const struct evolve_spec *spec);
void evolve_close(struct evolve *v);
const struct program *evolve_program(const struct evolve *v);

/*
 * Computes a hash of the program and its initial state, which identifies compatible snapshots.
 * Returns false if the program imports modules or reads the time or the environment, because the
 * hash does not cover them.
 */
bool evolve_hash(const struct evolve *v, unsigned char ret[SNAPSHOT_PROGRAM_LEN]);

/* Starts jq before it is needed.  If that fails, the next use reports the error. */
void evolve_start_early(struct evolve *v);

/* Returns the fold to the initial state. */
void evolve_reset(struct evolve *v);
/* Replaces the state of the fold, for example with a snapshot. */
void evolve_set_state(struct evolve *v, struct span state);

/*
 * To add an event, append its JSON to the buffer that evolve_begin_event() returns, and then call
 * evolve_end_event().
 */
struct buf *evolve_begin_event(struct evolve *v);
enum coproc_result evolve_end_event(struct evolve *v, struct err *e);

/* Returns the frame of an event that is not in a store.  It borrows the fields of the event. */
struct frame evolve_make_frame(const struct event *ev, uint32_t version, uint64_t seq,
                               int64_t time_ns);

/*
 * Returns in *ret the state after all added events, as one line of JSON.  The line is borrowed
 * until the next call on v.
 */
enum coproc_result evolve_state(struct evolve *v, struct span *ret, struct err *e);

/* Returns the exit status for the error of a COPROC_FAILED result. */
int evolve_exit_status(const struct err *e);

#endif
