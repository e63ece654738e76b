/*
 * saga: applies the records of a journal to the state of a saga.  saga.h has an overview, and
 * next.c decides which records come next.
 */
#include "sagarun/state/saga.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/array_grow.h"
#include "base/backoff.h"
#include "base/hash.h"
#include "base/prng.h"
#include "base/text.h"
#include "sagarun/definition/step_kind.h"

#define STATUS_UNKNOWN 76
#define STATUS_TIMEOUT 124
#define STATUS_SIGNALS 128 /* A shell reports signal N as this status plus N. */
#define SIGNAL_MAX     64

#define NS_PER_MS      INT64_C(1000000)
#define POLL_STEP_NS   (250 * NS_PER_MS)
#define POLL_STEPS_MAX 120u

/* saga_next() returns at most one start per job, plus the records for a rollback and the end. */
#define NEXT_MAX (SAGA_JOBS_MAX + 2)

/* ---- Memory. */

static size_t bitmap_words(size_t steps)
{
	return (steps + 63) / 64;
}

static int reserve_step_states(struct saga *s, size_t room)
{
	size_t was = s->capacity;
	bool failed = false;

	s->steps = array_grow(s->steps, was, room, sizeof(*s->steps), &failed);
	s->conditions = array_grow(s->conditions, was, room, sizeof(*s->conditions), &failed);
	s->by_order = array_grow(s->by_order, was, room, sizeof(*s->by_order), &failed);
	s->settled = array_grow(s->settled, bitmap_words(was), bitmap_words(room),
	                        sizeof(*s->settled), &failed);
	if (failed)
		return -1;
	s->capacity = room;
	return 0;
}

struct saga *saga_new(const struct saga_def *def, struct span id)
{
	struct saga *s = calloc(1, sizeof(*s));

	if (s == NULL)
		return NULL;
	s->def = def;
	s->jobs = def->jobs;
	s->failed_step = SAGA_NO_STEP;
	s->seed = crc32c(0, id.p, id.len);
	s->next = calloc(NEXT_MAX, sizeof(*s->next));
	/* A script begins with no steps, so allocate one extra. */
	if (s->next != NULL && reserve_step_states(s, def->count + 1) == 0)
		return s;
	saga_free(s);
	return NULL;
}

void saga_free(struct saga *s)
{
	if (s == NULL)
		return;
	free(s->steps);
	free(s->next);
	free(s->conditions);
	free(s->by_order);
	free(s->settled);
	free(s);
}

int saga_grow(struct saga *s)
{
	return s->def->count <= s->capacity ? 0 : reserve_step_states(s, 2 * s->def->count);
}

void saga_copy(struct saga *to, const struct saga *from)
{
	const struct saga own = *to;
	size_t count = from->def->count;

	*to = *from;
	to->steps = memcpy(own.steps, from->steps, count * sizeof(*to->steps));
	to->conditions = memcpy(own.conditions, from->conditions, count * sizeof(*to->conditions));
	to->by_order = memcpy(own.by_order, from->by_order, from->started * sizeof(*to->by_order));
	to->settled =
	    memcpy(own.settled, from->settled, bitmap_words(count) * sizeof(*to->settled));
	to->next = own.next;
	to->capacity = own.capacity;
}

/* ---- States. */

static void set_step_state(struct saga *s, size_t i, enum saga_step_state state,
                           enum saga_phase phase)
{
	struct saga_step *st = &s->steps[i];
	const uint64_t bit = UINT64_C(1) << (i % 64);

	/* Idle steps are not counted, because a script keeps adding steps. */
	if (st->state != SAGA_STEP_IDLE)
		s->state_counts[st->state][st->phase]--;
	if (state != SAGA_STEP_IDLE)
		s->state_counts[state][phase]++;
	st->state = state;
	st->phase = phase;
	/*
	 * In a script a failed step is settled too: the script sees the failure and may continue.
	 */
	if (state == SAGA_STEP_DONE || state == SAGA_STEP_SKIPPED ||
	    (state == SAGA_STEP_FAILED && s->def->script))
		s->settled[i / 64] |= bit;
	else
		s->settled[i / 64] &= ~bit;
}

/* ---- Classifying the outcome of an attempt. */

const struct saga_command *saga_phase_command(const struct saga_step_def *d, enum saga_phase phase)
{
	return phase == SAGA_RUN ? &d->run : phase == SAGA_CHECK ? &d->check : &d->undo;
}

