#include "cron/cron_service.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "base/env_file.h"
#include "base/text.h"
#include "vigil/cron/unit_file.h"
#include "vigil/run/run_dir.h"

#define DYNAMIC_UID_MIN 61184
#define DYNAMIC_UID_MAX 65519
#define STATE_ROOT      "/var/lib/"

struct service_scan {
	struct resolved_call resolved;
	struct span text;
	char user[RECORD_USER_MAX + 1]; /* Is "" if the service names no user. */
	bool is_dynamic, is_protected, runs_check;
	struct shell_env env;
	struct buf assignments, env_files; /* The texts to which `env` points. */
	char home[PATH_MAX], state_dir[PATH_MAX];
	/* The following members describe the current ExecStart= line. */
	bool is_privileged, is_delayed, is_in_script;
};

bool cron_service_is_dynamic_uid(struct span text)
{
	struct err ignored;
	uint64_t uid;

	return text_get_u64(text.p, text.len, DYNAMIC_UID_MIN, DYNAMIC_UID_MAX, &uid, &ignored) ==
	       0;
}

void cron_service_put_advice(struct buf *b, const char *store, bool is_diverted, bool is_read_only)
{
	if (!is_diverted && !is_read_only)
		return;
	buf_add_str(b, UNIT_FILE_ADVICE);
	if (is_diverted)
		buf_printf(b, "Environment=VIGIL_STORE=%s%s", store, is_read_only ? " and " : "");
	if (is_read_only)
		buf_printf(b, "ReadWritePaths=%s", store);
	buf_add_str(b, " to [Service]");
}

/* ---- The settings of the service */

static struct span strip_unit_quotes(struct span s)
{
	const bool is_quoted = s.len > 1 && (*s.p == '"' || *s.p == '\'') && s.p[s.len - 1] == *s.p;

	return is_quoted ? (struct span){s.p + 1, s.len - 2} : s;
}

static bool has_service_setting(const struct service_scan *s, const char *key, const char *values)
{
	char value[16];

	unit_file_get_last(value, sizeof(value), s->text, "Service", key);
	return shell_is_listed(span_str(value), values);
}

static void read_service_user(struct service_scan *s)
{
	const char *service = s->resolved.timer->service;
	const struct passwd *entry;
	struct err ignored;
	uint64_t uid;

	s->is_dynamic = has_service_setting(s, "DynamicUser", " 1 yes y true t on ");
	unit_file_get_last(s->user, sizeof(s->user), s->text, "Service", "User");
	if (*s->user == '\0' && s->is_dynamic) {
		const char *end =
		    strchr(service, '@') != NULL ? strchr(service, '@') : strrchr(service, '.');

		snprintf(s->user, sizeof(s->user), "%.*s", end != NULL ? (int)(end - service) : 0,
		         service);
	}
	if (text_u64(s->user, 0, UINT32_MAX, &uid, &ignored) == 0 &&
	    (entry = getpwuid((uid_t)uid)) != NULL)
		snprintf(s->user, sizeof(s->user), "%s", entry->pw_name);
}

/*
 * Returns false if the content of the file is unknown.  A service whose required file is missing
 * cannot start, so its job must still be expected.
 */
static bool append_environment_file(struct service_scan *s, struct span name)
{
	char path[PATH_MAX];

	span_take(&name, *name.p == '-');
	snprintf(path, sizeof(path), "%s%.*s", s->resolved.finder->root, (int)name.len, name.p);
	buf_add_char(&s->env_files, '\n');
	return !shell_has_any(name, " % * ? [ ") &&
	       (cron_store_read_settings(path, &s->env_files) ||
	        (access(path, F_OK) < 0 && errno == ENOENT));
}

static void read_environment_files(struct service_scan *s)
{
	struct buf names = {0};
	struct span line;

	unit_file_get_lines(&names, s->text, "Service", "EnvironmentFile");
	for (struct span rest = buf_span(&names); span_next_line(&rest, &line);)
		s->env.is_incomplete |= line.len > 0 && !append_environment_file(s, line);
	buf_done(&names);
	for (struct span rest = buf_span(&s->env_files); span_next_line(&rest, &line);) {
		struct env_file_line setting = {0};
		struct span copy = line;
		struct err ignored;
		const int got = env_file_next(&copy, &setting, &ignored);

		if (got > 0)
			shell_env_add(&s->env, setting.name, setting.value);
		else if (got < 0)
			shell_env_add(&s->env, span_cut(&line, '='), (struct span){NULL, 0});
	}
}

