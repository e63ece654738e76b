/*
 * terminal: saves the terminal's modes and restores them after a command was killed.
 *
 * A full-screen program turns off echo and line editing.  If it is killed, the shell that started
 * it restores them.  But a shell that started a wrapper sees a normal exit, and keeps the modes as
 * they are.
 */
#ifndef SHOAL_OS_PROC_TERMINAL_H
#define SHOAL_OS_PROC_TERMINAL_H

#include <termios.h>

/* Saved terminal modes.  A zeroed struct means that nothing was saved. */
struct terminal_modes {
	bool known;
	/* We may restore the modes, because no other program is using the terminal. */
	bool are_ours;
	struct termios modes;
};

/* Saves the current modes, if there is a terminal. */
void terminal_save_modes(struct terminal_modes *m);

/*
 * Restores the saved modes, unless the terminal belongs to another job or to a pager that reads our
 * output.
 */
void terminal_restore_modes(const struct terminal_modes *m);

#endif
