/*
 * breaker: compares the implementation with a simple model on random calls.  The model follows the
 * man page and keeps a list of all calls.  Also tests concurrent use of the state file.
 */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "assert_range.h"
#include "base/url/percent.h"
#include "guard/breaker_file.h"
#include "seeded.h"
#include "tmp_dir.h"

#define S          INT64_C(1000000000)
#define CALLS_MAX  2000
#define PROCESSES  8
#define FLIGHT_MAX 8

static const unsigned char boot_id[BREAKER_BOOT_ID] = {1};

/* ---- The model. */

struct breaker_model {
	const struct breaker_rules *rules;
	bool is_open, is_tripped;
	int64_t until_ns, closed_ns;
	unsigned opened;        /* consecutive openings */
	uint64_t ended, failed; /* total calls */
	unsigned period;        /* state changes so far */
	unsigned count;         /* calls since the last state change */
	struct {
		int64_t at_ns;
		bool has_failed;
	} calls[CALLS_MAX];
};

static bool model_opens(const struct breaker_model *m, int64_t now_ns)
{
	const struct breaker_rules *r = m->rules;
	unsigned in_a_row = 0;
	unsigned counted = 0;
	unsigned failed = 0;
	bool is_row = true;

	for (unsigned i = m->count; i > 0; i--) {
		is_row = is_row && m->calls[i - 1].has_failed;
		in_a_row += is_row;
		if (m->count - i < r->calls_max && now_ns - m->calls[i - 1].at_ns <= r->window_ns) {
			counted++;
			failed += m->calls[i - 1].has_failed;
		}
	}
	if (r->in_a_row > 0 && in_a_row >= r->in_a_row)
		return true;
	return r->rate > 0 && counted >= r->calls_min &&
	       (double)failed / counted >= (double)r->rate / PERCENT_WHOLE;
}

/*
 * Returns how long the breaker stays open.  The time doubles with each opening, and is reset once
 * the breaker has been closed for longer than open_max_ns.
 */
static int64_t model_open_ns(struct breaker_model *m, bool was_closed, int64_t now_ns)
{
	int64_t open_ns = m->rules->open_ns;

	if (was_closed && (m->closed_ns == 0 || now_ns - m->closed_ns > m->rules->open_max_ns))
		m->opened = 0;
	for (unsigned i = m->opened++; i > 0 && open_ns < m->rules->open_max_ns; i--)
		open_ns *= 2;
	return open_ns < m->rules->open_max_ns ? open_ns : m->rules->open_max_ns;
}

static void model_change(struct breaker_model *m, bool is_open, bool is_tripped)
{
	m->is_open = is_open;
	m->is_tripped = is_tripped;
	m->period++;
	m->count = 0;
}

static enum breaker_decision model_ask(const struct breaker_model *m, int64_t now_ns)
{
	if (m->is_tripped || (m->is_open && now_ns < m->until_ns))
		return BREAKER_REFUSED;
	return m->is_open ? BREAKER_PROBE : BREAKER_RUN;
}

static void model_record(struct breaker_model *m, unsigned period, bool has_failed, int64_t now_ns)
{
	m->ended++;
	m->failed += has_failed;
	if (period != m->period || m->is_tripped)
		return;
	if (m->is_open) {
		if (!has_failed)
			m->closed_ns = now_ns;
		model_change(m, has_failed, false);
		return;
	}
	m->calls[m->count].at_ns = now_ns;
	m->calls[m->count++].has_failed = has_failed;
	if (has_failed && model_opens(m, now_ns))
		model_change(m, true, false);
}

/* ---- Comparing the implementation with the model. */

struct flight { /* a call in progress */
	bool is_used;
	struct breaker_ticket ticket;
	unsigned period;
};

static struct breaker_rules random_rules(uint64_t *rand)
{
	static const uint32_t rates[] = {0, PERCENT_WHOLE / 4, PERCENT_WHOLE / 2, PERCENT_WHOLE};
	struct breaker_rules r = {.in_a_row = (uint32_t)seeded_below(rand, 6),
	                          .rate = rates[seeded_below(rand, 4)],
	                          .calls_max = 1 + (uint32_t)seeded_below(rand, 30),
	                          .window_ns = (1 + (int64_t)seeded_below(rand, 60)) * S,
	                          .open_ns = (1 + (int64_t)seeded_below(rand, 10)) * S};

	r.calls_min = 1 + (uint32_t)seeded_below(rand, r.calls_max);
	r.open_max_ns = r.open_ns * (1 + (int64_t)seeded_below(rand, 20));
	return r;
}

static void finish_flight(struct breaker *b, struct breaker_model *m, struct flight *f,
                          const struct breaker_time *at, bool has_failed)
{
	unsigned period = m->period;
	bool was_closed = !m->is_open;
	enum breaker_change change = breaker_record(b, m->rules, &f->ticket, has_failed, at);

	model_record(m, f->period, has_failed, at->boot_ns);
	assert_int_equal(change != BREAKER_SAME, m->period != period);
	assert_int_equal(change == BREAKER_HAS_CLOSED, m->period != period && !m->is_open);
	assert_int_equal(b->calls, m->ended);
	assert_int_equal(b->failures, m->failed);
	if (change == BREAKER_OPENED) {
		int64_t most_ns = model_open_ns(m, was_closed, at->boot_ns);

		assert_uint_in_range(b->until_ns - at->boot_ns, most_ns / 2, most_ns);
		m->until_ns = b->until_ns;
	}
	f->is_used = false;
}

