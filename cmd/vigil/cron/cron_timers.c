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
#include "os/file.h"
#include "vigil.h"
#include "vigil/cron/unit_file.h"

#define TIMERS_MAX         5000
#define DIRS_MAX           8
#define DEFAULT_ACCURACY_S 60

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

/* Reads the text of a unit: the unit file with the highest priority, followed by its drop-ins. */
static void read_unit_text(const struct unit_dirs *d, const char *unit, struct buf *text)
{
	const char *type = strrchr(unit, '.');
	char template[NAME_MAX + 1], path[PATH_MAX];
	struct err e;

	/* The template of backup@shop.timer is backup@.timer. */
	snprintf(template, sizeof(template), "%.*s@", (int)strcspn(unit, "@"), unit);
	for (size_t i = 0; i < d->count && text->len == 0; i++)
		if (file_read(AT_FDCWD, unit_path(path, d->dir[i], unit, ""), UNIT_FILE_SIZE_MAX,
		              text, &e) < 0 &&
		    type != NULL)
			file_read(AT_FDCWD, unit_path(path, d->dir[i], template, type),
			          UNIT_FILE_SIZE_MAX, text, &e);
	for (size_t i = d->count; i-- > 0;) {
		struct dir_names n;

		dir_names_read(&n, unit_path(path, d->dir[i], unit, ".d"));
		for (size_t k = 0; k < n.count; k++) {
			buf_add_char(text, '\n');
			if (has_unit_suffix(n.name[k], ".conf"))
				file_read(n.dir, n.name[k], UNIT_FILE_SIZE_MAX, text, &e);
		}
		dir_names_done(&n);
	}
}

/*
 * Returns true if the unit is masked, which means that its file with the highest priority is empty
 * or a link to /dev/null.
 */
static bool is_unit_masked(const struct unit_dirs *d, const char *unit)
{
	char path[PATH_MAX];
	struct stat st;

	for (size_t i = 0; i < d->count; i++)
		if (stat(unit_path(path, d->dir[i], unit, ""), &st) == 0)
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
 * systemd may start a timer later than its schedule by the sum of two settings.  Returns that sum
 * plus a minute for the start itself, or 0 if the sum is no more than systemd's default.
 */
static int64_t timer_grace_minutes(struct span text)
{
	int64_t random_s = 0, accuracy_s = DEFAULT_ACCURACY_S;

	(void)unit_file_get_seconds(text, "Timer", "RandomizedDelaySec", &random_s);
	(void)unit_file_get_seconds(text, "Timer", "AccuracySec", &accuracy_s);
	return random_s + accuracy_s > DEFAULT_ACCURACY_S ? (random_s + accuracy_s + 59) / 60 + 1
	                                                  : 0;
}

static void add_systemd_timer(struct cron_sources *s, const struct unit_dirs *d, const char *unit)
{
	struct cron_timer t = {.unit = strdup_or_die(unit)};
	struct buf text = {0};
	struct buf service = {0};

	read_unit_text(d, unit, &text);
	set_timer_schedule(&t, buf_span(&text));
	t.grace_minutes = t.is_calendar ? timer_grace_minutes(buf_span(&text)) : 0;
	unit_file_get(&service, buf_span(&text), "Timer", "Unit");
	if (service.len == 0)
		buf_printf(&service, "%.*s.service", (int)(strlen(unit) - strlen(".timer")), unit);
	buf_add_char(&service, '\0');
	buf_clear(&text);
	if (strchr(service.data, '/') == NULL)
		read_unit_text(d, service.data, &text);
	unit_file_get(&t.command, buf_span(&text), "Service", "ExecStart");
	buf_add_char(&t.command, '\0');
	buf_done(&text);
	buf_done(&service);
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

void sources_find_timers(struct cron_sources *s, const char *root)
{
	static const char *const prefixes[] = {"etc", "run", "usr/local/lib", "usr/lib", "lib"};
	const char *home = tool_env("HOME");
	struct unit_dirs d = {.count = 0};

	/* If systemd is not running, its timers do not run either. */
	if (*root == '\0' && access("/run/systemd/system", F_OK) < 0)
		return;
	for (size_t i = 0; i < COUNT(prefixes); i++)
		unit_path(d.dir[d.count++], root, prefixes[i], "/systemd/system");
	add_enabled_timers(s, &d);
	if (*root != '\0' || home == NULL)
		return;
	d.count = 0;
	unit_path(d.dir[d.count++], home, ".config", "/systemd/user");
	unit_path(d.dir[d.count++], "", "etc", "/systemd/user");
	unit_path(d.dir[d.count++], "", "usr/lib", "/systemd/user");
	add_enabled_timers(s, &d);
}
