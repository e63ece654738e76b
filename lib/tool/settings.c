#include "tool/settings.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/count.h"
#include "base/env_file.h"
#include "base/text_file.h"
#include "os/access/writers.h"
#include "os/file.h"
#include "tool/store_variable.h"
#include "tool/tool.h"

#define FILE_MAX  65536
#define HOST_DIR  "/etc/shoal"
#define HOST_FILE HOST_DIR "/env"

/* Variables that a file may set; others describe the process, such as HOME or TRACEPARENT. */
static struct setting {
	const char *name;
	char *value;
} settings[] = {
    {"BACKOFF_STORE", NULL},         {"BREAKER_STORE", NULL},  {"CHORDD_STORE", NULL},
    {"DCACHE_DISABLE", NULL},        {"DCACHE_PREFIX", NULL},  {"DCACHE_SIGN", NULL},
    {"DCACHE_STORE", NULL},          {"DCACHE_TRUST", NULL},   {"DLOCK_STORE", NULL},
    {"EVLOG_STORE", NULL},           {"FLEET", NULL},          {"RAFTD_STORE", NULL},
    {"RATELIMIT_STORE", NULL},       {"SAGARUN_KEYS", NULL},   {"SAGARUN_STORE", NULL},
    {"SHOAL_ALLOW_PLAINTEXT", NULL}, {"SHOAL_BACKUP", NULL},   {"SHOAL_CA_FILE", NULL},
    {"SHOAL_COMPLETE_WAIT", NULL},   {"SHOAL_KEY_FILE", NULL}, {"SHOAL_LOG", NULL},
    {"SHOAL_LOG_FORMAT", NULL},      {"SHOAL_STORE", NULL},    {"SHOAL_TOKEN_FILE", NULL},
    {"SHOAL_TRACE", NULL},           {"SPAN_STORE", NULL},     {"TALLY_STORE", NULL},
    {"TALLY_TEXTFILE", NULL},        {"VIGIL_HOST", NULL},     {"VIGIL_REMIND", NULL},
    {"VIGIL_STORE", NULL},
};

#define SETTING_COUNT COUNT(settings)

static bool only_warn;

/* For each setting, the error of a line that makes its value uncertain, or NULL. */
static char *value_errors[SETTING_COUNT];

void settings_warn_only(void)
{
	only_warn = true;
}

static struct setting *find_setting(struct span name)
{
	for (size_t i = 0; i < SETTING_COUNT; i++)
		if (span_is(span_str(settings[i].name), name))
			return &settings[i];
	return NULL;
}

static void refuse_file(const char *path, const char *why)
{
	if (!only_warn)
		tool_dief(TOOL_CONFIG, "%s: %s", path, why);
	tool_warn("%s: %s", path, why);
}

static bool is_fleet_value(struct span value)
{
	static const char *const values[] = {"", "0", "1", "no", "false", "off"};

	for (size_t i = 0; i < COUNT(values); i++)
		if (span_is_nocase(value, span_str(values[i])))
			return true;
	return false;
}

static bool is_relative_store(const struct env_file_line *line)
{
	const struct span scheme = span_str("file:");
	struct span path = line->value;

	if (!span_has_suffix(line->name, span_str("_STORE")) ||
	    span_is(line->name, span_str("RAFTD_STORE")) ||
	    span_is(line->name, span_str("CHORDD_STORE")))
		return false;
	if (span_has_prefix(path, scheme))
		path = (struct span){path.p + scheme.len, path.len - scheme.len};
	else if (memchr(path.p, ':', path.len) != NULL)
		return false;
	return path.len > 0 && path.p[0] != '/';
}

/* Returns the file that replaces the user's and the host's settings, or NULL. */
static const char *explicit_settings_file(void)
{
	const char *path = getenv("SHOAL_ENV");

	return path != NULL && *path != '\0' ? path : NULL;
}

/*
 * Two lines with different values are refused, because either choice could select a store that the
 * user did not mean.  *first is the earlier line of this file; its number is 0 for a new name.
 */
