/* Tests a worker's table of jobs, mainly against a model that searches an array. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "assert_range.h"
#include "fail_alloc.h"
#include "sagarun/job/job.h"
#include "sagarun/job/queue.h"
#include "seeded.h"

#define JOBS_MAX 600u /* This many jobs make the hash table grow twice. */
#define NOW      ((struct queue_time){0})
#define PARKED   ((struct queue_time){INT64_MAX, QUEUE_PAUSED})

struct model_job {
	char id[16];
	bool exists, is_foreign, is_taken;
	int priority;
	uint64_t seq, last_seq;
	struct queue_time when;
};

struct queue_model {
	struct job_queue queue;
	struct model_job jobs[JOBS_MAX];
	size_t size; /* Number of ids in use. */
	uint64_t rand, seq;
	int64_t now_ns;
};

static struct queue_job *add_job(struct job_queue *q, const char *id, uint64_t seq, int priority)
{
	struct err e;
	struct queue_job *job = queue_add(q, span_str(id), seq, priority, &e);

	assert_non_null(job);
	return job;
}

static bool is_waiting(const struct model_job *j)
{
	return j->exists && !j->is_foreign && !j->is_taken;
}

static struct queue_time draw_time(struct queue_model *m)
{
	const int64_t times[] = {0, INT64_MAX, m->now_ns,
	                         m->now_ns + (int64_t)seeded_below(&m->rand, 50)};
	const int64_t ns = times[seeded_below(&m->rand, 4)];

	return (struct queue_time){ns, (enum queue_reason)seeded_below(&m->rand, 3)};
}

static void submit_model_job(struct queue_model *m, struct model_job *j)
{
	static const int priorities[] = {-JOB_PRIORITY_MAX, -1, 0, 0, 1, JOB_PRIORITY_MAX};
	struct queue_job *job;

	j->exists = true;
	j->is_taken = false;
	j->is_foreign = seeded_below(&m->rand, 5) == 0;
	j->priority = priorities[seeded_below(&m->rand, 6)];
	j->seq = j->last_seq = ++m->seq;
	j->when = draw_time(m);
	job = add_job(&m->queue, j->id, j->seq, j->priority);
	if (!j->is_foreign)
		queue_schedule(&m->queue, job, j->when);
}

static void change_model_job(struct queue_model *m, struct model_job *j)
{
	struct queue_job *job = queue_find(&m->queue, span_str(j->id));
	const uint64_t choice = seeded_below(&m->rand, 8);
	const uint64_t seq = j->last_seq + seeded_below(&m->rand, 3) - 1;
	const struct queue_time when = draw_time(m);

	assert_int_equal(job != NULL, j->exists);
	if (job == NULL || choice == 0) {
		submit_model_job(m, j);
		return;
	}
	if (choice == 1) {
		queue_remove(&m->queue, job);
		j->exists = false;
	} else if (j->is_taken && choice < 6) {
		queue_put_back(&m->queue, job, seq, when);
		j->is_taken = false;
		j->when = seq < j->last_seq && when.reason != QUEUE_HELD ? NOW : when;
	} else {
		queue_note_record(&m->queue, job, seq, when);
		j->when = seq > j->last_seq ? when : j->when;
	}
	j->last_seq = seq > j->last_seq ? seq : j->last_seq;
}

static void take_model_job(struct queue_model *m)
{
	const struct queue_job *job = queue_take(&m->queue, m->now_ns);
	struct model_job *best = NULL;

	for (struct model_job *j = m->jobs; j < m->jobs + m->size; j++) {
		if (!is_waiting(j) || j->when.ns > m->now_ns)
			continue;
		j->when = NOW;
		if (best == NULL || j->priority > best->priority ||
		    (j->priority == best->priority && j->seq < best->seq))
			best = j;
	}
	assert_string_equal(job != NULL ? job->id : "", best != NULL ? best->id : "");
	if (best != NULL)
		best->is_taken = true;
}

static void recheck_model_jobs(struct queue_model *m)
{
	queue_recheck_held_jobs(&m->queue);
	for (struct model_job *j = m->jobs; j < m->jobs + m->size; j++)
		if (j->when.reason == QUEUE_HELD && j->when.ns != INT64_MAX)
			j->when = NOW;
}

