#include "net/client/remote.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/backoff.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/rand.h"
#include "os/wait.h"

#define HOLD_NS             (4 * CLOCK_NS_PER_SEC)
#define TEXT_MAX            200 /* Maximum number of bytes of a reply to quote in a message. */
#define IDEMPOTENCY_KEY_LEN 32  /* Length of an idempotency key: 128 random bits in hex. */

static const struct backoff pauses = {20 * CLOCK_NS_PER_MS, CLOCK_NS_PER_SEC};

uint64_t remote_random(void)
{
	uint64_t n;
	struct err e;

	return rand_bytes(&n, sizeof(n), &e) == 0 ? n : (uint64_t)clock_mono_ns();
}

void remote_set_credentials(struct remote *r, struct httpc_config *cfg, const struct credentials *c)
{
	r->bearer = c->bearer;
	r->read_bearer = c->read_bearer;
	cfg->key = c->key;
	cfg->key_is_token = c->key_is_token;
	cfg->read_key = c->read_key;
}

/* ---- Requests. */

struct span remote_base_path(const struct url *url)
{
	struct span path = span_str(url->scheme == URL_UNIX ? "" : url->path);

	while (path.len > 0 && path.p[path.len - 1] == '/')
		path.len--;
	return path;
}

uint16_t remote_default_port(const struct url *url, uint16_t daemon_port)
{
	if (remote_base_path(url).len == 0)
		return daemon_port;
	return url->scheme == URL_HTTPS ? 443 : 80;
}

void remote_set_target(struct buf *target, const struct url *url, const char *route)
{
	const struct span path = remote_base_path(url);

	buf_clear(target);
	for (size_t i = 0; i < path.len; i++)
		if (path.p[i] == '/')
			buf_add_char(target, '/');
		else
			http_percent_encode(target, (struct span){path.p + i, 1});
	buf_add_str(target, route);
}

void remote_request_begin(struct remote_request *q, const char *method, const char *path,
                          struct span rest)
{
	q->method = method;
	buf_clear(&q->target);
	buf_add_str(&q->target, path);
	http_percent_encode(&q->target, rest);
}

void remote_request_param(struct remote_request *q, const char *name, const char *value)
{
	bool first = q->target.len == 0 || memchr(q->target.data, '?', q->target.len) == NULL;

	buf_add_char(&q->target, first ? '?' : '&');
	buf_add_str(&q->target, name);
	if (value == NULL)
		return;
	buf_add_char(&q->target, '=');
	http_percent_encode(&q->target, span_str(value));
}

void remote_request_param_u64(struct remote_request *q, const char *name, uint64_t value)
{
	char digits[TEXT_U64_LEN + 1];

	digits[text_put_u64(digits, value)] = '\0';
	remote_request_param(q, name, digits);
}

void remote_request_done(struct remote_request *q)
{
	buf_done(&q->target);
}

/* ---- Replies. */

struct span remote_reply_text(const struct http_in *reply)
{
	struct span s = http_in_body(reply);

	while (s.len > 0 && (s.p[s.len - 1] == '\n' || s.p[s.len - 1] == '\r'))
		s.len--;
	if (s.len > TEXT_MAX)
		s.len = TEXT_MAX;
	return s;
}

int remote_set_reply_error(const struct remote *r, const struct http_in *reply, int code,
                           struct err *e)
{
	struct span text = remote_reply_text(reply);
	const char *reason = http_reason(http_in_status(reply));

	/* The HTML error page of a proxy says no more than its status. */
	if (text.len == 0 || text.p[0] == '<')
		text = span_str(reason);
	return err_set(e, code, "'%s': %.*s (%u)", httpc_host(r->http), (int)text.len, text.p,
	               http_in_status(reply));
}

/* ---- A single attempt. */

struct remote_attempts {
	const struct remote_request *q;
	char idempotency_key[IDEMPOTENCY_KEY_LEN + 1];
	bool unknown;   /* A reply was lost, so the write may have been executed. */
	bool may_retry; /* Another attempt is safe and may succeed. */
	int64_t began_ns;
	bool wait_reported; /* The caller has been notified that the request is taking long. */
};

/* Returns the error code to report for a request that got no usable reply. */
static int classify_transport_error(const struct remote *r, const struct err *e,
                                    enum httpc_outcome outcome, bool writes)
{
	/*
	 * All hosts belong to clusters other than the requested one, so nothing was executed in the
	 * requested cluster.
	 */
	if (e->code == EXDEV && httpc_cluster(r->http)[0] == '\0')
		return EXDEV;
	if (writes && outcome == HTTPC_UNKNOWN && !r->caller_retries)
		return REMOTE_UNKNOWN;
	if (e->code == ENOMEM || e->code == EXDEV || e->code == EKEYREJECTED || e->code == EPERM)
		return e->code;
	if (e->code == EAGAIN || (e->code == ETIMEDOUT && outcome == HTTPC_UNKNOWN))
		return REMOTE_BUSY;
	return REMOTE_UNREACHABLE;
}

