/*
 * trace_log: reads and writes the records of a trace, as lines of JSON.
 *
 * A span has one line for its start and one for its end, so that the span is visible even if its
 * process is killed.  Lines appear in the order in which they were written.  Invalid lines are
 * skipped.
 *
 *	{"begin":"SPAN","parent":"SPAN","time":"NS","process":"LIFE","name":"deploy","labels":{}}
 *	{"event":"SPAN","time":"NS","name":"retry","labels":{"try":"2"}}
 *	{"end":"SPAN","time":"NS","status":0}    or "killed":true in place of status
 *	{"begin":"SPAN","kind":"server",...}     a request received; "client": a request sent
 *	{"end":"SPAN","time":"NS","http":200}    the status of its reply, or 0 without a reply
 *	{"sent":"OFFSET"}                        spans that end before OFFSET were sent or lost
 *
 * A begin record may also have "resource", "executable", "owner", "flags" and "state", and an end
 * record "labels", "pid" and "exec".  Readers ignore unknown keys.
 *
 * Pure.
 */
#ifndef SHOAL_TRACE_TRACE_LOG_H
#define SHOAL_TRACE_TRACE_LOG_H

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/span.h"
#include "base/trace.h"

#define TRACE_NAME_MAX   200
#define TRACE_LABELS_MAX 8192
#define TRACE_STATE_MAX  512 /* W3C Trace Context requires support for this length. */

enum trace_end { TRACE_OPEN, TRACE_ENDED, TRACE_KILLED };
enum trace_kind { TRACE_WORK, TRACE_SERVER, TRACE_CLIENT };

/* Which processes may end a span. */
enum trace_owner {
	TRACE_OWNER_PROCESS, /* Only the span's `process`. */
	/* The span's `process`, which is a shell, or any process after that shell has exited. */
	TRACE_OWNER_SCRIPT,
	TRACE_OWNER_SHARED /* any process */
};

struct trace_span {
	const char *id;
	/*
	 * The parent's id, or "" for a root.  The parent may be missing from this log, as for the
	 * client of a request.
	 */
	const char *parent;
	const char *name;    /* The name of the span or event. */
	const char *process; /* proc_life_name() of the process that will end the span. */
	struct span labels;  /* A JSON object. */
	/* The members up to `pid` may be left zero when a line is written. */
	struct span end_labels; /* a JSON object, which overrides `labels` */
	struct span resource;   /* a JSON object with attributes such as service.name */
	const char *executable; /* The base name of the program that the span ran. */
	const char *state;      /* The W3C tracestate, or NULL or "" if there is none. */
	unsigned flags;         /* The W3C trace flags, or 0 if unknown. */
	int pid;                /* The pid of that program, or 0 if unknown. */
	int64_t begin_ns, end_ns;
	enum trace_owner owner;
	enum trace_end end;
	enum trace_kind kind;
	int status; /* The exit status.  For a request, the HTTP status, or 0 without a reply. */
	size_t ended_at; /* The file offset of the end record. */
	bool is_event;   /* This is an event that belongs to the span `parent`. */
	/*
	 * The span ended because its process called exec.  If exec fails, a second end record
	 * follows.
	 */
	bool is_exec;
	/* An event whose span is not open in this log; it is exported as a span of no duration. */
	bool is_detached;
	/* The events of a span form a list.  These are indexes plus 1; 0 ends the list. */
	uint32_t first_event, last_event, next_event;
};

struct trace_log {
	struct arena arena;
	struct trace_span *spans; /* All spans and events. */
	size_t count;
	uint64_t sent;
	size_t size;     /* bytes up to the end of the last complete line */
	uint32_t *by_id; /* the hash table of trace_log_find(); NULL while the log is empty */
	size_t slots;
};

/*
 * Parses the lines in text into *t, skipping invalid lines.  Fails only with ENOMEM.  A zeroed
 * struct is a valid empty log.
 */
int trace_log_read(struct trace_log *t, struct span text, struct err *e);
void trace_log_done(struct trace_log *t);

/* Returns the span with this id, or NULL if there is none. */
struct trace_span *trace_log_find(const struct trace_log *t, const char *id);

/*
 * Marks the open spans for which is_gone() is true as killed, and appends their ends to `lines`.
 * The real end time is unknown, so each gets the time of the last activity below it.
 */
int trace_log_end_killed(struct trace_log *t, bool (*is_gone)(const struct trace_span *s),
                         struct buf *lines, struct err *e);

/* Returns true for a span that has ended and for a detached event. */
bool trace_is_finished(const struct trace_span *s);

/*
 * Returns true if the span failed.  That includes a killed span and a request without a complete
 * reply.
 */
bool trace_has_failed(const struct trace_span *s);

/*
 * trace_put_begin() appends the line for the start of a span or for an event, and trace_put_end()
 * the line for its end.
 */
void trace_put_begin(struct buf *to, const struct trace_span *s);
void trace_put_end(struct buf *to, const struct trace_span *s);

/* Appends the line that marks all spans with ended_at < offset as sent. */
void trace_put_sent(struct buf *to, size_t offset);

#endif
