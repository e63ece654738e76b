/*
 * dump: the text formats for exporting and importing keys with their values and flags.
 *
 *	{"key":"a","value":"hello","flags":"0"}                 a line of `raftctl export`
 *	[{"key": "a", "flags": 0, "value": "aGVsbG8="}, ...]    `consul kv export`
 *
 * Pure.  In the line format, a key or value that is not UTF-8 is written as key_base64 or
 * value_base64.  An array must be Consul's, with values in base64 and numeric flags.  Field names
 * in an array are case-insensitive, so the reply to GET /v1/kv/?recurse is accepted too.  Unknown
 * fields are ignored.
 *
 * The reader accepts everything that the writer produces, up to raftd's largest key and value.
 */
#ifndef SHOAL_RAFTD_CONSUL_DUMP_H
#define SHOAL_RAFTD_CONSUL_DUMP_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/json/json_lines.h"
#include "base/json/json_split.h"
#include "base/span.h"

/* Appends "name":"text", or "name_base64":"..."  if the bytes are not UTF-8. */
void dump_put_bytes(struct buf *to, const char *name, struct span bytes);
/* Appends an entry as a JSON object, without a newline. */
void dump_put(struct buf *to, struct span key, struct span value, uint64_t flags);
/* Adds "temporary":true to the object that dump_put() has just appended. */
void dump_mark_temporary(struct buf *to);

struct dump_entry {
	struct buf key, value;
	uint64_t flags;
	bool is_temporary; /* Set if the key would have been deleted when its session ended. */
};

/*
 * Maximum length of an entry's JSON text.  An escaped byte takes 6 characters, and Consul can be
 * configured to allow larger values than raftd.
 */
#define DUMP_TEXT_MAX ((size_t)8 << 20)

/* A streaming reader for a dump.  A zeroed struct is ready to read from the start. */
struct dump_in {
	struct buf text; /* The input, to which the caller appends. */
	uint64_t line; /* Line number of the last entry or of the error, for the caller to read. */

	uint64_t lines; /* Number of lines consumed so far. */
	size_t taken;   /* Bytes of `text` consumed so far. */
	bool begun, is_array;
	struct json_split split;  /* Parser state for the array format. */
	struct json_lines record; /* Parser state for the line format. */
};

/*
 * Reads the next entry.  Returns 1 on success; 0 if more input is needed or, with `has_ended`, if
 * there are no more entries; or -1 with EBADMSG for invalid input.
 */
int dump_next(struct dump_in *d, bool has_ended, struct dump_entry *ret, struct err *e);
void dump_in_done(struct dump_in *d);
void dump_entry_done(struct dump_entry *entry);

#endif
