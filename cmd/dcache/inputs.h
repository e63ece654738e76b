/*
 * inputs: detects whether a command reads data that is not part of its cache key from an inherited
 * descriptor.
 *
 * dcache cannot read these descriptors itself, since they may feed a shell loop around it.  It only
 * watches whether the command reads them.  The only watched device is a terminal on standard input.
 *
 * These are the signs of a read:
 *
 * - A file: an inotify event for a read or an open, or a changed offset.
 * - A file that inotify cannot watch: a changed offset.  A file at offset 0 always counts as read.
 * - A file that --file names: a changed offset, unless it moved from the start to the end.
 * - A terminal, or a pipe with a writer: an inotify event.
 * - A socket, or a pipe that inotify cannot watch: it holds fewer bytes than before, or anything
 *   has arrived on it (arrivals.c).
 * - A pipe or socket without a writer: it holds fewer bytes than before.
 *
 * A read by another process counts too, which only costs a cache miss.  MSG_PEEK and reads that
 * time out go unnoticed. stdin_state.h covers fstat(), mmap() and empty input, but only for
 * standard input.
 */
#ifndef SHOAL_CMD_DCACHE_INPUTS_H
#define SHOAL_CMD_DCACHE_INPUTS_H

#include "arrivals.h"
#include "cache_key.h"
#include "os/proc/proc.h"

struct command_input {
	int fd;
	bool is_file, is_socket, is_terminal; /* If all are false, the input is a pipe. */
	bool is_read_write; /* Open for reading and writing, and not standard input. */
	bool is_in_key;     /* The file is part of the cache key through --file. */
	bool has_writer;
	int64_t size; /* Size of a regular file. */
	/* The offset of a file, or the number of unread bytes in a pipe or socket. */
	int64_t position;
	int watch; /* The inotify watch, or -1. */
};

struct command_inputs {
	struct command_input *list;
	size_t count;
	int notifier;             /* The inotify descriptor, or -1. */
	struct arrivals arrivals; /* Watches the pipes and sockets that inotify cannot watch. */
};

enum input_use {
	INPUT_UNUSED, /* No input was read, or the cache key covers it. */
	INPUT_STDIN_READ,
	INPUT_OTHER_READ,
	INPUT_PART_READ, /* Only part of a file in the cache key was read. */
	INPUT_UNKNOWN
};

/* Returns an argument that names a pipe or an open descriptor outside the cache key, or NULL. */
const char *inputs_find_argument(const struct cache_key *k, char *const *command);

/* Lists standard input and the descriptors that were inherited for reading. */
void inputs_list(struct command_inputs *in, const struct cache_key *k);

/* Call this before the command starts. */
void inputs_watch(struct command_inputs *in);
/* Call this after the command has ended.  Its spare watchdog, if any, closes `notifier`. */
enum input_use inputs_find_use(struct command_inputs *in, struct proc_spare_watchdog *watchdog);

/*
 * Removes read-write descriptors from the list.  They may be locks or connections, which a
 * background refresh must not keep open.
 */
void inputs_drop_read_write(struct command_inputs *in);
/* Returns true if a command in the background can receive the same input. */
bool inputs_can_repeat(const struct command_inputs *in, const struct cache_key *k);
/*
 * Reopens each file with its own offset, and replaces pipes with /dev/null.  Call this in the
 * background process.
 */
bool inputs_reopen(const struct command_inputs *in);

#endif
