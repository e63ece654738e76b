#include "net/pg/libpq.h"

#include <dlfcn.h>
#include <errno.h>

#include "os/load/dynamic.h"

int libpq_load(struct libpq *ret, struct err *e)
{
	void *library = dlopen("libpq.so.5", RTLD_LAZY | RTLD_LOCAL);

#define LOAD(name) &&dynamic_find(library, "PQ" #name, &ret->name)
	if (library != NULL LIBPQ_FUNCTIONS(LOAD)) {
		(void)dynamic_find(library, "SSL_pending", &ret->ssl_pending);
		return 0;
	}
#undef LOAD
	return err_set(
	    e, EOPNOTSUPP,
	    "a store in PostgreSQL needs libpq 12 or later (Debian: apt install libpq5)");
}
