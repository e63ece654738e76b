/*
 * evlog_reader: reads a store through one handle and one scan, driven by commands on stdin.
 *
 * usage: evlog_reader STORE
 *
 *	scan COUNT   prints the data of up to COUNT further events
 *	get SEQ      prints the data of an event, or "missing"
 *	refresh      fetches the end of the log
 *
 * After each line of input it prints "done".  It exits with status 1 on an error.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "evlog/read/read.h"
#include "evlog/store/remote.h"

static int print_scanned_events(struct scan *sc, long count, struct err *e)
{
	struct damage d;
	struct frame f;

	for (; count > 0; count--) {
		const enum scan_result r = scan_next(sc, UINT64_MAX, &f, &d, e);

		if (r != SCAN_EVENT)
			return r == SCAN_END ? 0 : -1;
		printf("%.*s\n", (int)f.data.len, f.data.p);
	}
	return 0;
}

static int print_event(struct evlog *s, uint64_t seq, struct err *e)
{
	struct frame f;
	const int r = evlog_get(s, seq, &f, e);

	if (r > 0)
		printf("%.*s\n", (int)f.data.len, f.data.p);
	else if (r == 0)
		puts("missing");
	return r;
}

int main(int argc, char **argv)
{
	const struct evlog_config config = {.lock_timeout_ms = 60000};
	struct err e = {.msg = "usage: evlog_reader STORE"};
	struct evlog *s = argc == 2 ? evlog_open(argv[1], &config, NULL, &e) : NULL;
	struct scan *sc = s != NULL ? scan_new(s, 1, &e) : NULL;
	int r = sc != NULL ? 0 : -1;
	char line[64];

	while (r >= 0 && fgets(line, sizeof(line), stdin) != NULL) {
		const long n = strtol(line + strcspn(line, " "), NULL, 10);

		if (strncmp(line, "scan ", 5) == 0)
			r = print_scanned_events(sc, n, &e);
		else if (strncmp(line, "get ", 4) == 0)
			r = print_event(s, (uint64_t)n, &e);
		else
			r = evlog_refresh(s, &e);
		puts("done");
		fflush(stdout);
	}
	if (r < 0)
		fprintf(stderr, "evlog_reader: %s\n", e.msg);
	scan_free(sc);
	evlog_close(s);
	return r < 0;
}
