#include "join_checks.h"

#include <errno.h>

static void put_join_check_hello(void *ctx, struct buf *to)
{
	const struct join_check *check = ctx;
	struct hello h = *check->join_checks->self;

	/*
	 * Address the hello to our own id.  Any other node refuses it but still reveals its cluster
	 * id, so no link is opened.
	 */
	h.to = h.from;
	hello_put_request(to, &h);
}

static bool on_join_check_reply(void *ctx, const struct http_in *reply, char *)
{
	struct join_check *check = ctx;
	const struct join_checks *s = check->join_checks;
	uint64_t cluster;
	uint64_t id;
	struct span follow;

	hello_parse_reply(reply, &cluster, &id, &follow);
	check->is_done = cluster != 0;
	if (cluster != 0 && cluster != s->self->cluster)
		s->foreign(s->ctx, check->address);
	return false;
}

static void on_join_check_closed(void *ctx, bool)
{
	struct join_check *check = ctx;

	if (!check->is_done)
		return;
	peer_close(check->peer);
	check->peer = NULL;
}

int join_checks_begin(struct join_checks *s, uv_loop_t *loop, const char *const *addresses,
                      size_t count, struct err *e)
{
	for (size_t i = 0; i < count; i++) {
		struct join_check *check = &s->check[i];
		const struct peer_config cfg = {.loop = loop,
		                                .address = check->address,
		                                .key = s->self->key,
		                                .prover = s->self->prover,
		                                .build_request = put_join_check_hello,
		                                .on_reply = on_join_check_reply,
		                                .lost = on_join_check_closed,
		                                .ctx = check};

		if (i == JOIN_CHECKS_MAX ||
		    !hello_set_text(check->address, HELLO_ADDRESS_MAX, span_str(addresses[i])))
			return err_set(
			    e, E2BIG,
			    "join '%.100s': at most %d addresses of up to %d bytes are allowed",
			    addresses[i], JOIN_CHECKS_MAX, HELLO_ADDRESS_MAX);
		check->join_checks = s;
		check->peer = peer_open(&cfg, e);
		if (check->peer == NULL)
			return -1;
	}
	return 0;
}

void join_checks_end(struct join_checks *s)
{
	for (size_t i = 0; i < JOIN_CHECKS_MAX; i++) {
		peer_close(s->check[i].peer);
		s->check[i].peer = NULL;
	}
}
