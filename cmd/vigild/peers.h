/*
 * peers: lets two servers monitor each other.
 *
 * Once a second, this server sends a heartbeat to each peer, as a host does, and treats the reply
 * as the peer's heartbeat.  Either server therefore alerts when the other is gone, even if only one
 * of them has --peer.  A server that is alive but cannot do its work says so in both its heartbeat
 * and its reply, as a problem of the host that represents it.
 */
#ifndef SHOAL_VIGILD_PEERS_H
#define SHOAL_VIGILD_PEERS_H

#include <stddef.h>

#include <uv.h>

#include "base/buf.h"
#include "base/crypt.h"
#include "base/err.h"
#include "vigil/run/run_record.h"

#define PEERS_MAX   4
/* Prefix of the host name that represents this server in its own table. */
#define SELF_PREFIX "vigil-serve@"

struct vigild;

struct peer_server {
	struct vigild *d;
	const char *url;
	/* The peer's host name: RECORD_PEER_PREFIX followed by the host in its URL. */
	char name[RECORD_HOST_MAX + 1];
	uv_work_t work;
	bool is_busy, has_failed, was_down, has_key;
	unsigned char key[CRYPT_KEY_LEN];
	struct buf body, reply;
	struct err error;
};

struct peers {
	struct peer_server list[PEERS_MAX];
	size_t count;
	/* For standby.c: the next sequence number to request from the primary, or 0 for all. */
	uint64_t mutes_from;
	bool has_new_host;   /* All records are requested again, because some were for this host. */
	struct buf resolved; /* On the standby: the list entries of its recent resolutions. */
	struct buf reported; /* On the primary: the standby's last list, as a C string. */
	int64_t resolved_ns, reported_ns; /* When each was last renewed, by clock_mono_ns(). */
};

/*
 * Checks the URLs of the peers, and adds new peers to the table so that their silence is noticed.
 */
int peers_open(struct vigild *d, struct err *e);
/* Writes the host name of this server, with RECORD_PEER_PREFIX or SELF_PREFIX. */
void peers_own_name(char to[RECORD_HOST_MAX + 1], const char *prefix);
/* Sends a heartbeat to each peer. */
void peers_send_heartbeats(struct vigild *d);
void peers_close(struct peers *p);

#endif
