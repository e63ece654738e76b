#include "tool/store/location.h"

#include <errno.h>
#include <limits.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/text_file.h"
#include "base/url/host_port.h"
#include "base/url/url.h"
#include "base/url/url_params.h"
#include "net/resolver.h"
#include "os/access/secret.h"
#include "os/local_path.h"
#include "os/wait.h"
#include "tool/control_chars.h"
#include "tool/settings.h"
#include "tool/store/key.h"
#include "tool/tool.h"

static bool requires_existing_dir;

void store_target_require_existing(void)
{
	requires_existing_dir = true;
}

static void exit_if_required_dir_is_missing(const char *path)
{
	struct stat st;

	if (requires_existing_dir && (stat(path, &st) < 0 || !S_ISDIR(st.st_mode)))
		_exit(TOOL_OK);
}

/* ---- The access token that a client sends to a daemon */

#define BEARER    "Bearer "
#define TOKEN_MAX 4096

/* Names of this machine come from /etc/hosts, so a lookup that takes longer is for another. */
#define LOCAL_LOOKUP_MS 200

static bool is_local_host(const struct url *url, size_t host)
{
	struct name_lookup lookup = {0};
	struct net_addresses found = {0};
	char text[INET6_ADDRSTRLEN];
	struct err ignored;

	if (host_is_loopback(url->host[host].name))
		return true;
	if (resolver_begin(&lookup, url, host, 0, &found, &ignored) == 0)
		(void)resolver_await(&lookup, wait_deadline_ms(LOCAL_LOOKUP_MS), &found, &ignored);
	resolver_cancel(&lookup);
	for (size_t i = 0; i < found.count; i++)
		if (getnameinfo(&found.at[i].any, found.at[i].len, text, sizeof(text), NULL, 0,
		                NI_NUMERICHOST) != 0 ||
		    !host_is_loopback(text))
			return false;
	return found.count > 0;
}

/* Returns true if a plain request to the URL could be read on the network. */
static bool has_remote_http_host(const struct url *url)
{
	const bool is_plain = url->scheme == URL_HTTP || url->scheme == URL_CHORDD;

	for (size_t host = 0; is_plain && host < url->hosts; host++)
		if (!is_local_host(url, host))
			return true;
	return false;
}

/* Reduces the text at offset `from` in b to the bare access token, or fails. */
static int extract_access_token(struct buf *b, size_t from, struct err *e)
{
	const struct span all = {b->data + from, b->len - from};
	struct span rest = all;
	struct span token = {b->data + from, 0};
	struct span other;
	size_t number = 0;
	bool is_one;

	text_file_next_line(&rest, &token, &number);
	is_one = !text_file_next_line(&rest, &other, &number) && all.len <= TOKEN_MAX;
	for (size_t i = 0; i < token.len && is_one; i++)
		is_one = token.p[i] > ' ' && token.p[i] <= '~';
	if (all.len == 0)
		return err_set(e, EBADMSG, "is empty");
	if (!is_one || token.len == 0) {
		err_set(e, EBADMSG, "must contain only one token, of at most %d bytes", TOKEN_MAX);
		return text_file_explain(e, all);
	}
	memmove(b->data + from, token.p, token.len);
	b->len = from + token.len;
	return 0;
}

/*
 * Sets b to the value of the Authorization header, with the access token from $SHOAL_TOKEN_FILE, or
 * else $SHOAL_TOKEN.  Either variable overrides the settings files, even if it is empty.  Leaves b
 * empty if there is no token.  The caller frees b with secret_done().
 */
static int read_bearer_token(struct buf *b, struct err *e)
{
	const char *token = getenv("SHOAL_TOKEN");
	const bool has_only_token = token != NULL && getenv("SHOAL_TOKEN_FILE") == NULL;
	const char *path = has_only_token ? NULL : location_env("SHOAL_TOKEN_FILE");

	if (path == NULL && (token == NULL || *token == '\0'))
		return 0;
	/*
	 * Reserve the space up front: a reallocation would leave a copy of the secret in freed
	 * memory.
	 */
	buf_reserve(b, TOKEN_MAX + 64);
	buf_add_str(b, BEARER);
	if (path == NULL)
		buf_add_str(b, token);
	else if (secret_read(path, TOKEN_MAX, b, e) < 0)
		return err_wrap(e, "SHOAL_TOKEN_FILE");
	if (buf_ok(b, e) == 0 && extract_access_token(b, strlen(BEARER), e) == 0)
		return 0;
	return path != NULL ? err_wrap(e, "SHOAL_TOKEN_FILE: '%s'", path)
	                    : err_wrap(e, "SHOAL_TOKEN");
}

