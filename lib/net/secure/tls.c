#include "net/secure/tls.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <time.h>

#include "net/secure/tls_impl.h"
#include "os/access/secret.h"
#include "os/file.h"
#include "os/load/dynamic.h"

#define KEY_FILE_MAX (64u << 10)
#define CA_FILE_MAX  (64u << 20)
#define READ_SIZE    (16u << 10) /* Size of one read, which is the maximum size of a TLS record. */
/* Up to this many streams keep their 34 KiB of OpenSSL buffers while they are idle. */
#define BUFFERED_MAX 1000

/* ---- Loading OpenSSL. */

/*
 * Loads OpenSSL and looks up its functions.  The library is never unloaded, because it registers
 * exit handlers.
 */
static bool load_openssl(struct openssl *o)
{
	void *crypto = dlopen(TLS_LIBCRYPTO, RTLD_NOW | RTLD_LOCAL);
	void *ssl = crypto != NULL ? dlopen(TLS_LIBSSL, RTLD_NOW | RTLD_LOCAL) : NULL;

	if (ssl == NULL)
		return false;
#define FIND(name) &&dynamic_find(ssl, #name, &o->name)
	if (!(true TLS_OF_SSL(FIND)))
		return false;
#undef FIND
#define FIND(name) &&dynamic_find(crypto, #name, &o->name)
	return true TLS_OF_CRYPTO(FIND);
#undef FIND
}

const char *tls_first_error(const struct openssl *o)
{
	const char *why = o->ERR_reason_error_string(o->ERR_get_error());

	o->ERR_clear_error();
	return why != NULL ? why : "no reason given";
}

/* ---- Contexts. */

static int load_private_key(const struct tls *t, const char *path, struct err *e)
{
	const struct openssl *o = &t->o;
	struct buf text = {0};
	char no_password[] = "";
	EVP_PKEY *key = NULL;
	BIO *bio;
	int r = -1;

	if (secret_read(path, KEY_FILE_MAX, &text, e) < 0)
		return -1;
	bio = o->BIO_new_mem_buf(text.data, (int)text.len);
	/*
	 * Pass an empty password, so that an encrypted key fails to load.  Otherwise OpenSSL would
	 * prompt on the terminal.
	 */
	if (bio != NULL)
		key = o->PEM_read_bio_PrivateKey(bio, NULL, NULL, no_password);
	if (key == NULL)
		err_set(e, EBADMSG,
		        "'%s' has no private key in PEM format that can be read without a password",
		        path);
	else if (o->SSL_CTX_use_PrivateKey(t->ctx, key) != 1)
		err_set(e, EBADMSG, "'%s' is not the private key of the certificate: %s", path,
		        tls_first_error(o));
	else
		r = 0;
	o->EVP_PKEY_free(key);
	o->BIO_free(bio);
	secret_done(&text);
	return r;
}

static int load_client_ca(struct tls *t, const char *path, struct err *e)
{
	static const unsigned char context[] = "shoal";
	const struct openssl *o = &t->o;
	STACK_OF(X509_NAME) * names;

	if (file_read(AT_FDCWD, path, CA_FILE_MAX, &t->client_ca, e) < 0)
		return -1;
	names = o->SSL_load_client_CA_file(path);
	if (names == NULL || o->SSL_CTX_load_verify_file(t->ctx, path) != 1)
		return err_set(e, EBADMSG, "'%s' has no certificates in PEM format: %s", path,
		               tls_first_error(o));
	o->SSL_CTX_set_client_CA_list(t->ctx, names);
	/*
	 * Ask for a certificate but do not require it, because a client may use an access token
	 * instead.
	 */
	o->SSL_CTX_set_verify(t->ctx, SSL_VERIFY_PEER, NULL);
	o->SSL_CTX_set_session_id_context(t->ctx, context, sizeof(context) - 1);
	return 0;
}

