#include "net/links_wire.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "base/url/host_port.h"
#include "os/file.h"

#define READ_MIN  (4u << 10) /* Initial size of a read, in bytes. */
#define READ_MAX  (256u << 10)
#define TLS_CHUNK (32u << 10) /* Maximum number of bytes that are encrypted or read at once. */

int wire_begin(const struct links *l, struct links_server *k, struct err *e)
{
	struct tls_server_names names = {.name = l->tls_name};

	if (l->tls == NULL)
		return 0;
	if (names.name == NULL) {
		names.name = k->host->name;
		names.aliases = host_is_numeric(names.name) ? l->tls_aliases : NULL;
	}
	k->tls = tls_client_connect(l->tls, names, &k->encrypted, e);
	return k->tls != NULL ? 0 : -1;
}

void wire_close(struct links_server *k)
{
	dial_stop(&k->dial);
	file_close_and_clear(&k->fd);
	tls_stream_free(k->tls);
	k->tls = NULL;
	buf_done(&k->encrypted);
}

bool wire_has_output(const struct links_server *k, struct span rest)
{
	return k->encrypted.len > 0 || (rest.len > 0 && (k->tls == NULL || tls_is_open(k->tls)));
}

static enum wire_result socket_failure(struct err *e)
{
	if (errno == EAGAIN || errno == EINTR)
		return WIRE_BLOCKED;
	err_set(e, errno, "%s", strerror(errno));
	return WIRE_FAILED;
}

/* The end of the handshake and the start of the request leave in one packet. */
static int encrypt_next_chunk(struct links_server *k, struct span rest, struct err *e)
{
	if (tls_is_open(k->tls) && k->encrypted.len < TLS_CHUNK) {
		rest.len = rest.len < TLS_CHUNK ? rest.len : TLS_CHUNK;
		tls_encrypt(k->tls, rest, &k->encrypted);
		k->sent += rest.len;
	}
	return buf_ok(&k->encrypted, e);
}

enum wire_result wire_send(struct links_server *k, struct span rest, struct err *e)
{
	ssize_t n;

	if (!wire_has_output(k, rest))
		return WIRE_BLOCKED;
	if (k->tls != NULL) {
		if (encrypt_next_chunk(k, rest, e) < 0)
			return WIRE_FAILED;
		rest = buf_span(&k->encrypted);
	}
	n = send(k->fd, rest.p, rest.len, MSG_NOSIGNAL);
	if (n < 0)
		return socket_failure(e);
	if (k->tls != NULL)
		buf_consume(&k->encrypted, (size_t)n);
	else
		k->sent += (size_t)n;
	k->bytes_transferred += n;
	return WIRE_MOVED;
}

/* Reads up to *len bytes, and sets *len to their number. */
static enum wire_result read_socket(struct links_server *k, char *to, size_t *len, struct err *e)
{
	const size_t want = *len;
	const ssize_t n = recv(k->fd, to, want, 0);

	*len = n > 0 ? (size_t)n : 0;
	if (n < 0)
		return socket_failure(e);
	if (n == 0) {
		err_set(e, ECONNRESET, "the server has closed the connection");
		return WIRE_FAILED;
	}
	k->bytes_transferred += n;
	return *len == want ? WIRE_MORE : WIRE_MOVED;
}

static enum wire_result receive_encrypted(struct links_server *k, struct err *e)
{
	const size_t before = k->in.len;
	char bytes[TLS_CHUNK];
	size_t len = sizeof(bytes);
	const enum wire_result r = read_socket(k, bytes, &len, e);

	if (len == 0)
		return r;
	if (tls_client_feed(k->tls, (struct span){bytes, len}, &k->in, &k->encrypted, e) < 0)
		return WIRE_FAILED;
	/* Input without any data must not keep the caller from checking its deadline. */
	return k->in.len > before ? r : WIRE_MOVED;
}

enum wire_result wire_receive(struct links_server *k, struct err *e)
{
	size_t len = k->in.len < READ_MIN ? READ_MIN : k->in.len > READ_MAX ? READ_MAX : k->in.len;
	enum wire_result r;
	char *to;

	if (k->tls != NULL)
		return receive_encrypted(k, e);
	to = buf_reserve(&k->in, len);
	if (to == NULL) {
		(void)buf_ok(&k->in, e);
		return WIRE_FAILED;
	}
	r = read_socket(k, to, &len, e);
	k->in.len += len;
	return r;
}
