/* cron_sources: reads the crontabs of a host. */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/container_of.h"
#include "cron/cron_sources.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/proc.h"
#include "systemd.h"
#include "vigil.h"

#define OWN_TABLE "crontab"

const char *const cron_spools[] = {"/var/spool/cron/crontabs", "/var/spool/cron/tabs",
                                   "/var/spool/cron", NULL};

const char *sources_own_user(void)
{
	const struct passwd *user = getpwuid(geteuid());

	return user != NULL ? user->pw_name : "";
}

/* ---- Crontabs in files */

void cron_table_done(struct cron_table *t)
{
	free(t->where);
	free(t->user);
	buf_done(&t->text);
}

struct crontab cron_table_lines(const struct cron_table *t)
{
	return (struct crontab){.text = {t->text.data, t->text.len}, .has_users = t->user == NULL};
}

struct span cron_table_user(const struct cron_table *t, const struct crontab_line *job)
{
	return t->user != NULL ? span_str(t->user) : job->user;
}

/*
 * Returns true for the name of a backup file.  Editors and dpkg leave such files, and cron is not
 * expected to read them.
 */
static bool is_backup_name(const char *name)
{
	return *name == '.' || *name == '#' ||
	       shell_has_any(span_str(name),
	                     " ~ .dpkg- .ucf- .rpm .bak .orig .old .disabled .off .save ");
}

/* Returns the reason why cron ignores a system crontab, or NULL if cron reads it. */
static const char *why_cron_ignores_file(const struct table_reader *r, const struct stat *st)
{
	/* The files of a system image often get their owner and mode later. */
	if (*r->root != '\0')
		return NULL;
	if (st->st_uid != 0)
		return "root does not own it";
	return (st->st_mode & (S_IWGRP | S_IWOTH)) != 0 ? "its group or others can write to it"
	                                                : NULL;
}

/*
 * Reads one crontab file.  It is opened without blocking, in case it has been replaced by a FIFO.
 * Only system crontabs may be symbolic links.
 */
static void read_crontab_file(struct table_reader *r, int dir, const char *name, const char *where,
                              bool is_of_user)
{
	const size_t size_max =
	    is_of_user && strcmp(name, "root") != 0 ? r->user_size_max : CRONTAB_SIZE_MAX;
	struct cron_table t = {0};
	struct stat st;
	struct err e;
	int fd = is_of_user ? untrusted_open(&io_os, dir, name, O_RDONLY, 0, &e)
	                    : file_open(&io_os, dir, name, O_RDONLY | O_NONBLOCK, 0, &e);

	if (fd >= 0 && (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))) {
		file_close(&io_os, fd);
		return;
	}
	if (fd >= 0 && file_read_fd(fd, name, size_max, &t.text, &e) == 0) {
		t.where = strdup_or_die(where);
		t.user = is_of_user ? strdup_or_die(name) : NULL;
		t.changed_ns = st.st_mtim.tv_sec < INT32_MAX * INT64_C(4) && st.st_mtim.tv_sec > 0
		                   ? st.st_mtim.tv_sec * CLOCK_NS_PER_SEC + st.st_mtim.tv_nsec
		                   : 0;
		t.ignored = is_of_user ? NULL : why_cron_ignores_file(r, &st);
		r->on_table(r, &t);
	} else {
		buf_done(&t.text);
		if (e.code != ENOENT && e.code != EISDIR)
			r->on_error(r, where, &e);
	}
	file_close(&io_os, fd);
}

