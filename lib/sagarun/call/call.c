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

#define ENV_FIXED 15 /* Slots for the variables that sagarun sets, and for the terminating NULL. */

struct call_builder {
	struct saga_call *c;
	const struct call_context *x;
	size_t step;
	enum saga_phase phase;
	struct buf scratch;
	const char **env;
	size_t env_count;
	struct err *e;
};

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
	struct buf room = {0};
	const char *value;
	int r;

	buf_add(&room, name.p, name.len);
	buf_add_char(&room, '\0');
	r = buf_ok(&room, e);
	value = r == 0 ? call_get_variable(x, room.data) : NULL;
	if (value != NULL)
		buf_add_str(to, value);
	else if (r == 0)
		r = err_set(e, ENOENT, "the variable '%s' is not set", room.data);
	buf_done(&room);
	return r;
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

/* ---- Arguments. */

static int build_call_argv(struct call_builder *m, const struct saga_command *cmd)
{
	struct call_args args = {
	    .x = m->x, .step = m->step, .phase = m->phase, .memory = &m->c->memory, .e = m->e};

	if (missing_check_command(m->x, m->step, cmd, m->e) < 0 ||
	    lost_check_command(m->x, m->step, cmd, m->e) < 0)
		return -1;
	return call_args_build(&args, cmd, &m->c->argv);
}

/* ---- Environment. */

/*
 * Moves the entry in the scratch buffer to the environment, which leaves the buffer empty for the
 * next entry.  A name without "=" unsets the variable.
 */
static int add_call_env_entry(struct call_builder *m)
{
	if (buf_ok(&m->scratch, m->e) < 0)
		return -1;
	m->env[m->env_count] = arena_copy(&m->c->memory, m->scratch.data, m->scratch.len, m->e);
	buf_clear(&m->scratch);
	return m->env[m->env_count++] == NULL ? -1 : 0;
}

static int set_call_variable(struct call_builder *m, const char *name, const char *value)
{
	buf_printf(&m->scratch, "%s=%s", name, value);
	return add_call_env_entry(m);
}

static int set_param_variables(struct call_builder *m)
{
	for (size_t i = 0; i < m->x->def->param_count; i++) {
		struct span name = span_str(m->x->def->params[i].name);

		buf_printf(&m->scratch, "SAGA_PARAM_%s=", name.p);
		if (saga_params_put_value(&m->scratch, m->x->params, name, m->e) < 0 ||
		    add_call_env_entry(m) < 0)
			return -1;
	}
	return 0;
}

static int set_traceparent_variable(struct call_builder *m, uint32_t attempt)
{
	static const char name[] = "TRACEPARENT=";
	struct buf id = {0};
	int r;

	saga_put_attempt_id(&id, m->x->id, m->x->def->steps[m->step].name, m->phase, attempt);
	buf_add_str(&m->scratch, name);
	saga_put_traceparent(&m->scratch, m->x->variable("TRACEPARENT"), buf_span(&id));
	r = m->scratch.len > sizeof(name) - 1 ? add_call_env_entry(m) : buf_ok(&id, m->e);
	buf_clear(&m->scratch);
	buf_done(&id);
	return r;
}

static int set_inner_keys_variable(struct call_builder *m)
{
	char id[SAGA_ID_MAX + 1 + SAGA_NAME_MAX + 1];
	struct buf table = {0};

	if (m->x->keys.len == 0)
		return 0;
	snprintf(id, sizeof(id), "%.*s.%s", (int)m->x->id.len, m->x->id.p,
	         m->x->def->steps[m->step].name);
	keys_select(&table, m->x->keys, span_str(id));
	buf_add_str(&m->scratch, KEYS_VARIABLE "=");
	buf_add(&m->scratch, table.data, table.len);
	m->scratch.failed |= table.failed;
	buf_done(&table);
	return add_call_env_entry(m);
}

static int set_outer_variables_list(struct call_builder *m)
{
	if (m->x->variables.len == 0 || m->x->def->steps[m->step].run.kind != &step_saga)
		return 0;
	buf_add_str(&m->scratch, LOST_OUTER_VARIABLE "=");
	buf_add(&m->scratch, m->x->variables.p, m->x->variables.len);
	return add_call_env_entry(m);
}

