/* tally: declarations shared by the files of tally(1), the command-line tool for metrics. */
#ifndef SHOAL_CMD_TALLY_TALLY_H
#define SHOAL_CMD_TALLY_TALLY_H

#include "metrics/series_file.h"
#include "tool/opt.h"

enum { OPT_ABOUT = OPT_LONG, OPT_BUCKETS, OPT_MAX_AGE, OPT_TEXTFILE };

/* An error code: the metric has changed, but its file for node_exporter has not. */
#define TEXTFILE_FAILED 1604

/* ---- count.c: verbs that change a metric */

extern const struct opt change_options[];
extern const struct opt observe_options[];
int tally_inc(struct opts *o);
int tally_set(struct opts *o);
int tally_observe(struct opts *o);
int tally_time(struct opts *o);

/* ---- get.c */

extern const struct opt get_options[];
int tally_get(struct opts *o);

/* ---- show.c */

extern const struct opt show_options[];
int tally_show(struct opts *o);
int tally_rm(struct opts *o);

/* ---- push.c */

extern const struct opt push_options[];
int tally_push(struct opts *o);

/* ---- metric.c */

/*
 * Returns the textfile directory: `given` if the option was used, else $TALLY_TEXTFILE, or NULL if
 * neither is set.
 */
const char *textfile_dir(const char *given);

/* Prints the error for the metric `name` and exits with the matching status. */
[[noreturn]] void die_metric_error(const char *name, const struct err *e);

/* ---- show.c */

/* Reads the operands NAME [LABEL=VALUE]... into `labels`, and returns NAME.  Exits on an error. */
const char *parse_series_selector(struct opts *o, struct buf *labels);

#endif
