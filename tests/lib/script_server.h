/*
 * script_server: an HTTP server that sends scripted replies, with one script per connection.
 *
 * It runs in a thread.  On each connection it reads one request at a time (a head, and a body of
 * Content-Length bytes), and replies with the next line of the script.
 */
#ifndef SHOAL_TESTS_LIB_SCRIPT_SERVER_H
#define SHOAL_TESTS_LIB_SCRIPT_SERVER_H

#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>

#include "base/buf.h"

#define SCRIPT_LINES_MAX 16
#define SCRIPT_CONNS_MAX 8

/* Selects how a connection ends after the last reply of its script. */
enum script_end {
	SCRIPT_CLOSE,  /* closed at once */
	SCRIPT_LINGER, /* closed when the client closes */
	SCRIPT_READ,   /* one more request is read, then it is closed */
};

struct script {
	const char *lines[SCRIPT_LINES_MAX]; /* The replies, ending with NULL. */
	enum script_end end;
	bool early; /* Reply as soon as the head has arrived, and leave the body unread. */
	/* If set, each reply after the first waits for this semaphore instead of a request. */
	sem_t *go;
};

struct script_server {
	const struct script *scripts;
	size_t count;
	int fd, stop_fd;
	uint16_t port; /* The TCP port, or 0 for a Unix socket. */
	pthread_t thread;
	sem_t closed; /* posted when a connection is closed */
	unsigned accepted;
	struct buf seen; /* All requests received.  Read it only after script_server_stop(). */
};

/* Starts the server on the Unix socket `path` or, if that is NULL, on a free port of 127.0.0.1. */
void script_server_start(struct script_server *s, const char *path, const struct script *scripts,
                         size_t count);
/* Waits until the server has closed one more connection. */
void script_server_wait_closed(struct script_server *s);
/* Stops the server after it has served the connections that have arrived. */
void script_server_stop(struct script_server *s);
void script_server_done(struct script_server *s);

#endif
