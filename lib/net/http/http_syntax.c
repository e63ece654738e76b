#include "net/http/http_syntax.h"

#include <llhttp.h>
#include <stdlib.h>

/* When on_headers_complete returns this value, llhttp expects no body. */
#define SKIP_BODY 1

struct http_syntax {
	llhttp_t parser;
	enum http_side side;
	const struct http_syntax_calls *calls;
	void *arg;
	struct http_summary *summary; /* Valid only during http_syntax_feed(). */
	bool in_request_line;         /* The request line is not complete yet. */
	/*
	 * While llhttp parses a placeholder, the original byte that it stands for.  Otherwise NULL.
	 */
	const char *replaced;
};

static int on_url(llhttp_t *p, const char *at, size_t n)
{
	const struct http_syntax *s = p->data;

	if (s->replaced != NULL)
		at = s->replaced;
	return s->calls->target(s->arg, (struct span){at, n}) ? 0 : -1;
}

static int on_library_header_name(llhttp_t *p, const char *at, size_t n)
{
	const struct http_syntax *s = p->data;

	return s->calls->name(s->arg, (struct span){at, n}) ? 0 : -1;
}

static int on_library_header_value(llhttp_t *p, const char *at, size_t n)
{
	const struct http_syntax *s = p->data;

	return s->calls->value(s->arg, (struct span){at, n}) ? 0 : -1;
}

static int on_library_head_complete(llhttp_t *p)
{
	const struct http_syntax *s = p->data;
	bool is_http11 = p->http_major > 0 && p->http_minor > 0;

	s->summary->complete = true;
	s->summary->upgrade = p->upgrade;
	s->summary->keep_alive = is_http11 ? (p->flags & F_CONNECTION_CLOSE) == 0
	                                   : (p->flags & F_CONNECTION_KEEP_ALIVE) != 0;
	return SKIP_BODY;
}

static const llhttp_settings_t settings = {
    .on_url = on_url,
    .on_header_field = on_library_header_name,
    .on_header_value = on_library_header_value,
    .on_headers_complete = on_library_head_complete,
};

/*
 * Runs llhttp on the bytes.  llhttp 9 rejects bytes above 0x7f in a request target, but curl sends
 * them as the user typed them.  Each such byte is therefore replaced by a placeholder that is valid
 * only in a path, query or fragment.
 */
static llhttp_errno_t llhttp_run_with_placeholders(struct http_syntax *s, struct span bytes)
{
	size_t from = 0;

	for (size_t i = 0; s->in_request_line && i < bytes.len; i++) {
		llhttp_errno_t error;

		if (bytes.p[i] == '\n')
			s->in_request_line = false;
		if ((unsigned char)bytes.p[i] <= 0x7f)
			continue;
		error = llhttp_execute(&s->parser, bytes.p + from, i - from);
		if (error != HPE_OK)
			return error;
		s->replaced = bytes.p + i;
		error = llhttp_execute(&s->parser, "|", 1);
		s->replaced = NULL;
		if (error != HPE_OK)
			return error;
		from = i + 1;
	}
	return llhttp_execute(&s->parser, bytes.p + from, bytes.len - from);
}

struct http_syntax *http_syntax_new(enum http_side side, const struct http_syntax_calls *calls,
                                    void *arg)
{
	struct http_syntax *s = malloc(sizeof(*s));

	if (s == NULL)
		return NULL;
	*s = (struct http_syntax){.side = side, .calls = calls, .arg = arg};
	http_syntax_reset(s);
	return s;
}

void http_syntax_free(struct http_syntax *s)
{
	free(s);
}

void http_syntax_reset(struct http_syntax *s)
{
	llhttp_init(&s->parser, s->side == HTTP_REQUESTS ? HTTP_REQUEST : HTTP_RESPONSE, &settings);
	/*
	 * Relax llhttp's checks of Content-Length and Transfer-Encoding.  http_head.c applies
	 * stricter rules and chooses the error status.
	 */
	llhttp_set_lenient_chunked_length(&s->parser, 1);
	llhttp_set_lenient_transfer_encoding(&s->parser, 1);
	/*
	 * Accept HTTP/1.2 and treat it as HTTP/1.1 (RFC 9110 section 2.5).  llhttp 8 has no setter
	 * for this flag.
	 */
	s->parser.lenient_flags |= LENIENT_VERSION;
	s->parser.data = s;
	s->in_request_line = s->side == HTTP_REQUESTS;
}

unsigned http_syntax_feed(struct http_syntax *s, struct span bytes, struct http_summary *summary,
                          const char **ret_why)
{
	llhttp_errno_t error;

	s->summary = summary;
	error = llhttp_run_with_placeholders(s, bytes);
	summary->method = llhttp_method_name((llhttp_method_t)s->parser.method);
	summary->status = s->parser.status_code;
	summary->major = s->parser.http_major;
	summary->minor = s->parser.http_minor;
	switch (error) {
	case HPE_OK:
	case HPE_PAUSED_UPGRADE: /* The head is complete, and announces another protocol. */
		return 0;
	case HPE_INVALID_VERSION:
		*ret_why = "the version is not HTTP/1.0 or 1.1";
		return 505;
	case HPE_INVALID_TRANSFER_ENCODING:
		*ret_why = "the only supported Transfer-Encoding is 'chunked'";
		return 501;
	default:
		*ret_why = llhttp_get_error_reason(&s->parser);
		return 400;
	}
}
