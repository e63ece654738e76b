#include "net/secure/tls_client.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/url/host_port.h"
#include "base/url/url.h"
#include "net/secure/tls_impl.h"
#include "os/load/dynamic.h"

/* ---- Trusted certificates. */

static bool has_known_issuer(const struct tls *t, X509_STORE_CTX *given)
{
	const struct openssl *o = &t->o;
	X509_STORE_CTX *trial = o->X509_STORE_CTX_new();
	const bool is_known =
	    trial != NULL &&
	    o->X509_STORE_CTX_init(trial, o->SSL_CTX_get_cert_store(t->ctx),
	                           o->X509_STORE_CTX_get0_cert(given),
	                           o->X509_STORE_CTX_get0_untrusted(given)) == 1 &&
	    o->X509_verify_cert(trial) == 1;

	o->X509_STORE_CTX_free(trial);
	return is_known;
}

/*
 * Parsing the system's bundle of certificates takes several times as long as the rest of a short
 * command.  It is therefore loaded only if the system's directory, from which OpenSSL reads single
 * certificates on demand, does not have the issuer.
 */
static int verify_with_system_bundle(X509_STORE_CTX *given, void *arg)
{
	struct tls *t = arg;

	if (!t->has_system_bundle && !has_known_issuer(t, given)) {
		t->has_system_bundle = true;
		(void)t->o.SSL_CTX_set_default_verify_file(t->ctx);
		t->o.ERR_clear_error();
	}
	return t->o.X509_verify_cert(given) == 1;
}

int tls_client_add_ca(struct tls *t, const char *path, struct err *e)
{
	if (path != NULL && access(path, R_OK) < 0)
		return err_sys(e, "read the trusted certificates in '%s'", path);
	if (path != NULL && t->o.SSL_CTX_load_verify_file(t->ctx, path) != 1)
		return err_set(e, EOPNOTSUPP, "'%s' has no certificates in PEM format: %s", path,
		               tls_first_error(&t->o));
	return 0;
}

int tls_client_share_trust(struct tls *t, void *library, void *ssl_ctx, struct err *e)
{
	typeof(SSL_CTX_new) *theirs;

	if (!dynamic_find(library, "SSL_CTX_new", (void *)&theirs) || theirs != t->o.SSL_CTX_new)
		return err_set(e, EINVAL, "https needs a libcurl that uses " TLS_LIBSSL);
	(void)t->o.SSL_CTX_ctrl(ssl_ctx, SSL_CTRL_SET_VERIFY_CERT_STORE, 1,
	                        t->o.SSL_CTX_get_cert_store(t->ctx));
	t->o.SSL_CTX_set_cert_verify_callback(ssl_ctx, verify_with_system_bundle, t);
	return 0;
}

static int load_trusted_certificates(struct tls *t, const struct tls_client_config *cfg,
                                     struct err *e)
{
	const struct openssl *o = &t->o;

	o->SSL_CTX_set_verify(t->ctx, SSL_VERIFY_PEER, NULL);
	/*
	 * A file may have an intermediate CA or the server's own certificate instead of the root.
	 */
	o->X509_STORE_set_flags(o->SSL_CTX_get_cert_store(t->ctx), X509_V_FLAG_PARTIAL_CHAIN);
	if (tls_client_add_ca(t, cfg->ca != NULL ? cfg->ca : cfg->extra_ca, e) < 0)
		return -1;
	if (cfg->ca != NULL)
		return 0;
	(void)o->SSL_CTX_set_default_verify_dir(t->ctx);
	o->SSL_CTX_set_cert_verify_callback(t->ctx, verify_with_system_bundle, t);
	return 0;
}

static int load_client_certificate(const struct tls *t, const struct tls_client_config *cfg,
                                   struct err *e)
{
	if (cfg->cert == NULL)
		return 0;
	if (access(cfg->cert, R_OK) < 0)
		return err_sys(e, "read the client certificate in '%s'", cfg->cert);
	if (tls_load_certificate(t, cfg->cert, cfg->key != NULL ? cfg->key : cfg->cert, e) == 0)
		return 0;
	if (e->code == EBADMSG)
		e->code = EOPNOTSUPP;
	return -1;
}