static void read_service_environment(struct service_scan *s)
{
	struct call_finder *f = s->resolved.finder;
	struct buf dirs = {0};
	struct span rest, word;

	if (*s->user != '\0') {
		cron_store_load_user(f, span_str(s->user));
		snprintf(s->home, sizeof(s->home), "%s", f->user.home);
		shell_env_add(&s->env, span_str("HOME"), span_str(s->home));
	}
	unit_file_get_lines(&dirs, s->text, "Service", "StateDirectory");
	rest = buf_span(&dirs);
	word = strip_unit_quotes(unit_file_next_word(&rest));
	if (word.len > 0) {
		snprintf(s->state_dir, PATH_MAX, STATE_ROOT "%.*s", (int)word.len, word.p);
		shell_env_add(&s->env, span_str("STATE_DIRECTORY"), span_str(s->state_dir));
	}
	buf_done(&dirs);
	unit_file_get_lines(&s->assignments, s->text, "Service", "Environment");
	for (rest = buf_span(&s->assignments); rest.len > 0;) {
		struct span value = strip_unit_quotes(unit_file_next_word(&rest));
		const struct span name = span_cut(&value, '=');

		shell_env_add(&s->env, name, strip_unit_quotes(value));
	}
	read_environment_files(s);
}

/* A path with an unknown specifier is assumed to cover the store. */
static bool path_covers_runs(struct span path, const char *store)
{
	char dir[PATH_MAX], runs[PATH_MAX + sizeof("/" RUN_DIR "/")];

	while (path.len > 0 && (*path.p == '-' || *path.p == '+'))
		span_take(&path, 1);
	snprintf(runs, sizeof(runs), "%s/" RUN_DIR "/", store);
	return shell_has_any(path, " % ") ||
	       (cron_store_normalize_path(span_str(STATE_ROOT), path, dir) &&
	        span_has_prefix(span_str(runs), span_str(dir)) && runs[strlen(dir)] == '/');
}

static bool is_store_read_only(const struct service_scan *s, const char *store)
{
	bool is_read_only =
	    !s->is_privileged &&
	    (s->is_protected || has_service_setting(s, "ReadOnlyPaths", " / /var "));
	struct buf paths = {0};

	unit_file_get_lines(&paths, s->text, "Service", "ReadWritePaths");
	buf_add_char(&paths, '\n');
	unit_file_get_lines(&paths, s->text, "Service", "StateDirectory");
	for (struct span rest = buf_span(&paths), path;
	     (path = unit_file_next_word(&rest)).len > 0;)
		is_read_only &= !path_covers_runs(strip_unit_quotes(path), store);
	buf_done(&paths);
	return is_read_only;
}

/* ---- The commands of the service */

static void note_check_call(const struct cron_call *call, void *runs_check)
{
	*(bool *)runs_check |= call->verb == CRON_CHECK;
}

static bool service_runs_check(const struct service_scan *s)
{
	static const char *const keys[] = {"ExecStartPre", "ExecStart", "ExecStartPost", "ExecStop",
	                                   "ExecStopPost"};
	struct buf lines = {0}, command = {0};
	bool runs_check = false;
	struct span line;

	for (size_t i = 0; i < COUNT(keys); i++) {
		unit_file_get_lines(&lines, s->text, "Service", keys[i]);
		buf_add_char(&lines, '\n');
	}
	for (struct span rest = buf_span(&lines); span_next_line(&rest, &line);) {
		buf_clear(&command);
		(void)unit_file_put_command(&command, line);
		cron_calls_each(buf_span(&command), &s->env, note_check_call, &runs_check);
	}
	buf_done(&lines);
	buf_done(&command);
	return runs_check;
}

