#include "tool/complete/complete_shell.h"

#include <string.h>

#include "tool/help.h"

#define ZSH_SPECIAL "[]:\\"
#define ZSH_QUOTE   "'\\''"

/* Words such as "sqlite:" are prefixes, so no blank follows them. */
static void add_prefixes(struct buf *b, const char *words)
{
	buf_add_str(b, " compadd -S \"\" ");
	complete_add_quoted(b, words, ":", ZSH_QUOTE);
}

static void add_action(struct buf *b, const char *tool, const char *complete)
{
	if (complete == NULL || strcmp(complete, "-") == 0)
		buf_add_str(b, " ");
	else if (strcmp(complete, "file") == 0)
		buf_add_str(b, "_files");
	else if (strcmp(complete, "dir") == 0)
		buf_add_str(b, "_files -/");
	else if (strcmp(complete, "command") == 0)
		buf_add_str(b, "_command_names -e");
	else if (*complete == '@')
		/* The leading space makes zsh call the function without changing its arguments. */
		buf_printf(b, " _%s_names %s", tool, complete + 1);
	else if (*complete != '\0' && complete[strlen(complete) - 1] == ':')
		add_prefixes(b, complete);
	else
		buf_printf(b, "(%s)", complete);
}

/*
 * Appends the _arguments specification of an option, such as '*'{-t+,--type=}'[type of the
 * events]:TYPE: '.
 */
static void add_option(struct buf *b, const char *tool, const struct opt *o)
{
	const char *arg = o->arg != NULL ? o->arg : "";
	bool both = o->id < OPT_LONG && o->name != NULL;
	bool optional = *arg == '[';

	buf_add_str(b, both ? "\t\t'*'{" : "\t\t'*'");
	if (o->id < OPT_LONG)
		buf_printf(b, "-%c%s", o->id, optional ? "-" : o->arg != NULL ? "+" : "");
	if (o->name != NULL)
		buf_printf(b, "%s--%s%s", both ? "," : "", o->name,
		           optional         ? "=-"
		           : o->arg != NULL ? "="
		                            : "");
	buf_add_str(b, both ? "}'[" : "'[");
	complete_add_quoted(b, o->help, ZSH_SPECIAL, ZSH_QUOTE);
	buf_add_char(b, ']');
	if (o->arg != NULL) {
		buf_add_str(b, optional ? "::" : ":");
		if (optional) /* Strip the brackets from "[SLOT]". */
			buf_add(b, arg + 1, strlen(arg) - 2);
		else
			complete_add_quoted(b, arg, ZSH_SPECIAL, ZSH_QUOTE);
		buf_add_char(b, ':');
		add_action(b, tool, o->complete);
	}
	buf_add_str(b, "'\n");
}

static void add_zsh_options(struct buf *b, const char *tool, const struct opt *options)
{
	for (const struct opt *o = options; o != NULL && o->id != 0; o++)
		if (o->help != NULL)
			add_option(b, tool, o);
}

/*
 * Appends the _arguments specifications of the operands, such as '1: : _tool_names stream' '*:
 * :_files'.
 */
static void add_zsh_operands(struct buf *b, const char *tool, const char *kinds)
{
	char kind[COMPLETE_KIND_MAX];

	for (int n = 1; complete_next_kind(&kinds, kind); n++) {
		if (kinds != NULL)
			buf_printf(b, "'%d: :", n);
		else
			buf_add_str(b, "'*: :");
		/*
		 * A blank action shows a message, after which zsh lists options but does not insert
		 * them.  An empty list of words has no such effect.
		 */
		add_action(b, tool, strcmp(kind, "-") != 0 ? kind : "");
		buf_add_str(b, kinds != NULL ? "' " : "'");
	}
}

static void add_zsh_wrapped_command(struct buf *b, const struct verb *v)
{
	if (v->flags & VERB_DASHES)
		buf_add_str(b, "\t\tat=${words[(i)--]}\n"
		               "\t\tif ((at < CURRENT)); then\n"
		               "\t\t\tshift $at words\n"
		               "\t\t\t((CURRENT -= at))\n"
		               "\t\t\t_normal\n"
		               "\t\t\treturn\n"
		               "\t\tfi\n");
}

static void add_zsh_verb(struct buf *b, const char *tool, const struct verb *v)
{
	add_zsh_wrapped_command(b, v);
	buf_add_str(b, "\t\toptions+=(\n");
	add_zsh_options(b, tool, v->options);
	add_zsh_options(b, tool, help_json_option(v));
	buf_add_str(b, "\t\t)\n\t\t_arguments -s -S $options ");
	if (v->flags & VERB_COMMAND)
		buf_add_str(b, "'1: :()' '*:::command:_normal'");
	else
		add_zsh_operands(b, tool, v->complete != NULL ? v->complete : "-");
	buf_add_char(b, '\n');
}

/*
 * Appends the code that completes a verb and dispatches on it.  With -A, _arguments leaves the
 * options after the verb to that verb, so that its operands are counted correctly.
 */
