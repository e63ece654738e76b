/* read: the verbs that read the log, and the code that selects and prints events. */
#ifndef SHOAL_EVLOG_CMD_READ_H
#define SHOAL_EVLOG_CMD_READ_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "evlog/event/event.h"
#include "evlog/event/frame.h"
#include "evlog/read/read.h"
#include "evlog/store/store.h"
#include "tool/opt.h"

/* ---- The verbs and their options. */

/* read.c */
extern const struct opt read_options[];
extern const struct opt get_options[];
int read_verb_run(struct opts *o);
int get_run(struct opts *o);

/* tail.c */
extern const struct opt tail_options[];
int tail_run(struct opts *o);

/* list.c */
extern const struct opt streams_options[];
int version_run(struct opts *o);
int head_run(struct opts *o);
int streams_run(struct opts *o);
int types_run(struct opts *o);

/* Prints a sequence as the result of the verbs head and backup. */
void print_sequence(uint64_t sequence, bool json);

/* ---- query.c: the criteria by which a verb selects events. */

enum select_kind { SELECT_STREAM, SELECT_PREFIX, SELECT_ALL, SELECT_NAMES };

struct query {
	enum select_kind kind;
	struct span name; /* The stream name, or the prefix without its '*'. */
	bool all;         /* --all was given. */
	/* Select events of any of these types.  An empty list selects all types. */
	struct span *types;
	size_t type_count;
	uint64_t after; /* Select only sequences greater than this. */
	bool has_since;
	uint64_t since_ns; /* Select only events recorded at or after this time. */
	bool has_until;
	uint64_t until_ns; /* Select only events recorded before this time. */
	uint32_t from, to; /* Inclusive range of versions to select. */
	bool has_versions;
	uint64_t limit; /* Maximum number of events to print. */
	bool reverse;
};

void query_init(struct query *q);
void query_done(struct query *q);

/* Parses the options --all, --after and -t.  Returns false for any other option. */
bool query_parse_option(struct query *q, const struct opts *o, int id);
/* Parses a time, as opts_time_ns() does.  A time before 1970 becomes 0. */
uint64_t query_parse_time(const struct opts *o);

/*
 * Sets the selector from the operand.  Without an operand, all streams are selected.  If
 * allow_names is set, "-" means that stream names are read from stdin.
 */
void query_parse_operand(struct query *q, const struct opts *o, bool allow_names);
void query_parse_selector(struct query *q, const char *operand); /* Parses STREAM or PREFIX*. */

bool query_matches_stream(const struct query *q, struct span stream);
bool query_matches_type(const struct query *q, struct span type);
bool query_matches_time(const struct query *q, const struct frame *f);
/* Checks the stream name, type and time. */
bool query_matches_event(const struct query *q, const struct frame *f);

/* Returns the first sequence that --after and --since allow. */
uint64_t query_begin(const struct query *q, struct evlog *s, uint64_t end);
/* Returns the last sequence that --until allows. */
uint64_t query_last(const struct query *q, struct evlog *s, uint64_t end);

/* Returns true if the query selects at least one existing stream. */
bool query_stream_exists(const struct query *q, struct evlog *s, uint64_t end);

/* ---- print.c: prints events on stdout. */

enum print_format { PRINT_CE, PRINT_DATA, PRINT_RAW, PRINT_TSV, PRINT_BATCH };

struct printer {
	enum print_format format;
	bool nul; /* End each record with NUL instead of LF. */
	/* private: */
	struct event_writer writer;
	struct buf source, out;
	uint64_t count; /* Number of events printed so far. */
};

bool printer_parse_option(struct printer *p, const struct opts *o, int id);
void printer_begin(struct printer *p, const struct evlog *s);
void printer_put(struct printer *p, const struct frame *f);
void printer_flush(struct printer *p); /* Writes buffered events to stdout immediately. */
/* Finishes the output.  An empty array is printed only if the selected stream exists. */
void printer_end(struct printer *p, bool exists);

/* Returns "/evlog/NAME", the CloudEvents source of events that do not specify their own. */
struct span default_event_source(struct buf *b, const struct evlog *s);

/* ---- rows.c: prints tab-separated rows unchanged or, on a terminal, as a table with headings. */

void show_rows(const char *headings, const struct buf *rows);

/* ---- damage.c: warns about damaged parts of the log, and records them for the exit status. */

struct damage_report {
	bool seen;
	bool deleted;       /* A requested stream was deleted permanently, and this was reported. */
	struct damage last; /* The damage that was reported last. */
	/* Range of missing sequences whose cause has already been examined. */
	uint64_t gap_first, gap_last;
};

/*
 * Returns true if the error means that some events are missing.  A scan can still find the other
 * events.
 */
bool is_missing_events_error(const struct err *e);

void damage_report_add(struct damage_report *d, const struct damage *what);
int damage_exit_status(const struct damage_report *d, int otherwise);

/* Starts a scan like scan_new(), and exits on failure. */
struct scan *scan_new_or_die(struct evlog *s, uint64_t first);
/*
 * Reads the next event like scan_next(), but reports and skips damage.  Returns false at the end.
 */
bool scan_next_skipping_damage(struct damage_report *d, struct scan *sc, uint64_t last,
                               struct frame *f);

/*
 * Reads an event like evlog_get().  If the event is missing because of damage, reports the damage.
 */
bool get_event_or_report_damage(struct damage_report *d, struct evlog *s, uint64_t seq,
                                struct frame *f);

/*
 * Collects the sequences of a stream in *seqs like evlog_stream_seqs(), but also works if damage
 * has broken the stream's chain of events.
 */
void gather_stream_despite_damage(struct damage_report *d, struct evlog *s, struct span stream,
                                  uint32_t from, uint32_t to, uint64_t end, struct seqs *seqs);

void seqs_push(struct seqs *q, uint64_t seq);

/* ---- select.c: finds the events that a query selects, forward or in reverse. */

struct event_search {
	struct evlog *s;
	const struct query *q;
	struct damage_report *damages;
	uint64_t begin, last; /* Inclusive range of sequences to search. */
	uint64_t end;         /* The last durable sequence when the search began. */
	/* private: */
	bool filters; /* The query also filters by type or time. */
	struct seqs seqs;
};

/* Starts a search.  `end` is the result of an earlier call to evlog_durable(). */
void event_search_open(struct event_search *n, struct evlog *s, const struct query *q, uint64_t end,
                       struct damage_report *damages);
void event_search_close(struct event_search *n);

/* The callback that receives each selected event. */
typedef void selected_fn(const struct frame *f, void *arg);
/* How many events a search delivers at most, in which order, and to which callback. */
struct scan_options {
	uint64_t limit;
	bool reverse;
	selected_fn *take;
	void *arg;
};

/*
 * Delivers the selected events of one stream.  Returns true if it found any event, before filtering
 * by type and time.
 */
bool select_stream(struct event_search *n, struct span stream, struct scan_options options);
/*
 * Delivers the selected events of all matching streams, in log order.  Returns true if it found any
 * event, before filtering by type and time.
 */
bool select_log(struct event_search *n, struct scan_options options);

/* ---- read.c: prints the selected events and returns the exit status.  Also used by export. */

int print_query_results(struct evlog *s, const struct query *q, struct printer *p);

#endif
