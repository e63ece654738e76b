#include "sagarun/call/call.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/json/json_out.h"
#include "net/http/http.h"
#include "sagarun/call/call_args.h"
#include "sagarun/call/lost.h"
#include "sagarun/call/missing.h"
#include "sagarun/definition/params.h"
#include "sagarun/definition/placeholder.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/job/keys.h"
#include "sagarun/journal/record.h"

/* ---- Expanding placeholders. */

static const char *const *get_own_variables(const struct call_context *x)
{
	return x->step_env != NULL ? x->step_env : x->def->env;
}

const char *call_get_variable(const struct call_context *x, const char *name)
{
	const char *entry = saga_env_find(get_own_variables(x), span_str(name));
	const size_t len = strlen(name);

	/* Journals up to version 0.5.0 use these names in secrets and directories, for no value. */
	if (strcmp(name, "SAGA_NEEDS_NEWER_SAGARUN") == 0 ||
	    strcmp(name, "SAGA_NEEDS_SAGARUN_0_4") == 0)
		return "";
	if (entry == NULL)
		return x->variable(name);
	return entry[len] == '=' ? entry + len + 1 : NULL;
}

static int expand_env_placeholder(struct buf *to, const struct call_context *x, struct span name,
                                  struct err *e)
{
	const char *value = NULL;

	/* The definition has a C string for each variable that a placeholder names. */
	for (size_t i = 0; i < x->def->variable_count; i++)
		if (span_is(span_str(x->def->variables[i]), name))
			value = call_get_variable(x, x->def->variables[i]);
	if (value == NULL)
		return err_set(e, ENOENT, "the variable '%.*s' is not set", (int)name.len, name.p);
	buf_add_str(to, value);
	return 0;
}

static int expand_output_placeholder(struct buf *to, const struct call_context *x,
                                     const struct placeholder *name, struct err *e)
{
	const uint16_t of = saga_def_find_step(x->def, name->name);
	const size_t before = to->len;

	if (x->outputs[of].len > 0 &&
	    placeholder_put_member(to, x->outputs[of], name->path, e) < 0 &&
	    (e->code != ENOENT || name->fallback.p == NULL))
		return err_wrap(e, "step '%s'", x->def->steps[of].name);
	if (to->len == before && name->fallback.p != NULL)
		buf_add(to, name->fallback.p, name->fallback.len);
	return 0;
}

static int expand_placeholder(struct buf *to, const struct call_context *x, size_t step,
                              const struct placeholder *name, struct err *e)
{
	switch (name->kind) {
	case PLACEHOLDER_ID:
		buf_add(to, x->id.p, x->id.len);
		return 0;
	case PLACEHOLDER_KEY:
		if (step >= x->def->count)
			return err_set(e, ENOENT, "${key} is available only in a step");
		keys_put_current(to, x->keys, x->id, x->def->steps[step].name);
		return 0;
	case PLACEHOLDER_FAILED_STEP:
		if (x->failed_step != SAGA_NO_STEP)
			buf_add_str(to, x->def->steps[x->failed_step].name);
		return 0;
	case PLACEHOLDER_PARAM:
		return saga_params_put_value(to, x->params, name->name, e);
	case PLACEHOLDER_ENV:
		return expand_env_placeholder(to, x, name->name, e);
	case PLACEHOLDER_OUTPUT:
		break;
	}
	return expand_output_placeholder(to, x, name, e);
}

/* Appends a value escaped as a JSON string, but without the surrounding quotes. */
static void put_json_escaped(struct buf *to, struct span value)
{
	struct buf quoted = {0};

	json_out_string(&quoted, value.p, value.len);
	if (quoted.len > 1)
		buf_add(to, quoted.data + 1, quoted.len - 2);
	to->failed |= quoted.failed;
	buf_done(&quoted);
}

/* The segment of a URL's path that is being built. */
struct url_segment {
	size_t begin;
	bool filled; /* The segment contains the value of a placeholder. */
	bool over;   /* The path has ended, so no further segments are checked. */
};

/* Returns true for "."  and "..", even if a dot is written as %2e. */
static bool is_dot_segment(const char *p, const char *end)
{
	int dots = 0;

	for (; p < end; dots++)
		if (*p == '.')
			p++;
		else if (end - p >= 3 && strncasecmp(p, "%2e", 3) == 0)
			p += 3;
		else
			return false;
	return dots == 1 || dots == 2;
}

/*
 * Fails if a placeholder has turned a path segment into "."  or "..".  Checks the segments that end
 * at or after offset `from`, including the last segment if `end` is set.
 */
