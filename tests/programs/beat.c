/*
 * beat: records when it runs, so that a test can check whether two processes ran at the same time.
 *
 * usage: beat FILE MS
 *        beat -o FILE...
 *
 * Runs for MS milliseconds and reads the clock every millisecond.  FILE gets a line "FROM TO" for
 * each period without a pause of more than 20 ms.  The times are microseconds of the boot clock,
 * read with a raw system call to bypass libfaketime.  The last line is updated after each reading,
 * so that KILL loses at most one reading.
 *
 * With -o, prints how long the periods in these files overlap, in milliseconds, rounded up.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"

#define PAUSE_US 20000
#define LINE_MAX 64

static int64_t now_us(void)
{
	struct timespec t;

	if (syscall(SYS_clock_gettime, CLOCK_BOOTTIME, &t) < 0)
		abort();
	return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static int report_error(const char *what)
{
	fprintf(stderr, "beat: %s: %s\n", what, strerror(errno));
	return 71;
}

static int write_beats(const char *path, int64_t ms)
{
	const struct timespec turn = {.tv_nsec = 1000000};
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	int64_t from = now_us();
	int64_t end = from + ms * 1000;
	int64_t last = from;
	off_t at = 0;

	if (fd < 0)
		return report_error(path);
	for (int64_t now = from; now <= end; now = now_us()) {
		char line[LINE_MAX];
		int len;

		if (now - last > PAUSE_US) {
			at = lseek(fd, 0, SEEK_END);
			from = now;
		}
		last = now;
		len =
		    snprintf(line, sizeof(line), "%020jd %020jd\n", (intmax_t)from, (intmax_t)now);
		if (pwrite(fd, line, (size_t)len, at) != len)
			return report_error(path);
		(void)syscall(SYS_nanosleep, &turn, NULL);
	}
	close(fd);
	return 0;
}

/* ---- Overlap. */

struct edge {
	int64_t at;
	int step; /* 1 at the start of a period, -1 at its end */
};

static int by_time(const void *a, const void *b)
{
	const struct edge *x = a;
	const struct edge *y = b;

	if (x->at != y->at)
		return x->at < y->at ? -1 : 1;
	return x->step - y->step; /* Ends sort first, so adjacent periods do not overlap. */
}

static int add_file(const char *path, struct edge **edges, size_t *count)
{
	FILE *f = fopen(path, "re");
	char line[LINE_MAX];

	if (f == NULL)
		return report_error(path);
	while (fgets(line, sizeof(line), f) != NULL) {
		char *rest;
		intmax_t from = strtoimax(line, &rest, 10);
		intmax_t to = strtoimax(rest, NULL, 10);

		*edges = reallocarray(*edges, *count + 2, sizeof(**edges));
		if (*edges == NULL)
			return report_error(path);
		(*edges)[(*count)++] = (struct edge){from, 1};
		(*edges)[(*count)++] = (struct edge){to, -1};
	}
	fclose(f);
	return 0;
}

static int tell_overlap(char *const *paths)
{
	struct edge *edges = NULL;
	size_t count = 0;
	int64_t sum = 0;
	int running = 0;

	for (; *paths != NULL; paths++)
		if (add_file(*paths, &edges, &count) != 0)
			return 66;
	if (count > 0)
		qsort(edges, count, sizeof(*edges), by_time);
	for (size_t i = 0; i < count; i++) {
		if (running > 1)
			sum += edges[i].at - edges[i - 1].at;
		running += edges[i].step;
	}
	free(edges);
	printf("%jd\n", (intmax_t)((sum + 999) / 1000));
	return 0;
}

int main(int argc, char **argv)
{
	uint64_t ms;
	struct err e;

	if (argc > 1 && strcmp(argv[1], "-o") == 0)
		return tell_overlap(argv + 2);
	if (argc == 3 && text_u64(argv[2], 0, 1u << 30, &ms, &e) == 0)
		return write_beats(argv[1], (int64_t)ms);
	fprintf(stderr, "usage: beat FILE MS\n       beat -o FILE...\n");
	return 64;
}
