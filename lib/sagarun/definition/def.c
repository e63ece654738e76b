#include "sagarun/definition/def.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/json/json_each.h"
#include "sagarun/definition/def_impl.h"
#include "sagarun/definition/step_kind.h"

bool saga_name_is_valid(const char *p, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (!isalnum((unsigned char)p[i]) && p[i] != '_' && (p[i] != '-' || i == 0))
			return false;
	return len > 0 && len <= SAGA_NAME_MAX;
}

void saga_name_make(char ret[SAGA_NAME_MAX + 1], const char *text, uint64_t hash)
{
	snprintf(ret, SAGA_NAME_MAX + 1, "%.40s-%012jx", text, (uintmax_t)(hash & 0xffffffffffff));
	for (size_t i = 0; ret[i] != '\0'; i++)
		if (!saga_name_is_valid(ret, i + 1))
			ret[i] = '_';
}

const char *saga_name_for_step(char room[SAGA_NAME_MAX + 1], const char *text)
{
	static const unsigned char key[HASH_SIP_KEY_LEN];

	if (saga_name_is_valid(text, strlen(text)))
		return text;
	saga_name_make(room, text, hash_sip(key, text, strlen(text)));
	return room;
}

bool saga_def_has_registrations(const struct saga_def *def)
{
	for (size_t i = 0; i < def->count; i++)
		if (saga_step_is_registration(&def->steps[i]))
			return true;
	return false;
}

const struct saga_param *saga_def_find_param(const struct saga_def *d, struct span name)
{
	for (size_t i = 0; i < d->param_count; i++)
		if (span_is(span_str(d->params[i].name), name))
			return &d->params[i];
	return NULL;
}

/* ---- Top-level keys.  The steps depend on the other keys, so they are parsed last. */

/* The key has no effect, because a parameter is required unless it has a default. */
static int parse_param_required(struct def_reader *r, const struct json_value *v, void *into)
{
	(void)into;
	return def_parse_bool(r, v, &(bool){false});
}

static const struct def_key param_keys[] = {
    {"required", parse_param_required, 0},
    {"default", def_store_string, offsetof(struct saga_param, value)},
    {0},
};

static int parse_saga_params(struct def_reader *r, const struct json_value *v, void *into)
{
	size_t count = json_each_count(v);
	struct saga_def *d = into;
	struct saga_param *params;
	struct json_each it;
	struct json_member m;

	if (v->type != JSON_OBJECT || count > SAGA_PARAMS_MAX)
		return def_fail_at(r, v->p, "expected an object of at most %u parameters",
		                   SAGA_PARAMS_MAX);
	params = arena_alloc(&d->memory, count, sizeof(*params), r->e);
	if (params == NULL)
		return -1;
	json_each_begin(&it, v);
	for (struct saga_param *p = params; json_each_next(&it, &m); p++) {
		struct json_value key = {m.key - 1, m.key_len + 2, JSON_STRING, false, true};

		p->name = def_parse_name(r, &key);
		if (p->name == NULL || def_parse_object(r, &m.value, param_keys, p) < 0)
			return -1;
		if (strchr(p->name, '-') != NULL)
			return def_fail_at(
			    r, key.p,
			    "'%s': a parameter name cannot contain '-', because it becomes a "
			    "variable name",
			    p->name);
	}
	d->params = params;
	d->param_count = count;
	return 0;
}

static int parse_saga_jobs(struct def_reader *r, const struct json_value *v, void *into)
{
	return def_parse_number(r, v, 1, SAGA_JOBS_MAX, &((struct saga_def *)into)->jobs);
}

static int parse_undo_failure(struct def_reader *r, const struct json_value *v, void *into)
{
	static const char *const words[] = {"stop", "continue", NULL};
	int word = def_parse_choice(r, v, words);

	((struct saga_def *)into)->continue_undo = word == 1;
	return word < 0 ? -1 : 0;
}

static int parse_saga_env(struct def_reader *r, const struct json_value *v, void *into)
{
	struct saga_def *d = into;

	if (v->type != JSON_OBJECT)
		return def_fail_at(r, v->p, "expected an object of variables");
	d->env = def_parse_assignments(r, v, false);
	return d->env == NULL ? -1 : 0;
}

/*
 * Parses `secret`: the variables whose values must not appear in records.  They are listed before
 * the variables that steps require.
 */
static int parse_saga_secrets(struct def_reader *r, const struct json_value *v, void *into)
{
	struct saga_def *d = into;
	struct json_each it;
	struct json_member m;

	if (v->type != JSON_ARRAY)
		return def_fail_at(r, v->p, "expected an array of names of variables");
	json_each_begin(&it, v);
	while (json_each_next(&it, &m)) {
		const char *name = def_parse_name(r, &m.value);

		if (name == NULL || def_require_variable(r, span_str(name), m.value.p) < 0)
			return -1;
	}
	d->secret_count = d->variable_count;
	return 0;
}

static const struct def_key hook_keys[] = {
    {"committed", def_parse_argv, offsetof(struct saga_def, hooks[SAGA_ON_COMMITTED])},
    {"undone", def_parse_argv, offsetof(struct saga_def, hooks[SAGA_ON_UNDONE])},
    {"stuck", def_parse_argv, offsetof(struct saga_def, hooks[SAGA_ON_STUCK])},
    {"waiting", def_parse_argv, offsetof(struct saga_def, hooks[SAGA_ON_WAITING])},
    {0},
};

