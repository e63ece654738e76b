/*
 * futex: waits for a word of shared memory to change (futex(2)).
 *
 * The word is in a MAP_SHARED mapping, so that processes can wait for each other.  The writer
 * stores a new value and calls futex_wake_all(); a waiter reads the word, checks the condition that
 * the word stands for, and sleeps only if the word still has the value that it read:
 *
 *	for (;;) {
 *		uint32_t seen = atomic_load(&ctl->gen);
 *
 *		if (condition_holds(ctl))
 *			break;
 *		if (futex_wait(&ctl->gen, seen, left_ns) < 0 && errno == ETIMEDOUT)
 *			...
 *	}
 *
 * A waiter needs only a readable mapping.  The kernel removes the waiters of a process that ends,
 * so a killed process leaves nothing behind.
 */
#ifndef SHOAL_OS_LOCK_FUTEX_H
#define SHOAL_OS_LOCK_FUTEX_H

#include <stdint.h>

/*
 * Sleeps while *word == seen.  Returns 0 if the caller should check its condition again: the word
 * changed, futex_wake_all() was called, a signal arrived, or the wakeup was spurious.  Otherwise
 * returns -1 and sets errno: ETIMEDOUT after timeout_ns of monotonic time (negative means no
 * timeout, 0 returns at once), or EFAULT if the mapping has lost its page.
 */
int futex_wait(const uint32_t *word, uint32_t seen, int64_t timeout_ns);

/* Wakes all processes that wait on the word.  Returns their number, or -1 with errno set. */
int futex_wake_all(const uint32_t *word);

#endif
