#include "tool/complete/complete_shell.h"

#include <string.h>

#include "base/count.h"
#include "tool/help.h"

/*
 * Appends a list of completion kinds.  "file", "dir" and "command" get the prefix "@", so that the
 * script can distinguish them from literal words.
 */
static void add_kinds(struct buf *b, const char *kinds)
{
	static const char *const known[] = {"file", "dir", "command"};
	char kind[COMPLETE_KIND_MAX];

	while (complete_next_kind(&kinds, kind)) {
		for (size_t i = 0; i < COUNT(known); i++)
			if (strcmp(kind, known[i]) == 0)
				buf_add_char(b, '@');
		buf_printf(b, "%s%s", kind, kinds != NULL ? ", " : "");
	}
}

/*
 * Shell function that fills COMPREPLY.  bash replaces only the part of the word after the last "="
 * or ":", which is $text, so the rest is stripped from each candidate.
 */
static const char reply[] =
    "_~_reply() { # KIND\n"
    "\tcase $1 in\n"
    "\t-) ;;\n"
    "\t@file | @dir)\n"
    "\t\tcompopt -o filenames 2>/dev/null\n"
    "\t\tmapfile -t COMPREPLY < <(compgen \"-${1:1:1}\" -- \"$cur\") ;;\n"
    "\t@command) mapfile -t COMPREPLY < <(compgen -c -- \"$cur\") ;;\n"
    "\t@*)\n"
    "\t\ttype -P ~ >/dev/null || return 0\n"
    "\t\tmapfile -t COMPREPLY < <(command ~ --complete-names bash \"${1:1}\" \\\n"
    "\t\t\t\"${COMP_LINE:0:COMP_POINT}\" \"$text\" 2>/dev/null)\n"
    "\t\t[[ ${#COMPREPLY[@]} == 1 && ${COMPREPLY[0]} == */ ]] &&\n"
    "\t\t\tcompopt -o nospace 2>/dev/null\n"
    "\t\treturn 0 ;;\n"
    "\t*)\n"
    "\t\t[[ $1 == *: ]] && compopt -o nospace 2>/dev/null\n"
    "\t\tmapfile -t COMPREPLY < <(compgen -W \"$1\" -- \"$cur\") ;;\n"
    "\tesac\n"
    "\tCOMPREPLY=(\"${COMPREPLY[@]#\"${cur%\"$text\"}\"}\")\n"
    "}\n\n";

static const char command[] = "_~_command() { # the command that begins at word $1\n"
			      "\tif declare -F _command_offset >/dev/null; then\n"
			      "\t\t_command_offset \"$1\"\n"
			      "\telif ((COMP_CWORD == $1)); then\n"
			      "\t\t_~_reply @command\n"
			      "\telse\n"
			      "\t\t_~_reply @file\n"
			      "\tfi\n"
			      "}\n\n";

/*
 * The main completion function.  bash splits words at "=" and ":", so a:b arrives as three words;
 * the function first joins them again.
 */
static const char main_part[] =
    "_~() {\n"
    "\tlocal i word cur text=$2 rest=${COMP_LINE:0:COMP_POINT} operands=0\n"
    "\tlocal verb='' last='' ended='' kind='' words='' mode='' argument=''\n"
    "\tlocal -a joined=() from=()\n"
    "\n"
    "\tCOMPREPLY=()\n"
    "\tfor ((i = 0; i <= COMP_CWORD; i++)); do\n"
    "\t\tword=${COMP_WORDS[i]}\n"
    "\t\tif ((i > 0)) && [[ $rest == [![:blank:]]* ]]; then\n"
    "\t\t\tjoined[${#joined[@]} - 1]+=$word\n"
    "\t\telse\n"
    "\t\t\tjoined+=(\"$word\")\n"
    "\t\t\tfrom+=(\"$i\")\n"
    "\t\tfi\n"
    "\t\trest=${rest#\"${rest%%[![:blank:]]*}\"}\n"
    "\t\trest=${rest#\"$word\"}\n"
    "\tdone\n"
    "\tcur=${joined[${#joined[@]} - 1]}\n"
    "\t[[ $text == [=:] ]] && text=''\n"
    "\t_~_verb ''\n"
    "\tfor ((i = 1; i < ${#joined[@]} - 1; i++)); do\n"
    "\t\tword=${joined[i]}\n"
    "\t\tif [[ -n $last ]]; then\n"
    "\t\t\tlast=''\n"
    "\t\telif [[ $word == -- && $mode == dashes ]]; then\n"
    "\t\t\t_~_command $((from[i] + 1))\n"
    "\t\t\treturn 0\n"
    "\t\telif [[ $word == -- && -z $ended ]]; then\n"
    "\t\t\tended=1\n"
    "\t\telif [[ $word == -?* && -z $ended ]]; then\n"
    "\t\t\t[[ $word == --*=* ]] || ! _~_argument \"$verb\" \"$word\" || last=$word\n"
    "\t\telif [[ -z $verb && ($mode == verbs ||\n"
    "\t\t\t$mode != plain && -z $ended && \" $kind \" == *\" $word \"*) ]]; then\n"
    "\t\t\tverb=$word\n"
    "\t\t\t_~_verb \"$verb\"\n"
    "\t\telif [[ $mode == command ]]; then\n"
    "\t\t\t((i++))\n"
    "\t\t\t[[ ${joined[i]} == -- ]] && ((i < ${#joined[@]} - 1)) && ((i++))\n"
    "\t\t\t_~_command \"${from[i]}\"\n"
    "\t\t\treturn 0\n"
    "\t\telse\n"
    "\t\t\t((++operands))\n"
    "\t\tfi\n"
    "\tdone\n"
    "\tif [[ -z $last && -z $ended && $cur == --*=* ]]; then\n"
    "\t\tlast=${cur%%=*}\n"
    "\t\tcur=${cur#*=}\n"
    "\tfi\n"
    "\tif [[ -n $last ]]; then\n"
    "\t\t_~_argument \"$verb\" \"$last\"\n"
    "\t\t_~_reply \"$argument\"\n"
    "\telif [[ $cur == -* && -z $ended ]]; then\n"
    "\t\t_~_reply \"$words\"\n"
    "\telse\n"
    "\t\twhile ((operands-- > 0)) && [[ $kind == *', '* ]]; do\n"
    "\t\t\tkind=${kind#*, }\n"
    "\t\tdone\n"
    "\t\t_~_reply \"${kind%%, *}\"\n"
    "\tfi\n"
    "}\n\n"
    "complete -F _~ ~\n";

