/*
 * cron_timers: finds systemd timers by reading their unit files, which also works where systemctl
 * is not available.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "cron/cron_sources.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigil.h"
#include "vigil/cron/unit_file.h"

#define TIMERS_MAX         5000
#define DIRS_MAX           8
#define DEFAULT_ACCURACY_S 60
#define SYSTEMD_MARK       "/run/systemd/system"

/* The directories that contain units, with the highest priority first. */
struct unit_dirs {
	char dir[DIRS_MAX][PATH_MAX];
	size_t count;
};

/* Writes "DIR/NAME" and a suffix.  A path that is too long becomes "", which names no file. */
static const char *unit_path(char to[PATH_MAX], const char *dir, const char *name,
                             const char *suffix)
{
	if (snprintf(to, PATH_MAX, "%s/%s%s", dir, name, suffix) >= PATH_MAX)
		*to = '\0';
	return to;
}

static bool has_unit_suffix(const char *name, const char *end)
{
	size_t len = strlen(name);

	return len > strlen(end) && strcmp(name + len - strlen(end), end) == 0;
}

/* The template of backup@shop.timer is backup@.timer. */
static const char *template_name(char to[NAME_MAX + 1], const char *unit)
{
	const char *instance = strchr(unit, '@'), *type = strrchr(unit, '.');

	*to = '\0';
	if (instance != NULL && type != NULL)
		snprintf(to, NAME_MAX + 1, "%.*s@%s", (int)(instance - unit), unit, type);
	return to;
}

static void note_unit_change(struct cron_timer *t, int dir, const char *name)
{
	struct stat st;

	if (fstatat(dir, name, &st, 0) == 0 && st.st_size > 0) {
		const int64_t changed_ns =
		    st.st_mtim.tv_sec * CLOCK_NS_PER_SEC + st.st_mtim.tv_nsec;

		if (changed_ns > t->changed_ns)
			t->changed_ns = changed_ns;
	}
}

static bool append_unit_file(struct cron_timer *t, int dir, const char *name, struct buf *text)
{
	struct err ignored;

	note_unit_change(t, dir, name);
	return file_read(dir, name, UNIT_FILE_SIZE_MAX, text, &ignored) >= 0;
}

/* A drop-in replaces those with the same name in the directories of lower priority. */
static bool is_drop_in_replaced(const struct unit_dirs *d, size_t dir, const char *unit,
                                const char *name)
{
	char suffix[NAME_MAX + sizeof(".d/")], path[PATH_MAX];

	snprintf(suffix, sizeof(suffix), ".d/%s", name);
	while (dir-- > 0)
		if (access(unit_path(path, d->dir[dir], unit, suffix), F_OK) == 0)
			return true;
	return false;
}

static void append_drop_ins(struct cron_timer *t, const struct unit_dirs *d, const char *unit,
                            struct buf *text)
{
	for (size_t i = d->count; *unit != '\0' && i-- > 0;) {
		char path[PATH_MAX];
		struct dir_names n;

		dir_names_read(&n, unit_path(path, d->dir[i], unit, ".d"));
		for (size_t k = 0; k < n.count; k++) {
			buf_add_char(text, '\n');
			if (has_unit_suffix(n.name[k], ".conf") &&
			    !is_drop_in_replaced(d, i, unit, n.name[k]))
				(void)append_unit_file(t, n.dir, n.name[k], text);
		}
		dir_names_done(&n);
	}
}

/* Reads the text of a unit: the unit file with the highest priority, followed by its drop-ins. */
static void read_unit_text(struct cron_timer *t, const struct unit_dirs *d, const char *unit,
                           struct buf *text)
{
	char template[NAME_MAX + 1], path[PATH_MAX];
	struct buf conditions = {0};

	template_name(template, unit);
	for (size_t i = 0; i < d->count && text->len == 0; i++)
		if (!append_unit_file(t, AT_FDCWD, unit_path(path, d->dir[i], unit, ""), text) &&
		    *template != '\0')
			(void)append_unit_file(t, AT_FDCWD,
			                       unit_path(path, d->dir[i], template, ""), text);
	append_drop_ins(t, d, has_unit_suffix(unit, ".timer") ? "timer" : "service", text);
	append_drop_ins(t, d, template, text);
	append_drop_ins(t, d, unit, text);
	unit_file_get(&conditions, buf_span(text), "Unit", "Condition*");
	unit_file_get(&conditions, buf_span(text), "Service", "ExecCondition");
	t->has_condition |= conditions.len > 0;
	buf_done(&conditions);
}

/*
 * Returns true if the unit is masked, which means that its file with the highest priority is empty
 * or a link to /dev/null.
 */
static bool is_unit_masked(const struct unit_dirs *d, const char *unit)
{
	char template[NAME_MAX + 1], path[PATH_MAX];
	struct stat st;

	template_name(template, unit);
	for (size_t i = 0; i < d->count; i++)
		if (stat(unit_path(path, d->dir[i], unit, ""), &st) == 0 ||
		    (*template != '\0' && stat(unit_path(path, d->dir[i], template, ""), &st) == 0))
			return st.st_size == 0;
	return false;
}

static void set_timer_schedule(struct cron_timer *t, struct span text)
{
	static const char *const keys[] = {"OnCalendar", "OnUnitActiveSec", "OnUnitInactiveSec",
	                                   "OnBootSec",  "OnStartupSec",    "OnActiveSec"};
	struct buf *ret = &t->when;

	for (size_t i = 0; i < COUNT(keys) && ret->len == 0; i++) {
		struct buf value = {0};

		unit_file_get(&value, text, "Timer", keys[i]);
		if (value.len > 0 && i > 0)
			buf_printf(ret, "%s=", keys[i]);
		t->is_calendar = i == 0;
		buf_add(ret, value.data, value.len);
		buf_done(&value);
	}
	buf_add_char(ret, '\0');
}

