/* selection: the options and operands with which several verbs choose jobs. */
#ifndef SHOAL_CMD_SAGARUN_SELECTION_H
#define SHOAL_CMD_SAGARUN_SELECTION_H

#include "job/job.h"

#define SELECTION_STATES "queued due running waiting open undoing stuck committed undone failed"

enum { OPT_SELECT_NAME = OPT_STEP_ONCE + 1, OPT_SELECT_STATE, OPT_SELECT_TAG };

#define SELECTION_OPTIONS                                                              \
	{OPT_SELECT_NAME, "name", "NAME", NULL, "only those with this name"},          \
	    {OPT_SELECT_STATE, "state", "STATE", SELECTION_STATES,                     \
	     "only those that are " SELECTION_STATES},                                 \
	{                                                                              \
		OPT_SELECT_TAG, "tag", "TAG", NULL, "only the jobs that have this tag" \
	}

/* A saga is selected if it meets all conditions.  Zero the struct before use. */
struct saga_selection {
	const char *name; /* NULL if any will do. */
	unsigned states;  /* The set of states that --state names, or 0 if any will do. */
	struct buf tags;  /* A JSON array. */
	struct buf ids;   /* The ids in the format of list_saga_ids(), if has_ids is set. */
	bool has_ids;
};

/* Returns false if the option is not one of SELECTION_OPTIONS. */
bool selection_parse_option(struct saga_selection *s, const struct opts *o, int id);

/*
 * Adds the operands as ids, and reads standard input for "-".  Exits with status 4 if that input
 * has not ended at the deadline, which is a time of clock_mono_ns().
 */
void selection_add_operands(struct saga_selection *s, const struct opts *o, int64_t deadline_ns);

/* Expands the operands that are prefixes of generated ids; see expand_saga_id(). */
void selection_expand_operands(struct saga_selection *s, const struct opts *o, struct evlog *log);

bool selection_has_conditions(const struct saga_selection *s);

/* Tests the conditions, but not the ids. */
bool selection_matches(const struct saga_selection *s, const struct saga_journal *j);

/* Returns true if the conditions ask for a state that a summary (catalog.h) only counts. */
bool selection_needs_finished_sagas(const struct saga_selection *s);

/*
 * Calls `visit` once for each selected saga, with a journal as list_read_saga() reads it.  Without
 * ids, only jobs are visited, and committed or cancelled jobs only if the conditions name their
 * state.  Returns the exit status for journals that are missing or damaged, after a warning.
 */
typedef void selection_fn(void *arg, struct saga_journal *j);
int selection_each(const struct saga_selection *s, struct saga_store *store, selection_fn *visit,
                   void *arg);

void selection_done(struct saga_selection *s);

#endif
