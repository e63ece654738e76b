/* job_notice and job_verdict: the datagrams, the verdict, and the socket between two processes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/prng.h"
#include "tool/wrap/job_notice.h"

#define SECRET span_str("0123456789abcdef0123456789abcdef")

static struct job_notice skipped(enum skip_reason reason, uint32_t status)
{
	return (struct job_notice){JOB_SKIPPED, status, span_str(skip_reason_name(reason)),
	                           span_str("detail")};
}

/* Returns the verdict for an exit status and a sequence of notices, with one letter per notice. */
static struct job_verdict judge_script(const char *script, int status)
{
	static const char letters[] = "wfabdestpx";
	const struct job_notice notices[] = {
	    {.kind = JOB_WORKED},
	    {.kind = JOB_FAILED, .number = 3},
	    {.kind = JOB_ADMITTED},
	    skipped(SKIP_BREAKER_OPEN, 75),
	    skipped(SKIP_SLOT_DONE, 0),
	    skipped(SKIP_LOCKED_ELSEWHERE, 9),
	    skipped(SKIP_TEMPFAIL, 0),
	    {.kind = JOB_SKIPPED, .number = 75, .label = span_str("tempfail")},
	    skipped(SKIP_TEMPFAIL, 75),
	    skipped(SKIP_SLOT_FAILED, 3)};
	struct job_evidence ev = {0};

	for (; *script != '\0'; script++)
		job_evidence_add(&ev, &notices[strchr(letters, *script) - letters]);
	return job_verdict_of(&ev, status);
}

static const struct {
	const char *script;
	int status;
	enum job_notice_kind kind;
	enum skip_reason reason;
} cases[] = {
    {"", 0, JOB_WORKED, SKIP_NONE},
    {"", 1, JOB_FAILED, SKIP_NONE},
    {"", 75, JOB_SKIPPED, SKIP_TEMPFAIL},
    {"f", 0, JOB_WORKED, SKIP_NONE},
    {"t", 0, JOB_WORKED, SKIP_NONE},
    {"d", 0, JOB_SKIPPED, SKIP_SLOT_DONE},
    {"s", 0, JOB_SKIPPED, SKIP_TEMPFAIL},
    {"p", 0, JOB_SKIPPED, SKIP_TEMPFAIL},
    {"wx", 3, JOB_SKIPPED, SKIP_SLOT_FAILED},
    {"wx", 4, JOB_FAILED, SKIP_NONE},
    {"wfx", 3, JOB_FAILED, SKIP_NONE},
    {"d", 1, JOB_FAILED, SKIP_NONE},
    {"b", 0, JOB_SKIPPED, SKIP_BREAKER_OPEN},
    {"b", 75, JOB_SKIPPED, SKIP_BREAKER_OPEN},
    {"e", 9, JOB_SKIPPED, SKIP_LOCKED_ELSEWHERE},
    {"e", 137, JOB_FAILED, SKIP_NONE},
    {"bw", 0, JOB_WORKED, SKIP_NONE},
    {"wd", 0, JOB_WORKED, SKIP_NONE},
    {"we", 9, JOB_FAILED, SKIP_NONE},
    {"wb", 75, JOB_SKIPPED, SKIP_BREAKER_OPEN},
    {"fb", 75, JOB_FAILED, SKIP_BREAKER_OPEN},
    {"fd", 0, JOB_FAILED, SKIP_SLOT_DONE},
    {"fbw", 0, JOB_WORKED, SKIP_NONE},
    {"bd", 0, JOB_SKIPPED, SKIP_BREAKER_OPEN},
    {"db", 0, JOB_SKIPPED, SKIP_BREAKER_OPEN},
    {"dt", 75, JOB_SKIPPED, SKIP_TEMPFAIL},
    {"tb", 75, JOB_SKIPPED, SKIP_BREAKER_OPEN},
    {"ea", 0, JOB_WORKED, SKIP_NONE},
    {"ab", 0, JOB_SKIPPED, SKIP_BREAKER_OPEN},
};

#define CASES (sizeof(cases) / sizeof(cases[0]))

static void wrapper_notices_and_exit_status_determine_the_reported_job_outcome(void **state)
{
	(void)state;
	for (size_t i = 0; i < CASES; i++) {
		const struct job_verdict v = judge_script(cases[i].script, cases[i].status);

		if (v.kind != cases[i].kind || v.reason != cases[i].reason)
			fail_msg("'%s' with status %d: kind %d, reason %d", cases[i].script,
			         cases[i].status, v.kind, v.reason);
	}
	assert_string_equal(judge_script("fb", 75).detail,
	                    "a command exited with status 3; then detail");
}

static void a_job_outcome_is_unchanged_when_an_outer_wrapper_forwards_it(void **state)
{
	(void)state;
	for (size_t i = 0; i < CASES; i++) {
		const struct job_verdict inner = judge_script(cases[i].script, cases[i].status);
		const struct job_notice n = job_verdict_notice(&inner);
		struct job_evidence ev = {0};
		struct job_verdict outer;

		job_evidence_add(&ev, &n);
		outer = job_verdict_of(&ev, inner.status);
		assert_int_equal(outer.kind, inner.kind);
		assert_int_equal(outer.reason, inner.reason);
		assert_string_equal(outer.detail, inner.detail);
	}
}

