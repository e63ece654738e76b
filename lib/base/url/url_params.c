#include "base/url/url_params.h"

#include <errno.h>

#include "base/count.h"

#define ON_WORDS  "true yes on 1"
#define OFF_WORDS "false no off 0"

#define TLS_PARAMS      "ca-file cert-file key-file server-name"
#define CACHE_PARAMS    "copies hash weights timeout"
/* These names are those of redis-py, which providers put into their URLs. */
#define REDIS_PY_PARAMS "ssl_ca_certs ssl_certfile ssl_keyfile ssl_cert_reqs"
/* All tools can share a URL of Redis, so each also accepts the parameters of the other tools. */
#define REDIS_PARAMS                                                                     \
	"db password-file socket tls ssl " TLS_PARAMS " " CACHE_PARAMS " sentinel-user " \
	"sentinel-password-file eviction-warning " REDIS_PY_PARAMS

static const char *const params_of[] = {
    [URL_FILE] = "size",
    [URL_UNIX] = "cluster",
    [URL_HTTP] = "cluster",
    [URL_HTTPS] = "cluster",
    [URL_ETCD] = "password-file socket " TLS_PARAMS,
    [URL_REDIS] = REDIS_PARAMS,
    [URL_REDIS_QUORUM] = REDIS_PARAMS,
    [URL_MEMCACHED] = "socket " CACHE_PARAMS,
    [URL_CHORDD] = "",
    [URL_S3] = "endpoint region",
};

static bool is_listed(const char *words, const char *word,
                      bool (*is_same)(struct span, struct span))
{
	for (struct span rest = span_str(words); rest.len > 0;)
		if (is_same(span_cut(&rest, ' '), span_str(word)))
			return true;
	return false;
}

static bool is_tls_switch(const struct url_param *p)
{
	return is_listed("ssl tls", p->name, span_is);
}

bool url_params_ask_for_tls(const struct url *u)
{
	for (const struct url_param *p = u->param; p < u->param + u->params; p++)
		if (is_tls_switch(p) && is_listed(ON_WORDS, p->value, span_is_nocase))
			return true;
	return false;
}

static int check_param(const struct url *u, const struct url_param *p, struct err *e)
{
	const char *known = params_of[u->scheme];

	if (!is_listed(known, p->name, span_is))
		return err_set(e, EINVAL, "the parameter '%s' is unknown; this kind of URL has: %s",
		               p->name, known);
	if (is_tls_switch(p) && !is_listed(ON_WORDS " " OFF_WORDS, p->value, span_is_nocase))
		return err_set(e, EINVAL, "?%s must be true or false", p->name);
	if (is_tls_switch(p) && u->uses_tls && is_listed(OFF_WORDS, p->value, span_is_nocase))
		return err_set(e, EINVAL, "the URL switches TLS both on and off; remove ?%s",
		               p->name);
	if (!u->uses_tls && is_listed(TLS_PARAMS " " REDIS_PY_PARAMS, p->name, span_is))
		return err_set(e, EINVAL,
		               "?%s is for TLS, but the scheme does not use TLS; write %s", p->name,
		               u->scheme == URL_ETCD ? "etcds://" : "rediss://");
	return 0;
}

int url_check_params(const struct url *u, struct err *e)
{
	static_assert(COUNT(params_of) == URL_S3 + 1, "each scheme needs its parameters");
	for (size_t i = 0; u->scheme != URL_POSTGRESQL && i < u->params; i++)
		if (check_param(u, &u->param[i], e) < 0)
			return -1;
	return 0;
}
