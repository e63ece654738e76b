/*
 * serve: starts and stops the HTTP server of a daemon.
 *
 * A daemon calls these functions in order:
 *
 * 1. serve_open() reads the cluster key and the access tokens, which is all that --check needs.
 * 2. serve_start() creates the loop and installs the signal handlers.
 * 3. serve_listen() binds the addresses.
 * 4. serve_write_port() announces that clients are being served.
 * 5. serve_run() runs the loop, and returns after serve_drain() has stopped the server.
 * 6. serve_close() frees the rest.
 */
#ifndef SHOAL_DAEMON_SERVE_H
#define SHOAL_DAEMON_SERVE_H

#include <stdint.h>
#include <sys/stat.h>
#include <uv.h>

#include "daemon/access.h"
#include "daemon/loop_turn.h"
#include "daemon/peer_auth.h"
#include "daemon/tokens.h"
#include "net/secure/tls.h"
#include "net/server/http_server.h"
#include "os/log.h"

#define SERVE_LISTEN_MAX  8
#define SERVE_ADDRESS_LEN 300
#define SERVE_HOSTS_MAX   (ACCESS_HOSTS_MAX - 1)

struct serve_config {
	/* The addresses to listen on.  There must be at least one. */
	const char *listen[SERVE_LISTEN_MAX];
	size_t listen_count;
	/* The address that other nodes should use, or NULL for the first listen address. */
	const char *advertise;
	const char *origin; /* As in struct access_control. */
	/* Host names that browsers may use, in addition to `advertise`. */
	const char *hosts[SERVE_HOSTS_MAX];
	size_t host_count;
	const char *port_file;  /* File to write the port number to, or NULL. */
	const char *key_file;   /* File with the cluster key, or NULL. */
	const char *token_file; /* File with the access tokens, or NULL. */
	struct tls_config tls;  /* The TLS files.  TLS is off if tls.cert is NULL. */
	const char *notify;     /* The value of NOTIFY_SOCKET, or NULL. */
	/* systemd kills the daemon if it sends no keep-alive for this long.  0 means never. */
	uint64_t watchdog_us;
	bool allows_plain;
	bool has_own_tokens;      /* The daemon has access tokens apart from token_file. */
	bool key_gives_no_rights; /* The daemon itself decides what the cluster key permits. */
};

/*
 * The daemon's callbacks.  Each may be NULL, and each receives the `ctx` that was given to
 * serve_start().
 */
struct serve_calls {
	/* Called for every SIGTERM or SIGINT.  If NULL, serve_drain() is called instead. */
	void (*stop)(void *ctx);
	/* Called when access_cluster_key() has changed, so that the daemon uses the new key. */
	void (*key_changed)(void *ctx);
	/*
	 * Returns true if the server may stop.  It is polled for at most drain_ms.  If NULL, the
	 * server stops when it has no connections left.
	 */
	bool (*is_drained)(void *ctx);
	uint32_t drain_ms; /* Longest wait for a graceful stop, in milliseconds.  0 means 5000. */
	void (*close)(void *ctx); /* Closes the daemon's own libuv handles. */
};

struct request_spans;

struct serve {
	struct serve_config cfg;
	struct log log; /* The daemon's log, which the caller must open. */
	struct access_control access;
	struct peer_auth peer_auth;
	uv_loop_t loop;
	struct loop_turn turn;
	struct http_server *server;
	const struct serve_calls *calls; /* The callbacks that were given to serve_start(). */
	uint16_t port; /* Port of the first listen address, or 0 if that is a Unix socket. */
	/* cfg.advertise, or else the first listen address with its actual port. */
	char address[SERVE_ADDRESS_LEN];
	int64_t cert_expiry_s; /* When the certificate expires, in Unix seconds, or 0. */
	int64_t started_ns;    /* Start time in nanoseconds since the Unix epoch. */
	bool is_draining;      /* True once serve_drain() has been called. */
	/* Number of the cluster key that was added last, or 0 if unknown; see keychange.h. */
	uint64_t newest_key;
	uint64_t full_at_ms; /* When a connection was last refused at the limit, or 0. */
	/* Records spans for traced requests.  NULL if tracing is off. */
	struct request_spans *spans;

	/* Private to serve.c. */
	struct tokens tokens;
	struct stat token_file_status; /* The status of the token file when it was last read. */
	uint64_t tokens_checked_ms;
	uv_timer_t token_poll;
	uv_signal_t signals[3];
	uv_timer_t drain;
	/* Sends systemd keep-alive messages, which show that the loop is running. */
	uv_timer_t keepalive;
	uint64_t drain_until; /* Deadline of the graceful stop, in the loop's milliseconds. */
	bool is_closed;
	void *ctx;
};

/*
 * Loads the cluster key and the access tokens.  Fails if they or the TLS files are invalid, or if a
 * listen address needs credentials that are not configured.
 */
int serve_open(struct serve *s, struct err *e);
void serve_close(struct serve *s);

/*
 * Returns the access tokens, or NULL if there is no token file.  If the file has changed, it is
 * first read again in place, which invalidates all earlier grants.  The loop must be running.
 */
const struct tokens *serve_tokens(struct serve *s);
/*
 * Moves `new` into `current`, closes the connections of the tokens that have lost a right, and logs
 * the message.
 */
void serve_replace_tokens(struct serve *s, struct tokens *current, struct tokens *new,
                          const char *message);

/*
 * Creates the loop and installs the signal handlers.  SIGTERM and SIGINT are logged, reported to
 * the service manager, and passed to calls->stop.  `calls` is borrowed.
 */
int serve_start(struct serve *s, const struct serve_calls *calls, void *ctx, struct err *e);
/*
 * Creates the HTTP server and listens on all addresses.  Sets the loop, the keys and the connection
 * limit in `config`; the limit is the number of file descriptors that the daemon does not need for
 * itself.  Fails as http_server_listen() does.
 */
int serve_listen(struct serve *s, struct http_server_config *config, struct err *e);
/* Sends a state such as "READY=1" or "STOPPING=1" to the service manager, if there is one. */
void serve_notify(const struct serve *s, const char *state);
/* Runs the loop until the server has stopped. */
void serve_run(struct serve *s);
/*
 * Stops accepting connections, and closes the server once the daemon is drained, or without waiting
 * if at_once is true.  The server is never closed from within this call.  A second call has an
 * effect only if at_once is true.
 */
void serve_drain(struct serve *s, bool at_once);

#endif
