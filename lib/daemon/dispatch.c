#include "daemon/dispatch.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "daemon/page.h"
#include "daemon/prometheus.h"
#include "daemon/request_spans.h"
#include "net/secure/channel.h"
#include "net/server/http_server_errors.h"

#define PROMETHEUS_TEXT "text/plain; version=0.0.4; charset=utf-8"
#define OPEN_BODY_MAX   4096
/* The limit of connections is logged again only if no connection was refused for this long. */
#define FULL_LOG_GAP_MS 600000

/* ---- Routing a request */

static void reply_route_not_found(const struct api_request *r)
{
	if (r->spec->not_found != NULL)
		api_reply_text(r->call, 404, r->spec->not_found);
	else
		api_send(r->call, 404, &(struct api_head){0}, (struct span){"", 0});
}

struct grant dispatch_grant(const struct api_request *r)
{
	if (r->spec->grant != NULL)
		return r->spec->grant(r->api, r->call);
	return access_grant(&r->serve->access, serve_tokens(r->serve), r->call,
	                    api_bearer_token(http_call_request(r->call)));
}

static bool has_right_with_slash(const struct grant *g, enum grant_right needed, struct span key)
{
	struct buf prefix = {0};
	bool has_right;

	buf_add(&prefix, key.p, key.len);
	buf_add_char(&prefix, '/');
	has_right = grant_has_key(g, needed, buf_span(&prefix));
	buf_done(&prefix);
	return has_right;
}

/* Consul's clients look for the first two words. */
void dispatch_refuse(const struct api_request *r, const struct grant *g, enum grant_right needed,
                     struct span key)
{
	const char *advice = r->spec->token_advice != NULL
	                         ? r->spec->token_advice
	                         : "other users need a token from the daemon's --token-file";
	struct buf text = {0};

	buf_add_str(&text, "Permission denied: ");
	if (g->right != GRANT_NOTHING)
		buf_printf(&text, "the token '%.*s' lacks the right '%s'", (int)g->name.len,
		           g->name.p, grant_right_name(needed));
	else if (g->is_token)
		buf_add_str(&text, "the access token is unknown, or has been removed");
	else if (r->serve->access.has_token_file)
		buf_add_str(&text, "this request needs an access token");
	else
		buf_printf(&text, "only root and the daemon's user need no token, on loopback; %s",
		           advice);
	if (g->prefixes.len > 0 && key.len > 0)
		buf_printf(&text, " for '%.*s'", (int)key.len, key.p);
	else if (g->prefixes.len > 0 && needed != GRANT_ADMIN && grant_has_right(g, needed))
		buf_add_str(&text, " for all keys");
	if (key.len > 0 && has_right_with_slash(g, needed, key))
		buf_add_str(&text, "; end the prefix with a slash");
	api_send_text(r->call, 403, &(struct api_head){0}, buf_span(&text));
	buf_done(&text);
}

bool dispatch_admit(const struct api_request *r, const struct grant *g, enum route_right needed)
{
	const char *why;

	if (!access_allows(&r->serve->access, r->call, g, needed)) {
		dispatch_refuse(r, g, route_grant_right(needed), span_str(""));
		return false;
	}
	why = access_browser_refusal(&r->serve->access, r->call, g, needed);
	if (why != NULL)
		api_reply_text(r->call, 403, why);
	else if (g->right != GRANT_NOTHING)
		http_call_trust(r->call);
	return why == NULL;
}

/*
 * Returns true if the path belongs to a route group.  A group with an empty path matches
 * everything, so it counts only if one of its routes has the path.
 */
static bool has_route_group(const struct route_found *f)
{
	return f->group != NULL &&
	       (f->group->path[0] != '\0' || f->route != NULL || f->methods[0] != '\0');
}

/*
 * Finds the request's route and checks the client's access, using only the headers.  Returns false
 * after sending an error reply.
 */
static bool route_and_admit_request(struct api_request *r, struct route_found *ret)
{
	const struct http_in *in = http_call_request(r->call);
	const char *why = access_connection_refusal(&r->serve->access, r->call);
	struct span path;
	struct grant g;

	if (why != NULL) {
		api_reply_text(r->call, 403, why);
		return false;
	}
	r->method = http_in_method(in);
	http_target_split(http_in_target(in), &path, &r->query.text);
	route_find(r->spec->routes, r->method, path, ret);
	r->rest = ret->rest;
	if (!has_route_group(ret)) {
		reply_route_not_found(r);
		return false;
	}
	if (r->spec->admit != NULL)
		return r->spec->admit(r, ret);
	g = dispatch_grant(r);
	return dispatch_admit(r, &g, ret->needed);
}

static struct api_request make_api_request(const struct dispatch *d, struct http_call *c)
{
	return (struct api_request){
	    .spec = d->spec, .api = d->api, .serve = d->serve, .call = c, .body = {"", 0}};
}

static bool on_dispatch_headers(void *ctx, struct http_call *c)
{
	struct api_request r = make_api_request(ctx, c);
	struct route_found found;

	return route_and_admit_request(&r, &found);
}

