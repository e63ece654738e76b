/*
 * writeback: stores the result of the command while its output is being printed.
 *
 * Servers may be slow, and neither the output nor the exit status should wait for them.  A separate
 * process therefore writes the result, and continues even after we have exited.  We wait for it
 * as long as a healthy server needs, so that the next call normally finds the result.
 */
#include <errno.h>
#include <unistd.h>

#include "cached.h"
#include "os/clock.h"
#include "os/proc/detached.h"
#include "os/proc/proc.h"
#include "os/wait.h"
#include "tool/ci.h"

#define MESSAGE_MAX 4096

struct result_writeback {
	struct cache_run *run;
	bool succeeded;
	int messages; /* Pipe for error messages, to the process that has run the command. */
};

static void write_result_or_note(const struct result_writeback *k)
{
	if (k->succeeded && k->run->end.uncacheable == NULL)
		cached_write_result(k->run);
	else
		cached_write_note(k->run);
}

/*
 * The main function of the process that writes the result.  Its messages go to the parent, if that
 * is still reading them.
 */
static int writeback_main(void *arg)
{
	const struct result_writeback *k = arg;
	struct cache *c = k->run->cache;

	if (!detached_drop_stream(STDIN_FILENO) || !detached_drop_stream(STDOUT_FILENO) ||
	    !detached_drop_stream(STDERR_FILENO) || dup2(k->messages, STDERR_FILENO) < 0)
		return 1;
	close(k->messages);
	k->run->status.fd = -1;
	c->store->after_fork(c);
	write_result_or_note(k);
	cache_close(c);
	return 0;
}

/* A CI job or pod ends with its command, and an upload in the background would be lost. */
static int64_t choose_writeback_deadline(const struct cache_run *r)
{
	const int64_t wait_ns =
	    BUDGET_NS + (int64_t)(r->end.out.len + r->end.err.len + r->packed.size) * BYTE_NS;

	if (ci_is_job())
		return WAIT_FOREVER;
	return clock_mono_ns() +
	       (r->cache->user_timeout_ns > wait_ns ? r->cache->user_timeout_ns : wait_ns);
}

/*
 * Forks the process that writes the result, and returns false if that is not possible.  The lease
 * passes to that process, so the cache is not closed here, which would release the lease.
 */
static bool fork_writeback(struct result_writeback *k)
{
	struct cache_run *r = k->run;
	struct detached child;
	struct err ignored;
	int ends[2], keep[2];
	int n;

	if (r->cache->store->after_fork == NULL || proc_pipe(ends, &ignored) < 0)
		return false;
	k->messages = keep[0] = ends[1];
	keep[1] = r->packed.size > 0 ? r->packed.fd : -1;
	n = detached_fork(
	    &child,
	    &(struct detached_spec){.run = writeback_main, .arg = k, .keep = keep, .keep_count = 2},
	    &ignored);
	close(ends[1]);
	if (n < 0) {
		close(ends[0]);
		return false;
	}
	r->writeback_fd = ends[0];
	r->writeback_deadline_ns = choose_writeback_deadline(r);
	if (r->cache->limit_ns != 0 && r->cache->limit_ns < r->writeback_deadline_ns)
		r->writeback_deadline_ns = r->cache->limit_ns;
	r->handed_over = r->cache;
	r->cache = NULL;
	return true;
}

void writeback_start(struct cache_run *r, bool succeeded)
{
	struct result_writeback k = {.run = r, .succeeded = succeeded};

	if (!r->end.ran)
		return;
	/*
	 * Write no note: the waiting processes may have more time, so they run the command
	 * themselves.
	 */
	if (r->end.timed_out) {
		r->cache->store->release(r->cache);
		return;
	}
	if (succeeded && r->end.uncacheable == NULL && r->cache_key.outputs.count > 0 &&
	    outputs_pack(&r->cache_key.outputs, r->cache, &r->packed, &r->packed_as,
	                 &r->not_cached) < 0)
		r->end.uncacheable = r->not_cached.msg;
	/* A skip is routine for a cron job, and a warning would be mailed each time. */
	if (r->end.uncacheable != NULL && (succeeded || r->end.output.overflow.code == EPIPE) &&
	    (!r->end.skipped || ci_has_log()))
		tool_warn("the result is not cached: %s", r->end.uncacheable);
	/* A background refresh delays no caller, so it writes the result itself. */
	if (r->state.rules.background || !fork_writeback(&k))
		write_result_or_note(&k);
}

void writeback_wait(struct cache_run *r)
{
	char message[MESSAGE_MAX];
	struct err ignored;
	ssize_t n = 1;

	while (r->writeback_fd > 0 && n > 0 &&
	       wait_readable(r->writeback_fd, r->writeback_deadline_ns, &ignored) == 1) {
		n = read(r->writeback_fd, message, sizeof(message));
		if (n > 0)
			(void)wait_write(STDERR_FILENO, message, (size_t)n);
		else if (n < 0 && errno == EINTR)
			n = 1;
	}
	if (r->writeback_fd > 0)
		close(r->writeback_fd);
	r->writeback_fd = 0;
}
