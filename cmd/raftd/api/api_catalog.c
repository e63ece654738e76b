/*
 * api_catalog: serves /v1/catalog/nodes and /v1/catalog/datacenters, which some clients request at
 * startup.
 *
 * The index for blocking queries is the log index of the current configuration.  A query that waits
 * for a greater index is not woken by a change; it gets its reply when its wait time is over.
 */
#include <string.h>

#include "api_route.h"
#include "base/count.h"
#include "base/json/json_out.h"
#include "cluster/members.h"

#define NS_PER_MS 1000000

struct catalog_call {
	struct api_wait wait;
	struct api_request request;
};

/*
 * Appends "TaggedAddresses".  A node has only one address, which Consul lists under every tag that
 * applies to it.
 */
static void put_tagged_addresses(struct buf *to, const char *address)
{
	static const char *const names[] = {"lan", "lan_ipv4", "wan", "wan_ipv4"};
	struct buf host = {0};
	bool is_ipv4;

	(void)members_put_host(&host, address);
	is_ipv4 = host.len > 0 && strspn(host.data + 1, "0123456789.") == host.len - 2;
	json_out_key(to, "TaggedAddresses");
	buf_add_char(to, '{');
	for (size_t i = 0; i < COUNT(names); i++) {
		if (strlen(names[i]) > strlen("lan") && !is_ipv4)
			continue;
		json_out_key(to, names[i]);
		buf_add(to, host.data, host.len);
	}
	buf_add_char(to, '}');
	buf_done(&host);
}

static void put_catalog_node(struct buf *to, const struct member *m, uint64_t index)
{
	buf_add_char(to, '{');
	json_add_str(to, "ID", m->id);
	json_add_str(to, "Node", m->name);
	json_out_key(to, "Address");
	(void)members_put_host(to, m->address);
	json_add_str(to, "Datacenter", API_DATACENTER);
	put_tagged_addresses(to, m->address);
	json_out_key(to, "Meta");
	buf_add_str(to, "{}");
	json_add_u64(to, "CreateIndex", index);
	json_add_u64(to, "ModifyIndex", index);
	buf_add_char(to, '}');
}

static uint64_t catalog_index(const struct members *m)
{
	return m->raft.conf_index > 0 ? m->raft.conf_index : 1;
}

static void send_catalog_nodes(const struct api_request *r)
{
	struct buf json = {0};
	struct members m;

	members_get(r->api, &m);
	/* raftd nodes have no metadata, so no node matches ?node-meta. */
	if (consul_query_has(&r->query, "node-meta"))
		m.count = 0;
	buf_add_char(&json, '[');
	for (size_t i = 0; i < m.count; i++) {
		if (i > 0)
			buf_add_char(&json, ',');
		put_catalog_node(&json, &m.member[i], api_client_index(r->api, catalog_index(&m)));
	}
	buf_add_char(&json, ']');
	api_reply_json_buf(r, 200, catalog_index(&m), &json);
}

static void on_catalog_wait_over(void *arg, enum node_outcome outcome, uint64_t, struct span)
{
	struct catalog_call *n = arg;
	struct api_request r = n->request;

	n->wait.ticket = NULL;
	api_wait_end(&n->wait);
	if (outcome == NODE_STOPPED)
		api_reply_outcome(r.call, outcome);
	else
		send_catalog_nodes(&r);
}

static void send_catalog_nodes_or_block(const struct api_request *r)
{
	static const char zero_id[ID_LEN];
	/*
	 * The store has no watch for membership changes.  This watch never fires and serves only as
	 * a timer.
	 */
	static const struct kv_watch_spec never = {
	    .kind = KV_WATCH_SESSION, .key = {zero_id, ID_LEN}, .since = UINT64_MAX};
	struct members m;
	struct catalog_call *n;

	members_get(r->api, &m);
	if (api_blocking_index(r->api, &r->query) < catalog_index(&m)) {
		send_catalog_nodes(r);
	} else if ((n = api_wait_new(r, sizeof(*n))) != NULL) {
		n->request = *r;
		api_wait_for(&n->wait,
		             node_watch(raftd_api_of(r)->node, &never, r->query.wait_ns / NS_PER_MS,
		                        on_catalog_wait_over, n));
	}
}

static void serve_catalog_nodes(const struct api_request *r)
{
	api_confirm_read(r, send_catalog_nodes_or_block);
}

static void serve_catalog_datacenters(const struct api_request *r)
{
	struct buf json = {0};

	buf_add_str(&json, "[\"" API_DATACENTER "\"]");
	api_reply_json_buf(r, 200, 0, &json);
}

const struct route api_catalog_routes[] = {
    {"nodes", "GET", ROUTE_STATUS, serve_catalog_nodes},
    {"datacenters", "GET", ROUTE_STATUS, serve_catalog_datacenters},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};
