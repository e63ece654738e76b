#include "cron/cron_store.h"

#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>

#include "base/env_file.h"
#include "host_files.h"
#include "os/file.h"

#define VARIABLE     "VIGIL_STORE"
#define SETTINGS_MAX 65536 /* Largest settings file, in bytes. */

enum { FILE_OF_PAM, FILE_OF_USER, FILE_OF_HOST };

/* ---- Paths. */

static bool append_path_components(struct span path, char to[PATH_MAX], size_t *len)
{
	while (path.len > 0) {
		const struct span part = span_cut(&path, '/');

		if (span_is(part, span_str(".."))) {
			while (*len > 0 && to[--*len] != '/')
				;
		} else if (part.len > 0 && !span_is(part, span_str("."))) {
			if (*len + part.len + 2 > PATH_MAX)
				return false;
			to[(*len)++] = '/';
			memcpy(to + *len, part.p, part.len);
			*len += part.len;
		}
	}
	return true;
}

bool cron_store_normalize_path(struct span dir, struct span path, char ret[PATH_MAX])
{
	const bool is_absolute = path.len > 0 && *path.p == '/';
	size_t len = 0;
	bool fits = (is_absolute || append_path_components(dir, ret, &len)) &&
	            append_path_components(path, ret, &len);

	ret[fits ? len : 0] = '\0';
	return fits;
}

void cron_store_host_path(char ret[PATH_MAX])
{
	struct err ignored;

	(void)host_store_path("", ret, &ignored);
}

/* ---- The environment of a line. */

void cron_store_load_user(struct call_finder *f, struct span name)
{
	struct cron_user *u = &f->user;
	const struct passwd *entry = NULL;

	if (*u->name != '\0' && span_is(name, span_str(u->name)))
		return;
	snprintf(u->name, sizeof(u->name), "%.*s", (int)name.len, name.p);
	if (name.len < sizeof(u->name))
		entry = getpwnam(u->name);
	u->exists = entry != NULL;
	u->uid = entry != NULL ? entry->pw_uid : (uid_t)-1;
	snprintf(u->home, sizeof(u->home), "%s", entry != NULL ? entry->pw_dir : "/nonexistent");
	u->checker = store_checker_of_user(f->root, u->uid);
}

/*
 * Returns the value of a variable.  The span is empty if the variable is not set, and its pointer
 * is NULL if the value is unknown.
 */
static struct span call_env_value(const struct cron_call *call, const char *name)
{
	const struct span *value = shell_env_find(call->env, span_str(name));

	return value != NULL ? *value : span_str("");
}

static bool is_absolute_span(struct span path)
{
	return path.len > 0 && *path.p == '/';
}

bool cron_store_read_settings(const char *path, struct buf *text)
{
	struct stat st;
	struct err e;
	bool is_read;
	int fd;

	if (stat(path, &st) < 0 || !S_ISREG(st.st_mode))
		return false;
	if (st.st_size == 0)
		return true;
	fd = file_open(&io_os, AT_FDCWD, path, O_RDONLY | O_NONBLOCK | O_NOCTTY, 0, &e);
	is_read = fd >= 0 && file_read_fd(fd, path, SETTINGS_MAX, text, &e) >= 0;
	file_close(&io_os, fd);
	return is_read;
}

static void read_store_setting(struct cron_settings_file *file)
{
	struct env_file_line line = {0};
	struct buf text = {0};
	struct span rest;
	struct err e;

	file->has_store = false;
	(void)cron_store_read_settings(file->path, &text);
	rest = buf_span(&text);
	for (int got; !file->has_store && (got = env_file_next(&rest, &line, &e)) != 0;)
		if (got > 0 && span_is(line.name, span_str(VARIABLE))) {
			snprintf(file->store, PATH_MAX, "%.*s", (int)line.value.len, line.value.p);
			file->has_store = true;
		}
	buf_done(&text);
}

/* Returns true and sets *ret if the settings file at dir + name sets VIGIL_STORE. */
static bool find_store_setting(struct call_finder *f, int which, struct span dir, const char *name,
                               struct span *ret)
{
	struct cron_settings_file *file = &f->files[which];
	char path[PATH_MAX];

	if (snprintf(path, PATH_MAX, "%s%.*s%s", f->root, (int)dir.len, dir.p, name) >= PATH_MAX)
		return false;
	if (strcmp(path, file->path) != 0) {
		memcpy(file->path, path, strlen(path) + 1);
		read_store_setting(file);
	}
	*ret = span_str(file->has_store ? file->store : "");
	return file->has_store;
}

/*
 * Returns the value that tool_env() would find for VIGIL_STORE when the line runs.  The result is
 * unknown if the line changes the location of the settings files, because root must not open a path
 * that a crontab names.
 */
static struct span find_vigil_store_variable(struct call_finder *f, const struct resolved_call *p)
{
	const struct cron_call *call = p->call;
	const struct span *set = shell_env_find(call->env, span_str(VARIABLE));
	const struct span home = span_str(f->user.home);
	const struct span named = call_env_value(call, "SHOAL_ENV");
	const struct span config = call_env_value(call, "XDG_CONFIG_HOME");
	struct span value = span_str("");

