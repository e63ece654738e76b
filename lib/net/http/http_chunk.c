#include "net/http/http_chunk.h"

#include "base/text.h"

enum {
	SIZE_BEGIN,
	SIZE,
	EXTENSION,
	SIZE_LF,
	DATA,
	DATA_CR,
	DATA_LF,
	TRAILER_BEGIN,
	TRAILER,
	TRAILER_LF,
	END_LF,
	END,
};

/*
 * Skips one byte of a chunk extension or trailer.  Returns false if the byte is invalid or the size
 * limit is exceeded.
 */
static bool skip_byte(struct http_chunks *c, char ch)
{
	return ch != '\n' && ch != '\0' && ++c->extra <= HTTP_CHUNK_EXTRA_MAX;
}

static bool parse_size_digit(struct http_chunks *c, char ch)
{
	int digit = text_hex_value(ch);

	if (digit < 0)
		return false;
	/* Saturate on overflow.  Such a size exceeds every limit anyway. */
	c->left = c->left > UINT64_MAX >> 4 ? UINT64_MAX : c->left << 4 | (uint64_t)digit;
	c->state = SIZE;
	return true;
}

static bool parse_size_line_byte(struct http_chunks *c, char ch)
{
	if (ch == '\r')
		c->state = SIZE_LF;
	else if (c->state == SIZE && (ch == ';' || ch == ' ' || ch == '\t'))
		c->state = EXTENSION;
	else
		return c->state == SIZE ? parse_size_digit(c, ch) : skip_byte(c, ch);
	return true;
}

static bool parse_trailer_byte(struct http_chunks *c, char ch)
{
	if (ch == '\r') {
		c->state = c->state == TRAILER_BEGIN ? END_LF : TRAILER_LF;
		return true;
	}
	c->state = TRAILER;
	return skip_byte(c, ch);
}

static bool expect_char(struct http_chunks *c, char ch, char want, uint8_t next)
{
	c->state = next;
	return ch == want;
}

/*
 * Parses one byte of chunk framing, which is anything except body data.  Returns false if the byte
 * is invalid.
 */
static bool parse_framing_byte(struct http_chunks *c, char ch)
{
	switch (c->state) {
	case SIZE_BEGIN:
		c->left = 0;
		return parse_size_digit(c, ch);
	case SIZE:
	case EXTENSION:
		return parse_size_line_byte(c, ch);
	case SIZE_LF:
		return expect_char(c, ch, '\n', c->left > 0 ? DATA : TRAILER_BEGIN);
	case DATA_CR:
		return expect_char(c, ch, '\r', DATA_LF);
	case DATA_LF:
		return expect_char(c, ch, '\n', SIZE_BEGIN);
	case TRAILER_LF:
		return expect_char(c, ch, '\n', TRAILER_BEGIN);
	case END_LF:
		return expect_char(c, ch, '\n', END);
	default:
		return parse_trailer_byte(c, ch);
	}
}

static const char *chunk_error_message(const struct http_chunks *c)
{
	if (c->extra > HTTP_CHUNK_EXTRA_MAX)
		return "the extensions or trailers of a chunked body are too large";
	return c->state == DATA_LF || c->state == SIZE_BEGIN
	           ? "a chunk is longer than its size says"
	           : "a chunk has an invalid size or terminator";
}

ssize_t http_chunks_feed(struct http_chunks *c, const char *p, size_t n, struct span *ret_data,
                         const char **ret_why)
{
	size_t i = 0;

	*ret_data = (struct span){0};
	while (i < n && c->state != END) {
		if (c->state == DATA) {
			ret_data->p = p + i;
			ret_data->len = n - i < c->left ? n - i : (size_t)c->left;
			c->left -= ret_data->len;
			if (c->left == 0)
				c->state = DATA_CR;
			return (ssize_t)(i + ret_data->len);
		}
		if (!parse_framing_byte(c, p[i++])) {
			*ret_why = chunk_error_message(c);
			return -1;
		}
		/* Stop before the data, so that the caller can check the chunk size first. */
		if (c->state == DATA)
			break;
	}
	return (ssize_t)i;
}

bool http_chunks_has_size(const struct http_chunks *c)
{
	return c->state == DATA;
}

bool http_chunks_is_complete(const struct http_chunks *c)
{
	return c->state == END;
}
