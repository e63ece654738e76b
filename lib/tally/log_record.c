#include "tally/log_record.h"

#include <ctype.h>
#include <string.h>

#include "base/json/json.h"

enum { FIELD_TS, FIELD_LEVEL, FIELD_MSG, HEAD_FIELDS };

bool log_record_is_key(struct span key)
{
	for (size_t i = 0; i < key.len; i++) {
		const unsigned char c = (unsigned char)key.p[i];

		if (c != '_' && !isalpha(c) && (i == 0 || (!isdigit(c) && c != '.' && c != '-')))
			return false;
	}
	return key.len > 0 && key.len <= LOG_RECORD_KEY_MAX;
}

/* Returns true if the line starts with `pattern`, in which '0' matches any digit. */
static bool matches_digit_pattern(struct span line, const char *pattern)
{
	for (size_t i = 0; pattern[i] != '\0'; i++)
		if (i == line.len || (pattern[i] == '0' ? !isdigit((unsigned char)line.p[i])
		                                        : line.p[i] != pattern[i]))
			return false;
	return true;
}

/*
 * Appends `text` to r->text as a C string, decoding JSON escapes if `is_escaped` is set.  Returns
 * the copy, or NULL if the text has an invalid escape or contains a NUL.
 */
static const char *copy_log_string(struct log_record *r, struct span text, bool is_escaped)
{
	const size_t start = r->text.len;
	struct err ignored;

	if (!is_escaped)
		buf_add(&r->text, text.p, text.len);
	else if (json_unescape(&r->text, text.p, text.len, &ignored) < 0)
		return NULL;
	buf_add_char(&r->text, '\0');
	return strlen(r->text.data + start) == r->text.len - start - 1 ? r->text.data + start
	                                                               : NULL;
}

static struct log_field *append_log_field(struct log_record *r, struct span key)
{
	const char *name;

	if (r->count == LOG_RECORD_FIELDS_MAX || !log_record_is_key(key))
		return NULL;
	if ((name = copy_log_string(r, key, false)) == NULL)
		return NULL;
	for (size_t i = 0; i < r->count; i++)
		if (strcmp(r->fields[i].name, name) == 0)
			return NULL;
	r->fields[r->count] = (struct log_field){.name = name};
	return &r->fields[r->count++];
}

static bool parse_json_log_line(struct log_record *r, struct span line)
{
	struct json_doc doc;
	struct err ignored;

	if (json_scan(line.p, line.len, &doc, &ignored) < 0 || doc.members > JSON_MEMBERS_MAX)
		return false;
	for (const struct json_member *m = doc.member; m < doc.member + doc.members; m++) {
		struct log_field *f = append_log_field(r, (struct span){m->key, m->key_len});

		if (f != NULL && m->value.type == JSON_STRING)
			f->text = copy_log_string(
			    r, (struct span){m->value.p + 1, m->value.len - 2}, true);
		if (f == NULL || (f->text == NULL && !json_get_i64(&m->value, &f->number)))
			return false;
	}
	return true;
}

/*
 * Parses the logfmt value at `p`, quoted or not, into f->text.  Returns a pointer past the value,
 * or NULL if it is malformed.
 */
static const char *parse_logfmt_value(struct log_record *r, struct log_field *f, const char *p,
                                      const char *end)
{
	const bool is_quoted = p < end && *p == '"';
	const char *start = p + is_quoted;

	for (p = start; p < end && *p != (is_quoted ? '"' : ' '); p++)
		p += is_quoted && *p == '\\' && p + 1 < end;
	if (is_quoted && p == end)
		return NULL;
	f->text = copy_log_string(r, (struct span){start, (size_t)(p - start)}, is_quoted);
	return f->text != NULL ? p + is_quoted : NULL;
}

static bool parse_logfmt(struct log_record *r, struct span line)
{
	const char *end = line.p + line.len;

	for (const char *p = line.p;; p++) {
		const char *sign = memchr(p, '=', (size_t)(end - p));
		struct log_field *f =
		    sign != NULL ? append_log_field(r, (struct span){p, (size_t)(sign - p)}) : NULL;

		p = f != NULL ? parse_logfmt_value(r, f, sign + 1, end) : NULL;
		if (p == NULL || p == end || *p != ' ')
			return p == end;
	}
}

static bool extract_standard_fields(struct log_record *r)
{
	static const char *const names[HEAD_FIELDS] = {"ts", "level", "msg"};
	struct err ignored;

	for (size_t i = 0; i < HEAD_FIELDS; i++)
		if (i == r->count || r->fields[i].text == NULL ||
		    strcmp(r->fields[i].name, names[i]) != 0)
			return false;
	if (log_level_of(r->fields[FIELD_LEVEL].text, &r->level, &ignored) < 0)
		return false;
	r->msg = r->fields[FIELD_MSG].text;
	r->count -= HEAD_FIELDS;
	memmove(r->fields, r->fields + HEAD_FIELDS, r->count * sizeof(r->fields[0]));
	return true;
}

static bool parse_human_log_line(struct log_record *r, struct span line)
{
	const size_t level_at = strlen("10:00:00.123 "), msg_at = level_at + strlen("error ");
	struct span name;
	const char *level;
	struct err ignored;

	if (line.len < msg_at || line.p[msg_at - 1] != ' ')
		return false;
	name = (struct span){line.p + level_at, msg_at - level_at - 1};
	name.len -= name.p[name.len - 1] == ' ';
	level = copy_log_string(r, name, false);
	r->msg = copy_log_string(r, (struct span){line.p + msg_at, line.len - msg_at}, false);
	return level != NULL && r->msg != NULL && log_level_of(level, &r->level, &ignored) == 0;
}

bool log_record_parse(struct log_record *r, enum log_format format, struct span line)
{
	static const char *const prefixes[] = {[LOG_JSON] = "{\"ts\":\"0000-00-00T",
	                                       [LOG_LOGFMT] = "ts=0000-00-00T",
	                                       [LOG_HUMAN] = "00:00:00.000 "};

	r->count = 0;
	buf_clear(&r->text);
	/*
	 * Reserve the space up front so that pointers into r->text stay valid.  The copies are
	 * never longer than the line.
	 */
	if (!matches_digit_pattern(line, prefixes[format]) ||
	    buf_reserve(&r->text, line.len + 1) == NULL)
		return false;
	if (format == LOG_HUMAN)
		return parse_human_log_line(r, line);
	return (format == LOG_JSON ? parse_json_log_line(r, line) : parse_logfmt(r, line)) &&
	       extract_standard_fields(r);
}
