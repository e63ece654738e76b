#include "vigil/cron/cron_command.h"

#include <string.h>

#include "base/patterns.h"

#include "vigil/cron/crontab.h"

/*
 * Returns false for a command that we cannot tokenize reliably, because it has a here-document or a
 * double backslash.  cron turns two backslashes into one, so the shell would see different tokens.
 */
static bool can_tokenize_command(struct span command)
{
	return !span_contains(command, "\\\\") && !span_contains(command, "<<");
}

/* ---- Leading conditions */

/* A pipeline or compound command between two operators of a shell list. */
struct list_part {
	struct span text;    /* The part with its leading blanks, without the operator. */
	struct span word[2]; /* The first two words, not counting a leading '!'. */
	/* The operator that follows, or SHELL_WORD at the end of the line. */
	enum shell_token_kind end;
	bool is_simple;
	struct span subshell; /* The text between parentheses that begin the part, or empty. */
};

static int nesting_depth_change(const struct shell_token *t, bool is_first)
{
	if (t->kind == SHELL_PARENTHESIS)
		return *t->text.p == '(' ? 1 : -1;
	if (t->kind != SHELL_WORD)
		return 0;
	if (is_first && shell_is_listed(t->text, " { [[ if while until for case "))
		return 1;
	return -(shell_is_listed(t->text, is_first ? " } fi done esac " : " ]] "));
}

static struct list_part next_list_part(struct span *rest)
{
	struct list_part part = {.text = {rest->p, 0}, .end = SHELL_WORD, .is_simple = true};
	struct shell_token t;
	bool is_first = true;
	size_t words = 0;
	int depth = 0;

	while (shell_next_token(rest, &t)) {
		depth += nesting_depth_change(&t, is_first);
		if (t.kind == SHELL_WORD && words < 2 && !shell_is_listed(t.text, " ! "))
			part.word[words++] = t.text;
		is_first =
		    t.kind != SHELL_WORD ||
		    (is_first && shell_is_listed(t.text, " ! { if then else elif do while until "));
		if (depth <= 0 &&
		    (t.kind == SHELL_UNCLOSED || shell_is_listed(t.text, " && || ; & "))) {
			part.end = t.kind;
			break;
		}
		if (t.kind == SHELL_PARENTHESIS && depth == 1 && part.text.len == 0)
			part.subshell.p = rest->p;
		if (depth == 0 && part.subshell.p != NULL && part.subshell.len == 0)
			part.subshell.len = (size_t)(t.text.p - part.subshell.p);
		part.text.len = (size_t)(rest->p - part.text.p);
		if (t.kind != SHELL_WORD && t.kind != SHELL_REDIRECTION)
			part.is_simple &= shell_is_listed(part.word[0], " [[ ") && depth > 0;
	}
	if (depth != 0)
		part.end = SHELL_UNCLOSED;
	return part;
}

static bool is_condition_command(const struct list_part *part)
{
	const struct span option = part->word[1];

	if (!part->is_simple)
		return false;
	if (shell_is_listed(part->word[0], " grep egrep fgrep "))
		return option.len > 1 && option.p[0] == '-' && option.p[1] != '-' &&
		       memchr(option.p, 'q', option.len) != NULL;
	if (shell_is_listed(part->word[0], " command "))
		return shell_is_listed(option, " -v ");
	if (shell_is_listed(part->word[0], " systemctl "))
		return shell_is_listed(option, " is-active is-enabled is-failed ");
	return shell_is_listed(part->word[0],
	                       " test [ [[ /usr/bin/test /bin/test which type pgrep pidof ");
}

struct span cron_command_leading_cd(struct span command)
{
	struct span rest = command;
	const struct list_part part = next_list_part(&rest);
	const bool is_cd = part.is_simple && shell_is_listed(part.word[0], " cd ") &&
	                   part.end == SHELL_AND && !shell_has_any(part.text, " $( ` \\ ");

