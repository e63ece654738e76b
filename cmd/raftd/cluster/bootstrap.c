#include "bootstrap.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "net/peer/peer.h"

struct bootstrap_contact {
	char address[HELLO_ADDRESS_MAX + 1];
	bool is_self;
	/* The address at which the last attempt ended, after any redirects, and its error. */
	char failure[HELLO_ADDRESS_MAX + 2 + PEER_WHY_MAX];
};

struct bootstrap {
	uv_loop_t *loop;
	const struct hello *self;
	struct joining_nodes *joining;
	struct bootstrap_contact contact[BOOTSTRAP_CONTACTS_MAX];
	size_t count;
	size_t turn;
	struct bootstrap_contact *dialed; /* The contact at which the current attempt began. */
	struct peer *peer; /* The outbound connection, or NULL if there is no address to contact. */
	/* Address of the node that we are contacting or following. */
	char current[HELLO_ADDRESS_MAX + 1];
	/* Address that we were redirected to and will dial next, or "" if there is none. */
	char next[HELLO_ADDRESS_MAX + 1];
	uint64_t follows; /* Id of the node that we follow, or 0 if we follow no node. */
	/* The largest number of founding nodes that we or any node that contacted us expects. */
	uint64_t expect;
};

static struct bootstrap_contact *find_or_add_bootstrap_contact(struct bootstrap *b,
                                                               struct span address)
{
	struct bootstrap_contact *c = &b->contact[b->count];

	for (size_t i = 0; i < b->count; i++)
		if (span_is(span_str(b->contact[i].address), address))
			return &b->contact[i];
	if (b->count == BOOTSTRAP_CONTACTS_MAX ||
	    !hello_set_text(c->address, HELLO_ADDRESS_MAX, address))
		return NULL;
	c->is_self = false;
	snprintf(c->failure, sizeof(c->failure), "%.*s: not connected yet", (int)address.len,
	         address.p);
	b->count++;
	return c;
}

/* ---- Contacting other nodes */

/*
 * Sets b->current to the pending redirect, or else to the next contact in rotation that is not this
 * node.  Returns false if there is no such address.
 */
static bool choose_next_contact(struct bootstrap *b)
{
	if (b->next[0] != '\0') {
		memcpy(b->current, b->next, sizeof(b->current));
		b->next[0] = '\0';
		return true;
	}
	for (size_t i = 0; i < b->count; i++) {
		struct bootstrap_contact *c = &b->contact[b->turn++ % b->count];

		if (c->is_self)
			continue;
		b->dialed = c;
		memcpy(b->current, c->address, sizeof(b->current));
		return true;
	}
	return false;
}

static void put_bootstrap_hello(void *ctx, struct buf *to)
{
	const struct bootstrap *b = ctx;

	hello_put_request(to, b->self);
}

static bool on_bootstrap_reply(void *ctx, const struct http_in *reply, char *why)
{
	struct bootstrap *b = ctx;
	uint64_t cluster;
	uint64_t id;
	struct span follow;
	struct bootstrap_contact *c;

	hello_parse_reply(reply, &cluster, &id, &follow);
	if (id == b->self->from) {
		c = find_or_add_bootstrap_contact(b, span_str(b->current));
		if (c != NULL)
			c->is_self = true;
		return false;
	}
	if (follow.len > 0 && hello_set_text(b->next, HELLO_ADDRESS_MAX, follow))
		return false;
	/*
	 * A node that denies us access does not reveal its id, so do not report the missing id as
	 * an error.
	 */
	if (http_in_status(reply) == 403)
		return false;
	if (id == 0) {
		snprintf(why, PEER_WHY_MAX, "the server at that address is not raftd");
		return false;
	}
	if (http_in_status(reply) != 101)
		return false;
	b->follows = id;
	/*
	 * Disconnect our own followers.  They reconnect, and we redirect them to the node that we
	 * now follow.
	 */
	joining_nodes_close_all(b->joining);
	return true;
}

static void on_bootstrap_link_lost(void *ctx, bool was_up)
{
	struct bootstrap *b = ctx;
	struct err ignored;

	b->follows = 0;
	if (b->next[0] == '\0')
		snprintf(b->dialed->failure, sizeof(b->dialed->failure), "%s: %s", b->current,
		         peer_error(b->peer));
	/*
	 * Contact the node that we followed again first, because it may have a redirect for us by
	 * now.
	 */
	if (was_up)
		memcpy(b->next, b->current, sizeof(b->next));
	if (!choose_next_contact(b)) {
		peer_close(b->peer);
		b->peer = NULL;
		return;
	}
	/* The error is ignored: an invalid address is tried and skipped like an unreachable one. */
	(void)peer_set_address(b->peer, b->current, &ignored);
}

