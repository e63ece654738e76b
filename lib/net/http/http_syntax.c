#include "net/http/http_syntax.h"

#include <llhttp.h>
#include <stdlib.h>

#include "net/http/http_impl.h"

/* When on_headers_complete returns this value, llhttp expects no body. */
#define SKIP_BODY 1

struct http_syntax {
	llhttp_t parser;
	struct http_in *in;
	bool in_request_line; /* The request line is not complete yet. */
	/*
	 * While llhttp parses a placeholder, the original byte that it stands for.  Otherwise NULL.
	 */
	const char *replaced;
};

static struct http_in *message_of(const llhttp_t *p)
{
	return ((const struct http_syntax *)p->data)->in;
}

/* A target, name or value may arrive in several parts, and an empty value as an empty part. */
static int on_url(llhttp_t *p, const char *at, size_t n)
{
	const struct http_syntax *s = p->data;

	if (s->in->target_len == 0)
		s->in->target =
		    (uint32_t)((s->replaced != NULL ? s->replaced : at) - s->in->head.data);
	s->in->target_len += (uint32_t)n;
	return 0;
}

static int on_header_name(llhttp_t *p, const char *at, size_t n)
{
	struct http_in *in = message_of(p);

	if (in->in_value) {
		if (in->count == in->limits.headers_max)
			http_in_fail(in, 431, "too many headers");
		if (in->state == FAILED || http_in_add_header_slot(in) == NULL)
			return -1;
		in->headers[in->count - 1].name = (uint32_t)(at - in->head.data);
		in->in_value = false;
	}
	in->headers[in->count - 1].name_len += (uint32_t)n;
	return 0;
}

static int on_header_value_part(llhttp_t *p, const char *at, size_t n)
{
	struct http_in *in = message_of(p);
	struct header_offsets *h = &in->headers[in->count - 1];

	if (h->value_len == 0)
		h->value = (uint32_t)(at - in->head.data);
	h->value_len += (uint32_t)n;
	in->in_value = true;
	return 0;
}

static int on_head_complete(llhttp_t *p)
{
	struct http_summary *summary = &message_of(p)->summary;
	bool is_http11 = p->http_major > 0 && p->http_minor > 0;

	summary->complete = true;
	summary->upgrade = p->upgrade;
	summary->keep_alive = is_http11 ? (p->flags & F_CONNECTION_CLOSE) == 0
	                                : (p->flags & F_CONNECTION_KEEP_ALIVE) != 0;
	return SKIP_BODY;
}

static const llhttp_settings_t settings = {
    .on_url = on_url,
    .on_header_field = on_header_name,
    .on_header_value = on_header_value_part,
    .on_headers_complete = on_head_complete,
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

struct http_syntax *http_syntax_new(struct http_in *in)
{
	struct http_syntax *s = calloc(1, sizeof(*s));

	if (s != NULL)
		s->in = in;
	return s;
}

void http_syntax_free(struct http_syntax *s)
{
	free(s);
}

void http_syntax_reset(struct http_syntax *s)
{
	llhttp_init(&s->parser, s->in->side == HTTP_REQUESTS ? HTTP_REQUEST : HTTP_RESPONSE,
	            &settings);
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
	s->in_request_line = s->in->side == HTTP_REQUESTS;
}

bool http_syntax_feed(struct http_syntax *s, struct span bytes)
{
	const llhttp_errno_t error = llhttp_run_with_placeholders(s, bytes);
	struct http_in *in = s->in;

	if (in->state == FAILED) /* A callback has already recorded an error. */
		return false;
	in->summary.method = llhttp_method_name((llhttp_method_t)s->parser.method);
	in->summary.status = s->parser.status_code;
	in->summary.major = s->parser.http_major;
	in->summary.minor = s->parser.http_minor;
	switch (error) {
	case HPE_OK:
	case HPE_PAUSED_UPGRADE: /* The head is complete, and announces another protocol. */
		return true;
	case HPE_INVALID_VERSION:
		return http_in_fail(in, 505, "the version is not HTTP/1.0 or 1.1");
	case HPE_INVALID_TRANSFER_ENCODING:
		return http_in_fail(in, 501, "the only supported Transfer-Encoding is 'chunked'");
	default:
		return http_in_fail(in, 400, llhttp_get_error_reason(&s->parser));
	}
}
