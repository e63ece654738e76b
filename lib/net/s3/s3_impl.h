/* s3_impl: the declarations that the files of the S3 client share. */
#ifndef SHOAL_NET_S3_S3_IMPL_H
#define SHOAL_NET_S3_S3_IMPL_H

#include "net/s3/s3.h"
#include "os/aws_env.h"
#include "os/proc/detached.h"

#define S3_REGION_SIZE 64
#define S3_KEY_SIZE    256
#define S3_TOKEN_SIZE  16384

struct s3_keys {
	char id[S3_KEY_SIZE], secret[S3_KEY_SIZE], token[S3_TOKEN_SIZE];
	int64_t expiry_ns; /* By the server's clock, or INT64_MAX if it is unknown. */
};

/* A process that gets new credentials, so that a slow source does not delay a request. */
struct s3_refresh {
	struct detached process;
	int output;         /* The pipe from the process, while it exists. */
	int64_t started_ns; /* Start of the last refresh, by clock_mono_ns(). */
	int64_t due_ns;     /* Start of the next refresh, by the server's clock. */
	struct err error;   /* The reason why the last refresh failed, or the code 0. */
};

/* An HTTP server that a URL in the settings names. */
struct s3_server {
	struct url url;
	struct httpc *http;
	char host[HTTPC_HOST_MAX]; /* The value of the Host header. */
};

struct s3 {
	const char *bucket;
	struct span prefix; /* Without slashes at its ends. */
	struct aws_env env; /* Its endpoints include the parameter of the URL. */
	char region[S3_REGION_SIZE];
	struct s3_server server;
	bool has_bucket_host; /* The bucket is a part of the host name, and not of the path. */
	int64_t date_ns, date_read_ns; /* The last Date, and when it came by clock_boot_ns(). */
	struct s3_keys keys;           /* The id is empty until there are credentials. */
	struct s3_refresh refresh;
	bool has_been_accepted; /* The server has accepted a request. */
};

/* ---- s3_settings.c */

/* Opens the endpoint, or AWS's server for "s3" or "sts" in the region if the endpoint is NULL. */
int s3_server_open(struct s3_server *ret, const struct s3 *s, const char *endpoint,
                   const char *service, struct err *e);
void s3_server_close(struct s3_server *server);
/* Returns false, and changes nothing, if the text is not a valid name of a region. */
bool s3_set_region(struct s3 *s, struct span name);

/* ---- s3_credentials.c */

/* Returns true if the keys come from variables. */
bool s3_has_fixed_keys(const struct s3 *s);
/* Returns true if any source of keys is configured. */
bool s3_has_credentials(const struct s3 *s);
/* Makes s->keys usable, and starts a refresh if that is due.  May extend *deadline_ns. */
int s3_prepare_keys(struct s3 *s, int64_t *deadline_ns, struct err *e);
void s3_stop_refresh(struct s3 *s);

/* ---- s3.c */

/* Sets the error for a failure that S3 or STS has reported.  Returns -1. */
int s3_fail_with_reply(const struct http_in *in, struct err *e);
/* Returns false at once if a failed attempt was the last one, or no retry fits the deadline. */
bool s3_pause_before_retry(uint32_t attempt, int64_t deadline_ns);
/* Works like s3_call(), but with a query, which needs an empty name. */
int s3_query(struct s3 *s, const struct s3_request *r, struct span query, struct s3_reply *ret,
             struct err *e);

#endif