static int64_t deadline_of(const struct remote *r, const struct remote_request *q)
{
	return q->deadline_ns != 0 ? q->deadline_ns : r->deadline_ns;
}

/*
 * Returns true if a later attempt could succeed after this error.  Unreachable hosts are retried
 * only with retry_unreachable.  A host that timed out counts as reachable.
 */
static bool is_retryable_remote_error(const struct remote *r, const struct err *e)
{
	if (e->code == EAGAIN || e->code == ETIMEDOUT)
		return true;
	return r->retry_unreachable && e->code != ENOMEM && e->code != EXDEV && e->code != EPERM &&
	       !(r->has_other_keys && e->code == EKEYREJECTED);
}

/*
 * Sends the request once.  Returns 0 on success, or else the error code to report.  e->code is then
 * the error of httpc_call(), or EPROTO for an error reply.
 */
static int send_remote_request(struct remote *r, struct remote_attempts *t,
                               const struct http_in **ret, struct err *e)
{
	const struct remote_request *q = t->q;
	struct http_field fields[3];
	struct httpc_request sent = {.method = q->method,
	                             .target = {q->target.data, q->target.len},
	                             .fields = fields,
	                             .body = q->body,
	                             .idempotent = !q->writes || q->idempotent || r->caller_retries,
	                             .safe_at_any_cluster = q->safe_at_any_cluster,
	                             .deadline_ns = deadline_of(r, q),
	                             .answer_ns = q->answer_ns,
	                             .hold_ns = r->kind->hold_ns,
	                             .on_body_piece = q->on_body_piece,
	                             .ctx = q->ctx};
	enum httpc_outcome outcome;
	int code;

	r->status = 0;
	r->wrote = q->writes;
	if (r->bearer.len > 0)
		fields[sent.count++] = (struct http_field){span_str("Authorization"), r->bearer};
	if (q->has_idempotency_key)
		fields[sent.count++] = (struct http_field){
		    span_str("Idempotency-Key"), {t->idempotency_key, IDEMPOTENCY_KEY_LEN}};
	if (q->field.name.len > 0)
		fields[sent.count++] = q->field;
	if (httpc_call(r->http, &sent, ret, &outcome, e) < 0) {
		r->transport_error = e->code;
		t->may_retry = is_retryable_remote_error(r, e);
		t->may_retry &=
		    outcome == HTTPC_NOT_DONE || (sent.idempotent && q->on_body_piece == NULL);
		if (e->code == EKEYREJECTED && r->bearer.len > 0 &&
		    strstr(e->msg, "cluster key") != NULL)
			(void)err_wrap(e, "set SHOAL_KEY_FILE to '' to use only the token");
		if (e->code == ECONNREFUSED && r->advice != NULL)
			(void)err_wrap(e, "%s", r->advice);
		return classify_transport_error(r, e, outcome, q->writes);
	}
	r->status = http_in_status(*ret);
	code = r->kind->classify_reply(*ret, outcome, q->writes);
	if (code == 0)
		return 0;
	t->may_retry = code == REMOTE_BUSY || (code == REMOTE_UNKNOWN && q->idempotent);
	/*
	 * This host rejected the write, but an earlier host, whose reply was lost, may have
	 * executed it.
	 */
	if (q->writes && outcome == HTTPC_UNKNOWN && r->status < 500 && !r->caller_retries)
		code = REMOTE_UNKNOWN;
	remote_set_reply_error(r, *ret, EPROTO, e);
	if (!r->caller_retries)
		httpc_next_host(r->http);
	return code;
}

/*
 * Asks whether the daemon supports idempotency keys.  Returns 1 if it does, 0 if it does not, or -1
 * if no host replies.
 */
static int supports_idempotency_keys(struct remote *r, int64_t deadline_ns)
{
	struct http_field bearer = {span_str("Authorization"), r->bearer};
	struct httpc_request sent = {.method = "GET",
	                             .target = span_str(r->kind->idempotency_probe_path),
	                             .fields = &bearer,
	                             .count = r->bearer.len > 0,
	                             .idempotent = true,
	                             .deadline_ns = deadline_ns};
	const struct http_in *reply;
	enum httpc_outcome outcome;
	struct err e;

	if (httpc_call(r->http, &sent, &reply, &outcome, &e) < 0)
		return -1;
	return http_in_status(reply) == 200;
}

