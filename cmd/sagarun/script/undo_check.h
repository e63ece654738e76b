/* undo_check: finds mistakes in a registration, which would otherwise show only in a rollback. */
#ifndef SHOAL_CMD_SAGARUN_UNDO_CHECK_H
#define SHOAL_CMD_SAGARUN_UNDO_CHECK_H

/* Exits if the command could not run later as it is written. */
void undo_check_command(char *const *command);

#endif
