/* supervisor_http: sends the HTTP request of a step, and interprets the reply. */
#include <errno.h>
#include <unistd.h>

#include "net/client/httpc.h"
#include "net/http/http_date.h"
#include "os/clock.h"
#include "os/proc/coproc.h"
#include "os/proc/proc_env.h"
#include "os/wait.h"
#include "sagarun/call/request.h"
#include "sagarun/run/supervisor.h"

/* Timeout for requests that have no deadline of their own. */
#define DEFAULT_TIMEOUT_MS 60000

#define STATUS_ACCEPTED  202
#define STATUS_CONFLICT  409
#define STATUS_TOO_EARLY 425

/*
 * First delay before repeating a request that the server is still processing.  It doubles each
 * time.
 */
#define FIRST_PAUSE_NS (100 * CLOCK_NS_PER_MS)

static const struct saga_http *supervisor_http_def(const struct supervisor *w)
{
	return saga_http_of(saga_phase_command(supervisor_step_def(w), w->end.phase));
}

/*
 * Returns the seconds that the Retry-After header specifies as a number or date, 0 if its value is
 * invalid, or -1 if the header is missing.
 */
static int64_t step_retry_after_seconds(const struct http_in *in)
{
	const struct span value = http_in_header(in, "Retry-After");
	const struct span date = http_in_header(in, "Date");
	int64_t now_ns = clock_wall_ns();
	struct err ignored;
	int64_t ns;

	if (value.p == NULL)
		return -1;
	/* A date is compared with the server's own clock, which may differ from ours. */
	if (date.p != NULL)
		(void)http_date_parse(date, &now_ns, &ignored);
	ns = http_retry_after_ns(value, now_ns);
	if (ns > SAGA_AFTER_MAX * CLOCK_NS_PER_SEC)
		return SAGA_AFTER_MAX;
	return ns > 0 ? (ns + CLOCK_NS_PER_SEC - 1) / CLOCK_NS_PER_SEC : 0;
}

static void record_http_reply(struct supervisor *w, const struct http_in *in)
{
	struct span body = http_in_body(in);
	const bool is_cut_off = body.len > ATTEMPT_OUTPUT_MAX;
	int64_t after_s = step_retry_after_seconds(in);
	struct buf message = {0};

	w->end.why = SAGA_HTTP;
	w->end.status = (int)http_in_status(in);
	w->end.after_s = after_s > 0 ? (uint32_t)after_s : 0;
	if (w->end.status == STATUS_TOO_EARLY ||
	    (w->end.status == STATUS_ACCEPTED && after_s >= 0)) {
		w->end.why = SAGA_ONGOING;
	} else if (saga_classify(supervisor_step_def(w), w->end.phase, SAGA_HTTP, w->end.status) !=
	           SAGA_OK) {
		/* The end of a body that was cut off could be the start of a secret. */
		buf_add(&message, body.p, is_cut_off ? 0 : body.len);
		supervisor_set_message(w, &message);
		buf_done(&message);
	} else if (supervisor_step_def(w)->output != SAGA_OUTPUT_NONE &&
	           w->end.phase != SAGA_UNDO) {
		if (is_cut_off)
			supervisor_set_failure(w, SAGA_BAD_OUTPUT,
			                       "its output is larger than 1 MiB");
		else
			supervisor_set_output(w, body);
	}
}

static void record_http_failure(struct supervisor *w, enum httpc_outcome outcome,
                                const struct err *e)
{
	struct err later = *e;

	/*
	 * An unreachable server may come back, but an untrusted certificate is a permanent error.
	 */
	later.code = e->code == EKEYREJECTED || e->code == EINVAL ? EINVAL : EIO;
	w->is_unreachable = later.code == EIO;
	if (outcome == HTTPC_NOT_DONE)
		supervisor_set_not_run(w, &later);
	else
		supervisor_set_failure(w, e->code == ETIMEDOUT ? SAGA_TIMEOUT : SAGA_DISCONNECTED,
		                       e->msg);
}

/*
 * Builds the path of the file with the trusted certificates.  A relative path starts from the
 * directory where the saga began.
 */
static int build_step_ca_path(const struct supervisor *w, const struct call_context *x,
                              struct buf *ca, struct err *e)
{
	const char *name = supervisor_http_def(w)->ca;

	if (name == NULL)
		return 0;
	if (name[0] != '/')
		buf_printf(ca, "%s/", w->place->journal->dir.data);
	return call_expand_string(ca, x, w->end.step, name, e);
}

