#include "dlock/round.h"

enum { STATUS_LOST = 70, STATUS_LATE = 124, STATUS_SIGNAL = 128, STATUS_CTRL_C = 130 };

const char *round_outcome_name(enum round_outcome outcome)
{
	static const char *const names[] = {
	    [ROUND_COMMAND] = "command", [ROUND_LATE] = "late", [ROUND_LOST] = "lost",
	    [ROUND_HELD] = "held",       [ROUND_DONE] = "done", [ROUND_FAILED] = "failed"};

	return names[outcome];
}

static enum round_record choose_record(const struct round_facts *facts)
{
	/* Only a holder may write the record. */
	if (facts->is_lost)
		return ROUND_RECORD_NOTHING;
	/* The processes that were stopped after an early success may have been doing the work. */
	if (facts->has_early_success)
		return facts->is_late || facts->is_stopped ? ROUND_RECORD_FAILURE
		                                           : ROUND_RECORD_NOTHING;
	/* The next host has to do the work of a job that a shutdown has stopped. */
	if (facts->is_stopped)
		return ROUND_RECORD_NOTHING;
	return facts->is_late ? ROUND_RECORD_FAILURE : ROUND_RECORD_RESULT;
}

/* Later calls in the slot exit with this status, so it is never 0 for work that was stopped. */
static int choose_recorded_status(const struct round_facts *facts)
{
	if (facts->is_late)
		return STATUS_LATE;
	return facts->has_early_success ? STATUS_SIGNAL + facts->stop_request : facts->code;
}

struct round_decision round_decide(const struct round_facts *facts)
{
	struct round_decision decision = {.outcome = ROUND_COMMAND,
	                                  .status = facts->code,
	                                  .record = choose_record(facts),
	                                  .may_wait = !facts->is_lost && !facts->is_stopped};

	if (facts->is_lost) {
		decision.outcome = ROUND_LOST;
		decision.status = STATUS_LOST;
	} else if (facts->is_late) {
		decision.outcome = ROUND_LATE;
		decision.status = STATUS_LATE;
	}
	/* Only this status stops the calling script. */
	if (facts->has_ctrl_c)
		decision.status = STATUS_CTRL_C;
	if (decision.record != ROUND_RECORD_NOTHING)
		decision.recorded_status = choose_recorded_status(facts);
	decision.restarts = (decision.status != 0 || facts->restarts_always) &&
	                    (!facts->is_stopped || facts->was_killed) && !facts->was_interrupted;
	return decision;
}
