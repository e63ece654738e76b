/*
 * sagarun_kill: runs branching sagas of ten steps, and kills their runner repeatedly.  In half of
 * the sagas, all other processes are killed too.  The log that the steps write must show that no
 * step was applied twice, that a rollback left no effect, and that the order was right.  If only
 * runners were killed, no command may even have started twice.
 *
 * The steps run this program, which logs a line for each call and for each effect.  Like a service
 * that honors idempotency keys, it applies each effect only once.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "crash.h"
#include "seeded.h"

#define STEPS     10
#define LOG_MAX   65536
#define PATH_SIZE 300

static const struct crash_counts kill_counts = {.usual = 300, .soak = 5000, .few = 30};

/* The dependencies of the steps a to j. */
static const char *const needs[STEPS] = {"", "a", "a", "a", "b", "c", "ef", "d", "gh", "i"};

static char log_path[PATH_SIZE];

/* ---- The simulated service that the steps call. */

static void write_line(int fd, const char *what, char step)
{
	char line[32];
	int n = snprintf(line, sizeof(line), "%s %c\n", what, step);

	if (write(fd, line, (size_t)n) != n)
		_exit(99);
}

/* Returns how often the line "WHAT STEP" occurs in a log. */
static unsigned count_lines(const char *text, const char *what, char step)
{
	char line[32];
	unsigned n = 0;

	snprintf(line, sizeof(line), "\n%s %c\n", what, step);
	for (const char *p = text; (p = strstr(p, line)) != NULL; p++)
		n++;
	return n;
}

static void read_log(const char *path, char text[LOG_MAX])
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? 0 : read(fd, text + 1, LOG_MAX - 2);

	if (fd >= 0)
		close(fd);
	text[0] = '\n';
	text[n < 0 ? 1 : n + 1] = '\0';
}

