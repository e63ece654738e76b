/* complete: the scripts complete verbs, options and arguments in the real shells. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/buf.h"
#include "seeded.h"
#include "shell.h"
#include "toy_tool.h"

/*
 * The test's directory holds the completion scripts, the drivers, and a file and a directory to
 * complete.  The scripts call the toy program to get names.
 */
static const char files[] = "mkdir dir && touch file.json && $TOY --completion bash >toy.bash &&\n"
			    "printf '#!/bin/sh\\nexec \"$TOY\" \"$@\"\\n' >toy && chmod +x toy &&\n"
			    "printf '#!/bin/sh\\nexec \"$TOY\" --plain \"$@\"\\n' >toylock &&\n"
			    "chmod +x toylock &&\n"
			    "$TOY --completion zsh >_toy && $TOY --completion fish >toy.fish &&\n"
			    "$TOY --plain --completion bash >toylock.bash &&\n"
			    "$TOY --plain --completion zsh >_toylock &&\n"
			    "$TOY --plain --completion fish >toylock.fish\n";

/* Splits the line as readline does, and calls the function that `complete -p` names. */
static const char bash_driver[] =
    "source \"./$1.bash\"\n"
    "line=$2\n"
    "COMP_WORDS=()\n"
    "while [[ $line =~ ^\\ *([=:]+|[^=:\\ ]+) ]]; do\n"
    "	COMP_WORDS+=(\"${BASH_REMATCH[1]}\")\n"
    "	line=${line#\"${BASH_REMATCH[0]}\"}\n"
    "done\n"
    "[[ $2 == *' ' ]] && COMP_WORDS+=('')\n"
    "COMP_CWORD=$((${#COMP_WORDS[@]} - 1))\n"
    "COMP_LINE=$2 COMP_POINT=${#2} text=${COMP_WORDS[COMP_CWORD]}\n"
    "[[ $text == [=:]* ]] && text=\n"
    "spec=$(complete -p \"$1\")\n"
    "[[ $spec =~ -F\\ ([^ ]+) ]] && \"${BASH_REMATCH[1]}\" \"$1\" \"$text\" &&\n"
    "	printf '%s\\n' \"${COMPREPLY[@]}\"\n";

/*
 * Starts zsh on its own terminal, presses TAB, and prints the candidates.  ^T is not a prefix of
 * any key sequence, so zsh does not wait for more input after it.  compinit caches its results in a
 * file.
 */
static const char zsh_driver[] =
    "zmodload zsh/zpty\n"
    "zpty z zsh -f -i\n"
    "zpty -w z 'PROMPT= RPROMPT=; stty -echo; unset zle_bracketed_paste; fpath=($PWD $fpath)\n"
    "autoload -Uz compinit; compinit -C -d $PWD/zsh_found'\n"
    "zpty -w z 'compadd() {\n"
    "	local -a hits\n"
    "	if [[ ${@[1,(i)(-|--)]} == *-(O|A|D)\\ * ]]; then\n"
    "		builtin compadd \"$@\"\n"
    "		return\n"
    "	fi\n"
    "	builtin compadd -A hits \"$@\"\n"
    "	(($#hits)) && print -rl -- \"offered:\"$^hits\n"
    "	builtin compadd \"$@\"\n"
    "}\n"
    "leave() { exit }\n"
    "zle -N leave; bindkey \"^T\" leave\n"
    "print ready''now'\n"
    "zpty -r z got '*readynow*' || exit\n"
    "zpty -w -n z \"$2\"$'\\t\\x14'\n"
    "while zpty -r z got; do print -rn -- $got; done | tr -d '\\r' |\n"
    "	sed -n 's/.*offered://p'\n";

/* fish 4 also lists fuzzy matches, which TAB offers only if no word has the typed prefix. */
static const char fish_driver[] = "source ./$argv[1].fish\n"
				  "set typed (string split ' ' -- $argv[2])[-1]\n"
				  "set all (complete -C $argv[2] | cut -f1)\n"
				  "string match -- \"$typed*\" '' $all; or printf '%s\\n' $all\n";

/*
 * drive.keys SHELL KEYS: types the keys of a command line into a shell on a terminal, and prints
 * the arguments that the command has received.
 */
static const char key_driver[] =
    "zmodload zsh/zpty\n"
    "export PS1= TERM=dumb\n"
    "case $1 in\n"
    "bash) zpty k bash --norc -i; begin='source ./toy.bash; set -H';;\n"
    "zsh) zpty k zsh -f -i\n"
    "	begin='unset zle_bracketed_paste; fpath=($PWD $fpath)\n"
    "	autoload -Uz compinit; compinit -C -u -d $PWD/zsh_found';;\n"
    "fish) zpty k fish --no-config -i; begin='source ./toy.fish';;\n"
    "esac\n"
    "zpty -w k $begin\n"
    "zpty -w k \"echo rea''dy\"\n"
    "zpty -r k got '*ready*' || exit\n"
    "zpty -w -n k \"toy $2 >typed; exit\"$'\\r'\n"
    "while zpty -r k got; do :; done\n"
    "cat typed\n";