/* Reads all crontabs in a directory.  If of_users is true, each file is named after its user. */
static void read_crontab_dir(struct table_reader *r, const char *dir, bool of_users)
{
	char path[PATH_MAX];
	char where[PATH_MAX + NAME_MAX + 1];
	struct buf names = {0};
	struct err ignored;
	int fd;

	snprintf(path, sizeof(path), "%s%s", r->root, dir);
	fd = file_open_dir(&io_os, AT_FDCWD, path, &ignored);
	if (fd < 0 || file_list(&io_os, fd, &names, &ignored) < 0)
		buf_clear(&names);
	buf_sort_names(&names);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		snprintf(where, sizeof(where), "%s/%s", path, name);
		if (of_users || !is_backup_name(name))
			read_crontab_file(r, fd, name, where, of_users);
	}
	file_close(&io_os, fd);
	buf_done(&names);
}

void sources_read_spools(struct table_reader *r)
{
	for (const char *const *spool = cron_spools; *spool != NULL; spool++)
		read_crontab_dir(r, *spool, true);
}

void sources_read_system_tables(struct table_reader *r)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/etc/crontab", r->root);
	read_crontab_file(r, AT_FDCWD, path, path, false);
	read_crontab_dir(r, "/etc/cron.d", false);
}

/* ---- All crontabs of a host */

int sources_read_own_crontab(struct buf *text, struct err *e)
{
	const size_t len = text->len;

	if (program_call((const char *[]){"crontab", "-l", NULL}, CRONTAB_SIZE_MAX, text, e) == 0)
		return 0;
	text->len = len;
	if (e->code == PROC_NOT_FOUND || e->code == PROGRAM_FAILED)
		e->code = ENOENT;
	return -1;
}

void sources_add(struct cron_sources *s, const struct cron_table *t)
{
	if (s->table_count == CRON_TABLES_MAX)
		tool_dief(TOOL_DATA, "there are more than %d crontabs", CRON_TABLES_MAX);
	s->tables[s->table_count++] = *t;
}

static void add_table_to_sources(struct table_reader *r, struct cron_table *t)
{
	struct cron_sources *s = container_of(r, struct cron_sources, reader);

	/* Skip the user's own crontab if it has already been read with crontab -l. */
	if (s->table_count > 0 && t->user != NULL && strcmp(s->tables[0].where, OWN_TABLE) == 0 &&
	    strcmp(t->user, s->tables[0].user) == 0)
		cron_table_done(t);
	else
		sources_add(s, t);
}

static void warn_unreadable_table(struct table_reader *r, const char *where, const struct err *e)
{
	if (container_of(r, struct cron_sources, reader)->warns)
		tool_warn("%s: %s", where, e->msg);
}

int sources_find(struct cron_sources *s, const char *root, bool warns, struct err *e)
{
	struct cron_table own = {0};

	*s = (struct cron_sources){.warns = warns};
	s->tables = tool_alloc(CRON_TABLES_MAX, sizeof(*s->tables));
	s->reader = (struct table_reader){root, CRONTAB_SIZE_MAX, add_table_to_sources,
	                                  warn_unreadable_table};
	if (*root == '\0' && sources_read_own_crontab(&own.text, e) == 0) {
		own.where = strdup_or_die(OWN_TABLE);
		own.user = strdup_or_die(sources_own_user());
		add_table_to_sources(&s->reader, &own);
	} else {
		cron_table_done(&own);
	}
	sources_read_system_tables(&s->reader);
	/* Only root can read the crontabs of other users, so do not warn other users about them. */
	s->warns &= geteuid() == 0 || *root != '\0';
	sources_read_spools(&s->reader);
	if (*root == '\0' && sources_ask_for_timers(s, "ExecStart={", e) < 0)
		return -1;
	sources_read_timers(s);
	return 0;
}

void sources_done(struct cron_sources *s)
{
	for (size_t i = 0; i < s->table_count; i++)
		cron_table_done(&s->tables[i]);
	for (size_t i = 0; i < s->timer_count; i++) {
		free(s->timers[i].unit);
		free(s->timers[i].service);
		buf_done(&s->timers[i].calendars);
		buf_done(&s->timers[i].command);
	}
	free(s->tables);
	free(s->timers);
	buf_done(&s->timer_text);
}
