/* The queue of a receiver, with outages, rejected messages and restarts. */
#include "vigil/notify/delivery_queue.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "seeded.h"

#define MESSAGES 40
#define SUBJECTS 6

struct queue_history {
	struct delivery_queue q;
	struct queued_message stored[MESSAGES];
	struct {
		uint64_t subjects;
		bool is_bad;
		unsigned copies, arrival;
	} by_id[MESSAGES + 1];
	uint64_t last_id;
	unsigned requests;
	unsigned down_until; /* The receiver is down until it has had this many requests. */
	enum queue_result outage;
	/* Each request takes one tick.  After a success, the rate limit lasts `interval` ticks. */
	uint64_t now, interval, limited_until;
	uint64_t pause; /* The number of ticks between two rounds. */
};

static enum queue_result receive_message(void *ctx, struct queued_message *m)
{
	struct queue_history *h = ctx;

	if (h->requests++ < h->down_until)
		return h->outage;
	if (++h->now < h->limited_until || h->by_id[m->id].is_bad)
		return QUEUE_REJECTED;
	h->limited_until = h->now + h->interval;
	h->by_id[m->id].copies++;
	h->by_id[m->id].arrival = h->requests;
	return QUEUE_ACCEPTED;
}

static void check_removal(void *ctx, const struct queued_message *m, enum queue_result last)
{
	const struct queue_history *h = ctx;

	assert_int_equal(last == QUEUE_REJECTED, h->by_id[m->id].is_bad);
}

static void add_message(struct queue_history *h, uint64_t *rand, bool is_bad)
{
	struct queued_message *m = &h->stored[h->q.count++];

	*m = (struct queued_message){.id = ++h->last_id};
	h->by_id[m->id].is_bad = is_bad;
	do {
		const uint64_t subject = seeded_below(rand, SUBJECTS);

		subject_set_add(&m->subjects, subject * 67);
		h->by_id[m->id].subjects |= UINT64_C(1) << subject;
	} while (seeded_below(rand, 4) == 0);
}

/* Keeps only the state that must survive a restart. */
static void restart_queue(struct queue_history *h)
{
	size_t count = 0;

	for (const struct queued_message *m = h->stored; m < h->stored + h->q.count; m++)
		if (!m->is_removed)
			h->stored[count++] =
			    (struct queued_message){.id = m->id,
			                            .subjects = m->subjects,
			                            .rejections = m->rejections,
			                            .rounds_left = m->rounds_left,
			                            .is_delivered = m->is_delivered};
	h->q = (struct delivery_queue){.messages = h->stored,
	                               .count = count,
	                               .probe_credit = h->q.probe_credit,
	                               .send = receive_message,
	                               .remove = check_removal,
	                               .ctx = h};
}

static void drain_and_check(struct queue_history *h, unsigned copies_max)
{
	for (unsigned i = 0; i < MESSAGES * MESSAGES && h->q.count > 0; i++) {
		(void)delivery_queue_run(&h->q);
		restart_queue(h);
		h->now += h->pause;
	}
	for (uint64_t id = 1; id <= h->last_id; id++) {
		if (h->by_id[id].is_bad)
			continue;
		assert_true(h->by_id[id].copies >= 1 && h->by_id[id].copies <= copies_max);
		for (uint64_t older = 1; older < id; older++)
			if ((h->by_id[older].subjects & h->by_id[id].subjects) != 0)
				assert_true(h->by_id[older].arrival < h->by_id[id].arrival);
	}
}

static void messages_arrive_once_and_in_order_despite_outages_and_restarts(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(1000); round > 0; round--) {
		const uint64_t bad_tenths = seeded_below(&rand, 10);
		struct queue_history h = {0};

		restart_queue(&h);
		while (h.last_id < MESSAGES) {
			if (seeded_below(&rand, 8) == 0) {
				h.outage = (enum queue_result)seeded_below(&rand, 3);
				h.down_until = h.outage == QUEUE_ACCEPTED ? 0 : UINT32_MAX;
			}
			if (seeded_below(&rand, 3) == 0)
				add_message(&h, &rand, seeded_below(&rand, 10) < bad_tenths);
			else if (seeded_below(&rand, 3) == 0)
				restart_queue(&h);
			else
				(void)delivery_queue_run(&h.q);
		}
		h.down_until = 0;
		drain_and_check(&h, 1);
	}
}

static void a_receiver_that_recovers_mid_delivery_gets_all_messages_newest_last(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned requests = 0; requests < 200; requests++) {
		struct queue_history h = {.outage = QUEUE_REJECTED, .down_until = requests};

		restart_queue(&h);
		while (h.last_id < 10)
			add_message(&h, &rand, seeded_below(&rand, 4) == 0);
		drain_and_check(&h, 2);
	}
}

static void a_rate_limit_after_an_outage_loses_nothing(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(1000); round > 0; round--) {
		const uint64_t bad_tenths = seeded_below(&rand, 3);
		struct queue_history h = {.outage = QUEUE_REJECTED, .down_until = UINT32_MAX};

		/* The limit may end within a round, or last for several rounds. */
		h.pause = seeded_below(&rand, 10);
		h.interval = 1 + seeded_below(&rand, 5 * (h.pause + 1));
		restart_queue(&h);
		for (unsigned i = 0; i < 25; i++) {
			if (i < 8)
				add_message(&h, &rand, seeded_below(&rand, 10) < bad_tenths);
			(void)delivery_queue_run(&h.q);
		}
		h.down_until = 0;
		drain_and_check(&h, UINT32_MAX);
		/* A bad message is discarded only after a later message has been accepted. */
		for (unsigned i = 0; i < 8 && h.q.count > 0; i++) {
			add_message(&h, &rand, false);
			drain_and_check(&h, UINT32_MAX);
		}
		assert_int_equal(h.q.count, 0);
	}
}

static void a_receiver_that_is_down_gets_few_requests(void **state)
{
	uint64_t rand = seeded();
	struct queue_history h = {.outage = QUEUE_UNAVAILABLE, .down_until = UINT32_MAX};

	(void)state;
	restart_queue(&h);
	while (h.last_id < MESSAGES)
		add_message(&h, &rand, false);
	assert_int_equal(delivery_queue_run(&h.q), QUEUE_UNAVAILABLE);
	assert_int_equal(h.requests, 1);
	h.outage = QUEUE_REJECTED;
	for (unsigned i = 0; i < 100; i++)
		assert_int_equal(delivery_queue_run(&h.q), QUEUE_REJECTED);
	assert_true(h.requests <= MESSAGES + 100 * (1 + QUEUE_PROBES));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(messages_arrive_once_and_in_order_despite_outages_and_restarts),
	    cmocka_unit_test(a_receiver_that_recovers_mid_delivery_gets_all_messages_newest_last),
	    cmocka_unit_test(a_rate_limit_after_an_outage_loses_nothing),
	    cmocka_unit_test(a_receiver_that_is_down_gets_few_requests),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
