/* append: the verbs append, import and export, and the code that writes events. */
#ifndef SHOAL_EVLOG_CMD_APPEND_H
#define SHOAL_EVLOG_CMD_APPEND_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "evlog/event/event.h"
#include "evlog/event/model.h"
#include "evlog/store/store.h"
#include "evlog/write/append.h"
#include "input.h"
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
	size_t pending_bytes; /* Size of the attributes and data in the current commit. */
	int64_t now_ns;
	struct rand_pool pool;
	struct buf out;
	/* The previous commit, which is being synced.  Its receipts are not yet printed. */
	struct commit *written;
	struct commit_result written_result;
	bool in_flight;
	/* The thread that syncs it has its own handle, as a separate process would. */
	struct worker_thread *syncer;
	struct evlog *sync_store;
	unsigned consecutive_commits; /* Number of commits since the input last paused. */
	/* Totals over all commits: new events, duplicate events, and the highest sequence. */
	uint64_t count, known, last_sequence;
	uint64_t skipped_rules; /* The retention rules that an import has left out. */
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
 * Returns the highest sequence that must be durable before the receipts are printed.  This includes
 * duplicates of existing events, whose original writer may not have synced them yet.
 */
uint64_t last_sequence_to_sync(const struct commit_result *r);

/*
 * Prints a version conflict as JSON on stderr and exits.  The calling script can parse it, read the
 * stream again and retry.
 */
[[noreturn]] void exit_with_conflict(const struct commit_result *r, const struct err *e);

/*
 * Exits with an input error.  The events that were added before the error are committed first,
 * unless the commit is atomic.
 */
[[noreturn]] void writer_fail(struct writer *w, const struct err *e);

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

/* Must be zero-initialized. */
struct journald_parser {
	struct json_doc doc;
	struct buf cursor, id, stream, attrs, data;
};

void journald_parser_done(struct journald_parser *j);

/*
 * Converts a systemd journal entry to an event.  Returns 1 on success, 0 if the line is not a
 * journal entry, or -1 on error.  The byte spans in *ret are valid until the next call.
 */
int journald_parse_entry(struct journald_parser *j, const char *line, size_t len, struct event *ret,
                         struct err *e);

#endif
