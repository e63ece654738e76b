/* def_step: parses one step of a definition. */
#include <string.h>

#include "base/text.h"
#include "guard/rate_store.h"
#include "sagarun/definition/def_impl.h"
#include "sagarun/definition/step_kind.h"

#define S INT64_C(1000000000)

/*
 * Checks and undos get more attempts and longer delays by default, because the saga is stuck when
 * they give up.
 */
static const struct saga_retry patient_retry = {
    .max = 8, .delay_ns = 1 * S, .cap_ns = 60 * S, .factor = 2};

#define KILL_AFTER (5 * S)

/* ---- Steps. */

int def_parse_step_kind(struct def_reader *r, const struct json_value *v, void *into)
{
	return def_parse_kind(r, v, false, &((struct saga_step_def *)into)->run);
}

/* Parses the parameters for an inner saga into NAME=VALUE pairs. */
static int parse_step_params(struct def_reader *r, const struct json_value *v, void *into)
{
	struct saga_step_def *s = into;

	if (v->type != JSON_OBJECT)
		return def_fail_at(r, v->p, "expected an object of parameters");
	s->run.params = def_parse_assignments(r, v, true);
	return s->run.params == NULL ? -1 : 0;
}

/* Parses "NAME:N", which describes a lock that N processes can hold at once. */
static int parse_limit_holders(struct def_reader *r, const struct json_value *v,
                               struct saga_step_def *s, uint64_t max)
{
	char *text = def_parse_string(r, v);
	char *colon = text != NULL ? strrchr(text, ':') : NULL;
	uint64_t n;

	if (text == NULL)
		return -1;
	if (s->limit != NULL)
		return def_fail_at(r, v->p, "a step cannot have both 'limit' and 'bulkhead'");
	if (colon == NULL || colon == text ||
	    text_get_u64(colon + 1, strlen(colon + 1), 1, max, &n, r->e) < 0)
		return def_fail_at(r, v->p,
		                   "expected a name and a number up to %ju, as in \"mail:3\"",
		                   (uintmax_t)max);
	*colon = '\0';
	s->limit = text;
	s->limit_holders = (uint32_t)n;
	return def_check_placeholders(r, text, v->p);
}

static int parse_step_limit(struct def_reader *r, const struct json_value *v, void *into)
{
	return parse_limit_holders(r, v, into, SAGA_HOLDERS_MAX);
}

static int parse_step_bulkhead(struct def_reader *r, const struct json_value *v, void *into)
{
	((struct saga_step_def *)into)->limit_in_order = true;
	return parse_limit_holders(r, v, into, SAGA_BULKHEAD_MAX);
}

/*
 * Validates the name of a breaker or rate limit.  A name with a placeholder is validated later,
 * after it is expanded.
 */
static int check_step_guard_name(struct def_reader *r, const struct json_value *v, const char *name)
{
	struct err why;

	if (strstr(name, "${") == NULL && guard_name_check(name, &why) < 0)
		return def_fail_at(r, v->p, "%s", why.msg);
	return def_check_placeholders(r, name, v->p);
}

static int parse_step_breaker(struct def_reader *r, const struct json_value *v, void *into)
{
	struct saga_step_def *s = into;

	s->breaker = def_parse_string(r, v);
	return s->breaker == NULL ? -1 : check_step_guard_name(r, v, s->breaker);
}

/* Parses "NAME:RATE" or "NAME:RATE:BURST". */
static int parse_step_ratelimit(struct def_reader *r, const struct json_value *v, void *into)
{
	struct saga_step_def *s = into;
	char *text = def_parse_string(r, v);
	char *rate = text != NULL ? strchr(text, ':') : NULL;
	char *burst = rate != NULL ? strchr(rate + 1, ':') : NULL;
	uint64_t n = 1;

	if (text == NULL)
		return -1;
	if (rate != NULL)
		*rate++ = '\0';
	if (burst != NULL)
		*burst++ = '\0';
	if (rate == NULL || rate_parse(rate, &s->rate.interval_ns, r->e) < 0 ||
	    (burst != NULL && text_get_u64(burst, strlen(burst), 1, RATE_BURST_MAX, &n, r->e) < 0))
		return def_fail_at(
		    r, v->p,
		    "expected a name and a rate, as in \"mail:30/m\", and optionally a burst, "
		    "as in \"mail:30/m:5\"");
	s->rate.burst = (uint32_t)n;
	s->rate_name = text;
	return check_step_guard_name(r, v, text);
}

static int parse_step_undo(struct def_reader *r, const struct json_value *v, void *into)
{
	int result;

	r->undoes = true;
	result = def_parse_command(r, v, &((struct saga_step_def *)into)->undo);
	r->undoes = false;
	return result;
}

static int parse_step_output(struct def_reader *r, const struct json_value *v, void *into)
{
	static const char *const words[] = {"text", "json", NULL};
	int word = def_parse_choice(r, v, words);

	((struct saga_step_def *)into)->output = (enum saga_output)(word + 1);
	return word < 0 ? -1 : 0;
}

int def_parse_undo_on(struct def_reader *r, const struct json_value *v, void *ret_undo_on)
{
	static const char *const words[] = {"done", "maybe", "started", NULL};
	int word = def_parse_choice(r, v, words);

	if (word < 0)
		return -1;
	*(enum saga_undo_on *)ret_undo_on = (enum saga_undo_on)word;
	return 0;
}

