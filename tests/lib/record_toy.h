/*
 * record_toy: a recorded temporary directory, for the tests of record_io itself.
 *
 * These functions fail the cmocka test on any error, except those that read images, because a check
 * must not longjmp.
 */
#ifndef SHOAL_TESTS_LIB_RECORD_TOY_H
#define SHOAL_TESTS_LIB_RECORD_TOY_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "os/file.h"
#include "record_io.h"

struct toy {
	char *dir;
	int fd; /* A descriptor of dir. */
	const struct io *io;
	struct record_io *r;
	struct record_options options; /* The seed is $SEED, or 1 by default. */
	struct err e;
	unsigned n[8]; /* Counters in which the checks tally the cases that they see. */
};

struct toy toy_open(const struct io *base, bool (*mapped)(const char *path));
void toy_close(struct toy *t);

/* Checks all images, and returns their number. */
long toy_images(struct toy *t, record_check *check);

int toy_create(struct toy *t, const char *name);
void toy_write(struct toy *t, int fd, size_t at, char c, size_t n);
/* Creates a file with n bytes of c, syncs the file and the root, and returns its descriptor. */
int toy_durable(struct toy *t, const char *name, char c, size_t n);
void toy_rename(struct toy *t, const char *from, const char *to);
void toy_sync_dir(struct toy *t, const char *name);

/*
 * Reads a file of an image into b.  Returns 1 on success, 0 if the file does not exist, or -1 on
 * error.
 */
int toy_load(const struct record_image *im, const char *name, struct buf *b);
bool toy_exists(const struct record_image *im, const char *name);
/* Returns true if a file of an image consists of exactly n bytes of c. */
bool toy_holds(const struct record_image *im, const char *name, char c, size_t n);

#endif