	if (set != NULL)
		return *set;
	if (p->timer == NULL &&
	    find_store_setting(f, FILE_OF_PAM, span_str("/etc"), "/environment", &value))
		return value;
	if (named.p == NULL || named.len > 0 || config.p == NULL || config.len > 0)
		return (struct span){NULL, 0};
	if (!span_is(call_env_value(call, "HOME"), home) ||
	    !find_store_setting(f, FILE_OF_USER, home, "/.config/shoal/env", &value))
		(void)find_store_setting(f, FILE_OF_HOST, span_str("/etc"), "/shoal/env", &value);
	return value;
}

/* ---- The store of a call, chosen as store_open_run_dir() does */

/*
 * Uses `text` as the call's store if its path can be resolved.  Returns false if the text does not
 * name a directory.
 */
static bool use_named_store(struct resolved_call *p, struct span text)
{
	const struct span home = call_env_value(p->call, "HOME");
	char copy[PATH_MAX], dir[PATH_MAX];

	snprintf(copy, sizeof(copy), "%.*s", (int)text.len, text.len > 0 ? text.p : "");
	if (!store_dir_of(copy, dir))
		return false;
	if ((*dir == '/' || (!p->call->has_changed_dir && is_absolute_span(home))) &&
	    cron_store_normalize_path(home, span_str(dir), p->store))
		p->kind = CRON_STORE_NAMED;
	return true;
}

static void use_default_store(struct resolved_call *p)
{
	const struct span state = call_env_value(p->call, "XDG_STATE_HOME");
	const struct span home = call_env_value(p->call, "HOME");

	if (p->user->uid == 0)
		cron_store_host_path(p->store);
	else if (is_absolute_span(state))
		(void)cron_store_normalize_path(state, span_str("shoal/vigil"), p->store);
	else if (is_absolute_span(home))
		(void)cron_store_normalize_path(home, span_str(".local/state/shoal/vigil"),
		                                p->store);
	p->kind = CRON_STORE_DEFAULT;
}

/*
 * Returns true if a user other than root has named root's shared store.  The user's own check may
 * collect the runs from there, just as without VIGIL_STORE.
 */
static bool is_shared_host_store(const struct resolved_call *p)
{
	char host_store[PATH_MAX];

	cron_store_host_path(host_store);
	return p->user->uid != 0 && p->user->checker != CHECKER_NOT_SHARED &&
	       strcmp(p->store, host_store) == 0;
}

void cron_store_resolve(struct call_finder *f, struct resolved_call *p)
{
	struct span state = call_env_value(p->call, "STATE_DIRECTORY");
	struct span variable;

	p->kind = CRON_STORE_UNKNOWN;
	*p->store = '\0';
	if (p->call->is_store_unknown || use_named_store(p, p->call->store))
		return;
	variable = find_vigil_store_variable(f, p);
	if (variable.p != NULL && use_named_store(p, variable)) {
		if (is_shared_host_store(p))
			use_default_store(p);
		return;
	}
	if (variable.p == NULL || state.p == NULL)
		return;
	/* A service with a server's URL reports there if it cannot see a checked store. */
	if (p->timer != NULL && (p->call->store.len > 0 || variable.len > 0))
		return;
	if (is_absolute_span(state) && !host_store_is_shared(AT_FDCWD, HOST_STORE))
		(void)use_named_store(p, span_cut(&state, ':'));
	else
		use_default_store(p);
}

/* ---- Scanning the lines of a crontab */

static void resolve_and_report_call(const struct cron_call *call, void *arg)
{
	struct resolved_call *p = arg;

	p->call = call;
	cron_store_resolve(p->finder, p);
	p->finder->on_call(p->finder, p);
}

void cron_store_resolve_calls(struct call_finder *f, const struct cron_table *t)
{
	struct crontab c = cron_table_lines(t);
	struct crontab_line line;
	struct resolved_call p = {.finder = f, .table = t, .line = &line, .user = &f->user};
	struct shell_env env;
	bool is_in_variable = false;
	size_t bytes = 0;

	if (!span_contains(c.text, "vigil"))
		return;
	while ((f->bytes_max == 0 || bytes < f->bytes_max) && crontab_next(&c, &line)) {
		is_in_variable |= span_contains(line.value, "vigil");
		if (line.kind != CRONTAB_JOB ||
		    (!span_contains(line.command, "vigil") &&
		     (!is_in_variable || memchr(line.command.p, '$', line.command.len) == NULL)))
			continue;
		bytes += line.command.len;
		cron_store_load_user(f, cron_table_user(t, &line));
		env = c.settings;
		if (shell_env_find(&env, span_str("HOME")) == NULL)
			shell_env_add(&env, span_str("HOME"), span_str(f->user.home));
		shell_env_add(&env, span_str("LOGNAME"), span_str(f->user.name));
		cron_calls_each(line.command, &env, resolve_and_report_call, &p);
	}
}
