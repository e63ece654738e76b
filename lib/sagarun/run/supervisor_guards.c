/*
 * supervisor_guards: applies the breaker and rate limit of a step, whose state is shared with
 * breaker(1) and ratelimit(1).
 *
 * The guards are consulted before the attempt does anything.  If a guard refuses, the attempt ends
 * without effect, and the step's retry settings decide what happens next.  In a job the attempt
 * does not count, and the job waits in the queue.  The same applies there to a lock that is held.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/count.h"
#include "base/hash.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/wait.h"
#include "sagarun/journal/record.h"
#include "sagarun/run/supervisor.h"

/* A rate limit server that does not reply in this time counts as unavailable. */
#define REPLY_TIMEOUT_MS 5000
/*
 * If the rate limit requires a longer wait, the attempt is refused instead of keeping a process
 * waiting.
 */
#define MAX_WAIT_MS      60000
#define JOB_MAX_WAIT_MS  100 /* A longer wait would keep other jobs from using the slot. */

static uint32_t hash_guard_names(const struct supervisor *w, enum saga_guard guard)
{
	const struct saga_step_def *d = supervisor_step_def(w);
	const struct call_context x = attempt_context(w->place);
	const char *const names[][2] = {[SAGA_GUARD_RATE] = {d->rate_name},
	                                [SAGA_GUARD_BREAKER] = {d->breaker},
	                                [SAGA_GUARD_LOCK] = {d->lock, d->limit},
	                                [SAGA_GUARD_COMMAND] = {x.def->name, d->name}};
	struct buf text = {0};
	uint32_t hash;

	for (size_t i = 0; i < COUNT(names[guard]); i++) {
		buf_printf(&text, " %d ", (int)guard);
		if (names[guard][i] != NULL)
			(void)call_expand_word(&text, &x, w->end.step, names[guard][i], CALL_PLAIN,
			                       &(struct err){0});
	}
	hash = crc32c(0, text.data, text.len);
	buf_done(&text);
	return hash | 1;
}

static void defer_attempt(struct supervisor *w, enum saga_guard guard, int64_t wait_ns,
                          const char *message)
{
	const int64_t max_ns = SAGA_AFTER_MAX * CLOCK_NS_PER_SEC;

	supervisor_set_failure(w, SAGA_DEFERRED, message);
	w->end.status = 0;
	w->end.refusal = (struct saga_refusal){.guard = guard, .gate = hash_guard_names(w, guard)};
	if (wait_ns > 0)
		w->end.refusal.wait_ms =
		    (uint32_t)((wait_ns < max_ns ? wait_ns : max_ns) / CLOCK_NS_PER_MS) + 1;
}

static void refuse_attempt(struct supervisor *w, enum saga_guard guard, int64_t wait_ns,
                           const struct err *why)
{
	int64_t seconds = wait_ns / CLOCK_NS_PER_SEC + (wait_ns % CLOCK_NS_PER_SEC > 0);
	struct err words = *why;

	err_wrap(&words, "%s", guard == SAGA_GUARD_RATE ? "ratelimit" : "breaker");
	if (w->place->journal->worker != NULL)
		defer_attempt(w, guard, wait_ns, words.msg);
	else
		supervisor_set_failure(w, SAGA_REFUSED, words.msg);
	w->end.after_s = seconds <= 0               ? 0
	                 : seconds > SAGA_AFTER_MAX ? SAGA_AFTER_MAX
	                                            : (uint32_t)seconds;
}

/* Expands the placeholders in the name of a guard into a C string, and validates the result. */
static int expand_guard_name(const struct supervisor *w, const char *word, struct buf *ret,
                             struct err *e)
{
	const struct call_context x = attempt_context(w->place);

	return call_expand_string(ret, &x, w->end.step, word, e) < 0
	           ? -1
	           : guard_name_check(ret->data, e);
}

/* ---- The breaker. */

/*
 * Returns true if the breaker admits the attempt.  If the breaker's state cannot be accessed, the
 * attempt is admitted too.
 */