/* ---- Locks for a request.  They are held by an idle command that runs under dlock. */

/*
 * Marks the request as not sent because its locks were not acquired, with dlock's message as the
 * reason.
 */
static void record_lock_failure(struct supervisor *w, struct coproc *holder, const char *why)
{
	int status = holder->command.proc.ended ? holder->command.proc.code : EX_UNAVAILABLE;
	struct err e;

	err_set(&e, status == EX_UNAVAILABLE || status == DLOCK_STATUS_LOST ? EIO : EINVAL, "%s",
	        why);
	supervisor_set_not_run(w, &e);
	if (holder->err.len > 0) {
		buf_clear(&w->message);
		supervisor_set_message(w, &holder->err);
	}
}

/*
 * Starts the command that holds the locks, and sends it a line.  The line is echoed as soon as the
 * command runs, which shows that the locks are held.  Returns true in that case.
 */
static bool acquire_request_locks(struct supervisor *w, const struct call_context *x,
                                  int64_t deadline_ns, struct coproc *holder)
{
	struct coproc_spec spec = {
	    .tee_stderr = true, .watchdog_fd = w->lock_fd, .lease_fd = w->lease_fd};
	enum coproc_result r = COPROC_FAILED;
	struct saga_call call = {0};
	struct span line;
	struct err e;

	if (supervisor_change_dir(w, x, &e) < 0 ||
	    call_build(&call, x, w->end.step, w->end.phase, w->end.attempt, &e) < 0) {
		supervisor_set_not_run(w, &e);
		call_done(&call);
		return false;
	}
	spec.argv = call.argv;
	spec.env = call.env;
	if (coproc_start(holder, &spec, &e) == 0) {
		coproc_send(holder, "\n", 1);
		r = coproc_read_line(holder, 1, &line, deadline_ns, &e);
		if (r == COPROC_END)
			r = coproc_wait(holder, deadline_ns, &e) == COPROC_READY ? r
			                                                         : COPROC_TIMEOUT;
		if (r != COPROC_READY)
			record_lock_failure(
			    w, holder, r == COPROC_FAILED ? e.msg : "the lock was not acquired");
	} else {
		supervisor_set_not_run(w, &e);
	}
	call_done(&call);
	return r == COPROC_READY;
}

/*
 * Releases the locks.  If a lock was lost during the request, another process may have changed the
 * same resource, so the outcome is unknown.
 */
static void release_request_locks(struct supervisor *w, struct coproc *holder)
{
	struct err e;

	coproc_end_input(holder);
	if (coproc_wait(holder, WAIT_FOREVER, &e) == COPROC_READY && holder->command.proc.code == 0)
		return;
	buf_clear(&w->output);
	supervisor_set_failure(w, SAGA_DISCONNECTED, "the lock was lost");
}

/* ---- The request. */

/*
 * Returns true if the server is still processing an earlier attempt.  Status 409 is normally a
 * failure, but a server that implements Idempotency-Key also replies with it to a repeated request
 * while the first is in progress.  This applies only if an earlier outcome is unknown.
 */
static bool is_still_processing(const struct supervisor *w, const struct http_in *in)
{
	const struct saga_http *http = saga_http_of(&supervisor_step_def(w)->run);

	return http_in_status(in) == STATUS_CONFLICT && w->end.phase == SAGA_RUN &&
	       w->place->journal->saga->steps[w->end.step].maybe_done &&
	       !(http->has_expect && saga_codes_have(&http->expect, STATUS_CONFLICT)) &&
	       !saga_codes_have(&http->fail, STATUS_CONFLICT);
}

/*
 * Like httpc_call(), but repeats the request until the deadline while the server is still
 * processing it.
 */
static int send_until_processed(const struct supervisor *w, struct httpc *c,
                                const struct httpc_request *request, const struct http_in **ret,
                                enum httpc_outcome *outcome, struct err *e)
{
	int64_t pause_ns = FIRST_PAUSE_NS;

