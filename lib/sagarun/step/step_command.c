/* step_command: the kind of step that runs a command or shell code. */

#include "base/json/json_each.h"
#include "sagarun/call/call_args.h"
#include "sagarun/call/lost.h"
#include "sagarun/definition/def_impl.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/run/supervisor.h"

static int command_parse(struct def_reader *r, const struct json_value *v, struct saga_command *c)
{
	size_t count = v->type == JSON_ARRAY ? json_each_count(v) : 1;
	char **argv = arena_alloc(&r->d->memory, count + 1, sizeof(*argv), r->e);
	struct json_each it;
	struct json_member m;

	if (argv == NULL)
		return -1;
	c->argv = argv;
	c->shell = v->type == JSON_STRING;
	if (c->shell) {
		c->shell_words = r->d->inherit.shell_words;
		argv[0] = def_parse_string(r, v);
		return argv[0] == NULL ? -1 : 0;
	}
	if (v->type != JSON_ARRAY || count == 0)
		return def_fail_at(
		    r, v->p,
		    "expected a command: [\"NAME\", \"ARGUMENT\", ...] or a string of shell code");
	json_each_begin(&it, v);
	for (size_t i = 0; json_each_next(&it, &m); i++) {
		argv[i] = def_parse_string(r, &m.value);
		if (argv[i] == NULL || def_check_placeholders(r, argv[i], m.value.p) < 0)
			return -1;
	}
	return 0;
}

static void command_describe(struct buf *to, const struct saga_command *c)
{
	for (char *const *arg = c->argv; *arg != NULL; arg++)
		buf_printf(to, " %s", *arg);
}

static const char *choose_shell_options(const struct call_args *a, const struct saga_command *c)
{
	if (a->x->def->format > 1)
		return "-euc";
	return lost_is_left_to_shell(a->x, a->step, c) ? "-uc" : "-c";
}

static void command_put_args(struct call_args *a, const struct saga_command *c)
{
	if (c->shell) {
		if (c->shell_words == NULL) {
			call_args_add(a, "/bin/sh");
			call_args_add(a, choose_shell_options(a, c));
		}
		for (char *const *w = c->shell_words; w != NULL && *w != NULL; w++)
			call_args_add(a, *w);
		call_args_add(a, c->argv[0]);
		return;
	}
	for (char *const *arg = c->argv; *arg != NULL; arg++)
		call_args_add_expanded(a, *arg);
}

const struct step_kind step_command = {
    .name = "run",
    .for_undo = true,
    .parse = command_parse,
    .describe = command_describe,
    .start = supervisor_run_command,
    .put_args = command_put_args,
};
