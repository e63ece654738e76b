/* service: what vigil run does inside a systemd service. */
#ifndef SHOAL_CMD_VIGIL_RUN_SERVICE_H
#define SHOAL_CMD_VIGIL_RUN_SERVICE_H

#include "vigil/run/success_rules.h"

/*
 * Returns true if the host's check reads the runs that service_print_run() prints.  `given` is the
 * argument of -s, or NULL.
 */
bool service_can_print_runs(const char *given);

/* Prints the begin of a run to the journal, or the whole run if it has an end_ns. */
void service_print_run(const char *id, const struct run_record *r, struct span output);

/*
 * Adds the service's SuccessExitStatus= to the rules, after the command has ended.  Returns why the
 * run has failed if systemd is stopping the service for a timeout or an OOM kill, or else NULL.
 */
const char *service_ask_for_result(struct success_rules *rules);

#endif
