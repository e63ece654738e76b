/*
 * overview: describes the parts and problems of this host for the page of `vigil serve`.
 *
 * The result leaves the host.  The tools' listings include commands and their parameters, so only
 * the members that this module names are copied.
 */
#ifndef SHOAL_CMD_SHOAL_OVERVIEW_H
#define SHOAL_CMD_SHOAL_OVERVIEW_H

#include "shoal.h"

/* Sends the overview of all parts to `vigil run`. */
void overview_send(const struct part_view *views, size_t count);

/* Appends a line of JSON for each kind of object in the part's store. */
void overview_put_parts(struct buf *lines, const struct part_view *l);

/* Appends a JSON object with the problem's id, title, advice and, if possible, a command. */
void overview_put_problem(struct buf *b, const struct part_view *l, const struct problem *p);

/* Appends a string member of at most 120 bytes.  A text that was cut ends in "...". */
void overview_add_text(struct buf *b, const char *key, struct span text);

#endif
