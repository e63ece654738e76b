/*
 * decide_jq: runs the function `decide` of the user's jq file as the command handler.
 *
 * Each decision has its own jq process, so that `reject` can end that process.  If a rejection were
 * an ordinary error, `try`, `?` and `//` could catch it, and the command would be accepted.
 *
 * Events are printed only after decide has returned, and an end marker distinguishes a decision
 * without events from halt.
 *
 * If the state or the command has a number that a double cannot hold, decide runs up to four more
 * times with nearby numbers.  The command fails if the results show that rounding affects the
 * decision.
 */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/json/json_each.h"
#include "decide.h"
#include "os/proc/jq.h"
#include "os/proc/jq_round.h"
#include "tool/out.h"
#include "tool/tool.h"
#include "util.h"

/*
 * These definitions precede the user's, which can therefore replace them.  They contain no newline,
 * so that jq reports the line numbers of the file.  `error` is redefined because jq 1.6 treats
 * error(null) like `empty`, which would accept the command.
 */
static const char prelude[] =
    "def reject(f): [f | tostring] | join(\"; \") + \"\\n\" | halt_error(13); "
    "def _evlog_error: error; def error: if . == null then \"null\" else . end | _evlog_error; "
    "def error(f): f | error; ";

/* Nothing is printed until decide has returned, so the output is empty only if jq was halted. */
static const char main_program[] = "\n[decide] | .[], " DECIDE_JQ_END;

bool decide_may_be_defined(const struct program *p)
{
	return p->imports || span_contains(program_span(p), "decide");
}

static bool is_decision(const struct decide_result *d)
{
	return d->what == DECIDE_ACCEPTED || d->what == DECIDE_REJECTED;
}

static void fail_for_rounding(const struct decide_spec *spec, struct span line,
                              struct decide_result *d)
{
	struct buf why = {0};

	jq_put_rounding_error(&why, line);
	out_check_memory(&why);
	err_set(&d->e, EBADMSG, "'%s': %.*s", spec->name, (int)why.len - 2, why.data + 1);
	d->what = DECIDE_FAILED;
	d->exit = d->status = TOOL_DATA;
	buf_done(&why);
}

/*
 * Turns the decision into a failure if it depends on a number that jq has rounded.  This is the
 * test of os/proc/jq_round.h, with a process for each version because a rejection ends jq.
 */
static void check_rounding(struct decide_spec spec, struct span line, struct decide_result *d)
{
	struct decide_result other = {0};
	struct buf versions = {0};
	struct json_each it;
	struct json_member m;
	unsigned equal = 0;

	spec.keep_stderr = true;
	buf_add_char(&versions, '[');
	jq_put_versions(&versions, line);
	buf_add_char(&versions, ']');
	out_check_memory(&versions);
	json_each_begin(
	    &it, &(struct json_value){.p = versions.data, .len = versions.len, .type = JSON_ARRAY});
	(void)json_each_next(&it, &m); /* The first version is the unchanged line. */
	for (; json_each_next(&it, &m); equal++) {
		decide_run(&spec, (struct span){m.value.p, m.value.len}, &other);
		if (other.what == d->what && span_is(buf_span(&other.lines), buf_span(&d->lines)))
			continue;
		/* A different decision for the rounded version shows that jq kept all digits. */
		if (equal > 0 || !is_decision(&other))
			fail_for_rounding(&spec, line, d);
		break;
	}
	if (other.what == DECIDE_SIGNAL) {
		d->what = DECIDE_SIGNAL;
		d->status = other.status;
	}
	decide_result_done(&other);
	buf_done(&versions);
}

void decide_run_jq(struct decide_spec spec, struct span line, struct decide_result *ret)
{
	char *dir = directory_of_path(spec.name);
	const char *source = spec.program->text.data;
	int header = (int)program_header_len(spec.program);
	const char *const env[] = {spec.env[0], jq_home_setting(), NULL};
	struct buf text = {0};

	assert(spec.env[1] == NULL);
	spec.env = env;
	buf_printf(&text, "%.*s%s%s", header, source, prelude, source + header);
	buf_add(&text, main_program, sizeof(main_program));
	out_check_memory(&text);
	spec.argv =
	    (char *const *)(uintptr_t)(const char *[]){"jq", "-c", "-L", dir, text.data, NULL};
	decide_run(&spec, line, ret);
	if (is_decision(ret) && jq_would_round(line))
		check_rounding(spec, line, ret);
	buf_done(&text);
	free(dir);
}
