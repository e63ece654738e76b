#include "base/url/url_redis.h"

#include <string.h>

#include "base/count.h"
#include "base/url/url_params.h"

static const struct {
	const char *name;
	bool uses_tls;
} products[] = {{"redis", false}, {"rediss", true}, {"valkey", false}, {"valkeys", true}};

static const struct {
	const char *suffix;
	enum url_scheme scheme;
	enum url_topology topology;
} forms[] = {
    {"", URL_REDIS, URL_DIRECT},
    {"+sentinel", URL_REDIS, URL_SENTINEL},
    {"+cluster", URL_REDIS, URL_CLUSTER},
    {"+quorum", URL_REDIS_QUORUM, URL_DIRECT},
};

bool url_parse_redis_scheme(struct url *u, struct span scheme)
{
	const char *plus = memchr(scheme.p, '+', scheme.len);
	const size_t len = plus != NULL ? (size_t)(plus - scheme.p) : scheme.len;
	const struct span name = {scheme.p, len};
	const struct span suffix = {scheme.p + len, scheme.len - len};
	size_t product = 0;
	size_t form = 0;

	while (product < COUNT(products) && !span_is_nocase(name, span_str(products[product].name)))
		product++;
	while (form < COUNT(forms) && !span_is_nocase(suffix, span_str(forms[form].suffix)))
		form++;
	if (product == COUNT(products) || form == COUNT(forms))
		return false;
	u->scheme = forms[form].scheme;
	u->topology = forms[form].topology;
	u->uses_tls = products[product].uses_tls;
	return true;
}

static bool is_redis_scheme(enum url_scheme scheme)
{
	return scheme == URL_REDIS || scheme == URL_REDIS_QUORUM;
}

void url_apply_redis_params(struct url *u)
{
	if (is_redis_scheme(u->scheme) && url_params_ask_for_tls(u))
		u->uses_tls = true;
}

bool url_is_redis(const char *text)
{
	const size_t len = strcspn(text, ":");
	struct url ignored;

	return strncmp(text + len, "://", 3) == 0 &&
	       url_parse_redis_scheme(&ignored, (struct span){text, len});
}

size_t url_server_count(const struct url *u)
{
	return u->topology == URL_DIRECT ? u->hosts : 1;
}

void url_put_scheme(struct buf *to, const struct url *u)
{
	if (!is_redis_scheme(u->scheme)) {
		buf_printf(to, "%s%s", url_scheme_name(u->scheme), u->uses_tls ? "s" : "");
		return;
	}
	buf_add_str(to, u->uses_tls ? "rediss" : "redis");
	for (size_t i = 0; i < COUNT(forms); i++)
		if (forms[i].scheme == u->scheme && forms[i].topology == u->topology)
			buf_add_str(to, forms[i].suffix);
}
