#include "os/proc/open_fds.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/select.h>
#include <unistd.h>

#include "os/proc/proc_fs.h"

/* The size of the kernel's descriptor table after bash has used descriptor 255. */
#define SMALL_TABLE 256

/*
 * select(2) fails with EBADF for a closed descriptor, but ignores one that is beyond the end of the
 * descriptor table (see BUGS in its manual page).
 */
static bool is_beyond_table(int fd)
{
	fd_set set;

	FD_ZERO(&set);
	FD_SET(fd, &set);
	return fcntl(fd, F_GETFD) < 0 &&
	       select(fd + 1, &set, NULL, NULL, &(struct timeval){0}) == 0;
}

static void visit_if_open(int fd, void (*visit)(int, bool, void *), void *arg)
{
	const int flags = fcntl(fd, F_GETFD);

	if (flags >= 0)
		visit(fd, (flags & FD_CLOEXEC) != 0, arg);
}

static bool visit_from_proc(void (*visit)(int, bool, void *), void *arg)
{
	struct proc_scan fds = proc_scan_open("/proc/self/fd");

	if (fds.stream == NULL)
		return false;
	while (proc_scan_next(&fds))
		if (fds.number > STDERR_FILENO && fds.number != fds.dir)
			visit_if_open(fds.number, visit, arg);
	proc_scan_close(&fds);
	return true;
}

/* The first use of /proc/self in a process is ten times as slow as polling a small table. */
bool open_fds_visit(void (*visit)(int fd, bool is_cloexec, void *arg), void *arg)
{
	struct pollfd fds[SMALL_TABLE];

	for (int fd = 0; fd < SMALL_TABLE; fd++)
		fds[fd] = (struct pollfd){.fd = fd > STDERR_FILENO ? fd : -1};
	if (!is_beyond_table(SMALL_TABLE) || poll(fds, SMALL_TABLE, 0) < 0)
		return visit_from_proc(visit, arg);
	for (int fd = STDERR_FILENO + 1; fd < SMALL_TABLE; fd++)
		if ((fds[fd].revents & POLLNVAL) == 0)
			visit_if_open(fd, visit, arg);
	return true;
}
