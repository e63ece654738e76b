/*
 * arrivals: detects whether data arrives on some pipes or sockets, without reading from them.
 *
 * This needs no permissions on the descriptors and does not change them.  The end of the input also
 * counts as an arrival.
 */
#ifndef SHOAL_CMD_DCACHE_ARRIVALS_H
#define SHOAL_CMD_DCACHE_ARRIVALS_H

/* A zeroed struct watches nothing. */
struct arrivals {
	bool is_open, has_failed;
	int inner, outer; /* Two nested epoll descriptors; see arrivals.c. */
	int always_ready;
};

void arrivals_watch(struct arrivals *a, int fd);

/* Forgets what has arrived so far. */
void arrivals_start(struct arrivals *a);

/* Stops watching.  Returns true if anything has arrived, or if watching has failed. */
bool arrivals_end(struct arrivals *a);

#endif
