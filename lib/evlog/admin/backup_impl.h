/* backup_impl: the definitions shared by backup.c and restore.c. */
#ifndef SHOAL_EVLOG_ADMIN_BACKUP_IMPL_H
#define SHOAL_EVLOG_ADMIN_BACKUP_IMPL_H

#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/hash.h"
#include "os/file.h"

#define MANIFEST      "MANIFEST"
#define MANIFEST_MAX  (64u << 20)
/* Suffix of a staged file, which gets its final name after the new MANIFEST is written. */
#define STAGED_SUFFIX ".new"
#define CURSOR_WORD   "cursor "
#define RESTORING     "FORMAT.restore" /* Name of the FORMAT file until the restore is complete. */
#define HEX_LEN       ((size_t)2 * HASH_BLAKE2B_LEN)

void backup_put_hex(char to[HEX_LEN + 1], const unsigned char h[HASH_BLAKE2B_LEN]);

/*
 * Copies the first n bytes of the file `from` to `name` in `dir`, atomically and with a sync, and
 * computes their hash.  If dir is negative, only computes the hash.
 */
int backup_copy_file(const struct io *io, int from, uint64_t n, int dir, const char *name,
                     mode_t mode, char ret_hash[HEX_LEN + 1], struct err *e);

/*
 * Parses the first line of a MANIFEST into the store's uuid and the last sequence.
 */
int backup_parse_manifest(const struct buf *m, char uuid[33], uint64_t *last, struct err *e);

#endif
