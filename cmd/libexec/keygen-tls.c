/*
 * keygen-tls: creates TLS certificates for a small fleet, on behalf of `raftctl keygen --tls`.
 *
 *	usage: keygen-tls HOST[,NAME]...
 *
 * For each argument, it creates HOST.pem and HOST.key in the current directory, signed by ca.pem
 * and ca.key.  The CA files are created too if they do not exist.  Each name is a DNS name or an IP
 * address, and the first name of an argument names the files.  The certificates are valid for both
 * servers and clients.  This is a separate program so that no other tool has to load OpenSSL.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <unistd.h>

#include "os/access/secret.h"
#include "os/file.h"
#include "tool/out.h"
#include "tool/tool.h"

#define CA_DAYS   3650
#define HOST_DAYS 825 /* Some clients refuse certificates that are valid for longer. */
#define DAY_S     86400L
#define PEM_MAX   (64u << 10)
#define NAME_LEN  253

[[noreturn]] static void die_with_openssl_error(const char *what)
{
	const char *why = ERR_reason_error_string(ERR_get_error());

	tool_dief(TOOL_INTERNAL, "%s: %s", what, why != NULL ? why : "no reason given");
}

/* ---- Host names */

static bool is_ip_literal(const char *name)
{
	unsigned char room[sizeof(struct in6_addr)];

	return inet_pton(AF_INET, name, room) == 1 || inet_pton(AF_INET6, name, room) == 1;
}

/*
 * Exits unless `name` is a host name or IP address.  The check is strict because the name becomes
 * part of a file name, and of a string that OpenSSL parses.
 */
static void check_cert_host_name(const char *name)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyz"
				      "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-*";

	if (*name == '\0' || (name[strspn(name, allowed)] != '\0' && !is_ip_literal(name)) ||
	    *name == '.' || *name == '-')
		tool_dief(TOOL_USAGE, "'%s' is not a host name or an IP address", name);
}

/*
 * Copies the first name of a list such as "a.example,10.0.0.1" to `name`.  Returns the rest of the
 * list, or NULL if that was the last name.
 */
static const char *next_cert_host_name(const char *names, char name[NAME_LEN + 1])
{
	size_t n = strcspn(names, ",");

	if (n > NAME_LEN)
		tool_dief(TOOL_USAGE, "a host name may have at most %d characters", NAME_LEN);
	memcpy(name, names, n);
	name[n] = '\0';
	check_cert_host_name(name);
	return names[n] == ',' ? names + n + 1 : NULL;
}

/* Appends the names in OpenSSL's syntax for subjectAltName: "DNS:a.example,IP:10.0.0.1". */
static void put_subject_alt_names(struct buf *to, const char *names)
{
	char name[NAME_LEN + 1];

	while (names != NULL) {
		names = next_cert_host_name(names, name);
		buf_printf(to, "%s%s:%s", to->len > 0 ? "," : "",
		           is_ip_literal(name) ? "IP" : "DNS", name);
	}
	buf_add_char(to, '\0');
}

/* ---- Files */

static void write_pem_file(const char *name, const char *suffix, mode_t mode, BIO *pem)
{
	char path[NAME_LEN + 8];
	struct err e;
	char *text;
	long len = BIO_get_mem_data(pem, &text);
	int fd;

	snprintf(path, sizeof(path), "%s%s", name, suffix);
	/* Use O_EXCL, so that a private key that is in use is never overwritten. */
	fd = file_open(&io_os, AT_FDCWD, path, O_WRONLY | O_CREAT | O_EXCL, mode, &e);
	if (fd < 0)
		tool_die(TOOL_CANTCREAT, &e);
	if (file_write_all(&io_os, fd, text, (size_t)len, 0, &e) < 0)
		tool_die(TOOL_IOERR, &e);
	if (io_os.fsync(fd) < 0)
		tool_dief(TOOL_IOERR, "sync '%s': %s", path, strerror(errno));
	file_close(&io_os, fd);
	BIO_free(pem);
}

static void write_cert_and_key(const char *name, X509 *cert, EVP_PKEY *key)
{
	BIO *pem = BIO_new(BIO_s_mem());
	BIO *secret = BIO_new(BIO_s_secmem());

	if (pem == NULL || secret == NULL || PEM_write_bio_X509(pem, cert) != 1 ||
	    PEM_write_bio_PrivateKey(secret, key, NULL, NULL, 0, NULL, NULL) != 1)
		die_with_openssl_error("write a certificate");
	/*
	 * Write the private key first, because a certificate without its key is useless and would
	 * have to be created again.
	 */
	write_pem_file(name, ".key", 0600, secret);
	write_pem_file(name, ".pem", 0644, pem);
}

static bool pem_file_exists(const char *name, const char *suffix)
{
	char path[NAME_LEN + 8];

	snprintf(path, sizeof(path), "%s%s", name, suffix);
	return faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

/* ---- Certificates */

static void add_cert_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
	X509V3_CTX ctx;
	X509_EXTENSION *x;

	X509V3_set_ctx_nodb(&ctx);
	X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
	x = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
	if (x == NULL || X509_add_ext(cert, x, -1) != 1)
		die_with_openssl_error("create a certificate");
	X509_EXTENSION_free(x);
}

static void set_random_serial(X509 *cert)
{
	BIGNUM *number = BN_new();

	/* With 127 bits, the number is positive and fits into 16 bytes. */
	if (number == NULL || BN_rand(number, 127, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) != 1 ||
	    BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert)) == NULL)
		die_with_openssl_error("set the serial number of a certificate");
	BN_free(number);
}

/*
 * Creates a certificate that has no extensions and no signature yet.  `issuer` is NULL for a
 * self-signed certificate.
 */
