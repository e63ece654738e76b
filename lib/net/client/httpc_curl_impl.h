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

/*
 * Pointers to the libcurl functions that we use.  libcurl's header is included only for types and
 * constants.
 */
struct httpc_curl {
	void *lib;
	CURL *easy;
	__typeof__(curl_easy_init) *init;
	__typeof__(curl_easy_cleanup) *cleanup;
	__typeof__(curl_easy_reset) *reset;
	__typeof__(curl_easy_setopt) *set;
	__typeof__(curl_easy_perform) *perform;
	__typeof__(curl_easy_getinfo) *get;
	__typeof__(curl_slist_append) *append;
	__typeof__(curl_slist_free_all) *free_all;
};

#endif
