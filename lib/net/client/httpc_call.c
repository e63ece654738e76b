/* httpc_call: tries the hosts of a URL in turn, and checks that they belong to one cluster. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "net/client/httpc_impl.h"
#include "net/client/httpc_probe.h"
#include "net/client/httpc_trace.h"
#include "os/clock.h"

#define ERROR_MAX 100 /* Maximum number of bytes of a reply body to quote in an error message. */

/*
 * Returns true if an idle connection cannot be reused, because the server has closed it or has sent
 * unrequested bytes.
 */
static bool is_connection_stale(int fd)
{
	char byte;
	ssize_t n = recv(fd, &byte, 1, MSG_PEEK);

	return n >= 0 || (errno != EAGAIN && errno != EINTR);
}

static void record_host_failure(struct httpc *c, const struct err *e)
{
	buf_printf(&c->host_errors, "%s'%s': %s", c->host_errors.len > 0 ? "; " : "", c->host,
	           e->msg);
}

/* Returns true if the request may be sent again after this failure. */
static bool may_resend_request(const struct exchange *x, enum httpc_outcome outcome,
                               const struct err *e)
{
	if (e->code == ENOMEM || e->code == ECANCELED || x->body_delivered)
		return false;
	if (clock_mono_ns() >= x->r->deadline_ns)
		return false;
	return outcome == HTTPC_NOT_DONE || x->r->idempotent;
}

/* Decides from an error reply whether the server may have executed the request. */
static enum httpc_outcome outcome_of_error_reply(const struct http_in *in)
{
	struct span reported = http_in_header(in, "X-Raftd-Outcome");

	if (http_in_status(in) < 500)
		return HTTPC_NOT_DONE;
	return span_is(reported, (struct span){"none", 4}) ? HTTPC_NOT_DONE : HTTPC_UNKNOWN;
}

/*
 * Sets e to EAGAIN with the status and text of an error reply, such as "500 No cluster leader".
 * Returns -1.
 */
static int set_error_from_reply(const struct http_in *in, struct err *e)
{
	struct span text = http_in_body(in);
	size_t len = text.len < ERROR_MAX ? text.len : ERROR_MAX;

	while (len > 0 && (text.p[len - 1] == '\n' || text.p[len - 1] == '\r'))
		len--;
	return err_set(e, EAGAIN, "%u %.*s", http_in_status(in), (int)len,
	               len > 0 ? text.p : http_reason(http_in_status(in)));
}

/*
 * Returns true if a host of another cluster rejected the request with a 4xx status, and thus did
 * not execute it.
 */
static bool was_rejected_by_other_cluster(const struct httpc *c, const struct err *e)
{
	return e->code == EXDEV && http_in_status(c->in) / 100 == 4;
}

/*
 * Sends the request to the current host.  Returns 1 if the reply is to be returned to the caller, 0
 * if it is a server error and the next host should be tried, or -1 if there is no usable reply.
 * Once *outcome is HTTPC_UNKNOWN, it keeps that value.
 */
static int call_current_host(struct httpc *c, struct exchange *x, size_t hosts_left,
                             enum httpc_outcome *outcome, struct err *e)
{
	if (httpc_try_host(c, x, hosts_left, e) < 0) {
		if (x->sent > 0 && !was_rejected_by_other_cluster(c, e))
			*outcome = HTTPC_UNKNOWN;
		return -1;
	}
	if (x->was_resent || outcome_of_error_reply(c->in) == HTTPC_UNKNOWN)
		*outcome = HTTPC_UNKNOWN;
	if (http_in_status(c->in) < 500 || hosts_left <= 1)
		return 1;
	set_error_from_reply(c->in, e);
	return may_resend_request(x, *outcome, e) ? 0 : 1;
}

/*
 * Chooses the error code to report after several hosts have failed; `before` is the choice so far.
 * A timeout of a request that was sent has priority, because the host may still execute it.  EXDEV
 * and ENXIO have the lowest priority, because a host that is down may come back, whereas a host of
 * another cluster stays there.
 */
static int choose_error_code(int before, int code, bool sent)
{
	if (before == 0 || code == ENOMEM || code == ECANCELED || (code == ETIMEDOUT && sent))
		return code;
	return before == ETIMEDOUT || code == EXDEV || code == ENXIO ? before : code;
}

static int call_with_failover(struct httpc *c, const struct httpc_request *r,
                              enum httpc_outcome *outcome, struct err *e)
{
	size_t left = c->hosts;
	bool got_error_reply = false;
	bool may_postpone = c->hosts > 1;
	struct exchange x;
	int code = 0;

