#include "base/text_file.h"

#include <string.h>

#include "base/count.h"

#define BOM "\xef\xbb\xbf"

struct span text_file_skip_bom(struct span text)
{
	(void)span_take_prefix(&text, BOM);
	return text;
}

bool text_file_next_line(struct span *rest, struct span *ret, size_t *number)
{
	if (*number == 0)
		*rest = text_file_skip_bom(*rest);
	while (span_next_line(rest, ret)) {
		*ret = span_trim(*ret);
		++*number;
		if (ret->len > 0)
			return true;
	}
	return false;
}

void text_file_clean(struct buf *b)
{
	struct span text = text_file_skip_bom(buf_span(b));

	b->len = 0;
	for (size_t i = 0; i < text.len; i++)
		if (text.p[i] != '\r' || (i + 1 < text.len && text.p[i + 1] != '\n'))
			b->data[b->len++] = text.p[i];
}

const char *text_file_other_format(struct span text)
{
	static const struct {
		const char *signature;
		const char *hint;
	} formats[] = {
	    {"\xff\xfe", "it is UTF-16: convert it with iconv -f UTF-16 -t UTF-8 FILE"},
	    {"\xfe\xff", "it is UTF-16: convert it with iconv -f UTF-16 -t UTF-8 FILE"},
	    {"\x1f\x8b", "it is compressed: decompress it with zcat FILE"},
	    {"\x28\xb5\x2f\xfd", "it is compressed: decompress it with zstdcat FILE"},
	    {"\xfd\x37zXZ", "it is compressed: decompress it with xzcat FILE"},
	    {"BZh", "it is compressed: decompress it with bzcat FILE"},
	    {"PK\x03\x04", "it is a zip archive or a spreadsheet: save the spreadsheet as CSV"},
	};

	for (size_t i = 0; i < COUNT(formats); i++)
		if (span_has_prefix(text, span_str(formats[i].signature)))
			return formats[i].hint;
	return NULL;
}

int text_file_explain(struct err *e, struct span text)
{
	const char *hint = text_file_other_format(text);
	const char *nul = text.len > 0 ? memchr(text.p, '\0', text.len) : NULL;
	const struct err why = *e;

	if (hint != NULL)
		return err_set(e, why.code, "%s; %s", why.msg, hint);
	if (nul != NULL)
		return err_set(e, why.code, "%s; byte %zu is NUL: save it as UTF-8 text", why.msg,
		               (size_t)(nul - text.p) + 1);
	return -1;
}
