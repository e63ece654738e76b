/*
 * service: runs a daemon, from option parsing to shutdown.
 *
 * A daemon supplies only its routes (daemon/dispatch.h), its web page, and the callbacks of struct
 * service_spec that it needs:
 *
 *	static const struct service_spec spec = {.listen = LISTEN, .api = &api};
 *	static const struct opt options[] = {SERVICE_OPTIONS(LISTEN), {0}};
 *	static int run(struct opts *o)
 *	{
 *	        static struct service s;
 *	        service_parse_options(&s, &spec, o, NULL);
 *	        return service_run(&s, NULL, NULL);
 *	}
 *
 * An error during startup ends the process: with status 64 for wrong usage, 78 for a forbidden
 * configuration, and 75 for an address in use.
 */
#ifndef SHOAL_TOOL_MAIN_SERVICE_H
#define SHOAL_TOOL_MAIN_SERVICE_H

#include <stdint.h>

#include "daemon/dispatch.h"
#include "daemon/serve.h"
#include "tool/opt.h"

#define SERVICE_JOIN_MAX 16

enum service_option {
	SERVICE_DATA = OPT_LONG + 100,
	SERVICE_LISTEN,
	SERVICE_PORT_FILE,
	SERVICE_ADVERTISE,
	SERVICE_JOIN,
	SERVICE_EXPECT,
	SERVICE_DEV,
	SERVICE_CHECK,
	SERVICE_ROUTES,
	SERVICE_TOKENS,
	SERVICE_KEY,
	SERVICE_PLAIN,
	SERVICE_HOST,
	SERVICE_TLS_CERT,
	SERVICE_TLS_KEY,
	SERVICE_TLS_CA,
};

/* clang-format off */
#define SERVICE_LISTEN_OPTIONS(address) \
	{SERVICE_LISTEN, "listen", "ADDRESS", NULL, \
	 "HOST:PORT or unix:PATH to serve on; may be repeated; default: " address}, \
	{SERVICE_PORT_FILE, "port-file", "FILE", "file", \
	 "write the port number to FILE once the server is ready"}, \
	{SERVICE_ADVERTISE, "advertise", "HOST:PORT", NULL, \
	 "the address that clients and other nodes should connect to"}
#define SERVICE_ACCESS_OPTIONS \
	{SERVICE_CHECK, "check", NULL, NULL, "check the options, report errors and exit"}, \
	{SERVICE_ROUTES, "routes", NULL, NULL, \
	 "print the HTTP routes and the access right that each requires"}, \
	{SERVICE_TOKENS, "token-file", "FILE", "file", \
	 "the access tokens that grant read or write rights"}, \
	{SERVICE_KEY, "key-file", "FILE", "file", "the cluster key; default: $SHOAL_KEY_FILE"}, \
	{SERVICE_PLAIN, "allow-plaintext-clients", NULL, NULL, \
	 "accept remote clients that do not use the cluster key"}, \
	{SERVICE_HOST, "host", "NAME", NULL, \
	 "a host name that browsers may use without a token; may be repeated"}, \
	{SERVICE_TLS_CERT, "tls-cert", "FILE", "file", \
	 "serve https:// too, with this certificate"}, \
	{SERVICE_TLS_KEY, "tls-key", "FILE", "file", "the private key of the certificate"}, \
	{SERVICE_TLS_CA, "tls-client-ca", "FILE", "file", \
	 "clients with a certificate from this CA may read and write"}

/* The options of a daemon that does not connect to other nodes. */
#define SERVICE_OPTIONS(address) SERVICE_LISTEN_OPTIONS(address), SERVICE_ACCESS_OPTIONS

/* The options of a cluster node that has its own data directory. */
#define SERVICE_NODE_OPTIONS(address) \
	{SERVICE_DATA, "data", "DIR", "dir", "where the node keeps its data"}, \
	SERVICE_LISTEN_OPTIONS(address), \
	{SERVICE_JOIN, "join", "HOST:PORT", NULL, "a node to join; may be repeated"}, \
	{SERVICE_EXPECT, "bootstrap-expect", "N", NULL, \
	 "create the cluster once N new nodes have found each other"}, \
	{SERVICE_DEV, "dev", NULL, NULL, \
	 "run a single node in a temporary directory that is removed on exit"}, \
	SERVICE_ACCESS_OPTIONS
/* clang-format on */

/*
 * Describes a daemon.  The callbacks may be NULL, and receive the ctx that was passed to
 * service_run().
 */
struct service_spec {
	const char *listen; /* the default address */
	const struct api_spec *api;
	uint64_t expect_max; /* The largest allowed value of --bootstrap-expect. */
	bool has_data;       /* The daemon accepts SERVICE_NODE_OPTIONS. */
	bool advertises_url; /* take_option handles --advertise if its argument is a URL. */
	/*
	 * Handles one of the daemon's own options.  Receives the ctx that was passed to
	 * service_parse_options().
	 */
	void (*take_option)(void *ctx, struct opts *o, int c);

	/* Opens the daemon's data.  Called before the event loop exists. */
	void (*prepare)(void *ctx);
	/*
	 * Starts the daemon's own work; called when the sockets are listening.  The daemon calls
	 * service_write_port() and service_ready() as soon as it can serve clients.  If NULL, both
	 * are called immediately.
	 */
	void (*start)(void *ctx);
	struct serve_calls calls;
	/* Closes the daemon's data.  Called after the event loop has ended. */
	void (*done)(void *ctx);
};

/* The values of the options, and the server that they configure.  Strings are borrowed. */
struct service {
	const struct service_spec *spec;
	struct serve serve;
	const char *data; /* The state directory, or NULL for a temporary directory. */
	const char *join[SERVICE_JOIN_MAX];
	size_t join_count;
	/* Number of new nodes that bootstrap together, or 0 if this node only joins others. */
	uint64_t expect;
	bool expects; /* the option --bootstrap-expect was given */
	bool dev, check;

	/* Private to service.c. */
	struct dispatch dispatch;
	void *ctx;
	int status; /* Exit status of the process. */
};

/* Parses the whole command line, and initializes *s from it. */
void service_parse_options(struct service *s, const struct service_spec *spec, struct opts *o,
                           void *ctx);

/*
 * Serves requests until shutdown or, with --check, only validates the options.  Returns the exit
 * status.
 */
int service_run(struct service *s, void *api, void *ctx);

/* Writes the port file, which signals that the daemon accepts requests. */
void service_write_port(const struct service *s);
/*
 * Reports readiness to the service manager and the log.  node and data are NULL for a daemon that
 * is not a cluster node.
 */
void service_ready(const struct service *s, const char *address, const char *node,
                   const char *data);

/*
 * Shuts the daemon down with this exit status.  With status 0 it drains its connections first;
 * otherwise it stops immediately.
 */
void service_end(struct service *s, int status);
/* Logs the error and calls service_end(). */
void service_fail(struct service *s, const struct err *e, int status);

#endif
