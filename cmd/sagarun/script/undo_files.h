/*
 * undo_files: the private directories with what the undos of a wrapped script need on this host.
 *
 * ID.undo-files is $SAGA_UNDO_DIR.  A committed saga can still be undone, so its files stay until
 * gc.  In format 1, ID.undo-variables has the variables of registrations until the saga ends.
 * `shoal backup` enters neither directory.
 */
#ifndef SHOAL_CMD_SAGARUN_UNDO_FILES_H
#define SHOAL_CMD_SAGARUN_UNDO_FILES_H

#include "saga/saga.h"

void undo_files_create(struct saga_store *store, const char *id);
/* Sets SAGA_UNDO_DIR in this process. */
void undo_files_export(struct saga_store *store, const char *id);
/* Makes the script's files durable.  Call this before an undo is recorded that may need them. */
void undo_files_sync(struct saga_store *store, const char *id);

/* Gives a registration of format 1 its variables if this host has them. */
void undo_files_load_variables(struct saga_store *store, const struct saga_journal *j, size_t step);

/* If the saga has ended, removes what it no longer needs. */
void undo_files_release(struct saga_store *store, const struct saga_journal *j);
void undo_files_remove(struct saga_store *store, const char *id);

#endif
