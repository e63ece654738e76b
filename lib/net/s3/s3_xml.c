#include "net/s3/s3_xml.h"

#include <stdio.h>
#include <string.h>

#include "base/count.h"

static const char *find_xml_tag(struct span text, const char *slash, const char *name)
{
	char tag[64];
	const int len = snprintf(tag, sizeof(tag), "<%s%s>", slash, name);

	return text.len > 0 ? memmem(text.p, text.len, tag, (size_t)len) : NULL;
}

bool s3_xml_next(struct span *rest, const char *name, struct span *ret)
{
	const char *at = find_xml_tag(*rest, "", name);

	if (at == NULL)
		return false;
	(void)span_take(rest, (size_t)(at - rest->p) + strlen(name) + strlen("<>"));
	at = find_xml_tag(*rest, "/", name);
	if (at == NULL)
		return false;
	*ret = span_take(rest, (size_t)(at - rest->p));
	return true;
}

/* Removes the next character or entity from *rest, and returns the character. */
static char take_xml_char(struct span *rest)
{
	static const struct {
		const char *entity;
		char c;
	} entities[] = {{"&amp;", '&'},   {"&lt;", '<'},  {"&gt;", '>'},  {"&quot;", '"'},
	                {"&apos;", '\''}, {"&#34;", '"'}, {"&#39;", '\''}};

	for (size_t i = 0; rest->p[0] == '&' && i < COUNT(entities); i++)
		if (span_take_prefix(rest, entities[i].entity))
			return entities[i].c;
	return span_take(rest, 1).p[0];
}

bool s3_xml_text(struct span xml, const char *name, char *to, size_t size)
{
	struct span text = {0};
	const bool is_found = s3_xml_next(&xml, name, &text);
	size_t len = 0;

	while (text.len > 0 && len + 1 < size)
		to[len++] = take_xml_char(&text);
	to[text.len == 0 ? len : 0] = '\0';
	return is_found && text.len == 0;
}
