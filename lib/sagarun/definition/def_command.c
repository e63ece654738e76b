/* def_command: parses the commands of a step (run, check and undo) and their retry settings. */
#include <string.h>

#include "base/json/json_each.h"
#include "base/text.h"
#include "sagarun/definition/def_impl.h"
#include "sagarun/definition/placeholder.h"
#include "sagarun/definition/step_kind.h"

#define S INT64_C(1000000000)

/* ---- Retry settings. */

static void add_status_range(struct saga_codes *codes, unsigned from, unsigned to)
{
	for (unsigned code = from; code <= to; code++)
		saga_codes_add(codes, code);
}

/* By default, the HTTP statuses that mean a temporary failure or an unknown outcome are retried. */
struct saga_retry def_default_retry(void)
{
	struct saga_retry retry = {.max = 5,
	                           .delay_ns = 1 * S,
	                           .cap_ns = 30 * S,
	                           .factor = 2,
	                           .on = SAGA_ON_TEMP | SAGA_ON_TIMEOUT | SAGA_ON_SIGNAL |
	                                 SAGA_ON_CONN};

	add_status_range(&retry.codes, 408, 408);
	add_status_range(&retry.codes, 429, 429);
	add_status_range(&retry.codes, 500, 599);
	return retry;
}

static int parse_retry_max(struct def_reader *r, const struct json_value *v, void *into)
{
	return def_parse_number(r, v, 0, 1000000, &((struct saga_retry *)into)->max);
}

static int parse_retry_factor(struct def_reader *r, const struct json_value *v, void *into)
{
	return def_parse_number(r, v, 1, SAGA_FACTOR_MAX, &((struct saga_retry *)into)->factor);
}

static int parse_retry_jitter(struct def_reader *r, const struct json_value *v, void *into)
{
	static const char *const words[] = {"half", "full", "none", NULL};
	int word = def_parse_choice(r, v, words);

	((struct saga_retry *)into)->jitter = (enum backoff_jitter)word;
	return word < 0 ? -1 : 0;
}

/*
 * Parses "http:429" or "http:5xx" into *codes.  Returns 1 on success, 0 if the value does not begin
 * with "http:", or -1 on error.
 */
static int parse_retry_http_status(struct def_reader *r, const struct json_value *v,
                                   struct saga_codes *codes)
{
	static const char prefix[] = "\"http:";
	const size_t len = sizeof(prefix) - 1;
	const char *p = v->p + len;
	struct err ignored;
	uint64_t code;

	if (v->type != JSON_STRING || v->len <= len || memcmp(v->p, prefix, len) != 0)
		return 0;
	if (v->len == len + 4 && *p >= '3' && *p <= '5' && p[1] == 'x' && p[2] == 'x') {
		unsigned first = (unsigned)(*p - '0') * 100;

		add_status_range(codes, first, first + 99);
		return 1;
	}
	if (text_get_u64(p, v->len - len - 1, 300, SAGA_CODES_MAX, &code, &ignored) < 0)
		return def_fail_at(r, v->p, "expected a status such as http:429 or http:5xx");
	saga_codes_add(codes, (unsigned)code);
	return 1;
}

/* Parses one element of retry.on: an exit status, an HTTP status, or a word such as "timeout". */
static int parse_retry_condition(struct def_reader *r, const struct json_value *v,
                                 struct saga_retry *retry)
{
	static const char *const words[] = {"temp", "timeout", "signal", "conn", NULL};
	unsigned code;
	int n;

	if (v->type == JSON_NUMBER) {
		if (def_parse_number(r, v, 1, SAGA_EXIT_MAX, &code) < 0)
			return -1;
		saga_codes_add(&retry->codes, code);
		return 0;
	}
	n = parse_retry_http_status(r, v, &retry->codes);
	if (n != 0)
		return n < 0 ? -1 : 0;
	n = def_parse_choice(r, v, words);
	if (n < 0)
		return -1;
	retry->on |= 1u << n;
	return 0;
}

static int parse_retry_on(struct def_reader *r, const struct json_value *v, void *into)
{
	struct saga_retry *retry = into;
	struct json_each it;
	struct json_member m;

	if (v->type != JSON_ARRAY)
		return def_fail_at(r, v->p, "expected an array");
	retry->on = 0;
	memset(&retry->codes, 0, sizeof(retry->codes));
	json_each_begin(&it, v);
	while (json_each_next(&it, &m))
		if (parse_retry_condition(r, &m.value, retry) < 0)
			return -1;
	return 0;
}

static const struct def_key retry_keys[] = {
    {"max", parse_retry_max, 0},
    {"delay", def_parse_duration, offsetof(struct saga_retry, delay_ns)},
    {"factor", parse_retry_factor, 0},
    {"cap", def_parse_duration, offsetof(struct saga_retry, cap_ns)},
    {"jitter", parse_retry_jitter, 0},
    {"on", parse_retry_on, 0},
    {0},
};

