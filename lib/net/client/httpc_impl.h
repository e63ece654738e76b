/*
 * httpc_impl: the internal declarations that httpc.c (a request to one host) and httpc_call.c
 * (failover between hosts) share.
 */
#ifndef SHOAL_NET_CLIENT_HTTPC_IMPL_H
#define SHOAL_NET_CLIENT_HTTPC_IMPL_H

#include "base/buf.h"
#include "net/client/httpc.h"
#include "net/client/httpc_cluster.h"
#include "net/resolver.h"
#include "net/secure/channel.h"

struct httpc {
	struct httpc_config cfg;
	size_t hosts;
	size_t at; /* Index of the current host.  The next call also starts with this host. */
	char host[HTTPC_HOST_MAX];
	struct name_lookup lookups[URL_HOSTS_MAX];
	int fd; /* The socket, or -1 if there is no connection. */
	struct http_in *in;
	struct buf out;
	struct channel *channel; /* The encrypted channel, or NULL for a plain-text connection. */
	struct tls *tls;
	struct tls_stream *tls_stream; /* The TLS state of the connection, or NULL. */
	bool has_used_tls;
	struct buf ciphertext; /* The encrypted form of `out`. */
	/* Storage for the cluster key that read_key() returned last. */
	unsigned char reloaded_key[CRYPT_KEY_LEN];
	/* The errors of the hosts tried so far, formatted as "'a:1': reason; 'b:2': reason". */
	struct buf host_errors;
	struct httpc_cluster cluster;
	/* The hosts were probed, and all that replied belong to one cluster. */
	bool clusters_compared;
	struct libcurl *curl; /* The libcurl handle, or NULL if libcurl is not used. */
};

/* The progress of one request and its reply on a connection. */
struct exchange {
	const struct httpc_request *r;
	uint64_t sent;      /* Number of bytes of the request that were sent. */
	size_t wire_sent;   /* Number of bytes of request_wire_bytes() that were sent. */
	uint64_t file_read; /* Number of bytes of the request's file that were read. */
	/* libcurl has lost a reply, and has sent the request again on a new connection. */
	bool was_resent;
	bool broken; /* Sending failed, so nothing more can be sent. */
	bool begun;  /* At least one byte of the reply has arrived. */
	/* Part of the reply was passed to the caller's on_body_piece() callback. */
	bool body_delivered;
	/*
	 * The connection cannot be reused, because it ended or unexpected bytes followed the reply.
	 */
	bool must_close;
	bool may_postpone;    /* The host gets only HTTPC_FIRST_DIAL_MS to accept the connection. */
	bool is_postponed;    /* That time has passed, so the host is to be tried again later. */
	bool cluster_checked; /* The cluster that the reply names has been checked. */
};

/* Starts an encrypted channel, and appends its first message to `out`.  Returns NULL on error. */
struct channel *httpc_open_channel(const unsigned char *key, struct buf *out, struct err *e);

/* Closes the current connection.  The next request opens a new connection. */
void httpc_disconnect(struct httpc *c);

/*
 * Sends the request once to the current host, on the existing connection or a new one.  hosts_left
 * counts this host and the hosts that could be tried after it.  Returns 0 with the reply in c->in,
 * or -1 on error.
 */
int httpc_try_host(struct httpc *c, struct exchange *x, size_t hosts_left, struct err *e);

#endif
