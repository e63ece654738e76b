#include "sagarun/job/job_def.h"

#include <errno.h>
#include <string.h>

#include "base/count.h"
#include "base/hash.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/le.h"
#include "base/text.h"
#include "sagarun/definition/params.h"
#include "sagarun/definition/placeholder.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/state/saga.h"

/* The value of `run` in the definition of a plain command. */
#define COMMAND_MARK "[\"(the command of the job)\"]"

/* ---- Checking a definition. */

static bool has_value_from_store(const char *word)
{
	return (placeholder_find_kinds(word) & ~(1u << PLACEHOLDER_ENV)) != 0;
}

static bool is_shell_program(const char *word)
{
	static const char *const shells[] = {"sh", "ash", "bash", "dash", "ksh", "zsh"};
	const char *slash = strrchr(word, '/');

	for (size_t i = 0; i < COUNT(shells); i++)
		if (strcmp(slash != NULL ? slash + 1 : word, shells[i]) == 0)
			return true;
	return false;
}

const char *job_def_find_shell_operand(char *const *argv, bool is_program)
{
	bool has_code = is_program;

	if (!is_shell_program(*argv))
		return NULL;
	for (argv++; *argv != NULL && (**argv == '-' || **argv == '+'); argv++) {
		const char *option = *argv;

		if (has_value_from_store(option)) /* The value could be the letter c. */
			return option;
		if (strcmp(option, "--rcfile") == 0 || strcmp(option, "--init-file") == 0)
			argv += argv[1] != NULL;
		if (option[1] == '-')
			continue;
		has_code |= strchr(option, 'c') != NULL;
		if (strpbrk(option, "oO") != NULL && argv[1] != NULL)
			argv++; /* The next word is the name of an option, as in -o pipefail. */
	}
	return has_code ? *argv : NULL;
}

static int check_job_command(const struct saga_command *c, struct err *e)
{
	if (c->kind == &step_saga && strstr(c->spec, "${") != NULL)
		return err_set(e, EBADMSG,
		               "a worker refuses a placeholder in the file name of an inner saga");
	if (c->argv == NULL || c->shell)
		return 0;
	if (has_value_from_store(c->argv[0]))
		return err_set(e, EBADMSG,
		               "the program '%s' would be chosen by the job; a worker runs only "
		               "programs that the definition names",
		               c->argv[0]);
	for (char *const *word = c->argv; *word != NULL; word++) {
		const char *code = job_def_find_shell_operand(word, word == c->argv);

		if (code != NULL && has_value_from_store(code))
			return err_set(e, EBADMSG,
			               "%s would execute a value of the job; pass the value as an "
			               "argument instead, as in: sh -c 'echo \"$1\"' sh VALUE",
			               *word);
	}
	return 0;
}

static int check_job_step(const struct saga_step_def *s, struct err *e)
{
	/* The directory decides what ./build or make runs. */
	if (s->dir != NULL && has_value_from_store(s->dir))
		return err_set(e, EBADMSG,
		               "the directory '%s' would be chosen by the job; pass the value to "
		               "the command as an argument instead",
		               s->dir);
	for (enum saga_phase phase = SAGA_RUN; phase < SAGA_PHASES; phase++)
		if (check_job_command(saga_phase_command(s, phase), e) < 0)
			return -1;
	return 0;
}

int job_def_check(const struct saga_def *d, struct err *e)
{
	for (size_t i = 0; i < d->count; i++)
		if (check_job_step(&d->steps[i], e) < 0)
			return err_wrap(e, "step '%s'", d->steps[i].name);
	for (size_t i = 0; i < SAGA_HOOKS; i++)
		if (check_job_command(&d->hooks[i], e) < 0)
			return err_wrap(e, "a hook");
	return 0;
}

/* ---- Plain commands. */

void job_def_put_command(struct buf *to, const struct job_request *r, struct span settings)
{
	const char *separator = "";
	struct json_each it;
	struct json_member m;

	buf_printf(to, "{\"saga\":\"%s\",\"params\":{", r->name);
	saga_json_begin(&it, r->params);
	for (; json_each_next(&it, &m); separator = ",")
		if (!saga_params_is_bytes_key((struct span){m.key, m.key_len}))
			buf_printf(to, "%s\"%.*s\":{}", separator, (int)m.key_len, m.key);
	buf_add_str(to, "},\"steps\":[{\"id\":\"command\",\"run\":" COMMAND_MARK);
	buf_add(to, settings.p, settings.len);
	buf_add_str(to, "}]}");
}

static bool has_only_keys(const struct json_value *object, const char *const *keys)
{
	size_t found = 0;

	for (; *keys != NULL; keys++)
		found += json_each_find(object, *keys).type != JSON_NONE;
	return found == json_each_count(object);
}

