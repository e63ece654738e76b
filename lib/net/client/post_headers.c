#include "net/client/post_headers.h"

#include <errno.h>
#include <string.h>

#include "base/count.h"
#include "base/text_file.h"

static bool is_token_char(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
	       (c != '\0' && strchr("!#$%&'*+-.^_`|~", c) != NULL);
}

static int check_header(struct span name, struct span value, struct err *e)
{
	static const char *const reserved[] = {
	    "Host",       "Content-Length",    "Content-Type",
	    "Connection", "Transfer-Encoding", "Content-Encoding"};
	bool is_valid = name.len > 0;

	for (size_t i = 0; i < name.len; i++)
		is_valid &= is_token_char(name.p[i]);
	if (!is_valid)
		return err_set(e, EINVAL, "the name of a header is not valid");
	for (size_t i = 0; i < value.len; i++)
		if (((unsigned char)value.p[i] < ' ' && value.p[i] != '\t') || value.p[i] == '\x7f')
			return err_set(e, EINVAL, "the value of a header has a control character");
	for (size_t i = 0; i < COUNT(reserved); i++)
		if (span_is_nocase(name, span_str(reserved[i])))
			return err_set(e, EINVAL, "the header %s cannot be set", reserved[i]);
	return 0;
}

int post_headers_set(struct post_headers *h, struct span name, struct span value, struct err *e)
{
	size_t i = 0, at = h->text.len;

	if (check_header(name, value, e) < 0)
		return -1;
	while (i < h->count && !span_is_nocase(name, span_str(h->text.data + h->at[i])))
		i++;
	if (i == POST_HEADERS_MAX)
		return err_set(e, EINVAL, "there are more than %d headers", POST_HEADERS_MAX);
	buf_add(&h->text, name.p, name.len);
	buf_add_char(&h->text, '\0');
	buf_add(&h->text, value.p, value.len);
	buf_add_char(&h->text, '\0');
	if (buf_ok(&h->text, e) < 0)
		return -1;
	h->at[i] = at;
	h->count += i == h->count;
	return 0;
}

int post_headers_read(struct post_headers *h, struct span lines, struct err *e)
{
	struct span rest = text_file_skip_bom(lines), line;
	size_t number = 0;

	while (text_file_next_line(&rest, &line, &number)) {
		struct span value = line;
		const struct span name = span_cut(&value, ':');

		if (line.p[0] == '#')
			continue;
		if (value.p == NULL)
			return err_set(e, EINVAL, "line %zu is not of the form 'Name: value'",
			               number);
		if (post_headers_set(h, name, span_trim(value), e) < 0)
			return err_wrap(e, "line %zu", number);
	}
	return 0;
}

struct http_field post_headers_at(const struct post_headers *h, size_t i)
{
	struct span name = span_str(h->text.data + h->at[i]);

	return (struct http_field){name, span_str(name.p + name.len + 1)};
}
