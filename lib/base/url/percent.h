/*
 * percent: parses a fraction that is written as "20%" or "0.2".
 *
 * Pure.  The second form is for crontab(5), where % ends the command.
 */
#ifndef SHOAL_BASE_URL_PERCENT_H
#define SHOAL_BASE_URL_PERCENT_H

#include <stdint.h>

#include "base/err.h"

#define PERCENT_WHOLE 1000000u

/*
 * Parses a fraction into millionths, from 0 to PERCENT_WHOLE.  Further digits are dropped.  Fails
 * with EINVAL or ERANGE.
 */
int percent_parse(const char *text, uint32_t *ret, struct err *e);

#endif
