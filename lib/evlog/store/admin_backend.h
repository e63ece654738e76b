/* admin_backend: the operations for the upkeep of a store that differ between its kinds. */
#ifndef SHOAL_EVLOG_STORE_ADMIN_BACKEND_H
#define SHOAL_EVLOG_STORE_ADMIN_BACKEND_H

#include "evlog/store/backend.h"

struct admin_backend {
	int (*get_stat)(struct evlog *s, struct evlog_stat *st, struct err *e);
};

#endif
