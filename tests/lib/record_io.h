/*
 * record_io: generates the disk states that a power failure could leave during one run of a
 * program.
 *
 * A recording implementation of struct io performs each call and records it.  For each moment
 * between two calls, the recorder then builds images: directory trees as the disk could hold them
 * if the power had failed at that moment.  The caller's check opens each image as the program would
 * after a restart, and verifies that everything acknowledged up to that moment is still there.  The
 * test records acknowledgements as marks.  An abridged example:
 *
 *	static int check(const struct record_image *im, void *arg, struct err *e)
 *	{
 *	        struct store *s = store_open(im->dir, e);
 *	        int r = 0;
 *	        if (s == NULL)
 *	                return err_wrap(e, "recover");
 *	        if (record_image_marked(im, "stored 7") && !store_has(s, 7))
 *	                r = err_set(e, EIO, "7 was acknowledged and is gone");
 *	        store_close(s);
 *	        return r;
 *	}
 *
 * The test itself:
 *
 *	struct record_io *r = record_io_start(&(struct record_setup){.root = dir}, &io, &e);
 *	struct record_options o = RECORD_OPTIONS_DEFAULT;
 *	s = store_open_with(io, dir, &e);
 *	store_put(s, 7, "x", &e);
 *	record_io_mark(r, "stored %d", 7);
 *	store_close(s);
 *	o.seed = seed;
 *	n = record_io_images(r, &o, check, NULL, &e);
 *	if (n < 0)
 *	        fail_msg("%s", e.msg);
 *	record_io_free(r);
 *
 * A mark stands for the moment at which a client has seen the reply.  The check may change the
 * image, as recovery does.  The error message names the crash point, the image and the seed.  A
 * check fails by returning -1 and setting *e.  It must not use cmocka's assert_*(), whose longjmp
 * would leave the temporary directory in place.
 *
 * File data after a crash.  fdatasync or fsync of a file makes its data and its size durable.  Each
 * 512-byte sector written since then is independently new, old, or as it was between two writes.  A
 * lost sector beyond the old data reads as zeros.  The size is the durable size, the size after any
 * later call, or a multiple of 4096 bytes inside a write that extended the file.  After a
 * truncation that is not yet durable, the file may be long again, with the rest of its last
 * 4096-byte block unchanged or zero.  An fallocate that keeps the size changes nothing.  A failed
 * fdatasync or fsync makes nothing durable.  The data that was unsynced at that point stays lost
 * even after a later successful sync, in each 4096-byte page that was not written again.
 *
 * Names after a crash.  Creating, renaming, linking or removing a name, or creating a directory, is
 * durable after an fsync of the containing directory; an fsync of the file does nothing for its
 * name.  A rename between directories is durable once either directory is synced.  Of the later
 * operations, each directory independently keeps a prefix.  (ext4 promises more: one order for all
 * directories.)  With any_order, any subset is kept.  A failed fsync of a directory has no effect.
 * In both modes a rename is atomic, and a file that still exists never loses its last name.  A file
 * without a name is not in the image.  A file that was renamed before it was synced may appear
 * under the new name, empty or partial.
 *
 * Mapped files.  A store through a shared mapping is not a call.  Files whose path satisfies
 * setup.mapped are therefore compared with their last known state at each call.  Keep them small (a
 * few MB), because each call reads them completely.  They are treated as disposable: each image
 * with such files comes in three variants, with all of them current, as of their last sync (empty
 * if never synced), or zeroed at their current size.
 *
 * Choice of images.  There is a crash point before each call that changed something, and one at the
 * end.  Marks set since the previous call count as seen.  Each point has an image with all unsynced
 * changes lost, an image with all of them kept, and `mixes` random images.  Images with equal
 * contents and the same number of marks are checked only at the first such point, so a check must
 * decide by marks, not by im->crash.  If there are more than max_images, the points get equal
 * shares.  The same recording, options and seed give the same images.  Each image consists of new
 * files, on tmpfs if available; building it takes about 0.5 ms for a store of a dozen files and 400
 * KB.
 *
 * Limits.  Only one process and one thread are recorded; a child's calls are not.  All changes
 * under the root must go through the table, except stores to mapped files.  record_io_images()
 * compares the recording with the root and fails if they differ, so leave the root as the last call
 * left it.  Mapped files may be created or changed by other means.  Only regular files and
 * directories are supported, and the mode is the only attribute that an image preserves.  Paths are
 * used literally, so they must not end in a slash.  Recorders nest: a check may start a recorder on
 * its image, to crash the recovery as well.
 *
 * Use with fault_io.  Pass the fault table as the recorder's base, so that the recorder sees failed
 * syncs.  For faults with `after`, put the fault table on top of the recorder instead, because the
 * recorder assumes that a failed call had no effect.
 */
