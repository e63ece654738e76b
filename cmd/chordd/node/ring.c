#include "node/ring.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "chordd/address.h"
#include "net/client/remote.h"
#include "node/node.h"

/* Interval of the announcement timer once the node is joining or is a member. */
#define ANNOUNCE_INTERVAL_NS UINT64_C(1000000000)
#define SAVE_PEERS_NS        UINT64_C(10000000000)
/*
 * After a restart, the node searches this long for its old ring before it creates the ring again.
 */
#define SEARCH_OLD_RING_NS   UINT64_C(2000000000)
/* An attempt to join that takes longer than this is abandoned and restarted. */
#define JOIN_NS              UINT64_C(5000000000)
#define LOOKUP_NS            UINT64_C(5000000000)
/* A new node that has not joined a ring after this time logs the reason. */
#define LOG_WAIT_NS          UINT64_C(4000000000)
/* When several nodes leave together, the others may list them for this long. */
#define DEPARTURE_MS         10000

/* ---- Driving the Chord core. */

void ring_send_message(struct ring *r, const struct chord_message *m)
{
	struct buf b = {0};

	/*
	 * A recipient with port 0 is not a member, so reply to the address from which its request
	 * came.
	 */
	const struct chord_peer *to = m->to.port != 0 ? &m->to : r->reply_to;

	chord_message_encode(&b, m);
	if (to != NULL && !b.failed)
		ring_peers_send(r->node->peers, to, RING_FRAME_CHORD, buf_span(&b), span_str(""));
	buf_done(&b);
}

static void set_chord_timer(struct ring *r)
{
	uint64_t at = chord_deadline(r->core);

	if (at == UINT64_MAX)
		alarms_clear(&r->node->alarms, &r->tick);
	else
		alarms_set(&r->node->alarms, &r->tick, at);
}

static bool contains_peer_address(const struct chord_peer *peers, size_t count,
                                  const struct chord_peer *at)
{
	for (size_t i = 0; i < count; i++)
		if (chord_address_equal(&peers[i], at))
			return true;
	return false;
}

/*
 * Saves the successors' addresses if that is due.  A new successor is saved at once: if the saved
 * nodes die and this node restarts, that address is its only way to find the ring.  Successors that
 * have gone stay in the file a little longer, so that nodes which are stopped one after another
 * still know each other, and know how many nodes are a majority.
 */
static void save_successors(struct ring *r)
{
	const uint64_t now = alarms_now();
	bool is_due = now >= r->saved_ns + SAVE_PEERS_NS;
	const struct chord_view v = ring_get_view(r);

	for (size_t i = 0; i < v.successor_count; i++)
		is_due |= !contains_peer_address(r->saved, r->saved_count, &v.successors[i]);
	if (!is_due || v.successor_count == 0)
		return;
	r->saved_ns = now;
	r->saved_count = v.successor_count;
	memcpy(r->saved, v.successors, v.successor_count * sizeof(r->saved[0]));
	dir_save_peers(r->node->cfg.dir, v.successors, v.successor_count);
}

static void handle_neighbour_change(struct ring *r)
{
	const struct chord_view v = ring_get_view(r);

	/* Without this hint, a change would move back along the ring by only one node per round. */
	if (v.pred != NULL)
		ring_send_message(r, &(struct chord_message){.type = CHORD_STABILIZE_NOW,
		                                             .ring = r->id,
		                                             .from = *v.me,
		                                             .to = *v.pred});
	r->saved_ns = alarms_now();
	save_successors(r);
	record_merge_neighbours_changed(r->node, stale_update_roster(&r->node->stale));
	replicator_neighbours_changed(&r->node->replicator);
	r->node->cfg.changed(r->node->cfg.ctx);
}

static void step_chord_core(struct ring *r, struct chord_event *event)
{
	struct chord_output out;

	event->now = alarms_now();
	chord_step(r->core, event, &out);
	for (size_t i = 0; i < out.count; i++)
		ring_send_message(r, &out.messages[i]);
	set_chord_timer(r);
	if (out.changed)
		handle_neighbour_change(r);
}

static void on_chord_timer(struct alarm *a)
{
	struct ring *r = container_of(a, struct ring, tick);

	step_chord_core(r, &(struct chord_event){.type = CHORD_TICK});
}

bool ring_owns_key(const struct ring *r, const struct chord_id *key)
{
	struct chord_peer room[CHORD_PEERS_MAX];
	struct chord_message known;

	if (!ring_is_member(r))
		return false;
	chord_find_local(r->core, key, CHORD_FIND_CONFIRM, &known, room);
	return known.found == CHORD_MINE;
}