enum saga_result saga_classify(const struct saga_step_def *d, enum saga_phase phase,
                               enum saga_end_reason why, int status)
{
	const struct step_kind *kind = saga_phase_command(d, phase)->kind;

	/* Neither the step nor its check has run. */
	if (why == SAGA_REFUSED || saga_was_withheld(why))
		return phase == SAGA_CHECK ? SAGA_UNKNOWN : SAGA_AGAIN;
	return (kind->classify != NULL ? kind->classify : saga_classify_command)(d, phase, why,
	                                                                         status);
}

/* A wrong command line stays wrong, so it is retried only if retry.on lists its status. */
static bool is_usage_error(const struct saga_command *c, enum saga_end_reason why, int status)
{
	return why == SAGA_EXIT && status == EX_USAGE &&
	       !saga_codes_have(&c->retry.codes, EX_USAGE);
}

enum saga_result saga_classify_command(const struct saga_step_def *d, enum saga_phase phase,
                                       enum saga_end_reason why, int status)
{
	const struct saga_retry *retry = &d->run.retry;

	if (why == SAGA_EXIT && status == 0)
		return SAGA_OK;
	if (phase == SAGA_UNDO) /* A retry does not bring the lost output of the step back. */
		return why == SAGA_BAD_OUTPUT || is_usage_error(&d->undo, why, status) ? SAGA_FAIL
		                                                                       : SAGA_AGAIN;
	if (phase == SAGA_CHECK)
		return why == SAGA_EXIT && status == 1 ? SAGA_FAIL : SAGA_UNKNOWN;
	if (why == SAGA_NOT_RUN && status == SAGA_NO_RESOURCES)
		return SAGA_AGAIN;
	if (why == SAGA_NOT_RUN || why == SAGA_BAD_OUTPUT)
		return SAGA_FAIL;
	if (why != SAGA_EXIT)
		return SAGA_UNKNOWN;
	if (saga_codes_have(&retry->codes, (unsigned)status) ||
	    (status == EX_TEMPFAIL && (retry->on & SAGA_ON_TEMP) != 0))
		return SAGA_AGAIN;
	return SAGA_FAIL;
}

bool saga_exit_means_killed(const struct saga_record *end)
{
	return end->why == SAGA_EXIT &&
	       (end->status == STATUS_TIMEOUT ||
	        (end->status > STATUS_SIGNALS && end->status <= STATUS_SIGNALS + SIGNAL_MAX));
}

/* curl(1) has statuses of its own for a request that was sent but got no reply, or a 5xx. */
static bool is_reply_lost_by_curl(const struct saga_command *c, const struct saga_record *end)
{
	static const char server_error[] = "URL returned error: 5";
	enum {
		CURL_HTTP_ERROR = 22,
		CURL_TIMEOUT = 28,
		CURL_EMPTY_REPLY = 52,
		CURL_RECEIVE_ERROR = 56
	};

	if (end->why == SAGA_EXIT && end->status == CURL_HTTP_ERROR && end->message.len > 0)
		return memmem(end->message.p, end->message.len, server_error,
		              strlen(server_error)) != NULL;
	if (end->why != SAGA_EXIT ||
	    (end->status != CURL_TIMEOUT && end->status != CURL_EMPTY_REPLY &&
	     end->status != CURL_RECEIVE_ERROR))
		return false;
	for (char *const *word = c->argv; word != NULL && *word != NULL; word++)
		if (strstr(*word, "curl") != NULL)
			return true;
	return false;
}

/* An inner saga is also cut short by an error of its store, which leaves it half done. */
static bool is_run_cut_short(const struct saga_step_def *d, const struct saga_record *end)
{
	return end->phase == SAGA_RUN &&
	       (saga_exit_means_killed(end) || is_reply_lost_by_curl(&d->run, end) ||
	        (d->run.kind->undoes_itself && end->why == SAGA_EXIT &&
	         end->status >= EX_UNAVAILABLE && end->status <= STATUS_UNKNOWN));
}

enum saga_result saga_classify_end(const struct saga_def *def, const struct saga_record *end)
{
	const struct saga_step_def *d = &def->steps[end->step];
	const enum saga_result result = saga_classify(d, end->phase, end->why, end->status);

	/* A script handles the status itself, and a single command has nothing to roll back. */
	if (def->script || (def->count == 1 && !saga_command_is_set(&d->undo)))
		return result;
	return is_run_cut_short(d, end) && (d->pivot || (d->once && result == SAGA_FAIL))
	           ? SAGA_UNKNOWN
	           : result;
}

