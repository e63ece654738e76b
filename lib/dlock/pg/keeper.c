#include "dlock/pg/keeper.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/count.h"
#include "dlock/lease.h"
#include "dlock/pg/pg_lock_schema.h"
#include "os/clock.h"
#include "os/fd_message.h"
#include "os/proc/detached.h"
#include "os/proc/proc.h"
#include "os/wait.h"

#define RELEASE_TIMEOUT_MS 5000

static_assert(KEEPER_OWNER_LEN == ID_HEX_LEN, "an owner is a random id in hex");

/* A message with a descriptor adds an owner.  Any other message reports that no lease is left. */
struct keeper_message {
	char owner[KEEPER_OWNER_LEN + 1];
};

enum keeper_link { LINK_UNKNOWN, LINK_UP, LINK_DOWN };

struct kept_owner {
	char name[KEEPER_OWNER_LEN + 1];
	int socket;
	enum keeper_link reported; /* The state that an added owner has last been sent. */
	bool is_added;
	bool awaits_server; /* The owner has never been allowed to acquire a lock. */
	bool has_released_all;
};

/* The state of the keeper process. */
struct keeper {
	struct pg *pg;
	struct kept_owner first;
	struct buf owners; /* An array of struct kept_owner. */
	struct buf fds;    /* An array of struct pollfd, for the owners and the timer. */
	struct lease lease;
	int timer;
	int alive; /* The write end of a pipe, by which the parent sees the exit of the keeper. */
	enum keeper_link link; /* The result of the last request for a renewal. */
	struct err error;      /* The reason for LINK_DOWN. */
	bool is_stopping;
};

/* ---- The keeper process */

static struct kept_owner *owners_begin(const struct keeper *k)
{
	return (void *)k->owners.data;
}

static struct kept_owner *owners_end(const struct keeper *k)
{
	const size_t count = k->owners.len / sizeof(struct kept_owner);

	return owners_begin(k) + count;
}

/* Errors are ignored, because the leases expire anyway. */
static void remove_owner(struct keeper *k, struct kept_owner *o)
{
	const int64_t now_ns = clock_boot_ns();
	const int64_t limit_ns = k->owners.len > sizeof(*o)
	                             ? lease_request_deadline(&k->lease, now_ns) - now_ns
	                             : RELEASE_TIMEOUT_MS * CLOCK_NS_PER_MS;
	struct pg_query q = {.sql = "call @s.lock_release_all($1)",
	                     .deadline_ns = clock_mono_ns() + limit_ns};
	struct err ignored;

	pg_add_str(&q, o->name);
	if (!o->has_released_all && !o->awaits_server)
		(void)pg_run(k->pg, &q, &ignored);
	pg_query_done(&q);
	close(o->socket);
	*o = owners_end(k)[-1];
	k->owners.len -= sizeof(*o);
}

static void read_owner_message(struct keeper *k, struct kept_owner *o)
{
	struct keeper_message text;
	struct fd_message m = {.data = &text, .len = sizeof(text)};
	struct kept_owner added = {.is_added = true, .awaits_server = true};

	if (!fd_message_receive(o->socket, &m)) {
		remove_owner(k, o);
	} else if (m.fd_count == 0) {
		o->has_released_all = true;
	} else if (k->is_stopping) {
		close(m.fds[0]);
	} else {
		memcpy(added.name, text.owner, sizeof(added.name));
		added.socket = m.fds[0];
		buf_add(&k->owners, &added, sizeof(added));
		if (k->link != LINK_UP)
			k->lease.renew_ns = 0;
	}
}

/*
 * Waits until boot_ns or for messages.  Returns false when all descriptors of the owners have been
 * closed, or on error.  Exiting after an error stops the holders, and leaves their leases to
 * expire.
 */
static bool wait_while_in_use(struct keeper *k, int64_t boot_ns)
{
	const size_t count = (size_t)(owners_end(k) - owners_begin(k));
	struct pollfd *fds = (void *)buf_reserve(&k->fds, (count + 1) * sizeof(*fds));
	struct err ignored;

	if (fds == NULL || k->owners.failed)
		return false;
	for (size_t i = 0; i <= count; i++)
		fds[i] = (struct pollfd){.fd = i < count ? owners_begin(k)[i].socket : k->timer,
		                         .events = POLLIN};
	if (wait_set_timer(k->timer, boot_ns, &ignored) < 0 ||
	    wait_ready(fds, count + 1, WAIT_FOREVER, &ignored) < 0)
		return false;
	/* A removal may take a request, so a renewal that is due gets its turn after each. */
	for (size_t i = 0; i < count; i++)
		if (fds[i].revents != 0) {
			read_owner_message(k, &owners_begin(k)[i]);
			break;
		}
	return k->owners.len > 0;
}