	return (struct span){command.p, is_cd ? command.len - rest.len : 0};
}

const char *cron_command_nonblocking_flock(struct span command)
{
	bool gives_up = false, has_status = false;
	const char *end = NULL;
	struct shell_token t;

	while (end == NULL && shell_next_token(&command, &t))
		if (shell_is_listed(t.text, " flock /usr/bin/flock /bin/flock "))
			end = command.p;
	while (shell_next_token(&command, &t) &&
	       strchr(SHELL_OPTION_OR_NUMBER, *t.text.p) != NULL) {
		gives_up |= shell_has_any(t.text, " -n -xn -sn -en -w --timeout ");
		has_status |= shell_has_any(t.text, " E --conflict ");
	}
	return gives_up && !has_status ? end : NULL;
}

struct span cron_command_conditions(struct span command)
{
	const struct span none = {command.p, 0};
	struct span rest = command, conditions = none;
	struct list_part part;
	struct shell_token t;
	bool is_leading = true;

	if (!can_tokenize_command(command))
		return none;
	while ((part = next_list_part(&rest)).end == SHELL_AND) {
		if (is_leading && is_condition_command(&part))
			conditions.len = command.len - rest.len;
		else
			is_leading &= part.is_simple && shell_is_listed(part.word[0], " cd ");
	}
	/*
	 * If ||, ; or & and another command follow, the line's status comes from a command that
	 * runs regardless of the conditions.
	 */
	if (conditions.len == 0 || part.word[0].len == 0 || shell_next_token(&rest, &t) ||
	    (part.end != SHELL_WORD && part.end != SHELL_SEMICOLON))
		return none;
	while (conditions.p[conditions.len] == ' ' || conditions.p[conditions.len] == '\t')
		conditions.len++;
	return conditions;
}

/* ---- Redirections. */

#define OUTPUTS_MAX 2

struct output_redirections {
	struct span text[OUTPUTS_MAX];
	size_t count;
	bool are_adjacent;
};

/*
 * Collects the output redirections of a command.  Returns false if it is not a simple command, or
 * has more than OUTPUTS_MAX of them.
 */
static bool find_output_redirections(struct span rest, bool is_bash,
                                     struct output_redirections *ret)
{
	struct shell_token t;
	bool follows_output = false;
	size_t words = 0;

	while (shell_next_token(&rest, &t)) {
		const char *from = t.text.p;

		if (t.kind == SHELL_BACKGROUND && is_bash && span_has_prefix(rest, span_str(">")))
			(void)shell_next_token(&rest, &t);
		/*
		 * The shell keyword `time` prints to the shell's own stderr, which the command's
		 * redirections do not affect.
		 */
		if (t.kind == SHELL_WORD && words++ == 0 && shell_is_listed(t.text, " time "))
			return false;
		if (t.kind == SHELL_WORD || (t.kind == SHELL_REDIRECTION && *from == '<')) {
			follows_output = false;
			continue;
		}
		if (t.kind != SHELL_REDIRECTION || ret->count == OUTPUTS_MAX)
			return false;
		ret->are_adjacent = follows_output;
		ret->text[ret->count++] = (struct span){from, (size_t)(rest.p - from)};
		follows_output = true;
	}
	return words > 0;
}

/* Returns true if the redirection sends the descriptor `fd` ("", "1", "2" or "&") to a file. */
static bool redirects_to_file(struct span r, const char *fd)
{
	const size_t len = strlen(fd);

	return span_has_prefix(r, span_str(fd)) && r.len > len + 1 && r.p[len] == '>' &&
	       r.p[len + 1] != '&' && strchr("\\> \t", r.p[r.len - 1]) == NULL;
}

static bool is_stdout_to_file(struct span r)
{
	return redirects_to_file(r, "") || redirects_to_file(r, "1");
}

/* The meaning of a path to a descriptor depends on the order of the redirections. */
#define FD_PATHS " /dev/std /dev/fd/ /proc/ "

