/*
 * httpc_check: an HTTP client with assertions, which the unit tests of lib/net/client run against a
 * script_server.
 */
#ifndef SHOAL_TESTS_LIB_HTTPC_CHECK_H
#define SHOAL_TESTS_LIB_HTTPC_CHECK_H

#include "net/client/httpc.h"
#include "script_server.h"

#define LONG_MS            60000 /* A timeout that only a bug can reach. */
#define SHORT_MS           50
#define OK(body_len, body) "HTTP/1.1 200 OK\r\nContent-Length: " body_len "\r\n\r\n" body

struct checked_client {
	struct url url;
	struct httpc *c;
	const struct http_in *in;
	enum httpc_outcome outcome;
	struct err e;
};

/* Opens a client for the URL `text`.  `start` is the index of the first host to try. */
void client_open(struct checked_client *k, const char *text, uint32_t start);
/*
 * Opens a client whose hosts must all belong to `cluster`, or to any single cluster if that is
 * NULL.
 */
void client_open_cluster(struct checked_client *k, const char *text, const char *cluster);
void client_open_port(struct checked_client *k, uint16_t port);
/* Opens a client for a local port with this cluster key.  It accepts replies of up to 1 MiB. */
void client_open_port_with(struct checked_client *k, uint16_t port, const unsigned char *key);
void client_done(struct checked_client *k);
struct httpc_request make_get_request(const char *target);
struct httpc_request make_put_request(const char *target, const char *body);
int client_call(struct checked_client *k, struct httpc_request r);
void expect_http_reply(struct checked_client *k, struct httpc_request r, unsigned status,
                       const char *body);
void expect_failure(struct checked_client *k, struct httpc_request r, int code,
                    enum httpc_outcome outcome);
void expect_seen(struct script_server *s, const char *text);
unsigned count_seen(const struct script_server *s, const char *text);
void stop_server_and_client(struct script_server *s, struct checked_client *k,
                            unsigned connections);

/* Declares and starts a script server `s` with the given scripts, and a client `k` for it. */
#define START(...)                                                                    \
	const struct script scripts[] = {__VA_ARGS__};                                \
	struct script_server s;                                                       \
	struct checked_client k = {.in = NULL};                                       \
	(void)state;                                                                  \
	script_server_start(&s, NULL, scripts, sizeof(scripts) / sizeof(scripts[0])); \
	client_open_port(&k, s.port)

#endif
