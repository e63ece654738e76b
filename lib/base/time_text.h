/*
 * time_text: normalizes dates and times in the forms that databases, date(1) and people use.
 *
 * Pure.
 */
#ifndef SHOAL_BASE_TIME_TEXT_H
#define SHOAL_BASE_TIME_TEXT_H

#include <stddef.h>

#define TIME_TEXT_MAX 72 /* Buffer size for a normalized time, including the NUL. */

/*
 * Rewrites a time in the syntax of RFC 3339, for text_get_time() to check.  The input may have a
 * space for the T, a comma before the fraction, no seconds, no time of day, and an offset such as
 * +0100 or +01, also after a space.  A missing offset is not added.  Returns false if the text
 * has none of these forms.
 */
bool time_text_normalize(char to[TIME_TEXT_MAX], const char *p, size_t len);

/* Returns true if a time from time_text_normalize() ends in Z or a UTC offset. */
bool time_text_has_zone(const char *text);

#endif
