/*
 * kill_at: runs a command and kills one of its processes at a chosen system call.
 *
 * usage: kill_at [-d PATH] [-t SECONDS] [-a] [-s SIGNAL] FILE PROCESS:N|- COMMAND [ARGUMENT]...
 *
 * It counts the system calls that change state or may block, also in static programs.  A process or
 * thread is named by its ancestry: 0 is the command, and 0.1 is its second child.  0.1:17 kills
 * that child at its 17th counted call, before the call takes effect.
 *
 *      -d PATH     count only while a process runs this program, or one below this directory
 *      -t SECONDS  the time limit for the command, and again for its leftover processes (20)
 *      -a          kill all processes of the command at once
 *      -s SIGNAL   send the signal with this number instead of KILL
 *
 * FILE is overwritten.  With -, no process is killed, and FILE gets a line "PROCESS:N CALL PROGRAM"
 * for each call.  Otherwise it gets "killed PROCESS:N CALL PROGRAM" if the call was reached.
 * "hangs PID PROGRAM" or "left PID PROGRAM" names a process that was killed at the time limit.
 *
 * Exits with the command's status, with 128 + N after signal N, or with 124 if the command hangs.
 * Leftover processes keep running, and FILE stays locked until they have all exited, so `flock FILE
 * cat FILE` waits for the complete report.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "call_filter.h"

#define TASKS_MAX 4096
#define NAME_SIZE 96

/* ---- The processes. */

struct task {
	pid_t pid;            /* 0 after the task has exited */
	char name[NAME_SIZE]; /* empty until the parent's fork event arrives */
	unsigned started, calls;
	bool is_counted, waits_for_name;
};

static struct task tasks[TASKS_MAX];
static size_t tasks_count;

static struct {
	const char *path, *point;
	unsigned seconds;
	bool all;
	int signal;
	int fd;    /* the descriptor of FILE */
	pid_t pid; /* the pid of the command */
	int front; /* the pipe that passes the command's status to main() */
	bool ends; /* kill_all() has run, so new processes are killed too */
} set = {.point = "-", .seconds = 20, .signal = SIGKILL};

static volatile sig_atomic_t is_late;

[[noreturn]] static void exit_with_error(const char *what)
{
	fprintf(stderr, "kill_at: %s: %s\n", what, strerror(errno));
	exit(71);
}

static void print_report(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static void print_report(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vdprintf(set.fd, fmt, ap);
	va_end(ap);
}

static struct task *find_task(pid_t pid)
{
	for (size_t i = tasks_count; i-- > 0;)
		if (tasks[i].pid == pid)
			return &tasks[i];
	if (tasks_count == TASKS_MAX)
		exit_with_error("too many processes");
	tasks[tasks_count].pid = pid;
	return &tasks[tasks_count++];
}

static bool is_traced(pid_t pid)
{
	for (size_t i = 0; i < tasks_count; i++)
		if (tasks[i].pid == pid && pid > 0)
			return true;
	return false;
}

static pid_t parent_of(pid_t pid)
{
	char path[64], text[512];
	const char *line;
	ssize_t n;
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/status", (int)pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	n = fd < 0 ? 0 : read(fd, text, sizeof(text) - 1);
	if (fd >= 0)
		close(fd);
	text[n > 0 ? n : 0] = '\0';
	line = strstr(text, "\nPPid:");
	return line == NULL ? 0 : (pid_t)strtol(line + 7, NULL, 10);
}

/* Reads the name of a process, which it may have changed with prctl(). */
static void read_name(pid_t pid, char name[NAME_SIZE])
{
	char path[64];
	ssize_t n;
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/comm", (int)pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	n = fd < 0 ? 0 : read(fd, name, NAME_SIZE - 1);
	if (fd >= 0)
		close(fd);
	name[n > 0 ? n - 1 : 0] = '\0';
}

static void look_at_program(struct task *t)
{
	char link[64], path[PATH_MAX];
	ssize_t n;

	snprintf(link, sizeof(link), "/proc/%d/exe", (int)t->pid);
	n = readlink(link, path, sizeof(path));
	t->is_counted = set.path == NULL || (n > 0 && (size_t)n >= strlen(set.path) &&
	                                     strncmp(path, set.path, strlen(set.path)) == 0);
}

/* Returns true if a read may block: its descriptor is not a regular file or character device. */
static bool waits(pid_t pid)
{
	struct __ptrace_syscall_info info;
	char path[64];
	struct stat st;

	if (ptrace(PTRACE_GET_SYSCALL_INFO, pid, sizeof(info), &info) <= 0)
		return false;
	snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int)pid, (int)info.seccomp.args[0]);
	return stat(path, &st) == 0 && !S_ISREG(st.st_mode) && !S_ISCHR(st.st_mode);
}

