/*
 * month_cron: the cron, and process 1, of a simulated host of tests/month.
 *
 * usage: month_cron
 *
 * It behaves like Debian's cron, but does not wait for the next minute.  month_clock writes each
 * phase of a minute to the pipe /run/month/start, and gets it back in /run/month/ended when the
 * jobs have ended and their output is mailed.  A job that writes its pid to /run/month/hanging is
 * no longer waited for.
 *
 * The month has its own cron and clock library.  Debian's cron sleeps in real time, and libfaketime
 * breaks absolute timers and can deadlock a process that forks.
 */
#include <errno.h>
#include <error.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "cron_lines.h"
#include "month_clock.h"

#define RUNS_MAX 64

/* The limits by which Debian's cron classifies a change of the local time, in minutes. */
#define CATCH_UP_MAX 5
#define CHANGE_MAX   180

enum watched { WATCH_START, WATCH_HANGING, WATCH_CHILDREN, WATCH_RUNS };

struct cron_run {
	pid_t session; /* 0: this entry is free */
	bool has_exited, hangs;
	int pipe; /* -1 after the end of the output */
	int mail; /* the output so far; -1 if there is none */
	char recipient[64];
};

/*
 * The ranges of local minutes whose crontab lines are due.  Each range ends at `now`, and is empty
 * if its start is later.
 */
struct due_minutes {
	int64_t now;
	int64_t wild_from;  /* for lines whose minute or hour begins with '*' */
	int64_t fixed_from; /* for all other lines */
	int64_t reached;    /* the latest minute whose fixed lines have run */
	enum month_phase phase;
};

static struct cron_run runs[RUNS_MAX];

/* ---- Starting jobs. */

static void set_environment(const struct cron_line *line, const struct passwd *user)
{
	clearenv();
	setenv("SHELL", "/bin/sh", 1);
	setenv("PATH", "/usr/bin:/bin", 1);
	setenv("HOME", user->pw_dir, 1);
	setenv("LOGNAME", user->pw_name, 1);
	for (size_t i = 0; i < line->setting_count; i++) {
		const char *setting = line->settings[i];
		const int len = (int)strcspn(setting, "=");
		char name[CRON_LINE_MAX];

		snprintf(name, sizeof(name), "%.*s", len, setting);
		setenv(name, setting + len + (setting[len] == '='), 1);
	}
}

/* The saved user id stays 0, so that this process can become root again; exec drops it. */
static void become_user(uid_t uid, gid_t gid, const char *home)
{
	if (setresuid(0, 0, 0) < 0 || setgroups(1, &gid) < 0 || setgid(gid) < 0 ||
	    setresuid(uid, uid, 0) < 0 || (chdir(home) < 0 && chdir("/") < 0))
		error(1, errno, "become user %u", uid);
}

/* posix_spawn() cannot change the user, but it is much faster than fork(). */
static pid_t spawn_shell(const struct cron_line *line, const struct passwd *user, int input,
                         int output)
{
	char option[] = "-c", command[CRON_LINE_MAX + 1];
	char *const argv[] = {getenv("SHELL"), option, command, NULL};
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attributes;
	sigset_t none;
	pid_t pid = 0;

	snprintf(command, sizeof(command), "%s", line->command);
	sigemptyset(&none);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setsigmask(&attributes, &none);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_adddup2(&files, input, 0);
	posix_spawn_file_actions_adddup2(&files, output, 1);
	posix_spawn_file_actions_adddup2(&files, output, 2);
	become_user(user->pw_uid, user->pw_gid, user->pw_dir);
	if (argv[0] == NULL || posix_spawn(&pid, argv[0], &files, &attributes, argv, environ) != 0)
		error(1, 0, "cannot start the shell for '%s'", command);
	become_user(0, 0, "/");
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attributes);
	return pid;
}

static void start_job(const struct cron_line *line)
{
	const struct passwd *user = getpwnam(line->user);
	struct cron_run *run = runs;
	int input[2] = {-1, -1}, output[2] = {-1, -1};

	if (user == NULL) {
		error(0, 0, "there is no user '%s'", line->user);
		exit(1);
	}
	while (run->session != 0)
		if (++run == runs + RUNS_MAX)
			error(1, 0, "more than %d jobs are running", RUNS_MAX);
	if (pipe2(input, O_CLOEXEC) < 0 || pipe2(output, O_CLOEXEC) < 0 ||
	    write(input[1], line->input, strlen(line->input)) < 0)
		error(1, errno, "make the pipes of a job");
	close(input[1]);
	set_environment(line, user);
	*run = (struct cron_run){.pipe = output[0], .mail = -1};
	run->session = spawn_shell(line, user, input[0], output[1]);
	snprintf(run->recipient, sizeof(run->recipient), "%s",
	         getenv("MAILTO") != NULL ? getenv("MAILTO") : line->user);
	close(input[0]);
	close(output[1]);
}

static void start_if_due(const struct cron_line *line, void *arg)
{
	const struct due_minutes *due = arg;
	const bool is_wild = line->is_star[CRON_MINUTE] || line->is_star[CRON_HOUR];
	const bool is_check = strstr(line->command, "vigil check") != NULL;

	if (is_check != (due->phase == MONTH_CHECKS))
		return;
	for (int64_t minute = is_wild ? due->wild_from : due->fixed_from; minute <= due->now;
	     minute++)
		if (cron_line_is_due(line, minute))
			start_job(line);
}

static int64_t local_minute(void)
{
	const time_t now = time(NULL);
	struct tm local;

	localtime_r(&now, &local);
	return (now + local.tm_gmtoff) / 60;
}

