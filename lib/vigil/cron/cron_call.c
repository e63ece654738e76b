#include "vigil/cron/cron_call.h"

#include <string.h>

#include "base/count.h"

#define TEXT_MAX    8192 /* Buffer size for a command and the expanded values of all its words. */
/* Maximum number of words of a simple command.  Further words are ignored. */
#define WORDS_MAX   64
/* Deepest nesting of scripts: the command itself and the sh -c scripts inside it. */
#define SCRIPTS_MAX 4

/* The position that the scan has reached in a script. */
struct script_position {
	struct span rest;
	struct cron_call context;
	size_t env_count; /* Number of variables to keep when the script ends. */
};

struct call_scan {
	struct script_position script[SCRIPTS_MAX];
	size_t depth;
	struct shell_env env;
	char text[TEXT_MAX];
	size_t text_len;
	cron_call_fn *fn;
	void *arg;
	int count;
};

struct simple_command {
	struct span raw[WORDS_MAX];
	/* The expanded words.  The pointer is NULL if the value is unknown. */
	struct span value[WORDS_MAX];
	size_t count;
};

static const char transparent_programs[] =
    " nice ionice nohup env time timeout chronic cronic setsid exec "
    "command stdbuf systemd-cat chrt taskset nocache { ! ";
static const char conditional_programs[] =
    " if then else elif do while until flock dlock run-one breaker "
    "bulkhead ratelimit backoff span jlog tally ";
static const char instant_builtins[] = " cd export umask ulimit : true set ";
static const char printing_programs[] = " echo printf logger ";

/*
 * Returns the last path component of word i.  That component is often known even if the whole path
 * is not, as in $PREFIX/bin/vigil.
 */
static struct span word_program_name(const struct simple_command *c, size_t i)
{
	return shell_base_name(c->value[i].p != NULL ? c->value[i] : c->raw[i]);
}

static struct span expand_word(struct call_scan *s, struct span word)
{
	struct span value =
	    shell_expand(word, &s->env, s->text + s->text_len, TEXT_MAX - s->text_len);

	s->text_len += value.len;
	return value;
}

/* ---- The arguments of vigil */

/*
 * If word *i is the option `name`, as in "--name=X" or "--name X", stores its argument in *ret and
 * returns true.  Returns false for any other word.
 */
static bool match_call_option(const struct simple_command *c, size_t *i, const char *name,
                              struct span *ret)
{
	const struct span word = c->value[*i].p != NULL ? c->value[*i] : c->raw[*i];
	const size_t len = strlen(name);
	const size_t skip = len + (name[1] == '-');

	if (word.len < len || memcmp(word.p, name, len) != 0 ||
	    (word.len > len && skip > len && word.p[len] != '='))
		return false;
	*ret = (struct span){NULL, 0};
	if (word.len == len && *i + 1 < c->count)
		*ret = c->value[++*i];
	else if (word.len > len && c->value[*i].p != NULL)
		*ret = (struct span){word.p + skip, word.len - skip};
	return true;
}

static void parse_call_option(const struct simple_command *c, size_t *i, struct cron_call *call)
{
	const struct span word = c->raw[*i];
	struct span ignored;

	call->has_no_output |= shell_is_listed(word, " --no-output ");
	if (match_call_option(c, i, "-s", &call->store) ||
	    match_call_option(c, i, "--store", &call->store)) {
		call->is_store_unknown |= call->store.p == NULL;
		return;
	}
	if (match_call_option(c, i, "--grace", &call->grace)) {
		call->is_grace_unknown = call->grace.p == NULL;
		return;
	}
	if (match_call_option(c, i, "--fails", &call->fails) ||
	    match_call_option(c, i, "--timeout", &ignored) ||
	    shell_is_listed(word, " --no-output "))
		return;
	/* Skip a number after an unknown option, so that it is not mistaken for the job's name. */
	if (*i + 1 < c->count && memchr(word.p, '=', word.len) == NULL &&
	    *c->raw[*i + 1].p >= '0' && *c->raw[*i + 1].p <= '9')
		++*i;
}