static X509 *new_unsigned_cert(const char *name, int days, EVP_PKEY *key, const X509 *issuer)
{
	X509 *cert = X509_new();
	X509_NAME *subject = X509_NAME_new();

	/* Valid since an hour ago, to allow for clock skew. */
	if (cert == NULL || subject == NULL || X509_set_version(cert, X509_VERSION_3) != 1 ||
	    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const unsigned char *)name,
	                               -1, -1, 0) != 1 ||
	    X509_set_subject_name(cert, subject) != 1 ||
	    X509_set_issuer_name(cert, issuer != NULL ? X509_get_subject_name(issuer) : subject) !=
	        1 ||
	    X509_gmtime_adj(X509_getm_notBefore(cert), -3600) == NULL ||
	    X509_gmtime_adj(X509_getm_notAfter(cert), days * DAY_S) == NULL ||
	    X509_set_pubkey(cert, key) != 1)
		die_with_openssl_error("create a certificate");
	X509_NAME_free(subject);
	set_random_serial(cert);
	return cert;
}

static EVP_PKEY *new_p256_key(void)
{
	EVP_PKEY *key = EVP_EC_gen("P-256");

	if (key == NULL)
		die_with_openssl_error("generate a private key");
	return key;
}

struct ca {
	X509 *cert;
	EVP_PKEY *key;
};

static void create_ca_files(struct ca *ca)
{
	ca->key = new_p256_key();
	ca->cert = new_unsigned_cert("shoal CA", CA_DAYS, ca->key, NULL);
	add_cert_extension(ca->cert, ca->cert, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
	add_cert_extension(ca->cert, ca->cert, NID_key_usage, "critical,keyCertSign,cRLSign");
	add_cert_extension(ca->cert, ca->cert, NID_subject_key_identifier, "hash");
	if (X509_sign(ca->cert, ca->key, EVP_sha256()) == 0)
		die_with_openssl_error("sign the certificate of the CA");
	write_cert_and_key("ca", ca->cert, ca->key);
}

static BIO *read_pem_file(const char *name, struct buf *text)
{
	struct err e;
	BIO *pem;

	if (file_read(AT_FDCWD, name, PEM_MAX, text, &e) < 0)
		tool_die(TOOL_NOINPUT, &e);
	pem = BIO_new_mem_buf(text->data, (int)text->len);
	if (pem == NULL)
		die_with_openssl_error("read a certificate");
	return pem;
}

static void load_ca(struct ca *ca)
{
	struct buf cert = {0}, key = {0};
	char no_password[] = "";
	BIO *pem = read_pem_file("ca.pem", &cert);
	BIO *secret = read_pem_file("ca.key", &key);

	ca->cert = PEM_read_bio_X509(pem, NULL, NULL, NULL);
	ca->key = PEM_read_bio_PrivateKey(secret, NULL, NULL, no_password);
	if (ca->cert == NULL || ca->key == NULL || X509_check_private_key(ca->cert, ca->key) != 1)
		tool_dief(TOOL_DATA,
		          "ca.pem and ca.key are not a certificate and its matching private key");
	BIO_free(pem);
	BIO_free(secret);
	buf_done(&cert);
	secret_done(&key);
}

static void create_host_cert(const struct ca *ca, const char *names)
{
	struct buf all = {0};
	char file[NAME_LEN + 1];
	EVP_PKEY *key = new_p256_key();
	X509 *cert;

	(void)next_cert_host_name(names, file);
	put_subject_alt_names(&all, names);
	out_check_memory(&all);
	cert = new_unsigned_cert(strlen(file) <= 64 ? file : "host", HOST_DAYS, key, ca->cert);
	add_cert_extension(cert, ca->cert, NID_basic_constraints, "critical,CA:FALSE");
	add_cert_extension(cert, ca->cert, NID_key_usage, "critical,digitalSignature");
	add_cert_extension(cert, ca->cert, NID_ext_key_usage, "serverAuth,clientAuth");
	add_cert_extension(cert, ca->cert, NID_subject_alt_name, all.data);
	add_cert_extension(cert, ca->cert, NID_authority_key_identifier, "keyid");
	if (X509_sign(cert, ca->key, EVP_sha256()) == 0)
		die_with_openssl_error("sign a certificate");
	write_cert_and_key(file, cert, key);
	X509_free(cert);
	EVP_PKEY_free(key);
	buf_done(&all);
}

int main(int argc, char **argv)
{
	struct ca ca = {0};
	bool has_ca = pem_file_exists("ca", ".pem");

	tool_init("keygen");
	if (argc < 2)
		tool_dief(TOOL_USAGE, "usage: keygen-tls HOST[,NAME]...");
	for (int i = 1; i < argc; i++) {
		char file[NAME_LEN + 1], other[NAME_LEN + 1];
		const char *rest = next_cert_host_name(argv[i], file);

		while (rest != NULL)
			rest = next_cert_host_name(rest, other);
		if (pem_file_exists(file, ".pem") || pem_file_exists(file, ".key"))
			tool_dief(
			    TOOL_CANTCREAT,
			    "'%s.pem' or its private key already exists; to renew it, remove both",
			    file);
	}
	if (has_ca != pem_file_exists("ca", ".key"))
		tool_dief(TOOL_NOINPUT,
		          "only one of ca.pem and ca.key exists in the current directory");
	if (has_ca)
		load_ca(&ca);
	else
		create_ca_files(&ca);
	for (int i = 1; i < argc; i++)
		create_host_cert(&ca, argv[i]);
	X509_free(ca.cert);
	EVP_PKEY_free(ca.key);
	return TOOL_OK;
}
