#include "chord_ring.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/prng.h"

#define MS UINT64_C(1000000)

struct chord_id chord_ring_id(uint64_t first)
{
	return (struct chord_id){{first}};
}

static void send(struct chord_ring *r, const struct chord_message *m)
{
	struct chord_ring_letter *l;

	if (r->part[m->from.ip[15]] != r->part[m->to.ip[15]])
		return;
	if (r->letter_count == r->letter_room) {
		r->letter_room = r->letter_room > 0 ? 2 * r->letter_room : 64;
		r->letters = realloc(r->letters, r->letter_room * sizeof(r->letters[0]));
		if (r->letters == NULL)
			abort();
	}
	l = &r->letters[r->letter_count++];
	*l = (struct chord_ring_letter){
	    .at = r->now + MS + prng_below(&r->random, MS),
	    .to = m->to.ip[15],
	};
	chord_message_encode(&l->bytes, m);
	r->sent[m->type]++;
}

static void update_roster(struct chord_ring *r, unsigned i)
{
	const struct chord_view v = chord_get_view(r->node[i]);

	(void)chord_roster_update(&r->roster[i], &v, &r->cfg, r->now / MS);
}

static void step(struct chord_ring *r, unsigned i, struct chord_event event)
{
	struct chord_output out;

	event.now = r->now;
	chord_step(r->node[i], &event, &out);
	r->changes[i] += out.changed;
	if (out.changed && r->has_roster[i])
		update_roster(r, i);
	for (size_t j = 0; j < out.count; j++)
		send(r, &out.messages[j]);
}

static void receive(struct chord_ring *r, struct chord_ring_letter *l)
{
	struct chord_message_storage room;
	struct chord_message m;
	struct err e;

	if (chord_message_decode((struct span){l->bytes.data, l->bytes.len}, &m, &room, &e) < 0) {
		fprintf(stderr, "# %s\n", e.msg);
		abort();
	}
	buf_done(&l->bytes);
	if (r->dead[l->to])
		return;
	if (r->lookup.state == CHORD_LOOKUP_RUNNING && m.type == CHORD_FIND_REPLY) {
		struct chord_lookup_output out;

		chord_lookup_receive(&r->lookup, r->now, &m, &out);
		for (size_t j = 0; j < out.count; j++)
			send(r, &out.messages[j]);
	}
	chord_roster_receive(&r->roster[l->to], &m);
	step(r, l->to, (struct chord_event){.type = CHORD_RECEIVE, .message = &m});
}

/* Runs the next delivery or tick that is due before `until`.  Returns false if nothing is due. */
static bool happens(struct chord_ring *r, uint64_t until)
{
	size_t letter = r->letter_count;
	unsigned node = r->count;
	uint64_t at = until;

	for (size_t i = 0; i < r->letter_count; i++)
		if (r->letters[i].at < at) {
			at = r->letters[i].at;
			letter = i;
		}
	for (unsigned i = 0; i < r->count; i++)
		if (!r->dead[i] && chord_deadline(r->node[i]) < at) {
			at = chord_deadline(r->node[i]);
			node = i;
		}
	if (at == until)
		return false;
	if (at > r->now)
		r->now = at;
	if (node < r->count) {
		step(r, node, (struct chord_event){.type = CHORD_TICK});
	} else {
		struct chord_ring_letter l = r->letters[letter];

		r->letters[letter] = r->letters[--r->letter_count];
		receive(r, &l);
	}
	return true;
}

void chord_ring_run(struct chord_ring *r, uint64_t ns)
{
	uint64_t until = r->now + ns;

	while (happens(r, until))
		;
	r->now = until;
}

static int by_id(const void *a, const void *b)
{
	const struct chord_peer *x = a;
	const struct chord_peer *y = b;

	return chord_id_less(&x->id, &y->id) ? -1 : chord_id_less(&y->id, &x->id);
}

void chord_ring_begin(struct chord_ring *r, unsigned count, uint64_t seed)
{
	struct chord_peer members[CHORD_RING_NODES];
	struct err e;

	r->random = seed;
	r->now = 1;
	if (r->cfg.successors == 0) {
		chord_defaults(&r->cfg);
		r->cfg.successors = 3;
		r->cfg.known = 0;
	}
	for (unsigned i = 0; i < count; i++)
		chord_ring_add(r);
	memcpy(members, r->peer, count * sizeof(members[0]));
	qsort(members, count, sizeof(members[0]), by_id);
	for (unsigned i = 0; i < count; i++)
		if (chord_create_ring(r->node[i], members, count, r->now, &e) < 0) {
			fprintf(stderr, "# %s\n", e.msg);
			abort();
		}
}

void chord_ring_done(struct chord_ring *r)
{
	for (unsigned i = 0; i < r->count; i++)
		free(r->node[i]);
	for (size_t i = 0; i < r->letter_count; i++)
		buf_done(&r->letters[i].bytes);
	free(r->letters);
}

