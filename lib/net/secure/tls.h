/*
 * tls: the server side of TLS, for clients without the cluster key, such as curl, browsers and
 * Prometheus.
 *
 * Like channel.h, this is a layer between a connection and its protocol, which decrypts bytes from
 * the network and encrypts bytes for the network.  OpenSSL implements TLS 1.2 and 1.3, on memory
 * buffers instead of a socket.  The library is loaded only if a server has a certificate.
 * tls_client.h creates contexts and streams for the client side.
 */
#ifndef SHOAL_NET_SECURE_TLS_H
#define SHOAL_NET_SECURE_TLS_H

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

/*
 * First byte that a TLS client sends: the type of a handshake record.  No HTTP message starts with
 * it.
 */
#define TLS_FIRST_BYTE 0x16

/* Paths of the server's TLS files, which are in PEM format. */
struct tls_config {
	const char *cert; /* The server's certificate, followed by its chain up to the CA. */
	/* The certificate's private key.  Only the file's owner may have read permission. */
	const char *key;
	/* The CA that signs client certificates, or NULL to not ask for client certificates. */
	const char *client_ca;
};

/* A TLS context: the certificate that a server presents, and the CA whose clients it accepts. */
struct tls;

/*
 * Loads OpenSSL and the configured files.  Returns NULL on error: EBADMSG for an invalid file or a
 * private key that does not match the certificate, EPERM as in secret_read(), ENOTSUP if OpenSSL is
 * missing, or another errno.
 */
struct tls *tls_open(const struct tls_config *cfg, struct err *e);
/* Returns the time at which the server's certificate expires, in Unix seconds, or 0 if unknown. */
int64_t tls_expiry_s(const struct tls *t);
/* Releases the TLS context, which may be NULL.  Existing streams keep working. */
void tls_close(struct tls *t);

/* Creates the TLS state for a new connection.  Returns NULL on error (ENOMEM). */
struct tls_stream *tls_stream_new(struct tls *t, struct err *e);
/* Frees the TLS state of a connection.  s may be NULL. */
void tls_stream_free(struct tls_stream *s);

/*
 * Consumes bytes from the network, which may be split anywhere.  Appends decrypted data to `plain`,
 * and TLS messages for the client to `out`, even on error.  Errors (EPROTO or ENOMEM) are
 * permanent.
 */
int tls_feed(struct tls_stream *s, struct span bytes, struct buf *plain, struct buf *out,
             struct err *e);

/* Returns true if the handshake is complete, so that data may be sent. */
bool tls_is_open(const struct tls_stream *s);
/* Returns true if the client has announced the end of its stream (close_notify). */
bool tls_has_ended(const struct tls_stream *s);
/* Returns true if the client presented a certificate that client_ca signed. */
bool tls_has_client_certificate(const struct tls_stream *s);
/*
 * Returns true if the stream's client CA differs from that of `current`, and the client either was
 * authenticated by the old CA or still could be because its handshake is not complete.
 */
bool tls_has_old_ca(const struct tls_stream *s, const struct tls *current);

/*
 * Encrypts `plain` and appends the result to `out`.  Use buf_ok() on `out` to check for errors such
 * as a lack of memory.
 */
void tls_encrypt(struct tls_stream *s, struct span plain, struct buf *out);
/* Appends the TLS message that announces the end of the stream (close_notify). */
void tls_put_close_notify(struct tls_stream *s, struct buf *out);

#endif
