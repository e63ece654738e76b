#include "api_member.h"

#include "api_route.h"
#include "cluster/members.h"

/* The query parameters that select a member: ?id (a UUID or a node name) or ?address. */
struct member_selector {
	struct buf id, address;
};

static void member_selector_done(struct member_selector *n)
{
	buf_done(&n->id);
	buf_done(&n->address);
}

/* Parses ?id and ?address into n.  Returns false after sending an error reply. */
static bool parse_member_selector(const struct api_request *r, struct member_selector *n)
{
	*n = (struct member_selector){.id = {0}};
	if (raftd_api_of(r)->node == NULL) {
		api_reply_outcome(r->call, NODE_NO_LEADER);
		return false;
	}
	if (dispatch_get_param(r, "id", &n->id) >= 0 &&
	    dispatch_get_param(r, "address", &n->address) >= 0)
		return true;
	member_selector_done(n);
	return false;
}

/*
 * Returns the member with the given UUID, address or node name.  Returns NULL if no member matches,
 * or if several members have that name.
 */
static const struct member *find_selected_member(const struct members *m,
                                                 const struct member_selector *n)
{
	const struct member *found = NULL;

	for (size_t i = 0; i < m->count; i++) {
		const struct member *at = &m->member[i];

		if (n->id.len > 0 ? span_is(buf_span(&n->id), span_str(at->id))
		                  : span_is(buf_span(&n->address), span_str(at->address)))
			return at;
	}
	for (size_t i = 0; i < m->count && n->id.len > 0; i++)
		if (span_is(buf_span(&n->id), span_str(m->member[i].name))) {
			if (found != NULL)
				return NULL;
			found = &m->member[i];
		}
	return found;
}

/* ---- Routes and their replies */

struct member_call {
	struct api_wait wait;
	bool is_transfer;
};

static void on_member_request_done(void *arg, enum node_outcome outcome, uint64_t,
                                   struct span result)
{
	struct member_call *o = arg;
	bool is_transfer = o->is_transfer;
	struct api_head h = {0};
	struct http_call *c;

	o->wait.ticket = NULL;
	c = api_wait_end(&o->wait);
	if (is_transfer)
		api_head_add(&h, "Content-Type", "application/json");
	/* Clients take Consul's status 500 to mean that the change may have taken effect. */
	if (outcome == NODE_REFUSED && span_is(result, span_str(NODE_NO_MAJORITY)))
		api_reply_text(c, 409, NODE_NO_MAJORITY);
	else if (outcome == NODE_REFUSED)
		api_reply_textf(c, is_transfer ? 404 : 500, "%s%.*s",
		                is_transfer ? "Failed to transfer Leader: " : "", (int)result.len,
		                result.p);
	else if (outcome != NODE_DONE)
		api_reply_outcome(c, outcome);
	else
		api_send(c, 200, &h, span_str(is_transfer ? "{\"Success\":true}" : ""));
}

static void serve_member_change(const struct api_request *r, enum raft_change_type type)
{
	struct member_call *o;
	struct raft_change c = {.type = type};
	const struct member *member;
	struct members m;
	struct member_selector n;

	if (!parse_member_selector(r, &n))
		return;
	members_get(r->api, &m);
	member = find_selected_member(&m, &n);
	if (n.id.len == 0 && n.address.len == 0) {
		api_reply_text(
		    r->call, 400,
		    "Must specify either ?id with the server's ID or ?address with IP:port "
		    "of peer to remove");
	} else if (n.id.len > 0 && n.address.len > 0) {
		api_reply_text(r->call, 400, "Must specify only one of ?id or ?address");
	} else if (member == NULL) {
		api_reply_textf(r->call, 500, "%s \"%.*s\" was not found in the Raft configuration",
		                n.id.len > 0 ? "id" : "address",
		                (int)(n.id.len > 0 ? n.id.len : n.address.len),
		                n.id.len > 0 ? n.id.data : n.address.data);
	} else if ((o = api_wait_new(r, sizeof(*o))) != NULL) {
		c.id = member->node;
		api_wait_for(&o->wait, node_change_members(raftd_api_of(r)->node, &c, 1,
		                                           on_member_request_done, o));
	}
	member_selector_done(&n);
}

void api_member_remove(const struct api_request *r)
{
	serve_member_change(r, RAFT_REMOVE);
}

void api_member_promote(const struct api_request *r)
{
	serve_member_change(r, RAFT_PROMOTE);
}

void api_member_transfer(const struct api_request *r)
{
	const struct member *member = NULL;
	struct members m;
	struct member_call *o;
	struct member_selector n;

	if (!parse_member_selector(r, &n))
		return;
	members_get(r->api, &m);
	if (n.id.len > 0 || n.address.len > 0)
		member = find_selected_member(&m, &n);
	if ((n.id.len > 0 || n.address.len > 0) && member == NULL) {
		api_reply_text(r->call, 404, "Failed to transfer Leader: cannot find peer");
	} else if (m.count == 1 && member == NULL) {
		api_reply_text(r->call, 404, "Failed to transfer Leader: there is no other member");
	} else if ((o = api_wait_new(r, sizeof(*o))) != NULL) {
		o->is_transfer = true;
		api_wait_for(&o->wait, node_transfer_leadership(raftd_api_of(r)->node,
		                                                member == NULL ? 0 : member->node,
		                                                on_member_request_done, o));
	}
	member_selector_done(&n);
}

void api_member_join(const struct api_request *r)
{
	struct buf address = {0};
	struct err e;

	if (raftd_api_of(r)->node != NULL)
		api_reply_text(r->call, 409,
		               "this node belongs to a cluster already: to add it, restart it with "
		               "an empty directory");
	else if (consul_query_value(&r->query, "address", &address, &e) < 0 ||
	         cluster_join_address(raftd_api_of(r)->cluster, buf_span(&address), &e) < 0)
		api_reply_text(r->call, 400, e.msg);
	else
		api_send(r->call, 200, &(struct api_head){0}, (struct span){"", 0});
	buf_done(&address);
}