static void kill_all(const char *why)
{
	char name[NAME_SIZE];

	set.ends = true;
	for (size_t i = 0; i < tasks_count; i++) {
		if (tasks[i].pid == 0)
			continue;
		read_name(tasks[i].pid, name);
		if (why != NULL)
			print_report("%s %d %s\n", why, (int)tasks[i].pid, name);
		kill(tasks[i].pid, SIGKILL);
	}
}

static void at_call(struct task *t, const struct call *c)
{
	char point[NAME_SIZE + 16], name[NAME_SIZE];
	bool lists = *set.point == '-';

	if (!t->is_counted || (c->is_read && !waits(t->pid)))
		return;
	snprintf(point, sizeof(point), "%s:%u", t->name, ++t->calls);
	if (!lists && strcmp(point, set.point) != 0)
		return;
	read_name(t->pid, name);
	print_report("%s%s %s %s\n", lists ? "" : "killed ", point, c->name, name);
	if (lists)
		return;
	if (set.all)
		kill_all(NULL);
	else
		kill(t->pid, set.signal);
}

static void go_on(pid_t pid, int signal)
{
	(void)ptrace(PTRACE_CONT, pid, 0, signal); /* it may have been killed */
}

static void at_start(struct task *t, pid_t pid)
{
	struct task *child = find_task(pid);
	int n = snprintf(child->name, NAME_SIZE, "%s.%u", t->name, t->started++);

	if (n >= NAME_SIZE)
		exit_with_error("processes within processes");
	child->is_counted = t->is_counted;
	if (child->waits_for_name)
		go_on(pid, 0);
	child->waits_for_name = false;
}

/* Resumes new processes whose parent was killed before its fork event could be reported. */
static void free_orphans(void)
{
	for (size_t i = 0; i < tasks_count; i++) {
		struct task *t = &tasks[i];

		if (t->pid == 0 || !t->waits_for_name || is_traced(parent_of(t->pid)))
			continue;
		t->waits_for_name = false;
		snprintf(t->name, NAME_SIZE, "?%d", (int)t->pid);
		go_on(t->pid, 0);
	}
}

/* Handles a ptrace stop of a process. */
static void at_stop(struct task *t, int status)
{
	unsigned event = (unsigned)status >> 16;
	unsigned long told = 0;

	if (set.ends) {
		kill(t->pid, SIGKILL);
		return;
	}
	if (event == PTRACE_EVENT_STOP) {
		if (*t->name == '\0') {
			t->waits_for_name = true;
			free_orphans();
		} else if (WSTOPSIG(status) == SIGTRAP)
			go_on(t->pid, 0);
		else /* A stop signal keeps the process stopped until CONT. */
			(void)ptrace(PTRACE_LISTEN, t->pid, 0, 0);
		return;
	}
	if (event == 0) {
		go_on(t->pid, WSTOPSIG(status));
		return;
	}
	(void)ptrace(PTRACE_GETEVENTMSG, t->pid, 0, &told);
	if (event == PTRACE_EVENT_SECCOMP)
		at_call(t, call_filter_lookup(told));
	else if (event == PTRACE_EVENT_EXEC)
		look_at_program(t);
	else
		at_start(t, (pid_t)told);
	go_on(t->pid, 0);
}

/* ---- The command. */

/* The timer repeats, because a single signal could arrive just before waitpid() blocks. */
static void start_clock(void)
{
	const struct itimerval t = {{1, 0}, {(time_t)set.seconds, 0}};

	setitimer(ITIMER_REAL, &t, NULL);
}