static char dir[] = "/tmp/t_complete.XXXXXX";

static void write_file(const char *name, const char *text)
{
	FILE *f = fopen(name, "we");

	assert_non_null(f);
	assert_true(fputs(text, f) >= 0);
	assert_int_equal(fclose(f), 0);
}

static int set_up(void **state)
{
	char path[4096];

	(void)state;
	if (mkdtemp(dir) == NULL || chdir(dir) < 0)
		return -1;
	write_file("drive.bash", bash_driver);
	write_file("drive.zsh", zsh_driver);
	write_file("drive.fish", fish_driver);
	write_file("drive.keys", key_driver);
	setenv("HOME", dir, 1);         /* the shells write their own files there */
	setenv("LC_ALL", "C.UTF-8", 1); /* as on a terminal */
	snprintf(path, sizeof(path), "%s:%s", dir, getenv("PATH"));
	setenv("PATH", path, 1);
	unsetenv("TOY_STORE");
	setenv("PLACE", "dir", 1);
	setenv("SHOAL_COMPLETE_WAIT", "1m", 1); /* the machine may be busy */
	unsetenv("XDG_CONFIG_HOME");
	unsetenv("XDG_DATA_HOME");
	shell_expect(files, 0, "", "");
	return 0;
}

static int tear_down(void **state)
{
	char script[64];

	(void)state;
	snprintf(script, sizeof(script), "rm -rf %s", dir);
	shell_expect(script, 0, "", "");
	return 0;
}

static bool has_word(const char *words, const char *word, size_t len)
{
	for (; *words != '\0'; words += strspn(words, " \n")) {
		size_t n = strcspn(words, " \n");

		if (n == len && memcmp(words, word, len) == 0)
			return true;
		words += n;
	}
	return false;
}

/* Asserts that all of `words` are offered if `wanted` is set, and otherwise that none is. */
static void check_words(const char *line, const char *offered, const char *words, bool wanted)
{
	for (; *words != '\0'; words += strspn(words, " ")) {
		size_t n = strcspn(words, " ");

		if (has_word(offered, words, n) != wanted)
			fail_msg("'%s': %.*s: %s", line, (int)n, words, offered);
		words += n;
	}
}

/* Asserts that the line is completed with every word of `all`, and with no word of `none`. */
static void check(const char *shell, const char *line, const char *all, const char *none)
{
	const char *flags = strcmp(shell, "zsh") == 0    ? "-f"
	                    : strcmp(shell, "bash") == 0 ? "--norc"
	                                                 : "--no-config";
	char script[256];
	struct shell s;

	snprintf(script, sizeof(script), "%s %s drive.%s '%.*s' '%s' >offers; sed s,/$,, offers",
	         shell, flags, shell, (int)strcspn(line, " "), line, line);
	s = shell_run(script);
	if (s.status != 0 || *s.err != '\0')
		fail_msg("%s, '%s': %s", shell, line, s.err);
	check_words(line, s.out, all, true);
	check_words(line, s.out, none, false);
	shell_done(&s);
}

