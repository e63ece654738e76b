#include "members.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/id.h"
#include "base/json/json_out.h"
#include "base/le.h"

/*
 * A member is unhealthy after this long without contact.  This is the default of Consul's
 * autopilot.
 */
#define CONTACT_MAX_MS 200

/* ---- Ids and info strings */

void members_put_uuid(char to[37], uint64_t node)
{
	unsigned char bytes[HASH_BLAKE2B_LEN];
	unsigned char id[8];

	le_put64(id, node);
	hash_blake2b_256(id, sizeof(id), bytes);
	id_make_uuid4(bytes);
	id_put_uuid(to, bytes);
	to[ID_UUID_LEN] = '\0';
}

/* The info string is "ADDRESS NAME".  An address never contains a space. */
void members_put_info(struct buf *to, const char *address, const char *name)
{
	size_t room = RAFT_INFO_MAX - strlen(address) - 1;
	size_t len = 0;

	/* Truncate a long name at a UTF-8 character boundary. */
	for (size_t n; name[len] != '\0'; len += n) {
		n = text_utf8_len(name + len, strlen(name + len));
		n = n == 0 ? 1 : n;
		if (len + n > room)
			break;
	}
	buf_add_str(to, address);
	buf_add_char(to, ' ');
	buf_add(to, name, len);
}

struct member_info members_get_info(const struct raft_member *m)
{
	struct member_info info = {0};
	const char *space = memchr(m->info, ' ', m->info_len);
	size_t len = space == NULL ? m->info_len : (size_t)(space - m->info);
	size_t left = space == NULL ? 0 : m->info_len - len - 1;

	/*
	 * A newer version may have written the info in another format, so treat invalid parts as
	 * empty.
	 */
	(void)hello_set_text(info.address, HELLO_ADDRESS_MAX, (struct span){m->info, len});
	(void)hello_set_text(info.name, HELLO_NAME_MAX, (struct span){m->info + len + 1, left});
	return info;
}

/* ---- The list of members */

static const struct raft_peer *find_peer_in_view(const struct raft_view *v, uint64_t id)
{
	for (uint32_t i = 0; i < v->peer_count; i++)
		if (v->peers[i].id == id)
			return &v->peers[i];
	return NULL;
}

static void describe_local_member(const struct raftd_api *api, const struct raft_view *v,
                                  struct member *m)
{
	m->is_self = true;
	m->link_error = "";
	m->last_index = v->last.index;
	m->last_term = v->last.term;
	m->contact_ms = node_last_contact_ms(api->node);
	m->is_healthy = v->leader != 0 && m->contact_ms <= CONTACT_MAX_MS;
}

static void describe_remote_member(const struct raftd_api *api, const struct raft_view *v,
                                   struct member *m)
{
	const struct raft_peer *peer = find_peer_in_view(v, m->node);

	m->link_error = cluster_peers_link_error(cluster_get_peers(api->cluster), m->node);
	if (m->link_error == NULL)
		m->link_error = "not connected yet";
	m->contact_ms = UINT64_MAX;
	m->is_healthy = m->link_error[0] == '\0';
	if (m->is_leader)
		m->contact_ms = node_last_contact_ms(api->node);
	if (peer == NULL)
		return;
	m->last_index = peer->match;
	m->last_term = raft_term_at(node_raft(api->node), peer->match);
	if (peer->last_contact != 0)
		m->contact_ms = (node_now() - peer->last_contact) / UINT64_C(1000000);
	m->is_healthy = m->contact_ms <= CONTACT_MAX_MS;
	m->lost_index = peer->lost_point.index;
	if (m->lost_index == 0)
		return;
	m->is_healthy = false;
	if (m->link_error[0] == '\0')
		m->link_error =
		    "has lost entries that it acknowledged, and does not count toward a majority";
}

void members_get(const struct raftd_api *api, struct members *ret)
{
	ret->count = 0;
	ret->raft = (struct raft_view){0};
	if (api->node == NULL)
		return;
	raft_get_view(node_raft(api->node), &ret->raft);
	for (uint32_t i = 0; i < ret->raft.conf->count; i++) {
		const struct raft_member *from = &ret->raft.conf->member[i];
		const struct member_info info = members_get_info(from);
		struct member *m = &ret->member[ret->count++];

		*m = (struct member){.node = from->id,
		                     .is_leader = from->id == ret->raft.leader,
		                     .is_voter = from->voter,
		                     .started_ns = api->serve->started_ns};
		members_put_uuid(m->id, from->id);
		memcpy(m->address, info.address, sizeof(m->address));
		memcpy(m->name, info.name, sizeof(m->name));
		if (from->id == api->self->from)
			describe_local_member(api, &ret->raft, m);
		else
			describe_remote_member(api, &ret->raft, m);
	}
}

const struct member *members_leader(const struct members *m)
{
	for (size_t i = 0; i < m->count; i++)
		if (m->member[i].is_leader)
			return &m->member[i];
	return NULL;
}

const struct member *members_self(const struct members *m)
{
	for (size_t i = 0; i < m->count; i++)
		if (m->member[i].is_self)
			return &m->member[i];
	return NULL;
}

void members_put_array(struct buf *to, const char *key, const struct members *m,
                       void (*put)(struct buf *to, const struct member *m))
{
	json_out_key(to, key);
	buf_add_char(to, '[');
	for (size_t i = 0; i < m->count; i++) {
		if (i > 0)
			buf_add_char(to, ',');
		put(to, &m->member[i]);
	}
	buf_add_char(to, ']');
}

uint16_t members_put_host(struct buf *to, const char *address)
{
	size_t n = strlen(address);
	const char *colon = strrchr(address, ':');
	unsigned long port = 0;

	if (strncmp(address, "unix:", 5) != 0 && colon != NULL) {
		port = strtoul(colon + 1, NULL, 10);
		n = (size_t)(colon - address);
	}
	if (n >= 2 && address[0] == '[' && address[n - 1] == ']') {
		address++;
		n -= 2;
	}
	json_out_string(to, address, n);
	return port <= UINT16_MAX ? (uint16_t)port : 0;
}
