/*
 * redis_url: reads the settings of a Redis client from the path and parameters of its URL.
 *
 * shoal-redis(7) describes the forms.  Pure.
 */
#ifndef SHOAL_NET_REDIS_REDIS_URL_H
#define SHOAL_NET_REDIS_REDIS_URL_H

#include <stdint.h>

#include "base/err.h"
#include "base/span.h"
#include "base/url/url.h"

#define REDIS_PORT           6379
#define REDIS_SENTINEL_PORT  26379
#define REDIS_KEY_PREFIX_MAX 64

/* All strings are borrowed from the URL, and are NULL if they are not given. */
struct redis_settings {
	/* The argument of SELECT, or empty for database 0, in which every connection starts. */
	struct span database;
	const char *key_prefix;   /* The result of redis_key_prefix(). */
	struct span primary_name; /* The name by which Sentinels know the primary. */
	const char *sentinel_user, *sentinel_password_file;
	const char *ca_file, *cert_file, *key_file, *server_name;
};

/* Fails with EOPNOTSUPP if the parts of the URL do not fit together. */
int redis_read_url(const struct url *url, struct redis_settings *ret, struct err *e);

/* Returns the text that precedes all keys and channels, or "".  redis_read_url() validates it. */
const char *redis_key_prefix(const struct url *url);

/* Returns the port of the URL's hosts that have no port of their own. */
uint16_t redis_default_port(const struct url *url);

#endif
