/*
 * run: runs the command of a job, and writes the run down.
 *
 * Nothing that goes wrong with the record is told, or changes what becomes of the command: a job
 * has to run on a full disk, and without a home directory, too.
 */
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/container_of.h"
#include "base/json_out.h"
#include "notices.h"
#include "os/clock.h"
#include "os/proc/proc.h"
#include "os/proc/supervise.h"
#include "relay.h"
#include "tool/new_span.h"
#include "tool/trace_keep.h"
#include "tool/trace_tree.h"
#include "vigil.h"
#include "vigil/run_file.h"

#define KILL_AFTER_MS 5000

enum { OPT_SHARED = OPT_LONG + 64 };

const struct opt run_options[] = {
    JOB_OPTIONS,
    {OPT_TIMEOUT, "timeout", "DURATION", NULL, "end the command after this time"},
    {OPT_NO_OUTPUT, "no-output", NULL, NULL, "do not store any output"},
    {OPT_SHARED, "shared", NULL, NULL, "status 75 means that another host runs the job"},
    {0},
};

struct wrapper {
	struct job_words words;
	int64_t timeout_ns; /* 0: none */
	bool keep;          /* the output */
	bool is_shared;

	struct supervision s;
	struct proc p;
	struct proc_spec spec;
	struct buf job; /* VIGIL_JOB=... */
	const char *env[3];
	struct run_notices notices;
	struct sig sig;
	struct output_relay relay;
	struct run_file file;
	struct run_record record;
	int64_t mono_ns; /* at the begin */
	bool was_stopped;
};

/* ---- The record. */

static void begin_file(struct wrapper *w)
{
	struct err ignored;
	int dir = place_for_runs(w->words.store, &ignored);

	w->file.fd = -1;
	if (dir >= 0)
		(void)run_file_make(&w->file, dir, &ignored);
}

static int64_t to_ns(const struct timeval *t)
{
	return t->tv_sec * CLOCK_NS_PER_SEC + t->tv_usec * CLOCK_NS_PER_US;
}

/* The tree below this run, as JSON; the last lines that do not fit are left out. */
static void read_tree(struct buf *json)
{
	struct buf text = {0}, tree = {0};
	const struct new_span *self;
	struct trace_log log;
	struct err ignored;
	int dir;

	self = own_span(&dir);
	if (self == NULL)
		return;
	if (trace_load(dir, self->place.trace, &log, &text, &ignored) < 0) {
		buf_done(&text);
		return;
	}
	trace_tree_put(&tree, &log, self->place.span);
	if (tree.len > RECORD_TREE_MAX) {
		const char *end = memrchr(tree.data, '\n', RECORD_TREE_MAX);

		tree.len = end != NULL ? (size_t)(end - tree.data) + 1 : 0;
	}
	if (tree.len > 0)
		json_out_string(json, tree.data, tree.len - 1); /* without its last line end */
	trace_log_done(&log);
	buf_done(&text);
	buf_done(&tree);
}

static void end_file(struct wrapper *w)
{
	struct buf tree = {0};
	struct run_record *r = &w->record;
	struct rusage use = {0};
	struct err ignored;

	if (w->file.fd < 0)
		return;
	(void)getrusage(RUSAGE_CHILDREN, &use);
	r->end_ns = clock_wall_ns();
	r->next_ns = find_next_due_ns(&w->words.schedule, r);
	r->took_ns = clock_mono_ns() - w->mono_ns;
	r->cpu_ns = to_ns(&use.ru_utime) + to_ns(&use.ru_stime);
	r->memory = (uint64_t)use.ru_maxrss * 1024;
	read_tree(&tree);
	r->tree = (struct span){tree.data, tree.failed ? 0 : tree.len};
	if (run_file_end(&w->file, r, relay_tail(&w->relay, RECORD_OUTPUT_MAX), &ignored) < 0 &&
	    w->file.first == 0)
		run_file_remove(&w->file);
	run_file_close(&w->file);
	buf_done(&tree);
}

/* ---- The command. */

static void hear_signal(struct supervision *s, int signal)
{
	struct wrapper *w = container_of(s, struct wrapper, s);

	w->was_stopped |=
	    signal == SIGHUP || signal == SIGINT || signal == SIGQUIT || signal == SIGTERM;
}

/* The socket for notices follows the descriptors of the relay. */
static void watch_descriptors(struct wrapper *w)
{
	relay_watch(&w->relay, &w->s);
	w->s.fds[w->s.fd_count++] = (struct pollfd){.fd = w->notices.listener.fd, .events = POLLIN};
}

static int tend_descriptors(struct supervision *s, struct err *e)
{
	struct wrapper *w = container_of(s, struct wrapper, s);

	(void)e;
	if (s->fds[s->fd_count - 1].revents != 0)
		job_listener_read(&w->notices.listener);
	relay_carry(&w->relay, s);
	watch_descriptors(w);
	return 0;
}

