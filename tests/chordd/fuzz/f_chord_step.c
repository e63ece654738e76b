/*
 * chord: the input controls the peers of a node, which may send any message.  The node's lists must
 * stay sorted, within their size limits, and free of the node itself.  Its output must be bounded
 * and encodable, it must have a deadline unless it is outside the ring, and its lookups must end.
 */
#include <stdlib.h>
#include <string.h>

#include "chordd/ring/chord.h"
#include "chordd/ring/lookup.h"
#include "fuzz.h"

#define MS UINT64_C(1000000)

struct chord_fuzz_input {
	const uint8_t *p;
	size_t left;
};

struct chord_fuzz_world {
	struct chord_fuzz_input in;
	struct chord_config cfg;
	struct chord *c;
	struct chord_lookup lookup;
	uint64_t now;
	uint64_t context; /* identifies the node's latest request, which went to `asked` */
	struct chord_peer asked;
};

static const struct chord_lookup_config base = {
    .timeout_ns = MS, .retry_ns = MS, .limit_ns = 1000 * MS};

static unsigned next(struct chord_fuzz_input *in)
{
	if (in->left == 0)
		return 0;
	in->left--;
	return *in->p++;
}

/* The ids come from a small set, so that peers recur.  Some differ only in their last bits. */
static struct chord_peer a_peer(struct chord_fuzz_input *in)
{
	unsigned n = next(in);

	return (struct chord_peer){.id = {{(uint64_t)(n & 15) << 60, 0, 0, n >> 6}}, .port = 1};
}

static void check_order(const struct chord_view *v, const struct chord_peer *list, size_t count)
{
	for (size_t i = 0; i < count; i++)
		CHECK(chord_between(i > 0 ? &list[i - 1].id : &v->me->id, &list[i].id, &v->me->id));
}

static void check_node(struct chord_fuzz_world *w, const struct chord_output *out)
{
	const struct chord_view v = chord_get_view(w->c);
	struct buf b = {0};

	CHECK(v.successor_count <= w->cfg.successors && v.finger_count <= w->cfg.fingers);
	CHECK(v.known_count <= w->cfg.known);
	check_order(&v, v.successors, v.successor_count);
	check_order(&v, v.fingers, v.finger_count);
	CHECK(v.pred == NULL || !chord_id_equal(&v.pred->id, &v.me->id));
	CHECK((v.state == CHORD_OUTSIDE) == (chord_deadline(w->c) == UINT64_MAX));
	for (size_t i = 0; i < out->count; i++) {
		const struct chord_message *m = &out->messages[i];

		CHECK(!chord_id_equal(&m->to.id, &v.me->id));
		chord_message_encode(&b, m);
		if (m->type == CHORD_PING || m->type == CHORD_STATE || m->type == CHORD_FIND) {
			w->context = m->context;
			w->asked = m->to;
		}
	}
	buf_done(&b);
}

static void step(struct chord_fuzz_world *w, struct chord_event e)
{
	struct chord_output out;

	e.now = w->now;
	chord_step(w->c, &e, &out);
	check_node(w, &out);
}

static void a_message(struct chord_fuzz_world *w, struct chord_message *m,
                      struct chord_peer peers[CHORD_PEERS_MAX])
{
	unsigned how = next(&w->in);

	*m = (struct chord_message){.type = CHORD_PING + next(&w->in) % CHORD_FIND_REPLY};
	m->to.id = w->asked.id; /* addressed to another node, unless bit 0 of `how` is set */
	if (how & 1)
		m->to.id = (struct chord_id){{UINT64_C(7) << 60, 0, 0, 0}};
	m->from = how & 2 ? w->asked : a_peer(&w->in);
	m->context = how & 4 ? w->context : how & 8 ? w->lookup.context : 0;
	m->key = a_peer(&w->in).id;
	m->how = (how >> 4) % 3;
	m->found = CHORD_MINE + (how >> 5) % 5;
	m->has_pred = m->type == CHORD_DEAD || next(&w->in) & 1;
	m->pred = a_peer(&w->in);
	m->peers = peers;
	m->count = next(&w->in) % 5;
	if (m->found == CHORD_UNSURE)
		m->count = 0;
	else if (m->found != CHORD_MINE && m->count == 0)
		m->count = 1;
	for (size_t i = 0; i < m->count; i++)
		peers[i] = a_peer(&w->in);
}

static void look_up(struct chord_fuzz_world *w, const struct chord_view *v)
{
	struct chord_message known = {.from = *v->me};
	struct chord_peer room[CHORD_PEERS_MAX];
	struct chord_lookup_output out;
	struct chord_id key = a_peer(&w->in).id;

	chord_lookup_init(&w->lookup, &base, v->me, &key, 1);
	chord_find_local(w->c, &key, w->lookup.how, &known, room);
	chord_lookup_start(&w->lookup, w->now, &known, &out);
}

static void happen(struct chord_fuzz_world *w)
{
	struct chord_peer peers[CHORD_PEERS_MAX];
	struct chord_lookup_output out;
	struct chord_message m;
	const struct chord_view v = chord_get_view(w->c);

	switch (next(&w->in) % 8) {
	case 0:
		w->now += (uint64_t)next(&w->in) * 100 * MS;
		step(w, (struct chord_event){.type = CHORD_TICK});
		break;
	case 1:
		peers[0] = a_peer(&w->in);
		peers[1] = a_peer(&w->in);
		step(w, (struct chord_event){.type = CHORD_JOIN, .peers = peers, .count = 2});
		break;
	case 2:
		step(w, (struct chord_event){.type = CHORD_QUIT});
		break;
	case 3:
		step(w, (struct chord_event){
			    .type = CHORD_UNREACHABLE, .peers = &w->asked, .count = 1});
		break;
	case 4:
		if (v.state == CHORD_MEMBER)
			look_up(w, &v);
		break;
	default:
		a_message(w, &m, peers);
		step(w, (struct chord_event){.type = CHORD_RECEIVE, .message = &m});
		chord_lookup_receive(&w->lookup, w->now, &m, &out);
		break;
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct chord_fuzz_world w = {
	    .in = {data, size}, .now = 1, .lookup = {.state = CHORD_LOOKUP_FAILED}};
	struct chord_peer members[8];
	struct chord_lookup_output out;
	struct err e;

	chord_defaults(&w.cfg);
	w.cfg.successors = 1 + next(&w.in) % 4;
	w.cfg.fingers = next(&w.in) % 5;
	w.cfg.known = next(&w.in) % 5;
	w.cfg.allow_small_ring = next(&w.in) & 1;
	for (unsigned i = 0; i < 8; i++)
		members[i] = (struct chord_peer){.id = {{(uint64_t)i << 60}}, .port = 1};
	w.c = chord_init(malloc(chord_size(&w.cfg)), &w.cfg, &members[7], 1);
	CHECK(chord_create_ring(w.c, members, 8, w.now, &e) == 0);
	while (w.in.left > 0)
		happen(&w);
	for (unsigned i = 0; w.lookup.state == CHORD_LOOKUP_RUNNING; i++) {
		CHECK(i <= 3 * CHORD_LOOKUP_REQUESTS_MAX);
		chord_lookup_tick(&w.lookup, w.lookup.deadline, false, &out);
	}
	free(w.c);
	return 0;
}
