/* thread: starts threads that leave all signals to the main thread. */
#ifndef SHOAL_OS_THREAD_H
#define SHOAL_OS_THREAD_H

#include <pthread.h>

/* Starts a joinable thread with all signals blocked.  Returns 0 or an error number. */
int thread_start(pthread_t *ret, void *(*run)(void *), void *arg);

#endif
