#include "net/redis/redis_url.h"

#include <errno.h>
#include <string.h>
#include <strings.h>

#include "base/count.h"

/* Names with an underscore are those of redis-py, which providers put into their URLs. */
static const char *const known_params[] = {"password-file",
                                           "socket",
                                           "ssl",
                                           "tls",
                                           "ca-file",
                                           "cert-file",
                                           "key-file",
                                           "server-name",
                                           "ssl_ca_certs",
                                           "ssl_certfile",
                                           "ssl_keyfile",
                                           "ssl_cert_reqs",
                                           "sentinel-user",
                                           "sentinel-password-file",
                                           "eviction-warning"};

bool redis_is_url_param(const char *name)
{
	for (size_t i = 0; i < COUNT(known_params); i++)
		if (strcmp(known_params[i], name) == 0)
			return true;
	return false;
}

bool redis_is_ignored_param(const struct url *url, const struct url_param *p)
{
	/* All tools can share a URL, although only dcache or breaker reads these parameters. */
	static const char *const of_tools[] = {"timeout", "copies", "hash", "weights"};
	struct redis_settings settings;
	struct err ignored;

	for (size_t i = 0; i < COUNT(of_tools); i++)
		if (strcmp(of_tools[i], p->name) == 0)
			return false;
	if (redis_is_url_param(p->name) || redis_read_url(url, &settings, &ignored) < 0)
		return false;
	return strcmp(p->name, "db") != 0 ||
	       !span_is(span_str(p->value),
	                settings.database.len > 0 ? settings.database : span_str("0"));
}

uint16_t redis_default_port(const struct url *url)
{
	return url->topology == URL_SENTINEL ? REDIS_SENTINEL_PORT : REDIS_PORT;
}

static const char *skip_path_segment(const char *path)
{
	path += strcspn(path, "/");
	return path + (*path == '/');
}

const char *redis_key_prefix(const struct url *url)
{
	const char *rest = skip_path_segment(skip_path_segment(url->path));

	return url->topology == URL_SENTINEL ? skip_path_segment(rest) : rest;
}

/* Other characters have a meaning in patterns, in the hash tags of a Cluster, or in our keys. */
static int check_key_prefix(const char *prefix, struct err *e)
{
	const size_t len =
	    strspn(prefix, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:._-/");

	if (len <= REDIS_KEY_PREFIX_MAX && prefix[len] == '\0')
		return 0;
	return err_set(e, EOPNOTSUPP,
	               "the key prefix after the URL's database is not valid; use up to %d "
	               "letters, digits and characters from \":._-/\"",
	               REDIS_KEY_PREFIX_MAX);
}

static int read_url_path(const struct url *url, struct redis_settings *ret, struct err *e)
{
	const char *rest = url->path + (url->path[0] == '/');

	if (url->topology == URL_SENTINEL) {
		ret->primary_name = (struct span){rest, strcspn(rest, "/")};
		rest = skip_path_segment(rest);
		if (ret->primary_name.len == 0)
			return err_set(e, EOPNOTSUPP,
			               "the URL must end with the name by which the Sentinels know "
			               "the primary, as in redis+sentinel://HOST,HOST/mymaster");
	}
	if (strspn(rest, "0") < strcspn(rest, "/"))
		ret->database = (struct span){rest, strcspn(rest, "/")};
	ret->key_prefix = redis_key_prefix(url);
	return check_key_prefix(ret->key_prefix, e);
}

static const char *param_or_alias(const struct url *url, const char *name, const char *alias)
{
	const char *value = url_param(url, name);

	return value != NULL || !url->uses_tls ? value : url_param(url, alias);
}

static int read_tls_params(const struct url *url, struct redis_settings *ret, struct err *e)
{
	const char *verify = url->uses_tls ? url_param(url, "ssl_cert_reqs") : NULL;

	ret->ca_file = param_or_alias(url, "ca-file", "ssl_ca_certs");
	ret->cert_file = param_or_alias(url, "cert-file", "ssl_certfile");
	ret->key_file = param_or_alias(url, "key-file", "ssl_keyfile");
	ret->server_name = url_param(url, "server-name");
	if (!url->uses_tls && (ret->ca_file != NULL || ret->cert_file != NULL ||
	                       ret->key_file != NULL || ret->server_name != NULL))
		return err_set(e, EOPNOTSUPP,
		               "the URL has parameters for TLS, but its scheme does not use TLS; "
		               "write rediss instead of redis");
	if (ret->key_file != NULL && ret->cert_file == NULL)
		return err_set(e, EOPNOTSUPP, "?key-file also needs ?cert-file");
	if (ret->server_name != NULL && ret->server_name[0] == '\0')
		return err_set(e, EOPNOTSUPP, "?server-name is empty");
	if (verify != NULL &&
	    (strcasecmp(verify, "none") == 0 || strcasecmp(verify, "CERT_NONE") == 0))
		return err_set(
		    e, EOPNOTSUPP,
		    "?ssl_cert_reqs=%s is not supported, because certificates are always "
		    "verified; name the server's certificate or its CA with ?ca-file=FILE",
		    verify);
	return 0;
}

int redis_read_url(const struct url *url, struct redis_settings *ret, struct err *e)
{
	*ret = (struct redis_settings){.sentinel_user = url_param(url, "sentinel-user"),
	                               .sentinel_password_file =
	                                   url_param(url, "sentinel-password-file")};
	if (url->topology != URL_DIRECT && url_param(url, "socket") != NULL)
		return err_set(e, EOPNOTSUPP, "?socket cannot be used with Sentinels or a Cluster");
	/* Released versions accept and ignore this parameter in the URLs that they support. */
	if ((url->uses_tls || url->topology != URL_DIRECT) && url_param(url, "db") != NULL)
		return err_set(e, EOPNOTSUPP,
		               "?db is not supported; end the URL's path with /NUMBER");
	return read_url_path(url, ret, e) < 0 ? -1 : read_tls_params(url, ret, e);
}
