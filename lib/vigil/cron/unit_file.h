/*
 * unit_file: reads settings from systemd unit files, for vigil crontab and vigil check.
 *
 * Pure.  The text is that of the unit followed by its drop-ins, in the order in which systemd reads
 * them (systemd.unit(5), systemd.syntax(7)).
 */
#ifndef SHOAL_VIGIL_CRON_UNIT_FILE_H
#define SHOAL_VIGIL_CRON_UNIT_FILE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"

#define UNIT_FILE_SIZE_MAX (1u << 20)
/* The beginning of the advice that names the lines which a service lacks. */
#define UNIT_FILE_ADVICE   "to record its runs, add "

/*
 * Appends the values of a key in a section, separated by "; ".  An empty value discards the earlier
 * values.  A line that ends in a backslash continues on the next line.  A key that ends in '*'
 * stands for all keys with that prefix.
 */
void unit_file_get(struct buf *ret, struct span text, const char *section, const char *key);

/* Works like unit_file_get(), but separates the values by newlines. */
void unit_file_get_lines(struct buf *ret, struct span text, const char *section, const char *key);

/* Copies the last value of a key, or "" if the key is not set.  A long value is truncated. */
void unit_file_get_last(char *ret, size_t size, struct span text, const char *section,
                        const char *key);

/* Removes the next word from a list of words, and returns it with its quotes, or an empty span. */
struct span unit_file_next_word(struct span *rest);

/* Appends the text with %i, %I, %n, %N, %p and %% replaced.  Other specifiers stay unchanged. */
void unit_file_put_expanded(struct buf *b, struct span text, const char *unit);

/*
 * Appends the value of an Exec line as a shell command with the same words.  Returns the prefixes
 * of the program, such as "-+", which are left out.
 */
struct span unit_file_put_command(struct buf *b, struct span line);

/*
 * Gets the last value of a key as a time span of systemd.time(7), such as "1h 30min", rounded up to
 * seconds.  Returns false if the key is not set, or its value is invalid or above ten years.
 */
bool unit_file_get_seconds(struct span text, const char *section, const char *key, int64_t *ret_s);

#endif
