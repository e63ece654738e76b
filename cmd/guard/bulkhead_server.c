/*
 * bulkhead_server: runs a command in a bulkhead whose store is a server.
 *
 * A place on a server is a lease.  It must be renewed while the command runs, and the command must
 * be stopped in time if that fails.  dlock(1) already does this, so it runs between this process
 * and the command.  Its --status-fd lines go to a file, from which we learn whether the command was
 * run.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/deadline.h"
#include "base/json/json_each.h"
#include "bulkhead.h"
#include "dlock/store_retry.h"
#include "os/clock.h"
#include "os/file.h"
#include "tool/helper.h"
#include "tool/out.h"

#define STATUS_MAX (1u << 20)

/* The outcome that dlock has reported in its status lines. */
struct dlock_report {
	bool had_place;
	bool was_held; /* The server has named a holder, so it was reachable. */
	int64_t wait_ns;
	int signal;      /* The signal that ended the command, or 0. */
	bool has_failed; /* dlock has printed an error. */
};

static void parse_dlock_status_line(const struct json_value *line, struct dlock_report *report)
{
	const struct json_value event = json_each_find(line, "event");

	if (json_string_is(&event, "taken") || json_string_is(&event, "inside")) {
		report->had_place = true;
		report->wait_ns = (int64_t)json_each_u64(line, "waited_ms", 0) * CLOCK_NS_PER_MS;
	} else if (json_string_is(&event, "held")) {
		report->was_held = true;
	} else if (json_string_is(&event, "ended")) {
		report->signal = (int)json_each_u64(line, "signal", 0);
		report->has_failed = json_each_find(line, "why").type != JSON_NONE;
	}
}

static void read_dlock_report(int status_fd, struct dlock_report *ret)
{
	struct buf lines = {0};
	struct json_doc d;
	struct err ignored;

	if (lseek(status_fd, 0, SEEK_SET) == 0)
		(void)file_read_fd(status_fd, "status", STATUS_MAX, &lines, &ignored);
	for (struct span rest = buf_span(&lines), line; span_next_line(&rest, &line);)
		if (json_scan(line.p, line.len, &d, &ignored) == 0)
			parse_dlock_status_line(&d.value, ret);
	buf_done(&lines);
}

static void add_word(struct buf *words, const char *word)
{
	buf_add(words, word, strlen(word) + 1);
}