static void run_trace(uint64_t *rand)
{
	const struct breaker_rules rules = random_rules(rand);
	struct flight flights[FLIGHT_MAX] = {0};
	struct breaker_time at = {.boot_ns = S};
	struct breaker_model m = {.rules = &rules};
	struct breaker b;

	breaker_init(&b, boot_id);
	for (unsigned step = 0; step < CALLS_MAX; step++) {
		struct flight *f = &flights[seeded_below(rand, FLIGHT_MAX)];
		uint64_t what = seeded_below(rand, 1000);
		enum breaker_decision answer;
		int64_t wait_ns;

		at.boot_ns += (int64_t)seeded_below(rand, 2 * S);
		at.random = seeded_next(rand);
		if (what == 0) {
			breaker_trip(&b, &at);
			model_change(&m, false, true);
		} else if (what < 5) {
			breaker_reset(&b, &at);
			model_change(&m, false, false);
			m.opened = 0;
			m.closed_ns = 0;
		} else if (f->is_used) {
			finish_flight(&b, &m, f, &at, seeded_below(rand, 3) > 0);
		} else {
			answer = breaker_decide(&b, at.boot_ns, &f->ticket, &wait_ns);
			assert_int_equal(answer, model_ask(&m, at.boot_ns));
			f->is_used = answer != BREAKER_REFUSED;
			f->period = m.period;
		}
	}
}

static void random_calls_give_the_same_breaker_decisions_as_a_reference_model(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = seeded_rounds(300); i > 0; i--)
		run_trace(&rand);
}

/* ---- Other behavior that the man page documents. */

static const struct breaker_rules rules = {
    .in_a_row = 1, .calls_min = 1, .calls_max = 1, .open_ns = S, .open_max_ns = 8 * S};

static void lost_probes_do_not_keep_the_breaker_open(void **state)
{
	struct breaker_ticket ticket;
	struct breaker_time at = {.boot_ns = S};
	struct breaker b;
	int64_t wait_ns;

	(void)state;
	breaker_init(&b, boot_id);
	assert_int_equal(breaker_decide(&b, at.boot_ns, &ticket, &wait_ns), BREAKER_RUN);
	assert_int_equal(breaker_record(&b, &rules, &ticket, true, &at), BREAKER_OPENED);
	/* For six days, no probe reports a result. */
	for (at.boot_ns += S; at.boot_ns < 518400 * S; at.boot_ns += 600 * S)
		assert_int_equal(breaker_decide(&b, at.boot_ns, &ticket, &wait_ns), BREAKER_PROBE);
	assert_int_equal(breaker_record(&b, &rules, &ticket, false, &at), BREAKER_HAS_CLOSED);
}

static void open_time_doubles_and_resets_after_a_long_closed_period(void **state)
{
	struct breaker_time at = {.boot_ns = S, .random = 0}; /* the jitter halves the open time */
	struct breaker_ticket ticket;
	struct breaker b;
	int64_t wait_ns;

	(void)state;
	breaker_init(&b, boot_id);
	for (int64_t open_ns = S; open_ns <= 16 * S; open_ns *= 2) {
		int64_t want_ns = open_ns < 8 * S ? open_ns : 8 * S;

		(void)breaker_decide(&b, at.boot_ns, &ticket, &wait_ns);
		(void)breaker_record(&b, &rules, &ticket, true, &at);
		assert_int_equal(b.until_ns - at.boot_ns, want_ns / 2);
		at.boot_ns = b.until_ns;
	}
	(void)breaker_decide(&b, at.boot_ns, &ticket, &wait_ns);
	(void)breaker_record(&b, &rules, &ticket, false, &at);
	at.boot_ns += 9 * S;
	(void)breaker_decide(&b, at.boot_ns, &ticket, &wait_ns);
	(void)breaker_record(&b, &rules, &ticket, true, &at);
	assert_int_equal(b.until_ns - at.boot_ns, S / 2);
}

static void reboot_makes_an_open_breaker_half_open(void **state)
{
	static const unsigned char other[BREAKER_BOOT_ID] = {2};
	struct breaker_time at = {.boot_ns = 1000 * S};
	struct breaker_ticket ticket;
	struct breaker b;
	int64_t wait_ns;
	struct err e;

	(void)state;
	breaker_init(&b, boot_id);
	(void)breaker_decide(&b, at.boot_ns, &ticket, &wait_ns);
	(void)breaker_record(&b, &rules, &ticket, true, &at);
	breaker_update_crc(&b);
	assert_int_equal(breaker_validate(&b, other, &e), 0);
	assert_int_equal(breaker_decide(&b, S, &ticket, &wait_ns), BREAKER_PROBE);
}