static int parse_step_on_unknown(struct def_reader *r, const struct json_value *v, void *into)
{
	static const char *const words[] = {"stop", "undo", NULL};
	int word = def_parse_choice(r, v, words);

	((struct saga_step_def *)into)->undo_if_unknown = word == 1;
	return word < 0 ? -1 : 0;
}

static int parse_step_saved(struct def_reader *r, const struct json_value *v, void *into)
{
	struct saga_step_def *s = into;

	s->saved_variables =
	    v->type == JSON_STRING && json_string_is(v, "") ? "" : def_parse_name(r, v);
	return s->saved_variables == NULL ? -1 : 0;
}

static int parse_step_umask(struct def_reader *r, const struct json_value *v, void *into)
{
	struct saga_step_def *s = into;

	s->has_umask = true;
	return def_parse_number(r, v, 0, 0777, &s->umask);
}

static int parse_step_env(struct def_reader *r, const struct json_value *v, void *into)
{
	if (v->type != JSON_ARRAY)
		return 0;
	return saga_env_add_json(r->d, &((struct saga_step_def *)into)->env,
	                         (struct span){v->p, v->len}, r->e);
}

static int parse_step_optional(struct def_reader *r, const struct json_value *v, void *into)
{
	(void)r;
	if (v->type == JSON_BOOL)
		((struct saga_step_def *)into)->necessity =
		    *v->p == 't' ? SAGA_OPTIONAL : SAGA_REQUIRED;
	return 0;
}

static const struct def_key step_keys[] = {
    {"id", def_store_name, offsetof(struct saga_step_def, name)},
    {"when", def_store_string, offsetof(struct saga_step_def, when)},
    {"needs", def_skip_value, 0},
    {"params", parse_step_params, 0},
    {"dir", def_store_template, offsetof(struct saga_step_def, dir)},
    {"shell", def_parse_shell_words, offsetof(struct saga_step_def, shell_words)},
    {"lock", def_store_template, offsetof(struct saga_step_def, lock)},
    {"limit", parse_step_limit, 0},
    {"breaker", parse_step_breaker, 0},
    {"bulkhead", parse_step_bulkhead, 0},
    {"ratelimit", parse_step_ratelimit, 0},
    {"check", def_parse_command, offsetof(struct saga_step_def, check)},
    {"undo", parse_step_undo, 0},
    {"retry", def_parse_retry, offsetof(struct saga_step_def, run.retry)},
    {"timeout", def_parse_duration, offsetof(struct saga_step_def, run.timeout_ns)},
    {"kill_after", def_parse_duration, offsetof(struct saga_step_def, run.kill_after_ns)},
    {"output", parse_step_output, 0},
    {"undo_on", def_parse_undo_on, offsetof(struct saga_step_def, undo_on)},
    {"pivot", def_parse_bool, offsetof(struct saga_step_def, pivot)},
    {"once", def_parse_bool, offsetof(struct saga_step_def, once)},
    {"x-stdin", def_parse_bool, offsetof(struct saga_step_def, has_input)},
    {"x-input", def_store_string, offsetof(struct saga_step_def, file_checksum)},
    {"x-variables", def_store_string, offsetof(struct saga_step_def, variables)},
    {"x-checksums", def_store_string, offsetof(struct saga_step_def, checksums)},
    {"x-saved", parse_step_saved, 0},
    {"x-umask", parse_step_umask, 0},
    {"x-piped", def_parse_bool, offsetof(struct saga_step_def, had_pipe)},
    {"x-env", parse_step_env, 0},
    {"x-optional", parse_step_optional, 0},
    {"on_unknown", parse_step_on_unknown, 0},
    {NULL, def_parse_step_kind, 0},
};

/* Fails unless the step has exactly one kind and its keys are compatible. */
static int check_step_keys(struct def_reader *r, const struct saga_step_def *s, const char *at)
{
	const struct step_kind *kind = s->run.kind;
	const char *why;

	if (!def_has_one_kind(&s->run))
		return def_fail_at(r, at, "a step must have exactly one of " STEP_KIND_NAMES);
	why = kind->check != NULL ? kind->check(s) : NULL;
	if (why == NULL && s->run.params != NULL && kind != &step_saga)
		why = "'params' is allowed only together with 'saga'";
	return why != NULL ? def_fail_at(r, at, "%s", why) : 0;
}

int def_parse_step(struct def_reader *r, const struct json_value *v, struct saga_step_def *s)
{
	const struct saga_command patient = {.retry = patient_retry, .kill_after_ns = KILL_AFTER};

	*s = (struct saga_step_def){
	    .run = {.retry = r->d->inherit.retry, .kill_after_ns = KILL_AFTER},
	    .check = patient,
	    .undo = patient,
	    .undo_on = r->d->inherit.undo_on};
	if (def_parse_object(r, v, step_keys, s) < 0)
		return -1;
	if (s->name == NULL)
		return def_fail_at(r, v->p, "a step has no 'id'");
	if (check_step_keys(r, s, v->p) < 0)
		return -1;
	if (s->shell_words != NULL)
		s->run.shell_words = s->check.shell_words = s->undo.shell_words = s->shell_words;
	if (s->run.kind->undoes_itself) {
		s->undo.kind = s->run.kind;
		s->undo.spec = s->run.spec;
	}
	return 0;
}
