/*
 * batch: the default mode of consume, which starts the command once for each batch.  The command's
 * exit status decides what happens to the batch.
 */
#include "consume_impl.h"
#include "environ.h"
#include "evlog/store/remote.h"
#include "os/clock.h"
#include "unread.h"
#include "util.h"

/*
 * Waits for the command to exit.  Returns CONSUME_CONTINUE with the exit status in
 * child->command.proc.code, or the consumer's exit status after a timeout, a second signal or an
 * error.
 */
static int wait_for_batch_command(struct consumer *c, struct coproc *child)
{
	int64_t deadline = consume_deadline(c);
	enum coproc_result r;
	struct err e;

	do
		r = coproc_wait(child, deadline, &e);
	while (r == COPROC_SIGNAL && !consume_read_signals(c));
	if (r == COPROC_FAILED)
		return report_error_status(&e);
	return r == COPROC_READY ? CONSUME_CONTINUE : consume_stop_command(c, child, r);
}

/* Runs the command once, with the batch on its stdin. */
static int run_batch_command(struct consumer *c, const struct feed_batch *b, struct environ *v,
                             struct coproc *child)
{
	int unread, status;
	struct coproc_spec spec = {.argv = c->command,
	                           .reach = COPROC_SESSION,
	                           .sig = &c->sig,
	                           .no_replies = true,
	                           .tee_stderr = true,
	                           .kill_after_ms = CONSUME_KILL_AFTER_MS,
	                           .watchdog_fd = cursor_lock_fd(c->cursor),
	                           .lease_fd = evlog_lease_fd(c->s)};
	struct err e;

	if (environ_make(v, c->s, b, &c->claim.id, &e) < 0)
		return report_error_status(&e);
	spec.env = v->v;
	if (coproc_start(child, &spec, &e) < 0) {
		if (claim_is_lost(c->s))
			return CLAIM_LOST;
		tool_warn("%s", e.msg);
		return proc_start_error_status(&e);
	}
	unread = unread_send_batch(child, buf_span(&b->text));
	status = wait_for_batch_command(c, child);
	unread_check_batch(unread, child, buf_span(&b->text), c->s, c->claim.id.name);
	/* The end of a lease stops the command, whose own status would then be misleading. */
	return status == CONSUME_CONTINUE && claim_is_lost(c->s) ? CLAIM_LOST : status;
}

static int deliver_batch_with_retries(struct consumer *c, const struct feed_batch *b,
                                      struct environ *v)
{
	bool again = true;
	int status = CONSUME_CONTINUE;

	while (again && status == CONSUME_CONTINUE) {
		struct coproc child = {0};
		struct batch_reply a;

		again = false;
		status = consume_report_batch(c, b);
		if (status == CONSUME_CONTINUE)
			status = run_batch_command(c, b, v, &child);
		if (status == CONSUME_CONTINUE) {
			batch_reply_from_status(&a, child.command.proc.code);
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
	feed_batch_done(&b);
	environ_done(&v);
	return status;
}
