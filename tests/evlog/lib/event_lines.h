/*
 * event_lines: lines of input as events, for the tests of evlog/event.
 */
#ifndef SHOAL_TESTS_LIB_EVENT_LINES_H
#define SHOAL_TESTS_LIB_EVENT_LINES_H

#include "evlog/event/event.h"

#define SHOP "/evlog/shop" /* the source attribute of the store's events */

void assert_span(struct span s, const char *want);

/* Returns a parser that uses the stream "a" and the type "T" if the form needs them. */
struct event_parser *parser_new(enum event_form form);
void parser_free(struct event_parser *p);

/* Parse a line, or fail the test. */
struct event parse_ok(struct event_parser *p, const char *line);

#endif
