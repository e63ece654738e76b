#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "net/http/http_impl.h"

#define HEADERS_INITIAL_CAP 12
/*
 * At most this much memory is reserved for a body in advance.  More is allocated as the body
 * arrives.
 */
#define RESERVE_MAX         (64u << 10)

struct header_offsets *http_in_add_header_slot(struct http_in *in)
{
	uint32_t room = in->headers_cap > 0 ? in->headers_cap * 2 : HEADERS_INITIAL_CAP;
	struct header_offsets *places = in->headers;

	if (in->count == in->headers_cap) {
		places = realloc(in->headers, room * sizeof(*places));
		if (places == NULL) {
			http_in_fail(in, ENOMEM, "out of memory");
			return NULL;
		}
		in->headers = places;
		in->headers_cap = room;
	}
	places[in->count] = (struct header_offsets){0};
	return &places[in->count++];
}

/* Parses n more bytes of the head.  Returns false on error. */
static bool parse_head(struct http_in *in, const char *p, size_t n)
{
	const size_t at = in->head.len;

	buf_add(&in->head, p, n);
	if (in->head.failed)
		return http_in_fail(in, ENOMEM, "out of memory");
	return n == 0 || http_syntax_feed(in->syntax, (struct span){in->head.data + at, n});
}

/* ---- Checks of the complete head. */

static void trim_value(const struct http_in *in, struct header_offsets *h)
{
	const char *p = in->head.data + h->value;

	while (h->value_len > 0 && (p[h->value_len - 1] == ' ' || p[h->value_len - 1] == '\t'))
		h->value_len--;
}

/*
 * Checks the protocol name and the status code.  This is needed because llhttp also accepts RTSP,
 * ICE and status codes below 100.
 */
static bool check_first_line(struct http_in *in)
{
	static const char name[] = "HTTP/";
	const char *protocol = in->head.data;

	if (in->side == HTTP_REQUESTS) {
		protocol += in->target + in->target_len;
		protocol += strspn(protocol, " "); /* The line's CR stops strspn() at the latest. */
	}
	if (strncmp(protocol, name, sizeof(name) - 1) != 0)
		return http_in_fail(in, 400, "the protocol is not HTTP");
	if (in->side == HTTP_RESPONSES && in->summary.status < 100)
		return http_in_fail(in, 400, "the status does not have three digits");
	return true;
}

static bool check_request(struct http_in *in)
{
	struct span host;
	size_t hosts = http_in_count_headers_named(in, "Host", &host);

	if (span_is(http_in_method(in), span_str("CONNECT")))
		return http_in_fail(in, 501,
		                    "CONNECT is not supported: this server is not a proxy");
	if (hosts > 1 || (hosts == 0 && !http_in_is_http10(in)))
		return http_in_fail(in, 400, "the request must have exactly one Host header");
	return true;
}

static bool has_no_body(const struct http_in *in)
{
	unsigned status = in->summary.status;

	return in->side == HTTP_RESPONSES && (status / 100 == 1 || status == 204 || status == 304);
}

static bool begin_fixed_length_body(struct http_in *in, struct span length)
{
	struct err e;

	if (text_get_u64(length.p, length.len, 0, UINT64_MAX, &in->left, &e) < 0)
		return http_in_fail(in, 400, "Content-Length is not a number");
	if (has_no_body(in) || in->left == 0) {
		in->state = COMPLETE;
		return true;
	}
	if (in->side == HTTP_REQUESTS && in->left > in->body_max)
		return http_in_fail(in, 413, "the body is too large");
	in->state = IN_LENGTH;
	/*
	 * Reserve memory for the whole body, but only up to a limit, because the peer may never
	 * send what it announced.
	 */
	buf_reserve(&in->body, in->left < RESERVE_MAX ? (size_t)in->left : RESERVE_MAX);
	return true;
}

static bool begin_chunked_body(struct http_in *in, size_t codings, struct span coding,
                               size_t lengths)
{
	if (lengths > 0)
		return http_in_fail(in, 400,
		                    "Content-Length cannot be combined with Transfer-Encoding");
	if (http_in_is_http10(in))
		return http_in_fail(in, 400, "Transfer-Encoding is not allowed in HTTP/1.0");
	if (codings > 1 || !span_is_nocase(coding, span_str("chunked")))
		return http_in_fail(in, 501, "the only supported Transfer-Encoding is 'chunked'");
	in->state = has_no_body(in) ? COMPLETE : IN_CHUNKS;
	return true;
}

static void choose_body_max(struct http_in *in)
{
	uint64_t max = 0;

	if (in->side == HTTP_REQUESTS && in->limits.body_max_of != NULL)
		max = in->limits.body_max_of(in->limits.arg, in);
	if (max > 0)
		in->body_max = max;
	if (in->side == HTTP_REQUESTS && in->limits.body_tail_of != NULL)
		in->body_tail = in->limits.body_tail_of(in);
}

