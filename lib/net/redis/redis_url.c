#include "net/redis/redis_url.h"

#include <errno.h>
#include <string.h>
#include <strings.h>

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

/* Returns the argument of SELECT, which is empty for database 0. */
static struct span database_argument(struct span number)
{
	while (number.len > 0 && number.p[0] == '0')
		number = (struct span){number.p + 1, number.len - 1};
	return number;
}

static int read_database(const struct url *url, struct span in_path, struct span *ret,
                         struct err *e)
{
	const char *param = url_param(url, "db");

	*ret = database_argument(param != NULL ? span_str(param) : in_path);
	if (param != NULL && (param[0] == '\0' || param[strspn(param, "0123456789")] != '\0'))
		return err_set(e, EOPNOTSUPP, "?db must be the number of a database");
	if (in_path.len > 0 && !span_is(*ret, database_argument(in_path)))
		return err_set(e, EOPNOTSUPP,
		               "the URL's path and ?db name different databases; remove ?db");
	return 0;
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
	if (read_database(url, (struct span){rest, strcspn(rest, "/")}, &ret->database, e) < 0)
		return -1;
	ret->key_prefix = redis_key_prefix(url);
	return check_key_prefix(ret->key_prefix, e);
}

static const char *param_or_alias(const struct url *url, const char *name, const char *alias)
{
	const char *value = url_param(url, name);

	return value != NULL ? value : url_param(url, alias);
}

static int read_tls_params(const struct url *url, struct redis_settings *ret, struct err *e)
{
	const char *verify = url_param(url, "ssl_cert_reqs");

	ret->ca_file = param_or_alias(url, "ca-file", "ssl_ca_certs");
	ret->cert_file = param_or_alias(url, "cert-file", "ssl_certfile");
	ret->key_file = param_or_alias(url, "key-file", "ssl_keyfile");
	ret->server_name = url_param(url, "server-name");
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
	return read_url_path(url, ret, e) < 0 ? -1 : read_tls_params(url, ret, e);
}
