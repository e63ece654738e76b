/*
 * sim: declares the experiments of chordsim and the helpers that print their results.
 *
 * Each experiment is a deterministic function from its parameters to its results.  It is used both
 * by its own verb and by `chordsim paper`.
 */
#ifndef SHOAL_CHORDSIM_SIM_H
#define SHOAL_CHORDSIM_SIM_H

#include <stdint.h>

#include "base/buf.h"
#include "stats.h"
#include "tool/opt.h"

/* A result that is printed as a table with one row, or as a JSON line. */
struct result_row {
	bool json;
	struct buf names, values;
};

/* The parameters that the experiments share, and the verb's result. */
struct sim {
	uint32_t n;
	uint64_t seed;
	uint64_t lookups;
	uint16_t successors;
	struct result_row row;
};

enum {
	OPT_N = OPT_LONG,
	OPT_SEED,
	OPT_JSON,
	OPT_LOOKUPS,
	OPT_SUCCESSORS,
	OPT_OWN, /* The first option id that a verb may use for its own options. */
};

uint64_t chordsim_random_seed(void);

/* Parses one of the shared options.  `max` is the upper limit for --n. */
void chordsim_parse_option(struct sim *s, struct opts *o, int c, uint32_t max);

/* Parses an option's argument as a decimal number from 0 to `max`. */
double chordsim_parse_real(const struct opts *o, double max);

void row_u64(struct result_row *r, const char *name, uint64_t v);
void row_real(struct result_row *r, const char *name, double v, int digits);
/* Adds the columns "mean", "p1" and "p99". */
void row_stats(struct result_row *r, const struct stats *s);
void row_end(struct result_row *r);

/* ---- path.c: the number of hops in a lookup */

struct path {
	struct sim s;

	struct stats hops;
	uint64_t wrong;
	double messages; /* Mean number of messages per lookup, including replies. */
	uint64_t node_bytes;
};

void run_path_experiment(struct path *p);
int path_main(struct opts *o);
extern const struct opt path_options[];

/* ---- load.c: the number of keys per node */

struct load {
	struct sim s;
	uint64_t keys;
	uint32_t places; /* Number of positions (virtual nodes) that each node has on the ring. */
	unsigned extra_copies; /* Number of successors that also hold each key. */
	bool chooses;          /* The nodes join one after another, and choose their positions. */

	struct stats keys_per_node;
	/* Keys per node in the last run.  These values can exceed the range of the histogram. */
	uint32_t p1, p99, max;
};

void run_load_experiment(struct load *l);
int load_main(struct opts *o);
extern const struct opt load_options[];

/* ---- fail.c: many nodes die at once */

struct fail {
	struct sim s;
	double share;  /* The fraction of the nodes that die. */
	bool repaired; /* True if the ring gets time to repair itself before the lookups. */

	struct stats path;
	struct stats timeouts;
	uint64_t wrong;
	uint64_t lost;     /* Number of keys whose owner has died. */
	uint64_t lost_all; /* Number of keys whose owner and its two successors have all died. */
};

void run_failure_experiment(struct fail *f);
int fail_main(struct opts *o);
extern const struct opt fail_options[];

/* ---- churn.c: nodes join and leave continuously */

struct churn {
	struct sim s;
	double rate;               /* Number of joins per second, and also of leaves per second. */
	double lookups_per_second; /* Number of lookups started per second. */
	uint16_t fingers;          /* Number of fingers refreshed after each round. */
	uint64_t round_ns;
	bool abrupt;
	/* True if lookups accept the named owner without its confirmation. */
	bool skip_confirmation;

	uint64_t left; /* Number of lookups that are still to be started. */
	uint64_t done; /* Number of finished lookups whose starting node was still alive. */
	struct stats path;
	struct stats timeouts;
	uint64_t hindered; /* Number of lookups that met a dead node or a wrong owner. */
	/* Number of lookups that would have returned a wrong owner without confirmation. */
	uint64_t named_wrong;
	uint64_t unanswered;
	uint64_t wrong;
	double messages; /* Mean number of messages per node and second. */
};

/* Returns the parameters of table III of the ToN paper. */
struct churn churn_defaults(uint64_t seed);
void run_churn_experiment(struct churn *ch);
int churn_main(struct opts *o);
extern const struct opt churn_options[];

/* ---- model.c: exhaustive model checking of a small ring */

int ring_model_main(struct opts *o);
extern const struct opt model_options[];

/* ---- paper.c: all experiments, compared with the results in the papers */

int paper_main(struct opts *o);

#endif