static void flipped_bit_in_the_breaker_state_is_detected(void **state)
{
	uint64_t rand = seeded();
	struct breaker b;
	struct err e;

	(void)state;
	for (unsigned i = seeded_rounds(2000); i > 0; i--) {
		breaker_init(&b, boot_id);
		breaker_update_crc(&b);
		assert_int_equal(breaker_validate(&b, boot_id, &e), 0);
		((unsigned char *)&b)[seeded_below(&rand, sizeof(b))] ^=
		    (unsigned char)(1u << seeded_below(&rand, 8));
		assert_int_equal(breaker_validate(&b, boot_id, &e), -1);
		assert_true(e.code == EBADMSG || e.code == EPROTO);
	}
}

static void share_is_parsed_as_a_fraction_or_a_percentage(void **state)
{
	static const struct {
		const char *text;
		uint32_t share;
	} good[] = {{"0", 0},          {"1", PERCENT_WHOLE}, {"100%", PERCENT_WHOLE},
	            {"20%", 200000},   {"0.2", 200000},      {".5", 500000},
	            {"12.5%", 125000}, {"0.0000019", 1},     {"1.0", PERCENT_WHOLE}};
	static const char *const bad[] = {"",     "%",    ".",    "-1",
	                                  "101%", "1.1",  "2",    "50 %",
	                                  "5%%",  "1e-1", "0.5x", "99999999999999999999"};
	uint32_t share = 7;
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		assert_int_equal(percent_parse(good[i].text, &share, &e), 0);
		assert_int_equal(share, good[i].share);
	}
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_int_equal(percent_parse(bad[i], &share, &e), -1);
}

/* ---- The state file. */

static void record_many(const char *dir, unsigned count)
{
	const struct breaker_rules never = {.open_ns = S, .open_max_ns = S};
	int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	for (unsigned i = 0; i < count; i++) {
		struct breaker_time at = {.boot_ns = i};
		struct breaker_ticket ticket;
		struct breaker_file f;
		int64_t wait_ns;
		struct err e;

		if (breaker_open(&f, fd, "all", true, &e) < 0 || breaker_lock(&f, &e) < 0)
			_exit(1);
		(void)breaker_decide(&f.b, at.boot_ns, &ticket, &wait_ns);
		(void)breaker_record(&f.b, &never, &ticket, i % 2 == 0, &at);
		if (f.was_damaged || breaker_unlock(&f, true, &e) < 0)
			_exit(1);
		breaker_close(&f);
	}
	_exit(0);
}

static void concurrent_processes_lose_no_result(void **state)
{
	const unsigned each = seeded_soaks() ? 12500 : seeded_rounds(500);
	char *dir = tmp_dir_new();
	struct breaker_file f;
	struct err e;
	int status;
	int fd;

	(void)state;
	for (unsigned i = 0; i < PROCESSES; i++)
		if (fork() == 0)
			record_many(dir, each);
	for (unsigned i = 0; i < PROCESSES; i++) {
		assert_true(wait(&status) > 0);
		assert_int_equal(status, 0);
	}
	fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	assert_int_equal(breaker_open(&f, fd, "all", false, &e), 0);
	assert_int_equal(breaker_lock(&f, &e), 0);
	assert_int_equal(f.b.calls, PROCESSES * each);
	assert_int_equal(f.b.failures, PROCESSES * ((each + 1) / 2));
	breaker_close(&f);
	close(fd);
	tmp_dir_free(dir);
}

/* The service is healthy, but one probe hangs: its process stays alive and never reports. */
static void hung_probe_does_not_block_later_probes(void **state)
{
	char *dir = tmp_dir_new();
	int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct breaker_file probes[3];
	struct err e;

	(void)state;
	for (unsigned i = 0; i < 3; i++) {
		struct breaker_file *f = &probes[i];

		assert_int_equal(breaker_open(f, fd, "api", true, &e), 0);
		assert_int_equal(breaker_lock(f, &e), 0);
		assert_int_equal(breaker_claim_probe(f, &e), i != 1);
		if (i == 1) /* That claim came too early, so simulate that a minute has passed. */
			f->b.probed_ns = f->b.probed_ns > BREAKER_PROBE_TIMEOUT_NS
			                     ? f->b.probed_ns - BREAKER_PROBE_TIMEOUT_NS
			                     : 1;
		assert_int_equal(breaker_unlock(f, true, &e), 0);
	}
	for (unsigned i = 0; i < 3; i++)
		breaker_close(&probes[i]);
	close(fd);
	tmp_dir_free(dir);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(random_calls_give_the_same_breaker_decisions_as_a_reference_model),
	    cmocka_unit_test(lost_probes_do_not_keep_the_breaker_open),
	    cmocka_unit_test(hung_probe_does_not_block_later_probes),
	    cmocka_unit_test(open_time_doubles_and_resets_after_a_long_closed_period),
	    cmocka_unit_test(reboot_makes_an_open_breaker_half_open),
	    cmocka_unit_test(flipped_bit_in_the_breaker_state_is_detected),
	    cmocka_unit_test(share_is_parsed_as_a_fraction_or_a_percentage),
	    cmocka_unit_test(concurrent_processes_lose_no_result),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