static void check_lines(const char *shell)
{
	static const char *const cases[][3] = {
	    {"toy ", "add list wrap help", "misc file.json dir red -t"},
	    {"toy a", "add", "list"},
	    {"toy --", "--store --quiet --help --version", "--type --completion add"},
	    {"toy -s list ", "add list", "red file.json"},
	    {"toy -s dir l", "list", "add"},
	    {"toy -s ", "dir", "add file.json"},
	    {"toy help ", "add list", "help file.json"},
	    {"toy add ", "file.json", "add list"},
	    {"toy add f", "file.json", "dir"},
	    {"toy add --e", "--expect --each", "--evolve --store --secret"},
	    {"toy add --", "--type --expect --once --store --help", "--evolve --secret"},
	    {"toy add -x ", "any none exists", "file.json add"},
	    {"toy add --expect ", "any none exists", "file.json add"},
	    {"toy add x --expect n", "none", "any"},
	    {"toy near ", "none", "red file.json"},
	    {"toy -s dir near d", "dir", "none"},
	    {"toy -sdir near -q d", "dir", "none"},
	    {"toy --store=$PLACE near d", "dir", "none"},
	    {"toy -s $(pwd) near ", "", "none dir file.json"},
	    {"toy near n ", "red green", "none file.json"},
	    {"toy near n red ", "file.json", "green none"},
	    {"toy near n red x f", "file.json", "green none"},
	    {"toy pick 07", "07a:b=c@d", "01plain"},
	    {"toy pick 01plain --like 0", "07a:b=c@d", "14"},
	    {"toy add -t ", "", "any add file.json"},
	    {"toy add -t list ", "file.json", "red green"},
	    {"toy -q add --a-name-that-needs-its-own-line f", "file.json", "any"},
	    {"toy list ", "red green", "file.json"},
	    {"toy list gr", "green", "red"},
	    {"toy -s x list --q", "--quiet", "--type"},
	    {"toy wrap a -e tou", "touch", "file.json"},
	    {"toy wrap a -- tou", "touch", "file.json"},
	    {"toy wrap a -- touch f", "file.json", "--evolve"},
	    {"toylock --w", "--wait", "--verbose"},
	    {"toylock -w ", "forever now", "file.json"},
	    {"toylock -w 5 name tou", "touch", "file.json"},
	    {"toylock -v name -- tou", "touch", "file.json"},
	    {"toylock name touch f", "file.json", "forever"},
	    {"toylock ", "who free help", "file.json touch"},
	    {"toylock -v free ", "red green", "file.json touch"},
	    {"toylock who ", "", "file.json touch sh"},
	    {"toylock free --", "--store", "--wait"},
	    {"toylock -- free tou", "touch", "red"},
	    {"toylock $(true>hit) tou", "touch", ""},
	    {"toylock a[$(true>hit)] tou", "touch", ""},
	    {"toy near $(true>hit) r", "red", "none"},
	};

	/* Starting zsh or fish for each line is slow, so a short run gives them a sample. */
	const size_t stride = seeded_has_few_rounds() && strcmp(shell, "bash") != 0 ? 5 : 1;

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i += stride)
		check(shell, cases[i][0], cases[i][1], cases[i][2]);
	/* Completion must not have executed any of the typed text. */
	shell_expect("test ! -e hit", 0, "", "");
}

static void bash_completes_verbs_options_and_arguments(void **state)
{
	(void)state;
	if (!shell_has("bash"))
		skip();
	check_lines("bash");
	check("bash", "toy add --expect=", "any none exists", "");
	check("bash", "toy add --expect=n", "none", "any");
	check("bash", "toy -s http://a:1 l", "list", "add");
	check("bash", "toy add --type=k:v f", "file.json", "");
	check("bash", "toy add -- --e", "", "--each");
}

static void zsh_loads_the_script_and_completes_command_lines(void **state)
{
	(void)state;
	/* The completion of zsh is driven through a terminal. */
	if (!shell_has("zsh") || !shell_has_terminals())
		skip();
	shell_expect("zsh -fc 'fpath=($PWD $fpath); autoload -Uz compinit;\n"
	             "compinit -u -d $PWD/zsh_found; print $_comps[toy]'",
	             0, "_toy\n", "");
	check_lines("zsh");
	shell_expect("zsh -fc 'autoload -Uz compinit; compinit -D -u; source ./_toy;\n"
	             "print $_comps[toy]'",
	             0, "_toy\n", "");
}

static void fish_completes_verbs_options_and_arguments(void **state)
{
	(void)state;
	if (!shell_has("fish"))
		skip();
	check_lines("fish");
	check("fish", "toy add --expect=n", "--expect=none", "--expect=any");
}

/* Completes each name by typing the quote, its first two characters and TAB. */
static void check_typed(const char *shell, const char *quote)
{
	static const char *const names[] = {TOY_ODD_NAMES};
	struct buf script = {0}, all = {0};
	struct shell s;

	buf_printf(&script, "zsh -f drive.keys %s 'pick ", shell);
	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
		buf_printf(&script, "%s%.2s\t", quote, names[i]);
		buf_printf(&all, "operand %s\n", names[i]);
	}
	if (*quote == '\0') { /* the cursor stays after the '/' */
		buf_add_str(&script, "fo\tx");
		buf_add_str(&all, "operand folder/x\n");
	}
	buf_add_str(&script, "'; ! test -e hit");
	buf_add_char(&script, '\0');
	buf_add_char(&all, '\0');
	s = shell_run(script.data);
	if (s.status != 0 || strcmp(s.out, all.data) != 0)
		fail_msg("%s, quote %s: %d\n%s%s", shell, quote, s.status, s.out, s.err);
	shell_done(&s);
	buf_done(&script);
	buf_done(&all);
}

