/* server: the verbs that set up machines: `vigil serve`, `vigil join` and `vigil setup`. */
#ifndef SHOAL_CMD_VIGIL_SERVER_H
#define SHOAL_CMD_VIGIL_SERVER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "tool/opt.h"

/* Returns true if the argument of -s, or else VIGIL_STORE, is the URL of a server. */
bool store_names_server(const char *given);
int list_jobs_of_server(const char *given, bool as_json);
/* Returns how many messages the slowest receiver of a server has yet to accept. */
uint64_t count_pending_messages_of_server(const char *given);

/*
 * Returns a table with only the named job.  Appends the record of its last run to *ret_run, or with
 * is_failure, the record of an earlier run if that was the last to fail.  Exits on failure.
 */
struct jobs *fetch_job_of_server(const char *given, const char *name, bool is_failure,
                                 struct buf *ret_run);
/*
 * Returns the records of the last runs, one per line and newest first.  `name` is NULL for all
 * jobs.  Exits on failure.
 */
struct buf fetch_runs_of_server(const char *given, const char *name, uint64_t count,
                                bool has_output);

/* The target of a mute or a removal.  If both names are NULL, the target is all hosts. */
struct job_target {
	const char *job; /* NAME, USER:NAME or HOST:USER:NAME. */
	const char *host;
};

/* Mutes the target on a server for `duration`, or forgets it if that is NULL.  Exits on failure. */
void change_target_on_server(const char *given, struct job_target target, const char *duration);

int run_verb_join(struct opts *o);
extern const struct opt join_options[];

int run_verb_setup(struct opts *o);
extern const struct opt setup_options[];

#endif
