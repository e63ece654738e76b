/* api: provides the functions with which all daemons send HTTP replies. */
#ifndef SHOAL_DAEMON_API_H
#define SHOAL_DAEMON_API_H

#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"
#include "base/text.h"
#include "net/http/http.h"
#include "net/server/http_server.h"

/*
 * struct api_head collects the headers of a reply, up to these limits.  A zeroed struct has no
 * headers.  Header names and string values are borrowed.
 */
#define API_FIELDS_MAX  10
#define API_NUMBERS_MAX 4

struct api_head {
	struct http_field fields[API_FIELDS_MAX];
	size_t count;
	char number[API_NUMBERS_MAX][TEXT_U64_LEN];
	size_t numbers;
};

void api_head_add(struct api_head *h, const char *name, const char *value);
void api_head_add_span(struct api_head *h, const char *name, struct span value);
void api_head_add_u64(struct api_head *h, const char *name, uint64_t v);
/* Sends a reply with this status, headers and body, and ends the call. */
void api_send(struct http_call *c, unsigned status, const struct api_head *h, struct span body);
/*
 * Sends a plain text reply.  Adds Content-Type and a nosniff header, so the text may safely repeat
 * the client's input.
 */
void api_send_text(struct http_call *c, unsigned status, struct api_head *h, struct span text);

/*
 * Replies with status 200 and the JSON followed by a newline, or with status 500 if the buffer ran
 * out of memory.  Frees the buffer.
 */
void api_send_json(struct http_call *c, struct buf *json);
/* Works like api_send_json(), but for any content type, and adds no newline. */
void api_send_buffer(struct http_call *c, const char *type, struct buf *body);

/* Replies with plain text, which is given without a trailing newline. */
void api_reply_text(struct http_call *c, unsigned status, const char *text);
/* Replies with plain text that is formatted as by printf(). */
void api_reply_textf(struct http_call *c, unsigned status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/*
 * Returns false if the request's method is in `allowed`, a list such as "GET,PUT".  Otherwise
 * replies with an Allow header and returns true; the status is 200 for OPTIONS and 405 for other
 * methods.
 */
bool api_refuse_method(struct http_call *c, const char *allowed);

/* Returns true if `method` is in a list such as "GET,PUT".  HEAD is allowed wherever GET is. */
bool api_method_allowed(struct span method, const char *allowed);
/* Returns true for the methods that do not change anything: GET, HEAD and OPTIONS. */
bool api_is_safe_method(struct span method);
/*
 * Returns the access token from the header "Authorization: Bearer", or an empty span if there is
 * none.
 */
struct span api_bearer_token(const struct http_in *in);

/* ---- Appending JSON fields as "name":value */

/* Appends a field whose value is a string of 16 hex digits. */
void api_put_hex(struct buf *to, const char *name, uint64_t v);

/* ---- /healthz and /readyz */

struct api_request; /* Defined in dispatch.h. */

struct api_check {
	const char *name; /* Name of the check.  NULL ends a table of checks. */
	/*
	 * Appends a description of the problem, without a newline, or nothing if the check passes.
	 */
	void (*run)(const struct api_request *r, struct buf *why);
};

/*
 * Runs the checks.  Replies with status 200 and "ok", or with status 503 and a line for each failed
 * check.  If `verbose` is true, the reply has a line for every check.
 */
void api_reply_checks(struct http_call *c, const struct api_check *checks,
                      const struct api_request *r, bool verbose);

#endif
