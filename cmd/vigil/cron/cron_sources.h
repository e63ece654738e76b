/*
 * cron_sources: finds the crontabs and systemd timers of a host, for vigil crontab and vigil check.
 */
#ifndef SHOAL_VIGIL_CRON_SOURCES_H
#define SHOAL_VIGIL_CRON_SOURCES_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/json/json.h"
#include "tool/opt.h"
#include "vigil/cron/crontab.h"

#define CRON_TABLES_MAX 5000

/* The directories of the users' crontabs on Debian, on SUSE and with cronie.  Ends with NULL. */
extern const char *const cron_spools[];

/* Runs the verb vigil crontab. */
int run_verb_crontab(struct opts *o);
extern const struct opt crontab_options[];

struct cron_table {
	char *where; /* The crontab's name in messages, such as "crontab" or "/etc/cron.d/shop". */
	char *user;  /* The user who owns the crontab, or NULL if each line names its user. */
	struct buf text;
	int64_t changed_ns;  /* When the crontab was last changed, or 0 if unknown. */
	const char *ignored; /* Why cron ignores this file, or NULL if cron reads it. */
	bool is_own;         /* The table comes from crontab -l, and not from a file. */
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
/* Reads the crontabs of all users. */
void sources_read_spools(struct table_reader *r);

/* A timer and its service, as systemd has reported them.  A time or duration of 0 is not set. */
struct cron_timer {
	char *unit;    /* The name of the timer, such as certbot.timer. */
	char *service; /* The name of the service, such as certbot.service. */
	/* The OnCalendar= values and the service's commands, as C strings with "; " in between. */
	struct buf calendars, command;
	int64_t after_start_ns; /* OnUnitActiveSec= */
	int64_t after_end_ns;   /* OnUnitInactiveSec= */
	int64_t first_ns;       /* The shortest of OnActiveSec=, OnBootSec= and OnStartupSec=. */
	int64_t delay_ns;       /* How long systemd may delay each start. */
	int64_t activated_ns;   /* When the timer was last started, normally at the boot. */
	/* The last invocation of the service.  It has no end while it lasts. */
	int64_t service_start_ns, service_end_ns;
	bool is_of_user; /* True if the timer belongs to this user's own manager. */
	bool is_active;
	bool has_condition;           /* True if the timer or its service has a condition. */
	bool hides_dirs;              /* True if the service has TemporaryFileSystem=. */
	struct json_value properties; /* The service's properties; see systemd_property(). */
};

struct cron_sources {
	struct table_reader reader;
	bool warns; /* True if an unreadable crontab causes a warning. */
	struct cron_table *tables;
	size_t table_count;
	struct cron_timer *timers;
	size_t timer_count;
	struct buf timer_text; /* The replies of systemd, to which the timers point. */
};

/*
 * Finds all crontabs below the directory `root`.  "" means this host, where the user's own crontab
 * comes from crontab -l, and the timers are found too.  If `warns` is true, prints a warning for
 * each crontab that exists but cannot be read.  Fails if systemd does not list its timers, in which
 * case `s` still has the crontabs.
 */
int sources_find(struct cron_sources *s, const char *root, bool warns, struct err *e);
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

/* ---- cron_timers.c */

/*
 * Sets s->timer_text to the timers of the system and of this user whose commands contain the word.
 * A host without systemd has no timers.
 */
int sources_ask_for_timers(struct cron_sources *s, const char *word, struct err *e);
/* Sets s->timers from s->timer_text. */
void sources_read_timers(struct cron_sources *s);

#endif