/*
 * Parses the vigil call whose arguments begin at word i, and passes it to the callback.  Returns
 * the index of the call's last word.
 */
static size_t parse_vigil_call(struct call_scan *s, const struct simple_command *c, size_t i,
                               struct cron_call call)
{
	static const char *const verbs[CRON_VERBS] = {"check", "run", "start", "ping", "end"};
	struct span operand[3] = {{NULL, 0}, {"", 0}, {"", 0}};
	size_t operands = 0;

	for (; i < c->count && !shell_is_listed(c->value[i], " -- "); i++)
		if (*c->raw[i].p == '-')
			parse_call_option(c, &i, &call);
		else if (operands < 3)
			operand[operands++] = c->value[i];
	if (i + 1 < c->count) {
		const struct span first = c->raw[i + 1], last = c->raw[c->count - 1];

		call.command = (struct span){first.p, (size_t)(last.p - first.p) + last.len};
	}
	call.has_every = operands == 3;
	call.name = operand[1];
	call.every = operand[2];
	call.env = &s->env;
	call.is_store_unknown |= s->env.is_incomplete;
	while (call.verb < CRON_VERBS && !span_is(operand[0], span_str(verbs[call.verb])))
		call.verb++;
	s->count += call.verb < CRON_VERBS;
	if (call.verb < CRON_VERBS && s->fn != NULL)
		s->fn(&call, s->arg);
	return i;
}

/* ---- Simple commands. */

static bool apply_shell_assignment(struct call_scan *s, struct span word)
{
	const size_t len = shell_assigned_name_len(word);

	if (len > 0)
		shell_env_add(&s->env, (struct span){word.p, len},
		              expand_word(s, (struct span){word.p + len + 1, word.len - len - 1}));
	return len > 0;
}

/* Records in *context how a wrapper program affects a call of vigil among its arguments. */
static void apply_wrapper_effects(struct span name, struct span next, struct cron_call *context)
{
	if (shell_is_listed(name, transparent_programs)) {
		/* The options of env can clear variables or change the directory. */
		context->is_store_unknown |=
		    shell_is_listed(name, " env ") && next.len > 0 && *next.p == '-';
	} else if (shell_is_listed(name, SHELL_NAMES)) {
		/* Other options may start a login shell, whose profile can set any variable. */
		context->is_store_unknown |= !shell_is_listed(next, " -c -ec ");
	} else {
		context->is_conditional = true;
		context->is_store_unknown |= !shell_is_listed(name, conditional_programs);
	}
}

/* Returns true if word i is a shell script that follows -c, -ec or a similar option. */
static bool is_shell_script_argument(const struct simple_command *c, size_t i)
{
	return i > 0 && i < COUNT(c->value) && shell_is_script_option(c->raw[i - 1]) &&
	       c->value[i].p != NULL && memchr(c->value[i].p, ' ', c->value[i].len);
}

/* Searches for calls of vigil from word i on.  Returns true if it has started a nested script. */
static bool scan_words_for_vigil(struct call_scan *s, const struct simple_command *c, size_t i,
                                 size_t env_count)
{
	struct cron_call context = s->script[s->depth - 1].context;
	bool is_program = true;

	for (; i < c->count; i++) {
		const struct span name = word_program_name(c, i);
		const struct span next = i + 1 < c->count ? c->raw[i + 1] : (struct span){"", 0};

		if (is_shell_script_argument(c, i) && s->depth < SCRIPTS_MAX) {
			s->script[s->depth++] =
			    (struct script_position){c->value[i], context, env_count};
			return true;
		}
		if (shell_is_listed(name, " vigil ")) {
			i = parse_vigil_call(s, c, i + 1, context);
			is_program = true;
		} else if (is_program && shell_is_listed(name, printing_programs)) {
			break;
		} else if (!apply_shell_assignment(s, c->raw[i]) &&
		           strchr(SHELL_OPTION_OR_NUMBER, *c->raw[i].p) == NULL &&
		           (is_program || shell_is_listed(name, SHELL_NAMES) ||
		            shell_is_listed(name, " sudo su runuser ssh env "))) {
			apply_wrapper_effects(name, next, &context);
			is_program = shell_is_listed(name, transparent_programs) ||
			             shell_is_listed(name, " then do else ");
		}
	}
	return false;
}

