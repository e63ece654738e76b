/* open_fds: lists the open descriptors of this process. */
#ifndef SHOAL_OS_PROC_OPEN_FDS_H
#define SHOAL_OS_PROC_OPEN_FDS_H

/*
 * Calls visit() for each open descriptor above 2, in ascending order; visit() may close it.
 * Descriptors opened with O_PATH, which cannot be read or written, may be left out.
 * Returns false, without any call, if the list requires /proc and that cannot be read.
 */
bool open_fds_visit(void (*visit)(int fd, bool is_cloexec, void *arg), void *arg);

#endif