const char *const saga_wrapping_words[] = {"begin", "without-id", "with-id", "parallel", NULL};

static int parse_saga_wrapping(struct def_reader *r, const struct json_value *v, void *into)
{
	const int word = def_parse_choice(r, v, saga_wrapping_words);

	((struct saga_def *)into)->wrapping = (enum saga_wrapping)word;
	return word < 0 ? -1 : 0;
}

static const struct def_key saga_keys[] = {
    {"script", def_parse_bool, offsetof(struct saga_def, script)},
    {"x-run", parse_saga_wrapping, 0},
    {"on", def_skip_value, 0},
    {"saga", def_store_name, offsetof(struct saga_def, name)},
    {"env", parse_saga_env, 0},
    {"secret", parse_saga_secrets, 0},
    {"params", parse_saga_params, 0},
    {"timeout", def_parse_duration, offsetof(struct saga_def, timeout_ns)},
    {"jobs", parse_saga_jobs, 0},
    {"retry", def_parse_retry, offsetof(struct saga_def, inherit.retry)},
    {"undo_on", def_parse_undo_on, offsetof(struct saga_def, inherit.undo_on)},
    {"undo_failure", parse_undo_failure, 0},
    {"shell", def_parse_shell_words, offsetof(struct saga_def, inherit.shell_words)},
    {"sticky", def_parse_bool, offsetof(struct saga_def, sticky)},
    {"steps", def_skip_value, 0},
    {0},
};

/* ---- The steps. */

static int parse_steps(struct def_reader *r, const struct json_value *v, struct json_value hooks)
{
	size_t count = json_each_count(v);
	struct json_each it;
	struct json_member m;

	if (v->type != JSON_ARRAY || (count == 0 && !r->d->script) || count > SAGA_STEPS_MAX)
		return def_fail_at(r, v->p, "expected an array of 1 to %u steps", SAGA_STEPS_MAX);
	r->needs = arena_alloc(&r->scratch, count, sizeof(*r->needs), r->e);
	if (r->needs == NULL || def_reserve_steps(r->d, count, r->e) < 0)
		return -1;
	json_each_begin(&it, v);
	while (json_each_next(&it, &m))
		if (def_add_step(r, &m.value) < 0)
			return -1;
	/* A hook counts as coming after all steps, so it may use the output of any step. */
	if (hooks.type != JSON_NONE && def_parse_object(r, &hooks, hook_keys, r->d) < 0)
		return -1;
	return def_build_graph(r);
}

/*
 * Converts the position in an error of the JSON scanner, which counts from the start of the text,
 * to a line and column.  Returns -1.
 */
static int locate_syntax_error(struct def_reader *r)
{
	static const char prefix[] = "column ";
	struct err found = *r->e;
	char *end;
	unsigned long column;

	if (found.code != EBADMSG || strncmp(found.msg, prefix, sizeof(prefix) - 1) != 0)
		return -1;
	column = strtoul(found.msg + sizeof(prefix) - 1, &end, 10);
	if (column == 0 || column > r->text.len + 1 || strncmp(end, ": ", 2) != 0)
		return -1;
	return def_fail_at(r, r->text.p + column - 1, "%s", end + 2);
}

static int parse_def_json(struct def_reader *r)
{
	struct json_value steps;
	struct json_doc doc;

	if (json_scan(r->text.p, r->text.len, &doc, r->e) < 0)
		return locate_syntax_error(r);
	r->d->variables =
	    arena_alloc(&r->d->memory, SAGA_VARIABLES_MAX, sizeof(*r->d->variables), r->e);
	if (r->d->variables == NULL)
		return -1;
	if (def_parse_object(r, &doc.value, saga_keys, r->d) < 0)
		return -1;
	steps = json_each_find(&doc.value, "steps");
	if (r->d->name != NULL && steps.type != JSON_NONE)
		return parse_steps(r, &steps, json_each_find(&doc.value, "on"));
	return def_fail_at(r, doc.value.p, "the key '%s' is missing",
	                   r->d->name == NULL ? "saga" : "steps");
}

struct saga_def *saga_def_parse(struct span text, struct err *e)
{
	struct saga_def *d = calloc(1, sizeof(*d));
	struct def_reader r = {.text = text, .d = d, .e = e};
	int result;

	if (d == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	d->format = SAGA_FORMAT;
	d->jobs = SAGA_JOBS;
	d->pivot = SAGA_NO_STEP;
	d->inherit =
	    (struct saga_step_defaults){.retry = def_default_retry(), .undo_on = SAGA_UNDO_MAYBE};
	result =
	    text.len > SAGA_DEF_MAX
		? err_set(e, EMSGSIZE, "the definition exceeds the limit of %u bytes", SAGA_DEF_MAX)
		: parse_def_json(&r);
	arena_done(&r.scratch);
	buf_done(&r.room);
	if (result == 0)
		return d;
	saga_def_free(d);
	return NULL;
}

int saga_def_set_params(struct saga_def *d, struct span params, struct err *e)
{
	for (size_t i = 0; i < d->count; i++) {
		struct saga_command *c = &d->steps[i].run;

		if (c->kind->set_params != NULL && c->kind->set_params(c, params, e) < 0)
			return err_wrap(e, "step '%s'", d->steps[i].name);
	}
	return 0;
}

void saga_def_free(struct saga_def *d)
{
	if (d == NULL)
		return;
	arena_done(&d->memory);
	free(d->steps);
	free(d->names);
	free(d);
}
