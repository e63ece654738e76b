/*
 * contents: the file CONTENTS, which lists the stores that a backup includes and omits.
 *
 * The first line is a JSON object that describes the backup.  Each further line is an object that
 * describes one store.
 */
#ifndef SHOAL_CMD_SHOAL_BACKUP_CONTENTS_H
#define SHOAL_CMD_SHOAL_BACKUP_CONTENTS_H

#include "base/buf.h"
#include "base/err.h"
#include "base/json/json.h"
#include "base/span.h"
#include "host/store.h"

#define CONTENTS_FILE "CONTENTS"

struct contents {
	/* Serial number among the host's backups, independent of its clock.  0 if not recorded. */
	uint64_t number;
	const char *host; /* The name under which vigil knew the host, or NULL if not recorded. */
	struct store_list stores;
};

/*
 * Reads the CONTENTS file of a backup.  Version 0.1.0 did not write that file, so if it is missing,
 * the stores are recognized by the names which that version used.
 */
int contents_read(struct contents *c, int dir, struct err *e);
int contents_write(const struct contents *c, int dir, struct err *e);

/* Sets the id and the last sequence of an event store from its copy in a backup. */
int contents_read_manifest(struct host_store *s, int backup, struct err *e);

/* Prints the stores as a table, or as lines of JSON. */
void contents_print(const struct contents *c);
void contents_print_json(const struct contents *c);

/*
 * JSON helpers, which are also used for the lists of files.  The getters return NULL for a missing
 * or invalid string.  NULL and 0 are not written.
 */
void contents_put_text(struct buf *line, const char *key, const char *text);
void contents_put_number(struct buf *line, const char *key, uint64_t number);
const char *contents_get_text(const struct json_doc *d, const char *key);
void contents_put_ownership(struct buf *line, const char *key, const struct ownership *o);
struct ownership contents_get_ownership(const struct json_doc *d, const char *key);

/* Parses "OWNER:GROUP:MODE", which is terminated by a slash or by the end of the string. */
struct ownership contents_parse_ownership(const char *text);

/* Parses the next line of *rest as JSON.  Returns 1 on success, 0 at the end, or -1 on error. */
int contents_next_line(struct span *rest, struct json_doc *d, struct err *e);

/*
 * Returns true if the name is a valid directory entry: not empty, "."  or "..", and without a
 * slash.
 */
bool contents_is_file_name(const char *name);

#endif