struct tls *tls_client_open(const struct tls_client_config *cfg, struct err *e)
{
	struct tls *t = tls_new(e);

	if (t == NULL)
		return NULL;
	/* Freeing OpenSSL's tables at exit would only delay the end of the process. */
	(void)t->o.OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL);
	if (tls_create_context(t, t->o.TLS_client_method(), e) == 0 &&
	    load_trusted_certificates(t, cfg, e) == 0 && load_client_certificate(t, cfg, e) == 0)
		return t;
	tls_close(t);
	return NULL;
}

/* ---- Connections. */

/* Sends the name of the expected certificate (SNI).  RFC 6066 allows no IP address there. */
static void announce_server_name(struct tls_stream *s)
{
	const char *name =
	    s->names.aliases != NULL ? s->names.aliases->host[0].name : s->names.name;
	char copy[URL_HOST_LEN_MAX + 1];

	if (host_is_numeric(name))
		return;
	snprintf(copy, sizeof(copy), "%s", name);
	s->o->SSL_ctrl(s->ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, copy);
}

struct tls_stream *tls_client_connect(struct tls *t, struct tls_server_names names, struct buf *out,
                                      struct err *e)
{
	struct tls_stream *s = tls_stream_new(t, e);
	struct buf unused = {0};
	int r;

	if (s == NULL)
		return NULL;
	s->names = names;
	s->o->SSL_set_connect_state(s->ssl);
	announce_server_name(s);
	r = tls_feed(s, span_str(""), &unused, out, e);
	buf_done(&unused);
	if (r == 0)
		return s;
	tls_stream_free(s);
	return NULL;
}

static bool is_certificate_for(const struct tls_stream *s, const char *name)
{
	X509 *cert = s->o->SSL_get0_peer_certificate(s->ssl);

	if (cert == NULL)
		return false;
	if (host_is_numeric(name))
		return s->o->X509_check_ip_asc(cert, name, 0) == 1;
	return s->o->X509_check_host(cert, name, 0, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) ==
	       1;
}

static bool is_unknown_issuer(long result)
{
	return result == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
	       result == X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE ||
	       result == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT ||
	       result == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN;
}

/* Replaces OpenSSL's short text in *e by a message that says what to do, where that is known. */
static int explain_tls_failure(const struct tls_stream *s, struct err *e)
{
	const long result = s->o->SSL_get_verify_result(s->ssl);

	if (result != X509_V_OK)
		return err_set(e, EPERM, "the server's certificate is not trusted: %s%s",
		               s->o->X509_verify_cert_error_string(result),
		               is_unknown_issuer(result)
		                   ? "; name the certificate of its CA with ?ca-file=FILE"
		                   : "");
	switch (s->reason) {
	case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
		return err_set(e, EPERM,
		               "the server requires a client certificate; name it with "
		               "?cert-file=FILE&key-file=FILE");
	case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
		e->code = EPERM;
		return err_wrap(e, "the server has refused the handshake, and may require a client "
		                   "certificate (?cert-file=FILE&key-file=FILE)");
	case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
	case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:
	case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
	case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
		e->code = EPERM;
		return err_wrap(e, "the server has refused the client certificate");
	case SSL_R_WRONG_VERSION_NUMBER:
		return err_set(e, EOPNOTSUPP,
		               "the server does not use TLS on this port; check the URL's scheme "
		               "and port");
	default:
		return -1;
	}
}

int tls_client_feed(struct tls_stream *s, struct span bytes, struct buf *plain, struct buf *out,
                    struct err *e)
{
	const bool was_open = tls_is_open(s);

	if (tls_feed(s, bytes, plain, out, e) < 0)
		return explain_tls_failure(s, e);
	if (was_open || !tls_is_open(s) || is_certificate_for(s, s->names.name))
		return 0;
	for (size_t i = 0; s->names.aliases != NULL && i < s->names.aliases->hosts; i++)
		if (is_certificate_for(s, s->names.aliases->host[i].name))
			return 0;
	s->failed = true;
	return err_set(e, EPERM,
	               "the server's certificate is not valid for the name '%s'; use a name that "
	               "it lists, or give that name with ?server-name=NAME",
	               s->names.name);
}