static void add_arguments(struct buf *b, const char *verb, const struct opt *options)
{
	for (const struct opt *o = options; o != NULL && o->id != 0; o++) {
		if (!complete_requires_argument(o))
			continue;
		buf_add_str(b, "\t");
		complete_add_patterns(b, verb, o, "", " | ");
		buf_add_str(b, ") argument='");
		add_kinds(b, o->complete);
		buf_add_str(b, "' ;;\n");
	}
}

static void add_bash_option_names(struct buf *b, const struct opt *options)
{
	for (const struct opt *o = options; o != NULL && o->id != 0; o++) {
		if (o->help == NULL)
			continue;
		if (o->id < OPT_LONG)
			buf_printf(b, "-%c ", o->id);
		if (o->name != NULL)
			buf_printf(b, "--%s ", o->name);
		/*
		 * An optional argument must follow "=".  With both forms as candidates, bash adds
		 * no space after the name.
		 */
		if (o->name != NULL && o->arg != NULL && !complete_requires_argument(o))
			buf_printf(b, "--%s= ", o->name);
	}
}

static void add_bash_verb(struct buf *b, const struct verb *v)
{
	buf_printf(b, "\t'%s') words='", v->name);
	add_bash_option_names(b, v->options);
	add_bash_option_names(b, help_json_option(v));
	buf_add_str(b, "' kind='");
	add_kinds(b, v->complete);
	buf_printf(b, "' mode=%s ;;\n",
	           v->flags & VERB_DASHES    ? "dashes"
	           : v->flags & VERB_COMMAND ? "command"
	                                     : "plain");
}

void complete_bash(const struct tool_spec *spec, const struct verb *verbs, struct buf *b)
{
	complete_add_template(b, "# bash completion for ~, printed by '~ --completion bash'.\n\n",
	                      spec->name);
	complete_add_template(b, reply, spec->name);
	complete_add_template(b, command, spec->name);
	complete_add_template(
	    b, "_~_argument() { # VERB OPTION: has it an argument, and of what kind\n", spec->name);
	buf_add_str(b, "\targument=''\n\tcase $1:$2 in\n");
	for (const struct verb *v = verbs; v->name != NULL; v++)
		add_arguments(b, v->name, v->options);
	add_arguments(b, "*", spec->options);
	buf_add_str(b, "\t*) return 1 ;;\n\tesac\n}\n\n");
	complete_add_template(b, "_~_verb() { # VERB: its options, its operands\n", spec->name);
	buf_add_str(b, "\tcase $1 in\n");
	for (const struct verb *v = verbs; v->name != NULL; v++)
		add_bash_verb(b, v);
	if (spec->verbs != NULL) {
		buf_add_str(b, "\t'') words='' mode=verbs kind='");
		complete_add_verbs(b, verbs);
		buf_add_str(b, " help' ;;\n");
	}
	if (spec->verbs != NULL || spec->instead != NULL) {
		buf_add_str(b, "\thelp) words='' mode=plain kind='");
		complete_add_verbs(b, verbs);
		buf_add_str(b, "' ;;\n");
	}
	buf_add_str(b, "\t*) words='' mode=plain kind='' ;;\n\tesac\n\twords+='");
	add_bash_option_names(b, spec->options);
	buf_add_str(b, "-h --help --version'\n}\n\n");
	complete_add_template(b, main_part, spec->name);
}
