/* verify_impl: the checks of verify that all kinds of stores share. */
#ifndef SHOAL_EVLOG_ADMIN_VERIFY_IMPL_H
#define SHOAL_EVLOG_ADMIN_VERIFY_IMPL_H

#include "evlog/admin/admin.h"

struct verify {
	struct evlog *s;
	finding_fn *fn;
	void *arg;
	struct err *e;
	int64_t faults;
	uint64_t previous_ns; /* The time of the previous event. */
	/*
	 * The first and last event that were written while a clock ran ahead.  All later events
	 * show that time in their time column too, but are not included.
	 */
	struct damage future;
	uint64_t future_ns; /* Recorded time of the last such event. */
};

/* Passes a finding to the caller of evlog_verify().  `where` may be NULL. */
__attribute__((format(printf, 4, 5))) int verify_report(struct verify *v, enum finding_kind kind,
                                                        const struct damage *where, const char *fmt,
                                                        ...);

/* Checks the time of the next event of the log, and reports progress. */
int verify_event(struct verify *v, const struct frame *f);

#endif
