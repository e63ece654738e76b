#include "job/lend.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "os/linux.h"

#define READ_SIZE 4096u

struct lend_waiter {
	struct lend_waiter *next;
	int fd;
	struct buf ids;
	size_t cursor;
};

/* Returns a socket that listens on the job's address or is connected to it, or -1. */
static int open_job_socket(struct evlog *log, const char *job, bool listens)
{
	const uintmax_t hash = hash_sip(evlog_uuid(log), job, strlen(job));
	struct sockaddr_un at;
	const socklen_t size = linux_abstract_address(&at, "shoal-job-%jx", hash);
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0 &&
	    (listens ? bind(fd, (struct sockaddr *)&at, size) < 0 || listen(fd, SOMAXCONN) < 0
	             : connect(fd, (struct sockaddr *)&at, size) < 0))
		file_close_and_clear(&fd);
	return fd;
}

/* An abstract socket has no permissions, so both ends check the user. */
static bool is_peer_same_user(int fd)
{
	struct ucred peer;
	socklen_t size = sizeof(peer);

	return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.uid == geteuid();
}

/* ---- The waiting command. */

void lend_request_send(struct lend_request *r, struct evlog *log, const char *job, struct span ids)
{
	static bool is_other_user;
	ssize_t n;

	if (r->fd < 0)
		*r = (struct lend_request){.fd = open_job_socket(log, job, false)};
	if (r->fd < 0 || is_other_user)
		return;
	is_other_user = !is_peer_same_user(r->fd);
	if (is_other_user) {
		tool_warn("'%s' keeps its slot while it waits, because its worker runs as another "
		          "user; make sure that the awaited jobs have a free slot",
		          job);
		return;
	}
	/* Sending no bytes also fails if the worker is gone. */
	n = send(r->fd, ids.p + r->sent, ids.len - r->sent, MSG_NOSIGNAL);
	if (n >= 0)
		r->sent += (size_t)n;
	else if (errno != EAGAIN)
		file_close_and_clear(&r->fd);
}

/* ---- The worker. */

/* The events are edge-triggered, so that the worker does not spin while accept(2) fails. */
static bool watch_lend_socket(const struct lender *l, int fd)
{
	return epoll_ctl(l->epoll_fd, EPOLL_CTL_ADD, fd,
	                 &(struct epoll_event){.events = EPOLLIN | EPOLLET}) == 0;
}

void lender_open(struct lender *l, int epoll_fd, struct evlog *log, const char *job)
{
	*l = (struct lender){.fd = open_job_socket(log, job, true), .epoll_fd = epoll_fd};
	if (l->fd >= 0 && !watch_lend_socket(l, l->fd))
		file_close_and_clear(&l->fd);
}

static void remove_lend_waiter(struct lend_waiter **link)
{
	struct lend_waiter *w = *link;

	*link = w->next;
	close(w->fd);
	buf_done(&w->ids);
	free(w);
}

/* Returns false if the command no longer waits. */
static bool read_awaited_ids(struct lend_waiter *w)
{
	char bytes[READ_SIZE];
	ssize_t n;

	while ((n = recv(w->fd, bytes, sizeof(bytes), 0)) > 0 && w->ids.len < LEND_BYTES_MAX)
		buf_add(&w->ids, bytes, (size_t)n);
	return n < 0 && errno == EAGAIN && !w->ids.failed;
}

void lender_read(struct lender *l)
{
	for (int fd;
	     l->fd >= 0 && (fd = accept4(l->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)) >= 0;) {
		struct lend_waiter *w = tool_alloc(1, sizeof(*w));

		*w = (struct lend_waiter){.next = l->waiters, .fd = fd};
		l->waiters = w;
		if (!is_peer_same_user(fd) || !watch_lend_socket(l, fd))
			remove_lend_waiter(&l->waiters);
	}
	for (struct lend_waiter **link = &l->waiters; *link != NULL;)
		if (read_awaited_ids(*link))
			link = &(*link)->next;
		else
			remove_lend_waiter(link);
}

struct queue_job *lender_take_job(struct lender *l, struct job_queue *q)
{
	struct queue_job *job = NULL;

	for (struct lend_waiter *w = l->waiters; w != NULL && job == NULL; w = w->next)
		job = queue_take_awaited(q, buf_span(&w->ids), &w->cursor);
	return job;
}

bool lender_is_blocked(const struct lender *l, const struct job_queue *q)
{
	bool is_blocked = false;

	for (const struct lend_waiter *w = l->waiters; w != NULL; w = w->next) {
		if (w->ids.len > 0 && w->ids.data[w->ids.len - 1] != '\0')
			return false;
		for (const char *id = NULL; span_next_name(buf_span(&w->ids), &id);) {
			const struct queue_job *job = queue_find(q, span_str(id));

			if (job != NULL && job->place != QUEUE_PARKED &&
			    job->place != QUEUE_WITHHELD &&
			    (job->place != QUEUE_SCHEDULED || job->reason == QUEUE_HELD))
				return false;
			is_blocked |= job != NULL;
		}
	}
	return is_blocked;
}

void lender_close(struct lender *l)
{
	while (l->waiters != NULL)
		remove_lend_waiter(&l->waiters);
	file_close_and_clear(&l->fd);
}
