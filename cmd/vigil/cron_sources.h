/* cron_sources: the tables and timers of a host, for vigil crontab and vigil check. */
#ifndef SHOAL_VIGIL_CRON_SOURCES_H
#define SHOAL_VIGIL_CRON_SOURCES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "tool/opt.h"
#include "vigil/crontab.h"

#define CRON_TABLES_MAX 5000
#define CRON_SPOOL      "/var/spool/cron/crontabs" /* the tables of users in Debian */

/* The verb. */
int crontab_run(struct opts *o);
extern const struct opt crontab_options[];

struct cron_table {
	char *where; /* "crontab", "/etc/cron.d/shop" */
	char *user;  /* whose table it is; NULL: its lines name the user */
	struct buf text;
	int64_t changed_ns;  /* 0: unknown */
	const char *ignored; /* why cron does not read this file; NULL: it does */
};

void cron_table_done(struct cron_table *t);
/* Returns a reader for its lines. */
struct crontab cron_table_lines(const struct cron_table *t);
/* Returns the user whose job a line of it is. */
struct span cron_table_user(const struct cron_table *t, const struct crontab_line *job);

struct table_reader {
	const char *root;     /* of the system; "" for this one */
	size_t user_size_max; /* bytes of the table of a user other than root */
	/* Takes over the table. */
	void (*take)(struct table_reader *r, struct cron_table *t);
	/* A table exists and cannot be read. */
	void (*fail)(struct table_reader *r, const char *where, const struct err *e);
};

/* Reads /etc/crontab and the files in /etc/cron.d, except for backups. */
void sources_read_system(struct table_reader *r);
/* Reads the tables of users in a directory such as CRON_SPOOL. */
void sources_read_spool(struct table_reader *r, const char *dir);

struct cron_timer {
	char *unit;      /* certbot.timer */
	struct buf when; /* as systemd.timer(5) has it; a C string, as the next one */
	struct buf command;
};

struct cron_sources {
	struct cron_table *tables;
	size_t table_count;
	struct cron_timer *timers;
	size_t timer_count;
};

/*
 * Finds all tables and enabled timers below root, "" for this host, where the user's own table
 * comes from crontab -l.  warns: print a warning for a table that exists and cannot be read.
 */
void sources_find(struct cron_sources *s, const char *root, bool warns);
/* Appends a table, and takes it over. */
void sources_add(struct cron_sources *s, const struct cron_table *t);
void sources_done(struct cron_sources *s);

/* The name of the user who runs this process, or "". */
const char *sources_own_user(void);

/* The user's own table by crontab -l.  ENOENT: there is none, or no cron. */
int sources_read_own(struct buf *text, struct err *e);

/* The names in a directory, sorted; none when it cannot be read.  dir is its descriptor, or -1. */
struct dir_names {
	int dir;
	char **name;
	size_t count;
	struct buf text;
};
void dir_names_read(struct dir_names *n, const char *path);
void dir_names_done(struct dir_names *n);

/* The timers that are enabled below root, of the system and of this user (cron_timers.c). */
void sources_find_timers(struct cron_sources *s, const char *root);

#endif