unsigned chord_ring_add(struct chord_ring *r)
{
	unsigned i = r->count++;
	void *memory = malloc(chord_size(&r->cfg));

	if (memory == NULL || i == CHORD_RING_NODES)
		abort();
	r->peer[i] = (struct chord_peer){
	    .id = {{prng_next(&r->random), prng_next(&r->random)}},
	    .ip = {[15] = (unsigned char)i},
	    .port = 8510,
	};
	r->node[i] = chord_init(memory, &r->cfg, &r->peer[i], prng_next(&r->random));
	return i;
}

void chord_ring_enter(struct chord_ring *r, unsigned node, unsigned by)
{
	step(r, node, (struct chord_event){.type = CHORD_JOIN, .peers = &r->peer[by], .count = 1});
}

unsigned chord_ring_join(struct chord_ring *r, unsigned by)
{
	unsigned i = chord_ring_add(r);

	chord_ring_enter(r, i, by);
	return i;
}

void chord_ring_quit(struct chord_ring *r, unsigned node)
{
	step(r, node, (struct chord_event){.type = CHORD_QUIT});
}

static bool is_member(const struct chord_ring *r, unsigned i)
{
	const struct chord_view v = chord_get_view(r->node[i]);

	return !r->dead[i] && v.state == CHORD_MEMBER;
}

static void probe_missing_neighbours(struct chord_ring *r, unsigned i)
{
	update_roster(r, i);
	for (size_t k = 0; k < r->roster[i].count; k++) {
		struct chord_roster_entry *n = &r->roster[i].entry[k];
		const struct chord_message m = chord_roster_probe(n, &r->peer[i], r->cfg.ring);

		if (n->is_missing)
			send(r, &m);
	}
}

void chord_ring_run_probing(struct chord_ring *r, unsigned seconds)
{
	for (unsigned turn = 0; turn < seconds * r->count; turn++) {
		const unsigned i = turn % r->count;

		if (r->has_roster[i] && is_member(r, i))
			probe_missing_neighbours(r, i);
		chord_ring_run(r, CHORD_RING_S / r->count);
	}
}

unsigned chord_ring_owner(const struct chord_ring *r, const struct chord_id *key)
{
	unsigned best = r->count;

	for (unsigned i = 0; i < r->count; i++) {
		if (!is_member(r, i))
			continue;
		if (chord_id_equal(&r->peer[i].id, key))
			return i;
		if (best == r->count || chord_between(key, &r->peer[i].id, &r->peer[best].id))
			best = i;
	}
	return best;
}

const char *chord_ring_wrong(const struct chord_ring *r)
{
	static char why[200];
	unsigned members = 0;

	for (unsigned i = 0; i < r->count; i++)
		members += is_member(r, i);
	for (unsigned i = 0; i < r->count; i++) {
		unsigned want = members - 1 < r->cfg.successors ? members - 1 : r->cfg.successors;
		struct chord_id at = r->peer[i].id;
		struct chord_view v;

		if (r->dead[i])
			continue;
		v = chord_get_view(r->node[i]);
		snprintf(why, sizeof(why), "node %u: state %d, %zu successors of %u", i,
		         (int)v.state, v.successor_count, want);
		if (v.state != CHORD_MEMBER || v.successor_count != want)
			return why;
		for (unsigned j = 0; j < want; j++) {
			struct chord_id next = chord_id_add_pow2(&at, 0);
			unsigned owner = chord_ring_owner(r, &next);

			at = r->peer[owner].id;
			snprintf(why, sizeof(why), "node %u: its successor %u is not %u", i, j,
			         owner);
			if (!chord_id_equal(&v.successors[j].id, &at))
				return why;
			snprintf(why, sizeof(why), "node %u is not the predecessor of %u", i,
			         owner);
			v = chord_get_view(r->node[owner]);
			if (j == 0 &&
			    (v.pred == NULL || !chord_id_equal(&v.pred->id, &r->peer[i].id)))
				return why;
			v = chord_get_view(r->node[i]);
		}
	}
	return members == 0 ? "there are no members" : NULL;
}

void chord_ring_find(struct chord_ring *r, unsigned from, const struct chord_id *key)
{
	static const struct chord_lookup_config base = {
	    .timeout_ns = 50 * MS, .retry_ns = 20 * MS, .limit_ns = 30 * CHORD_RING_S};
	struct chord_lookup *l = &r->lookup;
	struct chord_message known = {.from = r->peer[from]};
	struct chord_peer room[CHORD_PEERS_MAX];
	struct chord_lookup_output out;

	chord_lookup_init(l, &base, &r->peer[from], key, prng_next(&r->random));
	while (l->state == CHORD_LOOKUP_NEEDS_START || l->state == CHORD_LOOKUP_RUNNING) {
		if (l->state == CHORD_LOOKUP_NEEDS_START) {
			chord_find_local(r->node[from], key, l->how, &known, room);
			chord_lookup_start(l, r->now, &known, &out);
		} else if (!happens(r, l->deadline)) {
			r->now = l->deadline;
			chord_lookup_tick(l, r->now, false, &out);
		} else {
			continue;
		}
		for (size_t j = 0; j < out.count; j++)
			send(r, &out.messages[j]);
	}
}
