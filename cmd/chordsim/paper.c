/*
 * paper: reproduces the experiments of the Chord papers, and compares their results with ours.
 *
 * "ToN" is Stoica et al., "Chord: A Scalable Peer-to-peer Lookup Protocol for Internet
 * Applications", IEEE/ACM Transactions on Networking 11(1), 2003. "SIGCOMM" is the 2001 paper on
 * Chord.  The data points of the figures were extracted from the papers' vector graphics.
 *
 * The papers measured one ring for each data point.  We measure many, so that a result describes
 * the protocol and not a particular ring.
 */
#include <math.h>
#include <stdio.h>

#include "base/count.h"
#include "sim.h"

#define PATH_LOOKUPS 400000 /* Minimum number of lookups for each data point of figure 10. */

struct report {
	unsigned failed;
	struct sim sim;
};

enum { ABSOLUTE, PERCENT, AT_MOST };

/*
 * Prints one result next to the paper's value, and counts a failure if it is out of tolerance.  For
 * the kind AT_MOST, smaller is better and `tolerance` is the upper limit itself.
 */
static void print_paper_comparison(struct report *r, const char *what, uint32_t n, double paper,
                                   double ours, int kind, double tolerance)
{
	double off = kind == PERCENT ? fabs(paper) * tolerance / 100 : tolerance;
	bool ok = kind == AT_MOST ? ours <= tolerance : fabs(ours - paper) <= off + 1e-9;
	char text[32];

	(void)snprintf(text, sizeof(text), "%s%.4g%s", kind == AT_MOST ? "<= " : "+-", tolerance,
	               kind == PERCENT ? " %" : "");
	if (r->sim.row.json)
		tool_printf("{\"experiment\":\"%s\",\"n\":%u,\"paper\":%.4f,\"ours\":%.4f,"
		            "\"tolerance\":\"%s\",\"ok\":%s}\n",
		            what, n, paper, ours, text, ok ? "true" : "false");
	else
		tool_printf("%-46s %6u %9.4g %9.4g %11s  %s\n", what, n, paper, ours, text,
		            ok ? "ok" : "FAIL");
	tool_flush();
	r->failed += !ok;
}

/*
 * Reproduces ToN figure 10: (a) the mean, 1st and 99th percentile of the path length for 2^3 to
 * 2^14 nodes, and (b) its distribution for 2^12 nodes.  In small rings, a path of 0 hops counts as
 * 1, because the paper has no such paths.
 */
static void reproduce_figure_10(struct report *r)
{
	static const struct {
		double mean;
		unsigned p1, p99;
	} paper[] = {{1.719, 1, 3}, {2.090, 1, 4},  {2.491, 1, 5},  {2.959, 1, 5},
	             {3.391, 1, 6}, {3.881, 1, 7},  {4.381, 1, 7},  {4.889, 2, 8},
	             {5.360, 2, 9}, {5.850, 2, 10}, {6.350, 2, 10}, {6.869, 3, 11}};
	static const double part[] = {0,     .0033, .0180, .0571, .1288, .2124, .2254,
	                              .1938, .1094, .0412, .0092, .0012, .0002};
	double worst = 0;
	double sum = 0;

	for (unsigned k = 3; k <= 14; k++) {
		uint32_t n = 1u << k;
		bool small = k < 7;
		struct path p = {.s = {.n = n, .successors = 1}};
		double mean;

		p.s.lookups = n * 100 < PATH_LOOKUPS ? n * 100 : PATH_LOOKUPS;
		for (p.s.seed = r->sim.seed; p.hops.count < PATH_LOOKUPS; p.s.seed++)
			run_path_experiment(&p);
		mean = stats_mean(&p.hops);
		if (small)
			mean += (double)p.hops.bucket[0] / (double)p.hops.count;
		print_paper_comparison(r, "ToN fig. 10a: path length, mean", n, paper[k - 3].mean,
		                       mean, ABSOLUTE, small ? .35 : .06);
		print_paper_comparison(r, "ToN fig. 10a: path length, 1st percentile", n,
		                       paper[k - 3].p1, stats_quantile(&p.hops, .01), ABSOLUTE, 1);
		print_paper_comparison(r, "ToN fig. 10a: path length, 99th percentile", n,
		                       paper[k - 3].p99, stats_quantile(&p.hops, .99), ABSOLUTE,
		                       small ? 1 : 0);
		print_paper_comparison(r, "  wrong answers", n, 0, (double)p.wrong, AT_MOST, 0);
		for (unsigned i = 0; k == 12 && i < COUNT(part); i++) {
			double off =
			    fabs((double)p.hops.bucket[i] / (double)p.hops.count - part[i]);

			worst = off > worst ? off : worst;
			sum += off;
		}
	}
	print_paper_comparison(r, "ToN fig. 10b: distribution, largest difference", 4096, 0, worst,
	                       AT_MOST, .015);
	print_paper_comparison(r, "ToN fig. 10b: distribution, total variation", 4096, 0, sum / 2,
	                       AT_MOST, .02);
}

