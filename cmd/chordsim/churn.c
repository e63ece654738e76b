/*
 * churn: measures lookups while nodes join and leave, as in table III of the ToN paper and figure
 * 12 of the SIGCOMM paper.
 */

#include "clock.h"
#include "sim.h"

#define LATENCY_MS 50 /* Mean latency of a packet, as in the paper. */

enum { JOIN = SIM_EVENT_CUSTOM, LEAVE, LOOKUP };

enum { OPT_RATE = OPT_OWN, OPT_ROUND, OPT_FINGERS, OPT_ABRUPT, OPT_BELIEVE };

const struct opt churn_options[] = {
    {OPT_RATE, "rate", "RATE", NULL, "joins per second, and as many leaves; default: 0.2"},
    {OPT_LOOKUPS, "lookups", "COUNT", NULL, "number of lookups, one per second; default: 10000"},
    {OPT_SUCCESSORS, "successors", "COUNT", NULL, "successors that each node knows; default: 20"},
    {OPT_ROUND, "round", "DURATION", NULL, "time between stabilization rounds; default: 30s"},
    {OPT_FINGERS, "fingers", "COUNT", NULL, "fingers refreshed after each round; default: 1"},
    {OPT_ABRUPT, "abrupt", NULL, NULL, "nodes fail instead of leaving"},
    {OPT_BELIEVE, "believe", NULL, NULL, "accept the reported owner without confirming it"},
    {0},
};

static void record_churn_lookup(struct churn *ch, struct sim_clock *c, uint32_t i)
{
	const struct sim_lookup *s = &c->lookups[i];
	const struct chord_lookup *l = &s->l;

	if (!c->w->dead[world_node_number(&l->from)]) {
		const bool named_wrong =
		    l->first_named_owner.port == 0 ||
		    sim_clock_is_wrong_owner(c, &l->key, world_node_number(&l->first_named_owner),
		                             s->began_ms);

		ch->done++;
		stats_add(&ch->timeouts, l->timeouts);
		ch->hindered += l->timeouts > 0 || named_wrong;
		ch->named_wrong += named_wrong;
		if (l->state == CHORD_LOOKUP_FOUND) {
			stats_add(&ch->path,
			          l->hops + (!ch->skip_confirmation &&
			                     !chord_id_equal(&l->owner.id, &l->from.id)));
			ch->wrong += sim_clock_is_wrong_owner(
			    c, &l->key, world_node_number(&l->owner), s->began_ms);
		} else {
			ch->unanswered++;
		}
	}
	c->lookups[i].used = false;
}

static uint32_t pick_random_member(struct sim_clock *c)
{
	return c->w->ring[prng_below(&c->random, c->w->ring_count)];
}

static void handle_churn_event(struct churn *ch, struct sim_clock *c, const struct sim_event *m)
{
	struct chord_id key;

	switch (m->kind) {
	case SIM_EVENT_LOOKUP_DONE:
		record_churn_lookup(ch, c, m->subject);
		return;
	case JOIN:
		sim_clock_join_node(c);
		sim_clock_schedule(c, c->now_ms + sim_clock_random_delay_ms(c, ch->rate), JOIN, 0);
		return;
	case LEAVE:
		if (c->w->ring_count > ch->s.successors + 1u)
			sim_clock_remove_node(c, pick_random_member(c), !ch->abrupt);
		sim_clock_schedule(c, c->now_ms + sim_clock_random_delay_ms(c, ch->rate), LEAVE, 0);
		return;
	default:
		key = world_random_id(&c->random);
		sim_clock_start_lookup(c, pick_random_member(c), &key);
		if (--ch->left > 0)
			sim_clock_schedule(
			    c, c->now_ms + sim_clock_random_delay_ms(c, ch->lookups_per_second),
			    LOOKUP, 0);
	}
}

