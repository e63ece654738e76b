/*
 * The reader reads the available data in blocks and returns one line at a time.  Before it would
 * block, it returns INPUT_PAUSE once, so that the caller can commit the events it has.
 */
#include "input.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text_file.h"
#include "interrupt.h"
#include "os/file.h"
#include "tool/tool.h"

#define BLOCK_SIZE (256u << 10)

struct origin input_origin(const struct input *in)
{
	return (struct origin){in->file, in->line, in->arrays.count};
}

void input_prefix_error(const struct input *in, struct err *e)
{
	const struct origin o = input_origin(in);

	origin_prefix_error(&o, e);
}

void input_explain_error(const struct input *in, struct span line, struct err *e)
{
	struct err why;

	if (in->splits_arrays)
		json_lines_locate(e, line, in->line, in->arrays.at.column);
	else
		json_lines_explain(e, line, in->line);
	why = *e;
	if (in->is_json && !in->splits_arrays && line.len > 0 && *line.p == '[')
		err_set(e, why.code, "%s; 'evlog append --array' makes an event of each element",
		        why.msg);
	input_prefix_error(in, e);
}

static int begin_event_array(struct input *in, struct span line, struct err *e)
{
	struct json_member m;
	struct json_doc doc;

	if (json_scan(line.p, line.len, &doc, e) < 0)
		return -1;
	for (json_each_begin(&in->events, &doc.value); json_each_next(&in->events, &m);)
		if (json_each_find(&m.value, "specversion").type == JSON_NONE)
			return err_set(e, EVLOG_BAD_EVENT,
			               "not all elements of the array are CloudEvents");
	json_each_begin(&in->events, &doc.value);
	return 0;
}

void origin_prefix_error(const struct origin *o, struct err *e)
{
	if (o->line == 0)
		return;
	if (o->element > 0)
		err_wrap(e, "element %ju", (uintmax_t)o->element);
	if (o->file != NULL)
		err_wrap(e, "'%s' line %ju", o->file, (uintmax_t)o->line);
	else
		err_wrap(e, "line %ju", (uintmax_t)o->line);
}

void input_open(struct input *in, char **files)
{
	static char stdin_name[] = "-";
	static char *stdin_alone[] = {stdin_name, NULL};

	*in = (struct input){.files = *files != NULL ? files : stdin_alone, .fd = -1};
	in->cap = 2 * (size_t)BLOCK_SIZE;
	in->data = tool_alloc(in->cap, 1);
}

static void close_input_file(struct input *in)
{
	if (in->fd > STDIN_FILENO)
		file_close(&io_os, in->fd);
	in->fd = -1;
}

void input_close(struct input *in)
{
	close_input_file(in);
	free(in->data);
	in->data = NULL;
}

/*
 * Closes the current file and opens the next.  Returns 1 on success, 0 if no file is left, or -1 on
 * error.
 */
static int open_next_input_file(struct input *in, struct err *e)
{
	const char *name = *in->files;

	close_input_file(in);
	if (name == NULL)
		return 0;
	in->files++;
	in->line = 0;
	in->more = 0;
	in->arrays = (struct json_arrays){0};
	in->at_end = false;
	in->file = strcmp(name, "-") == 0 ? NULL : name;
	if (in->file == NULL) {
		in->fd = STDIN_FILENO;
		return 1;
	}
	in->fd = file_open(&io_os, AT_FDCWD, name, O_RDONLY, 0, e);
	if (in->fd < 0 && (e->code == ENOENT || e->code == ENAMETOOLONG) &&
	    strpbrk(name, "{\"") != NULL)
		err_wrap(e, "expected a file name, not JSON (use '-' for standard input, "
		            "or -d NAME=TEXT with append and handle)");
	return in->fd < 0 ? -1 : 1;
}

/*
 * Returns true if the input is readable.  If `wait` is set, blocks until it is readable or a signal
 * arrives.
 */
static bool is_input_readable(const struct input *in, bool wait)
{
	struct pollfd fds[] = {{.fd = in->fd, .events = POLLIN},
	                       {.fd = input_signal_fd(), .events = POLLIN}};

	return poll(fds, 2, wait ? -1 : 0) > 0 && fds[0].revents != 0;
}

