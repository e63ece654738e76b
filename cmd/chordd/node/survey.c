#include "node/survey.h"

#include "base/container_of.h"
#include "net/client/remote.h"
#include "node/node.h"

#define DELAY_MAX_NS  UINT64_C(1000000000)
#define SURVEY_MAX_NS UINT64_C(1800000000)

static void derive_candidate_secret(unsigned char ret[CRYPT_KEY_LEN], const struct dir *d,
                                    uint32_t number)
{
	static const char label[CRYPT_LABEL_LEN] = "chordd position";

	crypt_derive(ret, d->secret, label, (struct span){(const char *)&number, sizeof(number)});
}

static uint64_t position_of_candidate(const void *dir, uint32_t number)
{
	unsigned char secret[CRYPT_KEY_LEN];
	struct chord_id id;

	derive_candidate_secret(secret, dir, number);
	id = dir_id_of_secret(secret);
	crypt_wipe(secret, sizeof(secret));
	return id.w[0];
}

static void choose_node_id(struct ring_node *n, const struct chord_map *map)
{
	struct ring_node_config *cfg = &n->cfg;
	const uint32_t best = chord_map_choose(map, cfg->replicas, position_of_candidate, cfg->dir);
	unsigned char secret[CRYPT_KEY_LEN];
	struct err e;

	derive_candidate_secret(secret, cfg->dir, best);
	cfg->self.id = dir_id_of_secret(secret);
	if (dir_set_secret(cfg->dir, secret, &e) < 0)
		ring_node_fail(n, &e);
	crypt_wipe(secret, sizeof(secret));
	log_event(cfg->log, LOG_INFO, "chose a position in the ring",
	          (const struct log_field[]){{.name = "nodes", .number = (int64_t)map->count}}, 1);
}

void survey_cancel(struct ring *r)
{
	r->survey.state = SURVEY_IDLE;
	alarms_clear(&r->node->alarms, &r->survey.alarm);
}

static void end_survey(struct ring *r)
{
	survey_cancel(r);
	if (!r->node->failing)
		ring_join(r, &r->survey.seed);
}

/* A node owns its own id, so it replies with its successors, and is never too busy for that. */
static void request_successors(struct ring *r, const struct chord_peer *to)
{
	struct ring_survey *s = &r->survey;
	const uint64_t retry_ns = alarms_now() + r->cfg.timeout_ns;
	const uint64_t end_ns = s->started_ns + SURVEY_MAX_NS;

	s->context = remote_random();
	ring_send_message(r, &(struct chord_message){.type = CHORD_FIND,
	                                             .how = CHORD_FIND_CONFIRM,
	                                             .ring = r->id,
	                                             .context = s->context,
	                                             .from.id = r->node->cfg.self.id,
	                                             .to = *to,
	                                             .key = to->id});
	alarms_set(&r->node->alarms, &s->alarm, retry_ns < end_ns ? retry_ns : end_ns);
}

/* After a timeout the map begins again, because the ring will have dropped a dead node. */
static void on_survey_alarm(struct alarm *a)
{
	struct ring *r = container_of(a, struct ring, survey.alarm);

	r->survey.map.count = 0;
	if (alarms_now() < r->survey.started_ns + SURVEY_MAX_NS) {
		request_successors(r, &r->survey.seed);
		return;
	}
	log_event(r->node->cfg.log, LOG_INFO,
	          "could not survey the ring in time; joining at a random position", NULL, 0);
	end_survey(r);
}

void survey_start(struct ring *r, const struct chord_peer *seed)
{
	struct ring_survey *s = &r->survey;

	s->state = SURVEY_PROBING;
	s->seed = *seed;
	s->started_ns = alarms_now();
	s->alarm.fire = on_survey_alarm;
	request_successors(r, seed);
}

bool survey_handle_reply(struct ring *r, const struct chord_message *m)
{
	struct ring_node_config *cfg = &r->node->cfg;
	struct ring_survey *s = &r->survey;
	const struct chord_peer *next;

	if (s->state == SURVEY_IDLE || m->context != s->context || m->found != CHORD_MINE)
		return false;
	next = chord_map_add_reply(&s->map, m);
	/*
	 * The map can already have our position if this node helped to create the ring, but missed
	 * the message about the creation.  It must then keep its id.
	 */
	if (s->map.count < cfg->replicas || s->map.count == CHORD_MAP_MAX ||
	    chord_map_has(&s->map, cfg->self.id.w[0])) {
		end_survey(r);
	} else if (s->state == SURVEY_PROBING) {
		s->state = SURVEY_MAPPING;
		alarms_set(&r->node->alarms, &s->alarm,
		           s->started_ns + remote_random() % DELAY_MAX_NS);
	} else if (next != NULL) {
		request_successors(r, next);
	} else {
		choose_node_id(r->node, &s->map);
		end_survey(r);
	}
	return true;
}
