/* chordsim: simulates rings of Chord nodes in one process.  This file has the table of verbs. */
#include "sim.h"

static const struct opt common[] = {
    {OPT_N, "n", "COUNT", NULL, "number of nodes"},
    {OPT_SEED, "seed", "NUMBER", NULL, "the same seed gives the same run; default: random"},
    {OPT_JSON, "json", NULL, NULL, "print lines of JSON instead of a table"},
    {0},
};

#define COMMON "[--n COUNT] [--seed NUMBER] [--json]"

static const struct verb verbs[] = {
    {"path", path_main, COMMON " [--lookups COUNT] [--successors COUNT]",
     "measure how many hops a lookup takes", path_options, 0, NULL, "chordsim path --n 256"},
    {"load", load_main, COMMON " [--keys COUNT] [--places COUNT]\n[--replicas COUNT] [--choose]",
     "measure how many keys each node has", load_options, 0, NULL,
     "chordsim load --n 1000 --places 20"},
    {"fail", fail_main,
     COMMON " [--share SHARE] [--lookups COUNT] [--successors COUNT] [--repaired]",
     "measure lookups after many nodes have failed at once", fail_options, 0, NULL,
     "chordsim fail --n 256 --share 0.5 --lookups 1000"},
    {"churn", churn_main,
     COMMON " [--rate RATE] [--lookups COUNT] [--successors COUNT]\n"
            "[--round DURATION] [--fingers COUNT] [--abrupt] [--believe]",
     "measure lookups while nodes join and leave", churn_options, 0, NULL,
     "chordsim churn --n 64 --rate 0.4 --lookups 1000"},
    {"model", ring_model_main, COMMON " [--deaths COUNT] [--begin COUNT] [--states COUNT]",
     "check all orders of events in a small ring", model_options, 0, NULL, "chordsim model --n 4"},
    {"paper", paper_main, "[--seed NUMBER] [--json]",
     "compare with the Chord papers; exit 1 on a mismatch", NULL, 0, NULL,
     "chordsim paper --seed 1"},
    {0},
};

int main(int argc, char **argv)
{
	static const struct tool_spec spec = {
	    .name = "chordsim",
	    .synopsis = "VERB [OPTION]...",
	    .summary = "simulate rings of Chord nodes",
	    .verbs = verbs,
	    .options = common,
	};

	return tool_main(&spec, argc, argv);
}