static void compare_times(const struct queue_model *m)
{
	const int64_t until_ns = m->now_ns + 10;
	int64_t next_ns = INT64_MAX;
	bool has_paused = false;

	for (const struct model_job *j = m->jobs; j < m->jobs + m->size; j++) {
		if (!is_waiting(j) || j->when.ns == 0)
			continue;
		next_ns = j->when.ns < next_ns ? j->when.ns : next_ns;
		has_paused |= j->when.reason == QUEUE_PAUSED && j->when.ns <= until_ns;
	}
	assert_int_equal(queue_next_ns(&m->queue), next_ns);
	assert_int_equal(queue_has_paused_job(&m->queue, until_ns), has_paused);
}

/*
 * Checks that the queue lists the sequences of all jobs in order. That includes jobs which this
 * worker cannot run, because other workers start from its checkpoints.
 */
static void compare_sequences(const struct queue_model *m)
{
	uint64_t seqs[JOBS_MAX] = {0};
	size_t count = 0;

	assert_true(m->queue.count <= JOBS_MAX);
	queue_list_seqs(&m->queue, seqs);
	for (const struct model_job *j = m->jobs; j < m->jobs + m->size; j++) {
		size_t older = 0;

		if (!j->exists)
			continue;
		for (const struct model_job *k = m->jobs; k < m->jobs + m->size; k++)
			older += k->exists && k->seq < j->seq;
		assert_int_equal(seqs[older], j->seq);
		count++;
	}
	assert_int_equal(m->queue.count, count);
}

static void run_model(uint64_t seed, size_t size, unsigned operations)
{
	/* The sequences exceed 32 bits, and must still not affect the order of priorities. */
	struct queue_model m = {.size = size, .rand = seed, .seq = UINT64_C(1) << 40, .now_ns = 1};

	for (size_t i = 0; i < sizeof(m.queue.key); i++)
		m.queue.key[i] = (unsigned char)seeded_next(&m.rand);
	for (size_t i = 0; i < size; i++)
		snprintf(m.jobs[i].id, sizeof(m.jobs[i].id), "job-%u", (unsigned)i);
	for (; operations > 0; operations--) {
		const uint64_t choice = seeded_below(&m.rand, 20);

		m.now_ns += (int64_t)seeded_below(&m.rand, 2);
		if (choice == 0)
			recheck_model_jobs(&m);
		else if (choice < 6)
			take_model_job(&m);
		else
			change_model_job(&m, &m.jobs[seeded_below(&m.rand, size)]);
		compare_times(&m);
	}
	compare_sequences(&m);
	queue_done(&m.queue);
}

static void random_queue_operations_match_a_reference_model(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(200); round > 0; round--)
		run_model(seeded_next(&rand), 1 + round % 20, 300);
	run_model(seeded_next(&rand), JOBS_MAX, 4000);
}

static void a_job_that_gets_a_new_record_while_it_runs_is_scheduled_again(void **state)
{
	struct job_queue q = {0};
	struct queue_job *job = add_job(&q, "a", 1, 0);

	(void)state;
	queue_schedule(&q, job, NOW);
	assert_ptr_equal(queue_take(&q, 1), job);
	queue_note_record(&q, job, 5, NOW);
	assert_null(queue_take(&q, 1));
	queue_put_back(&q, job, 4, PARKED);
	assert_ptr_equal(queue_take(&q, 1), job);
	queue_put_back(&q, job, 5, PARKED);
	assert_null(queue_take(&q, INT64_MAX));
	queue_done(&q);
}

static void queue_take_later_returns_a_low_priority_job_only_after_all_others(void **state)
{
	static const char *const ids[] = {"a", "b", "c", "d", "low"};
	struct job_queue q = {0};

	(void)state;
	for (unsigned i = 0; i < 5; i++)
		queue_schedule(&q, add_job(&q, ids[i], i + 1, i < 4), NOW);
	assert_string_equal(queue_take_later(&q, 1, 1)->id, "b");
	assert_string_equal(queue_take_later(&q, 1, QUEUE_CHOICES - 1)->id, "d");
	assert_string_equal(queue_take_later(&q, 1, 0)->id, "a");
	assert_string_equal(queue_take_later(&q, 1, 3)->id, "c");
	assert_string_equal(queue_take_later(&q, 1, 3)->id, "low");
	assert_null(queue_take_later(&q, 1, 3));
	queue_done(&q);
}