static void report_service_call(const struct cron_call *found, void *arg)
{
	struct service_scan *s = arg;
	struct resolved_call *p = &s->resolved;
	struct cron_call call = *found;
	struct buf advice = {0};
	char store[PATH_MAX];

	if (shell_has_any(call.name, " % "))
		call.name = (struct span){NULL, 0};
	call.is_delayed |= s->is_delayed;
	p->call = &call;
	cron_store_resolve(p->finder, p);
	/* A user's runs go to root's store if that is shared, whichever check collects them. */
	if (p->kind == CRON_STORE_DEFAULT &&
	    (p->user->checker != CHECKER_NOT_SHARED || p->has_dynamic_user))
		cron_store_host_path(store);
	else
		memcpy(store, p->store, sizeof(store));
	if (p->kind != CRON_STORE_UNKNOWN && !s->runs_check)
		cron_service_put_advice(&advice, store, p->is_diverted,
		                        is_store_read_only(s, store));
	p->advice = buf_span(&advice);
	/*
	 * A conditional call, such as a call after flock or in a script, is normally not expected
	 * to run.  It is expected if it cannot record any run, so that an alert reveals this.
	 */
	call.is_conditional =
	    (call.is_conditional && advice.len == 0) || p->timer->has_condition || s->runs_check;
	if (!s->is_in_script || (advice.len > 0 && call.name.len > 0))
		p->finder->on_call(p->finder, p);
	p->call = NULL;
	buf_done(&advice);
}

/* Reads a script with its continued lines joined.  Returns false if it may choose a store. */
static bool read_plain_script(const char *root, struct span name, struct buf *text)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s%.*s", root, (int)name.len, name.p);
	if (!span_has_prefix(name, span_str("/")) || !cron_store_read_settings(path, text) ||
	    !span_has_prefix(buf_span(text), span_str("#!")) ||
	    shell_find_text(buf_span(text), "VIGIL_STORE") != NULL)
		return false;
	for (size_t i = 1; i < text->len; i++)
		if (text->data[i - 1] == '\\' && text->data[i] == '\n')
			text->data[i - 1] = text->data[i] = ' ';
	for (struct span rest = buf_span(text), line; span_next_line(&rest, &line);)
		for (struct shell_token word; shell_next_token(&line, &word);)
			if (shell_is_listed(word.text, " . source eval "))
				return false;
	return true;
}

/* Reports the calls in the service's script that cannot record their runs. */
static void scan_script(struct service_scan *s, struct span command)
{
	struct span name = unit_file_next_word(&command), line;
	struct buf text = {0};

	if (shell_is_listed(shell_base_name(name), SHELL_NAMES))
		name = unit_file_next_word(&command);
	s->is_in_script = read_plain_script(s->resolved.finder->root, name, &text);
	for (struct span rest = buf_span(&text); s->is_in_script && span_next_line(&rest, &line);)
		cron_calls_each(line, &s->env, note_check_call, &s->runs_check);
	for (struct span rest = buf_span(&text); s->is_in_script && span_next_line(&rest, &line);)
		cron_calls_each(line, &s->env, report_service_call, s);
	s->is_in_script = false;
	buf_done(&text);
}

static void scan_start_line(struct service_scan *s, struct span line)
{
	struct call_finder *f = s->resolved.finder;
	struct buf command = {0};
	const struct span prefixes = unit_file_put_command(&command, line);
	const bool is_root = *s->user == '\0' ||
	                     (shell_has_any(prefixes, " + ! ") && !shell_has_any(prefixes, " !! "));

	cron_store_load_user(f, span_str(is_root ? "root" : s->user));
	/* With DynamicUser=, systemd still uses a static user that has the name. */
	s->resolved.has_dynamic_user =
	    s->is_dynamic &&
	    (!f->user.exists || (f->user.uid >= DYNAMIC_UID_MIN && f->user.uid <= DYNAMIC_UID_MAX));
	s->is_privileged = shell_has_any(prefixes, " + ");
	if (cron_calls_each(buf_span(&command), &s->env, report_service_call, s) == 0)
		scan_script(s, buf_span(&command));
	s->is_delayed = true;
	buf_done(&command);
}

void cron_service_resolve_calls(struct call_finder *f, const struct cron_timer *timer)
{
	struct service_scan s = {.resolved = {.finder = f, .timer = timer, .user = &f->user},
	                         .text = buf_span(&timer->service_text)};
	struct buf lines = {0};
	struct span line;

	if (!shell_has_any(s.text, " vigil StateDirectory strict DynamicUser "))
		return;
	read_service_user(&s);
	/* The user is unknown if its name has a specifier that is not expanded. */
	if (strchr(s.user, '%') != NULL)
		return;
	read_service_environment(&s);
	s.is_protected = s.is_dynamic || has_service_setting(&s, "ProtectSystem", " strict ");
	s.runs_check = service_runs_check(&s);
	unit_file_get_lines(&lines, s.text, "Service", "ExecStart");
	for (struct span rest = buf_span(&lines); span_next_line(&rest, &line);)
		scan_start_line(&s, line);
	buf_done(&lines);
	buf_done(&s.assignments);
	buf_done(&s.env_files);
}