/* Stores the path of dlock and its options in *words, each followed by a NUL. */
static void put_dlock_words(struct buf *words, const struct bulkhead_link *b, int64_t wait_ns,
                            int status_fd)
{
	struct err e;

	if (tool_sibling_path("dlock", words, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	if (b->store_option != NULL)
		buf_printf(words, "--store=%s%c", b->store_option, '\0');
	buf_printf(words, "--lock=%s%c", b->name, '\0');
	buf_printf(words, "--holders=%u%c", b->jobs, '\0');
	buf_printf(words, "--status-fd=%d%c", status_fd, '\0');
	add_word(words, "--fair");
	add_word(words, "--keep-store");
	if (b->ttl_ns > 0)
		buf_printf(words, "--ttl=%jdns%c", (intmax_t)b->ttl_ns, '\0');
	if (b->closes_fd)
		add_word(words, "--close");
	/*
	 * Keep the variables of an enclosing lock, to which `dlock fence` and `dlock assert` in the
	 * command must refer.
	 */
	if (tool_env("DLOCK_NAME") != NULL || tool_env("DLOCK_TOKEN") != NULL)
		add_word(words, "--no-export");
	if (wait_ns <= OPT_DURATION_MAX_NS)
		buf_printf(words, "--wait=%jdns%c", (intmax_t)wait_ns, '\0');
	add_word(words, "--");
}

/* Appends the command to *words, and returns an argv of all the words, which the caller frees. */
static char **make_dlock_argv(struct buf *words, char **command)
{
	size_t count = 0;
	char **argv;

	add_word(words, command[0]);
	/* Make the later guards write their metrics to the same file. */
	if (metrics_path() != NULL && inner_guard(command) != NULL)
		buf_printf(words, "--metrics-file=%s%c", metrics_path(), '\0');
	while (*++command != NULL)
		add_word(words, *command);
	out_check_memory(words);
	argv = tool_alloc(words->len + 1, sizeof(*argv));
	for (size_t at = 0; at < words->len; at += strlen(words->data + at) + 1)
		argv[count++] = words->data + at;
	return argv;
}

static void run_dlock_command(struct chain *c, const struct bulkhead_link *b, int64_t wait_ns,
                              int status_fd, int handoff, struct guard_result *ret)
{
	struct chain_alarm *alarms = c->alarms;
	char **command = c->command;
	struct buf words = {0};
	size_t at = 0;

	while (c->keep[at] != 0)
		at++;
	c->keep[at] = status_fd;
	c->keep[at + 1] = handoff > 0 ? handoff : 0;
	put_dlock_words(&words, b, wait_ns, status_fd);
	c->command = make_dlock_argv(&words, command);
	/*
	 * Disable the alarms, which would count the wait for a place as running time of the
	 * command.  An enclosing breaker therefore records a slow call only when it has ended.
	 */
	c->alarms = NULL;
	chain_run_inner(c, &b->link, ret);
	c->alarms = alarms;
	free(c->command);
	c->command = command;
	c->keep[at] = c->keep[at + 1] = 0;
	buf_done(&words);
}

/*
 * Sets the result after dlock got no place: either no place became free in time, or the server
 * failed, which dlock has already reported.  With --on-away run, a failed server lets the command
 * run anyway.
 */
static void handle_no_server_place(struct chain *c, const struct bulkhead_link *b,
                                   const struct dlock_report *report, struct guard_result *ret)
{
	const bool is_busy = ret->status == TOOL_TEMPFAIL;

	if (ret->stopped)
		return;
	if (ret->timed_out || (is_busy && !report->has_failed)) {
		refuse_bulkhead_call(
		    c, b, ret->timed_out && !report->was_held ? NO_REPLY : NONE_FREE, ret);
		return;
	}
	ret->ran = false;
	if (ret->status != TOOL_UNAVAILABLE && !is_busy)
		return;
	count_bulkhead_outcome(b, "away", 0);
	if (b->runs_without_store) {
		chain_run_inner(c, &b->link, ret);
		return;
	}
	ret->refused = true;
	write_refusal_status(c, b->name, -1, "the server does not reply");
}

/*
 * Returns how long dlock may wait for a place.  The wait ends somewhat before our deadline, because
 * a dlock that is killed while it waits has no time to leave the queue.
 */
static int64_t dlock_wait_limit_ns(const struct chain *c, const struct bulkhead_link *b)
{
	int64_t left_ns = chain_left_ns(c);

	if (left_ns != DEADLINE_NEVER)
		left_ns -= left_ns / 4 < CLOCK_NS_PER_SEC ? left_ns / 4 : CLOCK_NS_PER_SEC;
	return b->queue_max == 0 ? 0 : b->wait_ns < left_ns ? b->wait_ns : left_ns;
}

/*
 * Runs the rest of the chain under dlock.  Returns false if dlock exited without getting a place.
 */
static bool run_through_dlock(struct chain *c, const struct bulkhead_link *b, int64_t wait_ns,
                              struct dlock_report *report, struct guard_result *ret)
{
	const struct job_evidence before = c->evidence;
	struct err e;
	/* There are only a few status lines, so their file is in memory and needs no directory. */
	const int status_fd = memfd_create("status", MFD_CLOEXEC);
	int handoff;

	*report = (struct dlock_report){0};
	if (status_fd < 0) {
		err_sys(&e, "create a file in memory");
		guard_result_set_error(ret, b->link.name, &e);
		return false;
	}
	handoff = inner_guard(c->command) != NULL ? handoff_begin(c) : -1;
	run_dlock_command(c, b, wait_ns, status_fd, handoff, ret);
	read_dlock_report(status_fd, report);
	close(status_fd);
	ret->took_ns -= report->wait_ns;
	if (report->signal > 0 && ret->status == TOOL_SIGNAL + report->signal)
		ret->signal = report->signal;
	if (handoff > 0)
		handoff_end(handoff, ret);
	if (report->had_place && ret->ran && ret->stopped)
		chain_check_outer_timeout(c);
	if (!report->had_place)
		/* Only dlock ran, which does not count as an attempt of the command. */
		c->evidence = before;
	return report->had_place;
}

static bool may_try_again(const struct guard_result *r)
{
	return !r->stopped && (r->status == TOOL_TEMPFAIL || r->status == TOOL_UNAVAILABLE);
}

/*
 * Works like run_through_dlock() without a time limit, but gives up on a server that replies only
 * with errors, such as a proxy's 502.  The first attempt does not wait, so that the caller of a
 * working server joins the queue only once.
 */
static bool run_unless_server_fails(struct chain *c, const struct bulkhead_link *b,
                                    struct dlock_report *report, struct guard_result *ret)
{
	bool had_place = run_through_dlock(c, b, 0, report, ret);

	if (!had_place && may_try_again(ret) && report->has_failed)
		had_place = run_through_dlock(c, b, STORE_SILENCE_NS, report, ret);
	if (!had_place && may_try_again(ret) && (report->was_held || !report->has_failed))
		had_place = run_through_dlock(c, b, DEADLINE_NEVER, report, ret);
	return had_place;
}

void run_server_bulkhead(struct chain *c, const struct bulkhead_link *b, struct guard_result *ret)
{
	const int64_t wait_ns = dlock_wait_limit_ns(c, b);
	struct dlock_report report;

	if (wait_ns > 0 && bulkhead_queue_is_full(c, b))
		refuse_bulkhead_call(c, b, QUEUE_FULL, ret);
	else if (b->runs_without_store && wait_ns > OPT_DURATION_MAX_NS
	             ? run_unless_server_fails(c, b, &report, ret)
	             : run_through_dlock(c, b, wait_ns, &report, ret))
		count_bulkhead_outcome(b, "run", report.wait_ns);
	else
		handle_no_server_place(c, b, &report, ret);
}
