#include "daemon/access.h"

#include <errno.h>
#include <string.h>

#include "daemon/api.h"
#include "daemon/daemon.h"
#include "net/secure/channel.h"
#include "os/access/keyfile.h"

#define LOG_INTERVAL_MS 1000

int access_open(struct access_control *g, const char *key_file, struct err *e)
{
	g->has_key = key_file != NULL;
	return key_file != NULL ? keyfile_read(key_file, g->key, g->other_key, e) : 0;
}

int access_reload(struct access_control *g, const char *key_file, struct err *e)
{
	struct access_control new = *g;
	int r = access_open(&new, key_file, e);

	if (r == 0)
		*g = new;
	access_close(&new);
	return r;
}

void access_close(struct access_control *g)
{
	crypt_wipe(g->key, sizeof(g->key));
	crypt_wipe(g->other_key, sizeof(g->other_key));
	g->has_key = false;
}

const unsigned char *access_cluster_key(const struct access_control *g)
{
	return g->has_key ? g->key : NULL;
}

const unsigned char *access_other_key(const struct access_control *g)
{
	return g->has_key ? g->other_key : NULL;
}

int access_check_listen_address(const struct access_control *g, const char *address, struct err *e)
{
	if (g->has_key || g->has_tls || daemon_is_local_address(address))
		return 0;
	return err_set(e, EPERM,
	               "'%s' can be reached from other machines, so it requires a cluster key "
	               "(--key-file) or a certificate (--tls-cert)",
	               address);
}

#define PLAIN_IS_LOCAL                                                                             \
	"plain HTTP is served to clients on this machine only, at 127.0.0.1 (add it with another " \
	"--listen); remote clients "

const char *access_connection_refusal(const struct access_control *g, const struct http_call *c)
{
	if (http_call_is_encrypted(c) || http_call_is_local(c) || g->allows_plain)
		return NULL;
	return g->has_tls ? PLAIN_IS_LOCAL
	           "must use the cluster key, a token in SHOAL_TOKEN_FILE, or https://"
	                  : PLAIN_IS_LOCAL
	           "must use the cluster key, or a token in SHOAL_TOKEN_FILE";
}

/* ---- Rules for browsers */

/* Returns the host without its port, and without the brackets of an IPv6 address. */
static struct span host_without_port(struct span text)
{
	const bool has_brackets = span_take_prefix(&text, "[");

	return span_cut(&text, has_brackets ? ']' : ':');
}

/*
 * Returns true if the host is an IP address, "localhost" or a name under ".localhost".  These are
 * never resolved by DNS, so a foreign page cannot rebind them to this daemon.
 */
static bool is_ip_or_localhost(struct span host)
{
	static const char local[] = "localhost";
	const size_t n = sizeof(local) - 1;
	bool has_colon = memchr(host.p, ':', host.len) != NULL;

	if (host.len >= n &&
	    span_is_nocase((struct span){host.p + host.len - n, n}, span_str(local)))
		return host.len == n || host.p[host.len - n - 1] == '.';
	for (size_t i = 0; i < host.len; i++)
		if (!has_colon && host.p[i] != '.' && (host.p[i] < '0' || host.p[i] > '9'))
			return false;
	return true;
}

static bool is_allowed_host(const struct access_control *g, struct span host)
{
	for (size_t i = 0; i < g->host_count; i++)
		if (span_is_nocase(host, host_without_port(span_str(g->hosts[i]))))
			return true;
	return is_ip_or_localhost(host);
}

/*
 * Returns true if the request comes from one of this daemon's own pages, that is, if its origin is
 * "SCHEME://HOST".
 */
static bool is_same_origin(struct span origin, struct span host)
{
	const char *at = memmem(origin.p, origin.len, "://", 3);

	return at != NULL &&
	       span_is_nocase((struct span){at + 3, origin.len - (size_t)(at + 3 - origin.p)},
	                      host);
}

bool access_is_browser(const struct http_in *in)
{
	if (http_in_header(in, "Sec-Fetch-Site").p != NULL)
		return true;
	return http_in_header(in, "Accept-Language").p != NULL &&
	       http_in_header(in, "Sec-Fetch-Mode").p == NULL;
}

