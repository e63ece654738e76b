#include "evlog/projection/jq_lint.h"

#include <stddef.h>
#include <string.h>

#include "base/count.h"

#define DEPTH_MAX 64 /* Deepest nesting of string interpolations that is tracked. */
#define DEFS_MAX  64 /* Most function definitions of the program that are remembered. */

enum jq_token_kind {
	JQ_TOKEN_END,
	JQ_TOKEN_NAME,     /* The name of a function, or a keyword. */
	JQ_TOKEN_FIELD,    /* A field access such as .name. */
	JQ_TOKEN_VARIABLE, /* A variable such as $name. */
	JQ_TOKEN_FORMAT,   /* A format such as @name. */
	JQ_TOKEN_STRING,   /* A string, up to its closing quote or the next interpolation. */
	JQ_TOKEN_OPERATOR
};

struct jq_token {
	enum jq_token_kind kind;
	struct span text;
	bool interpolated; /* True for a piece of a string that ends at an interpolation, "\(". */
	unsigned line;
};

struct jq_lexer {
	const char *p, *end;
	unsigned line;
	unsigned parens; /* Number of open parentheses within the current interpolation. */
	unsigned outer[DEPTH_MAX]; /* Saved values of `parens` for the enclosing interpolations. */
	size_t depth;
};

