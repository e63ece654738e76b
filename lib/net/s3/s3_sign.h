/*
 * s3_sign: signs a request to S3 with AWS Signature Version 4.
 *
 * Pure.
 */
#ifndef SHOAL_NET_S3_S3_SIGN_H
#define SHOAL_NET_S3_S3_SIGN_H

#include "base/buf.h"
#include "base/hash.h"
#include "net/http/http.h"

#define S3_TIME_SIZE sizeof("20130524T000000Z")
#define S3_HASH_SIZE (2 * HASH_SHA256_LEN + 1)

struct s3_signed_request {
	const char *method;
	/* Encoded as by http_percent_encode(), with the parameters of the query sorted by name. */
	struct span target;
	/* The headers to sign, including "host", with their names in lower case and sorted. */
	const struct http_field *fields;
	size_t count;
	const char *time;      /* The value of x-amz-date. */
	const char *body_hash; /* The value of x-amz-content-sha256. */
	const char *region;
};

/* These functions write the values of x-amz-date and x-amz-content-sha256 as C strings. */
void s3_format_time(char to[S3_TIME_SIZE], int64_t wall_ns);
void s3_hash_body(char to[S3_HASH_SIZE], struct span body);

/* Appends the value of the Authorization header. */
void s3_sign(struct buf *to, const struct s3_signed_request *r, const char *key_id,
             const char *secret);

#endif
