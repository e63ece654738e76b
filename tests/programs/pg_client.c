/*
 * pg_client: a long-running client of PostgreSQL (net/pg/pg.h) that a test controls line by line.
 *
 * usage: pg_client URL
 *
 * Each line of input gets one line of output.  A failed query prints "error known MESSAGE", or
 * "error unknown MESSAGE" if it may have taken effect.
 *
 *	url            prints the result of pg_url_text()
 *	listen         prints the result of pg_listen()
 *	wait TOPIC     waits for a notification for a minute, and prints the result of pg_wait()
 *	check TOPIC    does the same without waiting
 *	notify TOPIC   prints "sent"
 *	hurry SQL      runs the query with a deadline of 100 ms
 *	repeat SQL     runs the query with may_prepare
 *	fork SQL       runs the query in a child process
 *	SQL            prints the first value of the result, after "warning " if there was a warning
 */
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "net/pg/pg.h"
#include "os/wait.h"

static void print_query_result(struct pg *pg, struct pg_query q)
{
	struct err e;

	if (pg_run(pg, &q, &e) < 0)
		printf("error %s %s\n", pg_error_is_unknown(&e) ? "unknown" : "known", e.msg);
	else
		printf("%s%s\n", q.has_warning ? "warning " : "", pg_text(&q, 0, 0).p);
	pg_query_done(&q);
	fflush(stdout);
}

static void run_query_in_child(struct pg *pg, const char *sql)
{
	const pid_t child = fork();

	if (child == 0) {
		print_query_result(pg, (struct pg_query){.sql = sql});
		pg_free(pg);
		_exit(0);
	}
	waitpid(child, NULL, 0);
}

static void run_input_line(struct pg *pg, const char *line)
{
	struct err e;

	if (strcmp(line, "url") == 0)
		puts(pg_url_text(pg));
	else if (strcmp(line, "listen") == 0)
		printf("%d\n", pg_listen(pg, 0, &e));
	else if (strncmp(line, "wait ", 5) == 0)
		printf("%d\n", pg_wait(pg, line + 5, wait_deadline_ms(60000)));
	else if (strncmp(line, "check ", 6) == 0)
		printf("%d\n", pg_wait(pg, line + 6, wait_deadline_ms(0)));
	else if (strncmp(line, "hurry ", 6) == 0)
		print_query_result(
		    pg, (struct pg_query){.sql = line + 6, .deadline_ns = wait_deadline_ms(100)});
	else if (strncmp(line, "repeat ", 7) == 0)
		print_query_result(pg, (struct pg_query){.sql = line + 7, .may_prepare = true});
	else if (strncmp(line, "fork ", 5) == 0)
		run_query_in_child(pg, line + 5);
	else if (strncmp(line, "notify ", 7) != 0)
		print_query_result(pg, (struct pg_query){.sql = line});
	else {
		pg_notify(pg, line + 7);
		puts("sent");
	}
	fflush(stdout);
}

int main(int argc, char **argv)
{
	struct err e = {.msg = "usage: pg_client URL"};
	struct pg *pg = NULL;
	char line[1024];
	struct url url;

	if (argc == 2 && url_parse(&url, argv[1], &e) == 0) {
		pg = pg_new(&url, "public", &e);
		url_done(&url);
	}
	if (pg == NULL) {
		fprintf(stderr, "pg_client: %s\n", e.msg);
		return 1;
	}
	while (fgets(line, sizeof(line), stdin) != NULL) {
		line[strcspn(line, "\n")] = '\0';
		run_input_line(pg, line);
	}
	pg_free(pg);
	return 0;
}
