/*
 * one_ring: checks that all hosts in a URL belong to the same ring.
 *
 * A node that starts without its directory and without --join creates a new ring at its old
 * address.  A client that picked this node at random would find no records, and its writes would be
 * invisible to other clients.
 */
#include <string.h>

#include "chordctl.h"
#include "net/client/httpc.h"

struct ring_hosts {
	struct httpc_host_cluster host[URL_HOSTS_MAX];
	size_t count;
};

/*
 * Requests /v1/node from host number i of the URL.  Returns false if the host does not reply like a
 * chordd.
 */
static bool fetch_host_node_info(const struct daemon_client *st, size_t i, struct walked_node *ret)
{
	struct daemon_client one = *st; /* Borrows from `st`, so only its connection is freed. */
	struct err ignored;
	bool ok;

	one.store.url.host[0] = st->store.url.host[i];
	one.store.url.hosts = 1;
	one.remote.http = client_connection(&one, 0);
	ok = walked_node_fetch(&one, ret, &ignored) > 0;
	httpc_free(one.remote.http);
	return ok;
}

/*
 * Exits if the hosts belong to different rings.  Hosts without a ring are ignored: they are waiting
 * to join, and serve no records.
 */
static void refuse_two_rings(const struct ring_hosts *all)
{
	const char *first = NULL;
	struct buf list = {0};
	bool differ = false;

	for (size_t i = 0; i < all->count; i++) {
		const struct httpc_host_cluster *h = &all->host[i];

		if (h->id[0] == '\0')
			continue;
		buf_printf(&list, "%s'%s' in %s", first != NULL ? ", " : "", h->host, h->id);
		if (first == NULL)
			first = h->id;
		differ |= strcmp(first, h->id) != 0;
	}
	out_check_memory(&list);
	if (differ)
		tool_dief(
		    TOOL_CONFIG,
		    "the hosts belong to different rings: %.*s; a node may have started "
		    "without its directory: stop it, or remove it from the URL; see chordd(8)",
		    (int)list.len, list.data);
	buf_done(&list);
}

/* ---- Before a single request. */

void one_ring_check_hosts(struct daemon_client *st)
{
	struct ring_hosts all;
	size_t checked[URL_HOSTS_MAX];
	size_t count = 0;

	all.count = client_probe_clusters(st, all.host);
	for (size_t i = 0; i < all.count; i++)
		if (all.host[i].id[0] != '\0')
			checked[count++] = i;
	refuse_two_rings(&all);
	if (count == 0)
		return;
	/* A host that was too slow to be checked is used only if the others fail. */
	httpc_free(st->remote.http);
	st->remote.http = client_connection(st, (uint32_t)checked[remote_random() % count]);
	client_restart_timeout(st);
}

/* ---- Before and after a walk. */

void one_ring_prefer_member(const struct daemon_client *st, struct walked_node *node)
{
	struct walked_node other;

	for (size_t i = 0; i < st->store.url.hosts && !node->is_member; i++)
		if (fetch_host_node_info(st, i, &other) && other.is_member)
			*node = other;
}

const struct walked_node *find_walked_node(const struct ring_walk *w, const char *address)
{
	for (size_t i = 0; i < w->count; i++)
		if (strcmp(w->nodes[i].address, address) == 0)
			return &w->nodes[i];
	return NULL;
}

bool has_ring_finding(const struct ring_walk *w, enum ring_problem kind, const char *name)
{
	for (size_t i = 0; i < w->finding_count; i++)
		if (w->findings[i].kind == kind && strcmp(w->findings[i].name, name) == 0)
			return true;
	return false;
}

/*
 * Returns true if the node or one of its successors is in the walk.  The successors matter because
 * a node that has just joined is not in the walk yet.
 */
static bool is_connected_to_walk(const struct ring_walk *w, const struct walked_node *node)
{
	for (size_t i = 0; i < w->count; i++) {
		if (chord_id_equal(&w->nodes[i].at.id, &node->at.id))
			return true;
		for (size_t k = 0; k < node->successors; k++)
			if (chord_id_equal(&w->nodes[i].at.id, &node->successor[k].id))
				return true;
	}
	return false;
}

void one_ring_check_walk(const struct daemon_client *st, struct ring_walk *w)
{
	struct ring_hosts all = {.count = st->store.url.hosts > 1 ? st->store.url.hosts : 0};

	for (size_t i = 0; i < all.count; i++) {
		struct httpc_host_cluster *h = &all.host[i];
		const struct walked_node *walked;
		struct walked_node node;

		httpc_host_name(h->host, &st->store.url, i, st->kind->port);
		walked = find_walked_node(w, h->host);
		if (walked != NULL)
			memcpy(h->id, walked->ring, sizeof(h->id));
		w->is_unreachable[i] = walked == NULL && (has_ring_finding(w, RING_NODE, h->host) ||
		                                          !fetch_host_node_info(st, i, &node));
		if (walked != NULL || w->is_unreachable[i])
			continue;
		memcpy(h->id, node.ring, sizeof(h->id));
		w->is_joining[i] = find_walked_node(w, node.address) == NULL;
		if (node.is_member && !is_connected_to_walk(w, &node))
			ring_walk_add_inconsistency(
			    w, "the ring is split: %s and %s are not connected",
			    w->nodes[0].address, node.address);
	}
	refuse_two_rings(&all);
}

/* ---- Nodes that were started from a copy of another node's directory. */

static void check_duplicate_id(const struct daemon_client *st, struct ring_walk *w,
                               const struct chord_peer *suspect)
{
	const struct short_id id = short_id(&suspect->id);
	const struct chord_address address = chord_address_format(suspect);
	struct daemon_client client;
	struct walked_node node;

	for (const struct walked_node *p = w->nodes; p < w->nodes + w->count; p++) {
		if (!chord_id_equal(&p->at.id, &suspect->id) ||
		    chord_address_equal(&p->at, suspect) ||
		    has_ring_finding(w, RING_SAME_ID, id.text))
			continue;
		chordd_open_at(&client, st, address.text);
		if (fetch_host_node_info(&client, 0, &node) &&
		    chord_id_equal(&node.at.id, &p->at.id) &&
		    !chord_address_equal(&node.at, &p->at))
			ring_walk_add_problem(w, RING_SAME_ID, id.text,
			                      "%s and %s have the same id", address.text,
			                      p->address);
		client_close(&client);
	}
}

void one_ring_check_ids(const struct daemon_client *st, struct ring_walk *w)
{
	struct walked_node node;

	for (size_t i = 0; i < st->store.url.hosts; i++)
		if (w->is_joining[i] && fetch_host_node_info(st, i, &node))
			check_duplicate_id(st, w, &node.at);
	/* A walk visits each id only once.  Peers that are not set have an id of zero. */
	for (size_t i = 0; i < w->count; i++) {
		check_duplicate_id(st, w, &w->nodes[i].duplicate);
		check_duplicate_id(st, w, &w->nodes[i].pred);
		check_duplicate_id(st, w, &w->nodes[i].successor[0]);
	}
}
