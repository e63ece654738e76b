#include "base/json/json_lines.h"

#include <string.h>

#include "base/json/json.h"
#include "base/text_file.h"

#define COLUMN "column "

static_assert(JSON_DEPTH_MAX <= 64, "struct json_lines has one bit for each level");

static bool is_space_in_line(char c)
{
	return c == ' ' || c == '\t' || c == '\r';
}

static struct span skip_space_in_line(struct span s)
{
	while (s.len > 0 && is_space_in_line(*s.p))
		s.p++, s.len--;
	return s;
}

static bool starts_multiline_record(const struct json_lines *j, struct span line)
{
	struct span rest;

	line = skip_space_in_line(text_file_skip_bom(line));
	if (line.len == 0 || (*line.p != '{' && *line.p != '['))
		return false;
	rest = skip_space_in_line((struct span){line.p + 1, line.len - 1});
	return rest.len == 0 || (j->joins_arrays && *line.p == '[' && *rest.p == '{');
}

/*
 * Records an opening bracket.  Returns false if the nesting is too deep or a value cannot begin
 * here, which happens when a new record follows a truncated record.
 */
static bool open_bracket(struct json_lines *j, char bracket)
{
	const bool is_in_object = j->depth > 0 && (j->objects >> (j->depth - 1) & 1) != 0;

	if (j->depth == JSON_DEPTH_MAX ||
	    (j->depth > 0 && (is_in_object ? j->last != ':' : j->last != '[' && j->last != ',')))
		return false;
	j->objects &= ~(UINT64_C(1) << j->depth);
	j->objects |= (uint64_t)(bracket == '{') << j->depth;
	j->depth++;
	return true;
}

/*
 * Returns the index of the closing quote of the string that starts at `at`.  If the string is not
 * terminated, the result is line.len or greater.
 */
static size_t find_closing_quote(struct span line, size_t at)
{
	for (at++; at < line.len && line.p[at] != '"'; at++)
		at += line.p[at] == '\\';
	return at;
}

/*
 * Tracks the brackets in a line, and returns true if the record continues after this line.  An
 * unterminated string ends the record, because JSON strings cannot span lines.
 */
static bool record_continues_after(struct json_lines *j, struct span line)
{
	for (size_t i = 0; i < line.len; i++) {
		const char c = line.p[i];

		if (is_space_in_line(c))
			continue;
		if (c == '"' && (i = find_closing_quote(line, i)) >= line.len)
			return false;
		if ((c == '{' || c == '[') && !open_bracket(j, c))
			return false;
		if ((c == '}' || c == ']') && --j->depth == 0)
			return false;
		j->last = c;
	}
	return true;
}

const char *json_lines_end(struct json_lines *j, struct span text)
{
	while (j->searched < text.len) {
		const char *lf = memchr(text.p + j->searched, '\n', text.len - j->searched);
		struct span line = {text.p + j->line_at, 0};

		if (lf == NULL)
			break;
		line.len = (size_t)(lf - line.p);
		if ((j->line_at == 0 && !starts_multiline_record(j, line)) ||
		    !record_continues_after(j, line))
			return lf;
		j->line_at = j->searched = (size_t)(lf + 1 - text.p);
		j->more++;
	}
	j->searched = text.len;
	return NULL;
}

int json_lines_locate(struct err *e, struct span record, uint64_t line, uint64_t indent)
{
	const struct err why = *e;
	const char *rest = why.msg + strlen(COLUMN);
	size_t column = 0, line_at = 0;

	if (strncmp(why.msg, COLUMN, strlen(COLUMN)) != 0)
		return -1;
	for (; *rest >= '0' && *rest <= '9'; rest++)
		column = 10 * column + (size_t)(*rest - '0');
	for (size_t i = 0; i + 1 < column && i + 1 < record.len; i++)
		if (record.p[i] == '\n') {
			line++;
			line_at = i + 1;
		}
	if (*rest != ':')
		return -1;
	if (line_at == 0)
		return err_set(e, why.code, COLUMN "%ju%s", (uintmax_t)(indent + column), rest);
	return err_set(e, why.code, "in line %ju, column %zu%s", (uintmax_t)line, column - line_at,
	               rest);
}

int json_lines_explain(struct err *e, struct span record, uint64_t line)
{
	const char *hint = line == 1 ? text_file_other_format(record) : NULL;
	const struct err why = *e;

	if (hint != NULL)
		return err_set(e, why.code, "%s; %s", why.msg, hint);
	if (record.len > 0 && memchr(record.p, '\n', record.len) != NULL)
		return json_lines_locate(e, record, line, 0);
	if (strncmp(why.msg, COLUMN, strlen(COLUMN)) != 0 || strstr(why.msg, ": expected ") == NULL)
		return -1;
	return err_set(e, why.code, "%s; each record must be JSON in UTF-8, on one line", why.msg);
}

bool json_lines_is_plain_text(struct span line)
{
	const struct span text = skip_space_in_line(text_file_skip_bom(line));
	struct json_doc doc;
	struct err ignored;

	if (text.len == 0 || *text.p == '{' || *text.p == '[' ||
	    memchr(text.p, '\0', text.len) != NULL)
		return false;
	return text_file_other_format(line) == NULL &&
	       json_scan(text.p, text.len, &doc, &ignored) < 0;
}