static int check_url_segments(struct url_segment *s, const struct buf *url, size_t from, bool end,
                              struct err *e)
{
	for (size_t at = from; at < url->len + end && !s->over; at++) {
		bool is_last = at == url->len || strchr("?#", url->data[at]) != NULL;

		if (!is_last && url->data[at] != '/')
			continue;
		if (s->filled && is_dot_segment(url->data + s->begin, url->data + at))
			return err_set(e, EINVAL,
			               "a placeholder puts the segment '%.*s' into the URL's path, "
			               "so the request would go to a different path",
			               (int)(at - s->begin), url->data + s->begin);
		*s = (struct url_segment){.begin = at + 1, .over = is_last};
	}
	return 0;
}

int call_expand_word(struct buf *to, const struct call_context *x, size_t step, const char *word,
                     enum call_escaping form, struct err *e)
{
	struct url_segment segment = {.begin = to->len, .over = form != CALL_IN_URL};
	struct span rest = span_str(word);
	struct buf value = {0};
	enum word_piece piece;
	struct placeholder name;
	struct span text;
	int r = 0;

	while (r == 0 && (piece = placeholder_next_piece(&rest, &text, &name)) != PIECE_END) {
		size_t before = to->len;
		struct span got;

		if (piece == PIECE_TEXT) {
			buf_add(to, text.p, text.len);
			r = check_url_segments(&segment, to, before, false, e);
			continue;
		}
		buf_clear(&value);
		r = expand_placeholder(&value, x, step, &name, e);
		got = buf_span(&value);
		if (r == 0 &&
		    (got.len == 0 || (name.path.len > 0 && span_is(got, span_str("null")))) &&
		    name.kind == PLACEHOLDER_OUTPUT && name.fallback.p == NULL) {
			const uint16_t of = saga_def_find_step(x->def, name.name);

			if (missing_needs_output(x, step, of, missing_find_place(word, text, form)))
				r = missing_fail_output(x, of, word, e);
		}
		if (got.len > 0 && memchr(got.p, '\0', got.len) != NULL)
			r = err_set(e, EINVAL, "%.*s has a NUL character", (int)text.len, text.p);
		if (form == CALL_IN_JSON)
			put_json_escaped(to, got);
		else if (form == CALL_IN_URL && text.p > word) {
			http_percent_encode(to, got);
			segment.filled = true;
		} else
			buf_add(to, got.p, got.len);
		to->failed |= value.failed;
		if (r == 0)
			r = check_url_segments(&segment, to, before, false, e);
	}
	if (r == 0)
		r = check_url_segments(&segment, to, to->len, true, e);
	buf_done(&value);
	return r < 0 ? -1 : buf_ok(to, e);
}

int call_expand_string(struct buf *to, const struct call_context *x, size_t step, const char *word,
                       struct err *e)
{
	if (call_expand_word(to, x, step, word, CALL_PLAIN, e) < 0)
		return -1;
	buf_add_char(to, '\0');
	return buf_ok(to, e);
}

/*
 * ---- Environment.  These functions append entries that each end in a NUL.  A name without "="
 * unsets the variable.
 */

static void put_variable(struct buf *to, const char *name, const char *value)
{
	buf_printf(to, "%s=%s%c", name, value, '\0');
}

static void put_inner_keys_variable(struct buf *to, const struct call_context *x, const char *step)
{
	char id[SAGA_ID_MAX + 1 + SAGA_NAME_MAX + 1];
	struct buf table = {0};

	snprintf(id, sizeof(id), "%.*s.%s", (int)x->id.len, x->id.p, step);
	keys_select(&table, x->keys, span_str(id));
	buf_printf(to, KEYS_VARIABLE "=%.*s%c", (int)table.len, table.len > 0 ? table.data : "",
	           '\0');
	to->failed |= table.failed;
	buf_done(&table);
}

/* Appends the variables that a step gets and a hook does not. */
static void put_step_variables(struct buf *to, const struct call_args *a, uint32_t attempt)
{
	const struct call_context *x = a->x;
	const struct saga_step_def *d = &x->def->steps[a->step];
	char trace[TRACE_TEXT_LEN + 1];

	buf_add_str(to, "SAGA_KEY=");
	keys_put_current(to, x->keys, x->id, d->name);
	buf_add_char(to, '\0');
	if (x->keys.len > 0)
		put_inner_keys_variable(to, x, d->name);
	if (saga_make_traceparent(trace, x->variable("TRACEPARENT"), x->id,
	                          &(struct saga_attempt){d->name, a->phase, attempt}))
		put_variable(to, "TRACEPARENT", trace);
	if (x->variables.len > 0 && d->run.kind == &step_saga)
		buf_printf(to, LOST_OUTER_VARIABLE "=%.*s%c", (int)x->variables.len, x->variables.p,
		           '\0');
	buf_printf(to, "SAGA_TOKEN=%ju%c", (uintmax_t)x->token, '\0');
	buf_printf(to, "SAGA_ATTEMPT=%u%c", attempt - x->saga->steps[a->step].withheld[a->phase],
	           '\0');
	put_variable(to, "SAGA_STEP", d->name);
	buf_printf(to, "SAGA_OUT%s%c", a->phase == SAGA_UNDO ? "=/dev/fd/9" : "", '\0');
}

