/*
 * secret: reads a file that other users must not be able to read, such as an access token or a key.
 *
 * The file must belong to us and have mode 0600 or 0400, belong to root and have at most mode 0640,
 * or be a systemd credential (LoadCredential= and similar).  Root chooses the group that may read
 * its file, as Kubernetes does with fsGroup and Debian with the group ssl-cert.
 */
#ifndef SHOAL_OS_ACCESS_SECRET_H
#define SHOAL_OS_ACCESS_SECRET_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/url/url.h"

/*
 * Appends the contents of a secret file to b.  Fails with EPERM if other users may read the file,
 * with EFBIG if it is longer than `max` bytes, or with the error of open(2).  Error messages never
 * quote the contents.  The caller must wipe b with secret_done().
 */
int secret_read(const char *path, size_t max, struct buf *b, struct err *e);
/*
 * Appends the password from the file that the URL's password-file parameter names, without trailing
 * newlines, or else the password that secret_keep_password() has for the URL's user and hosts.
 * Returns 1 on success, 0 if there is no password, or -1 on error.  The caller wipes b.
 */
int secret_read_for_url(const struct url *url, struct buf *b, struct err *e);

/*
 * Keeps a password that came from the environment, still with its %xx escapes, in the variable
 * SHOAL_PASSWORDS.  Child processes can then be given the URL without it.
 */
#define SECRET_PASSWORDS "SHOAL_PASSWORDS"
int secret_keep_password(const struct url *url, struct span password, struct err *e);

/* Returns true if the file is below $CREDENTIALS_DIRECTORY, and thus a copy made by systemd. */
bool secret_is_credential(const char *path);

/* Overwrites the buffer's bytes and then frees them. */
void secret_done(struct buf *b);

#endif