	*outcome = HTTPC_NOT_DONE;
	buf_clear(&c->host_errors);
	if (c->fd >= 0 && is_connection_stale(c->fd))
		httpc_disconnect(c);
	do {
		bool reused = c->fd >= 0;
		int status;

		x = (struct exchange){.r = r, .may_postpone = may_postpone};
		may_postpone = false;
		status = call_current_host(c, &x, left, outcome, e);
		if (status > 0)
			return 0;
		if (x.is_postponed && may_resend_request(&x, *outcome, e)) {
			httpc_next_host(c);
			continue;
		}
		/*
		 * A reused connection can end at any time without its host being at fault, so retry
		 * the same host on a new connection.
		 */
		if (reused && status < 0 && !x.begun && e->code != ETIMEDOUT &&
		    may_resend_request(&x, *outcome, e))
			continue;
		got_error_reply |= status == 0;
		code = choose_error_code(code, e->code, x.sent > 0);
		record_host_failure(c, e);
		httpc_next_host(c);
		left--;
	} while (left > 0 && may_resend_request(&x, *outcome, e));
	/* Hosts that ?cluster= excludes count as a replacement only if no other host is left. */
	if (code == EXDEV)
		httpc_cluster_record_other(&c->cluster);
	if (c->host_errors.len > 0 && !c->host_errors.failed)
		err_set(e, got_error_reply && e->code != ENOMEM ? EAGAIN : code, "%.*s",
		        (int)c->host_errors.len, c->host_errors.data);
	return -1;
}

int64_t httpc_cluster_replaced_ns(const struct httpc *c)
{
	return c->cluster.id[0] == '\0' ? 0 : c->cluster.last_other_ns - c->cluster.first_other_ns;
}

/* ---- The first call to a cluster. */

/* Returns true if the request may be sent before we know that all hosts belong to one cluster. */
static bool is_safe_at_any_cluster(const struct httpc_request *r)
{
	return r->safe_at_any_cluster ||
	       (strcmp(r->method, "GET") == 0 && r->on_body_piece == NULL && r->answer_ns == 0);
}

/*
 * Sends the request while it probes all other hosts for their cluster.  Fails with EXDEV if the
 * clusters differ.
 */
static int call_and_compare_clusters(struct httpc *c, const struct httpc_request *r,
                                     enum httpc_outcome *outcome, struct err *e)
{
	struct httpc_host_cluster reported[URL_HOSTS_MAX];
	struct httpc_probe *probe = c->hosts > 1 ? httpc_probe_begin(&c->cfg, c->at) : NULL;
	int status = call_with_failover(c, r, outcome, e);
	size_t count = httpc_probe_end(probe, reported);

	if (status < 0)
		return -1;
	if (httpc_cluster_compare(&c->cluster, c->host, reported, count, e) < 0) {
		httpc_disconnect(c);
		*outcome = HTTPC_NOT_DONE;
		return -1;
	}
	c->clusters_compared = true;
	return 0;
}

static int make_first_cluster_call(struct httpc *c, const struct httpc_request *r,
                                   enum httpc_outcome *outcome, struct err *e)
{
	const struct httpc_request probe = {.method = "GET",
	                                    .target = span_str(HTTPC_PROBE_PATH),
	                                    .idempotent = true,
	                                    .deadline_ns = r->deadline_ns};

	if (is_safe_at_any_cluster(r))
		return call_and_compare_clusters(c, r, outcome, e);
	if (call_and_compare_clusters(c, &probe, outcome, e) < 0) {
		*outcome = HTTPC_NOT_DONE;
		return -1;
	}
	return call_with_failover(c, r, outcome, e);
}

int httpc_call(struct httpc *c, const struct httpc_request *r, const struct http_in **ret,
               enum httpc_outcome *outcome, struct err *e)
{
	bool first =
	    c->cfg.is_cluster && !c->clusters_compared && (c->hosts > 1 || c->cfg.cluster != NULL);
	struct httpc_traced traced;
	int status;

	r = httpc_trace_begin(&traced, r, c->host);
	status = first ? make_first_cluster_call(c, r, outcome, e)
	               : call_with_failover(c, r, outcome, e);
	httpc_trace_end(&traced, status < 0 ? 0 : http_in_status(c->in));
	if (status == 0)
		*ret = c->in;
	return status;
}
