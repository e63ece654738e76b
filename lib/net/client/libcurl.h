/*
 * libcurl: the loaded library with one handle, and the options that HTTP and SMTP share.
 *
 * libcurl is loaded only when it is needed, because linking it would add 4 ms to every start of
 * every tool.  Its header is included only for types and constants.
 */
#ifndef SHOAL_NET_CLIENT_LIBCURL_H
#define SHOAL_NET_CLIENT_LIBCURL_H

/*
 * libcurl 7.85 deprecates CURLOPT_PROTOCOLS in favour of CURLOPT_PROTOCOLS_STR.  The library that
 * is loaded may be older than this header, and would then reject the new option and allow every
 * protocol.  The clients therefore use the old option, which the newer versions still support.
 */
#define CURL_DISABLE_DEPRECATION
#include <curl/curl.h>

#include "net/secure/tls_client.h"
#include "os/load/dynamic.h"

#define LIBCURL_FUNCTIONS(ROW)          \
	ROW(init, curl_easy_init)       \
	ROW(cleanup, curl_easy_cleanup) \
	ROW(reset, curl_easy_reset)     \
	ROW(set, curl_easy_setopt)      \
	ROW(perform, curl_easy_perform) \
	ROW(get, curl_easy_getinfo)     \
	ROW(append, curl_slist_append)  \
	ROW(free_all, curl_slist_free_all)

struct libcurl {
	void *library;
	CURL *easy;
	pid_t owner; /* The process that has created `easy`. */
	struct tls_trust trust;
	struct tls *tls;      /* The trusted certificates, once a connection has needed them. */
	struct err ca_error;  /* Why a file of additional certificates was skipped. */
	struct err own_error; /* Set by a callback that ends the transfer. */
	char why[CURL_ERROR_SIZE];
	LIBCURL_FUNCTIONS(DYNAMIC_MEMBER)
};

/* Returns NULL on error: ENOTSUP if libcurl is not installed, or ENOMEM. */
struct libcurl *libcurl_open(const struct tls_trust *trust, struct err *e);
void libcurl_close(struct libcurl *k); /* k may be NULL. */

/*
 * Resets the options for a transfer with this URL.  The variables http_proxy, no_proxy and so on
 * apply, except that a loopback address never uses a proxy.
 */
int libcurl_begin(struct libcurl *k, const char *url, struct err *e);

/* Moves the text to the end of *list.  Sets text->failed if memory runs out. */
void libcurl_append(const struct libcurl *k, struct curl_slist **list, struct buf *text);

/* Performs the transfer.  On failure, k->why or k->own_error has the reason. */
CURLcode libcurl_perform(struct libcurl *k);

/* Sets e to EKEYREJECTED, with the reason and the advice for an untrusted server.  Returns -1. */
int libcurl_fail_untrusted(const struct libcurl *k, struct err *e);

#endif
