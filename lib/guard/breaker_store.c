#include "guard/breaker_store.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/backoff.h"
#include "guard/breaker_impl.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/rand.h"
#include "os/wait.h"

/* An update that keeps conflicting with other hosts is repeated for this long. */
#define CONFLICTS_MAX_MS 5000
/* It is repeated this often even if the caller's deadline has passed. */
#define ATTEMPTS_MIN     3

struct breaker_time breaker_now(void)
{
	struct breaker_time at = {.boot_ns = clock_boot_ns(), .wall_ns = clock_wall_ns()};
	struct err ignored;

	(void)rand_bytes(&at.random, sizeof(at.random), &ignored);
	return at;
}

int breaker_store_open(struct breaker_store *s, const struct breaker_location *location,
                       struct err *e)
{
	const enum url_scheme scheme = location->access.url->scheme;

	*s = (struct breaker_store){.deadline_ns = WAIT_FOREVER,
	                            .kind = &breaker_dir,
	                            .location = *location,
	                            .dir = location->access.dir,
	                            .file.fd = -1};
	if (scheme == URL_FILE)
		return 0;
	if (scheme != URL_REDIS)
		return err_set(e, EOPNOTSUPP,
		               "%s: cannot store breakers: use a directory or redis://",
		               url_scheme_name(scheme));
	s->kind = &breaker_redis;
	s->is_shared = true;
	return breaker_redis_open(s, e);
}

void breaker_store_close(struct breaker_store *s)
{
	if (s->kind == NULL)
		return;
	breaker_redis_close(s);
	breaker_close(&s->file);
	if (s->dir != s->location.access.dir)
		file_close(&io_os, s->dir);
	s->kind = NULL;
}

/* Makes one attempt.  Sets *ret_conflict if another host was faster, so nothing was saved. */
static int attempt_breaker_update(struct breaker_store *s, const struct breaker_update *u,
                                  bool *ret_conflict, struct err *e)
{
	struct err ignored;
	int n = s->kind->load(s, u->mode, e);

	*ret_conflict = false;
	s->plain_success = NULL;
	if (n <= 0)
		return n;
	n = u->apply != NULL ? u->apply(s, u->arg, e) : BREAKER_WRITE_NOTHING;
	if (n < 0) {
		(void)s->kind->save(s, BREAKER_WRITE_NOTHING, &ignored);
		return -1;
	}
	s->b.refused += n == BREAKER_WRITE_REFUSAL;
	n = s->kind->save(s, (enum breaker_write)n, e);
	*ret_conflict = n == 0;
	return n;
}

/* The random pauses keep the hosts that have lost a conflict from colliding again. */
static int repeat_breaker_update(struct breaker_store *s, const struct breaker_update *u,
                                 struct err *e)
{
	static const struct backoff pauses = {CLOCK_NS_PER_MS, 100 * CLOCK_NS_PER_MS};
	const int64_t limit_ns = wait_deadline_ms(CONFLICTS_MAX_MS);
	const int64_t end_ns = s->deadline_ns < limit_ns ? s->deadline_ns : limit_ns;

	for (uint32_t attempt = 1;; attempt++) {
		bool has_conflict;
		int n = attempt_breaker_update(s, u, &has_conflict, e);
		int64_t pause_ns;

		if (!has_conflict)
			return n;
		if (attempt >= ATTEMPTS_MIN && clock_mono_ns() >= end_ns)
			return err_set(e, EBUSY, "too many callers are changing it at once");
		pause_ns =
		    backoff_custom_delay_ns(&pauses, 2, BACKOFF_FULL, attempt, s->now.random);
		if (wait_ready(NULL, 0, clock_mono_ns() + pause_ns, e) < 0)
			return -1;
	}
}

/*
 * A server that refuses or pauses writes can still be read.  Its state replaces the local copy only
 * if it refuses calls, because any other state would undo the results that this host has counted
 * since.
 */
static void copy_refusing_state(struct breaker_store *s)
{
	struct breaker_ticket ticket;
	struct err ignored;
	int64_t wait_ns;

	if (breaker_redis_read_after_error(s, &ignored) > 0 &&
	    breaker_decide(&s->b, s->now.boot_ns, &ticket, &wait_ns) == BREAKER_REFUSED)
		breaker_dir_save_copy(s);
}

/* Repeats an update on the local copy after the server has failed with the error *e. */
static int update_local_copy(struct breaker_store *s, const struct breaker_update *u, struct err *e)
{
	struct err why;
	int n;

	if (e->code == BREAKER_UNAVAILABLE)
		copy_refusing_state(s);
	s->server_error = *e;
	s->kind = &breaker_dir;
	s->is_shared = false;
	n = repeat_breaker_update(s, u, &why);
	if (n > 0)
		return n;
	/* A missing copy does not mean that the breaker is missing on the server. */
	if (n < 0)
		err_set(e, s->server_error.code, "%s; the local copy cannot be used either: %s",
		        s->server_error.msg, why.msg);
	return -1;
}

int breaker_store_update(struct breaker_store *s, const struct breaker_update *u, struct err *e)
{
	int n;

	if (guard_name_check(u->name, e) < 0)
		return -1;
	if (strcmp(s->name, u->name) != 0) {
		breaker_close(&s->file);
		snprintf(s->name, sizeof(s->name), "%s", u->name);
	}
	n = repeat_breaker_update(s, u, e);
	if (!s->is_shared || u->mode == BREAKER_INSPECT)
		return n;
	if (n > 0)
		breaker_dir_save_copy(s);
	if (n < 0 && e->code != EPROTO && e->code != EOPNOTSUPP)
		return update_local_copy(s, u, e);
	return n;
}

int breaker_store_claim_probe(struct breaker_store *s, struct err *e)
{
	return s->kind->claim_probe(s, e);
}

int breaker_store_list(struct breaker_store *s, struct buf *ret, struct err *e)
{
	return s->kind->list(s, ret, e);
}
