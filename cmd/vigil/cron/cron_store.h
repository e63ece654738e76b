/* cron_store: finds the calls of vigil in a crontab, and the store that each call would use. */
#ifndef SHOAL_CMD_VIGIL_CRON_STORE_H
#define SHOAL_CMD_VIGIL_CRON_STORE_H

#include <limits.h>
#include <sys/types.h>

#include "cron/cron_sources.h"
#include "vigil.h"
#include "vigil/cron/cron_call.h"
#include "vigil/cron/crontab.h"
#include "vigil/run/run_record.h"

enum cron_store_kind {
	CRON_STORE_UNKNOWN, /* The store cannot be determined without running the line. */
	CRON_STORE_NAMED,   /* The store is named by -s, VIGIL_STORE or STATE_DIRECTORY. */
	CRON_STORE_DEFAULT,
};

struct cron_user {
	char name[RECORD_USER_MAX + 1];
	bool exists;
	uid_t uid; /* Is (uid_t)-1 if the user does not exist. */
	char home[PATH_MAX];
	/* Which check collects the user's runs from the default store. */
	enum run_checker checker;
};

struct resolved_call {
	struct call_finder *finder;
	/* A call has either a table and a line, or a timer. */
	const struct cron_table *table;
	const struct crontab_line *line;
	const struct cron_timer *timer;
	const struct cron_call *call;
	const struct cron_user *user;
	enum cron_store_kind kind;
	/*
	 * Absolute path of the store.  For CRON_STORE_DEFAULT, it is the store of this user's own
	 * check.
	 */
	char store[PATH_MAX];
	bool has_dynamic_user;
	/* When systemd last started this call, if a record of that run must exist by now, or 0. */
	int64_t started_ns;
};

/*
 * The state of a search for calls.  Set `root`, on_call and optionally bytes_max, and zero the
 * other members.
 */
struct call_finder {
	const char *root; /* Root directory of the system, or "" for this system. */
	void (*on_call)(struct call_finder *f, const struct resolved_call *p);
	/* Maximum number of bytes of commands to examine in one crontab, or 0 for no limit. */
	size_t bytes_max;
	/* The remaining members are private. */
	struct cron_user user;
	struct cron_settings_file {
		char path[PATH_MAX];
		bool has_store;
		char store[PATH_MAX];
		/*
		 * Cached results for /etc/environment, the user's settings file and the host's
		 * settings file.
		 */
	} files[3];
};

/*
 * Calls f->on_call for each call of vigil in a crontab.  It does not access the stores, because
 * their paths are chosen by users.
 */
void cron_store_resolve_calls(struct call_finder *f, const struct cron_table *t);

/* Sets f->user. */
void cron_store_load_user(struct call_finder *f, struct span name);

/* Sets the kind and the path of the store that p->call would use. */
void cron_store_resolve(struct call_finder *f, struct resolved_call *p);

/*
 * Appends a settings file.  A user may have put anything at the path, so only a regular file is
 * opened.  Returns false if the file cannot be read.
 */
bool cron_store_read_settings(const char *path, struct buf *text);

/*
 * Writes the path of the default store of root's check, in the same form as struct resolved_call
 * uses.
 */
void cron_store_host_path(char ret[PATH_MAX]);

/*
 * Makes a path absolute, relative to `dir`, and removes ".", ".."  and repeated slashes.  Returns
 * false if the result is too long.
 */
bool cron_store_normalize_path(struct span dir, struct span path, char ret[PATH_MAX]);

#endif
