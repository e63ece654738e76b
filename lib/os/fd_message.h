/* fd_message: sends and receives a message together with descriptors, over a Unix socket. */
#ifndef SHOAL_OS_FD_MESSAGE_H
#define SHOAL_OS_FD_MESSAGE_H

#include <stddef.h>

#include "base/buf.h"

#define FD_MESSAGE_FDS_MAX 16

struct fd_message {
	void *data;
	size_t len;
	int fds[FD_MESSAGE_FDS_MAX];
	size_t fd_count;
};

/*
 * Sends one packet.  Its descriptors stay open, and so keep their locks, while the packet is on its
 * way.  Returns -1 and sets errno on error, and never raises SIGPIPE.
 */
int fd_message_send(int socket, const struct fd_message *m);

/*
 * Waits for a packet of exactly m->len bytes.  Its descriptors are close-on-exec.  Returns false at
 * the end of the input, on error, or if the packet or its list of descriptors is incomplete.
 */
bool fd_message_receive(int socket, struct fd_message *m);

/* These functions transfer bytes of any length as a series of packets.  Errors are as above. */
int fd_message_send_bytes(int socket, struct span bytes);
bool fd_message_receive_bytes(int socket, struct buf *ret);

#endif
