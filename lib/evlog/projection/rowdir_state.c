#include "evlog/projection/rowdir_state.h"

#include <errno.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "evlog/event/model.h"

#define MAGIC     "evlog-rows 1 "
/* Length of the first line, which ends in " crc=", 8 hex digits and an LF. */
#define FIRST_LEN (STATE_WORD_AT + STATE_WORD_LEN + 5 + 8 + 1)

void rowdir_state_begin(struct buf *out, const struct rowdir_state *s)
{
	buf_clear(out);
	buf_printf(out, MAGIC "%s crc=00000000\n", s->applied ? STATE_APPLIED : STATE_PENDING);
	buf_printf(out, "name %.*s\nstore %.*s\nprogram %s\nselector %s\n", (int)s->name.len,
	           s->name.p, (int)s->store.len, s->store.p, s->checkpoint.program,
	           s->checkpoint.selector);
	buf_printf(out, "before %020ju\nsequence %020ju\nrecorded %ju\nrows %zu\n",
	           (uintmax_t)s->before, (uintmax_t)s->checkpoint.sequence,
	           (uintmax_t)s->checkpoint.event_ns, s->row_count);
}

void rowdir_state_put_row(struct buf *out, struct span path, struct span row)
{
	buf_add(out, path.p, path.len);
	buf_add_char(out, ' ');
	if (row.len > 0)
		buf_add(out, row.p, row.len);
	else
		buf_add_char(out, '-');
	buf_add_char(out, '\n');
}

void rowdir_state_finish(struct buf *out)
{
	if (out->failed)
		return;
	text_put_hex(out->data + FIRST_LEN - 9,
	             crc32c(0, out->data + FIRST_LEN, out->len - FIRST_LEN), 8);
}

/*
 * Parses the line "KEY VALUE" at the start of *rest into *ret, and advances *rest.  Returns false
 * if the line has another key or is malformed.
 */
static bool parse_state_line(struct span *rest, const char *key, struct span *ret)
{
	return span_next_line(rest, ret) && span_take_prefix(ret, key) &&
	       span_take_prefix(ret, " ");
}

static bool parse_state_text(struct span *rest, const char *key, char *to, size_t max)
{
	struct span s;

	if (!parse_state_line(rest, key, &s) || s.len > max || memchr(s.p, '\0', s.len) != NULL)
		return false;
	memcpy(to, s.p, s.len);
	to[s.len] = '\0';
	return true;
}

static bool parse_state_number(struct span *rest, const char *key, uint64_t *ret)
{
	struct span s;
	struct err e;

	return parse_state_line(rest, key, &s) &&
	       text_get_u64(s.p, s.len, 0, UINT64_MAX, ret, &e) == 0;
}

/*
 * Parses the first line, checks the CRC of the remaining text, and advances *rest past that line.
 */
static bool parse_state_header(struct span *rest, bool *ret_applied)
{
	const char *p = rest->p;
	uint64_t crc;

	if (rest->len < FIRST_LEN || p[FIRST_LEN - 1] != '\n' || p[rest->len - 1] != '\n')
		return false;
	*ret_applied = memcmp(p + STATE_WORD_AT, STATE_APPLIED, STATE_WORD_LEN) == 0;
	if (!*ret_applied && memcmp(p + STATE_WORD_AT, STATE_PENDING, STATE_WORD_LEN) != 0)
		return false;
	if (memcmp(p + STATE_WORD_AT + STATE_WORD_LEN, " crc=", 5) != 0 ||
	    text_get_hex(p + FIRST_LEN - 9, 8, &crc) < 0)
		return false;
	*rest = (struct span){p + FIRST_LEN, rest->len - FIRST_LEN};
	return crc == crc32c(0, rest->p, rest->len);
}

/*
 * Returns true if the path has the form TABLE/FILE and neither part begins with a dot, as
 * row_put_path() guarantees.
 */
static bool is_valid_row_path(struct span path)
{
	const char *slash = memchr(path.p, '/', path.len);

	return slash != NULL && slash > path.p && slash + 1 < path.p + path.len &&
	       path.p[0] != '.' && slash[1] != '.' &&
	       memchr(slash + 1, '/', path.len - (size_t)(slash + 1 - path.p)) == NULL &&
	       memchr(path.p, '\0', path.len) == NULL;
}

bool rowdir_state_next_row(struct span *rows, struct span *ret_path, struct span *ret_row)
{
	if (!span_next_line(rows, ret_row))
		return false;
	*ret_path = span_cut(ret_row, ' ');
	if (ret_row->len == 0)
		return false;
	if (span_is(*ret_row, span_str("-")))
		ret_row->len = 0;
	return is_valid_row_path(*ret_path);
}

static bool check_rows(const struct rowdir_state *s)
{
	struct span rest = s->rows;
	struct span path;
	struct span row;
	size_t n = 0;

	while (rest.len > 0) {
		if (!rowdir_state_next_row(&rest, &path, &row))
			return false;
		n++;
	}
	return n == s->row_count;
}

int rowdir_state_parse(struct rowdir_state *s, struct span text, struct err *e)
{
	struct span rest = text;
	uint64_t rows;

	*s = (struct rowdir_state){.applied = false};
	if (text.len < strlen(MAGIC) || memcmp(text.p, "evlog-rows ", 11) != 0)
		return err_set(e, EBADMSG, "not a valid state file of a model");
	if (memcmp(text.p, MAGIC, strlen(MAGIC)) != 0)
		return err_set(e, EVLOG_FOREIGN,
		               "the model was written by another version of evlog");
	if (!parse_state_header(&rest, &s->applied) || !parse_state_line(&rest, "name", &s->name) ||
	    !parse_state_line(&rest, "store", &s->store) ||
	    !parse_state_text(&rest, "program", s->checkpoint.program, CURSOR_PROGRAM_LEN) ||
	    !parse_state_text(&rest, "selector", s->checkpoint.selector, CURSOR_SELECTOR_MAX) ||
	    !parse_state_number(&rest, "before", &s->before) ||
	    !parse_state_number(&rest, "sequence", &s->checkpoint.sequence) ||
	    !parse_state_number(&rest, "recorded", &s->checkpoint.event_ns) ||
	    !parse_state_number(&rest, "rows", &rows))
		return err_set(e, EBADMSG, "damaged");
	s->row_count = (size_t)rows;
	s->rows = rest;
	return check_rows(s) ? 0 : err_set(e, EBADMSG, "damaged");
}
