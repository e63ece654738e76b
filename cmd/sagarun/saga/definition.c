/* definition: reads definition files. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/json/json.h"
#include "base/text_file.h"
#include "saga/saga.h"

struct saga_def *read_definition(const char *path, struct buf *ret_text)
{
	const int wrong = status_for_consumer(TOOL_DATA);
	bool is_stdin = strcmp(path, "-") == 0;
	struct saga_def *def;
	struct json_doc d;
	struct span text;
	struct err e;
	bool is_json;

	if (file_read(AT_FDCWD, is_stdin ? "/dev/stdin" : path, SAGA_DEF_MAX, ret_text, &e) < 0)
		tool_die(e.code == EFBIG ? wrong : TOOL_NOINPUT, &e);
	text = text_file_skip_bom(buf_span(ret_text));
	buf_consume(ret_text, ret_text->len - text.len);
	def = saga_def_parse(buf_span(ret_text), &e);
	if (def != NULL)
		return def;
	is_json = json_scan(ret_text->data, ret_text->len, &d, &(struct err){0}) == 0;
	text_file_explain(&e, buf_span(ret_text));
	tool_dief(e.code == ENOMEM ? TOOL_OSERR : wrong, "'%s': %s%s", path, e.msg,
	          is_json ? "" : "; a definition must be JSON, without comments");
}

struct saga_def *read_definition_operand(struct opts *o)
{
	struct buf text = {0};
	struct saga_def *def;

	while (opts_next(o) != -1)
		;
	opts_need(o, 1, 1, "FILE");
	def = read_definition(o->operands[0], &text);
	buf_done(&text);
	return def;
}

struct saga_def *read_compact_definition(const char *path, struct buf *ret)
{
	struct saga_def *def;
	struct buf text = {0};
	struct json_doc d;
	struct err e;

	def = read_definition(path, &text);
	if (def->script)
		tool_dief(status_for_consumer(TOOL_DATA),
		          "'%s': a script saga gets its steps from its script, and cannot be run "
		          "from a definition file",
		          path);
	if (json_scan(text.data, text.len, &d, &e) < 0 || json_compact(ret, &d.value) < 0)
		tool_dief(TOOL_OSERR, "out of memory");
	buf_done(&text);
	return def;
}
