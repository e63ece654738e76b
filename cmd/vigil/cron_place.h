/* cron_place: the calls of vigil in a crontab, each with the store that it would use. */
#ifndef SHOAL_CMD_VIGIL_CRON_PLACE_H
#define SHOAL_CMD_VIGIL_CRON_PLACE_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "cron_sources.h"
#include "place.h"
#include "vigil/cron_call.h"
#include "vigil/crontab.h"
#include "vigil/run_record.h"

enum cron_store_kind {
	CRON_STORE_UNKNOWN, /* only running the line would show it */
	CRON_STORE_NAMED,   /* by -s, VIGIL_STORE or STATE_DIRECTORY */
	CRON_STORE_DEFAULT,
};

struct cron_user {
	char name[RECORD_USER_MAX + 1];
	bool exists;
	uid_t uid; /* (uid_t)-1 if the user does not exist */
	char home[PATH_MAX];
	enum place_checker checker; /* of the runs that go to the default store */
};

struct placed_call {
	const struct cron_table *table;
	const struct crontab_line *line;
	const struct cron_call *call;
	const struct cron_user *user;
	enum cron_store_kind kind;
	/* An absolute path.  CRON_STORE_DEFAULT: the store of this user's own check. */
	char store[PATH_MAX];
};

/* Set root, take and perhaps bytes_max, and zero the rest. */
struct call_finder {
	const char *root; /* of the system; "" for this one */
	void (*take)(struct call_finder *f, const struct placed_call *p);
	size_t bytes_max; /* of the commands of a table that are examined; 0: all */
	/* Private: */
	struct cron_user user;
	struct cron_settings_file {
		char path[PATH_MAX];
		bool has_store;
		char store[PATH_MAX];
	} files[3]; /* the last results for /etc/environment, the user's and the host's settings */
};

/* Calls f->take for each call in a table.  It touches no store, because a user chooses the path. */
void cron_place_calls(struct call_finder *f, const struct cron_table *t);

/* Writes the store that root's check uses by default, as struct placed_call would have it. */
void cron_place_host_store(char ret[PATH_MAX]);

/* Makes a path absolute, and removes ".", ".." and repeated slashes.  False: it is too long. */
bool cron_place_tidy(struct span dir, struct span path, char ret[PATH_MAX]);

#endif