int tls_create_context(struct tls *t, const SSL_METHOD *method, struct err *e)
{
	const struct openssl *o = &t->o;

	t->ctx = o->SSL_CTX_new(method);
	if (t->ctx == NULL)
		return err_set(e, ENOMEM, "out of memory");
	o->SSL_CTX_ctrl(t->ctx, SSL_CTRL_SET_MIN_PROTO_VERSION, TLS1_2_VERSION, NULL);
	o->SSL_CTX_set_options(t->ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
	return 0;
}

int tls_load_certificate(const struct tls *t, const char *cert, const char *key, struct err *e)
{
	if (t->o.SSL_CTX_use_certificate_chain_file(t->ctx, cert) != 1)
		return err_set(e, EBADMSG, "'%s' has no certificate in PEM format: %s", cert,
		               tls_first_error(&t->o));
	return load_private_key(t, key, e);
}

struct tls *tls_new(struct err *e)
{
	struct tls *t = calloc(1, sizeof(*t));

	if (t == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	if (!load_openssl(&t->o)) {
		err_set(e, ENOTSUP,
		        "TLS needs OpenSSL %d (Debian's libssl%d), which cannot be loaded",
		        OPENSSL_VERSION_MAJOR, OPENSSL_SHLIB_VERSION);
		free(t);
		return NULL;
	}
	t->users = 1;
	return t;
}

struct tls *tls_open(const struct tls_config *cfg, struct err *e)
{
	struct tls *t = tls_new(e);

	if (t != NULL && tls_create_context(t, t->o.TLS_server_method(), e) == 0 &&
	    tls_load_certificate(t, cfg->cert, cfg->key, e) == 0 &&
	    (cfg->client_ca == NULL || load_client_ca(t, cfg->client_ca, e) == 0))
		return t;
	tls_close(t);
	return NULL;
}

int64_t tls_expiry_s(const struct tls *t)
{
	const X509 *cert = t->o.SSL_CTX_get0_certificate(t->ctx);
	struct tm end;

	if (cert == NULL || t->o.ASN1_TIME_to_tm(t->o.X509_get0_notAfter(cert), &end) != 1)
		return 0;
	return timegm(&end);
}

void tls_close(struct tls *t)
{
	if (t == NULL || --t->users > 0)
		return;
	t->o.SSL_CTX_free(t->ctx);
	buf_done(&t->client_ca);
	free(t);
}

/* ---- Connections. */

struct tls_stream *tls_stream_new(struct tls *t, struct err *e)
{
	struct tls_stream *s = calloc(1, sizeof(*s));
	const struct openssl *o = &t->o;

	if (s == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	*s = (struct tls_stream){.tls = t, .o = o, .ssl = o->SSL_new(t->ctx)};
	t->users++;
	s->in = o->BIO_new(o->BIO_s_mem());
	s->out = o->BIO_new(o->BIO_s_mem());
	if (s->ssl == NULL || s->in == NULL || s->out == NULL) {
		err_set(e, ENOMEM, "out of memory");
		o->BIO_free(s->in);
		o->BIO_free(s->out);
		tls_stream_free(s);
		return NULL;
	}
	o->SSL_set_bio(s->ssl, s->in, s->out);
	o->SSL_set_accept_state(s->ssl);
	/*
	 * Release idle buffers only when there are many streams.  Allocating the buffers again for
	 * each record costs a tenth of the time of a request.
	 */
	if (t->users > BUFFERED_MAX)
		o->SSL_ctrl(s->ssl, SSL_CTRL_MODE, SSL_MODE_RELEASE_BUFFERS, NULL);
	return s;
}

void tls_stream_free(struct tls_stream *s)
{
	if (s == NULL)
		return;
	s->o->SSL_free(s->ssl);
	tls_close(s->tls);
	free(s);
}

/* Appends to `out` the encrypted bytes that OpenSSL has produced for the peer. */
static void drain_output(struct tls_stream *s, struct buf *out)
{
	size_t n;

	while ((n = s->o->BIO_ctrl_pending(s->out)) > 0) {
		char *to = buf_reserve(out, n);
		int got = to != NULL ? s->o->BIO_read(s->out, to, (int)n) : 0;

		if (got <= 0)
			return;
		out->len += (size_t)got;
	}
}

/*
 * Decrypts all available input into `plain`.  Returns 0 when more input is needed, or -1 on error.
 */
static int decrypt_available_input(struct tls_stream *s, struct buf *plain, struct err *e)
{
	for (;;) {
		char *to = buf_reserve(plain, READ_SIZE);
		int got;

		if (to == NULL)
			return err_set(e, ENOMEM, "out of memory");
		/*
		 * Clear old errors first, because SSL_get_error() attributes any error in the queue
		 * to this call.
		 */
		s->o->ERR_clear_error();
		got = s->o->SSL_read(s->ssl, to, READ_SIZE);
		if (got > 0) {
			plain->len += (size_t)got;
			if (s->o->BIO_ctrl_pending(s->in) == 0 && s->o->SSL_pending(s->ssl) == 0)
				return 0;
			continue;
		}
		switch (s->o->SSL_get_error(s->ssl, got)) {
		case SSL_ERROR_WANT_READ:
		case SSL_ERROR_ZERO_RETURN:
			return 0;
		default:
			s->reason = ERR_GET_REASON(s->o->ERR_peek_error());
			return err_set(e, EPROTO, "TLS error: %s", tls_first_error(s->o));
		}
	}
}

int tls_feed(struct tls_stream *s, struct span bytes, struct buf *plain, struct buf *out,
             struct err *e)
{
	int r;

	if (s->failed)
		return err_set(e, EPROTO, "the TLS connection has already failed");
	if (bytes.len > INT_MAX ||
	    s->o->BIO_write(s->in, bytes.p, (int)bytes.len) != (int)bytes.len)
		r = err_set(e, ENOMEM, "out of memory");
	else
		r = decrypt_available_input(s, plain, e);
	drain_output(s, out);
	s->failed = r < 0;
	return r;
}

bool tls_is_open(const struct tls_stream *s)
{
	return !s->failed && s->o->SSL_is_init_finished(s->ssl) == 1;
}

bool tls_has_ended(const struct tls_stream *s)
{
	return (s->o->SSL_get_shutdown(s->ssl) & SSL_RECEIVED_SHUTDOWN) != 0;
}

bool tls_has_client_certificate(const struct tls_stream *s)
{
	return tls_is_open(s) && s->o->SSL_get0_peer_certificate(s->ssl) != NULL &&
	       s->o->SSL_get_verify_result(s->ssl) == X509_V_OK;
}

bool tls_has_old_ca(const struct tls_stream *s, const struct tls *current)
{
	const struct buf *then = &s->tls->client_ca;
	const struct buf *now = &current->client_ca;

	if (tls_is_open(s) && !tls_has_client_certificate(s))
		return false;
	return !span_is(buf_span(then), buf_span(now));
}

void tls_encrypt(struct tls_stream *s, struct span plain, struct buf *out)
{
	while (plain.len > 0) {
		int n = plain.len < INT_MAX ? (int)plain.len : INT_MAX;

		if (s->o->SSL_write(s->ssl, plain.p, n) != n) {
			out->failed = true;
			return;
		}
		span_take(&plain, (size_t)n);
		drain_output(s, out);
	}
}

void tls_put_close_notify(struct tls_stream *s, struct buf *out)
{
	(void)s->o->SSL_shutdown(s->ssl);
	drain_output(s, out);
}