/* Dials b->next if it is set, or else the next contact. */
static int dial_next_contact(struct bootstrap *b, struct err *e)
{
	const struct peer_config cfg = {.loop = b->loop,
	                                .address = b->current,
	                                .key = b->self->key,
	                                .prover = b->self->prover,
	                                .build_request = put_bootstrap_hello,
	                                .on_reply = on_bootstrap_reply,
	                                .lost = on_bootstrap_link_lost,
	                                .ctx = b};

	if (!choose_next_contact(b))
		return 0;
	if (b->peer != NULL) {
		if (peer_set_address(b->peer, b->current, e) < 0)
			return -1;
		peer_restart(b->peer);
		return 0;
	}
	b->peer = peer_open(&cfg, e);
	return b->peer == NULL ? -1 : 0;
}

int bootstrap_dial_address(struct bootstrap *b, struct span address, struct err *e)
{
	struct bootstrap_contact *c = find_or_add_bootstrap_contact(b, address);

	if (c == NULL)
		return err_set(
		    e, EINVAL,
		    "an address must be 1 to %d bytes long, and at most %d addresses are allowed",
		    HELLO_ADDRESS_MAX, BOOTSTRAP_CONTACTS_MAX);
	b->dialed = c;
	memcpy(b->next, address.p, address.len);
	b->next[address.len] = '\0';
	return dial_next_contact(b, e);
}

/* ---- Incoming hellos */

void bootstrap_handle_hello(struct bootstrap *b, struct http_call *c, const struct hello *from)
{
	struct err ignored;

	if (from->expect > b->expect)
		b->expect = from->expect;
	if (from->from == b->self->from) {
		hello_refuse(c, b->self, 409, "the node has connected to itself", NULL);
	} else if (b->follows == from->from) {
		hello_refuse(c, b->self, 409,
		             "this node is already waiting to join the requesting node", NULL);
	} else if (b->follows != 0) {
		hello_refuse(c, b->self, 409, "this node is already waiting to join another node",
		             b->current);
	} else if (from->from > b->self->from) {
		joining_nodes_accept(b->joining, c, from);
	} else {
		hello_refuse(c, b->self, 409, "this node will join the requesting node instead",
		             NULL);
		(void)bootstrap_dial_address(b, span_str(from->address), &ignored);
	}
}

bool bootstrap_follows(const struct bootstrap *b, uint64_t id)
{
	return id != 0 && b->follows == id;
}

bool bootstrap_may_found(const struct bootstrap *b)
{
	return b->follows == 0 && b->expect > 0 && joining_nodes_count(b->joining) + 1 >= b->expect;
}

void bootstrap_explain(const struct bootstrap *b, struct buf *to)
{
	if (b->follows != 0)
		buf_printf(to,
		           "waiting for %s to add this node to a cluster; it must be able to reach "
		           "this node at %s",
		           b->current, b->self->address);
	else if (b->expect > 0)
		buf_printf(to, "waiting for %llu more of %llu nodes to create a cluster",
		           (unsigned long long)b->expect - 1 - joining_nodes_count(b->joining),
		           (unsigned long long)b->expect);
	else
		buf_add_str(to, "waiting for a cluster to join");
	/* All contacts are listed, so that the text stays the same while they are tried in turn. */
	for (size_t i = 0; i < b->count && b->follows == 0; i++)
		if (!b->contact[i].is_self)
			buf_printf(to, "; %s", b->contact[i].failure);
}

/* ---- Opening and closing */

struct bootstrap *bootstrap_open(uv_loop_t *loop, const struct hello *self,
                                 struct joining_nodes *joining, const char *const *join,
                                 size_t join_count, struct err *e)
{
	struct bootstrap *b = calloc(1, sizeof(*b));

	if (b == NULL)
		return err_set(e, ENOMEM, "out of memory"), NULL;
	b->loop = loop;
	b->self = self;
	b->joining = joining;
	b->expect = self->expect;
	for (size_t i = 0; i < join_count; i++)
		if (find_or_add_bootstrap_contact(b, span_str(join[i])) == NULL) {
			(void)err_set(
			    e, E2BIG,
			    "join '%.100s': at most %d addresses of up to %d bytes are allowed",
			    join[i], BOOTSTRAP_CONTACTS_MAX, HELLO_ADDRESS_MAX);
			free(b);
			return NULL;
		}
	if (dial_next_contact(b, e) < 0) {
		free(b);
		return NULL;
	}
	return b;
}

void bootstrap_close(struct bootstrap *b)
{
	if (b == NULL)
		return;
	peer_close(b->peer);
	free(b);
}
