/* httpc_curl: sends a request of httpc through libcurl. */
#ifndef SHOAL_NET_CLIENT_HTTPC_CURL_H
#define SHOAL_NET_CLIENT_HTTPC_CURL_H

#include "net/client/httpc_impl.h"

/*
 * Sends r in place of x->r to the current host, follows redirects, and stores the final reply in
 * c->in.  silence_ns is the deadline for a silent host.  Returns -1 on error: EKEYREJECTED
 * (untrusted server certificate), ETIMEDOUT, ECONNREFUSED, EMSGSIZE, ENOMEM, ELOOP (too many
 * redirects), EINVAL, ECANCELED, or ECONNRESET for all other errors.
 */
int httpc_curl_call(struct httpc *c, struct exchange *x, const struct httpc_request *r,
                    int64_t silence_ns, struct err *e);

/* Reads at least one byte of a request's file, from an offset below its size. */
ssize_t httpc_read_file(const struct httpc_file *f, uint64_t at, char *to, size_t max,
                        struct err *e);

#endif
