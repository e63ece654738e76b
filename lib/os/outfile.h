/*
 * outfile: writes an output file that the user has named, so that a partial file is never visible.
 *
 *		struct outfile f;
 *		if (outfile_open(&f, path, 0600, &e) < 0) ...
 *		n = outfile_write(&f, bytes, &e);
 *		n = n == 0 ? outfile_publish(&f, &e) : (outfile_abandon(&f), -1);
 *
 * If the path is a regular file or does not exist, the output goes to a temporary file in the same
 * directory, which is then renamed.  A symbolic link is kept, and its target is replaced.  Pipes,
 * devices and stdout (named "-") cannot be replaced, so they are written directly.
 *
 * A link that belongs to another user, except root, is refused with EPERM, because it could point
 * to any of our files.  In a directory that others can write, use untrusted_check() to refuse all
 * links.
 */
#ifndef SHOAL_OS_OUTFILE_H
#define SHOAL_OS_OUTFILE_H

#include <limits.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"
#include "base/span.h"
#include "os/file.h"

struct outfile {
	/* Public: the empty temporary file, or the destination itself if is_direct is set. */
	int fd;
	bool is_direct; /* Output goes straight to the destination, without a temporary file. */
	/*
	 * The destination's directory.  It and the names are public, and valid unless is_direct is
	 * set.
	 */
	int dir;
	char name[NAME_MAX + 1], temp[FILE_TEMP_MAX];
};

/*
 * Opens the output.  A new file gets exactly `mode`.  Opening a FIFO blocks until it has a reader.
 */
int outfile_open(struct outfile *f, const char *path, mode_t mode, struct err *e);
int outfile_write(struct outfile *f, struct span bytes, struct err *e);
/*
 * Renames the temporary file to its final name and closes it.  On failure returns -1 and leaves the
 * previous file in place.
 */
int outfile_publish(struct outfile *f, struct err *e);
/* Like outfile_publish(), but also syncs the data and the directory to disk. */
int outfile_publish_synced(struct outfile *f, struct err *e);
/*
 * Closes the output and removes the temporary file.  Output that was written directly cannot be
 * undone.
 */
void outfile_abandon(struct outfile *f);

/* Opens, writes and publishes a whole file in one call, without syncing it. */
int outfile_put(const char *path, struct span bytes, mode_t mode, struct err *e);

#endif
