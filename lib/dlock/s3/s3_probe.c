/*
 * s3_probe: tests whether a server obeys the conditions of writes.  A server that ignores them
 * would grant every lock, and a server that refuses true conditions would never release a lock.
 *
 * The tests use a separate object, because such a server would let them overwrite a held lock.
 *
 * The lock's object records the endpoint that has passed, and whether it needs ETags without
 * quotes.  If the server refuses an ETag that is still current, dlock repeats the test.  It never
 * tries an untested form on a lock, because a server might ignore a malformed condition.
 */
#include <stdio.h>

#include "dlock/s3/s3_lock_impl.h"
#include "os/proc/detached.h"

#define PROBE_NAME ".dlock-probe"
#define WRONG_ETAG "\"00000000000000000000000000000000\""
#define RACERS     8

struct s3_probe {
	struct s3 *s3;
	bool has_bare_etag;
	int64_t deadline_ns;
	struct s3_reply version; /* The result of read_probe(). */
};

static int read_probe(struct s3_probe *p, struct err *e)
{
	const struct s3_request r = {
	    .method = "GET", .name = PROBE_NAME, .deadline_ns = p->deadline_ns};

	return s3_call(p->s3, &r, &p->version, e) < 0 ? s3_lock_fail(e) : 0;
}

static int write_probe(const struct s3_probe *p, const char *if_version, struct err *e)
{
	char nonce[ID_HEX_LEN + 1];
	const struct s3_request r = {.method = "PUT",
	                             .name = PROBE_NAME,
	                             .body = {nonce, ID_HEX_LEN},
	                             .if_version = if_version,
	                             .has_bare_etag = p->has_bare_etag,
	                             .deadline_ns = p->deadline_ns};
	struct s3_reply reply;
	int n;

	if (lock_make_owner(nonce, e) < 0)
		return -1;
	for (uint32_t attempt = 1; (n = s3_call(p->s3, &r, &reply, e)) < 0; attempt++) {
		s3_lock_fail(e);
		if (!lock_error_is_transient(e) || !s3_lock_await_retry(attempt, p->deadline_ns))
			break;
	}
	return n;
}

static int probe_false_conditions(const struct s3_probe *p, struct err *e)
{
	int n = write_probe(p, "", e);

	if (n > 0) /* The object may have been missing. */
		n = write_probe(p, "", e);
	if (n == 0)
		n = write_probe(p, WRONG_ETAG, e);
	if (n <= 0)
		return n;
	return err_set(
	    e, LOCK_UNSUPPORTED,
	    "'%s' ignores the conditions of writes, so it would grant a lock to everybody; use a "
	    "server that obeys If-Match and If-None-Match, or another kind of store",
	    s3_endpoint(p->s3));
}

/*
 * HTTP requires the quotes of an ETag, but Ceph accepts If-Match only without them.  The successful
 * write of another client counts too, so that many probes need not take turns.  If that client has
 * used the other form of the ETag, s3_copy_update() repeats the probe.
 */
int s3_lock_probe(struct s3_lock *c, int64_t deadline_ns, struct err *e)
{
	for (int form = 0; form < 2; form++) {
		struct s3_probe p = {c->s3, .has_bare_etag = form == 1, .deadline_ns = deadline_ns};
		struct s3_probe after = p;
		int n;

		if (probe_false_conditions(&p, e) < 0 || read_probe(&p, e) < 0)
			return -1;
		n = write_probe(&p, p.version.etag, e);
		if (n < 0 || (n == 0 && read_probe(&after, e) < 0))
			return -1;
		if (n > 0 || strcmp(p.version.etag, after.version.etag) != 0) {
			c->has_bare_etag = p.has_bare_etag;
			return 0;
		}
	}
	return err_set(e, LOCK_UNSUPPORTED,
	               "'%s' refuses If-Match with the current ETag, so it cannot keep locks; "
	               "use a server that shoal-s3(7) lists, or another kind of store",
	               s3_endpoint(c->s3));
}

/* The exit statuses of a racer for the results -1, 0 and 1 of write_probe(). */
enum { RACER_FAILED = 1, RACER_LOST, RACER_WON };

static int race_for_probe(void *arg)
{
	const struct s3_probe *p = arg;
	struct err ignored;

	s3_after_fork(p->s3);
	return RACER_LOST + write_probe(p, p->version.etag, &ignored);
}

int s3_lock_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns,
                         struct err *e)
{
	struct s3_lock *c = (struct s3_lock *)l;
	struct s3_probe p = {.s3 = c->s3, .deadline_ns = deadline_ns};
	const struct detached_spec spec = {.run = race_for_probe, .arg = &p, .ends_with_us = true};
	struct detached racers[RACERS];
	size_t started, winners, losers;
	uint32_t attempt = 0;

	do { /* All racers lose if the probe of another client comes first. */
		started = winners = losers = 0;
		if (s3_lock_probe(c, deadline_ns, e) < 0 || read_probe(&p, e) < 0)
			return -1;
		p.has_bare_etag = c->has_bare_etag;
		while (started < RACERS && detached_fork(&racers[started], &spec, e) == 0)
			started++;
		for (size_t i = 0; i < started; i++) {
			const int status = detached_wait(&racers[i]);

			winners += status == RACER_WON;
			losers += status == RACER_LOST;
		}
	} while (losers == RACERS && s3_lock_await_retry(++attempt, deadline_ns));
	if (started == RACERS && (winners == 0 || winners + losers < 2))
		return err_set(e, LOCK_BUSY, "cannot test competing writes: too many have failed");
	ret->now_ns = s3_now_ns(c->s3);
	snprintf(ret->server, sizeof(ret->server),
	         "S3, where %zu of %zu competing writes succeeded", winners, started);
	if (winners > 1) {
		ret->problem_id = "conditions";
		ret->problem = "the server does not check and write atomically, so a lock can have "
			       "two holders";
		ret->remedy = "use another server, without replication or a caching proxy";
	}
	return started == RACERS ? 0 : -1;
}
