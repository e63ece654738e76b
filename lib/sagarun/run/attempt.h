/*
 * attempt: one run of a step's command, supervised by a supervisor process that can outlive the
 * runner.
 *
 * The supervisor starts the command, stops it at its timeout, and writes its outcome to the
 * journal.  The outcome is therefore not lost if the runner dies: the next runner waits for the
 * supervisor to exit.  The runner of a job writes the outcomes itself while it lives
 * (supervisor_pool.h).
 *
 * The supervisor locks one byte of the file "steps", at the offset given by the sequence of the
 * attempt's start record.  The lock is held until the command has ended.  If the supervisor is
 * killed, the watchdog keeps the lock while it stops the command, and the outcome is unknown.
 * SIGTERM asks the supervisor to stop the command.
 *
 * With a store on a server, the file is local to the host.  The supervisor and the watchdog then
 * also hold the runner's lease, so no other runner gets the saga until the command has ended.
 */
#ifndef SHOAL_SAGARUN_RUN_ATTEMPT_H
#define SHOAL_SAGARUN_RUN_ATTEMPT_H

#include <signal.h>

#include "base/skip_reason.h"
#include "guard/breaker_store.h"
#include "guard/rate_store.h"
#include "os/lock/file_wait.h"
#include "os/proc/watched_pipe.h"
#include "sagarun/call/call.h"
#include "sagarun/call/context_file.h"
#include "sagarun/journal/output.h"
#include "sagarun/run/supervisor_pool.h"

#define ATTEMPT_OUTPUT_MAX      OUTPUT_RECORD_MAX /* Maximum bytes of a step's output. */
/* Maximum bytes of a command's last messages that its record keeps. */
#define ATTEMPT_MESSAGE_MAX     1024u
#define ATTEMPT_ALL_OUTPUTS_MAX (512u << 20) /* Maximum total bytes of the outputs of a saga. */

#define ATTEMPT_LOCK_NAME "steps"

enum attempt_input_kind {
	INPUT_DEVICE, /* A terminal or /dev/null, for example, which a retry just reads again. */
	INPUT_FILE,
	INPUT_PIPE /* A pipe or a socket. */
};

/* The standard input of one step of a script. */
struct attempt_input {
	const char *step;
	enum attempt_input_kind kind;
	int fd;
	off_t offset; /* Each attempt reads a file from this offset. */
	uint64_t pipe_inode;
	struct watched_pipe pipe;
	uint32_t first_attempt; /* The number of the first attempt that gets this input. */
};

#define INPUT_CHUNK 65536

/* A checksum has only 16 bits, since it is stored and may be of a password.  It is never 0. */
static inline uint16_t input_checksum(uint32_t crc)
{
	return (uint16_t)(crc % UINT16_MAX + 1);
}

/* Receives the notices with which dlock(1) and the guards report that they ran no command. */
struct refusal_listener {
	const char *(*open)(void); /* Returns an entry for the command's environment, or NULL. */
	void (*read)(void);
	/*
	 * Returns SKIP_NONE unless the command was only refused, and describes the refusal in *why.
	 */
	enum skip_reason (*close)(struct err *why);
};

struct attempt_env {
	const struct saga_journal *journal;
	int dir; /* The directory that contains the lock file. */
	const char *(*variable)(const char *name);
	const char *sagarun, *dlock;             /* Paths of these two programs. */
	const sigset_t *mask;                    /* Signal mask for the command. */
	const struct refusal_listener *listener; /* Only a worker's steps use it. */
	struct context_file *context;
	const struct attempt_input *input; /* NULL if the command gets no input */
	const char *outputs; /* Directory for the long outputs of a script, or NULL. */
	/*
	 * The stores for the breakers and rate limits of steps, borrowed.  If a store is NULL,
	 * steps run without that kind of guard.
	 */
	const struct breaker_location *breakers;
	const struct store_access *limits;
	struct supervisor_pool *pool; /* For jobs, or NULL if each supervisor writes its outcome. */
};

/* An attempt that this runner has started, or has found running. */
struct attempt {
	uint16_t step;
	uint64_t seq;                         /* Sequence of the record that started the attempt. */
	struct supervisor_process supervisor; /* Its pid is 0 unless this runner has started it. */
	bool is_start_durable; /* The supervisor knows that this record is durable. */
	bool is_stopped;       /* attempt_stop() has been called. */
	/* Waits for the lock of another runner's supervisor, or of a watchdog. */
	struct file_wait wait;
	bool ours; /* This runner has started the attempt. */
	int fd;    /* Descriptor of the lock file. */
};

/*
 * Opens the lock file in `dir`.  Each attempt needs its own descriptor, because a lock belongs to
 * the open file description.
 */
int attempt_open_lock_file(int dir, struct err *e);

/* Returns true if the process of an active step still holds its lock in `dir`. */
bool attempt_is_any_running(int dir, const struct saga *s);

/* Returns the context for the commands of this saga.  It borrows from the journal. */
struct call_context attempt_context(const struct attempt_env *p);

/*
 * Forks the supervisor for an attempt whose start record was appended, so that the step is active
 * in the journal. The supervisor does not run the command until that record is durable.
 */
int attempt_start(struct attempt *a, const struct attempt_env *p, uint16_t step, struct err *e);

/*
 * Checks on an attempt that another runner has started.  Returns 1 and begins to wait if it is
 * still running, 0 if it is not, or -1 on error.
 */
int attempt_find_running(struct attempt *a, const struct attempt_env *p, uint16_t step,
                         struct err *e);

/* Returns a descriptor that becomes readable when the attempt has ended. */
int attempt_fd(const struct attempt *a);

static inline bool attempt_is_pooled(const struct attempt *a)
{
	return a->supervisor.socket >= 0;
}

/* Asks the supervisor to stop the command.  Does nothing for an attempt of another runner. */
void attempt_stop(struct attempt *a);

static inline bool attempt_has_supervisor(const struct attempt *a)
{
	return a->supervisor.process.pid > 0;
}

/*
 * Releases an attempt that has ended, or stops waiting for an attempt of another runner.  Returns
 * false if the supervisor has reported that it could not record the outcome.
 */
bool attempt_done(struct attempt *a, const struct attempt_env *p);

#endif
