/* hold: keep the locks while the command runs, or end the command in time. */
#include <errno.h>
#include <unistd.h>

#include "dlock.h"
#include "os/clock.h"
#include "os/wait.h"

#define LOOK_MS 50 /* how often to look whether what the command has left running has ended */

_Static_assert(LOCK_NAMES_MAX <= PROC_FDS_MAX, "a command can have all its locks");

struct supervisor {
	struct grips *g;
	const struct sig *sig;
	struct sig doubt; /* SIGURG: somebody has taken a lock away */
	struct proc p;
	struct proc_spec spec;
	struct proc_fd keep[LOCK_NAMES_MAX]; /* descriptors that are locks */
	int fds[LOCK_NAMES_MAX + 1];         /* the same for the guard */
	struct proc hook;                    /* what --on-lost runs */
	struct hold_result *held;
	int64_t end_ns; /* of --max-hold, clock_boot_ns() */
	int timer;      /* -1: nothing has an end */
	bool over;      /* the command has ended; something that it has started runs */
};

static int64_t least(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/* ---- The command. */

/* Descriptors that are locks: the command has them, too, and with -o only the guard. */
static size_t find_fds(struct supervisor *k)
{
	const struct grips *g = k->g;
	size_t count = 0;

	for (size_t i = 0; i < g->count; i++) {
		int fd = g->one[i].state == GRIP_OURS ? lock_fd(g->one[i].lock) : -1;

		if (fd < 0)
			continue;
		k->keep[count] = (struct proc_fd){fd, fd};
		k->fds[count++] = fd;
	}
	k->fds[count] = 0;
	return count;
}

/* The guard is to act when we do not: it asks a little later than we would. */
static void find_end(struct supervisor *k)
{
	const struct job *job = k->g->job;
	int64_t stop_ns = INT64_MAX;
	int64_t kill_ns = INT64_MAX;

	if (!job->go_on)
		grips_end(k->g, &stop_ns, &kill_ns);
	if (k->end_ns != INT64_MAX) {
		stop_ns = least(stop_ns, k->end_ns + job->kill_after_ns / 8);
		kill_ns = least(kill_ns, k->end_ns + job->kill_after_ns);
	}
	k->spec.stop_ns = stop_ns;
	k->spec.kill_ns = kill_ns;
}

/* The numbers go to disk while the command gets ready; it must not see them before. */
static int start_command(struct supervisor *k, struct err *e)
{
	if (proc_prepare(&k->p, &k->spec, e) < 0)
		return -1;
	if (grips_settle(k->g, e) == 0)
		return proc_go(&k->p, &k->spec, e);
	proc_done(&k->p);
	return -1;
}

/* Its guard would end it with us, so there is none before all is well. */
static int attach_process(struct supervisor *k, struct err *e)
{
	return grips_settle(k->g, e) < 0 ? -1 : proc_attach(&k->p, &k->spec, k->g->job->pid, e);
}

static int start_child(struct supervisor *k, struct err *e)
{
	const struct job *job = k->g->job;
	size_t count = find_fds(k);
	char **env = lock_environ_make(k->g);
	int r;

	k->spec = (struct proc_spec){.argv = job->command,
	                             .fds = k->keep,
	                             .fd_count = job->close_fd ? 0 : count,
	                             .env = (const char *const *)env,
	                             .mask = &k->sig->before,
	                             .own_group = !proc_has_terminal(),
	                             .guard = true,
	                             .guard_holds_too = k->fds,
	                             .mark = k->g->owner,
	                             .own_cgroup = true,
	                             .stop_signal = job->stop_signal,
	                             .kill_after_ms = (int)(job->kill_after_ns / CLOCK_NS_PER_MS)};
	find_end(k); /* we may be stopped as soon as it runs */
	r = job->pid > 0 ? attach_process(k, e) : start_command(k, e);
	if (r == 0 && job->pid > 0)
		script_answer(env);
	lock_environ_free(env);
	k->spec.env = NULL;
	return r;
}

/* Somebody has killed it.  Without one, a command would outlive us. */
static void replace_guard(struct supervisor *k)
{
	struct err e;

	if (proc_guard_again(&k->p, &k->spec, &e) < 0)
		tell_words(k->g->job, "the command goes on without a guard: %s", e.msg);
}

static void set_end(struct supervisor *k)
{
	int64_t told_ns = k->spec.stop_ns;

	find_end(k);
	if (k->spec.stop_ns != told_ns)
		proc_set_end(&k->p, k->spec.stop_ns, k->spec.kill_ns);
}

/* It has the grace of -k, but no longer than until kill_ns. */
static int stop_child(struct supervisor *k, int64_t kill_ns, struct err *e)
{
	int64_t now = clock_boot_ns();

	kill_ns = least(now + k->g->job->kill_after_ns, kill_ns);
	proc_set_end(&k->p, kill_ns, kill_ns);
	k->p.kill_after_ms = kill_ns > now ? (int)((kill_ns - now) / CLOCK_NS_PER_MS) : 0;
	return proc_stop(&k->p, e);
}

/* ---- What happens meanwhile. */

static bool is_end(int signal)
{
	return signal == SIGHUP || signal == SIGINT || signal == SIGQUIT || signal == SIGTERM;
}

/* Not the command's mark, nor its locks: it has to work when the command is killed. */
static void start_hook(struct supervisor *k, const struct err *why)
{
	const struct job *job = k->g->job;
	char *shell[] = {job->shell[0], job->shell[1], (char *)(uintptr_t)job->lost_string, NULL};
	struct buf lost = {0};
	const char *env[] = {NULL, NULL};
	struct err e;

	buf_printf(&lost, "DLOCK_LOST=%s", why->msg);
	buf_add_char(&lost, '\0');
	env[0] = lost.data;
	if (buf_ok(&lost, &e) < 0 ||
	    proc_start(&k->hook,
	               &(struct proc_spec){.argv = shell, .env = env, .mask = &k->sig->before},
	               &e) < 0)
		tell_words(job, "%s", e.msg);
	buf_done(&lost);
}

static void handle_lost_lock(struct supervisor *k, const struct err *why)
{
	tell_lost(k->g->job, why);
	if (!k->held->lost && k->g->job->lost_string != NULL)
		start_hook(k, why);
	k->held->lost = true;
}

/*
 * Without -o a lock outlasts the command as long as anything of it runs.  A file is a lock by
 * itself, so nobody has to stay for it.
 */
static bool is_over(struct supervisor *k)
{
	k->over = true;
	return k->g->job->close_fd || k->timer < 0 || k->held->lost || !proc_has_left_some(&k->p);
}

/* `dlock release` asks a holder to go by a signal; the process that has the lock goes on. */
static void hear_signals(struct supervisor *k)
{
	struct sig_got got;

	if (k->g->job->pid == 0)
		k->held->stopped |= is_end(proc_forward(&k->p, k->sig));
	else
		while (sig_next(k->sig, &got) == 1)
			k->over |= is_end(got.signal);
}

/* False: a lock is lost, and *why. */
static bool hear_doubt(struct supervisor *k, struct err *why)
{
	struct sig_got got;
	bool any = false;

	while (sig_next(&k->doubt, &got) == 1)
		any = true;
	return !any || k->held->lost || grips_doubt(k->g, why);
}

/* 1: the command has ended; 0: it is time for something. */
static int wait_for_news(struct supervisor *k, struct err *e)
{
	struct pollfd fds[] = {{.fd = k->over ? -1 : k->p.pidfd, .events = POLLIN},
	                       {.fd = k->sig->fd, .events = POLLIN},
	                       {.fd = k->timer, .events = POLLIN},
	                       {.fd = k->doubt.fd, .events = POLLIN},
	                       {.fd = k->over ? -1 : k->p.guard_fd}, /* until it ends */
	                       {.fd = k->g->listener.fd, .events = POLLIN}};
	int64_t next_ns = least(grips_next(k->g), k->end_ns);

	if ((k->timer >= 0 && wait_set_timer(k->timer, next_ns, e) < 0) ||
	    wait_ready(fds, 6, k->over ? wait_deadline_ms(LOOK_MS) : WAIT_FOREVER, e) < 0)
		return -1;
	if (fds[1].revents != 0)
		hear_signals(k);
	if (fds[5].revents != 0)
		job_listener_read(&k->g->listener);
	if (fds[4].revents != 0 && fds[0].revents == 0)
		replace_guard(k);
	return k->over || fds[0].revents != 0;
}

static int keep_locks(struct supervisor *k, struct err *e)
{
	for (;;) {
		int n = wait_for_news(k, e);
		int64_t stop_ns;
		int64_t kill_ns;
		struct err why;

		if (n < 0)
			return -1;
		grips_end(k->g, &stop_ns, &kill_ns);
		if (n > 0 && is_over(k)) {
			/* We may have been stopped, and the guard has done what was to be done. */
			if (!grips_check(k->g, &why))
				handle_lost_lock(k, &why);
			return k->g->job->pid > 0 ? 0 : proc_wait(&k->p, k->sig, WAIT_FOREVER, e);
		}
		if (clock_boot_ns() >= k->end_ns) {
			k->held->late = true;
			return stop_child(k, kill_ns, e);
		}
		if (!hear_doubt(k, &why) || !grips_renew(k->g, &why)) {
			handle_lost_lock(k, &why);
			if (!k->g->job->go_on)
				return stop_child(k, kill_ns, e);
		}
		set_end(k);
		if (!k->held->lost && k->timer >= 0)
			(void)proc_has_left_some(&k->p); /* so that they are reaped */
	}
}

/* Somebody may have ended it at the same time as us, as a machine does that goes down. */
static void see_how_it_ended(struct supervisor *k)
{
	struct hold_result *held = k->held;

	held->code = k->p.code;
	held->stopped |= is_end(proc_forward(&k->p, k->sig));
	if (!held->late && (!held->lost || k->g->job->go_on)) /* not by us */
		held->stopped |= is_end(k->p.signal) || k->p.signal == SIGKILL;
}

int hold(struct grips *g, const struct sig *sig, struct hold_result *ret, struct err *e)
{
	static const int doubt[] = {SIGURG, 0};
	struct supervisor k = {.g = g, .sig = sig, .held = ret, .end_ns = INT64_MAX, .timer = -1};
	int r;

	if (g->job->max_hold_ns != INT64_MAX)
		k.end_ns = clock_boot_ns() + g->job->max_hold_ns;
	if (least(grips_next(g), k.end_ns) != INT64_MAX &&
	    (proc_adopt(e) < 0 || (k.timer = wait_open_timer(e)) < 0))
		return -1;
	if (sig_open(&k.doubt, doubt, e) < 0)
		return -1;
	if (start_child(&k, e) < 0) {
		close(k.timer);
		sig_close(&k.doubt);
		return -1;
	}
	r = keep_locks(&k, e);
	if (r >= 0)
		see_how_it_ended(&k);
	if (g->job->pid > 0)
		proc_detach(&k.p);
	proc_done(&k.p);
	sig_close(&k.doubt);
	if (k.hook.pid > 0 && r >= 0)
		r = proc_wait(&k.hook, sig, WAIT_FOREVER, e);
	proc_done(&k.hook);
	if (k.timer >= 0)
		close(k.timer);
	return r < 0 ? -1 : 0;
}

int hold_on(struct grips *g, const struct sig *sig, int64_t until_ns, struct err *e)
{
	struct pollfd fds[] = {{.fd = sig->fd, .events = POLLIN}, {.events = POLLIN}};
	struct sig_got got;
	struct err why;
	int r = 0;

	fds[1].fd = wait_open_timer(e);
	if (fds[1].fd < 0)
		return -1;
	while (r == 0 && clock_boot_ns() < until_ns && grips_renew(g, &why)) {
		r = wait_set_timer(fds[1].fd, least(grips_next(g), until_ns), e);
		if (r == 0 && wait_ready(fds, 2, WAIT_FOREVER, e) < 0)
			r = -1;
		while (r == 0 && sig_next(sig, &got) == 1)
			if (is_end(got.signal))
				until_ns = 0;
	}
	close(fds[1].fd);
	return r;
}
