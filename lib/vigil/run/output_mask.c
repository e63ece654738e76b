#include "vigil/run/output_mask.h"

#include <string.h>

#include "base/count.h"
#include "base/patterns.h"

#define NAME_CHARS   "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"
/* A longer user name in a URL is taken for a token. */
#define URL_USER_MAX 19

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
	return patterns_match("*PASS* *TOKEN* *SECRET* *KEY* *WEBHOOK* *_PWD *[Pp]ass* *[Tt]oken* "
	                      "*[Ss]ecret* *[_-]key *?Key apikey [Pp]wd",
	                      name) &&
	       !patterns_match(
		   "*_FILE *_PATH *_DIR *[_-]file *[_-]path *[_-]dir *-stdin *[Pp]assed", name);
}

static struct span name_before(const struct buf *output, size_t end)
{
	size_t start = end;

	while (start > 0 && is_among(output->data[start - 1], NAME_CHARS))
		start--;
	return (struct span){output->data + start, end - start};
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

/* Masks the word or quoted text at the start of `value`, wherever it occurs. */
static void mask_word(struct buf *output, struct span value)
{
	char copy[MASK_CONTEXT];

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

/* `at` follows "://".  A password may contain an @, and a slash unless it looks like a port. */
static void mask_url_credentials(struct buf *output, size_t at)
{
	const struct span url = text_from(output, at);
	const size_t user_len = length_until(url, ":@/[ \t\r\n");
	const bool has_colon = user_len + 1 < url.len && url.p[user_len] == ':';
	const bool may_be_port = !has_colon || is_among(url.p[user_len + 1], "0123456789/");
	const char *end = memrchr(url.p, '@', length_until(url, "/ \t\r\n"));
	const size_t start = has_colon ? user_len + 1 : 0;

	if (end == NULL && !may_be_port)
		end = memchr(url.p, '@', length_until(url, " \t\r\n"));
	if (end != NULL && (has_colon || user_len > URL_USER_MAX))
		memset(output->data + at + start, '*', (size_t)(end - url.p) - start);
}

static bool is_last_word(struct span text)
{
	const size_t len = length_until(text, " \r\n");

	return len == text.len || text.p[len] != ' ';
}

/* In the query of a URL, even these short names stand for secrets. */
static void mask_assignment(struct buf *output, size_t equals)
{
	const bool is_spaced = equals > 0 && output->data[equals - 1] == ' ';
	const struct span name = name_before(output, equals - is_spaced);
	struct span value = text_from(output, equals + 1);

	if (is_spaced)
		(void)span_take_prefix(&value, " ");
	if (is_secret_name(name) || (name.p > output->data && is_among(name.p[-1], "?&") &&
	                             patterns_match("key sig *[Ss]ignature", name)))
		mask_word(output, value);
}

/*
 * Masks the value of a header or of a quoted key.  After a plain word, as in "token: not found",
 * a colon may introduce a message instead.
 */
static void mask_after_colon(struct buf *output, size_t colon)
{
	const bool is_quoted = colon > 0 && is_among(output->data[colon - 1], "'\"");
	const struct span name = name_before(output, colon - is_quoted);
	struct span value = text_from(output, colon + 1);
	bool has_quoted_value;

	while (span_take_prefix(&value, " "))
		;
	has_quoted_value = value.len > 0 && is_among(*value.p, "'\"");
	if (patterns_match("*[Aa]uthorization *AUTHORIZATION *Cookie", name)) {
		if (is_quoted && has_quoted_value)
			span_take(&value, 1);
		/* In a command line, the header ends at a quote. */
		memset(output->data + output->len - value.len, '*', length_until(value, "\r\n'\""));
	} else if ((is_quoted ? has_quoted_value
	                      : memchr(name.p, '-', name.len) != NULL || is_last_word(value)) &&
	           is_secret_name(name)) {
		mask_word(output, value);
	}
}

/* Masks the argument after a space, as the trace of a shell or a list of Python shows it. */
static void mask_option_argument(struct buf *output, size_t space)
{
	const bool is_listed = space >= 2 && memcmp(output->data + space - 2, "',", 2) == 0;
	const struct span name = name_before(output, is_listed ? space - 2 : space);
	struct span value = text_from(output, space + 1);
	const size_t user_len = length_until(value, ": \t\r\n");

	value.len = value.len < MASK_CONTEXT ? value.len : MASK_CONTEXT;
	if (span_has_prefix(name, span_str("--")) && is_secret_name(name) &&
	    !span_has_prefix(value, span_str("-"))) {
		mask_word(output, value);
	} else if (patterns_match("-u --user", name) && user_len < value.len &&
	           value.p[user_len] == ':') {
		mask_word(output, text_from(output, space + user_len + 2));
	} else if (patterns_match("mysql* mariadb*", name)) {
		value.len = length_until(value, "\n");
		while (value.len > 0 && !(value.p[-1] == ' ' && span_take_prefix(&value, "-p")))
			span_take(&value, 1);
		mask_word(output, value);
	}
}

static const char *const secret_prefixes[] = {"hooks.slack.com/services/", "api.telegram.org/bot",
                                              "sshpass -p ", "redis-cli -a "};

static void mask_after_prefix(struct buf *output, const char *prefix)
{
	const size_t len = strlen(prefix);
	const char *end = output->data + output->len;

	for (const char *p = output->data; (p = memmem(p, (size_t)(end - p), prefix, len)) != NULL;
	     p += len)
		mask_word(output, (struct span){p + len, (size_t)(end - p) - len});
}

void output_mask(struct buf *output, char *const *variables)
{
	for (; output->len > 0 && *variables != NULL; variables++) {
		struct span value = span_str(*variables);

		if (is_secret_name(span_cut(&value, '=')))
			mask_value(output, value);
	}
	for (size_t i = 0; output->len > 0 && i < COUNT(secret_prefixes); i++)
		mask_after_prefix(output, secret_prefixes[i]);
	for (size_t at = 0; at < output->len; at++) {
		const char *p = output->data + at;

		if (*p == '=')
			mask_assignment(output, at);
		else if (*p == ':' && span_has_prefix(text_from(output, at), span_str("://")))
			mask_url_credentials(output, at + strlen("://"));
		else if (*p == ':')
			mask_after_colon(output, at);
		else if (*p == ' ')
			mask_option_argument(output, at);
	}
}
