/* tls_impl: the internals that the server side (tls.c) and the client side of TLS share. */
#ifndef SHOAL_NET_SECURE_TLS_IMPL_H
#define SHOAL_NET_SECURE_TLS_IMPL_H

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "net/secure/tls_client.h"

/* Another major version has another ABI, so only the version of the headers may be loaded. */
#define TLS_ABI_VERSION OPENSSL_MSTR(OPENSSL_SHLIB_VERSION)
#define TLS_LIBCRYPTO   "libcrypto.so." TLS_ABI_VERSION
#define TLS_LIBSSL      "libssl.so." TLS_ABI_VERSION

/*
 * The OpenSSL functions that are loaded at run time.  OpenSSL's headers are included only for types
 * and constants.
 */
/* clang-format off */
#define TLS_OF_SSL(use) \
	use(TLS_server_method) use(SSL_CTX_new) use(SSL_CTX_free) use(SSL_CTX_ctrl) \
	use(SSL_CTX_set_options) use(SSL_CTX_use_certificate_chain_file) \
	use(SSL_CTX_use_PrivateKey) use(SSL_CTX_load_verify_file) \
	use(SSL_load_client_CA_file) use(SSL_CTX_set_client_CA_list) \
	use(SSL_CTX_set_verify) use(SSL_CTX_set_session_id_context) use(SSL_new) \
	use(SSL_free) use(SSL_ctrl) use(SSL_pending) use(SSL_set_bio) \
	use(SSL_set_accept_state) use(SSL_read) \
	use(SSL_write) use(SSL_shutdown) use(SSL_get_error) use(SSL_get_shutdown) \
	use(SSL_is_init_finished) use(SSL_get_verify_result) \
	use(SSL_get0_peer_certificate) use(TLS_client_method) use(SSL_set_connect_state) \
	use(OPENSSL_init_ssl) use(SSL_CTX_set_default_verify_dir) \
	use(SSL_CTX_set_default_verify_file) use(SSL_CTX_set_cert_verify_callback) \
	use(SSL_CTX_get_cert_store) use(SSL_CTX_get0_certificate)
#define TLS_OF_CRYPTO(use) \
	use(BIO_new) use(BIO_s_mem) use(BIO_new_mem_buf) use(BIO_free) use(BIO_read) \
	use(BIO_write) use(BIO_ctrl_pending) use(PEM_read_bio_PrivateKey) \
	use(EVP_PKEY_free) use(ERR_get_error) use(ERR_clear_error) \
	use(ERR_reason_error_string) use(ERR_peek_error) use(X509_check_host) \
	use(X509_check_ip_asc) use(X509_verify_cert) use(X509_verify_cert_error_string) \
	use(X509_STORE_set_flags) use(X509_STORE_CTX_new) use(X509_STORE_CTX_free) \
	use(X509_STORE_CTX_init) use(X509_STORE_CTX_get0_cert) \
	use(X509_STORE_CTX_get0_untrusted) use(X509_get0_notAfter) use(ASN1_TIME_to_tm)
/* clang-format on */

struct openssl {
#define MEMBER(name) typeof(name) *name; /* NOLINT(bugprone-macro-parentheses) */
	TLS_OF_SSL(MEMBER) TLS_OF_CRYPTO(MEMBER)
#undef MEMBER
};

struct tls {
	struct openssl o;
	SSL_CTX *ctx;
	/* Contents of the client CA file, kept in order to detect a change. */
	struct buf client_ca;
	/* Reference count: one for each stream, and one for the owner of the context. */
	size_t users;
	bool has_system_bundle; /* A client has loaded the system's file of trusted certificates. */
};

struct tls_stream {
	struct tls *tls;
	const struct openssl *o; /* The OpenSSL functions of the stream's context. */
	SSL *ssl;
	BIO *in, *out; /* Memory buffers for encrypted input and output.  `ssl` owns them. */
	bool failed;
	int reason;                    /* OpenSSL's reason code for the failure, or 0. */
	struct tls_server_names names; /* Set only for a client. */
};

/* Loads OpenSSL, and returns a context without an SSL_CTX, or NULL on error. */
struct tls *tls_new(struct err *e);
/* Creates the SSL_CTX with the settings that both sides use. */
int tls_create_context(struct tls *t, const SSL_METHOD *method, struct err *e);
/* Loads the certificate that this side presents, and its private key. */
int tls_load_certificate(const struct tls *t, const char *cert, const char *key, struct err *e);

/*
 * Returns the text of the first error in OpenSSL's error queue, which is the root cause, and clears
 * the queue.
 */
const char *tls_first_error(const struct openssl *o);

#endif