/* Returns the index of the first contact with this address, or the number of contacts. */
static size_t find_contact(const struct ring *r, const struct chord_peer *at)
{
	size_t i = 0;

	while (i < r->contacts && !chord_address_equal(&r->contact[i].at, at))
		i++;
	return i;
}

const struct chord_peer *ring_find_peer(const struct chord_peer *peers, size_t count,
                                        const struct chord_id *id)
{
	for (size_t i = 0; i < count; i++)
		if (chord_id_equal(&peers[i].id, id))
			return &peers[i];
	return NULL;
}

const struct chord_peer *ring_find_neighbour(const struct chord_view *v, const struct chord_id *id)
{
	return v->pred != NULL && chord_id_equal(&v->pred->id, id)
	           ? v->pred
	           : ring_find_peer(v->successors, v->successor_count, id);
}

bool ring_knows_address(const struct ring *r, const struct chord_peer *at)
{
	const struct chord_view v = ring_get_view(r);

	return find_contact(r, at) < r->contacts ||
	       (v.pred != NULL && chord_address_equal(v.pred, at)) ||
	       contains_peer_address(v.successors, v.successor_count, at) ||
	       contains_peer_address(v.fingers, v.finger_count, at);
}

void ring_leave(struct ring *r)
{
	r->leaving = true;
	survey_cancel(r);
	alarms_clear(&r->node->alarms, &r->announce);
	step_chord_core(r, &(struct chord_event){.type = CHORD_QUIT});
}

bool ring_is_cut_off(const struct ring *r)
{
	const struct chord_roster *roster = &r->node->stale.roster;
	bool is_cut_off = !ring_is_member(r) && roster->count > 0;

	for (const struct chord_roster_entry *n = roster->entry; n < roster->entry + roster->count;
	     n++)
		is_cut_off |= n->seen_ms > r->departed_ms &&
		              chord_roster_expects(n, &r->node->stale.history, ring_node_wall_ms());
	return is_cut_off;
}

/* ---- Incoming messages. */

void ring_handle_message(struct ring *r, const struct chord_peer *from, struct span bytes)
{
	struct chord_message_storage room;
	struct chord_message m;
	struct err ignored; /* A message that cannot be decoded is ignored. */

	if (chord_message_decode(bytes, &m, &room, &ignored) < 0 || m.ring != r->cfg.ring ||
	    ring_lookup_handle_reply(r, &m) || survey_handle_reply(r, &m))
		return;
	if (m.type == CHORD_LEAVE) {
		absent_note_departure(&r->node->absent, &m.from.id);
		r->departed_ms = ring_node_wall_ms() + DEPARTURE_MS;
	}
	ring_node_note_sender(r->node, &m.from);
	/* A node that is not a member yet omits its address, and does not serve its records. */
	if (m.from.port != 0)
		replicator_withdraw_losses(&r->node->replicator, &m.from.id);
	chord_roster_receive(&r->node->stale.roster, &m);
	r->reply_to = from;
	step_chord_core(r, &(struct chord_event){.type = CHORD_RECEIVE, .message = &m});
	r->reply_to = NULL;
}

/*
 * Fails the core's and the lookups' requests to an unreachable address at once, instead of waiting
 * for their timeouts.
 */
void ring_peer_unreachable(struct ring *r, const struct chord_peer *at)
{
	const struct chord_peer *peer;
	const struct chord_view v = ring_get_view(r);

	peer = v.pending != CHORD_IDLE && chord_address_equal(v.target_peer, at) ? v.target_peer
	                                                                         : v.walk_peer;
	if (peer != NULL && chord_address_equal(peer, at)) {
		const struct chord_peer dead = *peer;

		step_chord_core(r, &(struct chord_event){
				       .type = CHORD_UNREACHABLE, .peers = &dead, .count = 1});
	}
	ring_lookup_peer_down(r, at);
}

/* ---- Joining or creating a ring. */

static void set_ring_id(struct ring *r, uint64_t id)
{
	if (r->id == id)
		return;
	r->id = r->cfg.ring = r->lookup.ring = id;
	r->node->cfg.save_ring_id(r->node->cfg.ctx, id);
}

/* Resets the Chord core to its initial state, outside any ring. */
static void reset_chord_core(struct ring *r)
{
	chord_init(r->core, &r->cfg, &r->node->cfg.self, remote_random());
}

