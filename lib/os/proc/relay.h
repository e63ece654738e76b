/*
 * relay: carries the output of a wrapped command from pipes to its destination.
 *
 * The wrapper can inspect the output on its way, keep a copy, or hold it back until it knows how
 * the command has ended.  No write waits for a slow reader, so signals and time limits keep
 * working; the command waits instead, as it would without the wrapper.  Memory use is bounded.
 *
 *	relay_open();
 *	... command_start() and command_wait(), which serve the relay ...
 *	relay_collect();
 *	relay_flush() or relay_discard();
 *	relay_close();
 *
 * A daemon that the command has started may keep a pipe open.  relay_close() then leaves a small
 * process that forwards the later output, and ends when the last writer has closed the pipe.
 * That process reports a failed write through `warn`, and tries again with the next output.
 */
#ifndef SHOAL_OS_PROC_RELAY_H
#define SHOAL_OS_PROC_RELAY_H

#include <poll.h>
#include <stdint.h>

#include "base/span.h"
#include "os/lock/pipe_lock.h"
#include "os/proc/sig.h"
#include "os/spool.h"

/*
 * How long to wait for processes that still hold a pipe when the command has ended, such as the tee
 * of `exec > >(tee log)`.  The longer time is for output that is stored as a result.
 */
#define RELAY_LINGER_MS        250
#define RELAY_RESULT_LINGER_MS 1000

#define RELAY_DEPTH_MAX 4 /* Maximum nesting of relays; see `outer`. */

enum relay_index { RELAY_OUT, RELAY_ERR, RELAY_STREAMS };

#define RELAY_FDS_MAX (RELAY_DEPTH_MAX * RELAY_STREAMS * 2)

enum relay_mode {
	RELAY_OFF,     /* there is no pipe: the command writes to the destination itself */
	RELAY_PASS,    /* pass the output on */
	RELAY_CONSUME, /* Give the output only to on_data(), which may call relay_send(). */
	RELAY_KEEP,    /* Pass the output on, and keep a copy. */
	RELAY_HOLD     /* Hold the output back until relay_flush(). */
};

enum relay_target {
	RELAY_TO_CLOSED, /* The descriptor is closed or not open for writing. */
	RELAY_TO_TERMINAL,
	RELAY_TO_FILE,
	RELAY_TO_PIPE,
	RELAY_TO_OTHER
};

struct relay_stream {
	/* Set by the caller: */
	enum relay_mode mode;
	int to; /* the destination; -1 drops the output, and is not allowed with RELAY_OFF */

	/* Results: */
	struct spool kept; /* Copy of the output; incomplete if the relay's `overflow` is set. */
	int error;         /* errno of the write that failed, or 0 */
	int from;          /* our end of the pipe; -1 after all writers have closed theirs */

	/* Private: */
	int writer;
	enum relay_target target;
	uint64_t kept_sent;
	struct buf line;  /* With holds_lines, the line that is not complete yet. */
	struct buf queue; /* Pending output, which is written after the bytes in `kept`. */
	uint64_t queue_sent;
	int64_t close_ns;
	struct pipe_lock lock;
	bool ends_in_line; /* the last byte written was not a line end */
	bool is_failing;   /* the last write has failed */
};

/* A zeroed relay is not open, and all functions except relay_open() do nothing with it. */
struct relay {
	/* Set by the caller: */
	struct relay_stream stream[RELAY_STREAMS];
	/* If both streams have the same destination, use one pipe for both, to keep their order. */
	bool joins;
	/* Limit on the bytes kept for both streams together; 0 means no limit. */
	uint64_t keep_max;
	/*
	 * If the reader has exited, the pipe is closed this long after the first write that fails,
	 * so that the command gets SIGPIPE.  With -1 the command's output is dropped instead.
	 */
	int reader_grace_ms;
	bool locks_lines; /* long lines stay whole among writers that use os/lock/pipe_lock.h */
	/*
	 * With RELAY_PASS, pass on only complete lines, and end the last line, so that the lines of
	 * other writers stay apart.  A very long line is passed on in parts.
	 */
	bool holds_lines;
	/* Prints a warning on standard error; its first argument is the relay.  It may be NULL. */
	void (*warn)(void *relay, const struct err *e);
	/* Gets all output, and an empty span at the end of a stream.  It may be NULL. */
	void (*on_data)(struct relay *r, enum relay_index index, struct span data);
	int callback_fd;     /* a descriptor above 1 that on_data() needs, or 0 */
	struct relay *outer; /* a relay whose pipes are our destinations; it is served, too */

	/*
	 * Why not all output was kept; the code is 0 if it was.  From then on held output is passed
	 * on, so that none is lost.  EMSGSIZE stands for keep_max, and EPIPE for a closed pipe.
	 */
	struct err overflow;

	bool is_open;
	int stop_request; /* The first termination signal that the command was sent, or 0. */

	/* Private: */
	bool has_one_target, is_released, is_flushing, is_forwarder;
	int stderr_path; /* an O_PATH descriptor of the pipe that the forwarder has closed, or 0 */
};

enum relay_target relay_target_of(int fd);
bool relay_is_same_target(int a, int b);

/* Creates the pipes.  After a failure the relay is not open. */
int relay_open(struct relay *r, struct err *e);

/* Returns the descriptor that a command gets as this stream.  r may be NULL. */
int relay_command_fd(const struct relay *r, enum relay_index index);

/* Adds the read end of another pipe, which has to be non-blocking, in place of a stream. */
void relay_adopt(struct relay *r, enum relay_index index, int from, int to);

/* Queues bytes for the destination of RELAY_ERR, whose mode must be RELAY_CONSUME. */
void relay_send(struct relay *r, struct span data);

/* Makes this relay and those around it pass on their held output.  r may be NULL. */
void relay_release(struct relay *r);

/* Calls `warn`.  Unlike a direct call, this also works in the forwarding process. */
void relay_warn(struct relay *r, const struct err *e);

/* Fills in the descriptors to wait for, and returns their number.  r may be NULL. */
size_t relay_poll_fds(const struct relay *r, struct pollfd fds[RELAY_FDS_MAX]);

/* Reads and writes what is ready according to those descriptors. */
void relay_serve(struct relay *r, const struct pollfd *fds);

/* ---- After the command.  Deadlines are times of clock_mono_ns(), and sig may be NULL. */

/*
 * Reads all that the command has written, and waits until the deadline for other writers.  Returns
 * a signal that asked us to end meanwhile, or 0.
 */
int relay_collect(struct relay *r, const struct sig *sig, int64_t deadline_ns);

/*
 * Writes all output that was read.  The deadline does not apply to regular files.  Returns a signal
 * that asked us to end meanwhile, or 0.
 */
int relay_flush(struct relay *r, const struct sig *sig, int64_t deadline_ns);

/* Returns true if some output has not been written yet. */
bool relay_has_pending(const struct relay *r);

/* Returns a process that still has the pipe of this stream as its stdout or stderr, or 0. */
pid_t relay_find_writer(const struct relay_stream *s);

/* Drops the output of streams that are held, including their later output. */
void relay_discard(struct relay *r);

/* Releases the relay.  Output that is pending or still to come goes to the forwarding process. */
void relay_close(struct relay *r);

#endif
