/*
 * unit_file: reads settings from systemd unit files, for the timers that vigil crontab lists.
 *
 * Pure.  The text is that of the unit followed by its drop-ins, in the order in which systemd reads
 * them (systemd.unit(5), systemd.syntax(7)).
 */
#ifndef SHOAL_VIGIL_CRON_UNIT_FILE_H
#define SHOAL_VIGIL_CRON_UNIT_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"

#define UNIT_FILE_SIZE_MAX (1u << 20)

/*
 * Appends the values of a key in a section, separated by "; ".  An empty value discards the earlier
 * values.  A line that ends in a backslash continues on the next line.
 */
void unit_file_get(struct buf *ret, struct span text, const char *section, const char *key);

/*
 * Gets the last value of a key as a time span of systemd.time(7), such as "1h 30min", rounded up to
 * seconds.  Returns false if the key is not set, or its value is invalid or above ten years.
 */
bool unit_file_get_seconds(struct span text, const char *section, const char *key, int64_t *ret_s);

#endif