/* For the operand "late", the toy program writes some names and then hangs. */
static void no_names_are_completed_if_listing_them_times_out(void **state)
{
	(void)state;
	shell_expect("unset SHOAL_COMPLETE_WAIT\n"
	             "$TOY --complete-names zsh odd 'toy pick late'",
	             0, "", "");
	shell_expect("SHOAL_COMPLETE_WAIT=0 $TOY --complete-names zsh odd 'toy pick late'", 0, "",
	             "");
}

/* If the store depends on a shell expansion, names from the default store would be wrong. */
static void no_names_are_completed_if_the_store_path_needs_shell_expansion(void **state)
{
	(void)state;
	shell_expect("$TOY --complete-names fish odd 'X_STORE=dir toy pick 07' | tr -d '\\0'", 0,
	             "07a:b=c@d", "");
	shell_expect("$TOY --complete-names fish odd 'X_STORE=$(pwd) toy pick 07'", 0, "", "");
}

/*
 * An alias may be `sudo toy`, and a command-not-found hook may install a package.  Each script
 * prints the candidates, and then repeats the completion without toy in PATH.
 */
static void tab_runs_no_alias_function_or_hook(void **state)
{
	static const char *const scripts[][2] = {
	    {"bash", "bash --norc -c 'shopt -s expand_aliases\n"
	             "alias toy=\"touch hit; toy\"\n"
	             "function toy { touch hit; }\n"
	             "function command_not_found_handle { touch hit; }\n"
	             "source ./toy.bash; COMP_LINE=\"toy pick 07\" COMP_POINT=11 text=07 cur=07\n"
	             "touch=$(type -P touch); function touch { \"$touch\" \"$@\"; }\n"
	             "_toy_reply @odd; echo $COMPREPLY; PATH=/none; _toy_reply @odd'"},
	    {"zsh", "zsh -fc 'compdef() { }; compadd() { print -rn -- ${@[-1]#-} }\n"
	            "source ./_toy; toy() { touch hit }; touch=$commands[touch]\n"
	            "command_not_found_handler() { $touch hit }\n"
	            "typed=\"toy pick 07\"; _toy_names odd; print; PATH=/none; _toy_names odd; :'"},
	    {"fish", "fish --no-config -c 'function toy; touch hit; end; source ./toy.fish\n"
	             "set touch (command -s touch)\n"
	             "function fish_command_not_found; $touch hit; end\n"
	             "complete -C \"toy pick 07\"; set PATH /none; complete -C \"toy pick 07\"'"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(scripts) / sizeof(*scripts); i++)
		if (shell_has(scripts[i][0])) {
			shell_expect(scripts[i][1], 0, "07a:b=c@d\n", "");
			shell_expect("test ! -e hit", 0, "", "");
		}
}

static void completed_names_are_quoted_and_never_executed(void **state)
{
	static const char *const shells[] = {"bash", "zsh", "fish"};

	(void)state;
	if (!shell_has("zsh") || !shell_has_terminals())
		skip();
	for (size_t i = 0; i < sizeof(shells) / sizeof(*shells); i++) {
		if (!shell_has(shells[i]))
			continue;
		check_typed(shells[i], "");
		check_typed(shells[i], "\"");
		check_typed(shells[i], "'\\''");
	}
}

/* These tests press TAB, because a list of candidates does not show what is inserted. */
static void bash_adds_no_space_before_an_optional_argument(void **state)
{
	(void)state;
	if (!shell_has("bash") || !shell_has("zsh") || !shell_has_terminals())
		skip();
	shell_expect("zsh -f drive.keys bash 'add s --onc\t=1d' | grep 1d", 0, "2=1d\n", "");
}

static void zsh_inserts_an_option_after_an_operand(void **state)
{
	(void)state;
	if (!shell_has("zsh") || !shell_has_terminals())
		skip();
	shell_expect("zsh -f drive.keys zsh 'wrap a --evo\tcat -- true' | grep cat", 0, "e=cat\n",
	             "");
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(bash_completes_verbs_options_and_arguments),
	    cmocka_unit_test(zsh_loads_the_script_and_completes_command_lines),
	    cmocka_unit_test(fish_completes_verbs_options_and_arguments),
	    cmocka_unit_test(no_names_are_completed_if_listing_them_times_out),
	    cmocka_unit_test(no_names_are_completed_if_the_store_path_needs_shell_expansion),
	    cmocka_unit_test(tab_runs_no_alias_function_or_hook),
	    cmocka_unit_test(completed_names_are_quoted_and_never_executed),
	    cmocka_unit_test(bash_adds_no_space_before_an_optional_argument),
	    cmocka_unit_test(zsh_inserts_an_option_after_an_operand),
	};

	if (toy_wanted())
		return toy_main(argc, argv);
	return cmocka_run_group_tests(tests, set_up, tear_down);
}
