/* doctor: checks whether locks are reliable on this host and store, and suggests fixes. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "base/json/json_out.h"
#include "base/printable.h"
#include "crashes.h"
#include "dlock/admin.h"
#include "os/clock.h"
#include "os/proc/cgroup.h"
#include "os/wait.h"
#include "query.h"
#include "tool/out.h"
#include "verbs.h"

#define PROBE             "dlock-doctor" /* Name of the lock that is acquired as a test. */
#define MEMBER_TIMEOUT_MS 3000
#define ROUNDS            5
/* Acquiring and releasing a lock should take less than the store's default TTL divided by this. */
#define SLOW_DIVISOR      20
/* Maximum clock difference to a server whose leases use the wall clock. */
#define LEASE_SKEW_MAX_NS CLOCK_NS_PER_SEC
/* Maximum clock difference for --once: half of its default slot. */
#define ONCE_SKEW_MAX_NS  (30 * CLOCK_NS_PER_SEC)

enum finding_state { FINE, NOTE, BAD };

struct doctor {
	struct store_target target;
	char probe[LOCK_NAME_MAX + 1]; /* PROBE, after a prefix if the access token needs one. */
	bool json, quiet;
	int status;
};

/*
 * The result of one check.  Only BAD results have an id, which stays the same for as long as the
 * problem lasts (tool/report/finding.h).
 */
struct check_outcome {
	enum finding_state state;
	const char *about, *id;
	bool is_partial; /* The remaining checks could not be run. */
};

static struct check_outcome outcome_fine(const char *about)
{
	return (struct check_outcome){.state = FINE, .about = about};
}

static struct check_outcome outcome_note(const char *about)
{
	return (struct check_outcome){.state = NOTE, .about = about};
}

static struct check_outcome outcome_bad(const char *about, const char *id)
{
	return (struct check_outcome){.state = BAD, .about = about, .id = id};
}

/*
 * Returns the result for a check that failed with *e.  The error changes during an outage, so all
 * errors share one id, except for permission and configuration errors.
 */
static struct check_outcome outcome_failed(const char *about, const struct err *e)
{
	struct check_outcome kind = {BAD, about, "unavailable", .is_partial = true};

	if (tool_status_of(e) == TOOL_NOPERM)
		kind.id = "denied";
	else if (tool_status_of(e) == TOOL_CONFIG)
		kind.id = "config";
	return kind;
}

/*
 * Prints the result of a check, and updates the exit status.  `remedy` is NULL if no action is
 * needed.  With --quiet, only BAD results are printed.
 */
__attribute__((format(printf, 4, 5))) static void print_dlock_finding(struct doctor *doctor,
                                                                      struct check_outcome kind,
                                                                      const char *remedy,
                                                                      const char *fmt, ...)
{
	static const char *const names[] = {"ok", "note", "bad"};
	char text[ERR_MSG_MAX];
	struct buf line = {0};
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (kind.state == BAD && doctor->status == TOOL_OK)
		doctor->status = TOOL_NO;
	if (doctor->quiet && kind.state != BAD)
		return;
	if (!doctor->json) {
		text[printable_replace(text, strlen(text), '?')] = '\0';
		tool_printf("%-4s  %-7s  %s\n", names[kind.state], kind.about, text);
		if (remedy != NULL)
			tool_printf("\t%s\n", remedy);
		return;
	}
	buf_add_char(&line, '{');
	json_add_str(&line, "state", names[kind.state]);
	json_add_str(&line, "about", kind.about);
	json_add_str(&line, "text", text);
	if (remedy != NULL)
		json_add_str(&line, "remedy", remedy);
	if (kind.id != NULL)
		json_add_str(&line, "id", kind.id);
	if (kind.is_partial)
		json_add_bool(&line, "partial", true);
	buf_add_str(&line, "}\n");
	tool_show(line.data, line.len);
	buf_done(&line);
}

/* ---- Checks of the store */

/* Returns true if the refusal *e has led to a name that the caller's token may lock. */
static bool move_probe_to_own_prefix(struct doctor *doctor, struct lock *lock, struct err *e)
{
	struct buf prefixes = {0};
	const bool is_moved = strcmp(doctor->probe, PROBE) == 0 &&
	                      lock_own_prefixes(lock, &prefixes, lock_reply_deadline(), e) == 0;

	if (is_moved)
		snprintf(doctor->probe, sizeof(doctor->probe), "%s" PROBE, prefixes.data);
	buf_done(&prefixes);
	return is_moved;
}

/*
 * Acquires and releases the test lock.  Returns the time that this took in ns, 0 if another process
 * holds the lock, or -1 on error.
 */
