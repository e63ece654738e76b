/*
 * background: lets a tool print a result for its caller and then continue in the background.
 *
 *		pid = background_fork(&fd, &e);
 *		if (pid == 0) {
 *			... prepare; the caller is waiting, and may be interrupted ...
 *			... write the result to stdout ...
 *			background_detach(&e);
 *			... continue ...
 *		}
 *		... read the result from fd until EOF; if it is empty, the child has exited ...
 */
#ifndef SHOAL_OS_PROC_BACKGROUND_H
#define SHOAL_OS_PROC_BACKGROUND_H

#include <sys/types.h>

#include "base/err.h"

/*
 * Forks a child whose stdout is a pipe, and stores the read end in *ret_fd.  The child's stdin is
 * empty, and it has no descriptors above stderr.  Until it calls background_detach(), the child
 * dies when we do.
 */
pid_t background_fork(int *ret_fd, struct err *e);

/*
 * Called in the child.  Starts a new session and closes stdout, so that the parent sees the end of
 * the result.
 */
int background_detach(struct err *e);

/*
 * Turns a child of fork(2) into a background process with this name.  Its pipes and inherited
 * descriptors then lead to /dev/null, so that no reader waits for it.
 */
void background_drop_streams(const char *name);

/* Replaces standard error by that of another process.  Returns false if we may not use it. */
bool background_borrow_stderr(pid_t pid);

/*
 * If standard error is a pipe that the script does not have as its own standard error, switches to
 * that of the script.  The script may be waiting for the pipe's reader, as in `main 2>&1 | tee`, so
 * a process that waits for the script must not keep the pipe open.
 */
void background_leave_stderr_pipe(pid_t script);

#endif
