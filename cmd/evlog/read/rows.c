/* rows: prints tab-separated rows unchanged for programs, or as an aligned table on a terminal. */
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "read.h"
#include "tool/report/table.h"

#define SEQUENCE_DIGITS 20
#define MINUTE_LEN      16 /* The length of "2026-11-23T10:00". */

/*
 * Adds a table cell.  Sequences lose their leading zeros and times are cut to the minute, so that a
 * row fits into 80 columns.
 */
static void add_shortened_cell(struct table *t, const char *p, size_t len)
{
	size_t zeros = 0;

	if (len == SEQUENCE_DIGITS && strspn(p, "0123456789") >= len)
		while (zeros + 1 < len && p[zeros] == '0')
			zeros++;
	else if (len == TEXT_TIME_LEN && p[10] == 'T' && p[len - 1] == 'Z')
		len = MINUTE_LEN;
	table_add(t, p + zeros, len - zeros);
}

/* Adds a tab-separated line as a table row.  Any extra fields become part of the last column. */
static void add_tab_separated_row(struct table *t, struct span line)
{
	for (unsigned i = 1; i <= t->columns; i++) {
		const struct span cell = i < t->columns ? span_cut(&line, '\t') : line;

		add_shortened_cell(t, cell.len > 0 ? cell.p : "", cell.len);
	}
}

void show_rows(const char *headings, const struct buf *rows)
{
	struct table t = {.columns = 1};

	if (rows->len == 0)
		return;
	if (!tool_is_terminal(STDOUT_FILENO)) {
		tool_show(rows->data, rows->len);
		return;
	}
	for (const char *c = headings; *c != '\0'; c++)
		t.columns += *c == '\t';
	add_tab_separated_row(&t, span_str(headings));
	for (struct span rest = buf_span(rows), line; span_next_line(&rest, &line);)
		add_tab_separated_row(&t, line);
	table_print(&t);
}
