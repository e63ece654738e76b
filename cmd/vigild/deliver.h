/*
 * deliver: posts JSON to an Alertmanager or a peer, and waits for the reply.  The call blocks, so
 * it runs on a worker thread.
 */
#ifndef SHOAL_VIGILD_DELIVER_H
#define SHOAL_VIGILD_DELIVER_H

#include "base/buf.h"
#include "base/crypt.h"
#include "base/err.h"
#include "base/span.h"

/*
 * Posts JSON to `url` with `path` appended.  A status other than 2xx is an error.  `key` is the key
 * for the encrypted channel, as in httpc_config, or NULL.  Unless `reply` is NULL, it receives the
 * body of the reply.
 */
int deliver_json(const char *url, const char *path, struct span body, const unsigned char *key,
                 struct buf *reply, struct err *e);

#endif