static void ignore_guard(struct supervision *s, const struct err *e)
{
	(void)s;
	(void)e;
}

static int start_command(struct wrapper *w, char **command, struct err *e)
{
	struct proc_fd fds[2];
	struct err ignored;
	int result;

	if (sig_open(&w->sig, proc_has_terminal() ? sig_at_terminal : sig_forwarded, e) < 0 ||
	    relay_open(&w->relay, w->keep, e) < 0)
		return -1;
	buf_printf(&w->job, "VIGIL_JOB=%.*s", (int)w->words.name.len, w->words.name.p);
	if (buf_ok(&w->job, e) < 0)
		return -1;
	w->env[0] = w->job.data;
	w->env[1] = w->notices.listener.variable;
	begin_file(w);
	w->spec = (struct proc_spec){.argv = command,
	                             .env = w->env,
	                             .fds = fds,
	                             .fd_count = relay_fds(&w->relay, fds),
	                             .mask = &w->sig.before,
	                             .own_group = !proc_has_terminal(),
	                             .guard = true,
	                             .guard_holds = w->file.fd > 0 ? w->file.fd : 0,
	                             .kill_after_ms = KILL_AFTER_MS};
	result = proc_prepare(&w->p, &w->spec, e);
	w->record = begin_record(&w->words, clock_wall_ns());
	w->mono_ns = clock_mono_ns();
	if (w->file.fd >= 0)
		(void)run_file_begin(&w->file, &w->record, &ignored);
	if (w->timeout_ns > 0) {
		w->spec.stop_ns = clock_boot_ns() + w->timeout_ns;
		w->spec.kill_ns = w->spec.stop_ns + KILL_AFTER_MS * CLOCK_NS_PER_MS;
	}
	if (result == 0)
		result = proc_go(&w->p, &w->spec, e);
	w->spec.fds = NULL;
	w->spec.fd_count = 0;
	relay_started(&w->relay);
	return result;
}

static int await_command(struct wrapper *w, struct err *e)
{
	w->s = (struct supervision){.p = &w->p,
	                            .spec = &w->spec,
	                            .sig = &w->sig,
	                            .hear = hear_signal,
	                            .tend = tend_descriptors,
	                            .warn = ignore_guard};
	watch_descriptors(w);
	return supervise_command(&w->s, e);
}

/* The guard process has kept the time, and asked the command to end. */
static void see_how_it_ended(struct wrapper *w)
{
	struct run_record *r = &w->record;

	r->status = w->p.code;
	r->signal = w->p.signal;
	if (w->timeout_ns > 0 && !w->was_stopped && clock_boot_ns() >= w->spec.stop_ns) {
		r->timed_out = true;
		r->status = TOOL_TIMEOUT;
		r->signal = 0;
	}
}

static void pass_over(int signal)
{
	(void)signal;
}

/*
 * A failed write says the same as these signals.  The command gets them as they were: execve(2)
 * takes away a handler, and leaves what is ignored.
 */
static void outlive_writes(void)
{
	signal(SIGPIPE, SIG_IGN); /* for the command it is the default again */
	if (signal(SIGXFSZ, SIG_IGN) != SIG_IGN)
		signal(SIGXFSZ, pass_over); /* ulimit -f */
}

static int run_command(struct wrapper *w, char **command)
{
	int ended_by;
	struct err e;

	outlive_writes();
	notices_open(&w->notices);
	if (start_command(w, command, &e) < 0 || await_command(w, &e) < 0) {
		w->record.status = tool_status_of(&e);
		notices_finish(&w->notices, false, &w->record);
		end_file(w);
		tool_fail(&e);
	}
	see_how_it_ended(w);
	notices_finish(&w->notices, w->is_shared, &w->record);
	ended_by = relay_finish(&w->relay, w->spec.own_group ? w->p.pid : 0, &w->sig);
	end_file(w);
	relay_close(&w->relay);
	notices_done(&w->notices);
	proc_done(&w->p);
	if (w->record.signal != 0)
		ended_by = w->record.signal;
	if (ended_by != 0)
		tool_die_by_signal(ended_by);
	return w->record.status;
}

int run_verb_run(struct opts *o)
{
	static struct wrapper w = {.words = {.grace_ns = -1}, .keep = true};

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_TIMEOUT)
			w.timeout_ns = opts_duration_ns(o);
		else if (id == OPT_NO_OUTPUT)
			w.keep = false;
		else if (id == OPT_SHARED)
			w.is_shared = true;
		else
			take_job_option(&w.words, o, id);
	if (o->command == NULL)
		tool_usage("missing '-- COMMAND' behind the job");
	take_job_operands(&w.words, o);
	return run_command(&w, o->command);
}
