/*
 * url_params: knows the parameters of each kind of store.
 *
 * An ignored parameter could send a password unencrypted, or select another database than the user
 * meant, so every unknown parameter is an error.  Pure.
 */
#ifndef SHOAL_BASE_URL_URL_PARAMS_H
#define SHOAL_BASE_URL_URL_PARAMS_H

#include "base/err.h"
#include "base/url/url.h"

/*
 * Fails with EINVAL if the URL has a parameter that no tool reads for its scheme, or if its
 * parameters and its scheme disagree about TLS.  libpq checks the parameters of PostgreSQL.
 */
int url_check_params(const struct url *u, struct err *e);

/* Returns true if ?ssl or ?tls has a value that switches it on, such as true, yes or 1. */
bool url_params_ask_for_tls(const struct url *u);

#endif