int def_parse_retry(struct def_reader *r, const struct json_value *v, void *ret_retry)
{
	struct saga_retry *retry = ret_retry;

	if (def_parse_object(r, v, retry_keys, retry) < 0)
		return -1;
	if (retry->cap_ns < retry->delay_ns)
		retry->cap_ns = retry->delay_ns;
	return 0;
}

/* ---- Commands. */

/* Records that a step refers to the output of a step, so that def_build_graph() can check it. */
static int add_output_reference(struct def_reader *r, struct span step, const char *at)
{
	struct output_reference *ref = arena_alloc(&r->scratch, 1, sizeof(*ref), r->e);

	if (ref == NULL)
		return -1;
	*ref = (struct output_reference){r->references, step, r->step_index, r->undoes, at};
	r->references = ref;
	return 0;
}

int def_require_variable(struct def_reader *r, struct span name, const char *at)
{
	struct saga_def *d = r->d;

	for (size_t i = 0; i < d->variable_count; i++)
		if (span_is(span_str(d->variables[i]), name))
			return 0;
	if (d->variable_count == SAGA_VARIABLES_MAX)
		return def_fail_at(r, at, "more than %u variables", SAGA_VARIABLES_MAX);
	d->variables[d->variable_count] = arena_copy(&d->memory, name.p, name.len, r->e);
	return d->variables[d->variable_count++] == NULL ? -1 : 0;
}

/* A placeholder that can never be filled is reported now, instead of when the step runs. */
int def_check_placeholders(struct def_reader *r, const char *word, const char *at)
{
	struct span rest = span_str(word);
	enum word_piece piece;
	struct placeholder name;
	struct span text;

	while ((piece = placeholder_next_piece(&rest, &text, &name)) != PIECE_END) {
		if (piece == PIECE_INVALID)
			return def_fail_at(
			    r, at, "'%.*s' is not a valid placeholder; write $${ for a literal ${",
			    (int)text.len, text.p);
		if (piece == PIECE_PLACEHOLDER && name.kind == PLACEHOLDER_PARAM &&
		    saga_def_find_param(r->d, name.name) == NULL)
			return def_fail_at(r, at, "'%.*s': there is no such parameter",
			                   (int)text.len, text.p);
		if (piece == PIECE_PLACEHOLDER && name.kind == PLACEHOLDER_OUTPUT &&
		    add_output_reference(r, name.name, at) < 0)
			return -1;
		if (piece == PIECE_PLACEHOLDER && name.kind == PLACEHOLDER_ENV &&
		    def_require_variable(r, name.name, at) < 0)
			return -1;
	}
	return 0;
}

/* Marks an invalid command that has the keys of more than one kind. */
static const struct step_kind several = {0};

bool def_has_one_kind(const struct saga_command *c)
{
	return c->kind != NULL && c->kind != &several;
}

int def_parse_kind(struct def_reader *r, const struct json_value *v, bool for_undo,
                   struct saga_command *c)
{
	const struct step_kind *kind = step_kind_find(&r->member, for_undo);

	if (kind == NULL)
		return 1;
	c->kind = c->kind == NULL || c->kind == kind ? kind : &several;
	return kind->parse(r, v, c);
}

int def_parse_argv(struct def_reader *r, const struct json_value *v, void *ret_command)
{
	struct saga_command *c = ret_command;

	c->kind = &step_command;
	return c->kind->parse(r, v, c);
}

static int parse_command_kind(struct def_reader *r, const struct json_value *v, void *into)
{
	return def_parse_kind(r, v, true, into);
}

static const struct def_key command_keys[] = {
    {"retry", def_parse_retry, offsetof(struct saga_command, retry)},
    {"timeout", def_parse_duration, offsetof(struct saga_command, timeout_ns)},
    {"kill_after", def_parse_duration, offsetof(struct saga_command, kill_after_ns)},
    {NULL, parse_command_kind, 0},
};

/* Parses an `undo` or `check`, which is a command or an object that contains a command. */
int def_parse_command(struct def_reader *r, const struct json_value *v, void *ret_command)
{
	struct saga_command *c = ret_command;

	if (v->type != JSON_OBJECT)
		return def_parse_argv(r, v, c);
	if (def_parse_object(r, v, command_keys, c) < 0)
		return -1;
	return def_has_one_kind(c) ? 0 : def_fail_at(r, v->p, "expected either " UNDO_KIND_NAMES);
}

int def_parse_shell_words(struct def_reader *r, const struct json_value *v, void *ret_words)
{
	size_t count = v->type == JSON_ARRAY ? json_each_count(v) : 0;
	struct json_each it;
	struct json_member m;
	char **words;

	if (count == 0 || count > SAGA_SHELL_WORDS)
		return def_fail_at(
		    r, v->p,
		    "expected an array such as [\"bash\", \"-euo\", \"pipefail\", \"-c\"]");
	words = arena_alloc(&r->d->memory, count + 1, sizeof(*words), r->e);
	if (words == NULL)
		return -1;
	json_each_begin(&it, v);
	for (size_t i = 0; json_each_next(&it, &m); i++)
		if ((words[i] = def_parse_string(r, &m.value)) == NULL)
			return -1;
	*(char *const **)ret_words = words;
	return 0;
}