/* Reproduces ToN table II: a fraction of the nodes dies at once, and the ring is not repaired. */
static void reproduce_table_2(struct report *r)
{
	static const double paper[][2] = {{3.84, 0},    {4.03, .60},  {4.22, 1.17},
	                                  {4.44, 2.02}, {4.69, 3.23}, {5.09, 5.10}};
	char what[64];

	for (unsigned i = 0; i < 6; i++) {
		struct fail f = {.s = {.n = 1000, .lookups = 2500, .successors = 20},
		                 .share = .1 * i};

		for (f.s.seed = r->sim.seed; f.s.seed < r->sim.seed + 40; f.s.seed++)
			run_failure_experiment(&f);
		(void)snprintf(what, sizeof(what), "ToN table II: %u0 %% dead, path length", i);
		print_paper_comparison(r, what, f.s.n, paper[i][0], stats_mean(&f.path), PERCENT,
		                       3);
		(void)snprintf(what, sizeof(what), "ToN table II: %u0 %% dead, timeouts", i);
		print_paper_comparison(r, what, f.s.n, paper[i][1], stats_mean(&f.timeouts),
		                       PERCENT, 25);
		print_paper_comparison(r, "  wrong answers", f.s.n, 0, (double)f.wrong, AT_MOST, 0);
	}
}

/*
 * Reproduces ToN table III: lookups during joins and leaves.  Timeouts are compared with the
 * paper's formula.  We have fewer, because a node is notified when it refers a lookup to a dead
 * node.
 */
static void reproduce_table_3(struct report *r)
{
	static const double paper[][3] = {{3.90, .041, 0},  {3.83, .081, 0}, {3.84, .120, 2},
	                                  {3.81, .158, 5},  {3.83, .195, 6}, {3.91, .232, 8},
	                                  {3.94, .268, 16}, {4.06, .304, 15}};
	char what[64];

	for (unsigned i = 0; i < 8; i++) {
		unsigned rate = 5 * (i + 1);
		struct churn ch = churn_defaults(r->sim.seed), confirmed = ch;

		ch.rate = confirmed.rate = rate / 100.;
		ch.skip_confirmation = true;
		run_churn_experiment(&ch);
		(void)snprintf(what, sizeof(what), "ToN table III: 0.%02u a second, path length",
		               rate);
		print_paper_comparison(r, what, ch.s.n, paper[i][0], stats_mean(&ch.path), PERCENT,
		                       5);
		(void)snprintf(what, sizeof(what),
		               "ToN table III: 0.%02u a second, timeouts by formula", rate);
		print_paper_comparison(r, what, ch.s.n, paper[i][1], stats_mean(&ch.timeouts),
		                       AT_MOST, 1.6 * paper[i][1]);
		(void)snprintf(what, sizeof(what), "ToN table III: 0.%02u a second, failures",
		               rate);
		print_paper_comparison(r, what, ch.s.n, paper[i][2],
		                       (double)(ch.wrong + ch.unanswered), AT_MOST, 30);
		run_churn_experiment(&confirmed);
		print_paper_comparison(r, "  failures when the owner is asked", ch.s.n, paper[i][2],
		                       (double)(confirmed.wrong + confirmed.unanswered), AT_MOST,
		                       0);
	}
}

/*
 * Reproduces ToN figures 8 and 9: the number of keys per node, with one and with several positions
 * (virtual nodes) per node.
 */
static void reproduce_figures_8_9(struct report *r)
{
	static const unsigned paper[][3] = {
	    {1, 0, 477}, {2, 7, 347}, {5, 24, 220}, {10, 38, 186}, {20, 50, 161}};
	struct load l = {.s = {.n = 10000, .seed = r->sim.seed}, .keys = 500000, .places = 1};
	char what[64];

	run_load_experiment(&l);
	print_paper_comparison(r, "ToN fig. 8: keys of a node, 99th percentile", l.s.n, 228,
	                       stats_quantile(&l.keys_per_node, .99), PERCENT, 8);
	for (unsigned i = 0; i < 5; i++) {
		l = (struct load){.s.n = 10000, .keys = 1000000, .places = paper[i][0]};
		for (l.s.seed = r->sim.seed; l.s.seed < r->sim.seed + 4; l.s.seed++)
			run_load_experiment(&l);
		(void)snprintf(what, sizeof(what), "ToN fig. 9: %u places, 1st percentile",
		               paper[i][0]);
		print_paper_comparison(r, what, l.s.n, paper[i][1],
		                       stats_quantile(&l.keys_per_node, .01), ABSOLUTE, 3);
		(void)snprintf(what, sizeof(what), "ToN fig. 9: %u places, 99th percentile",
		               paper[i][0]);
		print_paper_comparison(r, what, l.s.n, paper[i][2],
		                       stats_quantile(&l.keys_per_node, .99), PERCENT, 8);
	}
}

