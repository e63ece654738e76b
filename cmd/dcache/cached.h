/* cached: the store operations of `dcache run`, each of which yields an event for dcache/run.h. */
#ifndef SHOAL_CMD_DCACHE_CACHED_H
#define SHOAL_CMD_DCACHE_CACHED_H

#include "cache_key.h"
#include "command.h"
#include "dcache/run.h"
#include "inputs.h"
#include "stdin_state.h"

struct loaded_result { /* A result that was read from the store, together with its blob. */
	struct buf blob;
	struct cached_result a;
	int64_t age_ns;
	struct cache_archive archive;
};

/* How a run has changed the files of its key that it may write; see watched.c. */
enum source_writes {
	WRITES_NONE,
	WRITES_OPTIONAL, /* The result is valid for the files as the run found and left them. */
	WRITES_NEEDED    /* The result is valid only for the files as the run left them. */
};

struct cache_run {
	struct run_state state;
	struct cache_key cache_key;
	struct signing signing;
	struct status status;
	char **command;
	bool is_ok[256];
	bool is_final[256]; /* Exit statuses of failures that no stale result may replace. */
	bool has_ok_list, has_stale_list; /* --ok or --stale-on has been given. */
	bool finishes;                    /* --finish was given. */
	bool is_disabled;                 /* --no-cache or DCACHE_DISABLE was given. */
	struct command_inputs inputs;
	/*
	 * The command used input outside the cache key, so no stale result may replace its failure.
	 */
	bool used_other_input;
	struct stdin_state stdin_state; /* The kind of standard input that the command had. */
	bool has_waited_for_stdin;
	const char *tags[CACHE_TAGS_MAX];
	uint64_t tag_numbers[CACHE_TAGS_MAX];
	size_t tag_count;

	struct cache *cache; /* The open store, or NULL if it could not be opened. */
	/* Time that the store may still use before the command runs without it. */
	int64_t budget_ns;
	struct err store_error; /* The reason why the command runs without the store. */
	struct loaded_result cached, note;
	/* The time of a result that could not be restored.  No result up to this time is used. */
	int64_t rejected_made_ns;
	/* The time of the result that was last compared with the outputs, and any difference. */
	int64_t compared_made_ns;
	struct err output_mismatch;
	bool has_foreign_result; /* The key's shared result does not apply to our outputs. */
	bool has_reported_damage;
	struct file_table sources_after; /* The files of the key after our run. */
	enum source_writes source_writes;
	/* The first ignored file that our run has changed, if that keeps it from being stored. */
	const char *unstable_source;
	struct err output_error;      /* Set if the outputs could not be read before the run. */
	char stored_id[CACHE_ID_LEN]; /* The id under which our result is stored, or zeros. */
	struct err not_cached;
	struct command_end end;
	int64_t began_ns; /* Start of this call, by clock_boot_ns(). */
	int64_t due_ns;   /* The time in $DEADLINE, minus reserve_ns. */
	/*
	 * Time reserved before the deadline for printing a stale result, or 0 if there is no such
	 * result.
	 */
	int64_t reserve_ns;
	/* Time of clock_boot_ns() when a local lock replaced the unavailable servers, or 0. */
	int64_t local_ns;
	struct err outage; /* The error that caused the switch to the local lock. */
};

/* ---- cached.c */

/* Parses the argument of --tag. */
void cached_parse_tag_option(struct cache_run *r, const struct opts *o);

/* These functions perform the actions RUN_READ, RUN_ACQUIRE, RUN_WAIT and RUN_READ_NOTE. */
enum run_event_kind cached_read_result(struct cache_run *r, struct run_event *ev);
enum run_event_kind cached_acquire_lease(struct cache_run *r);
enum run_event_kind cached_wait_for_holder(struct cache_run *r);
enum run_event_kind cached_read_note(struct cache_run *r, struct run_event *ev);

/*
 * After RUN_STORE_ERROR, tries to replace servers that are down with a lock on this host.  Returns
 * true on success.
 */
bool cached_use_local_lock(struct cache_run *r);

/* Makes the store give up at the deadline, or shortly after now if the deadline has passed. */
void cached_set_store_deadline(struct cache_run *r);

/* Returns true if the deadline has passed, and then records that as the failure of the command. */
bool cached_fail_if_late(struct cache_run *r);

/*
 * These functions keep data about a result or a command in the store, under a kind and an id.  Both
 * ignore errors.  The caller frees the loaded buffer, which is empty if nothing was found.
 */
struct buf cached_load_note(const struct cache_run *r, const char *kind, const char *id,
                            int64_t timeout_ns);
void cached_save_note(const struct cache_run *r, const char *kind, const char *id, struct span note,
                      int64_t ttl_ns);

/* Builds the id inside a note for waiting processes. */
void cached_make_note_id(const struct cache_run *r, char ret[CACHE_ID_LEN]);

/* Removes the results that the key leads to.  Returns 1 if any existed, 0 if not, or -1. */
int cached_remove_results(struct cache_run *r, struct err *e);

/* ---- stale.c */

/* Reports that a stale result has replaced the failure of our command or of the lease holder's. */
void stale_report_fallback(const struct cache_run *r);
/* Records why the background refresh has not replaced the result. */
void stale_record_failed_refresh(const struct cache_run *r);
/* Reports that the result is stale if a background refresh has failed to replace it. */
void stale_report_failed_refresh(const struct cache_run *r);

/* ---- watched.c */

/*
 * Runs the command, and sets end.uncacheable if its result may depend on input outside the cache
 * key.
 */
void run_with_input_watch(struct cache_run *r, const struct command_spec *spec);

/* ---- writeback.c */

/*
 * Stores the result of the finished command, or a note about its failure, and releases the lease.
 */
void writeback_result(struct cache_run *r, bool succeeded);

#define AGE_TEXT_SIZE 32

/* Formats a duration for display, such as "3 min". */
void format_cache_age(char text[AGE_TEXT_SIZE], int64_t age_ns);

#endif
