/*
 * httpc_curl: TLS, proxies and redirects for httpc, implemented with libcurl.
 *
 * libcurl is loaded only when it is needed, because linking it would add 4 ms to every start of
 * every tool.
 */
#ifndef SHOAL_NET_CLIENT_HTTPC_CURL_H
#define SHOAL_NET_CLIENT_HTTPC_CURL_H

#include "base/buf.h"
#include "net/client/httpc.h"

/* The loaded libcurl library and one easy handle. */
struct httpc_curl;

/*
 * Loads libcurl and creates a handle.  Returns NULL on error: ENOTSUP if libcurl is not installed,
 * or ENOMEM.
 */
struct httpc_curl *httpc_curl_open(struct err *e);
void httpc_curl_close(struct httpc_curl *k); /* Frees the libcurl handle.  k may be NULL. */

struct httpc_curl_request {
	const struct httpc_config *cfg;
	const struct httpc_request *r;
	const char *host;    /* Host and port, such as "example.org:443". */
	int64_t deadline_ns; /* Deadline on the clock_mono_ns() clock, or WAIT_FOREVER. */
	/* Set by httpc_curl_call(): true if any part of the request may have been sent. */
	bool sent;
	bool body_delivered; /* Set likewise: on_body_piece() was called. */
};

/*
 * Sends a request once, following redirects.  Appends the final reply to *reply in HTTP/1.1 format,
 * with a Content-Length and without any encoding or bytes that on_body_piece() got.  Returns -1 on
 * error: EKEYREJECTED (untrusted server certificate), ETIMEDOUT, ECONNREFUSED, EMSGSIZE, ENOMEM,
 * ELOOP (too many redirects), EINVAL, ECANCELED, or ECONNRESET for all other errors.
 */
int httpc_curl_call(struct httpc_curl *k, struct httpc_curl_request *a, struct buf *reply,
                    struct err *e);

/* Reads at least one byte of a request's file, from an offset below its size. */
ssize_t httpc_read_file(const struct httpc_file *f, uint64_t at, char *to, size_t max,
                        struct err *e);

#endif
