/* choose: finds the backup that the operand of `shoal restore` refers to. */
#ifndef SHOAL_CMD_SHOAL_BACKUP_CHOOSE_H
#define SHOAL_CMD_SHOAL_BACKUP_CHOOSE_H

#include "backup/generations.h"

struct chosen_backup {
	const char *path;
	struct contents contents;
	/* All backups of the host if the newest was chosen automatically, otherwise empty. */
	struct generations others;
};

/*
 * Finds the backup for an operand, which is a single backup, DIR/HOST or DIR.  Exits if there is no
 * backup.
 */
void choose_backup(struct chosen_backup *ret, const char *operand);
void choose_done(struct chosen_backup *c);

/*
 * Returns the path of the newest complete copy of a shared store in the backups of all hosts under
 * `dir`, or NULL.  Unless is_trusted is set, backups that others could have written are ignored.
 */
const char *choose_newest_shared(const char *dir, enum kind_id kind, bool is_trusted);

#endif