static int check_value(const struct env_file_line *line, const struct env_file_line *first,
                       struct err *e)
{
	if (first->number != 0 && !span_is(first->value, line->value))
		return err_set(e, EBADMSG,
		               "line %zu: %.*s already has another value in line %zu: remove one "
		               "of the lines",
		               line->number, (int)line->name.len, line->name.p, first->number);
	if (span_is(line->name, span_str("FLEET")) && !is_fleet_value(line->value))
		return err_set(e, EBADMSG, "line %zu: FLEET must be 0 or 1", line->number);
	/* A project that names its own file also chooses the directory in which it runs. */
	if (is_relative_store(line) && explicit_settings_file() == NULL)
		return err_set(e, EBADMSG,
		               "line %zu: %.*s is a relative path, so each working directory would "
		               "have a separate store: use an absolute path",
		               line->number, (int)line->name.len, line->name.p);
	return 0;
}

/*
 * Applies one line of a settings file.  The first file that sets a variable wins.  `seen` holds
 * this file's first line for each setting.
 */
static void apply_setting_line(const char *path, const struct env_file_line *line,
                               struct env_file_line seen[SETTING_COUNT])
{
	struct setting *s = find_setting(line->name);
	char why[160];
	struct err e;

	if (s == NULL) {
		snprintf(why, sizeof(why), "line %zu: '%.*s' is not a known setting: see shoal(7)",
		         line->number, (int)(line->name.len < 64 ? line->name.len : 64),
		         line->name.p);
		refuse_file(path, why);
		return;
	}
	if (check_value(line, &seen[s - settings], &e) < 0) {
		tool_warn("%s: %s", path, e.msg);
		if (value_errors[s - settings] == NULL &&
		    asprintf(&value_errors[s - settings], "%s: %s", path, e.msg) < 0)
			tool_dief(TOOL_OSERR, "out of memory");
		return;
	}
	if (seen[s - settings].number == 0)
		seen[s - settings] = *line;
	if (s->value != NULL)
		return;
	s->value = tool_alloc(line->value.len + 1, 1);
	memcpy(s->value, line->value.p, line->value.len);
}

/*
 * Returns the reason why a settings file cannot be trusted, or NULL if it can.  The check matters
 * because the file decides which programs share a lock, and which server receives their access
 * token.
 */
static const char *check_settings_file_trust(const struct stat *st)
{
	if (!S_ISREG(st->st_mode))
		return "not a regular file";
	if ((st->st_uid != 0 && st->st_uid != geteuid()) || (st->st_mode & S_IWOTH) != 0)
		return "another user can change it: use chown root and chmod 644";
	return NULL;
}

/*
 * Adds to *w the other users who can write a file or directory.  Root's group and the user's
 * private group are trusted, and are recognized without the slow user database.
 */
static void add_writers(struct writers *w, struct stat st)
{
	if (st.st_gid == 0 || (st.st_gid == getegid() && st.st_gid == geteuid()))
		st.st_mode &= ~(mode_t)S_IWGRP;
	if (S_ISDIR(st.st_mode) && (st.st_mode & S_ISVTX) != 0)
		st.st_mode &= ~(mode_t)(S_IWGRP | S_IWOTH);
	writers_add(w, &st);
}

static void warn_of_writers(const char *path, const char *action, const struct stat *st)
{
	struct writers w = {0};
	struct buf who = {0};

	add_writers(&w, *st);
	if (w.scope == WRITERS_US)
		return;
	writers_put(&who, &w);
	tool_warn("%s: %.*s can %s, and so choose the stores and servers that are used: %s", path,
	          (int)who.len, who.data, action,
	          w.scope == WRITERS_USER ? "change the owner with chown" : "use chmod go-w");
	buf_done(&who);
}

/*
 * Warns if other users can write the settings file or its directory.  This is not an error, because
 * a team may share the file on purpose.
 */
static void check_writers(const char *path, const struct stat *file)
{
	const char *slash = strrchr(path, '/');
	char dir[PATH_MAX];
	struct stat st;

	warn_of_writers(path, "change this file", file);
	snprintf(dir, sizeof(dir), "%.*s.", slash != NULL ? (int)(slash + 1 - path) : 0, path);
	if (stat(dir, &st) == 0)
		warn_of_writers(path, "write the directory of this file", &st);
}