static void reserve_input_space(struct input *in)
{
	size_t left = in->end - in->begin;

	memmove(in->data, in->data + in->begin, left);
	in->scanned -= in->begin;
	in->begin = 0;
	in->end = left;
	if (in->cap - left < BLOCK_SIZE) {
		in->data = tool_grow_array(in->data, in->cap, 2 * in->cap, 1);
		in->cap *= 2;
	}
}

static int fill_input_buffer(struct input *in, struct err *e)
{
	ssize_t n;

	if (in->cap - in->end < BLOCK_SIZE)
		reserve_input_space(in);
	do
		n = read(in->fd, in->data + in->end, in->cap - in->end);
	while (n < 0 && errno == EINTR && input_signal() == 0);
	if (n < 0 && (errno == EINTR || errno == EAGAIN))
		return 0;
	if (n < 0)
		return err_sys(e, "read '%s'", in->file != NULL ? in->file : "standard input");
	in->end += (size_t)n;
	in->at_end = n == 0;
	return 0;
}

/* Returns a pointer to the LF that ends the next line, or NULL if the line is incomplete. */
static const char *find_input_line_end(struct input *in)
{
	const struct span text = {in->data + in->begin, in->end - in->begin};
	const char *lf = NULL;

	/*
	 * Compact JSON objects are the common case and only need a search for the LF.  Other JSON
	 * may span several lines.
	 */
	if (in->is_json && (text.len < 2 || text.p[0] != '{' || text.p[1] != '"')) {
		in->record.joins_arrays = in->has_events;
		return json_lines_end(&in->record, text);
	}
	if (in->scanned < in->end)
		lf = memchr(in->data + in->scanned, '\n', in->end - in->scanned);
	in->scanned = in->end;
	return lf;
}

/* Removes the next line from the buffer.  Returns false if the buffer holds no complete line. */
static bool pop_buffered_line(struct input *in, struct span *ret)
{
	const char *lf = find_input_line_end(in);
	const char *from = in->data + in->begin;

	if (lf == NULL && !(in->at_end && in->begin < in->end))
		return false;
	*ret = (struct span){from, lf != NULL ? (size_t)(lf - from) : in->end - in->begin};
	in->begin = lf != NULL ? (size_t)(lf + 1 - in->data) : in->end;
	in->scanned = in->begin;
	in->line += in->more + 1;
	in->more = in->record.more;
	in->record = (struct json_lines){0};
	if (in->line == 1)
		*ret = text_file_skip_bom(*ret);
	if (ret->len > 0 && ret->p[ret->len - 1] == '\r')
		ret->len--;
	return true;
}

/*
 * Returns true if the line has only spaces and tabs.  The first test is a shortcut for the common
 * case.
 */
static inline bool is_blank_input_line(struct span line)
{
	if (line.len > 0 && *line.p == '{')
		return false;
	while (line.len > 0 && (*line.p == ' ' || *line.p == '\t'))
		line.p++, line.len--;
	return line.len == 0;
}

static enum input_step reject_overlong_input_line(struct input *in, struct span line, struct err *e)
{
	err_set(e, EVLOG_BAD_EVENT, "more than %u bytes", EVENT_LINE_MAX);
	input_explain_error(in, line, e);
	return INPUT_BAD;
}

/*
 * Reads more bytes or opens the next file.  Returns INPUT_LINE if the caller should look for a line
 * again.
 */
static enum input_step read_more_input(struct input *in, struct err *e)
{
	bool ready;
	int r;

	if (input_signal() != 0)
		return INPUT_STOP;
	if (in->fd < 0 || in->at_end) {
		r = open_next_input_file(in, e);
		return r > 0 ? INPUT_LINE : r == 0 ? INPUT_END : INPUT_BAD;
	}
	ready = is_input_readable(in, in->paused);
	if (!ready && !in->paused) {
		in->paused = true;
		return INPUT_PAUSE;
	}
	in->paused = false;
	return ready && fill_input_buffer(in, e) < 0 ? INPUT_BAD : INPUT_LINE;
}

