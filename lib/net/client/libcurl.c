#include "net/client/libcurl.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/count.h"
#include "base/url/host_port.h"
#include "os/proc/open_fds.h"

/* The header of libcurl 7.76 lacks these options, and that library ignores them. */
#define OPTION_CA_CACHE_TIMEOUT (CURLOPTTYPE_LONG + 321)
#define OPTION_QUICK_EXIT       (CURLOPTTYPE_LONG + 322)

/* A client that runs for long reads its CA file again after this time. */
#define CA_CACHE_SECONDS 60L

static bool load_libcurl(struct libcurl *ret)
{
	void *library = ret->library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);

	return library != NULL LIBCURL_FUNCTIONS(DYNAMIC_FIND);
}

struct libcurl *libcurl_open(const struct tls_trust *trust, struct err *e)
{
	struct libcurl *k = calloc(1, sizeof(*k));

	if (k == NULL)
		return err_set(e, ENOMEM, "out of memory"), NULL;
	k->trust = *trust;
	if (load_libcurl(k))
		return k;
	free(k);
	err_set(e, ENOTSUP, "cannot load libcurl: install it (on Debian, the package libcurl4)");
	return NULL;
}

/* libcurl is never unloaded, because its TLS library registers thread and exit handlers. */
void libcurl_close(struct libcurl *k)
{
	if (k == NULL)
		return;
	/* A forked child must not end the TLS session of its parent's connection. */
	if (k->owner == getpid())
		k->cleanup(k->easy);
	tls_close(k->tls);
	free(k);
}

/*
 * libcurl has no option that adds a file to the system's certificates on every system.  An invalid
 * file is skipped, because it may be meant for other servers.
 */
static CURLcode on_tls_context(CURL *easy, void *ssl_ctx, void *arg)
{
	struct libcurl *k = arg;

	(void)easy;
	if (k->tls == NULL) {
		k->tls = tls_client_open(&(struct tls_client_config){0}, &k->own_error);
		for (size_t i = 0; k->tls != NULL && i < COUNT(k->trust.extra); i++)
			(void)tls_client_add_ca(k->tls, k->trust.extra[i], &k->ca_error);
	}
	return k->tls != NULL &&
	               tls_client_share_trust(k->tls, k->library, ssl_ctx, &k->own_error) == 0
	           ? CURLE_OK
	           : CURLE_ABORTED_BY_CALLBACK;
}

static void set_trusted_certificates(struct libcurl *k)
{
	k->set(k->easy, CURLOPT_CAINFO, k->trust.only);
	/* Without a file or a directory, the static build would parse the system's whole bundle. */
	k->set(k->easy, CURLOPT_CAPATH, k->trust.only != NULL ? NULL : "/");
	k->set(k->easy, OPTION_CA_CACHE_TIMEOUT, CA_CACHE_SECONDS);
	if (k->trust.only != NULL)
		return;
	k->set(k->easy, CURLOPT_SSL_CTX_FUNCTION, on_tls_context);
	k->set(k->easy, CURLOPT_SSL_CTX_DATA, k);
}

static bool is_loopback_url(const char *url)
{
	const char *at = strstr(url, "://") + strlen("://");
	const char *login_end = memrchr(at, '@', strcspn(at, "/?#"));
	char host[URL_HOST_LEN_MAX + 1];

	if (login_end != NULL)
		at = login_end + 1;
	if (*at == '[')
		snprintf(host, sizeof(host), "%.*s", (int)strcspn(at + 1, "]"), at + 1);
	else
		snprintf(host, sizeof(host), "%.*s", (int)strcspn(at, ":/?#"), at);
	return host_is_loopback(host);
}

int libcurl_begin(struct libcurl *k, const char *url, struct err *e)
{
	/* A forked child abandons the parent's handle, whose descriptors it may have closed. */
	if (k->owner != getpid() && (k->easy = k->init()) == NULL)
		return err_set(e, ENOMEM, "out of memory");
	k->owner = getpid();
	k->own_error.code = 0;
	k->reset(k->easy);
	k->set(k->easy, CURLOPT_URL, url);
	k->set(k->easy, CURLOPT_ERRORBUFFER, k->why);
	k->set(k->easy, CURLOPT_NOSIGNAL, 1L);
	/* A timeout otherwise waits for the end of a DNS lookup. */
	k->set(k->easy, OPTION_QUICK_EXIT, 1L);
	if (is_loopback_url(url))
		k->set(k->easy, CURLOPT_PROXY, "");
	set_trusted_certificates(k);
	return 0;
}

void libcurl_append(const struct libcurl *k, struct curl_slist **list, struct buf *text)
{
	struct curl_slist *longer;

	buf_add_char(text, '\0');
	longer = text->failed ? NULL : k->append(*list, text->data);
	text->len = 0;
	text->failed = longer == NULL;
	if (longer != NULL)
		*list = longer;
}

static void remember_inheritable_fd(int fd, bool is_cloexec, void *known)
{
	if (!is_cloexec && fd < FD_SETSIZE)
		FD_SET(fd, (fd_set *)known);
}

static void set_cloexec_if_new(int fd, bool is_cloexec, void *known)
{
	if (!is_cloexec && fd < FD_SETSIZE && !FD_ISSET(fd, (fd_set *)known))
		(void)fcntl(fd, F_SETFD, FD_CLOEXEC);
}

CURLcode libcurl_perform(struct libcurl *k)
{
	fd_set known_fds = {0};
	const bool has_fds = open_fds_visit(remember_inheritable_fd, &known_fds);
	const CURLcode status = k->perform(k->easy);

	/* Commands must not inherit libcurl's sockets, and no callback covers all of them. */
	if (has_fds)
		(void)open_fds_visit(set_cloexec_if_new, &known_fds);
	return status;
}

int libcurl_fail_untrusted(const struct libcurl *k, struct err *e)
{
	if (k->trust.only != NULL) {
		/* libcurl does not say why it cannot use a file. */
		struct tls *t =
		    tls_client_open(&(struct tls_client_config){.ca = k->trust.only}, e);

		if (t != NULL)
			err_set(e, 0, "%.150s; only the CAs in '%s' are trusted", k->why,
			        k->trust.only);
		tls_close(t);
		e->code = EKEYREJECTED;
		return -1;
	}
	if (k->ca_error.code != 0)
		return err_set(e, EKEYREJECTED, "%.150s; %s", k->why, k->ca_error.msg);
	return err_set(e, EKEYREJECTED, "%.150s; if its CA is private, name its certificate in %s",
	               k->why, k->trust.setting != NULL ? k->trust.setting : "SHOAL_CA_FILE");
}
