/* candidate: examines a location that may hold a store, and adds the store to a list if it does. */
#ifndef SHOAL_CMD_SHOAL_HOST_CANDIDATE_H
#define SHOAL_CMD_SHOAL_HOST_CANDIDATE_H

#include "host/store.h"

struct store_search {
	struct store_list *list;
	bool with_keys;
	/* Set while root searches the stores of another user, whose files cannot be trusted. */
	const struct account *user;
	size_t first_of_user; /* Index in the list of that user's first store. */
};

struct candidate {
	enum kind_id kind;
	enum store_place place;
	const char *label; /* Suffix that follows the kind in the store's name. */
	const char *path, *file, *tail;
	/* The caller named this location, so it is an error if it cannot be examined. */
	bool is_named;
};

/*
 * Adds the store at the candidate's location to the list.  Returns true if there is a store, even
 * if it was already listed.
 */
bool candidate_add(struct store_search *s, const struct candidate *c);

/*
 * Adds a store to the list without examining it, usually as STORE_LEFT_OUT or STORE_FAILED with the
 * reason `why`.
 */
void candidate_reject(struct store_search *s, const struct candidate *c, enum store_state state,
                      const char *why);

/* Returns a name suffix that is derived from a path, and so is the same in every backup. */
const char *candidate_label(const char *path);

/*
 * Returns an identifier of the directory, which changes if a new directory replaces it, or NULL on
 * error.
 */
const char *candidate_dir_id(int dir, enum kind_id kind);

/*
 * Writes the saved id into a restored directory of counters or of a key, so that later backups
 * treat it as the same store as the lost directory.
 */
int candidate_keep_dir_id(int dir, const struct host_store *s, struct err *e);

#endif