/* Clients may still borrow an earlier result, so each distinct token is kept until the exit. */
static struct span read_and_keep_bearer(void)
{
	static struct kept_bearer {
		struct buf text;
		struct kept_bearer *older;
	} * newest;
	struct kept_bearer *kept = tool_alloc(1, sizeof(*kept));
	static bool has_warned;
	struct err e;
	const int result = read_bearer_token(&kept->text, &e);
	const bool is_valid = result == 0 && kept->text.len > 0;

	if (result < 0 && !has_warned)
		tool_warn("cannot read a new token: %s", e.msg);
	has_warned = result < 0;
	if (is_valid &&
	    (newest == NULL || !span_is(buf_span(&kept->text), buf_span(&newest->text)))) {
		kept->older = newest;
		newest = kept;
	} else {
		secret_done(&kept->text);
		free(kept);
	}
	return is_valid ? buf_span(&newest->text) : span_str("");
}

/* The threads of a large put may all be refused at once. */
static struct span reread_bearer(void)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	struct span bearer;

	pthread_mutex_lock(&lock);
	bearer = read_and_keep_bearer();
	pthread_mutex_unlock(&lock);
	return bearer;
}

static bool hash_bearer_token(unsigned char ret[CRYPT_KEY_LEN], struct span bearer)
{
	if (!span_take_prefix(&bearer, BEARER))
		return false;
	hash_blake2b_256(bearer.p, bearer.len, ret);
	return true;
}

static bool reread_token_key(unsigned char ret[CRYPT_KEY_LEN])
{
	return hash_bearer_token(ret, reread_bearer());
}

/* The settings of a fleet name the cluster key, which a team's users cannot read. */
static bool is_key_of_other_users(void)
{
	const char *path = location_env("SHOAL_KEY_FILE");

	return path != NULL && access(path, R_OK) < 0 && errno == EACCES;
}

/* A wrapped command may change its directory before it calls another tool. */
static void make_token_path_absolute(void)
{
	const char *path = getenv("SHOAL_TOKEN_FILE");
	char dir[PATH_MAX], absolute[2 * PATH_MAX];

	if (path == NULL || *path == '\0' || *path == '/' || getcwd(dir, sizeof(dir)) == NULL)
		return;
	snprintf(absolute, sizeof(absolute), "%s/%s", dir, path);
	(void)setenv("SHOAL_TOKEN_FILE", absolute, 1);
}

