#include "tool/report/eval.h"

#include <string.h>

/*
 * The function checks its last argument, which is `.` only when no word is missing.  Each %s is the
 * name.
 */
#define BEGIN                                                                                   \
	"%s_(){ for %s_last do :;done;case ${%s_last-} in "                                     \
	".)while [ $# -gt 1 ];do case $1 in *=*)export \"$1\";;*)unset \"$1\";;esac;shift;done" \
	"%s%s;;"                                                                                \
	"[0-9]|[0-9][0-9]|[0-9][0-9][0-9])exit $%s_last;;"                                      \
	"*)exit 75;;esac;};%s_ "

void eval_put_begin(struct buf *to, const char *name, const char *then)
{
	buf_printf(to, BEGIN, name, name, name, *then != '\0' ? ";" : "", then, name, name);
}

static bool is_shell_safe_char(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
	       (unsigned char)c >= 0x80 || strchr("_-./:=,@%+", c) != NULL;
}

/*
 * A newline has to be quoted rather than escaped, because the shell removes a newline after a
 * backslash.
 */
void eval_put_variable(struct buf *to, const char *pair)
{
	for (const char *p = pair; *p != '\0'; p++)
		if (*p == '\n') {
			buf_add_str(to, "'\n'");
		} else {
			if (!is_shell_safe_char(*p))
				buf_add_char(to, '\\');
			buf_add_char(to, *p);
		}
	buf_add_char(to, ' ');
}

void eval_put_end(struct buf *to)
{
	buf_add_str(to, ".\n");
}
