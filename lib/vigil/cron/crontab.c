#include "vigil/cron/crontab.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "vigil/cron/cron_call.h"
#include "vigil/cron/cron_command.h"
#include "vigil/cron/shell_words.h"
#include "vigil/schedule/schedule.h"

static struct span skip_crontab_blanks(struct span s)
{
	while (s.len > 0 && isblank((unsigned char)*s.p))
		s.p++, s.len--;
	return s;
}

/* Returns the text up to the next blank, and advances *rest past the blanks that follow. */
static struct span next_crontab_word(struct span *rest)
{
	struct span word = {rest->p, 0};

	while (word.len < rest->len && !isblank((unsigned char)word.p[word.len]))
		word.len++;
	*rest = skip_crontab_blanks((struct span){rest->p + word.len, rest->len - word.len});
	return word;
}

/*
 * If *rest starts with a quoted name or value, stores it without quotes in *ret, advances *rest
 * past it, and returns true.
 */
static bool next_quoted_text(struct span *rest, struct span *ret)
{
	const char *end;

	if (rest->len < 2 || (*rest->p != '"' && *rest->p != '\''))
		return false;
	end = memchr(rest->p + 1, *rest->p, rest->len - 1);
	if (end == NULL)
		return false;
	*ret = (struct span){rest->p + 1, (size_t)(end - rest->p) - 1};
	*rest = skip_crontab_blanks((struct span){end + 1, rest->len - ret->len - 2});
	return true;
}

static bool parse_setting_line(struct span s, struct crontab_line *ret)
{
	struct span name, value, quoted;

	if (!next_quoted_text(&s, &name)) {
		for (name = (struct span){s.p, 0}; name.len < s.len; name.len++)
			if (s.p[name.len] == '=' || isblank((unsigned char)s.p[name.len]))
				break;
		s = skip_crontab_blanks((struct span){s.p + name.len, s.len - name.len});
	}
	if (s.len == 0 || *s.p != '=')
		return false;
	s = skip_crontab_blanks((struct span){s.p + 1, s.len - 1});
	value = s;
	if (next_quoted_text(&s, &quoted) && s.len == 0)
		value = quoted;
	else
		while (value.len > 0 && isblank((unsigned char)value.p[value.len - 1]))
			value.len--;
	ret->kind = CRONTAB_SETTING;
	ret->name = name;
	ret->value = value;
	return true;
}

/* Returns the length of the command, which ends at the first unescaped '%'. */
static size_t cron_command_len(struct span s)
{
	size_t i = 0;

	for (; i < s.len && s.p[i] != '%'; i++)
		if (s.p[i] == '\\' && i + 1 < s.len)
			i++;
	return i;
}

static void parse_job_line(struct span s, bool has_user, struct crontab_line *ret)
{
	const char *from = s.p;
	struct span last = {s.p, 0};

	ret->kind = CRONTAB_BAD;
	for (int fields = *s.p == '@' ? 1 : 5; fields > 0; fields--)
		last = next_crontab_word(&s);
	if (last.len == 0)
		return;
	ret->when = (struct span){from, (size_t)(last.p + last.len - from)};
	if (has_user && s.len == 0)
		return;
	if (has_user)
		ret->user = next_crontab_word(&s);
	ret->command = (struct span){s.p, cron_command_len(s)};
	ret->input = (struct span){s.p + ret->command.len, s.len - ret->command.len};
	ret->kind = CRONTAB_JOB;
}

/*
 * Stores a variable, replacing any earlier value.  A crontab may set the same variable many times,
 * which would otherwise fill the array.
 */
static void store_crontab_setting(struct shell_env *env, const struct crontab_line *setting)
{
	for (size_t i = 0; i < env->count; i++)
		if (span_is(env->variable[i].name, setting->name)) {
			env->variable[i].value = setting->value;
			return;
		}
	shell_env_add(env, setting->name, setting->value);
}

bool crontab_next(struct crontab *c, struct crontab_line *ret)
{
	struct span rest = {c->text.p + c->at, c->text.len - c->at};
	struct span line;

	if (!span_next_line(&rest, &line))
		return false;
	*ret = (struct crontab_line){.text = line, .number = ++c->number};
	c->at = c->text.len - rest.len;
	line = skip_crontab_blanks(ret->text);
	if (line.len == 0 || *line.p == '#')
		return true;
	if (!parse_setting_line(line, ret)) {
		parse_job_line(line, c->has_users, ret);
		return true;
	}
	store_crontab_setting(&c->settings, ret);
	if (span_is(ret->name, span_str("PATH")))
		c->path = ret->value;
	if (span_is(ret->name, span_str("SHELL")))
		c->shell = ret->value;
	if (span_is(ret->name, span_str("CRON_TZ")))
		c->zone = CRONTAB_CRON_TZ;
	return true;
}

/* ---- Detecting lines that are already monitored */

/*
 * Returns true if the command contains a ping URL.  An address without a scheme, such as
 * $URL/ping/x, counts only after curl or wget.
 */
static bool has_ping_url(struct span rest)
{
	struct shell_token t;
	bool has_client = false;

	while (shell_next_token(&rest, &t)) {
		const char *ping = shell_find_text(t.text, "/ping/");
		const char *scheme = shell_find_text(t.text, "://");

		has_client |= shell_has_any(t.text, " curl wget ");
		if (t.kind == SHELL_REDIRECTION)
			continue;
		if (span_contains(t.text, "hc-ping.com/") ||
		    (ping != NULL && scheme != NULL && scheme < ping) ||
		    (ping != NULL && has_client && strchr("/.~", *t.text.p) == NULL))
			return true;
	}
	return false;
}

