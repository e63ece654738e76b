/*
 * holder: describes the holder of a lock, as a JSON object for the store and as text for messages.
 */
#ifndef SHOAL_CMD_DLOCK_HOLDER_H
#define SHOAL_CMD_DLOCK_HOLDER_H

#include "base/id.h"
#include "base/json/json_each.h"
#include "dlock.h"
#include "tool/report/table.h"
#include "tool/wrap/job_verdict.h"

/* Returns the name of this host, truncated to HOST_MAX bytes. */
const char *holder_host_name(void);

/*
 * Appends the JSON object that describes this process as a lock holder.  A long command is
 * truncated.  With `with_arguments`, it includes the command's arguments, which may contain
 * secrets, and not only the program's name.
 */
void holder_describe(const struct dlock_job *job, const char *name,
                     const char owner[ID_HEX_LEN + 1], bool with_arguments, struct buf *ret);

/* Sets the member "since" in a description from holder_describe() to the current time. */
void holder_update_time(const struct buf *holder);

/* Parses a line of a store.  An invalid line has the type JSON_NONE, and so has no members. */
struct json_value parse_store_line(struct span line);

/* A parsed line of the output of lock_holders(). */
struct holder {
	bool is_overdue;        /* See lock_options.lists_overdue. */
	struct span line;       /* The line, without its newline. */
	struct json_value json; /* The parsed line, whose type is JSON_NONE if it is invalid. */
	uint64_t token;
	char owner[ID_HEX_LEN + 1]; /* The holder's owner id, or "" if unknown. */
	bool shared;
	uint64_t holders; /* The holder's --holders option, or 0. */
	/* The holder is listed in DLOCK_HELD, so it is a dlock that encloses this process. */
	bool is_enclosing;
};

/*
 * Returns true if `owner` is one of the space-separated words of `held`, which is a value of
 * DLOCK_HELD or NULL.
 */
bool holder_is_listed(const char *owner, const char *held);

/*
 * Returns true if the lock is held for this script, but the subshell that acquired it has ended, as
 * in `main | tee`.  No process has the variables to release it then, before the script ends.
 */
bool holder_is_abandoned(const struct holder *holder, pid_t script);

/* Returns true if the holder is a `dlock hold` on this host whose script has ended. */
bool holder_script_has_ended(const struct holder *holder);

/* Parses the next line of *lines into *ret and advances *lines.  Returns false at the end. */
bool holder_parse_next(struct span *lines, struct holder *ret);

/*
 * Appends a description of the holder for a message, such as "process 123 on host1 since 2026-...Z:
 * tar cf x".
 */
void holder_format_message(const struct holder *holder, struct buf *ret);

/*
 * Explains why a lock was not acquired, given the lines of its holders.  Sets ret->reason according
 * to whether the lock is held on this host or only on other hosts, and describes a holder in
 * ret->detail.
 */
void holder_explain_refusal(const char *name, struct span lines, struct job_verdict *ret);

/* Appends a member of a JSON object to *ret as plain text, or nothing if the member is missing. */
void holder_member_text(const struct json_value *object, const char *key, struct buf *ret);

/* Returns the pid in a member of a holder's description, or 0 if it is missing or invalid. */
pid_t holder_member_pid(const struct json_value *object, const char *key);

/* Returns the wall-clock time in a member of a JSON object, or 0 if it is missing. */
int64_t holder_member_time(const struct json_value *object, const char *key);

/* Adds the text from holder_member_text() to a table as its next cell. */
void holder_add_cell(struct table *table, const struct json_value *object, const char *key);

/* Returns true if the holder runs on this host. */
bool holder_is_on_this_host(const struct holder *holder);

/* Adds a cell with the time in a member, without the fraction of a second. */
void holder_add_time_cell(struct table *table, const struct json_value *object, const char *key);

#endif
