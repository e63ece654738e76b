/*
 * gzip_dynamic: compresses a buffer with zlib, which is loaded only when it is needed.
 *
 * This is for tools that rarely compress and must start quickly.  Programs that link zlib use
 * base/gzip.h.
 */
#ifndef SHOAL_OS_LOAD_GZIP_DYNAMIC_H
#define SHOAL_OS_LOAD_GZIP_DYNAMIC_H

#include "base/buf.h"

/* Appends `data` as one gzip stream.  Fails with ENOMEM, or with ENOSYS if zlib is missing. */
int gzip_dynamic_compress(struct buf *to, struct span data, struct err *e);

#endif