void run_churn_experiment(struct churn *ch)
{
	double seconds = (double)ch->s.lookups / ch->lookups_per_second;
	uint32_t room = ch->s.n + (uint32_t)(1.5 * ch->rate * seconds) + 100;
	struct ring_world w = world_defaults(ch->s.successors);
	struct sim_clock c;
	struct sim_event m;

	w.lookup.skip_confirmation = ch->skip_confirmation;
	w.cfg.round_ns = w.cfg.round_max_ns = ch->round_ns;
	w.cfg.fingers_per_round = ch->fingers;
	/* Longer than the default, because the simulated network is slow. */
	w.cfg.busy_ns = UINT64_C(100000000);
	world_begin(&w, ch->s.n, room, ch->s.seed);
	sim_clock_init(&c, &w, LATENCY_MS, prng_next(&w.random));
	ch->left = ch->s.lookups;
	if (ch->rate > 0) {
		sim_clock_schedule(&c, sim_clock_random_delay_ms(&c, ch->rate), JOIN, 0);
		sim_clock_schedule(&c, sim_clock_random_delay_ms(&c, ch->rate), LEAVE, 0);
	}
	sim_clock_schedule(&c, sim_clock_random_delay_ms(&c, ch->lookups_per_second), LOOKUP, 0);
	while (ch->left > 0 && sim_clock_next_event(&c, UINT64_MAX, &m))
		handle_churn_event(ch, &c, &m);
	/* Let the lookups that are still running finish.  Their time limit is 100 seconds. */
	for (uint64_t end = c.now_ms + 101000; sim_clock_next_event(&c, end, &m);)
		if (m.kind == SIM_EVENT_LOOKUP_DONE)
			handle_churn_event(ch, &c, &m);
	ch->messages = (double)c.messages / ((double)c.now_ms / 1000) / ch->s.n;
	sim_clock_done(&c);
	world_done(&w);
}

struct churn churn_defaults(uint64_t seed)
{
	return (struct churn){.s = {.n = 1000, .seed = seed, .lookups = 10000, .successors = 20},
	                      .rate = .2,
	                      .lookups_per_second = 1,
	                      .fingers = 1,
	                      .round_ns = UINT64_C(30000000000)};
}

static uint64_t parse_round_interval(const struct opts *o)
{
	const int64_t ns = opts_duration_ns(o);

	if (ns < INT64_C(10000000) || ns > INT64_C(3600000000000))
		opts_bad(o, "'%s' is not between 10 ms and 1 h", o->arg);
	return (uint64_t)ns;
}

int churn_main(struct opts *o)
{
	struct churn ch = churn_defaults(chordsim_random_seed());

	for (int c; (c = opts_next(o)) != -1;)
		if (c == OPT_RATE)
			ch.rate = chordsim_parse_real(o, 1000);
		else if (c == OPT_LOOKUPS)
			ch.s.lookups = opts_u64(o, 1, 10000000);
		else if (c == OPT_ROUND)
			ch.round_ns = parse_round_interval(o);
		else if (c == OPT_FINGERS)
			ch.fingers = (uint16_t)opts_u64(o, 0, 24);
		else if (c == OPT_ABRUPT)
			ch.abrupt = true;
		else if (c == OPT_BELIEVE)
			ch.skip_confirmation = true;
		else
			chordsim_parse_option(&ch.s, o, c, WORLD_NODES_MAX);
	opts_need(o, 0, 0, "");
	if (ch.s.n <= ch.s.successors)
		tool_usage("--n %u: the number of nodes must be greater than --successors (%u)",
		           ch.s.n, ch.s.successors);
	run_churn_experiment(&ch);
	row_u64(&ch.s.row, "n", ch.s.n);
	row_u64(&ch.s.row, "seed", ch.s.seed);
	row_real(&ch.s.row, "rate", ch.rate, 3);
	row_u64(&ch.s.row, "lookups", ch.done);
	row_stats(&ch.s.row, &ch.path);
	row_real(&ch.s.row, "timeouts", stats_mean(&ch.timeouts), 3);
	row_u64(&ch.s.row, "timeouts_p99", stats_quantile(&ch.timeouts, .99));
	row_u64(&ch.s.row, "hindered", ch.hindered);
	row_u64(&ch.s.row, "named_wrong", ch.named_wrong);
	row_u64(&ch.s.row, "unanswered", ch.unanswered);
	row_u64(&ch.s.row, "wrong", ch.wrong);
	row_real(&ch.s.row, "messages", ch.messages, 3);
	row_end(&ch.s.row);
	return TOOL_OK;
}