/* Records how a command affects the later commands of its script. */
static void apply_command_effects(struct script_position *script, struct span name,
                                  enum shell_token_kind end)
{
	struct cron_call *context = &script->context;

	/* A directory or a file of settings that is missing is an error, and not a condition. */
	context->is_conditional |= (end == SHELL_AND && !shell_is_listed(name, " cd . source ")) ||
	                           end == SHELL_OR ||
	                           shell_is_listed(name, " if while until for case exit set ");
	context->is_delayed |=
	    name.len > 0 && end == SHELL_SEMICOLON && !shell_is_listed(name, instant_builtins);
	context->has_changed_dir |= shell_is_listed(name, " cd ");
	context->is_store_unknown |= shell_is_listed(name, " . source eval unset ");
}

static void scan_simple_command(struct call_scan *s, struct script_position *script)
{
	struct shell_token t = {.kind = SHELL_SEMICOLON};
	struct simple_command c;
	struct span name = {"", 0};
	const size_t env_count = s->env.count;
	size_t first = 0;

	c.count = 0;
	while (shell_next_token(&script->rest, &t) &&
	       (t.kind == SHELL_WORD || t.kind == SHELL_REDIRECTION))
		if (t.kind == SHELL_WORD && c.count < WORDS_MAX) {
			c.raw[c.count] = t.text;
			c.value[c.count++] = expand_word(s, t.text);
		}
	while (first < c.count && apply_shell_assignment(s, c.raw[first]))
		first++;
	if (first < c.count)
		name = word_program_name(&c, first);
	if (shell_is_listed(name, " export ")) {
		while (++first < c.count)
			(void)apply_shell_assignment(s, c.raw[first]);
	} else if (first < c.count && !scan_words_for_vigil(s, &c, first, env_count)) {
		s->env.count = env_count;
	}
	apply_command_effects(script, name, t.kind);
}

/* Copies the command without the backslashes that Debian's cron removes. */
static struct span unescape_command(struct call_scan *s, struct span command)
{
	for (size_t i = 0; i < command.len && s->text_len < TEXT_MAX / 4; i++) {
		if (command.p[i] == '\\' && i + 1 < command.len &&
		    (command.p[i + 1] == '%' || command.p[i + 1] == '\\'))
			i++;
		s->text[s->text_len++] = command.p[i];
	}
	return (struct span){s->text, s->text_len};
}

int cron_calls_each(struct span command, const struct shell_env *env, cron_call_fn *fn, void *arg)
{
	struct call_scan s = {.depth = 1, .fn = fn, .arg = arg};
	const char *log_end = shell_find_text(command, CRON_AFTER_LOG);

	if (log_end != NULL &&
	    memmem(command.p, (size_t)(log_end - command.p), " exec ", strlen(" exec ")) != NULL)
		span_take(&command, (size_t)(log_end - command.p) + strlen(CRON_AFTER_LOG));
	if (env != NULL)
		s.env = *env;
	s.script[0].rest = unescape_command(&s, command);
	while (s.depth > 0) {
		struct script_position *script = &s.script[s.depth - 1];
		struct span rest = script->rest;
		struct shell_token t;

		if (shell_next_token(&rest, &t)) {
			scan_simple_command(&s, script);
		} else {
			s.env.count = script->env_count;
			s.depth--;
		}
	}
	return s.count;
}