static void give_status(int status)
{
	if (set.front < 0)
		return;
	if (write(set.front, &status, sizeof(status)) < 0 && errno != EPIPE)
		exit_with_error("status");
	close(set.front);
	set.front = -1;
	start_clock();
}

static void on_alarm(int signal)
{
	(void)signal;
	is_late = 1;
}

/*
 * Traces until all processes have exited.  After kill_all(), the status is reported only at the
 * end, so that no dying process still holds a lock when the caller continues.
 */
static void trace(void)
{
	int ended = 0, status;
	pid_t pid;

	for (;;) {
		pid = waitpid(-1, &status, __WALL);
		if (is_late) {
			is_late = 0;
			kill_all(set.front >= 0 && !set.ends ? "hangs" : "left");
			ended = 124 << 8;
		}
		if (pid < 0 && errno == EINTR)
			continue;
		if (pid < 0)
			break;
		if (WIFSTOPPED(status)) {
			at_stop(find_task(pid), status);
			continue;
		}
		find_task(pid)->pid = 0;
		free_orphans();
		if (pid == set.pid && ended == 0)
			ended = status;
		if (pid == set.pid && !set.ends)
			give_status(status);
	}
	give_status(ended);
}

[[noreturn]] static void exec_command(char **argv, int ready)
{
	char byte;

	if (read(ready, &byte, 1) != 1) /* Waits until the tracer has attached. */
		_exit(71);
	close(ready);
	if (call_filter() < 0)
		exit_with_error("seccomp");
	execvp(argv[0], argv);
	exit_with_error(argv[0]);
}

[[noreturn]] static void be_tracer(char **argv)
{
	const long options = PTRACE_O_EXITKILL | PTRACE_O_TRACESECCOMP | PTRACE_O_TRACEFORK |
	                     PTRACE_O_TRACEVFORK | PTRACE_O_TRACECLONE | PTRACE_O_TRACEEXEC;
	const struct sigaction late = {.sa_handler = on_alarm};
	int ready[2];

	if (pipe2(ready, O_CLOEXEC) < 0 || (set.pid = fork()) < 0)
		exit_with_error("start");
	if (set.pid == 0) {
		close(ready[1]);
		exec_command(argv, ready[0]);
	}
	if (ptrace(PTRACE_SEIZE, set.pid, 0, options) < 0)
		exit_with_error("ptrace");
	find_task(set.pid)->name[0] = '0';
	/* The tracer releases the standard streams, because the caller may wait for their EOF. */
	for (int fd = 0; fd < 3; fd++)
		dup2(set.fd, fd);
	sigaction(SIGALRM, &late, NULL);
	signal(SIGPIPE, SIG_IGN);
	start_clock();
	if (write(ready[1], "", 1) != 1)
		exit_with_error("start");
	trace();
	exit(0);
}

static void read_options(int argc, char **argv)
{
	int c;

	while ((c = getopt(argc, argv, "+d:t:as:")) != -1) {
		if (c == 'd')
			set.path = optarg;
		else if (c == 't')
			set.seconds = (unsigned)strtoul(optarg, NULL, 10);
		else if (c == 'a')
			set.all = true;
		else if (c == 's')
			set.signal = (int)strtol(optarg, NULL, 10);
		else
			exit(64);
	}
	if (argc - optind < 3) {
		fputs("usage: kill_at [OPTION]... FILE PROCESS:N|- COMMAND [ARGUMENT]...\n",
		      stderr);
		exit(64);
	}
	set.point = argv[optind + 1];
}

int main(int argc, char **argv)
{
	int front[2], status;
	pid_t tracer;

	read_options(argc, argv);
	set.fd = open(argv[optind], O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0600);
	if (set.fd < 0 || flock(set.fd, LOCK_EX) < 0)
		exit_with_error(argv[optind]);
	if (pipe2(front, O_CLOEXEC) < 0 || (tracer = fork()) < 0)
		exit_with_error("start");
	if (tracer == 0) {
		close(front[0]);
		set.front = front[1];
		be_tracer(argv + optind + 2);
	}
	close(set.fd);
	close(front[1]);
	if (read(front[0], &status, sizeof(status)) != sizeof(status))
		exit(71);
	return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}
