#include "command.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/id.h"
#include "dcache.h"
#include "dcache/result.h"
#include "os/clock.h"
#include "os/proc/proc_descendants.h"
#include "os/rand.h"
#include "os/wait.h"
#include "tool/ci.h"
#include "tool/exit_status.h"
#include "tool/tool.h"
#include "tool/wrap/due_env.h"
#include "tool/wrap/job_notice.h"

/* Time for which a renewal of the lease may delay the command's output. */
#define RENEW_NS     (100 * CLOCK_NS_PER_MS)
/* Upper limit for that time, if the store has a longer timeout. */
#define RENEW_MAX_NS CLOCK_NS_PER_SEC

#define RESULTS_VARIABLE "DCACHE_ANSWERS"

bool is_computed_by_ancestor(const char *id)
{
	const char *inherited = tool_env(RESULTS_VARIABLE);

	return inherited != NULL && memmem(inherited, strlen(inherited), id, CACHE_ID_LEN) != NULL;
}

/* Appends "NAME=VALUE" and a NUL, where VALUE is the variable's current value with `word` added. */
static void put_extended_variable(struct buf *to, const char *name, const char *word, int len)
{
	const char *inherited = tool_env(name);

	buf_printf(to, "%s=%s%s%.*s%c", name, inherited != NULL ? inherited : "",
	           inherited != NULL ? " " : "", len, word, '\0');
}

/*
 * Sets up capturing the output.  A reader such as head(1) may exit early, but the result is still
 * useful to other callers.
 */
static int open_output_capture(const struct command_spec *spec, struct relay *r, struct err *e)
{
	*r = (struct relay){.keep_max = RESULT_OUTPUT_MAX,
	                    .reader_grace_ms = spec->finishes ? -1 : RELAY_RESULT_LINGER_MS};
	for (int i = 0; i < RELAY_STREAMS; i++)
		r->stream[i] =
		    (struct relay_stream){.mode = spec->holds ? RELAY_HOLD : RELAY_KEEP,
		                          .to = spec->background ? -1 : STDOUT_FILENO + i};
	return spec->captures ? relay_open(r, e) : 0;
}

static int start_cached_command(const struct command_spec *spec, struct command *c,
                                const struct job_listener *skips, struct err *e)
{
	const struct proc_fd input = {spec->in, STDIN_FILENO};
	const char *env[5] = {0};
	struct buf variables = {0};
	int n = -1;

	/*
	 * Use the same variable as the guards, so that every enclosing wrapper can identify the
	 * processes that the command starts.
	 */
	put_extended_variable(&variables, PROC_MARK_VARIABLE, c->spec.mark, ID_HEX_LEN);
	if (spec->id != NULL)
		put_extended_variable(&variables, RESULTS_VARIABLE, spec->id, CACHE_ID_LEN);
	if (spec->end_ns != 0)
		tool_put_boot_timeout(&variables, spec->end_ns, spec->kill_after_ns);
	if (buf_ok(&variables, e) == 0) {
		size_t count = 0;

		for (const char *entry = NULL; span_next_name(buf_span(&variables), &entry);)
			env[count++] = entry;
		env[count] = skips->fd >= 0 ? skips->variable : NULL;
		c->spec.env = env;
		c->spec.fds = &input;
		c->spec.fd_count = spec->in != STDIN_FILENO;
		n = command_start(c, e);
	}
	buf_done(&variables);
	return n;
}

/*
 * Returns the deadline for one renewal, which allows for the store's timeout.  If every reply came
 * too late, a waiting process would run the command again.
 */
static int64_t find_renewal_deadline(const struct cache *lease)
{
	const int64_t now_ns = clock_mono_ns();
	const int64_t late_ns = now_ns + MIN(lease->user_timeout_ns, RENEW_MAX_NS);

	return MAX(now_ns + RENEW_NS,
	           lease->limit_ns != 0 ? MIN(late_ns, lease->limit_ns) : late_ns);
}

void renew_lease_if_due(struct cache *lease)
{
	if (lease != NULL && lease->renew_at_ns <= clock_boot_ns())
		lease->store->renew(lease, find_renewal_deadline(lease));
}

static int wait_and_renew_lease(struct command *c, struct cache *lease, struct job_listener *skips,
                                struct err *e)
{
	struct pollfd notices = {.fd = skips->fd, .events = POLLIN};
	enum command_event event;

	do {
		renew_lease_if_due(lease);
		c->alarm_ns = lease != NULL ? lease->renew_at_ns : 0;
		event = command_wait(c, &notices, 1, WAIT_FOREVER, e);
		if (notices.revents != 0)
			job_listener_read(skips);
	} while (event == COMMAND_READY);
	return event == COMMAND_ENDED ? 0 : -1;
}

