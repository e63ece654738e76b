#include "tool/report/json_row.h"

#include <string.h>

#include "base/json/json_out.h"
#include "base/text.h"
#include "tool/out.h"
#include "tool/tool.h"

void json_row_key(struct buf *row, const char *key)
{
	if (row->len == 0 || row->data[row->len - 1] == '\n')
		buf_add_char(row, '{');
	json_out_key(row, key);
}

void json_row_text(struct buf *row, const char *key, struct span text)
{
	json_row_key(row, key);
	json_out_string(row, text.len > 0 ? text.p : "", text.len);
}

void json_row_str(struct buf *row, const char *key, const char *text)
{
	json_row_text(row, key, span_str(text));
}

void json_row_number(struct buf *row, const char *key, uint64_t number)
{
	json_row_key(row, key);
	json_out_u64(row, number);
}

void json_row_bool(struct buf *row, const char *key, bool value)
{
	json_row_raw(row, key, span_str(value ? "true" : "false"));
}

void json_row_time(struct buf *row, const char *key, int64_t wall_ns)
{
	char time[TEXT_TIME_LEN];

	text_put_time(time, wall_ns);
	json_row_text(row, key, (struct span){time, sizeof(time)});
}

void json_row_position(struct buf *row, const char *key, uint64_t position)
{
	json_row_key(row, key);
	json_out_u64_string(row, position);
}

void json_row_sequence(struct buf *row, const char *key, uint64_t sequence)
{
	json_row_key(row, key);
	json_out_seq(row, sequence);
}

void json_row_raw(struct buf *row, const char *key, struct span json)
{
	json_row_key(row, key);
	buf_add(row, json.p, json.len);
}

void json_row_element(struct buf *row, const char *text)
{
	if (row->len > 0 && row->data[row->len - 1] != '[')
		buf_add_char(row, ',');
	json_out_string(row, text, strlen(text));
}

void json_row_end(struct buf *row)
{
	buf_add_str(row, "}\n");
}

void json_row_print(struct buf *row)
{
	json_row_end(row);
	out_check_memory(row);
	tool_show(row->data, row->len);
	buf_done(row);
}