/*
 * cron(8): after a change of less than three hours, jobs with a fixed time are run if their time
 * was skipped, and not run again if it repeats.  All other jobs follow the new time.
 */
static void begin_minute(struct due_minutes *due)
{
	const int64_t now = local_minute();
	const int64_t change = now - due->reached;

	if (change > CHANGE_MAX || change <= -CHANGE_MAX)
		due->reached = now - 1;
	due->now = now;
	due->fixed_from = due->reached + 1;
	due->wild_from = change > 0 && change <= CATCH_UP_MAX ? due->fixed_from : now;
	if (now > due->reached)
		due->reached = now;
}

/* ---- The end of jobs. */

static void send_mail(const struct cron_run *run)
{
	const pid_t pid = fork();
	int status = 0;

	if (pid == 0) {
		lseek(run->mail, 0, SEEK_SET);
		dup2(run->mail, 0);
		setenv("PATH", "/usr/bin:/bin", 1);
		execl("/usr/local/bin/mail", "mail", "-s", "Cron", run->recipient, NULL);
		_exit(127);
	}
	if (pid < 0 || waitpid(pid, &status, 0) < 0 || status != 0)
		error(1, 0, "cannot send mail to %s", run->recipient);
	close(run->mail);
}

static void read_output(struct cron_run *run)
{
	char bytes[4096];
	const ssize_t n = read(run->pipe, bytes, sizeof(bytes));

	if (n <= 0) {
		close(run->pipe);
		run->pipe = -1;
		return;
	}
	if (run->mail < 0)
		run->mail = memfd_create("mail", MFD_CLOEXEC);
	if (write(run->mail, bytes, n) != n)
		error(1, errno, "keep the output of a job");
}

static struct cron_run *find_run(pid_t session)
{
	for (struct cron_run *run = runs; run < runs + RUNS_MAX; run++)
		if (run->session == session)
			return run;
	return NULL;
}

static void reap_children(int signals)
{
	struct signalfd_siginfo info;
	struct cron_run *run;

	if (read(signals, &info, sizeof(info)) < 0)
		error(1, errno, "read a signal");
	for (pid_t pid; (pid = waitpid(-1, NULL, WNOHANG)) > 0;)
		if ((run = find_run(pid)) != NULL)
			run->has_exited = true;
}

static void note_hanging(int fd)
{
	char text[256] = "";
	char *at = text;
	struct cron_run *run;

	if (read(fd, text, sizeof(text) - 1) < 0)
		error(1, errno, "read the pid of a hanging job");
	for (pid_t pid; (pid = (pid_t)strtol(at, &at, 10)) > 0;)
		if ((run = find_run(getsid(pid))) != NULL)
			run->hangs = true;
}

/* Mails the output of finished jobs.  Returns true if a job must still be waited for. */
static bool finish_runs(void)
{
	bool is_busy = false;

	for (struct cron_run *run = runs; run < runs + RUNS_MAX; run++) {
		if (run->session == 0)
			continue;
		if (!run->has_exited || run->pipe >= 0) {
			is_busy |= !run->hangs;
			continue;
		}
		if (run->mail >= 0)
			send_mail(run);
		run->session = 0;
	}
	return is_busy;
}

/* ---- The loop. */

static int open_pipe(const char *path)
{
	int fd = open(path, O_RDWR | O_CLOEXEC);

	if (fd < 0)
		error(1, errno, "open '%s'", path);
	return fd;
}

static int watch_children(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC);
}

static void wait_for_events(struct pollfd fds[WATCH_RUNS + RUNS_MAX])
{
	for (size_t i = 0; i < RUNS_MAX; i++)
		fds[WATCH_RUNS + i] =
		    (struct pollfd){runs[i].session != 0 ? runs[i].pipe : -1, POLLIN, 0};
	if (poll(fds, WATCH_RUNS + RUNS_MAX, -1) < 0)
		error(1, errno, "poll");
	if (fds[WATCH_HANGING].revents != 0)
		note_hanging(fds[WATCH_HANGING].fd);
	if (fds[WATCH_CHILDREN].revents != 0)
		reap_children(fds[WATCH_CHILDREN].fd);
	for (size_t i = 0; i < RUNS_MAX; i++)
		if (fds[WATCH_RUNS + i].revents != 0)
			read_output(&runs[i]);
}

int main(void)
{
	/* A simulated host boots just before the jobs of its first minute. */
	struct due_minutes due = {.reached = local_minute() - 1};
	struct pollfd fds[WATCH_RUNS + RUNS_MAX] = {
	    [WATCH_START] = {open_pipe("/run/month/start"), POLLIN, 0},
	    [WATCH_HANGING] = {open_pipe("/run/month/hanging"), POLLIN, 0},
	    [WATCH_CHILDREN] = {watch_children(), POLLIN, 0}};
	const int ended = open_pipe("/run/month/ended");
	char phase = '\0';

	umask(022);
	if (mkdir("/run/month/booted", 0755) < 0)
		error(1, errno, "announce the start");
	for (;;) {
		wait_for_events(fds);
		if (fds[WATCH_START].revents != 0 && read(fds[WATCH_START].fd, &phase, 1) == 1) {
			due.phase = (enum month_phase)phase;
			if (due.phase == MONTH_JOBS)
				begin_minute(&due);
			cron_lines_each(start_if_due, &due);
		}
		if (finish_runs() || phase == '\0')
			continue;
		if (write(ended, &phase, 1) != 1)
			error(1, errno, "reply to month_clock");
		phase = '\0';
	}
}
