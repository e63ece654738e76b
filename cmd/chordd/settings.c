#include "settings.h"

#include <string.h>

#include "chordd/replica/request.h"

#define COMPARE_MIN_NS UINT64_C(1000000000)

enum {
	OPT_REPLICAS = OPT_LONG,
	OPT_QUORUM,
	OPT_COMPARE,
	OPT_LEAVE,
	OPT_TOKENS,
};

const struct opt chordd_options[] = {
    SERVICE_NODE_OPTIONS(CHORDD_LISTEN),
    {OPT_REPLICAS, "replicas", "N", NULL, "copies of each record; default: 3"},
    {OPT_QUORUM, "write-quorum", "N", NULL, "copies that must be on disk; default: 2"},
    {OPT_COMPARE, "compare-every", "DURATION", NULL, "how often to compare copies; default: 1m"},
    {OPT_LEAVE, "leave-timeout", "DURATION", NULL, "time limit for the handoff; default: 30s"},
    {OPT_TOKENS, "tokens-from", "URL", NULL, "accept the access tokens of this raftd"},
    {0},
};

void chordd_parse_option(void *ctx, struct opts *o, int c)
{
	struct chordd_settings *s = ctx;
	struct err e;

	switch (c) {
	case OPT_REPLICAS:
		s->replicas = (unsigned)opts_u64(o, 1, CHORD_REPLICAS_MAX / 2);
		break;
	case OPT_QUORUM:
		s->write_quorum = (unsigned)opts_u64(o, 1, CHORD_REPLICAS_MAX / 2);
		break;
	case OPT_COMPARE:
		s->compare_ns = (uint64_t)opts_duration_ns(o);
		if (s->compare_ns < COMPARE_MIN_NS)
			opts_bad(o, "must be at least 1s");
		break;
	case OPT_LEAVE:
		s->leave_ns = (uint64_t)opts_duration_ns(o);
		break;
	case OPT_TOKENS:
		url_done(&s->raftd);
		if (url_parse(&s->raftd, o->arg, &e) < 0 || s->raftd.scheme != URL_HTTP)
			opts_bad(o, "must be the URL of raftd, such as http://10.0.0.1:8500");
		break;
	}
}

void chordd_check_options(struct chordd_settings *s, struct service *t)
{
	t->serve.cfg.has_own_tokens = s->raftd.hosts > 0;
	/* Without the key, any program that listens on raftd's port could grant rights. */
	if (s->raftd.hosts > 0 && t->serve.cfg.key_file == NULL)
		tool_dief(TOOL_CONFIG, "--tokens-from needs raftd's cluster key: add --key-file");
	if (t->join_count > 0 && t->serve.cfg.advertise == NULL &&
	    strncmp(t->serve.cfg.listen[0], "unix:", 5) == 0)
		tool_dief(TOOL_CONFIG, "--join: the first --listen must be HOST:PORT, so that "
		                       "other nodes can connect");
	if (s->replicas == 0)
		s->replicas = t->dev ? 1 : 3;
	if (s->write_quorum == 0)
		s->write_quorum = s->replicas / 2 + 1;
	if (s->write_quorum > s->replicas)
		tool_usage("--write-quorum %u is greater than the number of copies (%u)",
		           s->write_quorum, s->replicas);
	/* Choose R so that R + W > N, which makes every read quorum overlap every write quorum. */
	s->read_quorum = s->replicas - s->write_quorum + 1;
}
