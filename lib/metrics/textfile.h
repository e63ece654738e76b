/*
 * textfile: writes metrics as files for the textfile collector of node_exporter.
 *
 * A stored metric always goes to DIR/tally-NAME.prom, whichever program writes it, because
 * node_exporter reports an error for a series that is in two files.  If that file has the values of
 * another user's store, the metric goes to DIR/tally-NAME.UID.prom, with the label tally_uid.
 */
#ifndef SHOAL_METRICS_TEXTFILE_H
#define SHOAL_METRICS_TEXTFILE_H

#include "base/buf.h"
#include "base/err.h"

/* Replaces a file in the directory atomically, or removes the file if the text is empty. */
int textfile_replace(const char *dir, const char *file, const struct buf *text, struct err *e);

/* Writes the file of a metric, or removes that file if the metric has no series. */
int textfile_write(const char *dir, int store, const char *name, const struct buf *series,
                   struct err *e);

/*
 * Writes the file of a metric that has changed.  The store remembers `dir`, so that a later call
 * with NULL does not leave an old value there.  The removal of the metric makes it forget `dir`.
 */
int textfile_update(const char *dir, int store, const char *name, const struct buf *series,
                    struct err *e);

/*
 * Reads a metric from the store with the descriptor `store`, and writes its file.  Does nothing if
 * the store has never had that metric.
 */
int textfile_export(const char *dir, int store, const char *name, struct err *e);

#endif
