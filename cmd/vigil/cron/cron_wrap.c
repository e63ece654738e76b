/*
 * cron_wrap: proposes names for the jobs of a host, and adds vigil run to the lines of a crontab.
 */

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/patterns.h"
#include "cron/crontab_impl.h"
#include "host_files.h"
#include "tool/helper.h"
#include "tool/out.h"
#include "vigil.h"
#include "vigil/cron/cron_call.h"
#include "vigil/cron/cron_command.h"
#include "vigil/run/output_text.h"

#define COMMENT "# vigil: not watched: "

/* ---- Names. */

static void reserve_call_name(const struct cron_call *call, void *arg)
{
	if (call->verb != CRON_CHECK && call->name.len > 0)
		job_names_add(arg, call->name);
}

bool cron_propose_name(struct job_names *n, const struct cron_table *t, const struct crontab *c,
                       const struct crontab_line *line, char ret[JOB_NAMES_LEN_MAX + 1])
{
	struct err e;

	*ret = '\0';
	if (line->kind != CRONTAB_JOB || crontab_is_monitored(line->command, &c->settings) ||
	    memmem(shipped_cron, strlen(shipped_cron), line->text.p, line->text.len) != NULL)
		return false;
	n->user = cron_table_user(t, line);
	if (job_names_make(n, line->command, line->when, ret, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	return true;
}

void cron_reserve_names(struct job_names *n, const struct cron_sources *s,
                        const struct cron_table *table)
{
	char name[JOB_NAMES_LEN_MAX + 1];
	struct crontab_line line;

	for (size_t i = 0; i < s->table_count; i++) {
		struct crontab c = cron_table_lines(&s->tables[i]);

		while (s->tables[i].ignored == NULL && crontab_next(&c, &line)) {
			n->user = cron_table_user(&s->tables[i], &line);
			if (line.kind == CRONTAB_JOB)
				cron_calls_each(line.command, &c.settings, reserve_call_name, n);
		}
	}
	for (const struct cron_table *t = s->tables; table != NULL && t < table; t++) {
		struct crontab c = cron_table_lines(t);

		while (t->ignored == NULL && crontab_next(&c, &line))
			(void)cron_propose_name(n, t, &c, &line, name);
	}
}

/* ---- Rewriting a crontab */

struct table_wrapper {
	const struct cron_table *table;
	struct crontab lines;
	struct job_names names;
	struct span before; /* The previous line. */
	struct buf out;
};

/*
 * Returns the command by which a line should call vigil: its full path if cron would not find it in
 * PATH.
 */
static const char *vigil_command_for_path(struct span path, char self[PATH_MAX])
{
	struct buf found = {0};
	struct err ignored;
	bool has_path;

	if (cron_is_in_path(path.p != NULL ? path : span_str(CRONTAB_PATH), span_str("vigil")))
		return "vigil";
	/* In the static build, /proc/self/exe is the program `shoal`. */
	has_path = tool_sibling_path("vigil", &found, &ignored) == 0
	               ? snprintf(self, PATH_MAX, "%s", found.data) < PATH_MAX
	               : realpath("/proc/self/exe", self) != NULL;
	buf_done(&found);
	if (!has_path)
		return "vigil";
	/*
	 * Do not use a path that would need quoting.  It is better for the user to add its
	 * directory to PATH.
	 */
	return self[strspn(self, "/abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	                         "0123456789._+-")] == '\0'
	           ? self
	           : "vigil";
}

static void put_unwrapped_line(struct table_wrapper *w, const struct crontab_line *line,
                               const char *why)
{
	char comment[sizeof(COMMENT) + sizeof(struct err)];

	tool_warn("%s:%zu: not wrapped: %s", w->table->where, line->number, why);
	snprintf(comment, sizeof(comment), COMMENT "%s", why);
	if (!span_is(w->before, span_str(comment)))
		buf_printf(&w->out, "%s\n", comment);
	buf_add(&w->out, line->text.p, line->text.len);
}

/* BusyBox's flock lacks -E, and would not run its command. */
static bool has_full_flock(void)
{
	char path[PATH_MAX];

	return realpath("/usr/bin/flock", path) != NULL && strstr(path, "busybox") == NULL;
}

/* Appends the line with "-E 75" for flock -n, so that a held lock counts as a skipped run. */
static int wrap_with_flock_status(struct buf *b, struct crontab_line line,
                                  const struct crontab_wrapping *how, struct err *e)
{
	const char *flock_end = cron_command_nonblocking_flock(line.command);
	const size_t command_at = (size_t)(line.command.p - line.text.p);
	struct buf text = {0};
	int result;

	if (flock_end == NULL || !has_full_flock())
		return crontab_wrap(b, &line, how, e);
	buf_add(&text, line.text.p, (size_t)(flock_end - line.text.p));
	span_take(&line.text, text.len);
	buf_add_str(&text, " -E 75");
	buf_add(&text, line.text.p, line.text.len);
	out_check_memory(&text);
	line.text = buf_span(&text);
	line.command = (struct span){text.data + command_at, text.len - command_at};
	result = crontab_wrap(b, &line, how, e);
	buf_done(&text);
	return result;
}

/* Corrects the line at the end of `b`, from `command_at` on, if the same commands then run. */
static void correct_hidden_failure(struct buf *b, size_t command_at, const struct crontab *c)
{
	const struct span command = {b->data + command_at, b->len - command_at};
	struct buf corrected = {0};

	if (!b->failed &&
	    cron_command_is_safe_to_correct(command, shell_has_any(c->shell, " /bash /zsh ")) &&
	    cron_command_put_corrected(&corrected, command) && !corrected.failed &&
	    corrected.len <= CRONTAB_COMMAND_MAX &&
	    (!span_contains(buf_span(&corrected), "/bin/bash") || access("/bin/bash", X_OK) == 0)) {
		b->len = command_at;
		buf_add(b, corrected.data, corrected.len);
	}
	buf_done(&corrected);
}

/* Any other file may be meant for a container that reports to a server, and has no check. */
static bool is_read_by_check(const struct cron_table *t, const struct crontab *c)
{
	return (t->is_own || patterns_match("/etc/crontab /etc/cron.d/*", span_str(t->where))) &&
	       shell_env_find(&c->settings, span_str("VIGIL_STORE")) == NULL &&
	       !store_is_direct(NULL);
}

static int wrap_job_line(struct buf *b, const struct cron_table *t, const struct crontab *c,
                         const struct crontab_line *line, const char *name, struct err *e)
{
	char self[PATH_MAX];
	const struct crontab_wrapping how = {vigil_command_for_path(c->path, self), name, c->shell,
	                                     c->zone, is_read_by_check(t, c)};
	const size_t command_at = b->len + (size_t)(line->command.p - line->text.p);
	int result;

	if (!c->has_users && cron_begins_with_user(c, line))
		return err_set(e, EINVAL,
		               "its command begins with the name of a user; use --system for a "
		               "table like /etc/crontab");
	if (line->input.len > 0)
		return err_set(e, EINVAL,
		               "crons disagree about a '%%' without a backslash; move the command "
		               "into a script");
	if (span_has_prefix(line->command, span_str("-")))
		return err_set(
		    e, EINVAL,
		    "its command begins with an option of cron; put 'vigil run' after that option");
	result = wrap_with_flock_status(b, *line, &how, e);
	if (result >= 0)
		correct_hidden_failure(b, command_at, c);
	return result;
}

void cron_warn_if_failure_hidden(const struct cron_table *t, const struct crontab *c,
                                 const struct crontab_line *line, const char *name)
{
	const struct span script = cron_command_partly_monitored(line->command);
	const struct span shell = c->shell.p != NULL ? c->shell : span_str(CRONTAB_SHELL);
	struct buf wrapped = {0}, corrected = {0};
	struct err ignored;

	if (script.len > 0) {
		buf_printf(&wrapped, "%.*s%.*s -c '", (int)(script.p - line->text.p), line->text.p,
		           (int)shell.len, shell.p);
		shell_put_escaped(&wrapped, script);
		buf_add_char(&wrapped, '\'');
	} else if (line->kind == CRONTAB_JOB &&
	           (*name == '\0' || wrap_job_line(&wrapped, t, c, line, name, &ignored) < 0)) {
		buf_add(&wrapped, line->text.p, line->text.len - line->input.len);
	}
	/* To cron, a file whose lines end in bare carriage returns is one line, often a comment. */
	if (span_contains(line->command, "\r") ||
	    (line->text.len > 0 && memchr(line->text.p, '\r', line->text.len - 1) != NULL)) {
		tool_warn(
		    "%s:%zu: the line has a carriage return; save the file with Unix line ends",
		    t->where, line->number);
	} else if (line->input.len > 0 && shell_has_any(line->text, " +% +'% +\"% ")) {
		tool_warn("%s:%zu: cron ends the command at the first '%%'; put a backslash before "
		          "each '%%'",
		          t->where, line->number);
	} else if (cron_command_put_corrected(&corrected, buf_span(&wrapped)) || script.len > 0) {
		buf_add(&corrected, line->input.p, line->input.len);
		out_check_memory(&corrected);
		tool_warn("%s:%zu: this line %s; replace it with:", t->where, line->number,
		          script.len > 0 ? "runs a part of its job outside vigil"
		                         : "exits with status 0 even if a command fails");
		/* Another user's line must not send escape sequences to the terminal. */
		buf_clear(&wrapped);
		output_text_put(&wrapped, buf_span(&corrected),
		                &(struct output_format){.lines_max = 1});
		if (wrapped.len > 0)
			tool_stderr_line(wrapped.data, wrapped.len - 1);
	}
	buf_done(&wrapped);
	buf_done(&corrected);
}

static void put_wrapped_job(struct table_wrapper *w, const struct crontab_line *line,
                            const char *name)
{
	struct err e;
	const int result = wrap_job_line(&w->out, w->table, &w->lines, line, name, &e);

	if (result < 0)
		put_unwrapped_line(w, line, e.msg);
	else if (result == CRONTAB_WRAPPED_CONDITIONAL)
		tool_warn("%s:%zu: '%s' runs only if a condition holds, so it gets no schedule and "
		          "is never late; add EVERY after the name if you know how often it runs",
		          w->table->where, line->number, name);
}

void cron_wrap_table(const struct cron_sources *s, struct cron_table *t)
{
	struct table_wrapper w = {.table = t, .lines = cron_table_lines(t)};
	char name[JOB_NAMES_LEN_MAX + 1];
	struct crontab_line line;

	cron_reserve_names(&w.names, s, t);
	for (; crontab_next(&w.lines, &line); w.before = line.text) {
		if (cron_propose_name(&w.names, t, &w.lines, &line, name))
			put_wrapped_job(&w, &line, name);
		else if (line.kind == CRONTAB_BAD)
			put_unwrapped_line(&w, &line, "cron does not understand this line");
		else
			buf_add(&w.out, line.text.p, line.text.len);
		buf_add_char(&w.out, '\n');
		cron_warn_if_failure_hidden(t, &w.lines, &line, name);
	}
	out_check_memory(&w.out);
	buf_done(&w.names.taken);
	buf_done(&t->text);
	t->text = w.out;
}
