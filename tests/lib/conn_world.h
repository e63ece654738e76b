/*
 * conn_world: a test fixture with a net/server/http_server server and its clients, in one process
 * and on one event loop.
 *
 * Clients are raw sockets, so a test controls every byte that they send, valid or not.  The server
 * listens on a Unix socket in its own directory, or on a TCP port.  A client with the cluster key
 * uses the encrypted channel.  Any error fails the test, and so does an awaited condition that is
 * not true within a minute.
 */
#ifndef SHOAL_TESTS_LIB_CONN_WORLD_H
#define SHOAL_TESTS_LIB_CONN_WORLD_H

#include "net/secure/channel.h"
#include "net/server/http_server.h"

#define CONN_WORLD_CALLS   8
#define CONN_WORLD_CLIENTS 8

extern const unsigned char conn_world_key[CRYPT_KEY_LEN];

struct conn_client {
	int fd;               /* The socket, or -1 if not connected. */
	uv_poll_t *readable;  /* Wakes the loop when data arrives. */
	struct channel *seal; /* The encrypted channel, or NULL for a plaintext client. */
	/* Bytes waiting to be encrypted, bytes waiting to be sent, and all bytes sent. */
	struct buf say, out, sent;
	struct buf got;    /* All bytes received, after decryption. */
	bool ended, reset; /* The server closed the connection, or reset it. */
	bool deaf;         /* The client does not read from its socket. */
	/* Why received data could not be decrypted.  The code is 0 if there was no error. */
	struct err bad;
};

struct conn_world {
	/* Set cfg and tcp before conn_world_begin(), which fills in the loop and the callbacks. */
	struct http_server_config cfg;
	bool tcp;

	uv_loop_t loop;
	uv_timer_t deadline;
	struct http_server *server; /* NULL after the server was closed. */
	char *dir;
	char address[64];
	struct conn_client clients[CONN_WORLD_CLIENTS];

	/*
	 * Requests for /later, which wait here for conn_world_reply().  All other requests get a
	 * reply immediately.  /forbidden is refused before its body is read, and /open is served
	 * without marking the connection as trusted.
	 */
	struct http_call *calls[CONN_WORLD_CALLS];
	struct http_call *last_call; /* The connection of the last request. */
	int waiting, admissions, requests, sealed, gone, closed;
	int bad_seals, bad_seal_code;
};

void conn_world_begin(struct conn_world *w);
/* Closes the clients and the server, and checks that the loop has no handles left. */
void conn_world_end(struct conn_world *w);

/* Connects client number i.  Returns false if the server is not listening. */
bool conn_world_connect(struct conn_world *w, int i, const unsigned char *key);
void conn_world_hang_up(struct conn_world *w, int i);
void conn_world_send(struct conn_world *w, int i, const char *text);
/* Queues bytes for client i to send unchanged, even if it has a cluster key. */
void conn_world_send_raw(struct conn_world *w, int i, struct span bytes);
/* Returns true if client i has received this text. */
bool conn_world_has_received(struct conn_world *w, int i, const char *text);

/* Replies to the waiting request number i with status 200 and this body. */
void conn_world_reply(struct conn_world *w, int i, const char *body);

/* Runs one iteration of the event loop, and lets the clients send and receive. */
void conn_world_turn(struct conn_world *w);
/* Like conn_world_turn(), but does not wait for an event. */
void conn_world_poll(struct conn_world *w);
void conn_world_set_timeout(struct conn_world *w, bool on);

#define conn_world_until(w, condition)              \
	do {                                        \
		conn_world_set_timeout((w), true);  \
		while (!(condition))                \
			conn_world_turn(w);         \
		conn_world_set_timeout((w), false); \
	} while (0)

#endif