/*
 * Collects the remaining output after the command has ended, and decides whether it can be cached.
 * A daemon that keeps only standard error open does not make the result incomplete.
 */
static void collect_remaining_output(struct command_end *end)
{
	struct relay *r = &end->output;
	struct relay_stream *out = &r->stream[RELAY_OUT];
	const int64_t limit_ns = end->timed_out ? 0 : time_limit_end_ns();
	const int64_t soon_ns = wait_deadline_ms(RELAY_LINGER_MS);
	const int64_t late_ns = wait_deadline_ms(RELAY_RESULT_LINGER_MS);
	struct err ignored;

	(void)relay_collect(r, NULL, MIN(soon_ns, limit_ns));
	if (out->from >= 0) {
		/* On a busy machine, the watchdog may not have closed its copy of the pipe yet. */
		proc_reap_watchdog(end->guard_pid);
		end->guard_pid = 0;
		proc_spare_watchdog_close(&end->spare_watchdog);
		(void)relay_collect(r, NULL, MIN(late_ns, limit_ns));
	}
	if (r->overflow.code == EPIPE)
		end->uncacheable = "the reader of the command's output has exited; use --finish to "
				   "let the command run to its end";
	else if (r->overflow.code != 0)
		end->uncacheable = r->overflow.msg;
	else if (spool_view(&out->kept, &end->out, &ignored) < 0 ||
	         spool_view(&r->stream[RELAY_ERR].kept, &end->err, &ignored) < 0)
		end->uncacheable = "the command's output could not be read";
	else if (out->from >= 0)
		end->uncacheable = "a process that the command has started can still write to its "
				   "output; redirect the output of that process";
}

void run_cached_command(const struct command_spec *spec, struct command_end *ret)
{
	unsigned char id[ID_LEN];
	char mark[ID_HEX_LEN + 1] = "";
	struct sig sig = {.fd = -1};
	struct command c = wrapped_command(spec->argv, &sig);
	struct job_listener skips = {.fd = -1, .direct_variable = JOB_CACHE_VARIABLE};

	*ret = (struct command_end){0};
	wrapped_ignore_write_signals();
	if (rand_bytes(id, sizeof(id), &ret->why) < 0 || command_open_signals(&sig, &ret->why) < 0)
		tool_fail(&ret->why);
	id_put_hex(mark, id);
	c.spec.mark = mark;
	c.relay = &ret->output;
	c.end_ns = spec->end_ns;
	c.spec.leaves_watchdog = spec->end_ns == 0;
	if (spec->end_ns == 0 && spec->inputs != NULL && spec->inputs->notifier > 0)
		c.spec.spare_watchdog = &ret->spare_watchdog;
	if (spec->end_ns != 0) {
		c.spec.kill_after_ms = (int)(spec->kill_after_ns / CLOCK_NS_PER_MS) + 1;
		c.spec.stop_signal = tool_due_signal(time_limit_due_ns());
	}
	if (spec->captures && job_find_skipping_tool(spec->argv) != NULL)
		job_listener_open(&skips);
	ret->ran = open_output_capture(spec, &ret->output, &ret->why) == 0 &&
	           start_cached_command(spec, &c, &skips, &ret->why) == 0;
	ret->ran = ret->ran && wait_and_renew_lease(&c, spec->lease, &skips, &ret->why) == 0;
	job_listener_close(&skips);
	ret->guard_pid = c.proc.ended ? c.proc.watchdog_pid : 0;
	command_done(&c);
	ret->status = wrapped_end_of(&c).status;
	ret->signal = wrapped_end_of(&c).signal;
	ret->timed_out = c.timed_out;
	if (spec->holds)
		ci_note_command_status(ret->status, INT64_MAX);
	wrapped_await_cancellation(&c);
	ret->stopped = c.stop_request != 0;
	ret->skipped = job_was_own_skip(&skips.evidence, spec->argv, ret->status);
	ret->took_ns = c.took_ns;
	/*
	 * Restore the usual effect of signals, since there is no command left to forward them to.
	 */
	sig_close(&sig);
	if (ret->ran && spec->captures)
		collect_remaining_output(ret);
}

struct wrapped_end flush_command_output(struct command_end *end)
{
	struct wrapped_end result = {.status = end->status, .signal = end->signal};

	wrapped_flush(&end->output, NULL, time_limit_end_ns(), &result);
	/* Standard error may be the same stalled pipe. */
	if (result.is_output_late && !relay_is_same_target(STDOUT_FILENO, STDERR_FILENO))
		tool_warn(
		    "the time in DEADLINE has passed while waiting for the reader of the output");
	return result;
}

void discard_command_output(struct command_end *end)
{
	relay_discard(&end->output);
	relay_close(&end->output);
}
