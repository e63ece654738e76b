/*
 * libraries: provides the libraries that the other builds load at run time.
 *
 * The linker redirects all calls of these functions here, also those of OpenSSL.  The static
 * program therefore never loads a file, which would bring a second C library into the process.
 */
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "net/client/libcurl.h"
#include "net/pg/libpq.h"
#include "net/secure/tls_impl.h"
#include "os/load/gzip_dynamic_impl.h"
#include "tool/helper.h"

/* The linker's option --wrap prescribes these symbols. */
/* NOLINTBEGIN(misc-use-internal-linkage): the linker calls them by their other names */
void *static_dlopen(const char *name, int flags) __asm__("__wrap_dlopen");
void *static_dlsym(void *library, const char *name) __asm__("__wrap_dlsym");
const char *static_cert_dir(void) __asm__("__wrap_X509_get_default_cert_dir");
const char *static_cert_file(void) __asm__("__wrap_X509_get_default_cert_file");
/* NOLINTEND(misc-use-internal-linkage) */

#define FUNCTION(name)                {#name, (void (*)(void))(name)},
#define LIBPQ_FUNCTION(name)          FUNCTION(PQ##name)
#define MEMBER_FUNCTION(member, name) FUNCTION(name)

/* clang-format off */
static const struct {
	const char *name;
	void (*address)(void);
} functions[] = {
	LIBPQ_FUNCTIONS(LIBPQ_FUNCTION)
	TLS_OF_SSL(FUNCTION)
	TLS_OF_CRYPTO(FUNCTION)
	LIBCURL_FUNCTIONS(MEMBER_FUNCTION)
	ZLIB_FUNCTIONS(MEMBER_FUNCTION)
};
/* clang-format on */

void *static_dlopen(const char *name, int flags)
{
	static const char *const names[] = {"libpq.so.5", TLS_LIBCRYPTO, TLS_LIBSSL, "libcurl.so.4",
	                                    "libz.so.1"};
	static char handle;

	(void)flags;
	for (size_t i = 0; name != NULL && i < COUNT(names); i++)
		if (strcmp(name, names[i]) == 0)
			return &handle;
	return NULL;
}

void *static_dlsym(void *library, const char *name)
{
	void *address = NULL;

	(void)library;
	for (size_t i = 0; address == NULL && i < COUNT(functions); i++)
		if (strcmp(name, functions[i].name) == 0)
			memcpy(&address, &functions[i].address, sizeof(address));
	return address;
}

/* Debian's OpenSSL would look in /usr/lib/ssl, which other systems do not have. */
const char *static_cert_dir(void)
{
	return "/etc/ssl/certs";
}

const char *static_cert_file(void)
{
	static const char *const bundles[] = {"/etc/ssl/certs/ca-certificates.crt",
	                                      "/etc/pki/tls/certs/ca-bundle.crt",
	                                      "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"};
	static struct buf own;
	struct err ignored;

	for (size_t i = 0; i < COUNT(bundles); i++)
		if (access(bundles[i], R_OK) == 0)
			return bundles[i];
	if (own.len == 0 && tool_data_path("ca-certificates.crt", &own, &ignored) < 0)
		buf_clear(&own);
	return own.len > 0 ? own.data : bundles[0];
}