enum saga_result saga_classify_job_end(const struct saga_def *def, const struct saga_record *end)
{
	const struct saga_command *run = &def->steps[end->step].run;
	struct saga_record seen = *end;

	if (end->phase == SAGA_RUN && end->why == SAGA_EXIT && end->status == EX_UNAVAILABLE &&
	    (run->retry.on & SAGA_ON_TEMP) != 0 && !run->kind->undoes_itself)
		seen.status = EX_TEMPFAIL;
	return saga_classify_end(def, &seen);
}

/* ---- The end of an attempt. */

static void give_up_step(struct saga *s, size_t i)
{
	if (s->state == SAGA_FORWARD && s->def->steps[i].necessity != SAGA_OPTIONAL &&
	    (s->pivot_done || (s->def->steps[i].pivot && s->steps[i].maybe_done))) {
		/* A rollback is no longer possible. */
		set_step_state(s, i, SAGA_STEP_STUCK, SAGA_RUN);
		return;
	}
	set_step_state(s, i, SAGA_STEP_FAILED, SAGA_RUN);
	if (s->failed_step == SAGA_NO_STEP &&
	    (!s->def->script || s->def->steps[i].necessity == SAGA_REQUIRED))
		s->failed_step = (uint16_t)i;
}

static void schedule_attempt(struct saga *s, size_t i, enum saga_phase phase, int64_t due_ns)
{
	set_step_state(s, i, SAGA_STEP_SCHEDULED, phase);
	s->steps[i].due_ns = due_ns;
}

/*
 * Returns the delay before the next attempt, after `tries` counted attempts.  There is no delay if
 * `tries` is 0, as after an interrupted first attempt.
 */
static int64_t step_retry_delay_ns(const struct saga *s, size_t i, enum saga_phase phase,
                                   uint32_t tries)
{
	const struct saga_retry *retry = &saga_phase_command(&s->def->steps[i], phase)->retry;
	const struct backoff b = {retry->delay_ns, retry->cap_ns};
	uint64_t rand = (uint64_t)s->seed << 32 | (uint64_t)tries << 16 | (i * SAGA_PHASES + phase);

	return tries == 0 || retry->delay_ns == 0
	           ? 0
	           : backoff_custom_delay_ns(&b, retry->factor, retry->jitter, tries,
	                                     prng_next(&rand));
}

/* Schedules another attempt after a delay.  Returns false if the attempts are used up. */
static bool schedule_step_retry(struct saga *s, size_t i, enum saga_phase phase)
{
	const struct saga_retry *retry = &saga_phase_command(&s->def->steps[i], phase)->retry;
	uint32_t tries = s->steps[i].tries[phase];
	int64_t pause = step_retry_delay_ns(s, i, phase, tries);

	if (retry->max > 0 && tries >= retry->max)
		return false;
	schedule_attempt(s, i, phase, s->last_ns + (pause > s->after_ns ? pause : s->after_ns));
	return true;
}

/*
 * Returns true if the runner was stopped or the supervisor died.  The step is not at fault, so the
 * attempt does not count towards retry.max.
 */
static bool was_interrupted(const struct saga_record *r)
{
	return r->why == SAGA_STOPPED || r->why == SAGA_LOST;
}

static bool may_retry_unknown(const struct saga_step_def *d, const struct saga_record *r)
{
	const struct saga_retry *retry = &d->run.retry;
	unsigned on = r->why == SAGA_SIGNAL         ? SAGA_ON_SIGNAL
	              : r->why == SAGA_DISCONNECTED ? SAGA_ON_CONN
	                                            : SAGA_ON_TIMEOUT;

	if (d->once)
		return false;
	return r->why == SAGA_HTTP || r->why == SAGA_EXIT
	           ? saga_codes_have(&retry->codes, (unsigned)r->status)
	           : (retry->on & on) != 0;
}

/*
 * Schedules another poll of a server or inner saga that is still working.  This does not count
 * towards retry.max, and the delay does not grow.
 */
static void schedule_step_poll(struct saga *s, size_t i, const struct saga_record *r)
{
	struct saga_step *st = &s->steps[i];
	const struct saga_command *cmd = saga_phase_command(&s->def->steps[i], r->phase);
	int64_t pause = cmd->kind->has_long_pauses ? cmd->retry.cap_ns : cmd->retry.delay_ns;

	st->tries[r->phase]--;
	schedule_attempt(s, i, r->phase, r->time_ns + (pause > s->after_ns ? pause : s->after_ns));
}