struct span cron_command_stderr_redirection(struct span command, bool is_bash)
{
	const struct span none = {command.p + command.len, 0};
	struct output_redirections o = {.count = 0};
	const struct span *r = o.text;

	if (!can_tokenize_command(command) || !find_output_redirections(command, is_bash, &o) ||
	    o.count == 0)
		return none;
	if (o.count == 1)
		return redirects_to_file(r[0], "2") || redirects_to_file(r[0], "&") ? r[0] : none;
	if (o.are_adjacent && is_stdout_to_file(r[0]) && span_is(r[1], span_str("2>&1")))
		return (struct span){r[0].p, (size_t)(r[1].p + r[1].len - r[0].p)};
	for (size_t i = 0;
	     i < OUTPUTS_MAX && !shell_has_any(r[0], FD_PATHS) && !shell_has_any(r[1], FD_PATHS);
	     i++)
		if (redirects_to_file(r[i], "2") && is_stdout_to_file(r[1 - i]))
			return r[i];
	return none;
}

/* ---- Scripts whose status hides a failure */

/* Commands whose status a script ignores on purpose. */
static const char minor_commands[] =
    " cd . source export set umask ulimit sleep date echo printf logger "
    "true : exec mkdir rm kill pkill killall ";
/* Commands after || that report a failure and do not repair it. */
static const char reporting_commands[] = " echo printf logger mail mailx sendmail curl wget ";

/*
 * Returns true if a pipe discards a status that matters.  With a reader that stops early, a search
 * or a comparison, pipefail would also fail good runs.  After a pipe, "|| true" discards the status
 * on purpose.
 */
static bool needs_pipefail(struct span rest)
{
	struct span program = {0};
	struct shell_token t;
	bool has_pipe = false;

	while (shell_next_token(&rest, &t))
		if (t.kind == SHELL_WORD &&
		    (program.len == 0 || shell_is_listed(program, " { ! if then else do "))) {
			program = shell_base_name(t.text);
			has_pipe &= !shell_is_listed(program, " true : ");
			if (shell_is_listed(program,
			                    " head yes grep egrep fgrep zgrep rg diff cmp case ") &&
			    !span_has_prefix(rest, span_str(" -v ")))
				return false;
		} else if (t.kind == SHELL_WORD && shell_is_listed(program, " sed awk ")) {
			if (patterns_match("*q *q[\\'\\\"}]* *exit*", t.text))
				return false;
		} else if (t.kind != SHELL_WORD && t.kind != SHELL_REDIRECTION) {
			has_pipe |=
			    t.kind == SHELL_PIPE && !shell_is_listed(program, " echo printf ");
			program.len = 0;
		}
	return has_pipe;
}

static bool does_work(const struct list_part *part)
{
	if (shell_assigned_name_len(part->word[0]) > 0)
		return part->word[1].len > 0;
	return !part->is_simple || !shell_is_listed(shell_base_name(part->word[0]), minor_commands);
}

/* Commands that only format or record the result of a job. */
static const char logging_commands[] =
    " tee ts cat tail head grep sed awk systemd-cat ifne touch exit } ) ";

struct span cron_command_partly_monitored(struct span command)
{
	struct span rest = command, script = {0}, previous = {0};
	/* After these tokens, a new shell would change which commands run or their variables. */
	const char *unsafe = " ( { ; || & . source ", *unsafe_in_script = " & ";
	bool has_work = false;

