#include "joining_nodes.h"

static void on_joining_link_data(void *, struct http_call *c, struct span)
{
	struct joining_node *joiner = http_call_user(c);

	/* A joining node must not send any data on this link, so close the link. */
	joiner->call = NULL;
	http_link_close(c);
}

static void on_joining_link_closed(void *, struct http_call *c)
{
	struct joining_node *joiner = http_call_user(c);

	joiner->call = NULL;
}

static struct joining_node *find_joining_slot(struct joining_nodes *nodes, uint64_t id)
{
	struct joining_node *free_slot = NULL;

	for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
		struct joining_node *at = &nodes->node[i];

		if (at->call != NULL && at->hello.from == id)
			return at;
		if (at->call == NULL)
			free_slot = at;
	}
	return free_slot;
}

static void close_joining_link(struct joining_node *joiner)
{
	struct http_call *c = joiner->call;

	joiner->call = NULL;
	if (c != NULL)
		http_link_close(c);
}

void joining_nodes_accept(struct joining_nodes *nodes, struct http_call *c,
                          const struct hello *from)
{
	const struct http_link how = {
	    .data = on_joining_link_data, .gone = on_joining_link_closed, .ctx = nodes};
	struct joining_node *joiner = find_joining_slot(nodes, from->from);

	if (joiner == NULL) {
		hello_refuse(c, nodes->self, 503, "too many nodes are waiting to join", NULL);
		return;
	}
	close_joining_link(joiner);
	joiner->call = c;
	joiner->hello = *from;
	http_call_set_user(c, joiner);
	hello_accept(c, nodes->self, &how);
}

size_t joining_nodes_count(const struct joining_nodes *nodes)
{
	size_t n = 0;

	for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
		n += nodes->node[i].call != NULL;
	return n;
}

void joining_nodes_close_all(struct joining_nodes *nodes)
{
	for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
		close_joining_link(&nodes->node[i]);
}