/* NOLINTNEXTLINE(misc-no-recursion): the probe moves at most once. */
static int64_t time_probe_lock(struct doctor *doctor, struct err *e)
{
	int64_t from_ns = clock_mono_ns();
	struct lock *lock = open_own_lock(&doctor->target, doctor->probe, e);
	int n = lock == NULL ? -1 : lock_try_acquire(lock, lock_reply_deadline(), e);

	if (n < 0 && lock != NULL && move_probe_to_own_prefix(doctor, lock, e)) {
		lock_close(lock);
		return time_probe_lock(doctor, e);
	}
	/* An earlier doctor was killed, and its lock would otherwise never expire. */
	while (n == 0 && lock->takeover_ns != 0 && lock_wait(lock, WAIT_FOREVER, e) == 0)
		n = lock_try_acquire(lock, lock_reply_deadline(), e);
	if (n > 0)
		n = lock_release(lock, lock_reply_deadline(), e);
	lock_close(lock);
	return n > 0 ? clock_mono_ns() - from_ns : n;
}

static int compare_probe_times(const void *a, const void *b)
{
	const int64_t *x = a;
	const int64_t *y = b;

	return (*x > *y) - (*x < *y);
}

#define ON(scheme) (1u << URL_##scheme)
#define ANY_STORE  (~0u)

/* An entry applies to an error with its code, or if that is 0, with its exit status. */
static const struct remedy {
	unsigned schemes;
	int code, status;
	const char *text;
} remedies[] = {
    {ANY_STORE, LOCK_WRONG_STORE, 0,
     "repair the node that lost its data directory (see raftd(8)), or correct the URL"},
    {ANY_STORE, 0, TOOL_CONFIG, "use another store; dlock-stores(7) has a table of them"},
    {ON(FILE), ENOENT, 0, "create the parent directory, or check that the path is correct"},
    {ON(FILE), EROFS, 0, "use a directory on a writable file system"},
    {ON(FILE), 0, TOOL_NOPERM, "use a directory of your own, or a server for several users"},
    {ON(FILE), ENOSPC, 0, "free some space on the disk that holds the store"},
    {ON(FILE), EDQUOT, 0, "free some space on the disk that holds the store"},
    {ON(POSTGRESQL), 0, TOOL_UNAVAILABLE,
     "start the server, or check the URL and the network; writes also wait while a synchronous "
     "standby is missing"},
    {~ON(FILE), 0, TOOL_UNAVAILABLE, "start the server, or check the URL and the network"},
    {ON(POSTGRESQL) | ON(S3), 0, TOOL_TEMPFAIL,
     "try again; check that the server accepts writes and more connections"},
    {~ON(FILE), 0, TOOL_TEMPFAIL,
     "try again; in a cluster, check that a majority of the servers is running"},
    {ON(S3), 0, TOOL_NOPERM, "check the credentials, and the rights listed in shoal-s3(7)"},
    {ON(REDIS) | ON(REDIS_QUORUM), 0, TOOL_NOPERM,
     "check the password and certificates (see shoal-redis(7)), and that the Redis user has the "
     "rights listed in shoal-redis(7)"},
    {ON(POSTGRESQL) | ON(ETCD), 0, TOOL_NOPERM,
     "check the password, and that the role has the rights listed in dlock-stores(7)"},
    {ANY_STORE, 0, TOOL_NOPERM, "check SHOAL_TOKEN_FILE, SHOAL_KEY_FILE or ?password-file="},
};

static const char *remedy_for_lock_error(const struct doctor *doctor, const struct err *e)
{
	for (const struct remedy *r = remedies; r < remedies + COUNT(remedies); r++)
		if ((r->schemes >> doctor->target.url.scheme & 1) != 0 &&
		    (r->code != 0 ? r->code == e->code : r->status == tool_status_of(e)))
			return r->text;
	return "check the system's error message, and see EXIT STATUS in dlock(1)";
}

/*
 * Tests acquiring a lock, and reports the median time.  Returns false if the store failed, so that
 * further checks of it are pointless.
 */