static bool pass_step_breaker(struct supervisor *w, struct step_guards *g)
{
	struct breaker_location there = *w->place->breakers;
	struct err e;
	int n;

	if (expand_guard_name(w, supervisor_step_def(w)->breaker, &g->name, &e) < 0) {
		supervisor_set_not_run(w, &e);
		return false;
	}
	there.access.dir = -1; /* The supervisor has not inherited the runner's descriptors. */
	n = breaker_store_open(&g->breakers, &there, &e);
	if (n == 0)
		n = breaker_begin(&g->breaker, &g->breakers, g->name.data, &e);
	g->has_breaker = n > 0;
	if (n != 0)
		return true;
	breaker_explain_refusal(&g->breaker, &e);
	refuse_attempt(w, SAGA_GUARD_BREAKER, g->breaker.wait_ns, &e);
	return false;
}

/*
 * Classifies the attempt for the breaker.  Returns 1 for a failure, 0 for a success, or -1 if the
 * outcome reveals nothing about the protected service.
 */
static int classify_for_breaker(const struct supervisor *w)
{
	const struct saga_record *end = &w->end;
	bool is_locked = saga_step_has_lock(supervisor_step_def(w));

	switch (end->why) {
	case SAGA_EXIT:
		if (end->status >= 125 && end->status <= 127)
			return -1;
		if (end->phase == SAGA_CHECK && end->status == 1)
			return 0;
		/* With a lock, status 75 may come from dlock, which did not get the lock. */
		return is_locked && end->status == EX_TEMPFAIL ? -1 : end->status != 0;
	case SAGA_HTTP:
		if (saga_classify(supervisor_step_def(w), end->phase, SAGA_HTTP, end->status) ==
		    SAGA_OK)
			return 0;
		return end->status >= 500 || end->status == 408 || end->status == 429;
	case SAGA_BAD_OUTPUT:
	case SAGA_ONGOING:
		return 0;
	case SAGA_SIGNAL:
	case SAGA_TIMEOUT:
		return 1;
	case SAGA_DISCONNECTED:
		return is_locked ? -1 : 1;
	case SAGA_NOT_RUN:
		return w->is_unreachable ? 1 : -1;
	default:
		return -1;
	}
}

/* ---- The rate limit. */

/*
 * Sleeps until the time slot that the rate limit has reserved.  Returns false if SIGTERM or an
 * error interrupts the wait.
 */
static bool wait_for_step_rate_slot(struct supervisor *w, int64_t wait_ns)
{
	static const int stops[] = {SIGTERM, 0};
	struct sig sig;
	struct err e;
	int n = sig_open(&sig, stops, &e);

	if (n == 0) {
		n = wait_readable(sig.fd, clock_mono_ns() + wait_ns, &e);
		while (n > 0 && sig_next(&sig, &(struct sig_received){0}) == 1)
			;
		sig_close(&sig);
	}
	if (n == 0)
		return true;
	if (n > 0)
		err_set(&e, EINTR, "interrupted by a signal while waiting for the rate limit");
	refuse_attempt(w, SAGA_GUARD_RATE, 0, &e);
	return false;
}

static int reserve_step_rate_slot(const struct supervisor *w, struct rate_turn *t, struct err *e)
{
	struct store_access there = *w->place->limits;
	struct rate_store rates = {0};
	int n = 0;

	/*
	 * The supervisor has not inherited the runner's descriptors, so it reopens the directory.
	 */
	if (there.url->scheme == URL_FILE)
		n = there.dir = file_open_dir(&io_os, AT_FDCWD, there.url->path, e);
	if (n >= 0)
		n = rate_store_open(&rates, &there, e);
	if (n == 0)
		n = rate_store_reserve(&rates, t, wait_deadline_ms(REPLY_TIMEOUT_MS), e);
	rate_store_close(&rates);
	if (there.url->scheme == URL_FILE)
		file_close(&io_os, there.dir);
	return n;
}