/* Completes an error in the syntax between the elements.  `rest` begins at the error. */
static enum input_step reject_array_syntax(const struct input *in, struct span rest, struct err *e)
{
	const struct json_position at = in->arrays.at;
	const struct err why = *e;

	if (in->arrays.split.place == JSON_SPLIT_BEFORE && rest.len > 0 && *rest.p == '{') {
		err_set(e, why.code,
		        "%s, but an object; omit --array if each object is a record, or see "
		        "shoal-cookbook(7) for an array inside an object",
		        why.msg);
	} else if (in->arrays.split.place == JSON_SPLIT_BEFORE && in->line == 1) {
		const char *hint = text_file_other_format(rest);

		err_set(e, why.code, "%s; %s", why.msg,
		        hint != NULL ? hint
		                     : "use JSON in UTF-8, or see shoal-cookbook(7) for CSV");
	}
	err_wrap(e, "column %ju", (uintmax_t)at.column + 1);
	origin_prefix_error(&(struct origin){in->file, in->line, 0}, e);
	return INPUT_BAD;
}

static enum input_step next_array_element(struct input *in, struct span *ret, struct err *e)
{
	enum input_step step;

	do {
		struct span rest = {in->data + in->begin, in->end - in->begin};
		const int n = json_arrays_next(&in->arrays, &rest, in->at_end, ret, e);

		in->begin = in->scanned = in->end - rest.len;
		in->line = in->arrays.at.line + 1;
		if (n > 0)
			return INPUT_LINE;
		if (n < 0)
			return reject_array_syntax(in, rest, e);
		if (rest.len > EVENT_LINE_MAX) {
			err_set(e, EVLOG_BAD_EVENT, "an element has more than %u bytes",
			        EVENT_LINE_MAX);
			return reject_array_syntax(in, rest, e);
		}
		step = read_more_input(in, e);
	} while (step == INPUT_LINE);
	return step;
}

static enum input_step next_input_line(struct input *in, struct span *ret_line, struct err *e)
{
	for (;;) {
		enum input_step step;

		while (pop_buffered_line(in, ret_line)) {
			if (ret_line->len > EVENT_LINE_MAX)
				return reject_overlong_input_line(in, *ret_line, e);
			if (in->keeps_blank_lines || !is_blank_input_line(*ret_line))
				return INPUT_LINE;
		}
		if (in->end - in->begin > EVENT_LINE_MAX) {
			in->line += in->more + 1;
			return reject_overlong_input_line(
			    in, (struct span){in->data + in->begin, in->end - in->begin}, e);
		}
		step = read_more_input(in, e);
		if (step != INPUT_LINE)
			return step;
	}
}

enum input_step input_next(struct input *in, struct span *ret_line, struct err *e)
{
	struct json_member m;

	if (in->splits_arrays)
		return next_array_element(in, ret_line, e);
	while (in->events.p == in->events.end || !json_each_next(&in->events, &m)) {
		const enum input_step step = next_input_line(in, ret_line, e);

		in->events = (struct json_each){0};
		if (step != INPUT_LINE || !in->has_events ||
		    !span_has_prefix(span_trim(*ret_line), span_str("[")))
			return step;
		if (begin_event_array(in, *ret_line, e) < 0) {
			input_explain_error(in, *ret_line, e);
			return INPUT_BAD;
		}
	}
	*ret_line = (struct span){m.value.p, m.value.len};
	return INPUT_LINE;
}

enum input_step input_read_all(struct input *in, size_t max, struct span *ret_bytes, struct err *e)
{
	enum input_step step;

	do {
		step = read_more_input(in, e);
		if (in->end - in->begin > max) {
			err_set(e, EVLOG_BAD_EVENT, "more than %zu bytes in one event", max);
			return INPUT_BAD;
		}
	} while (step == INPUT_LINE || step == INPUT_PAUSE);
	*ret_bytes = (struct span){in->data + in->begin, in->end - in->begin};
	return step == INPUT_END ? INPUT_LINE : step;
}