void ring_join(struct ring *r, const struct chord_peer *seed)
{
	r->bootstrap.me = r->node->cfg.self;
	reset_chord_core(r);
	r->joining_until = alarms_now() + JOIN_NS;
	step_chord_core(r, &(struct chord_event){.type = CHORD_JOIN, .peers = seed, .count = 1});
}

static void join_ring_via_sender(struct ring *r, const struct chord_bootstrap_message *m)
{
	const bool is_new = r->id == 0;

	set_ring_id(r, m->ring);
	if (is_new)
		survey_start(r, &m->from);
	else if (r->survey.state == SURVEY_IDLE)
		ring_join(r, &m->from);
}

static void create_ring_with_members(struct ring *r, const struct chord_peer *members, size_t count,
                                     uint64_t id)
{
	struct err e;

	set_ring_id(r, id);
	reset_chord_core(r);
	if (chord_create_ring(r->core, members, count, alarms_now(), &e) < 0)
		return; /* This node is not in the list of founding members. */
	survey_cancel(r);
	set_chord_timer(r);
	handle_neighbour_change(r);
}

/* ---- Bootstrap. */

static void send_bootstrap_message(struct ring *r, const struct chord_peer *to,
                                   enum chord_bootstrap_type type, const struct chord_peer *peers,
                                   size_t count)
{
	const struct chord_bootstrap_message m = {.type = type,
	                                          .ring = r->id,
	                                          .expect = r->bootstrap.expect,
	                                          .from = r->node->cfg.self,
	                                          .peers = peers,
	                                          .count = count};
	struct buf b = {0};

	chord_bootstrap_encode(&b, &m);
	if (!b.failed && !chord_address_equal(to, &r->node->cfg.self))
		ring_peers_send(r->node->peers, to, RING_FRAME_BOOTSTRAP, buf_span(&b),
		                span_str(""));
	buf_done(&b);
}

/* The list of peers must be sorted by id, and the recipient only checks whether it is empty. */
static void announce_membership(struct ring *r, const struct chord_peer *to)
{
	const struct chord_view v = ring_get_view(r);

	send_bootstrap_message(r, to, CHORD_BOOTSTRAP_MEMBER, v.successors, v.successor_count > 0);
}

static void add_contact(struct ring *r, const struct chord_peer *at)
{
	size_t place = r->contacts;

	if (find_contact(r, at) < r->contacts)
		return;
	if (place == RING_CONTACTS_MAX) {
		/*
		 * The list is full.  Replace a random contact, unless it was configured or saved.
		 */
		place = remote_random() % RING_CONTACTS_MAX;
		if (r->contact[place].name != NULL)
			return;
	} else {
		r->contacts++;
	}
	r->contact[place] = (struct contact){.at = *at};
}

static void on_contact_resolved(uv_getaddrinfo_t *req, int status, struct addrinfo *found)
{
	struct contact *c = req->data;

	c->resolving = false;
	if (status == 0)
		chord_address_from_sockaddr(&c->at, found->ai_addr);
	uv_freeaddrinfo(found);
}

static void resolve_contact(struct ring *r, struct contact *c)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
	const char *colon = strrchr(c->name, ':');
	char host[256];

	if (c->resolving || chord_address_parse(span_str(c->name), &c->at) == 0 || colon == NULL ||
	    (size_t)(colon - c->name) >= sizeof(host))
		return;
	memcpy(host, c->name, (size_t)(colon - c->name));
	host[colon - c->name] = '\0';
	c->resolve.data = c;
	c->resolving = uv_getaddrinfo(r->node->cfg.loop, &c->resolve, on_contact_resolved, host,
	                              colon + 1, &hints) == 0;
}

static void announce_to_contacts(struct ring *r, enum chord_bootstrap_type type)
{
	struct chord_peer names[CHORD_BOOTSTRAP_MAX];
	uint64_t ignored;
	size_t count = type == CHORD_BOOTSTRAP_HELLO
	                   ? chord_bootstrap_members(&r->bootstrap, alarms_now(), names, &ignored)
	                   : 0;

	for (size_t i = 0; i < r->contacts; i++) {
		struct contact *c = &r->contact[i];

		if (c->name != NULL && c->at.port == 0)
			resolve_contact(r, c);
		if (c->at.port != 0)
			send_bootstrap_message(r, &c->at, type, names, count);
	}
}

