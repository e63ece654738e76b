/* bearer: reads the access token that a client sends to a daemon. */
#ifndef SHOAL_TOOL_STORE_BEARER_H
#define SHOAL_TOOL_STORE_BEARER_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/url/url.h"

/*
 * Appends the value of the Authorization header, with the access token from $SHOAL_TOKEN_FILE.
 * Appends nothing if that variable is unset.  The caller frees b with secret_done().
 *
 * Exits with status 78 if the token would leave the loopback interface unencrypted, unless
 * $SHOAL_ALLOW_PLAINTEXT is set.  is_encrypted means that the connection is encrypted with the
 * cluster key.
 */
void read_bearer_token(struct buf *b, const struct url *url, bool is_encrypted);

#endif
