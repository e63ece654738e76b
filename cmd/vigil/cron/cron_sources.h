/*
 * cron_sources: finds the crontabs and systemd timers of a host, for vigil crontab and vigil check.
 */
#ifndef SHOAL_VIGIL_CRON_SOURCES_H
#define SHOAL_VIGIL_CRON_SOURCES_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "tool/opt.h"
#include "vigil/cron/crontab.h"

#define CRON_TABLES_MAX 5000
/* The directory of the users' crontabs on Debian. */
#define CRON_SPOOL      "/var/spool/cron/crontabs"

/* Runs the verb vigil crontab. */
int run_verb_crontab(struct opts *o);
extern const struct opt crontab_options[];

struct cron_table {
	char *where; /* The crontab's name in messages, such as "crontab" or "/etc/cron.d/shop". */
	char *user;  /* The user who owns the crontab, or NULL if each line names its user. */
	struct buf text;
	int64_t changed_ns;  /* When the crontab was last changed, or 0 if unknown. */
	const char *ignored; /* Why cron ignores this file, or NULL if cron reads it. */
};

void cron_table_done(struct cron_table *t);
/* Returns an iterator over the lines of a crontab. */
struct crontab cron_table_lines(const struct cron_table *t);
/* Returns the user as whom cron runs a line of the crontab. */
struct span cron_table_user(const struct cron_table *t, const struct crontab_line *job);

struct table_reader {
	const char *root;     /* Root directory of the system, or "" for this system. */
	size_t user_size_max; /* Largest crontab of a user other than root, in bytes. */
	/* Called for each crontab, and takes ownership of it. */
	void (*on_table)(struct table_reader *r, struct cron_table *t);
	/* Called if a crontab exists but cannot be read. */
	void (*on_error)(struct table_reader *r, const char *where, const struct err *e);
};

/* Reads /etc/crontab and the files in /etc/cron.d, except for backups. */
void sources_read_system_tables(struct table_reader *r);
/* Reads all crontabs in a directory.  If of_users is true, each file is named after its user. */
void sources_read_dir(struct table_reader *r, const char *dir, bool of_users);

struct cron_timer {
	char *unit; /* The name of the unit, such as certbot.timer. */
	/*
	 * The schedule in the syntax of systemd.timer(5).  `when` and `command` are NUL-terminated.
	 */
	struct buf when;
	struct buf command;
	bool is_calendar; /* True if `when` comes from OnCalendar=. */
	/* The grace period that covers the timer's delay, or 0 if it starts on time. */
	int64_t grace_minutes;
	/* The time by which systemd may delay the first start after its schedule, in seconds. */
	int64_t first_delay_s;
	int64_t period_s;   /* OnUnitActiveSec= or OnUnitInactiveSec= in seconds, or 0. */
	bool has_condition; /* True if the timer or its service has a condition. */
	int64_t changed_ns; /* When a file of the timer or its service was last changed. */
	char *service;      /* The name of the service, such as certbot.service. */
	/* The service's text with expanded specifiers.  It is empty if the service is masked. */
	struct buf service_text;
};

struct cron_sources {
	struct table_reader reader;
	bool warns; /* True if an unreadable crontab causes a warning. */
	struct cron_table *tables;
	size_t table_count;
	struct cron_timer *timers;
	size_t timer_count;
	size_t system_timer_count; /* The system's timers come before those of the user. */
};

/*
 * Finds all crontabs and enabled timers below the directory `root`.  "" means this host, where the
 * user's own crontab comes from crontab -l.  If `warns` is true, prints a warning for each crontab
 * that exists but cannot be read.
 */
void sources_find(struct cron_sources *s, const char *root, bool warns);
/* Appends a crontab, and takes ownership of it. */
void sources_add(struct cron_sources *s, const struct cron_table *t);
void sources_done(struct cron_sources *s);

/* Returns the name of the user who runs this process, or "". */
const char *sources_own_user(void);

/*
 * Reads the user's own crontab with crontab -l.  Fails with ENOENT if the user has no crontab or
 * cron is not installed.
 */
int sources_read_own_crontab(struct buf *text, struct err *e);

/*
 * The sorted names in a directory.  The list is empty if the directory cannot be read.  `dir` is
 * its descriptor, or -1.
 */
struct dir_names {
	int dir;
	char **name;
	size_t count;
	struct buf text;
};
void dir_names_read(struct dir_names *n, const char *path);
void dir_names_done(struct dir_names *n);

/* ---- cron_timers.c */

/* Finds the enabled timers of the system below `root`. */
void sources_find_system_timers(struct cron_sources *s, const char *root);
/* Finds the enabled timers below `root`, of the system and of this user. */
void sources_find_timers(struct cron_sources *s, const char *root);

#endif
