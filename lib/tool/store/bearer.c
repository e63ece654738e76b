#include "tool/store/bearer.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#include "base/text_file.h"
#include "net/client/httpc_dial.h"
#include "os/secret.h"
#include "tool/control_chars.h"
#include "tool/tool.h"

#define BEARER    "Bearer "
#define TOKEN_MAX 4096

/* Returns true if the address belongs to this machine.  That includes 0.0.0.0 and ::. */
static bool is_loopback(const struct httpc_address *a)
{
	const struct sockaddr_in *in4 = (const struct sockaddr_in *)&a->to;
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)&a->to;

	if (a->to.ss_family == AF_INET)
		return ntohl(in4->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET ||
		       in4->sin_addr.s_addr == INADDR_ANY;
	return IN6_IS_ADDR_LOOPBACK(&in6->sin6_addr) || IN6_IS_ADDR_UNSPECIFIED(&in6->sin6_addr) ||
	       (IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr) &&
	        in6->sin6_addr.s6_addr[12] == IN_LOOPBACKNET);
}

/*
 * Exits if an http:// URL has a host that is not on this machine, because anyone on the network
 * path could read the access token.  Hosts that cannot be resolved are ignored, since nothing is
 * sent to them.
 */
static void refuse_plaintext_token(const struct url *url)
{
	struct httpc_address to[HTTPC_ADDRESSES_MAX];
	struct err ignored;

	if (url->scheme != URL_HTTP || tool_env("SHOAL_ALLOW_PLAINTEXT") != NULL)
		return;
	for (size_t host = 0; host < url->hosts; host++)
		for (int i = httpc_resolve(url, host, 0, to, &ignored); i > 0; i--)
			if (!is_loopback(&to[i - 1]))
				tool_dief(TOOL_CONFIG,
				          "SHOAL_TOKEN_FILE: '%s' would get the token unencrypted: "
				          "set SHOAL_KEY_FILE, or use https://; or set "
				          "SHOAL_ALLOW_PLAINTEXT=yes on a trusted network",
				          url->host[host].name);
}

/*
 * Reduces the file contents at offset `from` in b to the bare access token.  Exits with status 78
 * unless the file has just one line with one token.
 */
static void extract_access_token(struct buf *b, size_t from, const char *path)
{
	const struct span all = {b->data + from, b->len - from};
	struct span rest = all;
	struct span token = {b->data + from, 0};
	struct span other;
	size_t number = 0;
	bool is_one = true;
	struct err e;

	text_file_next_line(&rest, &token, &number);
	is_one = !text_file_next_line(&rest, &other, &number);
	for (size_t i = 0; i < token.len && is_one; i++)
		is_one = token.p[i] > ' ' && token.p[i] <= '~';
	if (!is_one) {
		err_set(&e, EBADMSG, "SHOAL_TOKEN_FILE: '%s' must contain only one token", path);
		text_file_explain(&e, all, TEXT_FILE_ANY, true);
		tool_die(TOOL_CONFIG, &e);
	}
	memmove(b->data + from, token.p, token.len);
	b->len = from + token.len;
}

void read_bearer_token(struct buf *b, const struct url *url, bool is_encrypted)
{
	const char *path = location_env("SHOAL_TOKEN_FILE");
	struct err e;

	if (path == NULL)
		return;
	if (!is_encrypted)
		refuse_plaintext_token(url);
	/*
	 * Reserve the space up front: a reallocation would leave a copy of the secret in freed
	 * memory.
	 */
	buf_reserve(b, TOKEN_MAX + 64);
	buf_add_str(b, BEARER);
	if (secret_read(path, TOKEN_MAX, b, &e) < 0)
		tool_dief(TOOL_CONFIG, "SHOAL_TOKEN_FILE: %s", e.msg);
	extract_access_token(b, strlen(BEARER), path);
}
