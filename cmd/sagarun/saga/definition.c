/* definition: reads definition files. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/json/json.h"
#include "base/text_file.h"
#include "saga/saga.h"

/* Adds a hint to a syntax error if the file looks like YAML, or like JSON with comments. */
static void add_file_format_hint(struct err *e, const struct buf *text)
{
	const struct err before = *e;
	const char *p = text->data;
	const char *end = p + text->len;
	const char *hint = NULL;

	while (p < end && strchr(" \t\r\n", *p) != NULL)
		p++;
	if (end - p >= 2 && p[0] == '/' && (p[1] == '/' || p[1] == '*'))
		hint = "JSON has no comments; use the key \"comment\" instead";
	else if (p < end && strchr("{[\"", *p) == NULL &&
	         memmem(p, (size_t)(end - p), "steps:", 6) != NULL)
		hint = "this is YAML, but a definition must be JSON; convert it with 'yq -o json "
		       "FILE | sagarun run -'";
	if (hint != NULL)
		err_set(e, before.code, "%s; %s", before.msg, hint);
}

struct saga_def *read_definition(const char *path, struct buf *ret_text)
{
	const int wrong = status_for_consumer(TOOL_DATA);
	bool is_stdin = strcmp(path, "-") == 0;
	struct saga_def *def;
	struct span text;
	struct err e;

	if (file_read(AT_FDCWD, is_stdin ? "/dev/stdin" : path, SAGA_DEF_MAX, ret_text, &e) < 0)
		tool_die(e.code == EFBIG ? wrong : TOOL_NOINPUT, &e);
	text = text_file_skip_bom(buf_span(ret_text));
	buf_consume(ret_text, ret_text->len - text.len);
	def = saga_def_parse(buf_span(ret_text), &e);
	if (def == NULL)
		text_file_explain(&e, buf_span(ret_text), TEXT_FILE_JSON, true);
	if (def == NULL && e.code == EBADMSG)
		add_file_format_hint(&e, ret_text);
	if (def == NULL)
		tool_dief(e.code == ENOMEM ? TOOL_OSERR : wrong, "'%s': %s", path, e.msg);
	return def;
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
