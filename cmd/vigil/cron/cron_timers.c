/*
 * cron_timers: finds systemd timers by reading their unit files, which also works where systemctl
 * is not available.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "cron/cron_sources.h"
#include "os/file.h"
#include "vigil/cron/unit_file.h"

#define TIMERS_MAX         5000
#define DIRS_MAX           8
#define DEFAULT_ACCURACY_S 60

/* The directories that contain units, with the highest priority first. */
struct unit_dirs {
	char *dir[DIRS_MAX];
	size_t count;
};

static char *concat_or_die(const char *a, const char *b, const char *c)
{
	char *path = NULL;

	if (asprintf(&path, "%s%s%s", a, b, c) < 0)
		tool_dief(TOOL_OSERR, "out of memory");
	return path;
}

static bool has_unit_suffix(const char *name, const char *end)
{
	size_t len = strlen(name);

	return len > strlen(end) && strcmp(name + len - strlen(end), end) == 0;
}

/*
 * Returns the template of a unit, such as backup@.timer for backup@shop.timer.  The caller frees
 * it.
 */
static char *unit_template_name(const char *unit)
{
	const char *at = strchr(unit, '@');
	const char *dot = strrchr(unit, '.');
	char *name = concat_or_die(unit, "", "");

	if (at != NULL && dot != NULL && at < dot)
		memmove(name + (at + 1 - unit), dot, strlen(dot) + 1);
	return name;
}

/* Reads the text of a unit: the unit file with the highest priority, followed by its drop-ins. */
static void read_unit_text(const struct unit_dirs *d, const char *unit, struct buf *text)
{
	char *template = unit_template_name(unit);
	struct err e;

	for (size_t i = 0; i < d->count && text->len == 0; i++) {
		char *path = concat_or_die(d->dir[i], "/", unit);
		char *other = concat_or_die(d->dir[i], "/", template);

		if (file_read(AT_FDCWD, path, UNIT_FILE_SIZE_MAX, text, &e) < 0)
			file_read(AT_FDCWD, other, UNIT_FILE_SIZE_MAX, text, &e);
		free(path);
		free(other);
	}
	free(template);
	for (size_t i = d->count; i-- > 0;) {
		char *path = concat_or_die(d->dir[i], "/", unit);
		char *drop_ins = concat_or_die(path, ".d", "");
		struct dir_names n;

		dir_names_read(&n, drop_ins);
		for (size_t k = 0; k < n.count; k++) {
			buf_add_char(text, '\n');
			if (has_unit_suffix(n.name[k], ".conf"))
				file_read(n.dir, n.name[k], UNIT_FILE_SIZE_MAX, text, &e);
		}
		dir_names_done(&n);
		free(drop_ins);
		free(path);
	}
}

/*
 * Returns true if the unit is masked, which means that its file with the highest priority is empty
 * or a link to /dev/null.
 */
static bool is_unit_masked(const struct unit_dirs *d, const char *unit)
{
	struct stat st;

	for (size_t i = 0; i < d->count; i++) {
		char *path = concat_or_die(d->dir[i], "/", unit);
		const bool exists = stat(path, &st) == 0;

		free(path);
		if (exists)
			return st.st_size == 0;
	}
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
	struct cron_timer t = {.unit = concat_or_die(unit, "", "")};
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
			char *path = concat_or_die(d->dir[i], "/", units.name[k]);
			struct dir_names wants = {.dir = -1};

			if (has_unit_suffix(units.name[k], ".wants"))
				dir_names_read(&wants, path);
			for (size_t w = 0; w < wants.count && s->timer_count < TIMERS_MAX; w++)
				if (has_unit_suffix(wants.name[w], ".timer") &&
				    !has_timer(s, from, wants.name[w]) &&
				    !is_unit_masked(d, wants.name[w]))
					add_systemd_timer(s, d, wants.name[w]);
			dir_names_done(&wants);
			free(path);
		}
		dir_names_done(&units);
	}
}

static void find_timers_in_dirs(struct cron_sources *s, const char *root, const char *const *dirs,
                                size_t count)
{
	struct unit_dirs d = {.count = 0};

	for (; d.count < count; d.count++)
		d.dir[d.count] = concat_or_die(root, dirs[d.count], "");
	add_enabled_timers(s, &d);
	while (d.count > 0)
		free(d.dir[--d.count]);
}

void sources_find_timers(struct cron_sources *s, const char *root)
{
	static const char *const of_system[] = {"/etc/systemd/system", "/run/systemd/system",
	                                        "/usr/local/lib/systemd/system",
	                                        "/usr/lib/systemd/system", "/lib/systemd/system"};
	static const char *const of_users[] = {"/etc/systemd/user", "/usr/lib/systemd/user"};
	const char *home = tool_env("HOME");
	char *own;

	/* If systemd is not running, its timers do not run either. */
	if (*root == '\0' && access("/run/systemd/system", F_OK) < 0)
		return;
	find_timers_in_dirs(s, root, of_system, COUNT(of_system));
	if (*root != '\0' || home == NULL)
		return;
	own = concat_or_die(home, "/.config/systemd/user", "");
	find_timers_in_dirs(s, "", (const char *const[]){own, of_users[0], of_users[1]}, 3);
	free(own);
}
