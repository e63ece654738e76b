#include "vigil/cron/cron_command.h"

#include <string.h>

#include "vigil/cron/shell_words.h"

/*
 * Returns false for a command that we cannot tokenize reliably, because it has a here-document or a
 * double backslash.  cron turns two backslashes into one, so the shell would see different tokens.
 */
static bool can_tokenize_command(struct span command)
{
	return shell_find_text(command, "\\\\") == NULL && shell_find_text(command, "<<") == NULL;
}

/* ---- Leading conditions */

/* A pipeline or compound command between two operators of a shell list. */
struct list_part {
	struct span word[2]; /* The first two words, not counting a leading '!'. */
	/* The operator that follows, or SHELL_WORD at the end of the line. */
	enum shell_token_kind end;
	bool is_simple;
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
	struct list_part part = {.end = SHELL_WORD, .is_simple = true};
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
		if (t.kind == SHELL_WORD || t.kind == SHELL_REDIRECTION)
			continue;
		if (depth <= 0 && t.kind != SHELL_PIPE && t.kind != SHELL_PARENTHESIS) {
			part.end = t.kind;
			break;
		}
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

bool cron_command_has_nonblocking_flock(struct span command)
{
	bool is_flock = false, gives_up = false, has_status = false;
	struct shell_token t;

	while (shell_next_token(&command, &t)) {
		gives_up |=
		    is_flock &&
		    shell_is_listed(
			t.text, " -n -xn -nx --nb --nonblock --nonblocking -w --wait --timeout ");
		has_status |= is_flock && (span_has_prefix(t.text, span_str("-E")) ||
		                           span_has_prefix(t.text, span_str("--conflict")));
		is_flock |= shell_is_listed(t.text, " flock /usr/bin/flock /bin/flock ");
	}
	return gives_up && !has_status;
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

/*
 * Returns true if the target is a path to a descriptor, such as /dev/stdout.  The meaning of such a
 * path depends on the order of the redirections.
 */
static bool redirects_to_fd_path(struct span r)
{
	return shell_find_text(r, "/dev/std") != NULL || shell_find_text(r, "/dev/fd/") != NULL ||
	       shell_find_text(r, "/proc/") != NULL;
}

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
	     i < OUTPUTS_MAX && !redirects_to_fd_path(r[0]) && !redirects_to_fd_path(r[1]); i++)
		if (redirects_to_file(r[i], "2") && is_stdout_to_file(r[1 - i]))
			return r[i];
	return none;
}
