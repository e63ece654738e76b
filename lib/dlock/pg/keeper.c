#include "dlock/pg/keeper.h"

#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/count.h"
#include "dlock/lease.h"
#include "dlock/pg/pg_lock_schema.h"
#include "os/clock.h"
#include "os/proc/detached.h"
#include "os/rand.h"
#include "os/wait.h"

#define RELEASE_TIMEOUT_MS 5000
/* With a shorter lease, the time limit of a renewal leaves too little room for connecting. */
#define RECONNECT_TTL_NS   (30 * CLOCK_NS_PER_SEC)

_Static_assert(KEEPER_OWNER_LEN == ID_HEX_LEN, "an owner is a random id in hex");

/* The state of the keeper process. */
struct keeper {
	struct pg *pg;
	const char *owner;
	struct lease lease;
	int socket, timer;
	bool has_failed; /* Exiting tells the holders to stop, and leaves their leases to expire. */
	bool has_released_all; /* The parent has reported that no lease is left. */
};

/* ---- The keeper process */

/*
 * Waits until boot_ns, or for a message from the parent.  Returns false when the last copy of the
 * parent's descriptor has been closed, or on error.
 */
static bool wait_while_in_use(struct keeper *k, int64_t boot_ns)
{
	struct pollfd fds[] = {{.fd = k->socket, .events = POLLIN},
	                       {.fd = k->timer, .events = POLLIN}};
	struct err ignored;
	char byte;

	k->has_failed = wait_set_timer(k->timer, boot_ns, &ignored) < 0 ||
	                wait_ready(fds, COUNT(fds), WAIT_FOREVER, &ignored) < 0;
	if (k->has_failed)
		return false;
	if (fds[0].revents == 0)
		return true;
	if (wait_read(k->socket, &byte, 1) <= 0)
		return false;
	k->has_released_all = true;
	return true;
}

/* Returns false if a lease has expired.  After an error, the renewal is scheduled again. */
static bool renew_kept_leases(struct keeper *k)
{
	const int64_t sent_ns = clock_boot_ns();
	struct pg_query q = {.sql = "call @s.lock_renew_all($1, $2)",
	                     .deadline_ns = clock_mono_ns() +
	                                    lease_request_deadline(&k->lease, sent_ns) - sent_ns};
	struct err ignored;
	bool has_expired = false;

	pg_add_str(&q, k->owner);
	pg_add_int(&q, k->lease.ttl_ns / CLOCK_NS_PER_MS);
	if (pg_run(k->pg, &q, &ignored) < 0 || q.has_warning)
		lease_schedule_retry(&k->lease, clock_boot_ns());
	else if (pg_bool(&q, 0, 0))
		lease_begin(&k->lease, k->lease.ttl_ns, k->lease.kill_after_ns, sent_ns);
	else
		has_expired = true;
	pg_query_done(&q);
	if (k->lease.ttl_ns >= RECONNECT_TTL_NS)
		pg_disconnect(k->pg);
	return !has_expired;
}

/* Tells the holders to stop.  Returns true if they have closed the descriptor before kill_ns. */
static bool stop_lease_holders(struct keeper *k)
{
	const int64_t kill_ns =
	    lock_min_ns(k->lease.kill_ns, clock_boot_ns() + k->lease.kill_after_ns);

	shutdown(k->socket, SHUT_WR);
	while (wait_while_in_use(k, kill_ns))
		if (clock_boot_ns() >= kill_ns)
			return false;
	return true;
}

/* Returns true when no process uses the leases any more, or false if they were lost before that. */
static bool keep_leases(struct keeper *k)
{
	while (wait_while_in_use(k, k->has_released_all ? INT64_MAX
	                                                : lease_next_action_ns(&k->lease))) {
		const enum lease_action due =
		    k->has_released_all ? LEASE_HOLD : lease_due_action(&k->lease, clock_boot_ns());

		if (due == LEASE_STOP || (due == LEASE_RENEW && !renew_kept_leases(k)))
			return stop_lease_holders(k);
	}
	return true;
}

