/*
 * post: sends a request body to a URL, such as a webhook or a collector.
 *
 * The call blocks and is never retried, because it is unknown whether a webhook is safe to call
 * twice.
 *
 * The URL parameter password-file=FILE is not sent.  The file is read for each request.  It holds
 * the password for http://USER@HOST (Basic authentication), or a bearer token if the URL has no
 * user.
 */
#ifndef SHOAL_NET_CLIENT_POST_H
#define SHOAL_NET_CLIENT_POST_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "net/client/post_headers.h"
#include "net/secure/tls_client.h"

#define POST_TIMEOUT_MS 15000

struct post_request {
	const char *url;      /* An http:// or https:// URL, with HOST:PORT/PATH?QUERY. */
	const char *path;     /* Appended to the path of the URL.  May be "". */
	const char *method;   /* The HTTP method, or NULL for POST. */
	const char *type;     /* Value of the Content-Type header. */
	const char *encoding; /* Value of the Content-Encoding header, or NULL. */
	const char *agent; /* Value of the User-Agent header unless `headers` has one, or NULL. */
	struct span body;
	int64_t timeout_ms; /* 0 selects POST_TIMEOUT_MS, and a negative value means no limit. */
	/* The cluster key for one of our daemons, or NULL to send the request through libcurl. */
	const unsigned char *key;
	/*
	 * Error messages must not include the URL's path.  The query is always treated as secret.
	 */
	bool is_url_secret;
	/*
	 * Additional request headers, or NULL.  The URL's password file overrides an Authorization
	 * header among them.
	 */
	const struct post_headers *headers;
	struct tls_trust trust;

	/* Buffer that receives the body of a 2xx reply, or NULL to discard the body. */
	struct buf *reply_body;
	/*
	 * Buffer that receives the body of any other reply, or NULL.  The body may hold a secret.
	 */
	struct buf *error_body;

	unsigned status; /* Result: the HTTP status of the reply, or 0 if there was no reply. */
	/* Result: the reply body may contain a secret, and must not be shown. */
	bool is_reply_secret;
	char retry_after[40]; /* Result: the Retry-After header of an error reply, or "". */
	char reply_type[40];  /* Result: the start of the reply's Content-Type header, or "". */
};

/*
 * Checks that the URL and its password file are valid.  The error message does not include the URL.
 */
int post_check_url(const char *url, struct err *e);

/* Returns the path of a URL without the query and fragment, or "" if it has no path. */
struct span post_url_path(const char *url);

/* Returns true if the path of a URL ends with this text. */
bool post_url_path_ends_with(const char *url, const char *ending);

/*
 * Appends SCHEME://HOST:PORT of a valid URL, for use in logs.  The other parts of the URL may be
 * secret.
 */
void post_put_origin(struct buf *to, const char *url);

/*
 * Sends the request once.  A reply with a status other than 2xx fails with EIO, and the error
 * message quotes the reply unless it may contain a secret.
 */
int post_send(struct post_request *p, struct err *e);

#endif
