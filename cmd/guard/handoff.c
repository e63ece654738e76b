/*
 * handoff: lets a chain continue in a second process while behaving like a single chain.
 *
 * A bulkhead on a server runs the guards after it through dlock.  An exit status cannot express
 * that a guard refused, or for how long, so the two processes share a file in memory: the outer
 * process writes its settings there, and the inner process writes its result.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/text.h"
#include "guard.h"
#include "os/file.h"

#define HANDOFF_VARIABLE "SHOAL_GUARD_HANDOFF"
/* Change this number whenever the layout of struct handoff changes. */
#define HANDOFF_MAGIC    0x32646e68u

struct handoff {
	uint32_t magic;
	int64_t due_ns;
	bool hides_deadline;
	bool has_end;
	/*
	 * The inner result.  Its `name` points into the other process, so the string is copied to
	 * the member below.
	 */
	struct guard_result end;
	char name[16];
};

static bool read_handoff(int fd, struct handoff *ret)
{
	return pread(fd, ret, sizeof(*ret), 0) == (ssize_t)sizeof(*ret) &&
	       ret->magic == HANDOFF_MAGIC;
}

static bool write_handoff(int fd, const struct handoff *h)
{
	return pwrite(fd, h, sizeof(*h), 0) == (ssize_t)sizeof(*h);
}

int handoff_begin(const struct chain *c)
{
	const struct handoff h = {
	    .magic = HANDOFF_MAGIC, .due_ns = c->limit.due_ns, .hides_deadline = c->hides_deadline};
	const int fd = memfd_create("handoff", MFD_CLOEXEC);
	char number[16];

	snprintf(number, sizeof(number), "%d", fd);
	if (fd >= 0 && write_handoff(fd, &h) && setenv(HANDOFF_VARIABLE, number, 1) == 0)
		return fd;
	file_close(&io_os, fd);
	return -1;
}

void handoff_end(int fd, struct guard_result *end)
{
	struct handoff h;

	(void)unsetenv(HANDOFF_VARIABLE);
	/*
	 * Use the inner result only if its status is the status that we saw.  Any other status
	 * comes from this process or from dlock, such as 70 for a lost lock.
	 */
	if (read_handoff(fd, &h) && h.has_end && h.end.status == end->status && !end->timed_out) {
		const struct tool_spec *guard;

		h.name[sizeof(h.name) - 1] = h.end.why[sizeof(h.end.why) - 1] = '\0';
		guard = find_guard_spec(h.name);
		h.end.name = guard != NULL ? guard->name : NULL;
		h.end.stopped |= end->stopped;
		*end = h.end;
	}
	close(fd);
}

void handoff_accept(struct chain *c)
{
	const char *number = tool_env(HANDOFF_VARIABLE);
	struct handoff h;
	struct err ignored;
	uint64_t fd;

	if (number == NULL)
		return;
	if (text_u64(number, STDERR_FILENO + 1, INT_MAX, &fd, &ignored) == 0 &&
	    read_handoff((int)fd, &h) && fcntl((int)fd, F_SETFD, FD_CLOEXEC) == 0) {
		c->handoff = (int)fd;
		c->limit.due_ns = h.due_ns;
		c->hides_deadline |= h.hides_deadline;
	}
	(void)unsetenv(HANDOFF_VARIABLE);
}

bool handoff_report(const struct chain *c, const struct guard_result *end)
{
	struct handoff h = {.magic = HANDOFF_MAGIC, .has_end = true, .end = *end};

	snprintf(h.name, sizeof(h.name), "%s", end->name != NULL ? end->name : "");
	return c->handoff > 0 && write_handoff(c->handoff, &h);
}
