/*
 * proc_stat: reads the state of a process, mostly from /proc/PID/stat; see proc(5).
 */
#ifndef SHOAL_OS_PROC_PROC_STAT_H
#define SHOAL_OS_PROC_PROC_STAT_H

#include <stdint.h>
#include <sys/types.h>

#define PROC_STAT_MAX 1024 /* 52 fields of at most 20 digits, most of them much shorter */

enum proc_stat_index {
	PROC_STAT_STATE = 3,
	PROC_STAT_PARENT = 4,
	PROC_STAT_GROUP = 5,
	PROC_STAT_FLAGS = 9,
	PROC_STAT_CHILD_FAULTS = 11, /* The page faults of the children that were reaped. */
	PROC_STAT_START = 22,        /* In ticks since the boot. */
	PROC_STAT_STACK = 28,
	PROC_STAT_BLOCKED = 32,
	PROC_STAT_IGNORED = 33,
	PROC_STAT_CAUGHT = 34
};

/* Reads /proc/PID/stat into `ret`, or stores an empty string if there is no such process. */
void proc_stat_read(pid_t pid, char ret[PROC_STAT_MAX]);

/*
 * Returns a pointer to field n, which must be above 2, or "" if the field is missing.  The field
 * ends at the next space.
 */
const char *proc_stat_field(const char *stat, int n);

/* Returns the value of a numeric field, or 0 if the field is missing. */
uint64_t proc_stat_number(const char *stat, enum proc_stat_index n);
uint64_t proc_stat_read_number(pid_t pid, enum proc_stat_index n);

/* These functions return 0 or false if the process is gone, or if we may not inspect it. */
char proc_state(pid_t pid); /* A letter, such as 'T' for a stopped process. */
pid_t proc_parent(pid_t pid);
bool proc_descends_from(pid_t pid, pid_t ancestor); /* Also true if both are the same. */
bool proc_has_name(pid_t pid, const char *name);
bool proc_ignores(pid_t pid, int signal);
bool proc_fd_is_null(pid_t pid, int fd); /* The descriptor is /dev/null. */

#define PROC_LABEL_SIZE 48

/* Describes a process for a message, as in "process 12 (ssh)".  Returns `ret`. */
const char *proc_stat_label(pid_t pid, char ret[PROC_LABEL_SIZE]);

#endif
