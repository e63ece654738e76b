#include "sagarun/call/request.h"

#include <errno.h>

#include "base/trace_state.h"
#include "sagarun/definition/placeholder.h"
#include "sagarun/job/keys.h"
#include "sagarun/journal/record.h"

static_assert(REQUEST_FIELDS_MAX <= 64, "a bit for each field");

struct request_builder {
	struct saga_request *r;
	const struct call_context *x;
	const struct saga_http *http;
	size_t step;
	uint32_t attempt;
	struct err *e;
};

/* ---- The server and the target. */

/* Returns true if the value has no control characters, which could end a line of the request. */
static bool is_safe_header_value(const struct buf *b)
{
	for (size_t i = 0; i < b->len; i++)
		if ((unsigned char)b->data[i] < ' ' || b->data[i] == 0x7f)
			return false;
	return true;
}

/* Expands the URL "http://HOST:PORT/PATH?QUERY", and splits it into the server and the target. */
static int expand_request_url(struct request_builder *a)
{
	struct buf url = {0};
	struct buf server = {0};
	int r = call_expand_word(&url, a->x, a->step, a->http->url, CALL_IN_URL, a->e);

	buf_add_char(&url, '\0');
	if (r == 0)
		r = buf_ok(&url, a->e);
	if (r == 0)
		r = url_split(url.data, &server, &a->r->target, a->e);
	if (r == 0 && a->http->socket == NULL)
		r = url_parse(&a->r->server, server.data, a->e);
	buf_done(&server);
	buf_done(&url);
	return r;
}

static int expand_socket_path(struct request_builder *a)
{
	struct buf path = {0};
	int r;

	buf_add_str(&path, "unix:");
	r = call_expand_string(&path, a->x, a->step, a->http->socket, a->e);
	if (r == 0)
		r = url_parse(&a->r->server, path.data, a->e);
	buf_done(&path);
	return r;
}

/* ---- Headers. */

static bool has_request_header(const struct saga_request *r, const char *name)
{
	for (size_t i = 0; i < r->count; i++)
		if (span_is_nocase(r->fields[i].name, span_str(name)))
			return true;
	return false;
}

/* Adds a header whose value is in *b, and frees the buffer. */
static int add_step_header(struct request_builder *a, const char *name, struct buf *b)
{
	const char *value = NULL;
	int r = buf_ok(b, a->e);

	if (r == 0 && !is_safe_header_value(b))
		r = err_set(a->e, EINVAL, "the header '%s' has a control character", name);
	if (r == 0)
		value = arena_copy(&a->r->memory, b->data, b->len, a->e);
	if (value != NULL)
		a->r->fields[a->r->count++] = (struct http_field){span_str(name), {value, b->len}};
	buf_done(b);
	return value == NULL ? -1 : 0;
}

static int build_step_headers(struct request_builder *a, enum saga_phase phase)
{
	const struct saga_attempt attempt = {a->x->def->steps[a->step].name, phase, a->attempt};
	char trace[TRACE_TEXT_LEN + 1];
	struct buf b = {0};

	for (const char *const *f = a->http->fields; *f != NULL; f += 2) {
		/* Secrets are passed as ${env.NAME}. */
		if ((placeholder_find_kinds(f[1]) & 1u << PLACEHOLDER_ENV) != 0)
			a->r->secret |= UINT64_C(1) << a->r->count;
		if (call_expand_word(&b, a->x, a->step, f[1], CALL_PLAIN, a->e) < 0 ||
		    add_step_header(a, f[0], &b) < 0) {
			buf_done(&b);
			return -1;
		}
	}
	if (!has_request_header(a->r, "Idempotency-Key")) {
		keys_put_current(&b, a->x->keys, a->x->id, attempt.step);
		buf_add_str(&b, phase == SAGA_UNDO ? ":undo" : "");
		if (add_step_header(a, "Idempotency-Key", &b) < 0)
			return -1;
	}
	if (a->http->json && !has_request_header(a->r, "Content-Type")) {
		buf_add_str(&b, "application/json");
		if (add_step_header(a, "Content-Type", &b) < 0)
			return -1;
	}
	if (has_request_header(a->r, "traceparent") ||
	    !saga_make_traceparent(trace, a->x->variable("TRACEPARENT"), a->x->id, &attempt))
		return 0;
	buf_add_str(&b, trace);
	if (add_step_header(a, "traceparent", &b) < 0)
		return -1;
	return !has_request_header(a->r, "tracestate") &&
	               trace_state_put(&b, a->x->variable("TRACESTATE"))
	           ? add_step_header(a, "tracestate", &b)
	           : 0;
}

int request_build(struct saga_request *r, const struct call_context *x, size_t step,
                  enum saga_phase phase, uint32_t attempt, struct err *e)
{
	const struct saga_http *http =
	    saga_http_of(saga_phase_command(&x->def->steps[step], phase));
	struct request_builder a = {r, x, http, step, attempt, e};

	*r = (struct saga_request){0};
	if (expand_request_url(&a) < 0 || (http->socket != NULL && expand_socket_path(&a) < 0) ||
	    build_step_headers(&a, phase) < 0)
		return -1;
	if (http->body != NULL && call_expand_word(&r->body, x, step, http->body,
	                                           http->json ? CALL_IN_JSON : CALL_PLAIN, e) < 0)
		return -1;
	return buf_ok(&r->target, e);
}

void request_done(struct saga_request *r)
{
	url_done(&r->server);
	buf_done(&r->target);
	buf_done(&r->body);
	arena_done(&r->memory);
	*r = (struct saga_request){0};
}
