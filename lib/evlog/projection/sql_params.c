#include "evlog/projection/sql_params.h"
#include "base/text.h"

#include <errno.h>
#include <string.h>

#define PARAM_NUMBER_MAX 65535u

static bool is_sql_letter(char c)
{
	return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '_' || (unsigned char)c >= 0x80;
}

static bool has_pair_at(struct span s, size_t at, const char *pair)
{
	return at + 1 < s.len && s.p[at] == pair[0] && s.p[at + 1] == pair[1];
}

/* ---- Tokens.  Each function returns the length of the token at the start of s. */

static size_t measure_quoted(struct span s, size_t quote_at, bool has_escapes)
{
	const char quote = s.p[quote_at];

	for (size_t i = quote_at + 1; i < s.len; i++) {
		if (s.p[i] == quote && (i + 1 == s.len || s.p[i + 1] != quote))
			return i + 1;
		i += s.p[i] == quote || (has_escapes && s.p[i] == '\\');
	}
	return s.len;
}

static size_t measure_block_comment(struct span s)
{
	size_t depth = 1, i = 2;

	while (i < s.len && depth > 0) {
		const bool opens = has_pair_at(s, i, "/*"), closes = has_pair_at(s, i, "*/");

		depth = depth + opens - closes;
		i += opens || closes ? 2 : 1;
	}
	return i;
}

static size_t measure_dollar_quoted(struct span s)
{
	const char *end;
	size_t tag = 1;

	while (tag < s.len && (is_sql_letter(s.p[tag]) || text_is_digit(s.p[tag])))
		tag++;
	if (tag == s.len || s.p[tag++] != '$')
		return 1;
	end = memmem(s.p + tag, s.len - tag, s.p, tag);
	return end != NULL ? (size_t)(end - s.p) + tag : s.len;
}

static bool is_dollar_param(struct span s)
{
	return s.len > 1 && s.p[0] == '$' && text_is_digit(s.p[1]);
}

static size_t measure_sql_token(struct span s)
{
	size_t n = 1;

	if (s.p[0] == '\'' || s.p[0] == '"')
		return measure_quoted(s, 0, false);
	if (has_pair_at(s, 0, "e'") || has_pair_at(s, 0, "E'"))
		return measure_quoted(s, 1, true);
	if (has_pair_at(s, 0, "/*"))
		return measure_block_comment(s);
	if (s.p[0] == '$' && !is_dollar_param(s))
		return measure_dollar_quoted(s);
	if (has_pair_at(s, 0, "--"))
		while (n < s.len && s.p[n] != '\n' && s.p[n] != '\r')
			n++;
	else if (s.p[0] == '?' || s.p[0] == '$')
		while (n < s.len && text_is_digit(s.p[n]))
			n++;
	else if (is_sql_letter(s.p[0]))
		while (n < s.len &&
		       (is_sql_letter(s.p[n]) || text_is_digit(s.p[n]) || s.p[n] == '$'))
			n++;
	return n;
}

/* SQLite has further quotes for names, and its comments do not nest. */
static size_t measure_sqlite_token(struct span s)
{
	const char *closer = s.p[0] == '[' ? "]" : s.p[0] == '`' ? "`" : "*/";
	const size_t len = strlen(closer);
	const char *end;

	if (len > 1 && !has_pair_at(s, 0, "/*"))
		return measure_sql_token(s);
	end = memmem(s.p + len, s.len - len, closer, len);
	return end != NULL ? (size_t)(end - s.p) + len : s.len;
}

/* ---- Statements. */

static bool is_blank_token(struct span token)
{
	return strchr(" \t\r\n\f", token.p[0]) != NULL || has_pair_at(token, 0, "--") ||
	       has_pair_at(token, 0, "/*");
}

/* Cuts *sql at its first semicolon, and reports whether it has a parameter "$N". */
static int check_single_statement(struct span *sql, bool *ret_has_dollars, struct err *e)
{
	bool has_ended = false, is_empty = true;

	*ret_has_dollars = false;
	for (struct span rest = *sql; rest.len > 0;) {
		const struct span token = span_take(&rest, measure_sql_token(rest));

		if (token.p[0] == ';' && !has_ended)
			sql->len = (size_t)(token.p - sql->p);
		has_ended |= token.p[0] == ';';
		if (token.p[0] == ';' || is_blank_token(token))
			continue;
		if (has_ended)
			return err_set(e, EBADMSG, "more than one SQL statement");
		is_empty = false;
		*ret_has_dollars |= is_dollar_param(token);
	}
	return is_empty ? err_set(e, EBADMSG, "no SQL statement") : 0;
}

int sql_put_dollar_params(struct buf *out, struct span sql, bool has_args, struct err *e)
{
	unsigned greatest = 0;
	bool has_dollars;

	if (check_single_statement(&sql, &has_dollars, e) < 0)
		return -1;
	while (sql.len > 0) {
		const struct span token = span_take(&sql, measure_sql_token(sql));
		unsigned number = token.len == 1 ? greatest + 1 : 0;

		if (token.p[0] != '?' || has_dollars || !has_args) {
			buf_add(out, token.p, token.len);
			continue;
		}
		for (size_t i = 1; i < token.len && number <= PARAM_NUMBER_MAX; i++)
			number = 10 * number + (unsigned)(token.p[i] - '0');
		if (number > PARAM_NUMBER_MAX)
			return err_set(e, EBADMSG, "the number of a placeholder is too large");
		greatest = number > greatest ? number : greatest;
		/* Without the spaces, "LIMIT?" would become the single name "LIMIT$1". */
		buf_printf(out, " $%u ", number);
	}
	return 0;
}

void sql_put_tokens(struct buf *out, struct span sql, enum sql_dialect dialect)
{
	const char *separator = ";";

	while (sql.len > 0) {
		const struct span token =
		    span_take(&sql, dialect == SQL_SQLITE ? measure_sqlite_token(sql)
		                                          : measure_sql_token(sql));

		if (token.p[0] == ';') {
			separator = ";";
		} else if (!is_blank_token(token)) {
			buf_add_str(out, separator);
			buf_add(out, token.p, token.len);
			separator = " ";
		}
	}
}