static int be_target(const char *verb, char step)
{
	const char *fails = getenv("SAGA_PARAM_fails");
	bool undo = strcmp(verb, "undo") == 0;
	uint64_t rand = (uint64_t)getpid() * 7919;
	static char text[LOG_MAX];
	bool there;
	int fd;

	snprintf(log_path, sizeof(log_path), "%s/%s.log", getenv("TARGET"), getenv("SAGA_ID"));
	fd = open(log_path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	if (fd < 0 || fails == NULL)
		return 99;
	write_line(fd, undo ? "uncall" : "call", step);
	crash_nap_us(seeded_below(&rand, 3000));
	if (!undo && *fails == step)
		return 1;
	if (flock(fd, LOCK_EX) < 0)
		return 99;
	read_log(log_path, text);
	there = count_lines(text, "apply", step) > count_lines(text, "undo", step);
	if (there == undo)
		write_line(fd, undo ? "undo" : "apply", step);
	crash_nap_us(seeded_below(&rand, 2000));
	return 0;
}

/* ---- Checks of the log. */

/* Replays the logged effects, and checks their order against the dependencies. */
static void check_order(const char *id, const char *text, bool committed)
{
	bool there[STEPS] = {false};
	bool was[STEPS] = {false};

	for (const char *p = text; (p = strchr(p, '\n')) != NULL && p[1] != '\0'; p++) {
		bool apply = strncmp(p + 1, "apply ", 6) == 0;
		size_t step = (size_t)(strchr(p + 1, ' ')[1] - 'a');

		if (!apply && strncmp(p + 1, "undo ", 5) != 0)
			continue;
		if (apply && was[step])
			crash_die("saga %s: step %c was applied twice", id, (char)('a' + step));
		for (const char *n = needs[step]; apply && *n != '\0'; n++)
			if (!there[*n - 'a'])
				crash_die("saga %s: step %c came before %c", id, (char)('a' + step),
				          *n);
		for (size_t i = 0; !apply && i < STEPS; i++)
			if (there[i] && strchr(needs[i], (char)('a' + step)) != NULL)
				crash_die("saga %s: step %c was undone before %c", id,
				          (char)('a' + step), (char)('a' + i));
		there[step] = apply;
		was[step] = true;
	}
	for (size_t i = 0; i < STEPS; i++)
		if (there[i] != committed)
			crash_die("saga %s: step %c is %s", id, (char)('a' + i),
			          committed ? "missing" : "left");
}

static void judge(const char *id, bool committed, bool only_runners)
{
	static char text[LOG_MAX];

	snprintf(log_path, sizeof(log_path), "%s/%s.log", crash_dir, id);
	read_log(log_path, text);
	check_order(id, text, committed);
	for (char step = 'a'; only_runners && step < 'a' + STEPS; step++)
		if (count_lines(text, "call", step) > 1 || count_lines(text, "uncall", step) > 1)
			crash_die("saga %s: the command of step %c ran twice", id, step);
}

/* ---- Running and killing sagas. */

/* Kills all descendants of this process.  Orphans are included, because it adopts them. */
static void kill_all(void)
{
	pid_t pid;

	while ((pid = crash_child_of(getpid(), 0)) > 0) {
		pid_t deepest = pid;

		for (pid_t next; (next = crash_child_of(deepest, 0)) > 0;)
			deepest = next;
		kill(deepest, SIGKILL);
		kill(pid, SIGKILL);
		while (waitpid(-1, NULL, WNOHANG) > 0)
			;
	}
}

static void define(char *definition, size_t size, const char *self)
{
	size_t n =
	    (size_t)snprintf(definition, size,
	                     "{\"saga\":\"kill\",\"params\":{\"fails\":{}},\"retry\":{\"delay\":0,"
	                     "\"max\":0},\"steps\":[");

	for (int i = 0; i < STEPS; i++) {
		n += (size_t)snprintf(definition + n, size - n,
		                      "%s{\"id\":\"%c\",\"run\":[\"%s\",\"run\",\"%c\"],"
		                      "\"undo\":[\"%s\",\"undo\",\"%c\"],\"needs\":[",
		                      i > 0 ? "," : "", 'a' + i, self, 'a' + i, self, 'a' + i);
		for (const char *p = needs[i]; *p != '\0'; p++)
			n += (size_t)snprintf(definition + n, size - n, "%s\"%c\"",
			                      p > needs[i] ? "," : "", *p);
		n += (size_t)snprintf(definition + n, size - n, "]}");
	}
	snprintf(definition + n, size - n, "]}");
}

struct tally {
	unsigned sagas, committed, runners, everybody;
};

/*
 * Runs one saga, and kills its runners until a runner finishes.  After eight kills the runners get
 * more time, so that the saga can end.
 */
static void run_saga(struct tally *t, uint64_t *rand)
{
	char id[16], fails[32];
	bool everybody = seeded_below(rand, 2) == 0;
	bool committed = seeded_below(rand, 2) == 0;
	unsigned kills = 0;

	snprintf(id, sizeof(id), "s%u", t->sagas++);
	snprintf(fails, sizeof(fails), "fails=%c",
	         committed ? '-' : (char)('a' + seeded_below(rand, STEPS)));
	for (;;) {
		const char *const argv[] = {"sagarun", "-s", "store", "run", "s.json",
		                            "-i",      id,   "-p",    fails, NULL};
		pid_t pid = crash_start(argv, "errors", NULL);
		int status;

		crash_nap_us(seeded_below(rand, kills < 8 ? 12000 : 200000));
		if (waitpid(pid, &status, WNOHANG) == pid) {
			if (!WIFEXITED(status) || WEXITSTATUS(status) != !committed)
				crash_die("saga %s ended with status %d", id, status);
			break;
		}
		kills++;
		kill(pid, SIGKILL);
		(void)crash_wait(pid);
		if (everybody)
			kill_all();
		while (waitpid(-1, NULL, WNOHANG) > 0)
			;
	}
	*(everybody ? &t->everybody : &t->runners) += kills;
	t->committed += committed;
	judge(id, committed, !everybody);
}

int main(int argc, char **argv)
{
	static char definition[8192], self[PATH_SIZE];
	struct tally t = {0};
	unsigned kills;
	uint64_t rand;

	if (argc == 3 && strchr("ru", argv[1][0]) != NULL)
		return be_target(argv[1], argv[2][0]);
	kills = crash_rounds(argc, argv, &kill_counts);
	rand = seeded();
	crash_dir_new();
	if (readlink("/proc/self/exe", self, sizeof(self) - 1) < 0 || chdir(crash_dir) < 0 ||
	    setenv("TARGET", crash_dir, 1) < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) < 0)
		crash_die("begin: %s", strerror(errno));
	define(definition, sizeof(definition), self);
	crash_write_file("s.json", definition);
	while (t.runners + t.everybody < kills || t.runners == 0 || t.everybody == 0)
		run_saga(&t, &rand);
	printf("# %u sagas of %d steps, %u committed; killed: the runner %u times, all %u times\n",
	       t.sagas, STEPS, t.committed, t.runners, t.everybody);
	if (chdir("/") < 0)
		crash_die("chdir: %s", strerror(errno));
	crash_dir_free();
	printf("ok 1 - each step is done once or undone, whoever is killed\n1..1\n");
	return 0;
}
