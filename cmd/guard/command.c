/* command: starts the command of a chain, and stays with it until it has ended. */
#include <stdio.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/container_of.h"
#include "guard.h"
#include "guard/due.h"
#include "os/clock.h"
#include "os/proc/proc.h"
#include "os/proc/supervise.h"
#include "os/wait.h"

#define VARIABLES 4

enum { FD_TIMER, FD_NOTICES, FDS };

struct supervised {
	struct supervision s;
	struct chain *c;
	struct proc p;
	struct proc_spec spec;
	int timer; /* -1: there is no limit */
	struct job_listener listener;
	struct guard_end *end;
};

/* ---- Its environment. */

/* The end of a variable is the start of the next one. */
static void end_variable(struct buf *b, size_t *ret_next)
{
	struct err e;

	buf_add_char(b, '\0');
	if (buf_ok(b, &e) < 0)
		tool_fail(&e);
	*ret_next = b->len;
}

/* All guards around the command: by each of them its processes are known. */
static void put_ids(struct buf *b, const struct chain *c)
{
	const char *around = tool_env("SHOAL_GUARDS");

	buf_printf(b, "SHOAL_GUARDS=%s%s%s", around != NULL ? around : "",
	           around != NULL ? " " : "", c->id);
}

/* Fill env with changes for the struct proc_spec; their text is in *b. */
static void make_environ(const struct supervised *s, struct buf *b, const char *env[VARIABLES + 1])
{
	const struct chain *c = s->c;
	size_t starts[VARIABLES + 1] = {0};
	size_t count = 0;

	put_ids(b, c);
	end_variable(b, &starts[++count]);
	if (c->limit.due_ns != DUE_NEVER) {
		buf_printf(b, "DEADLINE=%jd", (intmax_t)(c->limit.due_ns / CLOCK_NS_PER_MS));
		end_variable(b, &starts[++count]);
	}
	if (c->try != 0) {
		buf_printf(b, "BACKOFF_TRY=%u", c->try);
		end_variable(b, &starts[++count]);
	}
	for (size_t i = 0; i < count; i++)
		env[i] = b->data + starts[i];
	if (c->has_listener)
		env[count++] = s->listener.variable;
	env[count] = NULL;
}

/* ---- Its life. */

static void end_late(struct guard_end *end)
{
	end->late = true;
	end->status = TOOL_TIMEOUT;
	end->signal = 0;
}

/* The guard process is to act when we do not: it asks a little later than we would. */
static void find_limit(struct supervised *s)
{
	const struct time_limit *l = &s->c->limit;

	s->spec.kill_after_ms =
	    (int)((l->end_ns != DUE_NEVER ? l->kill_after_ns : KILL_AFTER_NS) / CLOCK_NS_PER_MS);
	if (l->end_ns == DUE_NEVER)
		return;
	s->spec.stop_ns = due_after(l->end_ns, l->kill_after_ns / 8);
	s->spec.kill_ns = due_after(l->end_ns, l->kill_after_ns);
}

static int start_command(struct supervised *s, struct err *e)
{
	const struct chain *c = s->c;
	const int streams[] = {c->in, c->out, c->err};
	struct proc_fd fds[3 + CHAIN_KEEP_MAX];
	size_t fd_count = 0;
	const char *env[VARIABLES + 1];
	struct buf text = {0};
	int r;

	for (int i = 0; i < 3; i++)
		if (streams[i] != i)
			fds[fd_count++] = (struct proc_fd){streams[i], i};
	for (const int *fd = c->keep; *fd != 0; fd++)
		fds[fd_count++] = (struct proc_fd){*fd, *fd};
	make_environ(s, &text, env);
	s->spec = (struct proc_spec){.argv = c->command,
	                             .fds = fds,
	                             .fd_count = fd_count,
	                             .env = env,
	                             .mask = &c->sig.before,
	                             .own_group = !c->has_terminal,
	                             .guard = true,
	                             .guard_holds_too = c->keep,
	                             .mark = c->id};
	find_limit(s);
	r = proc_start(&s->p, &s->spec, e);
	s->spec.env = NULL;
	s->spec.fds = NULL;
	s->spec.fd_count = 0;
	buf_done(&text);
	return r;
}

static void hear_signal(struct supervision *s, int signal)
{
	container_of(s, struct supervised, s)->end->stopped |= is_end_signal(signal);
}

