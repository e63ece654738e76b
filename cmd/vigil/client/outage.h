/*
 * outage: records that the server does not accept this host's reports, so that other verbs and
 * `shoal doctor` can show why alerts are delayed.
 *
 * The file STORE/server-error contains the first error, and its modification time is the start of
 * the outage.  It is only informational, so errors in using it are ignored.
 */
#ifndef SHOAL_CMD_VIGIL_OUTAGE_H
#define SHOAL_CMD_VIGIL_OUTAGE_H

#include <stdbool.h>

#include "base/err.h"

void outage_begin(int store, const struct err *why);
void outage_end(int store);

/* Prints a line and returns true if there is an outage. */
bool outage_print(const char *store, bool as_json);

#endif