static void apply_unknown_result(struct saga *s, size_t i, const struct saga_record *r)
{
	const struct saga_step_def *d = &s->def->steps[i];
	struct saga_step *st = &s->steps[i];

	st->maybe_done = true;
	st->is_final =
	    r->why == SAGA_EXIT && !saga_codes_have(&d->run.retry.codes, (unsigned)r->status);
	if (r->why == SAGA_ONGOING && !d->once) {
		schedule_step_poll(s, i, r);
	} else if (saga_command_is_set(&d->check)) {
		st->tries[SAGA_CHECK] = 0;
		schedule_attempt(s, i, SAGA_CHECK, r->time_ns);
	} else if (d->once && !d->undo_if_unknown) {
		set_step_state(s, i, SAGA_STEP_STUCK, st->phase);
	} else if (!d->once && was_interrupted(r)) {
		schedule_attempt(s, i, SAGA_RUN, r->time_ns);
	} else if (!may_retry_unknown(d, r) || !schedule_step_retry(s, i, SAGA_RUN)) {
		give_up_step(s, i);
	}
}

static void apply_run_result(struct saga *s, size_t i, const struct saga_record *r)
{
	struct saga_step *st = &s->steps[i];

	/* An inner saga that fails because its journal is missing has not undone its work. */
	if (r->result == SAGA_OK || r->why == SAGA_ONGOING)
		st->is_confirmed = true;
	else if (r->result == SAGA_FAIL && r->status != EX_NOINPUT)
		st->is_confirmed = false;
	if (r->result == SAGA_OK) {
		set_step_state(s, i, SAGA_STEP_DONE, st->phase);
		s->pivot_done |= s->def->steps[i].pivot;
	} else if (r->result == SAGA_UNKNOWN) {
		apply_unknown_result(s, i, r);
	} else {
		st->maybe_done |= r->why == SAGA_BAD_OUTPUT;
		st->was_cut_short |= is_run_cut_short(&s->def->steps[i], r);
		if (r->result == SAGA_FAIL || !schedule_step_retry(s, i, SAGA_RUN))
			give_up_step(s, i);
	}
}

static void apply_check_result(struct saga *s, size_t i, const struct saga_record *r)
{
	struct saga_step *st = &s->steps[i];

	if (r->result == SAGA_OK) {
		apply_run_result(s, i, r);
	} else if (r->result == SAGA_FAIL) {
		/* The check found no effect, so even a step with `once` may be retried. */
		st->maybe_done = st->was_cut_short = false;
		if (st->is_final || !schedule_step_retry(s, i, SAGA_RUN))
			give_up_step(s, i);
	} else if (was_interrupted(r)) {
		schedule_attempt(s, i, SAGA_CHECK, r->time_ns);
	} else if (is_usage_error(&s->def->steps[i].check, r->why, r->status) ||
	           !schedule_step_retry(s, i, SAGA_CHECK)) {
		set_step_state(s, i, SAGA_STEP_STUCK, st->phase);
	}
}

static void apply_undo_result(struct saga *s, size_t i, const struct saga_record *r)
{
	if (r->result == SAGA_OK)
		set_step_state(s, i, SAGA_STEP_UNDONE, SAGA_UNDO);
	else if (r->why == SAGA_ONGOING)
		schedule_step_poll(s, i, r);
	else if (was_interrupted(r))
		schedule_attempt(s, i, SAGA_UNDO, r->time_ns);
	else if (r->result == SAGA_FAIL || !schedule_step_retry(s, i, SAGA_UNDO))
		set_step_state(s, i, SAGA_STEP_STUCK, SAGA_UNDO);
}

int64_t saga_poll_pause_ns(uint32_t refusals)
{
	return POLL_STEP_NS * (refusals < POLL_STEPS_MAX ? refusals : POLL_STEPS_MAX);
}

static void apply_withheld_attempt(struct saga *s, const struct saga_record *r)
{
	struct saga_step *st = &s->steps[r->step];

	st->tries[r->phase]--;
	st->withheld[r->phase]++;
	st->refusal = r->refusal;
	if (r->why != SAGA_DEFERRED)
		set_step_state(s, r->step, SAGA_STEP_STUCK, r->phase);
	else if (r->refusal.wait_ms > 0)
		schedule_attempt(s, r->step, r->phase, r->time_ns + r->refusal.wait_ms * NS_PER_MS);
	else
		schedule_attempt(s, r->step, r->phase,
		                 r->time_ns + saga_poll_pause_ns(st->withheld[r->phase]));
}

