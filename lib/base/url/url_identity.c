/* url_identity: identifies a store in the same way on all hosts that use it. */
#include <stdlib.h>
#include <string.h>

#include "base/url/url.h"

bool url_is_local(const struct url *u)
{
	const char *host = u->hosts > 0 ? u->host[0].name : "";

	return u->hosts <= 1 &&
	       (host[0] == '\0' || host[0] == '/' || strcmp(host, "localhost") == 0 ||
	        strcmp(host, "127.0.0.1") == 0 || strcmp(host, "::1") == 0);
}

static int compare_url_hosts(const void *a, const void *b)
{
	const struct url_host *x = a, *y = b;
	const int order = strcmp(x->name, y->name);

	return order != 0 ? order : x->port - y->port;
}

static bool is_default_port(const struct url *u, uint16_t port)
{
	return (u->scheme == URL_POSTGRESQL && port == 5432) ||
	       (u->scheme == URL_REDIS && u->topology != URL_SENTINEL && port == 6379) ||
	       (u->scheme == URL_ETCD && port == 2379);
}

void url_put_identity(struct buf *to, const struct url *u)
{
	struct url plain = *u;

	if (u->hosts == 0) {
		buf_add_str(to, u->path);
		return;
	}
	plain.user = NULL;
	plain.params = 0;
	for (size_t i = 0; i < u->params; i++)
		if (strcmp(u->param[i].name, "store") == 0 || strcmp(u->param[i].name, "db") == 0)
			plain.param[plain.params++] = u->param[i];
	for (size_t i = 0; i < u->hosts; i++)
		if (is_default_port(u, u->host[i].port))
			plain.host[i].port = 0;
	if (strcmp(u->path, "/") == 0 || (u->scheme == URL_REDIS && strcmp(u->path, "/0") == 0))
		plain.path = "";
	qsort(plain.host, plain.hosts, sizeof(*plain.host), compare_url_hosts);
	url_put(to, &plain);
}