static void add_verbs(const struct tool_spec *spec, struct buf *b)
{
	buf_add_str(b, "\tverbs=(\n");
	for (const struct verb *v = spec->verbs; v->name != NULL; v++) {
		if (!complete_is_shown(v))
			continue;
		buf_printf(b, "\t\t'%s:", v->name);
		complete_add_quoted(b, v->help, ":\\", ZSH_QUOTE);
		buf_add_str(b, "'\n");
	}
	buf_add_str(
	    b, "\t\t'help:show the help of a verb'\n\t)\n"
	       "\t_arguments -s -S -A '-*' -C $options '1:verb:->verb' '*::argument:->argument'\n"
	       "\tif [[ $state == verb ]]; then\n"
	       "\t\t_describe -t verbs verb verbs\n"
	       "\t\treturn\n"
	       "\tfi\n"
	       "\t[[ $state == argument ]] || return\n"
	       "\tcase $line[1] in\n");
	for (const struct verb *v = spec->verbs; v->name != NULL; v++) {
		buf_printf(b, "\t%s)\n", v->name);
		add_zsh_verb(b, spec->name, v);
		buf_add_str(b, "\t\t;;\n");
	}
	buf_add_str(b, "\thelp)\n"
	               "\t\tverbs[-1]=()\n"
	               "\t\t_describe -t verbs verb verbs\n"
	               "\t\t;;\n"
	               "\tesac\n");
}

/*
 * Appends the code for a tool whose first operand is either a verb or an ordinary operand.  With
 * "*::", $words begins at that operand, so it is shifted away before _normal completes the wrapped
 * command.
 */
static void add_zsh_optional_verbs(const struct tool_spec *spec, const struct verb *verbs,
                                   struct buf *b)
{
	add_zsh_wrapped_command(b, verbs);
	buf_add_str(b, "\town=(\n");
	add_zsh_options(b, spec->name, verbs->options);
	buf_add_str(b, "\t)\n\t_arguments -s -S -A '-*' -C $options $own '1:verb:(");
	complete_add_verbs(b, verbs);
	buf_add_str(b, " help)' '*::argument:->argument'\n"
	               "\t[[ $state == argument ]] || return\n"
	               "\tat=${all[(ie)$line[1]]} # not in ((...)), which would run $(...) of it\n"
	               "\t((all[(i)--] < at)) && line[1]='' # no verb\n"
	               "\tcase $line[1] in\n");
	for (const struct verb *v = verbs + 1; v->name != NULL; v++) {
		buf_printf(b, "\t%s)\n", v->name);
		add_zsh_verb(b, spec->name, v);
		buf_add_str(b, "\t\t;;\n");
	}
	buf_add_str(b, "\thelp) _arguments '*: :(");
	complete_add_verbs(b, verbs);
	buf_add_str(b, ")' ;;\n"
	               "\t*)\n"
	               "\t\tat=1\n"
	               "\t\t[[ $words[1] == -- ]] && at=2\n"
	               "\t\t[[ $words[at+1] == -- ]] && ((CURRENT > at + 1)) && ((at++))\n"
	               "\t\tshift $at words\n"
	               "\t\t((CURRENT -= at))\n"
	               "\t\t_normal\n"
	               "\t\t;;\n"
	               "\tesac\n");
}

void complete_zsh(const struct tool_spec *spec, const struct verb *verbs, struct buf *b)
{
	const char *name = spec->name;

	complete_add_template(
	    b,
	    "#compdef ~\n# zsh completion for ~, printed by '~ --completion zsh'.\n\n"
	    "_~_names() { # KIND\n"
	    "\tlocal -a names\n\n"
	    "\t(($+commands[~])) || return\n"
	    "\tnames=(${(0)\"$(command ~ --complete-names zsh $1 $typed 2>/dev/null)\"})\n"
	    "\tcompadd -S '' - ${(M)names:#*/}\n"
	    "\tcompadd - ${names:#*/}\n"
	    "}\n\n"
	    "_~() {\n"
	    "\tlocal curcontext=$curcontext context state state_descr line at\n"
	    "\tlocal typed=\"${(j: :)words[1,CURRENT-1]} $QIPREFIX$PREFIX\"\n"
	    "\tlocal -a options verbs own all=($words)\n"
	    "\ttypeset -A opt_args\n\n"
	    "\toptions=(\n",
	    name);
	add_zsh_options(b, name, spec->options);
	buf_add_str(b,
	            "\t\t{-h,--help}'[show the help]'\n\t\t'--version[show the version]'\n\t)\n");
	if (spec->verbs != NULL)
		add_verbs(spec, b);
	else if (spec->instead != NULL)
		add_zsh_optional_verbs(spec, verbs, b);
	else
		add_zsh_verb(b, name, verbs);
	complete_add_template(
	    b,
	    "}\n\n"
	    "# Called by the completion system from a file of its path, or sourced.\n"
	    "if [[ $funcstack[1] == _~ ]]; then\n\t_~ \"$@\"\nelse\n\tcompdef _~ ~\nfi\n",
	    name);
}
