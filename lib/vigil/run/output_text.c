#include "vigil/run/output_text.h"

#include <string.h>

#include "base/json/json.h"
#include "base/printable.h"
#include "base/text.h"
#include "base/utf8_cut.h"

#define ESC       '\x1b'
#define SHIFT_OUT '\x0e'
/* Some terminals include this byte in the sequence that resets the colour. */
#define SHIFT_IN  '\x0f'

/*
 * ---- Escape sequences (ECMA-48).  A sequence ends with its line, so it cannot hide later lines.
 */

static const char *skip_bytes_in_range(const char *p, const char *end, char low, char high)
{
	while (p < end && *p >= low && *p <= high)
		p++;
	return p;
}

static const char *skip_final_byte(const char *p, const char *end)
{
	return p < end && *p >= '0' && *p <= '~' ? p + 1 : p;
}

/* Skips a control string, which ends at BEL or before the next escape sequence (normally ESC \). */
static const char *skip_control_string(const char *p, const char *end)
{
	while (p < end && *p != '\a' && *p != ESC)
		p++;
	return p;
}

/* Returns the end of the escape sequence that begins at p, or p if no sequence begins there. */
static const char *skip_escape_sequence(const char *p, const char *end)
{
	const bool has_two = end - p >= 2;

	if (has_two && (memcmp(p, "\x1b[", 2) == 0 || memcmp(p, "\xc2\x9b", 2) == 0))
		return skip_final_byte(skip_bytes_in_range(p + 2, end, ' ', '?'), end);
	if (*p != ESC)
		return p;
	if (has_two && p[1] != '\0' && strchr("]PX^_", p[1]) != NULL)
		return skip_control_string(p + 2, end);
	return skip_final_byte(skip_bytes_in_range(p + 1, end, ' ', '/'), end);
}

/* ---- One line. */

static void remove_last_character(struct buf *line)
{
	while (line->len > 0 && utf8_is_continuation(line->data[--line->len]))
		continue;
}

static void render_output_line(struct buf *line, struct span raw)
{
	const char *end = raw.p + raw.len;
	bool starts_again = false;

	buf_clear(line);
	for (const char *p = raw.p, *next; p < end; p = next) {
		size_t len;

		next = skip_escape_sequence(p, end);
		if (next != p)
			continue;
		len = text_utf8_len(p, (size_t)(end - p));
		next = p + (len > 0 ? len : 1);
		if (*p == '\r') {
			starts_again = true;
		} else if (*p == '\b') {
			remove_last_character(line);
		} else if (*p != '\a' && *p != SHIFT_IN && *p != SHIFT_OUT) {
			if (starts_again)
				line->len = 0;
			starts_again = false;
			if (*p == '\t')
				buf_add_char(line, '\t');
			else
				printable_add(line, p, (size_t)(next - p));
		}
	}
}

/*
 * Appends both ends of a long line and omits the middle, because the cause of a failure can be at
 * either end.
 */
static void put_shortened_line(struct buf *to, const struct buf *line, size_t max)
{
	const struct span head = utf8_head(buf_span(line), max / 2);
	const struct span tail = utf8_tail(buf_span(line), max / 2);

	buf_add(to, head.p, head.len);
	buf_printf(to, " [%zu bytes omitted] ", line->len - head.len - tail.len);
	buf_add(to, tail.p, tail.len);
}

static void put_output_line(struct buf *to, const struct buf *line,
                            const struct output_format *format)
{
	if (format->indent != NULL)
		buf_add_str(to, format->indent);
	if (format->line_max > 0 && line->len > format->line_max)
		put_shortened_line(to, line, format->line_max);
	else
		buf_add(to, line->data, line->len);
	buf_add_char(to, '\n');
	to->failed |= line->failed;
}

/* ---- All lines. */

/* Returns the number of lines, not counting empty lines at the end. */
static size_t count_output_lines(struct span rest, struct buf *line)
{
	size_t count = 0;
	struct span raw;

	for (size_t number = 1; span_next_line(&rest, &raw); number++) {
		render_output_line(line, raw);
		if (line->len > 0 || line->failed)
			count = number;
	}
	return count;
}

size_t output_text_put(struct buf *to, struct span output, const struct output_format *format)
{
	struct buf line = {0};
	const size_t count = count_output_lines(output, &line);
	const size_t omitted = count > format->lines_max ? count - format->lines_max : 0;
	struct span raw;

	for (size_t i = 0; i < count && span_next_line(&output, &raw); i++) {
		if (i < omitted)
			continue;
		render_output_line(&line, raw);
		put_output_line(to, &line, format);
	}
	buf_done(&line);
	return omitted;
}

size_t output_text_put_json(struct buf *to, struct span json, const struct output_format *format)
{
	struct buf output = {0};
	struct err ignored;
	size_t omitted = 0;

	if (json.len > 2 && json_unescape(&output, json.p + 1, json.len - 2, &ignored) == 0)
		omitted = output_text_put(to, buf_span(&output), format);
	to->failed |= output.failed;
	buf_done(&output);
	return omitted;
}
