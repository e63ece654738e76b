/*
 * table: prints human-readable tables, with each column as wide as its longest cell.
 *
 *	struct table t = {.columns = 2};
 *	table_add_str(&t, "NAME");
 *	table_add_str(&t, "HOST");
 *	... two cells for each row ...
 *	table_print(&t);
 *
 * On a terminal, the table is fitted to the window.  A cell that is too long for its column takes
 * the rest of the line, and the next cell continues in its own column on the line below.  The last
 * cell is wrapped at spaces.
 *
 * Columns are separated by two spaces, and lines have no trailing spaces.  Unprintable characters
 * become '?' (base/printable.h), so that untrusted text cannot control a terminal.
 */
#ifndef SHOAL_TOOL_REPORT_TABLE_H
#define SHOAL_TOOL_REPORT_TABLE_H

#include "tool/tool.h"

#define TABLE_COLUMNS_MAX 16

struct table {
	unsigned columns; /* at most TABLE_COLUMNS_MAX */
	struct buf cells; /* The text of all cells, each followed by a NUL. */
};

/* Adds the next cell, from left to right and row by row.  An empty cell is shown as '-'. */
void table_add(struct table *t, const char *p, size_t len);
void table_add_str(struct table *t, const char *s);

/*
 * table_print() writes the table to stdout, and table_put() appends it to a buffer.  Both leave the
 * table empty.
 */
void table_print(struct table *t);
void table_put(struct table *t, struct buf *to);

/* Returns the width of the terminal, or 0 (no limit) if stdout is not a terminal. */
size_t table_terminal_width(void);

#endif
