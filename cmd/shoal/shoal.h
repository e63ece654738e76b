/* shoal: declarations shared by the verbs of shoal(1). */
#ifndef SHOAL_CMD_SHOAL_H
#define SHOAL_CMD_SHOAL_H

#include <stddef.h>

#include "base/buf.h"
#include "base/json/json.h"
#include "host/account.h"
#include "host/tool_call.h"
#include "host/tool_output.h"
#include "problems.h"
#include "tool/opt.h"

/* ---- assess.c: derives the state and the problems of a part from the output of its tools. */

struct part_report {
	struct buf state; /* A short summary for the table of `shoal status`. */
	struct problems problems;
};

/* A consumer that lags by more than this many events is reported as a problem. */
extern uint64_t max_lag;
/* True after --max-lag, which also applies to a consumer that selects none of these events. */
extern bool has_max_lag;
/* A consumer whose next event has waited this long is reported too. */
extern int64_t max_age_ns;

/* Returns false for the lock of dlock doctor, and for a new holder that has no name yet. */
bool is_users_lock(const struct json_doc *d);

void assess_raftd(struct part_report *r, const struct tool_call q[2]);
void assess_chordd(struct part_report *r, const struct tool_call q[2]);
void assess_dlock(struct part_report *r, const struct tool_call q[2]);
void assess_evlog(struct part_report *r, const struct tool_call q[2]);
void assess_sagarun(struct part_report *r, const struct tool_call q[2]);
void assess_vigil(struct part_report *r, const struct tool_call q[2]);
void assess_vigil_server(struct part_report *r, const struct tool_call q[2]);
void assess_dcache(struct part_report *r, const struct tool_call q[2]);
void assess_ratelimit(struct part_report *r, const struct tool_call q[2]);
void assess_breaker(struct part_report *r, const struct tool_call q[2]);

/* ---- postgresql.c */

/*
 * Examines the servers of all stores in PostgreSQL.  Returns their URLs, separated by spaces, or
 * NULL if no store is in PostgreSQL.
 */
const char *assess_postgresql(struct part_report *r);

/*
 * Writes the distinct URLs of this host's stores in PostgreSQL to ret_urls, which has room for
 * KIND_COUNT of them, and returns their number.
 */
size_t list_postgresql_stores(const char **ret_urls);

/* ---- upgrade.c */

/* Returns true if `shoal upgrade URL` would change a schema, or false if not or on error. */
bool is_upgrade_due(const char *url);

struct pg;
/* Returns true if the schema's log refuses new sagas until it is upgraded, or false on error. */
bool has_old_log_format(struct pg *pg, const char *schema);

/* Returns true if the URL selects a schema with ?store=. */
bool has_schema_parameter(const char *text);

/* ---- parts.c: the parts (tools and their stores) that can be in use on this host. */

struct host_part {
	const char *name;
	const char *variable; /* The environment variable that names the part's store. */
	const char *place;    /* The tool whose default directory is the default store, or NULL. */
	/* Up to two commands whose output describes the part's state. */
	const char *commands[2][CALL_ARGS_MAX];
	void (*assess)(struct part_report *r, const struct tool_call q[2]);
	/* The second command only describes the state, and scans Redis or a bucket. */
	bool state_scans_keys;
	bool lists_for_overview; /* Only the overview needs the second command. */
	const char *const *env;  /* Changes to the environment of the commands, or NULL. */
	bool needs_redis; /* Examine the part only on Redis; other servers are parts themselves. */
	bool needs_servers; /* Examine the part only if its store consists of servers. */
	bool is_events;     /* The part's store is an event store. */
	bool is_server;     /* The part is `vigil serve`, whose directory is passed with -s. */
	/* If set, a directory counts as a store only if it has a file that matches this pattern. */
	const char *pattern;
	/*
	 * Option added to the first command under vigil, so that a transient state causes no alert.
	 */
	const char *settle_option;
};

extern const struct host_part parts[]; /* Terminated by an entry whose name is NULL. */

/*
 * Returns the URL of the part's store or the path of its existing directory, or NULL if the part is
 * not in use on this host.  Sets *ret_dir if the store is a directory.
 */
const char *part_find_store(const struct host_part *p, bool *ret_dir);

/* Returns the path of the part's store, which need not exist, or NULL if it is not a directory. */
const char *part_store_dir(const struct host_part *p);

/* Returns the part's default directory if it has events that no part uses, or else NULL. */
const char *part_find_unused_store(const struct host_part *p);

/* ---- doctor.c */

#define PARTS_MAX 11 /* The entries of parts[], and then PostgreSQL. */

struct part_view {
	const struct host_part *part; /* NULL if the part is not in use on this host. */
	const char *store;
	bool is_dir;        /* The store is a directory. */
	const char *owner;  /* The name of the store's user, or NULL for the caller's stores. */
	bool is_additional; /* The owner's settings do not select this store for the part. */
	/* If the settings name an event store that is missing, this is set instead of `part`. */
	const struct host_part *missing;
	struct tool_call q[2];
	struct part_report report;
};

/* The first PARTS_MAX views are the caller's, and the stores of other users follow. */
struct part_views {
	struct part_view *at;
	size_t count;
};

/* Appends the stores of other users, and the further stores that a backup saves; see parts.c. */
void part_views_add_others(struct part_views *all);

/* Examines all parts in parallel.  Without needs_state, report.state may stay empty. */
struct part_views examine_all_parts(bool needs_state, bool all_users);
void free_part_views(struct part_views views);

/* Returns the full id of a problem, which begins with "PART/" or "PART@OWNER". */
const char *part_problem_id(const struct part_view *l, const struct problem *p);

/* ---- The verbs. */

int shoal_doctor(struct opts *o);
int shoal_status(struct opts *o);
int shoal_metrics(struct opts *o);
int shoal_backup(struct opts *o);
int shoal_restore(struct opts *o);
int shoal_fleet(struct opts *o);
int shoal_init(struct opts *o);
int shoal_upgrade(struct opts *o);
int shoal_grants(struct opts *o);

extern const struct opt doctor_options[];
extern const struct opt status_options[];
extern const struct opt metrics_options[];
extern const struct opt backup_options[];
extern const struct opt restore_options[];
extern const struct opt fleet_options[];
extern const struct opt upgrade_options[];

enum {
	OPT_JSON = OPT_LONG + 1,
	OPT_ALL_USERS,
	OPT_CLIENT,
	OPT_DRY_RUN,
	OPT_KEEP,
	OPT_KEYS,
	OPT_LIST,
	OPT_MAX_AGE,
	OPT_MAX_LAG,
	OPT_ONLY,
	OPT_RECEIVERS,
	OPT_SHARED,
	OPT_SQL,
	OPT_TEXTFILE,
	OPT_TRUST_BACKUP,
};

#endif
