#include <assert.h>

#include "net/http/http_impl.h"

size_t http_in_count_headers_named(const struct http_in *in, const char *name,
                                   struct span *ret_first)
{
	const struct span wanted = span_str(name);
	size_t n = 0;

	*ret_first = (struct span){0};
	for (uint32_t i = 0; i < in->count; i++) {
		const struct header_offsets *h = &in->headers[i];

		if (!span_is_nocase(http_in_span(in, h->name, h->name_len), wanted))
			continue;
		if (n++ == 0)
			*ret_first = http_in_span(in, h->value, h->value_len);
	}
	return n;
}

bool http_in_has_head(const struct http_in *in)
{
	return in->state > IN_HEAD && in->state <= COMPLETE;
}

bool http_in_is_complete(const struct http_in *in)
{
	return in->state == COMPLETE;
}

bool http_in_has_begun(const struct http_in *in)
{
	return in->head.len > 0;
}

struct span http_in_method(const struct http_in *in)
{
	return span_str(in->summary.method);
}

struct span http_in_target(const struct http_in *in)
{
	return http_in_span(in, in->target, in->target_len);
}

unsigned http_in_status(const struct http_in *in)
{
	return in->summary.status;
}

struct span http_in_header(const struct http_in *in, const char *name)
{
	struct span ret;

	http_in_count_headers_named(in, name, &ret);
	return ret;
}

size_t http_in_header_count(const struct http_in *in)
{
	return in->count;
}

struct http_field http_in_header_at(const struct http_in *in, size_t i)
{
	const struct header_offsets *h = &in->headers[i];

	assert(i < in->count);
	return (struct http_field){http_in_span(in, h->name, h->name_len),
	                           http_in_span(in, h->value, h->value_len)};
}

struct span http_in_body(const struct http_in *in)
{
	return buf_span(&in->body);
}

void http_in_move_body(struct http_in *in, struct buf *to)
{
	*to = in->body;
	in->body = (struct buf){0};
}

void http_in_discard_body(struct http_in *in)
{
	in->body.len = 0;
}

bool http_in_keeps_alive(const struct http_in *in)
{
	return in->summary.keep_alive;
}

bool http_in_is_http10(const struct http_in *in)
{
	return in->summary.minor == 0;
}

bool http_in_expects_continue(const struct http_in *in)
{
	struct span expect = http_in_header(in, "Expect");

	return !http_in_is_http10(in) && span_is_nocase(expect, span_str("100-continue"));
}

bool http_in_upgrades(const struct http_in *in)
{
	return in->summary.upgrade;
}

bool http_in_add_header(struct http_in *in, struct http_field header)
{
	const uint32_t at = (uint32_t)in->head.len, name_len = (uint32_t)header.name.len;
	struct header_offsets *h;

	buf_add(&in->head, header.name.p, header.name.len);
	buf_add(&in->head, header.value.p, header.value.len);
	h = in->head.failed ? NULL : http_in_add_header_slot(in);
	if (h != NULL)
		*h = (struct header_offsets){at, name_len, at + name_len,
		                             (uint32_t)header.value.len};
	return h != NULL;
}

void http_in_set_response(struct http_in *in, unsigned status, struct buf *body)
{
	buf_done(&in->body);
	in->body = *body;
	*body = (struct buf){0};
	in->summary.status = status;
	in->state = COMPLETE;
}