static void create_ring_if_ready(struct ring *r)
{
	struct chord_peer names[CHORD_BOOTSTRAP_MAX];
	uint64_t id;
	size_t count = chord_bootstrap_members(&r->bootstrap, alarms_now(), names, &id);

	/* If this node was in a ring before, wait for a while: that ring may still exist. */
	if (!chord_bootstrap_should_create(&r->bootstrap, alarms_now()) ||
	    (r->id != 0 && alarms_now() < r->opened + SEARCH_OLD_RING_NS))
		return;
	if (id == 0)
		log_event(r->node->cfg.log, LOG_INFO, "starting a new ring",
		          (const struct log_field[]){{.name = "nodes", .number = (int64_t)count}},
		          1);
	while (id == 0)
		id = remote_random();
	create_ring_with_members(r, names, count, id);
	for (size_t i = 0; i < count; i++)
		send_bootstrap_message(r, &names[i], CHORD_BOOTSTRAP_CREATE, names, count);
}

/*
 * Contacts the former peers whose history reports are missing.  Opening the link exchanges the
 * reports, and the message also makes a peer that is just starting join our ring.
 */
static void contact_awaited_peers(struct ring *r)
{
	const struct chord_history *h = &r->node->stale.history;

	for (size_t i = 0; i < h->awaited_count; i++)
		announce_membership(r, &h->awaited[i]);
}

/* A member probes its missing neighbours, and any other node tries to join through them. */
static void contact_missing_neighbours(struct ring *r)
{
	struct stale_check *s = &r->node->stale;

	for (size_t i = 0; i < s->roster.count; i++) {
		struct chord_roster_entry *n = &s->roster.entry[i];
		const struct chord_message m = chord_roster_probe(n, &r->node->cfg.self, r->id);

		if (!chord_roster_expects(n, &s->history, ring_node_wall_ms()))
			continue;
		add_contact(r, &n->at);
		if (ring_is_member(r))
			ring_send_message(r, &m);
	}
}

void ring_describe_wait(const struct ring *r, struct buf *to)
{
	const struct chord_bootstrap *b = &r->bootstrap;
	const size_t awaited = chord_bootstrap_awaited(b, alarms_now());

	buf_add_str(to, "the node has not joined a ring yet");
	if (awaited > 0)
		buf_printf(to,
		           ", and waits for %zu more of its %zu former members (if they are lost, "
		           "restart it with --bootstrap-expect 1)",
		           awaited, b->former_peers + 1);
	else if (b->former_peers == 0 && b->expect > 1)
		buf_printf(to, ", %zu of %u new nodes have found each other", b->count + 1,
		           b->expect);
	else if (r->id == 0)
		buf_add_str(to, ", because no member of a ring has accepted it");
	for (size_t i = 0; i < r->contacts; i++) {
		const struct contact *c = &r->contact[i];
		const char *error = c->at.port == 0 ? "cannot resolve the address"
		                                    : ring_peers_last_error(r->node->peers, &c->at);

		/* An address may come both from --join and from the saved peers. */
		if (c->name != NULL && error[0] != '\0' &&
		    (c->at.port == 0 || find_contact(r, &c->at) == i))
			buf_printf(to, "; %s: %s", c->name, error);
	}
}

static void log_wait_reason(struct ring *r)
{
	const size_t awaited = chord_bootstrap_awaited(&r->bootstrap, alarms_now());
	struct buf text = {0};

	if (alarms_now() < r->opened + (awaited > 0 ? SEARCH_OLD_RING_NS : LOG_WAIT_NS))
		return;
	ring_describe_wait(r, &text);
	buf_add_char(&text, '\0');
	if (!text.failed && !span_is(buf_span(&text), buf_span(&r->logged_wait)))
		log_event(r->node->cfg.log, LOG_WARN, text.data, NULL, 0);
	buf_done(&r->logged_wait);
	r->logged_wait = text;
}

static void on_announce_timer(struct alarm *a)
{
	struct ring *r = container_of(a, struct ring, announce);
	uint64_t now = alarms_now();
	struct chord_view v = ring_get_view(r);

	/* A node that has found its ring must not take part in creating a ring. */
	if (r->survey.state != SURVEY_IDLE) {
		alarms_set(&r->node->alarms, &r->announce, now + CHORD_BOOTSTRAP_INTERVAL_NS);
		return;
	}
	if (v.state == CHORD_JOINING && now >= r->joining_until)
		step_chord_core(r, &(struct chord_event){.type = CHORD_QUIT});
	else if (v.state == CHORD_OUTSIDE)
		create_ring_if_ready(r);
	v = ring_get_view(r);
	contact_missing_neighbours(r);
	if (v.state == CHORD_OUTSIDE)
		announce_to_contacts(r, CHORD_BOOTSTRAP_HELLO);
	else if (v.state == CHORD_MEMBER && v.successor_count == 0)
		announce_to_contacts(r, CHORD_BOOTSTRAP_ALONE);
	if (v.state == CHORD_MEMBER)
		contact_awaited_peers(r);
	else if (v.state == CHORD_OUTSIDE)
		log_wait_reason(r);
	for (size_t i = 0; i < v.successor_count; i++)
		add_contact(r, &v.successors[i]);
	save_successors(r);
	alarms_set(
	    &r->node->alarms, &r->announce,
	    now + (v.state == CHORD_OUTSIDE ? CHORD_BOOTSTRAP_INTERVAL_NS : ANNOUNCE_INTERVAL_NS));
}

