/*
 * otlp_post: sends the requests of `span send` and `tally push`.  It encodes and compresses them,
 * retries them, and checks the replies.
 *
 * If a server's Retry-After is longer than the run may wait, its end is stored in the tool's store.
 * Later runs make no request to that server before that time.
 */
#ifndef SHOAL_TOOL_TRACE_OTLP_POST_H
#define SHOAL_TOOL_TRACE_OTLP_POST_H

#include "net/client/post.h"
#include "trace/otlp.h"

#define OTLP_RETRY_DEFAULT_NS   (15 * INT64_C(1000000000))
/* A longer Retry-After is shortened, so that one wrong reply cannot stop the export for days. */
#define OTLP_RETRY_AFTER_MAX_NS (3600 * INT64_C(1000000000))

/* A sender is set up by otlp_config.h, and must not be moved afterwards. */
struct otlp_sender {
	struct post_request post; /* post.status is the HTTP status of the last reply, or 0. */
	struct post_headers headers;
	enum otlp_signal signal;
	/* False for other servers, such as a Pushgateway.  The caller then sets post.type. */
	bool is_otlp;
	bool has_url_operand;
	enum otlp_encoding encoding;
	enum otlp_encoding default_encoding; /* Applies if no option or variable is set. */
	bool is_gzip;
	bool may_fall_back; /* After status 415, try uncompressed JSON. */
	bool retries_all;   /* Also retry transient errors that have no Retry-After. */
	/* The remaining time for retries in this run, including their requests. */
	int64_t retry_for_ns;
	int dir; /* The tool's store (borrowed), or -1. */

	/* Result: the server closed the connection during a large request for traces. */
	bool is_cut_off;
};

void otlp_sender_done(struct otlp_sender *s);

/*
 * Posts a body, which is JSON if the server accepts OTLP.  On success, *ret_rejected is the number
 * of items that the collector has rejected nevertheless, and e->msg is its explanation or warning,
 * or "".  A web page with a 2xx status, such as a login form, is a failure.
 */
int otlp_post(struct otlp_sender *s, struct span body, uint64_t *ret_rejected, struct err *e);

#endif
