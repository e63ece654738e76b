#include "os/proc/jq.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/count.h"

/* Twice the size of jq's stdio buffer when its stdout is a pipe. */
#define FLUSH_LEN (8u << 10)

#define BRACKETS  2  /* Bytes for the brackets of the array that wraps each result. */
#define WORDS_MAX 10 /* Words on jq's command line, including the final NULL. */

static const char jq_missing[] = "jq is not installed (Debian: apt-get install jq)";

const char *jq_home_setting(void)
{
	const char *home = getenv("HOME");
	char path[PATH_MAX];
	struct stat st;

	/* Without HOME, jq takes the directory from the password database. */
	if (home == NULL)
		return "HOME=/dev/null";
	snprintf(path, sizeof(path), "%s/.jq", home);
	return stat(path, &st) == 0 && !S_ISDIR(st.st_mode) ? "HOME=/dev/null" : NULL;
}

int jq_start(struct jq *j, const struct jq_spec *spec, struct err *e)
{
	char flush[FLUSH_LEN + 1];
	const char *words[WORDS_MAX] = {"jq", "-n", "-c"};
	size_t n = 3;
	const char *const env[] = {jq_home_setting(), NULL};
	struct coproc_spec child = {.env = env, .sig = spec->sig, .keep_stderr = true};

	*j = (struct jq){0};
	if (strlen(spec->program) > JQ_PROGRAM_MAX)
		return err_set(e, E2BIG, "the jq program is longer than %u bytes", JQ_PROGRAM_MAX);
	memset(flush, ' ', FLUSH_LEN);
	flush[FLUSH_LEN] = '\0';
	if (spec->dir != NULL) {
		words[n++] = "-L";
		words[n++] = spec->dir;
	}
	words[n++] = spec->program;
	/*
	 * The long $flush string comes last, because it would otherwise hide the program in ps(1).
	 */
	words[n++] = "--arg";
	words[n++] = "flush";
	words[n++] = flush;
	words[n] = NULL;
	/*
	 * The cast is safe: exec does not modify the strings, although its prototype lacks const.
	 */
	child.argv = (char *const *)(uintptr_t)words;
	if (coproc_start(&j->child, &child, e) == 0)
		return 0;
	return e->code == PROC_NOT_FOUND ? err_set(e, PROC_NOT_FOUND, "%s", jq_missing) : -1;
}

void jq_put(struct jq *j, const void *json, size_t n)
{
	coproc_send(&j->child, json, n);
	coproc_send(&j->child, "\n", 1);
}

void jq_end_input(struct jq *j)
{
	coproc_end_input(&j->child);
}

static bool is_flush(struct span line)
{
	return line.len == FLUSH_LEN + 2 && line.p[0] == '"' && line.p[1] == ' ' &&
	       memcmp(line.p + 1, line.p + 2, FLUSH_LEN - 1) == 0;
}

/*
 * Sets *e from the first line of jq's error output, such as "jq: error: x is not defined at ...,
 * line 1:".
 */
static void set_jq_error(const struct jq *j, struct err *e)
{
	static const char *const prefixes[] = {"jq: error: ", "jq: error ", "jq: "};
	struct span rest = buf_span(&j->child.err);
	struct span line = span_cut(&rest, '\n');

	for (size_t i = 0; i < COUNT(prefixes); i++)
		if (span_take_prefix(&line, prefixes[i]))
			break;
	if (line.len > 0 && line.p[line.len - 1] == ':')
		line.len--;
	if (line.len > 0)
		err_set(e, EBADMSG, "jq: %.*s", (int)line.len, line.p);
	else if (j->child.command.proc.signal != 0)
		err_set(e, EBADMSG, "jq was killed by signal %d (%s)", j->child.command.proc.signal,
		        sig_name(j->child.command.proc.signal));
	else
		err_set(e, EBADMSG, "jq exited with status %d", j->child.command.proc.code);
}

enum coproc_result jq_line(struct jq *j, struct span *ret, int64_t deadline_ns, struct err *e)
{
	enum coproc_result r;

	do
		r = coproc_read_line(&j->child, JQ_LINE_MAX + BRACKETS, ret, deadline_ns, e);
	while (r == COPROC_READY && is_flush(*ret));
	if (r != COPROC_END)
		return r;
	r = coproc_wait(&j->child, deadline_ns, e);
	if (r != COPROC_READY)
		return r;
	if (j->child.command.proc.code == 0)
		return COPROC_END;
	set_jq_error(j, e);
	return COPROC_FAILED;
}

void jq_done(struct jq *j)
{
	coproc_done(&j->child);
}
