/* stray: finds files in 'log' that have the name of a segment but are not part of the log. */
#ifndef SHOAL_EVLOG_ADMIN_STRAY_H
#define SHOAL_EVLOG_ADMIN_STRAY_H

#include "evlog/admin/admin.h"

/* Calls fn for each stray file.  Needs no lock.  Returns 0, or -1 if the search or fn fails. */
int evlog_each_stray_file(struct evlog *s, finding_fn *fn, void *arg, struct err *e);

#endif
