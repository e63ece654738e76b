/*
 * keep_lease: holds a lock in PostgreSQL through a keeper (dlock/pg/keeper.h), as a worker does.
 *
 * usage: keep_lease URL TTL_MS NAME ACTION...
 *
 * It becomes a subreaper, starts a keeper, and acquires the lock without a token.  It exits with
 * status 1 if the lock is busy.  ACTION is one of these:
 *
 *	exec COMMAND...  run the command, with the keeper's descriptor as 9 and its owner in $OWNER
 *	watch            print "held", then "stop" and "kill" when the keeper gives up the lease
 *	release          release the lock, close the keeper, and fail if a child process is left
 *	remove           the same, after lock_remove()
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "dlock/pg/keeper.h"
#include "dlock/pg/pg_lock_schema.h"
#include "net/pg/pg.h"
#include "os/clock.h"
#include "os/wait.h"

#define COMMAND_FD 9

static struct err error;

static void require_success(bool is_ok)
{
	if (is_ok)
		return;
	fprintf(stderr, "keep_lease: %s\n", error.msg);
	_exit(2);
}

static void await_keeper_event(const struct lock_keeper *k, short events, const char *word)
{
	struct pollfd fd = {.fd = k->fd, .events = events};

	require_success(wait_ready(&fd, 1, WAIT_FOREVER, &error) > 0 && lock_keeper_has_lost(k));
	dprintf(STDOUT_FILENO, "%s\n", word);
}

static int perform_keeper_action(struct lock_keeper *k, struct lock *l, char **action)
{
	if (strcmp(action[0], "exec") == 0) {
		setenv("OWNER", k->owner, 1);
		dup2(k->fd, COMMAND_FD);
		execvp(action[1], action + 1);
		return 2;
	}
	if (strcmp(action[0], "watch") == 0) {
		dprintf(STDOUT_FILENO, "%s\n", lock_keeper_has_lost(k) ? "lost" : "held");
		await_keeper_event(k, POLLRDHUP, "stop");
		await_keeper_event(k, 0, "kill");
		return 0;
	}
	if (strcmp(action[0], "remove") == 0)
		require_success(lock_remove(l, &error) == 0);
	require_success(lock_release(l, WAIT_FOREVER, &error) == 1);
	lock_keeper_close(k, true);
	return wait(NULL) < 0 && errno == ECHILD ? 0 : 3;
}

int main(int argc, char **argv)
{
	struct lock_keeper k = {0};
	struct url url;
	struct lock *l;
	struct pg *pg;
	int n;

	if (argc < 5)
		return 64;
	prctl(PR_SET_CHILD_SUBREAPER, 1UL);
	require_success(url_parse(&url, argv[1], &error) == 0);
	pg = pg_new(&url, LOCK_DEFAULT_SCHEMA, &error);
	require_success(pg != NULL && lock_open_schema(pg, true, 0, &error) >= 0);
	require_success(lock_keeper_start(&k, pg_url(pg),
	                                  strtol(argv[2], NULL, 10) * CLOCK_NS_PER_MS,
	                                  &error) == 0);
	l = lock_open(pg_url(pg),
	              &(struct lock_options){.name = argv[3],
	                                     .owner = k.owner,
	                                     .no_token = true,
	                                     .ttl_ns = k.ttl_ns,
	                                     .holder = span_str("{}"),
	                                     .pg = pg},
	              &error);
	require_success(l != NULL);
	n = lock_try_acquire(l, WAIT_FOREVER, &error);
	require_success(n >= 0);
	n = n == 0 ? 1 : perform_keeper_action(&k, l, argv + 4);
	lock_close(l);
	pg_free(pg);
	url_done(&url);
	return n;
}
