/* verbs: the options and functions of all verbs.  Only main.c uses them. */
#ifndef SHOAL_CMD_SAGARUN_VERBS_H
#define SHOAL_CMD_SAGARUN_VERBS_H

#include "sagarun.h"

/* The ids of the options in rule_options, which the verbs of two files read. */
enum { OPT_WHY = OPT_LONG, OPT_TRUST, OPT_OWN };

extern const struct opt abort_options[];
extern const struct opt change_options[];
extern const struct opt gc_options[];
extern const struct opt graph_options[];
extern const struct opt list_options[];
extern const struct opt log_options[];
extern const struct opt queues_options[];
extern const struct opt resume_options[];
extern const struct opt retry_options[];
extern const struct opt rule_options[];
extern const struct opt run_options[];
extern const struct opt signal_options[];
extern const struct opt step_options[];
extern const struct opt submit_options[];
extern const struct opt undo_options[];
extern const struct opt wait_options[];
extern const struct opt work_options[];

int sagarun_abort(struct opts *o);
int sagarun_change(struct opts *o);
int sagarun_check(struct opts *o);
int sagarun_dismiss(struct opts *o);
int sagarun_gc(struct opts *o);
int sagarun_graph(struct opts *o);
int sagarun_list(struct opts *o);
int sagarun_log(struct opts *o);
int sagarun_on_rollback(struct opts *o);
int sagarun_pause(struct opts *o); /* pause and continue */
int sagarun_pivot(struct opts *o);
int sagarun_plan(struct opts *o);
int sagarun_queues(struct opts *o);
int sagarun_resume(struct opts *o);
int sagarun_rule(struct opts *o); /* retry, skip, done and fail */
int sagarun_run(struct opts *o);
int sagarun_signal(struct opts *o);
int sagarun_status(struct opts *o);
int sagarun_step(struct opts *o);
int sagarun_submit(struct opts *o);
int sagarun_test(struct opts *o);
int sagarun_undo(struct opts *o);
int sagarun_wait(struct opts *o);
int sagarun_work(struct opts *o);

#endif
