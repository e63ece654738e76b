/* definition: reads definition files. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/json/json.h"
#include "base/text_file.h"
#include "saga/saga.h"

static int read_definition_text(const char *path, struct buf *ret, struct err *e)
{
	if (file_read(AT_FDCWD, path, SAGA_DEF_MAX, ret, e) < 0)
		return -1;
	buf_consume(ret, ret->len - text_file_skip_bom(buf_span(ret)).len);
	return 0;
}

static bool put_compact_json(struct buf *to, struct span text)
{
	struct json_doc d;

	return json_scan(text.p, text.len, &d, &(struct err){0}) == 0 &&
	       json_compact(to, &d.value) == 0;
}

struct saga_def *read_definition(const char *path, struct buf *ret_compact)
{
	const int wrong = status_for_consumer(TOOL_DATA);
	struct buf text = {0};
	struct saga_def *def;
	struct err e;

	if (read_definition_text(strcmp(path, "-") == 0 ? "/dev/stdin" : path, &text, &e) < 0)
		tool_die(e.code == EFBIG ? wrong : TOOL_NOINPUT, &e);
	def = saga_def_parse(buf_span(&text), &e);
	if (def == NULL) {
		text_file_explain(&e, buf_span(&text));
		tool_dief(e.code == ENOMEM ? TOOL_OSERR : wrong, "'%s': %s%s", path, e.msg,
		          json_scan(text.data, text.len, &(struct json_doc){0}, &(struct err){0}) ==
		                  0
		              ? ""
		              : "; a definition must be JSON, without comments");
	}
	if (ret_compact != NULL && def->script)
		tool_dief(wrong,
		          "'%s': a script saga gets its steps from its script, and cannot be run "
		          "from a definition file",
		          path);
	if (ret_compact != NULL && !put_compact_json(ret_compact, buf_span(&text)))
		tool_dief(TOOL_OSERR, "out of memory");
	buf_done(&text);
	return def;
}

struct saga_def *read_definition_operand(struct opts *o)
{
	(void)next_verb_option(o);
	opts_need(o, 1, 1, "FILE");
	return read_definition(o->operands[0], NULL);
}

bool is_definition_in_file(const struct saga_journal *j, const char *path)
{
	struct buf text = {0}, compact = {0};
	const bool is_equal = read_definition_text(path, &text, &(struct err){0}) == 0 &&
	                      put_compact_json(&compact, buf_span(&text)) &&
	                      has_same_definition(j, buf_span(&compact));

	buf_done(&text);
	buf_done(&compact);
	return is_equal;
}