	for (struct shell_token t; shell_next_token(&rest, &t); previous = t.text) {
		const struct span name = shell_base_name(t.text);

		if (shell_is_listed(t.text, script.p == NULL ? unsafe : unsafe_in_script) ||
		    (script.p == NULL && t.kind == SHELL_AND &&
		     shell_assigned_name_len(previous) > 0))
			return (struct span){0};
		if (script.p != NULL)
			has_work |= shell_is_listed(previous, " && | ; ") &&
			            !shell_is_listed(name, minor_commands) &&
			            !shell_is_listed(name, reporting_commands) &&
			            !shell_is_listed(name, logging_commands);
		else if (shell_is_listed(previous, " -- "))
			script = (struct span){t.text.p, t.text.len + rest.len};
		else if (t.kind == SHELL_AND)
			unsafe_in_script = " ; || & ";
	}
	if (!has_work || script.p == NULL || !span_contains(command, "vigil run ") ||
	    span_contains(script, "vigil ") || shell_has_any(script, " $? "))
		return (struct span){0};
	return can_tokenize_command(command) ? script : (struct span){0};
}

static bool only_succeeds(const struct list_part *part)
{
	return shell_is_listed(shell_base_name(part->word[0]), " true : ") ||
	       (shell_is_listed(part->word[0], " exit ") && shell_is_listed(part->word[1], " 0 "));
}

/*
 * Appends a list of commands so that it fails if a command fails, and returns true if that needed
 * a change.  ';' does not become '&&', because "stop; backup; start" must still reach its end.
 */
/* NOLINTNEXTLINE(misc-no-recursion): CRONTAB_COMMAND_MAX bounds the depth. */
static bool put_corrected_list(struct buf *b, struct span rest, bool has_errexit)
{
	struct list_part part = next_list_part(&rest), next;
	bool has_work = false, is_tested = false, saves_status = false, is_changed = false;

	for (bool is_done = false; !is_done && part.text.len > 0; part = next) {
		const char *end = part.text.p + part.text.len;
		bool is_hidden;

		next = next_list_part(&rest);
		/* A subshell inherits $failed, which must not decide what runs after it. */
		if (part.subshell.len > 0 && (!saves_status || next.text.len == 0)) {
			buf_add(b, part.text.p, (size_t)(part.subshell.p - part.text.p));
			is_changed |= put_corrected_list(b, part.subshell, has_errexit);
			part.text.p = part.subshell.p + part.subshell.len;
		}
		buf_add(b, part.text.p, (size_t)(end - part.text.p));
		has_work |= does_work(&part);
		is_tested |= is_condition_command(&part);
		/* "|| true" and "; exit 0" ignore a failure on purpose. */
		is_hidden = has_work && !is_tested && !only_succeeds(&next) &&
		            (part.end == SHELL_OR || (part.end == SHELL_SEMICOLON && !has_errexit));
		if (next.text.len == 0) {
			is_changed |= part.end == SHELL_BACKGROUND;
		} else if (is_hidden && rest.len == 0 && part.end == SHELL_OR &&
		           !(does_work(&part) && span_is(part.word[0], next.word[0])) &&
		           shell_is_listed(shell_base_name(next.word[0]), reporting_commands)) {
			buf_printf(b, " || {%s%.*s; exit 1; }", *next.text.p == ' ' ? "" : " ",
			           (int)next.text.len, next.text.p);
			is_changed = is_done = true;
		} else if (is_hidden && part.end == SHELL_SEMICOLON &&
		           !shell_is_listed(next.word[0], " exit exec ")) {
			buf_add_str(b, shell_has_any(next.text, " $? ")
			                   ? " || { failed=$?; (exit $failed); };"
			                   : " || failed=$?;");
			saves_status = true;
		} else {
			buf_add(b, end, (size_t)(next.text.p - end));
		}
		is_tested |= part.end == SHELL_OR;
		if (part.end == SHELL_SEMICOLON)
			has_work = is_tested = false;
	}
	buf_add_str(b, saves_status ? " && exit ${failed:-0}" : "");
	buf_add(b, rest.p, rest.len); /* A comment may be left. */
	return is_changed || saves_status;
}

