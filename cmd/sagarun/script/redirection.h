/* redirection: finds a '<', '|' or '>' that was meant for a command that only runs later. */
#ifndef SHOAL_CMD_SAGARUN_REDIRECTION_H
#define SHOAL_CMD_SAGARUN_REDIRECTION_H

/*
 * Returns true if the input is a file, pipe or socket that has not ended.  It may be that of a
 * loop, or be meant for the command.  The command then gets an error if it reads, instead of
 * succeeding with empty input.
 */
bool redirection_may_have_input(void);

/* Returns true if a shell has given input to this call alone.  `command` may be NULL. */
bool redirection_has_input(char *const *command);

/*
 * Like redirection_has_input(NULL), but the file of an enclosing function or block does not count.
 * In dash, the file of a simple command looks the same, so it does not count either.
 */
bool redirection_has_own_input(void);

/* Returns true if the command only prints, and a shell has redirected the output of this call. */
bool redirection_has_output(char *const *command);

#endif