static bool check_locks(struct doctor *doctor)
{
	int64_t took_ns[ROUNDS];
	int64_t median_ns;
	const char *remedy = NULL;
	struct err e;

	for (size_t i = 0; i < ROUNDS; i++) {
		took_ns[i] = time_probe_lock(doctor, &e);
		if (took_ns[i] < 0) {
			print_dlock_finding(doctor, outcome_failed("lock", &e),
			                    remedy_for_lock_error(doctor, &e), "%s", e.msg);
			doctor->status = tool_status_of(&e);
			return false;
		}
	}
	qsort(took_ns, ROUNDS, sizeof(took_ns[0]), compare_probe_times);
	median_ns = took_ns[ROUNDS / 2];
	if (median_ns == 0) {
		print_dlock_finding(doctor, outcome_note("lock"), "try again",
		                    "not tested, because another process holds '%s'",
		                    doctor->probe);
		return true;
	}
	if (median_ns > lock_default_ttl_ns(&doctor->target.url) / SLOW_DIVISOR)
		remedy = doctor->target.url.scheme == URL_FILE
		             ? "the disk is slow: use a directory on a different disk"
		             : "the disk or the network is slow: set --ttl to at least "
		               "ten times this duration";
	print_dlock_finding(
	    doctor, remedy != NULL ? outcome_bad("lock", "slow") : outcome_fine("lock"), remedy,
	    "a lock is acquired and released in %.1f ms", (double)median_ns / CLOCK_NS_PER_MS);
	return true;
}

/*
 * Compares our clock with the server's.  Even if locks do not depend on the wall clock, --once
 * does.
 */
static void check_clock(struct doctor *doctor, const struct lock_health *health, int64_t wall_ns)
{
	const int64_t lease_skew_ns = llabs(health->lease_clock_ns - wall_ns);
	const int64_t skew_ns = health->now_ns != 0 ? wall_ns - health->now_ns : 0;

	if (health->lease_clock_ns != 0 && lease_skew_ns > LEASE_SKEW_MAX_NS)
		print_dlock_finding(doctor, outcome_bad("clock", "clock"),
		                    "synchronize both clocks with NTP: if the server's clock "
		                    "jumps, its locks expire early or late",
		                    "the server's clock and ours are %.1f s apart",
		                    (double)lease_skew_ns / CLOCK_NS_PER_SEC);
	else if (health->lease_clock_ns != 0)
		print_dlock_finding(doctor, outcome_fine("clock"), NULL,
		                    "the server's clock and ours are %.0f ms apart",
		                    (double)lease_skew_ns / CLOCK_NS_PER_MS);
	else if (llabs(skew_ns) > ONCE_SKEW_MAX_NS)
		print_dlock_finding(doctor, outcome_bad("clock", "clock"),
		                    "synchronize the clock with NTP: if it is set back, --once "
		                    "runs a job again in the repeated minute",
		                    "this host's clock is %.0f s %s the store's",
		                    (double)llabs(skew_ns) / CLOCK_NS_PER_SEC,
		                    skew_ns > 0 ? "ahead of" : "behind");
	else
		print_dlock_finding(doctor, outcome_fine("clock"), NULL,
		                    "locks in this store do not depend on the time of day");
}

static void check_server(struct doctor *doctor)
{
	struct lock_health health;
	struct err e;
	struct lock *lock = open_own_lock(&doctor->target, PROBE, &e);
	const int64_t from_ns = clock_wall_ns();
	int n = lock == NULL ? -1 : lock_check_health(lock, &health, lock_reply_deadline(), &e);

	lock_close(lock);
	if (n < 0) {
		if (e.code != LOCK_UNSUPPORTED || doctor->target.url.scheme == URL_S3)
			print_dlock_finding(doctor, outcome_failed("server", &e),
			                    remedy_for_lock_error(doctor, &e), "%s", e.msg);
		return;
	}
	if (health.server[0] != '\0')
		print_dlock_finding(doctor, outcome_fine("server"), NULL, "%s", health.server);
	if (health.problem != NULL)
		print_dlock_finding(doctor, outcome_bad("server", health.problem_id), health.remedy,
		                    "%s", health.problem);
	if (health.has_async_failover)
		print_dlock_finding(
		    doctor, outcome_note("server"),
		    "protect writes with dlock fence, or use raftd or etcd; see "
		    "\"Redis failover\" in dlock-stores(7)",
		    "a failover can lose a lock and let a second holder in, because "
		    "Redis replicates asynchronously");
	check_clock(doctor, &health, from_ns + (clock_wall_ns() - from_ns) / 2);
}

/* Locks still work without a member, so this problem does not change the exit status. */
static void check_etcd_member(struct doctor *doctor, const struct url_host *host)
{
	struct doctor single = *doctor;
	struct lock_health health;
	char id[ERR_MSG_MAX];
	struct lock *lock;
	struct err e;

	single.target.url.host[0] = *host;
	single.target.url.hosts = 1;
	lock = open_own_lock(&single.target, PROBE, &e);
	snprintf(id, sizeof(id), host->port != 0 ? "member/%s:%u" : "member/%s", host->name,
	         host->port);
	if (lock == NULL ||
	    lock_check_health(lock, &health, wait_deadline_ms(MEMBER_TIMEOUT_MS), &e) < 0)
		print_dlock_finding(&single, outcome_bad("member", id),
		                    "repair that member before a second member fails",
		                    "'%s' does not reply: %s", id + strlen("member/"), e.msg);
	lock_close(lock);
}