/* A variable without a value is empty, because `sh -u` would stop at an unset variable. */
static int put_saga_variables(struct buf *to, const struct call_context *x, struct err *e)
{
	const struct saga_def *def = x->def;

	if (x->listener != NULL)
		buf_add(to, x->listener, strlen(x->listener) + 1);
	buf_printf(to, "SAGA_ID=%.*s%c", (int)x->id.len, x->id.p, '\0');
	put_variable(to, "SAGA_NAME", def->name);
	put_variable(to, "SAGA_CONTEXT", "/dev/fd/8");
	put_variable(to, "SAGA_FAILED_STEP",
	             x->failed_step != SAGA_NO_STEP ? def->steps[x->failed_step].name : "");
	for (size_t i = 0; i < def->param_count; i++) {
		const size_t from = to->len;

		buf_printf(to, "SAGA_PARAM_%s=", def->params[i].name);
		if (saga_params_put_value(to, x->params, span_str(def->params[i].name), e) < 0 ||
		    buf_ok(to, e) < 0)
			return -1;
		/* A NUL in the value of a job must not begin the entry of another variable. */
		to->len = from + strnlen(to->data + from, to->len - from);
		buf_add_char(to, '\0');
	}
	return buf_ok(to, e);
}

/* Completes *c, whose `entries` have the variables of its step or hook. */
static int build_call(struct saga_call *c, struct call_args *a, const struct saga_command *cmd)
{
	const char *const *own = get_own_variables(a->x);
	size_t count = 0, room = saga_env_count(own) + 1;
	const char **env;

	if (missing_check_command(a->x, a->step, cmd, a->e) < 0 ||
	    lost_check_command(a->x, a->step, cmd, a->e) < 0 ||
	    call_args_build(a, cmd, &c->argv) < 0 ||
	    put_saga_variables(&c->entries, a->x, a->e) < 0)
		return -1;
	for (const char *entry = NULL; span_next_name(buf_span(&c->entries), &entry);)
		room++;
	c->env = env = arena_alloc(&c->memory, room, sizeof(*env), a->e);
	if (env == NULL)
		return -1;
	for (; own != NULL && *own != NULL; own++)
		env[count++] = *own;
	for (const char *entry = NULL; span_next_name(buf_span(&c->entries), &entry);)
		env[count++] = entry;
	return 0;
}

/* ---- Context. */

void call_put_context_head(struct buf *to, const struct call_context *x)
{
	buf_add_char(to, '{');
	json_add_span(to, "id", x->id);
	json_add_str(to, "saga", x->def->name);
	json_out_key(to, "params");
	buf_add(to, x->params.p, x->params.len);
	json_out_key(to, "steps");
	buf_add_char(to, '{');
}

void call_put_output(struct buf *to, const struct call_context *x, size_t step)
{
	const char *name = x->def->steps[step].name;

	json_out_string(to, name, strlen(name));
	buf_add_str(to, ":{\"output\":");
	buf_add(to, x->outputs[step].p, x->outputs[step].len);
	buf_add_char(to, '}');
}

void call_put_context(struct buf *to, const struct call_context *x)
{
	bool is_first = true;

	call_put_context_head(to, x);
	for (size_t i = 0; i < x->def->count; i++) {
		if (x->outputs[i].len == 0)
			continue;
		if (!is_first)
			buf_add_char(to, ',');
		is_first = false;
		call_put_output(to, x, i);
	}
	buf_add_str(to, "}}\n");
}

int call_build(struct saga_call *c, const struct call_context *x, size_t step,
               enum saga_phase phase, uint32_t attempt, struct err *e)
{
	struct call_context of_step = *x;
	struct call_args a = {
	    .x = &of_step, .step = step, .phase = phase, .memory = &c->memory, .e = e};

	of_step.step_env = x->def->steps[step].env;
	*c = (struct saga_call){0};
	put_step_variables(&c->entries, &a, attempt);
	return build_call(c, &a, saga_phase_command(&x->def->steps[step], phase));
}

int call_build_hook(struct saga_call *c, const struct call_context *x, enum saga_hook hook,
                    struct err *e)
{
	static const char *const outcomes[] = {"committed", "undone", "stuck", "waiting"};
	struct call_args a = {.x = x, .step = SAGA_NO_STEP, .memory = &c->memory, .e = e};

	*c = (struct saga_call){0};
	put_variable(&c->entries, "SAGA_OUTCOME", outcomes[hook]);
	put_variable(&c->entries, "SAGA_SIGNAL", x->signal != NULL ? x->signal : "");
	return build_call(c, &a, &x->def->hooks[hook]);
}

void call_done(struct saga_call *c)
{
	buf_done(&c->entries);
	arena_done(&c->memory);
	*c = (struct saga_call){0};
}
