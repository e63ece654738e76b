#include "program.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/text_file.h"
#include "evlog/projection/jq_lint.h"
#include "os/file.h"
#include "os/proc/jq.h"
#include "tool/exit_status.h"
#include "tool/out.h"
#include "tool/tool.h"

struct span program_span(const struct program *p)
{
	return (struct span){p->text.data, p->text.len - 1};
}

/* Returns the position after the first semicolon that is not in a string or a comment. */
static const char *skip_directive(const char *at)
{
	bool in_string = false;

	for (; *at != '\0' && (in_string || *at != ';'); at++) {
		if (*at == '"')
			in_string = !in_string;
		else if (*at == '\\' && at[1] != '\0')
			at++;
		else if (*at == '#' && !in_string)
			at += strcspn(at, "\n") - 1;
	}
	return *at == ';' ? at + 1 : at;
}

size_t program_header_len(const struct program *p)
{
	const char *at = p->text.data;

	while (jq_lint_has_import(span_str(at)))
		at = skip_directive(at);
	return (size_t)(at - p->text.data);
}

void program_read(struct program *p, const char *file)
{
	struct err e;

	*p = (struct program){.imports = false};
	if (file_read(AT_FDCWD, file, JQ_PROGRAM_MAX, &p->text, &e) < 0) {
		if (e.code == EFBIG)
			tool_die(TOOL_DATA, &e);
		if ((e.code == ENOENT || e.code == ENAMETOOLONG) && strpbrk(file, "{(|;") != NULL)
			err_wrap(&e, "expected a file name, not a jq program (save it in a file)");
		tool_fail(&e);
	}
	if (p->text.len > 0 && memchr(p->text.data, '\0', p->text.len) != NULL) {
		err_set(&e, EBADMSG, "'%s' is not a jq program", file);
		text_file_explain(&e, buf_span(&p->text));
		tool_die(TOOL_DATA, &e);
	}
	text_file_clean(&p->text); /* jq does not accept carriage returns. */
	buf_add_char(&p->text, '\0');
	out_check_memory(&p->text);
	p->imports = jq_lint_has_import(program_span(p));
	p->accepts_partial = jq_lint_declares_partial(program_span(p));
}

void program_done(struct program *p)
{
	buf_done(&p->text);
}
