/*
 * otlp_env: parses the values of OpenTelemetry's environment variables.
 *
 * Lists have the form KEY=VALUE,KEY=VALUE.  Blanks around keys and values are ignored, and %XX
 * escapes are decoded.
 *
 * Pure.  No message repeats a value, which may be a secret.
 */
#ifndef SHOAL_TRACE_OTLP_ENV_H
#define SHOAL_TRACE_OTLP_ENV_H

#include "net/client/post_headers.h"

/* Maximum length of the attributes or the service name, which every span stores. */
#define OTLP_ENV_MAX 4096

/*
 * Adds the headers of a list.  If a header cannot be set, the others are added, and the result is
 * -1.  A malformed list adds nothing, because the limits of its entries are uncertain.
 */
int otlp_env_headers(struct post_headers *h, const char *list, struct err *e);

struct otlp_env {
	const char *service;         /* OTEL_SERVICE_NAME */
	const char *attributes;      /* OTEL_RESOURCE_ATTRIBUTES */
	const char *default_service; /* used unless one of the above names a service */
	const char *default_host;    /* used unless the attributes have host.name */
};

/*
 * Appends the resource as a JSON object; any member of *env may be NULL.  If the list of attributes
 * is invalid, the object is appended without them, and the result is -1.
 */
int otlp_env_resource(struct buf *to, const struct otlp_env *env, struct err *e);

#endif
