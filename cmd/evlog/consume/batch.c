/*
 * batch: the default mode of consume, which starts the command once for each batch.  The command's
 * exit status decides what happens to the batch.
 */
#include <stdio.h>

#include "consume_impl.h"
#include "environ.h"
#include "evlog/store/remote.h"
#include "os/clock.h"
#include "tool/wrap/job_notice.h"
#include "util.h"

/* The socket holds only a few notices, and a sender waits at most a second for room. */
#define READ_NOTICES_NS (250 * CLOCK_NS_PER_MS)

static enum coproc_result wait_and_read_notices(struct coproc *child, struct job_listener *sagas,
                                                int64_t deadline_ns, struct err *e)
{
	for (;;) {
		const int64_t read_ns = clock_mono_ns() + READ_NOTICES_NS;
		const enum coproc_result r =
		    coproc_wait(child, read_ns < deadline_ns ? read_ns : deadline_ns, e);

		if (r != COPROC_TIMEOUT || read_ns >= deadline_ns)
			return r;
		job_listener_read(sagas);
	}
}

/*
 * Waits for the command to exit.  Returns CONSUME_CONTINUE with the exit status in
 * child->command.proc.code, or the consumer's exit status after a timeout, a second signal or an
 * error.
 */
static int wait_for_batch_command(struct consumer *c, struct coproc *child,
                                  struct job_listener *sagas)
{
	int64_t deadline = consume_deadline(c);
	enum coproc_result r;
	struct err e;

	do
		r = wait_and_read_notices(child, sagas, deadline, &e);
	while (r == COPROC_SIGNAL && !consume_read_signals(c));
	if (r == COPROC_FAILED)
		return report_error_status(&e);
	return r == COPROC_READY ? CONSUME_CONTINUE : consume_stop_command(c, child, r);
}

/* Runs the command once, with the batch on its stdin. */
static int run_batch_command(struct consumer *c, const struct feed_batch *b, struct environ *v,
                             struct coproc *child, struct job_listener *sagas)
{
	int status;
	struct coproc_spec spec = {.argv = c->command,
	                           .reach = COPROC_SESSION,
	                           .sig = &c->sig,
	                           .spare_watchdog = &c->spare_watchdog,
	                           .no_replies = true,
	                           .tee_stderr = true,
	                           .kill_after_ms = CONSUME_KILL_AFTER_MS,
	                           .watchdog_fd = cursor_lock_fd(c->cursor),
	                           .lease_fd = evlog_lease_fd(c->s)};
	struct err e;

	if (environ_make(v, c->s, b, &c->claim.id, &e) < 0)
		return report_error_status(&e);
	job_listener_open(sagas);
	environ_add(v, sagas->variable);
	spec.env = v->v;
	if (coproc_start(child, &spec, &e) < 0)
		return claim_start_error_status(c->s, &e);
	coproc_send(child, b->text.data, b->text.len);
	coproc_end_input(child);
	status = wait_for_batch_command(c, child, sagas);
	/* The end of a lease stops the command, whose own status would then be misleading. */
	return status == CONSUME_CONTINUE && claim_is_lost(c->s) ? CLAIM_LOST : status;
}

/*
 * A failed saga affects only its own event.  A script around sagarun can still decide otherwise, by
 * exiting with a different status.
 */
static void make_batch_reply(struct batch_reply *ret, int status, const struct job_listener *sagas)
{
	batch_reply_from_status(ret, status);
	if (ret->verdict != VERDICT_END || status != sagas->evidence.failed_status)
		return;
	ret->verdict = VERDICT_PARK;
	snprintf(ret->text, sizeof(ret->text), "saga exit %d", status);
}

static int deliver_batch_with_retries(struct consumer *c, const struct feed_batch *b,
                                      struct environ *v)
{
	bool again = true;
	int status = CONSUME_CONTINUE;

	while (again && status == CONSUME_CONTINUE) {
		struct job_listener sagas = {.fd = -1, .direct_variable = JOB_CONSUMER_VARIABLE};
		struct coproc child = {0};
		struct batch_reply a;

		again = false;
		status = consume_report_batch(c, b);
		if (status == CONSUME_CONTINUE)
			status = run_batch_command(c, b, v, &child, &sagas);
		job_listener_close(&sagas);
		if (status == CONSUME_CONTINUE) {
			make_batch_reply(&a, child.command.proc.code, &sagas);
			status = consume_handle_reply(c, b, &a, buf_span(&child.err), &again);
		}
		coproc_done(&child);
	}
	return status;
}

int consume_in_batch_mode(struct consumer *c)
{
	struct environ v = {.n = 0};
	struct feed_batch b = {0};
	int status = CONSUME_CONTINUE;
	struct err e;

	while (status == CONSUME_CONTINUE) {
		enum feed_result r = feed_next(c->feed, &b, clock_mono_ns() + CONSUME_SAVE_NS, &e);

		status = r == FEED_BATCH ? deliver_batch_with_retries(c, &b, &v)
		                         : consume_handle_no_batch(c, r, &e);
		status = consume_check_interruption(c, status);
	}
	proc_spare_watchdog_close(&c->spare_watchdog);
	feed_batch_done(&b);
	environ_done(&v);
	return status;
}
