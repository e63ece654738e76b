/*
 * url: parses the location of a store, as users write it.
 *
 *	/var/lib/x  ./x  x            a directory, used literally (no escapes or parameters)
 *	file:DIR  file:///DIR         a directory as a URL
 *	http://a:8500,b:8500,c:8500   several hosts of one store
 *	unix:/run/raftd.sock          a Unix socket
 *	https:// etcd:// etcds:// redis:// redis+quorum:// postgresql:// memcached:// s3://
 *
 * A URL with hosts has this form:
 *
 *	SCHEME://[USER@]HOST[:PORT][,HOST[:PORT]]...[/PATH][?NAME=VALUE[&NAME=VALUE]...]
 *
 * postgres:// means postgresql://.  Their host may be empty, or a socket's directory (%2Frun).
 *
 * The scheme of Redis is "redis" or "valkey", then an optional "s" for TLS, and then optionally
 * "+sentinel", "+cluster" or "+quorum".  The parameters ssl and tls also select TLS.
 *
 * Each host may repeat the scheme (http://a:1,http://b:2), but a URL has only one scheme and one
 * user.  IPv6 addresses are written in brackets.  %xx escapes in the path, user and parameters are
 * decoded.  Scheme names are case-insensitive.
 *
 * Passwords in URLs are rejected, because they would be visible in ps(1) and in shell histories.
 * The parameter password-file names a file with the password instead.  Error messages never quote a
 * password.
 *
 * Pure.  A struct url owns copies of its strings, which url_done() frees.
 */
#ifndef SHOAL_BASE_URL_URL_H
#define SHOAL_BASE_URL_URL_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

#define URL_HOSTS_MAX    16
#define URL_PARAMS_MAX   16
#define URL_LEN_MAX      8192
#define URL_HOST_LEN_MAX 255
#define URL_UNIX_LEN_MAX 107 /* Size of sockaddr_un.sun_path, minus one for the NUL. */

enum url_scheme {
	URL_FILE,
	URL_UNIX,
	URL_HTTP,
	URL_HTTPS,
	URL_ETCD,
	URL_REDIS,
	URL_REDIS_QUORUM,
	URL_POSTGRESQL,
	URL_MEMCACHED,
	URL_CHORDD,
	URL_S3,
};

/* The role of the hosts in a URL of Redis. */
enum url_topology {
	URL_DIRECT,   /* Servers that hold the data. */
	URL_SENTINEL, /* Sentinels, which know the address of the primary. */
	URL_CLUSTER,  /* Some of the nodes of a Redis Cluster. */
};

struct url_host {
	const char *name; /* Host name or address; an IPv6 address has no brackets here. */
	uint16_t port;    /* Port number, or 0 if the URL gives no port. */
};

struct url_param {
	const char *name;
	const char *value; /* The parameter's value, or "" if it has no value. */
};

struct url {
	enum url_scheme scheme;
	enum url_topology topology;
	bool uses_tls; /* Set only for Redis and etcd. */
	/*
	 * With uses_tls, a file of certificates to trust besides those of the system, or NULL.  It
	 * is not a part of the text; the caller of url_parse() may set it.
	 */
	const char *extra_ca;
	const char *user; /* User name, or NULL if the URL gives no user. */
	struct url_host host[URL_HOSTS_MAX];
	size_t hosts; /* Number of hosts, which is 0 for file: and unix:. */
	/*
	 * The directory for file:, or the socket for unix:.  For other schemes the path is empty or
	 * begins with '/'.
	 */
	const char *path;
	struct url_param param[URL_PARAMS_MAX];
	size_t params;
	char *storage; /* A single allocation that holds the strings above. */
};

/*
 * Parses a store's URL or path.  Fails with EINVAL for invalid syntax, an unknown scheme or a
 * password, with E2BIG if the text is too long or has too many hosts or parameters, or with ENOMEM.
 * After a failure, calling url_done() is harmless but not required.
 */
int url_parse(struct url *u, const char *text, struct err *e);
void url_done(struct url *u); /* Frees the URL's strings.  A zeroed struct is allowed. */

/*
 * Splits a request URL, "http://HOST:PORT/PATH?QUERY#FRAGMENT", without decoding it.  Appends the
 * scheme and authority to *server, as a C string for url_parse(), and appends "/PATH?QUERY" to
 * *target.  Fails with EINVAL if the text has no scheme or contains spaces or control characters,
 * or with ENOMEM.
 */
int url_split(const char *text, struct buf *server, struct buf *target, struct err *e);

/* Appends a URL with hosts as text that url_parse() accepts, without a NUL. */
void url_put(struct buf *to, const struct url *u);
/* Appends only its part "SCHEME://USER@HOSTS". */
void url_put_server(struct buf *to, const struct url *u);

/*
 * Appends a store's URL without the parts that may differ between hosts: the order of the servers,
 * the user, default ports, and the parameters of the connection, which may name files with secrets.
 */
void url_put_identity(struct buf *to, const struct url *u);
/* Returns true if the URL is a path or a loopback address, and so differs from host to host. */
bool url_is_local(const struct url *u);

/* Returns true if the text begins with postgresql:// or postgres://. */
bool url_is_postgresql(const char *text);
/* Returns true if the text begins with any of the schemes of Redis. */
bool url_is_redis(const char *text);

/* Returns the number of independent servers.  Sentinels or a Cluster count as a single server. */
size_t url_server_count(const struct url *u);

/*
 * If the URL has a password, after the user or as a parameter, appends the rest to *ret as a C
 * string, and returns true.  *ret_password points into the text and still has its %xx escapes.
 */
bool url_remove_password(const char *text, struct buf *ret, struct span *ret_password);

/* Replaces the password after the user of each URL in a message by "*", even in an invalid URL. */
void url_mask_passwords(char *message);

/* Appends a text with its %xx escapes decoded.  An invalid escape is copied as it is. */
void url_put_decoded(struct buf *to, struct span text);

/* Returns the value of a query parameter, borrowed from u, or NULL if the URL does not have it. */
const char *url_param(const struct url *u, const char *name);

/* Appends the scheme of a URL, such as "rediss+cluster". */
void url_put_scheme(struct buf *to, const struct url *u);

/* Returns the name of a scheme, such as "redis+quorum". */
const char *url_scheme_name(enum url_scheme scheme);

#endif
