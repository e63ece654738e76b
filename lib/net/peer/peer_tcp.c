/*
 * peer_tcp: detects from the kernel's TCP state that the other host has gone silent.
 *
 * The kernels exchange acknowledgements even while either process is busy or paused, and with any
 * version of the daemon.  TCP_USER_TIMEOUT is not suitable, because it also ends a connection
 * whose receiver is alive but does not read for a while.
 */
#include <netinet/tcp.h>
#include <sys/ioctl.h>

#include "net/peer/peer_impl.h"

#define BACKLOG_BYTES 16384
#define KEEPALIVE_S   1
#define LOST_PROBES   3 /* The last of these probes may still be in transit. */
#define RTT_ALLOWANCE 4 /* Round trips that are added to PEER_SILENCE_MS, for slow links. */
#define US_PER_MS     1000

/* Returns the socket, or -1 if there is no socket.  The system calls below then fail harmlessly. */
static int dial_socket(const struct peer_dial *d)
{
	int fd = -1;

	if (d != NULL && d->has_handle)
		(void)uv_fileno(&d->uv.handle, &fd);
	return fd;
}

void dial_set_tcp_options(struct peer_dial *d)
{
	uv_tcp_nodelay(&d->uv.tcp, 1);
	uv_tcp_keepalive(&d->uv.tcp, 1, KEEPALIVE_S);
	(void)setsockopt(dial_socket(d), IPPROTO_TCP, TCP_KEEPINTVL, &(int){KEEPALIVE_S},
	                 sizeof(int));
}

bool dial_is_silent(const struct peer_dial *d)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);

	return getsockopt(dial_socket(d), IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
	       (info.tcpi_retransmits > 0 || info.tcpi_probes >= LOST_PROBES) &&
	       info.tcpi_last_ack_recv >=
	           PEER_SILENCE_MS + RTT_ALLOWANCE * (info.tcpi_rtt / US_PER_MS);
}

void dial_discard_on_close(const struct peer_dial *d)
{
	const struct linger reset = {.l_onoff = 1, .l_linger = 0};

	(void)setsockopt(dial_socket(d), SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
}

bool peer_is_transmitting(const struct peer *p)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);

	return getsockopt(dial_socket(p->dial), IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
	       info.tcpi_unacked > 0;
}

bool peer_has_backlog(const struct peer *p)
{
	int queued = 0;

	return peer_is_congested(p) ||
	       (ioctl(dial_socket(p->dial), TIOCOUTQ, &queued) == 0 && queued > BACKLOG_BYTES);
}
