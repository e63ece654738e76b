#include "raftd/consul/filter.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/count.h"
#include "base/json/json_each.h"

#define SHOWN_MAX 80 /* Maximum number of bytes of an expression to quote in an error message. */

enum token_type { T_END, T_WORD, T_STRING, T_OPEN, T_CLOSE, T_EQUAL, T_UNEQUAL };

struct token {
	enum token_type type;
	/* For a string, the text between the quotes.  Strings have no escape sequences. */
	struct span text;
};

struct filter_text {
	struct span rest;
	const struct json_value *object;
	struct token token; /* The lookahead token. */
};

static int filter_syntax_error(struct span at, const char *what, struct err *e)
{
	return err_set(e, EINVAL, "Failed to create boolean expression evaluator: %s at '%.*s'",
	               what, (int)(at.len < SHOWN_MAX ? at.len : SHOWN_MAX), at.p);
}

/* ---- Tokens */

static bool is_filter_space(char c)
{
	return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/*
 * Returns the length of the word at the start of `s`.  Spaces and quotes inside brackets belong to
 * the word, as in the selector Meta["a b"].
 */
static size_t word_length(struct span s)
{
	bool inside = false;
	size_t n = 0;

	while (n < s.len &&
	       (inside || (!is_filter_space(s.p[n]) && strchr("()=!\"`", s.p[n]) == NULL))) {
		inside = s.p[n] == '[' || (inside && s.p[n] != ']');
		n++;
	}
	return n;
}

static int lex_filter_string(struct filter_text *f, struct err *e)
{
	const char *end = memchr(f->rest.p + 1, *f->rest.p, f->rest.len - 1);
	size_t len;

	if (end == NULL)
		return filter_syntax_error(f->rest, "unterminated string", e);
	len = (size_t)(end - f->rest.p) - 1;
	f->token = (struct token){T_STRING, {f->rest.p + 1, len}};
	f->rest = (struct span){end + 1, f->rest.len - len - 2};
	return 0;
}

static int lex_filter_token(struct filter_text *f, struct err *e)
{
	static const struct {
		char text[3];
		enum token_type type;
	} signs[] = {{"(", T_OPEN}, {")", T_CLOSE}, {"==", T_EQUAL}, {"!=", T_UNEQUAL}};
	size_t len;

	while (f->rest.len > 0 && is_filter_space(*f->rest.p))
		f->rest.p++, f->rest.len--;
	f->token = (struct token){T_END, {f->rest.p, 0}};
	if (f->rest.len == 0)
		return 0;
	if (*f->rest.p == '"' || *f->rest.p == '`')
		return lex_filter_string(f, e);
	for (size_t i = 0; i < COUNT(signs); i++) {
		len = strlen(signs[i].text);
		if (f->rest.len < len || memcmp(f->rest.p, signs[i].text, len) != 0)
			continue;
		f->token.type = signs[i].type;
		f->rest = (struct span){f->rest.p + len, f->rest.len - len};
		return 0;
	}
	len = word_length(f->rest);
	if (len == 0)
		return filter_syntax_error(f->rest, "no match found", e);
	f->token = (struct token){T_WORD, {f->rest.p, len}};
	f->rest = (struct span){f->rest.p + len, f->rest.len - len};
	return 0;
}

static bool filter_token_is_word(const struct filter_text *f, const char *word)
{
	return f->token.type == T_WORD && span_is(f->token.text, span_str(word));
}

/* Consumes the next token if it is `word`.  Returns 1 if it was, 0 if not, or -1 on error. */
static int accept_filter_word(struct filter_text *f, const char *word, struct err *e)
{
	if (!filter_token_is_word(f, word))
		return 0;
	return lex_filter_token(f, e) < 0 ? -1 : 1;
}

/* ---- Values */

/* Removes and returns the first field name of a selector, which has the form a.b or ["a b"]. */
static struct span next_selector_name(struct span *selector)
{
	struct span name = *selector;
	size_t n = 0;

	if (*name.p == '[') {
		const char *end = memchr(name.p, ']', name.len);
		size_t len = end != NULL ? (size_t)(end - name.p) : name.len;

		*selector = (struct span){name.p + len, name.len - len};
		name = (struct span){name.p + 1, len - 1};
		if (name.len >= 2 && (*name.p == '"' || *name.p == '`'))
			name = (struct span){name.p + 1, name.len - 2};
		if (selector->len > 0) /* Skip the closing bracket. */
			selector->p++, selector->len--;
	} else {
		while (n < name.len && name.p[n] != '.' && name.p[n] != '[')
			n++;
		*selector = (struct span){name.p + n, name.len - n};
		name.len = n;
	}
	if (selector->len > 0 && *selector->p == '.')
		selector->p++, selector->len--;
	return name;
}

static struct json_value lookup_selector_field(const struct json_value *v, struct span name)
{
	struct json_member m;
	struct json_each it;

	if (v->type == JSON_OBJECT) {
		json_each_begin(&it, v);
		while (json_each_next(&it, &m))
			if (span_is((struct span){m.key, m.key_len}, name))
				return m.value;
	}
	return (struct json_value){.type = JSON_NONE};
}

static int resolve_filter_selector(const struct filter_text *f, struct span selector,
                                   struct json_value *ret, struct err *e)
{
	struct span all = selector;

	*ret = *f->object;
	for (bool first = true; selector.len > 0; first = false) {
		*ret = lookup_selector_field(ret, next_selector_name(&selector));
		if (first && ret->type == JSON_NONE)
			return err_set(e, EINVAL, "Selector \"%.*s\" is not valid",
			               (int)(all.len < SHOWN_MAX ? all.len : SHOWN_MAX), all.p);
	}
	return 0;
}

/*
 * Returns 1 if the JSON string equals `text` or, with `is_part`, contains it.  Returns 0 if not, or
 * -1 on error.
 */
static int match_json_string(const struct json_value *v, struct span text, bool is_part,
                             struct err *e)
{
	struct buf b = {0};
	int r;

	if (json_unescape(&b, v->p + 1, v->len - 2, e) < 0)
		r = -1;
	else if (is_part && text.len > 0 && text.len < b.len)
		r = memmem(b.data, b.len, text.p, text.len) != NULL;
	else
		r = (is_part && text.len == 0) || span_is(buf_span(&b), text);
	buf_done(&b);
	return r;
}

/*
 * Returns 1 if the value is a string, number or boolean whose text equals `text`, 0 if not, or -1
 * on error.
 */
static int json_value_equals_text(const struct json_value *v, struct span text, struct err *e)
{
	if (v->type == JSON_NUMBER || v->type == JSON_BOOL)
		return span_is((struct span){v->p, v->len}, text);
	return v->type == JSON_STRING ? match_json_string(v, text, false, e) : 0;
}

/*
 * Returns 1 if `text` is a substring of a string, an element of an array or a key of an object, 0
 * if not, or -1 on error.
 */
static int json_value_contains_text(const struct json_value *v, struct span text, struct err *e)
{
	struct json_member m;
	struct json_each it;
	int found = 0;

	if (v->type == JSON_STRING)
		return match_json_string(v, text, true, e);
	if (v->type == JSON_OBJECT)
		return lookup_selector_field(v, text).type != JSON_NONE;
	if (v->type != JSON_ARRAY)
		return 0;
	json_each_begin(&it, v);
	while (found == 0 && json_each_next(&it, &m))
		found = json_value_equals_text(&m.value, text, e);
	return found;
}

static bool filter_value_is_empty(const struct json_value *v)
{
	if (v->type == JSON_OBJECT || v->type == JSON_ARRAY)
		return json_each_count(v) == 0;
	return v->type == JSON_NONE || v->type == JSON_NULL ||
	       (v->type == JSON_STRING && v->len == 2);
}

/* ---- Comparisons */

/* Consumes a word or string operand, and stores its text in *ret. */
static int parse_filter_operand(struct filter_text *f, struct span *ret, struct err *e)
{
	if (f->token.type != T_WORD && f->token.type != T_STRING)
		return filter_syntax_error(f->token.text, "expected a value", e);
	*ret = f->token.text;
	return lex_filter_token(f, e);
}

/* Evaluates "is empty" or "is not empty".  The word `is` has already been consumed. */
static int eval_is_empty(struct filter_text *f, struct span selector, struct err *e)
{
	struct json_value v;
	int negated = accept_filter_word(f, "not", e);

	if (negated < 0 || resolve_filter_selector(f, selector, &v, e) < 0)
		return -1;
	if (!filter_token_is_word(f, "empty"))
		return filter_syntax_error(f->token.text, "expected 'empty'", e);
	return lex_filter_token(f, e) < 0 ? -1 : filter_value_is_empty(&v) != (negated == 1);
}

static int eval_in_or_contains(struct filter_text *f, struct span left, bool is_in, struct err *e)
{
	struct json_value v;
	struct span right = {0};

	if (parse_filter_operand(f, &right, e) < 0 ||
	    resolve_filter_selector(f, is_in ? right : left, &v, e) < 0)
		return -1;
	return json_value_contains_text(&v, is_in ? left : right, e);
}

static int eval_equality(struct filter_text *f, struct span selector, struct err *e)
{
	bool wanted = f->token.type == T_EQUAL;
	struct json_value v;
	struct span right = {0};
	int r;

	if (lex_filter_token(f, e) < 0 || parse_filter_operand(f, &right, e) < 0 ||
	    resolve_filter_selector(f, selector, &v, e) < 0)
		return -1;
	r = json_value_equals_text(&v, right, e);
	return r < 0 ? -1 : (r == 1) == wanted;
}

static int eval_filter_comparison(struct filter_text *f, struct err *e)
{
	struct span left = {0};
	int negated, r;

	if (parse_filter_operand(f, &left, e) < 0)
		return -1;
	if (f->token.type == T_EQUAL || f->token.type == T_UNEQUAL)
		return eval_equality(f, left, e);
	if ((r = accept_filter_word(f, "is", e)) != 0)
		return r < 0 ? -1 : eval_is_empty(f, left, e);
	negated = accept_filter_word(f, "not", e);
	if (negated < 0)
		return -1;
	if ((r = accept_filter_word(f, "in", e)) > 0)
		r = eval_in_or_contains(f, left, true, e);
	else if (r == 0 && (r = accept_filter_word(f, "contains", e)) > 0)
		r = eval_in_or_contains(f, left, false, e);
	else if (r == 0)
		return filter_syntax_error(f->token.text,
		                           filter_token_is_word(f, "matches")
		                               ? "regular expressions are not supported"
		                               : "expected an operator",
		                           e);
	return r < 0 ? -1 : (r == 1) != (negated == 1);
}

/* ---- Boolean expressions, evaluated with an operator stack */

enum { OR = 1, AND, NOT, PARENTHESIS };

struct stack {
	size_t operators, values;
	unsigned char operator[CONSUL_FILTER_DEPTH_MAX];
	bool value[CONSUL_FILTER_DEPTH_MAX + 1];
};

/*
 * Pops and applies the operators whose precedence is at least `least`, stopping at an opening
 * parenthesis.
 */
static void apply_operators(struct stack *s, unsigned char least)
{
	while (s->operators > 0) {
		unsigned char o = s->operator[s->operators - 1];
		bool *last = &s->value[s->values - 1];

		if (o == PARENTHESIS || o < least)
			return;
		s->operators--;
		if (o == NOT) {
			*last = !*last;
			continue;
		}
		s->values--;
		last[-1] = o == AND ? last[-1] && *last : last[-1] || *last;
	}
}

static int push_operator(struct filter_text *f, struct stack *s, unsigned char o, struct err *e)
{
	if (s->operators == CONSUL_FILTER_DEPTH_MAX)
		return filter_syntax_error(f->token.text, "the expression is nested too deeply", e);
	s->operator[s->operators++] = o;
	return lex_filter_token(f, e);
}

/*
 * Pushes any leading `not` operators and opening parentheses, and then the value of the following
 * comparison.
 */
static int eval_boolean_operand(struct filter_text *f, struct stack *s, struct err *e)
{
	int r;

	while (f->token.type == T_OPEN || filter_token_is_word(f, "not"))
		if (push_operator(f, s, f->token.type == T_OPEN ? PARENTHESIS : NOT, e) < 0)
			return -1;
	r = eval_filter_comparison(f, e);
	if (r < 0)
		return -1;
	s->value[s->values++] = r == 1;
	return 0;
}

/* Consumes the closing parentheses after an operand, and evaluates the groups that they end. */
static int close_parentheses(struct filter_text *f, struct stack *s, struct err *e)
{
	while (f->token.type == T_CLOSE) {
		apply_operators(s, OR);
		if (s->operators == 0)
			return filter_syntax_error(f->token.text, "unmatched closing parenthesis",
			                           e);
		s->operators--;
		if (lex_filter_token(f, e) < 0)
			return -1;
	}
	return 0;
}

int consul_filter_matches(struct span expression, const struct json_value *object, struct err *e)
{
	struct filter_text f = {.rest = expression, .object = object};
	struct stack s = {0};

	if (lex_filter_token(&f, e) < 0)
		return -1;
	for (;;) {
		unsigned char o;

		if (eval_boolean_operand(&f, &s, e) < 0 || close_parentheses(&f, &s, e) < 0)
			return -1;
		if (f.token.type == T_END)
			break;
		o = filter_token_is_word(&f, "and") ? AND : filter_token_is_word(&f, "or") ? OR : 0;
		if (o == 0)
			return filter_syntax_error(f.token.text, "expected 'and' or 'or'", e);
		apply_operators(&s, o);
		if (push_operator(&f, &s, o, e) < 0)
			return -1;
	}
	apply_operators(&s, OR);
	if (s.operators > 0)
		return filter_syntax_error(f.token.text, "a parenthesis is not closed", e);
	return s.value[0];
}
