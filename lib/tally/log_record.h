/*
 * log_record: parses a log line in one of the three formats of os/log.h.
 *
 * `jlog run` uses it to recognize lines that were written by another jlog inside the wrapped
 * command.
 */
#ifndef SHOAL_TALLY_LOG_RECORD_H
#define SHOAL_TALLY_LOG_RECORD_H

#include "base/span.h"
#include "os/log.h"

/* Maximum number of fields in a line, including ts, level and msg. */
#define LOG_RECORD_FIELDS_MAX 64
#define LOG_RECORD_KEY_MAX    64

/*
 * A parsed log line.  Its strings point into `text`, which the caller zeroes first and releases
 * with buf_done().
 */
struct log_record {
	enum log_level level;
	const char *msg;
	struct log_field fields[LOG_RECORD_FIELDS_MAX];
	size_t count;
	struct buf text;
};

/*
 * Returns true if `key` is a valid field name: a letter or '_', followed by letters, digits, '_',
 * '.' and '-', with at most LOG_RECORD_KEY_MAX bytes.
 */
bool log_record_is_key(struct span key);

/*
 * Parses a line without its newline.  Returns false if it is not a log record in the given format.
 * In the human-readable format, the fields cannot be separated from the message, so they remain
 * part of it.
 */
bool log_record_parse(struct log_record *r, enum log_format format, struct span line);

#endif
