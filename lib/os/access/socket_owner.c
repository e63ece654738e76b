#include "os/access/socket_owner.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>

#include "os/file.h"

/* The kernel reports this uid for every user that the caller's user namespace does not map. */
#define UNMAPPED_UID 65534

union socket_address {
	struct sockaddr any;
	struct sockaddr_in in;
	struct sockaddr_in6 in6;
};

static void copy_endpoint(const union socket_address *a, __be32 address[4], __be16 *port)
{
	if (a->any.sa_family == AF_INET)
		memcpy(address, &a->in.sin_addr, sizeof(a->in.sin_addr));
	else
		memcpy(address, &a->in6.sin6_addr, sizeof(a->in6.sin6_addr));
	*port = a->any.sa_family == AF_INET ? a->in.sin_port : a->in6.sin6_port;
}

/* Looks up the TCP socket that has connected from `peer` to `own`. */
static bool find_tcp_socket(const union socket_address *peer, const union socket_address *own,
                            struct inet_diag_msg *ret)
{
	struct {
		struct nlmsghdr head;
		struct inet_diag_req_v2 body;
	} request = {
	    .head = {.nlmsg_len = sizeof(request),
	             .nlmsg_type = SOCK_DIAG_BY_FAMILY,
	             .nlmsg_flags = NLM_F_REQUEST},
	    .body = {.sdiag_family = (__u8)own->any.sa_family,
	             .sdiag_protocol = IPPROTO_TCP,
	             .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}},
	};
	struct {
		struct nlmsghdr head;
		struct inet_diag_msg body;
	} reply = {0};
	const int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
	bool is_found;

	if (fd < 0)
		return false;
	copy_endpoint(peer, request.body.id.idiag_src, &request.body.id.idiag_sport);
	copy_endpoint(own, request.body.id.idiag_dst, &request.body.id.idiag_dport);
	/* The kernel has queued its reply when send() returns. */
	is_found = send(fd, &request, sizeof(request), 0) == sizeof(request) &&
	           recv(fd, &reply, sizeof(reply), MSG_DONTWAIT) == sizeof(reply) &&
	           reply.head.nlmsg_type == SOCK_DIAG_BY_FAMILY;
	close(fd);
	*ret = reply.body;
	return is_found;
}

static bool find_peer_uid(int fd, uid_t *ret)
{
	union socket_address own = {0}, peer = {0};
	struct ucred credentials;
	struct inet_diag_msg found;

	if (getsockname(fd, &own.any, &(socklen_t){sizeof(own)}) < 0)
		return false;
	if (own.any.sa_family == AF_UNIX) {
		if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &credentials,
		               &(socklen_t){sizeof(credentials)}) < 0)
			return false;
		*ret = credentials.uid;
		return true;
	}
	if (getpeername(fd, &peer.any, &(socklen_t){sizeof(peer)}) < 0 ||
	    !find_tcp_socket(&peer, &own, &found))
		return false;
	*ret = found.idiag_uid;
	/*
	 * A closed socket has no inode, and appears to belong to root.  Without a connection, the
	 * kernel reports a listener on the same port.  And if our end has been reset meanwhile, the
	 * socket may be that of a new connection with the same ports.
	 */
	return found.idiag_inode != 0 && found.idiag_state != TCP_LISTEN &&
	       getpeername(fd, &peer.any, &(socklen_t){sizeof(peer)}) == 0;
}

static bool maps_all_users(void)
{
	struct buf map = {0};
	struct err ignored;
	const bool maps_all =
	    file_read(AT_FDCWD, "/proc/self/uid_map", 4096, &map, &ignored) == 0 &&
	    span_has_suffix(buf_span(&map), span_str(" 4294967295\n"));

	buf_done(&map);
	return maps_all;
}

bool socket_peer_is_own_user(int fd)
{
	uid_t uid;

	return find_peer_uid(fd, &uid) && (uid == 0 || uid == geteuid()) &&
	       (uid != UNMAPPED_UID || maps_all_users());
}
