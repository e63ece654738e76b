#include "tool/report/table.h"

#include <assert.h>
#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <wchar.h>

#include "base/printable.h"
#include "base/text.h"
#include "tool/out.h"

#define CELL_MIN   8  /* No column is shrunk below this width. */
#define LAST_MIN   24 /* Width reserved for the last column. */
#define COLUMN_GAP 2

/*
 * Returns the number of terminal columns that a UTF-8 character of `len` bytes fills, or 1 if libc
 * does not know.  Cells are UTF-8 whatever the user's locale is, so this function uses C.UTF-8.
 */
static size_t utf8_char_width(const char *p, size_t len)
{
	static locale_t utf8;
	locale_t previous;
	wchar_t c;
	int width;

	if (utf8 == (locale_t)0)
		utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
	previous = uselocale(utf8);
	width = mbtowc(&c, p, len) == (int)len ? wcwidth(c) : -1;
	uselocale(previous);
	return width < 0 ? 1 : (size_t)width;
}

/* The text must be valid UTF-8, which table_add() ensures.  ASCII text loads no locale. */
static size_t utf8_cell_width(const char *p, size_t len)
{
	size_t width = 0;

	for (size_t at = 0, n; at < len; at += n) {
		n = text_utf8_len(p + at, len - at);
		width += n == 1 ? 1 : utf8_char_width(p + at, n);
	}
	return width;
}

void table_add(struct table *t, const char *p, size_t len)
{
	if (len == 0)
		buf_add_char(&t->cells, '-');
	printable_add(&t->cells, p, len);
	buf_add_char(&t->cells, '\0');
}

void table_add_str(struct table *t, const char *s)
{
	table_add(t, s, strlen(s));
}

static void measure_columns(const struct table *t, size_t width[TABLE_COLUMNS_MAX])
{
	unsigned column = 0;

	for (const char *cell = NULL; span_next_name(buf_span(&t->cells), &cell);) {
		size_t n = utf8_cell_width(cell, strlen(cell));

		if (n > width[column])
			width[column] = n;
		column = (column + 1) % t->columns;
	}
}

size_t table_terminal_width(void)
{
	struct winsize size;

	if (!tool_is_terminal(STDOUT_FILENO))
		return 0;
	return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 80;
}

/* Shrinks the widest column, then the next widest, until a line fits into max columns. */
static void fit_columns(const struct table *t, size_t width[TABLE_COLUMNS_MAX], size_t max)
{
	size_t last = width[t->columns - 1];
	size_t all = last < LAST_MIN ? last : LAST_MIN;

	for (unsigned i = 0; i + 1 < t->columns; i++)
		all += width[i] + COLUMN_GAP;
	while (all > max) {
		unsigned widest = 0;
		size_t less;

		for (unsigned i = 1; i + 1 < t->columns; i++)
			if (width[i] > width[widest])
				widest = i;
		if (t->columns == 1 || width[widest] <= CELL_MIN)
			return;
		less = width[widest] - CELL_MIN;
		if (less > all - max)
			less = all - max;
		width[widest] -= less;
		all -= less;
	}
}

/*
 * Pads from screen column `at` to `to`.  Starts a new line first if the previous cell reaches too
 * far.
 */
static void pad_to_column(struct buf *b, size_t at, size_t to)
{
	if (to > 0 && at + COLUMN_GAP > to) {
		buf_add_char(b, '\n');
		at = 0;
	}
	buf_printf(b, "%*s", (int)(to - at), "");
}

/*
 * Appends the last cell of a row, wrapped at spaces.  Continuation lines are indented to column
 * `from`.
 */
static void put_last_cell(struct buf *b, const char *cell, size_t from, size_t max)
{
	size_t at = from;

	for (size_t len; *cell != '\0'; cell += len) {
		size_t blanks = strspn(cell, " ");
		size_t n;

		len = blanks + strcspn(cell + blanks, " ");
		n = utf8_cell_width(cell, len);
		if (max > 0 && at > from && at + n > max) {
			buf_printf(b, "\n%*s", (int)from, "");
			at = from;
			cell += blanks;
			len -= blanks;
			n -= blanks;
		}
		buf_add(b, cell, len);
		at += n;
	}
	buf_add_char(b, '\n');
}

/* Appends the formatted table, and empties it.  max is the line width, or 0 for no limit. */
static void put_table(struct table *t, struct buf *to, size_t max)
{
	size_t width[TABLE_COLUMNS_MAX] = {0};
	unsigned column = 0;
	size_t from = 0, at = 0;

	assert(t->columns > 0 && t->columns <= TABLE_COLUMNS_MAX);
	to->failed |= t->cells.failed;
	if (to->failed)
		return;
	measure_columns(t, width);
	if (max > 0)
		fit_columns(t, width, max);
	for (const char *cell = NULL; span_next_name(buf_span(&t->cells), &cell);) {
		pad_to_column(to, at, from);
		if (column + 1 == t->columns) {
			put_last_cell(to, cell, from, max);
			column = 0;
			at = from = 0;
			continue;
		}
		buf_add_str(to, cell);
		at = from + utf8_cell_width(cell, strlen(cell));
		from += width[column++] + COLUMN_GAP;
	}
	buf_done(&t->cells);
}

void table_put(struct table *t, struct buf *to)
{
	put_table(t, to, 0);
}

void table_print(struct table *t)
{
	struct buf text = {0};

	put_table(t, &text, table_terminal_width());
	out_check_memory(&text);
	tool_write(text.data, text.len);
	buf_done(&text);
}