/*
 * All statements run in one transaction.  The last statement counts the leases that have expired.
 */
static void put_renewal(struct buf *to, const struct keeper *k)
{
	buf_add_str(to, "set transaction isolation level read committed;");
	for (const struct kept_owner *o = owners_begin(k); o < owners_end(k); o++)
		if (!o->has_released_all)
			buf_printf(to, "call @s.lock_renew_all('%s', %jd);", o->name,
			           (intmax_t)(k->lease.ttl_ns / CLOCK_NS_PER_MS));
	buf_add_str(to, "select count(*) from @s.lock_holds"
	                " where token >= 0 and until <= clock_timestamp() and owner in (null");
	for (const struct kept_owner *o = owners_begin(k); o < owners_end(k); o++)
		if (!o->has_released_all)
			buf_printf(to, ",'%s'", o->name);
	buf_add(to, ")", sizeof(")"));
}

/* Returns false if a lease has expired.  After an error, the renewal is scheduled again. */
static bool renew_kept_leases(struct keeper *k)
{
	const int64_t sent_ns = clock_boot_ns();
	struct pg_query q = {.deadline_ns = clock_mono_ns() +
	                                    lease_request_deadline(&k->lease, sent_ns) - sent_ns};
	struct buf sql = {0};
	bool has_renewed, has_expired;

	put_renewal(&sql, k);
	q.sql = sql.data;
	err_set(&k->error, EIO, "the leases could not be renewed");
	has_renewed = !sql.failed && pg_run(k->pg, &q, &k->error) == 0 && !q.has_warning;
	has_expired = has_renewed && pg_int(&q, 0, 0) > 0;
	k->link = has_renewed ? LINK_UP : LINK_DOWN;
	if (!has_renewed)
		lease_schedule_retry(&k->lease, clock_boot_ns());
	else if (!has_expired)
		lease_begin(&k->lease, k->lease.ttl_ns, k->lease.kill_after_ns, sent_ns);
	pg_query_done(&q);
	buf_done(&sql);
	return !has_expired;
}

/* Makes the holders stop, and waits until they have closed their descriptors or it is kill_ns. */
static void stop_lease_holders(struct keeper *k)
{
	const int64_t kill_ns =
	    lock_min_ns(k->lease.kill_ns, clock_boot_ns() + k->lease.kill_after_ns);

	k->is_stopping = true;
	for (const struct kept_owner *o = owners_begin(k); o < owners_end(k); o++)
		shutdown(o->socket, SHUT_WR);
	while (wait_while_in_use(k, kill_ns) && clock_boot_ns() < kill_ns)
		;
}

/*
 * Sends each change of the link to the added owners: an error message, or an empty string if the
 * server is available.  Returns true if any owner needs renewals.
 */
static bool admit_owners(struct keeper *k)
{
	const char *text = k->link == LINK_UP ? "" : k->error.msg;
	bool needs_renewals = false;

	for (struct kept_owner *o = owners_begin(k); o < owners_end(k); o++) {
		if (o->is_added && o->reported != k->link &&
		    send(o->socket, text, strlen(text) + 1, MSG_NOSIGNAL | MSG_DONTWAIT) > 0)
			o->reported = k->link;
		o->awaits_server &= o->reported != LINK_UP;
		needs_renewals |= !o->has_released_all;
	}
	return needs_renewals;
}

static void keep_leases(struct keeper *k)
{
	while (
	    wait_while_in_use(k, admit_owners(k) ? lease_next_action_ns(&k->lease) : INT64_MAX)) {
		const enum lease_action due =
		    admit_owners(k) ? lease_due_action(&k->lease, clock_boot_ns()) : LEASE_HOLD;

		if (due == LEASE_STOP || (due == LEASE_RENEW && !renew_kept_leases(k))) {
			stop_lease_holders(k);
			return;
		}
	}
}

static int run_keeper(void *arg)
{
	struct keeper *k = arg;
	struct err ignored;

	/* A reader of the parent's output must not wait for the keeper. */
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		(void)detached_drop_stream(fd);
	k->timer = wait_open_timer(&ignored);
	buf_add(&k->owners, &k->first, sizeof(k->first));
	if (k->timer >= 0)
		keep_leases(k);
	pg_disconnect(k->pg);
	return 0;
}