/* Appends a script with ">FILE 2>&1" for each "&>FILE", and returns true if there was any. */
static bool put_portable_redirections(struct buf *b, struct span rest)
{
	struct shell_token t;
	bool is_changed = false;

	for (const char *from = rest.p; shell_next_token(&rest, &t); from = rest.p)
		if (t.kind == SHELL_BACKGROUND && span_has_prefix(rest, span_str(">")) &&
		    shell_next_token(&rest, &t)) {
			buf_printf(b, " %.*s 2>&1", (int)t.text.len, t.text.p);
			is_changed = true;
		} else {
			buf_add(b, from, (size_t)(rest.p - from));
		}
	return is_changed;
}

/* A script that does more with a status than print it has its own error handling. */
static bool handles_status(struct span rest)
{
	for (struct list_part part; (part = next_list_part(&rest)).text.len > 0;)
		if (shell_has_any(part.text, " PIPESTATUS ") ||
		    (shell_has_any(part.text, " $? ") &&
		     !shell_is_listed(part.word[0], " echo printf logger ")))
			return true;
	return false;
}

/* Programs that take an operand, and pass the argument of -c to a shell that may be bash. */
#define SHELL_STARTERS " flock su runuser "

/* Appends the corrected form of "SHELL ... -c WORD".  Returns true if the call hides a failure. */
/* NOLINTNEXTLINE(misc-no-recursion): CRONTAB_COMMAND_MAX bounds the depth. */
static bool put_corrected_call(struct buf *b, struct span shell, struct span flag, struct span word)
{
	static const struct shell_env no_variables;
	const struct span options = {shell.p + shell.len, (size_t)(word.p - shell.p) - shell.len};
	const struct span name = shell_base_name(shell);
	const bool is_bash = shell_is_listed(name, SHELL_STARTERS "bash zsh ksh mksh ");
	char text[CRONTAB_COMMAND_MAX];
	const struct span script = shell_expand(word, &no_variables, text, sizeof(text));
	/* If the outer shell expands variables in the script, only the options can be corrected. */
	const bool adds_pipefail =
	    !shell_has_any(options, " pipefail ") &&
	    !shell_has_any(word, " pipefail PIPESTATUS ") &&
	    needs_pipefail(script.p != NULL ? script : (struct span){word.p + 1, word.len - 1});
	const bool has_errexit =
	    shell_has_any(options, " -e errexit ") || span_contains(word, "set -e");
	struct buf nested = {0}, portable = {0}, list = {0};
	bool is_changed = script.p != NULL && cron_command_put_corrected(&nested, script);
	bool uses_list;

	is_changed |= put_portable_redirections(&portable, buf_span(&nested)) && !is_bash;
	uses_list = portable.len > 0 && !handles_status(script) &&
	            put_corrected_list(&list, buf_span(&portable), has_errexit);
	if (adds_pipefail && !is_bash)
		shell = span_str("/bin/bash");
	buf_printf(b, "%.*s%.*s", (int)shell.len, shell.p, (int)(flag.p - options.p), options.p);
	/* su passes no options to the shell, so the script itself must set pipefail. */
	if (adds_pipefail && shell_is_listed(name, " su runuser "))
		buf_printf(b, "-s /bin/bash %.*s \"set -o pipefail; \"", (int)flag.len, flag.p);
	else
		buf_printf(b, "%s%s%.*s ",
		           adds_pipefail && shell_is_listed(name, " flock ") ? "/bin/bash " : "",
		           adds_pipefail ? "-o pipefail " : "", (int)flag.len, flag.p);
	if (is_changed || uses_list) {
		buf_add_char(b, '\'');
		shell_put_escaped(b, buf_span(uses_list ? &list : &portable));
		buf_add_char(b, '\'');
	} else {
		buf_add(b, word.p, word.len);
	}
	b->failed |= nested.failed || portable.failed || list.failed;
	buf_done(&nested);
	buf_done(&portable);
	buf_done(&list);
	return is_changed || uses_list || adds_pipefail;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
bool cron_command_put_corrected(struct buf *b, struct span command)
{
	struct span rest = command, shell = {0}, flag = {0};
	struct shell_token t;
	bool is_changed = false, takes_operand = false;

	for (; can_tokenize_command(command) && shell_next_token(&rest, &t); flag = t.text)
		if (shell.len > 0 && t.kind == SHELL_WORD && shell_is_script_option(flag) &&
		    !span_has_prefix(rest, span_str(" -s "))) {
			buf_add(b, command.p, (size_t)(shell.p - command.p));
			is_changed |= put_corrected_call(b, shell, flag, t.text);
			command = rest;
			shell.len = 0;
		} else if (shell_is_listed(flag, " -s --shell ") &&
		           shell_has_any(shell, " su runuser ")) {
			continue;
		} else if (*t.text.p != '-' && shell_is_listed(shell_base_name(t.text),
		                                               SHELL_NAMES "flock su runuser ")) {
			shell = t.text;
			takes_operand = shell_is_listed(shell_base_name(shell), SHELL_STARTERS);
		} else if (strchr(SHELL_OPTION_OR_NUMBER, *t.text.p) == NULL &&
		           !shell_is_listed(t.text, " pipefail errexit ")) {
			shell.len = takes_operand ? shell.len : 0;
			takes_operand = false;
		}
	buf_add(b, command.p, command.len);
	return is_changed;
}

/* ---- Corrections that run the same commands */

/* Returns true if bash might treat this word differently from sh. */
static bool differs_in_bash(struct span program, struct span word)
{
	if (shell_is_listed(program, " echo ") && shell_has_any(word, " \\n \\t \\c -e "))
		return true;
	return shell_is_listed(word, " source [[ ") || shell_has_any(word, " $' RANDOM ") ||
	       (strchr("'\"", *word.p) == NULL && shell_has_any(word, " { ") &&
	        shell_has_any(word, " , .. "));
}

/* NOLINTNEXTLINE(misc-no-recursion): CRONTAB_COMMAND_MAX bounds the depth. */
bool cron_command_is_safe_to_correct(struct span rest, bool is_bash)
{
	static const struct shell_env no_variables;
	struct span program = {0}, shell = {0}, previous = {0};
	char text[CRONTAB_COMMAND_MAX];
	bool may_change_status = false;

	for (struct shell_token t; shell_next_token(&rest, &t); previous = t.text) {
		const struct span name = shell_base_name(t.text);

		/* A new status must not reach anything that decides what runs next. */
		if (may_change_status &&
		    (shell_is_listed(t.text, " && || then do ") || shell_has_any(t.text, " $? ")))
			return false;
		if (t.kind == SHELL_UNCLOSED || (!is_bash && differs_in_bash(program, t.text)) ||
		    (t.kind == SHELL_BACKGROUND &&
		     !(is_bash && span_has_prefix(rest, span_str(">")))))
			return false;
		if (t.kind != SHELL_WORD && t.kind != SHELL_REDIRECTION) {
			may_change_status |= shell_is_listed(t.text, " | ) ");
			program.len = shell.len = 0;
		} else if (shell.len > 0 && shell_is_script_option(previous)) {
			const struct span script =
			    shell_expand(t.text, &no_variables, text, sizeof(text));

			/* Another program may retry the shell, or run it where bash is absent. */
			if (shell.p != program.p || shell_is_listed(shell, " su runuser ") ||
			    script.p == NULL ||
			    !cron_command_is_safe_to_correct(
				script, shell_is_listed(shell, " bash zsh ") ||
					    (is_bash && shell_is_listed(shell, " flock "))))
				return false;
			may_change_status = true;
		} else if (*t.text.p == '-' && shell_has_any(t.text, " e ") &&
		           shell_is_listed(program, SHELL_NAMES "set ")) {
			return false; /* With errexit, every status decides what runs next. */
		} else {
			if (program.len == 0 || (shell_is_listed(program, " vigil ") &&
			                         shell_is_listed(previous, " -- ")))
				program = name;
			if (shell_is_listed(name, SHELL_NAMES "flock su runuser "))
				shell = name;
		}
	}
	return true;
}
