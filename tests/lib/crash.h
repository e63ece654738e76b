/*
 * crash: helpers for the crash tests in tests/PRODUCT/crash, which start processes and kill them.
 *
 * These programs do not use cmocka; they report a failure with crash_die().  Processes started here
 * are killed when their parent exits, so that none is left running.
 */
#ifndef SHOAL_TESTS_LIB_CRASH_H
#define SHOAL_TESTS_LIB_CRASH_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/*
 * The test's directory, which is kept after a failure.  A test that re-executes itself passes the
 * path to the new process, which sets this variable.
 */
extern const char *crash_dir;

void crash_dir_new(void);
void crash_dir_free(void);

/* Prints "not ok - MESSAGE (kept in DIR)" and exits. */
[[noreturn]] void crash_die(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* The number of rounds in a normal run, in `make soak`, and in a run with few rounds. */
struct crash_counts {
	unsigned usual, soak, few;
};

/*
 * Returns the number of rounds: argv[1] if given, and otherwise the count that the environment
 * selects.
 */
unsigned crash_rounds(int argc, char **argv, const struct crash_counts *counts);

/* Sleeps for `us` microseconds, to time a kill or between two checks of a condition. */
void crash_nap_us(uint64_t us);

/* Returns zeroed memory that is shared with processes forked later, and that outlives them. */
void *crash_share(size_t size);

void crash_write_file(const char *path, const char *text);

/* Forks a child that is killed when this process exits.  Returns 0 in the child. */
pid_t crash_fork(void);

/*
 * Starts a program and returns its pid.  Its stderr is appended to the file `errors`, and its
 * stdout goes to a pipe whose read end is stored in *ret_out.  If either argument is NULL, that
 * stream is inherited.
 */
pid_t crash_start(const char *const *argv, const char *errors, int *ret_out);

/* Waits for a process to exit, and returns its status as waitpid(2) reports it. */
int crash_wait(pid_t pid);

/*
 * Kills a process with SIGKILL and waits for it.  Fails the test, calling the process `name`, if it
 * had already exited.
 */
void crash_kill(pid_t pid, const char *name);

/* Returns a child of the process, selected by `choice`, or 0 if it has no children. */
pid_t crash_child_of(pid_t pid, uint64_t choice);

#endif