/*
 * Reproduces SIGCOMM figure 11, the keys that are lost with their nodes after the ring has repaired
 * itself, and figure 12, the lookups that meet a dead node or a wrong owner while nodes join and
 * die.  The paper's lookups do not retry, whereas ours continue.
 */
static void reproduce_figures_11_12(struct report *r)
{
	static const double lost[][2] = {{.01, .0093}, {.025, .0211}, {.05, .0467},
	                                 {.10, .0944}, {.15, .1466},  {.20, .2006}};
	static const double hindered[][2] = {
	    {.01, .0030}, {.02, .0095}, {.05, .0245}, {.10, .0645}};
	char what[64];

	for (unsigned i = 0; i < 6; i++) {
		struct fail f = {
		    .s = {.n = 10000, .seed = r->sim.seed, .lookups = 20000, .successors = 20},
		    .share = lost[i][0],
		    .repaired = true};

		run_failure_experiment(&f);
		(void)snprintf(what, sizeof(what), "SIGCOMM fig. 11: %.3g %% dead, keys lost",
		               100 * lost[i][0]);
		print_paper_comparison(r, what, f.s.n, lost[i][1],
		                       (double)f.lost / (double)f.s.lookups, ABSOLUTE,
		                       .005 + .1 * lost[i][1]);
		print_paper_comparison(r, "  with three copies", f.s.n, lost[i][1],
		                       (double)f.lost_all / (double)f.s.lookups, AT_MOST,
		                       .002 + 1.5 * pow(lost[i][0], 3));
		print_paper_comparison(r, "  wrong answers", f.s.n, 0, (double)f.wrong, AT_MOST, 0);
	}
	for (unsigned i = 0; i < 4; i++) {
		struct churn ch = churn_defaults(r->sim.seed);

		ch.s.n = 500;
		ch.rate = hindered[i][0];
		ch.lookups_per_second = 10;
		ch.fingers = 24;
		ch.abrupt = ch.skip_confirmation = true;
		run_churn_experiment(&ch);
		(void)snprintf(what, sizeof(what), "SIGCOMM fig. 12: %.2f a second, hindered",
		               hindered[i][0]);
		print_paper_comparison(r, what, ch.s.n, hindered[i][1],
		                       (double)ch.hindered / (double)ch.done, AT_MOST,
		                       .006 + hindered[i][1]);
	}
}

/*
 * Measures the cost of a lookup and the size of a node in rings of up to 100,000 nodes, which goes
 * beyond the papers.
 */
static void measure_larger_rings(struct report *r)
{
	for (uint32_t n = 1000; n <= 100000; n *= 10) {
		double half = log2(n) / 2;
		struct path p = {
		    .s = {.n = n, .seed = r->sim.seed, .successors = 1, .lookups = 100000}};

		run_path_experiment(&p);
		print_paper_comparison(r, "  path length beside half of log2 n", n, half,
		                       stats_mean(&p.hops), ABSOLUTE, .25);
		print_paper_comparison(r, "  messages of a lookup, answers counted", n, 2 * half,
		                       p.messages, AT_MOST, 2 * half + 3);
		print_paper_comparison(r, "  bytes of a node", n, 2000, (double)p.node_bytes,
		                       AT_MOST, 4096);
		print_paper_comparison(r, "  wrong answers", n, 0, (double)p.wrong, AT_MOST, 0);
	}
}

int paper_main(struct opts *o)
{
	struct report r = {.failed = 0};

	for (int c; (c = opts_next(o)) != -1;)
		if (c == OPT_N)
			opts_bad(o, "not allowed with 'paper', which uses the numbers of nodes "
			            "from the papers");
		else
			chordsim_parse_option(&r.sim, o, c, 0);
	opts_need(o, 0, 0, "");
	if (r.sim.seed == 0)
		r.sim.seed = 1;
	if (!r.sim.row.json)
		tool_printf("%-46s %6s %9s %9s %11s\n", "experiment", "n", "paper", "ours",
		            "tolerance");
	reproduce_figure_10(&r);
	reproduce_figures_8_9(&r);
	reproduce_table_2(&r);
	reproduce_table_3(&r);
	reproduce_figures_11_12(&r);
	measure_larger_rings(&r);
	return r.failed > 0 ? TOOL_NO : TOOL_OK;
}