const char *access_browser_refusal(const struct access_control *g, const struct http_call *c,
                                   const struct grant *grant, enum route_right needed)
{
	const struct http_in *in = http_call_request(c);
	struct span origin, host;
	bool changes;

	/* A browser can reach a Unix socket only through a proxy. */
	if ((grant->is_token && grant->right != GRANT_NOTHING) || http_call_has_cluster_key(c) ||
	    (http_call_is_unix(c) && g->origin == NULL))
		return NULL;
	origin = http_in_header(in, "Origin");
	host = http_in_header(in, "Host");
	changes = needed != ROUTE_OPEN && (route_grant_right(needed) != GRANT_READ ||
	                                   !api_is_safe_method(http_in_method(in)));
	if (changes && origin.p != NULL && !is_same_origin(origin, host) &&
	    (g->origin == NULL || !span_is_nocase(origin, span_str(g->origin))))
		return "a web page from another origin cannot make changes without an access token";
	if (!http_call_is_tls(c) && access_is_browser(in) &&
	    !is_allowed_host(g, host_without_port(host)))
		return "browsers may not use this host name unless the daemon is started with "
		       "--host NAME";
	return NULL;
}

/* ---- Requests of clients */

/* The socket of a proxy says nothing about the proxy's client. */
static bool is_own_user(struct http_call *c)
{
	const struct http_in *in = http_call_request(c);

	return http_call_is_local(c) && http_call_is_own_user(c) &&
	       http_in_header(in, "X-Forwarded-For").p == NULL &&
	       http_in_header(in, "Forwarded").p == NULL;
}

bool access_try_token_keys(const struct tokens *t, struct channel *s)
{
	for (size_t i = 0; i < t->count; i++)
		if (t->lines[i].grant.right >= GRANT_READ && channel_try_key(s, t->lines[i].hash))
			return true;
	return false;
}

const struct grant *access_find_token(const struct tokens *t, struct http_call *c,
                                      struct span token)
{
	const struct tokens_line *line = token.len > 0 ? tokens_find(t, token) : NULL;

	if (line == NULL)
		return NULL;
	http_call_set_token(c, tokens_line_id(line));
	return &line->grant;
}

static struct grant grant_from_file(const struct tokens *t, struct http_call *c, struct span token)
{
	const struct grant *found = access_find_token(t, c, token);

	if (found != NULL)
		return *found;
	/* The tools send their one token to every daemon, so it may be meant for another. */
	if (t->of_key.right != GRANT_NOTHING && http_call_has_cluster_key(c))
		return t->of_key;
	return (struct grant){.is_token = token.len > 0};
}

struct grant access_grant(const struct access_control *g, const struct tokens *t,
                          struct http_call *c, struct span token)
{
	if (http_call_has_certificate(c))
		return (struct grant){.right = GRANT_ADMIN, .name = span_str("a certificate")};
	if (t != NULL)
		return grant_from_file(t, c, token);
	if (http_call_has_cluster_key(c) && !g->key_gives_no_rights)
		return (struct grant){.right = GRANT_ADMIN, .name = span_str("the cluster key")};
	if (is_own_user(c))
		return (struct grant){.right = GRANT_ADMIN, .name = span_str("the local user")};
	return (struct grant){.right = GRANT_NOTHING};
}

bool access_allows(const struct access_control *g, const struct http_call *c,
                   const struct grant *grant, enum route_right needed)
{
	return route_allows(needed, grant) ||
	       (needed == ROUTE_METRICS && !g->has_token_file && http_call_is_local(c));
}

/* ---- Peers */

const char *access_peer_refusal(const struct access_control *g, struct http_call *c)
{
	if (g->has_key && !http_call_has_cluster_key(c))
		return "this cluster has a cluster key, and all its nodes must use it";
	if (!g->has_key && !http_call_is_local(c))
		return "nodes on other machines require a cluster key";
	if (!g->has_key && !g->has_token_file && !is_own_user(c))
		return "nodes that run as different users require a cluster key";
	return NULL;
}

void access_log_channel_error(struct access_control *g, uint64_t now_ms, const char *peer,
                              const struct err *why)
{
	if (g->logged_ms != 0 && now_ms < g->logged_ms + LOG_INTERVAL_MS)
		return;
	g->logged_ms = now_ms;
	log_event(g->log, LOG_WARN, "an encrypted connection was refused",
	          (const struct log_field[]){{.name = "peer", .text = peer},
	                                     {.name = "error", .text = why->msg}},
	          2);
}
