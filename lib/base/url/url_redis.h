/* url_redis: the schemes of Redis, for url.c.  Pure. */
#ifndef SHOAL_BASE_URL_URL_REDIS_H
#define SHOAL_BASE_URL_URL_REDIS_H

#include "base/span.h"
#include "base/url/url.h"

/* Returns true if this is a scheme of Redis, and then sets scheme, topology and uses_tls. */
bool url_parse_redis_scheme(struct url *u, struct span scheme);

/* Sets uses_tls if a parameter of a Redis URL asks for TLS. */
void url_apply_redis_params(struct url *u);

#endif
