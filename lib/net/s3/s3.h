/*
 * s3: a blocking client for the objects under one prefix of an S3 bucket.
 *
 *	s3://BUCKET/PREFIX?endpoint=URL&region=NAME
 *
 * The environment provides the credentials, and the defaults of both parameters (os/aws_env.h).
 * The client contacts only the endpoint, and STS for web identity.  It follows no redirect, but
 * changes its region if the server names another.  If the server refuses the time of a signature,
 * the client uses the server's clock.
 *
 * A request without a condition is retried twice after a temporary error.  Errors have these
 * codes, or those of httpc_call():
 *
 *	EAGAIN          the server or STS is overloaded or has failed
 *	EPERM           the credentials or the request were refused
 *	EKEYEXPIRED     the keys in the variables are invalid, which a retry cannot change
 *	ENOKEY          there are no credentials
 *	S3_NO_BUCKET    the bucket does not exist
 *	S3_UNSUPPORTED  the settings are invalid, or the server does not support the request
 */
#ifndef SHOAL_NET_S3_S3_H
#define SHOAL_NET_S3_S3_H

#include "net/client/httpc.h"

#define S3_NO_BUCKET   1700
#define S3_UNSUPPORTED 1701

#define S3_ETAG_SIZE 128
#define S3_NAME_SIZE 256
#define S3_REPLY_MAX (UINT64_C(16) << 20) /* Limit of a reply that is not streamed. */

struct s3;

/* Creates a client without contacting a server.  The URL is borrowed.  Returns NULL on error. */
struct s3 *s3_open(const struct url *url, struct err *e);
void s3_close(struct s3 *s); /* Accepts NULL. */
/* Makes the client usable in a forked child that has not kept the parent's descriptors. */
void s3_after_fork(struct s3 *s);

/* Returns the server's host and port, or the name of the service for AWS. */
const char *s3_endpoint(const struct s3 *s);
/* Returns the time by the Date of the last reply, which is up to a second early, or else ours. */
int64_t s3_now_ns(const struct s3 *s);

struct s3_request {
	const char *method;
	const char *name; /* The key of the object, after the prefix and its slash. */
	struct span body;
	struct httpc_file file;
	/* Write only if the object has this ETag, or with "" if it is missing.  NULL: always. */
	const char *if_version;
	bool has_bare_etag; /* Send if_version without its quotes. */
	/* If no credentials are configured, send the request unsigned, as for a public bucket. */
	bool may_be_anonymous;
	/* The first request extends its deadline by the time that it takes to get credentials. */
	int64_t deadline_ns;
	int64_t silence_ns; /* Also fail if the server is silent for this long, unless it is 0. */
	int (*on_body_piece)(void *ctx, struct span data); /* As in struct httpc_request. */
	void *ctx;
};

struct s3_reply {
	struct span body;        /* Borrowed until the next call. */
	char etag[S3_ETAG_SIZE]; /* Empty if the server has sent no valid ETag. */
	bool is_throttled;       /* The call has failed with the status 429. */
};

/* Returns 1 on success, 0 if the object is missing or the condition has failed, or -1. */
int s3_call(struct s3 *s, const struct s3_request *r, struct s3_reply *ret, struct err *e);

struct s3_object {
	char name[S3_NAME_SIZE];
	uint64_t size;
	int64_t age_ns; /* Time since the object was written, by the server's clock. */
};

/*
 * Calls `each` for the objects directly under the prefix whose names end in `suffix`, and stops if
 * it fails.  `each` may use the client.  The timeout applies to each page of the list.
 */
int s3_list(struct s3 *s, const char *suffix,
            int (*each)(void *arg, const struct s3_object *o, struct err *e), void *arg,
            int64_t timeout_ns, struct err *e);

#endif
