#include "net/client/httpc_channel.h"

#include <errno.h>
#include <sys/socket.h>

#include "os/rand.h"
#include "os/wait.h"

/*
 * Sends the client's hello message.  It is smaller than any socket buffer, so a single send() is
 * enough.
 */
static int send_hello(int fd, struct buf *hello, struct err *e)
{
	if (buf_ok(hello, e) < 0)
		return -1;
	if (send(fd, hello->data, hello->len, MSG_NOSIGNAL) != (ssize_t)hello->len)
		return err_set(e, ECONNRESET,
		               "the server closed the connection before the cluster key handshake");
	buf_clear(hello);
	return 0;
}

static int receive_server_hello(int fd, struct channel *s, struct buf *out, int64_t deadline_ns,
                                struct err *e)
{
	/* Stays empty, because a server sends no data before it gets a request. */
	struct buf plain = {0};
	char bytes[256];
	ssize_t n;
	int r = wait_readable(fd, deadline_ns, e);

	if (r < 0)
		return -1;
	if (r == 0)
		return err_set(e, ETIMEDOUT, "the cluster key handshake timed out");
	n = recv(fd, bytes, sizeof(bytes), 0);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return 0;
	if (n <= 0)
		return err_set(e, ECONNRESET,
		               "the server closed the connection during the cluster key handshake");
	r = channel_feed(s, (struct span){bytes, (size_t)n}, &plain, out, e);
	buf_done(&plain);
	return r;
}

struct channel *httpc_open_channel(int fd, const unsigned char key[CRYPT_KEY_LEN], struct buf *out,
                                   int64_t deadline_ns, struct err *e)
{
	unsigned char random[CRYPT_KEY_LEN];
	struct channel *s = NULL;
	int r;

	buf_clear(out);
	if (rand_bytes(random, sizeof(random), e) == 0)
		s = channel_new(CHANNEL_CLIENT, key, random, out, e);
	crypt_wipe(random, sizeof(random));
	if (s == NULL)
		return NULL;
	r = send_hello(fd, out, e);
	while (r == 0 && !channel_is_open(s))
		r = receive_server_hello(fd, s, out, deadline_ns, e);
	if (r == 0)
		return s;
	channel_free(s);
	return NULL;
}