/*
 * Returns true if this node should join the ring of the message's sender.  That is the case if this
 * node is outside any ring or is alone in it.  If both nodes are alone, the node with the larger id
 * joins the other.
 */
static bool should_join_sender(const struct ring *r, const struct chord_bootstrap_message *m)
{
	const struct chord_view v = ring_get_view(r);

	if (v.state == CHORD_OUTSIDE)
		return true;
	return v.state == CHORD_MEMBER && v.successor_count == 0 &&
	       (m->count > 0 || chord_id_less(&m->from.id, &v.me->id));
}

void ring_handle_bootstrap(struct ring *r, const struct chord_peer *from, struct span bytes)
{
	struct chord_message_storage room;
	struct chord_bootstrap_message m;
	struct err ignored;

	if (r->leaving || chord_bootstrap_decode(bytes, &m, &room, &ignored) < 0 ||
	    (m.ring != r->id && m.ring != 0 && r->id != 0))
		return;
	switch (m.type) {
	case CHORD_BOOTSTRAP_HELLO:
		add_contact(r, from);
		if (ring_is_member(r)) {
			announce_membership(r, from);
			break;
		}
		for (size_t i = 0; i < m.count; i++)
			add_contact(r, &m.peers[i]);
		chord_bootstrap_receive(&r->bootstrap, &m, alarms_now());
		break;
	case CHORD_BOOTSTRAP_CREATE:
		if (!ring_is_member(r) && m.ring != 0)
			create_ring_with_members(r, m.peers, m.count, m.ring);
		break;
	case CHORD_BOOTSTRAP_ALONE:
		if (ring_is_member(r))
			announce_membership(r, from);
		[[fallthrough]];
	case CHORD_BOOTSTRAP_MEMBER:
		if (m.ring != 0 && should_join_sender(r, &m))
			join_ring_via_sender(r, &m);
		break;
	}
}

/* ---- Opening and closing. */

int ring_open(struct ring *r, struct ring_node *n, struct err *e)
{
	r->node = n;
	chord_defaults(&r->cfg);
	/*
	 * Allow rings as small as one node.  This is safe because a node that was cut off rejoins
	 * later, and no write is acknowledged without its quorum.
	 */
	r->cfg.allow_small_ring = true;
	r->id = r->cfg.ring = n->cfg.dir->ring;
	r->lookup = (struct chord_lookup_config){.ring = r->id,
	                                         .timeout_ns = r->cfg.timeout_ns,
	                                         .retry_ns = r->cfg.busy_ns,
	                                         .limit_ns = LOOKUP_NS};
	r->core = malloc(chord_size(&r->cfg));
	if (r->core == NULL)
		return err_set(e, ENOMEM, "out of memory");
	reset_chord_core(r);
	r->opened = alarms_now();
	r->departed_ms = ring_node_wall_ms();
	chord_bootstrap_init(&r->bootstrap, &n->cfg.self, r->id, n->cfg.expect);
	r->bootstrap.former_peers = r->id != 0 ? n->cfg.dir->peer_count : 0;
	for (size_t i = 0; i < n->cfg.join_count && i < RING_CONTACTS_MAX; i++)
		r->contact[r->contacts++] = (struct contact){.name = n->cfg.join[i]};
	r->tick.fire = on_chord_timer;
	r->announce.fire = on_announce_timer;
	alarms_set(&n->alarms, &r->announce, 0);
	return 0;
}

void ring_close(struct ring *r)
{
	while (r->lookups != NULL)
		ring_lookup_cancel(r->lookups);
	for (size_t i = 0; i < r->contacts; i++)
		if (r->contact[i].resolving)
			(void)uv_cancel((uv_req_t *)&r->contact[i].resolve);
	buf_done(&r->logged_wait);
	free(r->core);
	r->core = NULL;
}