/* ---- Other checks */

static void report_store_scope(struct doctor *doctor, const char *store)
{
	const struct url *url = &doctor->target.url;

	if (url->scheme == URL_FILE)
		print_dlock_finding(
		    doctor, outcome_note("store"),
		    "for several users or machines, use http:// (raftd), etcd://, redis:// or "
		    "postgresql://",
		    "locks in '%s' apply only to this user's processes on this machine", url->path);
	else
		print_dlock_finding(doctor, outcome_fine("store"), NULL,
		                    "locks in '%s' apply to all clients of this store", store);
	if (url->scheme == URL_REDIS_QUORUM)
		print_dlock_finding(
		    doctor, outcome_note("token"),
		    "http:// (raftd), etcd:// and redis:// issue a fencing token with each lock",
		    "this store issues no fencing tokens, so late writes of a holder that was "
		    "stopped cannot be refused");
}

/*
 * Checks that dlock can create a cgroup.  Without one, it cannot stop a process that clears its
 * environment and leaves its session.
 */
static void check_cgroup(struct doctor *doctor)
{
	char id[32];
	struct cgroup cgroup;
	struct err e;

	/* Include the pid, because another `dlock doctor` may be running. */
	snprintf(id, sizeof(id), "doctor-%d", (int)getpid());
	if (cgroup_find(&cgroup, id, &e) == 0 && cgroup_make(&cgroup, &e) == 0)
		print_dlock_finding(doctor, outcome_fine("cgroup"), NULL,
		                    "dlock can stop all processes that a command starts");
	else
		print_dlock_finding(
		    doctor, outcome_note("cgroup"),
		    "if the command starts daemons, run dlock as root, with systemd-run [--user] "
		    "-p Delegate=yes, or in a container with a writable cgroup",
		    "without a cgroup, dlock can find a command's processes only "
		    "by their environment: %s",
		    e.msg);
	cgroup_sweep(&cgroup);
	cgroup_close(&cgroup);
}

/*
 * A failing service does not change the exit status, because a script may start that service only
 * if this verb succeeds.
 */
static void check_restarted_services(struct doctor *doctor)
{
	const int status = doctor->status;
	struct buf units = {0}, names = {0};
	char id[ERR_MSG_MAX];
	struct err e;

	if (geteuid() == 0 && access("/run/systemd/system", F_OK) == 0 &&
	    tool_env("STATE_DIRECTORY") == NULL && crashes_list_units(&units, &e) < 0)
		print_dlock_finding(doctor, outcome_note("service"),
		                    "run systemctl status 'dlock@*'",
		                    "cannot check the units dlock@NAME: %s", e.msg);
	crashes_list(&names);
	out_check_memory(&units);
	out_check_memory(&names);
	for (const char *name = NULL; span_next_name(buf_span(&units), &name);) {
		snprintf(id, sizeof(id), "service/%s", name);
		print_dlock_finding(
		    doctor, outcome_bad("service", id),
		    "read its log with journalctl -u 'dlock@*', and restart the unit "
		    "after the fix; to retire it, use systemctl disable --now and reset-failed",
		    "dlock@%s has failed repeatedly or cannot start", name);
	}
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		if (buf_has_name(&units, name))
			continue;
		snprintf(id, sizeof(id), "service/%s", name);
		print_dlock_finding(doctor, outcome_bad("service", id),
		                    "read its log; for a unit, use journalctl -u 'dlock@*'",
		                    "'%s' has failed repeatedly under --restart", name);
	}
	buf_done(&units);
	buf_done(&names);
	doctor->status = status;
}

int run_doctor(struct opts *o)
{
	const struct verb_options given = parse_verb_options(o);
	struct doctor doctor = {.probe = PROBE, .json = given.json, .quiet = given.is_quiet};

	opts_need(o, 0, 0, NULL);
	find_lock_store(given.store, &doctor.target);
	create_lock_store_parents(&doctor.target);
	report_store_scope(&doctor, given.store != NULL ? given.store : tool_env("DLOCK_STORE"));
	if (check_locks(&doctor)) {
		const struct url *url = &doctor.target.url;

		check_server(&doctor);
		for (size_t i = 0; url->scheme == URL_ETCD && url->hosts > 1 && i < url->hosts; i++)
			check_etcd_member(&doctor, &url->host[i]);
	}
	check_cgroup(&doctor);
	check_restarted_services(&doctor);
	store_target_done(&doctor.target);
	return doctor.status;
}