/* ---- Records. */

static int fail_inconsistent(struct err *e, const char *what)
{
	return err_set(e, EBADMSG, "the journal is inconsistent: %s", what);
}

static int apply_started(struct saga *s, const struct saga_record *r, struct err *e)
{
	const struct saga_step_def *d = &s->def->steps[r->step];
	struct saga_step *st = &s->steps[r->step];
	bool listens = r->phase == SAGA_RUN && step_needs_no_process(d);

	if (st->state == SAGA_STEP_ACTIVE || r->attempt != st->attempts[r->phase] + 1)
		return fail_inconsistent(
		    e, "an attempt starts out of order, or while another one is running");
	if (!listens && !saga_command_is_set(saga_phase_command(d, r->phase)))
		return fail_inconsistent(e, "an attempt has no command");
	set_step_state(s, r->step, listens ? SAGA_STEP_WAITING : SAGA_STEP_ACTIVE, r->phase);
	st->due_ns = listens ? d->run.kind->end_ns(&d->run, r->time_ns) : 0;
	st->attempts[r->phase]++;
	st->tries[r->phase]++;
	st->seq = r->seq;
	st->started_ns = r->time_ns;
	if (st->order == 0) {
		s->by_order[s->started] = r->step;
		st->first_seq = r->seq;
		st->order = ++s->started;
	}
	return 0;
}

/*
 * Returns true if the last attempt makes a step of a job stuck.  No user watches a worker, so it
 * must not repeat or poll such a step forever.
 */
static bool job_step_needs_operator(const struct saga_step *st)
{
	return (st->why == SAGA_LOST && st->losses >= SAGA_LOSSES_MAX) ||
	       (st->why == SAGA_ONGOING && st->status == SAGA_INNER_IS_STUCK);
}

static int apply_ended(struct saga *s, const struct saga_record *r, struct err *e)
{
	struct saga_step *st = &s->steps[r->step];

	if ((st->state != SAGA_STEP_ACTIVE && st->state != SAGA_STEP_WAITING) ||
	    r->phase != st->phase || r->attempt != st->attempts[r->phase])
		return fail_inconsistent(e, "an attempt ends although it is not running");
	if (st->why != SAGA_DEFERRED)
		st->refused_ns = r->time_ns;
	st->why = r->why;
	st->status = r->status;
	if (r->phase == SAGA_RUN && (r->result == SAGA_OK || saga_input_was_read(r->input)))
		st->input = r->input;
	if (was_interrupted(r))
		st->tries[r->phase]--;
	if (saga_was_withheld(r->why))
		apply_withheld_attempt(s, r);
	else if (r->phase == SAGA_RUN)
		apply_run_result(s, r->step, r);
	else if (r->phase == SAGA_CHECK)
		apply_check_result(s, r->step, r);
	else
		apply_undo_result(s, r->step, r);
	st->losses += r->why == SAGA_LOST;
	if (s->is_job && st->state == SAGA_STEP_SCHEDULED && job_step_needs_operator(st))
		set_step_state(s, r->step, SAGA_STEP_STUCK, st->phase);
	return 0;
}

static int apply_verdict(struct saga *s, const struct saga_record *r, struct err *e)
{
	struct saga_step *st = &s->steps[r->step];
	bool undo = st->phase == SAGA_UNDO;

	if (saga_check_verdict(s, r->step, r->verdict, e) < 0)
		return fail_inconsistent(
		    e, "an operator's decision is not allowed in the state of its step");
	/* The verdict may mark a step as done, which then needs an undo. */
	s->to_undo = s->started;
	st->losses = 0;
	if (r->verdict == SAGA_VERDICT_RETRY) {
		st->tries[st->phase] = 0;
		schedule_attempt(s, r->step, st->phase, r->time_ns);
	} else if (r->verdict == SAGA_VERDICT_DONE) {
		set_step_state(s, r->step, undo ? SAGA_STEP_UNDONE : SAGA_STEP_DONE, st->phase);
		s->pivot_done |= !undo && s->def->steps[r->step].pivot;
	} else if (r->verdict == SAGA_VERDICT_SKIP) {
		set_step_state(s, r->step, SAGA_STEP_SKIPPED, st->phase);
		/* The operator takes responsibility for any effect of the step. */
		st->maybe_done = st->was_cut_short = false;
	} else {
		st->maybe_done = st->was_cut_short = false;
		give_up_step(s, r->step);
	}
	return 0;
}

