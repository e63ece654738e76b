/*
 * undo_files: the private directories with what the undos of a wrapped script need on this host.
 *
 * ID.undo-files is $SAGA_UNDO_DIR.  A committed saga can still be undone, so its files stay until
 * gc.  ID.undo-variables has the variables of registrations.  They may be secrets, so they stay
 * only until the saga ends.  `shoal backup` enters neither directory.
 *
 * The journal itself gets no values, except those of --env:
 *
 * - For --stdin, it has only a 16-bit checksum, to warn of changed input.  A full digest would let
 *   a reader confirm a guessed password.
 * - Under `sagarun run`, a step records 16-bit checksums of the variables that the script has
 *   changed or that its undo names.  A later rollback is refused while a value differs, unless this
 *   host has a registration's saved values.  Another host cannot tell a time stamp from a variable
 *   that selects a database.
 * - A step records the names of the variables that its undo uses.  If a variable is later unset,
 *   the undo runs with `sh -u` instead of being refused, because only the shell knows whether the
 *   command really expands it.
 */
#ifndef SHOAL_CMD_SAGARUN_UNDO_FILES_H
#define SHOAL_CMD_SAGARUN_UNDO_FILES_H

#include "saga/saga.h"

void undo_files_create(struct saga_store *store, const char *id);
/* Sets SAGA_UNDO_DIR in this process. */
void undo_files_export(struct saga_store *store, const char *id);
bool undo_files_exist(struct saga_store *store, const char *id);
/* Makes the script's files durable.  Call this before an undo is recorded that may need them. */
void undo_files_sync(struct saga_store *store, const char *id);

/* Saves entries for saga_env_add() durably, for steps that have this name in saved_variables. */
void undo_files_save_variables(struct saga_store *store, const char *id, const char *name,
                               struct span entries);
/* Gives a registration its variables if this host has them, except those in the list " A B ". */
void undo_files_load_variables(struct saga_store *store, const struct saga_journal *j, size_t step,
                               struct span accepted);

/* If the saga has ended, removes what it no longer needs. */
void undo_files_release(struct saga_store *store, const struct saga_journal *j);
void undo_files_remove(struct saga_store *store, const char *id);

#endif
