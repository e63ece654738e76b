/*
 * chord_forger: sends forged messages to a ring that has no cluster key.
 *
 * usage: chord_forger PORT RING REPLICAS
 *
 * It opens a link to the chordd on that port of 127.0.0.1, as a node of its ring, and sends
 *
 *	the value "lie" under the id of "truth"
 *	a name "thief" with the id of the name "victim", and the highest possible version
 *	a notification that names a nonexistent node as the predecessor
 *	requests with ids that are truncated, too long or followed by extra bytes
 *	the valid value "marker"; once it is stored, the node has received all other messages
 */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/le_buf.h"
#include "chordd/replica/request.h"
#include "chordd/ring/message.h"
#include "net/peer/frame.h"

#define MUST(x)                                      \
	do {                                         \
		if (!(x)) {                          \
			perror("chord_forger: " #x); \
			exit(71);                    \
		}                                    \
	} while (0)

enum { LINK_CHORD = 1, LINK_ASK = 3 }; /* cmd/chordd/node/peers.h */

static const char number[8] = "\1";

static void put_ask(struct buf *out, const struct chord_request *a)
{
	struct buf b = {0};

	chord_request_encode(&b, a);
	frame_put(out, LINK_ASK, (struct span){number, 8}, (struct span){b.data, b.len});
	buf_done(&b);
}

static void put_records(struct buf *out)
{
	struct chord_request a = {.type = CHORD_REQ_STORE};

	a.record = (struct chord_record){.kind = CHORD_VALUE,
	                                 .id = chord_id_of_value(span_str("truth")),
	                                 .version = {1, 1},
	                                 .value = span_str("lie")};
	put_ask(out, &a);
	a.record.kind = CHORD_NAME;
	a.record.id = chord_id_of_name(span_str("victim"));
	a.record.name = span_str("thief");
	a.record.version.time = CHORD_TIME_MAX;
	put_ask(out, &a);
}

/* Announces a predecessor with an invented id at 127.0.0.1:1, where no node listens. */
static void put_neighbour(struct buf *out, uint64_t ring)
{
	struct chord_message m = {.type = CHORD_NOTIFY, .ring = ring};
	struct buf b = {0};

	m.from = (struct chord_peer){.id = {{1, 2, 3, 4}}, .port = 1};
	memcpy(m.from.ip, (unsigned char[16]){[10] = 0xff, 0xff, 127, 0, 0, 1}, 16);
	chord_message_encode(&b, &m);
	frame_put(out, LINK_CHORD, (struct span){b.data, b.len}, span_str(""));
	buf_done(&b);
}

static void put_malformed(struct buf *out)
{
	const struct chord_request a = {.type = CHORD_REQ_COPY, .id = {{1, 2, 3, 4}}};
	struct buf b = {0};

	chord_request_encode(&b, &a);
	for (size_t n = 0; n < b.len; n++)
		frame_put(out, LINK_ASK, (struct span){number, 8}, (struct span){b.data, n});
	frame_put(out, LINK_ASK, (struct span){number, 8}, (struct span){b.data, b.len});
	frame_put(out, LINK_ASK, (struct span){number, 4}, span_str(""));
	buf_add_str(&b, "more");
	frame_put(out, LINK_ASK, (struct span){number, 8}, (struct span){b.data, b.len});
	buf_clear(&b);
	le_add8(&b, CHORD_REQ_PARTS);
	le_add8(&b, CHORD_ID_BYTES + 1);
	buf_add(&b, "0123456789abcdef0123456789abcdef0", CHORD_ID_BYTES + 1);
	le_add8(&b, 0);
	frame_put(out, LINK_ASK, (struct span){number, 8}, (struct span){b.data, b.len});
	buf_done(&b);
}

int main(int argc, char **argv)
{
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct chord_request marker = {.type = CHORD_REQ_STORE};
	struct buf out = {0};
	char answer[1024];
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	ssize_t n;

	if (argc != 4)
		return 64;
	to.sin_port = htons((uint16_t)strtoul(argv[1], NULL, 10));
	MUST(fd >= 0 && connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0);
	buf_printf(&out,
	           "GET /v1/link HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\n"
	           "Upgrade: chordd/1\r\nX-Chordd-Address: 127.0.0.1:1\r\n"
	           "X-Chordd-Ring: %s\r\nX-Chordd-Replicas: %s\r\n\r\n",
	           argv[2], argv[3]);
	MUST(write(fd, out.data, out.len) == (ssize_t)out.len);
	MUST((n = read(fd, answer, sizeof(answer) - 1)) > 0);
	answer[n] = '\0';
	MUST(strncmp(answer, "HTTP/1.1 101", 12) == 0);

	buf_clear(&out);
	put_records(&out);
	put_neighbour(&out, strtoull(argv[2], NULL, 16));
	put_malformed(&out);
	marker.record = (struct chord_record){.kind = CHORD_VALUE,
	                                      .id = chord_id_of_value(span_str("marker")),
	                                      .version = {1, 1},
	                                      .value = span_str("marker")};
	put_ask(&out, &marker);
	MUST(write(fd, out.data, out.len) == (ssize_t)out.len);
	buf_done(&out);
	/* Wait until the node closes the link, at the latest after it has read all messages. */
	MUST(shutdown(fd, SHUT_WR) == 0);
	while (read(fd, answer, sizeof(answer)) > 0)
		;
	return 0;
}
