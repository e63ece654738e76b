#include "net/redis/redis_slots.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"

#define CRC16_POLYNOMIAL 0x1021 /* The variant XMODEM. */

static unsigned crc16(struct span text)
{
	unsigned crc = 0;

	for (size_t i = 0; i < text.len; i++) {
		crc ^= (unsigned)(unsigned char)text.p[i] << 8;
		for (int bit = 0; bit < 8; bit++)
			crc = (crc << 1 ^ ((crc & 0x8000) != 0 ? CRC16_POLYNOMIAL : 0)) & 0xffff;
	}
	return crc;
}

/* Returns the text between the first '{' and the next '}', or the key if that text is empty. */
static struct span hashed_part(struct span key)
{
	struct span rest = key, tag;

	(void)span_cut(&rest, '{');
	tag = span_cut(&rest, '}');
	return rest.p != NULL && tag.len > 0 ? tag : key;
}

unsigned redis_slot(struct span key)
{
	return crc16(hashed_part(key)) % REDIS_SLOTS;
}

void redis_put_slot_tag(struct buf *to, struct span key)
{
	const unsigned slot = redis_slot(key);
	struct span tag = hashed_part(key);
	char number[TEXT_U64_LEN] = "";

	/*
	 * A tag cannot contain '}', so search for a number instead.  Every slot has one below
	 * 110000.
	 */
	if (tag.len == 0 || memchr(tag.p, '}', tag.len) != NULL) {
		uint64_t n = 0;

		do
			tag = (struct span){number, text_put_u64(number, n++)};
		while (redis_slot(tag) != slot);
	}
	buf_add_char(to, '{');
	buf_add(to, tag.p, tag.len);
	buf_add_char(to, '}');
}

/* ---- Addresses. */

static bool is_host_text(struct span host)
{
	for (size_t i = 0; i < host.len; i++)
		if (host.p[i] <= ' ' || host.p[i] == 0x7f || host.p[i] == '?')
			return false;
	return host.len > 0 && host.len <= URL_HOST_LEN_MAX;
}

bool redis_address_set(struct redis_address *ret, struct span host, long long port,
                       const struct redis_address *sender)
{
	if (host.len == 0)
		host = span_str(sender->host);
	if (host.len > 2 && host.p[0] == '[' && host.p[host.len - 1] == ']')
		host = (struct span){host.p + 1, host.len - 2};
	if (!is_host_text(host) || port < 1 || port > UINT16_MAX)
		return false;
	memcpy(ret->host, host.p, host.len);
	ret->host[host.len] = '\0';
	ret->port = (uint16_t)port;
	return true;
}

bool redis_address_is(const struct redis_address *a, const struct redis_address *b)
{
	return a->port == b->port && strcmp(a->host, b->host) == 0;
}

bool redis_parse_redirect(const char *error, const struct redis_address *sender,
                          struct redis_redirect *ret)
{
	struct span rest = span_str(error);
	const struct span kind = span_cut(&rest, ' ');
	const struct span slot = span_cut(&rest, ' ');
	/* An IPv6 address has no brackets here, so the port follows the last colon. */
	const char *colon = rest.len > 0 ? memrchr(rest.p, ':', rest.len) : NULL;
	struct err ignored;
	uint64_t number;
	uint64_t port;

	ret->is_permanent = span_is(kind, span_str("MOVED"));
	if ((!ret->is_permanent && !span_is(kind, span_str("ASK"))) || colon == NULL ||
	    text_get_u64(slot.p, slot.len, 0, REDIS_SLOTS - 1, &number, &ignored) < 0 ||
	    text_u64(colon + 1, 1, UINT16_MAX, &port, &ignored) < 0)
		return false;
	ret->slot = (unsigned)number;
	return redis_address_set(&ret->to, (struct span){rest.p, (size_t)(colon - rest.p)},
	                         (long long)port, sender);
}

/* ---- The map. */

static const struct redis_address *map_nodes(const struct redis_slot_map *m)
{
	return (const void *)m->nodes.data;
}

void redis_slot_map_done(struct redis_slot_map *m)
{
	if (m->nodes.len > 0)
		memset(m->owner, 0, sizeof(m->owner));
	buf_done(&m->nodes);
}

/* Returns the index of the node, or the number of nodes if the map does not have it. */
static size_t find_map_node(const struct redis_slot_map *m, const struct redis_address *node)
{
	size_t i = 0;

	while (i < m->nodes.len / sizeof(*node) && !redis_address_is(&map_nodes(m)[i], node))
		i++;
	return i;
}

bool redis_slot_map_has_node(const struct redis_slot_map *m, const struct redis_address *node)
{
	return find_map_node(m, node) < m->nodes.len / sizeof(*node);
}

int redis_slot_map_assign(struct redis_slot_map *m, long long first, long long last,
                          const struct redis_address *node, struct err *e)
{
	const size_t count = m->nodes.len / sizeof(*node);
	const size_t i = find_map_node(m, node);

	if (first < 0 || last < first || last >= REDIS_SLOTS)
		return err_set(e, EBADMSG, "the range of slots from %lld to %lld is invalid", first,
		               last);
	if (i == REDIS_NODES_MAX)
		return err_set(e, E2BIG, "the Cluster has more than %d primaries", REDIS_NODES_MAX);
	if (i == count)
		buf_add(&m->nodes, node, sizeof(*node));
	if (buf_ok(&m->nodes, e) < 0)
		return -1;
	for (long long slot = first; slot <= last; slot++)
		m->owner[slot] = (uint16_t)(i + 1);
	return 0;
}

const struct redis_address *redis_slot_map_owner(const struct redis_slot_map *m, unsigned slot)
{
	return m->owner[slot] != 0 ? &map_nodes(m)[m->owner[slot] - 1] : NULL;
}

int redis_slot_map_next_node(const struct redis_slot_map *m, unsigned slot)
{
	bool is_seen[REDIS_NODES_MAX + 1] = {true};

	for (unsigned i = 0; i < REDIS_SLOTS; i++) {
		if (i > slot && !is_seen[m->owner[i]])
			return (int)i;
		is_seen[m->owner[i]] = true;
	}
	return -1;
}
