/*
 * evlog_writers: measures many concurrent long-lived writers of one store.
 *
 *	evlog_writers COUNT SECONDS LINES COMMAND [ARG]...
 *
 * Starts COUNT processes of the command, with {} replaced by the number of the process. It feeds
 * them lines from the file LINES and counts their output lines, each of which is a durable commit.
 * After SECONDS it sends them SIGTERM, and prints one line:
 *
 *	COMMITS PER_SECOND WORST_WAIT_MS SLOWEST FASTEST
 *
 * The worst wait is the longest time without output from a process, including the time before its
 * first line and after its last. SLOWEST and FASTEST are commits per second of one process.
 *
 * The pipes are polled once per millisecond, because waking up for each commit would take much of a
 * small machine's CPU away from the writers.
 */
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <time.h>

#include "base/buf.h"
#include "bench/bench.h"
#include "os/file.h"

#define POLL_NS     1000000
#define AHEAD       200 /* lines queued for each writer, so that it never waits for input */
#define FEED        100 /* lines per write; these and the queued lines fit in a pipe */
#define WRITERS_MAX 256
#define WORDS_MAX   32

struct bench_writer {
	struct child child;
	size_t fed;     /* number of lines sent */
	size_t at;      /* read position in `lines` */
	size_t commits; /* number of lines received */
	int64_t last_ns;
	int64_t worst_ns;
};

static struct buf lines;

/* Returns a copy of the argument, with {} replaced by the number of the process. */
static char *numbered(const char *word, size_t number)
{
	const char *mark = strstr(word, "{}");
	struct buf b = {0};

	if (mark == NULL) {
		buf_add_str(&b, word);
	} else {
		buf_add(&b, word, (size_t)(mark - word));
		buf_printf(&b, "%zu%s", number, mark + 2);
	}
	buf_add_char(&b, '\0');
	return b.data;
}

static void start(struct bench_writer *w, size_t number, char **words)
{
	char *argv[WORDS_MAX + 1] = {NULL};

	for (size_t i = 0; words[i] != NULL; i++) {
		if (i == WORDS_MAX)
			die("more than %d words", WORDS_MAX);
		argv[i] = numbered(words[i], number);
	}
	start_child(&w->child, (const char *const *)argv);
	for (size_t i = 0; argv[i] != NULL; i++)
		free(argv[i]);
	if (fcntl(w->child.from, F_SETFL, O_NONBLOCK) < 0)
		die_errno("fcntl");
	w->last_ns = clock_mono_ns();
}

static void feed(struct bench_writer *w)
{
	while (w->fed - w->commits < AHEAD) {
		size_t begin = w->at;

		for (int i = 0; i < FEED; i++) {
			const char *from = lines.data + w->at;
			const char *lf = memchr(from, '\n', lines.len - w->at);

			w->at = (size_t)(lf + 1 - lines.data);
			w->fed++;
			if (w->at == lines.len)
				break;
		}
		write_all(w->child.to, lines.data + begin, w->at - begin);
		if (w->at == lines.len)
			w->at = 0;
	}
}

static void wait_ended(struct bench_writer *w, int64_t now)
{
	if (now - w->last_ns > w->worst_ns)
		w->worst_ns = now - w->last_ns;
}

static void look(struct bench_writer *w, size_t number)
{
	char text[65536];
	size_t before = w->commits;
	ssize_t n;

	while ((n = read(w->child.from, text, sizeof(text))) > 0)
		for (const char *p = text; (p = memchr(p, '\n', (size_t)(text + n - p))) != NULL;
		     p++)
			w->commits++;
	if (n == 0)
		die("writer %zu ended too early", number);
	if (errno != EAGAIN)
		die_errno("read");
	if (w->commits > before) {
		int64_t now = clock_mono_ns();

		wait_ended(w, now);
		w->last_ns = now;
	}
}

static void run(struct bench_writer *w, size_t count, int64_t end)
{
	const struct timespec pause = {.tv_nsec = POLL_NS};

	while (clock_mono_ns() < end) {
		for (size_t i = 0; i < count; i++) {
			look(&w[i], i);
			feed(&w[i]);
		}
		nanosleep(&pause, NULL);
	}
}

/* Stops the writers, and drains their output so that they cannot block on a full pipe. */
static void stop(struct bench_writer *w, size_t count)
{
	char text[4096];
	int status;

	for (size_t i = 0; i < count; i++) {
		kill(w[i].child.pid, SIGTERM);
		close(w[i].child.to);
		if (fcntl(w[i].child.from, F_SETFL, 0) < 0)
			die_errno("fcntl");
	}
	for (size_t i = 0; i < count; i++) {
		while (read(w[i].child.from, text, sizeof(text)) > 0)
			;
		if (waitpid(w[i].child.pid, &status, 0) < 0)
			die_errno("waitpid");
		if (!(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM) &&
		    !(WIFEXITED(status) && WEXITSTATUS(status) == 128 + SIGTERM))
			die("writer %zu ended with wait status %d", i, status);
	}
}

static void report(struct bench_writer *w, size_t count, int64_t took)
{
	double seconds = ms_of(took) / 1e3;
	size_t slowest = SIZE_MAX;
	size_t fastest = 0;
	int64_t worst = 0;
	size_t all = 0;

	for (size_t i = 0; i < count; i++) {
		all += w[i].commits;
		slowest = w[i].commits < slowest ? w[i].commits : slowest;
		fastest = w[i].commits > fastest ? w[i].commits : fastest;
		worst = w[i].worst_ns > worst ? w[i].worst_ns : worst;
	}
	printf("%zu %.0f %.1f %.1f %.1f\n", all, (double)all / seconds, ms_of(worst),
	       (double)slowest / seconds, (double)fastest / seconds);
}

int main(int argc, char **argv)
{
	struct bench_writer w[WRITERS_MAX] = {0};
	uint64_t count = argc > 4 ? number(argv[1]) : 0;
	int64_t begin;
	int64_t took;
	struct err e;

	if (count == 0 || count > WRITERS_MAX)
		die("usage: evlog_writers COUNT SECONDS LINES COMMAND [ARG]...");
	if (file_read(AT_FDCWD, argv[3], SIZE_MAX, &lines, &e) < 0)
		die("%s", e.msg);
	if (lines.len == 0 || lines.data[lines.len - 1] != '\n')
		die("%s: no lines", argv[3]);
	begin = clock_mono_ns();
	for (size_t i = 0; i < count; i++)
		start(&w[i], i, argv + 4);
	run(w, count, begin + (int64_t)number(argv[2]) * CLOCK_NS_PER_SEC);
	took = clock_mono_ns() - begin;
	for (size_t i = 0; i < count; i++)
		wait_ended(&w[i], begin + took);
	report(w, count, took);
	stop(w, count);
	buf_done(&lines);
	return 0;
}