static void read_settings(const char *path, int fd, const struct stat *st)
{
	struct env_file_line seen[SETTING_COUNT] = {0};
	struct env_file_line line = {0};
	struct buf text = {0};
	struct span rest;
	struct err e;
	int got;

	check_writers(path, st);
	if (file_read_fd(fd, path, FILE_MAX, &text, &e) < 0)
		refuse_file(path, e.msg);
	rest = buf_span(&text);
	while ((got = env_file_next(&rest, &line, &e)) != 0)
		if (got < 0) {
			text_file_explain(&e, buf_span(&text));
			refuse_file(path, e.msg);
		} else {
			apply_setting_line(path, &line, seen);
		}
	buf_done(&text);
}

enum settings_source {
	/* The user's file.  It is ignored if HOME belongs to another user, as under sudo. */
	SETTINGS_USER,
	SETTINGS_HOST,
	SETTINGS_EXPLICIT, /* The file that SHOAL_ENV names, which must exist. */
};

static void refuse_if_dangling(const char *path)
{
	char target[1];

	if (readlink(path, target, sizeof(target)) >= 0)
		refuse_file(path, "it is a link to a missing file: restore that file or remove "
		                  "the link");
}

/* Returns false if there is no file to read. */
static bool can_reach(const char *path, enum settings_source source)
{
	if (source == SETTINGS_EXPLICIT || access(path, F_OK) == 0)
		return true;
	if (errno == ENOENT || errno == ENOTDIR) {
		refuse_if_dangling(path);
		return false;
	}
	if (errno != EACCES || source != SETTINGS_HOST)
		return true;
	/* Ignoring the settings in that directory could turn a fleet's locks into local locks. */
	refuse_file(path, "this user cannot access its directory: run chmod 755 " HOST_DIR);
	return false;
}

static void read_file(const char *path, enum settings_source source)
{
	const char *fault;
	struct stat st;
	struct err e;
	int fd;

	/*
	 * Most machines have no settings file.  Check that first, to avoid building an error
	 * message at every start.
	 */
	if (!can_reach(path, source))
		return;
	fd = file_open(&io_os, AT_FDCWD, path, O_RDONLY | O_NONBLOCK, 0, &e);
	if (fd < 0) {
		if (source != SETTINGS_USER || (e.code != EACCES && e.code != EPERM))
			refuse_file(path, e.msg);
		return;
	}
	if (fstat(fd, &st) < 0)
		refuse_file(path, strerror(errno));
	else if (S_ISCHR(st.st_mode) ||
	         (source == SETTINGS_USER && st.st_uid != 0 && st.st_uid != geteuid()))
		; /* Ignore /dev/null, and a file in another user's HOME. */
	else if ((fault = check_settings_file_trust(&st)) != NULL)
		refuse_file(path, fault);
	else
		read_settings(path, fd, &st);
	file_close(&io_os, fd);
}

static void read_user_settings(void)
{
	const char *dir = getenv("XDG_CONFIG_HOME");
	const char *below = "/shoal/env";
	struct passwd entry, *user = NULL;
	char strings[4096];
	char path[PATH_MAX];

	if (dir == NULL || *dir != '/') {
		dir = getenv("HOME");
		below = "/.config/shoal/env";
	}
	/* A service often runs without HOME, and must use the same locks as the user's shell. */
	if (dir == NULL || *dir != '/') {
		if (getpwuid_r(geteuid(), &entry, strings, sizeof(strings), &user) != 0 ||
		    user == NULL)
			return;
		dir = user->pw_dir;
	}
	if ((size_t)snprintf(path, sizeof(path), "%s%s", dir, below) < sizeof(path))
		read_file(path, SETTINGS_USER);
}

static void read_settings_files(void)
{
	const char *named = explicit_settings_file();

	if (named != NULL) {
		read_file(named, SETTINGS_EXPLICIT);
		return;
	}
	read_user_settings();
	read_file(HOST_FILE, SETTINGS_HOST);
}