	for (;; pause_ns *= 2) {
		int r = httpc_call(c, request, ret, outcome, e);
		int64_t after_ns = r < 0 ? 0 : step_retry_after_seconds(*ret) * CLOCK_NS_PER_SEC;
		int64_t next_ns = clock_mono_ns() + (after_ns > pause_ns ? after_ns : pause_ns);

		if (r < 0 || !is_still_processing(w, *ret))
			return r;
		*outcome = HTTPC_UNKNOWN;
		if (next_ns > request->deadline_ns)
			next_ns = request->deadline_ns;
		if (wait_ready(NULL, 0, next_ns, e) < 0)
			return -1;
		if (next_ns == request->deadline_ns)
			return err_set(e, ETIMEDOUT,
			               "the server is still processing the request (409)");
	}
}

static void send_step_request(struct supervisor *w, const struct saga_request *r, const char *ca,
                              int64_t deadline_ns)
{
	struct httpc_config cfg = {.url = &r->server,
	                           .port = r->server.scheme == URL_HTTPS ? 443 : 80,
	                           /* The extra byte shows that the body exceeds the limit. */
	                           .limits.body_max = ATTEMPT_OUTPUT_MAX + 1,
	                           .is_third_party = true,
	                           .redirects = supervisor_http_def(w)->redirects,
	                           .trust = {.only = ca, .setting = "the \"ca\" field"}};
	struct httpc_request request = {.method = supervisor_http_def(w)->method,
	                                .target = {r->target.data, r->target.len},
	                                .fields = r->fields,
	                                .count = r->count,
	                                .secret = r->secret,
	                                .body = {r->body.data, r->body.len},
	                                .deadline_ns = deadline_ns < WAIT_FOREVER
	                                                   ? deadline_ns
	                                                   : wait_deadline_ms(DEFAULT_TIMEOUT_MS)};
	enum httpc_outcome outcome = HTTPC_NOT_DONE;
	const struct http_in *in;
	struct err e;
	struct httpc *c = httpc_new(&cfg, &e);

	if (c == NULL)
		supervisor_set_not_run(w, &e);
	else if (send_until_processed(w, c, &request, &in, &outcome, &e) < 0)
		record_http_failure(w, outcome, &e);
	else
		record_http_reply(w, in);
	httpc_free(c);
}

/* libcurl reads the proxies from this process's variables. */
static void send_with_saga_variables(struct supervisor *w, const struct saga_request *r,
                                     const char *ca, int64_t deadline_ns)
{
	struct err e;
	char **own = proc_env_enter(w->place->journal->def->env, &e);

	if (own == NULL) {
		supervisor_set_not_run(w, &e);
		return;
	}
	send_step_request(w, r, ca, deadline_ns);
	proc_env_leave(own);
}

/* The request is sent by this process, so a lost lease has to kill this process. */
static int attach_lease_watchdog(const struct supervisor *w, struct proc *ret, struct err *e)
{
	const struct proc_spec spec = {
	    .watchdog = true, .stop_signal = SIGKILL, .lease_fd = w->lease_fd};

	if (w->lease_fd == 0)
		return 0;
	if (proc_is_lease_lost(w->lease_fd))
		return err_set(e, PROC_LEASE_LOST, "the lease has been lost");
	return proc_attach(ret, &spec, getpid(), e);
}

void supervisor_run_request(struct supervisor *w)
{
	struct call_context x = attempt_context(w->place);
	int64_t deadline_ns = supervisor_deadline(w);
	struct coproc holder = {0};
	struct proc self = {0};
	struct saga_request r = {0};
	struct buf ca = {0};
	struct err e = {0};

	/* TERM may kill this process.  The runner then records the attempt as SAGA_STOPPED. */
	sigprocmask(SIG_SETMASK, w->place->mask, NULL);
	supervisor_listen_for_refusal(w, &x);
	if (supervisor_sync_start_record(w, &e) < 0 || attach_lease_watchdog(w, &self, &e) < 0 ||
	    request_build(&r, &x, w->end.step, w->end.phase, w->end.attempt, &e) < 0 ||
	    build_step_ca_path(w, &x, &ca, &e) < 0)
		supervisor_set_not_run(w, &e);
	else if (!saga_step_has_lock(supervisor_step_def(w)))
		send_with_saga_variables(w, &r, ca.data, deadline_ns);
	else if (acquire_request_locks(w, &x, deadline_ns, &holder)) {
		send_with_saga_variables(w, &r, ca.data, deadline_ns);
		release_request_locks(w, &holder);
	}
	supervisor_check_refusal(w, w->end.why == SAGA_NOT_RUN ? holder.command.proc.code : 0);
	coproc_done(&holder);
	if (self.pid > 0)
		proc_detach(&self);
	request_done(&r);
	buf_done(&ca);
}
