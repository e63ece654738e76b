#include "os/fd_message.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "os/wait.h"

#define PACKET_BYTES 32768u

union fd_control {
	struct cmsghdr header;
	char bytes[CMSG_SPACE(FD_MESSAGE_FDS_MAX * sizeof(int))];
};

int fd_message_send(int socket, const struct fd_message *m)
{
	const size_t size = m->fd_count * sizeof(int);
	union fd_control control = {.bytes = {0}};
	struct iovec part = {m->data, m->len};
	struct msghdr packet = {.msg_iov = &part, .msg_iovlen = 1};
	ssize_t sent;

	assert(m->fd_count <= FD_MESSAGE_FDS_MAX);
	if (size > 0) {
		control.header.cmsg_level = SOL_SOCKET;
		control.header.cmsg_type = SCM_RIGHTS;
		control.header.cmsg_len = (socklen_t)CMSG_LEN(size);
		memcpy(control.bytes + CMSG_LEN(0), m->fds, size);
		packet.msg_control = &control;
		packet.msg_controllen = (socklen_t)CMSG_SPACE(size);
	}
	do
		sent = sendmsg(socket, &packet, MSG_NOSIGNAL);
	while (sent < 0 && errno == EINTR);
	return sent < 0 ? -1 : 0;
}

bool fd_message_receive(int socket, struct fd_message *m)
{
	union fd_control control = {.bytes = {0}};
	struct iovec part = {m->data, m->len};
	struct msghdr packet = {.msg_iov = &part,
	                        .msg_iovlen = 1,
	                        .msg_control = &control,
	                        .msg_controllen = sizeof(control)};
	ssize_t got;

	do
		got = recvmsg(socket, &packet, MSG_CMSG_CLOEXEC);
	while (got < 0 && errno == EINTR);
	m->fd_count = 0;
	if (got >= 0 && packet.msg_controllen > 0 && control.header.cmsg_type == SCM_RIGHTS)
		m->fd_count = (control.header.cmsg_len - CMSG_LEN(0)) / sizeof(int);
	memcpy(m->fds, control.bytes + CMSG_LEN(0), m->fd_count * sizeof(int));
	if (got == (ssize_t)m->len && (packet.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) == 0)
		return true;
	while (m->fd_count > 0)
		close(m->fds[--m->fd_count]);
	return false;
}

/* Each packet begins with a byte that says whether another packet follows. */
int fd_message_send_bytes(int socket, struct span bytes)
{
	char packet[1 + PACKET_BYTES];

	do {
		const size_t len = bytes.len < PACKET_BYTES ? bytes.len : PACKET_BYTES;

		if (len > 0)
			memcpy(packet + 1, span_take(&bytes, len).p, len);
		packet[0] = (char)(bytes.len > 0);
		if (fd_message_send(socket, &(struct fd_message){.data = packet, .len = 1 + len}) <
		    0)
			return -1;
	} while (bytes.len > 0);
	return 0;
}

bool fd_message_receive_bytes(int socket, struct buf *ret)
{
	char packet[1 + PACKET_BYTES];

	buf_clear(ret);
	do {
		const ssize_t got = wait_read(socket, packet, sizeof(packet));

		if (got <= 0)
			return false;
		buf_add(ret, packet + 1, (size_t)got - 1);
	} while (packet[0] != 0);
	return !ret->failed;
}
