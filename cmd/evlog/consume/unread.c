#include "unread.h"

#include <fcntl.h>
#include <sys/ioctl.h>

#include "os/file.h"
#include "os/proc/proc_fs.h"
#include "util.h"

/* Returns true if a line begins after the byte at `offset`. */
static bool has_line_after(struct span batch, size_t offset)
{
	return offset < batch.len && memchr(batch.p + offset, '\n', batch.len - offset - 1) != NULL;
}

int unread_send_batch(struct coproc *child, struct span batch)
{
	const int fd =
	    has_line_after(batch, 0) ? proc_reopen(child->to, O_RDONLY | O_NONBLOCK) : -1;

	coproc_send(child, batch.p, batch.len);
	coproc_end_input(child);
	return fd;
}

void unread_check_batch(int fd, const struct coproc *child, struct span batch, struct evlog *s,
                        const char *name)
{
	const struct proc *p = &child->command.proc;
	int left;

	/* A command that reads nothing uses the batch only as a trigger, which is not a mistake. */
	if (fd >= 0 && p->ended && p->code == 0 && ioctl(fd, FIONREAD, &left) == 0 &&
	    child->sent > (size_t)left && has_line_after(batch, child->sent - (size_t)left - 1))
		warn_once(
		    warning_store_of(s), span_str(name),
		    "%s: the command read only part of a batch, and the unread events count as "
		    "processed; read all lines, or use -n 1",
		    name);
	file_close(&io_os, fd);
}