static void read_credentials(struct store_target *t)
{
	bool is_key_optional;
	struct err e;

	if (read_bearer_token(&t->bearer, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	make_token_path_absolute();
	/* A cache that refuses a user only costs misses. */
	is_key_optional = t->bearer.len > 0 || t->url.scheme == URL_CHORDD;
	/* TLS replaces the encrypted channel. */
	if (t->url.scheme != URL_HTTPS && !(is_key_optional && is_key_of_other_users()))
		t->has_key = tool_key(t->key) != NULL;
	if (!t->has_key && t->bearer.len > 0 && tool_env("SHOAL_ALLOW_PLAINTEXT") == NULL &&
	    has_remote_http_host(&t->url))
		t->key_is_token = hash_bearer_token(t->key, buf_span(&t->bearer));
}

struct credentials store_target_credentials(const struct store_target *t)
{
	return (struct credentials){.bearer = buf_span(&t->bearer),
	                            .key = t->has_key || t->key_is_token ? t->key : NULL,
	                            .key_is_token = t->key_is_token,
	                            .read_key =
	                                t->key_is_token ? reread_token_key : tool_reread_key,
	                            .read_bearer = reread_bearer};
}

/* ---- Locations */

/*
 * Returns the location of a store for use in messages, without the user and parameters, which may
 * contain a password.
 */
static const char *without_secrets(const char *text)
{
	static char shown[256];
	const char *host = strstr(text, "://");
	const char *password = strcasestr(text, "password=");
	size_t len = strcspn(text, "?");

	if (strchr(text, '@') != NULL)
		len = host != NULL ? (size_t)(host + 3 - text) : 0;
	if (password != NULL && (size_t)(password - text) < len)
		len = (size_t)(password - text);
	if (text[len] == '\0')
		return text;
	snprintf(shown, sizeof(shown), "%.*s...", (int)len, text);
	return shown;
}

void warn_if_all_can_write(const char *path)
{
	struct stat st;

	if (stat(path, &st) == 0 && S_ISDIR(st.st_mode) &&
	    (st.st_mode & (S_IWOTH | S_ISVTX)) == S_IWOTH)
		tool_warn("everybody on this machine can write '%s', and so can read, change or "
		          "delete the data in it: use chmod o-w",
		          path);
}

static enum store_kinds store_kind_of_url(const struct url *url)
{
	switch (url->scheme) {
	case URL_FILE:
		return STORE_DIR;
	case URL_HTTP:
	case URL_HTTPS:
	case URL_UNIX:
		return STORE_DAEMON;
	case URL_POSTGRESQL:
		return STORE_POSTGRESQL;
	default:
		return STORE_SERVER;
	}
}

[[noreturn]] static void refuse_store_kind(const struct store_rules *rules, const char *text,
                                           const struct url *url)
{
	const char *scheme = url_scheme_name(url->scheme);

	if ((rules->kinds & STORE_DAEMON) == 0)
		tool_dief(TOOL_CONFIG,
		          "store '%s': must be a directory (a path or file:DIR)%s; %s URLs are not "
		          "supported",
		          without_secrets(text),
		          (rules->kinds & STORE_POSTGRESQL) != 0 ? " or postgresql://" : "",
		          scheme);
	tool_dief(TOOL_CONFIG,
	          "store '%s': a store of type '%s' is not supported; use %shttp://HOST:PORT, "
	          "https://HOST:PORT or unix:PATH",
	          without_secrets(text), scheme,
	          (rules->kinds & STORE_DIR) != 0 ? "a directory, " : "");
}

/*
 * Exits unless a daemon's URL consists only of hosts or a socket, and of the other parts that
 * the rules allow.
 */
static void check_daemon_url(const struct url *url, const char *text,
                             const struct store_rules *rules)
{
	const char *param = rules->param;

	if (!rules->allows_path && url->scheme != URL_UNIX &&
	    url->path[strspn(url->path, "/")] != '\0')
		tool_dief(TOOL_CONFIG, "store '%s': the URL must not have a path",
		          without_secrets(text));
	if (url->user != NULL || url->params > 1 ||
	    (url->params == 1 && (param == NULL || strcmp(url->param[0].name, param) != 0)))
		tool_dief(TOOL_CONFIG,
		          "store '%s': the URL must not have a user name or %sparameters",
		          without_secrets(text), param != NULL ? "other " : "");
	if (url->params == 1 && url->param[0].value[0] == '\0')
		tool_dief(TOOL_CONFIG, "store '%s': %s is empty", without_secrets(text), param);
}

/*
 * Returns true for HOST:PORT without a scheme, which url_parse() would treat as a directory or
 * reject.
 */
static bool lacks_scheme(const char *text)
{
	for (int i = URL_FILE; i <= URL_S3; i++) {
		const char *name = url_scheme_name((enum url_scheme)i);
		size_t len = strlen(name);

		if (strncasecmp(text, name, len) == 0 && text[len] == ':')
			return false;
	}
	return host_port_is_list(text);
}

/*
 * Parses HOST:PORT without a scheme as http://, if the tool uses only daemons.  For other tools
 * this is an error, because the text could also name a directory.
 */
static int parse_schemeless_hosts(struct url *ret, const struct store_rules *rules,
                                  const char *text, struct err *e)
{
	struct buf full = {0};
	int r;

	if (rules->kinds != STORE_DAEMON)
		return err_set(
		    e, EINVAL,
		    "'%s' has no scheme: write http://%s for a server, or ./%s for a directory",
		    text, text, text);
	buf_printf(&full, "http://%s", text);
	buf_add_char(&full, '\0');
	r = buf_ok(&full, e) < 0 ? -1 : url_parse(ret, full.data, e);
	buf_done(&full);
	return r;
}

static void parse_store(struct url *ret, const struct store_rules *rules, const char *text)
{
	bool is_hosts = (rules->kinds & STORE_DAEMON) != 0 && lacks_scheme(text);
	enum store_kinds kind;
	struct err e;

	if (*text == '\0' && (rules->kinds & STORE_DAEMON) == 0)
		tool_dief(TOOL_CONFIG, "the store's name is empty: give a path or file:DIR");
	if ((is_hosts ? parse_schemeless_hosts(ret, rules, text, &e) : url_parse(ret, text, &e)) <
	    0) {
		if (rules->has_no_letter)
			tool_die(TOOL_USAGE, &e);
		tool_dief(TOOL_CONFIG, "store '%s': %s", without_secrets(text), e.msg);
	}
	kind = store_kind_of_url(ret);
	if ((rules->kinds & kind) == 0)
		refuse_store_kind(rules, text, ret);
	if (kind == STORE_DIR && local_path_check(ret->path, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	/*
	 * A tool that accepts every kind of store validates the URL itself, because the allowed
	 * parts depend on the backend.
	 */
	if (kind == STORE_DAEMON && rules->kinds != STORE_ANY)
		check_daemon_url(ret, text, rules);
	if (kind == STORE_DIR && ret->params > 0 && !rules->allows_size)
		tool_dief(
		    TOOL_CONFIG,
		    "store '%s': a directory has no parameters; write %%3F for a '?' in its name",
		    without_secrets(text));
	if (url_check_params(ret, &e) < 0)
		tool_dief(TOOL_CONFIG, "store '%s': %s", without_secrets(text), e.msg);
}

static void find_state_dir(struct url *ret, const struct store_rules *rules)
{
	struct buf path = {0};
	struct err e;

	if (tool_state_dir(tool_name(), &path, &e) < 0) {
		tool_dief(TOOL_CONFIG, "%s (to name a store, use %s or %s)", e.msg,
		          rules->has_no_letter ? "--store" : "-s", rules->variable);
	}
	if (url_parse(ret, path.data, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	buf_done(&path);
	exit_if_required_dir_is_missing(ret->path);
}

void store_target_find(struct store_target *ret, const struct store_rules *rules, const char *given)
{
	*ret = (struct store_target){.text = given};
	if (ret->text == NULL && strcmp(rules->variable, "DLOCK_STORE") == 0)
		settings_require_fleet_locks();
	if (ret->text == NULL)
		ret->text = location_env(rules->variable);
	if (ret->text == NULL && rules->inherited != NULL)
		ret->text = tool_env(rules->inherited);
	ret->is_default = ret->text == NULL;
	if (ret->text == NULL)
		ret->text = rules->url;
	if (ret->text == NULL) {
		find_state_dir(&ret->url, rules);
		return;
	}
	parse_store(&ret->url, rules, ret->text);
	if (ret->url.scheme == URL_FILE) {
		exit_if_required_dir_is_missing(ret->url.path);
		warn_if_all_can_write(ret->url.path);
	}
	if (ret->url.uses_tls)
		ret->url.extra_ca = location_env("SHOAL_CA_FILE");
	if (store_kind_of_url(&ret->url) == STORE_DAEMON || ret->url.scheme == URL_CHORDD)
		read_credentials(ret);
}

void store_target_done(struct store_target *t)
{
	url_done(&t->url);
	secret_done(&t->bearer);
	crypt_wipe(t->key, sizeof(t->key));
}

char *find_store_dir(const struct store_rules *rules, const char *given, bool *ret_default)
{
	struct store_target t;
	char *path;

	store_target_find(&t, rules, given);
	*ret_default = t.is_default;
	path = strdup(t.url.scheme == URL_FILE ? t.url.path : t.text);
	if (path == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	store_target_done(&t);
	return path;
}