/*
 * Returns the maximum body size for a request.  Routes that need no access right are open to all
 * clients and have no use for a body, so their limit is small.
 */
static uint64_t route_body_limit(void *ctx, const struct http_in *in)
{
	const struct dispatch *d = ctx;
	const struct http_limits *l = &d->spec->limits;
	struct route_found found;
	struct span path;
	struct span query;

	http_target_split(http_in_target(in), &path, &query);
	route_find(d->spec->routes, http_in_method(in), path, &found);
	if (has_route_group(&found) &&
	    (found.needed == ROUTE_OPEN || found.needed == ROUTE_METRICS))
		return OPEN_BODY_MAX;
	return l->body_max_of != NULL ? l->body_max_of(d->api, in) : l->body_max;
}

/* The query is left out, because it may contain a token. */
static void log_admin_request(const struct api_request *r)
{
	const struct grant g = dispatch_grant(r);
	struct span target = http_in_target(http_call_request(r->call));
	const struct span path = span_cut(&target, '?');
	char request[200], name[200];

	snprintf(request, sizeof(request), "%.*s %.*s", (int)r->method.len, r->method.p,
	         (int)path.len, path.p);
	snprintf(name, sizeof(name), "%.*s", (int)g.name.len, g.name.p);
	log_event(&r->serve->log, LOG_INFO, "administrative request",
	          (const struct log_field[]){{.name = "request", .text = request},
	                                     {.name = g.is_token ? "token" : "by", .text = name},
	                                     {.name = "peer", .text = http_call_peer(r->call)}},
	          3);
}

void dispatch_serve(const struct api_request *r, const struct route_found *to)
{
	if (to->needed == ROUTE_ADMIN && !api_is_safe_method(r->method))
		log_admin_request(r);
	if (to->route != NULL)
		to->route->serve(r);
	else if (to->methods[0] != '\0')
		(void)api_refuse_method(r->call, to->methods);
	else
		reply_route_not_found(r);
}

static void on_dispatch_request(void *ctx, struct http_call *c)
{
	struct api_request r = make_api_request(ctx, c);
	struct route_found found;

	r.body = http_in_body(http_call_request(c));
	if (route_and_admit_request(&r, &found) &&
	    (r.spec->is_ready == NULL || r.spec->is_ready(&r, &found)))
		dispatch_serve(&r, &found);
}

static void on_dispatch_client_gone(void *ctx, struct http_call *c)
{
	const struct dispatch *d = ctx;
	struct pending_call *p = http_call_user(c);

	if (d->spec->gone != NULL)
		d->spec->gone(d->api, c);
	else if (p != NULL)
		p->cancel(p);
}

/* Records a trace span for a finished request, with a name such as "raftd PUT /v1/kv/". */
static void trace_finished_request(void *ctx, struct http_call *c, unsigned status, int64_t took_ns)
{
	const struct dispatch *d = ctx;
	const struct http_in *in = http_call_request(c);
	struct route_found found;
	struct span path, query;
	char name[TRACE_NAME_MAX];

	http_target_split(http_in_target(in), &path, &query);
	route_find(d->spec->routes, http_in_method(in), path, &found);
	if (found.route == NULL)
		return;
	snprintf(name, sizeof(name), "%s %.*s %s%s%.*s", d->spec->name, (int)http_in_method(in).len,
	         http_in_method(in).p, found.group->path, *found.route->path != '\0' ? "/" : "",
	         (int)strcspn(found.route->path, "?"), found.route->path);
	request_spans_add(d->serve->spans, in, name, status, took_ns);
}

static void on_encrypted_channel_error(void *ctx, const char *peer, const struct err *why)
{
	const struct dispatch *d = ctx;

	access_log_channel_error(&d->serve->access, uv_now(&d->serve->loop), peer, why);
}

static void find_token_key(void *ctx, struct channel *s)
{
	const struct dispatch *d = ctx;
	const struct tokens *t = serve_tokens(d->serve);

	if ((t == NULL || !access_try_token_keys(t, s)) && d->spec->find_token_key != NULL)
		d->spec->find_token_key(d->api, s);
}

static void log_connection_limit(void *ctx, uint32_t limit)
{
	struct serve *s = ((const struct dispatch *)ctx)->serve;

	if (s->full_at_ms == 0 || uv_now(&s->loop) - s->full_at_ms >= FULL_LOG_GAP_MS)
		log_event(&s->log, LOG_WARN,
		          "too many connections: new clients are refused, and have to retry",
		          (const struct log_field[]){{.name = "limit", .number = limit}}, 1);
	s->full_at_ms = uv_now(&s->loop);
}

int dispatch_listen(struct dispatch *d, struct err *e)
{
	struct http_server_config config = {
	    .limits = d->spec->limits,
	    .uploads_max = d->spec->uploads_max,
	    .too_large = d->spec->too_large,
	    .admit = on_dispatch_headers,
	    .request = on_dispatch_request,
	    .gone = on_dispatch_client_gone,
	    .replied = d->serve->spans != NULL ? trace_finished_request : NULL,
	    .encryption_error = on_encrypted_channel_error,
	    .find_token_key = find_token_key,
	    .full = log_connection_limit,
	    .ctx = d,
	};

	config.limits.body_max_of = route_body_limit;
	config.limits.arg = d;
	return serve_listen(d->serve, &config, e);
}

