/*
 * http_server_errors: how many error replies an HTTP server (net/server/http_server.h) has sent, by
 * status.
 */
#ifndef SHOAL_NET_SERVER_HTTP_SERVER_ERRORS_H
#define SHOAL_NET_SERVER_HTTP_SERVER_ERRORS_H

#include <stdint.h>

#define HTTP_ERROR_FIRST 400
#define HTTP_ERROR_LAST  599

struct http_server;

/* Returns the number of replies with a status from HTTP_ERROR_FIRST to HTTP_ERROR_LAST. */
uint64_t http_server_error_count(const struct http_server *s, unsigned status);

#endif
