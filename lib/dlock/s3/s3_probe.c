/*
 * s3_probe: tests whether a server obeys the conditions of writes.  A server that ignores them
 * would grant every lock.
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

static int write_probe(struct s3 *s3, const char *if_version, struct s3_reply *ret,
                       int64_t deadline_ns, struct err *e)
{
	unsigned char nonce[ID_LEN];
	char text[ID_HEX_LEN];
	const struct s3_request r = {.method = "PUT",
	                             .name = PROBE_NAME,
	                             .body = {text, sizeof(text)},
	                             .if_version = if_version,
	                             .deadline_ns = deadline_ns};
	int n;

	if (rand_bytes(nonce, sizeof(nonce), e) < 0)
		return -1;
	id_put_hex(text, nonce);
	for (uint32_t attempt = 1; (n = s3_call(s3, &r, ret, e)) < 0; attempt++) {
		s3_lock_fail(e);
		if (!lock_error_is_transient(e) || !s3_lock_await_retry(attempt, deadline_ns))
			break;
	}
	return n;
}

int s3_lock_probe(struct s3 *s3, int64_t deadline_ns, struct err *e)
{
	struct s3_reply reply;
	int n = write_probe(s3, "", &reply, deadline_ns, e);

	if (n > 0) /* The object may have been missing. */
		n = write_probe(s3, "", &reply, deadline_ns, e);
	if (n == 0)
		n = write_probe(s3, WRONG_ETAG, &reply, deadline_ns, e);
	if (n <= 0)
		return n;
	return err_set(
	    e, LOCK_UNSUPPORTED,
	    "'%s' ignores the conditions of writes, so it would grant a lock to everybody; use a "
	    "server that obeys If-Match and If-None-Match, or another kind of store",
	    s3_endpoint(s3));
}

struct probe_race {
	struct s3 *s3;
	struct s3_reply version;
	int64_t deadline_ns;
};

/* Exits with status 0 if this process has replaced the version. */
static int race_for_probe(void *arg)
{
	struct probe_race *race = arg;
	struct s3_reply reply;
	struct err ignored;

	s3_after_fork(race->s3);
	return write_probe(race->s3, race->version.etag, &reply, race->deadline_ns, &ignored) != 1;
}

int s3_lock_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns,
                         struct err *e)
{
	struct probe_race race = {.s3 = ((struct s3_lock *)l)->s3, .deadline_ns = deadline_ns};
	const struct s3_request read = {
	    .method = "GET", .name = PROBE_NAME, .deadline_ns = deadline_ns};
	const struct detached_spec spec = {
	    .run = race_for_probe, .arg = &race, .ends_with_us = true};
	struct detached racers[RACERS];
	size_t started = 0, winners = 0;

	if (s3_lock_probe(race.s3, deadline_ns, e) < 0)
		return -1;
	if (s3_call(race.s3, &read, &race.version, e) < 0)
		return s3_lock_fail(e);
	ret->now_ns = s3_now_ns(race.s3);
	while (started < RACERS && detached_fork(&racers[started], &spec, e) == 0)
		started++;
	for (size_t i = 0; i < started; i++)
		winners += detached_wait(&racers[i]) == 0;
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