#ifndef SHOAL_TESTS_LIB_RECORD_IO_H
#define SHOAL_TESTS_LIB_RECORD_IO_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "os/file.h"

struct record_io;

struct record_setup {
	const char *root;      /* An existing directory.  Its current contents count as durable. */
	const struct io *base; /* The underlying table, or NULL for io_os. */
	/*
	 * Returns true if the file at this path, relative to the root, is written through a
	 * mapping.
	 */
	bool (*mapped)(const char *path);
};

/*
 * Reads the current contents of the root and starts recording.  *ret_io is set to the table for the
 * code under test.  That table always feeds the most recently started recorder that is not yet
 * freed.
 */
struct record_io *record_io_start(const struct record_setup *setup, const struct io **ret_io,
                                  struct err *e);

/* Frees a recorder, which may be NULL.  The previously started recorder becomes active again. */
void record_io_free(struct record_io *r);

/* Adds a mark, a text of at most 255 bytes that describes what clients have seen by now. */
void record_io_mark(struct record_io *r, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* Returns the number of recorded calls.  Only calls that changed something are recorded. */
size_t record_io_calls(const struct record_io *r);

enum record_mix { RECORD_LOST, RECORD_KEPT, RECORD_RANDOM };
enum record_mapped { RECORD_MAPPED_KEPT, RECORD_MAPPED_OLD, RECORD_MAPPED_ZERO };

struct record_image {
	const char *dir; /* The root as the crash left it.  The check may change it. */
	/* A description such as "crash 17 of 80 after pwrite 'log/1' 300 at 512: mix 2, ...". */
	const char *name;
	const char *const *marks; /* The texts from record_io_mark() before the crash, in order. */
	size_t n_marks;
	size_t crash; /* Number of calls before the crash, from 0 to record_io_calls(). */
	enum record_mix mix;
	enum record_mapped mapped; /* RECORD_MAPPED_KEPT if the image has no mapped file. */
	uint64_t seed;             /* The seed from the options. */
};

bool record_image_marked(const struct record_image *im, const char *mark);

/* Returns the number of the image's marks that begin with `prefix`. */
size_t record_image_count(const struct record_image *im, const char *prefix);

struct record_options {
	uint64_t seed;
	size_t max_images; /* Maximum total number of images. */
	unsigned mixes;    /* Number of random images per crash point. */
	/*
	 * If true, a crash may keep any subset of the unsynced operations on names, such as
	 * renames.  If false, it keeps a prefix of each directory's operations.  See "Names after a
	 * crash" above.
	 */
	bool any_order;
	/* Check only this crash point, to debug a failure.  SIZE_MAX checks all. */
	size_t only_crash;
	/* Where images are built.  NULL selects /dev/shm, $TMPDIR or /tmp, in that order. */
	const char *tmp;
};

#define RECORD_OPTIONS_DEFAULT                                                    \
	(struct record_options)                                                   \
	{                                                                         \
		.seed = 1, .max_images = 4000, .mixes = 4, .only_crash = SIZE_MAX \
	}

typedef int record_check(const struct record_image *im, void *arg, struct err *e);

/*
 * Builds the images and calls `check` for each, until it returns a value other than 0. Returns the
 * number of images checked, or -1 on error.  If a check failed, *e contains the image's name, the
 * check's message, and the directory in which a fresh copy of the image is kept.  It also fails if
 * the recording is incomplete (see Limits above) or an image cannot be built.
 */
long record_io_images(struct record_io *r, const struct record_options *o, record_check *check,
                      void *arg, struct err *e);

#endif
