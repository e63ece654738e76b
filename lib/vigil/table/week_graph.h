/*
 * week_graph: draws the week of a job (vigil/table/week.h) as text.
 *
 * Pure.  Each column stands for a few hours, and its bar shows their greatest sample.  Limits are
 * dashed lines, and an 'x' in the axis marks a failed run:
 *
 *	    150 |                   #
 *	    100 |-------------------#--
 *	        |  ..#.    ..##.   .###
 *	      0 +-------------------x--
 *	         Tue     Wed     Thu
 */
#ifndef SHOAL_VIGIL_TABLE_WEEK_GRAPH_H
#define SHOAL_VIGIL_TABLE_WEEK_GRAPH_H

#include "vigil/table/jobs.h"

#define WEEK_GRAPH_ROWS   6 /* Number of lines above the axis. */
#define WEEK_GRAPH_MARGIN 9 /* Number of characters to the left of the bars. */

struct week_graph {
	const struct week *week;
	/* Has the limits.  Unless it expects a number, samples and limits are in seconds. */
	struct measurement bounds;
	int64_t now_ns;
	zone_fn *east_s;
	size_t width; /* The bars fit into this many characters, but need a column for each day. */
	bool is_utf8;
};

/* Appends a caption and the graph, or nothing if no run has ended in the last week. */
void week_graph_put(struct buf *b, const struct week_graph *g);

#endif
