#include "base/text_file.h"

#include <string.h>

#include "base/count.h"

#define BOM         "\xef\xbb\xbf"
#define BOM_LEN     3
#define CELL_MAX    64 /* Maximum length of a column name in a CSV header. */
#define HEADING_MAX 4096

struct span text_file_skip_bom(struct span text)
{
	if (text.len < BOM_LEN || memcmp(text.p, BOM, BOM_LEN) != 0)
		return text;
	return (struct span){text.p + BOM_LEN, text.len - BOM_LEN};
}

static bool is_blank(char c)
{
	return c == ' ' || c == '\t' || c == '\r';
}

static struct span trim_line_blanks(struct span s)
{
	while (s.len > 0 && is_blank(*s.p))
		s.p++, s.len--;
	while (s.len > 0 && is_blank(s.p[s.len - 1]))
		s.len--;
	return s;
}

bool text_file_next_line(struct span *rest, struct span *ret, size_t *number)
{
	if (*number == 0)
		*rest = text_file_skip_bom(*rest);
	while (span_next_line(rest, ret)) {
		*ret = trim_line_blanks(*ret);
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

/* ---- Recognizing other formats */

static bool begins_with(struct span s, const char *bytes, size_t len)
{
	return s.len >= len && memcmp(s.p, bytes, len) == 0;
}

/*
 * Recognizes UTF-16 and compressed files by their first bytes.  Returns a hint for the user, or
 * NULL if the format is not recognized.
 */
static const char *detect_other_format(struct span s)
{
	static const struct {
		const char *bytes;
		size_t len;
		const char *text;
	} formats[] = {
	    {"\xff\xfe", 2, "it is UTF-16: convert it with iconv -f UTF-16 -t UTF-8 FILE"},
	    {"\xfe\xff", 2, "it is UTF-16: convert it with iconv -f UTF-16 -t UTF-8 FILE"},
	    {"\x1f\x8b", 2, "it is compressed: decompress it with zcat FILE"},
	    {"\x28\xb5\x2f\xfd", 4, "it is compressed: decompress it with zstdcat FILE"},
	    {"\xfd"
	     "7zXZ",
	     5, "it is compressed: decompress it with xzcat FILE"},
	    {"BZh", 3, "it is compressed: decompress it with bzcat FILE"},
	    {"PK\x03\x04", 4, "it is a zip archive or a spreadsheet: save the spreadsheet as CSV"},
	};

	for (size_t i = 0; i < COUNT(formats); i++)
		if (begins_with(s, formats[i].bytes, formats[i].len))
			return formats[i].text;
	/* In UTF-16 without a byte order mark, every second byte of ASCII text is NUL. */
	if (s.len >= 4 && s.p[1] == '\0' && s.p[3] == '\0' && s.p[0] != '\0')
		return "it is UTF-16: convert it with iconv -f UTF-16LE -t UTF-8 FILE";
	if (s.len >= 4 && s.p[0] == '\0' && s.p[2] == '\0' && s.p[1] != '\0')
		return "it is UTF-16: convert it with iconv -f UTF-16BE -t UTF-8 FILE";
	return NULL;
}

char text_file_csv_separator(struct span text)
{
	static const char separators[] = ",;\t";
	struct span line = text_file_skip_bom(text);

	if (detect_other_format(text) != NULL)
		return '\0';
	line = span_cut(&line, '\n');
	line = trim_line_blanks(span_cut(&line, '\r'));
	for (const char *sep = separators; *sep != '\0'; sep++) {
		struct span rest = line;
		size_t cells = 0;

		for (; rest.p != NULL && line.len <= HEADING_MAX; cells++) {
			const char *end = memchr(rest.p, *sep, rest.len);
			size_t len = end != NULL ? (size_t)(end - rest.p) : rest.len;

			/*
			 * Each cell must look like a column name, possibly quoted.  A leading space
			 * suggests prose with commas, and a leading digit or bracket suggests data
			 * or JSON.
			 */
			if (len == 0 || len > CELL_MAX || *rest.p == ' ' ||
			    strchr("0123456789-{[:'", *rest.p) != NULL)
				break;
			rest = end != NULL ? (struct span){end + 1, rest.len - len - 1}
			                   : (struct span){NULL, 0};
		}
		if (rest.p == NULL && cells > 1)
			return *sep;
	}
	return '\0';
}

int text_file_explain(struct err *e, struct span text, enum text_file_kind want, bool is_first)
{
	struct span rest = text;
	struct span line = span_cut(&rest, '\n');
	const char *hint = is_first ? detect_other_format(text) : NULL;
	struct err why = *e;

	line = trim_line_blanks(is_first ? text_file_skip_bom(line) : line);
	if (hint == NULL && want == TEXT_FILE_LINES && line.len > 0) {
		if (*line.p == '{' && line.p[line.len - 1] != '}')
			hint = "an object spans several lines: put each object on one line";
		else if (*line.p == '[')
			hint = "the input is an array, not one record per line";
	}
	if (hint == NULL && want != TEXT_FILE_ANY && is_first &&
	    text_file_csv_separator(text) != '\0')
		hint = "it is a table (CSV), not JSON";
	return hint != NULL ? err_set(e, why.code, "%s; %s", why.msg, hint) : -1;
}

bool text_file_may_be_plain(struct span line)
{
	if (detect_other_format(line) != NULL)
		return false;
	line = trim_line_blanks(text_file_skip_bom(line));
	return line.len > 0 && *line.p != '{' && *line.p != '[' &&
	       text_file_csv_separator(line) == '\0';
}