static void warn_unguarded(struct supervision *s, const struct err *e)
{
	(void)s;
	tool_warn("the command goes on without a guard process: %s", e->msg);
}

/* Ask it to end, once, and kill it when its time is over. */
static int stop_late(struct supervised *s, struct err *e)
{
	int64_t late_ns = due_after(s->spec.kill_ns, s->c->limit.kill_after_ns / 2);

	end_late(s->end);
	proc_set_end(&s->p, late_ns, late_ns); /* it would begin with a second TERM */
	return proc_stop(&s->p, e);
}

/* Ring what is due, and set the timer for what comes next. */
static int tend_timer(struct supervised *s, struct err *e)
{
	int64_t next_ns = s->c->limit.end_ns;

	for (struct chain_alarm *a = s->c->alarms; a != NULL; a = a->next) {
		if (!a->rang && a->at_ns <= clock_boot_ns()) {
			a->rang = true;
			a->ring(a);
		}
		if (!a->rang && a->at_ns < next_ns)
			next_ns = a->at_ns;
	}
	return s->timer < 0 ? 0 : wait_set_timer(s->timer, next_ns, e);
}

static int tend_command(struct supervision *supervision, struct err *e)
{
	struct supervised *s = container_of(supervision, struct supervised, s);

	job_listener_read(&s->listener);
	if (clock_boot_ns() >= s->c->limit.end_ns)
		return stop_late(s, e) < 0 ? -1 : 1;
	return tend_timer(s, e);
}

static int await_end(struct supervised *s, struct err *e)
{
	s->s =
	    (struct supervision){.p = &s->p,
	                         .spec = &s->spec,
	                         .sig = &s->c->sig,
	                         .fds = {[FD_TIMER] = {.fd = s->timer, .events = POLLIN},
	                                 [FD_NOTICES] = {.fd = s->listener.fd, .events = POLLIN}},
	                         .fd_count = FDS,
	                         .hear = hear_signal,
	                         .tend = tend_command,
	                         .warn = warn_unguarded};
	return supervise_command(&s->s, e);
}

static int open_timer(struct supervised *s, struct err *e)
{
	if (s->c->limit.end_ns == DUE_NEVER && s->c->alarms == NULL)
		return 0;
	s->timer = wait_open_timer(e);
	return s->timer < 0 ? -1 : tend_timer(s, e);
}

static void see_how_it_ended(struct supervised *s)
{
	struct guard_end *end = s->end;
	const struct proc *p = &s->p;

	/* Of a terminal we get them at the same time as the command. */
	hear_signal(&s->s, proc_forward(&s->p, &s->c->sig));
	end->ran = true;
	if (end->late)
		return;
	end->status = p->code;
	end->signal = p->signal;
	/* When we were stopped, the guard process has kept the time. */
	if (p->signal != 0 && !end->stopped && clock_boot_ns() >= s->c->limit.end_ns)
		end_late(end);
}

void command_run(struct chain *c, struct guard_end *ret)
{
	struct supervised s = {.c = c, .timer = -1, .listener.fd = -1, .end = ret};
	int64_t now_ns = clock_boot_ns();
	struct err e;

	if (chain_end_ns(c, now_ns) <= now_ns) {
		end_late(ret);
		ending_say(ret, tool_name(), "'%s' was not started: the deadline has passed",
		           c->command[0]);
		return;
	}
	if (c->has_listener)
		job_listener_open(&s.listener);
	if (open_timer(&s, &e) == 0 && start_command(&s, &e) == 0 && await_end(&s, &e) >= 0) {
		see_how_it_ended(&s);
	} else {
		ending_fail(ret, tool_name(), &e);
	}
	job_listener_close(&s.listener);
	if (ret->ran)
		verdict_add_command(c, &s.listener.evidence, ret);
	proc_done(&s.p);
	if (s.timer >= 0)
		close(s.timer);
}

void command_replace(struct chain *c, const char *string, struct guard_end *ret)
{
	char program[] = "/bin/sh";
	char option[] = "-c";
	char *shell[] = {program, option, (char *)(uintptr_t)string, NULL};
	char **command = c->command;
	const struct job_evidence before = c->evidence;

	*ret = (struct guard_end){0};
	c->command = shell;
	command_run(c, ret);
	c->command = command;
	c->evidence = before; /* a fallback does not do the work of the command */
}
