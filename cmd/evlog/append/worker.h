/*
 * worker: a background thread that runs one slow operation, such as a sync, while the program
 * continues.
 *
 * The function runs once for each call of worker_begin(), and has finished when worker_wait()
 * returns.  Between those two calls the main thread must not touch the data that the function uses.
 * Signals are delivered only to the main thread.
 */
#ifndef SHOAL_EVLOG_CMD_WORKER_H
#define SHOAL_EVLOG_CMD_WORKER_H

#include "base/err.h"

struct worker_thread;

typedef int worker_thread_fn(void *arg, struct err *e);

/* Returns NULL if no thread can be started; the caller must then do the work itself. */
struct worker_thread *worker_thread_start(worker_thread_fn *fn, void *arg);
void worker_begin(struct worker_thread *w);
/* Waits for the function's result.  Call it once after each worker_begin(). */
int worker_wait(struct worker_thread *w, struct err *e);
/* Waits for the thread to exit and frees the worker.  Accepts NULL. */
void worker_thread_stop(struct worker_thread *w);

#endif
