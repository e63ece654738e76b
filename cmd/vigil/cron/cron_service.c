#include "cron/cron_service.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/env_file.h"
#include "base/text.h"
#include "systemd.h"

#define DYNAMIC_UID_MIN 61184
#define DYNAMIC_UID_MAX 65519
#define STATUS_OF_SETUP 200 /* From this status on, systemd could not execute the command. */

/* The fields of an element of ExecStartEx; see org.freedesktop.systemd1(5). */
enum { EXEC_PATH, EXEC_ARGV, EXEC_FLAGS, EXEC_START, EXEC_START_MONO, EXEC_EXIT, EXEC_STATUS = 9 };

struct service_scan {
	struct resolved_call resolved;
	char user[RECORD_USER_MAX + 1]; /* Is "" if the service names no user. */
	struct shell_env env;
	struct buf assignments, env_files; /* The texts to which `env` points. */
	char home[PATH_MAX];
	/* The following members describe the current ExecStart= line. */
	bool is_delayed;
	int64_t started_ns;
};

bool cron_service_is_dynamic_uid(struct span text)
{
	struct err ignored;
	uint64_t uid;

	return text_get_u64(text.p, text.len, DYNAMIC_UID_MIN, DYNAMIC_UID_MAX, &uid, &ignored) ==
	       0;
}

/* ---- The settings of the service */

static void read_service_user(struct service_scan *s)
{
	const struct cron_timer *timer = s->resolved.timer;
	const struct span user = timer->is_of_user
	                             ? span_str(sources_own_user())
	                             : systemd_text(systemd_property(&timer->properties, "User"));
	const struct passwd *entry;
	struct err ignored;
	uint64_t uid;

	snprintf(s->user, sizeof(s->user), "%.*s", (int)user.len, user.p);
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

	snprintf(path, sizeof(path), "%.*s", (int)name.len, name.p);
	buf_add_char(&s->env_files, '\n');
	return !shell_has_any(name, " \\ * ? [ ") &&
	       (cron_store_read_settings(path, &s->env_files) ||
	        (access(path, F_OK) < 0 && errno == ENOENT));
}

