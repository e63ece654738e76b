/*
 * direct: reports a run straight to a server, from a job whose host and disk do not last.
 *
 * Each request has the text that the run's file would have.  A child process sends it, so that
 * neither a slow server nor an error in the settings can keep the command from running.
 */
#include "client/direct.h"

#include <signal.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/rand.h"
#include "os/wait.h"
#include "vigil.h"

#define BEGIN_TIMEOUT_NS (5 * CLOCK_NS_PER_SEC)
#define REPEAT_MS        20000
#define END_TIMEOUT_NS   (10 * CLOCK_NS_PER_SEC)

struct run_request {
	const struct direct_run *run;
	struct buf body;
	bool is_end;
};

/* The end repeats the beginning, so only its failure is reported. */
static int send_run_request(void *arg)
{
	const struct run_request *q = arg;
	struct err e;

	if (!detached_drop_stream(STDIN_FILENO) || !detached_drop_stream(STDOUT_FILENO) ||
	    (!q->is_end && !detached_drop_stream(STDERR_FILENO)))
		return TOOL_OSERR;
	if (buf_ok(&q->body, &e) == 0 &&
	    post_run_to_server(q->run->store, q->run->id, buf_span(&q->body),
	                       q->is_end ? END_TIMEOUT_NS : BEGIN_TIMEOUT_NS, &e) == 0)
		return TOOL_OK;
	tool_warn("the run is not recorded: %s", e.msg);
	return TOOL_UNAVAILABLE;
}

/* The server records the run as killed when these repetitions stop. */
static int repeat_run_beginning(void *arg)
{
	while (send_run_request(arg) != TOOL_OSERR)
		wait_pause(wait_deadline_ms(REPEAT_MS));
	return TOOL_OSERR;
}

static void start_run_request(struct direct_run *d, struct run_request *q)
{
	const struct detached_spec spec = {.run =
	                                       q->is_end ? send_run_request : repeat_run_beginning,
	                                   .arg = q,
	                                   .name = "shoal-report",
	                                   .ends_with_us = !q->is_end};
	struct err e;

	if (((d->id[0] == '\0' && rand_uuid7(d->id, clock_wall_ns(), &e) < 0) ||
	     detached_fork(&d->sender, &spec, &e) < 0) &&
	    q->is_end)
		tool_warn("the run is not recorded: %s", e.msg);
	buf_done(&q->body);
}

void direct_run_begin(struct direct_run *d, const struct run_record *r)
{
	struct run_request q = {.run = d};

	record_put_begin(&q.body, r);
	start_run_request(d, &q);
}

bool direct_run_end(struct direct_run *d, const struct run_record *r, struct span output)
{
	struct run_request q = {.run = d, .is_end = true};

	/* The server ignores a beginning that arrives after its end. */
	if (d->sender.pid != 0) {
		detached_signal(&d->sender, SIGKILL);
		(void)detached_wait(&d->sender);
	}
	record_put_begin(&q.body, r);
	record_put_end(&q.body, r, output);
	start_run_request(d, &q);
	return d->sender.pid != 0 && detached_wait(&d->sender) == TOOL_OK;
}
