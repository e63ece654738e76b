/*
 * evlog_place: a new store in a directory of its own, for one test.
 *
 * For cmocka tests: each function fails the test when it cannot do its work.
 */
#ifndef SHOAL_TESTS_LIB_EVLOG_PLACE_H
#define SHOAL_TESTS_LIB_EVLOG_PLACE_H

#include "evlog_check.h"

struct evlog_place {
	char *dir; /* the store's directory */
	struct evlog *s;
	struct acks acks;
	struct err e;
};

struct evlog_place evlog_place_new(uint64_t segment_size);

/* Asserts that the store is consistent and has all events of p->acks, and then removes it. */
void evlog_place_end(struct evlog_place *p);

/* Reads a range of a stream, and returns its versions as text, such as "3 4 5". */
const char *evlog_place_versions(struct evlog_place *p, const char *stream, uint32_t from,
                                 uint32_t to);

#endif