static bool is_jq_name_start(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

static bool is_jq_name_char(char c)
{
	return is_jq_name_start(c) || (c >= '0' && c <= '9') || c == ':';
}

static void skip_jq_whitespace(struct jq_lexer *r)
{
	while (r->p < r->end) {
		if (*r->p == '#') {
			while (r->p < r->end && *r->p != '\n')
				r->p++;
		} else if (*r->p == '\n') {
			r->line++;
			r->p++;
		} else if (*r->p == ' ' || *r->p == '\t' || *r->p == '\r') {
			r->p++;
		} else {
			return;
		}
	}
}

/*
 * Reads a piece of a string, starting after its opening quote or after the end of an interpolation.
 */
static void read_jq_string(struct jq_lexer *r, struct jq_token *w)
{
	w->kind = JQ_TOKEN_STRING;
	while (r->p < r->end && *r->p != '"') {
		if (*r->p == '\n')
			r->line++;
		if (*r->p != '\\' || r->p + 1 == r->end) {
			r->p++;
			continue;
		}
		r->line += r->p[1] == '\n';
		r->p += 2;
		if (r->p[-1] == '(' && r->depth < DEPTH_MAX) {
			w->interpolated = true;
			r->outer[r->depth++] = r->parens;
			r->parens = 0;
			return;
		}
	}
	if (r->p < r->end)
		r->p++;
}

static void read_jq_name(struct jq_lexer *r, struct jq_token *w, enum jq_token_kind kind)
{
	w->kind = kind;
	while (r->p < r->end && is_jq_name_char(*r->p) &&
	       (*r->p != ':' || (r->p + 1 < r->end && r->p[1] == ':') || r->p[-1] == ':'))
		r->p++;
}

static void read_jq_operator(struct jq_lexer *r, struct jq_token *w)
{
	char c = *r->p++;

	w->kind = JQ_TOKEN_OPERATOR;
	if (c == '(')
		r->parens++;
	if (c == ')' && r->parens > 0) {
		r->parens--;
	} else if (c == ')' && r->depth > 0) {
		r->parens = r->outer[--r->depth];
		read_jq_string(r, w);
		return;
	}
	if (strchr("+-*/%|=!<>?.", c) == NULL)
		return;
	while (r->p < r->end && strchr("/=.", *r->p) != NULL && (c != '.') == (*r->p != '.'))
		r->p++;
}

static void next_jq_token(struct jq_lexer *r, struct jq_token *w)
{
	const char *from;

	skip_jq_whitespace(r);
	from = r->p;
	*w = (struct jq_token){.kind = JQ_TOKEN_END, .line = r->line};
	if (r->p == r->end)
		return;
	if (is_jq_name_start(*r->p)) {
		read_jq_name(r, w, JQ_TOKEN_NAME);
	} else if (*r->p == '"') {
		r->p++;
		read_jq_string(r, w);
	} else if ((*r->p == '.' || *r->p == '$' || *r->p == '@') && r->p + 1 < r->end &&
	           is_jq_name_start(r->p[1])) {
		char c = *r->p++;

		read_jq_name(r, w,
		             c == '.'   ? JQ_TOKEN_FIELD
		             : c == '$' ? JQ_TOKEN_VARIABLE
		                        : JQ_TOKEN_FORMAT);
	} else {
		read_jq_operator(r, w);
	}
	w->text = (struct span){from, (size_t)(r->p - from)};
}

static bool jq_token_is(const struct jq_token *w, enum jq_token_kind kind, const char *text)
{
	return w->kind == kind && span_is(w->text, span_str(text));
}

/* ---- Builtins and operators that cause a warning */

struct lint_rule {
	const char *word, *what;
};

static const char slow_sort[] = "is slow: it sorts once for each event";
static const char slow_regex[] =
    "compiles its regular expression for each event; startswith, split, index or == are faster";
static const char slow_walk[] = "is slow: it traverses the whole event";
static const char slow_update[] =
    "updating through a path is slow; '.[$k] = .[$k] + 1' is much faster than '.[$k] += 1'";
static const char of_time[] = "depends on the time, not on the event";
static const char of_environment[] = "depends on the environment, not on the event";
static const char of_input[] = "is not allowed: the program gets one event at a time";
static const char of_end[] = "is not allowed: the program must not exit by itself";

static const struct lint_rule names[] = {
    {"sort", slow_sort},
    {"sort_by", slow_sort},
    {"group_by", slow_sort},
    {"unique", slow_sort},
    {"unique_by", slow_sort},
    {"test", slow_regex},
    {"match", slow_regex},
    {"capture", slow_regex},
    {"scan", slow_regex},
    {"sub", slow_regex},
    {"gsub", slow_regex},
    {"splits", slow_regex},
    {"walk", slow_walk},
    {"recurse", slow_walk},
    {"paths", slow_walk},
    {"leaf_paths", slow_walk},
    {"now", of_time},
    {"localtime", of_environment},
    {"strflocaltime", of_environment},
    {"env", of_environment},
    {"input_filename", of_environment},
    {"input_line_number", of_environment},
    {"input", of_input},
    {"inputs", of_input},
    {"halt", of_end},
    {"halt_error", of_end},
};

static const struct lint_rule operators[] = {
    {"+=", slow_update}, {"-=", slow_update},  {"*=", slow_update}, {"/=", slow_update},
    {"%=", slow_update}, {"//=", slow_update}, {"|=", slow_update}, {"..", slow_walk},
};

static const char *find_lint_message(const struct lint_rule *known, size_t n, struct span word)
{
	for (size_t i = 0; i < n; i++)
		if (span_is(word, span_str(known[i].word)))
			return known[i].what;
	return NULL;
}

static const char *lint_message_for(const struct jq_token *w)
{
	switch (w->kind) {
	case JQ_TOKEN_NAME:
		return find_lint_message(names, COUNT(names), w->text);
	case JQ_TOKEN_OPERATOR:
		return find_lint_message(operators, COUNT(operators), w->text);
	case JQ_TOKEN_VARIABLE:
		return jq_token_is(w, JQ_TOKEN_VARIABLE, "$ENV") ? of_environment : NULL;
	case JQ_TOKEN_FORMAT:
		return jq_token_is(w, JQ_TOKEN_FORMAT, "@sh")
		           ? "quotes for a shell, not for SQL; pass SQL values in \"args\""
		           : NULL;
	default:
		return NULL;
	}
}

/* ---- Scanning a program */

struct lint_state {
	struct jq_lexer r;
	struct jq_token before, word, after;
	struct span defs[DEFS_MAX];
	size_t def_count;
	bool in_sql; /* True while scanning the value of an "sql" key. */
};

static bool lint_advance(struct lint_state *s)
{
	s->before = s->word;
	s->word = s->after;
	next_jq_token(&s->r, &s->after);
	return s->word.kind != JQ_TOKEN_END;
}

static void lint_begin(struct lint_state *s, struct span text)
{
	*s = (struct lint_state){.r = {.p = text.p, .end = text.p + text.len, .line = 1}};
	next_jq_token(&s->r, &s->after);
}

static bool is_user_defined(const struct lint_state *s)
{
	for (size_t i = 0; i < s->def_count; i++)
		if (span_is(s->defs[i], s->word.text))
			return true;
	return false;
}

/* Returns true if the current token is followed by a colon, which makes it the key of an object. */
static bool is_jq_object_key(const struct lint_state *s)
{
	return jq_token_is(&s->after, JQ_TOKEN_OPERATOR, ":");
}

static void track_sql_value(struct lint_state *s)
{
	if (jq_token_is(&s->word, JQ_TOKEN_OPERATOR, ":"))
		s->in_sql = jq_token_is(&s->before, JQ_TOKEN_NAME, "sql") ||
		            jq_token_is(&s->before, JQ_TOKEN_STRING, "\"sql\"");
	else if (jq_token_is(&s->word, JQ_TOKEN_OPERATOR, ",") ||
	         jq_token_is(&s->word, JQ_TOKEN_OPERATOR, "}"))
		s->in_sql = false;
}

void jq_lint_each(struct span text, jq_lint_fn *fn, void *arg)
{
	struct lint_state s;

	lint_begin(&s, text);
	while (lint_advance(&s)) {
		struct jq_lint_finding found = {s.word.line, s.word.text, NULL};

		track_sql_value(&s);
		if (jq_token_is(&s.before, JQ_TOKEN_NAME, "def") && s.def_count < DEFS_MAX)
			s.defs[s.def_count++] = s.word.text;
		if (s.in_sql &&
		    (s.word.interpolated || jq_token_is(&s.word, JQ_TOKEN_OPERATOR, "+")))
			found.what =
			    "values are inserted into the SQL text; use '?' and \"args\" instead";
		else if (s.word.kind != JQ_TOKEN_NAME ||
		         (!is_jq_object_key(&s) && !is_user_defined(&s)))
			found.what = lint_message_for(&s.word);
		if (found.what != NULL)
			fn(&found, arg);
	}
}

bool jq_lint_has_import(struct span text)
{
	struct lint_state s;

	lint_begin(&s, text);
	return lint_advance(&s) && (jq_token_is(&s.word, JQ_TOKEN_NAME, "import") ||
	                            jq_token_is(&s.word, JQ_TOKEN_NAME, "include") ||
	                            jq_token_is(&s.word, JQ_TOKEN_NAME, "module"));
}

static bool is_definition_of(const struct lint_state *s, const char *name)
{
	return jq_token_is(&s->before, JQ_TOKEN_NAME, "def") &&
	       jq_token_is(&s->word, JQ_TOKEN_NAME, name);
}

bool jq_lint_declares_partial(struct span text)
{
	struct lint_state s;

	lint_begin(&s, text);
	while (lint_advance(&s))
		if (is_definition_of(&s, "partial") && lint_advance(&s) && lint_advance(&s))
			return jq_token_is(&s.word, JQ_TOKEN_NAME, "true") &&
			       jq_token_is(&s.after, JQ_TOKEN_OPERATOR, ";");
	return false;
}

bool jq_lint_is_fold_repeatable(struct span text)
{
	bool varies = false, fold_varies = false, is_after_fold = false;
	struct lint_state s;

	lint_begin(&s, text);
	while (lint_advance(&s)) {
		const char *what = is_jq_object_key(&s) ? NULL : lint_message_for(&s.word);

		varies = varies || what == of_time || what == of_environment;
		if (is_definition_of(&s, "decide"))
			is_after_fold = true;
		if (is_definition_of(&s, "init") || is_definition_of(&s, "evolve"))
			is_after_fold = false;
		if (!is_after_fold)
			fold_varies = varies;
	}
	return !fold_varies;
}
