/* append: the verbs append, import and export, and the code that reads input and writes events. */
#ifndef SHOAL_EVLOG_CMD_APPEND_H
#define SHOAL_EVLOG_CMD_APPEND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/json/json_each.h"
#include "base/json/json_lines.h"
#include "base/span.h"
#include "evlog/event/event.h"
#include "evlog/event/model.h"
#include "evlog/store/store.h"
#include "evlog/write/append.h"
#include "os/rand.h"
#include "tool/opt.h"

/* ---- The verbs and their options. */

/* append.c */
extern const struct opt append_options[];
int append_run(struct opts *o);

/* Validates the STREAM operand of a verb that writes, and returns it as a byte span. */
struct span parse_stream_operand(const char *s);

/* export_import.c */
extern const struct opt export_options[];
extern const struct opt import_options[];
int export_run(struct opts *o);
int import_run(struct opts *o);

/*
 * ---- input.c: reads lines from a list of files, or from stdin if the list is empty or for "-".
 *
 * Files may be in the form in which text editors save them (see base/text_file.h).  Empty lines are
 * skipped.
 */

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
	bool has_events;  /* Also treat any array of objects as one line. */
	bool at_end;      /* The end of the current file was reached. */
	bool paused;
	char *data;
	size_t begin, end, cap;   /* The bytes of data in [begin, end) are not yet consumed. */
	struct json_lines record; /* Scanner state for the JSON record that starts at `begin`. */
	size_t scanned; /* The search for a line end has found no LF in [begin, scanned). */
	uint64_t more;  /* Number of continuation lines that the last INPUT_LINE had. */
	bool warned;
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
};

/*
 * Checks whether a line is an array of CloudEvents.  Returns 1 if so, and sets *ret to iterate over
 * the events.  Returns 0 if the line is not an array, or -1 if the array has other elements or is
 * invalid JSON.
 */
int input_parse_event_array(struct span line, struct json_each *ret, struct err *e);

/*
 * Extends the error for a rejected line with its location and, if it can be recognized, the actual
 * format of the file.
 */
void input_explain_error(const struct input *in, struct span line, struct err *e);
/*
 * Warns if the parser suspects that the last line does not mean what the user intended (see struct
 * event_parser).  Warns at most once for the whole input.
 */
void input_warn_suspicious_line(struct input *in, const struct event_parser *p);

/*
 * Prefixes an error with "line 3: " or "'FILE' line 3: ".  input_prefix_error() uses the position
 * of the last line read.
 */
void origin_prefix_error(const struct origin *o, struct err *e);
void input_prefix_error(const struct input *in, struct err *e);

/* ---- syncer.c: a thread that syncs one commit while the next commit is being built. */

struct syncer;

/* Returns NULL on failure; the caller must then sync by itself. */
struct syncer *syncer_start(const struct evlog *s);
void syncer_begin(struct syncer *y, const struct evlog *writer, uint64_t sequence);
/* Waits for the sync that syncer_begin() started. */
int syncer_wait(struct syncer *y, struct err *e);
void syncer_stop(struct syncer *y);

/* ---- write.c: collects events into commits, writes them, and prints receipts. */

struct writer {
	struct evlog *store;
	enum commit_mode mode;
	bool receipts; /* Print receipts. */
	/* Print each receipt as soon as its commit is durable, even if that is slower. */
	bool sync_immediately;
	struct event_parser parser;
	/* private: */
	struct buf source;
	struct commit *commit;
	struct origin *origins; /* Input position of each event in the current commit. */
	size_t origins_cap;
	int64_t now_ns;
	struct rand_pool pool;
	struct buf out;
	/* The previous commit, which is being synced.  Its receipts are not yet printed. */
	struct commit *written;
	struct commit_result written_result;
	bool in_flight;
	struct syncer *syncer;
	unsigned consecutive_commits; /* Number of commits since the input last paused. */
	/* Totals over all commits: new events, duplicate events, and the highest sequence. */
	uint64_t count, known, last_sequence;
};

/* Initializes a writer.  The caller must first set store, mode, receipts and parser.form. */
void writer_init(struct writer *w);
void writer_done(struct writer *w);

/*
 * Adds an event from the last input line to the current commit.  Generates an id if the event has
 * none.
 */
void writer_add(struct writer *w, struct event *ev, const struct input *in);

/* Returns the number of events added since the last commit. */
size_t writer_pending(const struct writer *w);

/*
 * Commits the added events.  While input keeps arriving, the receipts of a commit may be delayed
 * until the next commit is written.  writer_flush() waits for all outstanding receipts.
 */
void writer_commit(struct writer *w);
void writer_flush(struct writer *w);

/*
 * Prints a version conflict as JSON on stderr and exits.  The calling script can parse it, read the
 * stream again and retry.
 */
_Noreturn void exit_with_conflict(const struct commit_result *r, const struct err *e);

/*
 * Exits with an input error.  The events that were added before the error are committed first,
 * unless the commit is atomic.
 */
_Noreturn void writer_fail(struct writer *w, const struct err *e);

/* ---- meta.c: attributes that are added to every event of an append. */

void meta_parse_option(struct event_parser *p, const struct opts *o); /* Parses -m NAME=VALUE. */
void meta_add_from_env(struct event_parser *p);

/* ---- data_option.c */

/*
 * Adds the member that -d NAME=TEXT or -d NAME:=JSON describes to `object`, which is empty or holds
 * the result of earlier calls.  Exits with status 64 if the argument is invalid.
 */
void data_parse_option(struct buf *object, const struct opts *o);

/* ---- journald.c: parses the output of `journalctl -o json`. */

struct journald_parser;

struct journald_parser *journald_parser_new(void);
void journald_parser_free(struct journald_parser *j);

/*
 * Converts a systemd journal entry to an event.  Returns 1 on success, 0 if the line is not a
 * journal entry, or -1 on error.  The byte spans in *ret are valid until the next call.
 */
int journald_parse_entry(struct journald_parser *j, const char *line, size_t len, struct event *ret,
                         struct err *e);

#endif