static void check_damaged(const char *datagram, size_t len, uint64_t *seed)
{
	const size_t cut = 1 + (size_t)prng_below(seed, len);
	const size_t at = (size_t)prng_below(seed, cut < 64 ? cut : 64);
	char *copy = malloc(cut); /* of the exact size, for the sanitizer */
	struct job_evidence ev = {0};
	struct job_notice n;

	assert_non_null(copy);
	memcpy(copy, datagram, cut);
	copy[at] ^= (char)(1 + prng_below(seed, 255));
	if (job_notice_parse((struct span){copy, cut}, SECRET, &n)) {
		assert_true(at > SECRET.len);
		assert_ptr_equal(n.text.p + n.text.len, copy + cut);
		job_evidence_add(&ev, &n);
		assert_true(strlen(job_verdict_of(&ev, 0).detail) <= JOB_DETAIL_MAX);
	}
	free(copy);
}

static void random_notices_round_trip_and_corrupt_notices_cause_no_crash(void **state)
{
	uint64_t seed = 29;
	char bytes[2000], datagram[JOB_NOTICE_MAX];

	(void)state;
	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (char)(prng_below(&seed, 4) == 0 ? ' ' : prng_below(&seed, 256));
	for (int round = 0; round < 20000; round++) {
		struct job_notice sent, got;
		size_t len;

		sent.kind = (enum job_notice_kind)prng_below(&seed, JOB_NOTICE_KINDS);
		sent.number = (uint32_t)prng_next(&seed);
		sent.label = (struct span){bytes + round % 500, (size_t)prng_below(&seed, 300)};
		sent.text = (struct span){bytes + round % 700, (size_t)prng_below(&seed, 1200)};
		len = job_notice_format(datagram, SECRET, &sent);
		assert_true(job_notice_parse((struct span){datagram, len}, SECRET, &got));
		assert_int_equal(got.kind, sent.kind);
		assert_int_equal(got.number, sent.number);
		assert_true(span_is(got.label, (struct span){sent.label.p, got.label.len}));
		assert_true(span_is(got.text, (struct span){sent.text.p, got.text.len}));
		assert_true(sent.label.len > JOB_NOTICE_LABEL_MAX ||
		            got.label.len == sent.label.len);
		assert_true(sent.text.len > 600 || got.text.len == sent.text.len);
		check_damaged(datagram, len, &seed);
	}
}

static unsigned problem_notices;

static void count_problem(struct job_listener *l, const struct job_notice *n)
{
	(void)l;
	assert_int_equal(n->number, problem_notices++);
}

static void enter_listener(const struct job_listener *l)
{
	assert_int_equal(setenv(JOB_NOTICE_VARIABLE, strchr(l->variable, '=') + 1, 1), 0);
}

static void skip_notices_go_to_the_innermost_wrapper_and_problem_notices_to_vigil(void **state)
{
	struct job_listener vigil = {.on_problem = count_problem}, guard = {0};

	(void)state;
	unsetenv(JOB_NOTICE_VARIABLE);
	assert_false(job_notice_has_listener());
	job_listener_open(&vigil);
	enter_listener(&vigil);
	job_listener_open(&guard);
	enter_listener(&guard);
	assert_true(job_notice_has_listener() && job_notice_wants_problems());
	job_notice_skipped(SKIP_REFUSED, 75, "full");
	job_notice_problem("a/b", "", span_str(""), "text", false);
	job_notice_problems_done();
	job_listener_close(&guard);
	job_listener_close(&vigil);
	assert_string_equal(guard.evidence.detail, "full");
	assert_int_equal(vigil.evidence.reason, SKIP_NONE);
	assert_int_equal(problem_notices, 2);
	assert_false(job_notice_has_listener() || job_notice_wants_problems());
}

static void a_listener_that_never_reads_does_not_stop_the_sender(void **state)
{
	struct job_listener l = {0};

	(void)state;
	job_listener_open(&l);
	enter_listener(&l);
	for (int i = 0; i < 100000; i++)
		job_notice_skipped(SKIP_REFUSED, 75, "full");
	job_listener_close(&l);
	assert_int_equal(l.evidence.reason, SKIP_REFUSED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(wrapper_notices_and_exit_status_determine_the_reported_job_outcome),
	    cmocka_unit_test(a_job_outcome_is_unchanged_when_an_outer_wrapper_forwards_it),
	    cmocka_unit_test(random_notices_round_trip_and_corrupt_notices_cause_no_crash),
	    cmocka_unit_test(skip_notices_go_to_the_innermost_wrapper_and_problem_notices_to_vigil),
	    cmocka_unit_test(a_listener_that_never_reads_does_not_stop_the_sender),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
