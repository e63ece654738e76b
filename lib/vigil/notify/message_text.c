#include "vigil/notify/message_text.h"

#include "base/utf8_cut.h"
#include "vigil/run/output_text.h"

#define INDENT       "    "
#define CUT_NOTE_MAX 48 /* Room for the note at the end of a text that was cut off. */

static struct span escape_byte(const char *p, enum message_escape escape)
{
	if (escape == MESSAGE_ENTITIES && *p == '&')
		return span_str("&amp;");
	if (escape == MESSAGE_ENTITIES && *p == '<')
		return span_str("&lt;");
	if (escape == MESSAGE_ENTITIES && *p == '>')
		return span_str("&gt;");
	if (escape == MESSAGE_CODE_BLOCK && *p == '`')
		return span_str("`\xe2\x80\x8b");
	return (struct span){p, 1};
}

/* Returns how many bytes of the text fit into `max` bytes once they are escaped. */
static size_t count_fitting_bytes(struct span text, enum message_escape escape, size_t max)
{
	size_t size = 0;

	for (size_t i = 0; i < text.len; i++) {
		size += escape_byte(text.p + i, escape).len;
		if (size > max)
			return i;
	}
	return text.len;
}

static size_t count_leading_output_lines(struct span text)
{
	struct span line;
	size_t count = 0;

	while (span_next_line(&text, &line) && span_has_prefix(line, span_str(INDENT)))
		count++;
	return count;
}

/*
 * Replaces the contents of `to` with the text, keeping only the last `kept` lines of each output.
 */
static void shorten_outputs(struct buf *to, struct span text, size_t kept)
{
	struct span line;

	to->len = 0;
	while (span_next_line(&text, &line)) {
		const size_t lines = count_leading_output_lines(text);

		buf_add(to, line.p, (size_t)(text.p - line.p));
		if (lines <= kept)
			continue;
		buf_printf(to, INDENT "[%zu %s of output omitted]\n", lines - kept,
		           lines - kept == 1 ? "line" : "lines");
		for (size_t i = kept; i < lines; i++)
			(void)span_next_line(&text, &line);
	}
}

void message_text_put(struct buf *to, struct span text, enum message_escape escape, size_t max)
{
	struct buf shorter = {0};
	struct span shown = text, head;

	for (size_t kept = OUTPUT_ALERT_LINES;
	     kept > 0 && count_fitting_bytes(shown, escape, max) < shown.len; kept--) {
		shorten_outputs(&shorter, text, kept - 1);
		shown = buf_span(&shorter);
	}
	head = shown;
	if (count_fitting_bytes(shown, escape, max) < shown.len)
		head = utf8_head(shown, count_fitting_bytes(shown, escape, max - CUT_NOTE_MAX));
	for (size_t i = 0; i < head.len; i++) {
		const struct span escaped = escape_byte(head.p + i, escape);

		buf_add(to, escaped.p, escaped.len);
	}
	if (head.len < shown.len)
		buf_printf(to, " [%zu more bytes omitted]", shown.len - head.len);
	to->failed |= shorter.failed;
	buf_done(&shorter);
}