static void read_environment_files(struct service_scan *s)
{
	const struct json_value files =
	    systemd_property(&s->resolved.timer->properties, "EnvironmentFiles");
	struct json_member m;
	struct json_each it;

	for (json_each_begin(&it, &files); json_each_next(&it, &m);)
		s->env.is_incomplete |=
		    !append_environment_file(s, systemd_text(systemd_field(m.value, 0)));
	for (struct span rest = buf_span(&s->env_files), line; span_next_line(&rest, &line);) {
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
	const struct json_value assignments =
	    systemd_property(&s->resolved.timer->properties, "Environment");
	struct call_finder *f = s->resolved.finder;
	struct json_member m;
	struct json_each it;

	if (*s->user != '\0') {
		cron_store_load_user(f, span_str(s->user));
		snprintf(s->home, sizeof(s->home), "%s", f->user.home);
		shell_env_add(&s->env, span_str("HOME"), span_str(s->home));
	}
	for (json_each_begin(&it, &assignments); json_each_next(&it, &m);) {
		systemd_put_text(&s->assignments, m.value);
		buf_add_char(&s->assignments, '\0');
	}
	for (const char *text = NULL;
	     !s->assignments.failed && span_next_name(buf_span(&s->assignments), &text);) {
		struct span value = span_str(text);
		const struct span name = span_cut(&value, '=');

		shell_env_add(&s->env, name, value);
	}
	read_environment_files(s);
}

/* ---- The commands of the service */

/* systemd expands ${NAME} in any word, as a shell does between double quotes. */
static void put_shell_word(struct buf *b, struct span word)
{
	if (word.len > 0 && !shell_has_any(word, " \t \n ' \" \\ ` ; & | < > ( ) # ~ * ? ") &&
	    !span_contains(word, " ")) {
		buf_add(b, word.p, word.len);
	} else if (span_contains(word, "${") && !shell_has_any(word, " \" \\ ` ")) {
		buf_printf(b, "\"%.*s\"", (int)word.len, word.p);
	} else {
		buf_add_char(b, '\'');
		shell_put_escaped(b, word);
		buf_add_char(b, '\'');
	}
}

void cron_service_put_command(struct buf *b, struct json_value command)
{
	const struct json_value argv = systemd_field(command, EXEC_ARGV);
	struct buf word = {0};
	struct json_member m;
	struct json_each it;

	json_each_begin(&it, &argv);
	/* With the prefix '@', the first argument is not the name of the program. */
	for (bool is_first = true; json_each_next(&it, &m); is_first = false) {
		buf_clear(&word);
		systemd_put_text(&word, is_first ? systemd_field(command, EXEC_PATH) : m.value);
		buf_add_str(b, is_first ? "" : " ");
		put_shell_word(b, buf_span(&word));
	}
	buf_done(&word);
}

/* Returns the last start of a command, or 0 if that start need not have recorded a run by now. */
static int64_t recordable_start_ns(struct json_value command)
{
	const struct json_value field = systemd_field(command, EXEC_STATUS);
	const int64_t age_ns =
	    clock_mono_ns() - systemd_ns(systemd_field(command, EXEC_START_MONO));
	int64_t start_ns = systemd_ns(systemd_field(command, EXEC_START)), status = 0;
	const bool is_running = systemd_ns(systemd_field(command, EXEC_EXIT)) < start_ns;

	/* If the clock was set back, the job table has moved its times, but systemd has not. */
	start_ns = MIN(start_ns, clock_wall_ns() - age_ns);
	if (is_running)
		return age_ns > SYSTEMD_START_SLACK_NS ? start_ns : 0;
	(void)json_get_i64(&field, &status);
	return status == TOOL_USAGE || status == TOOL_NOEXEC || status == TOOL_NOCOMMAND ||
	               status >= STATUS_OF_SETUP
	           ? 0
	           : start_ns;
}

static void report_service_call(const struct cron_call *found, void *arg)
{
	struct service_scan *s = arg;
	struct resolved_call *p = &s->resolved;
	struct cron_call call = *found;

	p->started_ns = call.is_conditional || call.is_delayed ? 0 : s->started_ns;
	call.is_delayed |= s->is_delayed;
	call.is_conditional |= p->timer->has_condition;
	p->call = &call;
	cron_store_resolve(p->finder, p);
	p->finder->on_call(p->finder, p);
	p->call = NULL;
}

static void scan_start_line(struct service_scan *s, struct json_value line)
{
	const struct json_value flags = systemd_field(line, EXEC_FLAGS);
	const struct json_value dynamic =
	    systemd_property(&s->resolved.timer->properties, "DynamicUser");
	const bool is_root = !s->resolved.timer->is_of_user &&
	                     (*s->user == '\0' || shell_has_any((struct span){flags.p, flags.len},
	                                                        " privileged no-setuid "));
	struct call_finder *f = s->resolved.finder;
	struct buf command = {0};

	cron_service_put_command(&command, line);
	cron_store_load_user(f, span_str(is_root ? "root" : s->user));
	/* With DynamicUser=, systemd still uses a static user that has the name. */
	s->resolved.has_dynamic_user =
	    dynamic.type == JSON_BOOL && *dynamic.p == 't' &&
	    (!f->user.exists || (f->user.uid >= DYNAMIC_UID_MIN && f->user.uid <= DYNAMIC_UID_MAX));
	s->started_ns = recordable_start_ns(line);
	cron_calls_each(buf_span(&command), &s->env, report_service_call, s);
	s->is_delayed = true;
	buf_done(&command);
}

void cron_service_resolve_calls(struct call_finder *f, const struct cron_timer *timer)
{
	struct service_scan s = {.resolved = {.finder = f, .timer = timer, .user = &f->user}};
	const struct json_value lines = systemd_property(&timer->properties, "ExecStartEx");
	struct json_member m;
	struct json_each it;

	read_service_user(&s);
	read_service_environment(&s);
	for (json_each_begin(&it, &lines); json_each_next(&it, &m);)
		scan_start_line(&s, m.value);
	buf_done(&s.assignments);
	buf_done(&s.env_files);
}
