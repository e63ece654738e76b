/*
 * s3_probe: tests whether a server obeys the conditions of writes.  A server that ignores them
 * would grant every lock, and a server that refuses true conditions would never release a lock.
 *
 * The tests use a separate object, because such a server would let them overwrite a held lock.
 */
#include <stdio.h>

#include "dlock/s3/s3_lock_impl.h"
#include "os/proc/detached.h"
#include "os/rand.h"

#define PROBE_NAME ".dlock-probe"
#define WRONG_ETAG "\"00000000000000000000000000000000\""
#define RACERS     8

static int write_probe(struct s3 *s3, const char *if_version, bool is_bare, int64_t deadline_ns,
                       struct err *e)
{
	unsigned char nonce[ID_LEN];
	char text[ID_HEX_LEN];
	const struct s3_request r = {.method = "PUT",
	                             .name = PROBE_NAME,
	                             .body = {text, sizeof(text)},
	                             .if_version = if_version,
	                             .has_bare_etag = is_bare,
	                             .deadline_ns = deadline_ns};
	struct s3_reply reply;
	int n;

	if (rand_bytes(nonce, sizeof(nonce), e) < 0)
		return -1;
	id_put_hex(text, nonce);
	for (uint32_t attempt = 1; (n = s3_call(s3, &r, &reply, e)) < 0; attempt++) {
		s3_lock_fail(e);
		if (!lock_error_is_transient(e) || !s3_lock_await_retry(attempt, deadline_ns))
			break;
	}
	return n;
}

static int read_probe(struct s3 *s3, struct s3_copy *ret, int64_t deadline_ns, struct err *e)
{
	int n;

	*ret = (struct s3_copy){.name = PROBE_NAME};
	n = s3_copy_read(s3, ret, deadline_ns, e);
	buf_done(&ret->text);
	return n;
}

static int probe_false_condition(struct s3 *s3, const char *if_version, bool is_bare,
                                 int64_t deadline_ns, struct err *e)
{
	const int n = write_probe(s3, if_version, is_bare, deadline_ns, e);

	if (n <= 0)
		return n;
	return err_set(
	    e, LOCK_UNSUPPORTED,
	    "'%s' ignores the conditions of writes, so it would grant a lock to everybody; use a "
	    "server that obeys If-Match and If-None-Match, or another kind of store",
	    s3_endpoint(s3));
}

/*
 * Returns 1 if a write with the current ETag has succeeded, 0 if it was refused, or -1.  The write
 * of another client counts too, so that many probes need not take turns.  If that client has used
 * the other form of the ETag, s3_copy_update() repeats the probe.
 */
static int probe_if_match(struct s3 *s3, bool is_bare, int64_t deadline_ns, struct err *e)
{
	struct s3_copy before, after;
	int n;

	if (probe_false_condition(s3, WRONG_ETAG, is_bare, deadline_ns, e) < 0 ||
	    read_probe(s3, &before, deadline_ns, e) < 0)
		return -1;
	n = write_probe(s3, before.etag, is_bare, deadline_ns, e);
	if (n != 0)
		return n;
	return read_probe(s3, &after, deadline_ns, e) < 0 ? -1
	                                                  : strcmp(before.etag, after.etag) != 0;
}

/* HTTP requires the quotes of an ETag, but Ceph accepts If-Match only without them. */
int s3_lock_probe(struct s3_lock *c, int64_t deadline_ns, struct err *e)
{
	int n = write_probe(c->s3, "", false, deadline_ns, e);

	if (n > 0) /* The object may have been missing. */
		n = probe_false_condition(c->s3, "", false, deadline_ns, e);
	if (n == 0)
		n = probe_if_match(c->s3, c->has_bare_etag, deadline_ns, e);
	if (n == 0 && (n = probe_if_match(c->s3, !c->has_bare_etag, deadline_ns, e)) > 0)
		c->has_bare_etag = !c->has_bare_etag;
	if (n != 0)
		return n < 0 ? -1 : 0;
	return err_set(e, LOCK_UNSUPPORTED,
	               "'%s' refuses If-Match with the current ETag, so it cannot keep locks; "
	               "use a server that shoal-s3(7) lists, or another kind of store",
	               s3_endpoint(c->s3));
}

struct probe_race {
	struct s3_lock *c;
	struct s3_copy version;
	int64_t deadline_ns;
	size_t winners, losers;
};

enum { RACER_WON, RACER_FAILED, RACER_LOST };

static int race_for_probe(void *arg)
{
	const struct probe_race *race = arg;
	struct err ignored;
	int n;

	s3_after_fork(race->c->s3);
	n = write_probe(race->c->s3, race->version.etag, race->c->has_bare_etag, race->deadline_ns,
	                &ignored);
	return n > 0 ? RACER_WON : n == 0 ? RACER_LOST : RACER_FAILED;
}

static int run_probe_race(struct probe_race *race, struct err *e)
{
	const struct detached_spec spec = {
	    .run = race_for_probe, .arg = race, .ends_with_us = true};
	struct detached racers[RACERS];
	size_t started = 0;

	if (s3_lock_probe(race->c, race->deadline_ns, e) < 0 ||
	    read_probe(race->c->s3, &race->version, race->deadline_ns, e) < 0)
		return -1;
	while (started < RACERS && detached_fork(&racers[started], &spec, e) == 0)
		started++;
	for (size_t i = 0; i < started; i++) {
		const int status = detached_wait(&racers[i]);

		race->winners += status == RACER_WON;
		race->losers += status == RACER_LOST;
	}
	return started == RACERS ? 0 : -1;
}

int s3_lock_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns,
                         struct err *e)
{
	struct probe_race race;
	uint32_t attempt = 0;

	do { /* All racers lose if the probe of another client comes first. */
		race = (struct probe_race){.c = (struct s3_lock *)l, .deadline_ns = deadline_ns};
		if (run_probe_race(&race, e) < 0)
			return -1;
	} while (race.losers == RACERS && s3_lock_await_retry(++attempt, deadline_ns));
	if (race.winners == 0 || race.winners + race.losers < 2)
		return err_set(
		    e, LOCK_BUSY,
		    "cannot test competing writes: %zu of %d succeeded, and %zu had errors",
		    race.winners, RACERS, RACERS - race.winners - race.losers);
	ret->now_ns = s3_now_ns(race.c->s3);
	snprintf(ret->server, sizeof(ret->server), "S3, where %zu of %d competing writes succeeded",
	         race.winners, RACERS);
	if (race.winners > 1) {
		ret->problem_id = "conditions";
		ret->problem = "the server does not check and write atomically, so a lock can have "
			       "two holders";
		ret->remedy = "use another server, without replication or a caching proxy";
	}
	return 0;
}
