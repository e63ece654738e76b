/* httpc_curl_impl: the loaded libcurl, which the HTTP client and the SMTP client share. */
#ifndef SHOAL_NET_CLIENT_HTTPC_CURL_IMPL_H
#define SHOAL_NET_CLIENT_HTTPC_CURL_IMPL_H

/*
 * libcurl 7.85 deprecates CURLOPT_PROTOCOLS in favour of CURLOPT_PROTOCOLS_STR.  The library that
 * is loaded may be older than this header, and would then reject the new option and allow every
 * protocol.  The clients therefore use the old option, which the newer versions still support.
 */
#define CURL_DISABLE_DEPRECATION
#include <curl/curl.h>

#include "net/client/httpc_curl.h"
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

/*
 * Pointers to the libcurl functions that we use.  libcurl's header is included only for types and
 * constants.
 */
struct httpc_curl {
	CURL *easy;
	pid_t owner;             /* The process that has created `easy`. */
	bool needs_ca_directory; /* The CA file alone has not verified a server. */
	LIBCURL_FUNCTIONS(DYNAMIC_MEMBER)
};

#endif