static bool validate_complete_head(struct http_in *in)
{
	struct span length;
	struct span coding;
	size_t lengths;
	size_t codings;

	if (!in->summary.complete)
		return http_in_fail(in, 400, "the headers are incomplete");
	if (in->summary.major != 1)
		return http_in_fail(in, 505, "the version is not HTTP/1.0 or 1.1");
	if (!check_first_line(in))
		return false;
	for (uint32_t i = 0; i < in->count; i++)
		trim_value(in, &in->headers[i]);
	if (in->side == HTTP_REQUESTS && !check_request(in))
		return false;
	lengths = http_in_count_headers_named(in, "Content-Length", &length);
	codings = http_in_count_headers_named(in, "Transfer-Encoding", &coding);
	if (lengths + codings > 0)
		choose_body_max(in);
	if (lengths > 1)
		return http_in_fail(in, 400, "more than one Content-Length header");
	if (codings > 0)
		return begin_chunked_body(in, codings, coding, lengths);
	if (lengths > 0)
		return begin_fixed_length_body(in, length);
	in->state = in->side == HTTP_REQUESTS || has_no_body(in) ? COMPLETE : UNTIL_END;
	if (in->state == UNTIL_END)
		in->summary.keep_alive = false;
	return true;
}

/* ---- Splitting the head into lines. */

/* Returns the byte before p[i] in the current line, or '\0' at the start of the line. */
static char byte_before(const struct http_in *in, const char *p, size_t i)
{
	if (in->line_len == 0)
		return '\0';
	return i > 0 ? p[i - 1] : in->head.data[in->head.len - 1];
}

/*
 * Checks p[i], which starts a line, follows a CR, or is a LF.  Returns an error message, or NULL if
 * the byte is valid.
 */
static const char *check_line_byte(const struct http_in *in, const char *p, size_t i)
{
	if ((byte_before(in, p, i) == '\r') != (p[i] == '\n'))
		return p[i] == '\n' ? "a line ends in LF without CR"
		                    : "a line contains CR without LF";
	if (in->line_len == 0 && in->has_first_line && (p[i] == ' ' || p[i] == '\t'))
		return "a header is folded over several lines";
	if (in->line_len == 0 && in->has_first_line && p[i] == ':')
		return "a header has no name";
	return NULL;
}

/*
 * Returns the index of the next byte of this line that needs checking: the byte after a CR, or else
 * the LF.  Returns n if the input has neither.
 */
static size_t next_byte_to_check(const char *p, size_t i, size_t n)
{
	const char *lf = memchr(p + i, '\n', n - i);
	size_t end = lf != NULL ? (size_t)(lf - p) : n;
	const char *cr = memchr(p + i, '\r', end - i);

	return cr != NULL ? (size_t)(cr - p) + 1 : end;
}

/*
 * Scans for the end of the head or the first invalid byte, and returns the number of valid bytes.
 * Sets *ret_why to an error message if an invalid byte follows them, and *ret_end to true if they
 * complete the head.
 */
static size_t scan_lines(struct http_in *in, const char *p, size_t n, const char **ret_why,
                         bool *ret_end)
{
	size_t i = 0;

	while (i < n && !*ret_end) {
		size_t from = i;

		*ret_why = check_line_byte(in, p, i);
		if (*ret_why != NULL)
			break;
		if (p[i] != '\n') {
			i = next_byte_to_check(p, i, n);
			in->line_len += (uint32_t)(i - from);
			continue;
		}
		*ret_end = in->line_len == 1;
		in->has_first_line = true;
		in->line_len = 0;
		i++;
	}
	return i;
}

/*
 * Returns the number of CR and LF bytes to skip before the start of a message (RFC 9112 section
 * 2.2).
 */
static size_t count_leading_newlines(const struct http_in *in, const char *p, size_t n)
{
	size_t i = 0;

	if (in->head.len == 0)
		while (i < n && (p[i] == '\r' || p[i] == '\n'))
			i++;
	return i;
}

size_t http_in_feed_head(struct http_in *in, const char *p, size_t n)
{
	size_t skipped = count_leading_newlines(in, p, n);
	size_t room = in->limits.head_max - in->head.len;
	const char *why = NULL;
	bool end = false;
	size_t consumed;

	p += skipped;
	n -= skipped;
	consumed = scan_lines(in, p, n < room ? n : room, &why, &end);
	if (!parse_head(in, p, consumed))
		return 0;
	if (why != NULL)
		http_in_fail(in, 400, why);
	else if (end)
		validate_complete_head(in);
	else if (consumed == room)
		http_in_fail(in, in->has_first_line ? 431 : 414,
		             "the first line or the headers are too large");
	return skipped + consumed;
}
