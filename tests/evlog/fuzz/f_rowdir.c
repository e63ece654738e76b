/*
 * rowdir: fuzzes the state file and the rows of a file model. An accepted state must be written
 * back in a form that parses again. A valid row must survive repeated merges with an output.
 */
#include <errno.h>
#include <string.h>

#include "evlog/event/model.h"
#include "evlog/projection/row.h"
#include "evlog/projection/rowdir_state.h"
#include "fuzz.h"

static void check_state(struct span text)
{
	struct rowdir_state s;
	struct buf again = {0};
	struct span rest;
	struct span path;
	struct span row;
	struct err e = {.code = 0};

	if (rowdir_state_parse(&s, text, &e) < 0) {
		CHECK(e.code == EBADMSG || e.code == EVLOG_FOREIGN);
		return;
	}
	rowdir_state_begin(&again, &s);
	rest = s.rows;
	while (rowdir_state_next_row(&rest, &path, &row)) {
		CHECK(path.len > 2 && path.p[0] != '.' && path.p[0] != '/');
		rowdir_state_put_row(&again, path, row);
	}
	CHECK(rest.len == 0);
	rowdir_state_finish(&again);
	/* The bytes may differ, because the input may pad its numbers with zeros differently. */
	CHECK(buf_ok(&again, &e) == 0 &&
	      rowdir_state_parse(&s, (struct span){again.data, again.len}, &e) == 0);
	buf_done(&again);
}

static void check_row(struct span text)
{
	static const char line[] = "[{\"upsert\":\"t\",\"key\":{\"k\":1},"
				   "\"set\":{\"a\":[2],\"b\":null},\"add\":{\"n\":1,\"m\":0.5}}]";
	struct buf rows[2] = {{0}};
	struct outputs all;
	struct output o;
	struct err e = {.code = 0};
	uint64_t seq;

	if (row_check(text, &seq, &e) < 0)
		return;
	CHECK(outputs_begin(&all, OUTPUT_ACCEPTS_ROWS, line, strlen(line), &e) == 0);
	CHECK(outputs_next(&all, &o));
	if (row_merge(&rows[0], text, &o, 7, &e) == 0) {
		struct span once = {rows[0].data, rows[0].len};

		CHECK(row_check(once, &seq, &e) == 0 && seq == 7);
		if (row_merge(&rows[1], once, &o, 8, &e) == 0)
			CHECK(row_check((struct span){rows[1].data, rows[1].len}, &seq, &e) == 0);
	}
	CHECK(e.code == 0 || e.code == EBADMSG);
	buf_done(&rows[0]);
	buf_done(&rows[1]);
}

/* Also tries the input with a corrected CRC, because few random inputs would pass that check. */
static void check_states(struct span text)
{
	struct buf b = {0};

	check_state(text);
	buf_add(&b, text.p, text.len);
	if (b.len > 100 && memcmp(b.data, "evlog-rows 1 ", 13) == 0) {
		rowdir_state_finish(&b);
		check_state((struct span){b.data, b.len});
	}
	buf_done(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span text = {(const char *)data, size};

	check_states(text);
	check_row(text);
	return 0;
}