/* Marks the steps that wait for this signal. A signal may arrive before its step starts. */
static void apply_signalled(struct saga *s, const struct saga_record *r)
{
	for (size_t i = 0; i < s->def->count; i++) {
		if (s->steps[i].signalled || !saga_step_awaits_signal(&s->def->steps[i], r->name))
			continue;
		s->steps[i].signalled = true;
		s->steps[i].signalled_ns = r->time_ns;
	}
}

static int apply_to_step(struct saga *s, const struct saga_record *r, struct err *e)
{
	int result = 0;

	if (r->step >= s->def->count || r->phase >= SAGA_PHASES)
		return fail_inconsistent(e, "a record refers to a step that does not exist");
	if (r->kind == SAGA_STARTED)
		result = apply_started(s, r, e);
	else if (r->kind == SAGA_ENDED)
		result = apply_ended(s, r, e);
	else if (r->kind == SAGA_RULED)
		result = apply_verdict(s, r, e);
	else if (s->steps[r->step].state != SAGA_STEP_IDLE)
		return fail_inconsistent(e, "a step is skipped after it has started");
	else
		set_step_state(s, r->step, SAGA_STEP_SKIPPED, s->steps[r->step].phase);
	if (result == 0)
		s->steps[r->step].since_ns = r->time_ns;
	return result;
}

static void apply_rollback(struct saga *s, const struct saga_record *r)
{
	s->state = SAGA_ROLLING_BACK;
	s->to_undo = s->started;
	if (r->step < s->def->count)
		s->failed_step = r->step;
	/* A step that is stuck only because it cannot run needs no decision any more. */
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_STUCK && s->steps[i].phase == SAGA_RUN &&
		    saga_was_withheld(s->steps[i].why))
			schedule_attempt(s, i, SAGA_RUN, r->time_ns);
}

/* A saga begins once, with its first record.  A job is submitted first, and may end unbegun. */
static bool fits_beginning(const struct saga *s, enum saga_record_kind kind)
{
	if (s->begun_ns != 0)
		return kind != SAGA_BEGUN && kind != SAGA_SUBMITTED;
	if (!s->is_job)
		return kind == SAGA_BEGUN || kind == SAGA_SUBMITTED;
	return kind == SAGA_BEGUN ? s->state == SAGA_FORWARD
	                          : kind == SAGA_UNDOING || kind == SAGA_FINISHED;
}

int saga_apply(struct saga *s, const struct saga_record *r, struct err *e)
{
	int result = 0;

	if (!fits_beginning(s, r->kind) || r->time_ns <= 0)
		return fail_inconsistent(e, "the saga begins twice, or not at all");
	if (s->state == SAGA_ROLLED_BACK || (s->state == SAGA_COMMITTED && r->kind != SAGA_UNDOING))
		return fail_inconsistent(e, "a record follows the end of the saga");
	s->last_ns = r->time_ns;
	s->has_failed_command = s->def->script && span_is(r->name, span_str(SAGA_COMMAND_FAILED));
	s->after_ns = (int64_t)r->after_s * TEXT_NS_PER_S;
	if (r->token > s->token)
		s->token = r->token;
	if (r->kind == SAGA_BEGUN) {
		s->begun_ns = r->time_ns;
	} else if (r->kind == SAGA_SUBMITTED) {
		s->is_job = true;
	} else if (r->kind == SAGA_UNDOING) {
		if (!saga_can_roll_back(s))
			return fail_inconsistent(
			    e, "a rollback starts although the saga cannot be rolled back");
		apply_rollback(s, r);
	} else if (r->kind == SAGA_FINISHED) {
		s->state = r->committed ? SAGA_COMMITTED : SAGA_ROLLED_BACK;
		s->is_dismissed = !s->is_job && r->by.len > 0;
	} else if (r->kind == SAGA_ADDED_STEP) {
		if (!s->def->script || s->state != SAGA_FORWARD)
			return fail_inconsistent(
			    e, "a step is added to a saga that cannot accept new steps");
	} else if (r->kind == SAGA_SIGNALLED) {
		apply_signalled(s, r);
	} else {
		result = apply_to_step(s, r, e);
	}
	return result;
}
