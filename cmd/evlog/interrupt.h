/* interrupt: lets a signal end the input of an append, or a wait for a stalled writer. */
#ifndef SHOAL_CMD_EVLOG_INTERRUPT_H
#define SHOAL_CMD_EVLOG_INTERRUPT_H

#include <stdint.h>

#include "base/err.h"
#include "evlog/store/store.h"

/*
 * Installs handlers so that SIGTERM, SIGINT and SIGHUP end the input instead of the process.  A
 * second signal terminates the process.
 */
void input_catch_signals(void);
int input_signal(void); /* Returns the signal that was received, or 0. */
/* Returns a descriptor that becomes readable after a signal, or -1 if signals are not caught. */
int input_signal_fd(void);

/*
 * Monitors waits for the writer lock.  After one second, a warning names the stopped process that
 * blocks the writers.  A signal then ends the wait.
 */
void monitor_lock_waits(struct evlog *s);

/* Exits after a signal has interrupted the wait for the writer lock (EINTR). */
[[noreturn]] void exit_after_interrupted_wait(const struct err *e);

/*
 * Prints the warning of monitor_lock_waits() about a stopped writer.  For callers that install
 * their own stop callback, and pass how long they have waited.
 */
void warn_of_stopped_writer(struct evlog *s, int64_t waited_ms);
/* Suppresses that warning, because the cause of the wait has already been reported. */
void note_reported_wait(void);

#endif