/* Errors are ignored, because the leases expire anyway. */
static void release_kept_leases(struct keeper *k)
{
	struct pg_query q = {.sql = "call @s.lock_release_all($1)",
	                     .deadline_ns = wait_deadline_ms(RELEASE_TIMEOUT_MS)};
	struct err ignored;

	pg_add_str(&q, k->owner);
	(void)pg_run(k->pg, &q, &ignored);
	pg_query_done(&q);
}

static int run_keeper(void *arg)
{
	struct keeper *k = arg;
	struct err ignored;

	/* A reader of the parent's output must not wait for the keeper. */
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		(void)detached_drop_stream(fd);
	k->timer = wait_open_timer(&ignored);
	if (k->timer >= 0 && keep_leases(k) && !k->has_released_all && !k->has_failed)
		release_kept_leases(k);
	pg_disconnect(k->pg);
	return 0;
}

static int fork_keeper_again(void *arg)
{
	struct keeper *k = arg;
	const struct detached_spec spec = {.run = run_keeper,
	                                   .arg = k,
	                                   .keep = &k->socket,
	                                   .keep_count = 1,
	                                   .name = "shoal-keeper"};
	struct detached keeper;
	struct err ignored;

	return detached_fork(&keeper, &spec, &ignored) < 0;
}

/* ---- The parent */

/*
 * The keeper can outlive its use by the parent, which therefore cannot reap it.  A second fork
 * passes it to init, provided that the parent is not a subreaper at that moment.  The keeper has
 * its own session and keeps all signals blocked, so only KILL for its process id ends it early.
 */
static int fork_keeper(struct keeper *k, struct err *e)
{
	const struct detached_spec spec = {.run = fork_keeper_again, .arg = k};
	struct detached child;
	sigset_t all, before;
	int is_subreaper = 0;
	int fd;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before);
	prctl(PR_GET_CHILD_SUBREAPER, &is_subreaper);
	prctl(PR_SET_CHILD_SUBREAPER, 0UL);
	fd = detached_fork_with_socket(&child, spec, &k->socket, e);
	if (fd >= 0 && detached_wait(&child) != 0) {
		file_close_and_clear(&fd);
		err_set(e, EAGAIN, "cannot start the process that renews leases");
	}
	prctl(PR_SET_CHILD_SUBREAPER, (unsigned long)is_subreaper);
	sigprocmask(SIG_SETMASK, &before, NULL);
	return fd;
}

int lock_keeper_start(struct lock_keeper *k, const struct url *url, int64_t ttl_ns, struct err *e)
{
	struct keeper keeper = {.owner = k->owner};
	unsigned char id[ID_LEN];

	*k = (struct lock_keeper){.fd = -1, .ttl_ns = ttl_ns / CLOCK_NS_PER_MS * CLOCK_NS_PER_MS};
	if (rand_bytes(id, sizeof(id), e) < 0)
		return -1;
	id_put_hex(k->owner, id);
	keeper.pg = pg_new(url, LOCK_DEFAULT_SCHEMA, e);
	if (keeper.pg == NULL)
		return -1;
	/* Every lease of this owner begins later, so it also ends later. */
	lease_begin(&keeper.lease, k->ttl_ns, lease_kill_after_max(k->ttl_ns), clock_boot_ns());
	k->fd = fork_keeper(&keeper, e);
	pg_free(keeper.pg);
	return k->fd < 0 ? -1 : 0;
}

bool lock_keeper_has_lost(const struct lock_keeper *k)
{
	struct pollfd fd = {.fd = k->fd, .events = POLLRDHUP};
	struct err ignored;

	return k->fd < 0 || wait_ready(&fd, 1, 0, &ignored) != 0;
}

void lock_keeper_close(struct lock_keeper *k, bool has_released_all)
{
	if (k->fd < 0)
		return;
	if (has_released_all)
		(void)send(k->fd, "r", 1, MSG_NOSIGNAL | MSG_DONTWAIT);
	close(k->fd);
	k->fd = -1;
}