/* Metrics, traces and logs never stop a tool, which may read their settings after its work. */
static bool is_telemetry_setting(const char *name)
{
	static const char *const prefixes[] = {"TALLY_", "SPAN_", "SHOAL_LOG", "SHOAL_TRACE"};

	for (size_t i = 0; i < COUNT(prefixes); i++)
		if (span_has_prefix(span_str(name), span_str(prefixes[i])))
			return true;
	return false;
}

/*
 * Returns the value of a setting, "" if a line sets it to the empty string, or NULL if no line sets
 * it.  Exits if the value is uncertain.
 */
static const char *setting_value(const char *name)
{
	const struct setting *s = find_setting(span_str(name));

	if (s != NULL && value_errors[s - settings] != NULL && !only_warn &&
	    !is_telemetry_setting(name))
		tool_dief(TOOL_CONFIG, "cannot use %s: %s", name, value_errors[s - settings]);
	return s != NULL ? s->value : NULL;
}

/*
 * Returns the default for DLOCK_STORE.  With FLEET=1 this is RAFTD_STORE, so that locks cover the
 * whole fleet; otherwise it is NULL.
 */
static const char *default_lock_store(void)
{
	const char *fleet = setting_value("FLEET");
	const char *store = getenv("RAFTD_STORE");

	if (fleet == NULL || strcmp(fleet, "1") != 0)
		return NULL;
	if (store == NULL || *store == '\0')
		store = setting_value("RAFTD_STORE");
	return store;
}

const char *settings_get(const char *name)
{
	static bool is_read;
	const char *value;

	if (find_setting(span_str(name)) == NULL)
		return NULL;
	if (!is_read) {
		/* Set this first, because printing a warning also reads variables. */
		is_read = true;
		read_settings_files();
	}
	value = setting_value(name);
	if (value == NULL && variable_follows_shoal_store(name))
		value = read_shoal_store();
	if (value == NULL && strcmp(name, "DLOCK_STORE") == 0)
		value = default_lock_store();
	return value == NULL || *value == '\0' ? NULL : value;
}

static bool expects_fleet_locks(void)
{
	const char *fleet = settings_get("FLEET");

	return fleet != NULL && strcmp(fleet, "1") == 0 && getenv("DLOCK_STORE") == NULL &&
	       setting_value("DLOCK_STORE") == NULL;
}

bool settings_hide_fleet_locks(void)
{
	return expects_fleet_locks() && read_shoal_store() != NULL;
}

void settings_require_fleet_locks(void)
{
	if (settings_hide_fleet_locks())
		tool_dief(TOOL_CONFIG,
		          "SHOAL_STORE and FLEET=1 select different stores for locks: set "
		          "DLOCK_STORE to the store that the other hosts use");
	if (expects_fleet_locks() && settings_get("DLOCK_STORE") == NULL)
		tool_dief(TOOL_CONFIG, "the settings have FLEET=1, but no store for the fleet's "
		                       "locks: set RAFTD_STORE or DLOCK_STORE there");
}

int settings_of_system(const char *root, const char *name, struct buf *ret, struct err *e)
{
	struct env_file_line line = {0};
	struct buf text = {0};
	struct span rest;
	struct err ignored;
	int got;

	buf_clear(ret);
	buf_printf(ret, "%s" HOST_FILE "%c", root, '\0');
	if (buf_ok(ret, e) < 0)
		return -1;
	if (file_read(AT_FDCWD, ret->data, FILE_MAX, &text, e) < 0 && e->code != ENOENT &&
	    e->code != ENOTDIR) {
		buf_done(&text);
		return -1;
	}
	buf_clear(ret);
	rest = buf_span(&text);
	while ((got = env_file_next(&rest, &line, &ignored)) != 0)
		if (got > 0 && span_is(line.name, span_str(name))) {
			buf_add(ret, line.value.p, line.value.len);
			break;
		}
	buf_add_char(ret, '\0');
	buf_done(&text);
	return buf_ok(ret, e);
}