static bool pass_step_rate_limit(struct supervisor *w)
{
	const struct saga_step_def *d = supervisor_step_def(w);
	int64_t left_ns = supervisor_deadline(w) - clock_mono_ns();
	int64_t max_wait_ns =
	    (journal_is_job(w->place->journal) ? JOB_MAX_WAIT_MS : MAX_WAIT_MS) * CLOCK_NS_PER_MS;
	struct rate_turn t = {.rules = d->rate,
	                      .max_ns = left_ns < max_wait_ns ? left_ns : max_wait_ns};
	struct buf name = {0};
	struct err e;
	int n = expand_guard_name(w, d->rate_name, &name, &e);

	t.name = name.data;
	if (n == 0)
		n = reserve_step_rate_slot(w, &t, &e);
	if (n < 0 && (e.code == RATE_UNAVAILABLE || e.code == RATE_BUSY)) {
		refuse_attempt(w, SAGA_GUARD_RATE, 0, &e);
	} else if (n < 0) {
		supervisor_set_not_run(w, &e);
	} else if (n == 0) {
		err_set(&e, EBUSY, "the rate limit does not allow this step to run yet");
		refuse_attempt(w, SAGA_GUARD_RATE, t.wait_ns, &e);
	}
	buf_done(&name);
	return n > 0 && (t.wait_ns == 0 || wait_for_step_rate_slot(w, t.wait_ns));
}

/* ---- Refusals by dlock, and by guards in the step's own command. */

/* A listener costs time, and changes what such tools report to a wrapper around the worker. */
static bool may_run_guard(const struct saga_command *c)
{
	static const char *const tools[] = {"dlock", "breaker", "bulkhead", "ratelimit"};

	for (char *const *word = c->argv; word != NULL && *word != NULL; word++)
		for (size_t i = 0; i < COUNT(tools); i++)
			if (strstr(*word, tools[i]) != NULL)
				return true;
	return false;
}

void supervisor_listen_for_refusal(struct supervisor *w, struct call_context *x)
{
	const struct saga_step_def *d = supervisor_step_def(w);

	if (x->worker != NULL &&
	    (saga_step_has_lock(d) || may_run_guard(saga_phase_command(d, w->end.phase))))
		x->listener = w->place->listener->open();
	w->is_listening = x->listener != NULL;
}

void supervisor_check_refusal(struct supervisor *w, int status)
{
	const bool has_lock = saga_step_has_lock(supervisor_step_def(w));
	struct err why;
	const enum skip_reason reason =
	    w->is_listening ? w->place->listener->close(&why) : SKIP_NONE;
	const bool is_held = reason == SKIP_LOCKED_HERE || reason == SKIP_LOCKED_ELSEWHERE;

	w->is_listening = false;
	if (reason != SKIP_NONE &&
	    (status == EX_TEMPFAIL || (has_lock && status == EX_UNAVAILABLE)))
		defer_attempt(w, has_lock && is_held ? SAGA_GUARD_LOCK : SAGA_GUARD_COMMAND, 0,
		              why.msg);
}

/* ---- Applying both guards. */

bool supervisor_pass_guards(struct supervisor *w, struct step_guards *g)
{
	const struct saga_step_def *d = supervisor_step_def(w);

	*g = (struct step_guards){0};
	if (d->breaker != NULL && w->place->breakers != NULL && !pass_step_breaker(w, g))
		return false;
	return d->rate_name == NULL || w->place->limits == NULL || pass_step_rate_limit(w);
}

void supervisor_leave_guards(struct supervisor *w, struct step_guards *g)
{
	int has_failed = g->has_breaker ? classify_for_breaker(w) : -1;
	enum breaker_change ignored;
	struct err e;

	if (has_failed >= 0)
		(void)breaker_report_result(&g->breaker, &breaker_defaults, has_failed != 0,
		                            &ignored, &e);
	breaker_end(&g->breaker);
	breaker_store_close(&g->breakers);
	buf_done(&g->name);
}
