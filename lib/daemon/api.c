#include "daemon/api.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/json/json_out.h"
#include "base/printable.h"

#define TEXT_PLAIN "text/plain; charset=utf-8"

/* ---- Replies */

void api_head_add_span(struct api_head *h, const char *name, struct span value)
{
	assert(h->count < API_FIELDS_MAX);
	h->fields[h->count++] = (struct http_field){span_str(name), value};
}

void api_head_add(struct api_head *h, const char *name, const char *value)
{
	api_head_add_span(h, name, span_str(value));
}

void api_head_add_u64(struct api_head *h, const char *name, uint64_t v)
{
	char *room = h->number[h->numbers++];

	assert(h->numbers <= API_NUMBERS_MAX);
	api_head_add_span(h, name, (struct span){room, text_put_u64(room, v)});
}

void api_send(struct http_call *c, unsigned status, const struct api_head *h, struct span body)
{
	http_call_reply(c, &(struct http_server_reply){status, h->fields, h->count, body});
}

void api_send_text(struct http_call *c, unsigned status, struct api_head *h, struct span text)
{
	api_head_add(h, "Content-Type", TEXT_PLAIN);
	/* The text may repeat the client's input, so browsers must not interpret it as HTML. */
	api_head_add(h, "X-Content-Type-Options", "nosniff");
	api_send(c, status, h, text);
}

void api_send_buffer(struct http_call *c, const char *type, struct buf *body)
{
	struct api_head h = {0};
	struct err e;

	api_head_add(&h, "Content-Type", type);
	if (buf_ok(body, &e) < 0)
		api_reply_text(c, 500, e.msg);
	else
		api_send(c, 200, &h, buf_span(body));
	buf_done(body);
}

void api_send_json(struct http_call *c, struct buf *json)
{
	buf_add_char(json, '\n');
	api_send_buffer(c, "application/json", json);
}

void api_reply_text(struct http_call *c, unsigned status, const char *text)
{
	api_send_text(c, status, &(struct api_head){0}, span_str(text));
}

void api_reply_textf(struct http_call *c, unsigned status, const char *format, ...)
{
	char text[1024] = "";
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	api_reply_text(c, status, text);
}

static bool method_is_listed(struct span method, const char *list)
{
	for (struct span rest = span_str(list); rest.len > 0;)
		if (span_is(method, span_cut(&rest, ',')))
			return true;
	return false;
}

bool api_method_allowed(struct span method, const char *allowed)
{
	return method_is_listed(method, allowed) ||
	       (span_is(method, span_str("HEAD")) && method_is_listed(span_str("GET"), allowed));
}

bool api_refuse_method(struct http_call *c, const char *allowed)
{
	struct span method = http_in_method(http_call_request(c));
	struct api_head h = {0};
	bool is_read = method_is_listed(span_str("GET"), allowed);
	char allow[80];
	char text[80];

	if (api_method_allowed(method, allowed))
		return false;
	snprintf(allow, sizeof(allow), "OPTIONS,%s%s", is_read ? "HEAD," : "", allowed);
	api_head_add(&h, "Allow", allow);
	if (span_is(method, span_str("OPTIONS"))) {
		api_send(c, 200, &h, (struct span){"", 0});
		return true;
	}
	snprintf(text, sizeof(text), "method %.*s not allowed", (int)method.len, method.p);
	api_send_text(c, 405, &h, span_str(text));
	return true;
}

bool api_is_safe_method(struct span method)
{
	return method_is_listed(method, "GET,HEAD,OPTIONS");
}

struct span api_bearer_token(const struct http_in *in)
{
	struct span token = http_in_header(in, "Authorization");

	if (token.len < 7 || strncasecmp(token.p, "Bearer ", 7) != 0)
		return (struct span){"", 0};
	return (struct span){token.p + 7, token.len - 7};
}

/* ---- JSON fields */

void api_put_hex(struct buf *to, const char *name, uint64_t v)
{
	char text[16];

	text_put_hex(text, v, sizeof(text));
	json_add_span(to, name, (struct span){text, sizeof(text)});
}

/* ---- Health checks */

static bool run_health_checks(const struct api_check *check, const struct api_request *r,
                              bool verbose, struct buf *text)
{
	bool is_healthy = true;

	for (; check->name != NULL; check++) {
		struct buf why = {0};

		check->run(r, &why);
		/* Replace control characters, because the text may come from other nodes. */
		why.len = printable_replace(why.data, why.len, '?');
		if (why.len > 0 || verbose)
			buf_printf(text, "[%c] %s: %.*s\n", why.len > 0 ? '-' : '+', check->name,
			           why.len > 0 ? (int)why.len : 2, why.len > 0 ? why.data : "ok");
		is_healthy = is_healthy && why.len == 0;
		buf_done(&why);
	}
	return is_healthy;
}

void api_reply_checks(struct http_call *c, const struct api_check *checks,
                      const struct api_request *r, bool verbose)
{
	struct api_head h = {0};
	struct buf text = {0};
	struct err e;
	bool is_healthy = run_health_checks(checks, r, verbose, &text);

	if (is_healthy)
		buf_add_str(&text, "ok");
	else if (text.len > 0)
		text.len--; /* Remove the final newline. */
	if (buf_ok(&text, &e) < 0)
		api_reply_text(c, 500, e.msg);
	else
		api_send_text(c, is_healthy ? 200 : 503, &h, buf_span(&text));
	buf_done(&text);
}
