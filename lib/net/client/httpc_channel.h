/* httpc_channel: opens an encrypted channel for the blocking HTTP client in httpc.c. */
#ifndef SHOAL_NET_CLIENT_HTTPC_CHANNEL_H
#define SHOAL_NET_CLIENT_HTTPC_CHANNEL_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "net/secure/channel.h"

/*
 * Performs the client handshake on a newly connected, non-blocking socket, and returns the open
 * channel.  The last bytes of the handshake are left in `out`, to be sent with the request.
 * Returns NULL on error: ETIMEDOUT, ECONNRESET, or an error of channel_feed().
 */
struct channel *httpc_open_channel(int fd, const unsigned char key[CRYPT_KEY_LEN], struct buf *out,
                                   int64_t deadline_ns, struct err *e);

#endif