bool job_def_is_command(struct span definition)
{
	static const char *const saga_keys[] = {"saga", "params", "steps", NULL};
	static const char *const step_keys[] = {"id",   "run",    "timeout", "retry",
	                                        "once", "output", NULL};
	const struct json_value saga = saga_json_value(definition);
	const struct json_value steps = json_each_find(&saga, "steps"),
				step = json_each_first(&steps);
	const struct json_value run = json_each_find(&step, "run");

	return span_is((struct span){run.p, run.len}, span_str(COMMAND_MARK)) &&
	       json_each_count(&steps) == 1 && has_only_keys(&saga, saga_keys) &&
	       has_only_keys(&step, step_keys);
}

/* Returns a JSON string as a word of the definition that expands to the string's text. */
static char *copy_literal_word(struct saga_def *d, const struct json_value *v, struct err *e)
{
	struct buf text = {0};
	struct buf word = {0};
	char *copy = NULL;

	if (json_unescape(&text, v->p + 1, v->len - 2, e) == 0) {
		placeholder_put_literal(&word, buf_span(&text));
		if (buf_ok(&word, e) == 0)
			copy = arena_copy(&d->memory, word.data, word.len, e);
	}
	buf_done(&text);
	buf_done(&word);
	return copy;
}

static bool ends_in_shell_code(char *const *argv, size_t count)
{
	for (size_t i = 0; i + 1 < count; i++)
		if (job_def_find_shell_operand(argv + i, false) == argv[count - 1])
			return true;
	return false;
}

int job_def_set_command(struct saga_def *d, struct span command, struct err *e)
{
	static const char argument[] = "${params." JOB_ARGUMENT "}";
	const struct json_value words = {.p = command.p, .len = command.len, .type = JSON_ARRAY};
	char **argv = arena_alloc(&d->memory, json_each_count(&words) + 3, sizeof(*argv), e);
	struct json_each it;
	struct json_member m;
	size_t count = 0;

	if (argv == NULL)
		return -1;
	json_each_begin(&it, &words);
	while (json_each_next(&it, &m))
		if ((argv[count++] = copy_literal_word(d, &m.value, e)) == NULL)
			return -1;
	if (saga_def_find_param(d, span_str(JOB_ARGUMENT)) != NULL) {
		/* A shell takes the first word after its code as $0, and the second as $1. */
		const bool needs_two = ends_in_shell_code(argv, count);

		argv[count] = arena_copy(&d->memory, argument, sizeof(argument) - 1, e);
		if (argv[count] == NULL)
			return -1;
		argv[count + 1] = needs_two ? argv[count] : NULL;
	}
	d->steps[0].run.argv = argv;
	return 0;
}

/* ---- Describing definitions to other processes. */

static void put_unless_comment(struct buf *to, const struct json_member *m)
{
	if (!json_key_is(m, "comment"))
		buf_printf(to, "\"%.*s\":%.*s,", (int)m->key_len, m->key, (int)m->value.len,
		           m->value.p);
}

static void close_json_list(struct buf *to, const char *end)
{
	to->len -= to->len > 0 && to->data[to->len - 1] == ',';
	buf_add_str(to, end);
}

static void put_step_without_comment(struct buf *to, const struct json_value *step)
{
	struct json_each it;
	struct json_member m;

	buf_add_char(to, '{');
	if (step->type == JSON_OBJECT)
		for (json_each_begin(&it, step); json_each_next(&it, &m);)
			put_unless_comment(to, &m);
	close_json_list(to, "},");
}

/* Deeper members named "comment" stay, because they may be data, as in the body of a request. */
void job_def_strip_comments(struct buf *to, struct span definition)
{
	struct json_each members, steps;
	struct json_member m, step;

	buf_add_char(to, '{');
	for (saga_json_begin(&members, definition); json_each_next(&members, &m);) {
		if (!json_key_is(&m, "steps") || m.value.type != JSON_ARRAY) {
			put_unless_comment(to, &m);
			continue;
		}
		buf_add_str(to, "\"steps\":[");
		for (json_each_begin(&steps, &m.value); json_each_next(&steps, &step);)
			put_step_without_comment(to, &step.value);
		close_json_list(to, "],");
	}
	close_json_list(to, "}");
}

void job_def_id(char ret[JOB_DEF_ID_LEN + 1], struct span definition)
{
	unsigned char hash[HASH_BLAKE2B_LEN] = {0};

	if (!job_def_is_command(definition))
		hash_blake2b_256(definition.p, definition.len, hash);
	text_put_hex(ret, le_get64(hash), JOB_DEF_ID_LEN);
	ret[JOB_DEF_ID_LEN] = '\0';
}

void job_def_put_signature(struct buf *to, const struct saga_def *d)
{
	buf_printf(to, "{\"saga\":\"%s\",\"params\":{", d->name);
	for (size_t i = 0; i < d->param_count; i++) {
		json_out_key(to, d->params[i].name);
		buf_add_str(to, d->params[i].value != NULL ? "{\"default\":\"\"}" : "{}");
	}
	buf_add_str(to, "},\"script\":true,\"steps\":[]}");
}
