/*
 * keyfile: the cluster key in a file that only its owner may read.
 *
 * A key is a line of 64 hex digits; `raftctl keygen` writes them in lower case.  While the key of
 * a cluster is being changed, there are two such lines: connections to others use the first key,
 * and callers may use either.
 */
#ifndef SHOAL_OS_ACCESS_KEYFILE_H
#define SHOAL_OS_ACCESS_KEYFILE_H

#include "base/buf.h"
#include "base/crypt.h"
#include "base/err.h"
#include "base/span.h"

/*
 * Reads the first cluster key into `key`.  Unless `other` is NULL, it receives the second key, or a
 * copy of the first if the file has only one.  Fails like secret_read() if other users can access
 * the file, or with EBADMSG if a key is invalid; the message does not quote the key.  No copies
 * stay in memory except `key` and `other`, which the caller wipes with crypt_wipe().
 *
 * This function also initializes libsodium, whose CPU detection makes encryption three times as
 * fast.
 */
int keyfile_read(const char *path, unsigned char key[CRYPT_KEY_LEN], unsigned char *other,
                 struct err *e);

/* Appends the cluster key as a line of hex digits.  The caller must wipe b with secret_done(). */
void keyfile_put(struct buf *b, const unsigned char key[CRYPT_KEY_LEN]);
/*
 * Parses a text that contains exactly one key, with any kind of line ending (see base/text_file.h).
 * Otherwise returns false and wipes `key`.
 */
bool keyfile_parse(struct span text, unsigned char key[CRYPT_KEY_LEN]);

/*
 * Atomically and durably replaces the contents of a key file with `key` and, unless it is NULL,
 * `second`.  The file keeps its mode, and symbolic links to it are kept.  Fails like
 * file_rewrite(), or with EPERM if the file belongs to another user, who would lose access to it.
 */
int keyfile_replace(const char *path, const unsigned char key[CRYPT_KEY_LEN],
                    const unsigned char *second, struct err *e);

#endif