/*
 * systemd may start a timer later than its schedule by the sum of two settings.  The grace period
 * is that sum plus a minute for the start itself, or 0 if the sum is at most systemd's default.
 */
static void set_timer_delays(struct cron_timer *t, struct span text)
{
	int64_t random_s = 0, accuracy_s = DEFAULT_ACCURACY_S, start_s = 0;

	(void)unit_file_get_seconds(text, "Timer", "RandomizedDelaySec", &random_s);
	(void)unit_file_get_seconds(text, "Timer", "AccuracySec", &accuracy_s);
	if (t->is_calendar && random_s + accuracy_s > DEFAULT_ACCURACY_S)
		t->grace_minutes = (random_s + accuracy_s + 59) / 60 + 1;
	if (!t->is_calendar && !unit_file_get_seconds(text, "Timer", "OnActiveSec", &start_s) &&
	    !unit_file_get_seconds(text, "Timer", "OnBootSec", &start_s))
		(void)unit_file_get_seconds(text, "Timer", "OnStartupSec", &start_s);
	t->first_delay_s = random_s + accuracy_s + start_s;
	if (!unit_file_get_seconds(text, "Timer", "OnUnitActiveSec", &t->period_s))
		(void)unit_file_get_seconds(text, "Timer", "OnUnitInactiveSec", &t->period_s);
}

static void add_systemd_timer(struct cron_sources *s, const struct unit_dirs *d, const char *unit)
{
	struct cron_timer t = {.unit = strdup_or_die(unit)};
	struct buf text = {0}, expanded = {0};
	char service[NAME_MAX + 1];

	read_unit_text(&t, d, unit, &text);
	unit_file_put_expanded(&expanded, buf_span(&text), unit);
	set_timer_schedule(&t, buf_span(&expanded));
	set_timer_delays(&t, buf_span(&expanded));
	unit_file_get_last(service, sizeof(service), buf_span(&expanded), "Timer", "Unit");
	if (*service == '\0')
		snprintf(service, sizeof(service), "%.*s.service",
		         (int)(strlen(unit) - strlen(".timer")), unit);
	t.service = strdup_or_die(service);
	buf_clear(&text);
	if (strchr(service, '/') == NULL)
		read_unit_text(&t, d, service, &text);
	if (!is_unit_masked(d, service))
		unit_file_put_expanded(&t.service_text, buf_span(&text), service);
	unit_file_get(&t.command, buf_span(&text), "Service", "ExecStart");
	buf_add_char(&t.command, '\0');
	buf_done(&text);
	buf_done(&expanded);
	if (s->timers == NULL)
		s->timers = tool_alloc(TIMERS_MAX, sizeof(*s->timers));
	s->timers[s->timer_count++] = t;
}

static bool has_timer(const struct cron_sources *s, size_t from, const char *unit)
{
	for (; from < s->timer_count; from++)
		if (strcmp(s->timers[from].unit, unit) == 0)
			return true;
	return false;
}

/* Adds the timers that are enabled by a link in any NAME.wants directory. */
static void add_enabled_timers(struct cron_sources *s, const struct unit_dirs *d)
{
	const size_t from = s->timer_count;

	for (size_t i = 0; i < d->count; i++) {
		struct dir_names units;

		dir_names_read(&units, d->dir[i]);
		for (size_t k = 0; k < units.count; k++) {
			char path[PATH_MAX];
			struct dir_names wants = {.dir = -1};

			if (has_unit_suffix(units.name[k], ".wants"))
				dir_names_read(&wants,
				               unit_path(path, d->dir[i], units.name[k], ""));
			for (size_t w = 0; w < wants.count && s->timer_count < TIMERS_MAX; w++)
				if (has_unit_suffix(wants.name[w], ".timer") &&
				    !has_timer(s, from, wants.name[w]) &&
				    !is_unit_masked(d, wants.name[w]))
					add_systemd_timer(s, d, wants.name[w]);
			dir_names_done(&wants);
		}
		dir_names_done(&units);
	}
}

void sources_find_system_timers(struct cron_sources *s, const char *root)
{
	static const char *const prefixes[] = {"etc", "run", "usr/local/lib", "usr/lib", "lib"};
	struct unit_dirs d = {.count = 0};

	/* If systemd is not running, its timers do not run either. */
	if (*root == '\0' && access(SYSTEMD_MARK, F_OK) < 0)
		return;
	for (size_t i = 0; i < COUNT(prefixes); i++)
		unit_path(d.dir[d.count++], root, prefixes[i], "/systemd/system");
	add_enabled_timers(s, &d);
	s->system_timer_count = s->timer_count;
}

void sources_find_timers(struct cron_sources *s, const char *root)
{
	const char *home = tool_env("HOME");
	struct unit_dirs d = {.count = 0};

	sources_find_system_timers(s, root);
	if (*root != '\0' || home == NULL || access(SYSTEMD_MARK, F_OK) < 0)
		return;
	unit_path(d.dir[d.count++], home, ".config", "/systemd/user");
	unit_path(d.dir[d.count++], "", "etc", "/systemd/user");
	unit_path(d.dir[d.count++], "", "usr/lib", "/systemd/user");
	add_enabled_timers(s, &d);
}
