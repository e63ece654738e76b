/* s3_settings: finds the bucket, its region and its server in the URL and the environment. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crypt.h"
#include "base/text.h"
#include "net/client/httpc.h"
#include "net/s3/s3_impl.h"

#define LOWER_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
#define DEFAULT_REGION   "us-east-1"
#define PREFIX_MAX       700 /* A key has at most 1,024 bytes. */

bool s3_set_region(struct s3 *s, struct span name)
{
	bool is_valid = name.len > 0 && name.len < sizeof(s->region);

	for (size_t i = 0; is_valid && i < name.len; i++)
		is_valid =
		    name.p[i] != '\0' &&
		    strchr(LOWER_AND_DIGITS "-_",
		           name.p[i] | (name.p[i] >= 'A' && name.p[i] <= 'Z' ? 0x20 : 0)) != NULL;
	if (is_valid)
		snprintf(s->region, sizeof(s->region), "%.*s", (int)name.len, name.p);
	return is_valid;
}

static int parse_endpoint(struct url *ret, const char *text, struct err *e)
{
	if (url_parse(ret, text, e) == 0 && (ret->scheme == URL_HTTP || ret->scheme == URL_HTTPS) &&
	    ret->hosts == 1 && ret->user == NULL && ret->params == 0 &&
	    ret->path[strspn(ret->path, "/")] == '\0')
		return 0;
	return err_set(e, S3_UNSUPPORTED,
	               "the endpoint in ?endpoint= or AWS_ENDPOINT_URL must be https://HOST[:PORT] "
	               "or http://HOST[:PORT], without a bucket or path");
}

int s3_server_open(struct s3_server *ret, const struct s3 *s, const char *endpoint,
                   const char *service, struct err *e)
{
	const bool has_bucket = s->has_bucket_host && strcmp(service, "s3") == 0;
	struct httpc_config config = {.url = &ret->url,
	                              .limits.body_max = S3_REPLY_MAX,
	                              .trust = {.only = s->env.ca, .extra = {s->env.extra_ca}}};
	char aws[2 * URL_HOST_LEN_MAX];

	snprintf(aws, sizeof(aws), "https://%s%s%s.%s.amazonaws.com%s", has_bucket ? s->bucket : "",
	         has_bucket ? "." : "", service, s->region,
	         strncmp(s->region, "cn-", 3) == 0 ? ".cn" : "");
	if (parse_endpoint(&ret->url, endpoint != NULL ? endpoint : aws, e) < 0)
		return -1;
	config.port = ret->url.scheme == URL_HTTPS ? 443 : 80;
	httpc_host_name(ret->host, &ret->url, 0, config.port);
	/* The signature covers the Host header, from which libcurl omits the default port. */
	if (ret->url.scheme == URL_HTTPS && strcmp(strrchr(ret->host, ':'), ":443") == 0)
		*strrchr(ret->host, ':') = '\0';
	ret->http = httpc_new(&config, e);
	return ret->http != NULL ? 0 : -1;
}

void s3_server_close(struct s3_server *server)
{
	httpc_free(server->http);
	url_done(&server->url);
	*server = (struct s3_server){0};
}

/* Servers and libcurl would remove the segments "", "." and ".." after they were signed. */
static int parse_key_prefix(struct s3 *s, const char *path, struct err *e)
{
	bool is_valid;

	s->prefix = span_str(path + (path[0] == '/'));
	s->prefix.len -= s->prefix.len > 0 && s->prefix.p[s->prefix.len - 1] == '/';
	is_valid = s->prefix.len <= PREFIX_MAX && text_is_utf8(path, strlen(path)) &&
	           strstr(path, "//") == NULL;
	for (const char *p = path; *p != '\0'; p++)
		is_valid &= (unsigned char)*p >= ' ';
	for (struct span rest = s->prefix; is_valid && rest.len > 0;)
		is_valid = !span_has_prefix(span_str(".."), span_cut(&rest, '/'));
	if (is_valid)
		return 0;
	return err_set(e, S3_UNSUPPORTED,
	               "the prefix in an s3:// URL must be text of at most %d bytes, without '//', "
	               "'.' or '..'",
	               PREFIX_MAX);
}

static int parse_bucket_url(struct s3 *s, const struct url *url, struct err *e)
{
	const char *endpoint = url_param(url, "endpoint");
	const char *region = url_param(url, "region");

	if (url->hosts != 1 || url->host[0].port != 0 || url->user != NULL ||
	    strchr(url->host[0].name, ':') != NULL)
		return err_set(e, S3_UNSUPPORTED,
		               "a bucket's URL is s3://BUCKET/PREFIX, with the optional parameters "
		               "endpoint=https://HOST:PORT and region=NAME");
	s->bucket = url->host[0].name;
	if (endpoint != NULL)
		s->env.s3_endpoint = endpoint;
	if (s->env.sts_endpoint == NULL)
		s->env.sts_endpoint = endpoint;
	if (region == NULL)
		region = s->env.region != NULL ? s->env.region : DEFAULT_REGION;
	if (!s3_set_region(s, span_str(region)))
		return err_set(e, S3_UNSUPPORTED,
		               "'%.80s' is not the name of a region: check ?region= and AWS_REGION",
		               region);
	/* AWS's certificates do not cover the host name of a bucket with dots. */
	s->has_bucket_host = s->env.s3_endpoint == NULL &&
	                     s->bucket[strspn(s->bucket, LOWER_AND_DIGITS "-")] == '\0';
	return parse_key_prefix(s, url->path, e);
}

struct s3 *s3_open(const struct url *url, struct err *e)
{
	struct s3 *s = calloc(1, sizeof(*s));

	if (s == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	s->env = aws_env_read();
	if (parse_bucket_url(s, url, e) == 0 &&
	    s3_server_open(&s->server, s, s->env.s3_endpoint, "s3", e) == 0)
		return s;
	s3_close(s);
	return NULL;
}

void s3_close(struct s3 *s)
{
	if (s == NULL)
		return;
	s3_stop_refresh(s);
	s3_server_close(&s->server);
	crypt_wipe(&s->keys, sizeof(s->keys));
	free(s);
}

void s3_after_fork(struct s3 *s)
{
	if (s->server.http != NULL)
		httpc_next_host(s->server.http);
	s->refresh.process = (struct detached){0};
}

const char *s3_endpoint(const struct s3 *s)
{
	return s->env.s3_endpoint != NULL ? s->server.host : "amazonaws.com";
}
