/*
 * exit_preload: delays the exit of the processes that a program forks, as a busy machine does.
 *
 *	LD_PRELOAD=exit_preload.so SLOW_EXIT_PROGRAM=sagarun SLOW_EXIT_FILE=/path/hold  sagarun ...
 *
 * In direct children of that program, _exit(2) waits for as long as the file exists.  Their own
 * helper processes are not delayed, because a child may wait for a helper before it can finish.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define POLL_NS 10000000

static pid_t program_pid;

__attribute__((constructor)) static void save_program_pid(void)
{
	program_pid = getpid();
}

__attribute__((visibility("default"))) void _exit(int status)
{
	const char *program = getenv("SLOW_EXIT_PROGRAM"), *file = getenv("SLOW_EXIT_FILE");

	if (program != NULL && file != NULL &&
	    strcmp(program, program_invocation_short_name) == 0 && getppid() == program_pid)
		while (access(file, F_OK) == 0)
			nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
	for (;;)
		syscall(SYS_exit_group, status);
}
