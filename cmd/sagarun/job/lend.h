/*
 * lend: how a command of a job reports to its worker which other jobs it is waiting for, so that
 * the worker can lend the job's slot to them.
 *
 * The worker listens on an abstract Unix socket whose name follows from the store and the job's id.
 * The command thus needs no inherited descriptor, and also finds the worker that continues the job
 * after a crash.  It sends the ids, each with a NUL, and stays connected for as long as it waits.
 */
#ifndef SHOAL_CMD_SAGARUN_LEND_H
#define SHOAL_CMD_SAGARUN_LEND_H

#include "sagarun/job/queue.h"
#include "store/store.h"

#define LEND_DELAY_MS  10           /* Jobs that take less time than this get no socket. */
#define LEND_BYTES_MAX (256u << 20) /* Maximum bytes of the ids from one command. */

/* ---- The waiting command. */

/* Set `fd` to -1 at first, and close it when the wait is over. */
struct lend_request {
	int fd;
	size_t sent;
};

/* Connects and sends without blocking.  Call this repeatedly, because the worker may change. */
void lend_request_send(struct lend_request *r, struct evlog *log, const char *job, struct span ids);

/* ---- The worker. */

/* The socket of a running job.  Set `fd` to -1 at first. */
struct lender {
	int fd;
	int epoll_fd;                /* Borrowed.  It is readable when lender_read() has work. */
	struct lend_waiter *waiters; /* The commands of the job that are waiting, or NULL. */
};

/* After a failure, l->fd is still -1. */
void lender_open(struct lender *l, int epoll_fd, struct evlog *log, const char *job);
void lender_read(struct lender *l);
/* Like queue_take_awaited(), for the ids of all waiting commands. */
struct queue_job *lender_take_job(struct lender *l, struct job_queue *q);
/* Returns true if all awaited jobs are themselves waiting for a signal, a time or a guard. */
bool lender_is_blocked(const struct lender *l, const struct job_queue *q);
void lender_close(struct lender *l);

#endif
