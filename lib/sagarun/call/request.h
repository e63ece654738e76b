/* request: builds the HTTP request of a step from its definition.  Pure. */
#ifndef SHOAL_SAGARUN_CALL_REQUEST_H
#define SHOAL_SAGARUN_CALL_REQUEST_H

#include "base/url/url.h"
#include "net/http/http.h"
#include "sagarun/call/call.h"

#define SAGA_FIELDS_MAX    50u /* Maximum headers in the definition of a request. */
#define SAGA_REDIRECTS_MAX 20u

/* A request as written in the definition.  Its strings may contain placeholders. */
struct saga_http {
	const char *method;
	const char *url;
	/* Path of the server's Unix socket, or NULL to connect to the host in the URL. */
	const char *socket;
	const char *ca; /* File with the certificates to trust, or NULL for those of the system. */
	unsigned redirects; /* Maximum number of redirects to follow. */
	/* The headers as alternating names and values, terminated by NULL. */
	const char *const *fields;
	const char *body; /* The request body, or NULL. */
	/* The body is JSON, so the values of placeholders are escaped for its strings. */
	bool json;
	bool has_expect;
	/* Statuses that mean success.  Without has_expect, these are 200 to 299. */
	struct saga_codes expect;
	struct saga_codes fail; /* Statuses that mean a permanent failure, which is not retried. */
};

/* Returns the request definition of a command whose kind is step_http. */
static inline const struct saga_http *saga_http_of(const struct saga_command *c)
{
	return c->spec;
}

/* sagarun adds up to four headers: Content-Type, Idempotency-Key, traceparent and tracestate. */
#define REQUEST_FIELDS_MAX (SAGA_FIELDS_MAX + 4)

struct saga_request {
	struct url server;
	struct buf target; /* The request target, "/path?query". */
	struct http_field fields[REQUEST_FIELDS_MAX];
	size_t count;
	/* Bit i is set if fields[i] contains an environment variable, which may be a secret. */
	uint64_t secret;
	struct buf body;
	struct arena memory;
};

/*
 * Builds the request for an attempt.  Unless the definition sets these headers itself,
 * Idempotency-Key is the step's key, followed by ":undo" for an undo, and a JSON body gets a
 * Content-Type.  Fails like call_build(), or with EINVAL for an invalid URL or header.  Call
 * request_done() afterwards, even if this fails.
 */
int request_build(struct saga_request *r, const struct call_context *x, size_t step,
                  enum saga_phase phase, uint32_t attempt, struct err *e);
void request_done(struct saga_request *r);

#endif