bool crontab_is_monitored(struct span command, const struct shell_env *env)
{
	return cron_calls_each(command, env, NULL, NULL) > 0 || has_ping_url(command);
}

/* ---- Rewriting a line */

/* Returns true for a shell that handles quoting such as 'it'\''s' as sh(1) does. */
static bool is_posix_shell(struct span path)
{
	for (size_t i = 0; i < path.len; i++)
		if (strchr(" \t%'\"\\$`;&|<>()*?[#~=", path.p[i]) != NULL)
			return false;
	return shell_is_listed(shell_base_name(path), SHELL_NAMES);
}

/* Appends SHELL -c 'COMMAND', without the redirection `errors`, which is a part of the command. */
static void put_shell_c_command(struct buf *b, struct span shell, struct span command,
                                struct span errors)
{
	const char *after = errors.p + errors.len;
	const struct span rest = {after, (size_t)(command.p + command.len - after)};
	struct span before = {command.p, (size_t)(errors.p - command.p)};

	if (errors.len > 0 && rest.len == 0 && before.len > 1 &&
	    isblank((unsigned char)before.p[before.len - 1]) && before.p[before.len - 2] != '\\')
		before.len--;
	buf_printf(b, "-- %.*s -c '", (int)shell.len, shell.p);
	shell_put_escaped(b, before);
	/* Without a blank, the words on either side of the removed redirection could merge. */
	if (rest.len > 0 && !isblank((unsigned char)*rest.p))
		buf_add_char(b, ' ');
	shell_put_escaped(b, rest);
	buf_add_char(b, '\'');
}

/*
 * Appends a period such as 7d, 36h or 5m.  Seconds are not needed, as cron starts jobs at whole
 * minutes.
 */
static void put_period_argument(struct buf *b, int64_t ns)
{
	int64_t minutes = ns / 60 / TEXT_NS_PER_S;

	if (minutes % 1440 == 0)
		buf_printf(b, "%lldd", (long long)minutes / 1440);
	else if (minutes % 60 == 0)
		buf_printf(b, "%lldh", (long long)minutes / 60);
	else
		buf_printf(b, "%lldm", (long long)minutes);
}

/* Appends the EVERY argument and a blank.  Cron fields that vigil cannot use become a period. */
static void put_every_argument(struct buf *b, const struct schedule *s, const char *every,
                               enum crontab_zone zone)
{
	if (s->kind == SCHEDULE_FIELDS && (zone == CRONTAB_CRON_TZ || *every == '\0'))
		put_period_argument(b, schedule_longest_ns(s));
	else
		buf_printf(b, *every == '@' ? "%s" : "'%s'", every);
	buf_add_char(b, ' ');
}

int crontab_wrap(struct buf *b, const struct crontab_line *job, const struct crontab_wrapping *how,
                 struct err *e)
{
	/* Call the shell by its path, as cron does, so that the line works with any PATH. */
	const struct span shell = how->shell.p != NULL ? how->shell : span_str(CRONTAB_SHELL);
	const struct span conditions = cron_command_conditions(job->command);
	const struct span script = {conditions.p + conditions.len,
	                            job->command.len - conditions.len};
	const size_t cd_len = conditions.len == 0 ? cron_command_leading_cd(script).len : 0;
	const struct span errors =
	    cron_command_stderr_redirection((struct span){script.p + cd_len, script.len - cd_len},
	                                    shell_has_any(shell, " /bash /zsh "));
	/* The log may be in the directory.  If that is missing, vigil must still report it. */
	const bool opens_log_first =
	    cd_len > 0 && errors.len > 0 && !shell_has_any(errors, " /dev/null ");
	const size_t from = b->len;
	char every[SCHEDULE_TEXT_MAX + 1];
	struct schedule s;
	size_t command;
	bool has_every;

	if (job->command.len == 0)
		return err_set(e, EINVAL, "it has no command");
	if (memchr(job->text.p, '\0', job->text.len) != NULL)
		return err_set(e, EINVAL, "it has a NUL byte");
	if (!is_posix_shell(shell))
		return err_set(e, EINVAL, "its SHELL, '%.*s', does not handle quotes as sh does",
		               (int)(shell.len < 80 ? shell.len : 80), shell.p);
	if (schedule_read_cron(job->when, &s, every, e) < 0)
		return -1;
	has_every = conditions.len == 0 || s.kind == SCHEDULE_REBOOT;
	/* Copy everything before the command unchanged. */
	buf_add(b, job->text.p, (size_t)(job->command.p - job->text.p));
	command = b->len;
	buf_add(b, conditions.p, conditions.len);
	/* Without `command`, the shell would exit if it cannot open the log. */
	if (opens_log_first)
		buf_printf(b, "%.*s command exec %.*s" CRON_AFTER_LOG, (int)cd_len, script.p,
		           (int)errors.len, errors.p);
	buf_printf(b, "%s run %s ", how->program, how->name);
	if (has_every && (!how->omits_schedule || s.kind == SCHEDULE_REBOOT))
		put_every_argument(b, &s, every, how->zone);
	put_shell_c_command(b, shell, script, errors);
	if (errors.len > 0 && !opens_log_first)
		buf_printf(b, " %.*s", (int)errors.len, errors.p);
	buf_add(b, job->input.p, job->input.len);
	if (buf_ok(b, e) == 0 && b->len - command <= CRONTAB_COMMAND_MAX)
		return has_every ? CRONTAB_WRAPPED : CRONTAB_WRAPPED_CONDITIONAL;
	command = b->len - command;
	b->len = from;
	if (b->failed)
		return -1;
	return err_set(e, ERANGE,
	               "the wrapped command would have %zu bytes, but cron allows at most %d",
	               command, CRONTAB_COMMAND_MAX);
}