/* Sets the variables that a step gets and a hook does not. */
static int set_step_variables(struct call_builder *m, uint32_t attempt)
{
	const char *step = m->x->def->steps[m->step].name;

	buf_add_str(&m->scratch, "SAGA_KEY=");
	keys_put_current(&m->scratch, m->x->keys, m->x->id, step);
	if (add_call_env_entry(m) < 0 || set_inner_keys_variable(m) < 0)
		return -1;
	if (set_traceparent_variable(m, attempt) < 0 || set_outer_variables_list(m) < 0)
		return -1;
	buf_printf(&m->scratch, "SAGA_TOKEN=%ju", (uintmax_t)m->x->token);
	if (add_call_env_entry(m) < 0)
		return -1;
	buf_printf(&m->scratch, "SAGA_ATTEMPT=%u",
	           attempt - m->x->saga->steps[m->step].withheld[m->phase]);
	if (add_call_env_entry(m) < 0 || set_call_variable(m, "SAGA_STEP", step) < 0)
		return -1;
	buf_add_str(&m->scratch, m->phase == SAGA_UNDO ? "SAGA_OUT=/dev/fd/9" : "SAGA_OUT");
	return add_call_env_entry(m);
}

/* A variable without a value is empty, because `sh -u` would stop at an unset variable. */
static int build_call_env(struct call_builder *m)
{
	const struct saga_def *def = m->x->def;
	uint16_t failed_step = m->x->failed_step;
	const char *const *env = get_own_variables(m->x);
	const size_t own = saga_env_count(env);

	m->env =
	    arena_alloc(&m->c->memory, ENV_FIXED + def->param_count + own, sizeof(*m->env), m->e);
	if (m->env == NULL)
		return -1;
	m->c->env = m->env;
	for (size_t i = 0; i < own; i++)
		m->env[m->env_count++] = env[i];
	if (m->x->listener != NULL)
		m->env[m->env_count++] = m->x->listener;
	buf_add_str(&m->scratch, "SAGA_ID=");
	buf_add(&m->scratch, m->x->id.p, m->x->id.len);
	if (add_call_env_entry(m) < 0 || set_call_variable(m, "SAGA_NAME", def->name) < 0 ||
	    set_call_variable(m, "SAGA_CONTEXT", "/dev/fd/8") < 0 ||
	    set_call_variable(m, "SAGA_FAILED_STEP",
	                      failed_step != SAGA_NO_STEP ? def->steps[failed_step].name : "") < 0)
		return -1;
	return set_param_variables(m);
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
	struct call_builder m = {.c = c, .x = &of_step, .step = step, .phase = phase, .e = e};
	int r;

	of_step.step_env = x->def->steps[step].env;
	*c = (struct saga_call){0};
	r = build_call_argv(&m, saga_phase_command(&x->def->steps[step], phase));
	if (r == 0)
		r = build_call_env(&m);
	if (r == 0)
		r = set_step_variables(&m, attempt);
	if (r == 0 && phase == SAGA_UNDO && x->outputs[step].len > 0)
		r = placeholder_put_member(&c->out, x->outputs[step], span_str(""), e);
	if (r == 0)
		r = buf_ok(&c->out, e);
	buf_done(&m.scratch);
	return r;
}

int call_build_hook(struct saga_call *c, const struct call_context *x, enum saga_hook hook,
                    struct err *e)
{
	static const char *const outcomes[] = {"committed", "undone", "stuck", "waiting"};
	struct call_builder m = {.c = c, .x = x, .step = SAGA_NO_STEP, .e = e};
	int r;

	*c = (struct saga_call){0};
	r = build_call_argv(&m, &x->def->hooks[hook]);
	if (r == 0)
		r = build_call_env(&m);
	if (r == 0)
		r = set_call_variable(&m, "SAGA_OUTCOME", outcomes[hook]);
	if (r == 0)
		r = set_call_variable(&m, "SAGA_SIGNAL", x->signal != NULL ? x->signal : "");
	buf_done(&m.scratch);
	return r;
}

void call_done(struct saga_call *c)
{
	buf_done(&c->out);
	arena_done(&c->memory);
	*c = (struct saga_call){0};
}
