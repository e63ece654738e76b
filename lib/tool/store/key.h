/* key: reads a client's cluster key from $SHOAL_KEY_FILE, and generates new keys. */
#ifndef SHOAL_TOOL_STORE_KEY_H
#define SHOAL_TOOL_STORE_KEY_H

#include "base/buf.h"
#include "base/crypt.h"
#include "tool/opt.h"

/*
 * Reads the cluster key into `room` and returns it; the caller wipes it after use.  Returns NULL if
 * the variable is unset, in which case connections are not encrypted.  Exits with status 78 if the
 * file is not a valid key file or is accessible to other users.
 */
const unsigned char *tool_key(unsigned char room[CRYPT_KEY_LEN]);

/*
 * Reads the cluster key again, so that a long-running program picks up a rotated key.  Returns
 * false if no valid key can be read.  Used as read_key in struct httpc_config.
 */
bool tool_reread_key(unsigned char ret[CRYPT_KEY_LEN]);

/* Appends 64 random hex digits.  The caller frees b with secret_done(). */
void key_append_random(struct buf *b);
/* Durably creates a key file with this cluster key, as keygen does.  Exits if the file exists. */
void key_write_file(const char *path, const unsigned char key[CRYPT_KEY_LEN]);
/* Writes a new cluster key like key_write_file(), or prints it if `path` is NULL. */
void key_generate(const char *path);

#endif
