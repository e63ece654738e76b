/*
 * tls_client: the client side of TLS, for protocols that libcurl does not handle.
 *
 * The server's certificate and host name are always verified.  Contexts and streams are the types
 * of tls.h, whose functions encrypt data and free them.
 */
#ifndef SHOAL_NET_SECURE_TLS_CLIENT_H
#define SHOAL_NET_SECURE_TLS_CLIENT_H

#include "base/url/url.h"
#include "net/secure/tls.h"

/* Paths of files in PEM format.  Each may be NULL. */
struct tls_client_config {
	const char *ca;       /* The only certificates to trust. */
	const char *extra_ca; /* Without `ca`, certificates to trust besides the system's. */
	const char *cert;     /* The client's certificate. */
	const char *key; /* Its private key.  Only the file's owner may have read permission. */
};

/* The certificates to trust, as borrowed paths that may be NULL. */
struct tls_trust {
	const char *only;     /* Replaces the system's certificates, and `extra`. */
	const char *extra[2]; /* Trusted besides the system's certificates. */
	const char *setting;  /* Where users name a private CA, or NULL for SHOAL_CA_FILE. */
};

/* The server's certificate must be valid for one of these borrowed host names or IP addresses. */
struct tls_server_names {
	const char *name;
	const struct url *aliases; /* A URL whose hosts are accepted too, or NULL. */
};

/*
 * Loads OpenSSL and the configured files.  Returns NULL on error: EOPNOTSUPP if OpenSSL is missing
 * or a file is invalid, EPERM as in secret_read(), or another errno.
 */
struct tls *tls_client_open(const struct tls_client_config *cfg, struct err *e);

/* Also trusts the certificates in a file.  Does nothing if `path` is NULL. */
int tls_client_add_ca(struct tls *t, const char *path, struct err *e);

/*
 * Makes an SSL_CTX of a loaded library trust exactly the certificates of t, which must outlive it.
 * Fails with EINVAL if that library uses another TLS library.
 */
int tls_client_share_trust(struct tls *t, void *library, void *ssl_ctx, struct err *e);

/* Starts a handshake, and appends its first message to `out`.  Returns NULL on error. */
struct tls_stream *tls_client_connect(struct tls *t, struct tls_server_names names, struct buf *out,
                                      struct err *e);

/*
 * Works like tls_feed().  Fails with EPERM if either side refuses the certificate of the other,
 * and with EOPNOTSUPP if the server does not use TLS.  After a failure, `out` must not be sent.
 */
int tls_client_feed(struct tls_stream *s, struct span bytes, struct buf *plain, struct buf *out,
                    struct err *e);

#endif