/* Returns true if the token has changed, and uses the new token from then on. */
static bool reload_bearer(struct remote *r)
{
	const struct span bearer = r->read_bearer != NULL ? r->read_bearer() : span_str("");

	if (bearer.len == 0 || span_is(bearer, r->bearer))
		return false;
	r->bearer = bearer;
	return true;
}

int remote_refusal_code(int64_t *since_ns)
{
	if (*since_ns == 0)
		*since_ns = clock_mono_ns();
	return clock_mono_ns() - *since_ns < REMOTE_LONG_NS ? EPERM : EKEYREVOKED;
}

/* Returns `code`, or EKEYREVOKED if the token has now been refused for too long. */
static int track_refusals(struct remote *r, int code)
{
	if (code == 0 && (r->wrote || !r->refused_write))
		r->refused_ns = 0;
	if (code != EPERM || r->bearer.len == 0)
		return code;
	r->refused_write = r->wrote;
	return remote_refusal_code(&r->refused_ns);
}

/*
 * Makes one attempt, and returns 0 or an error code.  Once a write may have been executed, the
 * result stays REMOTE_UNKNOWN until an attempt succeeds.
 */
static int attempt_remote_request(struct remote *r, struct remote_attempts *t,
                                  const struct http_in **ret, struct err *e)
{
	struct err later;
	int n;

	t->may_retry = false;
	if (!t->unknown || !t->q->has_idempotency_key) {
		int code = send_remote_request(r, t, ret, e);

		if (code == EPERM && reload_bearer(r))
			code = send_remote_request(r, t, ret, e);
		t->unknown |= code == REMOTE_UNKNOWN;
		t->may_retry |= t->unknown && t->q->has_idempotency_key;
		return code != 0 && t->unknown ? REMOTE_UNKNOWN : code;
	}
	n = supports_idempotency_keys(r, deadline_of(r, t->q));
	if (n > 0 && send_remote_request(r, t, ret, &later) == 0)
		return 0;
	t->may_retry = n != 0;
	return REMOTE_UNKNOWN;
}

/* ---- Retries. */

/*
 * Returns the minimum time that must remain for another attempt.  A raftd without a leader holds a
 * write for 3 seconds before it replies that nothing was executed.  If we gave up sooner, the
 * outcome would be unknown.
 */
static int64_t min_time_for_retry(const struct remote_attempts *t, const struct err *e)
{
	if (!t->q->writes || t->q->idempotent || t->unknown)
		return 0;
	return e->code == EAGAIN || e->code == EPROTO ? HOLD_NS : 0;
}

/*
 * Sleeps before the next attempt.  Once the request has taken REMOTE_LONG_NS, reports the reason to
 * the caller, once.
 */
static void sleep_before_retry(const struct remote *r, struct remote_attempts *t, int64_t ns,
                               const struct err *e)
{
	if (r->waits != NULL && !t->wait_reported &&
	    clock_mono_ns() - t->began_ns >= REMOTE_LONG_NS) {
		r->waits(e);
		t->wait_reported = true;
	}
	wait_pause(clock_mono_ns() + ns);
}

int remote_call(struct remote *r, const struct remote_request *q, const struct http_in **ret,
                struct err *e)
{
	struct remote_attempts t = {.q = q, .began_ns = clock_mono_ns()};
	struct err reply_error = {.code = 0};
	int reply_error_code = 0;

	e->code = 0;
	if (buf_ok(&q->target, e) < 0)
		return -1;
	if (q->has_idempotency_key)
		snprintf(t.idempotency_key, sizeof(t.idempotency_key), "%016jx%016jx",
		         (uintmax_t)remote_random(), (uintmax_t)remote_random());
	for (uint32_t attempt = 1;; attempt++) {
		int code = track_refusals(r, attempt_remote_request(r, &t, ret, e));
		int64_t pause;

		if (code == 0)
			return 0;
		/*
		 * An earlier error reply is more informative than a final timeout, so report that
		 * reply.
		 */
		if (e->code == EPROTO || e->code == EAGAIN) {
			reply_error = *e;
			reply_error_code = code;
		} else if (e->code == ETIMEDOUT && reply_error.code != 0) {
			*e = reply_error;
			code = code == REMOTE_UNREACHABLE ? reply_error_code : code;
		}
		pause = backoff_delay_ns(&pauses, attempt, remote_random());
		if (!t.may_retry || r->caller_retries ||
		    pause + min_time_for_retry(&t, e) >= deadline_of(r, q) - clock_mono_ns()) {
			e->code = code;
			if (code == REMOTE_BUSY && !r->caller_retries && r->kind->explain != NULL)
				r->kind->explain(r, e);
			return -1;
		}
		sleep_before_retry(r, &t, pause, e);
	}
}
