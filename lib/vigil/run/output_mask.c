#include "vigil/run/output_mask.h"

#include <string.h>

#include "base/patterns.h"

#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

static bool is_among(char c, const char *set)
{
	return c != '\0' && strchr(set, c) != NULL;
}

/* Returns the length of the text before the first of these characters. */
static size_t length_until(struct span text, const char *set)
{
	size_t len = 0;

	while (len < text.len && !is_among(text.p[len], set))
		len++;
	return len;
}

static struct span text_from(const struct buf *output, size_t at)
{
	return (struct span){output->data + at, output->len - at};
}

static bool is_secret_name(struct span name)
{
	return patterns_match("*PASS* *TOKEN* *SECRET* *KEY* *_PWD *pass* *token* *secret* *_key",
	                      name) &&
	       !patterns_match("*_FILE *_PATH *_DIR *_file *_path *_dir", name);
}

/* Each line of a value is masked on its own, because a program may change its line breaks. */
static void mask_value(struct buf *output, struct span value)
{
	for (struct span line; span_next_line(&value, &line);) {
		char *end = output->data + output->len;

		for (char *p = output->data;
		     line.len >= MASK_VALUE_MIN &&
		     (p = memmem(p, (size_t)(end - p), line.p, line.len)) != NULL;
		     p += line.len)
			memset(p, '*', line.len);
	}
}

static void mask_assignment(struct buf *output, size_t equals)
{
	struct span value = text_from(output, equals + 1);
	size_t start = equals;
	char copy[MASK_CONTEXT];

	while (start > 0 && is_among(output->data[start - 1], NAME_CHARS))
		start--;
	if (!is_secret_name((struct span){output->data + start, equals - start}))
		return;
	value.len = value.len < sizeof(copy) ? value.len : sizeof(copy);
	if (span_take_prefix(&value, "'"))
		value.len = length_until(value, "'\n");
	else if (span_take_prefix(&value, "\""))
		value.len = length_until(value, "\"\n");
	else
		value.len = length_until(value, " \t\r\n'\"");
	memcpy(copy, value.p, value.len);
	mask_value(output, (struct span){copy, value.len});
}

/* `at` follows "://".  A password may contain an @, so it ends at the last one. */
static void mask_url_password(struct buf *output, size_t at)
{
	char *authority = output->data + at;
	const size_t len = length_until(text_from(output, at), "/ \t\r\n");
	char *colon = memchr(authority, ':', len), *end = memrchr(authority, '@', len);

	if (colon != NULL && end != NULL && colon < end)
		memset(colon + 1, '*', (size_t)(end - colon - 1));
}

/* `at` follows the colon.  In a command line, the header ends at a quote. */
static void mask_header_value(struct buf *output, size_t at)
{
	while (at < output->len && output->data[at] == ' ')
		at++;
	memset(output->data + at, '*', length_until(text_from(output, at), "\r\n'\""));
}

void output_mask(struct buf *output, char *const *variables)
{
	const struct span header = span_str("authorization");

	for (; output->len > 0 && *variables != NULL; variables++) {
		struct span value = span_str(*variables);

		if (is_secret_name(span_cut(&value, '=')))
			mask_value(output, value);
	}
	for (size_t at = 0; at < output->len; at++) {
		const char *p = output->data + at;

		if (*p == '=')
			mask_assignment(output, at);
		else if (*p == ':' && span_has_prefix(text_from(output, at), span_str("://")))
			mask_url_password(output, at + strlen("://"));
		else if (*p == ':' && at >= header.len &&
		         span_is_nocase((struct span){p - header.len, header.len}, header))
			mask_header_value(output, at + 1);
	}
}
