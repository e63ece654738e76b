/*
 * input: reads lines from a list of files, or from stdin if the list is empty or for "-".
 *
 * Files may be in the form in which text editors save them (see base/text_file.h).  Blank lines are
 * skipped unless keeps_blank_lines is set.
 */
#ifndef SHOAL_EVLOG_CMD_INPUT_H
#define SHOAL_EVLOG_CMD_INPUT_H

#include "base/json/json_arrays.h"
#include "base/json/json_each.h"
#include "base/json/json_lines.h"
#include "evlog/event/event.h"

enum input_step {
	INPUT_LINE,
	INPUT_PAUSE, /* No more input is available yet; the next call will block. */
	INPUT_END,
	INPUT_STOP, /* SIGTERM, SIGINT or SIGHUP was received; see input_signal(). */
	INPUT_BAD   /* Reading failed and cannot continue.  *e gives the reason and the location. */
};

struct input {
	char **files;     /* The files that are not yet opened.  NULL-terminated and borrowed. */
	const char *file; /* Name of the current file, or NULL for stdin. */
	int fd;           /* Descriptor of the current file, or -1 if no file is open. */
	uint64_t line;    /* Line number of the last INPUT_LINE, starting at 1. */
	bool is_json;     /* Treat an indented JSON value that spans several lines as one line. */
	bool has_events;  /* Treat each element of an array of CloudEvents as a line. */
	bool at_end;      /* The end of the current file was reached. */
	bool paused;
	char *data;
	size_t begin, end, cap;   /* The bytes of data in [begin, end) are not yet consumed. */
	struct json_lines record; /* Scanner state for the JSON record that starts at `begin`. */
	size_t scanned; /* The search for a line end has found no LF in [begin, scanned). */
	uint64_t more;  /* Number of continuation lines that the last INPUT_LINE had. */
	struct json_each events; /* The rest of the current array of CloudEvents. */
	bool keeps_blank_lines;
	/* The input consists of JSON arrays, and each element counts as a line. */
	bool splits_arrays;
	struct json_arrays arrays;
};

void input_open(struct input *in, char **files);
void input_close(struct input *in);

/* Reads the next line, without its LF.  The line is borrowed until the next call. */
enum input_step input_next(struct input *in, struct span *ret_line, struct err *e);

/* Reads the rest of all files, at most `max` bytes, and returns it as a single INPUT_LINE. */
enum input_step input_read_all(struct input *in, size_t max, struct span *ret_bytes, struct err *e);

/* The position of a line in the input, for error messages. */
struct origin {
	const char *file; /* File name, or NULL for stdin. */
	uint64_t line;    /* Line number, or 0 if the event did not come from the input. */
	uint64_t element; /* Number of the array element in the file, from 1, or 0 for a line. */
};

/* Returns the position of the last line read. */
struct origin input_origin(const struct input *in);

/*
 * Extends the error for a rejected line with its location and, if it can be recognized, the actual
 * format of the file.
 */
void input_explain_error(const struct input *in, struct span line, struct err *e);

/*
 * Prefixes an error with "line 3: " or "'FILE' line 3: ".  input_prefix_error() uses the position
 * of the last line read.
 */
void origin_prefix_error(const struct origin *o, struct err *e);
void input_prefix_error(const struct input *in, struct err *e);

#endif
