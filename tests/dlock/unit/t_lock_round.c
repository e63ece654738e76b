/* round: the exit status, the record of --once and the restart after a command has run. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/count.h"
#include "dlock/round.h"

static const struct {
	const char *name;
	struct round_facts facts;
	struct round_decision expected;
} cases[] = {
    {"success", {.code = 0}, {.record = ROUND_RECORD_RESULT, .may_wait = true}},
    {"failure",
     {.code = 3},
     {.status = 3,
      .record = ROUND_RECORD_RESULT,
      .recorded_status = 3,
      .may_wait = true,
      .restarts = true}},
    {"TERM ends the command",
     {.code = 143, .signal = 15, .stop_request = 15, .is_stopped = true},
     {.status = 143}},
    {"the command exits with status 0 after TERM",
     {.stop_request = 15, .is_stopped = true},
     {.status = 0}},
    {"the OOM killer ends the command",
     {.code = 137, .signal = 9, .is_stopped = true, .was_killed = true},
     {.status = 137, .restarts = true}},
    {"--max-hold ends the command",
     {.code = 143, .signal = 15, .is_late = true},
     {.outcome = ROUND_LATE,
      .status = 124,
      .record = ROUND_RECORD_FAILURE,
      .recorded_status = 124,
      .may_wait = true,
      .restarts = true}},
    {"--max-hold ends the background work",
     {.is_late = true},
     {.outcome = ROUND_LATE,
      .status = 124,
      .record = ROUND_RECORD_FAILURE,
      .recorded_status = 124,
      .may_wait = true,
      .restarts = true}},
    {"the lock is lost",
     {.is_lost = true},
     {.outcome = ROUND_LOST, .status = 70, .restarts = true}},
    {"the lock is lost after --max-hold",
     {.code = 143, .is_lost = true, .is_late = true},
     {.outcome = ROUND_LOST, .status = 70, .restarts = true}},
    {"the lock is lost during a shutdown",
     {.stop_request = 15, .is_lost = true, .is_stopped = true},
     {.outcome = ROUND_LOST, .status = 70}},
    {"an early success stays", {.has_early_success = true}, {.may_wait = true}},
    {"--max-hold stops a daemon after an early success",
     {.is_late = true, .has_early_success = true},
     {.outcome = ROUND_LATE,
      .status = 124,
      .record = ROUND_RECORD_FAILURE,
      .recorded_status = 124,
      .may_wait = true,
      .restarts = true}},
    {"TERM stops a daemon after an early success",
     {.stop_request = 15, .is_stopped = true, .has_early_success = true},
     {.record = ROUND_RECORD_FAILURE, .recorded_status = 143}},
    {"Ctrl-C arrives after a success",
     {.was_interrupted = true, .has_ctrl_c = true},
     {.status = 130, .record = ROUND_RECORD_RESULT, .may_wait = true}},
    {"TERM arrives after a failure",
     {.code = 3, .was_interrupted = true},
     {.status = 3, .record = ROUND_RECORD_RESULT, .recorded_status = 3, .may_wait = true}},
};

static bool is_same_decision(const struct round_decision *a, const struct round_decision *b)
{
	return a->outcome == b->outcome && a->status == b->status && a->record == b->record &&
	       a->recorded_status == b->recorded_status && a->may_wait == b->may_wait &&
	       a->restarts == b->restarts;
}

static void each_end_of_a_command_has_its_decision(void **state)
{
	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		const struct round_decision got = round_decide(&cases[i].facts);

		if (!is_same_decision(&got, &cases[i].expected))
			fail_msg("%s: outcome %s, status %d, record %d with status %d, may wait "
			         "%d, restarts %d",
			         cases[i].name, round_outcome_name(got.outcome), got.status,
			         (int)got.record, got.recorded_status, got.may_wait, got.restarts);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(each_end_of_a_command_has_its_decision),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
