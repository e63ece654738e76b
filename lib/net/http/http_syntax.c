#include "net/http/http_syntax.h"

#include <stdlib.h>

/* The build defines USE_LLHTTP; the default is for tools that read this file without make. */
#ifndef USE_LLHTTP
#if __has_include(<llhttp.h>)
#define USE_LLHTTP 1
#else
#define USE_LLHTTP 0
#endif
#endif

#if USE_LLHTTP
#include <llhttp.h>
typedef llhttp_t parser_t;
typedef llhttp_settings_t settings_t;
#else
#include <http_parser.h>
typedef http_parser parser_t;
typedef http_parser_settings settings_t;
#endif

/* When on_headers_complete returns this value, both libraries expect no body. */
#define SKIP_BODY 1

struct http_syntax {
	parser_t parser;
	enum http_side side;
	const struct http_syntax_calls *calls;
	void *arg;
	struct http_summary *summary; /* Valid only during http_syntax_feed(). */
	bool in_request_line; /* The request line is not complete yet.  Used only with llhttp. */
	/*
	 * While llhttp parses a placeholder, the original byte that it stands for.  Otherwise NULL.
	 */
	const char *replaced;
};

static int on_url(parser_t *p, const char *at, size_t n)
{
	const struct http_syntax *s = p->data;

	if (s->replaced != NULL)
		at = s->replaced;
	return s->calls->target(s->arg, (struct span){at, n}) ? 0 : -1;
}

static int on_library_header_name(parser_t *p, const char *at, size_t n)
{
	const struct http_syntax *s = p->data;

	return s->calls->name(s->arg, (struct span){at, n}) ? 0 : -1;
}

static int on_library_header_value(parser_t *p, const char *at, size_t n)
{
	const struct http_syntax *s = p->data;

	return s->calls->value(s->arg, (struct span){at, n}) ? 0 : -1;
}

static int on_library_head_complete(parser_t *p)
{
	const struct http_syntax *s = p->data;
	bool is_http11 = p->http_major > 0 && p->http_minor > 0;

	s->summary->complete = true;
	s->summary->upgrade = p->upgrade;
	s->summary->keep_alive = is_http11 ? (p->flags & F_CONNECTION_CLOSE) == 0
	                                   : (p->flags & F_CONNECTION_KEEP_ALIVE) != 0;
	return SKIP_BODY;
}

static const settings_t settings = {
    .on_url = on_url,
    .on_header_field = on_library_header_name,
    .on_header_value = on_library_header_value,
    .on_headers_complete = on_library_head_complete,
};

#if USE_LLHTTP

static void init_library_parser(parser_t *p, enum http_side side)
{
	llhttp_init(p, side == HTTP_REQUESTS ? HTTP_REQUEST : HTTP_RESPONSE, &settings);
	/*
	 * Relax llhttp's checks of Content-Length and Transfer-Encoding.  http_head.c applies
	 * stricter rules and chooses the error status.
	 */
	llhttp_set_lenient_chunked_length(p, 1);
	llhttp_set_lenient_transfer_encoding(p, 1);
	/*
	 * Accept HTTP/1.2 and treat it as HTTP/1.1 (RFC 9110 section 2.5).  llhttp 8 has no setter
	 * for this flag.
	 */
	p->lenient_flags |= LENIENT_VERSION;
}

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

static int run_library_parser(parser_t *p, struct span bytes, const char **ret_why)
{
	llhttp_errno_t error = llhttp_run_with_placeholders(p->data, bytes);

	/* The parser pauses at the end of a head that announces another protocol. */
	if (error == HPE_OK || error == HPE_PAUSED_UPGRADE)
		return HPE_OK;
	*ret_why = llhttp_get_error_reason(p);
	return (int)error;
}

static const char *parsed_method_name(const parser_t *p)
{
	return llhttp_method_name((llhttp_method_t)p->method);
}

#else

static void init_library_parser(parser_t *p, enum http_side side)
{
	http_parser_init(p, side == HTTP_REQUESTS ? HTTP_REQUEST : HTTP_RESPONSE);
}

static int run_library_parser(parser_t *p, struct span bytes, const char **ret_why)
{
	size_t parsed = http_parser_execute(p, &settings, bytes.p, bytes.len);
	enum http_errno error = HTTP_PARSER_ERRNO(p);

	if (error == HPE_OK && parsed != bytes.len)
		error = HPE_UNKNOWN;
	*ret_why = http_errno_description(error);
	return (int)error;
}

static const char *parsed_method_name(const parser_t *p)
{
	return http_method_str((enum http_method)p->method);
}

#endif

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
	init_library_parser(&s->parser, s->side);
	s->parser.data = s;
	s->in_request_line = s->side == HTTP_REQUESTS;
}

unsigned http_syntax_feed(struct http_syntax *s, struct span bytes, struct http_summary *summary,
                          const char **ret_why)
{
	int error;

	s->summary = summary;
	error = run_library_parser(&s->parser, bytes, ret_why);
	summary->method = parsed_method_name(&s->parser);
	summary->status = s->parser.status_code;
	summary->major = s->parser.http_major;
	summary->minor = s->parser.http_minor;
	switch (error) {
	case HPE_OK:
		return 0;
	case HPE_INVALID_VERSION:
		*ret_why = "the version is not HTTP/1.0 or 1.1";
		return 505;
	case HPE_INVALID_TRANSFER_ENCODING:
		*ret_why = "the only supported Transfer-Encoding is 'chunked'";
		return 501;
	default:
		return 400;
	}
}