static int fork_keeper_again(void *arg)
{
	struct keeper *k = arg;
	const int keep[] = {k->first.socket, k->alive};
	const struct detached_spec spec = {.run = run_keeper,
	                                   .arg = k,
	                                   .keep = keep,
	                                   .keep_count = COUNT(keep),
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
	const struct detached_spec spec = {
	    .run = fork_keeper_again, .arg = k, .keep = &k->alive, .keep_count = 1};
	struct detached child;
	sigset_t all, before;
	int is_subreaper = 0;
	int fd;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before);
	prctl(PR_GET_CHILD_SUBREAPER, &is_subreaper);
	prctl(PR_SET_CHILD_SUBREAPER, 0UL);
	fd = detached_fork_with_socket(&child, spec, &k->first.socket, e);
	if (fd >= 0 && detached_wait(&child) != 0) {
		file_close_and_clear(&fd);
		err_set(e, EAGAIN, "cannot start the process that renews leases");
	}
	prctl(PR_SET_CHILD_SUBREAPER, (unsigned long)is_subreaper);
	sigprocmask(SIG_SETMASK, &before, NULL);
	return fd;
}

static int choose_owner(struct lock_keeper *k, int64_t ttl_ns, struct err *e)
{
	*k = (struct lock_keeper){.fd = -1, .ttl_ns = ttl_ns / CLOCK_NS_PER_MS * CLOCK_NS_PER_MS};
	return lock_make_owner(k->owner, e);
}

int lock_keeper_start(struct lock_keeper *k, const struct url *url, int64_t ttl_ns, struct err *e)
{
	struct keeper keeper = {0};
	int ends[2];

	if (choose_owner(k, ttl_ns, e) < 0)
		return -1;
	memcpy(keeper.first.name, k->owner, sizeof(k->owner));
	keeper.pg = pg_new(url, LOCK_DEFAULT_SCHEMA, e);
	if (keeper.pg == NULL)
		return -1;
	/* Every lease of this owner begins later, so it also ends later. */
	lease_begin(&keeper.lease, k->ttl_ns, lease_kill_after_max(k->ttl_ns), clock_boot_ns());
	if (proc_pipe(ends, e) == 0) {
		keeper.alive = ends[1];
		k->fd = fork_keeper(&keeper, e);
		close(ends[1]);
		if (k->fd >= 0)
			detached_await_at_exit(k->fd, ends[0]);
		else
			close(ends[0]);
	}
	pg_free(keeper.pg);
	return k->fd < 0 ? -1 : 0;
}

int lock_keeper_add_owner(const struct lock_keeper *k, struct lock_keeper *ret, struct err *e)
{
	struct fd_message m = {.data = ret->owner, .len = sizeof(ret->owner), .fd_count = 1};
	int pair[2];

	if (choose_owner(ret, k->ttl_ns, e) < 0)
		return -1;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
		return err_sys(e, "create a socket pair");
	ret->fd = pair[0];
	m.fds[0] = pair[1];
	/* If the keeper has exited, the new descriptor reports that its leases are lost. */
	(void)fd_message_send(k->fd, &m);
	close(pair[1]);
	return 0;
}

int lock_keeper_check_server(struct lock_keeper *k, bool waits, int stop_fd, struct err *e)
{
	struct pollfd fds[] = {{.fd = k->fd, .events = POLLIN},
	                       {.fd = stop_fd, .events = POLLRDHUP}};
	bool has_failed = false;

	do {
		char text[sizeof(e->msg)];
		ssize_t n;

		while ((n = recv(k->fd, text, sizeof(text), MSG_DONTWAIT)) > 0) {
			k->is_connected = text[0] == '\0';
			has_failed = !k->is_connected;
			err_set(e, EIO, "%.*s", (int)n, text);
		}
		if (n == 0 || errno != EAGAIN)
			return -1;
		if (k->is_connected || (has_failed && !waits))
			return k->is_connected;
	} while (wait_ready(fds, COUNT(fds), WAIT_FOREVER, e) >= 0 && fds[1].revents == 0);
	return -1;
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
		(void)send(k->fd, &(struct keeper_message){0}, sizeof(struct keeper_message),
		           MSG_NOSIGNAL | MSG_DONTWAIT);
	detached_close_socket(k->fd, !has_released_all);
	k->fd = -1;
}
