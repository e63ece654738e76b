/* shown_command: the command of a wrapped crontab line, without its recognizable secrets. */
#include <ctype.h>
#include <string.h>

#include "vigil/cron/cron_command.h"
#include "vigil/cron/shell_words.h"

static bool names_secret(struct span word)
{
	char lower[128];
	size_t len = 0;

	for (; len < word.len && len < sizeof(lower); len++)
		lower[len] = (char)tolower((unsigned char)word.p[len]);
	return shell_has_any((struct span){lower, len},
	                     " pass pw secret token key auth bearer cred user uuid << ");
}

/* Returns how many leading bytes of a word can be shown.  The word is part of a C string. */
static size_t public_prefix_len(struct span previous, struct span word)
{
	const size_t name_len = strcspn(word.p, "=: \t\n") + 1;
	const bool follows_name = !shell_has_any(previous, " = / ") &&
	                          (names_secret(previous) ||
	                           shell_is_listed(previous, " -p -P -u -U -a -k -w echo printf "));

	if (follows_name && strchr("/-;&|>", *word.p) == NULL)
		return 0;
	if (word.len > 2 && word.p[0] == '-' && strchr("pPuU", word.p[1]) != NULL)
		return 2;
	if (name_len < word.len && *word.p != '>' &&
	    (names_secret(word) || shell_assigned_name_len(word) > 0 ||
	     shell_has_any((struct span){word.p, word.len - 1}, " :// @ ' \" ")))
		return name_len;
	return word.len;
}

void cron_command_put_shown(struct buf *b, char *const *argv)
{
	struct span rest, previous = {0};
	struct shell_token t;

	if (**argv != '/' || !shell_is_listed(shell_base_name(span_str(*argv)), SHELL_NAMES))
		return;
	while (*++argv != NULL && !shell_is_script_option(previous) &&
	       (**argv == '-' || strcmp(*argv, "pipefail") == 0))
		previous = span_str(*argv);
	rest = span_str(*argv != NULL && shell_is_script_option(previous) ? *argv : "");
	for (const char *from = rest.p; shell_next_token(&rest, &t); from = rest.p) {
		const size_t len = public_prefix_len(previous, t.text);

		/* A nested script is examined word by word, from after its opening quote. */
		if (shell_is_script_option(previous) && *t.text.p == '\'') {
			rest = span_str(t.text.p + 1);
			buf_add_str(b, " '");
			t.text.len = 1;
		} else {
			buf_printf(b, "%s%.*s%s", from < t.text.p ? " " : "", (int)len, t.text.p,
			           len < t.text.len ? "***" : "");
		}
		previous = t.text;
	}
}
