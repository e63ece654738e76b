/*
 * evlog: the exit statuses and option ids that all verbs of evlog(1) share.
 *
 * The program parses options, prints messages and chooses exit statuses.  The event format and the
 * storage engine are in lib/evlog.  Each folder implements a group of verbs, and the header that is
 * named after the folder is its interface.  As everywhere in cmd/, a function that cannot handle an
 * error prints it and exits.
 */
#ifndef SHOAL_CMD_EVLOG_H
#define SHOAL_CMD_EVLOG_H

#include "tool/opt.h"

/* Exit statuses that are specific to evlog. */
enum evlog_status {
	STATUS_DAMAGED = 8,
	STATUS_CONFLICT = 10,
	STATUS_ID_REUSED = 11,
	STATUS_DELETED = 12, /* The stream was deleted permanently. */
	STATUS_REJECTED = 13
};

/* Ids of the long options that have no short form, for all verbs. */
enum long_option {
	OPT_ACCEPT = OPT_LONG + 1,
	OPT_AFTER,
	OPT_ALL,
	OPT_ARRAY,
	OPT_AT,
	OPT_ATOMIC,
	OPT_BATCH,
	OPT_BEFORE,
	OPT_CHECK,
	OPT_COMMAND,
	OPT_COMMIT,
	OPT_COPY,
	OPT_DEEP,
	OPT_DRY_RUN,
	OPT_EACH,
	OPT_FORCE,
	OPT_FROM,
	OPT_GROUP,
	OPT_HARD,
	OPT_ID_FROM,
	OPT_INIT,
	OPT_INTO,
	OPT_LOG_ONLY,
	OPT_MAX_AGE,
	OPT_MAX_COUNT,
	OPT_MAX_LAG,
	OPT_MAX_TRIES,
	OPT_MIN_SEQ,
	OPT_MOVE,
	OPT_NONE,
	OPT_ONCE,
	OPT_PARK,
	OPT_RAW,
	OPT_REBUILD,
	OPT_RETRY_FOR,
	OPT_SCHEMA,
	OPT_SEGMENT_SIZE,
	OPT_SHARED,
	OPT_SINCE,
	OPT_SKIP_DAMAGED,
	OPT_SNAPSHOT_EVERY,
	OPT_STATUS_FD,
	OPT_STREAM,
	OPT_TAKE,
	OPT_TEXT,
	OPT_TIMEOUT,
	OPT_TO,
	OPT_UNTIL,
	OPT_UNTIL_IDLE
};

#endif