static void a_failed_allocation_keeps_the_existing_jobs(void **state)
{
	struct job_queue q = {0};
	struct err e;
	char id[16];

	(void)state;
	for (unsigned i = 1; i <= JOBS_MAX; i++) {
		struct queue_job *job = NULL;

		snprintf(id, sizeof(id), "%u", i);
		for (uint64_t nth = 1; job == NULL; nth++) {
			assert_int_equal(q.count, i - 1);
			fail_alloc_at(nth);
			job = queue_add(&q, span_str(id), i, 0, &e);
			assert_int_equal(fail_alloc_end(), job == NULL);
			assert_true(job != NULL || e.code == ENOMEM);
		}
		fail_alloc_at(1);
		queue_schedule(&q, job, (struct queue_time){i, QUEUE_DELAYED});
		assert_false(fail_alloc_end());
	}
	fail_alloc_at(1);
	for (unsigned i = 1; i <= JOBS_MAX; i++)
		assert_int_equal(queue_take(&q, JOBS_MAX)->seq, i);
	assert_false(fail_alloc_end());
	queue_done(&q);
}

/*
 * Simulates a guard that admits one job per period.  If it is polled, its refusals do not say when
 * to retry.
 */
static void pass_backlog_through_gate(uint64_t *rand, bool is_polled)
{
	const unsigned count = 1 + (unsigned)seeded_below(rand, JOBS_MAX);
	const int64_t period_ns = (1 + (int64_t)seeded_below(rand, 2000)) * 1000000;
	int64_t now_ns = 1, free_ns = 1;
	unsigned admitted = 0, refusals = 0;
	struct job_queue q = {0};
	char id[16];

	for (unsigned i = 1; i <= count; i++) {
		snprintf(id, sizeof(id), "%u", i);
		queue_schedule(&q, add_job(&q, id, i, 0), NOW);
	}
	while (q.count > 0) {
		struct queue_job *job = queue_take(&q, now_ns);
		const struct queue_refusal r = {{SAGA_GUARD_LOCK, 1, !is_polled}, free_ns, 0};

		if (job == NULL) {
			assert_true(queue_expects_open_gate(&q, now_ns, 0));
			assert_uint_in_range(queue_next_ns(&q), now_ns + 1, INT64_MAX - 1);
			now_ns = queue_next_ns(&q);
		} else if (now_ns < free_ns) {
			assert_true(++refusals <= 7 * count);
			queue_put_back(&q, job, job->seq, PARKED);
			queue_join_gate(&q, job, &r, now_ns);
		} else {
			assert_int_equal(job->seq, ++admitted);
			free_ns = now_ns + period_ns;
			queue_remove(&q, job);
			queue_pass_gate(&q, 1, now_ns);
		}
	}
	assert_int_equal(queue_next_ns(&q), INT64_MAX);
	queue_done(&q);
}

static void throttled_jobs_run_in_order_and_are_refused_only_a_few_times(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (int i = 0; i < 40; i++)
		pass_backlog_through_gate(&rand, i % 2 == 0);
}

static void jobs_of_a_paused_group_are_not_taken_until_it_is_unpaused(void **state)
{
	struct job_queue q = {0};
	struct queue_job *ready = add_job(&q, "ready", 5, 0), *later = add_job(&q, "later", 6, 0);
	struct queue_job *other = add_job(&q, "other", 7, 0);

	(void)state;
	ready->group = later->group = 1;
	later->order = 2;
	queue_schedule(&q, ready, NOW);
	queue_schedule(&q, later, (struct queue_time){10, QUEUE_DELAYED});
	queue_schedule(&q, other, NOW);
	queue_pause_group(&q, 1, true);
	assert_ptr_equal(queue_take(&q, 20), other);
	assert_null(queue_take(&q, 20));
	queue_pause_group(&q, 1, false);
	assert_ptr_equal(queue_take(&q, 20), later);
	assert_ptr_equal(queue_take(&q, 20), ready);
	queue_done(&q);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(jobs_of_a_paused_group_are_not_taken_until_it_is_unpaused),
	    cmocka_unit_test(random_queue_operations_match_a_reference_model),
	    cmocka_unit_test(a_job_that_gets_a_new_record_while_it_runs_is_scheduled_again),
	    cmocka_unit_test(queue_take_later_returns_a_low_priority_job_only_after_all_others),
	    cmocka_unit_test(throttled_jobs_run_in_order_and_are_refused_only_a_few_times),
	    cmocka_unit_test(a_failed_allocation_keeps_the_existing_jobs),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
