/* leftovers: finds the files and directories MODEL.rebuild-PID of interrupted rebuilds. */
#ifndef SHOAL_EVLOG_PROJECTION_LEFTOVERS_H
#define SHOAL_EVLOG_PROJECTION_LEFTOVERS_H

/*
 * Calls `remove_entry` for each leftover of the model at `path`.  The caller must hold the
 * projection's cursor, so that no other rebuild is running.
 */
void leftovers_remove(const char *path, void (*remove_entry)(int dir, const char *name));

#endif