int dispatch_get_param(const struct api_request *r, const char *name, struct buf *to)
{
	struct err e;
	int n;

	if (name != NULL)
		n = consul_query_value(&r->query, name, to, &e);
	else
		n = r->rest.len == 0 ? 0 : http_percent_decode(to, r->rest, false, &e) < 0 ? -1 : 1;
	if (n < 0)
		api_reply_text(r->call, e.code == ENOMEM ? 500 : 400, e.msg);
	return n;
}

/* ---- Metrics */

/* Appends the HELP and TYPE lines of a metric whose name begins with that of the daemon. */
static void put_metric_head(struct buf *to, const struct api_request *r, const char *name,
                            const char *type, const char *help)
{
	char full[80];

	snprintf(full, sizeof(full), "%s_%s", r->spec->name, name);
	prometheus_put_head(to, full, type, help);
}

/* The metric is a counter if its name ends in _total, and otherwise a gauge. */
static void put_metric(struct buf *to, const struct api_request *r, const char *name,
                       const char *help, uint64_t value)
{
	put_metric_head(to, r, name, strstr(name, "_total") != NULL ? "counter" : "gauge", help);
	buf_printf(to, "%s_%s %ju\n", r->spec->name, name, (uintmax_t)value);
}

void dispatch_put_traffic(struct buf *to, const struct api_request *r)
{
	struct http_server_stat s;

	http_server_get_stat(r->serve->server, &s);
	put_metric_head(to, r, "build_info", "gauge",
	                "Always 1; the labels describe the running build.");
	buf_printf(to, "%s_build_info{version=\"%s\"} 1\n", r->spec->name, SHOAL_VERSION);
	put_metric(to, r, "connections", "Open connections.", s.connections);
	put_metric(to, r, "requests_total", "HTTP requests.", s.requests);
	put_metric(to, r, "bad_requests_total", "Requests that were not valid HTTP.",
	           s.bad_requests);
	put_metric(to, r, "bad_seals_total", "Encrypted connections that ended with an error.",
	           s.encryption_errors);
}

/*
 * The statuses that matter for alerts are listed even before they occur, because Prometheus sees no
 * increase in a counter that first appears with the value 1.
 */
static void put_error_reply_metrics(struct buf *to, const struct api_request *r)
{
	put_metric_head(to, r, "http_errors_total", "counter", "Replies with an error status.");
	for (unsigned status = HTTP_ERROR_FIRST; status <= HTTP_ERROR_LAST; status++) {
		const uint64_t count = http_server_error_count(r->serve->server, status);

		if (count > 0 || status == 403 || status == 429 || status == 500 || status == 503)
			buf_printf(to, "%s_http_errors_total{status=\"%u\"} %ju\n", r->spec->name,
			           status, (uintmax_t)count);
	}
}

void dispatch_metrics(const struct api_request *r)
{
	struct buf text = {0};

	if (r->spec->put_metrics != NULL)
		r->spec->put_metrics(&text, r);
	else
		dispatch_put_traffic(&text, r);
	put_error_reply_metrics(&text, r);
	put_metric_head(
	    &text, r, "loop_turn_longest_seconds", "gauge",
	    "CPU time of the longest event loop iteration, during which all requests wait.");
	buf_printf(&text, "%s_loop_turn_longest_seconds ", r->spec->name);
	prometheus_put_seconds(&text, loop_turn_longest_ns(&r->serve->turn));
	buf_add_char(&text, '\n');
	if (r->serve->cert_expiry_s > 0)
		put_metric(&text, r, "tls_expiry_timestamp_seconds",
		           "Time at which the certificate expires.",
		           (uint64_t)r->serve->cert_expiry_s);
	prometheus_put_process(&text, r->serve->started_ns);
	api_send_buffer(r->call, PROMETHEUS_TEXT, &text);
}

/* ---- Health checks and the status page */

void dispatch_check_process(const struct api_request *r, struct buf *why)
{
	if (r->serve->is_draining)
		buf_add_str(why, "stopping");
}

static void reply_with_checks(const struct api_request *r, const struct api_check *checks)
{
	api_reply_checks(r->call, checks, r, consul_query_has(&r->query, "verbose"));
}

/* No check is needed, because any reply shows that the process is serving. */
void dispatch_healthz(const struct api_request *r)
{
	static const struct api_check none[] = {{NULL, NULL}};

	reply_with_checks(r, none);
}

void dispatch_readyz(const struct api_request *r)
{
	static const struct api_check process[] = {{"process", dispatch_check_process},
	                                           {NULL, NULL}};

	reply_with_checks(r, r->spec->checks != NULL ? r->spec->checks : process);
}

void dispatch_page(const struct api_request *r)
{
	page_send(r->call, *r->spec->page, r->spec->greeting);
}
