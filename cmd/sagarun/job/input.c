/* input: reads and checks the lines, words and tags that the verbs for jobs are given. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "base/text_file.h"
#include "job/job.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tool/out.h"

#define READ_SIZE  (64u << 10)
#define LINE_EXTRA 4u /* Bytes of a byte order mark and a carriage return. */

/* Appends more input.  Returns false if none has arrived by the deadline. */
static bool read_more_input(struct stdin_lines *r, int64_t deadline_ns)
{
	struct err e;
	ssize_t n;
	char *to;

	buf_consume(&r->text, r->used);
	r->used = 0;
	if (wait_readable(STDIN_FILENO, deadline_ns, &e) == 0)
		return false;
	to = buf_reserve(&r->text, READ_SIZE);
	out_check_memory(&r->text);
	n = wait_read(STDIN_FILENO, to, READ_SIZE);
	if (n < 0 && errno != EAGAIN)
		tool_dief(TOOL_IOERR, "read standard input: %s", strerror(errno));
	r->text.len += n > 0 ? (size_t)n : 0;
	r->has_ended = n == 0;
	return true;
}

static struct span clean_input_line(const struct stdin_lines *r, struct span line)
{
	if (r->separator != '\n')
		return line;
	if (r->number == 1)
		line = text_file_skip_bom(line);
	if (line.len > 0 && line.p[line.len - 1] == '\r')
		line.len--;
	for (size_t i = 0; i < line.len; i++)
		if (line.len > r->max || (line.p[i] != ' ' && line.p[i] != '\t'))
			return line;
	return span_str("");
}

enum line_result stdin_lines_next(struct stdin_lines *r, int64_t deadline_ns, struct span *ret)
{
	for (;;) {
		const size_t left = r->text.len - r->used;
		struct span rest = {left > 0 ? r->text.data + r->used : "", left};
		const struct span line = span_cut(&rest, r->separator);
		const bool is_whole = line.len < left;

		if (!is_whole && !r->has_ended && line.len <= r->max + LINE_EXTRA) {
			if (!read_more_input(r, deadline_ns))
				return LINE_TIMEOUT;
			continue;
		}
		if (left == 0)
			return LINE_END;
		r->number++;
		r->used += line.len + is_whole;
		*ret = clean_input_line(r, line);
		if (r->separator == '\n' && r->number == 1 && !is_whole &&
		    memchr(ret->p, '\r', ret->len) != NULL)
			tool_dief(TOOL_DATA, "line 1: the input has carriage returns instead of "
			                     "newlines; convert it with: tr '\\r' '\\n'");
		if (ret->len > 0)
			return ret->len > r->max ? LINE_TOO_LONG : LINE_READ;
	}
}

int check_job_value(struct span value, struct err *e)
{
	if (value.len > JOB_VALUE_MAX)
		return err_set(e, EINVAL,
		               "it is longer than %u bytes; pass the name of a file instead",
		               JOB_VALUE_MAX);
	if (memchr(value.p, '\0', value.len) != NULL)
		return err_set(e, EINVAL,
		               "it contains a NUL character; use -0 if NUL separates the jobs");
	return 0;
}

void put_command_json(struct buf *to, char *const *words)
{
	struct err e;

	for (size_t i = 0; words[i] != NULL; i++) {
		if (check_job_value(span_str(words[i]), &e) < 0)
			tool_usage("word %zu of the command: %s", i + 1, e.msg);
		if (!text_is_utf8(words[i], strlen(words[i])))
			tool_usage("word %zu of the command: it is not UTF-8 text; encode it, for "
			           "example with base64",
			           i + 1);
		add_to_string_array(to, words[i]);
	}
}

void add_to_string_array(struct buf *array, const char *text)
{
	if (array->len > 0)
		array->len--;
	buf_add_char(array, array->len > 0 ? ',' : '[');
	json_out_string(array, text, strlen(text));
	buf_add_char(array, ']');
	out_check_memory(array);
}

void add_tag_option(struct buf *tags, const struct opts *o)
{
	if (!job_tag_is_valid(span_str(o->arg)))
		opts_bad(o, "'%s' is not a valid tag: use 1 to %u letters, digits and ._-", o->arg,
		         JOB_TAG_MAX);
	add_to_string_array(tags, o->arg);
	if (json_each_count(&(struct json_value){
		.p = tags->data, .len = tags->len, .type = JSON_ARRAY}) > JOB_TAGS_MAX)
		opts_bad(o, "there may be at most %u tags", JOB_TAGS_MAX);
}

static int parse_job_priority(const struct opts *o)
{
	const bool is_negative = o->arg[0] == '-';
	struct err e;
	uint64_t n;

	if (text_u64(o->arg + is_negative, 0, JOB_PRIORITY_MAX, &n, &e) < 0)
		opts_bad(o, "'%s' is not a whole number from -%d to %d", o->arg, JOB_PRIORITY_MAX,
		         JOB_PRIORITY_MAX);
	return is_negative ? -(int)n : (int)n;
}

static int64_t parse_job_time(struct job_schedule *s, const struct opts *o, int id)
{
	if (s->at_ns != 0)
		opts_bad(o, "only one of --at and --in may be given");
	s->is_delay = id == OPT_JOB_IN;
	if (id == OPT_JOB_IN)
		return clock_wall_ns() + opts_duration_ns(o);
	/* opts_time_ns() would take a duration as a time in the past. */
	if (o->arg[0] != '@' && (strlen(o->arg) < 5 || o->arg[4] != '-'))
		opts_bad(
		    o,
		    "'%s' is not a date such as 2026-12-24T18:00 or @SECONDS; for a delay, use "
		    "--in",
		    o->arg);
	return opts_time_ns(o);
}

void schedule_parse_option(struct job_schedule *s, const struct opts *o, int id)
{
	s->has_priority |= id == OPT_JOB_PRIORITY;
	if (id == OPT_JOB_PRIORITY)
		s->priority = parse_job_priority(o);
	else
		s->at_ns = parse_job_time(s, o, id);
}

void schedule_use_store_clock(struct job_schedule *s, const struct evlog *log)
{
	if (s->is_delay)
		s->at_ns += evlog_clock_ns(log) - clock_wall_ns();
}
