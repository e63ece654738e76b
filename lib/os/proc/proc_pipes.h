/* proc_pipes: finds out which processes read and write a pipe. */
#ifndef SHOAL_OS_PROC_PROC_PIPES_H
#define SHOAL_OS_PROC_PROC_PIPES_H

#include <sys/stat.h>
#include <sys/types.h>

enum pipe_role { PIPE_UNUSED, PIPE_WRITES, PIPE_READS };

/* Returns how a process has the pipe open.  With both ends, the result is PIPE_READS. */
enum pipe_role proc_pipes_find_use(pid_t pid, const struct stat *pipe);

/*
 * Returns true if a program of our session, such as tee(1), feeds both processes through separate
 * pipes.  The standard streams of a process's ancestors count as its own, as in a `while read`
 * loop.
 */
bool proc_pipes_share_writer(pid_t a, pid_t b);

/* Also returns true if pipes lead from either process to the other, even through other programs. */
bool proc_pipes_join(pid_t a, pid_t b);

#endif
