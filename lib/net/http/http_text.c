#include <assert.h>
#include <errno.h>
#include <strings.h>

#include "base/count.h"
#include "base/text.h"
#include "net/http/http.h"

/* ---- Request targets. */

/*
 * Returns the part of an absolute target ("http://host/path?query") that follows the host, which
 * may be empty.  Returns any other target unchanged.
 */
static struct span skip_scheme_and_host(struct span target)
{
	static const char *const scheme[] = {"http://", "https://"};

	for (size_t i = 0; i < 2; i++) {
		size_t n = strlen(scheme[i]);

		if (target.len < n || strncasecmp(target.p, scheme[i], n) != 0)
			continue;
		while (n < target.len && target.p[n] != '/' && target.p[n] != '?')
			n++;
		return (struct span){target.p + n, target.len - n};
	}
	return target;
}

void http_target_split(struct span target, struct span *ret_path, struct span *ret_query)
{
	target = skip_scheme_and_host(target);
	*ret_query = span_cut(&target, '#');
	*ret_path = span_cut(ret_query, '?');
	if (ret_path->len == 0)
		*ret_path = (struct span){"/", 1};
}

int http_percent_decode(struct buf *to, struct span text, bool plus, struct err *e)
{
	/* Decoding never makes the text longer, so text.len bytes are enough. */
	char *out = buf_reserve(to, text.len);

	if (out == NULL)
		return text.len == 0 ? 0 : buf_ok(to, e);
	for (size_t i = 0; i < text.len; i++) {
		char c = text.p[i];

		if (c == '+' && plus)
			c = ' ';
		if (c == '%') {
			int high = text.len - i > 2 ? text_hex_value(text.p[i + 1]) : -1;
			int low = high >= 0 ? text_hex_value(text.p[i + 2]) : -1;

			if (low < 0)
				return err_set(e, EINVAL,
				               "'%%' must be followed by two hex digits");
			c = (char)(high << 4 | low);
			i += 2;
		}
		*out++ = c;
	}
	to->len = (size_t)(out - to->data);
	return 0;
}

static bool is_unreserved_char(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
	       c == '-' || c == '.' || c == '_' || c == '~';
}

void http_percent_encode(struct buf *to, struct span text)
{
	static const char hex[] = "0123456789ABCDEF";

	for (size_t i = 0; i < text.len; i++) {
		unsigned char c = (unsigned char)text.p[i];
		char code[3] = {'%', hex[c >> 4], hex[c & 15]};

		if (is_unreserved_char((char)c))
			buf_add_char(to, (char)c);
		else
			buf_add(to, code, sizeof(code));
	}
}

bool http_query_next(struct span *query, struct span *ret_name, struct span *ret_value)
{
	struct span part = {0};

	while (query->len > 0 && part.len == 0)
		part = span_cut(query, '&');
	if (part.len == 0)
		return false;
	*ret_name = span_cut(&part, '=');
	*ret_value = part;
	return true;
}

/* ---- Writing. */

static const struct {
	unsigned status;
	const char *reason;
} reasons[] = {
    {100, "Continue"},
    {101, "Switching Protocols"},
    {200, "OK"},
    {201, "Created"},
    {202, "Accepted"},
    {204, "No Content"},
    {206, "Partial Content"},
    {301, "Moved Permanently"},
    {302, "Found"},
    {303, "See Other"},
    {304, "Not Modified"},
    {307, "Temporary Redirect"},
    {308, "Permanent Redirect"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {406, "Not Acceptable"},
    {408, "Request Timeout"},
    {409, "Conflict"},
    {410, "Gone"},
    {411, "Length Required"},
    {412, "Precondition Failed"},
    {413, "Payload Too Large"},
    {414, "URI Too Long"},
    {415, "Unsupported Media Type"},
    {417, "Expectation Failed"},
    {421, "Misdirected Request"},
    {422, "Unprocessable Entity"},
    {426, "Upgrade Required"},
    {429, "Too Many Requests"},
    {431, "Request Header Fields Too Large"},
    {500, "Internal Server Error"},
    {501, "Not Implemented"},
    {502, "Bad Gateway"},
    {503, "Service Unavailable"},
    {504, "Gateway Timeout"},
    {505, "HTTP Version Not Supported"},
    {507, "Insufficient Storage"},
};

const char *http_reason(unsigned status)
{
	for (size_t i = 0; i < COUNT(reasons); i++)
		if (reasons[i].status == status)
			return reasons[i].reason;
	return "Unknown";
}

static void put_head_number(struct buf *to, uint64_t v)
{
	char digits[TEXT_U64_LEN];
	const size_t len = text_put_u64(digits, v);

	buf_add(to, digits, len);
}

static bool is_safe_header_text(struct span s)
{
	return s.len == 0 || (memchr(s.p, '\r', s.len) == NULL &&
	                      memchr(s.p, '\n', s.len) == NULL && memchr(s.p, '\0', s.len) == NULL);
}

static void put_fields(struct buf *to, const struct http_field *fields, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		assert(is_safe_header_text(fields[i].name) && is_safe_header_text(fields[i].value));
		buf_add(to, fields[i].name.p, fields[i].name.len);
		buf_add_str(to, ": ");
		buf_add(to, fields[i].value.p, fields[i].value.len);
		buf_add_str(to, "\r\n");
	}
}

static void put_length_header(struct buf *to, int64_t length)
{
	if (length == HTTP_CHUNKED) {
		buf_add_str(to, "Transfer-Encoding: chunked\r\n");
	} else if (length >= 0) {
		buf_add_str(to, "Content-Length: ");
		put_head_number(to, (uint64_t)length);
		buf_add_str(to, "\r\n");
	}
}

void http_put_response(struct buf *to, unsigned status, const struct http_field *fields,
                       size_t count, int64_t length, unsigned flags)
{
	if (status == 200) {
		buf_add_str(to, "HTTP/1.1 200 OK\r\n");
	} else {
		buf_add_str(to, "HTTP/1.1 ");
		put_head_number(to, status);
		buf_add_str(to, " ");
		buf_add_str(to, http_reason(status));
		buf_add_str(to, "\r\n");
	}
	put_fields(to, fields, count);
	if (status / 100 != 1 && status != 204)
		put_length_header(to, length);
	if (flags & HTTP_PUT_CLOSE)
		buf_add_str(to, "Connection: close\r\n");
	else if (flags & HTTP_PUT_KEEP_ALIVE)
		buf_add_str(to, "Connection: keep-alive\r\n");
	buf_add_str(to, "\r\n");
}

void http_put_request(struct buf *to, const char *method, struct span target, const char *host,
                      const struct http_field *fields, size_t count, int64_t length)
{
	assert(is_safe_header_text(target));
	buf_add_str(to, method);
	buf_add_str(to, " ");
	buf_add(to, target.p, target.len);
	buf_add_str(to, " HTTP/1.1\r\nHost: ");
	buf_add_str(to, host);
	buf_add_str(to, "\r\n");
	put_fields(to, fields, count);
	if (length != 0 || strcmp(method, "PUT") == 0 || strcmp(method, "POST") == 0)
		put_length_header(to, length);
	buf_add_str(to, "\r\n");
}

void http_put_chunk(struct buf *to, struct span data)
{
	if (data.len == 0)
		return;
	buf_printf(to, "%zx\r\n", data.len);
	buf_add(to, data.p, data.len);
	buf_add_str(to, "\r\n");
}

void http_put_last_chunk(struct buf *to)
{
	buf_add_str(to, "0\r\n\r\n");
}
